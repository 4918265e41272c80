//! The same model check for a target that issues keys, with two leaders, lost replies, late effects, slow keys and user actions.
//!
//! At every moment readers have a key that works, and no foreign key is revoked. In the end no other key of Holdfast is left,
//! unless the target has no labels and the key's id was reported to an operator.

use super::{FAR_FUTURE, account, explore, sealed};
use node_domain::ids::{SecretId, Stamp};
use node_domain::rotation::{
    Action, KeyAction, KeyFacts, KeyLedger, KeyList, KeyTestResult, KeyValue, ListedKey, ObservedKeys, Phase, Run, RunStart,
    RunStep, SecretFacts, TargetObservations, next_action,
};
use node_domain::testing;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

/// The key in the secret when the rotation begins.
const FIRST: &str = "first";
/// A key that a third party creates for the same user.
const FOREIGN: &str = "foreign";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Effect {
    /// The id that the key gets, and its label.
    Issue(String, String),
    Revoke(String),
}

/// The state that results from applying the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Log {
    /// The phase, whether the run was abandoned, and the version that it created.
    run: Option<(Phase, bool, u64)>,
    ledger: KeyLedger,
    /// The key that waits to be published.
    candidate: Option<String>,
    /// The key that readers get, and its version.
    current: (String, u64),
}

/// One leader's view of the log and the target.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Leader {
    known: Log,
    seen: TargetObservations,
    /// The key that it has received and not stored yet.
    received: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    log: Log,
    leader: Leader,
    /// A leader that has not heard of its successor. None of its records is accepted.
    deposed: Option<Leader>,
    /// The target's keys, with their labels.
    keys: BTreeMap<String, String>,
    /// Whether the target behaves like IAM: no labels, and at most two keys.
    is_iam: bool,
    /// A new key that does not work yet.
    slow: Option<String>,
    in_flight: Vec<Effect>,
    /// Keys that were reported to an operator.
    reported: BTreeSet<String>,
    /// The remaining budgets of faults, leader changes and user actions.
    faults: u8,
    leader_changes: u8,
    user_actions: u8,
}

impl Log {
    fn run(&self) -> Option<Run> {
        let (phase, is_given_up, version) = self.run?;
        let account = Some(account(false));
        let candidate = self.candidate.as_ref().map(|_| sealed());
        let beginning = RunStart { from: 1, due: Stamp(0), asked: None, grace_ms: (0, 1), account, candidate };
        Some(Run { phase, is_given_up, version, ..testing::start_run(1, SecretId(1), beginning, Stamp(0)) })
    }

    fn apply_step(&mut self, step: &RunStep) {
        let mut run = self.run().expect("a step requires a run");
        assert!(run.allows(step), "{step:?} in {self:?}");
        self.run = testing::apply_step(&mut run, step, Stamp(0)).then_some((run.phase, run.is_given_up, run.version));
        if let Some(ledger) = KeyLedger::after_step(Some(&self.ledger), step) {
            self.ledger = ledger;
        }
        self.candidate = run.beginning.candidate.and(self.ledger.issued.clone());
    }
}

impl Leader {
    fn new(log: &Log, is_quiet: bool) -> Leader {
        Leader { known: log.clone(), seen: TargetObservations { is_quiet, ..TargetObservations::default() }, received: None }
    }

    fn next(&self) -> Option<Action> {
        let keys = Some(KeyFacts { ledger: self.known.ledger.clone(), propagation_ms: 1 });
        Some(next_action(
            &self.known.run()?,
            &SecretFacts { newest: self.known.current.1, keys, ..SecretFacts::default() },
            &self.seen,
            FAR_FUTURE,
        ))
    }

    fn effect(&self, action: &KeyAction) -> Option<Effect> {
        match action {
            KeyAction::Issue => Some(Effect::Issue(format!("new{}", self.known.ledger.attempt), self.known.ledger.label())),
            KeyAction::Revoke(id) => Some(Effect::Revoke(id.clone())),
            KeyAction::List | KeyAction::Test(_) => None,
        }
    }
}

