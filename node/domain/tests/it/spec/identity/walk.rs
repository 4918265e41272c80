//! Compares random sequences of token operations and logins with a simple reference model.

use super::*;
use node_domain::Event;
use proptest::prelude::*;
use std::collections::BTreeMap;

const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[derive(Clone, Debug)]
enum Step {
    Create { creator: usize, owner: usize, ttl_s: u64, uses: u32, renewal_s: u64 },
    Use { owner: usize },
    Renew { owner: usize },
    Revoke { owner: usize },
    LogIn { is_correct: bool },
    Wait { seconds: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    let who = || 0..NAMES.len();
    prop_oneof![
        3 => (0..=NAMES.len(), who(), 0..120_u64, 0..4_u32, 0..60_u64).prop_map(|(creator, owner, ttl_s, uses, renewal_s)| {
            Step::Create { creator, owner, ttl_s, uses, renewal_s }
        }),
        4 => who().prop_map(|owner| Step::Use { owner }),
        1 => who().prop_map(|owner| Step::Renew { owner }),
        1 => who().prop_map(|owner| Step::Revoke { owner }),
        4 => prop::bool::weighted(0.2).prop_map(|is_correct| Step::LogIn { is_correct }),
        2 => (1..400_u64).prop_map(|seconds| Step::Wait { seconds }),
    ]
}

/// A token in the model. Times are in microseconds.
#[derive(Clone, Debug)]
struct ModelToken {
    parent: Option<usize>,
    end: Option<u64>,
    uses: Option<u32>,
    renewal: u64,
    is_revoked: bool,
}

#[derive(Default)]
struct Model {
    tokens: Vec<ModelToken>,
    token_by_owner: BTreeMap<usize, usize>,
    failures: Vec<u64>,
    locked_until: u64,
}

impl Model {
    fn is_valid(&self, index: usize, now: u64) -> bool {
        let token = &self.tokens[index];
        let own = !token.is_revoked && token.end.is_none_or(|end| now < end) && token.uses != Some(0);
        own && token.parent.is_none_or(|parent| self.is_valid(parent, now))
    }

    fn valid_token_of(&self, owner: usize, now: u64) -> Option<usize> {
        self.token_by_owner.get(&owner).copied().filter(|index| self.is_valid(*index, now))
    }

    /// Consumes one use.
    fn consume_use(&mut self, index: usize) {
        if let Some(uses) = &mut self.tokens[index].uses {
            *uses -= 1;
        }
    }

    fn log_in(&mut self, is_correct: bool, now: u64) -> bool {
        if now < self.locked_until {
            return false;
        }
        if is_correct {
            self.failures.clear();
            return true;
        }
        self.failures.retain(|then| now - then <= 15 * 60 * 1_000_000);
        self.failures.push(now);
        if self.failures.len() == 5 {
            self.failures = Vec::new();
            self.locked_until = now + 15 * 60 * 1_000_000;
        }
        false
    }
}

struct Walk {
    world: World,
    model: Model,
}

impl Walk {
    fn step(self, step: &Step) -> Walk {
        let Walk { world, mut model } = self;
        let world = match step.clone() {
            Step::Wait { seconds } => world.and(later_ms(seconds * 1000)),
            Step::LogIn { is_correct } => {
                let outcome = world.when("nobody", logs_in("ana", is_correct, |_| SecondFactor::None));
                // A failure has the timestamp of its own record, which is the second one in its decision.
                let now = outcome.decision.stamp.0;
                let index = if is_correct { now } else { now + 1 };
                let locked = now < model.locked_until;
                assert_eq!(outcome.answer.is_ok(), model.log_in(is_correct, if locked { now } else { index }), "a login");
                outcome.world
            }
            Step::Use { owner } => Self::send_request(world, &mut model, owner, lookup_self()),
            Step::Renew { owner } => Self::renew(world, &mut model, owner),
            Step::Revoke { owner } => {
                let Some(index) = model.token_by_owner.get(&owner).copied() else { return Walk { world, model } };
                let outcome = world.when("root", revoke(NAMES[owner]));
                model.tokens[index].is_revoked |= outcome.answer.is_ok();
                outcome.world
            }
            Step::Create { creator, owner, ttl_s, uses, renewal_s } => {
                Self::create(world, &mut model, creator, owner, (ttl_s, uses, renewal_s))
            }
        };
        Walk { world, model }
    }

