//! Every interleaving of two leaders, late effects, refusals, timeouts and user actions, against a model of a rotation target.
//!
//! A leader goes by the state as it stood at its last record, or when it began to lead. In the end exactly one password works outside, and it
//! is the one that readers get. From wherever a rotation can come, it can come to its end by itself.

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

const LATE: Stamp = Stamp(u64::MAX);
/// A walk that gets this far is in a loop that counts.
const PLACES_MAX: usize = 1_000_000;

/// Something that was sent and may still arrive.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Effect {
    Set(Login),
    ShutOut(&'static str),
}

/// The complete state: the log, the rotation target and the leaders.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct World {
    log: Log,
    /// The log as the leader knows it.
    known: Log,
    /// The password of each user that can log in.
    outside: BTreeMap<&'static str, u8>,
    in_flight: Vec<Effect>,
    seen: TargetObservations,
    /// Whether leaders that are deposed go on for a moment.
    is_lingering: bool,
    rival: Option<Rival>,
    /// The number of passwords generated so far.
    generated: u8,
    /// So much may still go wrong.
    faults: u8,
    leaders: u8,
    people: u8,
}

/// A leader that another node has followed, and that has not heard of it yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Rival {
    known: Log,
    seen: TargetObservations,
}

/// What the records amount to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Log {
    run: Option<Position>,
    /// What readers get, and which version it is.
    current: (Login, u64),
    is_deleted: bool,
}

/// What of a run makes a difference.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Position {
    phase: Phase,
    is_given_up: bool,
    version: u64,
    candidate: Option<Login>,
}

impl Effect {
    /// Whoever asked for it has heard that it was done.
    fn note(&self, seen: &mut TargetObservations) {
        match self {
            Effect::Set(_) => {
                seen.was_set = true;
                seen.works = None;
            }
            Effect::ShutOut(user) => seen.disabled_users.push((*user).to_owned()),
        }
    }
}

fn sealed() -> Box<Sealed> {
    let payload = Payload { wrapped_key: vec![1].into(), ciphertext: vec![2].into() };
    Box::new(Sealed::new(1, [0; 16], 1, false, payload))
}

/// Two users take turns, or one is all there is.
fn account(two: bool) -> Account {
    let (user, other) = if two { ("b", "a") } else { ("a", "") };
    Account { connection: ConnectionName::parse("db").unwrap(), user: user.into(), other: other.into() }
}

fn user(two: bool) -> &'static str {
    if two { "b" } else { "a" }
}

impl Log {
    /// The run as the state has it, at a time when nothing has to wait.
    fn run(&self, two: bool) -> Option<Run> {
        let position = self.run.as_ref()?;
        let candidate = position.candidate.map(|_| sealed());
        let asked = Some(RotationCause { by: PrincipalName::parse("ana").unwrap(), reason: String::new(), is_emergency: true });
        let account = Some(account(two));
        let beginning = RunStart { from: 1, due: Stamp(0), asked, grace_ms: (0, 1), account, candidate };
        let run = testing::start_run(1, SecretId(1), beginning, Stamp(0));
        Some(Run { phase: position.phase, is_given_up: position.is_given_up, version: position.version, ..run })
    }

    fn next(&self, two: bool, seen: &TargetObservations) -> Option<Action> {
        let ((user, _), newest) = self.current;
        let facts = SecretFacts { newest, is_deleted: self.is_deleted, user: Some(user.to_owned()), ..SecretFacts::default() };
        Some(next_action(&self.run(two)?, &facts, seen, LATE))
    }

    fn login(&self, whose: WhichPassword) -> Login {
        let candidate = self.run.as_ref().and_then(|run| run.candidate);
        if whose == WhichPassword::New { candidate.expect("a new value is there while it is needed") } else { self.current.0 }
    }

