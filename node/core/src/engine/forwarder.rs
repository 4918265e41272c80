//! Sends a command to the current leader, and retries until it is decided or its deadline has passed.
//!
//! A retry carries the same request id, so the receipts in the state make writes exactly-once. An unwrap has no receipt, so it is
//! not retried once it may have been applied.

use crate::engine::forward_stream::LeaderClient;
use crate::engine::proposer::{Decided, Outcome, ReplyTo, Submission, Undecided};
use crate::engine::serving::Serving;
use crate::engine::{PublishedView, View};
use crate::fault;
use node_domain::identity::LoginCommand;
use node_domain::ids::Stamp;
use node_domain::{Command, Head, RequestMeta};
use proto_time::Backoff;
use raft::{Replica, Role};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use storage::injected_bugs;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

const RETRY: Backoff = Backoff::from_millis(5, 100);
/// How long this node retries before it reports failure, even if the deadline is later. An election is over by then, and if only
/// this node is partitioned, clients fail over to another one with the same request id.
pub const RETRY_TIMEOUT: Duration = Duration::from_secs(1);
/// The retry timeout for callers with one address and no request id, like most HTTP clients. Only this node can resolve an
/// unknown outcome for them.
pub const SINGLE_ADDRESS_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a slow request checks that this node is still in contact with its cluster.
const CONTACT_CHECK_EVERY: Duration = Duration::from_millis(500);

/// Fault point that drops the outcome of each unwrap, as if the leader died before it replied.
const UNWRAP_OUTCOME_LOST: &str = "conduit: the outcome of an opening is lost";

/// Whether a command unwraps a wrapping token. A retry would be refused as an interception.
fn is_unwrap(command: &Command) -> bool {
    matches!(command, Command::Login(login) if matches!(**login, LoginCommand::Unwrap { .. }))
}

/// Why a submitted command has no outcome.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The command was not applied.
    #[error("no leader answered in time: {0}")]
    Unavailable(String),
    /// The command may have been applied. A retry with the same request id resolves that.
    #[error("the outcome is unknown: {0}; retry with the same request id")]
    Unknown(String),
}

/// Why a wait has ended without a result.
enum Interrupted {
    Deadline,
    CutOff,
}

/// Routes commands to the leader, which may be this node.
pub struct Forwarder {
    replica: Replica,
    published: Arc<PublishedView>,
    proposer: mpsc::Sender<Submission>,
    client: LeaderClient,
    serving: Serving,
}

impl Forwarder {
    pub fn new(
        replica: Replica,
        published: Arc<PublishedView>,
        proposer: mpsc::Sender<Submission>,
        client: LeaderClient,
    ) -> Forwarder {
        Forwarder { replica, published, proposer, client, serving: Serving::default() }
    }

    pub fn published(&self) -> &PublishedView {
        &self.published
    }

    /// Whether this node can serve requests.
    pub fn serving(&self) -> &Serving {
        &self.serving
    }

