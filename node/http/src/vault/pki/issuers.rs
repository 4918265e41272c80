//! `issuer/`: the CA certificates of a mount.

use super::PkiContext;
use crate::vault::reply::{Refusal, Reply, ignore_code, internal_error};
use crate::vault::times::rfc3339;
use crate::vault::verbatim_settings::{JsonType, Setting};
use axum::http::StatusCode;
use node_domain::areas::pki::{Authority, Issuer, KeyFamily};
use node_services::pki::{URL_LISTS, certificate_pem, chain};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

/// The usages that every issuer has.
const USAGES: [&str; 4] = ["crl-signing", "issuing-certificates", "ocsp-signing", "read-only"];

/// Settings that are read back as written. Each is accepted only with a value that matches the issuer's actual behaviour.
const SETTINGS: &[Setting] = &[
    Setting::enforced("usage", JsonType::Text),
    Setting::enforced("revocation_signature_algorithm", JsonType::Text),
    Setting::enforced(TEMPLATING, JsonType::Flag),
];
const TEMPLATING: &str = "enable_aia_url_templating";

/// Vault's error for an unknown issuer.
pub(super) fn unknown_issuer(reference: &str) -> Refusal {
    internal_error(&format!("unable to find PKI issuer for reference: {reference}")).recorded()
}

pub(super) async fn read(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    let ca = ctx.read_ca(&format!("issuer/{reference}")).await?;
    let issuer = ca.issuer(reference).ok_or_else(|| unknown_issuer(reference))?;
    let verbatim = ctx.load_verbatim(&format!("issuer/{}", issuer.id), SETTINGS).await?;
    Ok(Reply::data(verbatim.overlay(to_response(ctx, &ca, issuer))))
}

fn to_response(ctx: &PkiContext<'_>, ca: &Authority, issuer: &Issuer) -> Value {
    let chain: Vec<String> = chain(ca, issuer).iter().map(|der| certificate_pem(der)).collect();
    let [issuing, crl, ocsp] = ctx.issuer_urls(issuer.id.as_str());
    let mut data = json!({
        "issuer_id": issuer.id.as_str(),
        "issuer_name": issuer.name,
        "key_id": if ca.keys.contains_key(&issuer.key) { issuer.key.as_str() } else { "" },
        "certificate": certificate_pem(&issuer.certificate),
        "manual_chain": null,
        "ca_chain": chain,
        "leaf_not_after_behavior": if ctx.truncates(issuer) { "truncate" } else { "err" },
        "usage": USAGES.join(","),
        "revocation_signature_algorithm": "",
        "revoked": issuer.revoked.is_some(),
        "issuing_certificates": issuing,
        "crl_distribution_points": crl,
        "delta_crl_distribution_points": [],
        "ocsp_servers": ocsp,
    });
    if let Some(revoked) = issuer.revoked {
        data["revocation_time"] = (revoked.as_ms() / 1000).into();
        data["revocation_time_rfc3339"] = rfc3339(Some(revoked)).into();
    }
    data
}

pub(super) async fn write(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    let call = ctx.call;
    check_fixed(ctx, reference).await?;
    let urls = parse_urls(ctx, reference)?;
    let truncates = match call.text("leaf_not_after_behavior")?.unwrap_or_default().as_str() {
        "" => None,
        "err" => Some(false),
        "truncate" => Some(true),
        "permit" => return Err(Refusal::invalid("a certificate cannot outlive its issuer: use truncate")),
        _ => {
            let why = "Unknown value for field `leaf_not_after_behavior`. Possible values are `err`, `truncate`, and `permit`.";
            return Err(Refusal::invalid(why));
        }
    };
    let id = change(ctx, reference, call.text("issuer_name")?, false).await?;
    ctx.set_issuer_urls(&id, &urls).await?;
    if let Some(enabled) = truncates {
        ctx.set_truncates(&id, enabled).await?;
    }
    let verbatim = ctx.load_verbatim(&format!("issuer/{id}"), SETTINGS).await?;
    let effective = load_response(ctx, &id)?;
    let request = verbatim.complete_request(&effective);
    Ok(Reply::data(verbatim.store(&request, effective).await?))
}

/// The lists of URLs that the request sets.
fn parse_urls(ctx: &PkiContext<'_>, reference: &str) -> Result<[Option<Vec<String>>; 3], Refusal> {
    let [issuing, crl, ocsp] = URL_LISTS.map(|list| ctx.call.texts(list));
    let lists = [issuing?, crl?, ocsp?];
    let sent: Vec<&String> = lists.iter().flatten().flatten().collect();
    let templating = ctx.call.flag(TEMPLATING)?;
    let is_url = |url: &str| url.contains("://") || url.starts_with("{{cluster_");
    if let Some(url) = sent.iter().find(|url| !is_url(url) || !url.bytes().all(|byte| byte.is_ascii_graphic())) {
        return Err(Refusal::invalid(format!("invalid URL {url:?}: write it like http://pki.example.org/crl")));
    }
    let stored = ctx.local_ca().and_then(|ca| Some(ctx.issuer_urls(ca.issuer(reference)?.id.as_str()))).unwrap_or_default();
    let mut all = lists.iter().zip(&stored).flat_map(|(sent, stored)| sent.as_ref().unwrap_or(stored));
    if templating == Some(false) && all.any(|url| url.contains("{{")) {
        return Err(Refusal::invalid(format!("a URL of the issuer is a template, so {TEMPLATING} cannot be false")));
    }
    Ok(lists)
}

