//! Runs one walk: each request goes to both the domain and the model, and all observable state is compared.

use super::draft::{self, Draft, DraftChange, DraftRequest, DraftValue, ENVIRONMENTS, RequestId};
use super::naive::{Model, ModelError, Policy, Reply, RequestContext, Secret, Status, Token, Version};
use super::request::{Change, Expect, MetadataChange, ModelRule, Request, Value, Versions, token_hash};
use crate::invariants::{self, CIPHERTEXT_MARK, Step, WRAPPED_KEY_MARK};
use node_domain::command::BootstrapSpec;
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::operation::NEWEST_LEVEL;
use node_domain::policy::Rule;
use node_domain::sealed::{Payload, Sealed};
use node_domain::secret::VersionState;
use node_domain::{Batch, Command, CommandReply, Decision, Event, Head, Rejection, RejectionKind, RequestMeta, State};
use proto_record::codec::{self, Kind};
use std::collections::{BTreeMap, HashMap};

const START_US: u64 = 1_790_000_000_000_000;
const DECISIONS_PER_LEADER: usize = 5;

/// A request that was sent, kept so that it can be repeated.
#[derive(Clone)]
struct SentRequest {
    token: u8,
    request: u64,
    content: u64,
    body: Request,
}

pub(super) struct Walk {
    head: Head,
    /// The result of applying every decision to the empty state.
    replayed: State,
    decisions: Vec<Decision>,
    model: Model,
    now: u64,
    past: Vec<SentRequest>,
    /// Every sealed value generated so far.
    values: HashMap<[u8; 32], Sealed>,
    last_id: u64,
    /// Counts records by operation and outcome, to measure coverage.
    seen: BTreeMap<String, u32>,
}

impl Walk {
    /// Bootstraps a cluster with several users who have different permissions.
    pub(super) fn begin() -> Walk {
        let state = State::empty([7; 16]);
        let mut walk = Walk {
            head: Head::new(state.clone()),
            replayed: state,
            decisions: Vec::new(),
            model: Model::bootstrapped(&ENVIRONMENTS, START_US),
            now: START_US,
            past: Vec::new(),
            values: HashMap::new(),
            last_id: 0,
            seen: BTreeMap::new(),
        };
        let name = |name: &str| EnvironmentName::parse(name).unwrap();
        let environments =
            ENVIRONMENTS.iter().enumerate().map(|(index, env)| (name(env), [index as u8; 16], WRAPPED_KEY_MARK.into())).collect();
        let bootstrap_command = Command::FoundAtLevel {
            founding: Box::new(BootstrapSpec { environments, root_token: token_hash(0), keys: None }),
            level: NEWEST_LEVEL,
        };
        let context = RequestContext { now: walk.now, token: None, request: u64::MAX, content: 0 };
        walk.decide(&context, bootstrap_command).expect("a new cluster can be founded");
        walk.model.records = walk.replayed.revision().0;
        walk.model.stamp = walk.replayed.stamp().0;
        walk.populate();
        walk
    }

    /// Policies, tokens and some secrets.
    fn populate(&mut self) {
        let allow = |pattern: &str, words: &[&'static str], deny: bool, environment: Option<&str>| ModelRule {
            environment: environment.map(str::to_owned),
            pattern: pattern.to_owned(),
            words: words.to_vec(),
            deny,
        };
        let writes = ["read", "create", "update", "list", "metadata", "delete", "destroy"];
        let policies = [
            ("team-a", vec![allow("*", &writes, false, None)]),
            (
                "team-b",
                vec![allow("db/*", &["read", "create", "list", "delete"], false, None), allow("db/b", &["read"], true, None)],
            ),
            ("team-c", vec![allow("*", &["tokens", "policies", "environments", "audit", "cluster"], false, None)]),
            ("deny", vec![allow("db/x/*", &writes, true, Some("one"))]),
        ];
        for (name, rules) in policies {
            self.run_as_root(Request::PutPolicy { name: name.into(), rules });
        }
        let tokens: [(u8, &str, &[&str], u64); 5] = [
            (1, "ana", &["team-a"], 0),
            (2, "bob", &["team-b"], 0),
            (3, "carol", &["team-c", "team-a"], 3_600_000),
            (4, "ana", &["team-a", "deny"], 0),
            (5, "bob", &["root", "deny"], 60_000),
        ];
        for (number, principal, policies, ttl_ms) in tokens {
            let policies = policies.iter().map(|name| (*name).to_owned()).collect();
            self.run_as_root(Request::CreateToken { number, principal: principal.into(), policies, ttl_ms });
        }
        for path in ["a", "a", "a", "db/a", "db/a", "db/x/a", "web"] {
            let value = self.seal(DraftValue::Valid);
            let expect = Expect::Anything;
            let metadata = MetadataChange::default();
            self.run_as_root(Request::Put { env: "one".into(), path: path.into(), value, expect, metadata, patch: false });
        }
    }

