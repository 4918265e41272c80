//! Brings a command to whoever leads, and its outcome back, until it is decided or its deadline has passed.
//!
//! A second try carries the same request id: the receipts in the state make writing exactly once. The opening of a wrapping has no receipt, so it is
//! not tried again once it may have happened.

use crate::engine::contact::Contact;
use crate::engine::forward_stream::Forwarder;
use crate::engine::proposer::{Decided, Outcome, ReplyTo, Submission, Undecided};
use crate::engine::{Published, View};
use crate::fault;
use node_domain::identity::LoginCommand;
use node_domain::ids::Stamp;
use node_domain::{Ask, Command, Head};
use proto_time::Backoff;
use raft::{Replica, Role};
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// An empty node cannot tell whether its cluster is new, running or still to be restored.
pub const NOT_JOINED: &str = "this node has no data and has not joined a cluster yet. To replace a lost cluster, restore a backup \
    on one stopped node (see operate/region-loss.md). Otherwise check that the other nodes run and can reach this one; a new \
    cluster is initialized by the first node of the kit";

const RETRY: Backoff = Backoff::from_millis(5, 100);
/// After failing for so long this node says so, although the caller would wait on: an election is over by then, and where this node
/// alone is cut off another one can answer. Clients go on to it with the same request id.
pub const PATIENCE: Duration = Duration::from_secs(1);
/// The same for callers who know one address and have no request id, as most that speak HTTP: nobody but this node can bring what may
/// have happened to its outcome.
pub const PATIENCE_OF_ONE_ADDRESS: Duration = Duration::from_secs(5);
/// How often a try that takes long looks whether this node still hears its cluster.
const LOOK: Duration = Duration::from_millis(500);

/// A test loses the outcome of each opening, as a leader does that dies before it answers.
const OPENING_LOST: &str = "conduit: the outcome of an opening is lost";

/// Whether a command opens a wrapping. A second try would be refused as an interception.
fn is_opening(command: &Command) -> bool {
    matches!(command, Command::Login(login) if matches!(**login, LoginCommand::Unwrap { .. }))
}

/// A command without an outcome at its deadline.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Lost {
    /// Nothing happened.
    #[error("no leader answered in time: {0}")]
    Unavailable(String),
    /// It may have happened: the same request id tells.
    #[error("the outcome is unknown: {0}; retry with the same request id")]
    Unknown(String),
}

/// The way to the leader.
pub struct Conduit {
    replica: Replica,
    published: Arc<Published>,
    desk: mpsc::Sender<Submission>,
    forwarder: Forwarder,
    contact: Arc<Contact>,
}

impl Conduit {
    pub fn new(
        replica: Replica,
        published: Arc<Published>,
        desk: mpsc::Sender<Submission>,
        forwarder: Forwarder,
        contact: Arc<Contact>,
    ) -> Conduit {
        Conduit { replica, published, desk, forwarder, contact }
    }

    pub fn published(&self) -> &Published {
        &self.published
    }

