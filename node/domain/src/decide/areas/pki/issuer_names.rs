//! Names of the certificates by which an authority signs.
//!
//! Rules and roles know a certificate by its name. So whoever gives or takes a name must not be denied anything under it.

use super::permit_signing;
use crate::areas::pki::{Authority, FOLDER, Issuer, PkiTarget, Signing};
use crate::decide::Desk;
use crate::policy::{Capability, Verdict};
use crate::rejection::Rejection;

/// Refuses the caller if a rule denies him this operation on the certificate of this name, or on any path below it, such as signing.
pub(super) fn check_not_denied(desk: &Desk<'_>, on: &PkiTarget, title: &str) -> Result<(), Rejection> {
    let Some(capability) = on.operation.capability() else { return Ok(()) };
    let (grants, circumstances) = (desk.state.grants_of(desk.token), desk.asking().circumstances());
    let subject = format!("{FOLDER}{}/issuer/{title}", on.authority);
    let itself = grants.judge(capability, Some(&on.environment), &subject, &circumstances);
    let below = grants.judge_all_under(capability, &on.environment, &format!("{subject}/"), &circumstances);
    match [itself, below].into_iter().find(|verdict| matches!(verdict, Verdict::Denied(_))) {
        None => Ok(()),
        Some(denied) => Err(Rejection::Denied {
            principal: desk.token.principal.to_string(),
            capability: capability.word().into(),
            subject,
            environment: on.environment.to_string(),
            why: denied.why(desk.token),
        }),
    }
}

/// Refuses to have just anything signed by a certificate if a rule denies the caller that under its name. His request need not name it: the default
/// certificate signs then.
pub(super) fn check_signer(
    desk: &Desk<'_>,
    on: &PkiTarget,
    known: &Authority,
    (signing, issuer): (Signing, &str),
) -> Result<(), Rejection> {
    let named = PkiTarget::new(&on.environment, &on.authority, (on.operation, signing.path_of(known, None, issuer)))?;
    let verdict = desk.state.judge(&desk.asking(), Capability::Update, Some(&on.environment), named.subject.as_str());
    if !matches!(verdict, Verdict::Denied(_)) {
        return Ok(());
    }
    desk.permit(Capability::Update, &on.environment, named.subject).map(drop)
}

/// Refuses a name that the caller may not give to a certificate.
///
/// A role can name a certificate that does not exist yet. Whoever gives that name decides who signs for the role, so he needs the right to have
/// anything signed there.
pub(super) fn permit_name(desk: &Desk<'_>, on: &PkiTarget, known: &Authority, name: &str) -> Result<(), Rejection> {
    if name.is_empty() {
        return Ok(());
    }
    check_not_denied(desk, on, name)?;
    let is_awaited = known.roles.values().any(|role| role.issuer == name);
    if is_awaited { permit_signing(desk, on, known, name) } else { Ok(()) }
}

/// Refuses another name for a certificate if a rule denies the caller something under the old one: that rule would be without effect.
pub(super) fn permit_renaming(
    desk: &Desk<'_>,
    on: &PkiTarget,
    known: &Authority,
    (issuer, name): (&Issuer, &str),
) -> Result<(), Rejection> {
    if issuer.name == name {
        return Ok(());
    }
    check_not_denied(desk, on, known.issuer_title(issuer.id.as_str()))?;
    permit_name(desk, on, known, name)
}

/// Refuses to rename the key at `on` if a rule denies the caller something under its old name or its new one.
pub(super) fn permit_renaming_key(desk: &Desk<'_>, on: &PkiTarget, name: &str) -> Result<(), Rejection> {
    let renamed = PkiTarget::new(&on.environment, &on.authority, (on.operation, format!("key/{name}"))).ok();
    for subject in renamed.iter().chain([on]).map(|target| &target.subject) {
        for capability in [Capability::Read, Capability::Update, Capability::Destroy] {
            if let Verdict::Denied(_) = desk.state.judge(&desk.asking(), capability, Some(&on.environment), subject.as_str()) {
                desk.permit(capability, &on.environment, subject.clone())?;
            }
        }
    }
    Ok(())
}
