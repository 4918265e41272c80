//! The permissions that recorded requests may have needed.

use super::RequestGroup;
use crate::areas::proxies::{Proxy, proxy_path};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretId};
use crate::operation::Operation;
use crate::policy::vault_settings::{ORPHAN_ENDPOINT, ORPHANS, OWN_TOKENS, VAULT_ENV, extra_permission};
use crate::policy::{Capabilities, Capability, PathPattern, Rule};
use crate::replay::{Permission, Requirement};
use crate::state::State;

/// A capability that a request may have needed, and where.
#[derive(Clone, Debug)]
pub(super) struct Need {
    pub(super) capability: Capability,
    /// `None` is the system. With `PathScope::Unknown`, it is any environment too.
    pub(super) environment: Option<EnvironmentName>,
    pub(super) scope: PathScope,
}

#[derive(Clone, Debug)]
pub(super) enum PathScope {
    Path(String),
    Below(String),
    /// The record does not name the path.
    Unknown,
}

impl Need {
    pub(super) fn is_met_by(&self, rule: &Rule) -> bool {
        let in_environment = rule.environment.is_none() || rule.environment == self.environment;
        let is_match = match &self.scope {
            PathScope::Path(path) => in_environment && rule.path.matches(path),
            PathScope::Below(prefix) => in_environment && rule.path.matches_some_under(prefix),
            PathScope::Unknown => in_environment || self.environment.is_none(),
        };
        is_match && !rule.deny && rule.capabilities.effective().has(self.capability)
    }
}

/// Infers the permissions that the requests may have needed. `is_held` says whether a rule of the principal satisfies a need.
pub(super) fn infer(state: &State, requests: &RequestGroup<'_>, is_held: impl Fn(&Need) -> bool) -> Vec<Need> {
    if let Some(needs) = for_promotion(state, requests) {
        return needs;
    }
    if requests.operation == Operation::SecretUse && requests.secret > 0 {
        return for_call(state, requests, is_held);
    }
    let RequestGroup { operation, subject, .. } = *requests;
    let environment = EnvironmentName::parse(requests.environment).ok();
    let needs_at = |capabilities: &[Capability], environment: &Option<EnvironmentName>, scope: &PathScope| -> Vec<Need> {
        let need =
            |capability: &Capability| Need { capability: *capability, environment: environment.clone(), scope: scope.clone() };
        capabilities.iter().map(need).collect()
    };
    let to_needs = |permission: &Permission| {
        let subject = permission.subject.clone();
        needs_at(
            permission.any_of,
            &permission.environment,
            &if permission.is_prefix { PathScope::Below(subject) } else { PathScope::Path(subject) },
        )
    };
    let mut needs = match write_capabilities(requests) {
        Some(capabilities) => needs_at(capabilities, &environment, &PathScope::Path(subject.to_owned())),
        None => match Requirement::from_event(&Event::Observed {
            operation,
            environment: environment.clone(),
            subject: subject.to_owned(),
        }) {
            Requirement::Nothing => Vec::new(),
            Requirement::All(permissions) => permissions.iter().flat_map(to_needs).collect(),
            Requirement::Unknown => needs_at(operation.capability().as_slice(), &None, &PathScope::Unknown),
        },
    };
    // If no rule explains why the request was allowed, policies must refer to its object by another name, as for connections and
    // read nodes. So treat the path as unknown. That cannot happen for secrets, which have only one name.
    if !operation.word().starts_with("secret.") && !needs.iter().any(is_held) {
        for need in &mut needs {
            need.scope = PathScope::Unknown;
        }
    }
    let extra = |need: &Need| {
        let (Some(environment), PathScope::Path(path)) = (&need.environment, &need.scope) else { return None };
        let also = extra_permission(need.capability, environment, path, |setting| state.custom_metadata(environment, setting))?;
        Some(needs_at(also.any_of, &also.environment, &PathScope::Unknown))
    };
    let extras: Vec<Need> = needs.iter().filter_map(extra).flatten().collect();
    needs.extend(extras);
    needs.extend(needs_at(implicit_in_environment(operation), &environment, &PathScope::Unknown));
    needs.extend(needs_at(implicit_anywhere(operation), &None, &PathScope::Unknown));
    match operation {
        // The record does not say whether the token is the caller's own, or an orphan.
        Operation::TokenCreate => {
            let vault_env = EnvironmentName::parse(VAULT_ENV).ok();
            needs.extend(needs_at(&[Capability::Tokens], &vault_env, &PathScope::Path(OWN_TOKENS.to_owned())));
            for path in [ORPHANS, ORPHAN_ENDPOINT] {
                needs.extend(needs_at(&[Capability::Identities], &vault_env, &PathScope::Path(path.to_owned())));
            }
        }
        // The request may be for a grant or a policy.
        Operation::ChangePropose | Operation::ChangeApprove | Operation::ChangeReject | Operation::ChangeApply
            if environment.is_none() =>
        {
            needs.extend(needs_at(&[Capability::Identities, Capability::Policies], &None, &PathScope::Unknown));
        }
        _ => {}
    }
    needs
}

