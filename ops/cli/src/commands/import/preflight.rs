//! Compares import entries with existing secrets, and predicts the result for `--dry-run`.

use std::{collections::HashMap, io::Write};

use proto_client::{Client, v1};
use serde_json::json;
use tonic::Code;

use super::{Entry, FileImport, exit_result};
use crate::{
    commands::{bulk, list_below, permissions::test_permissions},
    exit::{ErrorContext, Exit, Failure},
    output::table,
    settings::Session,
    value::Plain,
};

const VALUE_BYTES_MAX: usize = 1 << 20;
/// The server's limit for `FindNames`.
const NAMES_MAX: usize = 1024;

/// The existing value at a path, compared with the imported one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Existing {
    Absent,
    /// The same value, in this version.
    Same(u64),
    /// A value that the imported one would empty, or one of whose fields. A value that was not compared counts as not empty.
    Emptied(u64),
    /// Any other value that differs, or was not compared.
    Present(u64),
}

/// Looks up each entry's path, in order. Values are compared if `compare` is set and the token may read them.
pub(super) async fn find_existing(
    session: &Session,
    client: &Client,
    environment: &str,
    folder: &str,
    entries: &[Entry],
    compare: bool,
) -> Result<Vec<Existing>, Failure> {
    let wanted = entries.iter().filter_map(|(path, _)| path.strip_prefix(folder)).map(str::to_owned).collect();
    let listed = find_names(client, environment, folder, wanted, v1::ListRequest::default()).await?;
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
    let classify = |(path, plain): &Entry| match (versions.get(path), stored.get(path)) {
        (None, _) => Existing::Absent,
        (Some(version), Some(stored)) if stored.is_equivalent(plain) => Existing::Same(*version),
        (Some(version), stored) if plain.emptied(path, stored).is_some() => Existing::Emptied(*version),
        (Some(version), _) => Existing::Present(*version),
    };
    Ok(entries.iter().map(classify).collect())
}

/// Returns the secrets in a folder that have these names or variable names, and possibly others. With too many names, or an
/// invalid one, it lists the whole folder with `options`.
pub(super) async fn find_names(
    client: &Client,
    environment: &str,
    folder: &str,
    names: Vec<String>,
    options: v1::ListRequest,
) -> Result<Vec<v1::ListEntry>, Failure> {
    if names.len() <= NAMES_MAX {
        let request =
            v1::FindNamesRequest { environment: environment.to_owned(), prefix: folder.to_owned(), names, ..Default::default() };
        match client.secrets().find_names(request).await {
            Err(error) if error.code == Code::InvalidArgument => {}
            Ok(page) if !page.next_cursor.is_empty() => {}
            page => return Ok(page.context(|| format!("list the secrets of {environment}"))?.entries),
        }
    }
    list_below(client, environment, folder, options, Some).await
}

/// The predicted action for each entry.
pub(super) struct DryRun(Vec<PlannedItem>);

struct PlannedItem {
    path: String,
    kind: &'static str,
    action: &'static str,
    /// Why it would fail.
    failure: Option<Failure>,
}

impl DryRun {
    pub(super) async fn plan(
        import: &FileImport,
        session: &Session,
        client: &Client,
        environment: &str,
        folder: &str,
        entries: Vec<Entry>,
    ) -> Result<DryRun, Failure> {
        let existing = find_existing(session, client, environment, folder, &entries, import.overwrite).await?;
        import.confirm_emptied(session, &entries, &existing)?;
        let needed = |existing: &Existing| if *existing == Existing::Absent { "create" } else { "update" };
        let checks = entries.iter().zip(&existing).map(|((path, _), existing)| (path.as_str(), needed(existing))).collect();
        let allowed = test_permissions(client, environment, checks).await?;
        let plan_item = |(((path, plain), existing), may_write): ((Entry, Existing), bool)| {
            let (action, failure) = match check_size(&path, &plain) {
                Ok(()) => import.plan_action(&path, existing, may_write),
                Err(failure) => ("refuse", Some(failure)),
            };
            let kind = if plain.field_names().is_empty() { "value" } else { "fields" };
            PlannedItem { path, kind, action, failure }
        };
        Ok(DryRun(entries.into_iter().zip(existing).zip(allowed).map(plan_item).collect()))
    }

