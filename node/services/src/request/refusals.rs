//! Rate-limits the audit records for refused unauthenticated requests, because each record is stored on every node permanently.
//!
//! Only refused calls consume the budget. Once it is exhausted, a call is first evaluated against this node's state. If it would
//! be refused, it is only counted, and one summary record per minute reports the total. All other calls go to the leader.
//!
//! A wrapping token that is presented again after unwrapping indicates an interception, which other refusals must not hide.

use super::context::REPLICATION_POLL;
use crate::request::{Caller, ServiceContext, TokenStatus};
use node_core::engine::proposer::Decided;
use node_core::engine::{SubmitError, View};
use node_core::network::Network;
use node_core::status::Refused;
use node_core::unauthenticated::RECORDS;
use node_core::unauthenticated::rate_limit::{Buckets, Exhausted, NetworkLimiter, Rate};
use node_domain::identity::LoginCommand;
use node_domain::ids::TokenHash;
use node_domain::operation::Operation;
use node_domain::{Command, CommandReply, Rejection, RejectionKind};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// Minimum time between two summary records.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(60);
/// Delay between the first unrecorded refusal and its summary.
const SUMMARY_DELAY: Duration = Duration::from_secs(5);
/// How long a summary or interception record may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before an interception record is submitted again.
const RETRY: Duration = Duration::from_secs(1);
/// How long a call waits for the leader to confirm whether its token is valid.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// How often, per token, a client over the budget gets "invalid token" instead of "retry later". It needs to log in again, and
/// many tokens of one network may expire together.
const INVALID_TOKEN_RATE: Rate = Rate { burst: 4.0, per_second: 1.0 / 60.0 };
/// A reused wrapping token gets one record beyond the budget, which raises the alert.
const INTERCEPTION_RATE: Rate = Rate { burst: 1.0, per_second: 0.0 };
/// The shortest wait for a token that this node does not know yet.
const REPLICATION_WAIT: Duration = Duration::from_millis(250);
const UNVERIFIED: &str = "the token cannot be verified because no leader answers: try again, or use another node";
const TOKENS_MAX: usize = 16_384;
/// Maximum number of networks that are counted separately, and how many of them the summary names.
const NETWORKS_MAX: usize = 256;
const NETWORKS_NAMED: usize = 3;

/// A node's budget for refusal records, and the count of refusals beyond it.
pub struct RefusalLimiter {
    budget: Mutex<NetworkLimiter>,
    invalid: Mutex<Buckets<TokenHash>>,
    intercepted: Arc<Mutex<Buckets<TokenHash>>>,
    unrecorded: Mutex<Unrecorded>,
    summary_due: Notify,
}

/// Refusals without a record of their own.
#[derive(Default)]
struct Unrecorded {
    calls: u64,
    newest: Option<Operation>,
    by_network: BTreeMap<Network, u64>,
}

impl Default for RefusalLimiter {
    fn default() -> RefusalLimiter {
        RefusalLimiter {
            budget: Mutex::new(NetworkLimiter::new(RECORDS, Instant::now())),
            invalid: Mutex::new(Buckets::new(INVALID_TOKEN_RATE, TOKENS_MAX)),
            intercepted: Arc::new(Mutex::new(Buckets::new(INTERCEPTION_RATE, TOKENS_MAX))),
            unrecorded: Mutex::default(),
            summary_due: Notify::new(),
        }
    }
}

impl RefusalLimiter {
    fn count(&self, network: Network, operation: Operation) {
        metrics::counter!("holdfast_refusals_unrecorded_total").increment(1);
        let mut unrecorded = self.unrecorded.lock();
        unrecorded.calls += 1;
        unrecorded.newest = Some(operation);
        if unrecorded.by_network.len() < NETWORKS_MAX || unrecorded.by_network.contains_key(&network) {
            *unrecorded.by_network.entry(network).or_default() += 1;
        }
        drop(unrecorded);
        self.summary_due.notify_one();
    }
}

