//! Vault-only PKI settings that the native CA does not have. They are stored with the mount.

use super::PkiContext;
use crate::vault::reply::{Refusal, Reply, internal_error};
use crate::vault::settings_store::{Entry, encode_flag, set_field};
use axum::http::StatusCode;
use node_domain::areas::pki::{Issuer, PkiSettings};
use node_services::pki::{URL_LISTS, issuer_urls, issuer_urls_setting, with_cluster_paths};
use proto::v1;
use serde_json::{Value, json};
use std::sync::Arc;

/// The fields of `config/cluster`, each with its placeholder name in URL templates.
const CLUSTER_URLS: [(&str, &str); 2] = [("path", "cluster_path"), ("aia_path", "cluster_aia_path")];

/// Stores the ids of issuers that truncate certificates to their own expiry, instead of rejecting longer ones.
const TRUNCATING_ISSUERS: &str = "truncating_issuers";

/// Tolerance for the delay between a request and signing, which shifts the certificate's expiry.
const TOLERANCE_MS: u64 = 60_000;

/// Set if each new issuer becomes the default issuer.
const FOLLOWS_LATEST: &str = "default_follows_latest_issuer";

/// Stores the allowed user ids of each role. Native roles lack this field, because certificates never contain user ids.
pub(super) const USER_IDS: &str = "allowed_user_ids";

