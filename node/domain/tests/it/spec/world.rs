//! The world that the specifications send requests to, and the assertions on the responses.
//!
//! The *head* is the state on which the leader decides requests, including decisions that are not committed yet. A *sealed* value
//! is an encrypted one.

use super::words::{Fact, Request};
use crate::invariants::{self, CIPHERTEXT_MARK, Step, WRAPPED_KEY_MARK};
use crate::rebase::ComparedHead;
use node_domain::command::{BootstrapSpec, TokenSpec};
use node_domain::identity::IdentityEvent;
use node_domain::ids::{Accessor, EnvironmentName, PolicyName, PrincipalName, RoleName, SecretPath, Stamp, TokenHash};
use node_domain::migration::start_at_level;
use node_domain::operation::NEWEST_LEVEL;
use node_domain::policy::{Capabilities, Conditions, PathPattern, Rule};
use node_domain::sealed::{Payload, SealRef, Sealed};
use node_domain::secret::Secret;
use node_domain::testing::audit_text;
use node_domain::{Command, CommandReply, Decision, Event, Rejection, RequestMeta, State};
use proto_record::leaf::{Leaf, Outcome};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

/// The default environment of the specifications.
pub(crate) const HOME: &str = "production";
/// The second environment, which every world has.
pub(crate) const STAGING: &str = "staging";
/// The start time of every world, in microseconds.
const START_TIME_US: u64 = 1_790_000_000_000_000;

/// A head and a replica that applies the same decisions, with the tokens of the callers and the values that were written.
#[derive(Clone)]
pub(crate) struct World {
    head: ComparedHead,
    pub(crate) state: State,
    pub(crate) now: Stamp,
    tokens: BTreeMap<String, TokenHash>,
    rules: BTreeMap<String, Vec<Rule>>,
    values: HashMap<[u8; 32], (String, Sealed)>,
    last_id: u64,
    /// The source address of requests, if it is known.
    pub(crate) address: Option<IpAddr>,
    /// Whether the invariants are checked on the entire state after each request. That is slow for a large state.
    checks_invariants: bool,
}

/// An initialized cluster with `production`, `staging`, a `root` token, and these facts.
pub(crate) fn given<const N: usize>(facts: [Fact; N]) -> World {
    given_at(NEWEST_LEVEL, facts)
}

/// Like [`given`], at an earlier feature level. Requests are decided as usual, but their records have the effects that they have in
/// a log of that level.
pub(crate) fn given_at<const N: usize>(level: u32, facts: [Fact; N]) -> World {
    let founding = Box::new(bootstrap_spec([HOME, STAGING], [0; 32]));
    let mut world =
        uninitialized_world().when("root", Box::new(move |_| Command::FoundAtLevel { founding, level })).then_is_done();
    facts.into_iter().for_each(|fact| fact(&mut world));
    world
}

/// Initializes a cluster at the current feature level.
pub(crate) fn initialize(spec: BootstrapSpec) -> Request {
    Box::new(|_| Command::FoundAtLevel { founding: Box::new(spec), level: NEWEST_LEVEL })
}

/// A cluster that has not been initialized yet.
pub(crate) fn uninitialized_world() -> World {
    let state = State::empty([7; 16]);
    let tokens = BTreeMap::from([("root".to_owned(), [0; 32])]);
    let rules = BTreeMap::new();
    let values = HashMap::new();
    let head = ComparedHead::new(state.clone());
    World { head, state, now: Stamp(START_TIME_US), tokens, rules, values, last_id: 0, address: None, checks_invariants: true }
}

/// The bootstrap parameters of a cluster with these environments.
pub(crate) fn bootstrap_spec<const N: usize>(environments: [&str; N], root_token: TokenHash) -> BootstrapSpec {
    let environments = environments
        .into_iter()
        .enumerate()
        .map(|(index, name)| (EnvironmentName::parse(name).unwrap(), [index as u8 + 1; 16], wrapped_key(name)));
    BootstrapSpec { environments: environments.collect(), root_token, keys: None }
}

/// The key of an environment, as the root key wraps it.
pub(crate) fn wrapped_key(environment: &str) -> bytes::Bytes {
    [WRAPPED_KEY_MARK, environment.as_bytes()].concat().into()
}

/// The outcome of a request: the decision, the response and the resulting world.
pub(crate) struct Asked {
    pub(crate) world: World,
    pub(crate) decision: Decision,
    pub(crate) answer: Result<CommandReply, Rejection>,
}