    /// What an action sends, where it changes anything outside.
    fn effect(&self, action: &Action) -> Option<Effect> {
        match action {
            Action::Set(whose) => Some(Effect::Set(self.login(*whose))),
            Action::DisableUser(user) => Some(Effect::ShutOut(if user == "a" { "a" } else { "b" })),
            _ => None,
        }
    }
}

impl World {
    fn new(two: bool, faults: u8, leaders: u8, people: u8) -> World {
        let run = Position { phase: Phase::Setting, is_given_up: false, version: 0, candidate: Some((user(two), 1)) };
        let log = Log { run: Some(run), current: (("a", 0), 1), is_deleted: false };
        World {
            known: log.clone(),
            log,
            outside: BTreeMap::from([("a", 0)]),
            in_flight: Vec::new(),
            seen: TargetObservations { works: Some(false), ..TargetObservations::default() },
            is_lingering: false,
            rival: None,
            generated: 1,
            faults,
            leaders,
            people,
        }
    }

    fn land(&mut self, effect: &Effect) {
        match effect {
            Effect::Set((user, password)) => drop(self.outside.insert(user, *password)),
            Effect::ShutOut(user) => drop(self.outside.remove(user)),
        }
    }

    /// The leader reads the state again.
    fn look(mut self) -> World {
        self.known = self.log.clone();
        self.seen = TargetObservations { is_quiet: self.seen.is_quiet, ..TargetObservations::default() };
        self
    }

    /// The leader records a step, unless the log has a record that it has not read.
    fn record(&self, two: bool, step: &RunStep) -> World {
        if self.log.run != self.known.run || self.log.current != self.known.current {
            return self.clone().look();
        }
        let mut after = self.stepped(two, step).look();
        // The outside system does not know a value that was drawn just now.
        after.seen.works = matches!(step, RunStep::Drawn { .. }).then_some(false);
        after
    }

    /// A step is on the log.
    fn stepped(&self, two: bool, step: &RunStep) -> World {
        let mut run = self.log.run(two).expect("a step is of a run");
        assert!(run.allows(step), "{step:?} in {run:?}");
        let stays = testing::apply_step(&mut run, step, Stamp(0));
        let mut after = self.clone();
        let mut candidate = self.log.run.as_ref().and_then(|run| run.candidate);
        if matches!(step, RunStep::Drawn { .. }) {
            after.generated += 1;
            candidate = Some((user(two), after.generated));
        }
        candidate = candidate.filter(|_| run.beginning.candidate.is_some());
        let position = Position { phase: run.phase, is_given_up: run.is_given_up, version: run.version, candidate };
        after.log.run = stays.then_some(position);
        after
    }

    /// Readers get the new value, unless somebody put or deleted one.
    fn finish(&self, two: bool) -> World {
        if self.log != self.known || self.log.is_deleted {
            return self.clone().look();
        }
        assert!(self.log.run(two).is_some_and(|run| run.can_publish()), "{self:?}");
        let mut after = self.clone();
        let candidate = self.log.login(WhichPassword::New);
        let version = self.log.current.1 + 1;
        after.log.current = (candidate, version);
        after.log.run = Some(Position { phase: Phase::Grace, is_given_up: false, version, candidate: None });
        after.look()
    }

    /// An effect, in every way that it can go.
    fn ask(&self, effect: &Effect) -> Vec<World> {
        let mut done = self.clone();
        done.land(effect);
        effect.note(&mut done.seen);
        if self.faults == 0 {
            return vec![done];
        }
        let faulty = |is_no: bool| {
            let mut world = World { faults: self.faults - 1, ..self.clone() };
            world.seen.failure = Some(("trouble".to_owned(), is_no));
            world.seen.is_quiet &= is_no;
            world
        };
        let mut late = faulty(false);
        late.in_flight.push(effect.clone());
        vec![done, faulty(true), late]
    }