impl PkiContext<'_> {
    fn mount_settings(&self) -> Entry {
        self.vault.settings_of(self.call, self.mount).0
    }

    async fn update_settings(&self, change: impl Fn(&mut Entry)) -> Result<(), Refusal> {
        let apply = |mut entry: Entry| {
            change(&mut entry);
            entry
        };
        let before = self.mount_settings();
        if apply(before.clone()) == before {
            return Ok(());
        }
        self.vault.change_settings(self.call, self.mount, |entry| Ok(apply(entry))).await
    }

    /// Whether the mount's URLs are templates. Only templates are stored in the mount's settings; plain URLs are stored with the
    /// CA.
    pub(super) fn has_templates(&self) -> bool {
        let stored = self.mount_settings();
        URL_LISTS.iter().any(|list| stored.contains_key(*list))
    }

    /// Returns the URLs as clients wrote them: the stored templates, or else the URLs in `settings`.
    pub(super) fn configured_urls(&self, settings: &PkiSettings) -> [Vec<String>; 3] {
        let stored = self.mount_settings();
        let native = [&settings.issuing_urls, &settings.crl_urls, &settings.ocsp_urls];
        std::array::from_fn(|at| {
            let text = stored.get(URL_LISTS[at]).and_then(|json| serde_json::from_str(json).ok());
            text.unwrap_or_else(|| native[at].clone())
        })
    }

    /// Sets the URLs that new certificates contain.
    pub(super) async fn set_urls(&self, urls: [Vec<String>; 3], are_templates: bool) -> Result<(), Refusal> {
        let [issuing, crl, ocsp] = if are_templates { urls.each_ref().map(|urls| self.render_urls(urls)) } else { urls.clone() };
        let urls_wanted = v1::PkiUrls { issuing, crl, ocsp };
        self.service().configure(v1::ConfigurePkiRequest { urls: Some(urls_wanted), ..self.configure_request() }).await?;
        let change = |entry: &mut Entry| {
            for (list, urls) in URL_LISTS.into_iter().zip(urls.clone()) {
                set_field(entry, list, Some(if are_templates { Value::from(urls).to_string() } else { String::new() }));
            }
        };
        self.update_settings(change).await
    }

    fn render_urls(&self, urls: &[String]) -> Vec<String> {
        let stored = self.mount_settings();
        urls.iter().map(|url| with_cluster_paths(&stored, url)).collect()
    }

    pub(super) fn issuer_urls(&self, issuer: &str) -> [Vec<String>; 3] {
        issuer_urls(&self.mount_settings(), issuer)
    }

    /// Sets an issuer's own URL lists. `None` leaves a list unchanged.
    pub(super) async fn set_issuer_urls(&self, issuer: &str, lists: &[Option<Vec<String>>; 3]) -> Result<(), Refusal> {
        let change = |entry: &mut Entry| {
            for (list, urls) in URL_LISTS.into_iter().zip(lists) {
                let json = urls.as_ref().map(|urls| if urls.is_empty() { String::new() } else { json!(urls).to_string() });
                set_field(entry, &issuer_urls_setting(list, issuer), json);
            }
        };
        self.update_settings(change).await
    }

    pub(super) fn truncates(&self, issuer: &Issuer) -> bool {
        self.mount_settings().get(TRUNCATING_ISSUERS).is_some_and(|ids| ids.split(',').any(|id| id == issuer.id.as_str()))
    }

    pub(super) async fn set_truncates(&self, issuer: &str, enabled: bool) -> Result<(), Refusal> {
        let change = |entry: &mut Entry| {
            let before = entry.remove(TRUNCATING_ISSUERS).unwrap_or_default();
            let others = before.split(',').filter(|id| !id.is_empty() && *id != issuer);
            let ids: Vec<&str> = others.chain(enabled.then_some(issuer)).collect();
            set_field(entry, TRUNCATING_ISSUERS, Some(ids.join(",")));
        };
        self.update_settings(change).await
    }

    /// Returns a certificate's expiry in milliseconds, capped at its issuer's. Returns `None` if the issuer does not truncate, or
    /// the requested expiry is safely earlier.
    pub(super) fn truncated_expiry(&self, spec: &v1::CertificateWish, issuer: &str, role: &str) -> Option<u64> {
        let ca = self.local_ca()?;
        let role = ca.roles.get(role);
        let reference = if issuer.is_empty() { role.map_or("", |role| role.issuer.as_str()) } else { issuer };
        let issuer: &Arc<Issuer> = ca.issuer(reference).filter(|issuer| self.truncates(issuer))?;
        let role_ttl_ms = role.map_or(0, |role| role.ttl_ms);
        let ttl_ms = if spec.ttl_ms == 0 { role_ttl_ms } else { spec.ttl_ms };
        let wanted = if spec.ends_at_ms > 0 { spec.ends_at_ms } else { self.call.clock.as_ms().saturating_add(ttl_ms) };
        (wanted.saturating_add(TOLERANCE_MS) > issuer.ends.as_ms()).then(|| wanted.min(issuer.ends.as_ms()))
    }

    pub(super) fn user_ids(&self, role: &str) -> Vec<String> {
        let stored = self.mount_settings().remove(&format!("{USER_IDS}/{role}")).unwrap_or_default();
        stored.split(',').filter(|id| !id.is_empty()).map(str::to_owned).collect()
    }

    /// Sets the user ids that a role allows. A caller who may write or delete the role may lack permission to change the mount's
    /// settings. Setting ids then fails, and clearing them is skipped, which is harmless because no certificate has user ids.
    pub(super) async fn set_user_ids(&self, role: &str, ids: &[String]) -> Result<(), Refusal> {
        match self.update_settings(|entry| set_field(entry, &format!("{USER_IDS}/{role}"), Some(ids.join(",")))).await {
            Err(refusal) if ids.is_empty() && refusal.code == StatusCode::FORBIDDEN => Ok(()),
            result => result,
        }
    }

    pub(super) fn follows_latest(&self) -> bool {
        self.mount_settings().contains_key(FOLLOWS_LATEST)
    }

    pub(super) async fn set_follows_latest(&self, enabled: bool) -> Result<(), Refusal> {
        self.update_settings(|entry| set_field(entry, FOLLOWS_LATEST, Some(encode_flag(enabled)))).await
    }

    /// Makes a new issuer the default if the mount is configured to, and returns a warning with the outcome. A failure is not an
    /// error: the issuer exists, and only this response can return its private key.
    pub(super) async fn follow_latest(&self, issuer: &str) -> Option<String> {
        if !self.follows_latest() {
            return None;
        }
        let request = v1::ConfigurePkiRequest { issuer: Some(issuer.to_owned()), ..self.configure_request() };
        Some(match self.service().configure(request).await {
            Ok(_) => format!("the new issuer is now the default issuer, because {FOLLOWS_LATEST} is set"),
            Err(refused) => format!("the new issuer could not be made the default issuer: {}", refused.message()),
        })
    }
}

pub(super) async fn read_cluster(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    ctx.read_ca("config/cluster").await?;
    Ok(Reply::data(cluster_response(&ctx.mount_settings())))
}

fn cluster_response(stored: &Entry) -> Value {
    let url = |name: &str| stored.get(name).cloned().unwrap_or_default();
    json!({ "path": url(CLUSTER_URLS[0].1), "aia_path": url(CLUSTER_URLS[1].1) })
}

pub(super) async fn write_cluster(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let mut updates = Vec::new();
    for (field, name) in CLUSTER_URLS {
        let Some(url) = ctx.call.text(field)? else { continue };
        if !url.is_empty() && !url.contains("://") {
            return Err(internal_error(&format!("invalid, non-URL {field} given to cluster: {url}")));
        }
        updates.push((name.to_owned(), url));
    }
    ctx.update_settings(|entry| entry.extend(updates.clone())).await?;
    if ctx.has_templates() {
        ctx.set_urls(ctx.configured_urls(&PkiSettings::default()), true).await?;
    }
    Ok(Reply::data(cluster_response(&ctx.mount_settings())))
}
