//! The first root token: it may everything and never ends, so it should not outlive the first days of a cluster.

use super::Indicator;
use super::indicators::{pass, warn};
use node_domain::State;
use node_domain::ids::Stamp;
use node_domain::quantity;
use node_domain::token::{Login, Token};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How long a cluster without users may work with it.
const WITHOUT_USERS_MS: u64 = 7 * 24 * 3600 * 1000;
/// How often the tokens are looked through: there may be 100,000.
const LOOK: Duration = Duration::from_secs(5);

/// Root tokens without an end that should have been revoked by now.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct RootTokens {
    count: usize,
    /// Tokens that they made, which end with them.
    made: usize,
}

/// What was found last, and when.
#[derive(Default)]
pub(super) struct RootTokenWatch(Mutex<Option<(Instant, RootTokens)>>);

impl RootTokenWatch {
    pub(super) fn newest(&self, state: &State, now: Stamp) -> RootTokens {
        let mut known = self.0.lock();
        match *known {
            Some((looked, found)) if looked.elapsed() < LOOK => found,
            _ => known.insert((Instant::now(), RootTokens::of(state, now))).1,
        }
    }
}

impl RootTokens {
    fn of(state: &State, now: Stamp) -> RootTokens {
        let has_users = state.identity().users().next().is_some();
        let is_overdue = |token: &&Token| {
            let is_endless_root = token.login == Login::Founding && token.expires.is_none();
            is_endless_root && (has_users || token.created.plus_ms(WITHOUT_USERS_MS) < now)
        };
        state.tokens().filter(is_overdue).fold(RootTokens::default(), |found, token| RootTokens {
            count: found.count + 1,
            made: found.made + state.children_count(&token.accessor),
        })
    }

    pub(super) fn indicator(self) -> Indicator {
        let RootTokens { count, made } = self;
        if count == 0 {
            return pass("root-token", "no root token is overdue to be revoked".to_owned());
        }
        let ends = if made == 0 {
            String::new()
        } else {
            format!("; {} will be revoked with it", quantity::count(made, "child token", "child tokens"))
        };
        let why = format!(
            "a root token that never expires is still active; revoke it once users are set up (holdfast token revoke \
             --self){ends}; holdfast operator root generates a new one when needed"
        );
        warn("root-token", "a credential from the initial setup should be revoked".to_owned())
            .because(why)
            .with(count as f64, "tokens")
    }
}

#[cfg(test)]
mod tests {
    use super::super::Grade;
    use super::*;

    #[test]
    fn a_root_token_that_is_left_over_is_a_warning_which_names_the_way_back_in() {
        assert_eq!(RootTokens::default().indicator().status, Grade::Pass);
        let left = RootTokens { count: 1, made: 2 }.indicator();
        assert_eq!(left.status, Grade::Warn);
        let whole = left.in_full();
        assert!(whole.contains("2 child tokens will be revoked with it") && whole.contains("holdfast operator root"), "{whole}");
        assert!(!left.says.contains("root"), "strangers are not told that it is there to be stolen: {}", left.says);
    }
}