/// Returns every capability if the operation grants policies and the rule allows everything, because only such a rule lets its
/// holder grant any policy.
pub(super) fn for_unrestricted(operation: Operation, rule: &Rule) -> Option<Vec<Need>> {
    use Operation as O;
    const GRANT_OPERATIONS: &[Operation] = &[
        O::TokenCreate,
        O::UserCreate,
        O::UserGrant,
        O::UserPassword,
        O::MachineCreate,
        O::MachineGrant,
        O::MachineSecretId,
        O::CertRolePut,
        O::IssuerPut,
        O::PipelinePut,
        O::EntityPut,
        O::GroupPut,
        O::RolePut,
        O::PolicyPut,
        O::PolicyGrant,
    ];
    let allows_all =
        rule.capabilities.covers(Capabilities::EVERY) && rule.environment.is_none() && rule.path == PathPattern::every();
    let anywhere = |(capability, _): (Capability, &str)| Need { capability, environment: None, scope: PathScope::Unknown };
    (allows_all && GRANT_OPERATIONS.contains(&operation)).then(|| Vec::from(Capability::ALL.map(anywhere)))
}

/// A promotion needs permissions only in its two environments. `None` for other requests, and for a plan that is no longer stored.
fn for_promotion(state: &State, requests: &RequestGroup<'_>) -> Option<Vec<Need>> {
    use Capability::{Approve, Promote, Read};
    use Operation as O;
    let RequestGroup { operation, subject, version, .. } = *requests;
    let need = |capability: Capability, environment: Option<EnvironmentName>| Need {
        capability,
        environment,
        scope: PathScope::Unknown,
    };
    match operation {
        // Listing needs no capability. It is treated as a use of `approve`, because approvers list to find pending requests, but
        // not of `promote`.
        O::PromotionRead | O::ApprovalList if subject.is_empty() => Some(vec![need(Approve, None)]),
        O::PromotionRead => {
            let id = subject.strip_prefix("promotion-")?.parse::<u64>().ok()?;
            let plan = state.guard().promotions.plan(id)?;
            Some(vec![need(Approve, Some(plan.to.clone())), need(Promote, Some(plan.to.clone()))])
        }
        // These records have the id in the place of a version.
        O::PromotionPlan | O::PromotionApply if subject == "promotion" => {
            let plan = state.guard().promotions.plan(version)?;
            let in_both =
                |capability: Capability| [need(capability, Some(plan.from.clone())), need(capability, Some(plan.to.clone()))];
            Some(in_both(Promote).into_iter().chain(in_both(Read)).collect())
        }
        // A version that was written. The record of its promotion follows.
        O::PromotionApply if version > 0 => Some(Vec::new()),
        _ => None,
    }
}

/// A call needs `use` on its proxy, but the audit index has only the secret. So it counts for every proxy that has that secret, or that
/// was written again since the actor last called it. If the actor may use none of them, the proxy is unknown.
fn for_call(state: &State, requests: &RequestGroup<'_>, is_held: impl Fn(&Need) -> bool) -> Vec<Need> {
    let Ok(environment) = EnvironmentName::parse(requests.environment) else { return Vec::new() };
    let proxies = &state.areas.proxies;
    let may_have_sent = |proxy: &Proxy| {
        let last_call = proxies.usage(proxy).and_then(|usage| usage.last_call_of(requests.actor));
        proxy.secret == SecretId(requests.secret) || last_call.is_some_and(|at| at < proxy.updated)
    };
    let need = |scope| Need { capability: Capability::Use, environment: Some(environment.clone()), scope };
    let candidates = proxies.of(&environment).filter(|proxy| may_have_sent(proxy));
    let needs: Vec<Need> = candidates.map(|proxy| need(PathScope::Path(proxy_path(proxy.name.as_str())))).collect();
    if needs.iter().any(is_held) { needs } else { vec![need(PathScope::Unknown)] }
}

