//! Recomputes the saved output of `holdfast secret readers -o json` from the records of an export.

use std::{collections::BTreeMap, ops::RangeInclusive};

use proto_record::{
    codec::{self, Kind},
    leaf::{Leaf, Outcome},
    stored::promotion_reads::PromotionReads,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    evidence::{VerifiedClaim, parse_time_ms},
    signed_bundle::SignedBundle,
};
use crate::output::time;

/// The operation numbers of `secret.read` and `secret.forward`.
const DISCLOSURES: [u16; 2] = [12, 710];
/// The operation number of `secret.use`.
const USE: u16 = 1078;
/// The operation number of `change.seen`, whose subject is the reader.
const CHANGE_SEEN: u16 = 993;
/// The operation number of `secret.move`.
const MOVE: u16 = 22;
/// The operation numbers of `cluster.restored` and `cluster.recovered`.
pub(super) const RESTORES: [u16; 2] = [238, 239];

#[derive(Deserialize)]
struct SavedOutput {
    environment: String,
    path: String,
    secret_id: u64,
    readers: Vec<Reader>,
    /// Absent if there were no uses, or if the client was 0.5.0 or older.
    users: Option<Vec<Reader>>,
    last_seq: u64,
    coverage: Value,
}

#[derive(Deserialize)]
struct Reader {
    principal: String,
    version: u64,
    count: u64,
    last: Value,
}

/// The reads or the uses of one version by one principal, as claimed by the saved list and as found in the export.
#[derive(Default)]
struct Reads {
    claimed: u64,
    claimed_last_ms: u64,
    found: u64,
    found_last_ms: u64,
    /// The same without the reads of promotions, which are listed only if the server or the client is 0.5.0 or older.
    seen: u64,
    seen_last_ms: u64,
}

/// A read that the next record may show to be part of a promotion.
struct PendingRead {
    key: (String, u64),
    seq: u64,
    time_ms: u64,
}

pub(super) struct ReaderList {
    saved: SavedOutput,
    from_ms: u64,
    /// The records that the server counted, and the time of the last one.
    records: RangeInclusive<u64>,
    to_ms: u64,
    reads: BTreeMap<(String, u64), Reads>,
    uses: BTreeMap<(String, u64), Reads>,
    /// A description of the first record that shows the list to be incomplete.
    gap: Option<String>,
    /// The secret's path according to its newest read, use or move. The list's own pairing of path and id is not trusted.
    last_path: Option<String>,
    promotions: PromotionReads,
    pending: Option<PendingRead>,
}

impl ReaderList {
    pub(super) fn parse(text: &str) -> Result<ReaderList, String> {
        let saved: SavedOutput = serde_json::from_str(text)
            .map_err(|error| format!("it is not the output of `holdfast secret readers -o json`: {error}"))?;
        if saved.last_seq == 0 {
            return Err("it does not state which records it covers: the server's release is too old".to_owned());
        }
        let from_ms = parse_time_ms(&saved.coverage["from"]).unwrap_or(0);
        let gaps = saved.coverage["gaps"].as_array().filter(|_| saved.coverage["complete"] != true).into_iter().flatten();
        let starts =
            gaps.filter(|gap| gap["kind"] == "archived" || gap["kind"] == "missing").filter_map(|gap| gap["seq"].as_u64());
        let records = starts.max().unwrap_or(1)..=saved.last_seq;
        let reads = claims(&saved.readers, "read")?;
        let uses = claims(saved.users.as_deref().unwrap_or_default(), "use")?;
        Ok(ReaderList {
            saved,
            from_ms,
            records,
            to_ms: 0,
            reads,
            uses,
            gap: None,
            last_path: None,
            promotions: PromotionReads::default(),
            pending: None,
        })
    }

    pub(super) fn add(&mut self, leaf: &Leaf<'_>) {
        let time_ms = leaf.stamp_us / 1000;
        if !self.records.contains(&leaf.seq) {
            return;
        }
        self.to_ms = time_ms;
        if leaf.outcome != Outcome::Done || time_ms < self.from_ms {
            return;
        }
        let compared = self.promotions.push(leaf);
        self.count_pending(compared);
        let is_read = DISCLOSURES.contains(&leaf.operation) && leaf.environment == self.saved.environment;
        let is_use = leaf.operation == USE && leaf.environment == self.saved.environment;
        if is_read && leaf.secret == self.saved.secret_id {
            let reads = self.reads.entry((leaf.actor.to_owned(), leaf.version)).or_default();
            reads.found += 1;
            reads.found_last_ms = time_ms;
            let key = (leaf.actor.to_owned(), leaf.version);
            self.pending = (compared != Some(leaf.seq)).then_some(PendingRead { key, seq: leaf.seq, time_ms });
            self.last_path = Some(leaf.subject.to_owned());
        } else if leaf.operation == CHANGE_SEEN && leaf.secret == self.saved.secret_id {
            let reads = self.reads.entry((leaf.subject.to_owned(), leaf.version)).or_default();
            reads.found += 1;
            reads.found_last_ms = time_ms;
            reads.seen += 1;
            reads.seen_last_ms = time_ms;
        } else if is_use && leaf.secret == self.saved.secret_id {
            let uses = self.uses.entry((leaf.actor.to_owned(), leaf.version)).or_default();
            uses.found += 1;
            uses.found_last_ms = time_ms;
            self.last_path = Some(leaf.subject.to_owned());
        } else if (is_read || is_use) && leaf.subject == self.saved.path {
            let verb = if is_use { "used" } else { "read" };
            self.gap.get_or_insert_with(|| format!("{} {verb} another secret at this path (record {})", leaf.actor, leaf.seq));
        } else if leaf.operation == MOVE && leaf.environment == self.saved.environment {
            self.add_move(leaf);
        } else if RESTORES.contains(&leaf.operation) {
            self.gap.get_or_insert_with(|| format!("the cluster was restored (record {})", leaf.seq));
        }
    }