    /// Every possible outcome of the leader's next action.
    fn act(&self, two: bool) -> Vec<World> {
        let Some(action) = self.known.next(two, &self.seen) else { return self.looked_again() };
        match action {
            Action::Wait => self.looked_again(),
            Action::Test(whose) => {
                let (user, password) = self.known.login(whose);
                let mut answered = self.clone();
                answered.seen.works = Some(self.outside.get(user) == Some(&password));
                let mut away = World { faults: self.faults.saturating_sub(1), ..self.clone() };
                away.seen.failure = Some(("silence".to_owned(), false));
                if self.faults > 0 { vec![answered, away] } else { vec![answered] }
            }
            Action::Generate if self.log.is_deleted => {
                vec![self.record(two, &RunStep::GivenUp { why: "it has no value any more".to_owned() })]
            }
            Action::Generate => vec![self.record(two, &RunStep::Drawn { account: account(two), candidate: sealed() })],
            Action::Record(step) => vec![self.record(two, &step)],
            Action::Publish => vec![self.finish(two)],
            Action::EndSessions(_) => {
                let mut ended = self.clone();
                ended.seen.have_sessions_ended = true;
                vec![ended]
            }
            effect => self.known.effect(&effect).map(|effect| self.ask(&effect)).unwrap_or_default(),
        }
    }

    /// A leader with nothing to do reads the state again. That makes a difference only after a new record.
    fn looked_again(&self) -> Vec<World> {
        if self.log == self.known { Vec::new() } else { vec![self.clone().look()] }
    }

    /// Another node leads, and knows all that is on the log. What the one before was about to send may still arrive.
    fn depose(&self, two: bool) -> Vec<World> {
        if self.log.run.is_none() || self.leaders == 0 {
            return Vec::new();
        }
        let after =
            World { leaders: self.leaders - 1, seen: TargetObservations::default(), known: self.log.clone(), ..self.clone() };
        if self.is_lingering {
            let rival = Some(Rival { known: self.known.clone(), seen: self.seen.clone() });
            return vec![World { rival, ..after }];
        }
        let action = self.known.next(two, &self.seen);
        let late = action.and_then(|action| self.known.effect(&action)).map(|effect| {
            let mut late = after.clone();
            late.in_flight.push(effect);
            late
        });
        std::iter::once(after).chain(late).collect()
    }

    /// The leader before goes on by what it knew, for as long as a quorum's last answer allows. No record of it is taken: it ends there.
    fn linger(&self, two: bool) -> Vec<World> {
        let Some(rival) = &self.rival else { return Vec::new() };
        let gone = World { rival: None, ..self.clone() };
        let mut on = self.clone();
        let mut seen = rival.seen.clone();
        let mut ways = vec![gone.clone()];
        let Some(action) = rival.known.next(two, &rival.seen) else { return ways };
        if let Action::Test(whose) = action {
            let (user, password) = rival.known.login(whose);
            seen.works = Some(self.outside.get(user) == Some(&password));
        } else if let Some(effect) = rival.known.effect(&action) {
            ways.push(World { in_flight: [gone.in_flight.clone(), vec![effect.clone()]].concat(), ..gone });
            on.land(&effect);
            effect.note(&mut seen);
        } else {
            return ways;
        }
        on.rival = Some(Rival { known: rival.known.clone(), seen });
        ways.push(on);
        ways
    }

