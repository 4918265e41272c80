//! URLs of one issuer, which replace those of its authority in the certificates that it signs. Vault clients set them, so they are
//! stored in the settings of the authority's mount.

use node_domain::areas::pki::PkiSettings;
use std::collections::BTreeMap;

type Settings = BTreeMap<String, String>;

/// The lists of URLs, as Vault names them.
pub const URL_LISTS: [&str; 3] = ["issuing_certificates", "crl_distribution_points", "ocsp_servers"];

/// The setting that has one of these lists for an issuer, as JSON.
#[must_use]
pub fn issuer_urls_setting(list: &str, issuer: &str) -> String {
    format!("{list}/{issuer}")
}

/// The issuer's own URLs, in the order of [`URL_LISTS`].
#[must_use]
pub fn issuer_urls(mount: &Settings, issuer: &str) -> [Vec<String>; 3] {
    let stored = |list| serde_json::from_str(mount.get(&issuer_urls_setting(list, issuer))?).ok();
    URL_LISTS.map(|list| stored(list).unwrap_or_default())
}

/// Fills the addresses of the cluster into a template. The id of the issuer is filled in when a certificate is signed.
#[must_use]
pub fn with_cluster_paths(mount: &Settings, url: &str) -> String {
    ["cluster_path", "cluster_aia_path"].iter().fold(url.to_owned(), |url, name| {
        url.replace(&format!("{{{{{name}}}}}"), mount.get(*name).map_or("", |path| path.trim_end_matches('/')))
    })
}

/// Returns `settings` with the issuer's own URLs, if it has any.
pub(crate) fn settings_for_issuer(settings: PkiSettings, mount: &Settings, issuer: &str) -> PkiSettings {
    let lists = issuer_urls(mount, issuer);
    if lists.iter().all(Vec::is_empty) {
        return settings;
    }
    let [issuing_urls, crl_urls, ocsp_urls] = lists.map(|urls| urls.iter().map(|url| with_cluster_paths(mount, url)).collect());
    PkiSettings { issuing_urls, crl_urls, ocsp_urls, ..settings }
}
