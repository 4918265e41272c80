//! Node health for load balancers, operators and monitoring: indicators, each with a grade, a message and an optional value.
//!
//! Reports name no users, are cheap (cached for 250 ms), and are not recorded in the journal. HTTP ([`endpoints`]) and gRPC serve
//! the same report. Unauthenticated callers get only summaries; the details are in the node's log.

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
mod slow_writes;
mod standby;
mod voters;

use crate::rotation::Heartbeat;
use archive::ArchiveHealth;
use backup_volume::BackupVolume;
use disk_monitor::DiskMonitor;
use indicators::Observations;
use integrity::IntegrityHealth;
use node_core::archive::Archive;
use node_core::backups::SettingsBackup;
use node_core::certificates::{Certificates, KitAction};
use node_core::clock::Clock;
use node_core::clock::agreed::AgreedClock;
use node_core::config::{BackupConfig, Config};
use node_core::engine::{Engine, NotLive};
use node_core::gate::Gate;
use node_core::members::presence::Presence;
use node_core::members::settings::MemberSettings;
use node_core::members::standby::Standbys;
use node_core::repair::Repairs;
use node_domain::State;
use node_domain::ids::Stamp;
use parking_lot::Mutex;
use proto::v1;
use raft::{Replica, Role};
use recovery::RecoveryHealth;
use rotation::RotationHealth;
use serde::Serialize;
use slow_writes::SlowWrites;
use std::sync::Arc;
use std::time::Duration;
use storage::{injected_bugs, wal::Wal};
use tokio::time::Instant;

/// How long a report is cached.
const CACHE_TTL: Duration = Duration::from_millis(250);

/// The status of an indicator or a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Grade {
    /// Healthy.
    Pass,
    /// Working, but needs attention.
    Warn,
    /// Not working.
    Fail,
}

impl Grade {
    pub fn word(self) -> &'static str {
        match self {
            Grade::Pass => v1::HealthStatus::Pass.as_str(),
            Grade::Warn => v1::HealthStatus::Warn.as_str(),
            Grade::Fail => v1::HealthStatus::Fail.as_str(),
        }
    }
}

/// The result of one health check.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Indicator {
    pub name: &'static str,
    pub status: Grade,
    /// A summary that is safe for any caller: no paths, keys or system error messages.
    pub(crate) says: String,
    /// Details, for the log and for authenticated callers.
    #[serde(skip)]
    pub(crate) why: Option<String>,
    /// The command that fixes it.
    #[serde(skip)]
    pub fix: Option<String>,
    /// What `fix` does, if it renews a certificate with the kit.
    #[serde(skip)]
    pub kit_action: Option<KitAction>,
    /// The measured value, in `unit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<f64>,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub(crate) unit: &'static str,
    /// Whether it is about a certificate for clients that another CA than the kit's issued.
    #[serde(skip)]
    pub(crate) is_external_certificate: bool,
}

/// Adds indicators from outside this crate to a node's health.
pub trait IndicatorSource: Send + Sync {
    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator>;
}

/// A node's health report.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    pub node: u64,
    pub zone: String,
    #[serde(serialize_with = "serialize_role")]
    pub role: v1::NodeRole,
    /// The worst of the indicators.
    pub status: Grade,
    /// Readiness: whether the node serves requests, and so should receive traffic.
    pub ready: bool,
    /// The part of readiness that comes from the cluster. A cached report is outdated when it changes.
    #[serde(skip)]
    is_serving: bool,
    /// Liveness: false only if a restart would help. A node that waits for other nodes is live.
    pub(crate) live: bool,
    /// Empty for unauthenticated callers.
    pub version: &'static str,
    pub indicators: Vec<Indicator>,
}

impl Indicator {
    /// Returns the summary followed by the details.
    pub fn full_message(&self) -> String {
        self.why.as_ref().map_or_else(|| self.says.clone(), |why| format!("{}: {why}", self.says))
    }
}

impl Report {
    /// The name and grade of each indicator that does not pass.
    pub fn problems(&self) -> impl Iterator<Item = (&'static str, Grade)> {
        self.indicators.iter().filter(|item| item.status != Grade::Pass).map(|item| (item.name, item.status))
    }

    /// Returns the report with details, for an authenticated caller.
    pub(crate) fn with_details(&self) -> Report {
        self.map_messages(Indicator::full_message)
    }

