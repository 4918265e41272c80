//! The domain's limits, with compile-time checks of the relations among them.
//!
//! A new area defines its limits in its own file below `areas`. Those of earlier areas are in submodules of this one.

mod acl;
mod audit_streams;
mod break_glass;
mod changes;
mod entities;
mod leases;
mod people;
mod pipelines;
mod pki;
mod proxies;
mod scim;
mod ssh;
mod stores;
mod transit;

pub use acl::*;
pub use audit_streams::*;
pub use break_glass::*;
pub use changes::*;
pub use entities::*;
pub use leases::*;
pub use people::*;
pub use pipelines::*;
pub use pki::*;
pub use proxies::*;
pub use scim::*;
pub use ssh::*;
pub use stores::*;
pub use transit::*;

/// Largest plaintext value, in bytes.
pub const VALUE_BYTES_MAX: usize = 1 << 20;
/// Largest encrypted value, allowing for the header, commitment, tag and the encoding of a structured value.
pub const SEALED_BYTES_MAX: usize = VALUE_BYTES_MAX + 1024;
/// Deepest nesting in a field of a value. Common JSON parsers stop at 128 levels, and the APIs add some around the field.
pub const VALUE_DEPTH_MAX: usize = 120;
/// Most JSON values in all fields of a value. Vault's API and value rules parse them into a tree.
pub const VALUE_ELEMENTS_MAX: usize = 131_072;
/// Most JSON objects in a value, most fields of a value, and most members of one object. A parsed object takes over 600 bytes.
pub const VALUE_OBJECTS_MAX: usize = 16_384;
/// Longest path, in bytes.
pub const PATH_BYTES_MAX: usize = 512;
/// Most segments in a path.
pub const PATH_SEGMENTS_MAX: usize = 32;
/// Longest name of an environment, policy or principal, in bytes.
pub const NAME_BYTES_MAX: usize = 63;
/// Longest description, owner or type, in bytes.
pub const TEXT_BYTES_MAX: usize = 1024;

