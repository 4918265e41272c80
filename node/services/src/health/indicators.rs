//! Computes the health indicators from observations of the node.

use super::{
    Grade, Indicator, archive::ArchiveHealth, disk_monitor::DiskSample, integrity::IntegrityHealth, recovery::RecoveryHealth,
    rotation::RotationHealth,
};
use node_core::certificates::{Lifetimes, REVOCATIONS, describe_outdated_crl};
use node_core::clock::agreed::describe_skew;
use node_core::engine::serving::NotServing;
use node_core::members::placement;
use node_domain::ids::Stamp;
use raft::{MemberState, ReplicaStatus, is_read_node};
use std::collections::BTreeSet;
use std::time::Duration;
use storage::journal::JournalHead;

/// An older disk sample means that the disk is unresponsive.
const SAMPLE_AGE_MAX: Duration = Duration::from_secs(15);
/// Warn if the disk is projected to be full within this many days.
const DISK_DAYS_WARN: f64 = 7.0;
/// How far the log's time may be ahead of the clocks.
const AHEAD_WARN: Duration = Duration::from_secs(5);

/// Observations of a node, all taken at about the same time.
pub(super) struct Observations {
    pub(super) status: ReplicaStatus,
    /// Time since the last contact with the cluster.
    pub(super) silence: Option<Duration>,
    pub(super) serving: Result<(), NotServing>,
    pub(super) log_failure: Option<String>,
    /// How long the current log write has taken.
    pub(super) stalled_for: Option<Duration>,
    pub(super) is_stalled: bool,
    pub(super) learner_lag_max: u64,
    pub(super) sealed_environments: usize,
    pub(super) journal: JournalHead,
    pub(super) journal_failure: Option<String>,
    /// How far log time is ahead of the clock.
    pub(super) log_ahead: Duration,
    pub(super) now: Stamp,
    /// How far this node's clock is ahead of the other members', if it is skewed.
    pub(super) clock_ahead_s: Option<f64>,
    pub(super) draining: bool,
    /// The members, excluding standbys.
    pub(super) members: Vec<MemberState>,
    pub(super) standbys: BTreeSet<u64>,
    pub(super) recovery: RecoveryHealth,
    pub(super) disk_sample: DiskSample,
    pub(super) certificates: Lifetimes,
    pub(super) integrity: IntegrityHealth,
    pub(super) rotation: RotationHealth,
    pub(super) archive: ArchiveHealth,
}

impl Observations {
    pub(super) fn indicators(&self) -> Vec<Indicator> {
        let mut all = vec![self.quorum(), self.lag(), self.disk(), self.storage(), self.keys(), self.journal(), self.clock()];
        all.extend(self.certificates());
        all.extend(self.recovery.indicators(self.now));
        all.extend(self.integrity.indicators());
        all.extend([self.rotation.indicator(), self.archive.indicator()]);
        all.extend([self.files(), self.zones(), self.maintenance()]);
        all
    }

    fn quorum(&self) -> Indicator {
        match (&self.serving, self.status.leader, self.silence) {
            (Err(why @ (NotServing::NotJoined | NotServing::ReadNodeNotJoined | NotServing::NotMigrated(_))), ..) => {
                fail("quorum", why.to_string())
            }
            (Err(NotServing::NoLeader { .. } | NotServing::Stopped(_)), leader, silence) => {
                self.no_quorum(&match (leader, silence) {
                    (None, _) => "no leader is known".to_owned(),
                    (Some(leader), None) => format!("nothing heard yet of node {leader}, which is the leader"),
                    (Some(leader), Some(silence)) => {
                        format!("nothing heard of the cluster for {:.1} s; node {leader} was the leader", silence.as_secs_f64())
                    }
                })
            }
            (_, Some(leader), Some(silence)) => {
                let message = format!("node {leader} is the leader in term {}", self.status.term);
                pass("quorum", message).with_value(silence.as_secs_f64() * 1000.0, "ms since heard")
            }
            _ => pass("quorum", "a leader is being elected".to_owned()),
        }
    }

    fn no_quorum(&self, symptom: &str) -> Indicator {
        let remedy = if self.standbys.is_empty() { "recover the cluster" } else { "promote the standbys" };
        fail("quorum", format!("{symptom}; if a majority is lost, {remedy} (see operate/region-loss.md)"))
    }

