//! The state of detection and protection, and how events change it.

use super::limits::MEASURES_MAX;
use super::{Action, Canary, Closure, Escalation, Measure, ProtectionCommand, ProtectionEvent, ProtectionSystemCommand};
use super::{ReadCounts, Rule, RuleKind, Silence};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PrincipalName, SecretId, Stamp};
use crate::record::{Digest, RecordContext, Single, Table};
use crate::schemas;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};

static DEFAULTS: LazyLock<Vec<Rule>> = LazyLock::new(|| RuleKind::ALL.iter().map(|kind| kind.defaults()).collect());

/// Rules, silences, canaries and measures.
#[derive(Clone, Debug, Default)]
pub struct Protection {
    /// Only the rules that an operator has changed.
    rules: Table<RuleRows>,
    silences: Table<SilenceRows>,
    canaries: Table<CanaryRows>,
    measures: Table<MeasureRows>,
    /// The principal and id of each measure that is not closed. Invariant: derived from `measures`.
    open: OrdSet<(PrincipalName, u64)>,
    /// The ids of the open measures that seal an environment. Invariant: derived from `measures`.
    seals: OrdSet<u64>,
    escalations: Table<EscalationRows>,
    counts: ReadCounts,
    progress: Single<ProgressRow>,
}

/// Lets a new leader determine which findings on the journal it has yet to report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The position of the newest finding that was reported.
    pub reported: Option<(u64, RuleKind)>,
    /// The record that last changed a rule or a silence. Today's settings do not apply to older records.
    pub configured: u64,
}

/// One row of the state. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProtectionRow {
    Rule(Arc<Rule>),
    Silence(Arc<Silence>),
    Canary(Arc<Canary>),
    Measure(Arc<Measure>),
    Escalation(Arc<Escalation>),
    CountedRead((Stamp, PrincipalName, SecretId)),
    Progress(Progress),
}

schemas! {
    kind = Protection::ROWS;
    RuleRows = |_: &RuleKind, rule: &Arc<Rule>| ProtectionRow::Rule(rule.clone());
    SilenceRows = |_: &u64, silence: &Arc<Silence>| ProtectionRow::Silence(silence.clone());
    CanaryRows = |_: &SecretId, canary: &Arc<Canary>| ProtectionRow::Canary(canary.clone());
    MeasureRows = |_: &u64, measure: &Arc<Measure>| ProtectionRow::Measure(measure.clone());
    EscalationRows = |_: &u64, escalation: &Arc<Escalation>| ProtectionRow::Escalation(escalation.clone());
    pub(super) CountedReadRows = |read: &(Stamp, PrincipalName, SecretId)| ProtectionRow::CountedRead(read.clone());
    ProgressRow = |progress: &Progress| ProtectionRow::Progress(*progress);
}

impl Protection {
    /// The settings of a rule.
    #[must_use]
    pub fn rule(&self, kind: RuleKind) -> &Rule {
        self.rules.get(&kind).map_or_else(|| &DEFAULTS[kind as usize], |rule| &**rule)
    }

    /// The silences that have not expired at `now`.
    pub fn silences(&self, now: Stamp) -> impl Iterator<Item = &Arc<Silence>> {
        self.silences.values().filter(move |silence| now < silence.ends)
    }

    /// Whether a silence exempts this access from a rule. `secret` is its environment and path.
    #[must_use]
    pub fn is_silenced(&self, rule: RuleKind, principal: &str, environment: &str, path: &str, now: Stamp) -> bool {
        self.silences(now).any(|silence| silence.rule == rule && silence.covers(principal, environment, path))
    }

    /// All canaries.
    pub fn canaries(&self) -> impl ExactSizeIterator<Item = &Arc<Canary>> {
        self.canaries.values()
    }

    /// The canary with this id.
    #[must_use]
    pub fn canary(&self, secret: SecretId) -> Option<&Arc<Canary>> {
        self.canaries.get(&secret)
    }

    /// Whether this secret is a canary.
    #[must_use]
    pub fn is_canary(&self, secret: SecretId) -> bool {
        self.canaries.contains_key(&secret)
    }

    /// All measures that are remembered, the oldest first.
    pub fn measures(&self) -> impl DoubleEndedIterator<Item = &Arc<Measure>> {
        self.measures.values()
    }

    /// The measure with this id.
    #[must_use]
    pub fn measure(&self, id: u64) -> Option<&Arc<Measure>> {
        self.measures.get(&id)
    }

