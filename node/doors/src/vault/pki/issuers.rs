//! `issuer/`: the CA certificates of a mount.

use super::Desk;
use crate::vault::reply::{Answer, Refusal, done_or, fault};
use crate::vault::times::moment;
use crate::vault::verbatim_settings::{Form, Setting};
use axum::http::StatusCode;
use node_domain::areas::pki::{Authority, Issuer, KeyFamily};
use node_domain::operation::ACL_LEVEL;
use node_services::pki::{URL_LISTS, certificate_pem, chain};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// The usages that every issuer has.
const USAGES: [&str; 4] = ["crl-signing", "issuing-certificates", "ocsp-signing", "read-only"];

/// These are accepted only with values that describe what the issuer does anyway.
const SETTINGS: &[Setting] = &[
    Setting::spelled("usage", Form::Text),
    Setting::spelled("revocation_signature_algorithm", Form::Text),
    Setting::spelled(TEMPLATING, Form::Flag),
];
const TEMPLATING: &str = "enable_aia_url_templating";

/// As Vault says that there is none.
pub(super) fn unknown(reference: &str) -> Refusal {
    fault(&format!("unable to find PKI issuer for reference: {reference}")).recorded()
}

pub(super) async fn read(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let known = desk.seen(&format!("issuer/{reference}")).await?;
    let issuer = known.issuer(reference).ok_or_else(|| unknown(reference))?;
    let written = desk.written(&format!("issuer/{}", issuer.id), SETTINGS).await?;
    Ok(Answer::data(written.shown(shown(desk, &known, issuer))))
}

fn shown(desk: &Desk<'_>, known: &Authority, issuer: &Issuer) -> Value {
    let chain: Vec<String> = chain(known, issuer).iter().map(|der| certificate_pem(der)).collect();
    let [issuing, crl, ocsp] = desk.issuer_urls(issuer.id.as_str());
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
        "issuing_certificates": issuing,
        "crl_distribution_points": crl,
        "delta_crl_distribution_points": [],
        "ocsp_servers": ocsp,
    });
    if let Some(revoked) = issuer.revoked {
        shown["revocation_time"] = (revoked.as_ms() / 1000).into();
        shown["revocation_time_rfc3339"] = moment(Some(revoked)).into();
    }
    shown
}

pub(super) async fn write(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let call = desk.call;
    check_fixed(desk, reference).await?;
    let urls = urls(desk, reference)?;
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
    desk.set_issuer_urls(&id, &urls).await?;
    if let Some(is_so) = truncates {
        desk.set_truncating(&id, is_so).await?;
    }
    let (written, reported) = (desk.written(&format!("issuer/{id}"), SETTINGS).await?, changed(desk, &id)?);
    let request = written.completed(&reported);
    Ok(Answer::data(written.store(&request, reported).await?))
}

/// The lists of URLs that the request sets.
fn urls(desk: &Desk<'_>, reference: &str) -> Result<[Option<Vec<String>>; 3], Refusal> {
    let [issuing, crl, ocsp] = URL_LISTS.map(|list| desk.call.texts(list));
    let lists = [issuing?, crl?, ocsp?];
    let (sent, templating): (Vec<&String>, _) = (lists.iter().flatten().flatten().collect(), desk.call.flag(TEMPLATING)?);
    if !sent.is_empty() {
        desk.vault.check_level(ACL_LEVEL, "an issuer can have its own URLs")?;
    }
    let is_url = |url: &str| url.contains("://") || url.starts_with("{{cluster_");
    if let Some(url) = sent.iter().find(|url| !is_url(url) || !url.bytes().all(|byte| byte.is_ascii_graphic())) {
        return Err(Refusal::bad(format!("invalid URL {url:?}: write it like http://pki.example.org/crl")));
    }
    let stored = desk.known().and_then(|known| Some(desk.issuer_urls(known.issuer(reference)?.id.as_str()))).unwrap_or_default();
    let mut all = lists.iter().zip(&stored).flat_map(|(sent, stored)| sent.as_ref().unwrap_or(stored));
    if templating == Some(false) && all.any(|url| url.contains("{{")) {
        return Err(Refusal::bad(format!("a URL of the issuer is a template, so {TEMPLATING} cannot be false")));
    }
    Ok(lists)
}

/// Refuses values of settings that Vault can change and Holdfast cannot.
async fn check_fixed(desk: &Desk<'_>, reference: &str) -> Result<(), Refusal> {
    let call = desk.call;
    call.refuse_any(&["manual_chain"], "The chain is always built from the issuers of the mount")?;
    let usages = call.texts("usage")?.unwrap_or_default();
    let is_known = usages.iter().all(|usage| USAGES.contains(&usage.as_str()));
    // There is no OCSP responder, and every issuer can be read.
    let is_whole = ["crl-signing", "issuing-certificates"].iter().all(|needed| usages.iter().any(|usage| usage == needed));
    if !(usages.is_empty() || (is_known && is_whole)) {
        return Err(Refusal::bad(
            "usage cannot be changed: every issuer signs certificates and CRLs. Revoke or delete it instead",
        ));
    }
    let Some(asked) = call.nonempty_text("revocation_signature_algorithm")? else { return Ok(()) };
    let known = desk.seen(&format!("issuer/{reference}")).await?;
    let key = known.keys.get(&known.issuer(reference).ok_or_else(|| unknown(reference))?.key);
    let used = match key.map(|key| (key.kind.family, key.kind.bits)) {
        None => return Err(Refusal::bad("revocation_signature_algorithm cannot be set: the issuer has no key")),
        Some((KeyFamily::Rsa, _)) => "SHA256WithRSA",
        Some((KeyFamily::Ec, 384)) => "ECDSAWithSHA384",
        Some((KeyFamily::Ec, 521)) => "ECDSAWithSHA512",
        Some((KeyFamily::Ec, _)) => "ECDSAWithSHA256",
        Some((KeyFamily::Ed25519, _)) => "Ed25519",
    };
    if asked.eq_ignore_ascii_case(used) || (used == "Ed25519" && asked.eq_ignore_ascii_case("PureEd25519")) {
        return Ok(());
    }
    Err(Refusal::bad(format!("revocation_signature_algorithm cannot be changed: this issuer's key signs with {used}")))
}

pub(super) async fn revoke(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    let id = change(desk, reference, None, true).await?;
    Ok(Answer::data(desk.written(&format!("issuer/{id}"), SETTINGS).await?.shown(changed(desk, &id)?)))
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

fn changed(desk: &Desk<'_>, id: &str) -> Result<Value, Refusal> {
    let known = desk.known().unwrap_or_default();
    let issuer = known.issuer(id).ok_or_else(|| unknown(id))?;
    Ok(shown(desk, &known, issuer))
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
    let id = desk.known().and_then(|known| Some(known.issuer(reference)?.id.to_string()));
    remove(desk, reference, "").await?;
    let id = id.as_deref().unwrap_or(reference);
    desk.forget(&format!("issuer/{id}")).await?;
    // The issuer is gone, even if the caller may not change the settings of the mount.
    match desk.set_issuer_urls(id, &URL_LISTS.map(|_| Some(Vec::new()))).await {
        Err(refusal) if refusal.code != StatusCode::FORBIDDEN => return Err(refusal),
        _ => {}
    }
    Ok(Answer::Nothing)
}

pub(super) async fn delete_key(desk: &Desk<'_>, reference: &str) -> Result<Answer, Refusal> {
    remove(desk, "", reference).await
}
