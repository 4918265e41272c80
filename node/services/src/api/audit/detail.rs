//! Renders the detail of an audit record as JSON: what was changed or issued.
//!
//! The detail is derived from the serialized event, so new kinds of events need no code here. Hashes, keys and ciphertext are
//! left out.

use crate::api::policy_rules::rule_to_proto;
use node_domain::areas::AreaEvent;
use node_domain::areas::administration::{AdminChange, AdminRequest, PolicyEdit};
use node_domain::areas::changes::{Change, ChangesEvent};
use node_domain::areas::pki::PkiEvent;
use node_domain::operation::Operation;
use node_domain::policy::Rule;
use node_domain::{Event, Rejection, role_ids};
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use serde_json::{Map, Value, json};
use storage_crypto::hex;
use x509_parser::extensions::GeneralName;

/// The maximum size of a detail. A larger one is replaced by its size, and is available only in an audit export.
const BYTES_MAX: usize = 128 << 10;
/// Fields that the record already shows, and credentials.
const OMITTED: [&str; 10] =
    ["on", "operation", "password", "place", "recovery", "request", "role_id", "sealed", "secret", "totp"];
/// Fields that are a time in microseconds.
const TIMES: [&str; 7] = ["begins", "created", "ends", "expires", "expires_latest", "revoked", "updated"];
/// Lengths of byte arrays that are ids: accessors and UUIDs. Longer ones are hashes, keys or certificates.
const ID_BYTES: [usize; 2] = [12, 16];

/// Returns a record's detail as JSON. It is empty for a secret read, a refused request, and an event that this release cannot
/// decode.
pub(super) fn to_json(leaf: &Leaf<'_>) -> String {
    if leaf.outcome != Outcome::Done || leaf.operation == Operation::SecretRead as u16 {
        return String::new();
    }
    let Ok(event) = codec::decode::<Event>(Kind::Event, leaf.detail) else { return String::new() };
    // Records of earlier releases contain role ids.
    let event = role_ids::masked(&event).unwrap_or(event);
    let mut detail = match &event {
        Event::Observed { .. } => Value::Null,
        Event::PolicyPut { rules, version, .. } => {
            json!({ "rules": rules.iter().map(rule).collect::<Vec<_>>(), "version": version })
        }
        Event::Area(AreaEvent::Pki(PkiEvent::Issued { certificate, .. })) => {
            let mut rendered = serde_json::to_value(certificate).unwrap_or_else(|_| json!({}));
            rendered["alternative_names"] = alternative_names(&certificate.der).into();
            rendered
        }
        _ => without_variant_names(serde_json::to_value(&event).unwrap_or_default()),
    };
    if let Event::Area(AreaEvent::Changes(ChangesEvent::Proposed { proposal, .. })) = &event
        && let Change::Admin(change) = &proposal.change
    {
        detail["proposal"]["change"] = admin_change(change);
    }
    if let Some(fields) = detail.as_object_mut() {
        fields.retain(|name, value| name != "environment" && value.as_str() != Some(leaf.subject));
        if let Event::Area(AreaEvent::Changes(ChangesEvent::Proposed { proposal, .. })) = &event {
            fields.insert("summary".to_owned(), proposal.change.summary().into());
        }
    }
    let text = format_field("", detail).filter(Value::is_object).map(|detail| detail.to_string()).unwrap_or_default();
    if text.len() > BYTES_MAX { json!({ "omitted_bytes": text.len() }).to_string() } else { text }
}

/// Returns the code that a refusal was recorded with. It is empty for other records, and for refusals from before codes existed.
pub(super) fn reason_code(leaf: &Leaf<'_>) -> String {
    match (leaf.outcome != Outcome::Done).then(|| codec::decode::<Event>(Kind::Event, leaf.detail)) {
        Some(Ok(Event::Refused { rejection: Rejection::Recorded(recorded), .. })) => recorded.code,
        _ => String::new(),
    }
}