/// Most timelines (restores and recoveries) that the state keeps.
pub const TIMELINES_MAX: usize = 64;
/// Most tags on one secret.
pub const TAGS_MAX: usize = 64;
/// Longest tag or key of custom metadata, in bytes.
pub const TAG_BYTES_MAX: usize = 128;
/// Most entries of custom metadata on one secret.
pub const CUSTOM_ENTRIES_MAX: usize = 64;
/// Longest value in custom metadata, in bytes.
pub const CUSTOM_VALUE_BYTES_MAX: usize = 512;
/// Default number of versions kept of a secret.
pub const VERSIONS_DEFAULT: u32 = 10;
/// Most versions kept of one secret.
pub const VERSIONS_MAX: u32 = 100;
/// How long a version must have been current to be considered in use, in milliseconds: one hour.
pub const IN_USE_MS_MIN: u64 = 60 * 60 * 1000;
/// How long such a version, once replaced, is safe from pruning by writers without `destroy`, in milliseconds: three days, to
/// span a weekend.
pub const PRUNE_GRACE_MS: u64 = 3 * 24 * 60 * 60 * 1000;
/// Most secrets read by one call.
pub const READ_MANY_MAX: usize = 256;
/// Most secrets that one watch names.
pub const WATCH_PATHS_MAX: usize = 1000;
/// Most changes in one transaction.
pub const TRANSACTION_ITEMS_MAX: usize = 128;
/// Most encrypted bytes in one transaction, which must fit in a batch.
pub const TRANSACTION_BYTES_MAX: usize = 4 << 20;
/// Most paths of one environment that a move has vacated and that are still unused.
pub const VACATED_PATHS_MAX: usize = 100_000;
/// Most environments.
pub const ENVIRONMENTS_MAX: usize = 256;
/// Most deleted environments whose names are remembered. The oldest is forgotten first.
pub const DELETED_ENVIRONMENTS_MAX: usize = 4096;
/// Most policies of one token.
pub const TOKEN_POLICIES_MAX: usize = 256;
/// Most rules in one policy.
pub const POLICY_RULES_MAX: usize = 256;
/// Most policies.
pub const POLICIES_MAX: usize = 10_000;
/// Most roles.
pub const ROLES_MAX: usize = 10_000;
/// Most roles of one token.
pub const TOKEN_ROLES_MAX: usize = 64;
/// Most networks in the conditions of one rule.
pub const RULE_NETWORKS_MAX: usize = 32;
/// Most rule pairs compared when a caller grants policies but omits one with deny rules.
pub const DENIALS_COMPARED_MAX: usize = 1 << 20;
/// Most compiled rules cached for all tokens together. A token with more is evaluated by a linear scan.
pub const COMPILED_RULES_MAX: usize = 200_000;
/// Most tokens, and most sets of policies and roles, in the cache of compiled rules.
pub const COMPILED_TOKENS_MAX: usize = 65_536;
/// Most rules that one explanation lists.
pub const EXPLAINED_RULES_MAX: usize = 1_000;
/// Most tokens of one principal that a policy test evaluates.
pub const TESTED_TOKENS_MAX: usize = 32;
/// Most records that one simulation replays.
pub const REPLAYED_RECORDS_MAX: usize = 100_000;
/// Most distinct changes that one simulation lists.
pub const REPLAYED_CHANGES_MAX: usize = 1_000;
/// Most versions of one environment's key at once. Older ones are retired when they no longer encrypt anything.
pub const ENVIRONMENT_KEYS_MAX: usize = 16;
/// Most versions of the system's key. None is ever retired, so this allows a daily rotation for eleven years.
pub const SYSTEM_KEYS_MAX: usize = 4096;
/// Longest wrapped key, in bytes.
pub const WRAPPED_KEY_BYTES_MAX: usize = 256;
/// Most values rewrapped by one record.
pub const REWRAP_ITEMS_MAX: usize = 256;
/// Most principals tracked as controlling one token or login.
pub const CONTROLLERS_MAX: usize = 10_000;
/// Most live tokens.
pub const TOKENS_MAX: usize = 1_000_000;
/// How long after its final use a limited-use token can still wrap the response, in milliseconds.
pub const LAST_USE_GRACE_MS: u64 = 60 * 1000;
/// Most live login tokens of one principal.
pub const OWN_LOGINS_MAX: usize = 10_000;
/// Most expired tokens that are removed when a token is created.
pub const TOKENS_SWEPT_MAX: usize = 16;
/// Most stored receipts. A request that is retried within this many writes gets its original outcome.
pub const RECEIPTS_MAX: usize = 100_000;
/// Most bytes of text in all stored refusals. They have the count and age limits of receipts, but a separate list.
pub const FINAL_ANSWERS_BYTES_MAX: usize = 16 << 20;
/// How long a receipt is remembered, in microseconds of log time.
pub const RECEIPT_AGE_US_MAX: u64 = 60 * 60 * 1_000_000;
/// Longest `source` of a request kept in a record, in bytes.
pub const SOURCE_BYTES_MAX: usize = 128;
/// Longest piece of a malformed request that a refusal quotes, in bytes.
pub const QUOTE_BYTES_MAX: usize = 128;
/// Longest text of a refusal, in bytes.
pub const REFUSAL_TEXT_BYTES_MAX: usize = 1024;
/// Largest decision (the events of one request) in the log, in bytes. A batch holds at least one.
pub const DECISION_BYTES_MAX: usize = TRANSACTION_BYTES_MAX * 3 / 2;
/// Prefixes that one promotion is planned from.
pub const PROMOTION_PREFIXES_MAX: usize = 64;
/// Entries of one page of a listing.
pub const PAGE_ENTRIES_MAX: usize = 10_000;
/// Default number of entries per page.
pub const PAGE_ENTRIES_DEFAULT: usize = 1_000;
/// Alerts kept.
pub const ALERTS_MAX: usize = 1_000;
/// Deduplication window: within it, a repeated alert increments the count of the first.
pub const ALERT_REPEAT_MS: u64 = 10 * 60 * 1000;
/// Repetitions of one alert that are recorded.
pub const ALERT_COUNT_MAX: u64 = 10_000;
/// Longest subject of an alert, in bytes: two names and a separator.
pub const ALERT_SUBJECT_BYTES_MAX: usize = 192;
/// Longest alert text or delivery error, in bytes.
pub const ALERT_TEXT_BYTES_MAX: usize = 1024;
/// Most secrets that the facts of one alert list.
pub const ALERT_SECRETS_MAX: usize = 10;
/// Most sinks (alert destinations).
pub const SINKS_MAX: usize = 32;
/// Largest encrypted configuration of a sink, in bytes.
pub const SINK_BYTES_MAX: usize = 8 << 10;
/// Backoff after a sink's first failure.
pub const SINK_WAIT_MS_MIN: u64 = 1_000;
/// Longest backoff of a failing sink.
pub const SINK_WAIT_MS_MAX: u64 = 10 * 60 * 1000;
/// The number of denials within `BURST_WINDOW_MS` that make a burst.
pub const BURST_DENIALS: u32 = 10;
/// The window for detecting a burst of denials.
pub const BURST_WINDOW_MS: u64 = 60 * 1000;
/// Most principals and addresses for which the leader counts denials.
pub const BURST_PRINCIPALS_MAX: usize = 10_000;
/// Most principals in the address history.
pub const KNOWN_PRINCIPALS_MAX: usize = 10_000;
/// Most addresses stored per principal.
pub const KNOWN_ADDRESSES_MAX: usize = 16;
/// Secrets of one promotion.
pub const PROMOTION_ITEMS_MAX: usize = 64;
/// Secrets in one promotion that is part of a large copy.
pub const LARGE_PROMOTION_ITEMS_MAX: usize = 1024;
/// Most bytes of paths and field names in a large promotion: about what an ordinary promotion can reach.
pub const LARGE_PROMOTION_BYTES_MAX: usize = 1 << 20;
/// Secrets of a folder that is moved or copied.
pub const TRANSFER_ITEMS_MAX: usize = 250_000;
/// Most moved or copied secrets in one decision, so that each one that a route forwards has its own record.
pub const TRANSFER_BATCH_MAX: usize = FORWARDED_RECORDS_MAX;
/// Promotions remembered.
pub const PROMOTIONS_MAX: usize = 256;
/// Most open promotions of one principal.
pub const OWN_PROMOTIONS_MAX: usize = 16;
/// How long a promotion waits to be approved and applied.
pub const PROMOTION_AGE_MS_MAX: u64 = 24 * 60 * 60 * 1000;
/// Most field names in each list (added, removed, changed) of a diff.
pub const DIFFERENCE_FIELDS_MAX: usize = 32;
/// Default number of approvals that a promotion needs.
pub const APPROVALS_DEFAULT: u32 = 1;
/// Most approvals that a promotion can need.
pub const APPROVALS_MAX: u32 = 8;
/// Most rules for values.
pub const VALUE_RULES_MAX: usize = 256;
/// Longest regular expression or schema of a rule for values, in bytes.
pub const RULE_TEXT_BYTES_MAX: usize = 16 << 10;