impl World {
    /// Sends a request with the token of `who`. A name that the world does not know sends no token.
    pub(crate) fn when(mut self, who: &str, request: Request) -> Asked {
        let last_id = self.next_id();
        self.send(who, u128::from(last_id).to_be_bytes(), last_id, request)
    }

    /// Like `when`, with a request id and a content fingerprint that the test chooses.
    pub(crate) fn when_with_id(self, request_id: u8, content: u64, who: &str, request: Request) -> Asked {
        self.send(who, [request_id; 16], content, request)
    }

    fn send(self, who: &str, request_id: [u8; 16], fingerprint: u64, request: Request) -> Asked {
        self.send_from(None, who, request_id, fingerprint, request)
    }

    /// As `when`, from this address.
    pub(crate) fn when_from(mut self, address: &str, who: &str, request: Request) -> Asked {
        let last_id = self.next_id();
        self.send_from(Some(address), who, u128::from(last_id).to_be_bytes(), last_id, request)
    }

    /// As `when_with_id`, from this address.
    pub(crate) fn when_with_id_from(self, address: &str, request_id: u8, content: u64, who: &str, request: Request) -> Asked {
        self.send_from(Some(address), who, [request_id; 16], content, request)
    }

    fn send_from(
        mut self,
        address: Option<&str>,
        who: &str,
        request: [u8; 16],
        fingerprint: u64,
        build_command: Request,
    ) -> Asked {
        let meta = self.next_request_meta(address, who, request, fingerprint);
        let command = build_command(&mut self);
        self.decide(meta, command)
    }

    fn next_request_meta(&mut self, address: Option<&str>, who: &str, request: [u8; 16], fingerprint: u64) -> RequestMeta {
        let credential = self.tokens.get(who).copied();
        self.now = Stamp(self.now.0 + 1000);
        let address = address.map(|text| text.parse().unwrap()).or(self.address);
        RequestMeta { credential, request, fingerprint, source: "1/127.0.0.1".into(), address }
    }

    /// Turns off the invariant checks after each request. Use it for requests that were already checked in the same state.
    pub(crate) fn without_invariant_checks(mut self) -> World {
        self.checks_invariants = false;
        self.head.stop_comparing();
        self
    }

    /// A fast `when` for bulk setup: the request must succeed, and the invariants are not checked.
    pub(crate) fn when_unchecked(mut self, who: &str, request: Request) -> World {
        self.head.stop_comparing();
        self.succeed_in_place(who, request);
        self
    }

    /// Keeps no copy of the earlier state, so `apply` need not copy what it changes.
    fn succeed_in_place(&mut self, who: &str, request: Request) -> CommandReply {
        let last_id = self.next_id();
        let meta = self.next_request_meta(None, who, u128::from(last_id).to_be_bytes(), last_id);
        let command = request(self);
        let (decision, answer) = self.head.decide(self.now, meta, command).expect("the decision applies to the state");
        self.state.apply(&decision).expect("the decision applies to the state");
        assert_eq!(self.head.revision(), self.state.revision());
        answer.expect("the request should succeed")
    }

    /// Applies these events directly, without an actor. This is for worlds that would take ten thousand requests to build.
    pub(crate) fn recorded(mut self, events: Vec<Event>) -> World {
        let decision = Decision {
            stamp: Stamp(self.now.0 + 1000).max(Stamp(self.state.stamp().0 + 1)),
            actor: None,
            accessor: None,
            policies: self.state.policies_changed(),
            request: u128::from(self.next_id()).to_be_bytes(),
            fingerprint: 0,
            source: "1/127.0.0.1".into(),
            events,
        };
        self.applied(&decision)
    }

    /// Applies a decision as it is, such as one that an earlier release has stored.
    pub(crate) fn applied(mut self, decision: &Decision) -> World {
        self.state.apply(decision).expect("the records apply to the state");
        self.head = ComparedHead::new(self.state.clone());
        self
    }

    /// Migrates a world of [`given_at`] to the current feature level.
    pub(crate) fn migrated(self) -> World {
        let events = start_at_level(&self.state, NEWEST_LEVEL);
        assert!(!events.is_empty(), "the world is at the current level already");
        self.recorded(events)
    }

