//! Refusals of callers without a valid token. Each would be a record on every node, and records are kept for ever: so they have a measure.
//!
//! Only refused calls take from it. Once it is used up, a call is first judged by what this node knows. If it would be refused, it is only
//! counted, and one record a minute says how many there were. All others go on to the leader.
//!
//! A wrapping token that is shown after it was opened is the sign of an interception. Other refusals must not hide it.

use super::context::NEWS_LOOK;
use crate::request::{Caller, ServiceContext, Shown};
use node_core::engine::proposer::Decided;
use node_core::engine::{Lost, View};
use node_core::network::Network;
use node_core::status::Refused;
use node_core::unauthenticated::RECORDS;
use node_core::unauthenticated::rate_limit::{Buckets, Measure, Shares, UsedUp};
use node_domain::identity::LoginCommand;
use node_domain::ids::TokenHash;
use node_domain::operation::Operation;
use node_domain::{Answer, Command, Rejection};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// One record in this time says how many refusals have none of their own …
const TOLD_EVERY: Duration = Duration::from_secs(60);
/// … the first of them so long after the first such refusal.
const TOLD_FIRST: Duration = Duration::from_secs(5);
/// How long that record may take to commit.
const PATIENCE: Duration = Duration::from_secs(30);
/// The wait before the record of an interception is asked for again.
const RETRY: Duration = Duration::from_secs(1);
/// How long the leader may take to say whether a token is valid, while its call waits to be read.
const LEADER_PATIENCE: Duration = Duration::from_secs(2);
/// How often the holder of a token is told that it is not valid, rather than to come again later: it has to log in, and many tokens of
/// one network may end together.
const INVALID: Measure = Measure { most: 4.0, per_second: 1.0 / 60.0 };
/// How often a wrapping token that was opened before gets a record beyond the measure. The first one raises the alert.
const INTERCEPTED: Measure = Measure { most: 1.0, per_second: 0.0 };
/// The shortest wait for a token that this node does not know yet.
const NEWS_WAIT: Duration = Duration::from_millis(250);
const UNVERIFIED: &str = "the token cannot be verified because no leader answers: try again, or use another node";
const TOKENS_MAX: usize = 16_384;
/// Networks that are counted by themselves, and those of them that the record names.
const NETWORKS_MAX: usize = 256;
const NETWORKS_NAMED: usize = 3;

/// The measure of one node, and what was refused beyond it.
pub struct Refusals {
    left: Mutex<Shares>,
    invalid: Mutex<Buckets<TokenHash>>,
    intercepted: Arc<Mutex<Buckets<TokenHash>>>,
    unrecorded: Mutex<Unrecorded>,
    news: Notify,
}

/// Refusals without a record of their own.
#[derive(Default)]
struct Unrecorded {
    calls: u64,
    newest: Option<Operation>,
    by_network: BTreeMap<Network, u64>,
}

impl Default for Refusals {
    fn default() -> Refusals {
        Refusals {
            left: Mutex::new(Shares::new(RECORDS, Instant::now())),
            invalid: Mutex::new(Buckets::new(INVALID, TOKENS_MAX)),
            intercepted: Arc::new(Mutex::new(Buckets::new(INTERCEPTED, TOKENS_MAX))),
            unrecorded: Mutex::default(),
            news: Notify::new(),
        }
    }
}

impl Refusals {
    fn count(&self, network: Network, operation: Operation) {
        metrics::counter!("holdfast_refusals_unrecorded_total").increment(1);
        let mut unrecorded = self.unrecorded.lock();
        unrecorded.calls += 1;
        unrecorded.newest = Some(operation);
        if unrecorded.by_network.len() < NETWORKS_MAX || unrecorded.by_network.contains_key(&network) {
            *unrecorded.by_network.entry(network).or_default() += 1;
        }
        drop(unrecorded);
        self.news.notify_one();
    }
}

