//! Downloads Kafka's jars with Maven and caches them in the target directory.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};

use crate::harness::{Scratch, target_directory};

/// The directory with the jars of one of Kafka's artifacts and its dependencies.
pub(super) fn jars(artifact: &str, version: &str) -> Result<PathBuf> {
    let home = target_directory()?.join("apache-kafka");
    let jars = home.join(format!("{artifact}-{version}"));
    if jars.exists() {
        return Ok(jars);
    }
    eprintln!("  Maven brings Apache Kafka {version} …");
    let scratch = Scratch::new()?;
    fs::write(scratch.path().join("pom.xml"), project(artifact, version))?;
    let arrived = scratch.path().join("jars");
    let done = Command::new("mvn")
        .args(["--batch-mode", "--quiet", "dependency:copy-dependencies"])
        .args(["-DincludeScope=runtime", "-Dstyle.color=never"])
        .arg(format!("-DoutputDirectory={}", arrived.display()))
        .current_dir(scratch.path())
        .output()
        .map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => anyhow!(
                "`mvn` is missing: Apache Kafka's jars are brought by Maven (Debian, Ubuntu: `apt install maven`); \
                 or put the `libs` of a Kafka release into {}",
                jars.display()
            ),
            _ => anyhow::Error::new(error).context("running Maven"),
        })?;
    // The first line is the error; the others are Maven's debugging hints.
    let words = String::from_utf8_lossy(&done.stdout);
    let reason = words.lines().next().unwrap_or_default();
    ensure!(
        done.status.success(),
        "Maven cannot bring Apache Kafka {version}: {reason}"
    );
    fs::create_dir_all(&home)?;
    // Rename only when complete: an existing directory is never checked again.
    fs::rename(&arrived, &jars).context("moving Kafka's jars to their place")?;
    Ok(jars)
}

/// A POM that depends only on one of Kafka's artifacts and on SLF4J's simple backend, which prints warnings to stderr.
fn project(artifact: &str, version: &str) -> String {
    format!(
        r#"<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>strandline</groupId>
  <artifactId>apache-kafka</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>{artifact}</artifactId>
      <version>{version}</version>
    </dependency>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>1.7.36</version>
    </dependency>
  </dependencies>
</project>
"#
    )
}
