//! What a restore in place does with each row of the state: it restores it, reports it, or leaves it out for a stated reason.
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
    offboarding::OffboardingRow,
    pipelines::PipelinesRow,
    pki::{PkiItem, PkiRow},
    posture::PostureRow,
    protection::ProtectionRow,
    ssh::SshRow,
    stores::StoresRow,
    transit::TransitRow,
};
use node_domain::guard::GuardPiece;
use node_domain::identity::IdentityPiece;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability::{self, Alerts, Audit, Governance, Identities, Policies};
use node_domain::rotation::RotationPiece;
use node_domain::state::Piece;
use serde::Serialize;
use std::fmt::Display;
use std::hash::{DefaultHasher, Hasher};

pub(super) const SECRET_METADATA: &str = "metadata of secrets";

/// An object as its users know it. It may consist of several rows.
pub(super) struct ObjectId {
    /// In the plural.
    pub kind: &'static str,
    pub location: Location,
    pub name: String,
}

/// Where an object is, and the capability that shows its name.
pub(super) enum Location {
    Cluster(Capability),
    Environment(EnvironmentName, Capability),
    /// Its name is a path in policies.
    Path(EnvironmentName),
}

/// The object of a row, and the row's fingerprint. `None`: it is not reported.
type Reported = Option<(ObjectId, u64)>;

pub(super) fn object_of(piece: &Piece) -> Reported {
    match piece {
        // Restored.
        Piece::Secret(..) => None,
        // The cluster's own bookkeeping and keys. Tokens come back with no kind of restore.
        Piece::Head { .. }
        | Piece::Environment(_)
        | Piece::Left(..)
        | Piece::Reserved(..)
        | Piece::Receipt(_)
        | Piece::FinalAnswer(_)
        | Piece::Keys(_)
        | Piece::Recovery(_)
        | Piece::Members(_)
        | Piece::Token(_) => None,
        Piece::Policy(policy) => in_cluster("policies", Policies, &policy.name, &policy.rules),
        Piece::Role(role) => in_cluster("roles", Policies, &role.name, (&role.description, &role.policies)),
        Piece::Identity(piece) => of_identity(piece),
        Piece::Guard(piece) => of_guard(piece),
        Piece::Rotation(piece) => of_rotation(piece),
        Piece::Area(row) => of_area(row),
    }
}