impl Unrecorded {
    fn command(&self) -> Option<Command> {
        let operation = self.newest?;
        let mut networks: Vec<_> = self.by_network.iter().collect();
        networks.sort_by_key(|(_, calls)| std::cmp::Reverse(**calls));
        let named = networks.iter().take(NETWORKS_NAMED).map(|(network, calls)| format!("{calls} from {}", name(**network)));
        let text = format!(
            "{} calls without a valid token were refused and have no records of their own: {}",
            self.calls,
            named.collect::<Vec<_>>().join(", ")
        );
        let subject = networks.first().map(|(network, _)| name(**network)).unwrap_or_default();
        Some(Command::Login(Box::new(LoginCommand::Flawed { operation, subject, rejection: Rejection::Limit(text) })))
    }
}

fn name(network: Network) -> String {
    network.map_or_else(|| "this node".to_owned(), |network| network.to_string())
}

/// Records that the refusal of a command makes: a login that fails has one more, which says why.
fn records(command: &Command) -> f64 {
    if matches!(command, Command::Login(_)) { 2.0 } else { 1.0 }
}

impl ServiceContext {
    /// Looks closer at a token that this node does not know, before the message of its call is decoded: another node may have made it a
    /// moment ago. Nobody waits for that with a decoded message.
    ///
    /// `is_needed`: without a valid token the call goes no further, so the leader is asked, who records the refusal.
    ///
    /// # Errors
    /// When it is needed, and no leader answers.
    pub(crate) async fn look_closer(&self, shown: Shown, address: Option<IpAddr>, is_needed: bool) -> Result<Shown, Refused> {
        let Some(credential) = shown.credential.filter(|credential| !self.knows(Some(credential), address)) else {
            return Ok(Shown { is_known: shown.credential.is_some(), ..shown });
        };
        let now = Instant::now();
        let mut caller = self.caller(shown, (address, ""), uuid::Uuid::new_v4(), Operation::CatchUp);
        caller.deadline = now + LEADER_PATIENCE;
        if self.refusals.left.lock().has(caller.network(), 1.0, now) {
            if is_needed && matches!(self.submit_for(&caller, Command::CatchUp).await, Ok(Err(_))) {
                return Err(Refused::unavailable(UNVERIFIED));
            }
            return Ok(Shown { is_known: self.knows(Some(&credential), address), ..shown });
        }
        let is_awaited = self.refusals.invalid.lock().take(&credential, 1.0, now).is_ok();
        if (is_needed || is_awaited) && !self.can_judge(&credential, address).await {
            return if is_needed { Err(Refused::unavailable(UNVERIFIED)) } else { Ok(shown) };
        }
        let is_known = self.knows(Some(&credential), address);
        if is_needed && !is_known {
            self.refusals.count(caller.network(), caller.operation);
        }
        Ok(Shown { is_known, is_awaited, ..shown })
    }

    /// Brings a command to its outcome for a caller whose token this node does not know.
    ///
    /// # Errors
    /// The refusal, where the measure is used up. Nothing was decided then.
    pub(crate) async fn submit_unknown(
        &self,
        caller: &Caller,
        command: Command,
    ) -> Result<Result<(Decided, Arc<View>), Lost>, Rejection> {
        let (network, records) = (caller.network(), records(&command));
        let taken = self.refusals.left.lock().take(network, records, Instant::now());
        if let Err(used_up) = taken {
            let is_awaited = match self.await_token(caller).await {
                Ok(is_awaited) => is_awaited,
                Err(lost) => return Ok(Err(lost)),
            };
            let is_known = self.knows(caller.ask.credential.as_ref(), caller.ask.address);
            if !is_known && let Some(rejection) = self.foreseen_refusal(caller, &command) {
                if !self.record_interception(caller, &command, &rejection).await {
                    self.count_unrecorded(caller);
                }
                return Err(match rejection {
                    _ if is_awaited => Rejection::NotAuthenticated,
                    rejection if is_no_guess(&command, &rejection) => rejection,
                    _ => throttled(caller, used_up),
                });
            }
        }
        let submitted =
            self.conduit.submit_for_caller(caller.ask.clone(), caller.sending(command), (caller.deadline, caller.patience)).await;
        let is_refused = submitted.as_ref().is_ok_and(|(decided, _)| decided.answer.is_err());
        match taken {
            Ok(()) if !is_refused => self.refusals.left.lock().give_back(network, records, Instant::now()),
            // The failure of a user who exists has counted towards a lock; its answer is that of one who does not.
            Err(used_up) if submitted.as_ref().is_ok_and(|(decided, _)| is_failed_login(&decided.answer)) => {
                return Err(throttled(caller, used_up));
            }
            _ => {}
        }
        Ok(submitted)
    }

