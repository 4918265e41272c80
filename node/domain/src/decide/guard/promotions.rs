//! Decides promotions between environments: plan, approve, reject, cancel and apply.

use super::alerts;
use crate::decide::comparisons::{ValueUse, use_record};
use crate::decide::secrets::{NewVersion, check_not_expired};
use crate::decide::two_person::{ApprovalKind, ApprovalRequest};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext, quota};
use crate::event::{Cause, Event, PromotedFrom};
use crate::guard::{AlertKind, GuardEvent, Promotion, PromotionItem, PromotionState, Severity};
use crate::ids::{EnvironmentName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::quantity;
use crate::rejection::{Access, ObjectKind, Reason, Rejection};
use crate::sealed::Sealed;
use crate::secret::MetadataPatch;
use proto_record::codec;
use std::collections::BTreeSet;
use std::sync::Arc;

impl RequestContext<'_> {
    pub(super) fn plan_promotion(&self, from: EnvironmentName, to: EnvironmentName, items: Vec<PromotionItem>) -> DecideResult {
        check_shape(&from, &to, &items)?;
        self.permit_promotion(&from, &to, &items)?;
        let items = self.redact_diffs(&from, &to, items);
        self.check_own_plans(&from, &to, &items)?;
        self.state.check_planned_versions(&from, &to, &items, self.context.stamp)?;
        let plan = Promotion {
            id: self.seq(0).0,
            from,
            to,
            items,
            requested_by: self.token.principal.clone(),
            created: self.context.stamp,
            approved_by: Vec::new(),
            state: PromotionState::Open,
        };
        let summary =
            format!("promote {} from {} to {}", quantity::count(plan.items.len(), "secret", "secrets"), plan.from, plan.to);
        let notification = alerts::approval_request(self.state, "promote", plan.id, &plan.requested_by, &summary, "")
            .filter(|_| self.state.approvals_needed(&plan) > 0);
        let id = plan.id;
        let to = plan.to.clone();
        let comparisons = self.comparison_records(&plan);
        let mut events = vec![Event::Guard(GuardEvent::PromotionPlanned { plan: Box::new(plan) })];
        let creators = self.state.recorded_creators(self.token);
        if !creators.is_empty() {
            // Recorded now, because the requester's token may be gone by the time of approval.
            events.push(Event::Guard(GuardEvent::PromotionMakersNoted { promotion: id, to, makers: creators }));
        }
        events.extend(comparisons);
        events.extend(notification);
        Ok((events, CommandReply::Versions(vec![id])))
    }

    /// Rejects a duplicate of one of the caller's open plans, and enforces the quota on open plans.
    fn check_own_plans(&self, from: &EnvironmentName, to: &EnvironmentName, items: &[PromotionItem]) -> Result<(), Rejection> {
        let who = &self.token.principal;
        let all_names = self.state.areas.entities.all_logins_of(who);
        let open = || self.state.guard.promotions.plans().filter(|plan| plan.is_open(self.context.stamp));
        let own: Vec<_> = open().filter(|plan| all_names.contains(&plan.requested_by)).collect();
        let mut equal = own.iter().filter(|plan| (&plan.from, &plan.to, plan.items.as_slice()) == (from, to, items));
        if let Some(same) = equal.find(|plan| self.state.check_unchanged_since_plan(plan).is_ok()) {
            let name = format!("{}, promotion {},", same.requested_by, same.id);
            return Err(Rejection::Exists { what: "the same plan of".into(), name });
        }
        quota::PROMOTIONS.check(open().count(), who, || own.len())
    }

    pub(super) fn read_promotion(&self, id: u64) -> DecideResult {
        let plan = self.promotion(id)?;
        // A plan names secrets in both environments.
        self.state.keys.check_unsealed(&plan.from)?;
        self.state.keys.check_unsealed(&plan.to)?;
        self.observe_promotions(plan.to.clone(), format!("promotion-{id}"))
    }

    pub(super) fn list_promotions(&self) -> DecideResult {
        // Needs no permission: the API layer filters the list for each caller.
        let event = Event::Observed { operation: Operation::PromotionRead, environment: None, subject: String::new() };
        Ok((vec![event], CommandReply::Done))
    }

    fn observe_promotions(&self, environment: EnvironmentName, subject: String) -> DecideResult {
        let event = Event::Observed { operation: Operation::PromotionRead, environment: Some(environment), subject };
        Ok((vec![event], CommandReply::Done))
    }

    pub(super) fn approve_promotion(&self, id: u64) -> DecideResult {
        let plan = self.open_promotion(id)?;
        self.permit_approval(plan)?;
        let creators = self.state.guard.promotions.creators(id);
        let is_protected = self.state.areas.changes.approvals_for(&plan.to, plan.items_to_write().map(|item| &item.to)) > 0;
        let request = ApprovalRequest {
            kind: ApprovalKind::Promotion { is_protected },
            requested_by: &plan.requested_by,
            creators,
            created: plan.created,
            approved_by: &plan.approved_by,
        };
        self.check_approval(&request).map_err(|refusal| Reason::SamePerson {
            access: self.promotion_access(plan, "approve"),
            promotion: id,
            detail: refusal.to_string(),
        })?;
        let who = &self.token.principal;
        if plan.approved_by.iter().any(|other| self.state.are_one_person(who, other, self.context.stamp)) {
            return Err(Rejection::Exists {
                what: "approval of promotion".into(),
                name: format!("{id} by {}", self.state.label(who)),
            });
        }
        let mut events = vec![Event::Guard(GuardEvent::PromotionApproved { promotion: id, to: plan.to.clone() })];
        if self.state.approvals(plan, self.context.stamp).valid.len() + 1 == self.state.approvals_needed(plan) as usize {
            events.extend(alerts::approval_outcome(self.state, "promote", id, &plan.requested_by, "approved", Some(who), ""));
        }
        Ok((events, CommandReply::Done))
    }

    pub(super) fn reject_promotion(&self, id: u64, reason: String) -> DecideResult {
        let plan = self.open_promotion(id)?;
        self.permit_approval(plan)?;
        if reason.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a reason is at most {} bytes", limits::TEXT_BYTES_MAX)));
        }
        let by = Some(&self.token.principal);
        let notification = alerts::approval_outcome(self.state, "promote", id, &plan.requested_by, "rejected", by, &reason);
        let event = GuardEvent::PromotionRejected { promotion: id, to: plan.to.clone(), reason };
        Ok((std::iter::once(Event::Guard(event)).chain(notification).collect(), CommandReply::Done))
    }

    pub(super) fn cancel_promotion(&self, id: u64) -> DecideResult {
        let plan = self.open_promotion(id)?;
        if plan.requested_by != self.token.principal {
            let why = "only the requester can cancel a promotion; others can reject it";
            return Err(Rejection::denied(self.promotion_access(plan, "cancel"), why));
        }
        Ok((vec![Event::Guard(GuardEvent::PromotionCancelled { promotion: id, to: plan.to.clone() })], CommandReply::Done))
    }

    /// Applies a promotion atomically. Nothing is written if any version, or the source of a secret that it creates, has
    /// changed since it was planned.
    pub(super) fn apply_promotion(&self, id: u64, sealed: Vec<Sealed>) -> DecideResult {
        let plan = self.open_promotion(id)?.clone();
        self.permit_promotion(&plan.from, &plan.to, &plan.items)?;
        if !self.context.assumes_approval {
            self.check_approved(&plan)?;
        }
        self.state.check_planned_versions(&plan.from, &plan.to, &plan.items, self.context.stamp)?;
        self.state.check_unchanged_since_plan(&plan)?;
        if sealed.len() != plan.items_to_write().count() {
            return Err(Rejection::invalid("the number of values that the node encrypted does not match the promotion plan"));
        }
        if sealed.iter().map(Sealed::payload_bytes).sum::<usize>() > limits::TRANSACTION_BYTES_MAX {
            return Err(Rejection::Limit(format!("a promotion can copy at most {} bytes", limits::TRANSACTION_BYTES_MAX)));
        }
        let mut events = Vec::new();
        let mut versions = Vec::new();
        let mut sealed = sealed.into_iter();
        let context = Context { requester: Some(plan.requested_by.clone()), ..self.context.clone() };
        let ctx = RequestContext { state: self.state, context: &context, token: self.token };
        for item in &plan.items {
            versions.push(match item.is_written().then(|| sealed.next()).flatten() {
                Some(sealed) => ctx.promote_one(&plan, item, sealed, &mut events)?,
                None => 0,
            });
        }
        let applied = GuardEvent::PromotionApplied { promotion: id, to: plan.to.clone(), versions: versions.clone() };
        events.push(Event::Guard(applied));
        let text = format!(
            "{} applied promotion {id}: {} from {} to {}",
            self.token.principal,
            quantity::count(versions.iter().filter(|version| **version > 0).count(), "secret", "secrets"),
            plan.from,
            plan.to
        );
        let subject = format!("promotion {id} to {}", plan.to);
        events.extend(alerts::alert(self.state, AlertKind::Promotion, Severity::Note, &subject, text));
        Ok((events, CommandReply::Versions(versions)))
    }

    /// Promotes one item, recording both the use of the source and the write of the target.
    fn promote_one(
        &self,
        plan: &Promotion,
        item: &PromotionItem,
        sealed: Sealed,
        events: &mut Vec<Event>,
    ) -> Result<u64, Rejection> {
        let admitted = self.gate().admit(&plan.from, &item.from)?;
        let source = admitted.secret;
        events.push(use_record(&plan.from, source, item.from_version, ValueUse::Promoted));
        let existing = self.state.environment(&plan.to)?.secrets.get(&item.to);
        // A new secret inherits its source's metadata; an existing one keeps its own.
        let metadata = if existing.is_some() { MetadataPatch::default() } else { MetadataPatch::from_metadata(&source.about) };
        let (mut added, reply) = self.add_version(NewVersion {
            environment: plan.to.clone(),
            path: item.to.clone(),
            existing,
            sealed,
            metadata,
            cause: Cause::Promotion(Box::new(PromotedFrom {
                promotion: plan.id,
                environment: plan.from.clone(),
                path: item.from.clone(),
                version: item.from_version,
            })),
            event_index: events.len(),
        })?;
        events.append(&mut added);
        let CommandReply::Written { version, .. } = reply else {
            return Err(Rejection::invalid("a promotion can only write new versions"));
        };
        Ok(version)
    }

    /// Requires `promote` on both sides. Like a copy, it also requires `read` on the source, because the caller may be able to
    /// read the target.
    fn permit_promotion(&self, from: &EnvironmentName, to: &EnvironmentName, items: &[PromotionItem]) -> Result<(), Rejection> {
        for item in items {
            self.permit(Capability::Promote, from, item.from.clone())?;
            self.permit(Capability::Read, from, item.from.clone())?;
            self.permit(Capability::Promote, to, item.to.clone())?;
            self.check_setting_transfer(to, &item.to)?;
        }
        Ok(())
    }

    fn permit_approval(&self, plan: &Promotion) -> Result<(), Rejection> {
        plan.items.iter().try_for_each(|item| self.permit(Capability::Approve, &plan.to, item.to.clone()).map(drop))
    }

    /// Looks up a plan. One that the caller may not see is reported as not found.
    pub(in crate::decide) fn promotion(&self, id: u64) -> Result<&Arc<Promotion>, Rejection> {
        let found = self.state.guard.promotions.plan(id);
        let visible = found.filter(|plan| self.state.is_promotion_party(&self.access(), plan));
        visible
            .ok_or_else(|| self.explain_hidden_request(format!("promotion {id}"), Rejection::missing(ObjectKind::Promotion, id)))
    }

    fn open_promotion(&self, id: u64) -> Result<&Arc<Promotion>, Rejection> {
        let plan = self.promotion(id)?;
        if plan.is_open(self.context.stamp) {
            return Ok(plan);
        }
        let found = plan.word(0, self.context.stamp).to_owned();
        let expected = "open".to_owned();
        Err(Rejection::Conflict { path: format!("promotion {id}"), found, expected })
    }

    fn promotion_access(&self, plan: &Promotion, capability: &str) -> Access {
        Access {
            principal: self.token.principal.to_string(),
            capability: capability.into(),
            subject: format!("promotion {}", plan.id),
            environment: plan.to.to_string(),
        }
    }
}