fn of_area(row: &AreaRow) -> Reported {
    match row {
        AreaRow::Transit(row) => of_transit(row),
        AreaRow::Pki(row) => of_pki(row),
        AreaRow::Ssh(SshRow::Authority(home, name, authority)) => {
            at_path("SSH authorities", home, format!("ssh/config/{name}"), &authority.key.public)
        }
        AreaRow::Ssh(SshRow::Role(home, name, role)) => at_path("SSH roles", home, format!("ssh/roles/{name}"), role),
        AreaRow::Leases(LeaseRow::Role(home, role)) => at_path("database roles", home, format!("creds/{}", role.name), role),
        AreaRow::Stores(StoresRow::Store(home, store)) => in_environment("stores", home, &store.name, store.version),
        AreaRow::Stores(StoresRow::Route(home, route)) => in_environment("routes", home, &route.name, route.version),
        AreaRow::Pipelines(PipelinesRow::Pipeline(pipeline)) => in_cluster("pipelines", Identities, &pipeline.name, pipeline),
        AreaRow::Acl(policy) => in_cluster("policies", Policies, &policy.name, &policy.text),
        AreaRow::Entities(entry) => {
            in_cluster("entities, groups and aliases", Identities, &uuid::Uuid::from_bytes(entry.id.0), &entry.about)
        }
        AreaRow::BreakGlass(BreakGlassRow::Profile(profile)) => {
            in_cluster("break-glass profiles", Governance, &profile.name, profile)
        }
        AreaRow::AuditStreams(AuditStreamsRow::Stream(stream)) => {
            in_cluster("audit streams", Audit, &stream.name, stream.version)
        }
        AreaRow::AuditStreams(AuditStreamsRow::Retention(home, keep_ms)) => setting(home, "audit retention", keep_ms),
        AreaRow::Changes(ChangesRow::Rule(rule)) => in_environment("protected folders", &rule.environment, &rule.place(), rule),
        AreaRow::Scan(consent) => setting(&consent.environment, "scanning", consent),
        AreaRow::Protection(ProtectionRow::Canary(canary)) => setting(&canary.environment, "canaries", canary.secret),
        AreaRow::Protection(ProtectionRow::Rule(rule)) => cluster_setting("protection rules", rule),
        AreaRow::Posture(PostureRow::Expiry(settings)) => cluster_setting("expiry", settings),
        AreaRow::Posture(PostureRow::Pdca(settings)) => cluster_setting("PDCA", settings),
        AreaRow::Posture(PostureRow::Window(window)) => cluster_setting("maintenance window", window),
        AreaRow::Lockout(row) => cluster_setting("lockout", row),
        // These expire by themselves.
        AreaRow::Ssh(SshRow::Password(_))
        | AreaRow::Leases(LeaseRow::Lease(_))
        | AreaRow::Changes(
            ChangesRow::Request(_) | ChangesRow::Value(..) | ChangesRow::ProtectedSince(_) | ChangesRow::Viewers(..),
        )
        | AreaRow::Protection(ProtectionRow::Silence(_) | ProtectionRow::Measure(_) | ProtectionRow::Escalation(_)) => None,
        // History and progress.
        AreaRow::Archive(_)
        | AreaRow::Proofs(_)
        | AreaRow::Administration(_)
        | AreaRow::Credentials(_)
        | AreaRow::People(_)
        | AreaRow::Exposures(_)
        | AreaRow::Stores(StoresRow::Copy(..))
        | AreaRow::Pipelines(PipelinesRow::Run(_))
        | AreaRow::AuditStreams(AuditStreamsRow::CursorRecords(..))
        | AreaRow::Posture(PostureRow::Notice(..) | PostureRow::Cycle(_))
        | AreaRow::Protection(ProtectionRow::CountedRead(_) | ProtectionRow::Progress(_))
        | AreaRow::Offboarding(OffboardingRow::Owner(..) | OffboardingRow::PausedPipeline(_) | OffboardingRow::StaleAlias(_))
        | AreaRow::Offboarding(OffboardingRow::Readmitted(_))
        | AreaRow::BreakGlass(BreakGlassRow::PasswordReset(..) | BreakGlassRow::Incident(_) | BreakGlassRow::Exposure(..))
        | AreaRow::BreakGlass(BreakGlassRow::Action(..) | BreakGlassRow::Credential(..)) => None,
    }
}

fn of_transit(row: &TransitRow) -> Reported {
    let (home, name, contents) = match row {
        TransitRow::Key(home, name, terms) => (home, name, fingerprint(terms)),
        TransitRow::Version(home, name, version) => (home, name, fingerprint((version.number, version.created))),
        TransitRow::Brought(home, name, imported) => (home, name, fingerprint(imported)),
        // Version numbers.
        TransitRow::Reserved(..) => return None,
    };
    at_path("transit keys", home, format!("transit/keys/{name}"), contents)
}

fn of_pki(PkiRow(home, authority, item): &PkiRow) -> Reported {
    let path = format!("pki/{authority}");
    match item {
        PkiItem::Terms(terms) => {
            let urls = (&terms.issuing_urls, &terms.crl_urls, &terms.ocsp_urls);
            at_path("PKI authorities", home, path, (&terms.issuer, urls, terms.crl_ttl_ms, terms.crl_off))
        }
        PkiItem::Key(key) => at_path("PKI authorities", home, path, (&key.id, &key.name)),
        PkiItem::Issuer(issuer) => at_path("PKI authorities", home, path, issuer),
        PkiItem::Role(role) => at_path("PKI roles", home, format!("{path}/roles/{}", role.name), role),
        PkiItem::Certificate(issued) => {
            at_path("PKI certificates", home, format!("{path}/cert/{}", issued.serial), issued.revoked)
        }
    }
}

