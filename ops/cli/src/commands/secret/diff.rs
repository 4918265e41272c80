//! `holdfast secret diff`.

use std::{
    collections::BTreeSet,
    io::{self, Write},
};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    commands::resolve_readable,
    exit::{ErrorContext, Exit, Failure},
    numbers,
    output::mask::sanitize,
    settings::Session,
    value::{Plain, field_text},
};

/// Compares two versions.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast secret diff db/login            the newest with the one before
  holdfast secret diff db/login 3 5 --reveal")]
pub(crate) struct Diff {
    /// Path of the secret.
    path: String,
    /// The older version.
    #[arg(requires = "to", value_parser = numbers::parse_version)]
    from: Option<u64>,
    /// The newer version.
    #[arg(value_parser = numbers::parse_version)]
    to: Option<u64>,
    /// Show the values that differ.
    #[arg(long)]
    reveal: bool,
}

impl Diff {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_readable(session, &client, &self.path).await?;
        let (to, after) = read_version(&client, &environment, &path, self.to.unwrap_or(0)).await?;
        let no_previous = || {
            let why = format!("{} has only one version", self.path);
            Failure::new(Exit::NotFound, "there is nothing to compare with", why).hint("`holdfast secret history` shows versions")
        };
        let from = self.from.or(to.checked_sub(1).filter(|version| *version > 0)).ok_or_else(no_previous)?;
        let (from, before) = read_version(&client, &environment, &path, from).await?;
        let changes = changes(&before, &after);
        let documents: Vec<_> = changes.iter().map(|change| change.to_json(self.reveal)).collect();
        let document = json!({ "path": self.path, "from": from, "to": to, "changes": documents });
        if self.reveal {
            session.out.for_secret()?;
        }
        session.out.show(&document, |out| {
            writeln!(out, "{}: v{from} → v{to}", sanitize(&self.path))?;
            write_changes(out, &changes, self.reveal)
        })
    }
}

pub(super) async fn read_version(client: &Client, environment: &str, path: &str, version: u64) -> Result<(u64, Plain), Failure> {
    let request = v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version };
    let response = client.secrets().get(request).await.context(|| format!("read {path}"))?;
    Ok((response.version.unwrap_or_default().version, Plain::from(response.value)))
}

/// A difference in one field, or in the whole value.
#[derive(Clone)]
pub(super) struct Change {
    /// None for the whole value.
    field: Option<String>,
    before: Option<String>,
    after: Option<String>,
}

impl Change {
    pub(super) fn word(&self) -> &'static str {
        match (&self.before, &self.after) {
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        }
    }

    pub(super) fn name(&self) -> &str {
        self.field.as_deref().unwrap_or("value")
    }

    pub(super) fn to_json(&self, reveal: bool) -> Value {
        let length = |text: &Option<String>| text.as_ref().map(|text| text.chars().count());
        let mut document = json!({
            "field": self.field,
            "change": self.word(),
            "characters_before": length(&self.before),
            "characters_after": length(&self.after),
        });
        if reveal {
            document["before"] = json!(self.before);
            document["after"] = json!(self.after);
        }
        document
    }
}

pub(super) fn changes(before: &Plain, after: &Plain) -> Vec<Change> {
    let (Plain::Fields(old), Plain::Fields(new)) = (before, after) else {
        let whole = Change { field: None, before: Some(before.display_text()), after: Some(after.display_text()) };
        return if before == after { Vec::new() } else { vec![whole] };
    };
    let names: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let differing = names.into_iter().filter(|name| old.get(*name) != new.get(*name));
    let text = |json: &zeroize::Zeroizing<String>| field_text(json);
    differing
        .map(|name| Change { field: Some(name.clone()), before: old.get(name).map(text), after: new.get(name).map(text) })
        .collect()
}

pub(super) fn write_changes(out: &mut dyn Write, changes: &[Change], reveal: bool) -> io::Result<()> {
    if changes.is_empty() {
        writeln!(out, "  no difference")?;
    }
    for change in changes {
        let name = sanitize(change.name());
        match (&change.before, &change.after) {
            (before, after) if reveal => {
                for (sign, text) in [('-', before), ('+', after)] {
                    if let Some(text) = text {
                        writeln!(out, "{sign} {name}: {}", sanitize(text))?;
                    }
                }
            }
            (None, _) => writeln!(out, "+ {name}  added")?,
            (_, None) => writeln!(out, "- {name}  removed")?,
            (Some(before), Some(after)) => {
                let before = before.chars().count();
                let after = after.chars().count();
                writeln!(out, "~ {name}  differs ({before} → {after} characters)")?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(before: &Value, after: &Value, reveal: bool) -> String {
        let plain = crate::value::plain;
        let mut out = Vec::new();
        write_changes(&mut out, &changes(&plain(before), &plain(after)), reveal).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn fields_are_named_and_values_stay_masked() {
        let before = json!({ "user": "ana", "password": "hunter2", "old": "x" });
        let after = json!({ "user": "ana", "password": "hunter22", "new": "y" });
        assert_eq!(text(&before, &after, false), "+ new  added\n- old  removed\n~ password  differs (7 → 8 characters)\n");
        let shown = text(&before, &after, true);
        assert!(shown.contains("- password: hunter2\n+ password: hunter22\n"));
    }

    #[test]
    fn texts_differ_by_length_alone() {
        assert_eq!(text(&json!("hunter2"), &json!("s3cret"), false), "~ value  differs (7 → 6 characters)\n");
        assert_eq!(text(&json!("same"), &json!("same"), false), "  no difference\n");
        assert_eq!(text(&json!("text"), &json!({ "a": "b" }), false), "~ value  differs (4 → 9 characters)\n");
    }

    #[test]
    fn documents_hold_values_only_on_demand() {
        let change = Change { field: None, before: Some("hunter2".into()), after: Some("x".into()) };
        assert!(!change.to_json(false).to_string().contains("hunter2"));
        assert!(change.to_json(true).to_string().contains("hunter2"));
    }
}
