//! The handler of `Posture.ReviewAccess`. The review itself is `node_domain::review`.

use super::service::{PostureService, posture};
use node_core::status::Refused;
use node_domain::areas::posture::PostureCommand;
use node_domain::areas::posture::limits::{DAY_MS, PERIOD_MS_MAX};
use node_domain::ids::{PolicyName, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::Policy;
use node_domain::quantity;
use node_domain::review::{AccessReview, PrincipalUsage, RequestGroup};
use node_domain::{Rejection, State};
use node_services::api::audit::coverage::{self, SearchDepth};
use node_services::api::policy_rules::rule_to_proto;
use node_services::api::{convert, people};
use node_services::request::{Call, Reply, ServiceContext};
use proto::v1;
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeMap;
use storage::journal::JournalError;
use storage::journal_index::RecordFilter;

const PERIOD_MS_DEFAULT: u64 = 90 * DAY_MS;
/// Maximum principals, and maximum proposals, in one response.
const LISTED_MAX: usize = 1_000;

#[derive(Clone)]
struct Selection {
    policy: Option<PolicyName>,
    /// The requested person's name, and the logins that it resolves to.
    person: Option<(String, people::Logins)>,
    within_ms: u64,
}

impl PostureService {
    pub(super) async fn review_access(&self, call: Call<v1::ReviewAccessRequest>) -> Reply<v1::AccessReview> {
        let (caller, message) = self.0.services().receive(call, Operation::PolicyReview);
        let selection = parse(&message);
        let command = selection.clone().map(|selection| posture(PostureCommand::ReviewAccess { policy: selection.policy }));
        let committed = self.0.services().submit(&caller, &message, command).await?;
        let services = self.0.context.services.clone();
        let view = committed.view;
        let mut selection = selection?;
        if !message.principal.is_empty() {
            let logins = people::resolve_logins(&services, &caller, &view.state, &message.principal, SearchDepth::Disk).await?;
            selection.person = Some((message.principal.clone(), logins));
        }
        let from_ms = view.state.stamp().as_ms().saturating_sub(selection.within_ms);
        let _pin = self.0.services().journal_pins.pin().await;
        let covered = coverage::for_period(&services, from_ms, 0, SearchDepth::Disk).await?;
        let reviewed = self.0.scan(move || review(&services, &view.state, &selection)).await??;
        Ok(v1::AccessReview { coverage: Some(covered), index: committed.index, ..reviewed })
    }
}

fn parse(request: &v1::ReviewAccessRequest) -> Result<Selection, Rejection> {
    if request.within_ms > PERIOD_MS_MAX {
        return Err(Rejection::invalid("a review covers at most ten years"));
    }
    Ok(Selection {
        policy: convert::optional(&request.policy, PolicyName::parse)?,
        person: None,
        within_ms: if request.within_ms == 0 { PERIOD_MS_DEFAULT } else { request.within_ms },
    })
}

fn review(services: &ServiceContext, state: &State, selection: &Selection) -> Reply<v1::AccessReview> {
    let mut review = AccessReview::new(state);
    let since = Stamp(state.stamp().0.saturating_sub(selection.within_ms * 1000));
    let counted_from =
        count_requests(services, since, &mut review).map_err(|error| Refused::fault("read the journal", &error))?;
    let has_policy = |holder: &PrincipalUsage, name: &PolicyName| holder.policies().any(|held| held == name);
    let matches_principal = |(name, _): &(&PrincipalName, &PrincipalUsage)| {
        selection.person.as_ref().is_none_or(|(_, logins)| logins.contains(*name))
    };
    if let Some((name, _)) = selection.person.as_ref().filter(|_| !review.holders().any(|holder| matches_principal(&holder))) {
        return Err(Rejection::not_found("principal", name).into());
    }
    let matches_policy =
        |(_, holder): &(&PrincipalName, &PrincipalUsage)| selection.policy.as_ref().is_none_or(|name| has_policy(holder, name));
    let holders: Vec<_> = review.holders().filter(matches_principal).filter(matches_policy).collect();
    let mut holder_counts = BTreeMap::<&PolicyName, u64>::new();
    review.holders().flat_map(|(_, holder)| holder.policies()).for_each(|name| *holder_counts.entry(name).or_default() += 1);
    let policies = state.policies().map(|policy| &**policy.for_display()).filter(|policy| {
        selection.policy.as_ref().is_none_or(|name| *name == policy.name)
            && (selection.person.is_none() || holders.iter().any(|(_, holder)| has_policy(holder, &policy.name)))
    });
    let proposal = |policy: &Policy| {
        let rules = review.proposal(policy)?;
        let holders = holder_counts.get(&policy.name).copied().unwrap_or(0);
        Some(v1::PolicyProposal {
            policy: policy.name.to_string(),
            version: policy.version,
            current_rules: policy.rules.iter().map(rule_to_proto).collect(),
            proposed_rules: rules.iter().map(rule_to_proto).collect(),
            holders,
            warnings: warnings(state, policy, holders, since, counted_from, review.unattributed()),
        })
    };
    let mut proposals: Vec<_> = policies.filter_map(proposal).collect();
    let omitted = (proposals.len().saturating_sub(LISTED_MAX) + holders.len().saturating_sub(LISTED_MAX)) as u64;
    proposals.truncate(LISTED_MAX);
    let principals: Vec<v1::PrincipalAccess> =
        holders.into_iter().take(LISTED_MAX).map(|(name, holder)| to_proto(name, holder, selection)).collect();
    let counted_from_ms = counted_from.as_ms();
    let unattributed = review.unattributed();
    let display_names = people::display_names(state, principals.iter().map(|access| &access.principal));
    Ok(v1::AccessReview {
        principals,
        display_names,
        proposals,
        omitted,
        counted_from_ms,
        unattributed,
        index: 0,
        coverage: None,
    })
}

/// Adds the authorized requests since `since` to `review`. Returns the start of the period covered, which is later if this node's
/// journal starts later.
fn count_requests(services: &ServiceContext, since: Stamp, review: &mut AccessReview<'_>) -> Result<Stamp, JournalError> {
    let first = services.journal.first_seq();
    let from = services.index.first_since(since.0)?;
    // A request that was refused for a conflict or a missing secret has passed its permission check, and so needs the permission.
    services.index.count(&RecordFilter::default(), from, |record, times| {
        let is_allowed = matches!(record.outcome, Outcome::Done | Outcome::Refused);
        let Some(operation) = Operation::from_number(record.operation).filter(|_| is_allowed) else { return };
        let actor = record.actor;
        let environment = record.environment;
        let subject = record.subject;
        let secret = record.secret;
        let version = record.version;
        review.record(&RequestGroup { actor, operation, environment, subject, secret, version, count: times.count });
    })?;
    if from > first {
        return Ok(since);
    }
    let oldest = services.journal.read(first, 1, 1)?;
    Ok(oldest.first().and_then(|record| Leaf::decode(&record.leaf).ok()).map_or(since, |leaf| Stamp(leaf.stamp_us)))
}

fn warnings(state: &State, policy: &Policy, holders: u64, since: Stamp, counted_from: Stamp, unattributed: u64) -> Vec<String> {
    let warnings = [
        state.areas().acl.get(policy.name.as_str()).map(|_| {
            "this is a Vault policy: the proposal would replace its text by native rules, so change the text instead".to_owned()
        }),
        (holders == 0).then(|| "no token, user or machine has this policy".to_owned()),
        (policy.updated > since)
            .then(|| "the policy was written during the period, so its holders may not have needed all of it yet".to_owned()),
        (counted_from > since).then(|| "this node's audit log does not reach back to the start of the period".to_owned()),
        (unattributed > 0).then(|| {
            format!(
                "{} came from tokens that no longer exist, which may have had this policy",
                quantity::count(unattributed, "request", "requests")
            )
        }),
    ];
    warnings.into_iter().flatten().collect()
}

fn to_proto(name: &PrincipalName, holder: &PrincipalUsage, selection: &Selection) -> v1::PrincipalAccess {
    let unused = holder.unused().filter(|(policy, _)| selection.policy.as_ref().is_none_or(|wanted| wanted == *policy));
    v1::PrincipalAccess {
        principal: name.to_string(),
        policies: holder.policies().map(ToString::to_string).collect(),
        requests: holder.requests,
        unused: unused
            .map(|(policy, rule)| v1::UnusedPermission { policy: policy.to_string(), rule: Some(rule_to_proto(&rule)) })
            .collect(),
    }
}
