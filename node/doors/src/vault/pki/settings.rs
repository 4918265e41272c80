//! `config/`, and what is done with the list of revoked certificates.

use super::Desk;
use crate::vault::reply::{Answer, Envelope, Refusal};
use crate::vault::times::of_go;
use crate::vault::verbatim_settings::{Form, Setting};
use axum::http::StatusCode;
use node_domain::areas::pki::PkiTerms;
use node_domain::limits::PKI_KEPT_MS;
use proto::v1;
use serde_json::{Value, json};

const CRL_SETTINGS: &[Setting] = &[
    Setting::spelled("expiry", Form::Text),
    Setting::unused("auto_rebuild", Form::Flag, REBUILT),
    Setting::unused("auto_rebuild_grace_period", Form::Text, REBUILT),
    Setting::unused("enable_delta", Form::Flag, NO_DELTA),
    Setting::unused("delta_rebuild_interval", Form::Text, NO_DELTA),
    Setting::unused("ocsp_disable", Form::Flag, NO_OCSP),
    Setting::unused("ocsp_expiry", Form::Text, NO_OCSP),
];
const REBUILT: &str = "the CRL is always rebuilt after a revocation, and when half of its lifetime has passed";
const NO_DELTA: &str = "there are no delta CRLs, and the complete CRL lists each revocation at once";
const NO_OCSP: &str = "there is no OCSP responder";

const TIDY_SETTINGS: &[Setting] = &[
    Setting::unused("enabled", Form::Flag, TIDIED),
    Setting::unused("interval_duration", Form::Seconds, TIDIED),
    Setting::unused("pause_duration", Form::Text, TIDIED),
    Setting::unused("safety_buffer", Form::Seconds, TIDIED),
    Setting::unused("tidy_cert_store", Form::Flag, TIDIED),
    Setting::unused("tidy_revoked_certs", Form::Flag, TIDIED),
    Setting::unused("issuer_safety_buffer", Form::Seconds, ISSUERS_STAY),
    Setting::unused("tidy_expired_issuers", Form::Flag, ISSUERS_STAY),
    Setting::unused("tidy_revoked_cert_issuer_associations", Form::Flag, ISSUERS_STAY),
];
const TIDIED: &str = "certificates are always removed a week after they expire";
const ISSUERS_STAY: &str = "issuers stay until they are deleted";

pub(super) async fn read_urls(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let known = desk.seen("config/urls").await?;
    Ok(Answer::data(urls(desk, &known.terms())))
}

fn urls(desk: &Desk<'_>, terms: &PkiTerms) -> Value {
    let [issuing, crl, ocsp] = desk.written_urls(terms);
    json!({
        "issuing_certificates": issuing,
        "crl_distribution_points": crl,
        "delta_crl_distribution_points": [],
        "ocsp_servers": ocsp,
        "enable_templating": desk.has_templates(),
    })
}

pub(super) async fn write_urls(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let call = desk.call;
    if call.texts("delta_crl_distribution_points")?.is_some_and(|urls| !urls.is_empty()) {
        return Err(Refusal::bad("delta CRLs are not supported"));
    }
    let are_templates = call.flag("enable_templating")?.unwrap_or_else(|| desk.has_templates());
    let [issuing, crl, ocsp] = desk.written_urls(&desk.terms());
    let wanted = [
        call.texts("issuing_certificates")?.unwrap_or(issuing),
        call.texts("crl_distribution_points")?.unwrap_or(crl),
        call.texts("ocsp_servers")?.unwrap_or(ocsp),
    ];
    desk.set_urls(wanted, are_templates).await?;
    Ok(Answer::data(urls(desk, &desk.terms())))
}

pub(super) async fn read_crl(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let reported = crl(&desk.seen("config/crl").await?.terms());
    Ok(Answer::data(desk.written("config/crl", CRL_SETTINGS).await?.shown(reported)))
}

/// The cluster begins a list anew by itself, so half of this is as it is.
fn crl(terms: &PkiTerms) -> Value {
    let hours = terms.crl_ttl_ms / 3_600_000;
    let expiry = if hours * 3_600_000 == terms.crl_ttl_ms { format!("{hours}h") } else { of_go(terms.crl_ttl_ms) };
    json!({
        "expiry": expiry,
        "disable": terms.crl_off,
        "ocsp_disable": true,
        "ocsp_expiry": "12h",
        "auto_rebuild": false,
        "auto_rebuild_grace_period": "12h",
        "enable_delta": false,
        "delta_rebuild_interval": "15m",
        "allow_expired_cert_revocation": true,
    })
}