    /// Decides the command, applies the decision to the replica, and checks the invariants.
    pub(crate) fn decide(mut self, meta: RequestMeta, command: Command) -> Asked {
        let (decision, answer) = self.head.decide(self.now, meta, command).expect("the decision applies to the state");
        let before = self.state.clone();
        self.state.apply(&decision).expect("the decision applies to the state");
        if self.checks_invariants {
            invariants::check_step(&Step { before: &before, decision: &decision, after: &self.state });
        }
        assert_eq!(self.head.revision(), self.state.revision());
        if let Err(rejection) = &answer {
            let [Event::Refused { rejection: recorded, .. }, side_effects @ ..] = decision.events.as_slice() else {
                panic!("a refusal starts with its record, not {:?}", decision.events)
            };
            assert_eq!(recorded.unrecorded(), rejection, "the record differs from the response");
            // Besides raising alerts, a refusal may count a failed login or a use of a limited-use token.
            let is_counter = |event: &Event| {
                matches!(event, Event::Identity(IdentityEvent::LoginFailed { .. } | IdentityEvent::TokenUsed { .. }))
            };
            // If a rule has inspected a value, its refusal is also recorded as a read or a comparison.
            let is_rule_read = |event: &Event| {
                matches!(
                    (event, rejection),
                    (Event::SecretRead { .. } | Event::SecretCompared { .. }, Rejection::AgainstRule { .. })
                )
            };
            let is_allowed = |event: &Event| event.is_side_effect() || is_counter(event) || is_rule_read(event);
            assert!(side_effects.iter().all(is_allowed), "a refusal led to more than counts and alerts: {side_effects:?}");
            let changed = before.digest() != self.state.digest();
            assert_eq!(changed, side_effects.iter().any(Event::is_change), "a refusal changed the state");
        }
        Asked { world: self, decision, answer }
    }

    /// Applies one more fact.
    pub(crate) fn and(mut self, fact: Fact) -> World {
        fact(&mut self);
        self
    }

    /// Sends a setup command as root. It must succeed.
    pub(crate) fn establish(&mut self, command: Command) -> CommandReply {
        self.establish_as("root", command)
    }

    /// As `establish`, for one request after the other.
    pub(crate) fn establish_all(&mut self, requests: impl IntoIterator<Item = Request>) {
        for request in requests {
            let command = request(self);
            self.establish(command);
        }
    }

    pub(crate) fn establish_as(&mut self, who: &str, command: Command) -> CommandReply {
        if !self.checks_invariants {
            return self.succeed_in_place(who, Box::new(|_| command));
        }
        let world = std::mem::replace(self, uninitialized_world());
        let outcome = world.when(who, Box::new(|_| command));
        let answer = outcome.answer.expect("a setup command should succeed");
        *self = outcome.world;
        answer
    }

    /// A number that has not been returned before.
    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Seals `text` so that the result differs from every other sealing of the same text.
    pub(crate) fn seal(&mut self, text: &str) -> Sealed {
        let last_id = self.next_id();
        let payload = Payload {
            wrapped_key: [WRAPPED_KEY_MARK, &last_id.to_be_bytes()].concat().into(),
            ciphertext: [CIPHERTEXT_MARK, &last_id.to_be_bytes(), text.as_bytes()].concat().into(),
        };
        let sealed = Sealed::new(1, u128::from(last_id).to_be_bytes(), text.len() as u32, false, payload);
        self.values.insert(sealed.seal.digest, (text.to_owned(), sealed.clone()));
        sealed
    }

    /// The sealed bytes of a version, as the API layer fetches them, or of a placeholder if the version does not exist.
    pub(crate) fn fetch(&mut self, environment: &str, path: &str, version: Option<u64>) -> Sealed {
        let seal = self.secret_in(environment, path).and_then(|secret| {
            let number = version.unwrap_or(secret.newest);
            secret.version(number).map(|version| version.seal.clone())
        });
        let known = seal.and_then(|seal| self.values.get(&seal.digest)).map(|(_, sealed)| sealed.clone());
        known.unwrap_or_else(|| self.seal("whatever"))
    }

    /// Registers a rewrapped value, so that `fetch` returns it from now on.
    pub(crate) fn register_rewrapped(&mut self, sealed: &Sealed) {
        let text = self.values.values().find(|(_, known)| known.seal.value_id == sealed.seal.value_id);
        if let Some((text, _)) = text {
            self.values.insert(sealed.seal.digest, (text.clone(), sealed.clone()));
        }
    }

    /// The plaintext of a sealed value.
    fn plaintext(&self, seal: &SealRef) -> &str {
        self.values.get(&seal.digest).map_or("a value that nobody put", |(text, _)| text)
    }

    pub(crate) fn secret_in(&self, environment: &str, path: &str) -> Option<Secret> {
        let environment_state = self.state.environment(&EnvironmentName::parse(environment).unwrap()).ok()?;
        environment_state.secret(&SecretPath::parse(path).unwrap()).ok().map(|secret| Secret::clone(secret))
    }