/// Describes an administrative request. Its stored form is in the field `request`, which is omitted.
fn admin_change(change: &AdminChange) -> Value {
    let request = &change.request;
    let mut rendered = json!({
        "kind": change.kind(),
        "summary": change.summary(),
        "grantee": request.target().map(|target| target.to_string()),
        "policies": request.policies().iter().map(ToString::to_string).collect::<Vec<_>>(),
        "ttl_ms": request.grant().map(|grant| grant.ttl_ms),
    });
    if let AdminRequest::Edit(PolicyEdit { rules: Some(rules), .. }) = request {
        rendered["rules"] = rules.iter().map(rule).collect();
    }
    if let AdminRequest::Access(access) = request {
        rendered["rules"] = access.rule().iter().map(rule).collect();
    }
    rendered
}

fn rule(rule: &Rule) -> Value {
    let rendered = rule_to_proto(rule);
    let mut rule = json!({
        "environment": rendered.environment,
        "path": rendered.path,
        "capabilities": rendered.capabilities,
        "conditions": serde_json::to_value(&rule.conditions).unwrap_or_default(),
    });
    rule["effect"] = if rendered.deny { "deny" } else { "allow" }.into();
    rule
}

fn alternative_names(der: &[u8]) -> Vec<String> {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(der) else { return Vec::new() };
    let Ok(Some(names)) = certificate.subject_alternative_name() else { return Vec::new() };
    let render = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(text) | GeneralName::RFC822Name(text) | GeneralName::URI(text) => (*text).to_owned(),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(std::net::IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(std::net::IpAddr::from));
            address.map_or_else(|_| hex::encode(bytes), |address| address.to_string())
        }
        other => other.to_string(),
    };
    names.value.general_names.iter().map(render).collect()
}

/// Strips the enum variant names that wrap an event's fields. The record's operation already identifies the kind of event.
fn without_variant_names(mut value: Value) -> Value {
    while let Value::Object(fields) = &mut value
        && fields.len() == 1
        && fields.keys().all(|name| name.starts_with(char::is_uppercase))
    {
        value = fields.values_mut().next().map(Value::take).unwrap_or_default();
    }
    value
}

/// Formats the field `name` for auditors. Returns `None` if it is empty or hidden.
fn format_field(name: &str, value: Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::String(text) if text.is_empty() => None,
        Value::Number(number) if TIMES.contains(&name) => {
            let time = jiff::Timestamp::from_microsecond(number.as_i64().filter(|time| *time > 0)?).ok()?;
            Some(time.to_string().into())
        }
        Value::Array(items) => match as_bytes(&items).filter(|_| name != "versions") {
            Some(bytes) => ID_BYTES.contains(&bytes.len()).then(|| hex::encode(&bytes).into()),
            None => Some(items.into_iter().filter_map(|item| format_field("", item)).collect::<Vec<_>>())
                .filter(|items| !items.is_empty())
                .map(Value::from),
        },
        // Users choose the keys of these maps, so their entries are not filtered or reformatted.
        Value::Object(fields) if ["bound_claims", "critical_options", "custom", "extensions", "metadata"].contains(&name) => {
            (!fields.is_empty()).then(|| fields.into())
        }
        Value::Object(fields) => {
            let visible = fields.into_iter().filter(|(name, value)| !is_omitted(name, value));
            let visible = visible.filter_map(|(name, value)| format_field(&name, value).map(|value| (name, value)));
            Some(visible.collect::<Map<_, _>>()).filter(|fields| !fields.is_empty()).map(Value::from)
        }
        other => Some(other),
    }
}

/// `secret` is a secret's numeric id in some events, and the settings of a new secret id in others.
fn is_omitted(name: &str, value: &Value) -> bool {
    OMITTED.contains(&name) && !(name == "secret" && value.is_object())
}

/// A list of at least 12 small numbers is a byte array.
fn as_bytes(items: &[Value]) -> Option<Vec<u8>> {
    let bytes = items.iter().map(|item| u8::try_from(item.as_u64()?).ok());
    (items.len() >= ID_BYTES[0]).then(|| bytes.collect()).flatten()
}
