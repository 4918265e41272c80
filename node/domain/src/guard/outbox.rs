//! The bounded outbox that stores alerts and tracks their delivery to sinks.

use super::alert::{Alert, AlertKind, Severity};
use super::alert_message::AlertFacts;
use super::sink::{Sink, SinkKind};
use crate::ids::{PrincipalName, SinkName, Stamp};
use crate::limits;
use crate::record::{Digest, DigestBuilder, RecordContext, Single, Table};
use crate::schemas;
use crate::stored::levels;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A series with more alerts than this is treated as a flood when one must be evicted.
const SERIES_SHARE: usize = limits::ALERTS_MAX / 10;

/// Cumulative counters of evicted alerts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertCounts {
    /// Alerts that were evicted for newer ones.
    pub dropped: u64,
    /// Evicted alerts that were neither delivered nor acknowledged.
    pub lost: u64,
}

/// The stored alerts, the sinks, and the routing between them.
#[derive(Clone, Debug, Default)]
pub struct Outbox {
    /// By id, so that the oldest comes first. Invariant: at most `limits::ALERTS_MAX`.
    alerts: Table<AlertRows>,
    /// By id. Invariant: each belongs to one of `alerts`.
    pub(super) facts: Table<FactRows>,
    /// The newest alert of each kind and subject. Derived from `alerts`.
    newest: OrdMap<(AlertKind, String), u64>,
    /// The series of each alert, by id. Derived from `alerts`.
    series: OrdMap<u64, (AlertKind, u64)>,
    sinks: Table<SinkRows>,
    /// The kinds that a sink is limited to. A sink without an entry receives all kinds.
    routes: Table<RouteRows>,
    /// It has no row until an alert is evicted.
    counts: Single<CountsRow>,
    /// The latest time at which an evicted warning or critical alert may have occurred. `None` until an eviction is dated.
    pub(super) dropped_until: Single<DroppedUntilRow>,
}

schemas! {
    AlertRows(64) = |_: &u64, alert: &Arc<Alert>| alert;
    SinkRows(65) = |_: &SinkName, sink: &Arc<Sink>| sink;
    CountsRow(66) = |counts: &AlertCounts| counts;
    RouteRows(73) = |name: &SinkName, kinds: &Vec<AlertKind>| (name, kinds);
    pub(super) DroppedUntilRow(74) = |until: &Stamp| until;
    pub(super) FactRows(75) = |id: &u64, facts: &Arc<AlertFacts>| (id, facts);
}

impl Outbox {
    /// All alerts, oldest first.
    pub fn alerts(&self) -> impl DoubleEndedIterator<Item = &Arc<Alert>> {
        self.alerts.values()
    }

    /// The alert with this id.
    #[must_use]
    pub fn alert(&self, id: u64) -> Option<&Arc<Alert>> {
        self.alerts.get(&id)
    }

    /// The typed facts of an alert. `None` if it has none, or was stored with its facts only in its text.
    #[must_use]
    pub fn facts(&self, alert: &Alert) -> Option<&AlertFacts> {
        self.facts.get(&alert.id).map(Arc::as_ref)
    }

    /// All sinks, by name.
    pub fn sinks(&self) -> impl Iterator<Item = &Arc<Sink>> {
        self.sinks.values()
    }

    /// How many sinks there are.
    #[must_use]
    pub fn sinks_count(&self) -> usize {
        self.sinks.len()
    }

    /// The sink with this name.
    #[must_use]
    pub fn sink(&self, name: &SinkName) -> Option<&Arc<Sink>> {
        self.sinks.get(name)
    }

    /// The kinds that a sink is limited to. Empty if it receives all kinds.
    #[must_use]
    pub fn kinds_of(&self, name: &SinkName) -> &[AlertKind] {
        self.routes.get(name).map_or(&[], Vec::as_slice)
    }

