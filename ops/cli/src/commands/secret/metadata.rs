//! `holdfast secret metadata`, and the flags that `put` shares with it.

use std::io::{self, Write};

use clap::Args;
use proto_client::v1::{self, proposed_item::Change};
use serde_json::json;

use super::summary_to_json;
use crate::{
    commands::{
        change::{Proposal, item},
        resolve_existing,
    },
    exit::{ErrorContext, Failure},
    output::{table, time},
    settings::Session,
};

/// Flags that set a secret's metadata. Omitted fields are left unchanged.
#[derive(Args, Clone, Default)]
pub(crate) struct MetadataFlags {
    /// A description of what it is for.
    #[arg(long, alias = "note", help_heading = "Metadata")]
    description: Option<String>,
    /// The person or team responsible for the secret.
    #[arg(long, help_heading = "Metadata")]
    owner: Option<String>,
    /// Type of the secret, which sets when a rotation is due: generic, password, api-key, token, ssh-key, tls or database.
    #[arg(long = "type", value_name = "TYPE", help_heading = "Metadata")]
    kind: Option<String>,
    /// Replace the tags; an empty tag removes them all.
    #[arg(long = "tag", value_name = "TAG", value_delimiter = ',', help_heading = "Metadata")]
    tags: Vec<String>,
    /// Replace the custom entries. Do not put secrets here.
    #[arg(long = "custom", value_name = "NAME=TEXT", value_parser = parse_pair, help_heading = "Metadata")]
    custom: Vec<(String, String)>,
    /// How many versions are kept; 0 for the default.
    #[arg(long, value_name = "COUNT", help_heading = "Metadata")]
    max_versions: Option<u32>,
    /// Lifetime of each new version, such as 30d; it cannot be read after that. 0s means no expiry.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration_ms, help_heading = "Metadata")]
    ttl: Option<u64>,
}

pub(super) fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=TEXT")?;
    Ok((name.trim().to_owned(), value.to_owned()))
}

impl MetadataFlags {
    /// Returns `None` if no flag was given.
    pub(super) fn to_proto(&self) -> Option<v1::Metadata> {
        let tags = self.tags.iter().filter(|tag| !tag.is_empty()).cloned().collect();
        let message = v1::Metadata {
            description: self.description.clone(),
            owner: self.owner.clone(),
            r#type: self.kind.clone(),
            tags: (!self.tags.is_empty()).then_some(v1::Tags { tags }),
            custom: (!self.custom.is_empty()).then(|| v1::Custom { entries: self.custom.iter().cloned().collect() }),
            max_versions: self.max_versions,
            ttl_ms: self.ttl,
        };
        (message != v1::Metadata::default()).then_some(message)
    }
}

/// Shows metadata, or changes it if flags are given. Does not create a new version.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret metadata db/password
  holdfast secret metadata db/password --owner team-a --tag billing,critical
  holdfast secret metadata db/password --custom ticket=OPS-7 --max-versions 20")]
pub(crate) struct Metadata {
    /// Path of the secret.
    path: String,
    #[command(flatten)]
    changes: MetadataFlags,
    #[command(flatten)]
    proposal: Proposal,
}

impl Metadata {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_existing(session, &client, &self.path).await?;
        if self.proposal.propose {
            let nothing = || Failure::usage("there is nothing to propose", "no metadata was given", "add a flag such as --ttl");
            let item = item(&path, None, Change::Metadata(self.changes.to_proto().ok_or_else(nothing)?));
            return self.proposal.submit_items(session, &client, &environment, vec![item]).await;
        }
        if let Some(metadata) = self.changes.to_proto() {
            let request = v1::SetMetadataRequest { environment, path: path.clone(), metadata: Some(metadata) };
            let response = client.secrets().set_metadata(request).await.context(|| format!("change the metadata of {path}"))?;
            let document = json!({ "path": path, "index": response.index });
            return session.out.done(&document, &format!("changed {path} (record {})", response.index));
        }
        let request = v1::HistoryRequest { environment, path: path.clone() };
        let response = client.secrets().history(request).await.context(|| format!("read the metadata of {path}"))?;
        let secret = response.secret.unwrap_or_default();
        session.out.show(&summary_to_json(&secret), |out| write_metadata(out, &secret))
    }
}

pub(super) fn write_metadata(out: &mut dyn Write, secret: &v1::SecretSummary) -> io::Result<()> {
    let mut custom: Vec<_> = secret.custom.iter().map(|(name, text)| format!("{name}={text}")).collect();
    custom.sort();
    let number = |number: u32| if number == 0 { "default".to_owned() } else { number.to_string() };
    table::key_values(
        out,
        [
            ("path", secret.path.clone()),
            ("newest", format!("v{}", secret.newest_version)),
            ("description", secret.description.clone()),
            ("owner", secret.owner.clone()),
            ("type", secret.r#type.clone()),
            ("tags", secret.tags.join(", ")),
            ("custom", custom.join(", ")),
            ("versions kept", number(secret.max_versions)),
            ("created", time::local(secret.created_at_ms)),
            ("updated", time::local(secret.updated_at_ms)),
            ("expires", time::local(secret.expires_at_ms)),
            ("rotation due", if secret.rotation_due_at_ms > 0 { time::local(secret.rotation_due_at_ms) } else { String::new() }),
            ("deleted", if secret.deleted { "yes".to_owned() } else { String::new() }),
        ],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_flag_changes_nothing_and_an_empty_tag_takes_all_away() {
        assert_eq!(MetadataFlags::default().to_proto(), None);
        let cleared = MetadataFlags { tags: vec![String::new()], ..MetadataFlags::default() };
        assert_eq!(cleared.to_proto().unwrap().tags, Some(v1::Tags::default()));
    }
}
