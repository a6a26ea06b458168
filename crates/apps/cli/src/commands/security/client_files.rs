//! Writes ready-to-use files for clients, with the cluster's addresses, its CA and one user's credentials.

mod formats;

use std::path::{Path, PathBuf};

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::notice;
use cli_records::session::CliSession;
use strandline_client::{Reason, Secret, SecretSource, SecurityStatus, UserName};

use super::secret_file::{SecretFile, is_stdout, with_suffix};
use crate::waiting::answered;
use formats::{ClientFileFacts, PemPaths};

const HEADING: &str = "Client files (mode 0600; an existing file is replaced; `-` is stdout)";

#[derive(Debug, Args)]
pub(super) struct ClientFileArgs {
    /// Write a profile for `strand --profile FILE` and the Rust client
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    profile_to: Option<PathBuf>,
    /// Write properties for Kafka's Java client and its tools
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    kafka_to: Option<PathBuf>,
    /// Write settings for librdkafka and `kcat -F FILE`, with PEM files beside it
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    librdkafka_to: Option<PathBuf>,
    /// Write JSON for kafkajs: `new Kafka(require(FILE))`
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    kafkajs_to: Option<PathBuf>,
    /// The CA to put into these files, if the brokers show your own certificate [default: the cluster key's]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    ca_file: Option<PathBuf>,
}

/// How the client will log in, as far as that is known before the cluster is changed.
#[derive(Clone, Copy, Debug)]
pub(super) enum LoginMethod<'a> {
    Password(&'a Secret),
    Token,
    Certificate,
}

