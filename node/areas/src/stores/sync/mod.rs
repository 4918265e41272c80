//! The leader's sync tasks, which keep the copies in external stores consistent with their secrets.
//!
//! Each store that has a route gets a [`monitor`] and two [lanes](lane) (workers), one for each direction. All progress is
//! in the replicated state, so a new leader needs no handover: a send without a recorded outcome is repeated as the same
//! conditional write.
//!
//! | file | does |
//! |---|---|
//! | `monitor` | connects, probes, and opens and closes the circuit breaker |
//! | `link` | limits and repeats the calls to one store |
//! | `lane`, `queue`, `scans`, `listing` | follow the state, and find the secrets that need attention |
//! | `planner` | chooses the task for one secret |
//! | `batch`, `job` | run tasks, with one record before and one after each batch |
//! | `push`, `inspect`, `pull`, `resolve`, `removal` | the tasks |
//! | `value` | converts and compares values |
//!
//! # Conditional writes
//!
//! Each secret in each store has a row in the state (`StoreCopy`) with the store's version id. A push is recorded first, as a
//! read by the store, and is then sent as a write that is conditional on that id. Its outcome is recorded afterwards. Both
//! records are made for up to 128 secrets at a time, and three batches overlap, so the store sets the pace.
//!
//! - The reply is lost, or the leader changes: the same write is repeated. The store either recognizes it or reports a conflict.
//! - A conflict, or a scan finds an unknown id: the value is read. A keyed hash shows whether it is one that Holdfast has sent;
//!   otherwise it is drift.
//! - The store has no conditional write: the client lists the versions after writing, and a foreign one among them is drift.
//! - Drift is resolved: the losing value is committed as a version before the store is written.
//!
//! The hashes are in the state and in no journal leaf. They let a new leader recognize a value whose version has been pruned
//! meanwhile.
//!
//! **Only probes open a circuit breaker.** Counting failed calls would let one secret that always gets a 500 stop a whole store.
//! A failed call makes the others wait for one probe instead. The breaker's state is recorded, so every node can tell readers how
//! stale a value is, and a failover follows from it without a decision of its own.
//!
//! **Pulled versions are ordinary `secret.put` records** by `store/NAME`. Watches, caches and audit queries need no new case.
//!
//! # Rejected alternatives
//!
//! Last write wins, as in Vault's sync, loses foreign edits silently. Comparing values at every scan costs a billed and audited
//! read per secret. An owner tag alone cannot tell an edit from an own write, and anyone with access to the store can change it;
//! here it warns a second cluster, and is one of the conditions for a deletion.
//!
//! # Cost
//!
//! A push adds two records per secret and one per batch. Each copy adds a row of a few hundred bytes to memory and snapshots.

mod batch;
mod inspect;
mod job;
mod lane;
mod link;
mod listing;
mod monitor;
mod planner;
mod pull;
mod push;
mod queue;
mod removal;
mod resolve;
mod scans;
mod value;

pub(super) use planner::collision;
pub(super) use scans::is_store_changed;

use crate::feature::FeatureContext;
use crate::stores::client::credential_written;
use lane::Lane;
use link::Link;
use node_core::engine::View;
use node_domain::CommandReply;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::stores::{Direction, StoresSystemCommand};
use node_domain::command::{Command, SystemCommand};
use node_domain::ids::{EnvironmentName, IdentityName, Stamp};
use parking_lot::Mutex;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};

/// How long a record may take to commit.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);
/// The minimum time between two checks of the list of stores.
const SUPERVISION_PAUSE: Duration = Duration::from_millis(100);

/// A store, by environment and name.
type StoreKey = (EnvironmentName, IdentityName);

/// The context shared by all sync tasks while this node is the leader.
struct Leader {
    context: FeatureContext,
    links: Mutex<HashMap<StoreKey, Arc<Link>>>,
}

