//! `holdfast diff`: compares two environments, folders, secrets or versions, or a file with a folder. It changes nothing.

mod operands;
mod project;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
};

use clap::Args;
use futures::future::{join, try_join4};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use self::{
    operands::{Operand, counterpart, name_hint, read_file},
    project::Side,
};
use super::diff::{Change, changes, read_version, write_changes};
use crate::{
    commands::{bulk, location::Location, permissions::test_permissions, resolve_prefix, resolve_readable},
    exit::{Exit, Failure},
    output::{mask::sanitize, table},
    settings::Session,
    transfer::FileFormat,
    value::Plain,
};

/// Compares two locations.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast diff staging production
  holdfast diff staging:api/ production:api/ --names-only
  holdfast diff .env
  holdfast diff api/key@1 api/key@2 --reveal

It covers the secrets that you may list. Each value that it compares is recorded as a read.
In a project, an environment without a path means the project's variables there.")]
pub(crate) struct Compare {
    /// An environment, folder, secret, version or file.
    from: String,
    /// What to compare it with.
    to: Option<String>,
    /// Compare only which secrets exist, and read no value.
    #[arg(long, conflicts_with = "reveal")]
    names_only: bool,
    /// Show the values that differ.
    #[arg(long)]
    reveal: bool,
    /// Exit with 6 if anything differs or could not be compared.
    #[arg(long)]
    exit_code: bool,
}

enum Verdict {
    Same,
    OnlyInFrom,
    OnlyInTo,
    Differs(Vec<Change>),
    /// Not compared, for this reason.
    Unknown(String),
}

/// The names of both sides, and the verdict on each secret.
struct Comparison {
    from: String,
    to: String,
    /// The title of the column of names.
    title: &'static str,
    verdicts: BTreeMap<String, Verdict>,
}

type Listing = BTreeMap<String, v1::SecretSummary>;