impl World {
    fn new(is_iam: bool, faults: u8, leader_changes: u8, user_actions: u8) -> World {
        let ledger = KeyLedger::new(account(false), "address".into(), "tag".into());
        let log = Log { run: Some((Phase::Waiting, false, 0)), ledger, candidate: None, current: (FIRST.into(), 1) };
        let leader = Leader::new(&log, true);
        let keys = BTreeMap::from([(FIRST.to_owned(), String::new())]);
        let in_flight = Vec::new();
        let reported = BTreeSet::new();
        World { log, leader, deposed: None, keys, is_iam, slow: None, in_flight, reported, faults, leader_changes, user_actions }
    }

    fn works(&self, id: &String) -> bool {
        self.keys.contains_key(id) && self.slow.as_ref() != Some(id)
    }

    fn can_add_key(&self) -> bool {
        !self.is_iam || self.keys.len() < 2
    }

    /// Returns whether the target applied the effect.
    fn apply_effect(&mut self, effect: &Effect) -> bool {
        match effect {
            Effect::Issue(..) if !self.can_add_key() => return false,
            Effect::Issue(id, label) => assert_eq!(self.keys.insert(id.clone(), label.clone()), None, "it was requested twice"),
            Effect::Revoke(id) => {
                assert_ne!(id, FOREIGN, "{self:?}");
                self.keys.remove(id);
            }
        }
        true
    }

    /// The leader after the target has answered it.
    fn answer(&mut self, mut leader: Leader, action: &KeyAction) -> Leader {
        let is_done = leader.effect(action).is_some_and(|effect| self.apply_effect(&effect));
        match action {
            KeyAction::List => {
                let listed =
                    |(id, label): (&String, &String)| ListedKey { id: id.clone(), label: (!self.is_iam).then(|| label.clone()) };
                leader.seen.keys.listing =
                    Some(KeyList { keys: self.keys.iter().map(listed).collect(), limit: self.is_iam.then_some(2) });
            }
            KeyAction::Test(value) => {
                let id = match value {
                    KeyValue::New => leader.known.candidate.clone().expect("the candidate exists while it is needed"),
                    KeyValue::Current => leader.known.current.0.clone(),
                    KeyValue::Replaced => FIRST.to_owned(),
                };
                leader
                    .seen
                    .keys
                    .tested
                    .push((*value, if self.works(&id) { KeyTestResult::Works(id) } else { KeyTestResult::Fails }));
            }
            KeyAction::Issue if is_done => leader.received = Some(format!("new{}", leader.known.ledger.attempt)),
            KeyAction::Issue => leader.seen.failure = Some(("no room".into(), true)),
            KeyAction::Revoke(id) => {
                leader.seen.keys.revoked = Some(id.clone());
                leader.seen.keys.listing = None;
            }
        }
        leader.seen.keys.may_issue = false;
        leader
    }

    /// Every outcome of a call: success, refusal, a lost reply, or a key that is slow to become usable.
    fn ask(&self, action: &KeyAction) -> Vec<World> {
        let mut done = self.clone();
        done.leader = done.answer(self.leader.clone(), action);
        if self.faults == 0 {
            return vec![done];
        }
        let mut refused = World { faults: self.faults - 1, ..self.clone() };
        refused.leader.seen.failure = Some(("trouble".into(), true));
        refused.leader.seen.keys.may_issue = false;
        let lost = self.leader.effect(action).map(|effect| {
            let mut lost = refused.clone();
            lost.in_flight.push(effect);
            lost.leader.seen.is_quiet = false;
            lost
        });
        let slow = done.leader.received.clone().map(|id| World { slow: Some(id), faults: self.faults - 1, ..done.clone() });
        [done, refused].into_iter().chain(lost).chain(slow).collect()
    }

    /// The leader reads the state again.
    fn refresh(mut self) -> World {
        self.leader = Leader::new(&self.log, self.leader.seen.is_quiet);
        self
    }