impl crate::state::State {
    /// Whether the caller may see a plan: its requester, auditors, and those who may promote or approve all its targets. The
    /// token must be valid in the target environment, and neither environment may be sealed.
    #[must_use]
    pub fn may_see_promotion(&self, access: &crate::policy::AccessContext<'_>, plan: &Promotion) -> bool {
        let open = |name| self.keys.check_unsealed(name).is_ok();
        open(&plan.from) && open(&plan.to) && self.is_promotion_party(access, plan)
    }

    /// Like `may_see_promotion`, but ignores seals, so that these callers get a "sealed" error and the requester can still
    /// cancel.
    fn is_promotion_party(&self, access: &crate::policy::AccessContext<'_>, plan: &Promotion) -> bool {
        let may = |capability| {
            let mut targets = plan.items.iter().map(|item| &item.to);
            targets.all(|path| self.authorize(access, capability, Some(&plan.to), path.as_str()).is_ok())
        };
        let is_auditor = self.evaluate(access, Capability::Audit, None, "").is_allowed();
        let is_shown = (is_auditor || plan.requested_by == access.token.principal) && !access.is_out_of_scope(Some(&plan.to));
        is_shown || may(Capability::Approve) || may(Capability::Promote)
    }

    /// Whether a plan is open, but cannot be applied because of what has happened to its secrets.
    #[must_use]
    pub fn is_promotion_stale(&self, plan: &Promotion, now: Stamp) -> bool {
        plan.is_open(now)
            && (self.check_planned_versions(&plan.from, &plan.to, &plan.items, now).is_err()
                || self.check_unchanged_since_plan(plan).is_err())
    }

