//! The `token_ttl` and `token_max_ttl` of a user or AppRole, as the client wrote them.
//!
//! The grants of the user or role hold the effective values, which may differ because of a token period, the maximum TTL or the
//! 32-day limit. Reads return the written values, and updates start from them.

use crate::vault::call::Call;
use crate::vault::mounts::LEASE_SECONDS;
use crate::vault::reply::Refusal;
use crate::vault::settings_store::{Entry, set_field};
use crate::vault::stored;
use node_domain::state::AuthMount;
use proto::v1;
use serde_json::Value;

/// Key in the settings of a user or role. Its value is four numbers in milliseconds: the effective TTL and maximum TTL, then the
/// written ones. It is ignored if the effective values no longer match the grants, because another API has changed them.
pub(super) const WRITTEN_LIFETIMES: &str = "written_lifetimes";

/// Setting of a user: the period in seconds.
pub(super) const USER_PERIOD: &str = "token_period";

const TTL_MS_MAX: u64 = LEASE_SECONDS * 1000;

/// 0 means that a value is not set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Lifetimes {
    pub(super) ttl_ms: u64,
    max_ms: u64,
}

impl Lifetimes {
    pub(super) fn load(grants: &v1::Grants, settings: &Entry) -> Lifetimes {
        let stored =
            settings.get(WRITTEN_LIFETIMES).and_then(|text| text.strip_prefix(&effective_prefix(grants))?.split_once(' '));
        if let Some((Ok(ttl_ms), Ok(max_ms))) = stored.map(|(ttl, max)| (ttl.parse(), max.parse())) {
            return Lifetimes { ttl_ms, max_ms };
        }
        if settings.contains_key(USER_PERIOD) {
            let [ttl_ms, max_ms] = stored::lifetimes::read(settings);
            return Lifetimes { ttl_ms, max_ms };
        }
        let if_set = |ms: u64| if ms == TTL_MS_MAX { 0 } else { ms };
        let has_ttl = ![AuthMount::NO_TTL, AuthMount::PERIOD_MS].iter().any(|name| settings.contains_key(*name));
        Lifetimes { ttl_ms: if has_ttl { if_set(grants.ttl_ms) } else { 0 }, max_ms: if_set(grants.ttl_ms_max) }
    }

    /// Applies the changes in a request.
    pub(super) fn merge(self, call: &Call) -> Result<Lifetimes, Refusal> {
        let parameter = |name: &str, older: &str| Ok::<_, Refusal>(call.duration_ms(name)?.or(call.duration_ms(older)?));
        Ok(Lifetimes {
            ttl_ms: parameter("token_ttl", "ttl")?.unwrap_or(self.ttl_ms),
            max_ms: parameter("token_max_ttl", "max_ttl")?.unwrap_or(self.max_ms),
        })
    }

    /// Sets the effective values. A periodic token can live for the system maximum, if it is renewed in each period.
    pub(super) fn apply(self, grants: &mut v1::Grants, period_ms: u64) {
        let capped = |ms: u64| if ms == 0 { TTL_MS_MAX } else { ms.min(TTL_MS_MAX) };
        (grants.ttl_ms, grants.ttl_ms_max) = match period_ms {
            0 => (capped(self.ttl_ms).min(capped(self.max_ms)), capped(self.max_ms)),
            period_ms => (capped(period_ms), TTL_MS_MAX),
        };
    }

    /// Stores the written values, unless they follow from `grants` and the other settings.
    pub(super) fn store(self, grants: &v1::Grants, settings: &mut Entry) {
        settings.remove(WRITTEN_LIFETIMES);
        stored::lifetimes::remove(settings);
        let differs = Lifetimes::load(grants, settings) != self;
        set_field(
            settings,
            WRITTEN_LIFETIMES,
            differs.then(|| format!("{}{} {}", effective_prefix(grants), self.ttl_ms, self.max_ms)),
        );
    }

    pub(super) fn add_to(self, data: &mut Value) {
        data["token_ttl"] = (self.ttl_ms / 1000).into();
        data["token_max_ttl"] = (self.max_ms / 1000).into();
    }
}

fn effective_prefix(grants: &v1::Grants) -> String {
    format!("{} {} ", grants.ttl_ms, grants.ttl_ms_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_lifetimes_are_read_back_until_another_api_changes_them() {
        let values = [0, 60_000, 3_600_000, TTL_MS_MAX, 2 * TTL_MS_MAX];
        for written in values.into_iter().flat_map(|ttl_ms| values.map(|max_ms| Lifetimes { ttl_ms, max_ms })) {
            for period_ms in [0, 120_000] {
                let mut grants = v1::Grants::default();
                let mut settings = Entry::new();
                written.apply(&mut grants, period_ms);
                assert!(0 < grants.ttl_ms && grants.ttl_ms <= grants.ttl_ms_max && grants.ttl_ms_max <= TTL_MS_MAX);
                written.store(&grants, &mut settings);
                assert_eq!(Lifetimes::load(&grants, &settings), written, "period {period_ms}");
                grants.ttl_ms = 1000;
                grants.ttl_ms_max = 2000;
                assert_eq!(Lifetimes::load(&grants, &settings), Lifetimes { ttl_ms: 1000, max_ms: 2000 });
            }
        }
    }
}