impl Unrecorded {
    fn summary_command(&self) -> Option<Command> {
        let operation = self.newest?;
        let mut networks: Vec<_> = self.by_network.iter().collect();
        networks.sort_by_key(|(_, calls)| std::cmp::Reverse(**calls));
        let named =
            networks.iter().take(NETWORKS_NAMED).map(|(network, calls)| format!("{calls} from {}", network_name(**network)));
        let text = format!(
            "{} calls without a valid token were refused and have no records of their own: {}",
            self.calls,
            named.collect::<Vec<_>>().join(", ")
        );
        let subject = networks.first().map(|(network, _)| network_name(**network)).unwrap_or_default();
        Some(Command::Login(Box::new(LoginCommand::Flawed { operation, subject, rejection: Rejection::Limit(text) })))
    }
}

fn network_name(network: Network) -> String {
    network.map_or_else(|| "this node".to_owned(), |network| network.to_string())
}

/// Returns the number of records that refusing a command produces. A failed login has a second one with the cause.
fn cost(command: &Command) -> f64 {
    if matches!(command, Command::Login(_)) { 2.0 } else { 1.0 }
}

impl ServiceContext {
    /// Rechecks a token that this node does not know, because another node may just have issued it. Runs before the message is
    /// decoded, so that no decoded message is held during the wait.
    ///
    /// `needs_token` means that the call cannot proceed without a valid token. The leader is then consulted, and records the
    /// refusal if the budget allows.
    ///
    /// # Errors
    /// If `needs_token` is set and no leader responds.
    pub(crate) async fn recheck_token(
        &self,
        auth: TokenStatus,
        address: Option<IpAddr>,
        needs_token: bool,
    ) -> Result<TokenStatus, Refused> {
        let Some(credential) = auth.credential.filter(|credential| !self.is_valid_token(Some(credential), address)) else {
            return Ok(TokenStatus { is_valid: auth.credential.is_some(), ..auth });
        };
        let now = Instant::now();
        let mut caller = self.caller(auth, address, "", uuid::Uuid::new_v4(), Operation::CatchUp);
        caller.deadline = now + LEADER_TIMEOUT;
        if self.refusals.budget.lock().can_take(caller.network(), 1.0, now) {
            if needs_token && matches!(self.submit_for(&caller, Command::CatchUp).await, Ok(Err(_))) {
                return Err(Refused::unavailable(UNVERIFIED));
            }
            return Ok(TokenStatus { is_valid: self.is_valid_token(Some(&credential), address), ..auth });
        }
        let has_waited = self.refusals.invalid.lock().take(&credential, 1.0, now).is_ok();
        if (needs_token || has_waited) && !self.await_replication(&credential, address).await {
            return if needs_token { Err(Refused::unavailable(UNVERIFIED)) } else { Ok(auth) };
        }
        let is_valid = self.is_valid_token(Some(&credential), address);
        if needs_token && !is_valid {
            self.refusals.count(caller.network(), caller.operation);
        }
        Ok(TokenStatus { is_valid, has_waited, ..auth })
    }

