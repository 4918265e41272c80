//! Every interleaving of two leaders, late effects, refusals, timeouts and user actions, against a model of a rotation target.
//!
//! A leader acts on the state as of its last record or its election. When a rotation ends, exactly one password works in the target,
//! and readers get that one. From every reachable state, a rotation can finish without an operator.

mod issuing;

use node_domain::ids::{ConnectionName, PrincipalName, SecretId, Stamp};
use node_domain::rotation::{
    Account, Action, Phase, RotationCause, Run, RunStart, RunStep, SecretFacts, TargetObservations, WhichPassword, next_action,
};
use node_domain::sealed::{Payload, Sealed};
use node_domain::testing;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt::Debug;
use std::hash::Hash;

/// A password of a user, by number.
type Login = (&'static str, u8);

const FAR_FUTURE: Stamp = Stamp(u64::MAX);
/// A search that visits this many states has an unbounded counter and would never finish.
const STATES_MAX: usize = 1_000_000;

/// A request to the target that was sent and may still arrive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Effect {
    Set(Login),
    Disable(&'static str),
}

/// The complete state: the log, the rotation target and the leaders.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    log: Log,
    /// The log as the leader knows it.
    known: Log,
    /// The password of each user that can log in.
    target_passwords: BTreeMap<&'static str, u8>,
    in_flight: Vec<Effect>,
    seen: TargetObservations,
    /// Whether a deposed leader keeps acting for a short time.
    is_lingering: bool,
    deposed: Option<DeposedLeader>,
    /// The number of passwords generated so far.
    generated: u8,
    /// The remaining budgets of faults, leader changes and user actions.
    faults: u8,
    leader_changes: u8,
    user_actions: u8,
}

/// A deposed leader that does not know yet that it has been replaced.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DeposedLeader {
    known: Log,
    seen: TargetObservations,
}

/// The state that results from applying the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Log {
    run: Option<Position>,
    /// The login that readers get, and its version.
    current: (Login, u64),
    is_deleted: bool,
}

/// The fields of a run that affect its next action.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Position {
    phase: Phase,
    is_given_up: bool,
    version: u64,
    candidate: Option<Login>,
}

impl Effect {
    /// Updates a leader's observations after the target has acknowledged this effect.
    fn note(&self, seen: &mut TargetObservations) {
        match self {
            Effect::Set(_) => {
                seen.was_set = true;
                seen.works = None;
            }
            Effect::Disable(user) => seen.disabled_users.push((*user).to_owned()),
        }
    }
}

fn sealed() -> Box<Sealed> {
    let payload = Payload { wrapped_key: vec![1].into(), ciphertext: vec![2].into() };
    Box::new(Sealed::new(1, [0; 16], 1, false, payload))
}

/// The account, with either two alternating users or a single one.
fn account(two_users: bool) -> Account {
    let (user, other) = if two_users { ("b", "a") } else { ("a", "") };
    Account { connection: ConnectionName::parse("db").unwrap(), user: user.into(), other: other.into() }
}

fn user(two_users: bool) -> &'static str {
    if two_users { "b" } else { "a" }
}

impl Log {
    /// The run as the state stores it, with no delays pending.
    fn run(&self, two_users: bool) -> Option<Run> {
        let position = self.run.as_ref()?;
        let candidate = position.candidate.map(|_| sealed());
        let asked = Some(RotationCause { by: PrincipalName::parse("ana").unwrap(), reason: String::new(), is_emergency: true });
        let account = Some(account(two_users));
        let beginning = RunStart { from: 1, due: Stamp(0), asked, grace_ms: (0, 1), account, candidate };
        let run = testing::start_run(1, SecretId(1), beginning, Stamp(0));
        Some(Run { phase: position.phase, is_given_up: position.is_given_up, version: position.version, ..run })
    }