    /// Returns the report without details or version, for an unauthenticated caller.
    pub(crate) fn redacted(&self) -> Report {
        let hint = "; for details, see this node's log or request its health with a token";
        let message = |indicator: &Indicator| format!("{}{}", indicator.says, indicator.why.as_ref().map_or("", |_| hint));
        Report { version: "", ..self.map_messages(message) }
    }

    fn map_messages(&self, message: impl Fn(&Indicator) -> String) -> Report {
        let indicators = self.indicators.iter().map(|item| Indicator { says: message(item), why: None, ..item.clone() });
        Report { indicators: indicators.collect(), ..self.clone() }
    }

    /// Logs the problems that have details and are new since the previous report.
    fn log_new_problems(&self, before: Option<&Report>) {
        let is_problem = |item: &Indicator| item.status != Grade::Pass && item.why.is_some();
        let was_known =
            |name| before.is_some_and(|report| report.indicators.iter().any(|item| item.name == name && is_problem(item)));
        for indicator in self.indicators.iter().filter(|item| is_problem(item) && !was_known(item.name)) {
            tracing::warn!(indicator = indicator.name, "{}", indicator.full_message());
        }
    }

    /// Returns the report of a sealed node: not ready, but live, because a restart would not help.
    pub fn sealed(node: u64, zone: &str, phase: &str) -> Report {
        let message = format!("the node is {phase}: holdfast operator status says what it waits for");
        let keys = indicators::fail("keys", message);
        Report {
            node,
            zone: zone.to_owned(),
            role: v1::NodeRole::Sealed,
            status: Grade::Fail,
            ready: false,
            is_serving: false,
            live: true,
            version: env!("CARGO_PKG_VERSION"),
            indicators: vec![keys],
        }
    }
}

/// The node components that health checks read.
pub struct HealthSources {
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub wal: Wal,
    pub clock: Arc<AgreedClock>,
    pub gate: Gate,
    pub repairs: Arc<Repairs>,
    pub certificates: Arc<Certificates>,
    pub rotation: Arc<Heartbeat>,
    pub archive: Arc<Archive>,
    pub standbys: Arc<Standbys>,
    pub member_settings: Arc<MemberSettings>,
    pub presence: Arc<Presence>,
    pub settings_backup: Arc<SettingsBackup>,
    pub features: Arc<dyn IndicatorSource>,
}

/// Produces the health reports of a running node.
pub struct Health {
    sources: HealthSources,
    zone: String,
    backup: BackupConfig,
    backup_volume: BackupVolume,
    disk_monitor: Arc<DiskMonitor>,
    slow_writes: SlowWrites,
    cached: Mutex<Option<(Instant, Arc<Report>)>>,
}

impl Health {
    pub fn new(sources: HealthSources, config: &Config) -> Health {
        let disk_monitor = Arc::new(DiskMonitor::new(config));
        let zone = config.node.zone.clone();
        let backup = config.backup.clone();
        let backup_volume = BackupVolume::new(config);
        Health {
            sources,
            zone,
            backup,
            backup_volume,
            disk_monitor,
            slow_writes: SlowWrites::default(),
            cached: Mutex::new(None),
        }
    }

    /// Whether the node can serve requests, whatever its gate and its disks say.
    pub fn is_serving(&self) -> bool {
        self.sources.engine.forwarder.serving().check().is_ok()
    }

    pub(crate) fn standbys(&self) -> &Arc<Standbys> {
        &self.sources.standbys
    }

    /// Monitors the node's files and the backup volume until the future is dropped.
    pub async fn monitor_disks(self: Arc<Self>, disk: Arc<dyn storage::Disk>) {
        let writes = self.slow_writes.watch(&self.sources.wal);
        futures::future::join3(Arc::clone(&self.disk_monitor).run(), self.backup_volume.watch(disk), writes).await;
    }

    /// Returns the node's health, from the cache if that is fresh and the node has not started or stopped serving since.
    pub async fn report(&self) -> Arc<Report> {
        if let Some((when, report)) = &*self.cached.lock()
            && when.elapsed() < CACHE_TTL
            && report.is_serving == self.is_serving()
        {
            return report.clone();
        }
        self.current_report().await
    }

