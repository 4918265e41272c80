//! What a record means at its feature level.
//!
//! A start, a restore and `audit access --at` apply old records again, and must reach the state and the digest that their cluster
//! had. So every change of a record's effect stays here as a predicate. Its argument is the level at that record:
//! [`RecordContext::level`](crate::record::RecordContext::level), or the level of the state to which it is applied.
//!
//! No command is decided at these levels, so `decide` never needs them. A number here never changes.

/// A rotation that is requested during an abort is queued. In older records it joins the aborted one, and is dropped with it.
pub(crate) fn queues_request_during_abort(level: u32) -> bool {
    level >= 6
}

/// The id of a read node that leaves is forgotten. Older records keep it among the removed nodes.
pub(crate) fn forgets_read_nodes(level: u32) -> bool {
    level >= 8
}

/// The settings of built-in mounts apply. In older states, a secret at their path means nothing.
pub(crate) fn reads_built_in_mounts(level: u32) -> bool {
    level >= 8
}

/// Records set owners, and revoke the credentials of a disabled or deleted user. Older ones do neither.
pub(crate) fn tracks_owners(level: u32) -> bool {
    level >= 9
}

/// The end of a rotation confirms the value in its target. Older records leave it unconfirmed.
pub(crate) fn confirms_value_in_target(level: u32) -> bool {
    level >= 9
}

/// A flood of alerts is evicted before other warnings. Older records evict without regard to series.
pub(crate) fn evicts_floods_first(level: u32) -> bool {
    level >= 9
}

/// A new TTL leaves the due dates of existing versions as they are. In older records it can turn them into expiry dates.
pub(crate) fn keeps_due_dates(level: u32) -> bool {
    level >= 13
}

/// Records open exposures. The record that reaches this level adopts the grants and leavers before it.
pub(crate) fn tracks_exposures(level: u32) -> bool {
    level >= 14
}

/// A recovery or promotion lets the lost members rejoin. Older records do not list them.
pub(crate) fn lets_lost_members_rejoin(level: u32) -> bool {
    level >= 14
}

/// A higher severity is a new alert, and a warning ends a sink's back-off. Older records merge it, and leave the back-off.
pub(crate) fn escalates_alerts(level: u32) -> bool {
    level >= 14
}

/// A decision without a receipt is remembered for retries. In older ones, the fingerprint is not an outcome's key.
pub(crate) fn remembers_final_answers(level: u32) -> bool {
    level >= 15
}

/// An eviction records until when alerts are missing. Older records only count them.
pub(crate) fn dates_evicted_alerts(level: u32) -> bool {
    level >= 15
}

/// The credentials of connections and providers can be exposed. Older records skip them, like all Vault settings.
pub(crate) fn exposes_stored_credentials(level: u32) -> bool {
    level >= 15
}

/// Exposures follow the fingerprints of credentials, and revocations are recorded. Older records link copies of whole values.
pub(crate) fn compares_credentials(level: u32) -> bool {
    level >= 16
}

/// A sink whose route lists violations gets them at any severity. Older records route them by severity alone.
pub(crate) fn routes_all_violations(level: u32) -> bool {
    level >= 17
}

/// A departure cancels the leaver's promotions. Older records cancel only their change requests.
pub(crate) fn cancels_promotions_of_leavers(level: u32) -> bool {
    level >= 17
}

/// A leaver whose disabled entity is removed remains a leaver. Older records forget them.
pub(crate) fn tracks_readmissions(level: u32) -> bool {
    level >= 17
}

/// A change of a secret voids the approvals of its pending emergency rotation. Older records keep them.
pub(crate) fn voids_emergency_approvals(level: u32) -> bool {
    level >= 19
}

/// Records track activity, holdings, end dates and who set up what. The record that reaches this level adopts the holdings.
pub(crate) fn tracks_departures(level: u32) -> bool {
    level >= 19
}