    fn next(&self, two_users: bool, seen: &TargetObservations) -> Option<Action> {
        let ((user, _), newest) = self.current;
        let facts = SecretFacts { newest, is_deleted: self.is_deleted, user: Some(user.to_owned()), ..SecretFacts::default() };
        Some(next_action(&self.run(two_users)?, &facts, seen, FAR_FUTURE))
    }

    fn login(&self, which: WhichPassword) -> Login {
        let candidate = self.run.as_ref().and_then(|run| run.candidate);
        if which == WhichPassword::New { candidate.expect("the candidate exists while it is needed") } else { self.current.0 }
    }

    /// The effect of an action on the target, if it has one.
    fn effect(&self, action: &Action) -> Option<Effect> {
        match action {
            Action::Set(which) => Some(Effect::Set(self.login(*which))),
            Action::DisableUser(user) => Some(Effect::Disable(if user == "a" { "a" } else { "b" })),
            _ => None,
        }
    }
}

impl World {
    fn new(two_users: bool, faults: u8, leader_changes: u8, user_actions: u8) -> World {
        let run = Position { phase: Phase::Setting, is_given_up: false, version: 0, candidate: Some((user(two_users), 1)) };
        let log = Log { run: Some(run), current: (("a", 0), 1), is_deleted: false };
        World {
            known: log.clone(),
            log,
            target_passwords: BTreeMap::from([("a", 0)]),
            in_flight: Vec::new(),
            seen: TargetObservations { works: Some(false), ..TargetObservations::default() },
            is_lingering: false,
            deposed: None,
            generated: 1,
            faults,
            leader_changes,
            user_actions,
        }
    }

    fn apply_effect(&mut self, effect: &Effect) {
        match effect {
            Effect::Set((user, password)) => drop(self.target_passwords.insert(user, *password)),
            Effect::Disable(user) => drop(self.target_passwords.remove(user)),
        }
    }

    /// The leader reads the state again.
    fn refresh(mut self) -> World {
        self.known = self.log.clone();
        self.seen = TargetObservations { is_quiet: self.seen.is_quiet, ..TargetObservations::default() };
        self
    }

    /// The leader records a step, unless the log has a record that it has not read.
    fn record(&self, two_users: bool, step: &RunStep) -> World {
        if self.log.run != self.known.run || self.log.current != self.known.current {
            return self.clone().refresh();
        }
        let mut after = self.stepped(two_users, step).refresh();
        // The target cannot have a value that was only just generated.
        after.seen.works = matches!(step, RunStep::Drawn { .. }).then_some(false);
        after
    }

    /// Applies a step to the log.
    fn stepped(&self, two_users: bool, step: &RunStep) -> World {
        let mut run = self.log.run(two_users).expect("a step requires a run");
        assert!(run.allows(step), "{step:?} in {run:?}");
        let stays = testing::apply_step(&mut run, step, Stamp(0));
        let mut after = self.clone();
        let mut candidate = self.log.run.as_ref().and_then(|run| run.candidate);
        if matches!(step, RunStep::Drawn { .. }) {
            after.generated += 1;
            candidate = Some((user(two_users), after.generated));
        }
        candidate = candidate.filter(|_| run.beginning.candidate.is_some());
        let position = Position { phase: run.phase, is_given_up: run.is_given_up, version: run.version, candidate };
        after.log.run = stays.then_some(position);
        after
    }

    /// Publishes the new value, unless a user has written or deleted one in the meantime.
    fn finish(&self, two_users: bool) -> World {
        if self.log != self.known || self.log.is_deleted {
            return self.clone().refresh();
        }
        assert!(self.log.run(two_users).is_some_and(|run| run.can_publish()), "{self:?}");
        let mut after = self.clone();
        let candidate = self.log.login(WhichPassword::New);
        let version = self.log.current.1 + 1;
        after.log.current = (candidate, version);
        after.log.run = Some(Position { phase: Phase::Grace, is_given_up: false, version, candidate: None });
        after.refresh()
    }

