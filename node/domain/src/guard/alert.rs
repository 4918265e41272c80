//! Alerts: what somebody should look at, kept until it was delivered wherever it should go, and a while longer.

use super::sink::{Sink, SinkKind};
use crate::ids::{PrincipalName, SinkName, Stamp};
use crate::limits;
use crate::operation::{APPROVALS_LEVEL, CONTROLS_LEVEL, EVIDENCE_LEVEL, MAINTENANCE_LEVEL};
use crate::record::{Digest, RecordContext};
use crate::rejection::Rejection;
use crate::words::words;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many alerts of one series keep their rank when room is needed.
const SERIES_SHARE: usize = limits::ALERTS_MAX / 10;

words! {
    /// What an alert is about. New kinds are added at the end.
    AlertKind, "the kind of an alert" {
        /// Somebody asked for something of an environment that they have nothing to do with.
        Violation "violation",
        /// Many denials in a short time.
        Refusals "refusals",
        /// A login was locked after too many failures.
        Lockout "lockout",
        /// What was wrapped for one holder was unwrapped a second time: somebody else had it.
        UnwrapTwice "unwrap-twice",
        /// Values crossed from one environment to another, as was approved.
        Promotion "promotion",
        /// An environment or a node was sealed or unsealed.
        Seal "seal",
        /// A key was rotated, or could not be.
        Key "key",
        /// A value breaks a rule for values.
        Governance "governance",
        /// Somebody asks too much.
        Throttled "throttled",
        /// A principal came from an address that it never came from before.
        NewAddress "new-address",
        /// Somebody tries out whether alerts arrive.
        Test "test",
        /// Something is wrong with a node: its disk, its clock, its certificate.
        Node "node",
        /// A snapshot that was due was not made, or a drill failed.
        Snapshot "snapshot",
        /// The cluster came back from a snapshot, or went on after a loss.
        Recovery "recovery",
        /// A node found damage on its disk, or could not repair it.
        Damage "damage",
        /// A secret that changes by itself did not, or had to at once.
        Rotation "rotation",
        /// The lease of a user of an outside system has ended, and the user is still there.
        Lease "lease",
        /// Emergency access was requested, approved, activated or ended, or a profile for it was changed.
        BreakGlass "break-glass",
        /// The review of emergency access is due, overdue or signed off.
        BreakGlassReview "break-glass-review",
        /// A scan found the value of a secret.
        Leak "leak",
        /// Secrets that a person has to replace are expiring or overdue.
        Expiry "expiry",
        /// A PDCA cycle left something that it could not fix.
        Pdca "pdca",
        /// Maintenance was announced or cancelled.
        Maintenance "maintenance",
        /// A detection rule has matched.
        Anomaly "anomaly",
        /// A canary secret was read.
        Canary "canary",
        /// Nobody has acknowledged the alert of a detection rule in time.
        Escalation "escalation",
        /// A protective measure has ended or was lifted.
        Protection "protection",
        /// An external store is down or back, or a secret in it has drifted or cannot be synced.
        Store "store",
        /// A request waits for approval. Emergencies have kinds of their own, because they are urgent.
        Approval "approval",
        /// A request was approved, rejected or applied, or has expired.
        ApprovalOutcome "approval-outcome",
    }
}

words! {
    /// How much it matters.
    Severity, "severity" {
        /// Good to know.
        Note "note",
        /// Somebody should look today.
        Warning "warning",
        /// Somebody should look now.
        Critical "critical",
    }
}

/// One alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Number of the record that raised it.
    pub id: u64,
    /// What it is about.
    pub kind: AlertKind,
    /// How much it matters: the most that any of its repetitions did.
    pub severity: Severity,
    /// Whom or what it concerns; repetitions are told by kind and subject.
    pub subject: String,
    /// What happened, the first time.
    pub text: String,
    /// When it was raised.
    pub first: Stamp,
    /// When it was last raised again.
    pub last: Stamp,
    /// How often, from 1.
    pub count: u64,
    /// Where it still has to be delivered. Invariant: sorted, every one is a sink that exists.
    pub owed: Vec<SinkName>,
    /// Deliveries that failed.
    pub attempts: u32,
    /// Who has taken note of it, and when.
    pub acknowledged: Option<(PrincipalName, Stamp)>,
}