// Identities.

/// Longest name of a user, a machine, a certificate role or an issuer, in bytes: with `machine/` before it, it is a principal.
pub const IDENTITY_NAME_BYTES_MAX: usize = 40;
/// Most live child tokens of one token.
pub const TOKEN_CHILDREN_MAX: usize = 100_000;
/// Longest chain of parent and child tokens.
pub const TOKEN_DEPTH_MAX: usize = 8;
/// Most networks of a token or of a login.
pub const NETWORKS_MAX: usize = 32;
/// Longest lifetime of a login token, renewals included, in milliseconds: 32 days.
pub const LOGIN_TTL_MS_MAX: u64 = 32 * 24 * 60 * 60 * 1000;
/// Most users, machines, certificate roles and issuers, of each kind.
pub const IDENTITIES_MAX: usize = 100_000;
/// The number of wrong passwords or codes that locks a user out.
pub const LOGIN_FAILURES_MAX: usize = 5;
/// The window in which failed logins are counted, in microseconds of log time.
pub const LOGIN_FAILURES_WINDOW_US: u64 = 15 * 60 * 1_000_000;
/// Default and shortest lockout period, in milliseconds.
pub const LOCKOUT_MS: u64 = 15 * 60 * 1000;
/// Longest lockout period, in milliseconds. Anyone who knows the name of a user can cause a lockout.
pub const LOCKOUT_MS_MAX: u64 = 24 * 60 * 60 * 1000;
/// Length of one step of a TOTP code, in microseconds.
pub const TOTP_STEP_US: u64 = 30 * 1_000_000;
/// How many steps a code may be early or late.
pub const TOTP_WINDOW: u64 = 1;
/// Most time steps that a node may report as matching one code. It searches a wider window than the leader accepts.
pub const TOTP_MATCHING_STEPS_MAX: usize = 8;
/// Most members of a cluster, learners included.
pub const MEMBERS_MAX: usize = 64;
/// Most read nodes. The leader replicates its log to each.
pub const READ_NODES_MAX: usize = 32;
/// Most stored build announcements of nodes that are not members yet.
pub const ANNOUNCED_MAX: usize = 64;
/// Recovery codes made with a TOTP secret.
pub const RECOVERY_CODES: usize = 10;
/// Most live secret ids of one machine.
pub const SECRET_IDS_MAX: usize = 1_000;
/// Most live secret ids.
pub const ALL_SECRET_IDS_MAX: usize = 100_000;
/// Largest encrypted payload of a wrapping token, in bytes.
pub const WRAPPED_BYTES_MAX: usize = 64 << 10;
/// Most bytes of caller-supplied data in one wrapping token.
pub const WRAP_INPUT_BYTES_MAX: usize = 60 << 10;
/// Most encrypted bytes in all wrapping tokens together.
pub const ALL_WRAPPED_BYTES_MAX: usize = 64 << 20;
/// Most stored wrapping tokens, including used ones until they expire.
pub const WRAPPED_MAX: usize = 10_000;
/// Most wrapping tokens of one principal.
pub const OWN_WRAPPED_MAX: usize = 1_000;
/// Most encrypted bytes in the wrapping tokens of one principal.
pub const OWN_WRAPPED_BYTES_MAX: usize = 8 << 20;
/// Largest encrypted cubbyhole value, in bytes.
pub const CUBBYHOLE_BYTES_MAX: usize = 64 << 10;
/// Most values in all cubbyholes.
pub const CUBBYHOLES_MAX: usize = 10_000;
/// Most cubbyhole values of one principal's tokens.
pub const OWN_CUBBYHOLES_MAX: usize = 1_000;
/// Most encrypted bytes in all cubbyholes.
pub const ALL_CUBBYHOLE_BYTES_MAX: usize = 64 << 20;
/// Most encrypted bytes in the cubbyholes of one principal's tokens.
pub const OWN_CUBBYHOLE_BYTES_MAX: usize = 8 << 20;
/// Most entries of metadata of one secret id.
pub const SECRET_ID_METADATA_MAX: usize = 16;
/// Most entries of metadata of one token.
pub const TOKEN_METADATA_MAX: usize = 16;
/// Most bytes of one token's metadata. It is small because a caller can create very many tokens.
pub const TOKEN_METADATA_BYTES_MAX: usize = 1 << 10;
/// Most folders or proxies that a scoped token is limited to.
pub const TOKEN_FOLDERS_MAX: usize = 16;
/// Most bytes of their names together. They are stored in the token's metadata.
pub const TOKEN_FOLDERS_BYTES_MAX: usize = 768;
/// Most creators recorded for an orphan token.
pub const TOKEN_CREATORS_MAX: usize = 64;
/// Longest TTL of a wrapping token, in milliseconds: 7 days.
pub const WRAP_TTL_MS_MAX: u64 = 7 * 24 * 60 * 60 * 1000;
/// Most expired rows of one kind that one request removes.
pub const EXPIRED_SWEPT_MAX: usize = 16;
/// Most names in a certificate role, and in a client certificate.
pub const CERTIFICATE_NAMES_MAX: usize = 64;
/// Longest such name, in bytes.
pub const CERTIFICATE_NAME_BYTES_MAX: usize = 255;
/// Largest key set of an issuer that is kept in the state, in bytes.
pub const KEY_SET_BYTES_MAX: usize = 64 << 10;
/// Most claims that an issuer's tokens are bound to.
pub const BOUND_CLAIMS_MAX: usize = 16;