fn of_identity(piece: &IdentityPiece) -> Reported {
    match piece {
        IdentityPiece::User(user) => {
            in_cluster("users", Identities, &user.name, (user.credential, &user.grants, user.requires_totp, user.disabled))
        }
        IdentityPiece::Machine(machine) => in_cluster("machines", Identities, &machine.name, machine),
        IdentityPiece::CertRole(role) => in_cluster("certificate logins", Identities, &role.name, role),
        IdentityPiece::Issuer(issuer) => in_cluster("issuers", Identities, &issuer.name, issuer),
        IdentityPiece::GroupsClaim(claim) => in_cluster("issuers", Identities, &claim.issuer, claim),
        // Credentials that are used up or expire, and what belongs to tokens.
        IdentityPiece::SecretId(_)
        | IdentityPiece::SecretIdTerms(_)
        | IdentityPiece::Wrapped(_)
        | IdentityPiece::WrappedOf(_)
        | IdentityPiece::Kept(_)
        | IdentityPiece::Note(_) => None,
    }
}

fn of_guard(piece: &GuardPiece) -> Reported {
    match piece {
        GuardPiece::Sink(sink) => in_cluster("alert sinks", Alerts, &sink.name, (&sink.kind, &sink.place, sink.least)),
        GuardPiece::SinkRoute(name, kinds) => in_cluster("alert sinks", Alerts, name, kinds),
        GuardPiece::Rule(rule) => in_cluster("value rules", Governance, &rule.name, rule),
        GuardPiece::Settings(home, settings) => setting(home, "promotion approvals", settings),
        // History.
        GuardPiece::Alert(_)
        | GuardPiece::Counts(_)
        | GuardPiece::AlertsDroppedUntil(_)
        | GuardPiece::Known(_)
        | GuardPiece::Promotion(_)
        | GuardPiece::PromotionMakers(..)
        | GuardPiece::RulesChanged(_) => None,
    }
}

fn of_rotation(piece: &RotationPiece) -> Reported {
    match piece {
        RotationPiece::Connection(home, connection) => in_environment("connections", home, &connection.name, connection),
        RotationPiece::Schedule(home, schedule) => at_path("rotation schedules", home, schedule.target.to_string(), schedule),
        RotationPiece::Approvals(home, approvals) => setting(home, "emergency approvals", approvals),
        // History and progress.
        RotationPiece::Wish(..)
        | RotationPiece::Run(..)
        | RotationPiece::Read(..)
        | RotationPiece::Emergency(..)
        | RotationPiece::Kept(..)
        | RotationPiece::Generated(..)
        | RotationPiece::Ledger(..)
        | RotationPiece::InTarget(..) => None,
    }
}

fn in_cluster(kind: &'static str, capability: Capability, name: &dyn Display, contents: impl Serialize) -> Reported {
    Some((ObjectId { kind, location: Location::Cluster(capability), name: name.to_string() }, fingerprint(contents)))
}

fn in_environment(kind: &'static str, home: &EnvironmentName, name: &dyn Display, contents: impl Serialize) -> Reported {
    Some((
        ObjectId { kind, location: Location::Environment(home.clone(), Governance), name: name.to_string() },
        fingerprint(contents),
    ))
}

fn at_path(kind: &'static str, home: &EnvironmentName, name: String, contents: impl Serialize) -> Reported {
    Some((ObjectId { kind, location: Location::Path(home.clone()), name }, fingerprint(contents)))
}

fn setting(home: &EnvironmentName, name: &str, contents: impl Serialize) -> Reported {
    in_environment("environment settings", home, &name, contents)
}

fn cluster_setting(name: &str, contents: impl Serialize) -> Reported {
    in_cluster("cluster settings", Governance, &name, contents)
}

fn fingerprint(contents: impl Serialize) -> u64 {
    let mut hasher = DefaultHasher::new();
    proto_record::codec::with_encoded(proto_record::codec::Kind::Row, &contents, |bytes| hasher.write(bytes));
    hasher.finish()
}