    /// Every outcome of sending an effect: success, refusal, or a timeout with the request still in flight.
    fn ask(&self, effect: &Effect) -> Vec<World> {
        let mut done = self.clone();
        done.apply_effect(effect);
        effect.note(&mut done.seen);
        if self.faults == 0 {
            return vec![done];
        }
        let faulty = |is_refusal: bool| {
            let mut world = World { faults: self.faults - 1, ..self.clone() };
            world.seen.failure = Some(("trouble".to_owned(), is_refusal));
            world.seen.is_quiet &= is_refusal;
            world
        };
        let mut late = faulty(false);
        late.in_flight.push(effect.clone());
        vec![done, faulty(true), late]
    }

    /// Every possible outcome of the leader's next action.
    fn act(&self, two_users: bool) -> Vec<World> {
        let Some(action) = self.known.next(two_users, &self.seen) else { return self.refresh_if_stale() };
        match action {
            Action::Wait => self.refresh_if_stale(),
            Action::Test(which) => {
                let (user, password) = self.known.login(which);
                let mut answered = self.clone();
                answered.seen.works = Some(self.target_passwords.get(user) == Some(&password));
                let mut unreachable = World { faults: self.faults.saturating_sub(1), ..self.clone() };
                unreachable.seen.failure = Some(("silence".to_owned(), false));
                if self.faults > 0 { vec![answered, unreachable] } else { vec![answered] }
            }
            Action::Generate if self.log.is_deleted => {
                vec![self.record(two_users, &RunStep::GivenUp { why: "it has no value any more".to_owned() })]
            }
            Action::Generate => {
                vec![self.record(two_users, &RunStep::Drawn { account: account(two_users), candidate: sealed() })]
            }
            Action::Record(step) => vec![self.record(two_users, &step)],
            Action::Publish => vec![self.finish(two_users)],
            Action::EndSessions(_) => {
                let mut ended = self.clone();
                ended.seen.have_sessions_ended = true;
                vec![ended]
            }
            effect => self.known.effect(&effect).map(|effect| self.ask(&effect)).unwrap_or_default(),
        }
    }

    /// A leader with nothing to do reads the state again. That makes a difference only after a new record.
    fn refresh_if_stale(&self) -> Vec<World> {
        if self.log == self.known { Vec::new() } else { vec![self.clone().refresh()] }
    }

    /// Elects a new leader, which knows the entire log. The request that the old leader was about to send may still arrive.
    fn depose(&self, two_users: bool) -> Vec<World> {
        if self.log.run.is_none() || self.leader_changes == 0 {
            return Vec::new();
        }
        let after = World {
            leader_changes: self.leader_changes - 1,
            seen: TargetObservations::default(),
            known: self.log.clone(),
            ..self.clone()
        };
        if self.is_lingering {
            let deposed = Some(DeposedLeader { known: self.known.clone(), seen: self.seen.clone() });
            return vec![World { deposed, ..after }];
        }
        let action = self.known.next(two_users, &self.seen);
        let late = action.and_then(|action| self.known.effect(&action)).map(|effect| {
            let mut late = after.clone();
            late.in_flight.push(effect);
            late
        });
        std::iter::once(after).chain(late).collect()
    }

    /// The deposed leader acts on stale state until its lease expires. Its records are rejected, so it stops when it needs one.
    fn linger(&self, two_users: bool) -> Vec<World> {
        let Some(deposed) = &self.deposed else { return Vec::new() };
        let gone = World { deposed: None, ..self.clone() };
        let mut on = self.clone();
        let mut seen = deposed.seen.clone();
        let mut successors = vec![gone.clone()];
        let Some(action) = deposed.known.next(two_users, &deposed.seen) else { return successors };
        if let Action::Test(which) = action {
            let (user, password) = deposed.known.login(which);
            seen.works = Some(self.target_passwords.get(user) == Some(&password));
        } else if let Some(effect) = deposed.known.effect(&action) {
            successors.push(World { in_flight: [gone.in_flight.clone(), vec![effect.clone()]].concat(), ..gone });
            on.apply_effect(&effect);
            effect.note(&mut seen);
        } else {
            return successors;
        }
        on.deposed = Some(DeposedLeader { known: deposed.known.clone(), seen });
        successors.push(on);
        successors
    }

