//! Password hashing and verification. Both are expensive, so they are bounded and run at low priority. Otherwise a flood of
//! logins would exhaust the node's memory and CPU.

use super::queue::{Busy, LoginQueues, Waiter};
use node_core::config::LoginConfig;
use node_core::unauthenticated::threads;
use node_domain::identity::{INVITATION_SALT, PasswordHash};
use node_domain::ids::TokenHash;
use node_domain::{Reason, Rejection};
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::password::{self, PasswordCosts};
use zeroize::Zeroizing;

/// Maximum checks per network that are running or in the shared queue. Further ones wait outside it, so they delay no other
/// network.
const PER_NETWORK_MAX: usize = 8;
/// Retry delay suggested to a throttled client.
const RETRY_MS: u64 = 1000;
/// Minimum length of a password.
const CHARACTERS_MIN: usize = 12;
/// Maximum size of a password.
const BYTES_MAX: usize = 1024;
/// Minimum number of distinct characters.
const DISTINCT_MIN: usize = 5;

/// Hashes and verifies passwords with limited concurrency.
pub struct Passwords {
    costs: PasswordCosts,
    queue: LoginQueues,
    by_network: LoginQueues,
    /// Whether passwords, secret ids and tokens that people choose may be short or easy to guess.
    allows_weak: bool,
}

impl Passwords {
    pub fn new(config: &LoginConfig) -> Passwords {
        let queue = LoginQueues::new(config.passwords_at_once);
        let by_network = LoginQueues::new(PER_NETWORK_MAX);
        Passwords { costs: config.costs(), queue, by_network, allows_weak: config.weak_passwords }
    }

    /// Minimum length of a user-chosen secret id or token, in characters.
    pub fn characters_min(&self) -> usize {
        if self.allows_weak { 1 } else { CHARACTERS_MIN }
    }

    /// Validates a new password and hashes it.
    pub async fn hash(&self, name: &str, text: &str, entropy: &dyn Entropy, waiter: Waiter) -> Result<PasswordHash, Rejection> {
        if !self.allows_weak {
            check_strength(name, text)?;
        } else if text.is_empty() || text.len() > BYTES_MAX {
            return Err(Rejection::invalid(format!("a password must have 1 to {BYTES_MAX} bytes")));
        }
        let salt = random(entropy);
        let PasswordCosts { memory_kib, passes, lanes } = self.costs;
        let hash = self.stretch(text, salt, self.costs, waiter).await?;
        Ok(PasswordHash { salt, hash, memory_kib, passes, lanes })
    }

    /// The password of an invited user. No text matches it.
    pub(crate) fn placeholder(&self, invitation: TokenHash) -> PasswordHash {
        let PasswordCosts { memory_kib, passes, lanes } = self.costs;
        PasswordHash { salt: INVITATION_SALT, hash: invitation, memory_kib, passes, lanes }
    }

    /// Verifies a password. Without a stored hash it fails, but takes as long, so that timing does not reveal which users exist.
    pub async fn verify(&self, text: &str, stored: Option<&PasswordHash>, waiter: Waiter) -> Result<bool, Rejection> {
        // Longer input cannot be a valid password, so it is truncated to bound the work.
        let text = &text[..text.floor_char_boundary(BYTES_MAX + 1)];
        let Some(stored) = stored else {
            self.stretch(text, [0; 16], self.costs, waiter).await?;
            return Ok(false);
        };
        let costs = PasswordCosts { memory_kib: stored.memory_kib, passes: stored.passes, lanes: stored.lanes };
        let hash = self.stretch(text, stored.salt, costs, waiter).await?;
        Ok(password::hashes_equal(&hash, &stored.hash))
    }