    /// Rejects a stale plan, naming both versions: applying it would differ from what was approved.
    fn check_planned_versions(
        &self,
        from: &EnvironmentName,
        to: &EnvironmentName,
        items: &[PromotionItem],
        now: Stamp,
    ) -> Result<(), Rejection> {
        let source = self.environment(from)?;
        let target = self.environment(to)?;
        for item in items {
            let stale = |environment: &EnvironmentName, path, found, expected| {
                Err(Reason::SecretVersion { path: format!("{environment}:{path}"), found, expected }.into())
            };
            let secret = source.secret(&item.from)?;
            if secret.newest != item.from_version {
                return stale(from, &item.from, secret.newest, item.from_version);
            }
            check_not_expired(secret, secret.readable(Some(item.from_version))?, now)?;
            let newest = target.secrets.get(&item.to).map_or(0, |secret| secret.newest);
            if newest != item.to_version {
                return stale(to, &item.to, newest, item.to_version);
            }
        }
        Ok(())
    }

    /// Checks that applying a plan would add nothing that its approvers could not review. A new secret gets the metadata of its
    /// source. An existing target keeps its own, whose changes have passed the target's own guards.
    ///
    /// # Errors
    /// If the source of a new secret has changed since the plan was created, or a source or target was replaced.
    pub fn check_unchanged_since_plan(&self, plan: &Promotion) -> Result<(), Rejection> {
        for item in plan.items_to_write() {
            let source = self.environment(&plan.from)?.secret(&item.from)?;
            let path = match self.environment(&plan.to)?.secrets.get(&item.to) {
                Some(target) if target.created > plan.created || target.newest != item.to_version => {
                    format!("{}:{}", plan.to, item.to)
                }
                Some(_) if source.created <= plan.created => continue,
                None if source.updated <= plan.created => continue,
                _ => format!("{}:{}", plan.from, item.from),
            };
            let expected = "as it was reviewed: plan the promotion again".into();
            return Err(Rejection::Conflict { path, found: "changed".into(), expected });
        }
        Ok(())
    }

