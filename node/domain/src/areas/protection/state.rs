//! The state of detection and protection, and how events change it.

use super::limits::MEASURES_MAX;
use super::{Action, Canary, Closure, Escalation, Measure, ProtectionCommand, ProtectionEvent, ProtectionSystemCommand};
use super::{ReadCounts, Rule, RuleKind, Silence};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PrincipalName, SecretId, Stamp};
use crate::record::{Digest, RecordContext};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};

static DEFAULTS: LazyLock<Vec<Rule>> = LazyLock::new(|| RuleKind::ALL.iter().map(|kind| kind.defaults()).collect());

/// Rules, silences, canaries and measures.
#[derive(Clone, Debug, Default)]
pub struct Protection {
    /// Only the rules that an operator has changed.
    rules: OrdMap<RuleKind, Arc<Rule>>,
    silences: OrdMap<u64, Arc<Silence>>,
    canaries: OrdMap<SecretId, Arc<Canary>>,
    measures: OrdMap<u64, Arc<Measure>>,
    /// The principal and id of each measure that is not closed. Invariant: derived from `measures`.
    open: OrdSet<(PrincipalName, u64)>,
    /// The ids of the open measures that seal an environment. Invariant: derived from `measures`.
    seals: OrdSet<u64>,
    escalations: OrdMap<u64, Arc<Escalation>>,
    counts: ReadCounts,
    progress: Option<Progress>,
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
    pub fn is_silenced(&self, rule: RuleKind, principal: &str, secret: (&str, &str), now: Stamp) -> bool {
        self.silences(now).any(|silence| silence.rule == rule && silence.covers(principal, secret))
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

    fn put(&mut self, row: ProtectionRow, digest: &mut Digest) {
        digest.add(Self::ROWS, &row);
        subtract(self.replace(row), digest);
    }

    /// Stores a row, and returns the one that it replaces.
    fn replace(&mut self, row: ProtectionRow) -> Option<ProtectionRow> {
        use ProtectionRow as R;
        match row {
            R::Rule(rule) => self.rules.insert(rule.kind, rule).map(R::Rule),
            R::Silence(silence) => self.silences.insert(silence.id, silence).map(R::Silence),
            R::Canary(canary) => self.canaries.insert(canary.secret, canary).map(R::Canary),
            R::Escalation(escalation) => self.escalations.insert(escalation.alert, escalation).map(R::Escalation),
            R::Progress(progress) => self.progress.replace(progress).map(R::Progress),
            R::CountedRead(read) => {
                self.counts.insert(read);
                None
            }
            R::Measure(measure) => {
                let key = (measure.principal.clone(), measure.id);
                if measure.closure.is_some() {
                    self.open.remove(&key);
                    self.seals.remove(&measure.id);
                } else {
                    self.open.insert(key);
                    self.seals.extend(measure.environment.is_some().then_some(measure.id));
                }
                self.measures.insert(measure.id, measure).map(R::Measure)
            }
        }
    }

    fn change_measure(&mut self, id: u64, digest: &mut Digest, change: impl FnOnce(&mut Measure)) -> Result<(), &'static str> {
        let open = self.measures.get(&id).filter(|measure| measure.closure.is_none());
        let mut measure = Measure::clone(open.ok_or("its measure is not open")?);
        change(&mut measure);
        self.put(ProtectionRow::Measure(Arc::new(measure)), digest);
        Ok(())
    }

    fn fold_settings(
        &mut self,
        event: &ProtectionEvent,
        ctx: &RecordContext<'_>,
        digest: &mut Digest,
    ) -> Result<(), &'static str> {
        use {ProtectionEvent as E, ProtectionRow as R};
        match event {
            E::RuleSet { rule, .. } => self.put(R::Rule(rule.clone()), digest),
            E::Silenced { silence } => {
                let ended: Vec<_> = self.silences.values().filter(|old| old.ends <= ctx.stamp).map(|old| old.id).collect();
                subtract(ended.iter().filter_map(|id| self.silences.remove(id)).map(R::Silence), digest);
                self.put(R::Silence(silence.clone()), digest);
            }
            E::Unsilenced { id } => subtract([R::Silence(self.silences.remove(id).ok_or("its silence does not exist")?)], digest),
            _ => return Err("it changes no setting of detection"),
        }
        self.put(R::Progress(Progress { configured: ctx.seq.0, ..self.progress() }), digest);
        Ok(())
    }

    fn impose(&mut self, measure: &Arc<Measure>, digest: &mut Digest) {
        if self.measures.len() >= MEASURES_MAX {
            let oldest = self.measures.values().find(|old| old.closure.is_some()).map(|old| old.id);
            subtract(oldest.and_then(|id| self.measures.remove(&id)).map(ProtectionRow::Measure), digest);
        }
        self.put(ProtectionRow::Measure(measure.clone()), digest);
    }
}

fn subtract(rows: impl IntoIterator<Item = ProtectionRow>, digest: &mut Digest) {
    rows.into_iter().for_each(|row| digest.subtract(Protection::ROWS, &row));
}

impl Area for Protection {
    type Command = ProtectionCommand;
    type SystemCommand = ProtectionSystemCommand;
    type Event = ProtectionEvent;
    type Row = ProtectionRow;

    const ROWS: u8 = 220;

    fn fold(&mut self, event: &ProtectionEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        use {ProtectionEvent as E, ProtectionRow as R};
        let actor = || ctx.actor.cloned().ok_or("it changes protection but has no actor");
        match event {
            E::RuleSet { .. } | E::Silenced { .. } | E::Unsilenced { .. } => self.fold_settings(event, ctx, digest)?,
            E::CanaryAdded { environment, secret, .. } => {
                let canary =
                    Canary { environment: environment.clone(), secret: *secret, created_by: actor()?, created: ctx.stamp };
                self.put(R::Canary(Arc::new(canary)), digest);
            }
            E::CanaryRemoved { secret, .. } => {
                subtract([R::Canary(self.canaries.remove(secret).ok_or("its canary does not exist")?)], digest);
            }
            E::Detected { finding, escalation } => {
                if let Some((alert, due)) = *escalation {
                    self.put(R::Escalation(Arc::new(Escalation { alert, due, finding: finding.clone() })), digest);
                }
                if !finding.rule.is_decided_with_read() {
                    self.put(R::Progress(Progress { reported: Some(finding.position()), ..self.progress() }), digest);
                }
            }
            E::Escalated { alert, .. } | E::Settled { alert, .. } => {
                subtract([R::Escalation(self.escalations.remove(alert).ok_or("its alert awaits no escalation")?)], digest);
            }
            E::Imposed { measure, .. } => self.impose(measure, digest),
            E::Lifted { id, principal, .. } => {
                let closure = Closure { at: ctx.stamp, lifted_by: Some(actor()?) };
                self.change_measure(*id, digest, |measure| measure.closure = Some(closure))?;
                let alert = self.measures.get(id).map(|measure| measure.alert);
                subtract(alert.and_then(|alert| self.escalations.remove(&alert)).map(R::Escalation), digest);
                subtract(self.counts.clear(principal).into_iter().map(R::CountedRead), digest);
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
                    let read = (*ends, principal.clone(), *secret);
                    digest.add(Self::ROWS, &R::CountedRead(read.clone()));
                    subtract(self.counts.add(read, ctx.stamp).into_iter().map(R::CountedRead), digest);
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
        self.replace(row);
    }

    fn new_names<'a>(&self, event: &'a ProtectionEvent) -> Vec<&'a str> {
        let ProtectionEvent::Silenced { silence } = event else { return Vec::new() };
        vec![&silence.principal, &silence.secrets]
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
