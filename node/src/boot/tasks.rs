//! What a node does beside answering calls, in tasks that end with it.

use node_areas::{FeatureContext, Features};
use node_core::archive;
use node_core::backups::Saving;
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::clock::jump_file::JumpFile;
use node_core::config::Config;
use node_core::data_dir::Local;
use node_core::engine::Engine;
use node_core::engine::contact::Contact;
use node_core::engine::materializer::Materializer;
use node_core::engine::proposer::{Proposer, Submission};
use node_core::engine::stores::Stores;
use node_core::journal_index;
use node_core::leadership;
use node_core::lost_log;
use node_core::members::{self, greetings::Greetings, liveness::Silence, standby::Standbys};
use node_core::platform::Ambient;
use node_services::health::Health;
use node_services::prometheus;
use node_services::request::{ServiceContext, refusals};
use node_services::tasks::{Areas, health_alerts, snapshots, until};
use raft::Replica;
use raft::transport::{Acknowledged, AwaitedCommits};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Ends the node when its materialized state cannot be written, or not be read.
pub(super) fn watch(others: &mut JoinSet<Result<(), String>>, materializer: &Materializer, stores: &Weak<Stores>) {
    let failures = [Some(materializer.watch_failure()), stores.upgrade().map(|stores| stores.watch_lost())];
    for mut failure in failures.into_iter().flatten() {
        others.spawn(async move {
            let failed = failure.wait_for(Option::is_some).await.map(|reason| reason.clone().unwrap_or_default());
            Err(failed.unwrap_or_else(|_| "the state database writer stopped".to_owned()))
        });
    }
}

/// Ends the node when its own log is an older one, and has others know when another's is.
pub(super) fn watch_logs(
    config: &Config,
    ambient: &Ambient,
    replica: &Replica,
    (acknowledged, engine): (Acknowledged, Arc<Engine>),
    others: &mut JoinSet<Result<(), String>>,
) {
    others.spawn(lost_log::watch_own(replica.clone(), ambient.disk.clone(), config.node.data.clone()));
    others.spawn(async move {
        lost_log::raise_others(acknowledged, engine).await;
        Ok(())
    });
}

/// The leader's desk, which works while this node leads.
pub(super) fn decide_while_leading(
    proposer: Proposer,
    submissions: mpsc::Receiver<Submission>,
    tasks: &mut JoinSet<Result<(), String>>,
) {
    tasks.spawn(async move {
        proposer.run(submissions).await;
        Ok(())
    });
}

/// Notes whether this node hears its cluster.
pub(super) fn keep_contact(replica: &Replica, tasks: &mut JoinSet<Result<(), String>>) -> Arc<Contact> {
    let contact = Arc::<Contact>::default();
    let following = contact.clone().follow(replica.clone());
    tasks.spawn(async move {
        following.await;
        Ok(())
    });
    contact
}

/// Saves snapshots while this node leads, where the settings say where.
pub(super) fn save_by_itself(
    config: &Config,
    ambient: &Ambient,
    saving: &Arc<Saving>,
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    (stop, stop_last): (&CancellationToken, &CancellationToken),
) {
    // It goes on while the last requests are answered.
    until(stop_last, tasks, saving.clone().back_up_continuously());
    until(stop, tasks, saving.clone().keep_ownership());
    until(stop, tasks, saving.clone().keep_settings_saved());
    until(stop, tasks, saving.clone().alert_on_failure());
    until(stop, tasks, saving.clone().verify_regularly());
    until(stop, tasks, saving.engine.backup.clone().run());
    let (saving, replica, clock) = (saving.clone(), replica.clone(), ambient.clock.clone());
    let manager = snapshots::Snapshots { saving, replica, clock, config: config.backup.clone() };
    until(stop, tasks, snapshots::run(manager));
}

/// Tells the others where this node is, goes by their time, and removes read nodes that have vanished.
pub(super) fn keep_time_and_places(
    config: &Config,
    ambient: &Ambient,
    greetings: Greetings,
    clock: &Arc<AgreedClock>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    until(stop, tasks, leadership::step_aside_with_a_wrong_clock(greetings.replica().clone(), clock.clone()));
    let timeout = Duration::from_millis(config.scaling.remove_after_ms);
    until(stop, tasks, members::read_nodes::remove_silent(greetings.replica().clone(), timeout));
    until(stop, tasks, greetings.keep_up());
    until(stop, tasks, JumpFile::new(&ambient.disk, &config.node.data).maintain(clock.clone()));
}