    /// A user changes the password manually in both the target and Holdfast, deletes the value, or cancels the rotation.
    fn interfere(&self, two_users: bool) -> Vec<World> {
        let Some(run) = self.log.run(two_users).filter(|_| self.user_actions > 0) else { return Vec::new() };
        let base = World { user_actions: self.user_actions - 1, ..self.clone() };
        let put = |user: &'static str| {
            let mut put = base.clone();
            put.log.current = ((user, 100), self.log.current.1 + 1);
            put.log.is_deleted = false;
            put.target_passwords.insert(user, 100);
            put
        };
        // Before the rotation has changed the target, any other login that the user enables there is their responsibility.
        let next = (two_users && run.phase != Phase::Waiting).then(|| put("b"));
        let mut deleted = base.clone();
        deleted.log.is_deleted = true;
        let step = RunStep::GivenUp { why: "cancelled".to_owned() };
        let cancelled = run.allows(&step).then(|| base.stepped(two_users, &step));
        [put("a"), deleted].into_iter().chain(next).chain(cancelled).collect()
    }

    /// Each in-flight request arrives or is lost. Once none is left, the target is quiescent.
    fn wait(&self) -> Vec<World> {
        let mut worlds = Vec::new();
        for at in 0..self.in_flight.len() {
            let mut lost = self.clone();
            let effect = lost.in_flight.remove(at);
            let mut delivered = lost.clone();
            delivered.apply_effect(&effect);
            worlds.extend([lost, delivered]);
        }
        if self.in_flight.is_empty() && self.deposed.is_none() && !self.seen.is_quiet {
            let mut quiet = self.clone();
            quiet.seen.is_quiet = true;
            worlds.push(quiet);
        }
        worlds
    }

    fn readers_log_in(&self) -> bool {
        let ((user, password), _) = self.log.current;
        self.target_passwords.get(user) == Some(&password)
    }
}

/// Explores every state reachable from `start`, and runs `check` on each.
fn walk(two_users: bool, start: World, check: impl Fn(&World)) -> usize {
    let successors = |world: &World| {
        check(world);
        if world.log.run.is_none() {
            assert!(world.in_flight.is_empty(), "the rotation ended with a request in flight: {world:?}");
            assert!(world.readers_log_in(), "readers are locked out: {world:?}");
            assert_eq!(world.target_passwords.len(), 1, "more than one user logs in: {world:?}");
        }
        [world.act(two_users), world.depose(two_users), world.linger(two_users), world.interfere(two_users), world.wait()]
            .concat()
    };
    explore(start, successors, |world| world.log.run.is_none())
}

/// Visits every state that `successors` leads to, and requires that each can reach a final state. Returns the number of states.
fn explore<W: Clone + Debug + Eq + Hash>(start: W, successors: impl Fn(&W) -> Vec<W>, is_end: impl Fn(&W) -> bool) -> usize {
    let mut after: HashMap<W, Vec<W>> = HashMap::new();
    let mut queue = VecDeque::from([start]);
    while let Some(world) = queue.pop_front() {
        if after.contains_key(&world) {
            continue;
        }
        let successors = successors(&world);
        queue.extend(successors.iter().cloned());
        after.insert(world, successors);
        assert!(after.len() < STATES_MAX, "the search does not terminate");
    }
    // Search backwards from the final states. A state that this does not reach is stuck.
    let mut before: HashMap<&W, Vec<&W>> = HashMap::new();
    after
        .iter()
        .for_each(|(world, successors)| successors.iter().for_each(|successor| before.entry(successor).or_default().push(world)));
    let mut ending: Vec<&W> = after.keys().filter(|world| is_end(world)).collect();
    let mut ends: std::collections::HashSet<&W> = ending.iter().copied().collect();
    while let Some(world) = ending.pop() {
        ending.extend(before.get(world).into_iter().flatten().copied().filter(|earlier| ends.insert(earlier)));
    }
    let stuck = after.keys().find(|world| !ends.contains(world));
    assert_eq!(stuck, None, "the rotation cannot finish from this state without an operator");
    after.len()
}