/// A client's credentials.
#[derive(Clone, Copy, Debug)]
pub(super) enum ClientLogin<'a> {
    Password(&'a Secret),
    Token(&'a Secret),
    /// The certificate and its key, both PEM.
    Certificate(&'a str, &'a Secret),
}

/// The requested files, open and waiting for the credentials.
#[derive(Debug, Default)]
pub(super) struct ClientFiles {
    facts: ClientFileFacts,
    pem_paths: PemPaths,
    files: Vec<(ClientFileKind, SecretFile)>,
}

#[derive(Clone, Copy, Debug)]
enum ClientFileKind {
    Profile,
    Java,
    Librdkafka,
    Kafkajs,
    Ca,
    Certificate,
    Key,
}

impl ClientFileArgs {
    /// Checks everything that could prevent the files from being written or from working. Changes nothing.
    pub(super) async fn prepare(
        &self,
        user: &UserName,
        method: LoginMethod<'_>,
        session: &CliSession,
    ) -> Result<ClientFiles, CliError> {
        let wanted = [
            (ClientFileKind::Profile, &self.profile_to),
            (ClientFileKind::Java, &self.kafka_to),
            (ClientFileKind::Librdkafka, &self.librdkafka_to),
            (ClientFileKind::Kafkajs, &self.kafkajs_to),
        ];
        let wanted = wanted
            .into_iter()
            .filter_map(|(kind, path)| Some((kind, path.as_deref()?)));
        let wanted: Vec<_> = wanted.collect();
        let mut prepared = ClientFiles::default();
        if wanted.is_empty() {
            return match self.ca_file {
                Some(_) => Err(CliError::usage(
                    "--ca-file has no effect without a client file, such as --profile-to FILE",
                )),
                None => Ok(prepared),
            };
        }
        if wanted.iter().filter(|(_, path)| is_stdout(path)).count() > 1 {
            return Err(CliError::usage("only one client file can go to stdout"));
        }
        let status = answered(session.admin().who_am_i()).await?;
        self.check(user, method, &status)?;
        prepared.facts = ClientFileFacts {
            user: user.to_string(),
            has_tls: status.has_tls,
            ca: self.ca(&status, session)?,
            grpc_addresses: status.grpc_addresses,
            kafka_addresses: status.kafka_addresses,
        };
        for (kind, path) in wanted {
            prepared.files.push((kind, SecretFile::prepare(path)?));
        }
        if let Some(path) = &self.librdkafka_to {
            prepared.prepare_pem_files(path, method)?;
        }
        Ok(prepared)
    }

    fn check(
        &self,
        user: &UserName,
        method: LoginMethod<'_>,
        status: &SecurityStatus,
    ) -> Result<(), CliError> {
        let password = match method {
            LoginMethod::Password(password) => Some(password.expose()),
            LoginMethod::Token | LoginMethod::Certificate => None,
        };
        let wants_profile = self.profile_to.is_some();
        if !status.has_tls && (wants_profile || password.is_none()) {
            let what = match password {
                Some(_) => "a profile sends its password only over TLS",
                None => "tokens and certificates work only over TLS",
            };
            let message = format!(
                "{what}, which the broker does not offer; start it with --cluster-key, see `strand security key --help`"
            );
            return Err(CliError::new(
                ExitKind::Refused,
                Reason::TlsRequired.as_str(),
                message,
            ));
        }
        let wants_kafka = [&self.kafka_to, &self.librdkafka_to, &self.kafkajs_to]
            .iter()
            .any(|path| path.is_some());
        let is_padded = |text: &str| text.trim() != text;
        let problem = if wants_kafka && status.kafka_addresses.is_empty() {
            "no broker has a Kafka listener; start them with --kafka"
        } else if self.librdkafka_to.is_some()
            && (is_padded(user.as_str()) || password.is_some_and(is_padded))
        {
            "librdkafka's file cannot hold a name or password that begins or ends with a space; choose another"
        } else {
            return Ok(());
        };
        Err(CliError::new(ExitKind::Refused, "NO_CLIENT_FILE", problem))
    }

    /// `--ca-file`, else the cluster key's CA, else the one that this command itself trusts.
    fn ca(
        &self,
        status: &SecurityStatus,
        session: &CliSession,
    ) -> Result<Option<String>, CliError> {
        if !status.has_tls {
            if self.ca_file.is_some() {
                notice("warning: --ca-file has no effect: the broker does not offer TLS");
            }
            return Ok(None);
        }
        let of_cluster = status.certificate_authority.clone();
        let source = self.ca_file.clone().map(SecretSource::File);
        let source = source.or(of_cluster.map(|pem| SecretSource::Text(Secret::new(pem))));
        let Some(source) = source.or_else(|| session.profile.ca.clone()) else {
            notice(
                "warning: the brokers show your own certificate, so clients will trust their system's CAs; for a \
                 private CA add --ca-file",
            );
            return Ok(None);
        };
        let pem = formats::certificates_of(source.read()?.expose());
        let none = || CliError::usage("the CA file has no certificate in PEM format");
        pem.map(Some).ok_or_else(none)
    }
}

impl ClientFiles {
    /// librdkafka's file has one line per setting, so PEM goes into files beside it.
    fn prepare_pem_files(
        &mut self,
        beside: &Path,
        method: LoginMethod<'_>,
    ) -> Result<(), CliError> {
        let has_ca = self.facts.ca.is_some();
        let mut prepare = |kind: ClientFileKind, suffix: &str| -> Result<PathBuf, CliError> {
            if is_stdout(beside) {
                return Err(CliError::usage(
                    "--librdkafka-to needs a file, because PEM files are written beside it",
                ));
            }
            let file = SecretFile::prepare(&with_suffix(beside, suffix))?;
            let path = file.path().to_owned();
            self.files.push((kind, file));
            Ok(path)
        };
        if has_ca {
            self.pem_paths.ca = prepare(ClientFileKind::Ca, ".ca.pem")?;
        }
        if let LoginMethod::Certificate = method {
            self.pem_paths.certificate = prepare(ClientFileKind::Certificate, ".crt.pem")?;
            self.pem_paths.key = prepare(ClientFileKind::Key, ".key.pem")?;
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Whether a file goes to stdout, where the command must then print nothing else.
    pub(super) fn takes_stdout(&self) -> bool {
        self.files.iter().any(|(_, file)| is_stdout(file.path()))
    }

    pub(super) fn write(
        self,
        login: ClientLogin<'_>,
        session: &CliSession,
    ) -> Result<(), CliError> {
        let facts = &self.facts;
        let (certificate, key) = match login {
            ClientLogin::Certificate(certificate, key) => (certificate, key.expose()),
            ClientLogin::Password(_) | ClientLogin::Token(_) => ("", ""),
        };
        for (kind, file) in self.files {
            let text = match kind {
                ClientFileKind::Profile => formats::profile(facts, login),
                ClientFileKind::Java => formats::java(facts, login),
                ClientFileKind::Librdkafka => formats::librdkafka(facts, login, &self.pem_paths),
                ClientFileKind::Kafkajs => formats::kafkajs(facts, login),
                ClientFileKind::Ca => facts.ca.clone().unwrap_or_default(),
                ClientFileKind::Certificate => certificate.to_owned(),
                ClientFileKind::Key => key.to_owned(),
            };
            file.write(&text, !session.json())?;
        }
        Ok(())
    }
}