    fn lag(&self) -> Indicator {
        let committed = self.status.cluster_committed.max(self.status.committed).map_or(0, |index| index + 1);
        let own_lag = committed.saturating_sub(self.status.applied.map_or(0, |index| index + 1));
        if self.serving == Err(NotServing::CatchingUp) {
            let is_standby = self.standbys.contains(&self.status.id);
            let this = if is_read_node(self.status.id) {
                "read node"
            } else if is_standby {
                "standby"
            } else {
                "node"
            };
            return fail("lag", format!("this {this} is catching up")).with_value(own_lag as f64, "entries");
        }
        // Read nodes start empty, and report their own lag. Standbys have their own indicator.
        let followers = self.status.followers.iter().filter(|node| !is_read_node(node.id) && !self.standbys.contains(&node.id));
        let farthest = followers.max_by_key(|follower| follower.lag);
        let (lag, message) = match farthest {
            Some(follower) if follower.lag > own_lag => {
                (follower.lag, format!("node {} is {} log entries behind", follower.id, follower.lag))
            }
            _ => (own_lag, format!("this node is {own_lag} log entries behind")),
        };
        let indicator = if lag > self.learner_lag_max { warn("lag", message) } else { pass("lag", message) };
        indicator.with_value(lag as f64, "entries")
    }

    fn disk(&self) -> Indicator {
        if let Some(failure) = &self.log_failure {
            return fail("disk", "the log cannot be written any more").with_details(failure.clone());
        }
        let elapsed = self.stalled_for.unwrap_or_default();
        let indicator = if self.is_stalled {
            fail("disk", format!("a write of the log hangs for {:.1} s", elapsed.as_secs_f64()))
        } else {
            pass("disk", "the Raft log is writable".to_owned())
        };
        indicator.with_value(elapsed.as_secs_f64() * 1000.0, "ms under way")
    }

    fn storage(&self) -> Indicator {
        if self.disk_sample.taken_at.elapsed() > SAMPLE_AGE_MAX {
            return fail("storage", "the data directory does not answer");
        }
        let Some(space) = self.disk_sample.space else {
            return fail("storage", "the data directory cannot be accessed");
        };
        let days_left = self.disk_sample.days_left.filter(|days| *days < DISK_DAYS_WARN);
        let forecast = days_left.map_or_else(String::new, |days| format!("; full in {days:.1} days at the last day's rate"));
        let message =
            format!("{} MiB of {} MiB are free{}{forecast}", space.free >> 20, space.total >> 20, space.inode_warning());
        let indicator = match space.grade() {
            Grade::Fail => fail("storage", message),
            Grade::Pass if days_left.is_none() => pass("storage", message),
            _ => warn("storage", message),
        };
        indicator.with_value(space.free as f64, "bytes free")
    }

    fn keys(&self) -> Indicator {
        match self.sealed_environments {
            _ if self.serving == Err(NotServing::NoRootKey) => fail("keys", NotServing::NoRootKey.to_string()),
            0 => pass("keys", "unsealed".to_owned()),
            1 => warn("keys", "unsealed; one environment is sealed".to_owned()),
            count => warn("keys", format!("unsealed; {count} environments are sealed")),
        }
    }

    fn journal(&self) -> Indicator {
        if let Some(failure) = &self.journal_failure {
            return fail("journal", "the journal cannot be written any more").with_details(failure.clone());
        }
        let head = self.journal.next_seq.saturating_sub(1);
        let message = format!("stored from record {} to {head}", self.journal.first_seq);
        pass("journal", message).with_value(head as f64, "records")
    }

    fn clock(&self) -> Indicator {
        if let Some(ahead_s) = self.clock_ahead_s {
            return warn("clock", describe_skew(ahead_s)).with_value(ahead_s, "s ahead");
        }
        let ahead = self.log_ahead;
        let message = format!("audit timestamps are {:.1} s ahead of the members' clocks", ahead.as_secs_f64());
        let advice = "if the clocks are right, this shrinks by 15 minutes an hour and needs no action";
        let indicator = if ahead > AHEAD_WARN { warn("clock", format!("{message}; {advice}")) } else { pass("clock", message) };
        indicator.with_value(ahead.as_secs_f64(), "s ahead")
    }

    fn certificates(&self) -> Vec<Indicator> {
        let Lifetimes { certificates, revocations, reload_error, renewal } = &self.certificates;
        let graded = certificates.iter().map(|&(name, left)| {
            let message = renewal.describe(name, left);
            let with_renewal = |indicator: Indicator| Indicator {
                fix: renewal.command(name),
                kit_action: renewal.kit_action(name),
                ..indicator
            };
            let indicator = match left.days {
                days if days < 0.0 => with_renewal(fail(name, message)),
                _ if renewal.is_due(name, left) => with_renewal(warn(name, message)),
                _ => pass(name, message),
            };
            Indicator { is_external_certificate: renewal.is_external(name), ..indicator.with_value(left.days, "days left") }
        });
        let revocations = revocations.map(|days| match days {
            days if days < 0.0 => warn(REVOCATIONS, describe_outdated_crl(days)).with_value(days, "days left"),
            days => {
                pass(REVOCATIONS, format!("revocation lists are up to date for {days:.1} days")).with_value(days, "days left")
            }
        });
        let refusal = |why: &String| warn("certificates", "new certificates are not used".to_owned()).with_details(why.clone());
        graded.chain(revocations).chain(reload_error.iter().map(refusal)).collect()
    }