    /// The sinks that receive alerts of this kind and severity, by name. Test alerts ignore routing, so that every sink can be
    /// tested.
    ///
    /// An approval request has severity `Note`, but people must see it. So it goes to sinks that accept warnings, except
    /// PagerDuty, and to every sink whose route lists its kind. A sink whose route lists violations gets them at any severity,
    /// unless it accepts only critical alerts.
    pub fn sinks_for(&self, kind: AlertKind, severity: Severity) -> impl Iterator<Item = &Arc<Sink>> {
        let is_routed =
            move |sink: &Sink| kind == AlertKind::Test || self.routes.get(&sink.name).is_none_or(|kinds| kinds.contains(&kind));
        let is_important = move |sink: &Sink| match kind {
            AlertKind::Approval => {
                self.routes.contains_key(&sink.name) || (sink.least < Severity::Critical && sink.kind != SinkKind::PagerDuty)
            }
            AlertKind::ApprovalOutcome => {
                self.routes.contains_key(&sink.name) || (sink.least <= severity && sink.kind != SinkKind::PagerDuty)
            }
            AlertKind::Violation if self.routes.contains_key(&sink.name) && sink.least < Severity::Critical => true,
            _ => sink.least <= severity,
        };
        self.sinks.values().filter(move |sink| is_important(sink) && is_routed(sink))
    }

    /// The last time at which a dropped warning or critical alert may have been raised or repeated.
    #[must_use]
    pub fn incomplete_until(&self) -> Option<Stamp> {
        // Earlier releases stored only the number of evicted alerts. Each was evicted for a new alert, so all are older than the
        // newest alert.
        let undated_bound = || self.alerts.values().next_back().map(|newest| newest.first).filter(|_| self.counts().dropped > 0);
        self.dropped_until.or_else(undated_bound).filter(|until| *until > Stamp::default())
    }

    /// The eviction counters.
    #[must_use]
    pub fn counts(&self) -> AlertCounts {
        self.counts.unwrap_or_default()
    }

    /// The newest alert of this kind and subject, if `now` is within its deduplication window.
    #[must_use]
    pub fn find_duplicate(&self, kind: AlertKind, subject: &str, now: Stamp) -> Option<&Arc<Alert>> {
        let alert = self.alerts.get(self.newest.get(&(kind, subject.to_owned()))?)?;
        (now < alert.first.plus_ms(limits::ALERT_REPEAT_MS)).then_some(alert)
    }

    /// The next alert for each sink that is not backing off at `now`: fewest failures first, then the most severe, then the
    /// oldest.
    pub fn due(&self, now: Stamp) -> impl Iterator<Item = (&Arc<Sink>, &Arc<Alert>)> {
        let ready = self.sinks.values().filter(move |sink| sink.resumes <= now);
        ready.filter_map(|sink| {
            let pending = self.alerts.values().filter(|alert| alert.owed.contains(&sink.name));
            pending.min_by_key(|alert| (alert.attempts, Reverse(alert.severity), alert.id)).map(|alert| (sink, alert))
        })
    }

    pub(super) fn raise(&mut self, raised: (AlertKind, Severity, &str, &str), ctx: &RecordContext<'_>, digest: &mut Digest) {
        let (kind, severity, subject, text) = raised;
        // A higher severity is a new alert: it has other sinks and another text, and receivers discard an id that they have seen.
        let is_repetition = |alert: &&Arc<Alert>| severity <= alert.severity || !levels::escalates_alerts(ctx.level);
        if let Some(id) = self.find_duplicate(kind, subject, ctx.stamp).filter(is_repetition).map(|alert| alert.id) {
            self.change(id, digest, |alert| {
                alert.count += 1;
                alert.last = ctx.stamp;
                alert.severity = alert.severity.max(severity);
            });
            return;
        }
        if self.alerts.len() >= limits::ALERTS_MAX {
            self.evict_one(ctx, digest);
        }
        let is_recipient = |sink: &&Arc<Sink>| {
            levels::routes_all_violations(ctx.level) || kind != AlertKind::Violation || sink.least <= severity
        };
        let owed: Vec<SinkName> = self.sinks_for(kind, severity).filter(is_recipient).map(|sink| sink.name.clone()).collect();
        if levels::escalates_alerts(ctx.level) && severity > Severity::Note {
            // A sink may have recovered during its back-off.
            for name in &owed {
                self.change_sink(name, digest, |sink| sink.resumes = sink.resumes.min(ctx.stamp));
            }
        }
        let alert = Alert {
            id: ctx.seq.0,
            kind,
            severity,
            subject: subject.to_owned(),
            text: text.to_owned(),
            first: ctx.stamp,
            last: ctx.stamp,
            count: 1,
            owed,
            attempts: 0,
            acknowledged: None,
        };
        self.insert(Arc::new(alert), digest);
    }

