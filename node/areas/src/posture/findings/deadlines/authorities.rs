//! Certificate authorities that will soon stop issuing. No certificate may outlive its CA, so that happens before the CA expires.

use crate::posture::findings::{Finding, Kind};
use crate::posture::viewer::Viewer;
use node_domain::areas::pki::{Authority, Issuer};
use node_domain::areas::posture::limits::DAY_MS;
use node_domain::ids::{EnvironmentName, PkiName};
use node_domain::policy::Capability;
use node_services::pki::is_root;
use proto_time::duration::approximate;

/// The certificate lifetime if the role sets none.
const CERTIFICATE_MS_DEFAULT: u64 = 32 * DAY_MS;

pub(super) fn expiring(viewer: &Viewer, environment: &EnvironmentName) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (name, authority) in viewer.state().areas().pki.authorities(environment) {
        if viewer.is_auditor() || viewer.may(Capability::Read, Some(environment), &format!("pki/{name}/config")) {
            let issuers =
                authority.issuers.values().filter(|issuer| issuer.revoked.is_none() && authority.keys.contains_key(&issuer.key));
            findings.extend(issuers.filter_map(|issuer| finding(viewer, environment, name, authority, issuer)));
        }
    }
    findings
}

/// Reports an issuer that will soon be unable to issue. Ignores retired issuers, which are neither the default nor used by a
/// role.
fn finding(
    viewer: &Viewer,
    environment: &EnvironmentName,
    name: &PkiName,
    authority: &Authority,
    issuer: &Issuer,
) -> Option<Finding> {
    let resolves_to_issuer = |reference: &str| authority.issuer(reference).is_some_and(|resolved| resolved.id == issuer.id);
    let lifetimes = authority.roles.values().filter(|role| resolves_to_issuer(&role.issuer)).map(|role| {
        match (role.ttl_ms, role.ttl_ms_max) {
            (0, 0) => CERTIFICATE_MS_DEFAULT,
            (0, max) => max.min(CERTIFICATE_MS_DEFAULT),
            (ttl, _) => ttl,
        }
    });
    let longest_ms = lifetimes.max().or(resolves_to_issuer("").then_some(0))?;
    let expiry = viewer.dates.deadline(issuer.begins.as_ms()..issuer.ends.as_ms());
    // If a role's default TTL is at least the CA's whole lifetime, its callers must be requesting shorter TTLs, so use no margin.
    let margin_ms = if longest_ms < expiry.lifetime_ms() { longest_ms } else { 0 };
    let deadline = Some(expiry.earlier_by(margin_ms)).filter(|deadline| deadline.is_near())?;
    let effect = match margin_ms {
        0 => String::new(),
        ms => format!("; in its last {}, it cannot issue certificates of that lifetime", approximate(ms)),
    };
    let issuer_flag = if resolves_to_issuer("") { String::new() } else { format!(" --issuer {}", issuer.id) };
    let detail = format!("the CA {}{effect}", expiry.describe());
    let fix = format!("holdfast pki renew {name} -e {environment}{issuer_flag}");
    let needs =
        if is_root(&issuer.certificate) { "the new certificate delivered to clients" } else { "the parent CA's signature" };
    Some(
        Finding::new(Kind::CaExpiring, deadline.severity(), name.as_str(), detail, fix)
            .in_environment(environment)
            .due(deadline.date())
            .needs(needs),
    )
}