impl Alert {
    /// Whether it is a warning or critical, and not a test.
    #[must_use]
    pub fn needs_response(&self) -> bool {
        self.severity >= Severity::Warning && self.kind != AlertKind::Test
    }

    /// Whether it is delivered everywhere that it should go.
    #[must_use]
    pub fn is_delivered(&self) -> bool {
        self.owed.is_empty()
    }

    /// Alerts whose subjects differ only in numbers, such as the ids of requests, are one series.
    fn series(&self) -> (AlertKind, u64) {
        let letters: Vec<u8> = self.subject.bytes().filter(|byte| !byte.is_ascii_digit()).collect();
        let hash = blake3::hash(&letters);
        (self.kind, u64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index])))
    }
}

/// What is counted of alerts for ever.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertCounts {
    /// Alerts that made room for newer ones.
    pub dropped: u64,
    /// Those of them that had not been delivered.
    pub lost: u64,
}

/// Alerts and where they go.
#[derive(Clone, Debug, Default)]
pub struct Outbox {
    /// By id, so that the oldest comes first. Invariant: at most `limits::ALERTS_MAX`.
    alerts: OrdMap<u64, Arc<Alert>>,
    /// The newest alert of each kind and subject; follows from `alerts`.
    newest: OrdMap<(AlertKind, String), u64>,
    /// The series of each alert, by id; follows from `alerts`.
    series: OrdMap<u64, (AlertKind, u64)>,
    sinks: OrdMap<SinkName, Arc<Sink>>,
    /// The kinds that a sink is limited to. A sink without an entry receives all kinds.
    routes: OrdMap<SinkName, Vec<AlertKind>>,
    counts: AlertCounts,
    /// No dropped warning or critical alert was raised or repeated later. `None` until an alert is dropped at `EVIDENCE_LEVEL`.
    pub(super) dropped_until: Option<Stamp>,
}

/// Kinds of rows in the digest.
mod row {
    pub(super) const ALERT: u8 = 64;
    pub(super) const SINK: u8 = 65;
    pub(super) const COUNTS: u8 = 66;
    pub(super) const ROUTE: u8 = 73;
    pub(super) const DROPPED_UNTIL: u8 = 74;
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