    /// The measures whose end is not recorded yet.
    pub fn open_measures(&self) -> impl Iterator<Item = &Arc<Measure>> {
        self.open.iter().filter_map(|(_, id)| self.measures.get(id))
    }

    /// The measures that apply at `now`.
    pub fn active_measures(&self, now: Stamp) -> impl Iterator<Item = &Arc<Measure>> {
        self.open_measures().filter(move |measure| measure.is_active(now))
    }

    /// The newest active measure of this kind against a principal.
    #[must_use]
    pub fn measure_against(&self, principal: &PrincipalName, action: Action, now: Stamp) -> Option<&Arc<Measure>> {
        if self.open.is_empty() {
            return None;
        }
        let open = self.open.range((principal.clone(), 0)..=(principal.clone(), u64::MAX));
        open.filter_map(|(_, id)| self.measures.get(id))
            .filter(|measure| measure.action == action && measure.is_active(now))
            .max_by_key(|measure| measure.id)
    }

    /// The newest active measure that seals an environment.
    #[must_use]
    pub fn seal_of(&self, environment: &EnvironmentName, now: Stamp) -> Option<&Arc<Measure>> {
        if self.seals.is_empty() {
            return None;
        }
        let mut seals = self.seals.iter().rev().filter_map(|id| self.measures.get(id));
        seals.find(|measure| measure.environment.as_ref() == Some(environment) && measure.is_active(now))
    }

    /// The alerts that wait for their escalation.
    pub fn escalations(&self) -> impl ExactSizeIterator<Item = &Arc<Escalation>> {
        self.escalations.values()
    }

    /// Which findings on the journal have been reported.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.progress.unwrap_or_default()
    }

    /// The reads that count towards the limit on distinct secrets.
    #[must_use]
    pub fn counts(&self) -> &ReadCounts {
        &self.counts
    }

    pub(crate) fn escalation(&self, alert: u64) -> Option<&Arc<Escalation>> {
        self.escalations.get(&alert)
    }

    pub(crate) fn has_measure_capacity(&self) -> bool {
        // One request can impose the actions of two rules.
        self.open.len() + 2 * Action::ALL.len() <= MEASURES_MAX
    }

    /// Whether nothing here can affect a read.
    pub(crate) fn is_idle(&self) -> bool {
        self.rules.is_empty() && self.canaries.is_empty() && self.open.is_empty()
    }

    fn put_measure(&mut self, measure: Arc<Measure>, digest: &mut Digest) {
        let key = (measure.principal.clone(), measure.id);
        if measure.closure.is_some() {
            self.open.remove(&key);
            self.seals.remove(&measure.id);
        } else {
            self.open.insert(key);
            self.seals.extend(measure.environment.is_some().then_some(measure.id));
        }
        self.measures.put(measure.id, measure, digest);
    }

    fn change_measure(&mut self, id: u64, digest: &mut Digest, change: impl FnOnce(&mut Measure)) -> Result<(), &'static str> {
        let open = self.measures.get(&id).filter(|measure| measure.closure.is_none());
        let mut measure = Measure::clone(open.ok_or("its measure is not open")?);
        change(&mut measure);
        self.put_measure(Arc::new(measure), digest);
        Ok(())
    }

    fn fold_settings(
        &mut self,
        event: &ProtectionEvent,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        use ProtectionEvent as E;
        match event {
            E::RuleSet { rule, .. } => {
                self.rules.put(rule.kind, rule.clone(), digest);
            }
            E::Silenced { silence } => {
                let ended: Vec<_> = self.silences.values().filter(|old| old.ends <= ctx.stamp).map(|old| old.id).collect();
                for id in ended {
                    self.silences.remove(&id, digest);
                }
                self.silences.put(silence.id, silence.clone(), digest);
            }
            E::Unsilenced { id } => {
                self.silences.remove(id, digest).ok_or("its silence does not exist")?;
            }
            _ => return Err("it changes no setting of detection"),
        }
        self.progress.put(Progress { configured: ctx.seq.0, ..self.progress() }, digest);
        Ok(())
    }

    fn impose(&mut self, measure: &Arc<Measure>, digest: &mut Digest) {
        if self.measures.len() >= MEASURES_MAX
            && let Some(oldest) = self.measures.values().find(|old| old.closure.is_some()).map(|old| old.id)
        {
            self.measures.remove(&oldest, digest);
        }
        self.put_measure(measure.clone(), digest);
    }
}

