//! Field metadata that the protobuf schema lacks: which fields of each object kind are keys, restrictions or credentials.

use node_domain::Rejection;
use node_services::request::ObjectKey;
use prost_reflect::{DynamicMessage, MethodDescriptor, ReflectMessage, Value};
use proto::edits::ObjectKind;

/// The kind of change that makes a field less restrictive.
#[derive(Clone, Copy)]
pub(crate) enum Weakened {
    /// It becomes empty or false. For a map, it loses an entry.
    Cleared,
    /// It was empty or false.
    Set,
    /// It is cleared, or admits something that it did not: another name, pattern or network.
    Widened,
    /// The reverse of `Widened`, for a field that selects what is protected.
    Narrowed,
    /// A list loses an item.
    Shrunk,
    /// A maximum grows or is removed.
    Raised,
    /// A number grows, also from 0.
    Increased,
    Lowered,
    Becomes(&'static str),
}

impl Weakened {
    /// Whether the field grants something, such as a network or a lifetime. The others take away from a safeguard.
    pub(crate) fn only_widens(self) -> bool {
        matches!(self, Set | Widened | Raised | Increased)
    }
}

use Weakened::{Becomes, Cleared, Increased, Lowered, Narrowed, Raised, Set, Shrunk, Widened};

type Fields = &'static [&'static str];

pub(crate) struct Schema {
    pub(crate) key: Fields,
    /// The field of the write request that contains the object, if it is not the request itself.
    body: &'static str,
    /// Whether fields that the write request omits keep their stored values.
    pub(crate) is_partial: bool,
    pub(crate) changes_access: bool,
    /// Whether deleting the object removes a protection.
    pub(crate) is_safeguard: bool,
    /// Fields that hold credentials. Their values are never shown.
    pub(crate) credentials: Fields,
    /// Where the credentials are sent. Only the origin of a URL is shown.
    pub(crate) destinations: Fields,
}

const NAMED: Schema = Schema {
    key: &["name"],
    body: "",
    is_partial: false,
    changes_access: false,
    is_safeguard: false,
    credentials: &[],
    destinations: &[],
};
const ACCESS_CONTROL: Schema = Schema { changes_access: true, ..NAMED };
const IN_ENVIRONMENT: Schema = Schema { key: &["environment", "name"], ..NAMED };

impl Schema {
    pub(crate) fn for_kind(kind: ObjectKind) -> Schema {
        use ObjectKind as K;
        match kind {
            K::Policy => Schema { body: "policy", ..ACCESS_CONTROL },
            K::Role | K::User | K::Machine | K::CertRole | K::Issuer | K::Entity | K::Group | K::Pipeline => ACCESS_CONTROL,
            K::BreakGlassProfile | K::Person => ACCESS_CONTROL,
            K::Token => Schema { key: &["accessor"], ..ACCESS_CONTROL },
            K::Environment => Schema { is_partial: true, ..ACCESS_CONTROL },
            K::ValueRule => Schema { body: "rule", is_safeguard: true, ..NAMED },
            K::AlertSink => Schema {
                is_safeguard: true,
                credentials: &["webhook.secret", "smtp.password", "slack.url", "teams.url", "pagerduty.routing_key"],
                destinations: &["webhook.url", "smtp.host", "smtp.port", "smtp.oauth_token_url", "pagerduty.url"],
                ..NAMED
            },
            K::AuditStream => Schema {
                is_safeguard: true,
                credentials: &["credential", "private_key"],
                destinations: &["address", "ca_pem"],
                ..NAMED
            },
            K::AuditRetention => Schema { key: &["environment"], ..NAMED },
            K::Connection | K::CredentialRole | K::Store | K::Route | K::Proxy | K::SshRole => IN_ENVIRONMENT,
            K::Schedule => Schema { key: &["environment", "path", "folder", "type"], ..NAMED },
            K::PkiRole => Schema { key: &["environment", "authority", "name"], ..NAMED },
            K::PkiAuthority => Schema { key: &["environment", "authority"], is_partial: true, ..NAMED },
            K::TransitKey => Schema { is_partial: true, ..IN_ENVIRONMENT },
            K::DetectionRule => Schema { is_partial: true, ..NAMED },
            K::Lockout => Schema { key: &[], ..NAMED },
            K::Expiry => Schema { key: &["type"], is_partial: true, ..NAMED },
            K::Pdca => Schema { key: &[], is_partial: true, ..NAMED },
        }
    }