    /// Approvals that this plan needs.
    #[must_use]
    pub fn approvals_needed(&self, plan: &Promotion) -> u32 {
        let of_folders = self.areas.changes.approvals_for(&plan.to, plan.items_to_write().map(|item| &item.to));
        self.guard.settings.get(&plan.to).approvals.max(of_folders)
    }
}

fn check_shape(from: &EnvironmentName, to: &EnvironmentName, items: &[PromotionItem]) -> Result<(), Rejection> {
    if from == to {
        return Err(Rejection::invalid(
            "a promotion needs two different environments: within one environment, copy the secret instead",
        ));
    }
    let may_be_large =
        items.len() <= limits::LARGE_PROMOTION_ITEMS_MAX && codec::encoded_bytes(&items) <= limits::LARGE_PROMOTION_BYTES_MAX;
    if items.is_empty() || (items.len() > limits::PROMOTION_ITEMS_MAX && !may_be_large) {
        return Err(Rejection::invalid(format!("a promotion must include 1 to {} secrets", limits::PROMOTION_ITEMS_MAX)));
    }
    let mut targets = BTreeSet::new();
    if let Some(twice) = items.iter().find(|item| !targets.insert(&item.to)) {
        return Err(Rejection::invalid(format!("{} is listed twice as a target", twice.to)));
    }
    let has_bounded_diff = |item: &PromotionItem| {
        let difference = &item.difference;
        let lists = [&difference.added, &difference.removed, &difference.changed];
        lists.iter().all(|names| {
            names.len() <= limits::DIFFERENCE_FIELDS_MAX && names.iter().all(|name| name.len() <= limits::TAG_BYTES_MAX)
        })
    };
    if !items.iter().all(has_bounded_diff) {
        return Err(Rejection::invalid("the promotion's diff lists too many fields, or field names that are too long"));
    }
    Ok(())
}