    /// Why a request is refused, as far as this node knows. `None` where it succeeds, or is a failure that counts towards the lock of a user.
    fn foreseen_refusal(&self, caller: &Caller, command: &Command) -> Option<Rejection> {
        let rejection = self.foresee(caller, command)?;
        let view = self.view();
        let stamp = self.authn.clock.log_time(&view.state);
        let Command::Login(login) = command else { return Some(rejection) };
        let LoginCommand::Password(login) = &**login else { return Some(rejection) };
        let user = view.state.identity().user(&login.user);
        let counts = user.is_some_and(|user| !user.disabled && !user.failures.is_locked_at(stamp));
        (!counts).then_some(rejection)
    }

    /// Waits for news of the caller's token as `look_closer` does, and says whether it did. Others may have used up the measure since that.
    async fn await_token(&self, caller: &Caller) -> Result<bool, Lost> {
        let Some(credential) = caller.ask.credential.as_ref().filter(|_| !caller.shown.is_awaited) else {
            return Ok(caller.shown.is_awaited);
        };
        let is_awaited = self.refusals.invalid.lock().take(credential, 1.0, Instant::now()).is_ok();
        if is_awaited && !self.can_judge(credential, caller.ask.address).await {
            return Err(Lost::Unavailable("this node cannot verify the token".to_owned()));
        }
        Ok(is_awaited)
    }

    /// Waits for a token that may just have been issued. `false` if it is still unknown, but this node may lack its record: a client that is
    /// told "invalid" gives up a valid token.
    async fn can_judge(&self, credential: &TokenHash, address: Option<IpAddr>) -> bool {
        let arrived = async {
            while !self.knows(Some(credential), address) {
                tokio::time::sleep(NEWS_LOOK).await;
            }
        };
        let ruled_out = async { tokio::join!(tokio::time::sleep(NEWS_WAIT), self.conduit.caught_up()) };
        tokio::select! {
            biased;
            () = arrived => true,
            _ = ruled_out => true,
            () = tokio::time::sleep(LEADER_PATIENCE) => {
                self.refusals.invalid.lock().give_back(credential, 1.0, Instant::now());
                false
            }
        }
    }

    /// Has the leader record the first try to open a wrapping again, and says whether this call is one.
    ///
    /// A task of its own does it: a caller who goes away, or has a short deadline, neither prevents the record nor gets more of them.
    async fn record_interception(&self, caller: &Caller, command: &Command, rejection: &Rejection) -> bool {
        let Some(hash) = opened_before(command, rejection) else { return false };
        let (intercepted, now) = (self.refusals.intercepted.clone(), Instant::now());
        if intercepted.lock().take(&hash, 1.0, now).is_err() {
            return false;
        }
        let (engine, ask, command) = (self.engine.clone(), caller.ask.clone(), command.clone());
        let recording = tokio::spawn(async move {
            let submit = || engine.conduit.submit_for_caller(ask.clone(), command.clone(), (now + PATIENCE, PATIENCE));
            let mut submitted = submit().await;
            // The conduit does not repeat an opening that may have happened. This one is refused in any case.
            while matches!(submitted, Err(Lost::Unknown(_))) && Instant::now() + RETRY < now + PATIENCE {
                tokio::time::sleep(RETRY).await;
                submitted = submit().await;
            }
            if let Err(lost) = submitted {
                tracing::warn!(%lost, "a wrapping token was presented again after it was unwrapped, and this could not be recorded in the journal");
                intercepted.lock().give_back(&hash, 1.0, Instant::now());
            }
        });
        // The caller is refused whether or not the record is there by then.
        let _ = tokio::time::timeout_at(caller.deadline.min(now + LEADER_PATIENCE), recording).await;
        true
    }

