//! `holdfast snapshot restore`: restores secrets in a running cluster, by writing their values from a snapshot as new versions.

use std::io::{self, Write};

use clap::Args;
use futures::StreamExt;
use proto_client::{v1, v1::restore_in_place_event::Event};
use serde_json::{Value, json};

use crate::{
    commands::folder,
    exit::{ErrorContext, Failure},
    output::{table, time},
    resolver::{Purpose, resolve},
    risk::{self, Risk},
    settings::Session,
};

/// Selects the secrets and the point in time to restore.
#[derive(Args)]
pub(crate) struct Restore {
    /// Restore only this secret.
    #[arg(long = "secret", value_name = "PATH", conflicts_with = "prefix")]
    path: Option<String>,
    /// Restore only the secrets below this folder: app means app/… and nothing else.
    #[arg(long, value_name = "FOLDER")]
    prefix: Option<String>,
    /// Restore to this audit record (default: the newest snapshot).
    #[arg(long = "at-seq", value_name = "RECORD", conflicts_with = "at_time")]
    at_revision: Option<u64>,
    /// Restore to this point in time: 2h (ago), 2026-11-22T10:00:00Z.
    #[arg(long = "at", value_name = "TIME", value_parser = time::parse_time)]
    at_time: Option<u64>,
    /// Restore from the snapshot with this name.
    #[arg(long, conflicts_with_all = ["at_revision", "at_time"])]
    name: Option<String>,
    /// Also delete secrets that did not exist at that point.
    #[arg(long)]
    delete_newer: bool,
    /// Also restore values that were destroyed after that point.
    #[arg(long)]
    include_destroyed: bool,
    /// Only show what would change.
    #[arg(long)]
    dry_run: bool,
}

/// The collected events of a restore.
#[derive(Default)]
struct Outcome {
    point: v1::RestorePoint,
    differences: Vec<v1::RestoreDifference>,
    not_restored: Vec<v1::NotRestored>,
    written: u64,
}

impl Restore {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        // `--secret` and `--prefix` are mutually exclusive.
        let is_prefix = self.path.is_none();
        let names_folder = self.prefix.is_some();
        let argument = self.path.or(self.prefix).unwrap_or_default();
        let purpose = if is_prefix { Purpose::Folder } else { Purpose::Target };
        let (environment, path) = resolve(session, &session.client().await?, &argument, purpose).await?;
        if names_folder && path.is_empty() {
            let why = "an empty path would select the whole environment, and may come from an unset variable";
            return Err(Failure::usage("--prefix is empty", why, "omit it to restore the whole environment"));
        }
        let at_time_us = match &self.name {
            Some(name) => super::names::find(session, name).await?.stamp_us,
            None => self.at_time.map_or(0, |ms| ms.saturating_mul(1000)),
        };
        let mut request = v1::RestoreInPlaceRequest {
            environment,
            is_prefix,
            path: if is_prefix { folder(&path) } else { path },
            at_revision: self.at_revision.unwrap_or(0),
            at_time_us,
            dry_run: true,
            delete_newer: self.delete_newer,
            include_destroyed: self.include_destroyed,
        };
        let mut outcome = send(session, &request).await?;
        outcome.differences.iter().flat_map(|difference| &difference.warning).for_each(|warning| session.out.warn(warning));
        let affected = count_affected(&outcome, &request);
        if !self.dry_run && affected > 0 {
            let revision = outcome.point.revision;
            let kinds: Vec<&str> = outcome.not_restored.iter().map(|objects| objects.kind.as_str()).collect();
            let without = if kinds.is_empty() { String::new() } else { format!(", without {}", kinds.join(", ")) };
            risk::confirm(
                session,
                &Risk::Loss(format!("Restore {affected} secrets of {} to record {revision}{without}?", request.environment)),
            )?;
            request.dry_run = false;
            // Pin the confirmed point, even if snapshots were saved meanwhile. A named snapshot keeps its exact time, since its
            // record number may exist in two epochs.
            if self.name.is_none() {
                request.at_revision = revision;
                request.at_time_us = 0;
            }
            outcome = send(session, &request).await?;
        }
        session.out.show(&to_json(&outcome, &request), |out| write_outcome(out, &outcome, &request))
    }
}

fn count_affected(outcome: &Outcome, request: &v1::RestoreInPlaceRequest) -> usize {
    let newer = |difference: &&v1::RestoreDifference| difference.kind() == v1::RestoreDifferenceKind::Newer;
    let allowed = outcome.differences.iter().filter(|difference| request.include_destroyed || !difference.destroyed);
    allowed.filter(|difference| request.delete_newer || !newer(difference)).count()
}