    fn run_as_root(&mut self, body: Request) {
        self.now += 1000;
        let request = self.next_id();
        let content = self.next_id();
        self.submit(SentRequest { token: 0, request, content, body });
    }

    pub(super) fn step(&mut self, draft: &Draft) {
        self.now = self.now.saturating_add_signed(draft.tick_us);
        let request = self.next_id();
        let content = self.next_id();
        let fresh = |walk: &mut Walk, request| SentRequest {
            token: draft.token,
            request,
            content,
            body: walk.build_request(&draft.request),
        };
        let sent = match draft.request_id {
            RequestId::Fresh => fresh(self, request),
            RequestId::Repeat(back) => self.before(back),
            RequestId::Steal(back) => SentRequest { token: draft.token, ..self.before(back) },
            RequestId::Reuse(back) => {
                let used = self.before(back).request;
                fresh(self, used)
            }
        };
        self.submit(sent);
    }

    /// How often each operation had each outcome in this walk.
    pub(super) fn seen(&self) -> &BTreeMap<String, u32> {
        &self.seen
    }

    /// Checks that replaying the walk, decision by decision or as one batch, gives the same state.
    pub(super) fn end(&self) {
        let mut fold = State::empty([7; 16]);
        for decision in &self.decisions {
            let batch = Batch { based_on: fold.revision(), decisions: vec![decision.clone()] };
            let decoded: Batch = codec::decode(Kind::Batch, &codec::encode(Kind::Batch, &batch)).expect("a batch decodes");
            assert_eq!(decoded, batch);
            assert_eq!(fold.apply_batch(&decoded), Ok(true));
        }
        invariants::head_equals_replay(&self.replayed, &fold);
        invariants::encoded_rows_round_trip(&self.replayed);
        let combined = Batch { based_on: State::empty([7; 16]).revision(), decisions: self.decisions.clone() };
        assert_eq!(combined.record_count(), self.replayed.revision().0);
        let mut at_once = State::empty([7; 16]);
        assert_eq!(at_once.apply_batch(&combined), Ok(true));
        invariants::head_equals_replay(&self.replayed, &at_once);
    }

    fn before(&self, back: usize) -> SentRequest {
        self.past[self.past.len().saturating_sub(back)].clone()
    }

    fn submit(&mut self, sent: SentRequest) {
        // Periodically a new leader takes over with a state restored from rows. This must have no visible effect.
        if self.decisions.len().is_multiple_of(DECISIONS_PER_LEADER) {
            self.head = Head::new(invariants::restored(&self.replayed));
        }
        let context = RequestContext { now: self.now, token: Some(sent.token), request: sent.request, content: sent.content };
        let expected = self.model.submit(&context, &sent.body);
        let answer = self.decide(&context, sent.body.command());
        assert_eq!(to_model_reply(&answer), expected, "{:?} by token {} was answered {answer:?}", sent.body, sent.token);
        self.compare();
        self.past.push(sent);
    }