/// Runs until the node stops, and syncs while it is the leader.
pub(super) async fn run(context: FeatureContext) {
    let mut role = context.replica.watch_role();
    loop {
        let is_leader = role.borrow_and_update().is_leader();
        tokio::select! {
            () = supervise(&context), if is_leader => {}
            changed = role.changed() => if changed.is_err() { return },
        }
    }
}

/// Starts and stops the tasks of each store. Dropping it ends them all.
async fn supervise(context: &FeatureContext) {
    let mut revision = context.services.forwarder.published().follow_control();
    let leader = Arc::new(Leader { context: context.clone(), links: Mutex::default() });
    let mut tasks = JoinSet::new();
    let mut running = HashMap::<StoreKey, AbortHandle>::new();
    loop {
        revision.mark_seen();
        let wanted = stores_in_use(&leader.view());
        running.retain(|key, task| {
            let stays = wanted.contains(key) && !task.is_finished();
            if !stays {
                task.abort();
                leader.disconnect(key);
            }
            stays
        });
        for key in wanted {
            running.entry(key.clone()).or_insert_with(|| tasks.spawn(serve(leader.clone(), key)));
        }
        tokio::select! {
            _ = revision.changed() => {}
            Some(Err(error)) = tasks.join_next() => if error.is_panic() {
                tracing::error!("the sync with a store has panicked; it will be restarted");
            },
        }
        tokio::time::sleep(SUPERVISION_PAUSE).await;
    }
}

fn stores_in_use(view: &View) -> BTreeSet<StoreKey> {
    let open =
        view.state.areas().stores.environments().filter(|(environment, _)| view.state.keys().check_unsealed(environment).is_ok());
    let keys = open.flat_map(|(environment, env)| {
        env.routes.values().flat_map(|route| route.stores()).map(move |store| (environment.clone(), store.clone()))
    });
    keys.collect()
}

async fn serve(leader: Arc<Leader>, key: StoreKey) {
    // The previous leader may have recorded outcomes that are not applied here yet.
    while leader.context.replica.read_barrier().await.is_err() {
        tokio::time::sleep(SUPERVISION_PAUSE).await;
    }
    let lane = |direction| Lane::new(leader.clone(), key.clone(), direction).run();
    tokio::join!(monitor::run(leader.clone(), key.clone()), lane(Direction::Push), lane(Direction::Pull));
}

impl Leader {
    fn view(&self) -> Arc<View> {
        self.context.services.view()
    }

    fn now(&self) -> Stamp {
        self.context.clock.log_time(&self.context.services.view().state)
    }

    /// The link to a store, if the store can be used now with the settings that it has in `view`.
    fn link(&self, view: &View, environment: &EnvironmentName, name: &IdentityName) -> Option<Arc<Link>> {
        let store = view.state.areas().stores.of(environment).stores.get(name).filter(|store| store.is_available())?;
        let link = self.links.lock().get(&(environment.clone(), name.clone())).cloned()?;
        let is_current =
            link.store.version == store.version && link.credential_written == credential_written(&view.state, environment, store);
        (is_current && !link.is_down()).then_some(link)
    }

    /// Drops the link to a store, which fails the calls that wait for it.
    fn disconnect(&self, key: &StoreKey) {
        if let Some(link) = self.links.lock().remove(key) {
            link.set_down(true);
        }
    }

    /// Commits a command, if this node is still the leader. `None` if that failed; the caller plans again later.
    async fn record(&self, system_command: StoresSystemCommand) -> Option<(CommandReply, Arc<View>)> {
        let command = Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Stores(system_command))));
        let submitted = self.context.services.submit_local("sync", command, RECORD_TIMEOUT).await;
        let (decided, view) = submitted.inspect_err(|lost| tracing::debug!(%lost, "a step of a sync was not recorded")).ok()?;
        let reply = decided.answer.inspect_err(|rejection| tracing::debug!(%rejection, "a step of a sync was outdated")).ok()?;
        Some((reply, view))
    }
}