pub(super) async fn write_crl(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let call = desk.call;
    let written = desk.written("config/crl", CRL_SETTINGS).await?;
    let mut request = written.completed(&crl(&desk.terms()));
    request.body.retain(|_, value| *value != "");
    let (crl_ttl_ms, crl_off) = (call.span_ms("expiry")?, call.flag("disable")?);
    if crl_ttl_ms.is_some() || crl_off.is_some() {
        desk.service().configure(v1::ConfigurePkiRequest { crl_ttl_ms, crl_off, ..desk.change() }).await?;
    } else {
        let path = format!("{}config/crl", desk.mount.place.folder);
        desk.vault.check_may(call, "update", &desk.environment, &path).await?;
    }
    Ok(Answer::data(written.store(&request, crl(&desk.terms())).await?))
}

pub(super) async fn read_auto_tidy(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    desk.seen("config/auto-tidy").await?;
    Ok(Answer::data(desk.written("config/auto-tidy", TIDY_SETTINGS).await?.shown(auto_tidy())))
}

pub(super) async fn write_auto_tidy(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let path = format!("{}config/auto-tidy", desk.mount.place.folder);
    desk.vault.check_may(desk.call, "update", &desk.environment, &path).await?;
    let written = desk.written("config/auto-tidy", TIDY_SETTINGS).await?;
    let request = written.completed(&auto_tidy());
    Ok(Answer::data(written.store(&request, auto_tidy()).await?))
}

/// What the cluster does for every CA, in Vault's terms.
fn auto_tidy() -> Value {
    json!({
        "enabled": true,
        "safety_buffer": PKI_KEPT_MS / 1000,
        "tidy_cert_store": true,
        "tidy_expired_issuers": false,
        "tidy_revoked_cert_issuer_associations": false,
        "tidy_revoked_certs": true,
    })
}

pub(super) async fn read_issuers(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let known = desk.seen("config/issuers").await?;
    Ok(Answer::data(issuers(desk, &known.terms())))
}

fn issuers(desk: &Desk<'_>, terms: &PkiTerms) -> Value {
    json!({ "default": terms.issuer, "default_follows_latest_issuer": desk.follows_latest() })
}

pub(super) async fn write_issuers(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let issuer = desk.call.nonempty_text("default")?;
    let issuer = issuer.ok_or_else(|| Refusal::bad("Invalid issuer specification; must be non-empty and can't be 'default'."))?;
    let follows_latest = desk.call.flag("default_follows_latest_issuer")?;
    desk.service().configure(v1::ConfigurePkiRequest { issuer: Some(issuer), ..desk.change() }).await?;
    if let Some(is_so) = follows_latest {
        desk.set_following(is_so).await?;
    }
    Ok(Answer::data(issuers(desk, &desk.terms())))
}

pub(super) async fn next_crl(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    desk.service().next_crl(desk.asked()).await?;
    Ok(Answer::data(json!({ "success": true })))
}

/// Vault keeps certificates for three days after their end where nobody says it.
const KEPT_MS: u64 = 3 * 24 * 60 * 60 * 1000;

pub(super) async fn tidy(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let call = desk.call;
    let is_wanted = call.is_on("tidy_cert_store")? || call.is_on("tidy_revoked_certs")?;
    let older_than_ms = call.span_ms("safety_buffer")?.unwrap_or(KEPT_MS);
    if older_than_ms == 0 {
        return Err(Refusal::bad("safety_buffer must be greater than zero"));
    }
    let warning = if is_wanted {
        let (environment, authority) = (desk.environment.clone(), desk.authority.clone());
        desk.service().tidy(v1::TidyCertificatesRequest { environment, authority, older_than_ms }).await?;
        "Tidy operation done."
    } else {
        desk.vault.recognize(call).await?;
        "Manual tidy requested but no tidy operations were set: name tidy_cert_store or tidy_revoked_certs."
    };
    let envelope = Envelope { warnings: vec![warning.to_owned()], ..Envelope::default() };
    Ok(Answer::Bare(StatusCode::ACCEPTED, envelope.into_json()))
}
