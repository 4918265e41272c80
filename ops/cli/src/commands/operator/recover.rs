//! `holdfast operator recover`: after quorum loss, finds the most up-to-date surviving node and recovers the cluster from it.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use clap::Args;
use proto_client::v1;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    exit::{Exit, Failure},
    output::{Format, table, time},
    server,
    settings::Session,
};

/// The arguments of `holdfast operator recover`, which runs on a surviving node's machine while all nodes are stopped.
#[derive(Args)]
pub(crate) struct Recover {
    /// Settings file of the node on this machine.
    #[arg(long, value_name = "PATH")]
    server_config: PathBuf,
    /// A file with the output of `holdfastd inspect` on another surviving node (repeatable).
    #[arg(long = "survivor", value_name = "FILE")]
    survivors: Vec<PathBuf>,
    /// A new, empty node to add as a member (repeatable); more can join later.
    #[arg(long = "node", value_name = "NODE")]
    nodes: Vec<String>,
    /// Perform the recovery. Data that neither this node nor the backup has is lost.
    #[arg(long)]
    i_accept_loss: bool,
    /// Create a test copy even if the old cluster is gone. Use it on a copy of the node's disk.
    #[arg(long)]
    test_copy: bool,
    /// Go live even if the old cluster still writes its backup, and fence it. A test copy on this node is discarded.
    #[arg(long, conflicts_with = "test_copy")]
    take_over: bool,
    /// Have the server read shares or the passphrase from standard input.
    #[arg(long)]
    unseal_stdin: bool,
    /// Path of holdfastd (default: the one beside this program).
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
}

/// What `holdfastd recover` did, or would do. `held` describes this node's data before the recovery, `lost` lists the removed
/// members, and `later` describes newer records that were not recovered.
#[derive(Deserialize)]
struct Report {
    held: Survivor,
    epoch: u32,
    members: Vec<u64>,
    lost: Vec<u64>,
    #[serde(default)]
    later: Value,
    revision: u64,
    stamp_us: u64,
    role: String,
    live_owner: Option<String>,
    warnings: Vec<String>,
    refusal: Option<String>,
}

/// The log position and membership in a surviving node's data. `came_apart` explains why its state has diverged, if it has.
#[derive(Clone, Deserialize)]
struct Survivor {
    node: u64,
    epoch: u32,
    last_term: u64,
    /// A saved report may lack it.
    last_leader: Option<u64>,
    last_index: u64,
    revision: u64,
    stamp_us: u64,
    members: Vec<u64>,
    voters: Vec<u64>,
    came_apart: Option<String>,
}

impl Survivor {
    fn log_position(&self, has_leaders: bool) -> (u32, u64, Option<u64>, u64) {
        (self.epoch, self.last_term, self.last_leader.filter(|_| has_leaders), self.last_index)
    }
}

impl Recover {
    pub(super) fn run(self, session: &Session) -> Result<(), Failure> {
        let files = self.survivors.iter().filter(|_| !self.i_accept_loss);
        let mut survivors = files.map(|file| read_survivor(file)).collect::<Result<Vec<Survivor>, Failure>>()?;
        let stdout = self.run_server(self.arguments())?;
        let unreadable =
            |error: serde_json::Error| Failure::new(Exit::Unexpected, "cannot read the output of holdfastd", error.to_string());
        let report: Report = serde_json::from_slice(&stdout).map_err(unreadable)?;
        if self.i_accept_loss {
            // Scripts parse the server's JSON even without `-o json`. So the summary replaces it only if both stdout and stderr
            // are terminals.
            if session.out.is_terminal && io::IsTerminal::is_terminal(&io::stderr()) && session.out.format() == Format::Table {
                session.out.text(&summary(&report))?;
            } else {
                session.out.text(&String::from_utf8_lossy(&stdout))?;
            }
            print_warnings(session, &report);
            if v1::TimelineRole::parse(&report.role) == Some(v1::TimelineRole::Live) {
                session.out.note("start this node; then run `holdfast cluster rejoin` on the other machines, or add new nodes");
                session.out.note(
                    "any connections and stores are paused: resume each with holdfast connection check or holdfast store check",
                );
            }
            return Ok(());
        }
        let plan: Value = serde_json::from_slice(&stdout).map_err(unreadable)?;
        print_warnings(session, &report);
        survivors.insert(0, report.held.clone());
        let has_leaders = survivors.iter().all(|survivor| survivor.last_leader.is_some());
        survivors.sort_by_key(|survivor| std::cmp::Reverse(survivor.log_position(has_leaders)));
        let furthest = survivors[0].node;
        let rows: Vec<_> = survivors
            .iter()
            .map(|survivor| {
                json!({ "node": survivor.node, "epoch": survivor.epoch, "last_term": survivor.last_term, "last_index": survivor.last_index,
                "revision": survivor.revision, "time": time::utc(survivor.stamp_us / 1000), "members": survivor.members,
                "voters": survivor.voters, "came_apart": survivor.came_apart })
            })
            .collect();
        session.out.show(&json!({ "survivors": rows, "furthest": furthest, "plan": plan }), |out| {
            write_survivors(out, &survivors)?;
            write_preview(out, &report)
        })
    }

    fn arguments(&self) -> Vec<String> {
        let mode = if self.i_accept_loss { "--i-accept-loss" } else { "--dry-run" };
        let mut arguments = vec!["recover".to_owned(), format!("--config={}", self.server_config.display()), mode.to_owned()];
        arguments.extend(self.survivors.iter().map(|file| format!("--survivor={}", file.display())));
        arguments.extend(self.nodes.iter().map(|node| format!("--node={node}")));
        arguments.extend(self.test_copy.then(|| "--test-copy".to_owned()));
        arguments.extend(self.take_over.then(|| "--take-over".to_owned()));
        arguments
    }