#[test]
fn under_any_faults_exactly_one_password_works_in_the_end_and_readers_have_it() {
    for two_users in [false, true] {
        let states = walk(two_users, World::new(two_users, 2, 2, 1), |_| {});
        assert!(states > 1_000, "{states} states are too few to mean anything");
    }
}

#[test]
fn a_deposed_leader_that_keeps_acting_does_no_harm() {
    for two_users in [false, true] {
        let overlaps = std::cell::Cell::new(0);
        let start = World { is_lingering: true, ..World::new(two_users, 1, 1, 1) };
        walk(two_users, start, |world| overlaps.set(overlaps.get() + usize::from(world.deposed.is_some())));
        assert!(overlaps.get() > 50, "two leaders overlapped in only {} states", overlaps.get());
    }
}

#[test]
fn an_emergency_terminates_the_sessions_of_a_user_that_stays_enabled() {
    let ending = Position { phase: Phase::Ending, is_given_up: false, version: 2, candidate: None };
    let log = Log { run: Some(ending), current: (("a", 1), 2), is_deleted: false };
    let seen = TargetObservations { is_quiet: true, works: Some(true), ..TargetObservations::default() };
    assert_eq!(log.next(false, &seen), Some(Action::EndSessions("a".into())));
    let ended = TargetObservations { have_sessions_ended: true, ..seen };
    assert_eq!(log.next(false, &ended), Some(Action::Record(RunStep::Ended)));
}

#[test]
fn the_other_user_keeps_a_grace_period_when_a_value_for_the_next_user_is_written() {
    let undoing = Position { phase: Phase::Undoing, is_given_up: true, version: 0, candidate: Some(("b", 1)) };
    let log = Log { run: Some(undoing), current: (("b", 100), 2), is_deleted: false };
    let mut run = log.run(true).unwrap();
    run.beginning.grace_ms = (1000, 5000);
    let facts = SecretFacts { newest: 2, user: Some("b".into()), ..SecretFacts::default() };
    let seen = TargetObservations { is_quiet: true, works: Some(true), ..TargetObservations::default() };
    let comes_next = |ms| next_action(&run, &facts, &seen, Stamp(0).plus_ms(ms));
    assert_eq!((comes_next(999), comes_next(1000)), (Action::Wait, Action::DisableUser("a".into())));
}

#[test]
fn a_store_that_lacks_the_new_value_extends_the_grace_period_except_in_an_emergency() {
    let grace = Position { phase: Phase::Grace, is_given_up: false, version: 2, candidate: None };
    let mut run = Log { run: Some(grace), current: (("b", 1), 2), is_deleted: false }.run(true).unwrap();
    let facts = SecretFacts { newest: 2, is_read_by_all: true, is_missing_in_store: true, ..SecretFacts::default() };
    let mut ends = |grace_ms, facts: &SecretFacts| {
        run.beginning.grace_ms = grace_ms;
        next_action(&run, facts, &TargetObservations { is_quiet: true, ..TargetObservations::default() }, Stamp(0).plus_ms(9000))
            != Action::Wait
    };
    assert!(!ends((1000, 5000), &facts));
    assert!(ends((0, 0), &facts) && ends((1000, 5000), &SecretFacts { is_urgent: true, ..facts.clone() }));
    assert!(ends((1000, 5000), &SecretFacts { is_missing_in_store: false, ..facts }));
}

#[test]
fn with_two_users_readers_can_log_in_at_every_moment() {
    walk(true, World::new(true, 3, 2, 0), |world| assert!(world.readers_log_in(), "{world:?}"));
}
