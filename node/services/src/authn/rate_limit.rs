//! Rate limits for login attempts that an external server verifies (LDAP passwords, OIDC codes). Each attempt costs that server
//! work and gives an attacker a guess.

use super::queue::{AttemptError, LoginQueues, QueuePermit, Waiter};
use node_core::network::{Network, network};
use node_core::unauthenticated::rate_limit::{Buckets, Exhausted, NetworkLimiter, NetworkLimits, Rate};
use node_domain::Rejection;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// Limits on failed attempts. A successful attempt is refunded.
const FAILURE_LIMITS: NetworkLimits = NetworkLimits {
    global: Rate { burst: 200.0, per_second: 5.0 },
    per_network: Rate { burst: 50.0, per_second: 0.2 },
    reserve: Rate { burst: 50.0, per_second: 1.0 },
    reserve_per_network: Rate { burst: 5.0, per_second: 0.05 },
};
/// The limit per user name and network. It is half of the network's, so a client with an outdated password does not block the
/// others there.
const PER_NAME: Rate = Rate { burst: 25.0, per_second: 0.1 };
/// Maximum number of remembered networks with a successful login.
const NETWORKS_MAX: usize = 4096;
/// Maximum number of remembered users, and of per-name buckets.
const USERS_MAX: usize = 16_384;
/// Wrong passwords rejected locally before a remembered user is forgotten. It is below the usual lockout thresholds of servers.
const LOCAL_FAILURES_MAX: u8 = 3;
/// Maximum number of concurrent requests to one server.
const CONCURRENCY_MAX: usize = 16;

// Each login in progress holds a token of the bucket, and together they must not exhaust it.
const _: () = assert!(CONCURRENCY_MAX < PER_NAME.burst as usize);

/// Limits the login attempts that are sent to external servers.
pub(super) struct LoginLimiter {
    /// The message for a throttled client.
    refusal: &'static str,
    state: Mutex<LimiterState>,
    queues: LoginQueues,
}

/// A client's network, and a hash of the server and user name.
type UserKey = (Network, blake3::Hash);

/// A user and 16 bits of their password's hash, which are too few to recover the password.
#[derive(Clone, Copy)]
struct CredentialTag {
    user: UserKey,
    password: u16,
}

/// A user who has logged in successfully.
struct KnownUser {
    /// The truncated password hash.
    password: u16,
    /// Wrong passwords since that login that were not sent to the server.
    local_failures: u8,
}

/// The token buckets. Networks with a successful login have their own budget, which no number of unknown networks can exhaust.
///
/// Users and attackers may share an address, behind a load balancer or in an office. So a known user who presents the same
/// password again is admitted even if the network's budget is exhausted. This does not reveal who has logged in.
///
/// Attempts rejected here do not count towards the server's account lockout. So after a few of them the user loses that
/// exemption, and further guesses have to go to the server.
struct LimiterState {
    unknown: NetworkLimiter,
    known: NetworkLimiter,
    networks: HashSet<Network>,
    names: Buckets<UserKey>,
    users: HashMap<UserKey, KnownUser>,
}

impl LimiterState {
    fn limiter_for(&mut self, network: Network) -> &mut NetworkLimiter {
        if self.networks.contains(&network) { &mut self.known } else { &mut self.unknown }
    }

    /// Charges one attempt. Returns whether the network's budget was charged.
    fn take(&mut self, from: Network, credential: Option<&CredentialTag>, now: Instant) -> Result<bool, Exhausted> {
        if let Some(CredentialTag { user, .. }) = credential {
            // Charged even if the network's budget is exhausted. Otherwise the exemption below would allow unlimited password
            // guessing.
            self.names.take(user, 1.0, now).map_err(Exhausted::Network)?;
        }
        let taken = self.limiter_for(from).take(from, 1.0, now);
        if taken.is_err() && credential.is_some_and(|credential| self.matches_last_login(credential)) {
            return Ok(false);
        }
        taken.map(|()| true)
    }