async fn send(session: &Session, request: &v1::RestoreInPlaceRequest) -> Result<Outcome, Failure> {
    let action = || format!("restore {}", request.environment);
    let events = session.client().await?.snapshots().restore(request.clone()).await;
    let mut events = events.context(action)?;
    let mut outcome = Outcome::default();
    let mut bar = indicatif::ProgressBar::hidden();
    while let Some(event) = events.next().await {
        match event.context(action)?.event {
            Some(Event::Point(point)) => outcome.point = point,
            Some(Event::Difference(difference)) => outcome.differences.push(difference),
            Some(Event::NotRestored(objects)) => outcome.not_restored.push(objects),
            Some(Event::Written(count)) => {
                if bar.is_hidden() {
                    bar = session.out.progress(outcome.differences.len() as u64, "restoring");
                }
                bar.set_position(count);
            }
            Some(Event::Done(count)) => outcome.written = count,
            None => {}
        }
    }
    bar.finish_and_clear();
    Ok(outcome)
}

fn kind_label(difference: &v1::RestoreDifference) -> &'static str {
    match difference.kind() {
        v1::RestoreDifferenceKind::ComesBack => "comes back",
        v1::RestoreDifferenceKind::ChangesBack => "changes back",
        v1::RestoreDifferenceKind::Newer => "newer",
        v1::RestoreDifferenceKind::Unspecified => "?",
    }
}

fn to_json(outcome: &Outcome, request: &v1::RestoreInPlaceRequest) -> Value {
    let difference = |difference: &v1::RestoreDifference| {
        json!({
            "path": difference.path,
            "difference": kind_label(difference),
            "destroyed": difference.destroyed,
            "now_version": difference.now_version,
            "then_version": difference.then_version,
            "now_bytes": difference.now_bytes,
            "then_bytes": difference.then_bytes,
        })
    };
    let not_restored = |objects: &v1::NotRestored| {
        let v1::NotRestored { kind, missing, changed, newer, names } = objects;
        json!({ "kind": kind, "missing": missing, "changed": changed, "newer": newer, "names": names })
    };
    json!({
        "environment": request.environment,
        "dry_run": request.dry_run,
        "revision": outcome.point.revision,
        "time": time::utc(outcome.point.stamp_us / 1000),
        "differences": outcome.differences.iter().map(difference).collect::<Vec<_>>(),
        "not_restored": outcome.not_restored.iter().map(not_restored).collect::<Vec<_>>(),
        "written": outcome.written,
    })
}

fn write_outcome(out: &mut dyn Write, outcome: &Outcome, request: &v1::RestoreInPlaceRequest) -> io::Result<()> {
    let version = |number: u64| if number == 0 { "-".to_owned() } else { format!("v{number}") };
    let row = |difference: &v1::RestoreDifference| {
        [
            match (difference.destroyed, request.include_destroyed) {
                (true, false) => "stays destroyed".to_owned(),
                (true, true) => format!("destroyed, {}", kind_label(difference)),
                (false, _) => kind_label(difference).to_owned(),
            },
            difference.path.clone(),
            version(difference.now_version),
            version(difference.then_version),
            format!("{} -> {} bytes", difference.now_bytes, difference.then_bytes),
        ]
    };
    table::rows(out, &["", "PATH", "NOW", "THEN", "SIZE"], outcome.differences.iter().map(row))?;
    let revision = outcome.point.revision;
    let when = time::local(outcome.point.stamp_us / 1000);
    let done = if request.dry_run { "nothing was written".to_owned() } else { format!("{} secrets written", outcome.written) };
    writeln!(out, "{} differences to record {revision} ({when}); {done}", outcome.differences.len())?;
    write_not_restored(out, &outcome.not_restored)
}

fn write_not_restored(out: &mut dyn Write, kinds: &[v1::NotRestored]) -> io::Result<()> {
    if kinds.is_empty() {
        return Ok(());
    }
    let row = |objects: &v1::NotRestored| {
        let counts = [(objects.missing, "missing"), (objects.changed, "changed"), (objects.newer, "newer")];
        let counts: Vec<_> = counts.iter().filter(|(count, _)| *count > 0).map(|(count, how)| format!("{count} {how}")).collect();
        [objects.kind.clone(), counts.join(", "), objects.names.join(", ")]
    };
    writeln!(out)?;
    table::rows(out, &["NOT RESTORED", "DIFFERENCE", "NAMES"], kinds.iter().map(row))?;
    writeln!(out, "This command restores only secrets. To get the rest back, restore the whole cluster with `holdfastd restore`.")
}
