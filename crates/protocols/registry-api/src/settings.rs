//! `/config` and `/mode`.

use model::access::Operation;
use registry::{
    CompatibilityLevel, DEFAULTS, RegistryFault, RegistryResult, SubjectMode, SubjectSettings,
    no_subject, rights,
};
use serde_json::{Value, json};

use crate::api::failure;
use crate::call::RestCall;

impl RestCall<'_> {
    pub(crate) async fn config(&self, method: &str, subject: &str) -> RegistryResult<Value> {
        let is_set = |it: &SubjectSettings| it.level.is_some() || it.normalizes.is_some();
        let settings = match method {
            "PUT" => return self.put_config(subject).await,
            "DELETE" => {
                self.clear(subject, is_set, |it| {
                    (it.level, it.normalizes) = (None, None)
                })
                .await?
            }
            _ => self.settings(subject, is_set).await?.ok_or_else(|| {
                RegistryFault::NoLevel.said(format!(
                    "Subject '{subject}' does not have subject-level compatibility configured"
                ))
            })?,
        };
        let mut answer = json!({"compatibilityLevel": settings.level.unwrap_or_default()});
        if let Some(normalizes) = settings.normalizes {
            answer["normalize"] = normalizes.into();
        }
        Ok(answer)
    }

    pub(crate) async fn mode(&self, method: &str, subject: &str) -> RegistryResult<Value> {
        let is_set = |it: &SubjectSettings| it.mode.is_some();
        let settings = match method {
            "PUT" => return self.put_mode(subject).await,
            "DELETE" => self.clear(subject, is_set, |it| it.mode = None).await?,
            _ => self.settings(subject, is_set).await?.ok_or_else(|| {
                RegistryFault::NoMode.said(format!(
                    "Subject '{subject}' does not have subject-level mode configured"
                ))
            })?,
        };
        Ok(json!({"mode": settings.mode.unwrap_or_default()}))
    }

    async fn put_config(&self, subject: &str) -> RegistryResult<Value> {
        let (fields, mut wanted) = (self.fields()?, SubjectSettings::default());
        for (name, value) in &fields {
            match (name.as_str(), value) {
                ("compatibility" | "compatibilityLevel", _) => {
                    wanted.level = Some(CompatibilityLevel::parse(
                        value.as_str().unwrap_or_default(),
                    )?)
                }
                ("normalize", Value::Bool(normalizes)) => wanted.normalizes = Some(*normalizes),
                _ if *value == false || *value == "" => {}
                _ => {
                    return Err(failure(
                        422,
                        format!(
                            "`{name:.50}` cannot be set; this registry has `compatibility` and `normalize`"
                        ),
                    ));
                }
            }
        }
        self.registry
            .configure(&self.caller, subject, &|own, _| {
                (own.level, own.normalizes) = (
                    wanted.level.or(own.level),
                    wanted.normalizes.or(own.normalizes),
                );
                Ok(())
            })
            .await?;
        Ok(fields.into())
    }

    async fn put_mode(&self, subject: &str) -> RegistryResult<Value> {
        let mode = SubjectMode::parse(
            self.fields()?
                .get("mode")
                .and_then(Value::as_str)
                .unwrap_or_default(),
        )?;
        self.registry
            .configure(&self.caller, subject, &|own, state| {
                let begins_import = mode == SubjectMode::Import
                    && state.settings_in_force(subject).mode != Some(mode)
                    && !self.flag("force");
                let mut concerned = state
                    .subjects_from(subject, "")
                    .take_while(|name| [DEFAULTS, name].contains(&subject));
                if begins_import
                    && concerned.any(|name| state.versions(name, false).next().is_some())
                {
                    return Err(RegistryFault::NotPermitted
                        .said("Cannot import since found existing subjects; add force=true"));
                }
                own.mode = Some(mode);
                Ok(())
            })
            .await?;
        Ok(json!({"mode": mode}))
    }

    async fn settings(
        &self,
        subject: &str,
        is_set: fn(&SubjectSettings) -> bool,
    ) -> RegistryResult<Option<SubjectSettings>> {
        if subject != DEFAULTS {
            rights::check(&self.caller, Operation::Read, subject)?;
        }
        self.registry.catalog.catch_up().await?;
        let state = self.registry.catalog.state();
        let is_answered = subject == DEFAULTS
            || self.flag("defaultToGlobal")
            || is_set(&state.own_settings(subject));
        Ok(is_answered.then(|| state.settings_in_force(subject)))
    }

    async fn clear(
        &self,
        subject: &str,
        is_set: fn(&SubjectSettings) -> bool,
        clear: fn(&mut SubjectSettings),
    ) -> RegistryResult<SubjectSettings> {
        self.registry
            .configure(&self.caller, subject, &|own, _| {
                (subject == DEFAULTS || is_set(own))
                    .then(|| clear(own))
                    .ok_or_else(|| no_subject(subject))
            })
            .await
    }
}
