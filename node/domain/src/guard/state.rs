//! The replicated state of alerts, known addresses, environment settings, promotions and value rules.

use super::{
    AddressHistory, Alert, AlertCounts, AlertFacts, AlertKind, EnvironmentSettings, GuardEvent, KnownAddresses, Outbox,
    Promotion, PromotionState, Promotions, Settings, Sink, ValueRule, ValueRules,
};
use crate::ids::{EnvironmentName, PrincipalName, Revision, SinkName, Stamp};
use crate::record::{Digest, DigestBuilder, RecordContext};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// This module's part of the state. It uses persistent collections, so cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct GuardState {
    /// Alerts and sinks.
    pub outbox: Outbox,
    /// The addresses from which principals have connected.
    pub addresses: AddressHistory,
    /// Settings of environments.
    pub settings: Settings,
    /// Plans to copy values to another environment.
    pub promotions: Promotions,
    /// Value rules.
    pub rules: ValueRules,
}

/// One row of this state in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum GuardRow {
    Sink(Arc<Sink>),
    /// Oldest first.
    Alert(Arc<Alert>),
    Counts(AlertCounts),
    Known(Arc<KnownAddresses>),
    Settings(EnvironmentName, EnvironmentSettings),
    Promotion(Arc<Promotion>),
    Rule(Arc<ValueRule>),
    /// The revision of the last rule change.
    RulesChanged(Revision),
    /// A plan's id, and the creators of its requester's token.
    PromotionMakers(u64, Arc<Vec<PrincipalName>>),
    /// The only kinds of alerts that a sink receives.
    SinkRoute(SinkName, Vec<AlertKind>),
    /// See [`Outbox::incomplete_until`].
    AlertsDroppedUntil(Stamp),
    /// An alert's id, and its typed facts.
    AlertFacts(u64, Arc<AlertFacts>),
}

