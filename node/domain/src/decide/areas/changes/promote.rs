//! When the capability `promote` is enough to put a value through a change request.
//!
//! Its holder can already bring any value into the environment, by writing it elsewhere and promoting it. So they may propose a put.
//! They may apply it only where a rule has the option `auto_apply`, which only a writer of its folder can turn on, and only with as
//! many approvals as a promotion needs.
//!
//! `promote` replaces nothing but a missing allow rule. A deny rule of either policy language still refuses the put, and so does
//! every other check of the command.

use crate::areas::changes::{ChangeItem, ChangeRequest};
use crate::decide::RequestContext;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::{Capability, Verdict};
use crate::rejection::Rejection;
use crate::state::Permit;

impl RequestContext<'_> {
    /// Checks the permission to put a whole value.
    pub(in crate::decide) fn permit_put(
        &self,
        environment: &EnvironmentName,
        path: SecretPath,
    ) -> Result<Permit<SecretPath>, Rejection> {
        if self.context.accepts_promote && has_only_promote(self, environment, &path) {
            return self.permit(Capability::Promote, environment, path);
        }
        self.permit_write(environment, path)
    }
}

/// Whether the caller has `promote` on the path, and no rule allows or denies them to write it.
pub(super) fn has_only_promote(ctx: &RequestContext<'_>, environment: &EnvironmentName, path: &SecretPath) -> bool {
    let exists = ctx.state.environment(environment).is_ok_and(|env| env.secrets.contains_key(path));
    let write = if exists { Capability::Update } else { Capability::Create };
    let verdict = |capability: Capability| ctx.state.evaluate(&ctx.access(), capability, Some(environment), path.as_str());
    verdict(write) == Verdict::NoRule && verdict(Capability::Promote).is_allowed()
}

/// Whether the rules let the caller apply the puts of this request with `promote`.
pub(super) fn is_enough_to_apply(ctx: &RequestContext<'_>, environment: &EnvironmentName, request: &ChangeRequest) -> bool {
    let changes = &ctx.state.areas.changes;
    let paths = || request.change.items().iter().flat_map(ChangeItem::changed_paths);
    request.requested_by == ctx.token.principal
        && changes.proposing_login(request.id).is_some()
        && ctx.state.allows_auto_apply(&request.change)
        // A protected path must not carry others, which no rule's author has opened.
        && paths().all(|path| !changes.covering(environment, path).is_empty())
        && changes.approvals_for(environment, paths()) >= ctx.state.guard.settings.get(environment).approvals
}