    async fn stretch(&self, text: &str, salt: [u8; 16], costs: PasswordCosts, waiter: Waiter) -> Result<[u8; 32], Rejection> {
        let queue_name = format!("passwords from {}", waiter.network.map(|network| network.to_string()).unwrap_or_default());
        let _network_slot = self.by_network.wait(&queue_name, waiter).await.map_err(busy)?;
        let slot = self.queue.wait("passwords", waiter).await.map_err(busy)?;
        let text = Zeroizing::new(text.as_bytes().to_vec());
        let stretched = threads::spawn_blocking(move || {
            // The caller may disconnect, but the slot must be held for as long as the memory is in use.
            let _slot = slot;
            password::hash(&text, &salt, costs)
        });
        let stretched = stretched.await;
        let fault = |error: &dyn std::fmt::Display| {
            tracing::error!(%error, "check a password");
            Rejection::NodeFault("a password could not be checked".into())
        };
        stretched.map_err(|error| fault(&error))?.map_err(|error| fault(&error))
    }
}

fn busy(Busy: Busy) -> Rejection {
    Reason::PasswordOverload { retry_ms: RETRY_MS }.into()
}

/// Checks the strength of a new password. The error never quotes it.
fn check_strength(name: &str, text: &str) -> Result<(), Rejection> {
    let lower = text.to_lowercase();
    let mut distinct: Vec<char> = lower.chars().collect();
    distinct.sort_unstable();
    distinct.dedup();
    let why = if text.chars().count() < CHARACTERS_MIN || text.len() > BYTES_MAX {
        format!("a password must have at least {CHARACTERS_MIN} characters and at most {BYTES_MAX} bytes")
    } else if distinct.len() < DISTINCT_MIN {
        format!("a password must have at least {DISTINCT_MIN} different characters")
    } else if lower.contains(&name.to_lowercase()) {
        "a password must not contain the user's name".to_owned()
    } else {
        return Ok(());
    };
    Err(Rejection::invalid(why))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authn::queue::waiter_at;
    use futures::future::join_all;
    use std::time::Duration;
    use storage_crypto::SeededEntropy;

    fn passwords(at_once: usize) -> Passwords {
        let config = LoginConfig {
            password_memory_kib: 64,
            password_passes: 1,
            password_lanes: 1,
            passwords_at_once: at_once,
            ..LoginConfig::default()
        };
        Passwords::new(&config)
    }

    #[tokio::test]
    async fn a_password_fits_its_own_hash_alone() {
        let passwords = passwords(2);
        let known = passwords.hash("ana", "correct horse battery", &SeededEntropy::new(1), waiter_at(None)).await.unwrap();
        assert!(passwords.verify("correct horse battery", Some(&known), waiter_at(None)).await.unwrap());
        for other in ["correct horse batterz", "", "correct horse battery "] {
            assert!(!passwords.verify(other, Some(&known), waiter_at(None)).await.unwrap());
        }
        assert!(!passwords.verify("correct horse battery", None, waiter_at(None)).await.unwrap());
    }

    #[test]
    fn the_rules_are_named_and_the_password_is_not() {
        for bad in ["hunter2", "aaaaaaaaaaaaaaaa", "xxANAxxbcdefgh", &"long".repeat(300)] {
            let error = check_strength("ana", bad).unwrap_err().to_string();
            assert!(!error.contains(bad), "{error}");
        }
        assert!(check_strength("ana", "zwölf Zeichen").is_ok());
    }

    #[tokio::test]
    async fn checks_from_one_address_wait_their_turn() {
        let passwords = passwords(1);
        let checked = join_all((0..PER_NETWORK_MAX + 2).map(|_| passwords.verify("whatever it is", None, waiter_at(None)))).await;
        assert!(checked.iter().all(Result::is_ok));
    }

    #[tokio::test]
    async fn one_address_cannot_fill_the_password_queue() {
        let passwords = passwords(1);
        let at = |address: &str| Waiter::new(address.parse().ok(), Duration::ZERO);
        let _own =
            join_all((0..PER_NETWORK_MAX).map(|_| passwords.by_network.wait("passwords from 2001:db8::", waiter_at(None)))).await;
        assert_eq!(passwords.verify("whatever it is", None, at("2001:db8::2")).await.unwrap_err().code(), "password-overload");
        assert!(passwords.verify("whatever it is", None, at("2001:db8:0:1::1")).await.is_ok());
    }
}