    /// Bypasses the cache, so that the report includes every change that this node has already shown to the caller.
    pub async fn current_report(&self) -> Arc<Report> {
        let report = Arc::new(self.build_report().await);
        let before = self.cached.lock().replace((Instant::now(), report.clone()));
        report.log_new_problems(before.as_ref().map(|(_, before)| &**before));
        report
    }

    async fn build_report(&self) -> Report {
        let sources = &self.sources;
        let role = sources.replica.watch_role().borrow().clone();
        let view = sources.engine.view();
        let now = sources.clock.log_time(&view.state);
        let observed = Observations {
            status: sources.replica.status(),
            silence: sources.replica.since_last_contact().await,
            serving: sources.engine.forwarder.serving().check(),
            log_failure: sources.replica.log_failure(),
            stalled_for: sources.wal.stalled_for(),
            is_stalled: *sources.replica.watch_stalled().borrow(),
            learner_lag_max: sources.replica.config().learner_lag_max,
            sealed_environments: sealed_environments(&view.state),
            journal: sources.engine.journal.head(),
            journal_failure: sources.engine.journal.failure(),
            log_ahead: Duration::from_micros(now.0.saturating_sub(sources.clock.now().0)),
            now,
            clock_ahead_s: sources.clock.skew_seconds(),
            draining: sources.gate.is_closed(),
            members: sources.standbys.primary_members(),
            standbys: sources.standbys.ids(),
            recovery: RecoveryHealth::new(&view.state, &self.backup)
                .with_progress(sources.engine.backup.progress(), self.backup_volume.shared_disk()),
            disk_sample: self.disk_monitor.newest(),
            certificates: sources.certificates.lifetimes(&*sources.clock),
            integrity: IntegrityHealth::new(&sources.repairs),
            rotation: RotationHealth::new(&view.state, &sources.rotation),
            archive: ArchiveHealth::new(&sources.archive, view.state.areas().archive.newest().0),
        };
        let qualify = |indicator| self.slow_writes.qualify(indicator, Instant::now());
        let mut indicators: Vec<Indicator> = observed.indicators().into_iter().map(qualify).collect();
        let not_live = sources.engine.check_live().err().filter(|why| *why != NotLive::Starting);
        indicators.extend(not_live.map(|why| indicators::warn("timeline", why.to_string())));
        let voters: Vec<u64> = observed.members.iter().filter(|member| member.voter).map(|member| member.id).collect();
        indicators.extend(voters::indicators(&sources.presence, &voters));
        indicators.extend(standby::indicator(&sources.standbys.progress()));
        let unsaved = sources.settings_backup.failure().filter(|_| sources.replica.is_leader());
        indicators.extend(settings::indicator(&sources.member_settings.differences(&view.state), unsaved));
        indicators.extend(sources.features.indicators(&view.state, now));
        let failed =
            |name| indicators.iter().any(|indicator: &Indicator| indicator.name == name && indicator.status == Grade::Fail);
        Report {
            node: sources.engine.node_id,
            zone: self.zone.clone(),
            role: node_role(&role, observed.standbys.contains(&sources.engine.node_id)),
            status: indicators.iter().map(|indicator| indicator.status).max().unwrap_or(Grade::Pass),
            is_serving: observed.serving.is_ok(),
            ready: (observed.serving.is_ok() || injected_bugs::is_active("ready-when-cut-off"))
                && !observed.draining
                && !["disk", "journal"].into_iter().any(failed),
            live: !matches!(role, Role::Stopped { .. }) && observed.log_failure.is_none(),
            version: env!("CARGO_PKG_VERSION"),
            indicators,
        }
    }
}

fn sealed_environments(state: &State) -> usize {
    state.environments().filter(|environment| state.keys().sealed(&environment.metadata.name).is_some()).count()
}

fn serialize_role<S: serde::Serializer>(role: &v1::NodeRole, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(role.as_str())
}

fn node_role(role: &Role, is_standby: bool) -> v1::NodeRole {
    match role {
        Role::Leader { .. } => v1::NodeRole::Leader,
        Role::Follower { .. } => v1::NodeRole::Follower,
        Role::Learner { .. } if is_standby => v1::NodeRole::Standby,
        Role::Learner { .. } => v1::NodeRole::Learner,
        Role::Candidate => v1::NodeRole::Candidate,
        Role::Stopped { .. } => v1::NodeRole::Stopped,
    }
}
