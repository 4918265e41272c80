//! The permissions that recorded requests may have needed.

use super::Requests;
use crate::event::Event;
use crate::ids::EnvironmentName;
use crate::operation::Operation;
use crate::policy::vault_settings::{HOME, ORPHANS, ORPHANS_APART, OWN_TOKENS, besides};
use crate::policy::{Capabilities, Capability, PathPattern, Rule};
use crate::replay::{Asked, Right};
use crate::state::State;

/// One capability at one place.
#[derive(Clone, Debug)]
pub(super) struct Need {
    pub(super) capability: Capability,
    /// `None` is the system; with `Reach::Unknown` it is any environment too.
    pub(super) environment: Option<EnvironmentName>,
    pub(super) reach: Reach,
}

#[derive(Clone, Debug)]
pub(super) enum Reach {
    Path(String),
    Below(String),
    /// The record does not name the path.
    Unknown,
}

impl Need {
    pub(super) fn is_met_by(&self, rule: &Rule) -> bool {
        let is_there = rule.environment.is_none() || rule.environment == self.environment;
        let fits = match &self.reach {
            Reach::Path(path) => is_there && rule.path.matches(path),
            Reach::Below(prefix) => is_there && rule.path.matches_some_under(prefix),
            Reach::Unknown => is_there || self.environment.is_none(),
        };
        fits && !rule.deny && rule.capabilities.effective().has(self.capability)
    }
}

/// `is_held` says whether a rule of the principal meets a need.
pub(super) fn of(state: &State, requests: &Requests<'_>, is_held: impl Fn(&Need) -> bool) -> Vec<Need> {
    if let Some(needs) = of_promotion(state, requests) {
        return needs;
    }
    let Requests { operation, subject, .. } = *requests;
    let environment = EnvironmentName::parse(requests.environment).ok();
    let at = |capabilities: &[Capability], environment: &Option<EnvironmentName>, reach: &Reach| -> Vec<Need> {
        let need =
            |capability: &Capability| Need { capability: *capability, environment: environment.clone(), reach: reach.clone() };
        capabilities.iter().map(need).collect()
    };
    let of_right = |right: &Right| {
        let subject = right.subject.clone();
        at(right.any_of, &right.environment, &if right.below { Reach::Below(subject) } else { Reach::Path(subject) })
    };
    let mut needs = match of_write(requests) {
        Some(capabilities) => at(capabilities, &environment, &Reach::Path(subject.to_owned())),
        None => match Asked::of(&Event::Observed { operation, environment: environment.clone(), subject: subject.to_owned() }) {
            Asked::Nothing => Vec::new(),
            Asked::All(rights) => rights.iter().flat_map(of_right).collect(),
            Asked::Unknown => at(operation.capability().as_slice(), &None, &Reach::Unknown),
        },
    };
    // No rule explains why it was allowed, so its object has another name in policies, as connections and read nodes do. Secrets have only one.
    if !operation.word().starts_with("secret.") && !needs.iter().any(is_held) {
        for need in &mut needs {
            need.reach = Reach::Unknown;
        }
    }
    let second = |need: &Need| {
        let (Some(environment), Reach::Path(path)) = (&need.environment, &need.reach) else { return None };
        let also = besides(need.capability, environment, path, |setting| state.said_at(environment, setting))?;
        Some(at(also.any_of, &also.environment, &Reach::Unknown))
    };
    let seconds: Vec<Need> = needs.iter().filter_map(second).flatten().collect();
    needs.extend(seconds);
    needs.extend(at(unnamed_in_environment(operation), &environment, &Reach::Unknown));
    needs.extend(at(unnamed_anywhere(operation), &None, &Reach::Unknown));
    match operation {
        // The record does not say whether the token is the caller's own, or an orphan.
        Operation::TokenCreate => {
            let home = EnvironmentName::parse(HOME).ok();
            needs.extend(at(&[Capability::Tokens], &home, &Reach::Path(OWN_TOKENS.to_owned())));
            for path in [ORPHANS, ORPHANS_APART] {
                needs.extend(at(&[Capability::Identities], &home, &Reach::Path(path.to_owned())));
            }
        }
        // The request may be for a grant or a policy.
        Operation::ChangePropose | Operation::ChangeApprove | Operation::ChangeReject | Operation::ChangeApply
            if environment.is_none() =>
        {
            needs.extend(at(&[Capability::Identities, Capability::Policies], &None, &Reach::Unknown));
        }
        _ => {}
    }
    needs
}

/// What an operation may have needed of a rule that allows everything, if that is all of it: only such a rule lets its holder grant any policy.
pub(super) fn of_unrestricted(operation: Operation, rule: &Rule) -> Option<Vec<Need>> {
    use Operation as O;
    const GRANTING: &[Operation] = &[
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
    let anywhere = |(capability, _): (Capability, &str)| Need { capability, environment: None, reach: Reach::Unknown };
    (allows_all && GRANTING.contains(&operation)).then(|| Vec::from(Capability::ALL.map(anywhere)))
}

/// A promotion needs permissions only in its two environments. `None` for other requests, and for a plan that is no longer stored.
fn of_promotion(state: &State, requests: &Requests<'_>) -> Option<Vec<Need>> {
    use Capability::{Approve, Promote, Read};
    use Operation as O;
    let Requests { operation, subject, version, .. } = *requests;
    let need =
        |capability: Capability, environment: Option<EnvironmentName>| Need { capability, environment, reach: Reach::Unknown };
    match operation {
        // Any token may list them. An approver does so to find work, but it promotes nothing.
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

/// The index does not say whether a write changed metadata, or which kind of item of a transaction a record is.
fn of_write(requests: &Requests<'_>) -> Option<&'static [Capability]> {
    use Capability::{Create, Delete, List, Metadata, Update};
    match requests.operation {
        Operation::SecretPut if requests.version == 0 => Some(&[Create, Update]),
        Operation::SecretPut if requests.version == 1 => Some(&[Create]),
        Operation::SecretPut | Operation::SecretPatch | Operation::SecretRollback => Some(&[Update, Metadata]),
        Operation::SecretCopy => Some(&[Create, Update, Metadata]),
        Operation::SecretTransact => Some(&[Create, Update, Metadata, Delete, List]),
        Operation::SecretMove => Some(&[]),
        Operation::SecretForward => Some(&[Capability::Read]),
        _ => None,
    }
}

/// What an operation also needs in its environment, at paths that its record does not name.
fn unnamed_in_environment(operation: Operation) -> &'static [Capability] {
    use Capability::{Create, Delete, Governance, Metadata, Read, Update};
    use Operation as O;
    match operation {
        O::SecretCopy | O::TransitRestore => &[Read],
        O::RoutePut | O::RoutePlan | O::RouteResolve | O::RouteRotate | O::RouteResume | O::RouteDelete => {
            &[Governance, Read, Create, Update, Delete]
        }
        O::StorePut | O::StoreCheck => &[Read],
        // Somebody else may apply it, and the records of the writes are then theirs.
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
fn unnamed_anywhere(operation: Operation) -> &'static [Capability] {
    use Capability::{Approve, Audit, Cluster, Create, Delete, Governance, List, Policies, Promote, Read, Update};
    use Operation as O;
    match operation {
        O::PolicySimulate | O::PolicyReview | O::AuditStreamPut | O::ChangeRead | O::ChangeRuleList => &[Audit],
        O::OffboardRead | O::OffboardApply => &[Capability::Identities, Capability::Tokens, Governance],
        O::StorePut => &[Cluster],
        O::ExposureReport => &[Update],
        O::AccountSignOff => &[Capability::Identities],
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