/// The capabilities that a write may have needed. It overestimates, because the audit index records neither metadata changes nor
/// the kind of a transaction item.
fn write_capabilities(requests: &RequestGroup<'_>) -> Option<&'static [Capability]> {
    use Capability::{Create, Delete, List, Metadata, Update};
    match requests.operation {
        Operation::SecretPut if requests.version == 0 => Some(&[Create, Update]),
        Operation::SecretPut if requests.version == 1 => Some(&[Create]),
        Operation::SecretPut | Operation::SecretPatch | Operation::SecretRollback => Some(&[Update, Metadata]),
        Operation::SecretCopy => Some(&[Create, Update, Metadata]),
        Operation::SecretTransact => Some(&[Create, Update, Metadata, Delete, List]),
        Operation::SecretMove => Some(&[]),
        Operation::SecretForward | Operation::SecretCompare => Some(&[Capability::Read]),
        _ => None,
    }
}

/// What an operation also needs in its environment, at paths that its record does not name.
fn implicit_in_environment(operation: Operation) -> &'static [Capability] {
    use Capability::{Create, Delete, Governance, Metadata, Read, Update};
    use Operation as O;
    match operation {
        O::SecretCopy | O::TransitRestore => &[Read],
        O::RoutePut | O::RoutePlan | O::RouteResolve | O::RouteRotate | O::RouteResume | O::RouteDelete => {
            &[Governance, Read, Create, Update, Delete]
        }
        O::StorePut | O::StoreCheck => &[Read],
        // Another person may apply it, and the writes are then recorded under their name.
        O::ChangePropose => &[Create, Update, Delete, Metadata, Capability::Destroy, Governance, Capability::Promote],
        O::ChangeReveal => &[Capability::Approve, Read],
        O::ChangeRead => &[Capability::Approve],
        O::SecretMove => &[Read, Create, Delete],
        O::SchedulePut | O::ConnectionPut | O::CredsRolePut => &[Governance, Read, Update],
        O::ScheduleDelete | O::ConnectionCheck | O::ConnectionDelete => &[Governance],
        O::ScanConsent | O::ScanWithdraw => &[Metadata, Read],
        _ => &[],
    }
}

/// What an operation also needs in the system or in other environments.
fn implicit_anywhere(operation: Operation) -> &'static [Capability] {
    use Capability::{Approve, Audit, Cluster, Create, Delete, Governance, List, Policies, Promote, Read, Update};
    use Operation as O;
    match operation {
        O::PolicySimulate | O::PolicyReview | O::AuditStreamPut | O::ChangeRead | O::ChangeRuleList => &[Audit],
        O::OffboardRead | O::OffboardApply => &[Capability::Identities, Capability::Tokens, Governance],
        O::AccessReviewDecide => &[Capability::Identities, Capability::Tokens],
        O::StorePut => &[Cluster],
        O::ExposureReport => &[Update],
        O::AccountSignOff | O::PersonEndDate => &[Capability::Identities],
        // These need no one capability: any of several lets a caller see them.
        O::PromotionRead | O::ApprovalList => &[Approve, Promote],
        O::BreakGlassProfileRead | O::BreakGlassProfileList | O::BreakGlassRead | O::BreakGlassList => &[Audit, Governance],
        O::BreakGlassEnd | O::BreakGlassReview | O::BreakGlassReport => &[Audit, Governance],
        O::PostureReport => &[Audit, List],
        O::ExpiryStatus => &[List],
        O::PromotionPlan | O::PromotionApply => &[Promote, Read],
        O::PipelinePut => &[Policies, Read, List, Create, Update, Delete],
        O::SnapshotRestore => &[Cluster, Read, List, Create, Update, Delete],
        _ => &[],
    }
}