// Rotation.

/// Most connections of one environment.
pub const CONNECTIONS_MAX: usize = 1_000;
/// Most schedules of one environment.
pub const SCHEDULES_MAX: usize = 10_000;
/// Longest address of an external system, in bytes.
pub const ADDRESS_BYTES_MAX: usize = 2048;
/// Longest user or database name in an external system, in bytes.
pub const USER_BYTES_MAX: usize = 128;
/// Longest name of a role for dynamic credentials, in bytes.
pub const CREDS_ROLE_NAME_BYTES_MAX: usize = 128;
/// Most bytes of the statements that grant a database user its privileges.
pub const STATEMENTS_BYTES_MAX: usize = 2048;
/// Largest CA bundle of an external system, in bytes.
pub const CA_BUNDLE_BYTES_MAX: usize = 64 << 10;
/// Longest cron expression or name of a time zone, in bytes.
pub const CRON_BYTES_MAX: usize = 256;
/// Shortest time between two rotations of a secret, in milliseconds: one minute.
pub const ROTATION_MS_MIN: u64 = 60 * 1000;
/// Longest time between two rotations of a secret, and longest grace, in milliseconds: ten years.
pub const ROTATION_MS_MAX: u64 = 3653 * 24 * 60 * 60 * 1000;
/// Longest default grace period of an old value, in milliseconds: one day.
pub const GRACE_MS_DEFAULT: u64 = 24 * 60 * 60 * 1000;
/// Fewest characters of a generated value, without its prefix.
pub const GENERATED_CHARS_MIN: u32 = 8;
/// Most characters of a generated value, without its prefix.
pub const GENERATED_CHARS_MAX: u32 = 1024;
/// Most names in a generated certificate.
pub const GENERATED_NAMES_MAX: usize = 64;
/// Most secrets that one request rotates.
pub const ROTATE_NOW_MAX: usize = 1_000;
/// Most emergency rotations awaiting approval in one environment.
pub const EMERGENCIES_MAX: usize = 32;
/// Most of them from one requester.
pub const OWN_EMERGENCIES_MAX: usize = 4;
/// How long an emergency rotation waits for approval, in milliseconds: one day.
pub const EMERGENCY_AGE_MS_MAX: u64 = 24 * 60 * 60 * 1000;
/// Largest encrypted candidate (a new value that an external system has yet to accept), in bytes.
pub const CANDIDATE_BYTES_MAX: usize = 64 << 10;
/// Most rotations of one environment that have not published their new value yet.
pub const UNFINISHED_RUNS_MAX: usize = 1_000;
/// How far requested rotations may exceed `UNFINISHED_RUNS_MAX`.
pub const REQUESTED_RUNS_MAX: usize = 1_000;
/// First retry delay of a rotation while the external system may have either value, in milliseconds. It doubles with each
/// failure.
pub const IN_DOUBT_WAIT_MS_MIN: u64 = 5 * 1000;
/// First retry delay while the external system has the current value, in milliseconds. It doubles with each failure.
pub const FAILURE_WAIT_MS_MIN: u64 = 60 * 1000;
/// How long a rotation waits after many failures, in milliseconds: one hour.
pub const FAILURE_WAIT_MS_MAX: u64 = 60 * 60 * 1000;
/// Longest retry delay of a partly applied or emergency rotation, in milliseconds. Meanwhile, readers may have no working
/// password, or an old one stays valid.
pub const HALFWAY_WAIT_MS_MAX: u64 = 60 * 1000;
/// How long a rotation target may take until an issued key works, or a revoked one no longer does, in milliseconds.
pub const KEY_PROPAGATION_MS_MAX: u64 = 60 * 1000;
/// How long after its due time a rotation is considered late, in milliseconds: one day.
pub const LATE_MS: u64 = 24 * 60 * 60 * 1000;