    pub(crate) fn secret(&self, path: &str) -> Secret {
        self.secret_in(HOME, path).unwrap_or_else(|| panic!("{path} should be there"))
    }

    /// Adds a rule to the policy `of-<who>`, and gives `who` a token with it where they have none.
    pub(crate) fn rule(&mut self, who: &str, environment: Option<&str>, capability_names: &str, path: &str, deny: bool) {
        self.add_rule(
            who,
            Rule {
                environment: environment.map(|name| EnvironmentName::parse(name).unwrap()),
                path: PathPattern::parse(path).unwrap(),
                capabilities: Capabilities::parse(capability_names.split_whitespace()).unwrap(),
                deny,
                conditions: Conditions::default(),
            },
        );
    }

    /// Like `rule`, but takes a complete `Rule`.
    pub(crate) fn add_rule(&mut self, who: &str, rule: Rule) {
        let rules = self.rules.entry(who.to_owned()).or_default();
        rules.push(rule);
        let rules = rules.clone();
        let name = PolicyName::parse(&format!("of-{who}")).unwrap();
        self.establish(Command::PutPolicy { name: name.clone(), rules });
        if !self.tokens.contains_key(who) {
            self.token_for("root", who, vec![name], 0);
        }
    }

    /// `creator` creates a token for `who`, who uses it from now on.
    pub(crate) fn token_for(&mut self, creator: &str, who: &str, policies: Vec<PolicyName>, ttl_ms: u64) {
        self.token_with_roles(creator, who, policies, Vec::new(), ttl_ms);
    }

    pub(crate) fn token_with_roles(
        &mut self,
        creator: &str,
        who: &str,
        policies: Vec<PolicyName>,
        roles: Vec<RoleName>,
        ttl_ms: u64,
    ) {
        let hash = self.next_token_hash();
        let principal = PrincipalName::parse(who).unwrap();
        let spec = TokenSpec { roles, ..TokenSpec::plain(hash, principal, policies, ttl_ms) };
        self.establish_as(creator, Command::CreateToken(Box::new(spec)));
        self.use_token(who, hash);
    }

    pub(crate) fn next_token_hash(&mut self) -> TokenHash {
        let mut hash = [0; 32];
        hash[..8].copy_from_slice(&self.next_id().to_be_bytes());
        hash
    }

    /// `who` uses this token from now on.
    pub(crate) fn use_token(&mut self, who: &str, hash: TokenHash) {
        self.tokens.insert(who.to_owned(), hash);
    }

    pub(crate) fn credential(&self, who: &str) -> TokenHash {
        self.tokens[who]
    }

    pub(crate) fn accessor(&self, who: &str) -> Accessor {
        Accessor::from_hash(&self.tokens[who])
    }

    /// When the token of `who` expires.
    pub(crate) fn token_expiry(&self, who: &str) -> Option<Stamp> {
        self.state.token_by_accessor(&self.accessor(who)).unwrap().expires
    }
}

impl Asked {
    /// Asserts that the request is refused with exactly this message, for a reason other than permissions.
    #[track_caller]
    pub(crate) fn then_refuses(self, expected: &str) -> Asked {
        let rejection = self.rejection();
        assert!(!rejection.is_denial(), "denied instead: {rejection}");
        assert_eq!(self.recorded_reason(), expected);
        self
    }

    /// Asserts that permission is denied with exactly this message.
    #[track_caller]
    pub(crate) fn then_denies(self, expected: &str) -> Asked {
        let rejection = self.rejection();
        assert!(rejection.is_denial(), "refused instead: {rejection}");
        assert_eq!(self.recorded_reason(), expected);
        self
    }

    /// Like [`Self::then_denies`], for a message that may continue with a sentence of advice.
    #[track_caller]
    pub(crate) fn then_denies_because(self, expected: &str) -> Asked {
        let rejection = self.rejection();
        assert!(rejection.is_denial(), "refused instead: {rejection}");
        let message = self.recorded_reason();
        assert!(message == expected || message.starts_with(&format!("{expected}. ")), "{message}");
        self
    }

    /// Asserts that the request is denied because it has no valid token.
    #[track_caller]
    pub(crate) fn then_is_not_authenticated(self) -> Asked {
        assert_eq!(self.decision.actor, None, "a caller without a valid token has no name");
        self.then_denies("the token is missing, unknown, expired or revoked")
    }

    /// What the audit record of the refusal says.
    #[track_caller]
    fn recorded_reason(&self) -> String {
        let Event::Refused { rejection, .. } = &self.decision.events[0] else { panic!("it should be refused") };
        assert!(self.answer.is_err(), "it should be refused");
        audit_text(rejection)
    }