    pub(crate) fn body_mut<'a>(&self, request: &'a mut DynamicMessage) -> &'a mut DynamicMessage {
        match request.descriptor().get_field_by_name(self.body) {
            Some(field) => request.get_field_mut(&field).as_message_mut().expect("the body of a request is a message"),
            None => request,
        }
    }

    pub(crate) fn extract_key(&self, request: &DynamicMessage) -> ObjectKey {
        let body = request.get_field_by_name(self.body);
        let body = body.as_deref().and_then(Value::as_message).unwrap_or(request);
        let entry = |field: &&str| Some(((*field).to_owned(), body.get_field_by_name(field)?.as_str()?.to_owned()));
        ObjectKey(self.key.iter().filter_map(entry).collect())
    }

    /// A request that has only those fields of the key that the method takes.
    pub(crate) fn request(&self, method: &MethodDescriptor, key: &ObjectKey) -> DynamicMessage {
        let mut request = DynamicMessage::new(method.input());
        let body = self.body_mut(&mut request);
        for field in body.descriptor().fields().filter(|field| self.key.contains(&field.name())) {
            body.set_field(&field, Value::String(key.get(field.name()).to_owned()));
        }
        request
    }

    pub(crate) fn check_key(&self, key: &ObjectKey) -> Result<(), Rejection> {
        match key.0.keys().find(|field| !self.key.contains(&field.as_str())) {
            Some(unknown) => Err(Rejection::invalid(format!("unknown key field {unknown:?}; expected: {:?}", self.key))),
            None => Ok(()),
        }
    }

    /// Returns the object's display name, such as `production:orders-db`.
    pub(crate) fn name(&self, key: &ObjectKey) -> String {
        self.key.iter().map(|field| key.get(field)).filter(|part| !part.is_empty()).collect::<Vec<_>>().join(":")
    }
}

const BINDINGS: (Weakened, Fields) = (Widened, &["grants.networks", "grants.environments"]);
const LIFETIME: (Weakened, Fields) = (Increased, &["grants.ttl_ms", "grants.ttl_ms_max"]);

/// The fields of a kind that restrict something. Deny rules and the conditions of rules are compared in `report`.
pub(crate) fn restrictions(kind: ObjectKind) -> &'static [(Weakened, Fields)] {
    use ObjectKind as K;
    match kind {
        K::Policy | K::Role | K::Entity | K::Group | K::Token | K::Person | K::Pdca | K::Expiry => &[],
        K::User => &[BINDINGS, LIFETIME, (Cleared, &["requires_totp"])],
        K::Machine => &[BINDINGS, LIFETIME],
        K::CertRole => &[BINDINGS, LIFETIME, (Widened, &["san_globs", "common_names"])],
        K::Issuer => &[BINDINGS, LIFETIME, (Widened, &["bound_claims"]), (Set, &["any_subject"])],
        K::Pipeline => &[(Widened, &["bound_claims", "bound_cidrs"]), (Set, &["allow_pull_requests"]), (Raised, &["ttl_ms"])],
        K::BreakGlassProfile => &[
            (Cleared, &["require_mfa", "require_signature", "reviewers"]),
            (Set, &["allow_permission_changes", "allow_lasting_credentials"]),
            (Raised, &["ttl_ms_max", "review_within_ms"]),
            (Lowered, &["approvals"]),
        ],
        K::Environment => &[(Lowered, &["approvals", "emergency_approvals"])],
        K::ValueRule => &[
            (Cleared, &["regex", "json_schema"]),
            (Narrowed, &["type", "environment", "path"]),
            (Shrunk, &["classes"]),
            (Raised, &["max_length", "ttl_ms_max"]),
            (Lowered, &["min_length"]),
            (Becomes("allow"), &["reuse"]),
        ],
        K::AlertSink => &[
            (Cleared, &["webhook.secret"]),
            (Becomes("none"), &["smtp.tls"]),
            (Becomes("critical"), &["least"]),
            (Narrowed, &["kinds"]),
        ],
        K::AuditStream => &[(Cleared, &["ca_pem"])],
        K::AuditRetention => &[(Lowered, &["keep_ms"])],
        K::Connection => &[(Cleared, &["ca_pem"]), (Set, &["tls_off", "verify_ca"])],
        K::Schedule => &[(Cleared, &["connection"])],
        K::CredentialRole => &[(Raised, &["ttl_ms_max"])],
        K::Store => &[
            (Cleared, &["options.kms-key", "options.external-id", "options.role", "options.ca-cert", "options.keep-versions"]),
            (Set, &["options.allow-http"]),
        ],
        K::Route => &[(Cleared, &["prefix", "type", "field"]), (Shrunk, &["tags"]), (Raised, &["stale_max_ms"])],
        K::Proxy => {
            &[(Cleared, &["upstream_ca"]), (Raised, &["rate_limit"]), (Lowered, &["rate_window_ms"]), (Widened, &["allow"])]
        }
        K::SshRole => &[
            (Cleared, &["certificates.critical_options", "certificates.key_sizes"]),
            (Set, &["certificates.no_principals", "passwords.any_address"]),
            (Shrunk, &["passwords.excluded_networks"]),
            (Raised, &["certificates.ttl_ms_max"]),
        ],
        K::PkiRole => &[
            (Cleared, &["hosts_only", "type"]),
            (Set, &["any_name", "bare_domains", "subdomains", "globs", "wildcards", "localhost", "ips"]),
            (Raised, &["ttl_ms_max"]),
        ],
        K::PkiAuthority => &[(Becomes("true"), &["crl_off"])],
        K::TransitKey => {
            &[(Set, &["exportable", "plaintext_backup", "deletion_allowed"]), (Lowered, &["min_decryption_version"])]
        }
        K::DetectionRule => &[(Cleared, &["enabled"])],
        K::Lockout => &[(Lowered, &["period_ms"])],
    }
}