    fn count_unrecorded(&self, caller: &Caller) {
        // What a node asks for to know more goes with a call that is counted itself.
        if caller.operation != Operation::CatchUp {
            // Members of earlier releases read the record of it, too.
            let operation = caller.operation.as_known_at(self.view().state.members().level());
            self.refusals.count(caller.network(), operation);
        }
    }
}

/// Returns the hash of the wrapping token if the command is refused as a second opening.
fn opened_before(command: &Command, rejection: &Rejection) -> Option<TokenHash> {
    let (Command::Login(login), Rejection::UnwrappedBefore { .. }) = (command, rejection) else { return None };
    match &**login {
        LoginCommand::Unwrap { hash } | LoginCommand::LookupWrapped { hash } => Some(*hash),
        _ => None,
    }
}

/// Whether the caller has shown a right login or a real wrapping token. He is told the true reason, because to try again soon would not help.
fn is_no_guess(command: &Command, rejection: &Rejection) -> bool {
    let Command::Login(login) = command else { return false };
    match &**login {
        LoginCommand::Unwrap { .. } | LoginCommand::LookupWrapped { .. } | LoginCommand::Invitation { .. } => {
            !matches!(rejection, Rejection::NotLoggedIn(_))
        }
        // The node may not know the newest version of the pipeline yet.
        LoginCommand::Pipeline(asked) => {
            asked.verdict.is_ok() || matches!(rejection, Rejection::Limit(_) | Rejection::Conflict { .. })
        }
        _ => matches!(rejection, Rejection::Limit(_)),
    }
}

fn is_failed_login(answer: &Result<Answer, Rejection>) -> bool {
    matches!(answer, Err(Rejection::NotLoggedIn(_)))
}

fn throttled(caller: &Caller, used_up: UsedUp) -> Rejection {
    let whose = match used_up {
        UsedUp::Own(_) => format!("from {}", name(caller.network())),
        UsedUp::All(_) => "to this node".to_owned(),
    };
    let what = format!("no valid token or login was given, and too many such requests are coming {whose}");
    let retry_ms = u64::try_from(used_up.wait().as_millis()).unwrap_or(u64::MAX).max(1);
    Rejection::Throttled { what, retry_ms }
}

/// Has one record a minute say how many refusals have none of their own.
pub async fn tell(door: Arc<ServiceContext>) {
    loop {
        door.refusals.news.notified().await;
        tokio::time::sleep(TOLD_FIRST).await;
        let unrecorded = std::mem::take(&mut *door.refusals.unrecorded.lock());
        if let Some(command) = unrecorded.command()
            && let Err(lost) = door.submit_own("refusals", command, PATIENCE).await
        {
            tracing::warn!(%lost, calls = unrecorded.calls, "the number of refused unauthenticated requests could not be recorded in the journal");
        }
        tokio::time::sleep(TOLD_EVERY - TOLD_FIRST).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_says_how_many_there_were_and_from_where() {
        let refusals = Refusals::default();
        assert!(refusals.unrecorded.lock().command().is_none());
        for last in [1, 2, 1, 3, 1, 2, 4] {
            refusals.count(Some(std::net::IpAddr::from([192, 0, 2, last])), Operation::SecretRead);
        }
        let Some(Command::Login(login)) = refusals.unrecorded.lock().command() else { panic!("there is something to tell") };
        let LoginCommand::Flawed { subject, rejection, .. } = *login else { panic!("it is no login") };
        let text = "7 calls without a valid token were refused and have no records of their own: 3 from 192.0.2.1, 2 from 192.0.2.2, 1 from 192.0.2.3";
        assert_eq!((subject.as_str(), rejection.to_string().as_str()), ("192.0.2.1", text));
    }
}