/// Measures the lag of the standbys, and finishes interrupted switches.
pub(super) fn watch_standbys(
    standbys: &Arc<Standbys>,
    transport: AwaitedCommits,
    engine: &Arc<Engine>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    until(stop, tasks, standbys.clone().monitor(transport));
    until(stop, tasks, standbys.clone().check_journals(engine.clone()));
    until(stop, tasks, standbys.clone().finish_switches(engine.clone()));
    until(stop, tasks, members::auto_promotion::run(engine.clone(), standbys.clone()));
}

/// Has people know before it hurts.
pub(super) fn watch_concerns(
    (health, saving): (&Arc<Health>, &Arc<Saving>),
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    let watch = health_alerts::Watch { health: health.clone(), saving: saving.clone(), replica: replica.clone() };
    until(stop, tasks, health_alerts::watch(watch));
}

/// What the node does by itself, most of it while it leads.
pub(super) fn start_managers(
    ambient: &Ambient,
    replica: &Replica,
    door: &Arc<ServiceContext>,
    (health, silence): (&Arc<Health>, &Arc<Silence>),
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    // A node whose gate is closed does not lead for long.
    until(stop, tasks, leadership::keep_away(replica.clone(), door.gate.clone()));
    until(stop, tasks, leadership::prefer_healthy_zone(replica.clone()));
    until(stop, tasks, members::liveness::watch(silence.clone(), door.engine.clone(), replica.clone()));
    until(stop, tasks, members::keep_told(door.engine.clone(), replica.clone(), ambient.build.clone()));
    until(stop, tasks, health.clone().look_around(ambient.disk.clone()));
    until(stop, tasks, refusals::tell(door.clone()));
    let traced = door.clone();
    until(stop, tasks, async move { traced.traces.send(traced.outgoing.clone(), traced.node_id).await });
    prometheus::install(&node_areas::metrics());
    until(stop, tasks, prometheus::keep_counting());
    until(stop, tasks, journal_index::tell(door.index.clone()));
    until(stop, tasks, archive::keep_moving(door.archive.clone(), replica.clone()));
    until(stop, tasks, archive::keep_checking(door.archive.clone()));
    until(stop, tasks, archive::keep_scrubbing(door.archive.clone()));
    until(stop, tasks, archive::keep_copying(door.archive.clone(), replica.clone()));
    let (engine, clock) = (door.engine.clone(), ambient.clock.clone());
    let areas = Areas {
        engine,
        replica: replica.clone(),
        clock,
        outgoing: door.outgoing.clone(),
        http: door.http.clone(),
        pulse: door.rotation.clone(),
    };
    areas.start(tasks, stop);
}

/// Creates the features of `node-areas`, and starts their background tasks.
pub(super) fn start_features(
    config: &Config,
    (ambient, local): (&Ambient, &Local),
    replica: &Replica,
    services: &Arc<ServiceContext>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) -> Result<Arc<Features>, node_core::platform::BootError> {
    let context = FeatureContext {
        services: services.clone(),
        replica: replica.clone(),
        clock: ambient.clock.clone(),
        checkpoints: config.checkpoints.clone(),
        checkpoint_signer: Arc::new(local.checkpoint_signer()),
        witnesses: node_areas::load_witnesses(&config.checkpoints)?,
        ui: config.ui,
    };
    let features = Features::new(&context);
    for task in features.tasks() {
        until(stop, tasks, task);
    }
    Ok(Arc::new(features))
}

/// Takes new certificates as they come, and has people know before one expires.
pub(super) fn keep_certificates(
    certificates: &Arc<Certificates>,
    ambient: &Ambient,
    door: &Arc<ServiceContext>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    until(stop, tasks, certificates.clone().keep_fresh());
    until(stop, tasks, certificates.clone().watch_expiry(door.engine.clone(), ambient.clock.clone()));
}