impl Area for Protection {
    type Command = ProtectionCommand;
    type SystemCommand = ProtectionSystemCommand;
    type Event = ProtectionEvent;
    type Row = ProtectionRow;

    const ROWS: u8 = 220;

    fn fold(&mut self, event: &ProtectionEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        use ProtectionEvent as E;
        let actor = || ctx.actor.cloned().ok_or("it changes protection but has no actor");
        match event {
            E::RuleSet { .. } | E::Silenced { .. } | E::Unsilenced { .. } => self.fold_settings(event, ctx, digest)?,
            E::CanaryAdded { environment, secret, .. } => {
                let canary =
                    Canary { environment: environment.clone(), secret: *secret, created_by: actor()?, created: ctx.stamp };
                self.canaries.put(*secret, Arc::new(canary), digest);
            }
            E::CanaryRemoved { secret, .. } => {
                self.canaries.remove(secret, digest).ok_or("its canary does not exist")?;
            }
            E::Detected { finding, escalation } => {
                if let Some((alert, due)) = *escalation {
                    self.escalations.put(alert, Arc::new(Escalation { alert, due, finding: finding.clone() }), digest);
                }
                if !finding.rule.is_decided_with_read() {
                    self.progress.put(Progress { reported: Some(finding.position()), ..self.progress() }, digest);
                }
            }
            E::Escalated { alert, .. } | E::Settled { alert, .. } => {
                self.escalations.remove(alert, digest).ok_or("its alert awaits no escalation")?;
            }
            E::Imposed { measure, .. } => self.impose(measure, digest),
            E::Lifted { id, principal, .. } => {
                let closure = Closure { at: ctx.stamp, lifted_by: Some(actor()?) };
                self.change_measure(*id, digest, |measure| measure.closure = Some(closure))?;
                if let Some(measure) = self.measures.get(id) {
                    self.escalations.remove(&measure.alert, digest);
                }
                self.counts.clear(principal, digest);
            }
            E::Ended { id, .. } => self.change_measure(*id, digest, |measure| {
                measure.closure = Some(Closure { at: ctx.stamp.min(measure.ends), lifted_by: None });
            })?,
            E::RotationsStarted { id, rotated, not_rotated, .. } => self.change_measure(*id, digest, |measure| {
                measure.rotated = measure.rotated.saturating_add(*rotated);
                measure.not_rotated = measure.not_rotated.saturating_add(*not_rotated);
            })?,
            E::ReadsCounted { id, begins, reads, .. } => {
                self.change_measure(*id, digest, |measure| measure.minute = (*begins, *reads))?;
            }
            E::SecretsCounted { principal, secrets, ends } => {
                for secret in secrets {
                    self.counts.add((*ends, principal.clone(), *secret), ctx.stamp, digest);
                }
            }
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ProtectionRow> + '_ {
        use ProtectionRow as R;
        let settings = self.rules.values().cloned().map(R::Rule).chain(self.silences.values().cloned().map(R::Silence));
        settings
            .chain(self.canaries.values().cloned().map(R::Canary))
            .chain(self.measures.values().cloned().map(R::Measure))
            .chain(self.escalations.values().cloned().map(R::Escalation))
            .chain(self.counts.iter().cloned().map(R::CountedRead))
            .chain(self.progress.map(R::Progress))
    }

    fn load_row(&mut self, row: ProtectionRow) {
        match row {
            ProtectionRow::Rule(rule) => self.rules.load(rule.kind, rule),
            ProtectionRow::Silence(silence) => self.silences.load(silence.id, silence),
            ProtectionRow::Canary(canary) => self.canaries.load(canary.secret, canary),
            ProtectionRow::Measure(measure) => self.put_measure(measure, &mut Digest::disabled()),
            ProtectionRow::Escalation(escalation) => self.escalations.load(escalation.alert, escalation),
            ProtectionRow::CountedRead(read) => self.counts.insert(read, &mut Digest::disabled()),
            ProtectionRow::Progress(progress) => self.progress.load(progress),
        }
    }

    fn new_names<'a>(&self, event: &'a ProtectionEvent) -> Vec<&'a str> {
        let ProtectionEvent::Silenced { silence } = event else { return Vec::new() };
        vec![&silence.principal, &silence.secrets]
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
