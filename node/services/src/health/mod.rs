//! How this node is, for load balancers, for people and for alarms: indicators, each with a grade, a sentence and a number.
//!
//! Nothing here names anybody or costs much: it is looked at once in a quarter of a second, however often it is asked for, and is not on
//! the journal. The same report goes out over HTTP ([`port`]) and gRPC. Callers without a valid token get general words; the rest is in the
//! node's log.

mod archive;
mod backup_volume;
mod disk_monitor;
pub mod disk_space;
pub mod endpoints;
pub mod file_permissions;
mod gauges;
pub mod indicators;
mod integrity;
mod recovery;
mod rotation;
mod settings;
mod standby;

use crate::rotation::Pulse;
use archive::Archiving;
use backup_volume::BackupVolume;
use disk_monitor::Surroundings;
use indicators::Seen;
use integrity::Wholeness;
use node_core::archive::Archive;
use node_core::backups::SettingsBackup;
use node_core::certificates::Certificates;
use node_core::clock::Clock;
use node_core::clock::agreed::AgreedClock;
use node_core::config::{BackupConfig, Config};
use node_core::engine::{Engine, NotLive};
use node_core::gate::Gate;
use node_core::members::settings::MemberSettings;
use node_core::members::standby::Standbys;
use node_core::repair::Repairs;
use node_domain::State;
use node_domain::ids::Stamp;
use parking_lot::Mutex;
use raft::{Replica, Role};
use recovery::Recovery;
use rotation::Rotations;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use storage::wal::Wal;
use tokio::time::Instant;

/// A report is given again for so long.
const FRESH: Duration = Duration::from_millis(250);

/// How something is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Grade {
    /// As it should be.
    Pass,
    /// It works; somebody should look.
    Warn,
    /// It does not work.
    Fail,
}

impl Grade {
    pub fn word(self) -> &'static str {
        match self {
            Grade::Pass => "pass",
            Grade::Warn => "warn",
            Grade::Fail => "fail",
        }
    }
}

/// One thing that was looked at.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Indicator {
    pub name: &'static str,
    pub status: Grade,
    /// For people, whoever they are: no path, no key, nothing that the system said.
    pub(crate) says: String,
    /// The rest, for the log and for callers with a valid token.
    #[serde(skip)]
    pub(crate) why: Option<String>,
    /// The command that fixes it.
    #[serde(skip)]
    pub fix: Option<String>,
    /// For machines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<f64>,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub(crate) unit: &'static str,
}

/// Adds indicators from outside this crate to a node's health.
pub trait IndicatorSource: Send + Sync {
    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator>;
}

/// How a node is.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    pub node: u64,
    pub zone: String,
    pub role: &'static str,
    /// The worst of the indicators.
    pub status: Grade,
    /// Whether it answers requests now: a load balancer should send some.
    pub ready: bool,
    /// Whether restarting it would help nobody: it works, or waits for others.
    pub(crate) live: bool,
    /// Empty for strangers.
    pub version: &'static str,
    pub indicators: Vec<Indicator>,
}

impl Indicator {
    /// All that is known of it.
    pub fn in_full(&self) -> String {
        self.why.as_ref().map_or_else(|| self.says.clone(), |why| format!("{}: {why}", self.says))
    }
}

impl Report {
    /// The name and grade of each indicator that does not pass.
    pub fn problems(&self) -> impl Iterator<Item = (&'static str, Grade)> {
        self.indicators.iter().filter(|one| one.status != Grade::Pass).map(|one| (one.name, one.status))
    }

    /// For a caller with a valid token.
    pub(crate) fn in_full(&self) -> Report {
        self.saying(Indicator::in_full)
    }

    /// For everybody else.
    pub(crate) fn for_strangers(&self) -> Report {
        let more = "; for details, see this node's log or request its health with a token";
        let says = |indicator: &Indicator| format!("{}{}", indicator.says, indicator.why.as_ref().map_or("", |_| more));
        Report { version: "", ..self.saying(says) }
    }

    fn saying(&self, says: impl Fn(&Indicator) -> String) -> Report {
        let indicators = self.indicators.iter().map(|known| Indicator { says: says(known), why: None, ..known.clone() });
        Report { indicators: indicators.collect(), ..self.clone() }
    }

    /// Writes down what has come up since the report before.
    fn log_news(&self, before: Option<&Report>) {
        let is_trouble = |one: &Indicator| one.status != Grade::Pass && one.why.is_some();
        let was_known =
            |name| before.is_some_and(|report| report.indicators.iter().any(|one| one.name == name && is_trouble(one)));
        for indicator in self.indicators.iter().filter(|one| is_trouble(one) && !was_known(one.name)) {
            tracing::warn!(indicator = indicator.name, "{}", indicator.in_full());
        }
    }

    /// A node without its keys answers nobody, and restarting it does not help.
    pub fn sealed(node: u64, zone: &str, phase: &str) -> Report {
        let says = format!("the node is {phase}: holdfast operator status says what it waits for");
        let keys = indicators::fail("keys", says);
        Report {
            node,
            zone: zone.to_owned(),
            role: "sealed",
            status: Grade::Fail,
            ready: false,
            live: true,
            version: env!("CARGO_PKG_VERSION"),
            indicators: vec![keys],
        }
    }
}

