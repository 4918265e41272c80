//! The PKI endpoints `config/`, `crl/rotate` and `tidy`.

use super::PkiContext;
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::times::go_duration;
use crate::vault::verbatim_settings::{JsonType, Setting};
use axum::http::StatusCode;
use node_domain::areas::pki::PkiSettings;
use node_domain::limits::PKI_RETENTION_MS;
use proto::v1;
use serde_json::{Value, json};

const CRL_SETTINGS: &[Setting] = &[
    Setting::enforced("expiry", JsonType::Text),
    Setting::unused("auto_rebuild", JsonType::Flag, ALWAYS_REBUILT),
    Setting::unused("auto_rebuild_grace_period", JsonType::Text, ALWAYS_REBUILT),
    Setting::unused("enable_delta", JsonType::Flag, NO_DELTA),
    Setting::unused("delta_rebuild_interval", JsonType::Text, NO_DELTA),
    Setting::unused("ocsp_disable", JsonType::Flag, NO_OCSP),
    Setting::unused("ocsp_expiry", JsonType::Text, NO_OCSP),
];
const ALWAYS_REBUILT: &str = "the CRL is always rebuilt after a revocation, and when half of its lifetime has passed";
const NO_DELTA: &str = "there are no delta CRLs, and the complete CRL lists each revocation at once";
const NO_OCSP: &str = "there is no OCSP responder";

const TIDY_SETTINGS: &[Setting] = &[
    Setting::unused("enabled", JsonType::Flag, ALWAYS_TIDIED),
    Setting::unused("interval_duration", JsonType::Seconds, ALWAYS_TIDIED),
    Setting::unused("pause_duration", JsonType::Text, ALWAYS_TIDIED),
    Setting::unused("safety_buffer", JsonType::Seconds, ALWAYS_TIDIED),
    Setting::unused("tidy_cert_store", JsonType::Flag, ALWAYS_TIDIED),
    Setting::unused("tidy_revoked_certs", JsonType::Flag, ALWAYS_TIDIED),
    Setting::unused("issuer_safety_buffer", JsonType::Seconds, ISSUERS_STAY),
    Setting::unused("tidy_expired_issuers", JsonType::Flag, ISSUERS_STAY),
    Setting::unused("tidy_revoked_cert_issuer_associations", JsonType::Flag, ISSUERS_STAY),
];
const ALWAYS_TIDIED: &str = "certificates are always removed a week after they expire";
const ISSUERS_STAY: &str = "issuers stay until they are deleted";

pub(super) async fn read_urls(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let ca = ctx.read_ca("config/urls").await?;
    Ok(Reply::data(urls_config(ctx, &ca.settings())))
}

fn urls_config(ctx: &PkiContext<'_>, settings: &PkiSettings) -> Value {
    let [issuing, crl, ocsp] = ctx.configured_urls(settings);
    json!({
        "issuing_certificates": issuing,
        "crl_distribution_points": crl,
        "delta_crl_distribution_points": [],
        "ocsp_servers": ocsp,
        "enable_templating": ctx.has_templates(),
    })
}

pub(super) async fn write_urls(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let call = ctx.call;
    if call.texts("delta_crl_distribution_points")?.is_some_and(|urls| !urls.is_empty()) {
        return Err(Refusal::invalid("delta CRLs are not supported"));
    }
    let are_templates = call.flag("enable_templating")?.unwrap_or_else(|| ctx.has_templates());
    let [issuing, crl, ocsp] = ctx.configured_urls(&ctx.ca_settings());
    let wanted = [
        call.texts("issuing_certificates")?.unwrap_or(issuing),
        call.texts("crl_distribution_points")?.unwrap_or(crl),
        call.texts("ocsp_servers")?.unwrap_or(ocsp),
    ];
    ctx.set_urls(wanted, are_templates).await?;
    Ok(Reply::data(urls_config(ctx, &ctx.ca_settings())))
}

pub(super) async fn read_crl(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let effective = crl_config(&ctx.read_ca("config/crl").await?.settings());
    Ok(Reply::data(ctx.load_verbatim("config/crl", CRL_SETTINGS).await?.overlay(effective)))
}

/// The cluster rebuilds CRLs automatically, so only `expiry` and `disable` vary.
fn crl_config(settings: &PkiSettings) -> Value {
    let hours = settings.crl_ttl_ms / 3_600_000;
    let expiry = if hours * 3_600_000 == settings.crl_ttl_ms { format!("{hours}h") } else { go_duration(settings.crl_ttl_ms) };
    json!({
        "expiry": expiry,
        "disable": settings.crl_off,
        "ocsp_disable": true,
        "ocsp_expiry": "12h",
        "auto_rebuild": false,
        "auto_rebuild_grace_period": "12h",
        "enable_delta": false,
        "delta_rebuild_interval": "15m",
        "allow_expired_cert_revocation": true,
    })
}

