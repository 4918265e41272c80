//! Anomaly detection: evaluates the detection rules on journal records, in order.
//!
//! The leader's background task, replays of past records and simulations all use it. Its only inputs are the records and the
//! settings, and its memory is bounded for any input. Records without an authenticated principal are ignored, so an
//! unauthenticated client can neither trigger a protective measure nor evict a baseline.

mod access;
mod alarm;
mod counter;
mod habits;
mod principal;
mod replicas;
mod secret;
mod seen;
mod table;

use crate::areas::protection::{Finding, Protection, ReadCounts, Rule, RuleKind};
use crate::ids::{PrincipalName, SecretId, Stamp};
use crate::record::Digest;
use access::{Access, AccessKind};
use alarm::{Alarm, Evaluation};
use principal::Profile;
use proto_record::leaf::Leaf;
use replicas::{Repetition, Replicas};
use secret::SecretActivity;
use seen::SeenFilter;
use table::{Table, key_of};

/// At least this many principals, secrets and networks are remembered, and at most twice as many.
pub const TRACKED_MIN: usize = table::GENERATION_MAX;

/// Evaluates detection rules, using baselines and counts built from the records seen so far.
pub struct Detector {
    settings: Protection,
    /// In the order of [`RuleKind::ALL`].
    rules: Vec<Rule>,
    principals: Table<Box<Profile>>,
    secrets: Table<Box<SecretActivity>>,
    /// How many principals have used each network.
    networks: Table<u32>,
    seen: SeenFilter,
    replicas: Replicas,
    /// Counts of distinct secrets read. Used only in a replay: a running cluster keeps them in its replicated state.
    counts: ReadCounts,
}

impl Detector {
    /// Creates a detector for a running cluster. It skips the rules that the leader enforces while deciding each read.
    #[must_use]
    pub fn live(settings: &Protection) -> Detector {
        Detector::with_rules(settings, live_rules(settings))
    }

    /// Creates a detector for past records. It evaluates all kinds of rules, and `overrides` replace the stored rules of the same
    /// kind.
    #[must_use]
    pub fn for_replay(settings: &Protection, overrides: &[Rule]) -> Detector {
        let rule = |kind: &RuleKind| overrides.iter().find(|rule| rule.kind == *kind).unwrap_or(settings.rule(*kind)).clone();
        Detector::with_rules(settings, RuleKind::ALL.iter().map(rule).collect())
    }

    /// Whether any enabled rule needs a live detector.
    #[must_use]
    pub fn is_needed(settings: &Protection) -> bool {
        RuleKind::ALL.iter().any(|kind| !kind.is_decided_with_read() && settings.rule(*kind).enabled)
    }

    /// Gives a live detector newer settings. Returns `false` if a window has changed: its baselines then have to be learned again.
    #[must_use]
    pub fn reconfigure(&mut self, settings: &Protection) -> bool {
        let rules = live_rules(settings);
        let is_compatible = rules.iter().zip(&self.rules).all(|(new, old)| !new.enabled || new.window_ms == old.window_ms);
        if is_compatible {
            // A disabled rule keeps counting, with its previous window.
            let kept = rules.into_iter().zip(&self.rules).map(|(new, old)| Rule { window_ms: old.window_ms, ..new });
            self.rules = kept.collect();
            self.settings = settings.clone();
        }
        is_compatible
    }