/// What of a node is looked at.
pub struct Watched {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub wal: Wal,
    pub clock: Arc<AgreedClock>,
    pub gate: Gate,
    pub repairs: Arc<Repairs>,
    pub certificates: Arc<Certificates>,
    pub rotation: Arc<Pulse>,
    pub archive: Arc<Archive>,
    pub standbys: Arc<Standbys>,
    pub member_settings: Arc<MemberSettings>,
    pub settings_backup: Arc<SettingsBackup>,
    pub features: Arc<dyn IndicatorSource>,
}

/// Looks at one running node.
pub struct Health {
    watched: Watched,
    zone: String,
    backup: BackupConfig,
    backup_volume: BackupVolume,
    surroundings: Arc<Surroundings>,
    newest: Mutex<Option<(Instant, Arc<Report>)>>,
}

impl Health {
    pub fn new(watched: Watched, config: &Config) -> Health {
        let surroundings = Arc::new(Surroundings::of(config));
        let (zone, backup) = (config.node.zone.clone(), config.backup.clone());
        Health { watched, zone, backup, backup_volume: BackupVolume::of(config), surroundings, newest: Mutex::new(None) }
    }

    pub(crate) fn standbys(&self) -> &Arc<Standbys> {
        &self.watched.standbys
    }

    /// Looks at what lies around the node, until it is dropped by whoever runs it.
    pub async fn look_around(self: Arc<Self>, disk: Arc<dyn storage::Disk>) {
        futures::future::join(Arc::clone(&self.surroundings).keep_looking(), self.backup_volume.watch(disk)).await;
    }

    /// How the node is now, or was a moment ago.
    pub async fn report(&self) -> Arc<Report> {
        if let Some((when, report)) = &*self.newest.lock()
            && when.elapsed() < FRESH
        {
            return report.clone();
        }
        self.current_report().await
    }

    /// Bypasses the cache, so that the report includes every change that this node has already shown to the caller.
    pub async fn current_report(&self) -> Arc<Report> {
        let report = Arc::new(self.look().await);
        let before = self.newest.lock().replace((Instant::now(), report.clone()));
        report.log_news(before.as_ref().map(|(_, before)| &**before));
        report
    }

    async fn look(&self) -> Report {
        let watched = &self.watched;
        let role = watched.replica.watch_role().borrow().clone();
        let view = watched.engine.view();
        let now = watched.clock.log_time(&view.state);
        let seen = Seen {
            status: watched.replica.status(),
            silence: watched.replica.silence().await,
            log_failure: watched.replica.log_failure(),
            stalled_for: watched.wal.stalled_for(),
            is_stalled: *watched.replica.watch_stalled().borrow(),
            learner_lag_max: watched.replica.config().learner_lag_max,
            founded: view.state.is_founded(),
            is_announced: view.state.members().build(watched.engine.node_id).is_some(),
            sealed_environments: sealed_environments(&view.state),
            journal: watched.engine.journal.head(),
            journal_failure: watched.engine.journal.failed(),
            log_ahead: Duration::from_micros(now.0.saturating_sub(watched.clock.now().0)),
            now,
            clock_ahead_s: watched.clock.wrong_by(),
            draining: watched.gate.is_closed(),
            members: watched.standbys.primary_members(),
            standbys: watched.standbys.ids(),
            recovery: Recovery::of(&view.state, &self.backup)
                .with(watched.engine.backup.progress(), self.backup_volume.warning()),
            surroundings: self.surroundings.newest(),
            certificates: watched.certificates.lifetimes(&*watched.clock),
            wholeness: Wholeness::of(&watched.repairs),
            rotation: Rotations::of(&view.state, &watched.rotation),
            archiving: Archiving::of(&watched.archive, view.state.areas().archive.newest().0),
        };
        let mut indicators = seen.indicators();
        let not_live = watched.engine.check_live().err().filter(|why| *why != NotLive::Starting);
        indicators.extend(not_live.map(|why| indicators::warn("timeline", why.to_string())));
        indicators.extend(standby::indicator(&watched.standbys.progress()));
        let unsaved = watched.settings_backup.failure().filter(|_| watched.replica.leads());
        indicators.extend(settings::indicator(&watched.member_settings.differences(&view.state), unsaved));
        indicators.extend(watched.features.indicators(&view.state, now));
        let failed =
            |name| indicators.iter().any(|indicator: &Indicator| indicator.name == name && indicator.status == Grade::Fail);
        Report {
            node: watched.engine.node_id,
            zone: self.zone.clone(),
            role: word(&role, seen.standbys.contains(&watched.engine.node_id)),
            status: indicators.iter().map(|indicator| indicator.status).max().unwrap_or(Grade::Pass),
            ready: !seen.draining && seen.founded && !["quorum", "lag", "disk", "journal"].into_iter().any(failed),
            live: !matches!(role, Role::Stopped { .. }) && seen.log_failure.is_none(),
            version: env!("CARGO_PKG_VERSION"),
            indicators,
        }
    }
}

fn sealed_environments(state: &State) -> usize {
    state.environments().filter(|environment| state.keys().sealed(&environment.about.name).is_some()).count()
}

fn word(role: &Role, is_standby: bool) -> &'static str {
    match role {
        Role::Leader { .. } => "leader",
        Role::Follower { .. } => "follower",
        Role::Learner { .. } if is_standby => "standby",
        Role::Learner { .. } => "learner",
        Role::Candidate => "candidate",
        Role::Stopped { .. } => "stopped",
    }
}