    fn files(&self) -> Indicator {
        let exposed: Vec<String> = self.disk_sample.exposed.iter().map(|path| path.display().to_string()).collect();
        if exposed.is_empty() {
            return pass("files", "the node's files are not world-readable".to_owned());
        }
        let why = format!("remove other users' access to {} (chmod o-rwx)", exposed.join(", "));
        let quoted: Vec<String> = exposed.iter().map(|path| proto_text::shell_word(path)).collect();
        let fix = format!("chmod o-rwx {}", quoted.join(" "));
        warn("files", "every user of this machine may read files of the node".to_owned()).with_details(why).with_fix(fix)
    }

    fn zones(&self) -> Indicator {
        let zones: Vec<&str> = self.members.iter().filter(|node| node.voter).map(|node| node.member.zone.as_str()).collect();
        match placement::overloaded_zone(&self.members) {
            Some((zone, votes, all)) => {
                let message = format!(
                    "zone {zone} holds {votes} of {all} votes: losing it stops the cluster; promote a node in another zone to \
                     voter"
                );
                warn("zones", message).with_value(votes as f64, "votes in one zone")
            }
            None if zones.len() > 1 && zones.contains(&placement::UNKNOWN_ZONE) => {
                warn("zones", "the zone of a voter is unknown, so one zone may hold the majority: set node.zone".to_owned())
            }
            None if zones.contains(&"") => pass("zones", "not checked, because node.zone is not set on every voter".to_owned()),
            None if zones.windows(2).all(|pair| pair[0] == pair[1]) => {
                pass("zones", "all voters are in one zone: losing it stops the cluster".to_owned())
            }
            None => pass("zones", "voters are spread over zones as evenly as the members allow".to_owned()),
        }
    }

    fn maintenance(&self) -> Indicator {
        if self.draining {
            warn("maintenance", "drained: the node accepts no requests".to_owned())
                .with_fix(format!("holdfast cluster resume {}", self.status.id))
        } else {
            pass("maintenance", "the node accepts requests".to_owned())
        }
    }
}

pub fn pass(name: &'static str, message: String) -> Indicator {
    Indicator {
        name,
        status: Grade::Pass,
        says: message,
        why: None,
        fix: None,
        kit_action: None,
        value: None,
        unit: "",
        is_external_certificate: false,
    }
}

pub fn warn(name: &'static str, message: String) -> Indicator {
    Indicator { status: Grade::Warn, ..pass(name, message) }
}

pub fn fail(name: &'static str, message: impl Into<String>) -> Indicator {
    Indicator { status: Grade::Fail, ..pass(name, message.into()) }
}

impl Indicator {
    /// Adds details, which unauthenticated callers do not see.
    pub fn with_details(self, why: String) -> Indicator {
        Indicator { why: Some(why), ..self }
    }

    /// Adds the command that fixes the problem, which `holdfast posture` shows.
    pub fn with_fix(self, command: String) -> Indicator {
        Indicator { fix: Some(command), ..self }
    }