    /// The sinks that receive alerts of this kind and severity, by name. Test alerts ignore routing, so that every sink can be tested.
    ///
    /// A request for approval is a note, because nothing is wrong, yet people must see it. It goes wherever warnings go, except to
    /// pagers, and to every sink that names its kind. A sink that names violations gets their notes, unless it is for critical alerts.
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
        // Earlier releases only counted them. Each made room for a new alert, so it is older than the newest one.
        let legacy_bound = || self.alerts.values().next_back().map(|newest| newest.first).filter(|_| self.counts.dropped > 0);
        self.dropped_until.or_else(legacy_bound).filter(|until| *until > Stamp::default())
    }

    /// What was counted.
    #[must_use]
    pub fn counts(&self) -> AlertCounts {
        self.counts
    }

    /// The alert that another one of this kind and subject at `now` would count up, if there is one.
    #[must_use]
    pub fn find_duplicate(&self, kind: AlertKind, subject: &str, now: Stamp) -> Option<&Arc<Alert>> {
        let alert = self.alerts.get(self.newest.get(&(kind, subject.to_owned()))?)?;
        (now < alert.first.plus_ms(limits::ALERT_REPEAT_MS)).then_some(alert)
    }

    /// What each sink should be handed next at `now`: the alert that failed least often, of those the most severe, then the oldest.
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
        let is_repetition = |alert: &&Arc<Alert>| severity <= alert.severity || ctx.level < MAINTENANCE_LEVEL;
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
        // Earlier releases route violations by severity alone, and every node must fold alike.
        let is_recipient =
            |sink: &&Arc<Sink>| ctx.level >= APPROVALS_LEVEL || kind != AlertKind::Violation || sink.least <= severity;
        let owed: Vec<SinkName> = self.sinks_for(kind, severity).filter(is_recipient).map(|sink| sink.name.clone()).collect();
        if ctx.level >= MAINTENANCE_LEVEL && severity > Severity::Note {
            // A sink may have recovered during its back-off.
            for name in &owed {
                self.change_sink(name, digest, |sink| sink.resumes = sink.resumes.min(ctx.stamp));
            }
        }
        self.insert(
            Alert {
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
            },
            digest,
        );
    }

    fn insert(&mut self, alert: Alert, digest: &mut Digest) {
        digest.add(row::ALERT, &alert);
        self.newest.insert((alert.kind, alert.subject.clone()), alert.id);
        self.series.insert(alert.id, alert.series());
        self.alerts.insert(alert.id, Arc::new(alert));
    }

    /// Makes room: what somebody has taken note of goes first, then what matters least, then what was delivered; of those the kind that
    /// there is most of, so that many alerts of one kind never drive out the few of another, and of that the oldest.
    ///
    /// A series with more than its share goes right after the notes, so that a request in a loop pushes out only its own alerts.
    fn evict_one(&mut self, ctx: &RecordContext<'_>, digest: &mut Digest) {
        let mut per_series: BTreeMap<_, usize> = BTreeMap::new();
        self.series.values().for_each(|series| *per_series.entry(*series).or_default() += 1);
        let mut per_kind: BTreeMap<AlertKind, usize> = BTreeMap::new();
        self.alerts.values().for_each(|alert| *per_kind.entry(alert.kind).or_default() += 1);
        let priority = |alert: &Alert, series: &(AlertKind, u64)| {
            let rarity = Reverse(per_kind[&alert.kind]);
            let is_flood = ctx.level >= CONTROLS_LEVEL && per_series[series] > SERIES_SHARE;
            let urgency = (alert.severity > Severity::Note, !is_flood, alert.severity);
            (alert.acknowledged.is_none(), urgency, !alert.is_delivered(), rarity, alert.id)
        };
        let lowest = self.alerts.values().zip(self.series.values()).min_by_key(|(alert, series)| priority(alert, series));
        let Some(evicted) = lowest.map(|(alert, _)| Arc::clone(alert)) else { return };
        if ctx.level >= EVIDENCE_LEVEL {
            let until = self.incomplete_until().max(evicted.needs_response().then_some(evicted.last)).unwrap_or_default();
            if let Some(earlier) = self.dropped_until.replace(until) {
                digest.subtract(row::DROPPED_UNTIL, &earlier);
            }
            digest.add(row::DROPPED_UNTIL, &until);
        }
        self.alerts.remove(&evicted.id);
        self.series.remove(&evicted.id);
        digest.subtract(row::ALERT, &*evicted);
        let key = (evicted.kind, evicted.subject.clone());
        if self.newest.get(&key) == Some(&evicted.id) {
            self.newest.remove(&key);
            // A less severe one may still count up, as it does on a node that has loaded a snapshot.
            if let Some(earlier) =
                self.alerts.values().rfind(|alert| alert.kind == evicted.kind && alert.subject == evicted.subject)
            {
                self.newest.insert(key, earlier.id);
            }
        }
        // Counts of nothing are no row.
        if self.counts != AlertCounts::default() {
            digest.subtract(row::COUNTS, &self.counts);
        }
        self.counts.dropped += 1;
        // Without a sink for its kind nothing was delivered to anybody.
        let was_sent = evicted.is_delivered() && self.has_sink_for(evicted.kind, Severity::Critical);
        self.counts.lost += u64::from(!was_sent && evicted.acknowledged.is_none());
        digest.add(row::COUNTS, &self.counts);
    }

    /// Whether there is a sink for alerts of this kind and severity.
    #[must_use]
    pub fn has_sink_for(&self, kind: AlertKind, severity: Severity) -> bool {
        self.sinks_for(kind, severity).next().is_some()
    }

    /// Changes an alert; `false` where it is gone.
    fn change(&mut self, id: u64, digest: &mut Digest, change: impl FnOnce(&mut Alert)) -> bool {
        let Some(slot) = self.alerts.get_mut(&id) else { return false };
        digest.subtract(row::ALERT, &**slot);
        let alert = Arc::make_mut(slot);
        change(alert);
        digest.add(row::ALERT, alert);
        true
    }

    fn change_sink(&mut self, name: &SinkName, digest: &mut Digest, change: impl FnOnce(&mut Sink)) -> bool {
        let Some(slot) = self.sinks.get_mut(name) else { return false };
        digest.subtract(row::SINK, &**slot);
        let sink = Arc::make_mut(slot);
        change(sink);
        digest.add(row::SINK, sink);
        true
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

    /// A sink is there from now on, or another one under its name. What was owed to the old one is owed to the new one.
    pub(super) fn put_sink(&mut self, sink: Sink, digest: &mut Digest) {
        self.remove_route(&sink.name, digest);
        digest.add(row::SINK, &sink);
        if let Some(old) = self.sinks.insert(sink.name.clone(), Arc::new(sink)) {
            digest.subtract(row::SINK, &*old);
        }
    }

    pub(super) fn route_sink(&mut self, name: &SinkName, kinds: &[AlertKind], digest: &mut Digest) -> Result<(), &'static str> {
        self.sinks.get(name).ok_or("its sink does not exist")?;
        self.remove_route(name, digest);
        digest.add(row::ROUTE, &(name, kinds));
        self.routes.insert(name.clone(), kinds.to_vec());
        Ok(())
    }

    fn remove_route(&mut self, name: &SinkName, digest: &mut Digest) {
        if let Some(kinds) = self.routes.remove(name) {
            digest.subtract(row::ROUTE, &(name, &kinds));
        }
    }

    pub(super) fn routes(&self) -> impl Iterator<Item = (&SinkName, &Vec<AlertKind>)> {
        self.routes.iter()
    }

    pub(super) fn load_route(&mut self, name: SinkName, kinds: Vec<AlertKind>) {
        self.routes.insert(name, kinds);
    }

    pub(super) fn delete_sink(&mut self, name: &SinkName, digest: &mut Digest) -> Result<(), &'static str> {
        let old = self.sinks.remove(name).ok_or("its sink does not exist")?;
        digest.subtract(row::SINK, &*old);
        self.remove_route(name, digest);
        let pending: Vec<u64> = self.alerts.values().filter(|alert| alert.owed.contains(name)).map(|alert| alert.id).collect();
        for id in pending {
            self.change(id, digest, |alert| alert.owed.retain(|sink| sink != name));
        }
        Ok(())
    }

    pub(super) fn load_alert(&mut self, alert: Arc<Alert>) {
        // Pieces come oldest first, so that the newest of a kind and subject comes last.
        self.newest.insert((alert.kind, alert.subject.clone()), alert.id);
        self.series.insert(alert.id, alert.series());
        self.alerts.insert(alert.id, alert);
    }

    pub(super) fn load_sink(&mut self, sink: Arc<Sink>) {
        self.sinks.insert(sink.name.clone(), sink);
    }

    pub(super) fn load_counts(&mut self, counts: AlertCounts) {
        self.counts = counts;
    }

    pub(super) fn add_rows(&self, digest: &mut Digest) {
        self.alerts.values().for_each(|alert| digest.add(row::ALERT, &**alert));
        self.sinks.values().for_each(|sink| digest.add(row::SINK, &**sink));
        self.routes().for_each(|route| digest.add(row::ROUTE, &route));
        self.dropped_until.iter().for_each(|until| digest.add(row::DROPPED_UNTIL, until));
        if self.counts != AlertCounts::default() {
            digest.add(row::COUNTS, &self.counts);
        }
    }
}