    /// Prints the plan, and returns the result that the import would have.
    pub(super) fn show(self, session: &Session, environment: &str) -> Result<(), Failure> {
        let DryRun(items) = self;
        let why = |item: &PlannedItem| item.failure.as_ref().map(|failure| failure.why().to_owned());
        let document = |item: &PlannedItem| {
            let mut document = json!({ "path": item.path, "action": item.action, "kind": item.kind });
            if let Some(why) = why(item) {
                document["error"] = json!(why);
            }
            document
        };
        let documents: Vec<_> = items.iter().map(document).collect();
        session.out.show(&json!({ "environment": environment, "would": documents }), |out: &mut dyn Write| {
            let row = |item: &PlannedItem| {
                let [action, kind] = [item.action, item.kind].map(str::to_owned);
                [action, item.path.clone(), kind, why(item).unwrap_or_default()]
            };
            table::rows(out, &["ACTION", "PATH", "KIND", "REASON"], items.iter().map(row))
        })?;
        let total = items.len();
        let failed: Vec<_> = items.into_iter().filter_map(|item| item.failure).collect();
        exit_result("imported", total - failed.len(), total, failed)
    }
}

impl FileImport {
    /// Returns the action for one path, and the error if it would fail.
    fn plan_action(&self, path: &str, existing: Existing, may_write: bool) -> (&'static str, Option<Failure>) {
        let failure = |exit, why: String| Some(Failure::new(exit, format!("cannot write {path}"), why));
        if let Some(why) = path_error(path) {
            return ("refuse", failure(Exit::Usage, why.to_owned()));
        }
        match existing {
            Existing::Same(_) => ("leave unchanged", None),
            _ if !may_write => ("refuse", failure(Exit::Denied, "no policy of the token allows it".to_owned())),
            Existing::Absent => ("create", None),
            Existing::Emptied(_) | Existing::Present(_) if self.overwrite => ("add version", None),
            Existing::Emptied(_) | Existing::Present(_) if self.skip_existing => ("skip", None),
            Existing::Emptied(version) | Existing::Present(version) => {
                ("conflict", failure(Exit::Conflict, format!("{path} already exists (version {version})")))
            }
        }
    }
}

/// Checks a value against the server's size limit.
pub(super) fn check_size(path: &str, plain: &Plain) -> Result<(), Failure> {
    let bytes = plain.raw().len();
    if bytes <= VALUE_BYTES_MAX {
        return Ok(());
    }
    let why = format!("its value has {bytes} bytes; the limit is {VALUE_BYTES_MAX}");
    Err(Failure::new(Exit::Usage, format!("cannot write {path}"), why))
}

/// Returns why the server would reject this path. This duplicates the server's naming rules, and `cluster-tests` checks that they
/// agree.
pub(super) fn path_error(path: &str) -> Option<&'static str> {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_.@:=,+~".contains(character);
    let segments: Vec<_> = path.split('/').collect();
    if path.len() > 512 || segments.len() > 32 {
        Some("a path has at most 512 bytes and 32 segments")
    } else if segments.iter().any(|segment| ["", ".", "..", "+"].contains(segment)) {
        Some("no segment of a path may be empty, or . or .. or +")
    } else if !segments.iter().all(|segment| segment.chars().all(is_allowed)) {
        Some("a path may contain only ASCII letters, digits and -_.@:=,+~ between its slashes")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn import(overwrite: bool, skip_existing: bool) -> FileImport {
        let file = String::new();
        let prefix = None;
        FileImport {
            file,
            all: false,
            format: None,
            prefix,
            dry_run: true,
            overwrite,
            skip_existing,
            atomic: false,
            literal: false,
            allow_empty: false,
            create_only: Default::default(),
            propose: false,
            reason: None,
        }
    }

    #[test]
    fn a_dry_run_says_what_the_import_would_do() {
        let cases = [
            (import(false, false), Existing::Absent, "create", None),
            (import(false, false), Existing::Present(2), "conflict", Some(Exit::Conflict)),
            (import(true, false), Existing::Emptied(2), "add version", None),
            (import(true, false), Existing::Same(2), "leave unchanged", None),
            (import(false, true), Existing::Present(2), "skip", None),
        ];
        for (import, there, action, exit) in cases {
            let (planned, failure) = import.plan_action("a", there, true);
            assert_eq!((planned, failure.map(|failure| failure.exit)), (action, exit), "{there:?}");
        }
        let (planned, failure) = import(false, false).plan_action("a", Existing::Absent, false);
        assert_eq!((planned, failure.unwrap().exit), ("refuse", Exit::Denied));
        for path in ["My Key", "a//b", "a/", "", "a/../b", "é", &"x".repeat(513)] {
            assert_eq!(import(true, false).plan_action(path, Existing::Absent, true).0, "refuse", "{path}");
        }
    }
}
