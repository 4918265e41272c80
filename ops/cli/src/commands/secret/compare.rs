//! `holdfast diff`: compares two environments, folders or secrets, and changes nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Write},
};

use clap::Args;
use futures::future::{join, try_join4};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::difference::{Change, changes, write_changes};
use crate::{
    commands::{bulk, location::Location, permissions::may_each},
    exit::{Exit, Failure},
    output::{mask::harmless, table},
    settings::Session,
    value::Plain,
};

/// Compares two locations.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast diff staging production
  holdfast diff staging:api/ production:api/ --names-only
  holdfast diff api/ backend/ -e staging --reveal

It covers the secrets that you may list. Each value that it compares is recorded as a read.
`holdfast secret diff PATH` compares two versions of one secret.")]
pub(crate) struct Compare {
    /// An environment, a folder or a secret.
    from: String,
    /// What to compare it with.
    to: String,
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
    /// With the reason.
    Unknown(String),
}

type Listing = BTreeMap<String, v1::SecretSummary>;

impl Compare {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (from, to) = join(Location::parse(session, &client, &self.from), Location::parse(session, &client, &self.to)).await;
        let (mut from, mut to) = (from?, to?);
        if to.is_folder() || from.means_folder(&client).await? || to.means_folder(&client).await? {
            (from, to) = (from.to_folder(), to.to_folder());
        }
        let (left, right) = join(from.list(&client, false), to.list(&client, false)).await;
        let (left, right) = (left?, right?);
        for (text, location, listing) in [(&self.from, &from, &left), (&self.to, &to, &right)] {
            // A misspelled environment would otherwise pass for an empty folder.
            if listing.is_empty() && !location.path.is_empty() && (from.path != to.path || left.len() + right.len() == 0) {
                let failure =
                    Failure::new(Exit::NotFound, format!("cannot compare {text}"), format!("{location} has no secrets"));
                return Err(failure.next("check the name with `holdfast env list` or `holdfast ls`"));
            }
        }
        let shared: BTreeSet<&String> = left.keys().filter(|name| right.contains_key(*name)).collect();
        let items = |listing: &Listing| -> Vec<v1::GetManyItem> {
            shared.iter().filter(|_| !self.names_only).map(|name| bulk::listed_version(&listing[*name])).collect()
        };
        let (mut verdicts, only_in_to, before, after) = try_join4(
            absent(&client, &left, (&to, &right), || Verdict::OnlyInFrom),
            absent(&client, &right, (&from, &left), || Verdict::OnlyInTo),
            bulk::read_permitted(session, &client, &from.environment, items(&left)),
            bulk::read_permitted(session, &client, &to.environment, items(&right)),
        )
        .await?;
        verdicts.extend(only_in_to);
        if self.names_only {
            verdicts.extend(shared.into_iter().map(|name| (name.clone(), Verdict::Same)));
        } else {
            verdicts.extend(shared.into_iter().cloned().zip(before.into_iter().zip(after).map(Verdict::of_values)));
        }
        let (same, rows): (Vec<_>, Vec<_>) = verdicts
            .into_iter()
            .map(|(name, verdict)| (if name.is_empty() { from.path.clone() } else { name }, verdict))
            .partition(|(_, verdict)| matches!(verdict, Verdict::Same));
        let document = json!({
            "from": from.to_string(),
            "to": to.to_string(),
            "values_compared": !self.names_only,
            "same": same.len(),
            "differences": Vec::from_iter(rows.iter().map(|(name, verdict)| verdict.document(name, self.reveal))),
        });
        session.out.show(&document, |out| self.write(out, (&from, &to), &rows, same.len()))?;
        if self.exit_code && !rows.is_empty() { Err(Failure::told(Exit::Conflict)) } else { Ok(()) }
    }

    fn write(
        &self,
        out: &mut dyn Write,
        sides: (&Location, &Location),
        rows: &[(String, Verdict)],
        same: usize,
    ) -> io::Result<()> {
        if !rows.is_empty() {
            table::rows(out, &["SECRET", "DIFFERENCE"], rows.iter().map(|(name, verdict)| [name.clone(), verdict.text(sides)]))?;
        }
        for (name, verdict) in rows.iter().filter(|_| self.reveal) {
            if let Verdict::Differs(changes) = verdict {
                writeln!(out, "\n{}", harmless(name))?;
                write_changes(out, changes, true)?;
            }
        }
        let unknown = rows.iter().filter(|(_, verdict)| matches!(verdict, Verdict::Unknown(_))).count();
        let rest = if unknown > 0 { format!(", {unknown} not compared") } else { String::new() };
        writeln!(out, "{} different, {same} {}{rest}", rows.len() - unknown, if self.names_only { "in both" } else { "equal" })
    }
}

/// The names that the other side's listing lacks. One is called missing only if the caller could have seen it there.
async fn absent(
    client: &Client,
    listing: &Listing,
    (other, other_listing): (&Location, &Listing),
    missing: fn() -> Verdict,
) -> Result<BTreeMap<String, Verdict>, Failure> {
    let names: Vec<String> = listing.keys().filter(|name| !other_listing.contains_key(*name)).cloned().collect();
    let paths: Vec<String> = names.iter().map(|name| other.join(name)).collect();
    let visible = may_each(client, &other.environment, paths.iter().map(|path| (path.as_str(), "list")).collect()).await?;
    let verdict = |is_visible| if is_visible { missing() } else { Verdict::Unknown(format!("no list permission in {other}")) };
    Ok(names.into_iter().zip(visible.into_iter().map(verdict)).collect())
}

impl Verdict {
    fn of_values(values: (Result<Plain, Failure>, Result<Plain, Failure>)) -> Verdict {
        match values {
            (Ok(before), Ok(after)) if before.is_equivalent(&after) => Verdict::Same,
            (Ok(before), Ok(after)) => Verdict::Differs(changes(&before, &after)),
            (Err(failure), _) | (_, Err(failure)) => Verdict::Unknown(failure.why().to_owned()),
        }
    }

    fn text(&self, (from, to): (&Location, &Location)) -> String {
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

    fn document(&self, name: &str, reveal: bool) -> Value {
        match self {
            Verdict::Same => json!({ "name": name, "status": "same" }),
            Verdict::OnlyInFrom => json!({ "name": name, "status": "only_in_from" }),
            Verdict::OnlyInTo => json!({ "name": name, "status": "only_in_to" }),
            Verdict::Differs(changes) => {
                let changes: Vec<_> = changes.iter().map(|change| change.document(reveal)).collect();
                json!({ "name": name, "status": "changed", "changes": changes })
            }
            Verdict::Unknown(why) => json!({ "name": name, "status": "not_compared", "reason": why }),
        }
    }
}
