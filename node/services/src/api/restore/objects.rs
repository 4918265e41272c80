//! Classifies each state row for an in-place restore: restored, reported as not restored, or ignored for a stated reason.
//!
//! No match here has a wildcard, so a new area or kind of row does not compile until it is listed. Report what people configure.
//! Leave out history and progress, and compare no field that changes by itself, such as a ciphertext or a count of failures.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use node_domain::areas::changes::ChangesRow;
use node_domain::areas::{
    AreaRow,
    audit_streams::AuditStreamsRow,
    break_glass::BreakGlassRow,
    leases::LeaseRow,
    lifecycle::{LifecycleRow, PersonKey},
    offboarding::OffboardingRow,
    pipelines::PipelinesRow,
    pki::{PkiItem, PkiRow},
    posture::PostureRow,
    protection::ProtectionRow,
    proxies::ProxiesRow,
    scim::ScimRow,
    ssh::SshRow,
    stores::StoresRow,
    transit::TransitRow,
};
use node_domain::guard::GuardRow;
use node_domain::identity::IdentityRow;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability::{self, Alerts, Audit, Governance, Identities, Policies};
use node_domain::rotation::RotationRow;
use node_domain::state::StateRow;
use serde::Serialize;
use std::fmt::Display;
use std::hash::{DefaultHasher, Hasher};

pub(super) const SECRET_METADATA: &str = "metadata of secrets";

/// Identifies a user-visible object, which may consist of several state rows.
pub(super) struct ObjectId {
    /// The kind of object, as a plural noun.
    pub kind: &'static str,
    pub location: Location,
    pub name: String,
}

/// An object's scope, and the capability needed to see its name.
pub(super) enum Location {
    Cluster(Capability),
    Environment(EnvironmentName, Capability),
    /// The object's name is a policy path in this environment.
    Path(EnvironmentName),
}

/// The object of a row, and the row's fingerprint. `None`: it is not reported.
type RowFingerprint = Option<(ObjectId, u64)>;

pub(super) fn classify(row: &StateRow) -> RowFingerprint {
    match row {
        // Restored.
        StateRow::Secret(..) => None,
        // The cluster's own bookkeeping and keys. No kind of restore brings tokens back.
        StateRow::Head { .. }
        | StateRow::Environment(_)
        | StateRow::Left(..)
        | StateRow::Reserved(..)
        | StateRow::Receipt(_)
        | StateRow::FinalAnswer(_)
        | StateRow::Activity(_)
        | StateRow::ProxyUsage(_)
        | StateRow::Keys(_)
        | StateRow::Recovery(_)
        | StateRow::Members(_)
        | StateRow::Token(_) => None,
        StateRow::Policy(policy) => cluster_object("policies", Policies, &policy.name, &policy.rules),
        StateRow::Role(role) => cluster_object("roles", Policies, &role.name, (&role.description, &role.policies)),
        StateRow::Identity(row) => classify_identity(row),
        StateRow::Guard(row) => classify_guard(row),
        StateRow::Rotation(row) => classify_rotation(row),
        StateRow::Area(row) => classify_area(row),
    }
}