    /// Whether the password matches that of the user's last successful login. Counts a mismatch.
    fn matches_last_login(&mut self, credential: &CredentialTag) -> bool {
        let CredentialTag { user, password } = credential;
        let Some(known) = self.users.get_mut(user) else { return false };
        if known.password == *password {
            return true;
        }
        known.local_failures += 1;
        if known.local_failures >= LOCAL_FAILURES_MAX {
            self.users.remove(user);
        }
        false
    }

    /// Refunds a network's attempt, and marks the network as known.
    fn remember_network(&mut self, from: Network, now: Instant) {
        self.limiter_for(from).refund(from, 1.0, now);
        // After the set is cleared, each network is added again on its next successful login.
        if self.networks.len() >= NETWORKS_MAX && !self.networks.contains(&from) {
            self.networks.clear();
        }
        self.networks.insert(from);
    }

    /// Refunds a name's attempt, and stores the truncated hash of the accepted password.
    fn remember_user(&mut self, credential: CredentialTag, now: Instant) {
        let CredentialTag { user, password } = credential;
        self.names.refund(&user, 1.0, now);
        if self.users.len() >= USERS_MAX && !self.users.contains_key(&user) {
            self.users.clear();
        }
        self.users.insert(user, KnownUser { password, local_failures: 0 });
    }
}

/// An admitted login attempt. It holds a slot in the server's queue until it is dropped.
pub(super) struct AttemptPermit {
    from: Network,
    credential: Option<CredentialTag>,
    charged_network: bool,
    _slot: QueuePermit,
}

impl LoginLimiter {
    pub(super) fn new(refusal: &'static str) -> LoginLimiter {
        let [unknown, known] = [(); 2].map(|()| NetworkLimiter::new(FAILURE_LIMITS, Instant::now()));
        let names = Buckets::new(PER_NAME, USERS_MAX);
        let state = LimiterState { unknown, known, networks: HashSet::new(), names, users: HashMap::new() };
        LoginLimiter { refusal, state: Mutex::new(state), queues: LoginQueues::new(CONCURRENCY_MAX) }
    }

    /// Waits for a slot for this server, and only then charges an attempt. `credential` is the name and password, if any.
    ///
    /// # Errors
    /// If the rate limit is reached, or the queue is overloaded.
    pub(super) async fn acquire(
        &self,
        server: &str,
        waiter: Waiter,
        credential: Option<(&str, &str)>,
    ) -> Result<AttemptPermit, AttemptError> {
        let from = waiter.network;
        let slot = self.queues.wait(server, waiter).await?;
        let credential = credential.map(|(name, password)| credential_tag(server, from, name, password));
        let taken = self.state.lock().take(from, credential.as_ref(), Instant::now());
        let charged_network = taken.map_err(|exhausted| self.throttled_error(exhausted.wait()))?;
        Ok(AttemptPermit { from, credential, charged_network, _slot: slot })
    }

    /// Refunds an attempt that the server was too busy to check.
    pub(super) fn refund(&self, attempt: &AttemptPermit) {
        let now = Instant::now();
        let mut state = self.state.lock();
        if let Some(CredentialTag { user, .. }) = &attempt.credential {
            state.names.refund(user, 1.0, now);
        }
        if attempt.charged_network {
            state.limiter_for(attempt.from).refund(attempt.from, 1.0, now);
        }
    }

    /// Refunds a successful attempt, and remembers the user.
    pub(super) fn record_success(&self, attempt: &AttemptPermit) {
        let now = Instant::now();
        let mut state = self.state.lock();
        if let Some(credential) = attempt.credential {
            state.remember_user(credential, now);
        }
        if attempt.charged_network {
            state.remember_network(attempt.from, now);
        }
    }

    /// Like `record_success`, for a login without a password.
    pub(super) fn record_success_from(&self, from: Option<IpAddr>) {
        self.state.lock().remember_network(from.map(network), Instant::now());
    }

    fn throttled_error(&self, wait: Duration) -> Rejection {
        let retry_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX).max(1);
        Rejection::Throttled { what: self.refusal.into(), retry_ms }
    }
}

