//! The options of a restore, and the new cluster's epoch, members and token file.

use super::planner::Intent;
use crate::config::Config;
use crate::engine::state_check::MismatchPolicy;
use crate::kit::NodePlan;
use crate::network::host_name;
use crate::platform::Platform;
use raft::Member;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use storage_backup::RestoreTarget;
use storage_crypto::entropy::random;

/// The restore point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestorePoint {
    /// The newest record in the backup.
    Newest,
    /// As of this record.
    Revision(u64),
    /// As of this time, microseconds since 1970.
    Time(u64),
}

/// The options of a restore.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// A directory, `file:///path` or `s3://bucket/prefix`.
    pub from: String,
    /// The restore point.
    pub at: RestorePoint,
    /// A named snapshot, instead of `at`.
    pub name: Option<String>,
    /// The new cluster's other nodes, which must be empty. This node is always a member.
    pub others: Vec<NodePlan>,
    /// A kit from which all nodes with an id of at least this node's become members.
    pub kit: Option<PathBuf>,
    /// The file to create for the new root token.
    pub token_file: PathBuf,
    /// Only report what would be restored.
    pub dry_run: bool,
    /// Whether the new cluster is live or a test copy.
    pub intent: Intent,
    /// The timeline to restore, instead of the live one.
    pub epoch: Option<u32>,
    /// Whether revocations and destructions from after the restore point are applied again.
    pub reapply: bool,
    /// What to do if the files lead only to a state that does not match its digest.
    pub mismatch: MismatchPolicy,
}

/// Picks an epoch after `latest`. It is based on the clock, so that a timeline started much later has the higher number. A random
/// offset makes two independent, simultaneous recoveries likely to differ, so that their nodes refuse each other.
pub(super) fn epoch_after(latest: u32, platform: &Platform) -> u32 {
    let since = platform.clock.now().as_ms().saturating_sub(EPOCHS_SINCE_MS) / EPOCH_STEP_MS;
    let by_clock = u32::try_from(since.saturating_mul(EPOCHS_PER_STEP)).unwrap_or(u32::MAX);
    let offset = u64::from(u16::from_le_bytes(random(&*platform.entropy))) % (EPOCHS_PER_STEP / 2);
    latest.max(by_clock).saturating_add(1 + u32::try_from(offset).unwrap_or(0))
}

/// Epochs count from the start of 2020 in ten-minute steps, each with a range for the random offset. A `u32` lasts until 2059.
const EPOCHS_SINCE_MS: u64 = 1_577_836_800_000;
const EPOCH_STEP_MS: u64 = 600_000;
const EPOCHS_PER_STEP: u64 = 2048;

impl From<RestorePoint> for RestoreTarget {
    fn from(point: RestorePoint) -> RestoreTarget {
        match point {
            RestorePoint::Newest => RestoreTarget::Newest,
            RestorePoint::Revision(revision) => RestoreTarget::Revision(revision),
            RestorePoint::Time(stamp_us) => RestoreTarget::Time(stamp_us),
        }
    }
}

/// Returns the members of the new cluster, including this node.
pub(super) fn members(options: &RestoreOptions, config: &Config) -> Result<BTreeMap<u64, Member>, String> {
    let mut members = BTreeMap::from([(config.node.id, config.member())]);
    for other in &options.others {
        let member = Member { peer_address: other.peer.clone(), client_address: other.client.clone(), zone: other.zone.clone() };
        if members.insert(other.id, member).is_some() {
            return Err(format!("node {} is listed twice; this node is included automatically", other.id));
        }
    }
    if let Some(kit) = &options.kit {
        for config in configs(kit, config.node.id)? {
            members.entry(config.node.id).or_insert_with(|| config.member());
        }
    }
    Ok(members)
}

/// Loads the settings of the kit's nodes with an id of at least `from`. Lower ids belong to former nodes.
fn configs(kit: &Path, from: u64) -> Result<Vec<Config>, String> {
    let entries = std::fs::read_dir(kit).map_err(|error| format!("read {}: {error}", kit.display()))?;
    let files = entries.filter_map(Result::ok).map(|entry| entry.path().join("holdfast.toml")).filter(|file| file.exists());
    let configs = files.map(|file| Config::load(&file, std::iter::empty(), &[]).map_err(|error| error.to_string()));
    let configs = configs.collect::<Result<Vec<Config>, String>>()?;
    Ok(configs.into_iter().filter(|config| config.node.id >= from).collect())
}

/// Writes a token to a new file that only its owner can read.
pub(super) fn write_token(path: &Path, token: &str) -> std::io::Result<()> {
    let mut file = proto_file::create_new(path)?;
    file.write_all(token.as_bytes())?;
    file.sync_all()
}

/// Returns the operator's user name, from the environment, and the host name.
pub(super) fn operator() -> String {
    let name = ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok()).unwrap_or_default();
    let name = if name.is_empty() { "somebody" } else { &name };
    node_domain::limits::truncate(format!("{name} on {}", host_name()), node_domain::limits::NAME_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::ClockTime;
    use std::sync::Arc;

    struct At(ClockTime);

    impl crate::clock::Clock for At {
        fn now(&self) -> ClockTime {
            self.0
        }
    }

    #[test]
    fn a_restore_starts_a_timeline_that_nothing_in_the_set_is_of() {
        let at = |days: u64| Platform {
            clock: Arc::new(At(ClockTime((EPOCHS_SINCE_MS + days * 86_400_000) * 1000))),
            ..Platform::real()
        };
        let today = at(2500);
        let started: Vec<u32> = (0..8).map(|_| epoch_after(2, &today)).collect();
        assert!(started.iter().all(|epoch| *epoch > 2), "{started:?}");
        assert!(started.iter().any(|epoch| *epoch != started[0]), "the same again would be taken for the first: {started:?}");
        assert!(started.iter().all(|epoch| *epoch < epoch_after(2, &at(2501))), "the one that is started later is the later one");
        let ahead = started[0] + 1_000_000;
        assert!(epoch_after(ahead, &today) > ahead, "the way from 2 was left before, by a clock that was ahead");
        assert!(epoch_after(2, &at(0)) > 2, "a clock that stands still");
        assert_eq!(epoch_after(u32::MAX, &today), u32::MAX);
        assert!(epoch_after(2, &at(39 * 365)) < u32::MAX, "for as long as somebody may use this");
    }
}