    /// Decides the command, applies the decision to the replayed state, and checks every invariant.
    fn decide(&mut self, context: &RequestContext, command: Command) -> Result<CommandReply, Rejection> {
        let meta = RequestMeta {
            credential: context.token.map(token_hash),
            request: u128::from(context.request).to_be_bytes(),
            fingerprint: context.content,
            source: "1/127.0.0.1".into(),
            address: None,
        };
        let (decision, answer) =
            self.head.decide(Stamp(context.now), meta, command).expect("a decision applies to the state it was made on");
        let before = self.replayed.clone();
        self.replayed.apply(&decision).expect("a decision applies to the state it was made on");
        invariants::check_step(&Step { before: &before, decision: &decision, after: &self.replayed });
        assert_eq!(self.head.revision(), self.replayed.revision());
        if let Err(rejection) = &answer {
            assert!(matches!(&decision.events[..], [Event::Refused { rejection: recorded, .. }, side_effects @ ..]
                if recorded.unrecorded() == rejection && side_effects.iter().all(Event::is_side_effect)));
        }
        let side_effects = decision.events.iter().filter(|event| event.is_side_effect()).count() as u64;
        self.model.finish(side_effects);
        for event in &decision.events {
            *self.seen.entry(outcome_label(event)).or_default() += 1;
        }
        self.decisions.push(decision);
        answer
    }