    fn run_server(&self, mut arguments: Vec<String>) -> Result<Vec<u8>, Failure> {
        let program = server::program(self.server.clone())?;
        arguments.extend(self.unseal_stdin.then(|| "--unseal-stdin".to_owned()));
        let stdin = if self.unseal_stdin { Stdio::inherit() } else { Stdio::null() };
        let next = "nothing was changed; `holdfastd inspect --config PATH` shows what a surviving node holds";
        server::run(Command::new(program).args(arguments).stdin(stdin), Exit::Conflict).map_err(|failure| failure.hint(next))
    }
}

fn print_warnings(session: &Session, report: &Report) {
    for warning in &report.warnings {
        session.out.warn(warning);
    }
    if let Some(owner) = &report.live_owner {
        session.out.warn(&format!(
            "the result is a test copy, because a running cluster owns the backup location: {owner}. To activate it and fence that \
             cluster, run this command again with --take-over (see operate/region-loss.md#activate-a-test-copy)"
        ));
    }
}

fn summary(report: &Report) -> String {
    let Report { held, epoch, members, lost, later, revision, stamp_us, role, .. } = report;
    let when = time::local(stamp_us / 1000);
    let added = revision.saturating_sub(held.revision);
    let mut text = format!(
        "node {} was recovered as a {role} cluster, epoch {epoch}\n\
         it continues after record {revision} ({when}); later changes may be lost\n\
         records from the backup: {added}\nmembers: {members:?}; removed: {lost:?}\n",
        held.node
    );
    if let Some(records) = later["records"].as_u64().filter(|records| *records > 0) {
        text.push_str(&format!(
            "{records} later records were not recovered: review them with `holdfast audit query --unrestored`\n"
        ));
    }
    text
}

fn write_preview(out: &mut dyn Write, report: &Report) -> io::Result<()> {
    let Report { held, revision, stamp_us, role, refusal, .. } = report;
    if let Some(why) = refusal {
        return writeln!(out, "a recovery from node {} would be refused now: {why}", held.node);
    }
    writeln!(out, "the backup adds {} records to those of node {}", revision.saturating_sub(held.revision), held.node)?;
    let when = time::local(stamp_us / 1000);
    writeln!(out, "a {role} cluster would continue after record {revision} ({when}); later changes may be lost")
}

fn read_survivor(file: &Path) -> Result<Survivor, Failure> {
    let bytes = std::fs::read(file).map_err(|error| Failure::io(format!("cannot read {}", file.display()), &error))?;
    parse_survivor(&bytes, &file.display().to_string())
}

fn parse_survivor(bytes: &[u8], source: &str) -> Result<Survivor, Failure> {
    let next = "create it with `holdfastd inspect --config PATH` on that surviving node";
    serde_json::from_slice(bytes).map_err(|error| Failure::usage(format!("cannot use {source}"), error.to_string(), next))
}

fn write_survivors(out: &mut dyn Write, survivors: &[Survivor]) -> io::Result<()> {
    let row = |survivor: &Survivor| {
        let when = time::local(survivor.stamp_us / 1000);
        [
            survivor.node.to_string(),
            survivor.epoch.to_string(),
            survivor.last_term.to_string(),
            survivor.last_index.to_string(),
            survivor.revision.to_string(),
            when,
        ]
    };
    table::rows(out, &["NODE", "EPOCH", "TERM", "ENTRY", "RECORD", "TIME"], survivors.iter().map(row))?;
    for survivor in survivors {
        if let Some(why) = &survivor.came_apart {
            writeln!(out, "node {}: {why}: its data cannot be trusted", survivor.node)?;
        }
    }
    let voters = &survivors[0].voters;
    let count = survivors.iter().filter(|survivor| voters.contains(&survivor.node)).count();
    if count * 2 > voters.len() {
        writeln!(out, "these are {count} of {} voters, a majority: start them, nothing is lost", voters.len())?;
        return writeln!(out, "if all of them have new addresses, give them to one node: holdfastd moved --node ID=ADDRESS …");
    }
    writeln!(out, "node {} is furthest ahead: run this on it with --i-accept-loss", survivors[0].node)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice_for(survivors: &[u64]) -> String {
        let holding = |node: &u64| Survivor {
            node: *node,
            epoch: 1,
            last_term: 2,
            last_leader: None,
            last_index: 9,
            revision: 7,
            stamp_us: 1,
            members: vec![1, 2, 3],
            voters: vec![1, 2, 3],
            came_apart: None,
        };
        let mut output = Vec::new();
        write_survivors(&mut output, &survivors.iter().map(holding).collect::<Vec<_>>()).unwrap();
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn survivors_with_a_majority_are_advised_to_start_even_at_new_addresses() {
        let majority = advice_for(&[1, 3]);
        assert!(majority.contains("start them, nothing is lost") && majority.contains("holdfastd moved --node"), "{majority}");
        assert!(!majority.contains("--i-accept-loss") && advice_for(&[3]).contains("--i-accept-loss"));
    }

    #[test]
    fn the_summary_says_what_was_kept_and_lost() {
        let held = json!({ "node": 3, "epoch": 1, "last_term": 2, "last_index": 9, "revision": 7, "stamp_us": 1,
            "members": [1, 2, 3], "voters": [1, 2, 3] });
        let report = json!({ "held": held, "epoch": 5, "members": [3], "lost": [1, 2], "later": { "records": 4 },
            "revision": 9, "stamp_us": 1, "role": "live", "warnings": [] });
        let text = summary(&serde_json::from_value(report).unwrap());
        for part in ["live cluster, epoch 5", "after record 9", "backup: 2", "removed: [1, 2]", "4 later records"] {
            assert!(text.contains(part), "{text}");
        }
    }
}