const _: () = {
    assert!(CANDIDATE_BYTES_MAX < TRANSACTION_BYTES_MAX, "a new value fits a batch");
    assert!(ROTATE_NOW_MAX * (PATH_BYTES_MAX + 4) < DECISION_BYTES_MAX, "one record holds all paths of an emergency");
    assert!(OWN_EMERGENCIES_MAX < EMERGENCIES_MAX, "nobody uses up what is there for all");
    assert!(IN_DOUBT_WAIT_MS_MIN <= FAILURE_WAIT_MS_MIN && FAILURE_WAIT_MS_MIN <= FAILURE_WAIT_MS_MAX);
    assert!(GRACE_MS_DEFAULT <= ROTATION_MS_MAX && ROTATION_MS_MIN < ROTATION_MS_MAX);
};

const _: () = {
    assert!(LOCKOUT_MS * 1000 >= LOGIN_FAILURES_WINDOW_US, "a lock outlasts the failures that led to it");
    assert!(IDENTITY_NAME_BYTES_MAX + "machine/".len() <= NAME_BYTES_MAX, "a machine's name fits a principal");
    assert!(WRAPPED_BYTES_MAX < TRANSACTION_BYTES_MAX, "a wrapping fits a batch");
    assert!(WRAP_INPUT_BYTES_MAX + 1024 <= WRAPPED_BYTES_MAX, "what sealing adds fits, too");
    assert!(OWN_WRAPPED_BYTES_MAX >= WRAPPED_BYTES_MAX && OWN_WRAPPED_BYTES_MAX < ALL_WRAPPED_BYTES_MAX);
    assert!(OWN_WRAPPED_MAX < WRAPPED_MAX && OWN_LOGINS_MAX < TOKENS_MAX, "nobody uses up what is there for all");
    assert!(OWN_CUBBYHOLES_MAX < CUBBYHOLES_MAX && OWN_CUBBYHOLE_BYTES_MAX < ALL_CUBBYHOLE_BYTES_MAX);
    assert!(CUBBYHOLE_BYTES_MAX <= OWN_CUBBYHOLE_BYTES_MAX && CUBBYHOLE_BYTES_MAX < TRANSACTION_BYTES_MAX);
    assert!(ALL_WRAPPED_BYTES_MAX >= WRAPPED_BYTES_MAX && LOGIN_FAILURES_MAX > 0);
};