pub(super) async fn write_crl(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let verbatim = ctx.load_verbatim("config/crl", CRL_SETTINGS).await?;
    let mut request = verbatim.complete_request(&crl_config(&ctx.ca_settings()));
    request.body.retain(|_, value| *value != "");
    let crl_ttl_ms = call.duration_ms("expiry")?;
    let crl_off = call.flag("disable")?;
    if crl_ttl_ms.is_some() || crl_off.is_some() {
        ctx.service().configure(v1::ConfigurePkiRequest { crl_ttl_ms, crl_off, ..ctx.configure_request() }).await?;
    } else {
        let path = format!("{}config/crl", ctx.mount.location.folder);
        ctx.vault.authorize(call, "update", &ctx.environment, &path).await?;
    }
    Ok(Reply::data(verbatim.store(&request, crl_config(&ctx.ca_settings())).await?))
}

pub(super) async fn read_auto_tidy(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    ctx.read_ca("config/auto-tidy").await?;
    Ok(Reply::data(ctx.load_verbatim("config/auto-tidy", TIDY_SETTINGS).await?.overlay(auto_tidy())))
}

pub(super) async fn write_auto_tidy(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let path = format!("{}config/auto-tidy", ctx.mount.location.folder);
    ctx.vault.authorize(ctx.call, "update", &ctx.environment, &path).await?;
    let verbatim = ctx.load_verbatim("config/auto-tidy", TIDY_SETTINGS).await?;
    let request = verbatim.complete_request(&auto_tidy());
    Ok(Reply::data(verbatim.store(&request, auto_tidy()).await?))
}

/// Returns the cluster's fixed cleanup behaviour as a Vault auto-tidy configuration.
fn auto_tidy() -> Value {
    json!({
        "enabled": true,
        "safety_buffer": PKI_RETENTION_MS / 1000,
        "tidy_cert_store": true,
        "tidy_expired_issuers": false,
        "tidy_revoked_cert_issuer_associations": false,
        "tidy_revoked_certs": true,
    })
}

pub(super) async fn read_issuers(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let ca = ctx.read_ca("config/issuers").await?;
    Ok(Reply::data(issuers_config(ctx, &ca.settings())))
}

fn issuers_config(ctx: &PkiContext<'_>, settings: &PkiSettings) -> Value {
    json!({ "default": settings.issuer, "default_follows_latest_issuer": ctx.follows_latest() })
}

pub(super) async fn write_issuers(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let issuer = ctx.call.nonempty_text("default")?;
    let issuer =
        issuer.ok_or_else(|| Refusal::invalid("Invalid issuer specification; must be non-empty and can't be 'default'."))?;
    let follows_latest = ctx.call.flag("default_follows_latest_issuer")?;
    ctx.service().configure(v1::ConfigurePkiRequest { issuer: Some(issuer), ..ctx.configure_request() }).await?;
    if let Some(enabled) = follows_latest {
        ctx.set_follows_latest(enabled).await?;
    }
    Ok(Reply::data(issuers_config(ctx, &ctx.ca_settings())))
}

pub(super) async fn rotate_crl(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    ctx.service().next_crl(ctx.ca_request()).await?;
    Ok(Reply::data(json!({ "success": true })))
}

/// Vault's default `safety_buffer`: certificates are kept for three days after they expire.
const SAFETY_BUFFER_MS: u64 = 3 * 24 * 60 * 60 * 1000;

pub(super) async fn tidy(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let is_wanted = call.is_on("tidy_cert_store")? || call.is_on("tidy_revoked_certs")?;
    let older_than_ms = call.duration_ms("safety_buffer")?.unwrap_or(SAFETY_BUFFER_MS);
    if older_than_ms == 0 {
        return Err(Refusal::invalid("safety_buffer must be greater than zero"));
    }
    let warning = if is_wanted {
        let environment = ctx.environment.clone();
        let authority = ctx.authority.clone();
        ctx.service().tidy(v1::TidyCertificatesRequest { environment, authority, older_than_ms }).await?;
        "Tidy operation done."
    } else {
        ctx.vault.authenticate(call).await?;
        "Manual tidy requested but no tidy operations were set: name tidy_cert_store or tidy_revoked_certs."
    };
    let envelope = Envelope { warnings: vec![warning.to_owned()], ..Envelope::default() };
    Ok(Reply::Json(StatusCode::ACCEPTED, envelope.into_json()))
}