    /// Submits a command, and waits until it is decided and this node has applied it.
    pub fn submit(
        &self,
        request: RequestMeta,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<(Decided, Arc<View>), SubmitError>> + Send {
        async move {
            let decided = self.decide(request, command, deadline, RETRY_TIMEOUT, false).await?;
            self.wait_applied(decided, deadline, false).await
        }
    }

    /// Like [`submit`](Self::submit), for a client request. Fails at once if this node is cut off from its cluster, and after
    /// `retry_timeout` if it does not serve for another reason or no leader responds.
    pub fn submit_for_caller(
        &self,
        request: RequestMeta,
        command: Command,
        deadline: Instant,
        retry_timeout: Duration,
    ) -> impl Future<Output = Result<(Decided, Arc<View>), SubmitError>> + Send {
        async move {
            let asked = Instant::now();
            // Failing fast would hide the planted bug from its test.
            if !injected_bugs::is_active("lease-read") {
                let admitted = self.serving.admit(deadline.min(asked + retry_timeout)).await;
                admitted.map_err(|why| SubmitError::Unavailable(why.to_string()))?;
            }
            let decided = self.decide(request, command, deadline, retry_timeout, true).await?;
            let applied = self.wait_applied(decided, deadline, true).await?;
            self.serving.confirm(asked);
            Ok(applied)
        }
    }

    /// Whether this node leads, and has applied all that was committed. It writes no record.
    pub fn leader_is_current(&self) -> impl Future<Output = bool> + Send {
        async move { self.replica.read_barrier().await.is_ok() }
    }

    /// Like [`leader_is_current`](Self::leader_is_current), on any node. Contact with the leader is not enough: it may be in a
    /// minority too.
    pub(super) fn is_current(&self) -> impl Future<Output = bool> + Send {
        async move {
            let Some(leader) = self.replica.leader() else { return false };
            if leader.id == self.replica.id() {
                return self.leader_is_current().await;
            }
            let Some(index) = self.client.read_index(leader).await else { return false };
            self.replica.watch_applied().wait_for(|applied| *applied >= Some(index)).await.is_ok()
        }
    }

    /// Waits until this node has heard from its cluster again, and has applied every log entry that it knew of at that moment.
    /// Writes no record.
    pub async fn catch_up(&self) {
        let mut since = Instant::now();
        let mut term = self.replica.status().term;
        loop {
            let has_contact = self.replica.since_last_contact().await.is_some_and(|silence| silence <= since.elapsed());
            let status = self.replica.status();
            if status.term != term {
                // The first message of a new leader does not say yet what its predecessor has committed.
                since = Instant::now();
                term = status.term;
            } else if has_contact {
                let target = status.last_log.max(status.cluster_committed);
                if self.replica.watch_applied().wait_for(|applied| *applied >= target).await.is_ok() {
                    return;
                }
            }
            tokio::time::sleep(RETRY.max()).await;
        }
    }

    /// A node can still reach the leader when the leader no longer reaches it. Then its commands commit, but it never applies them.
    async fn wait_applied(
        &self,
        decided: Decided,
        deadline: Instant,
        is_for_caller: bool,
    ) -> Result<(Decided, Arc<View>), SubmitError> {
        if injected_bugs::is_active("answer-before-apply") {
            return Ok((decided, self.published.view()));
        }
        let late = || SubmitError::Unknown("the request was committed, but this node has not applied it yet".into());
        let view = self.wait(pin!(self.published.wait_for(decided.index)), deadline, is_for_caller).await.map_err(|_| late())?;
        Ok((decided, view))
    }

    /// Like [`submit`](Self::submit), but tries once, on this node only. It never forwards to another leader.
    pub fn submit_local(
        &self,
        request: RequestMeta,
        command: Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<(Decided, Arc<View>), SubmitError>> + Send {
        async move {
            match tokio::time::timeout_at(deadline, self.try_local(request, command)).await {
                Ok(Ok(decided)) => self.wait_applied(decided, deadline, false).await,
                Ok(Err(Undecided::NotHappened(why))) => Err(SubmitError::Unavailable(why)),
                Ok(Err(Undecided::Unknown(why))) => Err(SubmitError::Unknown(why)),
                Err(_) => Err(SubmitError::Unknown("no answer before the deadline".into())),
            }
        }
    }

    /// Retries until there is an outcome or none can be expected. If `is_for_caller`, gives up as soon as this node is cut off
    /// from its cluster.
    async fn decide(
        &self,
        mut request: RequestMeta,
        mut command: Command,
        deadline: Instant,
        retry_timeout: Duration,
        is_for_caller: bool,
    ) -> Result<Decided, SubmitError> {
        if let Some(rejection) = command.rejection_mut() {
            // The leader may run the previous release.
            rejection.adapt_to_level(self.published.view().state.members().level());
        }
        let mut backoff = RETRY;
        // Once an attempt may have been applied, the outcome stays unknown however later attempts fail.
        let mut unknown: Option<String> = None;
        let mut failing_since: Option<Instant> = None;
        let mut role = self.replica.watch_role();
        loop {
            // Ignore earlier role changes, or the wait below would return at once.
            role.mark_unchanged();
            let outcome = match self.wait(pin!(self.try_once(&request, &command)), deadline, is_for_caller).await {
                Ok(outcome) => outcome,
                Err(Interrupted::CutOff) => Err(Undecided::Unknown("no other node responds to this node".into())),
                Err(Interrupted::Deadline) => {
                    return Err(SubmitError::Unknown(unknown.unwrap_or_else(|| "no answer before the deadline".into())));
                }
            };
            let last_error = match outcome {
                Ok(decided) if is_unwrap(&command) && decided.answer.is_ok() && fault::is_set(UNWRAP_OUTCOME_LOST) => {
                    return Err(SubmitError::Unknown(UNWRAP_OUTCOME_LOST.into()));
                }
                Ok(decided) => return Ok(Decided { follows_lost_copy: unknown.is_some(), ..decided }),
                Err(Undecided::Unknown(why)) if is_unwrap(&command) => return Err(SubmitError::Unknown(why)),
                Err(Undecided::NotHappened(why)) => why,
                Err(Undecided::Unknown(why)) => {
                    unknown = Some(why.clone());
                    why
                }
            };
            if injected_bugs::is_active("retried-as-new") {
                request.request = uuid::Uuid::new_v4().into_bytes();
            }
            if injected_bugs::is_active("doubt-forgotten") {
                unknown = None;
            }
            let failing_since = *failing_since.get_or_insert_with(Instant::now);
            let wait = backoff.next_delay();
            let has_stopped = matches!(*role.borrow(), Role::Stopped { .. });
            let is_isolated = is_for_caller && self.serving.cut_off().is_some();
            if is_isolated || has_stopped || Instant::now() + wait >= deadline.min(failing_since + retry_timeout) {
                let why = self.serving.cut_off().map_or(last_error, |why| why.to_string());
                return Err(unknown.map_or(SubmitError::Unavailable(why), SubmitError::Unknown));
            }
            let role_change = async {
                if role.changed().await.is_err() {
                    // Replication has stopped, so the role will not change again.
                    std::future::pending::<()>().await;
                }
            };
            let _ = tokio::time::timeout(wait, role_change).await;
        }
    }

    /// Waits for a step of a request until the deadline. If `is_for_caller`, also stops once this node is cut off, so that the
    /// client has time to try another node.
    async fn wait<F: Future>(
        &self,
        mut step: Pin<&mut F>,
        deadline: Instant,
        is_for_caller: bool,
    ) -> Result<F::Output, Interrupted> {
        loop {
            let check_at = deadline.min(Instant::now() + CONTACT_CHECK_EVERY);
            match tokio::time::timeout_at(check_at, &mut step).await {
                Ok(output) => return Ok(output),
                Err(_) if check_at == deadline => return Err(Interrupted::Deadline),
                Err(_) if is_for_caller && self.serving.cut_off().is_some() => return Err(Interrupted::CutOff),
                Err(_) => {}
            }
        }
    }

    async fn try_once(&self, request: &RequestMeta, command: &Command) -> Outcome {
        if let Role::Stopped { reason } = &*self.replica.watch_role().borrow() {
            return Err(Undecided::NotHappened(format!("this node has stopped: {reason}")));
        }
        match self.replica.leader() {
            Some(leader) if leader.id == self.replica.id() => self.try_local(request.clone(), command.clone()).await,
            Some(leader) => self.client.send(leader, request.clone(), command.clone()).await,
            None => Err(Undecided::NotHappened("no leader is known".into())),
        }
    }

    async fn try_local(&self, request: RequestMeta, command: Command) -> Outcome {
        if injected_bugs::is_active("lease-read") && matches!(command, Command::Read { .. }) {
            return self.read_by_lease(request, command);
        }
        let (sender, outcome) = oneshot::channel();
        let submission = Submission { request, command, reply: ReplyTo::Local(sender) };
        let stopping = || Undecided::NotHappened("this node is stopping".into());
        self.proposer.send(submission).await.map_err(|_| stopping())?;
        outcome.await.unwrap_or_else(|_| Err(Undecided::Unknown("the request handler stopped before it answered".into())))
    }

    /// A planted bug: serves a read without confirming that this node is still the leader.
    fn read_by_lease(&self, request: RequestMeta, command: Command) -> Outcome {
        let state = self.published.view().state.clone();
        let index = state.revision().0;
        let decided = Head::new(state).decide(Stamp(0), request, command);
        let (_, answer) = decided.map_err(|error| Undecided::NotHappened(error.to_string()))?;
        Ok(Decided::new(index, answer))
    }
}