    #[track_caller]
    pub(crate) fn rejection(&self) -> Rejection {
        self.answer.clone().expect_err("it should be refused")
    }

    /// Asserts that the request fails with a message that contains this text.
    #[track_caller]
    pub(crate) fn then_fails_with(self, expected: &str) -> World {
        let message = self.recorded_reason();
        assert!(message.contains(expected), "{message}");
        self.world
    }

    /// Asserts that the request succeeds, with any response.
    #[track_caller]
    pub(crate) fn then_is_done(self) -> World {
        self.answer.expect("the request should succeed");
        self.world
    }

    #[track_caller]
    pub(crate) fn then_answers(self, answer: CommandReply) -> Asked {
        assert_eq!(self.answer.as_ref().expect("it should be answered"), &answer);
        self
    }

    /// Asserts that the version with this number was added.
    #[track_caller]
    pub(crate) fn then_writes(self, number: u64) -> Asked {
        let answer = self.answer.as_ref().expect("it should be written");
        assert!(matches!(answer, CommandReply::Written { version, .. } if *version == number), "{answer:?}");
        self
    }

    /// Asserts that the new version expires `ms` milliseconds after its record, or never for `None`.
    #[track_caller]
    pub(crate) fn that_expires_in(self, ms: Option<u64>) -> Asked {
        let expected = ms.map(|ms| self.decision.stamp.plus_ms(ms));
        let Ok(CommandReply::Written { expires, .. }) = &self.answer else { panic!("nothing was written: {:?}", self.answer) };
        assert_eq!(*expires, expected);
        self
    }

    #[track_caller]
    pub(crate) fn then_versions<const N: usize>(self, versions: [u64; N]) -> Asked {
        self.then_answers(CommandReply::Versions(versions.to_vec()))
    }

    /// Asserts the result of each item of a read: its plaintext, or its error message.
    #[track_caller]
    pub(crate) fn then_reads<const N: usize>(self, expected: [&str; N]) -> Asked {
        let Ok(CommandReply::Readable(items)) = &self.answer else { panic!("nothing can be read: {:?}", self.answer) };
        let seen = items.iter().map(|item| match item {
            Ok(readable) => self.world.plaintext(&readable.version.seal).to_owned(),
            Err(rejection) => rejection.to_string(),
        });
        assert_eq!(seen.collect::<Vec<_>>(), expected);
        let first = self.world.state.revision().0 + 1 - self.decision.events.len() as u64;
        for (index, item) in items.iter().enumerate() {
            assert!(
                item.as_ref().is_ok_and(|readable| readable.index.0 == first + index as u64) || item.is_err(),
                "a read names its record"
            );
        }
        self
    }

    /// The journal's lines: `operation environment subject v<version> outcome`, `-` for an empty environment or subject.
    #[track_caller]
    pub(crate) fn then_records<const N: usize>(self, lines: [&str; N]) -> Asked {
        assert_eq!(self.lines(), lines);
        self
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        let first = self.world.state.revision().0 + 1 - self.decision.events.len() as u64;
        let dash = |text: &str| if text.is_empty() { "-".to_owned() } else { text.to_owned() };
        let line = |index: usize| {
            let bytes =
                self.decision.leaf(index, node_domain::ids::Revision(first + index as u64), self.world.state.cluster(), 1);
            let leaf = Leaf::decode(&bytes).unwrap();
            let operation = node_domain::operation::Operation::from_number(leaf.operation).unwrap();
            let version = if leaf.version == 0 { String::new() } else { format!(" v{}", leaf.version) };
            let outcome = Outcome::word(leaf.outcome);
            format!("{} {} {}{version} {outcome}", operation.word(), dash(leaf.environment), dash(leaf.subject))
        };
        (0..self.decision.events.len()).map(line).collect()
    }

    /// Asserts that the journal records this actor.
    #[track_caller]
    pub(crate) fn by(self, who: &str) -> Asked {
        assert_eq!(self.decision.actor.as_ref().map_or("-", PrincipalName::as_str), who);
        self
    }

    pub(crate) fn when(self, who: &str, request: Request) -> Asked {
        self.world.when(who, request)
    }

    pub(crate) fn when_with_id(self, request_id: u8, content: u64, who: &str, request: Request) -> Asked {
        self.world.when_with_id(request_id, content, who, request)
    }

    pub(crate) fn and(self, fact: Fact) -> World {
        self.world.and(fact)
    }
}
