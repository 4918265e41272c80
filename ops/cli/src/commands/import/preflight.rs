//! What an import finds where it is going to write, and what it would do.

use std::{collections::HashMap, io::Write};

use proto_client::{Client, v1};
use serde_json::json;

use super::{Entry, Import, ended, names, warn_of_empty};
use crate::{
    commands::{bulk, permissions::may_each},
    exit::{Exit, Failure},
    output::table,
    settings::Session,
    value::Plain,
};

const VALUE_BYTES_MAX: usize = 1 << 20;

/// What stands at one path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum There {
    Nothing,
    /// The same value, in this version.
    Same(u64),
    /// Another value that is not empty.
    Other(u64),
    /// Some value: it was not compared, or may not be read, or is empty.
    Something(u64),
}

impl There {
    pub(super) fn is_other(self) -> bool {
        matches!(self, There::Other(_))
    }
}

/// What stands at the paths of the entries, in their order. Values are compared where that is asked for and the token may read them.
pub(super) async fn there(
    session: &Session,
    client: &Client,
    environment: &str,
    folder: &str,
    entries: &[Entry],
    compare: bool,
) -> Result<Vec<There>, Failure> {
    let wanted = entries.iter().filter_map(|(path, _)| path.strip_prefix(folder)).map(str::to_owned).collect();
    let listed = names::find(client, environment, folder, wanted, v1::ListRequest::default()).await?;
    let versions: HashMap<_, _> = listed
        .into_iter()
        .filter_map(|entry| entry.secret)
        .filter(|secret| !secret.deleted)
        .map(|secret| (secret.path, secret.newest_version))
        .collect();
    let mut stored = HashMap::new();
    if compare {
        let paths = entries.iter().map(|(path, _)| path.as_str()).filter(|path| versions.contains_key(*path));
        let items = paths.clone().map(|path| v1::GetManyItem { path: path.to_owned(), version: 0 }).collect();
        let values = bulk::read_permitted(session, client, environment, items).await?;
        stored.extend(paths.zip(values).filter_map(|(path, value)| Some((path.to_owned(), value.ok()?))));
    }
    let one = |(path, plain): &Entry| match (versions.get(path), stored.get(path)) {
        (None, _) => There::Nothing,
        (Some(version), Some(stored)) if stored.is_equivalent(plain) => There::Same(*version),
        (Some(version), Some(stored)) if !stored.is_empty() => There::Other(*version),
        (Some(version), _) => There::Something(*version),
    };
    Ok(entries.iter().map(one).collect())
}

/// What an import would do with each entry.
pub(super) struct Outlook(Vec<Prospect>);

struct Prospect {
    path: String,
    kind: &'static str,
    action: &'static str,
    /// Why it would fail.
    failure: Option<Failure>,
    empties: bool,
}

impl Outlook {
    pub(super) async fn of(
        import: &Import,
        session: &Session,
        client: &Client,
        (environment, folder): (&str, &str),
        entries: Vec<Entry>,
    ) -> Result<Outlook, Failure> {
        let there = there(session, client, environment, folder, &entries, import.overwrite).await?;
        let needed = |there: &There| if *there == There::Nothing { "create" } else { "update" };
        let questions = entries.iter().zip(&there).map(|((path, _), there)| (path.as_str(), needed(there))).collect();
        let allowed = may_each(client, environment, questions).await?;
        let prospect = |(((path, plain), there), may_write): ((Entry, There), bool)| {
            let (action, failure) = match check_size(&path, &plain) {
                Ok(()) => import.prospect(&path, there, may_write),
                Err(failure) => ("refuse", Some(failure)),
            };
            let kind = if plain.field_names().is_empty() { "value" } else { "fields" };
            Prospect { path, kind, action, failure, empties: plain.is_empty() && there.is_other() }
        };
        Ok(Outlook(entries.into_iter().zip(there).zip(allowed).map(prospect).collect()))
    }

