//! Certificates and keys that an authority signs by.

use super::Desk;
use crate::vault::answer::{Answer, Refusal, done_or, fault};
use crate::vault::times::moment;
use node_domain::areas::pki::{Authority, Issuer};
use node_services::pki::{certificate_pem, chain};
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::Code;

/// The usages that every issuer has.
const USAGES: [&str; 4] = ["read-only", "issuing-certificates", "crl-signing", "ocsp-signing"];

/// Settings of an issuer that can be changed in Vault and not in Holdfast, with their fixed values. `config/urls` sets the URLs
/// of all issuers.
const FIXED: [(&str, &[&str]); 6] = [
    ("manual_chain", &[]),
    ("usage", &USAGES),
    ("revocation_signature_algorithm", &[]),
    ("issuing_certificates", &[]),
    ("crl_distribution_points", &[]),
    ("ocsp_servers", &[]),
];

/// As Vault says that there is none.
fn unknown(reference: &str) -> Refusal {
    fault(&format!("unable to find PKI issuer for reference: {reference}")).recorded()
}

pub(super) async fn read(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let known = desk.seen(&format!("issuer/{reference}")).await?;
    let issuer = known.issuer(reference).ok_or_else(|| unknown(reference))?;
    Ok(Answer::data(shown(desk, &known, issuer)))
}

fn shown(desk: &Desk<'_>, known: &Authority, issuer: &Issuer) -> Value {
    let chain: Vec<String> = chain(known, issuer).iter().map(|der| certificate_pem(der)).collect();
    let mut shown = json!({
        "issuer_id": issuer.id.as_str(),
        "issuer_name": issuer.name,
        "key_id": if known.keys.contains_key(&issuer.key) { issuer.key.as_str() } else { "" },
        "certificate": certificate_pem(&issuer.certificate),
        "manual_chain": null,
        "ca_chain": chain,
        "leaf_not_after_behavior": if desk.truncates(issuer) { "truncate" } else { "err" },
        "usage": USAGES.join(","),
        "revocation_signature_algorithm": "",
        "revoked": issuer.revoked.is_some(),
        // An issuer has no URLs of its own: its certificates have those of `config/urls`.
        "issuing_certificates": [],
        "crl_distribution_points": [],
        "delta_crl_distribution_points": [],
        "ocsp_servers": [],
    });
    if let Some(revoked) = issuer.revoked {
        shown["revocation_time"] = (revoked.as_ms() / 1000).into();
        shown["revocation_time_rfc3339"] = moment(Some(revoked)).into();
    }
    shown
}

pub(super) async fn write(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let call = desk.call;
    for (fixed, usual) in FIXED {
        let mut said = call.texts(fixed)?.unwrap_or_default();
        said.retain(|text| !text.is_empty());
        if !said.is_empty() && (said.len() != usual.len() || usual.iter().any(|word| !said.iter().any(|text| text == word))) {
            return Err(Refusal::bad(format!(
                "{fixed} cannot be changed: only the name and leaf_not_after_behavior of an issuer can"
            )));
        }
    }
    let truncates = match call.text("leaf_not_after_behavior")?.unwrap_or_default().as_str() {
        "" => None,
        "err" => Some(false),
        "truncate" => Some(true),
        "permit" => return Err(Refusal::bad("a certificate cannot outlive its issuer: use truncate")),
        _ => {
            let why = "Unknown value for field `leaf_not_after_behavior`. Possible values are `err`, `truncate`, and `permit`.";
            return Err(Refusal::bad(why));
        }
    };
    let id = change(desk, reference, call.text("issuer_name")?, false).await?;
    if let Some(is_so) = truncates {
        desk.set_truncating(&id, is_so).await?;
    }
    changed(desk, &id)
}

pub(super) async fn revoke(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let id = change(desk, reference, None, true).await?;
    changed(desk, &id)
}

/// Changes an issuer, and returns its id.
async fn change(desk: &Desk<'_>, reference: &str, name: Option<String>, revoke: bool) -> Result<String, Refusal> {
    let id = desk.known().and_then(|known| Some(known.issuer(reference)?.id.to_string()));
    let id = id.unwrap_or_else(|| reference.to_owned());
    let (environment, authority) = (desk.environment.clone(), desk.authority.clone());
    let asked = v1::ChangePkiIssuerRequest { environment, authority, issuer: id.clone(), name, revoke };
    match desk.service().change_issuer(asked).await {
        Err(status) if status.code() == Code::NotFound => Err(unknown(reference)),
        Err(status) => Err(status.into()),
        // Before the change, this node may not have known the issuer yet.
        Ok(_) => Ok(desk.known().and_then(|known| Some(known.issuer(&id)?.id.to_string())).unwrap_or(id)),
    }
}

fn changed(desk: &Desk<'_>, id: &str) -> Result<Answer, Refusal> {
    let known = desk.known().unwrap_or_default();
    let issuer = known.issuer(id).ok_or_else(|| unknown(id))?;
    Ok(Answer::data(shown(desk, &known, issuer)))
}

/// Deletes one thing; what is not there is gone.
async fn remove(desk: &Desk<'_>, issuer: &str, key: &str) -> Result<Answer, Refusal> {
    let asked = v1::DeletePkiRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        issuer: issuer.to_owned(),
        key: key.to_owned(),
        issuers: false,
    };
    done_or(desk.service().delete(asked).await, Code::NotFound)?;
    Ok(Answer::Nothing)
}

pub(super) async fn delete(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    remove(desk, reference, "").await
}

pub(super) async fn delete_key(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    remove(desk, "", reference).await
}

pub(super) async fn list_keys(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let known = desk.seen("keys").await?;
    if known.keys.is_empty() {
        return Err(Refusal::missing());
    }
    let names = known.keys.values().map(|key| (key.id.to_string(), json!({ "key_name": key.name })));
    let names: Map<String, Value> = names.collect();
    Ok(Answer::data(json!({ "keys": names.keys().collect::<Vec<_>>(), "key_info": names })))
}

pub(super) async fn read_key(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let known = desk.seen(&format!("key/{reference}")).await?;
    let key =
        known.key(reference).ok_or_else(|| fault(&format!("unable to find PKI key for reference: {reference}")).recorded())?;
    Ok(Answer::data(json!({ "key_id": key.id.as_str(), "key_name": key.name, "key_type": key.kind.family.word() })))
}