impl Compare {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Comparison { from, to, title, verdicts } = self.compare(session, &client).await?;
        let (same, rows): (Vec<_>, Vec<_>) = verdicts.into_iter().partition(|(_, verdict)| matches!(verdict, Verdict::Same));
        let document = json!({
            "from": from,
            "to": to,
            "values_compared": !self.names_only,
            "same": same.len(),
            "differences": Vec::from_iter(rows.iter().map(|(name, verdict)| verdict.to_json(name, self.reveal))),
        });
        if self.reveal {
            session.out.for_secret()?;
        }
        session.out.show(&document, |out| self.write(out, title, from.as_str(), to.as_str(), &rows, same.len()))?;
        if self.exit_code && !rows.is_empty() { Err(Failure::silent(Exit::Conflict)) } else { Ok(()) }
    }

    async fn compare(&self, session: &Session, client: &Client) -> Result<Comparison, Failure> {
        use Operand::{File, Stored, Version};
        let operands = match &self.to {
            Some(to) => {
                (Operand::resolve(session, client, &self.from).await?, Some(Operand::resolve(session, client, to).await?))
            }
            None => (Operand::parse(&self.from), None),
        };
        let usage_error = |why: &str| {
            let next = "use `holdfast diff development staging`, `holdfast diff .env FOLDER`, or `holdfast secret diff PATH` for versions";
            Err(Failure::usage("cannot compare", why, next))
        };
        // Version 0 is the newest.
        let versions = match operands {
            (Stored(from), Some(Stored(to))) => return self.compare_locations(session, client, from, to).await,
            (File(file, form), None) => return self.compare_file(session, client, file, form, None).await,
            (File(file, form), Some(Stored(folder))) | (Stored(folder), Some(File(file, form))) => {
                return self.compare_file(session, client, file, form, Some(folder)).await;
            }
            (File(..), _) | (_, Some(File(..))) => {
                return usage_error("a file can be compared only with a folder or an environment");
            }
            (Stored(_), None) => {
                return usage_error("a single argument must be a .env, .json, .yaml or .csv file, or PATH@VERSION");
            }
            (Version(path, old), None) => [(path, old), (path, 0)],
            (Version(from, old), Some(Version(to, new))) => [(from, old), (to, new)],
            (Version(from, old), Some(Stored(to))) => [(from, old), (to, 0)],
            (Stored(from), Some(Version(to, new))) => [(from, 0), (to, new)],
        };
        if self.names_only {
            return usage_error("--names-only does not apply to versions");
        }
        compare_versions(session, client, versions).await
    }

    async fn compare_locations(
        &self,
        session: &Session,
        client: &Client,
        first: &str,
        second: &str,
    ) -> Result<Comparison, Failure> {
        let (from, to) = join(Location::parse(session, client, first), Location::parse(session, client, second)).await;
        let mut from = from?;
        let mut to = to?;
        match (first == from.environment, second == to.environment) {
            (true, false) => from = counterpart(client, from, &to).await?,
            (false, true) => to = counterpart(client, to, &from).await?,
            (true, true) => {
                if let Some(left) = Side::open(session, client, first).await?
                    && let Some(right) = Side::open(session, client, second).await?
                {
                    return self.compare_projects(session, client, left, right).await;
                }
            }
            (false, false) => {}
        }
        if to.is_folder() || from.resolves_to_folder(client).await? || to.resolves_to_folder(client).await? {
            from = from.to_folder();
            to = to.to_folder();
        }
        let (left, right) = join(from.list(client, false), to.list(client, false)).await;
        let left = left?;
        let right = right?;
        for (text, location, listing) in [(first, &from, &left), (second, &to, &right)] {
            // A misspelled environment would otherwise pass for an empty folder.
            if listing.is_empty() && !location.path.is_empty() && (from.path != to.path || left.len() + right.len() == 0) {
                let failure =
                    Failure::new(Exit::NotFound, format!("cannot compare {text}"), format!("{location} has no secrets"));
                return Err(failure.hint(name_hint(client, [first, second]).await));
            }
        }
        let shared: BTreeSet<&String> = left.keys().filter(|name| right.contains_key(*name)).collect();
        let items = |listing: &Listing| -> Vec<v1::GetManyItem> {
            shared.iter().filter(|_| !self.names_only).map(|name| bulk::listed_version(&listing[*name])).collect()
        };
        let (mut verdicts, only_in_to, before, after) = try_join4(
            find_missing(client, &left, &to, &right, || Verdict::OnlyInFrom),
            find_missing(client, &right, &from, &left, || Verdict::OnlyInTo),
            bulk::read_permitted(session, client, &from.environment, items(&left)),
            bulk::read_permitted(session, client, &to.environment, items(&right)),
        )
        .await?;
        verdicts.extend(only_in_to);
        if self.names_only {
            verdicts.extend(shared.into_iter().map(|name| (name.clone(), Verdict::Same)));
        } else {
            verdicts.extend(shared.into_iter().cloned().zip(before.into_iter().zip(after).map(Verdict::from_values)));
        }
        if let Some(single) = verdicts.remove("") {
            verdicts.insert(from.path.clone(), single);
        }
        Ok(Comparison { from: from.to_string(), to: to.to_string(), title: "SECRET", verdicts })
    }

    /// Compares a file with a folder, by default the one that `import` would write to.
    async fn compare_file(
        &self,
        session: &Session,
        client: &Client,
        file: &str,
        form: FileFormat,
        folder: Option<&str>,
    ) -> Result<Comparison, Failure> {
        let location = match folder {
            Some(text) => Location::parse_folder(session, client, text).await?,
            None => resolve_prefix(session, client, None).await.map(|(environment, path)| Location { environment, path })?,
        };
        if folder.is_none_or(|text| text == location.environment)
            && let Some(side) = Side::open(session, client, &location.environment).await?
        {
            return self.compare_file_with_project(session, client, file, form, side).await;
        }
        let stored = location.list(client, false).await?;
        if stored.is_empty() {
            session.out.warn(&format!("{location} has no secrets that you may list"));
        }
        let local = read_file(session, file, form, &stored)?;
        let is_first = file == self.from;
        let (only_local, only_stored) = ordered::<fn() -> Verdict>(is_first, || Verdict::OnlyInFrom, || Verdict::OnlyInTo);
        let mut verdicts = find_missing(client, &local, &location, &stored, only_local).await?;
        for name in stored.keys() {
            verdicts.insert(name.clone(), if local.contains_key(name) { Verdict::Same } else { only_stored() });
        }
        if !self.names_only {
            let shared: Vec<(String, Plain)> = local.into_iter().filter(|(name, _)| stored.contains_key(name)).collect();
            let items = shared.iter().map(|(name, _)| bulk::listed_version(&stored[name])).collect();
            let values = bulk::read_permitted(session, client, &location.environment, items).await?;
            for ((name, local_value), value) in shared.into_iter().zip(values) {
                verdicts.insert(name, Verdict::from_values(ordered(is_first, Ok(local_value), value)));
            }
        }
        let (from, to) = ordered(is_first, file.to_owned(), location.to_string());
        Ok(Comparison { from, to, title: "SECRET", verdicts })
    }

    fn write(
        &self,
        out: &mut dyn Write,
        title: &str,
        from: &str,
        to: &str,
        rows: &[(String, Verdict)],
        same: usize,
    ) -> io::Result<()> {
        if !rows.is_empty() {
            table::rows(out, &[title, "DIFFERENCE"], rows.iter().map(|(name, verdict)| [name.clone(), verdict.text(from, to)]))?;
        }
        for (name, verdict) in rows.iter().filter(|_| self.reveal) {
            if let Verdict::Differs(changes) = verdict {
                writeln!(out, "\n{}", sanitize(name))?;
                write_changes(out, changes, true)?;
            }
        }
        let unknown = rows.iter().filter(|(_, verdict)| matches!(verdict, Verdict::Unknown(_))).count();
        let rest = if unknown > 0 { format!(", {unknown} not compared") } else { String::new() };
        writeln!(out, "{} different, {same} {}{rest}", rows.len() - unknown, if self.names_only { "in both" } else { "equal" })
    }
}