fn credential_tag(server: &str, from: Network, name: &str, password: &str) -> CredentialTag {
    let mut hasher = Zeroizing::new(blake3::Hasher::new());
    let name = hasher.update(server.as_bytes()).update(&[0]).update(name.as_bytes()).finalize();
    let digest = hasher.update(&[0]).update(password.as_bytes()).finalize();
    CredentialTag { user: (from, name), password: u16::from_be_bytes([digest.as_bytes()[0], digest.as_bytes()[1]]) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authn::queue::waiter_at;
    use std::net::Ipv4Addr;

    #[tokio::test(start_paused = true)]
    async fn neither_waiting_nor_a_busy_server_uses_up_tries() {
        let tries = LoginLimiter::new("too many");
        let log_in = async |is_busy: bool| {
            let turn = tries.acquire("ldap.", waiter_at(None), Some(("web", "right"))).await.unwrap();
            tokio::time::sleep(Duration::from_millis(300)).await;
            if is_busy { tries.refund(&turn) } else { tries.record_success(&turn) }
        };
        futures::future::join_all((0..500).map(|number| log_in(number < 250))).await;
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_from_many_networks_do_not_block_an_address_with_a_successful_login() {
        let tries = LoginLimiter::new("too many");
        let [office, unknown] = [1, 2].map(|last| Some(IpAddr::from([192, 0, 2, last])));
        assert!(tries.acquire("ldap.", waiter_at(office), None).await.is_ok());
        tries.record_success_from(office);
        for number in 0..1000 {
            drop(tries.acquire("ldap.", waiter_at(Some(Ipv4Addr::from_bits(number).into())), None).await);
        }
        assert!(tries.acquire("ldap.", waiter_at(unknown), None).await.is_err());
        assert!(tries.acquire("ldap.", waiter_at(office), None).await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_known_ldap_user_can_log_in_again_while_others_at_the_same_address_guess_passwords() {
        let tries = LoginLimiter::new("too many");
        let balancer = Some(IpAddr::from([192, 0, 2, 1]));
        let take = async |name: &str, password: &str| tries.acquire("ldap.", waiter_at(balancer), Some((name, password))).await;
        tries.record_success(&take("ana", "right").await.unwrap());
        for number in 0..100 {
            drop(take(&format!("made up {number}"), "wrong").await);
        }
        for _ in 0..100 {
            tries.record_success(&take("ana", "right").await.unwrap());
        }
        for (name, password) in [("ana", "wrong"), ("bo", "right"), ("bo", "wrong")] {
            assert!(take(name, password).await.is_err(), "nobody learns who was let in");
        }
        while take("ana", "right").await.is_ok() {}
        tokio::time::advance(Duration::from_secs(9)).await;
        assert!(take("ana", "right").await.is_err(), "nor is a password found by trying many");
    }

    #[tokio::test(start_paused = true)]
    async fn the_login_cache_cannot_be_used_to_guess_passwords_without_the_directory() {
        let tries = LoginLimiter::new("too many");
        let balancer = Some(IpAddr::from([192, 0, 2, 1]));
        let take = async |name: &str, password: &str| tries.acquire("ldap.", waiter_at(balancer), Some((name, password))).await;
        tries.record_success(&take("ana", "right").await.unwrap());
        for number in 0..100 {
            drop(take(&format!("made up {number}"), "wrong").await);
        }
        for guess in ["spring", "summer"] {
            assert!(take("ana", guess).await.is_err());
        }
        assert!(take("ana", "right").await.is_ok(), "people mistype their passwords");
        assert!(take("ana", "autumn").await.is_err());
        assert!(take("ana", "right").await.is_err(), "no directory has counted these guesses, so none is told to be right");
    }

    #[tokio::test(start_paused = true)]
    async fn a_program_with_an_old_password_leaves_tries_for_others_at_its_address() {
        let tries = LoginLimiter::new("too many");
        let office = Some(IpAddr::from([192, 0, 2, 1]));
        for _ in 0..1000 {
            drop(tries.acquire("ldap.", waiter_at(office), Some(("ci", "old"))).await);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        for name in ["ana", "bo", "eve"] {
            assert!(tries.acquire("ldap.", waiter_at(office), Some((name, "right"))).await.is_ok(), "{name}");
        }
    }
}