    /// Counts the previous read as seen, unless it is the record `compared`.
    fn count_pending(&mut self, compared: Option<u64>) {
        if let Some(read) = self.pending.take().filter(|read| compared != Some(read.seq)) {
            let reads = self.reads.entry(read.key).or_default();
            reads.seen += 1;
            reads.seen_last_ms = read.time_ms;
        }
    }

    fn add_move(&mut self, leaf: &Leaf<'_>) {
        // The stored event: its variant, the environment, both paths, and the secret's id.
        match codec::decode::<(u32, String, String, String, u64)>(Kind::Event, leaf.detail) {
            Ok((.., to, id)) if id == self.saved.secret_id => self.last_path = Some(to),
            Ok((.., to, _)) if to == self.saved.path => {
                self.gap.get_or_insert_with(|| format!("another secret was moved to this path (record {})", leaf.seq));
            }
            Ok(_) => {}
            Err(_) => {
                self.gap.get_or_insert_with(|| format!("this release cannot read the move in record {}", leaf.seq));
            }
        }
    }

    pub(super) fn finish(mut self, bundle: &SignedBundle) -> Result<VerifiedClaim, String> {
        bundle.require_period(&(self.from_ms..u64::MAX), self.records.clone())?;
        self.count_pending(None);
        let lists_promotions = self.reads.values().all(|reads| reads.claimed == reads.found);
        compare(&self.reads, "read", lists_promotions)?;
        let SavedOutput { environment, path, readers, users, coverage, .. } = self.saved;
        if users.is_some() {
            compare(&self.uses, "use", true)?;
        }
        if let Some(other) = self.last_path.filter(|found| *found != path) {
            return Err(format!("it names {path}, but its secret is at {other} in the export"));
        }
        if parse_time_ms(&coverage["to"]) > Some(self.to_ms) {
            return Err(format!("its period ends after record {}, the last one that it counts", self.records.end()));
        }
        let is_complete = coverage["complete"] == true;
        let caveat = match (self.gap, is_complete) {
            (Some(gap), true) => return Err(format!("it claims to be complete, but {gap}")),
            (Some(gap), false) => format!("; it is incomplete: {gap}"),
            (None, false) => format!("; it states that it is incomplete, and counts from record {} on", self.records.start()),
            (None, true) => String::new(),
        };
        let from = time::utc(self.from_ms);
        let to = time::utc(self.to_ms).unwrap_or_default();
        let start = from.as_deref().unwrap_or("the first record");
        let who = if users.is_some() { "readers and users" } else { "readers" };
        let mut claim = format!("its {who} of {environment}:{path} are those in the export from {start} to {to}{caveat}");
        let mut document =
            json!({ "kind": "readers", "readers": readers.len(), "from": from, "to": to, "complete": is_complete });
        if let Some(users) = users {
            document["users"] = users.len().into();
        } else if let unlisted @ 1.. = self.uses.values().map(|uses| uses.found).sum::<u64>() {
            claim.push_str(&format!("; it does not list the uses through a proxy, and the export has {unlisted}"));
            document["unlisted_uses"] = unlisted.into();
        }
        Ok(VerifiedClaim { claim, document })
    }
}

/// Indexes a saved list by principal and version. `noun` names what it counts.
fn claims(listed: &[Reader], noun: &str) -> Result<BTreeMap<(String, u64), Reads>, String> {
    let mut all = BTreeMap::new();
    for reader in listed {
        let claimed =
            Reads { claimed: reader.count, claimed_last_ms: parse_time_ms(&reader.last).unwrap_or(0), ..Reads::default() };
        if reader.count == 0 || all.insert((reader.principal.clone(), reader.version), claimed).is_some() {
            return Err(format!("it lists {} twice, or without a {noun}", reader.principal));
        }
    }
    Ok(all)
}

/// Compares a saved list with the export. Without `with_promotions`, the list must leave out the reads of promotions.
fn compare(all: &BTreeMap<(String, u64), Reads>, noun: &str, with_promotions: bool) -> Result<(), String> {
    for ((principal, version), reads) in all {
        let stated = reads.claimed;
        let found = if with_promotions { reads.found } else { reads.seen };
        let found_last_ms = if with_promotions { reads.found_last_ms } else { reads.seen_last_ms };
        if stated != found {
            return Err(format!("it lists {stated} {noun}s of v{version} by {principal}, but the export has {found}"));
        }
        if reads.claimed_last_ms != found_last_ms {
            return Err(format!("the export has another time for the last {noun} of v{version} by {principal}"));
        }
    }
    Ok(())
}