    /// Brings a command to its outcome, and waits until this node has applied it.
    pub fn submit(
        &self,
        ask: Ask,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<(Decided, Arc<View>), Lost>> + Send {
        async move {
            let decided = self.decide(ask, command, (deadline, PATIENCE), None).await?;
            self.applied(decided, deadline).await
        }
    }

    /// As [`submit`](Conduit::submit), for a caller: where this node has lost its cluster, he is told so at once. Where no leader answers he
    /// is told so after `patience`.
    pub fn submit_for_caller(
        &self,
        ask: Ask,
        command: Command,
        (deadline, patience): (Instant, Duration),
    ) -> impl Future<Output = Result<(Decided, Arc<View>), Lost>> + Send {
        async move {
            // A bug that was put back is to be met.
            if self.contact.is_lost() && !injected_bugs::is_back("lease-read") {
                return Err(Lost::Unavailable(self.alone()));
            }
            let decided = self.decide(ask, command, (deadline, patience), Some(&self.contact)).await?;
            self.applied(decided, deadline).await
        }
    }

    /// Whether this node leads, and has applied all that was committed. It writes no record.
    pub fn leader_is_current(&self) -> impl Future<Output = bool> + Send {
        async move { self.replica.read_barrier().await.is_ok() }
    }

    /// As [`leader_is_current`](Conduit::leader_is_current), on any node. Hearing the leader is not enough: it may be in a minority too.
    pub fn is_current(&self) -> impl Future<Output = bool> + Send {
        async move {
            let Some(leader) = self.replica.leader() else { return false };
            if leader.id == self.replica.id() {
                return self.leader_is_current().await;
            }
            let Some(index) = self.forwarder.read_index(leader).await else { return false };
            self.replica.watch_applied().wait_for(|applied| *applied >= Some(index)).await.is_ok()
        }
    }

    /// Waits until this node has heard from its cluster again, and has applied all that it then knew of. It writes no record.
    pub async fn caught_up(&self) {
        let (mut since, mut term) = (Instant::now(), self.replica.status().term);
        loop {
            let is_heard = self.replica.silence().await.is_some_and(|silence| silence <= since.elapsed());
            let status = self.replica.status();
            if status.term != term {
                // The first message of a new leader does not say yet what its predecessor has committed.
                (since, term) = (Instant::now(), status.term);
            } else if is_heard {
                let known = status.last_log.max(status.cluster_committed);
                if self.replica.watch_applied().wait_for(|applied| *applied >= known).await.is_ok() {
                    return;
                }
            }
            tokio::time::sleep(RETRY.max()).await;
        }
    }

    async fn applied(&self, decided: Decided, deadline: Instant) -> Result<(Decided, Arc<View>), Lost> {
        if injected_bugs::is_back("answer-before-apply") {
            return Ok((decided, self.published.view()));
        }
        let late = || Lost::Unknown("the request was committed, but this node has not applied it yet".into());
        let view = tokio::time::timeout_at(deadline, self.published.at(decided.index)).await.map_err(|_| late())?;
        Ok((decided, view))
    }

    /// As [`submit`](Conduit::submit), while this node leads: it is tried once, and never brought to another leader.
    pub fn submit_here(
        &self,
        ask: Ask,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<(Decided, Arc<View>), Lost>> + Send {
        async move {
            match tokio::time::timeout_at(deadline, self.try_here(ask, command)).await {
                Ok(Ok(decided)) => self.applied(decided, deadline).await,
                Ok(Err(Undecided::NotHappened(why))) => Err(Lost::Unavailable(why)),
                Ok(Err(Undecided::Unknown(why))) => Err(Lost::Unknown(why)),
                Err(_) => Err(Lost::Unknown("no answer before the deadline".into())),
            }
        }
    }

    /// Tries until there is an outcome, or none can be expected. With `contact` that ends as soon as this node has lost its cluster.
    async fn decide(
        &self,
        mut ask: Ask,
        command: Command,
        (deadline, patience): (Instant, Duration),
        contact: Option<&Contact>,
    ) -> Result<Decided, Lost> {
        let is_alone = || contact.is_some_and(Contact::is_lost);
        let mut backoff = RETRY;
        // Once a try may have happened, no later failure takes that doubt away.
        let mut doubt: Option<String> = None;
        let mut failing: Option<Instant> = None;
        let mut role = self.replica.watch_role();
        loop {
            // What happens from here on is news; all that came before is not, or the wait below would never be one.
            role.mark_unchanged();
            let last = match self.try_until(&ask, &command, deadline, &is_alone).await {
                Some(Ok(decided)) if is_opening(&command) && decided.answer.is_ok() && fault::is_set(OPENING_LOST) => {
                    return Err(Lost::Unknown(OPENING_LOST.into()));
                }
                Some(Ok(decided)) => return Ok(Decided { follows_lost_copy: doubt.is_some(), ..decided }),
                Some(Err(Undecided::Unknown(why))) if is_opening(&command) => return Err(Lost::Unknown(why)),
                Some(Err(Undecided::NotHappened(why))) => why,
                Some(Err(Undecided::Unknown(why))) => {
                    doubt = Some(why.clone());
                    why
                }
                // The try was cut off on its way.
                None => return Err(Lost::Unknown(doubt.unwrap_or_else(|| "no answer before the deadline".into()))),
            };
            if injected_bugs::is_back("retried-as-new") {
                ask.request = uuid::Uuid::new_v4().into_bytes();
            }
            if injected_bugs::is_back("doubt-forgotten") {
                doubt = None;
            }
            let failing = *failing.get_or_insert_with(Instant::now);
            let wait = backoff.next_delay();
            let has_stopped = matches!(*role.borrow(), Role::Stopped { .. });
            if is_alone() || has_stopped || Instant::now() + wait >= deadline.min(failing + patience) {
                let why = if self.contact.is_lost() { self.alone() } else { last };
                return Err(doubt.map_or(Lost::Unavailable(why), Lost::Unknown));
            }
            let news = async {
                if role.changed().await.is_err() {
                    // Replication has ended: there will be none.
                    std::future::pending::<()>().await;
                }
            };
            let _ = tokio::time::timeout(wait, news).await;
        }
    }

    /// What a node says that hears nobody who leads.
    fn alone(&self) -> String {
        match self.replica.voters().len() {
            0 if raft::is_read_node(self.replica.id()) => "this read node has not joined its cluster yet; see its log".to_owned(),
            0 => NOT_JOINED.to_owned(),
            voters => format!(
                "this node reaches no majority of the {voters} voters; start those that are down, or see operate/region-loss.md"
            ),
        }
    }

    /// Tries once; none where the deadline comes first.
    async fn try_until(
        &self,
        ask: &Ask,
        command: &Command,
        deadline: Instant,
        is_alone: &(impl Fn() -> bool + Sync),
    ) -> Option<Outcome> {
        let mut trying = std::pin::pin!(self.try_once(ask, command));
        loop {
            let look = deadline.min(Instant::now() + LOOK);
            match tokio::time::timeout_at(look, &mut trying).await {
                Ok(outcome) => return Some(outcome),
                Err(_) if look == deadline => return None,
                Err(_) if is_alone() => return Some(Err(Undecided::Unknown("no other node responds to this node".into()))),
                Err(_) => {}
            }
        }
    }

    async fn try_once(&self, ask: &Ask, command: &Command) -> Outcome {
        if let Role::Stopped { reason } = &*self.replica.watch_role().borrow() {
            return Err(Undecided::NotHappened(format!("this node has stopped: {reason}")));
        }
        match self.replica.leader() {
            Some(leader) if leader.id == self.replica.id() => self.try_here(ask.clone(), command.clone()).await,
            Some(leader) => self.forwarder.send(leader, ask.clone(), command.clone()).await,
            None => Err(Undecided::NotHappened("no leader is known".into())),
        }
    }

    async fn try_here(&self, ask: Ask, command: Command) -> Outcome {
        if injected_bugs::is_back("lease-read") && matches!(command, Command::Read { .. }) {
            return self.by_lease(ask, command);
        }
        let (sender, outcome) = oneshot::channel();
        let submission = Submission { ask, command, reply: ReplyTo::Here(sender) };
        let stopping = || Undecided::NotHappened("this node is stopping".into());
        self.desk.send(submission).await.map_err(|_| stopping())?;
        outcome.await.unwrap_or_else(|_| Err(Undecided::Unknown("the request handler stopped before it answered".into())))
    }

    /// What a node would say that takes its leadership for granted: a bug that was put back.
    fn by_lease(&self, ask: Ask, command: Command) -> Outcome {
        let state = self.published.view().state.clone();
        let index = state.revision().0;
        let decided = Head::new(state).decide(Stamp(0), ask, command);
        let (_, answer) = decided.map_err(|misfit| Undecided::NotHappened(misfit.to_string()))?;
        Ok(Decided::new(index, answer))
    }
}