    /// Stores the facts of the alert that this record has raised, unless it was merged into an earlier one.
    pub(super) fn add_facts(&mut self, facts: &AlertFacts, ctx: &RecordContext<'_>, digest: &mut Digest) {
        if self.alerts.contains_key(&ctx.seq.0) {
            self.facts.put(ctx.seq.0, Arc::new(facts.clone()), digest);
        }
    }

    fn insert(&mut self, alert: Arc<Alert>, digest: &mut Digest) {
        self.newest.insert((alert.kind, alert.subject.clone()), alert.id);
        self.series.insert(alert.id, alert.series());
        self.alerts.put(alert.id, alert, digest);
    }

    /// Evicts one alert. It prefers acknowledged ones, then less severe ones, then delivered ones, then the most frequent kind
    /// (so that one kind cannot displace all others), then the oldest.
    ///
    /// A series that exceeds `SERIES_SHARE` is evicted right after the notes, so that a request in a loop displaces only its own
    /// alerts.
    fn evict_one(&mut self, ctx: &RecordContext<'_>, digest: &mut Digest) {
        let mut per_series: BTreeMap<_, usize> = BTreeMap::new();
        self.series.values().for_each(|series| *per_series.entry(*series).or_default() += 1);
        let mut per_kind: BTreeMap<AlertKind, usize> = BTreeMap::new();
        self.alerts.values().for_each(|alert| *per_kind.entry(alert.kind).or_default() += 1);
        let priority = |alert: &Alert, series: &(AlertKind, u64)| {
            let rarity = Reverse(per_kind[&alert.kind]);
            let is_flood = levels::evicts_floods_first(ctx.level) && per_series[series] > SERIES_SHARE;
            let urgency = (alert.severity > Severity::Note, !is_flood, alert.severity);
            (alert.acknowledged.is_none(), urgency, !alert.is_delivered(), rarity, alert.id)
        };
        let lowest = self.alerts.values().zip(self.series.values()).min_by_key(|(alert, series)| priority(alert, series));
        let Some(evicted) = lowest.map(|(alert, _)| Arc::clone(alert)) else { return };
        if levels::dates_evicted_alerts(ctx.level) {
            let until = self.incomplete_until().max(evicted.needs_response().then_some(evicted.last)).unwrap_or_default();
            self.dropped_until.put(until, digest);
        }
        self.alerts.remove(&evicted.id, digest);
        self.facts.remove(&evicted.id, digest);
        self.series.remove(&evicted.id);
        let key = (evicted.kind, evicted.subject.clone());
        if self.newest.get(&key) == Some(&evicted.id) {
            self.newest.remove(&key);
            // An earlier, less severe alert can still absorb duplicates, as it does on a node that has loaded a snapshot.
            if let Some(earlier) =
                self.alerts.values().rfind(|alert| alert.kind == evicted.kind && alert.subject == evicted.subject)
            {
                self.newest.insert(key, earlier.id);
            }
        }
        let mut counts = self.counts();
        counts.dropped += 1;
        // An alert without a sink for its kind was never sent.
        let was_sent = evicted.is_delivered() && self.has_sink_for(evicted.kind, Severity::Critical);
        counts.lost += u64::from(!was_sent && evicted.acknowledged.is_none());
        self.counts.put(counts, digest);
    }

    /// Whether there is a sink for alerts of this kind and severity.
    #[must_use]
    pub fn has_sink_for(&self, kind: AlertKind, severity: Severity) -> bool {
        self.sinks_for(kind, severity).next().is_some()
    }