fn classify_area(row: &AreaRow) -> RowFingerprint {
    match row {
        AreaRow::Transit(row) => classify_transit(row),
        AreaRow::Pki(row) => classify_pki(row),
        AreaRow::Ssh(SshRow::Authority(env, name, authority)) => {
            path_object("SSH authorities", env, format!("ssh/config/{name}"), &authority.key.public)
        }
        AreaRow::Ssh(SshRow::Role(env, name, role)) => path_object("SSH roles", env, format!("ssh/roles/{name}"), role),
        AreaRow::Leases(LeaseRow::Role(env, role)) => path_object("database roles", env, format!("creds/{}", role.name), role),
        AreaRow::Stores(StoresRow::Store(env, store)) => env_object("stores", env, &store.name, store.version),
        AreaRow::Stores(StoresRow::Route(env, route)) => env_object("routes", env, &route.name, route.version),
        AreaRow::Pipelines(PipelinesRow::Pipeline(pipeline)) => cluster_object("pipelines", Identities, &pipeline.name, pipeline),
        AreaRow::Proxies(ProxiesRow::Proxy(proxy)) => env_object("proxies", &proxy.environment, &proxy.name, proxy.version),
        AreaRow::Acl(policy) => cluster_object("policies", Policies, &policy.name, &policy.text),
        AreaRow::Entities(entry) => {
            cluster_object("entities, groups and aliases", Identities, &uuid::Uuid::from_bytes(entry.id.0), &entry.about)
        }
        AreaRow::BreakGlass(BreakGlassRow::Profile(profile)) => {
            cluster_object("break-glass profiles", Governance, &profile.name, profile)
        }
        AreaRow::AuditStreams(AuditStreamsRow::Stream(stream)) => {
            cluster_object("audit streams", Audit, &stream.name, stream.version)
        }
        AreaRow::AuditStreams(AuditStreamsRow::Retention(env, keep_ms)) => env_setting(env, "audit retention", keep_ms),
        AreaRow::Changes(ChangesRow::Rule(rule)) => env_object("protected folders", &rule.environment, &rule.location(), rule),
        AreaRow::Scan(consent) => env_setting(&consent.environment, "scanning", consent),
        AreaRow::Protection(ProtectionRow::Canary(canary)) => env_setting(&canary.environment, "canaries", canary.secret),
        AreaRow::Protection(ProtectionRow::Rule(rule)) => cluster_setting("protection rules", rule),
        AreaRow::Posture(PostureRow::Expiry(settings)) => cluster_setting("expiry", settings),
        AreaRow::Posture(PostureRow::Pdca(settings)) => cluster_setting("PDCA", settings),
        AreaRow::Posture(PostureRow::Window(window)) => cluster_setting("maintenance window", window),
        AreaRow::Lockout(row) => cluster_setting("lockout", row),
        AreaRow::Lifecycle(LifecycleRow::Pending(PersonKey::Login(login), ends)) => {
            cluster_object("end dates", Identities, login, ends)
        }
        AreaRow::Lifecycle(LifecycleRow::Pending(PersonKey::Entity(id), ends)) => {
            cluster_object("end dates", Identities, &uuid::Uuid::from_bytes(id.0), ends)
        }
        AreaRow::Scim(ScimRow::Connection(connection)) => cluster_object("SCIM endpoints", Identities, &connection.mount, ()),
        // These expire by themselves.
        AreaRow::Ssh(SshRow::Password(_))
        | AreaRow::Leases(LeaseRow::Lease(_))
        | AreaRow::Changes(
            ChangesRow::Request(_)
            | ChangesRow::Value(..)
            | ChangesRow::ProtectedSince(_)
            | ChangesRow::Viewers(..)
            | ChangesRow::Login(..),
        )
        | AreaRow::Protection(ProtectionRow::Silence(_) | ProtectionRow::Measure(_) | ProtectionRow::Escalation(_)) => None,
        // History and progress.
        AreaRow::Archive(_)
        | AreaRow::Proofs(_)
        | AreaRow::Reviews(_)
        | AreaRow::Administration(_)
        | AreaRow::Credentials(_)
        | AreaRow::Lifecycle(LifecycleRow::Reached(..))
        | AreaRow::People(_)
        | AreaRow::Scim(ScimRow::User(_) | ScimRow::ReplacedTokens(..))
        | AreaRow::Exposures(_)
        | AreaRow::Stores(StoresRow::Copy(..) | StoresRow::ScanGaps(..) | StoresRow::BackupValueRejected(..))
        | AreaRow::Pipelines(PipelinesRow::Run(_))
        | AreaRow::AuditStreams(AuditStreamsRow::CursorRecords(..))
        | AreaRow::Posture(PostureRow::Notice(..) | PostureRow::Cycle(_))
        | AreaRow::Protection(ProtectionRow::CountedRead(_) | ProtectionRow::Progress(_))
        | AreaRow::Offboarding(OffboardingRow::Owner(..) | OffboardingRow::PausedPipeline(_) | OffboardingRow::StaleAlias(_))
        | AreaRow::Offboarding(OffboardingRow::Readmitted(_) | OffboardingRow::Holding(..))
        | AreaRow::Offboarding(OffboardingRow::Untracked(..) | OffboardingRow::Left(..))
        | AreaRow::BreakGlass(BreakGlassRow::PasswordReset(..) | BreakGlassRow::Incident(_) | BreakGlassRow::Exposure(..))
        | AreaRow::BreakGlass(BreakGlassRow::Action(..) | BreakGlassRow::Credential(..)) => None,
    }
}

fn classify_transit(row: &TransitRow) -> RowFingerprint {
    let (env, name, contents) = match row {
        TransitRow::Key(env, name, settings) => (env, name, fingerprint(settings)),
        TransitRow::Version(env, name, version) => (env, name, fingerprint((version.number, version.created))),
        TransitRow::Brought(env, name, imported) => (env, name, fingerprint(imported)),
        // Version numbers.
        TransitRow::Reserved(..) => return None,
    };
    path_object("transit keys", env, format!("transit/keys/{name}"), contents)
}

