//! The table of reasons.
//!
//! Codes and field names are released API. Audit records store an entry by its position and the order of its fields, so add
//! entries only at the end, and never change the fields of a released one. Messages may change.

use crate::declare::reasons;
use crate::fields::{Field, Fields};
use crate::{Access, Kind, ObjectKind};

/// The explanation of a denial if no rule of the caller's policies matches.
pub const NO_RULE: &str = "no rule allows it";

reasons! {
    /// The object does not exist.
    Missing "missing" NotFound {
        /// The kind of object, such as `secret` or `change-request`.
        kind: ObjectKind,
        /// Its name or id. For a version, the path and the number: `db/password v3`.
        name: String,
    } => ("{} {name} does not exist", kind.noun());

    /// An object with this name already exists.
    Existing "existing" Exists {
        /// The kind of object.
        kind: ObjectKind,
        /// Its name.
        name: String,
    } => ("{} {name} exists already", kind.noun());

    /// No rule of the caller's policies allows the request.
    NoRule "no-rule" Denied {
        /// What was denied.
        access: Access,
        /// Further explanation, which continues the message. It may be empty.
        detail: String,
    } => ("{access}: {NO_RULE}{detail}");

    /// The request was denied, and its environment does not exist.
    UnknownEnvironment "unknown-environment" Denied {
        /// What was denied.
        access: Access,
        /// Further explanation, which continues the message. It may be empty.
        detail: String,
    } => ("{access}: environment {} does not exist{detail}", access.environment);

    /// A protective measure has suspended the caller. All its requests are denied, so of the access only `principal` is meaningful.
    Suspended "suspended" Denied {
        /// What was denied.
        access: Access,
        /// Which measure it is and when it expires, as text that continues the message.
        detail: String,
    } => ("{access}: the principal is suspended{detail}");

    /// The caller has read as many distinct secrets as a detection rule allows.
    ReadLimit "read-limit" Denied {
        /// What was denied.
        access: Access,
        /// The limit, as text that continues the message.
        detail: String,
    } => ("{access}: the limit on distinct secrets is reached{detail}");

    /// The request would send a canary secret to another system.
    CanaryForwarded "canary-forwarded" Denied {
        /// What was denied.
        access: Access,
        /// Further explanation, which continues the message. It may be empty.
        detail: String,
    } => ("{access}: the detection rule canary protects it, unless an administrator silences that rule{detail}");

    /// The approver of a promotion cannot be told apart from its requester.
    SamePerson "same-person" Denied {
        /// What was denied.
        access: Access,
        /// The promotion's id.
        promotion: u64,
        /// Why the two may be one person.
        detail: String,
    } => ("{access}: {detail}");

    /// The caller has no permissions at all in the environment. The attempt is recorded as a violation.
    NoAccess "no-access" Violation {
        /// The caller.
        principal: String,
        /// The requested environment.
        environment: String,
        /// The path or name of the resource. It may be empty.
        subject: String,
        /// An environment in which the caller may read that path, or empty.
        readable_in: String,
    } => (
        "{principal} has no access to {environment}{}; the attempt was recorded as a violation{}",
        if subject.is_empty() { String::new() } else { format!(" ({subject})") },
        if readable_in.is_empty() { String::new() } else { format!(". Did you mean {readable_in}:{subject}?") }
    );

    /// A secret is not at the version that the request expects.
    SecretVersion "secret-version" Conflict {
        /// The secret's path, after `ENVIRONMENT:` if the request has several environments.
        path: String,
        /// Its newest version, or 0 if it does not exist.
        found: u64,
        /// The expected version, or 0 if it was expected not to exist.
        expected: u64,
    } => ("{path} {}", version_mismatch(*found, *expected));

    /// Another object than a secret is not at the version that the request expects.
    ObjectVersion "object-version" Conflict {
        /// The object, such as `policy deploy`.
        object: String,
        /// Its version, or 0 if it does not exist.
        found: u64,
        /// The expected version, or 0 if it was expected not to exist.
        expected: u64,
    } => ("{object} {}", version_mismatch(*found, *expected));

    /// A promotion has too few approvals.
    UnapprovedPromotion "unapproved-promotion" Conflict {
        /// The promotion's id.
        id: u64,
        /// The number of valid approvals.
        approvals: u64,
        /// The required number.
        needed: u64,
        /// Whose approvals are no longer valid, as text that continues the message. It may be empty.
        detail: String,
    } => ("promotion {id} is not approved yet: it has {approvals} of {needed} approvals{detail}");

    /// A change request has too few approvals.
    UnapprovedChange "unapproved-change" Conflict {
        /// The change request's id.
        id: u64,
        /// The number of valid approvals.
        approvals: u64,
        /// The required number.
        needed: u64,
        /// Whose approvals are no longer valid, as text that continues the message. It may be empty.
        detail: String,
    } => ("change request {id} is not approved yet: it has {approvals} of {needed} approvals{detail}");

    /// The secret is pulled from another store, which is its only writer.
    PulledSecret "pulled-secret" Conflict {
        /// The secret's path.
        path: String,
        /// The store's name.
        store: String,
        /// The route that pulls it.
        route: String,
    } => (
        "{path} is pulled from store {store} by route {route}, but must be changed in that store: `holdfast rotate now --by-store` \
         asks the store to rotate it"
    );

    /// The path is in a folder that is pulled from another store.
    PulledFolder "pulled-folder" Conflict {
        /// The path of the new secret.
        path: String,
        /// The store's name.
        store: String,
        /// The route that pulls the folder.
        route: String,
    } => ("{path} is in the folder of pull route {route}, but must be created in store {store}");

    /// The environment cannot be deleted, because something depends on it.
    EnvironmentInUse "environment-in-use" Conflict {
        /// The environment's name.
        environment: String,
        /// What depends on it, as text.
        dependents: String,
        /// Whether only its own secrets do.
        only_secrets: bool,
    } => ("environment {environment} is in use by {dependents}, but must be unused");

    /// The version has expired.
    VersionExpired "version-expired" NotReadable {
        /// The secret's path.
        path: String,
        /// The version.
        version: u64,
        /// When it expired, in milliseconds since 1970.
        expired_ms: u64,
    } => ("{path} v{version} expired at {}: put a new version", format_time(*expired_ms));

    /// The version is deleted, and can be undeleted.
    VersionDeleted "version-deleted" NotReadable {
        /// The secret's path.
        path: String,
        /// The version.
        version: u64,
    } => ("{path} v{version} is deleted: undelete it, or name another version");

    /// The version's value is permanently deleted.
    VersionDestroyed "version-destroyed" NotReadable {
        /// The secret's path.
        path: String,
        /// The version.
        version: u64,
    } => ("{path} v{version} is destroyed: its value is permanently deleted");

    /// A pulled value was last confirmed by its store longer ago than its route allows.
    StaleValue "stale-value" NotReadable {
        /// The secret's path.
        path: String,
        /// The version.
        version: u64,
        /// The store's name.
        store: String,
        /// The time since the store confirmed it, in seconds.
        age_s: u64,
    } => (
        "{path} v{version} is stale: store {store} last confirmed it {age_s} s ago, which is longer than its route allows \
         (`holdfast route status` shows why)"
    );

    /// An operator has sealed the environment.
    SealedEnvironment "sealed-environment" Sealed {
        /// The environment's name.
        environment: String,
    } => ("environment {environment} is sealed: run holdfast env unseal {environment}");

    /// A protective measure has sealed the environment.
    ProtectiveSeal "protective-seal" Sealed {
        /// The environment's name.
        environment: String,
        /// Which measure it is and when it expires, as text that continues the message.
        detail: String,
    } => ("environment {environment} is sealed: it was sealed{detail}");

    /// A limit on the rate of requests was exceeded. The same request may be sent again after the wait.
    RateLimit "rate-limit" Throttled {
        /// Which limit it is, as text.
        detail: String,
        /// How long to wait, in milliseconds.
        retry_ms: u64,
    } => ("{detail}: try again in {retry_ms} ms");

    /// The node was too busy to check the password. The login did not count as failed, and may be sent again.
    PasswordOverload "password-overload" Throttled {
        /// How long to wait, in milliseconds.
        retry_ms: u64,
    } => ("this node is checking too many passwords at once: try again in {retry_ms} ms");

    /// A token or login would have neither a policy nor a role, or too many policies.
    NoPolicy "no-policy" Invalid {
        /// The highest allowed number of policies.
        policies_max: u64,
    } => ("at least one policy or role is required, and at most {policies_max} policies are allowed");

    /// The requested values do not fit into one response. Request them in smaller batches.
    ResponseTooLarge "response-too-large" Limit {
        /// The limit for all values together, in bytes.
        bytes_max: u64,
    } => ("the requested values exceed {bytes_max} bytes in total: request fewer at once");

    /// The node or the identity provider was too busy to verify the login, which may be sent again.
    LoginOverload "login-overload" Unavailable {
    } => ("this node or the identity provider is too busy to verify the login; try again. The node's log has the cause");

    /// The node dropped a request without a valid token, because it has too many. It may be sent again.
    UnauthenticatedOverload "unauthenticated-overload" Throttled {
    } => ("too many unauthenticated requests are in progress, so this one was dropped: try again");

    /// A request without a valid token was too large to be read.
    UnauthenticatedTooLarge "unauthenticated-too-large" Unauthenticated {
        /// The limit on its size, in bytes.
        bytes_max: u64,
        /// The limit on the number of its values.
        values_max: u64,
    } => ("no valid token was given: an unauthenticated request can have at most {} KiB and {values_max} values", bytes_max >> 10);

    /// A copy or move of a folder stopped partway. The status code is that of the failure that stopped it.
    PartialTransfer "partial-transfer" Unavailable {
        /// The message of that failure.
        detail: String,
        /// The number of secrets that were transferred.
        done: u64,
        /// The number of all secrets.
        total: u64,
    } => ("{detail}. {done} of {total} secrets are done: repeat the request for the rest");

    /// This unseal share was submitted before.
    RepeatedShare "repeated-share" Invalid {
        /// Which share it is, as text.
        detail: String,
    } => ("{detail}");

    /// Another system, such as the backup store, failed. An immediate retry would fail too.
    ExternalSystem "external-system" Unavailable {
        /// What failed, as text.
        detail: String,
    } => ("{detail}");

    /// The request needs a backup location, and the node has none.
    NoBackupLocation "no-backup-location" Conflict {
        /// What to do, as text.
        detail: String,
    } => ("{detail}");

    /// The node has not received a new root key yet. Another node has it, and this one will shortly.
    RootKeyPending "root-key-pending" Unavailable {
    } => ("this node has not received the current root key yet: use another node, or try again");

    /// No rule of a proxy allows the request's method and path.
    ProxyRule "proxy-rule" Denied {
        /// What was denied.
        access: Access,
        /// The rule that would allow it, or why none can, as text that continues the message. It may be empty.
        detail: String,
    } => ("{access}: no rule of the proxy allows it{detail}");

    /// The caller has made as many calls as the proxy's rate limit allows. The call was not sent.
    ProxyRateLimit "proxy-rate-limit" Throttled {
        /// Which limit it is, as text.
        detail: String,
        /// How long to wait, in milliseconds.
        retry_ms: u64,
    } => ("{detail}: try again in {}", format_wait(*retry_ms));

    /// An offboarding or a restore has paused the proxy.
    ProxyPaused "proxy-paused" Conflict {
        /// The proxy's name.
        name: String,
        /// Its environment.
        environment: String,
    } => (
        "proxy {name} in {environment} was paused by an offboarding or a restore: review it, and write it again with \
         `holdfast proxy put`"
    );

    /// The node cannot take another proxy call now. The call was neither recorded nor sent.
    ProxyBusy "proxy-busy" Unavailable {
        /// Which limit was reached, as text.
        detail: String,
    } => ("{detail}");

    /// The upstream server of a proxy could not be reached, or its response was unusable. It may have received the request.
    UpstreamFailed "upstream-failed" Unavailable {
        /// What failed, as text.
        detail: String,
    } => ("{detail}");

    /// The value, or one of its fields, is empty, and the request does not have `allow_empty`.
    EmptyValue "empty-value" Invalid since 20 {
        /// The secret's path.
        path: String,
        /// What is empty, as text: `the value`, or a field.
        detail: String,
    } => ("{detail} of {path} is empty, which usually comes from an unset variable; to store it, set allow_empty");

    /// The request has `keep_fields`, and the newest version has a field that the new value lacks.
    DroppedFields "dropped-fields" Invalid since 20 {
        /// The secret's path.
        path: String,
    } => ("{path} has fields that the new value lacks, and they would be dropped");

    /// The request has `distinct_variable`, and another secret has the variable name of the new one.
    SameVariable "same-variable" Conflict since 20 {
        /// The new secret's path.
        path: String,
        /// The path of the secret that exists.
        name: String,
    } => ("{path} would have the same variable name as {name}");

    /// The change has risks that the request does not accept. Nothing was changed.
    UnacceptedRisk "unaccepted-risk" Invalid since 20 {
        /// The kinds of those risks, separated by commas, as the header `holdfast-accept-risks` takes them.
        kinds: String,
        /// The risks, as text.
        detail: String,
    } => ("the change was not made, because it is risky: {detail}");

    /// The current password in a request to change it is wrong. The attempt counts as a failed login.
    WrongPassword "wrong-password" Invalid since 20 {
        /// The user.
        name: String,
    } => ("the current password of {name} is wrong");
}

