//! `holdfast cluster standby branches`: verifies and lists the records that an old primary wrote after a forced promotion.

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    journal::hex,
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

/// Maximum number of rows in each table of changes.
const ROWS_MAX: usize = 50;

/// Verify the records that old primaries wrote after a promotion, and list their changes; exits 8 if any are damaged.
#[derive(Args)]
#[command(after_help = "`holdfast audit query --unrestored` searches these records.

Examples:
  holdfast cluster standby branches
  holdfast cluster standby branches --close 1")]
pub(crate) struct Branches {
    /// Declare that the remaining nodes of this old epoch are gone for good.
    #[arg(long, value_name = "EPOCH")]
    close: Option<u32>,
}

impl Branches {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client_for_long_calls().await?;
        if let Some(epoch) = self.close {
            risk::confirm(
                session,
                &Risk::Unverified(format!("Declare that no node of epoch {epoch} runs any more? Audit answers will rely on it.")),
            )?;
            let closed = client.branches().close(v1::BranchRequest { epoch }).await.context(|| "close the branch".to_owned())?;
            return session.out.done(&summary_json(&closed), &format!("the branch of epoch {epoch} is closed"));
        }
        let mut all = Vec::new();
        for branch in list(&client).await?.branches {
            all.push(verify(&client, branch.epoch).await?);
        }
        session.out.show(&json!({ "branches": all.iter().map(to_json).collect::<Vec<_>>() }), |out| {
            if all.is_empty() {
                writeln!(out, "this cluster has had no forced promotion")?;
            }
            all.iter().try_for_each(|verified| write_text(out, verified))
        })
    }
}

pub(super) async fn list(client: &Client) -> Result<v1::ListBranchesResponse, Failure> {
    client.branches().list(v1::ListBranchesRequest {}).await.context(|| "list the branches".to_owned())
}

pub(super) async fn verify(client: &Client, epoch: u32) -> Result<v1::VerifyBranchResponse, Failure> {
    client.branches().verify(v1::BranchRequest { epoch }).await.context(|| format!("verify the branch of epoch {epoch}"))
}

pub(super) fn to_json(verified: &v1::VerifyBranchResponse) -> Value {
    let change = |entry: &v1::BranchChange| {
        json!({ "operation": entry.operation, "environment": entry.environment, "subject": entry.subject, "count": entry.count,
            "version": entry.version, "seq": entry.seq, "time": time::utc(entry.stamp_ms) })
    };
    let mut document = summary_json(&verified.branch.clone().unwrap_or_default());
    document["revocations"] = verified.revocations.iter().map(change).collect();
    document["writes"] = verified.writes.iter().map(change).collect();
    document["unlisted"] = verified.unlisted.into();
    document
}

pub(super) fn write_text(out: &mut dyn Write, verified: &v1::VerifyBranchResponse) -> io::Result<()> {
    let v1::Branch { epoch, after, last, chain, stamp_ms, nodes, missing_nodes, complete, closed_at_ms, .. } =
        verified.branch.clone().unwrap_or_default();
    if nodes.is_empty() {
        writeln!(out, "epoch {epoch}: no old node has uploaded its records after record {after}")?;
    } else {
        writeln!(
            out,
            "epoch {epoch}: {} verified records after record {after}, until {}",
            last.saturating_sub(after),
            time::local(stamp_ms)
        )?;
        writeln!(out, "chain {}", hex(&chain))?;
        if complete {
            writeln!(out, "complete: nodes {nodes:?} include a majority of the old voters")?;
        } else {
            writeln!(out, "incomplete: nodes {missing_nodes:?} may have later records")?;
        }
    }
    if closed_at_ms > 0 {
        writeln!(out, "closed at {}", time::local(closed_at_ms))?;
    }
    write_changes(out, "revocations and changes of access, to check and repeat", &verified.revocations)?;
    write_changes(out, "other changes that this cluster lacks", &verified.writes)?;
    if verified.unlisted > 0 {
        writeln!(out, "{} more are not listed: use `holdfast audit query --unrestored`", verified.unlisted)?;
    }
    Ok(())
}

fn summary_json(branch: &v1::Branch) -> Value {
    json!({ "epoch": branch.epoch, "successor": branch.successor, "after": branch.after, "last": branch.last,
        "chain": hex(&branch.chain), "time": time::utc(branch.stamp_ms), "nodes": branch.nodes, "missing_nodes": branch.missing_nodes,
        "complete": branch.complete, "closed_at": time::utc(branch.closed_at_ms) })
}

fn write_changes(out: &mut dyn Write, title: &str, list: &[v1::BranchChange]) -> io::Result<()> {
    if list.is_empty() {
        return Ok(());
    }
    writeln!(out, "\n{title}:")?;
    let row = |entry: &v1::BranchChange| {
        let subject = entry.subject.escape_debug().to_string();
        let version = if entry.version > 0 { entry.version.to_string() } else { String::new() };
        [entry.operation.clone(), entry.environment.clone(), subject, version, entry.count.to_string(), entry.seq.to_string()]
    };
    table::rows(
        out,
        &["OPERATION", "ENVIRONMENT", "SUBJECT", "VERSION", "TIMES", "RECORD"],
        list.iter().take(ROWS_MAX).map(row),
    )?;
    if list.len() > ROWS_MAX {
        writeln!(out, "and {} more: use -o json", list.len() - ROWS_MAX)?;
    }
    Ok(())
}