    /// Submits a command for a caller without a token that this node knows to be valid.
    ///
    /// # Errors
    /// If the budget is exhausted and the command is refused, which is usually determined without the leader.
    pub(crate) async fn submit_unauthenticated(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Result<(Decided, Arc<View>), SubmitError>, Rejection> {
        let network = caller.network();
        let cost = cost(&command);
        let charged = self.refusals.budget.lock().take(network, cost, Instant::now());
        if let Err(exhausted) = charged {
            let has_waited = match self.await_token(caller).await {
                Ok(has_waited) => has_waited,
                Err(lost) => return Ok(Err(lost)),
            };
            let is_valid = self.is_valid_token(caller.meta.credential.as_ref(), caller.meta.address);
            if !is_valid && let Some(rejection) = self.local_rejection(caller, &command) {
                if !self.record_interception(caller, &command, &rejection).await {
                    self.count_unrecorded(caller);
                }
                return Err(match rejection {
                    _ if has_waited => Rejection::NotAuthenticated,
                    rejection if is_genuine(&command, &rejection) => rejection,
                    _ => throttled(caller, exhausted),
                });
            }
        }
        let submitted = self
            .forwarder
            .submit_for_caller(caller.meta.clone(), caller.wrap_command(command), caller.deadline, caller.leader_timeout)
            .await;
        let is_refused = submitted.as_ref().is_ok_and(|(decided, _)| decided.answer.is_err());
        match charged {
            Ok(()) if !is_refused => self.refusals.budget.lock().refund(network, cost, Instant::now()),
            // An existing user's failure has counted towards the lockout. The response must equal that for an unknown user.
            Err(exhausted) if submitted.as_ref().is_ok_and(|(decided, _)| is_failed_login(&decided.answer)) => {
                return Err(throttled(caller, exhausted));
            }
            _ => {}
        }
        Ok(submitted)
    }

    /// Predicts a rejection from this node's state. `None` if the request would succeed, or is a failed login that counts towards
    /// a lockout.
    fn local_rejection(&self, caller: &Caller, command: &Command) -> Option<Rejection> {
        let rejection = self.predict_rejection(caller, command)?;
        let view = self.view();
        let stamp = self.authn.clock.log_time(&view.state);
        let Command::Login(login) = command else { return Some(rejection) };
        let LoginCommand::Password(login) = &**login else { return Some(rejection) };
        let user = view.state.identity().user(&login.user);
        let affects_lockout = user.is_some_and(|user| !user.disabled && !user.failures.is_locked_at(stamp));
        (!affects_lockout).then_some(rejection)
    }

    /// Waits for the caller's token to replicate unless `recheck_token` already has; the budget may have run out since then.
    /// Returns whether either has waited.
    async fn await_token(&self, caller: &Caller) -> Result<bool, SubmitError> {
        let Some(credential) = caller.meta.credential.as_ref().filter(|_| !caller.auth.has_waited) else {
            return Ok(caller.auth.has_waited);
        };
        let has_waited = self.refusals.invalid.lock().take(credential, 1.0, Instant::now()).is_ok();
        if has_waited && !self.await_replication(credential, caller.meta.address).await {
            return Err(SubmitError::Unavailable("this node cannot verify the token".to_owned()));
        }
        Ok(has_waited)
    }

    /// Waits for a token that may just have been issued. Returns `false` if it is still unknown and this node may be behind:
    /// reporting it as invalid could make the client discard a valid token.
    async fn await_replication(&self, credential: &TokenHash, address: Option<IpAddr>) -> bool {
        let arrived = async {
            while !self.is_valid_token(Some(credential), address) {
                tokio::time::sleep(REPLICATION_POLL).await;
            }
        };
        let ruled_out = async { tokio::join!(tokio::time::sleep(REPLICATION_WAIT), self.forwarder.catch_up()) };
        tokio::select! {
            biased;
            () = arrived => true,
            _ = ruled_out => true,
            () = tokio::time::sleep(LEADER_TIMEOUT) => {
                self.refusals.invalid.lock().refund(credential, 1.0, Instant::now());
                false
            }
        }
    }

    /// Records the first reuse of an unwrapped wrapping token. Returns whether this call is that reuse.
    ///
    /// A separate task submits the record, so that a caller who disconnects or sets a short deadline can neither suppress nor
    /// multiply it.
    async fn record_interception(&self, caller: &Caller, command: &Command, rejection: &Rejection) -> bool {
        let Some(hash) = reused_wrapping(command, rejection) else { return false };
        let intercepted = self.refusals.intercepted.clone();
        let now = Instant::now();
        if intercepted.lock().take(&hash, 1.0, now).is_err() {
            return false;
        }
        let engine = self.engine.clone();
        let meta = caller.meta.clone();
        let command = command.clone();
        let recording = tokio::spawn(async move {
            let submit =
                || engine.forwarder.submit_for_caller(meta.clone(), command.clone(), now + COMMIT_TIMEOUT, COMMIT_TIMEOUT);
            let mut submitted = submit().await;
            // The forwarder does not retry an unwrap with an unknown outcome. This one is safe to retry, because it is always
            // refused.
            while matches!(submitted, Err(SubmitError::Unknown(_))) && Instant::now() + RETRY < now + COMMIT_TIMEOUT {
                tokio::time::sleep(RETRY).await;
                submitted = submit().await;
            }
            if let Err(lost) = submitted {
                tracing::warn!(%lost, "a wrapping token was presented again after it was unwrapped, and this could not be recorded in the journal");
                intercepted.lock().refund(&hash, 1.0, Instant::now());
            }
        });
        // The caller is refused whether or not the record is there by then.
        let _ = tokio::time::timeout_at(caller.deadline.min(now + LEADER_TIMEOUT), recording).await;
        true
    }

    fn count_unrecorded(&self, caller: &Caller) {
        // A catch-up belongs to another call, which is already counted. Every member must be able to decode the summary record.
        if caller.operation != Operation::CatchUp && self.view().state.check_level(caller.operation).is_ok() {
            self.refusals.count(caller.network(), caller.operation);
        }
    }
}

/// Returns the wrapping token's hash if the command was rejected because the token was already unwrapped.
fn reused_wrapping(command: &Command, rejection: &Rejection) -> Option<TokenHash> {
    let (Command::Login(login), Rejection::UnwrappedBefore { .. }) = (command, rejection) else { return None };
    match &**login {
        LoginCommand::Unwrap { hash } | LoginCommand::LookupWrapped { hash } => Some(*hash),
        _ => None,
    }
}

/// Whether the caller presented a genuine credential or wrapping token. It then gets the real rejection, because retrying would
/// not help.
fn is_genuine(command: &Command, rejection: &Rejection) -> bool {
    let Command::Login(login) = command else { return false };
    match &**login {
        LoginCommand::Unwrap { .. } | LoginCommand::LookupWrapped { .. } | LoginCommand::Invitation { .. } => {
            !matches!(rejection, Rejection::NotLoggedIn(_))
        }
        // The node may not know the newest version of the pipeline yet.
        LoginCommand::Pipeline(request) => {
            request.verdict.is_ok() || matches!(rejection.kind(), RejectionKind::Limit | RejectionKind::Conflict)
        }
        _ => rejection.kind() == RejectionKind::Limit,
    }
}

fn is_failed_login(result: &Result<CommandReply, Rejection>) -> bool {
    matches!(result, Err(Rejection::NotLoggedIn(_)))
}

fn throttled(caller: &Caller, exhausted: Exhausted) -> Rejection {
    let scope = match exhausted {
        Exhausted::Network(_) => format!("from {}", network_name(caller.network())),
        Exhausted::Global(_) => "to this node".to_owned(),
    };
    let what = format!("no valid token or login was given, and too many such requests are coming {scope}");
    let retry_ms = u64::try_from(exhausted.wait().as_millis()).unwrap_or(u64::MAX).max(1);
    Rejection::Throttled { what, retry_ms }
}

/// Records a summary of the unrecorded refusals, at most once a minute.
pub async fn record_summaries(services: Arc<ServiceContext>) {
    loop {
        services.refusals.summary_due.notified().await;
        tokio::time::sleep(SUMMARY_DELAY).await;
        let unrecorded = std::mem::take(&mut *services.refusals.unrecorded.lock());
        if let Some(command) = unrecorded.summary_command()
            && let Err(lost) = services.submit_system("refusals", command, COMMIT_TIMEOUT).await
        {
            tracing::warn!(%lost, calls = unrecorded.calls, "the number of refused unauthenticated requests could not be recorded in the journal");
        }
        tokio::time::sleep(SUMMARY_INTERVAL - SUMMARY_DELAY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_says_how_many_there_were_and_from_where() {
        let refusals = RefusalLimiter::default();
        assert!(refusals.unrecorded.lock().summary_command().is_none());
        for last in [1, 2, 1, 3, 1, 2, 4] {
            refusals.count(Some(std::net::IpAddr::from([192, 0, 2, last])), Operation::SecretRead);
        }
        let Some(Command::Login(login)) = refusals.unrecorded.lock().summary_command() else {
            panic!("there is something to tell")
        };
        let LoginCommand::Flawed { subject, rejection, .. } = *login else { panic!("it is no login") };
        let text = "7 calls without a valid token were refused and have no records of their own: 3 from 192.0.2.1, 2 from 192.0.2.2, 1 from 192.0.2.3";
        assert_eq!((subject.as_str(), rejection.to_string().as_str()), ("192.0.2.1", text));
    }
}