const _: () = {
    assert!(PROMOTION_ITEMS_MAX <= TRANSACTION_ITEMS_MAX, "a promotion is one decision, as a transaction is");
    assert!(ALERT_SUBJECT_BYTES_MAX >= 2 * NAME_BYTES_MAX + 16, "a violation names a principal and an environment");
    assert!(TRANSACTION_BYTES_MAX >= SEALED_BYTES_MAX, "one largest value must fit a transaction");
    assert!(
        (ENVIRONMENTS_MAX * ENVIRONMENT_KEYS_MAX + SYSTEM_KEYS_MAX) * (WRAPPED_KEY_BYTES_MAX + 128) < TRANSACTION_BYTES_MAX,
        "every key wrapped anew must fit a batch"
    );
    assert!(VERSIONS_DEFAULT <= VERSIONS_MAX);
    assert!(PRUNE_GRACE_MS / IN_USE_MS_MIN + 2 < VERSIONS_MAX as u64, "what was in use finds room beside the newest version");
    assert!(PAGE_ENTRIES_DEFAULT <= PAGE_ENTRIES_MAX);
    assert!(POLICY_RULES_MAX <= COMPILED_RULES_MAX, "one largest policy must be ready to be asked");
};

/// The part of a shared quota that a single principal can use. The last fifth is reserved for principals that use little.
#[must_use]
pub const fn unreserved(total: usize) -> usize {
    total - total / 5
}

/// Truncates `text` to at most `bytes_max` bytes, at a character boundary.
#[must_use]
pub fn truncate(mut text: String, bytes_max: usize) -> String {
    text.truncate(text.floor_char_boundary(bytes_max));
    text
}
