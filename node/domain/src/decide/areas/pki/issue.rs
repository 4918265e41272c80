//! Whether a certificate that a node has signed may be handed over.

use super::{check_der, issuer_of};
use crate::areas::AreaEvent;
use crate::areas::pki::{Authority, Issuing, PkiEvent, PkiRole, PkiTarget};
use crate::decide::{Answer, Decided, Desk};
use crate::event::Event;
use crate::ids::Revision;
use crate::limits;
use crate::rejection::Rejection;
use std::sync::Arc;

/// What is made once: the answer names its record. Whoever asks again under the same request id is not answered so, and the node tells by
/// that.
pub(super) fn made(event: PkiEvent, record: Revision) -> Decided {
    Ok((vec![Event::Area(AreaEvent::Pki(event))], Answer::Versions(vec![record.0])))
}

/// The node has held the certificate against the role that it knew. It is held against the newest one here, by the same rules.
pub(super) fn issue(desk: &Desk<'_>, on: PkiTarget, known: &Authority, issuing: &Issuing) -> Decided {
    let off_us = issuing.now.0.abs_diff(desk.context.clock.0);
    if issuing.now > desk.context.stamp || off_us > limits::PKI_MAKING_MS_MAX * 1000 {
        return Err(Rejection::invalid("issuing the certificate took too long: try again"));
    }
    let role = role_of(known, issuing)?;
    let issuer = issuer_of(known, issuing.issuer.as_str())?;
    if issuer.revoked.is_some() || !known.keys.contains_key(&issuer.key) {
        return Err(Rejection::invalid("the issuer is revoked, or its private key is not stored in Holdfast"));
    }
    let latest = (!issuing.signing.may_outlast()).then_some(issuer.ends);
    let draft = role.draft(&issuing.wish, issuing.now, latest)?;
    check_der(&issuing.der)?;
    let is_kept = !role.keeps_none;
    if is_kept {
        let authorities = desk.state.areas.pki.authorities(&on.environment);
        let count: usize = authorities.map(|(_, authority)| authority.certificates.len()).sum();
        if count >= limits::PKI_CERTIFICATES_MAX {
            let most = limits::PKI_CERTIFICATES_MAX;
            return Err(Rejection::Limit(format!(
                "the limit of {most} stored certificates for {} is reached: tidy the expired ones",
                on.environment
            )));
        }
    }
    if known.certificates.contains_key(&issuing.serial) {
        return Err(Rejection::Exists { what: "certificate with serial".into(), name: issuing.serial.to_string() });
    }
    let certificate = issuing.certificate(&draft, &issuer.id, desk.context.request);
    made(PkiEvent::Issued { on, certificate: Arc::new(certificate), is_kept }, desk.seq(0))
}

fn role_of(known: &Authority, issuing: &Issuing) -> Result<PkiRole, Rejection> {
    let Some((name, version)) = &issuing.role else {
        if issuing.signing.is_by_role() {
            return Err(Rejection::invalid("name a role"));
        }
        return Ok(PkiRole::boundless(None));
    };
    let role = known.roles.get(name).ok_or_else(|| Rejection::not_found("role for certificates", name))?;
    if role.version != *version {
        return Err(Rejection::Conflict {
            path: format!("role {name}"),
            found: format!("v{}", role.version),
            expected: format!("v{version}"),
        });
    }
    Ok(if issuing.signing.is_by_role() { PkiRole::clone(role) } else { PkiRole::boundless(Some(role)) })
}