    pub fn with_value(self, value: f64, unit: &'static str) -> Indicator {
        Indicator { value: Some(value), unit, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::super::disk_space::DiskSpace;
    use super::*;
    use node_core::certificates::{Renewal, Validity};
    use tokio::time::Instant;

    fn seen() -> Observations {
        let status = ReplicaStatus {
            id: 1,
            term: 3,
            leader: Some(1),
            last_log: Some(10),
            committed: Some(10),
            cluster_committed: Some(10),
            applied: Some(10),
            quorum_acknowledged: Some(Duration::ZERO),
            ..ReplicaStatus::default()
        };
        Observations {
            status,
            silence: Some(Duration::from_millis(40)),
            log_failure: None,
            stalled_for: None,
            is_stalled: false,
            learner_lag_max: 100,
            serving: Ok(()),
            sealed_environments: 0,
            journal: JournalHead { first_seq: 1, next_seq: 11, chain: [0; 32] },
            journal_failure: None,
            log_ahead: Duration::ZERO,
            now: Stamp(1_000_000),
            clock_ahead_s: None,
            draining: false,
            recovery: RecoveryHealth::default(),
            disk_sample: DiskSample {
                taken_at: Instant::now(),
                space: Some(DiskSpace { free: 10 << 30, total: 20 << 30, inodes: None }),
                days_left: None,
                exposed: Vec::new(),
            },
            members: Vec::new(),
            standbys: BTreeSet::new(),
            certificates: Lifetimes {
                renewal: Renewal::default(),
                certificates: ["certificate-peer", "certificate-client"]
                    .map(|name| (name, Validity { days: 300.0, total_days: 365.0 }))
                    .into(),
                revocations: Some(7.0),
                reload_error: None,
            },
            integrity: IntegrityHealth::default(),
            rotation: RotationHealth::default(),
            archive: ArchiveHealth::default(),
        }
    }

    fn grade(seen: &Observations, name: &str) -> Grade {
        seen.indicators().iter().find(|indicator| indicator.name == name).unwrap().status
    }

    #[test]
    fn a_healthy_node_passes_everything() {
        assert!(seen().indicators().iter().all(|indicator| indicator.status == Grade::Pass), "{:?}", seen().indicators());
    }

    #[test]
    fn a_node_that_hears_nobody_has_no_quorum_although_it_remembers_a_leader() {
        let cut_off = || Observations { serving: Err(NotServing::NoLeader { voters: 3 }), ..seen() };
        assert_eq!(grade(&Observations { silence: Some(Duration::from_secs(3)), ..cut_off() }, "quorum"), Grade::Fail);
        assert_eq!(grade(&Observations { silence: None, ..cut_off() }, "quorum"), Grade::Fail);
        assert_eq!(grade(&Observations { silence: None, ..seen() }, "quorum"), Grade::Pass, "an election");
        let unfounded = Observations { serving: Err(NotServing::NotJoined), ..seen() }.quorum();
        assert!(unfounded.status == Grade::Fail && unfounded.says.contains("the first node of the kit"), "{unfounded:?}");
        assert!(unfounded.says.contains("restore a backup"), "{unfounded:?}");
    }

    #[test]
    fn certificate_expiry_and_disk_space_warn_before_they_fail() {
        let with = |days, free| {
            let mut seen = seen();
            seen.certificates.certificates[0].1.days = days;
            seen.disk_sample.space = Some(DiskSpace { free, total: 20 << 30, inodes: Some(1 << 20) });
            (grade(&seen, "certificate-peer"), grade(&seen, "storage"))
        };
        assert_eq!(with(29.0, 1 << 30), (Grade::Warn, Grade::Warn));
        assert_eq!(with(-1.0, 1 << 20), (Grade::Fail, Grade::Fail));
        let mut filling = seen();
        filling.disk_sample.days_left = Some(2.0);
        assert!(filling.storage().says.ends_with("full in 2.0 days at the last day's rate"), "{:?}", filling.storage());
        let mut few_inodes = seen();
        few_inodes.disk_sample.space = Some(DiskSpace { free: 10 << 30, total: 20 << 30, inodes: Some(12) });
        assert_eq!(grade(&few_inodes, "storage"), Grade::Warn);
        assert!(few_inodes.storage().says.contains("only 12 inodes are free"), "{:?}", few_inodes.storage());
        let mut seen = seen();
        seen.certificates.revocations = Some(-1.0);
        assert_eq!(grade(&seen, REVOCATIONS), Grade::Warn, "the last list still counts");
    }

    #[test]
    fn files_that_everybody_may_read_warn_and_only_the_words_in_full_name_them() {
        let mut open = seen();
        open.disk_sample.exposed = vec!["/srv/node1/seal.json".into()];
        let files = open.files();
        assert!(files.status == Grade::Warn && !files.says.contains("/srv"), "{files:?}");
        assert!(files.full_message().contains("/srv/node1/seal.json"), "{files:?}");
    }

    #[test]
    fn a_disk_that_hangs_or_failed_fails_and_a_clock_behind_warns() {
        assert_eq!(grade(&Observations { is_stalled: true, ..seen() }, "disk"), Grade::Fail);
        assert_eq!(grade(&Observations { log_failure: Some("EIO".into()), ..seen() }, "disk"), Grade::Fail);
        assert_eq!(grade(&Observations { log_ahead: Duration::from_secs(6), ..seen() }, "clock"), Grade::Warn);
        assert_eq!(grade(&Observations { draining: true, ..seen() }, "maintenance"), Grade::Warn);
    }

    #[test]
    fn the_node_that_lacks_most_is_the_lag() {
        let mut behind = seen();
        behind.status.applied = Some(5);
        assert_eq!(behind.lag().value, Some(5.0));
        let follower = raft::FollowerStatus { id: 3, matched: Some(0), lag: 500, acknowledged: None };
        behind.status.followers = vec![follower];
        assert_eq!((behind.lag().value, behind.lag().status), (Some(500.0), Grade::Warn));
    }
}