    /// Evaluates the next record, and appends its findings in the order of [`Finding::position`].
    pub fn observe(&mut self, leaf: &Leaf<'_>, findings: &mut Vec<Finding>) {
        let Some(access) = Access::from_leaf(leaf) else { return };
        let mut evaluation = Evaluation { settings: &self.settings, rules: &self.rules, access: &access, findings };
        if let AccessKind::Lift(principal) = &access.kind {
            self.principals.entry(key_of(principal.as_str())).restart();
            self.counts.clear(principal, &mut Digest::disabled());
            return;
        }
        let key = key_of(leaf.actor);
        let profile = self.principals.entry(key);
        if !access.is_break_glass {
            let is_stored = matches!(access.kind, AccessKind::Read | AccessKind::Write);
            let is_first = is_stored && self.seen.insert(key, leaf.secret, access.now);
            let repetition = if access.kind == AccessKind::Read { self.replicas.observe(key, &access) } else { Repetition::No };
            profile.observe(&mut evaluation, is_first, repetition, &mut self.networks);
            if access.is_about_secret() {
                self.secrets.entry(key_of((leaf.environment, leaf.subject))).observe(&mut evaluation, key, repetition);
            }
        }
        let is_read_or_use = matches!(access.kind, AccessKind::Read | AccessKind::Use);
        if is_read_or_use && evaluation.is_on(RuleKind::Canary) && self.settings.is_canary(SecretId(leaf.secret)) {
            let (environment, path) = access.target();
            let describe = if access.kind == AccessKind::Use { Finding::canary_use_text } else { Finding::canary_text };
            let text = |_: &Rule| describe(leaf.actor, environment, path, access.address());
            evaluation.raise(RuleKind::Canary, &mut Alarm::default(), text);
        }
        if evaluation.is_on(RuleKind::DistinctSecrets) && access.is_restrictable() && is_over_limit(&mut self.counts, &evaluation)
        {
            let text = |rule: &Rule| Finding::limit_text(leaf.actor, leaf.environment, rule);
            evaluation.raise(RuleKind::DistinctSecrets, profile.alarm(RuleKind::DistinctSecrets), text);
        }
    }

    /// As [`observe`](Detector::observe), for a record as the journal stores it. Returns its time; `None` if it does not decode.
    pub fn observe_bytes(&mut self, record: &[u8], findings: &mut Vec<Finding>) -> Option<Stamp> {
        let leaf = Leaf::decode(record).ok()?;
        self.observe(&leaf, findings);
        Some(Stamp(leaf.stamp_us))
    }

    /// How many principals it remembers.
    #[must_use]
    pub fn principal_count(&self) -> usize {
        self.principals.count()
    }

    /// About how much memory a live detector takes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let profiles = self.principals.count() * size_of::<Profile>() + self.secrets.count() * size_of::<SecretActivity>();
        profiles
            + self.principals.slot_bytes()
            + self.secrets.slot_bytes()
            + self.networks.slot_bytes()
            + seen::BYTES
            + self.replicas.memory_bytes()
    }

    fn with_rules(settings: &Protection, rules: Vec<Rule>) -> Detector {
        Detector {
            settings: settings.clone(),
            rules,
            principals: Table::default(),
            secrets: Table::default(),
            networks: Table::default(),
            seen: SeenFilter::default(),
            replicas: Replicas::default(),
            counts: ReadCounts::default(),
        }
    }
}

fn live_rules(settings: &Protection) -> Vec<Rule> {
    let live = |rule: &Rule| Rule { enabled: rule.enabled && !rule.kind.is_decided_with_read(), ..rule.clone() };
    RuleKind::ALL.iter().map(|kind| live(settings.rule(*kind))).collect()
}

/// Whether the limit on distinct secrets has denied this read, or would have. Otherwise the read is counted.
fn is_over_limit(counts: &mut ReadCounts, evaluation: &Evaluation<'_>) -> bool {
    let access = evaluation.access;
    let rule = evaluation.rule(RuleKind::DistinctSecrets);
    let who = access.leaf.actor;
    let secret = SecretId(access.leaf.secret);
    let now = access.now;
    if access.kind != AccessKind::Read || counts.contains(who, secret, now) || evaluation.is_silenced(rule.kind) {
        return access.kind == AccessKind::LimitReached;
    }
    let is_over = counts.has_reached(who, rule.threshold as usize, now);
    if !is_over && let Ok(principal) = PrincipalName::parse(who) {
        counts.add((now.plus_ms(rule.window_ms), principal, secret), now, &mut Digest::disabled());
    }
    is_over
}