fn ordered<T>(is_first: bool, this: T, other: T) -> (T, T) {
    if is_first { (this, other) } else { (other, this) }
}

async fn compare_versions(
    session: &Session,
    client: &Client,
    [(from, old), (to, new)]: [(&str, u64); 2],
) -> Result<Comparison, Failure> {
    let from = resolve_readable(session, client, from).await?;
    let to = resolve_readable(session, client, to).await?;
    let (before, after) = join(read_version(client, &from.0, &from.1, old), read_version(client, &to.0, &to.1, new)).await;
    let (old, before) = before?;
    let (new, after) = after?;
    let name = |(environment, path): &(String, String), version: u64| format!("{environment}:{path}@v{version}");
    let verdicts = BTreeMap::from([(from.1.clone(), Verdict::from_values((Ok(before), Ok(after))))]);
    Ok(Comparison { from: name(&from, old), to: name(&to, new), title: "SECRET", verdicts })
}

/// Returns verdicts for the names that the other listing lacks. A name is reported as missing only if the caller may list it
/// there.
async fn find_missing<T>(
    client: &Client,
    listing: &BTreeMap<String, T>,
    other: &Location,
    other_listing: &Listing,
    missing: fn() -> Verdict,
) -> Result<BTreeMap<String, Verdict>, Failure> {
    let names: Vec<String> = listing.keys().filter(|name| !other_listing.contains_key(*name)).cloned().collect();
    let paths: Vec<String> = names.iter().map(|name| other.join(name)).collect();
    let visible =
        test_permissions(client, &other.environment, paths.iter().map(|path| (path.as_str(), "list")).collect()).await?;
    let verdict = |is_visible| if is_visible { missing() } else { Verdict::Unknown(format!("no list permission in {other}")) };
    Ok(names.into_iter().zip(visible.into_iter().map(verdict)).collect())
}

impl Verdict {
    fn from_values(values: (Result<Plain, Failure>, Result<Plain, Failure>)) -> Verdict {
        match values {
            (Ok(before), Ok(after)) if before.is_equivalent(&after) => Verdict::Same,
            (Ok(before), Ok(after)) => Verdict::Differs(changes(&before, &after)),
            (Err(failure), _) | (_, Err(failure)) => Verdict::Unknown(failure.why().to_owned()),
        }
    }

    fn text(&self, from: &str, to: &str) -> String {
        match self {
            Verdict::Same => "none".to_owned(),
            Verdict::OnlyInFrom => format!("only in {from}"),
            Verdict::OnlyInTo => format!("only in {to}"),
            Verdict::Differs(changes) => {
                Vec::from_iter(changes.iter().map(|change| format!("{} {}", change.name(), change.word()))).join(", ")
            }
            Verdict::Unknown(why) => format!("not compared: {why}"),
        }
    }

    fn to_json(&self, name: &str, reveal: bool) -> Value {
        match self {
            Verdict::Same => json!({ "name": name, "status": "same" }),
            Verdict::OnlyInFrom => json!({ "name": name, "status": "only_in_from" }),
            Verdict::OnlyInTo => json!({ "name": name, "status": "only_in_to" }),
            Verdict::Differs(changes) => {
                let changes: Vec<_> = changes.iter().map(|change| change.to_json(reveal)).collect();
                json!({ "name": name, "status": "changed", "changes": changes })
            }
            Verdict::Unknown(why) => json!({ "name": name, "status": "not_compared", "reason": why }),
        }
    }
}
