//! Validates and records a certificate that a node has signed, before it is returned to the caller.

use super::{check_der, find_issuer};
use crate::areas::AreaEvent;
use crate::areas::pki::{Authority, Issuance, PkiEvent, PkiRole, PkiTarget};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::Revision;
use crate::limits;
use crate::rejection::{ObjectKind, Rejection};
use std::sync::Arc;

/// Replies with the record number of a creation. A retry with the same request id gets a different reply, which lets the node
/// detect it.
pub(super) fn reply_with_record(event: PkiEvent, record: Revision) -> DecideResult {
    Ok((vec![Event::Area(AreaEvent::Pki(event))], CommandReply::Versions(vec![record.0])))
}

/// The node validated the certificate against a possibly stale role. This repeats the validation against the current one.
pub(super) fn issue(ctx: &RequestContext<'_>, target: PkiTarget, ca: &Authority, issuance: &Issuance) -> DecideResult {
    let skew_us = issuance.now.0.abs_diff(ctx.context.clock.0);
    if issuance.now > ctx.context.stamp || skew_us > limits::PKI_ISSUE_MS_MAX * 1000 {
        return Err(Rejection::invalid("issuing the certificate took too long: try again"));
    }
    let role = role_of(ca, issuance)?;
    let issuer = find_issuer(ca, issuance.issuer.as_str())?;
    if issuer.revoked.is_some() || !ca.keys.contains_key(&issuer.key) {
        return Err(Rejection::invalid("the issuer is revoked, or its private key is not stored in Holdfast"));
    }
    let latest = (!issuance.signing.may_outlive_issuer()).then_some(issuer.ends);
    let draft = role.draft(&issuance.spec, issuance.now, latest)?;
    check_der(&issuance.der)?;
    let is_stored = !role.keeps_none;
    if is_stored {
        let authorities = ctx.state.areas.pki.authorities(&target.environment);
        let count: usize = authorities.map(|(_, authority)| authority.certificates.len()).sum();
        if count >= limits::PKI_CERTIFICATES_MAX {
            let max = limits::PKI_CERTIFICATES_MAX;
            return Err(Rejection::Limit(format!(
                "the limit of {max} stored certificates for {} is reached: tidy the expired ones",
                target.environment
            )));
        }
    }
    if ca.certificates.contains_key(&issuance.serial) {
        return Err(Rejection::existing(ObjectKind::Certificate, &issuance.serial));
    }
    let certificate = issuance.certificate(&draft, &issuer.id, ctx.context.request);
    reply_with_record(PkiEvent::Issued { on: target, certificate: Arc::new(certificate), is_kept: is_stored }, ctx.seq(0))
}

fn role_of(ca: &Authority, issuance: &Issuance) -> Result<PkiRole, Rejection> {
    let Some((name, version)) = &issuance.role else {
        if issuance.signing.is_role_bound() {
            return Err(Rejection::invalid("name a role"));
        }
        return Ok(PkiRole::unrestricted(None));
    };
    let role = ca.roles.get(name).ok_or_else(|| Rejection::missing(ObjectKind::PkiRole, name))?;
    if role.version != *version {
        return Err(Rejection::outdated(format!("role {name}"), role.version, *version));
    }
    Ok(if issuance.signing.is_role_bound() { PkiRole::clone(role) } else { PkiRole::unrestricted(Some(role)) })
}