/// Refuses values of settings that Vault can change and Holdfast cannot.
async fn check_fixed(ctx: &PkiContext<'_>, reference: &str) -> Result<(), Refusal> {
    let call = ctx.call;
    call.refuse_any(&["manual_chain"], "The chain is always built from the issuers of the mount")?;
    let usages = call.texts("usage")?.unwrap_or_default();
    let is_known = usages.iter().all(|usage| USAGES.contains(&usage.as_str()));
    // Only these two usages must be listed: `ocsp-signing` is irrelevant without an OCSP responder, and `read-only` always
    // applies.
    let has_required = ["crl-signing", "issuing-certificates"].iter().all(|needed| usages.iter().any(|usage| usage == needed));
    if !(usages.is_empty() || (is_known && has_required)) {
        return Err(Refusal::invalid(
            "usage cannot be changed: every issuer signs certificates and CRLs. Revoke or delete it instead",
        ));
    }
    let Some(requested) = call.nonempty_text("revocation_signature_algorithm")? else { return Ok(()) };
    let ca = ctx.read_ca(&format!("issuer/{reference}")).await?;
    let key = ca.keys.get(&ca.issuer(reference).ok_or_else(|| unknown_issuer(reference))?.key);
    let used = match key.map(|key| (key.kind.family, key.kind.bits)) {
        None => return Err(Refusal::invalid("revocation_signature_algorithm cannot be set: the issuer has no key")),
        Some((KeyFamily::Rsa, _)) => "SHA256WithRSA",
        Some((KeyFamily::Ec, 384)) => "ECDSAWithSHA384",
        Some((KeyFamily::Ec, 521)) => "ECDSAWithSHA512",
        Some((KeyFamily::Ec, _)) => "ECDSAWithSHA256",
        Some((KeyFamily::Ed25519, _)) => "Ed25519",
    };
    if requested.eq_ignore_ascii_case(used) || (used == "Ed25519" && requested.eq_ignore_ascii_case("PureEd25519")) {
        return Ok(());
    }
    Err(Refusal::invalid(format!("revocation_signature_algorithm cannot be changed: this issuer's key signs with {used}")))
}

pub(super) async fn revoke(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    let id = change(ctx, reference, None, true).await?;
    Ok(Reply::data(ctx.load_verbatim(&format!("issuer/{id}"), SETTINGS).await?.overlay(load_response(ctx, &id)?)))
}

/// Changes an issuer, and returns its id.
async fn change(ctx: &PkiContext<'_>, reference: &str, name: Option<String>, revoke: bool) -> Result<String, Refusal> {
    let id = ctx.local_ca().and_then(|ca| Some(ca.issuer(reference)?.id.to_string()));
    let id = id.unwrap_or_else(|| reference.to_owned());
    let environment = ctx.environment.clone();
    let authority = ctx.authority.clone();
    let request = v1::ChangePkiIssuerRequest { environment, authority, issuer: id.clone(), name, revoke };
    match ctx.service().change_issuer(request).await {
        Err(status) if status.code() == Code::NotFound => Err(unknown_issuer(reference)),
        Err(status) => Err(status.into()),
        // Before the change, this node may not have known the issuer yet.
        Ok(_) => Ok(ctx.local_ca().and_then(|ca| Some(ca.issuer(&id)?.id.to_string())).unwrap_or(id)),
    }
}

fn load_response(ctx: &PkiContext<'_>, id: &str) -> Result<Value, Refusal> {
    let ca = ctx.local_ca().unwrap_or_default();
    let issuer = ca.issuer(id).ok_or_else(|| unknown_issuer(id))?;
    Ok(to_response(ctx, &ca, issuer))
}

/// Deletes an issuer or a key. A missing one is not an error.
async fn remove(ctx: &PkiContext<'_>, issuer: &str, key: &str) -> Result<Reply, Refusal> {
    let request = v1::DeletePkiRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        issuer: issuer.to_owned(),
        key: key.to_owned(),
        issuers: false,
    };
    ignore_code(ctx.service().delete(request).await, Code::NotFound)?;
    Ok(Reply::NoContent)
}

pub(super) async fn delete(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    let id = ctx.local_ca().and_then(|ca| Some(ca.issuer(reference)?.id.to_string()));
    remove(ctx, reference, "").await?;
    let id = id.as_deref().unwrap_or(reference);
    ctx.delete_verbatim(&format!("issuer/{id}")).await?;
    // The issuer is gone, even if the caller may not change the settings of the mount.
    match ctx.set_issuer_urls(id, &URL_LISTS.map(|_| Some(Vec::new()))).await {
        Err(refusal) if refusal.code != StatusCode::FORBIDDEN => return Err(refusal),
        _ => {}
    }
    Ok(Reply::NoContent)
}

pub(super) async fn delete_key(ctx: &PkiContext<'_>, reference: &str) -> Result<Reply, Refusal> {
    remove(ctx, "", reference).await
}