impl Reason {
    /// What was denied, if this is a denial.
    #[must_use]
    pub fn access(&self) -> Option<&Access> {
        match self {
            Reason::NoRule { access, .. }
            | Reason::UnknownEnvironment { access, .. }
            | Reason::Suspended { access, .. }
            | Reason::ReadLimit { access, .. }
            | Reason::CanaryForwarded { access, .. }
            | Reason::ProxyRule { access, .. }
            | Reason::SamePerson { access, .. } => Some(access),
            _ => None,
        }
    }

    /// The `access` and the `detail` of a denial.
    pub fn denial_mut(&mut self) -> Option<(&mut Access, &mut String)> {
        match self {
            Reason::NoRule { access, detail }
            | Reason::UnknownEnvironment { access, detail }
            | Reason::Suspended { access, detail }
            | Reason::ReadLimit { access, detail }
            | Reason::CanaryForwarded { access, detail }
            | Reason::ProxyRule { access, detail }
            | Reason::SamePerson { access, detail, .. } => Some((access, detail)),
            _ => None,
        }
    }
}

/// Formats a time in milliseconds since 1970 as messages show it: `2026-12-18T15:42:57Z`.
#[must_use]
pub fn format_time(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map_or_else(|| format!("{ms} ms"), |time| format!("{time:.0}"))
}

/// Rounded up to seconds, so that a caller who waits this long is not refused again.
fn format_wait(ms: u64) -> String {
    proto_time::duration::exact(ms.div_ceil(1000).max(1).saturating_mul(1000))
}

fn version_mismatch(found: u64, expected: u64) -> String {
    match (found, expected) {
        (0, _) => format!("does not exist, but version {expected} was expected"),
        (_, 0) => format!("already exists (version {found})"),
        _ => format!("is at v{found}, not v{expected}"),
    }
}
