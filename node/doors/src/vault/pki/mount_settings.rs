//! Settings of a mount of certificates that its authority does not have, and only clients of Vault write. They are kept with the
//! mount.

use super::Desk;
use crate::vault::reply::{Answer, Refusal, fault};
use crate::vault::settings_store::{Entry, mark, put};
use axum::http::StatusCode;
use node_domain::areas::pki::{Issuer, PkiTerms};
use node_services::pki::{URL_LISTS, issuer_urls, issuer_urls_setting, with_cluster_paths};
use proto::v1;
use serde_json::{Value, json};
use std::sync::Arc;

/// Addresses of this cluster: the field in requests, and the word for it in templates of URLs.
const PLACES: [(&str, &str); 2] = [("path", "cluster_path"), ("aia_path", "cluster_aia_path")];

/// The ids of issuers that shorten certificates to their own end, instead of refusing those that would last longer.
const TRUNCATING: &str = "truncating_issuers";

/// A certificate is signed a little later than it was requested, and its end moves by as much. This is the tolerance for that.
const MOMENT_MS: u64 = 60_000;

/// Set where each new issuer becomes the default issuer.
const FOLLOWS: &str = "default_follows_latest_issuer";

/// Which user ids a role allows, for each role by its name. Authorities put none into certificates, so their roles do not know of them.
pub(super) const USER_IDS: &str = "allowed_user_ids";

