//! Finds the Kubernetes cluster behind an issuer.

use crate::authn::kubernetes::{Cluster, REVIEWER_SET, checks_issuer};
use crate::authn::{kubernetes_reviews, mount_credentials};
use crate::request::ServiceContext;
use node_core::engine::View;
use node_domain::Rejection;
use node_domain::identity::{Issuer, IssuerKeys};
use node_domain::ids::EnvironmentName;
use node_domain::mount_names::name_in_mount;
use node_domain::policy::vault_settings::{EXTERNAL_AUTH, EXTERNAL_ROLES, PROVIDER_SECRETS, VAULT_ENV};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use zeroize::Zeroizing;

const KUBERNETES: &str = "kubernetes";

impl ServiceContext {
    /// The cluster of a role of a `kubernetes` mount, or of an issuer that fetches its keys from an API server. `None` for other issuers.
    pub(super) async fn kubernetes_cluster(&self, view: &Arc<View>, issuer: &Issuer) -> Result<Option<Cluster>, Rejection> {
        let Some((mount, role)) = mount_and_role(view, issuer) else { return Ok(cluster_from_jwks_url(issuer)) };
        let settings = self.read_config(view, &format!("{EXTERNAL_AUTH}{mount}")).await?.unwrap_or_default();
        let host = text(&settings, "kubernetes_host");
        let reviewer = if settings.get(REVIEWER_SET) == Some(&Value::Bool(true)) {
            let stored = self.read_setting(view, &format!("{PROVIDER_SECRETS}{mount}")).await?;
            let mut fields = stored.map(|(_, fields)| fields).unwrap_or_default();
            // Send the reviewer token only to the host that it was configured for. Any other host gets an empty token and rejects
            // it, so that logins fail.
            let token = fields.remove("password").filter(|_| fields.get("username") == Some(&host));
            Some(Zeroizing::new(token.unwrap_or_default()))
        } else {
            None
        };
        // A role without an audience stores the issuer's URL as a placeholder. A role may also set that URL explicitly, so its
        // stored settings decide.
        let has_audience = issuer.audience != issuer.url
            || self.read_config(view, &role).await?.is_some_and(|role| !text(&role, "audience").is_empty());
        let ca_pem = text(&settings, "kubernetes_ca_cert");
        let audience = has_audience.then(|| issuer.audience.clone());
        Ok(Some(Cluster { host, ca_pem, reviewer, checks_issuer: checks_issuer(&settings), audience }))
    }

    /// Reports that the API server refuses the reviewer token of the issuer's mount, if that has one.
    pub(super) async fn report_reviewer(&self, view: &Arc<View>, issuer: &Issuer, why: &str) {
        if let Some((mount, _)) = mount_and_role(view, issuer) {
            mount_credentials::report_rejection(&self.engine, &view.state, &format!("{PROVIDER_SECRETS}{mount}"), why).await;
        }
    }
}

/// The path of the `kubernetes` mount that has this issuer as a role, and where the role is stored.
fn mount_and_role(view: &View, issuer: &Issuer) -> Option<(String, String)> {
    let env = view.state.environment(&EnvironmentName::parse(VAULT_ENV).ok()?).ok()?;
    let (IssuerKeys::Inline(keys) | IssuerKeys::Url(keys)) = &issuer.keys;
    let source = Issuer::source_of(&issuer.url, keys);
    let name = issuer.name.as_str();
    let paths: BTreeSet<&str> = view.state.configured_mounts_naming(name).chain([KUBERNETES]).collect();
    paths.into_iter().find_map(|path| {
        let mount = env.secrets.get(format!("{EXTERNAL_AUTH}{path}").as_str());
        // `holdfast issuer` can put an issuer with other keys under the name of a role.
        mount
            .filter(|mount| mount.live().is_some() && mount.about.custom.get(Issuer::SOURCE).is_none_or(|own| *own == source))?;
        let name = if path == KUBERNETES { name } else { name_in_mount(path, name)? };
        let stored_at = format!("{EXTERNAL_ROLES}{path}/{name}");
        let role = env.secrets.get(stored_at.as_str()).filter(|role| role.live().is_some())?;
        role.about.custom.get("kind").is_some_and(|kind| kind == KUBERNETES).then(|| (path.to_owned(), stored_at))
    })
}

fn cluster_from_jwks_url(issuer: &Issuer) -> Option<Cluster> {
    let IssuerKeys::Url(url) = &issuer.keys else { return None };
    Some(Cluster {
        host: kubernetes_reviews::host_of(url)?.to_owned(),
        ca_pem: String::new(),
        reviewer: None,
        checks_issuer: issuer.requires_iss(),
        audience: Some(issuer.audience.clone()),
    })
}

fn text(settings: &Map<String, Value>, name: &str) -> String {
    settings.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
}
