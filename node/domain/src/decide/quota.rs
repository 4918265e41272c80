//! Limits that several people or teams share. Each holder gets a share, so that none can exhaust the whole limit.

use crate::areas::protection::{CANARIES_MAX, SILENCES_MAX};
use crate::areas::scan::CONSENTS_MAX;
use crate::limits;
use crate::rejection::Rejection;
use std::fmt::Display;

pub(super) const PROMOTIONS: Quota =
    Quota::capped("open promotions", limits::PROMOTIONS_MAX, limits::OWN_PROMOTIONS_MAX, "apply, reject or cancel some");
pub(super) const CHANGE_REQUESTS: Quota = Quota::capped(
    "open change requests",
    limits::CHANGE_REQUESTS_MAX,
    limits::OWN_CHANGE_REQUESTS_MAX,
    "apply, reject or cancel some",
);
pub(super) const PENDING_BYTES: Quota = Quota::capped(
    "bytes of pending values",
    limits::PENDING_VALUES_BYTES_MAX,
    limits::OWN_PENDING_VALUES_BYTES_MAX,
    "apply, reject or cancel some change requests",
);
pub(super) const CHANGE_RULES: Quota =
    Quota::with_reserve("approval rules", limits::CHANGE_RULES_MAX, "protect their parent folder instead");
pub(super) const EMERGENCIES: Quota = Quota::capped(
    "emergency rotations waiting for approval",
    limits::EMERGENCIES_MAX,
    limits::OWN_EMERGENCIES_MAX,
    "cancel some",
);
pub(super) const LEASES: Quota =
    Quota::capped("leases", limits::LEASES_MAX, limits::OWN_LEASES_MAX, "revoke some, or request shorter ones");
pub(super) const SSH_PASSWORDS: Quota =
    Quota::capped("unused one-time passwords", limits::SSH_PASSWORDS_MAX, limits::OWN_SSH_PASSWORDS_MAX, "revoke some");
pub(super) const BREAK_GLASS_REQUESTS: Quota = Quota::with_reserve(
    "unfinished break-glass requests",
    limits::BREAK_GLASS_INCIDENTS_MAX,
    "review them, replace exposed values, and wait for each grant's planned end",
);
pub(super) const BREAK_GLASS_PROFILES: Quota =
    Quota::with_reserve("break-glass profiles", limits::BREAK_GLASS_PROFILES_MAX, "delete one");
pub(super) const CANARIES: Quota = Quota::with_reserve("canaries", CANARIES_MAX, "remove one");
pub(super) const SILENCES: Quota = Quota::with_reserve("silences", SILENCES_MAX, "end one, or use patterns");
pub(super) const SCAN_CONSENTS: Quota = Quota::with_reserve("scan consents", CONSENTS_MAX, "give consent for folders instead");
pub(super) const CREDENTIALS_ROLES: Quota =
    Quota::with_reserve("dynamic credentials roles", limits::CREDS_ROLES_MAX, "delete one");
pub(super) const PIPELINES: Quota = Quota::with_reserve("pipelines", limits::PIPELINES_MAX, "delete one");
pub(super) const PROXIES: Quota = Quota::with_reserve("proxies", limits::PROXIES_MAX, "delete one");
pub(super) const ROUTES: Quota = Quota::with_reserve("routes", limits::ROUTES_MAX, "delete one");
pub(super) const SCHEDULES: Quota = Quota::with_reserve("rotation schedules", limits::SCHEDULES_MAX, "schedule folders instead");

/// A limit, and how much of it one holder may have. A holder is a person or a scope, such as a folder.
pub(super) struct Quota {
    /// What is counted, in the plural.
    what: &'static str,
    total: usize,
    share: usize,
    /// While fewer than this are in use, a holder may exceed its share.
    unreserved: usize,
    advice: &'static str,
}

impl Quota {
    /// No holder has more than `share`.
    const fn capped(what: &'static str, total: usize, share: usize, advice: &'static str) -> Quota {
        Quota { what, total, share, unreserved: 0, advice }
    }

    /// A quota of which one holder may legitimately use most. The last fifth is reserved for holders with less than 2 % of the
    /// total.
    const fn with_reserve(what: &'static str, total: usize, advice: &'static str) -> Quota {
        Quota { what, total, share: total / 50, unreserved: limits::unreserved(total), advice }
    }

    /// Refuses one more for `holder`, who has `held` of the `used` ones.
    pub(super) fn check(&self, used: usize, holder: impl Display, held: impl FnOnce() -> usize) -> Result<(), Rejection> {
        let Quota { what, total, share, unreserved, advice } = *self;
        if let Some(held) = (used >= unreserved).then(held).filter(|held| *held >= share) {
            return Err(Rejection::Limit(format!(
                "{holder} has {held} {what} already, and the rest of the limit of {total} is reserved for others: {advice}"
            )));
        }
        if used >= total {
            return Err(Rejection::Limit(format!("the limit of {total} {what} is reached: {advice}")));
        }
        Ok(())
    }

    /// As `check`, where the holder is the top-level folder of `path`. `existing` are the paths and prefixes in the same environment.
    pub(super) fn check_folder<'a>(
        &self,
        used: usize,
        path: &str,
        existing: impl Iterator<Item = &'a str>,
    ) -> Result<(), Rejection> {
        let folder = top_folder(path);
        self.check(used, format_args!("the folder {folder}/"), || existing.filter(|other| top_folder(other) == folder).count())
    }
}

fn top_folder(path: &str) -> &str {
    path.split_once('/').map_or("", |(folder, _)| folder)
}