impl Desk<'_> {
    fn kept(&self) -> Entry {
        self.vault.settings_of(self.call, self.mount).0
    }

    async fn keep(&self, change: impl Fn(&mut Entry)) -> Result<(), Refusal> {
        let changed = |mut about: Entry| {
            change(&mut about);
            about
        };
        let before = self.kept();
        if changed(before.clone()) == before {
            return Ok(());
        }
        self.vault.change_settings(self.call, self.mount, |about| Ok(changed(about))).await
    }

    /// The mount's URLs are kept here only if they are templates.
    pub(super) fn has_templates(&self) -> bool {
        let kept = self.kept();
        URL_LISTS.iter().any(|list| kept.contains_key(*list))
    }

    /// The URLs as clients wrote them: templates, or else the URLs of `terms`.
    pub(super) fn written_urls(&self, terms: &PkiTerms) -> [Vec<String>; 3] {
        let kept = self.kept();
        let own = [&terms.issuing_urls, &terms.crl_urls, &terms.ocsp_urls];
        std::array::from_fn(|at| {
            let text = kept.get(URL_LISTS[at]).and_then(|json| serde_json::from_str(json).ok());
            text.unwrap_or_else(|| own[at].clone())
        })
    }

    /// Sets the URLs that new certificates contain.
    pub(super) async fn set_urls(&self, urls: [Vec<String>; 3], are_templates: bool) -> Result<(), Refusal> {
        let [issuing, crl, ocsp] = if are_templates { urls.each_ref().map(|urls| self.filled(urls)) } else { urls.clone() };
        let urls_wanted = v1::PkiUrls { issuing, crl, ocsp };
        self.service().configure(v1::ConfigurePkiRequest { urls: Some(urls_wanted), ..self.change() }).await?;
        let keep = |about: &mut Entry| {
            for (list, urls) in URL_LISTS.into_iter().zip(urls.clone()) {
                put(about, list, Some(if are_templates { Value::from(urls).to_string() } else { String::new() }));
            }
        };
        self.keep(keep).await
    }

    fn filled(&self, urls: &[String]) -> Vec<String> {
        let kept = self.kept();
        urls.iter().map(|url| with_cluster_paths(&kept, url)).collect()
    }

    pub(super) fn issuer_urls(&self, issuer: &str) -> [Vec<String>; 3] {
        issuer_urls(&self.kept(), issuer)
    }

    /// Sets those of an issuer's own lists of URLs that are given.
    pub(super) async fn set_issuer_urls(&self, issuer: &str, lists: &[Option<Vec<String>>; 3]) -> Result<(), Refusal> {
        let change = |about: &mut Entry| {
            for (list, urls) in URL_LISTS.into_iter().zip(lists) {
                let json = urls.as_ref().map(|urls| if urls.is_empty() { String::new() } else { json!(urls).to_string() });
                put(about, &issuer_urls_setting(list, issuer), json);
            }
        };
        self.keep(change).await
    }

    pub(super) fn truncates(&self, issuer: &Issuer) -> bool {
        self.kept().get(TRUNCATING).is_some_and(|ids| ids.split(',').any(|id| id == issuer.id.as_str()))
    }

    pub(super) async fn set_truncating(&self, issuer: &str, is_so: bool) -> Result<(), Refusal> {
        let change = |about: &mut Entry| {
            let before = about.remove(TRUNCATING).unwrap_or_default();
            let others = before.split(',').filter(|id| !id.is_empty() && *id != issuer);
            let ids: Vec<&str> = others.chain(is_so.then_some(issuer)).collect();
            put(about, TRUNCATING, Some(ids.join(",")));
        };
        self.keep(change).await
    }

    /// The end of a certificate that its issuer shortens, in milliseconds; `None` where the requested end is possible.
    pub(super) fn end_of(&self, wish: &v1::CertificateWish, (issuer, role): (&str, &str)) -> Option<u64> {
        let known = self.known()?;
        let role = known.roles.get(role);
        let named = if issuer.is_empty() { role.map_or("", |role| role.issuer.as_str()) } else { issuer };
        let issuer: &Arc<Issuer> = known.issuer(named).filter(|issuer| self.truncates(issuer))?;
        let usual = role.map_or(0, |role| role.ttl_ms);
        let ttl_ms = if wish.ttl_ms == 0 { usual } else { wish.ttl_ms };
        let wanted = if wish.ends_at_ms > 0 { wish.ends_at_ms } else { self.call.clock.as_ms().saturating_add(ttl_ms) };
        (wanted.saturating_add(MOMENT_MS) > issuer.ends.as_ms()).then(|| wanted.min(issuer.ends.as_ms()))
    }

    pub(super) fn user_ids(&self, role: &str) -> Vec<String> {
        let kept = self.kept().remove(&format!("{USER_IDS}/{role}")).unwrap_or_default();
        kept.split(',').filter(|id| !id.is_empty()).map(str::to_owned).collect()
    }

    /// Sets the user ids that a role allows. Whoever may write or delete a role may lack the right to change the settings of its mount. Then he
    /// cannot set any, and those that he would take away stay: no certificate has user ids, so they give nothing.
    pub(super) async fn set_user_ids(&self, role: &str, ids: &[String]) -> Result<(), Refusal> {
        match self.keep(|about| put(about, &format!("{USER_IDS}/{role}"), Some(ids.join(",")))).await {
            Err(refusal) if ids.is_empty() && refusal.code == StatusCode::FORBIDDEN => Ok(()),
            kept => kept,
        }
    }

    pub(super) fn follows_latest(&self) -> bool {
        self.kept().contains_key(FOLLOWS)
    }

    pub(super) async fn set_following(&self, is_so: bool) -> Result<(), Refusal> {
        self.keep(|about| put(about, FOLLOWS, Some(mark(is_so)))).await
    }

    /// Makes a new issuer the default, if the mount is set so. The result is what to tell of that. Where it is refused, that is a warning and no
    /// error: the issuer exists, and no other answer may have its private key.
    pub(super) async fn follow(&self, issuer: &str) -> Option<String> {
        if !self.follows_latest() {
            return None;
        }
        let asked = v1::ConfigurePkiRequest { issuer: Some(issuer.to_owned()), ..self.change() };
        Some(match self.service().configure(asked).await {
            Ok(_) => format!("the new issuer is now the default issuer, because {FOLLOWS} is set"),
            Err(refused) => format!("the new issuer could not be made the default issuer: {}", refused.message()),
        })
    }
}

pub(super) async fn read_places(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    desk.seen("config/cluster").await?;
    Ok(Answer::data(places(&desk.kept())))
}

fn places(kept: &Entry) -> Value {
    let place = |name: &str| kept.get(name).cloned().unwrap_or_default();
    json!({ "path": place(PLACES[0].1), "aia_path": place(PLACES[1].1) })
}

pub(super) async fn write_places(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let mut said = Vec::new();
    for (field, name) in PLACES {
        let Some(url) = desk.call.text(field)? else { continue };
        if !url.is_empty() && !url.contains("://") {
            return Err(fault(&format!("invalid, non-URL {field} given to cluster: {url}")));
        }
        said.push((name.to_owned(), url));
    }
    desk.keep(|about| about.extend(said.clone())).await?;
    if desk.has_templates() {
        desk.set_urls(desk.written_urls(&PkiTerms::default()), true).await?;
    }
    Ok(Answer::data(places(&desk.kept())))
}
