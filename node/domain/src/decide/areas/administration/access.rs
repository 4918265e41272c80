//! Requests for temporary read access to a secret or folder.
//!
//! Applying request 57 writes the policy `access-57` with one rule, and grants it for a limited time. So listings, reports and
//! `policy end-grant` treat it like any temporary grant. The policy belongs to that grant: it cannot be changed or granted again,
//! and is deleted when the grant ends.

use super::consequences::has_holders;
use super::grants;
use crate::areas::administration::{AccessGrant, GrantTerms, PolicyGrant};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::{PolicyName, PrincipalName, SecretPath};
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::policy::Capability;
use crate::rejection::Rejection;
use crate::state::State;

impl State {
    /// Checks that all members can read a request for access.
    ///
    /// # Errors
    /// While a node of the previous release is a member.
    pub fn check_access_requests_supported(&self) -> Result<(), Rejection> {
        self.check_feature(SAFE_DEFAULTS_LEVEL, "a request for access to a secret")
    }

    /// Refuses to change or grant a policy that was generated for a request for access.
    pub(in crate::decide) fn check_not_access_policy(&self, name: &PolicyName) -> Result<(), Rejection> {
        let mut records = self.areas.administration.grants();
        if records.any(|record| record.policy == *name && matches!(record.term, GrantTerms::Access { .. })) {
            return Err(Rejection::invalid(format!(
                "the policy {name} belongs to an approved request for access, and is deleted when that ends: make a new request with \
                 `holdfast policy grant --read`"
            )));
        }
        Ok(())
    }
}

/// Validates a proposal, and names its policy after the request that it is about to become.
pub(super) fn normalize(ctx: &RequestContext<'_>, access: &AccessGrant) -> Result<AccessGrant, Rejection> {
    ctx.state.check_access_requests_supported()?;
    if access.grant.ttl_ms == 0 {
        return Err(Rejection::invalid("access to a secret needs a duration: for permanent access, request a policy"));
    }
    access.rule()?;
    let policies = vec![PolicyName::parse(&format!("access-{}", ctx.seq(0).0))?];
    let grant = grants::normalize(ctx.state, &PolicyGrant { policies, ..access.grant.clone() })?;
    Ok(AccessGrant { grant, ..access.clone() })
}

/// Refuses a proposal that would give its grantee nothing, as far as the caller may know that.
pub(super) fn check_useful(ctx: &RequestContext<'_>, access: &AccessGrant) -> Result<(), Rejection> {
    let AccessGrant { grant, environment, path } = access;
    let state = ctx.state;
    let secrets = &state.environment(environment)?.secrets;
    let location = access.location();
    let is_own = state.own_grantee(ctx.token).as_ref() == Some(&grant.to);
    if is_own && state.forbids(&ctx.access(), Capability::Read, environment, path) {
        return Err(Rejection::invalid(format!(
            "a deny rule or the environment binding of your login forbids reading {location}, and a grant cannot lift that: ask an \
             administrator to change it"
        )));
    }
    let may_list = state.evaluate(&ctx.access(), Capability::List, Some(environment), path).is_allowed();
    if may_list && !access.is_folder() && !secrets.contains_key(&SecretPath::parse(path)?) {
        return Err(Rejection::invalid(format!("there is no secret {location}: to name a folder, end it with /")));
    }
    Ok(())
}

pub(super) fn effects(
    ctx: &RequestContext<'_>,
    access: &AccessGrant,
    requester: &PrincipalName,
) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let name = access.grant.policies.first().ok_or_else(|| Rejection::invalid("the request names no policy"))?;
    // A login or token can name a policy that does not exist. It would gain the access too.
    if state.policy(name).is_some() || has_holders(state, name) {
        return Err(Rejection::invalid(format!("the policy name {name} is already in use: propose the access again")));
    }
    let (mut events, _) = ctx.write_policy(name.clone(), vec![access.rule()?])?;
    let with_policy = state.after_events(&events, ctx.context.stamp, &ctx.token.principal)?;
    let ctx = RequestContext { state: &with_policy, context: ctx.context, token: ctx.token };
    events.extend(grants::add(&ctx, &access.grant, requester, Vec::new(), |expires| GrantTerms::Access { expires })?);
    Ok(events)
}