    /// Updates an alert. Returns `false` if it does not exist.
    fn change(&mut self, id: u64, digest: &mut Digest, change: impl FnOnce(&mut Alert)) -> bool {
        self.alerts.change(&id, digest, change).is_ok()
    }

    fn change_sink(&mut self, name: &SinkName, digest: &mut Digest, change: impl FnOnce(&mut Sink)) -> bool {
        self.sinks.change(name, digest, change).is_ok()
    }

    pub(super) fn acknowledge(
        &mut self,
        id: u64,
        by: PrincipalName,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let exists = self.change(id, digest, |alert| alert.acknowledged = Some((by, ctx.stamp)));
        if exists { Ok(()) } else { Err("its alert does not exist") }
    }

    pub(super) fn record_delivery(
        &mut self,
        id: u64,
        name: &SinkName,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let exists = self.change(id, digest, |alert| alert.owed.retain(|sink| sink != name));
        let exists = exists
            && self.change_sink(name, digest, |sink| {
                sink.delivered += 1;
                sink.failures = 0;
                sink.resumes = ctx.stamp;
                sink.last_error = String::new();
            });
        if exists { Ok(()) } else { Err("its alert or its sink does not exist") }
    }

    pub(super) fn record_failure(
        &mut self,
        id: u64,
        name: &SinkName,
        error: &str,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        let exists = self.change(id, digest, |alert| alert.attempts = alert.attempts.saturating_add(1));
        let exists = exists
            && self.change_sink(name, digest, |sink| {
                sink.failures = sink.failures.saturating_add(1);
                sink.resumes = ctx.stamp.plus_ms(sink.backoff_ms());
                error.clone_into(&mut sink.last_error);
            });
        if exists { Ok(()) } else { Err("its alert or its sink does not exist") }
    }

    /// Adds or replaces a sink. Pending deliveries carry over to the replacement.
    pub(super) fn put_sink(&mut self, sink: Sink, digest: &mut Digest) {
        self.routes.remove(&sink.name, digest);
        self.sinks.put(sink.name.clone(), Arc::new(sink), digest);
    }

    pub(super) fn route_sink(&mut self, name: &SinkName, kinds: &[AlertKind], digest: &mut Digest) -> Result<(), &'static str> {
        self.sinks.get(name).ok_or("its sink does not exist")?;
        self.routes.put(name.clone(), kinds.to_vec(), digest);
        Ok(())
    }

    pub(super) fn routes(&self) -> impl Iterator<Item = (&SinkName, &Vec<AlertKind>)> {
        self.routes.iter()
    }

    pub(super) fn load_route(&mut self, name: SinkName, kinds: Vec<AlertKind>) {
        self.routes.load(name, kinds);
    }

    pub(super) fn delete_sink(&mut self, name: &SinkName, digest: &mut Digest) -> Result<(), &'static str> {
        self.sinks.remove(name, digest).ok_or("its sink does not exist")?;
        self.routes.remove(name, digest);
        let pending: Vec<u64> = self.alerts.values().filter(|alert| alert.owed.contains(name)).map(|alert| alert.id).collect();
        for id in pending {
            self.change(id, digest, |alert| alert.owed.retain(|sink| sink != name));
        }
        Ok(())
    }

    pub(super) fn load_alert(&mut self, alert: Arc<Alert>) {
        // Snapshot rows are loaded oldest first, so the newest alert of a kind and subject wins.
        self.insert(alert, &mut Digest::disabled());
    }

    pub(super) fn load_sink(&mut self, sink: Arc<Sink>) {
        self.sinks.load(sink.name.clone(), sink);
    }

    pub(super) fn load_counts(&mut self, counts: AlertCounts) {
        self.counts.load(counts);
    }

    pub(super) fn add_rows(&self, digest: &mut DigestBuilder) {
        self.alerts.add_rows(digest);
        self.facts.add_rows(digest);
        self.sinks.add_rows(digest);
        self.routes.add_rows(digest);
        self.dropped_until.add_rows(digest);
        self.counts.add_rows(digest);
    }
}
