//! Findings about credentials and CA certificates for external systems. The credentials of stores and connections are checked as
//! secrets.

use crate::posture::findings::{Finding, Kind};
use crate::posture::value_dates::AUTH_SETTINGS;
use crate::posture::viewer::Viewer;
use node_domain::folder::Folder;
use node_domain::guard::Severity;
use node_domain::ids::EnvironmentName;
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::{EXTERNAL_AUTH, PROVIDER_SECRETS, VAULT_ENV};
use node_domain::rotation::SystemTls;
use node_domain::secret::Secret;
use node_domain::vault_paths::to_vault;
use node_services::authn::mount_credentials;
use node_services::pki::validity_ms;
use proto_text::shell_word;

const PROXY: &str = "proxy";

/// OIDC client secrets, LDAP bind passwords and Kubernetes reviewer tokens.
pub(super) fn credentials(viewer: &Viewer) -> Vec<Finding> {
    check_settings(viewer, PROVIDER_SECRETS, credential)
}

/// Reports expiring CA certificates that auth mounts use to verify providers, or that certificate roles use to verify clients.
pub(super) fn login_authorities(viewer: &Viewer) -> Vec<Finding> {
    AUTH_SETTINGS.into_iter().flat_map(|folder| check_settings(viewer, folder, login_authority)).collect()
}

fn check_settings(
    viewer: &Viewer,
    folder: &str,
    check: fn(&Viewer, &EnvironmentName, &Secret) -> Option<Finding>,
) -> Vec<Finding> {
    let env = viewer.state().environments().find(|env| env.metadata.name.as_str() == VAULT_ENV);
    let (Some(env), Ok(folder)) = (env, Folder::parse(folder)) else { return Vec::new() };
    env.under(&folder, "").filter_map(|secret| check(viewer, &env.metadata.name, secret)).collect()
}

fn login_authority(viewer: &Viewer, environment: &EnvironmentName, secret: &Secret) -> Option<Finding> {
    let path = secret.path.as_str();
    let (_, name) = path.split_once('/').filter(|(_, name)| viewer.may_see(Capability::Identities, &name.replace('/', ".")))?;
    let deadline = viewer.dates.earliest_expiry(viewer.state(), environment, secret).filter(|deadline| deadline.is_near())?;
    let subject = match name.rsplit_once('/').filter(|_| !path.starts_with(EXTERNAL_AUTH)) {
        Some((mount, role)) => format!("auth/{}/certs/{}", to_vault(mount), to_vault(role)),
        None => format!("auth/{}/config", to_vault(name)),
    };
    let detail = format!("the certificate that it trusts {}", deadline.describe());
    let fix = format!("bao write {} @settings.json", shell_word(&subject));
    let found = Finding::new(Kind::CaExpiring, deadline.severity(), &subject, detail, fix);
    Some(found.due(deadline.date()).needs("all its settings in that file, with the new certificate"))
}

fn credential(viewer: &Viewer, environment: &EnvironmentName, secret: &Secret) -> Option<Finding> {
    let state = viewer.state();
    let path = secret.path.as_str();
    path.strip_prefix(PROVIDER_SECRETS).filter(|mount| viewer.may_see(Capability::Identities, &mount.replace('/', ".")))?;
    let found = |severity, detail| {
        Finding::new(
            Kind::Credential,
            severity,
            &mount_credentials::mount_of(path),
            detail,
            mount_credentials::replace_command(path),
        )
        .needs("the new credential")
    };
    if let Some(alert) = mount_credentials::open_alert(state, path) {
        let detail =
            format!("its provider rejected Holdfast's credential; if that was repaired there, acknowledge alert {}", alert.id);
        return Some(Finding { alert: None, ..found(Severity::Critical, detail) });
    }
    let deadline = viewer.dates.earliest_expiry(state, environment, secret).filter(|deadline| deadline.is_near())?;
    let detail = format!("Holdfast's credential for its provider {}, and logins fail without it", deadline.describe());
    Some(found(deadline.severity(), detail).due(deadline.date()))
}

/// The CA certificates by which connections, stores and proxies verify their servers.
pub(super) fn trusted_authorities(viewer: &Viewer, environment: &EnvironmentName) -> Vec<Finding> {
    let state = viewer.state();
    let connections =
        state.rotation().environment(environment).connections.values().filter_map(|connection| match &connection.tls {
            SystemTls::Verified { authorities } | SystemTls::CaOnly { authorities } => {
                Some(("connection", connection.name.as_str(), authorities))
            }
            SystemTls::Off => None,
        });
    let stores = state.areas().stores.of(environment).stores.values();
    let stores = stores.filter_map(|store| Some(("store", store.name.as_str(), store.options.get("ca-cert")?)));
    let proxies = state.areas().proxies.of(environment).map(|proxy| (PROXY, proxy.name.as_str(), &proxy.settings.upstream_ca));
    let is_visible = viewer.is_auditor() || viewer.may_everywhere(Capability::Governance, environment);
    let findings = connections.chain(stores).chain(proxies).filter(|_| is_visible).filter_map(|(noun, name, pem)| {
        let deadline = Some(viewer.dates.deadline(validity_ms(pem)?)).filter(|deadline| deadline.is_near())?;
        let detail = format!("the CA certificate that it trusts {}", deadline.describe());
        let flag = if noun == PROXY { "--upstream-ca" } else { "--remote-ca" };
        let fix = format!("holdfast {noun} update {name} -e {environment} {flag} {name}-ca.pem");
        let found = Finding::new(Kind::CaExpiring, deadline.severity(), &format!("{noun} {name}"), detail, fix);
        Some(found.in_environment(environment).due(deadline.date()).needs("the server's new CA certificate in that file"))
    });
    findings.collect()
}