    /// The leader records a step, unless the log has a record that it has not read.
    fn record(&self, step: &RunStep) -> World {
        let mut after = self.clone();
        if self.log != self.leader.known {
            return after.refresh();
        }
        after.log.apply_step(step);
        match step {
            RunStep::Failed { why } => after.reported.extend(self.keys.keys().filter(|id| why.contains(id.as_str())).cloned()),
            RunStep::KeysLeft { ids } => after.reported.extend(ids.iter().cloned()),
            _ => {}
        }
        after = after.refresh();
        after.leader.seen.keys =
            ObservedKeys { may_issue: matches!(step, RunStep::KeyRequested { .. }), ..ObservedKeys::default() };
        after
    }

    /// The id of a received key is recorded whatever has happened since. Its value follows, unless the rotation was given up.
    fn store(&self, id: &str) -> World {
        let mut after = self.clone();
        if self.log.ledger.issued.is_none() {
            after.log.apply_step(&RunStep::KeyIssued { label: self.log.ledger.label(), id: id.to_owned() });
            return after;
        }
        if self.log.run.is_some_and(|(phase, ..)| phase == Phase::Setting) {
            after.log.apply_step(&RunStep::Drawn { account: account(false), candidate: sealed() });
        }
        after.refresh()
    }

    fn finish(&self) -> World {
        let mut after = self.clone();
        if self.log == self.leader.known {
            let current = (self.log.candidate.clone().expect("there is a new value"), 2);
            after.log =
                Log { run: Some((Phase::Grace, false, 2)), ledger: self.log.ledger.after_publish(2), candidate: None, current };
        }
        after.refresh()
    }

    fn act(&self) -> Vec<World> {
        if let Some(id) = &self.leader.received {
            return vec![self.store(id)];
        }
        vec![match self.leader.next() {
            Some(Action::Key(action)) => return self.ask(&action),
            Some(Action::Record(step)) => self.record(&step),
            Some(Action::Publish) => self.finish(),
            Some(Action::Wait) | None => self.clone().refresh(),
            Some(other) => panic!("{other:?} is for passwords"),
        }]
    }

    /// Elects a new leader, while the old one keeps acting for a short time.
    fn depose(&self) -> Vec<World> {
        if self.log.run.is_none() || self.leader_changes == 0 || self.deposed.is_some() {
            return Vec::new();
        }
        let leader = Leader::new(&self.log, false);
        let deposed = Some(self.leader.clone());
        vec![World { leader, deposed, leader_changes: self.leader_changes - 1, ..self.clone() }]
    }

    fn linger(&self) -> Vec<World> {
        let Some(deposed) = &self.deposed else { return Vec::new() };
        let gone = World { deposed: None, ..self.clone() };
        let Some(Action::Key(action)) = deposed.next() else { return vec![gone] };
        let mut late = gone.clone();
        let mut on = self.clone();
        late.in_flight.extend(deposed.effect(&action));
        on.deposed = Some(on.answer(deposed.clone(), &action));
        vec![gone, late, on]
    }

    /// A user creates a key of their own, or cancels the rotation.
    fn interfere(&self) -> Vec<World> {
        let Some(run) = self.log.run().filter(|_| self.user_actions > 0) else { return Vec::new() };
        let base = World { user_actions: self.user_actions - 1, ..self.clone() };
        let mut foreign = base.clone();
        foreign.keys.insert(FOREIGN.to_owned(), "theirs".to_owned());
        let step = RunStep::Cancelled { why: String::new() };
        let cancelled = run.allows(&step).then(|| {
            let mut cancelled = base.clone();
            cancelled.log.apply_step(&step);
            cancelled
        });
        self.can_add_key().then_some(foreign).into_iter().chain(cancelled).collect()
    }

    /// An in-flight request arrives or is lost, a slow key starts to work, or an operator deletes the reported keys.
    fn wait(&self) -> Vec<World> {
        let mut worlds = Vec::new();
        for at in 0..self.in_flight.len() {
            let mut lost = self.clone();
            let effect = lost.in_flight.remove(at);
            let mut delivered = lost.clone();
            delivered.apply_effect(&effect);
            worlds.extend([lost, delivered]);
        }
        let mut base = World { slow: None, ..self.clone() };
        base.leader.seen.is_quiet |= self.in_flight.is_empty() && self.deposed.is_none();
        let mut cleaned_up = World { reported: BTreeSet::new(), ..self.clone() };
        cleaned_up.keys.retain(|id, _| !self.reported.contains(id));
        worlds.extend([base, cleaned_up]);
        worlds
    }