    /// Somebody changes the password by hand, outside and here, deletes the value, or takes the rotation back.
    fn interfere(&self, two: bool) -> Vec<World> {
        let Some(run) = self.log.run(two).filter(|_| self.people > 0) else { return Vec::new() };
        let calm = World { people: self.people - 1, ..self.clone() };
        let put = |user: &'static str| {
            let mut put = calm.clone();
            put.log.current = ((user, 100), self.log.current.1 + 1);
            put.log.is_deleted = false;
            put.outside.insert(user, 100);
            put
        };
        // Before anything has changed outside, it is his business whom else he lets in there.
        let next = (two && run.phase != Phase::Waiting).then(|| put("b"));
        let mut deleted = calm.clone();
        deleted.log.is_deleted = true;
        let step = RunStep::GivenUp { why: "cancelled".to_owned() };
        let cancelled = run.allows(&step).then(|| calm.stepped(two, &step));
        [put("a"), deleted].into_iter().chain(next).chain(cancelled).collect()
    }

    /// What was sent arrives, or is lost; when there is no more of it, all is quiet.
    fn wait(&self) -> Vec<World> {
        let mut worlds = Vec::new();
        for at in 0..self.in_flight.len() {
            let mut lost = self.clone();
            let effect = lost.in_flight.remove(at);
            let mut landed = lost.clone();
            landed.land(&effect);
            worlds.extend([lost, landed]);
        }
        if self.in_flight.is_empty() && self.rival.is_none() && !self.seen.is_quiet {
            let mut quiet = self.clone();
            quiet.seen.is_quiet = true;
            worlds.push(quiet);
        }
        worlds
    }

    fn readers_log_in(&self) -> bool {
        let ((user, password), _) = self.log.current;
        self.outside.get(user) == Some(&password)
    }
}

/// Goes everywhere from the beginning; holds each place against `check`.
fn walk(two: bool, start: World, check: impl Fn(&World)) -> usize {
    let ways = |world: &World| {
        check(world);
        if world.log.run.is_none() {
            assert!(world.in_flight.is_empty(), "it has ended, and something may still arrive: {world:?}");
            assert!(world.readers_log_in(), "readers are shut out: {world:?}");
            assert_eq!(world.outside.len(), 1, "more than one user logs in: {world:?}");
        }
        [world.act(two), world.depose(two), world.linger(two), world.interfere(two), world.wait()].concat()
    };
    explore(start, ways, |world| world.log.run.is_none())
}

/// Visits every place that `ways` leads to, and requires that each can reach an end. Returns how many there are.
fn explore<W: Clone + Debug + Eq + Hash>(start: W, ways: impl Fn(&W) -> Vec<W>, is_end: impl Fn(&W) -> bool) -> usize {
    let mut after: HashMap<W, Vec<W>> = HashMap::new();
    let mut ahead = VecDeque::from([start]);
    while let Some(world) = ahead.pop_front() {
        if after.contains_key(&world) {
            continue;
        }
        let ways = ways(&world);
        ahead.extend(ways.iter().cloned());
        after.insert(world, ways);
        assert!(after.len() < PLACES_MAX, "the walk does not end");
    }
    // From the ends backwards: whatever is not met cannot come to one.
    let mut before: HashMap<&W, Vec<&W>> = HashMap::new();
    after.iter().for_each(|(world, ways)| ways.iter().for_each(|way| before.entry(way).or_default().push(world)));
    let mut ending: Vec<&W> = after.keys().filter(|world| is_end(world)).collect();
    let mut ends: std::collections::HashSet<&W> = ending.iter().copied().collect();
    while let Some(world) = ending.pop() {
        ending.extend(before.get(world).into_iter().flatten().copied().filter(|earlier| ends.insert(earlier)));
    }
    let stuck = after.keys().find(|world| !ends.contains(world));
    assert_eq!(stuck, None, "it needs somebody's help from here");
    after.len()
}

#[test]
fn whatever_goes_wrong_one_password_works_in_the_end_and_readers_have_it() {
    for two in [false, true] {
        let places = walk(two, World::new(two, 2, 2, 1), |_| {});
        assert!(places > 1_000, "{places} places are too few to mean anything");
    }
}

#[test]
fn a_leader_that_has_not_heard_of_the_next_one_does_no_harm() {
    for two in [false, true] {
        let met = std::cell::Cell::new(0);
        let start = World { is_lingering: true, ..World::new(two, 1, 1, 1) };
        walk(two, start, |world| met.set(met.get() + usize::from(world.rival.is_some())));
        assert!(met.get() > 50, "two leaders met in {} places only", met.get());
    }
}

#[test]
fn an_emergency_ends_the_sessions_of_a_user_that_stays() {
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