    /// Shows it, and ends as the import would.
    pub(super) fn show(self, session: &Session, environment: &str) -> Result<(), Failure> {
        let Outlook(prospects) = self;
        let why = |prospect: &Prospect| prospect.failure.as_ref().map(|failure| failure.why().to_owned());
        let document = |prospect: &Prospect| {
            let mut document = json!({ "path": prospect.path, "action": prospect.action, "kind": prospect.kind });
            if let Some(why) = why(prospect) {
                document["error"] = json!(why);
            }
            document
        };
        let documents: Vec<_> = prospects.iter().map(document).collect();
        session.out.show(&json!({ "environment": environment, "would": documents }), |out: &mut dyn Write| {
            let row = |prospect: &Prospect| {
                let [action, kind] = [prospect.action, prospect.kind].map(str::to_owned);
                [action, prospect.path.clone(), kind, why(prospect).unwrap_or_default()]
            };
            table::rows(out, &["ACTION", "PATH", "KIND", "REASON"], prospects.iter().map(row))
        })?;
        warn_of_empty(session, &prospects.iter().filter(|one| one.empties).map(|one| one.path.as_str()).collect::<Vec<_>>());
        let asked = prospects.len();
        let failed: Vec<_> = prospects.into_iter().filter_map(|prospect| prospect.failure).collect();
        ended("imported", asked - failed.len(), asked, failed)
    }
}

impl Import {
    /// What would be done about one path, and why it would fail.
    fn prospect(&self, path: &str, there: There, may_write: bool) -> (&'static str, Option<Failure>) {
        let failure = |exit, why: String| Some(Failure::new(exit, format!("cannot write {path}"), why));
        if let Some(why) = flaw_of_path(path) {
            return ("refuse", failure(Exit::Usage, why.to_owned()));
        }
        match there {
            There::Same(_) => ("leave unchanged", None),
            _ if !may_write => ("refuse", failure(Exit::Denied, "no policy of the token allows it".to_owned())),
            There::Nothing => ("create", None),
            There::Other(_) | There::Something(_) if self.overwrite => ("add version", None),
            There::Other(_) | There::Something(_) if self.skip_existing => ("skip", None),
            There::Other(version) | There::Something(version) => {
                ("conflict", failure(Exit::Conflict, format!("{path} already exists (version {version})")))
            }
        }
    }
}

/// The server takes no larger value.
pub(super) fn check_size(path: &str, plain: &Plain) -> Result<(), Failure> {
    let bytes = plain.raw().len();
    if bytes <= VALUE_BYTES_MAX {
        return Ok(());
    }
    let why = format!("its value has {bytes} bytes; the limit is {VALUE_BYTES_MAX}");
    Err(Failure::new(Exit::Usage, format!("cannot write {path}"), why))
}

/// Why the server takes no secret at this path: its rules for names, which `cluster-tests` hold against the server's own.
pub(super) fn flaw_of_path(path: &str) -> Option<&'static str> {
    let legal = |sign: char| sign.is_ascii_alphanumeric() || "-_.@:=,+~".contains(sign);
    let segments: Vec<_> = path.split('/').collect();
    if path.len() > 512 || segments.len() > 32 {
        Some("a path has at most 512 bytes and 32 segments")
    } else if segments.iter().any(|segment| ["", ".", "..", "+"].contains(segment)) {
        Some("no segment of a path may be empty, or . or .. or +")
    } else if !segments.iter().all(|segment| segment.chars().all(legal)) {
        Some("a path may contain only ASCII letters, digits and -_.@:=,+~ between its slashes")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn import(overwrite: bool, skip_existing: bool) -> Import {
        let (file, prefix) = (String::new(), None);
        Import {
            file,
            all: false,
            format: None,
            prefix,
            dry_run: true,
            overwrite,
            skip_existing,
            atomic: false,
            propose: false,
            reason: None,
        }
    }

    #[test]
    fn a_dry_run_says_what_the_import_would_do() {
        let cases = [
            (import(false, false), There::Nothing, "create", None),
            (import(false, false), There::Something(2), "conflict", Some(Exit::Conflict)),
            (import(true, false), There::Other(2), "add version", None),
            (import(true, false), There::Same(2), "leave unchanged", None),
            (import(false, true), There::Something(2), "skip", None),
        ];
        for (import, there, action, exit) in cases {
            let (said, failure) = import.prospect("a", there, true);
            assert_eq!((said, failure.map(|failure| failure.exit)), (action, exit), "{there:?}");
        }
        let (said, failure) = import(false, false).prospect("a", There::Nothing, false);
        assert_eq!((said, failure.unwrap().exit), ("refuse", Exit::Denied));
        for path in ["My Key", "a//b", "a/", "", "a/../b", "é", &"x".repeat(513)] {
            assert_eq!(import(true, false).prospect(path, There::Nothing, true).0, "refuse", "{path}");
        }
    }
}
