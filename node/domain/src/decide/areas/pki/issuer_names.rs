//! Permission checks on the names of issuers and keys.
//!
//! Policy rules and roles refer to an issuer by name, so assigning or removing a name must not bypass a deny rule on it.

use super::permit_signing;
use crate::areas::pki::{Authority, FOLDER, Issuer, PkiTarget, SignMode};
use crate::decide::RequestContext;
use crate::policy::{Capability, Verdict};
use crate::rejection::{Access, Rejection};

/// Fails if a rule denies this operation on the named issuer, or on any path below it, such as its signing paths.
pub(super) fn check_not_denied(ctx: &RequestContext<'_>, target: &PkiTarget, name: &str) -> Result<(), Rejection> {
    let Some(capability) = target.operation.capability() else { return Ok(()) };
    let grants = ctx.state.grants_of(ctx.token);
    let circumstances = ctx.state.condition_context(&ctx.access(), &grants);
    let subject = format!("{FOLDER}{}/issuer/{name}", target.authority);
    let itself = grants.evaluate(capability, Some(&target.environment), &subject, &circumstances);
    let below = grants.evaluate_all_under(capability, &target.environment, &format!("{subject}/"), &circumstances);
    match [itself, below].into_iter().find(|verdict| matches!(verdict, Verdict::Denied(_))) {
        None => Ok(()),
        Some(denied) => Err(denied.denial(
            Access {
                principal: ctx.token.principal.to_string(),
                capability: capability.word().into(),
                subject,
                environment: target.environment.to_string(),
            },
            ctx.token,
        )),
    }
}

/// Fails if a rule denies signing without a role under the issuer's name. This also covers requests that use the default issuer
/// without naming it.
pub(super) fn check_signer(
    ctx: &RequestContext<'_>,
    target: &PkiTarget,
    ca: &Authority,
    signing: SignMode,
    issuer: &str,
) -> Result<(), Rejection> {
    let named = PkiTarget::new(&target.environment, &target.authority, target.operation, signing.issuer_path(ca, None, issuer))?;
    let verdict = ctx.state.evaluate(&ctx.access(), Capability::Update, Some(&target.environment), named.subject.as_str());
    if !matches!(verdict, Verdict::Denied(_)) {
        return Ok(());
    }
    ctx.permit(Capability::Update, &target.environment, named.subject).map(drop)
}

/// Checks that the caller may give an issuer this name.
///
/// A role can name an issuer that does not exist yet. Assigning that name selects the role's signer, so it needs sign-verbatim
/// permission.
pub(super) fn permit_name(ctx: &RequestContext<'_>, target: &PkiTarget, ca: &Authority, name: &str) -> Result<(), Rejection> {
    if name.is_empty() {
        return Ok(());
    }
    check_not_denied(ctx, target, name)?;
    let is_referenced = ca.roles.values().any(|role| role.issuer == name);
    if is_referenced { permit_signing(ctx, target, ca, name) } else { Ok(()) }
}

/// Rejects renaming an issuer if a deny rule on its old name applies to the caller, because the rule would stop matching.
pub(super) fn permit_renaming(
    ctx: &RequestContext<'_>,
    target: &PkiTarget,
    ca: &Authority,
    issuer: &Issuer,
    name: &str,
) -> Result<(), Rejection> {
    if issuer.name == name {
        return Ok(());
    }
    check_not_denied(ctx, target, ca.issuer_label(issuer.id.as_str()))?;
    permit_name(ctx, target, ca, name)
}

/// Rejects renaming a key if a rule denies the caller `read`, `update` or `destroy` under its old or new name.
pub(super) fn permit_renaming_key(ctx: &RequestContext<'_>, key: &PkiTarget, name: &str) -> Result<(), Rejection> {
    let renamed = PkiTarget::new(&key.environment, &key.authority, key.operation, format!("key/{name}")).ok();
    for subject in renamed.iter().chain([key]).map(|target| &target.subject) {
        for capability in [Capability::Read, Capability::Update, Capability::Destroy] {
            if let Verdict::Denied(_) = ctx.state.evaluate(&ctx.access(), capability, Some(&key.environment), subject.as_str()) {
                ctx.permit(capability, &key.environment, subject.clone())?;
            }
        }
    }
    Ok(())
}