impl GuardState {
    /// Applies an event to the state.
    pub(crate) fn fold(&mut self, event: &GuardEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            GuardEvent::AlertRaised { kind, severity, subject, text } => {
                self.outbox.raise((*kind, *severity, subject, text), ctx, digest);
                Ok(())
            }
            GuardEvent::AlertRaisedWithFacts { kind, severity, subject, text, facts } => {
                self.outbox.raise((*kind, *severity, subject, text), ctx, digest);
                self.outbox.add_facts(facts, ctx, digest);
                Ok(())
            }
            GuardEvent::AlertAcknowledged { alert } => {
                let by = ctx.actor.cloned().ok_or("it acknowledges an alert but has no actor")?;
                self.outbox.acknowledge(*alert, by, ctx, digest)
            }
            GuardEvent::AlertDelivered { alert, sink } => self.outbox.record_delivery(*alert, sink, ctx, digest),
            GuardEvent::AlertAttempted { alert, sink, error } => self.outbox.record_failure(*alert, sink, error, ctx, digest),
            GuardEvent::SinkPut { sink, .. } => {
                self.outbox.put_sink(Sink::clone(sink), digest);
                Ok(())
            }
            GuardEvent::SinkDeleted { name } => self.outbox.delete_sink(name, digest),
            GuardEvent::SinkRouted { name, kinds } => self.outbox.route_sink(name, kinds, digest),
            GuardEvent::AddressSeen { principal, address } => {
                self.addresses.add(principal, *address, ctx.stamp, digest);
                Ok(())
            }
            GuardEvent::EnvironmentSet { environment, change } => {
                self.settings.change(environment, change, digest);
                Ok(())
            }
            GuardEvent::RulePut { rule } => {
                self.rules.put(ValueRule::clone(rule), ctx, digest);
                Ok(())
            }
            GuardEvent::RuleDeleted { name } => self.rules.delete(name, ctx, digest),
            event => self.fold_promotion(event, ctx, digest),
        }
    }

    fn fold_promotion(&mut self, event: &GuardEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let by = || ctx.actor.cloned().ok_or("it changes a promotion but has no actor");
        match event {
            GuardEvent::PromotionPlanned { plan } => {
                self.promotions.add(Promotion::clone(plan), ctx, digest);
                Ok(())
            }
            GuardEvent::PromotionMakersNoted { promotion, makers: creators, .. } => {
                self.promotions.record_creators(*promotion, creators.clone(), digest)
            }
            GuardEvent::PromotionApproved { promotion, .. } => {
                let by = by()?;
                self.promotions.change(*promotion, digest, |plan| plan.approved_by.push(by))
            }
            GuardEvent::PromotionRejected { promotion, reason, .. } => {
                let state = PromotionState::Rejected { by: by()?, reason: reason.clone() };
                self.promotions.change(*promotion, digest, |plan| plan.state = state)
            }
            GuardEvent::PromotionCancelled { promotion, .. } => {
                self.promotions.change(*promotion, digest, |plan| plan.state = PromotionState::Cancelled)
            }
            GuardEvent::PromotionApplied { promotion, versions, .. } => {
                let state = PromotionState::Applied { by: by()?, versions: versions.clone() };
                self.promotions.change(*promotion, digest, |plan| plan.state = state)
            }
            _ => Err("it is nothing that happens to a promotion"),
        }
    }

    /// Iterates over all snapshot rows.
    pub(crate) fn rows(&self) -> impl Iterator<Item = GuardRow> + '_ {
        let counts = self.outbox.counts();
        let counts = (counts != AlertCounts::default()).then_some(GuardRow::Counts(counts));
        let sinks = self.outbox.sinks().map(|sink| GuardRow::Sink(sink.clone()));
        sinks
            .chain(self.outbox.alerts().map(|alert| GuardRow::Alert(alert.clone())))
            .chain(counts)
            .chain(self.addresses.rows().map(|known| GuardRow::Known(known.clone())))
            .chain(self.settings.rows().map(|(environment, set)| GuardRow::Settings(environment.clone(), *set)))
            .chain(self.promotions.plans().map(|plan| GuardRow::Promotion(plan.clone())))
            .chain(self.rules.rules().map(|rule| GuardRow::Rule(rule.clone())))
            .chain(self.rules.changed_row().map(GuardRow::RulesChanged))
            .chain(self.promotions.all_creators().map(|(id, creators)| GuardRow::PromotionMakers(id, creators.clone())))
            .chain(self.outbox.routes().map(|(name, kinds)| GuardRow::SinkRoute(name.clone(), kinds.clone())))
            .chain(self.outbox.dropped_until.map(GuardRow::AlertsDroppedUntil))
            .chain(self.outbox.facts.iter().map(|(id, facts)| GuardRow::AlertFacts(*id, facts.clone())))
    }

    /// Loads one snapshot row.
    pub(crate) fn load_row(&mut self, row: GuardRow) {
        match row {
            GuardRow::Sink(sink) => self.outbox.load_sink(sink),
            GuardRow::Alert(alert) => self.outbox.load_alert(alert),
            GuardRow::Counts(counts) => self.outbox.load_counts(counts),
            GuardRow::Known(known) => self.addresses.load_row(known),
            GuardRow::Settings(environment, settings) => self.settings.load_row(environment, settings),
            GuardRow::Promotion(plan) => self.promotions.load_row(plan),
            GuardRow::Rule(rule) => self.rules.load_row(rule),
            GuardRow::RulesChanged(revision) => self.rules.load_changed(revision),
            GuardRow::PromotionMakers(id, creators) => self.promotions.load_creators(id, creators),
            GuardRow::SinkRoute(name, kinds) => self.outbox.load_route(name, kinds),
            GuardRow::AlertsDroppedUntil(until) => self.outbox.dropped_until.load(until),
            GuardRow::AlertFacts(id, facts) => self.outbox.facts.load(id, facts),
        }
    }

    /// Adds all rows to a digest that is being recomputed.
    pub(crate) fn add_rows(&self, digest: &mut DigestBuilder) {
        self.outbox.add_rows(digest);
        self.addresses.add_rows(digest);
        self.settings.add_rows(digest);
        self.promotions.add_rows(digest);
        self.rules.add_rows(digest);
    }
}