    /// Compares all observable state with the model.
    fn compare(&self) {
        let state = &self.replayed;
        let model = &self.model;
        assert_eq!((state.revision().0, state.stamp().0), (model.records, model.stamp));
        let envs: Vec<_> = state.environments().map(|environment| environment.metadata.name.to_string()).collect();
        assert_eq!(envs, model.envs);
        let mut secrets: Vec<Secret> = state
            .environments()
            .flat_map(|environment| {
                environment.secrets.values().map(|secret| to_model_secret(environment.metadata.name.as_str(), secret))
            })
            .collect();
        secrets.sort_by_key(|secret| secret.id);
        let mut expected: Vec<&Secret> = model.secrets.iter().collect();
        expected.sort_by_key(|secret| secret.id);
        assert_eq!(secrets.iter().collect::<Vec<_>>(), expected);
        let mut tokens: Vec<Token> = state.tokens().map(to_model_token).collect();
        tokens.sort_by_key(|token| token.number);
        let mut expected: Vec<&Token> = model.tokens.iter().collect();
        expected.sort_by_key(|token| token.number);
        assert_eq!(tokens.iter().collect::<Vec<_>>(), expected);
        let policies: Vec<Policy> = state.policies().map(|policy| to_model_policy(policy.native().unwrap())).collect();
        assert_eq!(policies, model.policies);
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn seal(&mut self, quality: DraftValue) -> Value {
        let id = self.next_id();
        let payload = Payload {
            wrapped_key: [WRAPPED_KEY_MARK, &id.to_be_bytes()].concat().into(),
            ciphertext: [CIPHERTEXT_MARK, &id.to_be_bytes()].concat().into(),
        };
        let sealed = Sealed::new(1, u128::from(id).to_be_bytes(), 8, false, payload);
        self.values.insert(sealed.seal.digest, sealed.clone());
        to_value(sealed, quality)
    }

    /// The value that the API layer would load for a rollback or copy.
    fn fetch(&mut self, env: &str, path: &str, version: Option<u64>, quality: DraftValue) -> Value {
        let secret = self.model.find(env, path);
        let number = version.or(secret.map(|secret| secret.newest));
        let stored = secret.and_then(|secret| secret.versions.iter().find(|version| Some(version.number) == number));
        let known = stored.and_then(|version| self.values.get(&version.digest)).cloned();
        match known {
            Some(sealed) if quality != DraftValue::Other => to_value(sealed, quality),
            _ => self.seal(quality),
        }
    }

    fn newest(&self, env: &str, path: &str) -> u64 {
        self.model.find(env, path).map_or(0, |secret| secret.newest)
    }

    fn version(&self, env: &str, path: &str, back: u64) -> u64 {
        (self.newest(env, path) + 1).saturating_sub(back)
    }

    fn which(&self, env: &str, path: &str, which: &Versions) -> Versions {
        match which {
            Versions::These(back) => Versions::These(back.iter().map(|back| self.version(env, path, *back)).collect()),
            which => which.clone(),
        }
    }

    /// Resolves a draft to a request against the current state.
    fn build_request(&mut self, meta: &DraftRequest) -> Request {
        let text = |text: &&'static str| (*text).to_owned();
        match meta {
            DraftRequest::Put(env, path, value, expect, metadata, patch) => {
                let expect = if *patch { draft::patch_expectation(*expect) } else { *expect };
                let expect = draft::expectation(expect, self.newest(env, path));
                let value = self.seal(*value);
                Request::Put { env: text(env), path: text(path), value, expect, metadata: metadata.clone(), patch: *patch }
            }
            DraftRequest::Read(env, path, version) => {
                let version = version.map(|back| self.version(env, path, back));
                Request::Read { env: text(env), path: text(path), version }
            }
            DraftRequest::ReadMany(env, items) => {
                let item =
                    |(path, back): &(&'static str, Option<u64>)| (text(path), back.map(|back| self.version(env, path, back)));
                Request::ReadMany { env: text(env), items: items.iter().map(item).collect() }
            }
            DraftRequest::SetMetadata(env, path, metadata) => {
                Request::SetMetadata { env: text(env), path: text(path), metadata: metadata.clone() }
            }
            DraftRequest::Browse(env, prefix, operation) => {
                Request::Browse { env: text(env), prefix: text(prefix), operation: *operation }
            }
            DraftRequest::History(env, path) => Request::History { env: text(env), path: text(path) },
            DraftRequest::Rollback(env, path, back, value, expect) => {
                let to = self.version(env, path, *back);
                let expect = draft::expectation(*expect, self.newest(env, path));
                let value = self.fetch(env, path, Some(to), *value);
                Request::Rollback { env: text(env), path: text(path), to, value, expect }
            }
            DraftRequest::Delete(env, path, which) => {
                Request::Delete { env: text(env), path: text(path), which: self.which(env, path, which) }
            }
            DraftRequest::Undelete(env, path, which) => {
                Request::Undelete { env: text(env), path: text(path), which: self.which(env, path, which) }
            }
            DraftRequest::Destroy(env, path, which) => {
                Request::Destroy { env: text(env), path: text(path), which: self.which(env, path, which) }
            }
            DraftRequest::Copy(env, from, to, value, expect) => {
                let expect = draft::expectation(*expect, self.newest(env, to));
                let value = self.fetch(env, from, None, *value);
                Request::Copy { env: text(env), from: text(from), to: text(to), value, expect }
            }
            DraftRequest::Move(env, from, to) => Request::Move { env: text(env), from: text(from), to: text(to) },
            DraftRequest::Transact(env, items) => {
                let item = |(path, expect, change): &(&'static str, _, DraftChange)| {
                    let expect = draft::expectation(*expect, self.newest(env, path));
                    let change = match change {
                        DraftChange::Put(value, metadata) => {
                            Change::Put(Box::new(self.seal(*value)), MetadataChange::clone(metadata))
                        }
                        DraftChange::Delete => Change::Delete,
                        DraftChange::Check => Change::Check,
                    };
                    (text(path), expect, change)
                };
                Request::Transact { env: text(env), items: items.iter().map(item).collect() }
            }
            DraftRequest::CreateEnvironment(name) => Request::CreateEnvironment { name: text(name) },
            DraftRequest::CreateToken(number, principal, policies, ttl_ms) => Request::CreateToken {
                number: *number,
                principal: text(principal),
                policies: policies.iter().map(text).collect(),
                ttl_ms: *ttl_ms,
            },
            DraftRequest::Revoke(number) => Request::Revoke { number: *number },
            DraftRequest::PutPolicy(name, rules) => Request::PutPolicy { name: text(name), rules: rules.clone() },
            DraftRequest::ReadPolicy(name) => Request::ReadPolicy { name: text(name) },
            DraftRequest::DeletePolicy(name) => Request::DeletePolicy { name: text(name) },
            DraftRequest::Cluster(node) => Request::Cluster { node: *node },
            DraftRequest::Parameterless(which) => parameterless_request(*which),
        }
    }
}

/// Labels a record for coverage: `secret.put done`, `secret.put again` or `secret.put Conflict`.
fn outcome_label(event: &Event) -> String {
    let how = match event {
        Event::Refused { rejection, .. } if rejection.kind() == RejectionKind::RequestReused => "Reused".to_owned(),
        Event::Refused { rejection, .. } => format!("{:?}", to_model_error(rejection)),
        Event::AnsweredAgain { .. } => "again".to_owned(),
        _ => "done".to_owned(),
    };
    format!("{} {how}", event.operation().word())
}

fn parameterless_request(which: u8) -> Request {
    match which {
        0 => Request::ListEnvironments,
        1 => Request::LookupSelf,
        2 => Request::ListTokens,
        3 => Request::ListPolicies,
        4 => Request::Audit,
        5 => Request::Malformed,
        6 => Request::MislabeledAudit,
        _ => Request::BootstrapAgain,
    }
}

fn to_value(sealed: Sealed, quality: DraftValue) -> Value {
    let has_payload = quality != DraftValue::MissingPayload;
    Value { sealed: if has_payload { sealed } else { Sealed { payload: None, ..sealed } }, has_payload }
}

/// Converts the domain's reply to the model's types.
fn to_model_reply(answer: &Result<CommandReply, Rejection>) -> Result<Reply, ModelError> {
    match answer {
        Ok(CommandReply::Done) => Ok(Reply::Done),
        Ok(CommandReply::Written { version, expires }) => Ok(Reply::Wrote(*version, expires.map(|end| end.0))),
        Ok(CommandReply::Versions(versions)) => Ok(Reply::Versions(versions.clone())),
        Ok(CommandReply::Readable(items)) => {
            let item = |item: &Result<node_domain::decide::Readable, Rejection>| match item {
                Ok(found) => Ok((found.secret.0, found.version.number, found.version.seal.digest, found.index.0)),
                Err(rejection) => Err(to_model_error(rejection)),
            };
            Ok(Reply::Readable(items.iter().map(item).collect()))
        }
        Ok(other) => panic!("unexpected reply: {other:?}"),
        Err(rejection) => Err(to_model_error(rejection)),
    }
}

fn to_model_error(rejection: &Rejection) -> ModelError {
    if let Rejection::RequestReused(at) = rejection {
        return ModelError::Reused(at.0);
    }
    match rejection.kind() {
        RejectionKind::Unauthenticated => ModelError::Unauthenticated,
        // Separate specifications cover which denials are violations.
        RejectionKind::Denied | RejectionKind::Violation => ModelError::Denied,
        RejectionKind::Invalid => ModelError::Invalid,
        RejectionKind::NotFound => ModelError::NotFound,
        RejectionKind::NotReadable => ModelError::NotReadable,
        RejectionKind::Conflict => ModelError::Conflict,
        RejectionKind::Exists => ModelError::Exists,
        _ => panic!("unexpected rejection: {rejection}"),
    }
}

fn to_model_secret(env: &str, secret: &node_domain::secret::Secret) -> Secret {
    let version = |version: &node_domain::secret::Version| Version {
        number: version.number,
        status: match version.state {
            VersionState::Live => Status::Live,
            VersionState::Deleted => Status::Deleted,
            VersionState::Destroyed => Status::Destroyed,
        },
        created: version.created.0,
        by: version.created_by.to_string(),
        expires: version.expires.get().map(|end| end.0),
        digest: version.seal.digest,
        record: version.index.0,
    };
    Secret {
        env: env.to_owned(),
        path: SecretPath::as_str(&secret.path).to_owned(),
        id: secret.id.0,
        created: secret.created.0,
        updated: secret.updated.0,
        newest: secret.newest,
        owner: secret.about.owner.clone(),
        kind: secret.about.kind,
        tags: secret.about.tags.clone(),
        max_versions: secret.about.max_versions,
        ttl_ms: secret.about.ttl_ms,
        versions: secret.versions.iter().map(version).collect(),
    }
}

fn to_model_token(token: &node_domain::token::Token) -> Token {
    Token {
        number: token.hash[0],
        principal: token.principal.to_string(),
        policies: token.policies.iter().map(ToString::to_string).collect(),
        created: token.created.0,
        by: token.created_by.to_string(),
        expires: token.expires.map(|end| end.0),
    }
}

fn to_model_policy(policy: &node_domain::policy::Policy) -> Policy {
    let rule = |rule: &Rule| ModelRule {
        environment: rule.environment.as_ref().map(ToString::to_string),
        pattern: rule.path.to_string(),
        words: rule.capabilities.words().collect(),
        deny: rule.deny,
    };
    Policy { name: policy.name.to_string(), version: policy.version, rules: policy.rules.iter().map(rule).collect() }
}