fn classify_pki(PkiRow(env, authority, item): &PkiRow) -> RowFingerprint {
    let path = format!("pki/{authority}");
    match item {
        PkiItem::Terms(settings) => {
            let urls = (&settings.issuing_urls, &settings.crl_urls, &settings.ocsp_urls);
            path_object("PKI authorities", env, path, (&settings.issuer, urls, settings.crl_ttl_ms, settings.crl_off))
        }
        PkiItem::Key(key) => path_object("PKI authorities", env, path, (&key.id, &key.name)),
        PkiItem::Issuer(issuer) => path_object("PKI authorities", env, path, issuer),
        PkiItem::Role(role) => path_object("PKI roles", env, format!("{path}/roles/{}", role.name), role),
        PkiItem::Certificate(issued) => {
            path_object("PKI certificates", env, format!("{path}/cert/{}", issued.serial), issued.revoked)
        }
    }
}

fn classify_identity(row: &IdentityRow) -> RowFingerprint {
    match row {
        IdentityRow::User(user) => {
            cluster_object("users", Identities, &user.name, (user.credential, &user.grants, user.requires_totp, user.disabled))
        }
        IdentityRow::Machine(machine) => cluster_object("machines", Identities, &machine.name, machine),
        IdentityRow::CertRole(role) => cluster_object("certificate logins", Identities, &role.name, role),
        IdentityRow::Issuer(issuer) => cluster_object("issuers", Identities, &issuer.name, issuer),
        IdentityRow::GroupsClaim(claim) => cluster_object("issuers", Identities, &claim.issuer, claim),
        // Credentials that are used up or expire, and what belongs to tokens.
        IdentityRow::SecretId(_)
        | IdentityRow::SecretIdTerms(_)
        | IdentityRow::Wrapped(_)
        | IdentityRow::WrappedOf(_)
        | IdentityRow::Kept(_)
        | IdentityRow::Note(_) => None,
    }
}

fn classify_guard(row: &GuardRow) -> RowFingerprint {
    match row {
        GuardRow::Sink(sink) => cluster_object("alert sinks", Alerts, &sink.name, (&sink.kind, &sink.place, sink.least)),
        GuardRow::SinkRoute(name, kinds) => cluster_object("alert sinks", Alerts, name, kinds),
        GuardRow::Rule(rule) => cluster_object("value rules", Governance, &rule.name, rule),
        GuardRow::Settings(env, settings) => env_setting(env, "promotion approvals", settings),
        // History.
        GuardRow::Alert(_)
        | GuardRow::AlertFacts(..)
        | GuardRow::Counts(_)
        | GuardRow::AlertsDroppedUntil(_)
        | GuardRow::Known(_)
        | GuardRow::Promotion(_)
        | GuardRow::PromotionMakers(..)
        | GuardRow::RulesChanged(_) => None,
    }
}

fn classify_rotation(row: &RotationRow) -> RowFingerprint {
    match row {
        RotationRow::Connection(env, connection) => env_object("connections", env, &connection.name, connection),
        RotationRow::Schedule(env, schedule) => path_object("rotation schedules", env, schedule.target.to_string(), schedule),
        RotationRow::Approvals(env, approvals) => env_setting(env, "emergency approvals", approvals),
        // History and progress.
        RotationRow::Wish(..)
        | RotationRow::Run(..)
        | RotationRow::Read(..)
        | RotationRow::Emergency(..)
        | RotationRow::Kept(..)
        | RotationRow::Generated(..)
        | RotationRow::Ledger(..)
        | RotationRow::InTarget(..) => None,
    }
}

fn cluster_object(kind: &'static str, capability: Capability, name: &dyn Display, contents: impl Serialize) -> RowFingerprint {
    Some((ObjectId { kind, location: Location::Cluster(capability), name: name.to_string() }, fingerprint(contents)))
}

fn env_object(kind: &'static str, env: &EnvironmentName, name: &dyn Display, contents: impl Serialize) -> RowFingerprint {
    Some((
        ObjectId { kind, location: Location::Environment(env.clone(), Governance), name: name.to_string() },
        fingerprint(contents),
    ))
}

fn path_object(kind: &'static str, env: &EnvironmentName, name: String, contents: impl Serialize) -> RowFingerprint {
    Some((ObjectId { kind, location: Location::Path(env.clone()), name }, fingerprint(contents)))
}

fn env_setting(env: &EnvironmentName, name: &str, contents: impl Serialize) -> RowFingerprint {
    env_object("environment settings", env, &name, contents)
}

fn cluster_setting(name: &str, contents: impl Serialize) -> RowFingerprint {
    cluster_object("cluster settings", Governance, &name, contents)
}

fn fingerprint(contents: impl Serialize) -> u64 {
    let mut hasher = DefaultHasher::new();
    proto_record::codec::with_encoded(proto_record::codec::Kind::Row, &contents, |bytes| hasher.write(bytes));
    hasher.finish()
}