    /// Checks the invariants, and returns the successor states.
    fn checked(&self) -> Vec<World> {
        assert!(self.works(&self.log.current.0), "readers have a key that does not work: {self:?}");
        assert!(self.is_iam || self.reported.is_empty(), "a target with labels needs no operator: {self:?}");
        if self.log.run.is_some() {
            return [self.act(), self.depose(), self.linger(), self.interfere(), self.wait()].concat();
        }
        let is_known = |id: &String| *id == self.log.current.0 || id == FOREIGN || self.reported.contains(id);
        assert!(self.keys.keys().all(is_known), "a key is left over: {self:?}");
        assert!(self.in_flight.is_empty(), "the rotation ended with a request in flight: {self:?}");
        [self.linger(), self.wait()].concat()
    }
}

#[test]
fn under_any_faults_readers_have_a_working_key_and_none_is_leaked() {
    for is_iam in [false, true] {
        // The budgets of faults, leader changes and user actions.
        for (faults, leader_changes, user_actions) in [(2, 1, 0), (1, 1, 1), (0, 2, 0)] {
            let overlaps = Cell::new(0);
            let lost = Cell::new(0);
            let successors = |world: &World| {
                let is_lost = |id: &String| id.starts_with("new") && !world.log.ledger.owned.contains(id);
                let is_undoing = world.log.run.is_some_and(|(phase, ..)| phase == Phase::Undoing);
                overlaps.set(overlaps.get() + usize::from(world.deposed.is_some()));
                lost.set(lost.get() + usize::from(is_undoing && world.keys.keys().any(is_lost)));
                world.checked()
            };
            explore(World::new(is_iam, faults, leader_changes, user_actions), successors, |world| world.log.run.is_none());
            assert!(
                overlaps.get() > 20 && lost.get() > 2,
                "({faults}, {leader_changes}, {user_actions}): {overlaps:?} states with two leaders, {lost:?} with a lost key"
            );
        }
    }
}

/// The state after the leader has done all that it can without an operator.
fn settled(mut world: World) -> World {
    (0..100).for_each(|_| world = world.act().remove(0));
    world
}

#[test]
fn a_full_target_gives_up_an_owned_key_and_never_a_foreign_one() {
    let mut full = World::new(true, 0, 0, 0);
    full.keys.insert("other".to_owned(), String::new());
    let stopped = settled(full.clone());
    assert_eq!((&stopped.keys, Vec::from_iter(stopped.reported.iter().map(String::as_str))), (&full.keys, vec!["other"]));
    full.log.ledger.owned.push("other".to_owned());
    assert_eq!(Vec::from_iter(settled(full.refresh()).keys.into_keys()), ["new1"]);
}

#[test]
fn the_old_key_is_kept_while_the_published_one_does_not_work() {
    let mut world = World::new(false, 0, 0, 0);
    while world.log.current.1 == 1 {
        world = world.act().remove(0);
    }
    world.slow = Some("new1".to_owned());
    let stopped = settled(world);
    assert!(stopped.keys.contains_key(FIRST) && stopped.log.run.is_some(), "{stopped:?}");
    assert_eq!(settled(World { slow: None, ..stopped }).keys.len(), 1);
}

#[test]
fn a_key_that_was_not_adopted_is_not_revoked_and_the_rotation_does_not_end_while_it_works() {
    let mut world = World { slow: Some(FIRST.to_owned()), ..World::new(false, 0, 0, 0) };
    while world.log.current.1 == 1 {
        world = world.act().remove(0);
    }
    let stopped = settled(World { slow: None, ..world });
    assert!(stopped.keys.contains_key(FIRST) && stopped.reported.contains(FIRST) && stopped.log.run.is_some(), "{stopped:?}");
}
