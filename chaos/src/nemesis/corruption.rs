//! Flips bits in one file of a stopped node. The node must repair itself, or refuse to start and name the remedy.
//!
//! The manual's remedy for a refusal is to replace the node, so the fault does that. Wrong data is left to the history checkers:
//! some of the workload's clients use only this node.
//!
//! Only files that a node reads at startup are damaged. Older segments and snapshots are checked by the background scrub, which
//! may take longer than the run, so their damage would still be there when the next node is hit.

use std::{
    collections::BTreeSet,
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use proto_client::v1;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use super::{
    FaultContext, Injection, Members,
    administration::add_learner,
    catch_up::{POLL_INTERVAL, describe_lag, statuses, wait_until_caught_up},
    process::{name, stop},
};
use crate::{
    cluster::node::{Node, NodeSpec},
    error::RunError,
};

const INVARIANT: &str = "a node with a corrupt file repairs itself, or refuses to start and names a remedy that works";
const FLIPPED_BITS_MAX: usize = 8;
/// How long to wait for all nodes to be healthy at once, before the fault counts as missed.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(30);
const REPLACE_TIMEOUT: Duration = Duration::from_secs(120);
/// Logged by a node that has started a repair.
const REPAIR_LOG_LINE: &str = "damage was found";
/// A refusal names a corrupt file, or else a log that has lost its last entries.
const DAMAGE_PHRASES: [&str; 2] = ["is damaged at offset", "although it had acknowledged entry"];
const REMEDY_PHRASE: &str = "under a new node id";

#[derive(Clone, Copy, Debug)]
enum FileKind {
    RaftLog,
    Journal,
    Snapshot,
    Database,
}

/// Keeps the node down for `duration` before it starts with the damaged file.
pub(super) async fn corrupt_file(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    // Holding the membership until the repair is over means that only one node is ever damaged.
    let mut members = context.members.lock().await;
    let _healthy_network = context.network_lock.lock().await;
    let voters = wait_until_all_are_healthy(context, None).await?.members.into_iter().filter(|member| member.voter);
    let voters: Vec<u64> = voters.map(|member| member.node_id).collect();
    let mut node = context.lock_random_node(rng).await?;
    if voters.len() < 3 || !voters.contains(&node.spec.id) || !members.extra.is_empty() {
        return Err(RunError::invalid(name(&node), "it is not one of at least three voters in a settled membership"));
    }
    stop(context, &mut node).await?;
    tokio::time::sleep(duration).await;
    // Damage at the end of a Raft log looks like a torn write. That is only safe once every other node has those entries.
    let damage = wait_until_all_are_healthy(context, Some(node.spec.id)).await.and_then(|_| damage_a_file(&mut node, rng));
    let damage = match damage {
        Ok(damage) => damage,
        Err(error) => return context.start_and_wait(&mut node).await.and(Err(error)),
    };
    let target = name(&node);
    node.start()?;
    let recovery = match wait_until_caught_up(context, &mut node).await {
        Ok(()) if node.log_since_start().contains(REPAIR_LOG_LINE) => Ok("it repaired itself".to_owned()),
        Ok(()) => Ok("it caught up without reporting damage".to_owned()),
        Err(error) if !error.is_harness_failure() && !node.is_running() && is_proper_refusal(&node.log_since_start()) => {
            node.is_leaving = true;
            let spec = node.spec.clone();
            drop(node);
            replace(context, &mut members, &spec).await.map(|id| format!("it refused to run, and was replaced by node {id}"))
        }
        Err(error) => Err(error),
    };
    match recovery {
        Err(error) if error.is_harness_failure() => Err(error),
        recovery => {
            context.record_assertion(INVARIANT, recovery.as_ref().err().map(|error| format!("{damage}; {error}")));
            Ok(Injection::of(target, format!("{damage}; {}", recovery.unwrap_or_else(|error| error.to_string()))))
        }
    }
}

/// Waits until every node but the `stopped` one has a leader, is intact, and has applied the longest log that any of them had.
/// Returns one of their statuses.
async fn wait_until_all_are_healthy(context: &FaultContext, stopped: Option<u64>) -> Result<v1::StatusResponse, RunError> {
    let deadline = Instant::now() + HEALTHY_TIMEOUT;
    let mut required_index = None;
    while Instant::now() < deadline {
        let statuses = statuses(context).await?;
        let expected = statuses.len() - usize::from(stopped.is_some());
        let has_leader = |status: &v1::StatusResponse| status.leader_id != 0 && Some(status.leader_id) != stopped;
        let mut statuses: Vec<_> = statuses.into_iter().flatten().filter(has_leader).collect();
        if statuses.len() == expected {
            let index = *required_index.get_or_insert(statuses.iter().map(|status| status.last_log_index).max().unwrap_or(0));
            if statuses.iter().all(|status| describe_lag(status, index).is_none())
                && let Some(status) = statuses.pop()
            {
                return Ok(status);
            }
        }
        context.pause(POLL_INTERVAL).await?;
    }
    Err(RunError::invalid("the other nodes", format!("they were not all healthy within {HEALTHY_TIMEOUT:?}")))
}

/// Returns a description of the damage.
fn damage_a_file(node: &mut Node, rng: &mut ChaCha8Rng) -> Result<String, RunError> {
    let data = node.data_directory();
    let kinds = [FileKind::RaftLog, FileKind::Journal, FileKind::Snapshot, FileKind::Database];
    let files: Vec<PathBuf> = kinds.into_iter().filter_map(|kind| choose_file(&data, kind, rng)).collect();
    let file = files.choose(rng).ok_or_else(|| RunError::invalid(name(node), "it has no file with data"))?;
    let offsets = flip_bits(file, rng).map_err(RunError::io("flip bits in", file))?;
    if file.starts_with(data.join("snapshots")) {
        node.corrupted_snapshot = Some(file.clone());
    }
    Ok(format!("a bit was flipped in {} at each of the offsets {offsets:?}", file.strip_prefix(&data).unwrap_or(file).display()))
}

/// The newest segment or snapshot that contains data, or a random database.
fn choose_file(data: &Path, kind: FileKind, rng: &mut ChaCha8Rng) -> Option<PathBuf> {
    let has_data = |path: &PathBuf| std::fs::read(path).is_ok_and(|bytes| used_bytes(&bytes) > 0);
    let newest = |directory: &str, extension: &str| {
        let files = sorted_entries(&data.join(directory)).into_iter().rev();
        files.filter(|path| path.extension().is_some_and(|found| found == extension)).find(has_data)
    };
    match kind {
        FileKind::RaftLog => newest("wal", "seg"),
        FileKind::Journal => newest("journal", "seg"),
        FileKind::Snapshot => newest("snapshots", "snapshot"),
        FileKind::Database => {
            sorted_entries(&data.join("state")).choose(rng).map(|database| database.join("db")).filter(has_data)
        }
    }
}

/// A directory that cannot be read has no entries.
pub(super) fn sorted_entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> =
        std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Segments are preallocated with zeros, and a flip there would rarely be noticed.
fn used_bytes(bytes: &[u8]) -> usize {
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Flips one bit in each of a few random bytes, durably. The file must contain data. Returns the offsets.
fn flip_bits(path: &Path, rng: &mut ChaCha8Rng) -> io::Result<BTreeSet<usize>> {
    let bytes = std::fs::read(path)?;
    let used = used_bytes(&bytes);
    let offsets: BTreeSet<usize> = (0..rng.random_range(1..=FLIPPED_BITS_MAX)).map(|_| rng.random_range(0..used)).collect();
    let file = File::options().write(true).open(path)?;
    for offset in &offsets {
        file.write_all_at(&[bytes[*offset] ^ (1 << rng.random_range(0..8))], *offset as u64)?;
    }
    file.sync_all()?;
    Ok(offsets)
}

fn is_proper_refusal(log: &str) -> bool {
    log.lines().any(|line| DAMAGE_PHRASES.iter().any(|phrase| line.contains(phrase)) && line.contains(REMEDY_PHRASE))
}

/// Follows "Replace a dead node" in the manual: adds a learner at the old address, and runs `cluster replace`. Returns the new id.
async fn replace(context: &FaultContext, members: &mut Members, old: &NodeSpec) -> Result<u64, RunError> {
    let cluster = context.cluster()?;
    let id = members.next_id;
    members.next_id += 1;
    cluster.remove_node(old.id).await?;
    let (node, spec) = cluster.add_node(id, Some(old)).await?;
    let mut node = node.lock().await;
    add_learner(context, &spec, REPLACE_TIMEOUT).await?;
    wait_until_caught_up(context, &mut node).await?;
    let deadline = Instant::now() + REPLACE_TIMEOUT;
    while let Err(error) = context.admin_client().cluster().replace(v1::ReplaceRequest { node_id: old.id, by_node_id: id }).await
    {
        // An earlier attempt may have succeeded, and its response been lost.
        if context.status().await.is_ok_and(|status| status.members.iter().all(|member| member.node_id != old.id)) {
            break;
        }
        if Instant::now() > deadline {
            return Err(RunError::call("replace the node")(error));
        }
        context.pause(POLL_INTERVAL).await?;
    }
    Ok(id)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn bits_are_flipped_only_in_the_used_part_of_the_newest_segment_with_data() {
        let data = tempfile::tempdir().unwrap();
        let wal = data.path().join("wal");
        std::fs::create_dir(&wal).unwrap();
        let original = [[7; 100], [0; 100]].concat();
        for (name, bytes) in [("1.seg", &original[..]), ("2.seg", &original[..]), ("3.seg", &[0; 200])] {
            std::fs::write(wal.join(name), bytes).unwrap();
        }
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let file = choose_file(data.path(), FileKind::RaftLog, &mut rng).unwrap();
        assert_eq!(file, wal.join("2.seg"));
        let offsets = flip_bits(&file, &mut rng).unwrap();
        let damaged = std::fs::read(&file).unwrap();
        assert_eq!((0..200).filter(|index| damaged[*index] != original[*index]).collect::<BTreeSet<_>>(), offsets);
        assert!(offsets.last().is_some_and(|offset| *offset < 100));
    }

    #[test]
    fn a_refusal_must_name_both_the_damage_and_the_remedy() {
        assert!(is_proper_refusal("error: 1.seg is damaged at offset 7: let it join again under a new node id"));
        assert!(!is_proper_refusal("error: 1.seg is damaged at offset 7"));
        assert!(!is_proper_refusal("error: add it again under a new node id"));
    }
}