    fn send_request(world: World, model: &mut Model, owner: usize, request: Request) -> World {
        let outcome = world.when(NAMES[owner], request);
        let valid_token = model.valid_token_of(owner, outcome.decision.stamp.0);
        assert_eq!(outcome.decision.actor.is_some(), valid_token.is_some(), "{} at {:?}", NAMES[owner], outcome.decision.stamp);
        if let Some(at) = valid_token {
            model.consume_use(at);
        }
        outcome.world
    }

    fn renew(world: World, model: &mut Model, owner: usize) -> World {
        let outcome = world.when(NAMES[owner], identity_request(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 }));
        let now = outcome.decision.stamp.0;
        let Some(index) = model.valid_token_of(owner, now) else {
            assert!(outcome.answer.is_err());
            return outcome.world;
        };
        let token = model.tokens[index].clone();
        assert_eq!(outcome.answer.is_ok(), token.renewal > 0, "a renewal");
        if token.renewal > 0 {
            let parents = token.parent.and_then(|parent| model.tokens[parent].end);
            model.tokens[index].end = [Some(now + token.renewal), parents].into_iter().flatten().min().max(token.end);
        }
        model.consume_use(index);
        outcome.world
    }

    fn create(mut world: World, model: &mut Model, creator: usize, owner: usize, terms: (u64, u32, u64)) -> World {
        let (ttl_s, uses, renewal_s) = terms;
        let hash = world.next_token_hash();
        let plain = TokenSpec::plain(hash, principal(NAMES[owner]), vec![policy("root")], ttl_s * 1000);
        let spec = TokenSpec { uses_max: uses, renewal_ms: renewal_s * 1000, ..plain };
        let who = NAMES.get(creator).copied().unwrap_or("root");
        let outcome = world.when(who, Box::new(move |_| Command::CreateToken(Box::new(spec))));
        let now = outcome.decision.stamp.0;
        let parent = model.valid_token_of(creator, now);
        let is_root = creator == NAMES.len();
        let depth = std::iter::successors(parent, |index| model.tokens[*index].parent).count() + 1;
        let is_allowed =
            is_root || parent.is_some_and(|index| model.tokens[index].uses.is_none() && depth < limits::TOKEN_DEPTH_MAX);
        assert_eq!(outcome.answer.is_ok(), is_allowed, "{who} creates a token: {:?}", outcome.answer);
        let mut world = outcome.world;
        if is_allowed {
            let seconds = if ttl_s > 0 { ttl_s } else { renewal_s };
            let asked_end = (seconds > 0).then(|| now + seconds * 1_000_000);
            let parents = parent.and_then(|index| model.tokens[index].end);
            let end = [asked_end, parents].into_iter().flatten().min();
            let uses = (uses > 0).then_some(uses);
            model.tokens.push(ModelToken { parent, end, uses, renewal: renewal_s * 1_000_000, is_revoked: false });
            model.token_by_owner.insert(owner, model.tokens.len() - 1);
            world.use_token(NAMES[owner], hash);
        } else if let Some(index) = parent {
            model.consume_use(index);
        }
        world
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, max_shrink_iters: 1000, ..ProptestConfig::default() })]

    #[test]
    fn token_validity_and_lockouts_match_the_reference_model(steps in prop::collection::vec(step(), 1..80)) {
        let walk = Walk { world: given(user_ana()), model: Model::default() };
        let Walk { world, model } = steps.iter().fold(walk, Walk::step);
        let now = world.now.0 + 1000;
        let valid_count = (0..model.tokens.len()).filter(|index| model.is_valid(*index, now)).count();
        let seen = world.state.tokens().filter(|token| token.is_valid_at(Stamp(now)) && NAMES.contains(&token.principal.as_str()));
        prop_assert_eq!(seen.count(), valid_count);
    }
}

#[test]
fn the_model_locks_and_unlocks_a_user() {
    let mut model = Model::default();
    assert!((0..5).all(|at| !model.log_in(false, at)) && !model.log_in(true, 10) && model.log_in(true, 15 * 60 * 1_000_000 + 4));
    let event = Event::Identity(node_domain::identity::IdentityEvent::UserDisabled { name: identity_name("ana") });
    assert!(event.is_change());
}
