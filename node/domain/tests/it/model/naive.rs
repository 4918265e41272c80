//! A reference model of the domain, as simple as possible: it searches lists linearly and shares no code with the crate.

use super::request::{Change, Expect, MetadataChange, ModelRule, Request, Value, Versions};
use node_domain::secret::SecretType;

/// The kind of a rejection. Error messages are not modelled.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ModelError {
    Unauthenticated,
    Denied,
    Invalid,
    NotFound,
    NotReadable,
    Conflict,
    Exists,
    Reused(u64),
}

/// The secret id, version, value digest and audit record number of a successful read.
pub(super) type ReadResult = (u64, u64, [u8; 32], u64);

/// The model's reply to a successful request.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Reply {
    Done,
    Wrote(u64, Option<u64>),
    Versions(Vec<u64>),
    Readable(Vec<Result<ReadResult, ModelError>>),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Status {
    Live,
    Deleted,
    Destroyed,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Version {
    pub(super) number: u64,
    pub(super) status: Status,
    pub(super) created: u64,
    pub(super) by: String,
    pub(super) expires: Option<u64>,
    pub(super) digest: [u8; 32],
    pub(super) record: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Secret {
    pub(super) env: String,
    pub(super) path: String,
    pub(super) id: u64,
    pub(super) created: u64,
    pub(super) updated: u64,
    pub(super) newest: u64,
    pub(super) owner: String,
    pub(super) kind: SecretType,
    pub(super) tags: Vec<String>,
    pub(super) max_versions: u32,
    pub(super) ttl_ms: Option<u64>,
    pub(super) versions: Vec<Version>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Token {
    pub(super) number: u8,
    pub(super) principal: String,
    pub(super) policies: Vec<String>,
    pub(super) created: u64,
    pub(super) by: String,
    pub(super) expires: Option<u64>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Policy {
    pub(super) name: String,
    pub(super) version: u64,
    pub(super) rules: Vec<ModelRule>,
}

struct Receipt {
    request: u64,
    token: Option<u8>,
    principal: String,
    content: u64,
    record: u64,
    stamp: u64,
    reply: Reply,
}

/// The outcome of a change that was refused or had nothing to do.
struct FinalAnswer {
    /// The request id, the content hash and the token.
    key: (u64, u64, Option<u8>),
    stamp: u64,
    refusal: Option<ModelError>,
}

/// The time, token, request id and content hash of a request.
pub(super) struct RequestContext {
    pub(super) now: u64,
    pub(super) token: Option<u8>,
    pub(super) request: u64,
    pub(super) content: u64,
}

/// The model's complete state.
pub(super) struct Model {
    pub(super) records: u64,
    pub(super) stamp: u64,
    pub(super) envs: Vec<String>,
    pub(super) secrets: Vec<Secret>,
    pub(super) tokens: Vec<Token>,
    pub(super) policies: Vec<Policy>,
    /// Pairs of child token and parent token.
    parents: Vec<(u8, u8)>,
    /// The old locations of moved secrets: environment, path, secret id, and the newest version at the time of the move.
    tombstones: Vec<(String, String, u64, u64)>,
    receipts: Vec<Receipt>,
    final_answers: Vec<FinalAnswer>,
    /// The final answer of the current request, until its last record is known.
    new_answer: Option<FinalAnswer>,
    /// The first record number, timestamp and principal of the current request.
    first: u64,
    at: u64,
    principal_name: String,
}

/// The reply, the number of records written, and whether the state changed.
type Outcome = Result<(Reply, u64, bool), ModelError>;

const ALL_CAPABILITIES: [&str; 18] = [
    "read",
    "create",
    "update",
    "list",
    "metadata",
    "delete",
    "destroy",
    "tokens",
    "policies",
    "environments",
    "audit",
    "cluster",
    "promote",
    "approve",
    "keys",
    "identities",
    "alerts",
    "governance",
];
const HOUR_US: u64 = 3_600_000_000;
const DAY_US: u64 = 24 * HOUR_US;

/// What a put or a patch writes, and on which condition.
#[derive(Clone, Copy)]
struct Write<'a> {
    value: &'a Value,
    expect: Expect,
    metadata: &'a MetadataChange,
    patch: bool,
}

impl Model {
    /// A bootstrapped cluster. Bootstrapping writes one record for the cluster, one per environment and one for the root token.
    pub(super) fn bootstrapped(envs: &[&str], now: u64) -> Model {
        let records = envs.len() as u64 + 2;
        let everything = ModelRule { environment: None, pattern: "*".into(), words: ALL_CAPABILITIES.to_vec(), deny: false };
        let root = Token {
            number: 0,
            principal: "root".into(),
            policies: vec!["root".into()],
            created: now + records - 1,
            by: "holdfast".into(),
            expires: None,
        };
        Model {
            records,
            stamp: now + records - 1,
            envs: envs.iter().map(|name| (*name).to_owned()).collect(),
            secrets: Vec::new(),
            tokens: vec![root],
            policies: vec![Policy { name: "root".into(), version: 1, rules: vec![everything] }],
            parents: Vec::new(),
            tombstones: Vec::new(),
            receipts: Vec::new(),
            final_answers: Vec::new(),
            new_answer: None,
            first: 0,
            at: 0,
            principal_name: String::new(),
        }
    }

    /// Executes a request, and stores a receipt if it changed the state.
    pub(super) fn submit(&mut self, context: &RequestContext, request: &Request) -> Result<Reply, ModelError> {
        self.first = self.records + 1;
        self.at = if context.now > self.stamp { context.now } else { self.stamp + 1 };
        let outcome = self.outcome(context, request);
        let records = outcome.as_ref().map_or(1, |(_, records, _)| *records);
        self.records += records;
        self.stamp = self.at + records - 1;
        let (reply, _, changed) = outcome?;
        if changed {
            let record = self.records;
            let stamp = self.stamp;
            self.receipts.push(Receipt {
                request: context.request,
                token: context.token,
                principal: self.principal_name.clone(),
                content: context.content,
                record,
                stamp,
                reply: reply.clone(),
            });
        }
        Ok(reply)
    }

    /// Ends the current request after the records of its side effects, such as alerts. The model only counts those.
    pub(super) fn finish(&mut self, side_effects: u64) {
        self.records += side_effects;
        self.stamp += side_effects;
        let stamp = self.stamp;
        if let Some(receipt) = self.receipts.last_mut().filter(|receipt| receipt.record >= self.first) {
            receipt.record = self.records;
            receipt.stamp = stamp;
            self.receipts.retain(|receipt| stamp - receipt.stamp <= HOUR_US);
        }
        if let Some(answer) = self.new_answer.take() {
            self.final_answers.retain(|known| stamp - known.stamp <= HOUR_US);
            // A retry does not replace the first answer.
            if self.final_answers.iter().all(|known| known.key != answer.key) {
                self.final_answers.push(FinalAnswer { stamp, ..answer });
            }
        }
    }

    fn outcome(&mut self, context: &RequestContext, request: &Request) -> Outcome {
        if matches!(request, Request::BootstrapAgain) {
            return Err(ModelError::Invalid);
        }
        let token =
            self.tokens.iter().find(|token| Some(token.number) == context.token).ok_or(ModelError::Unauthenticated)?.clone();
        if token.expires.is_some_and(|end| self.at >= end) {
            return Err(ModelError::Unauthenticated);
        }
        self.principal_name.clone_from(&token.principal);
        if let Some(receipt) = self.receipts.iter().find(|receipt| receipt.request == context.request) {
            // Another token of the same name is another caller.
            if receipt.content != context.content || receipt.token != context.token || receipt.principal != token.principal {
                return Err(ModelError::Reused(receipt.record));
            }
            return Ok((receipt.reply.clone(), 1, false));
        }
        let key = (context.request, context.content, context.token);
        let first = self.final_answers.iter().find(|known| known.key == key && self.at - known.stamp <= HOUR_US);
        let outcome = match first.and_then(|known| known.refusal.clone()) {
            Some(refusal) => Err(refusal),
            None => self.execute(&token, request),
        };
        if !is_query(request) && !matches!(outcome, Ok((_, _, true))) {
            self.new_answer = Some(FinalAnswer { key, stamp: self.at, refusal: outcome.as_ref().err().cloned() });
        }
        outcome
    }

    fn execute(&mut self, caller: &Token, request: &Request) -> Outcome {
        match request {
            Request::Put { env, path, value, expect, metadata, patch } => {
                self.put(caller, env, path, Write { value, expect: *expect, metadata, patch: *patch })
            }
            Request::Read { env, path, version } => {
                let found = self.read(caller, env, path, *version, 0)?;
                Ok((Reply::Readable(vec![Ok(found)]), 1, false))
            }
            Request::ReadMany { env, items } => {
                let read = |(index, (path, version)): (usize, &(String, Option<u64>))| {
                    self.read(caller, env, path, *version, index as u64)
                };
                let answers: Vec<_> = items.iter().enumerate().map(read).collect();
                let count = answers.len() as u64;
                if answers.is_empty() { Err(ModelError::Invalid) } else { Ok((Reply::Readable(answers), count, false)) }
            }
            Request::SetMetadata { env, path, metadata } => self.set_metadata(caller, env, path, metadata),
            Request::Browse { env, prefix, .. } => {
                self.authorize_listing(caller, env, prefix)?;
                self.require_environment(env)?;
                Ok((Reply::Done, 1, false))
            }
            Request::History { env, path } => {
                self.authorize(caller, "list", Some(env), path)?;
                self.existing_secret(env, path)?;
                Ok((Reply::Done, 1, false))
            }
            Request::Rollback { env, path, to, value, expect } => self.rollback(caller, env, path, *to, value, *expect),
            Request::Delete { env, path, which } => {
                self.authorize(caller, "delete", Some(env), path)?;
                self.change_status(env, path, which, Status::Live, Status::Deleted)
            }
            Request::Undelete { env, path, which } => {
                self.authorize(caller, "delete", Some(env), path)?;
                self.change_status(env, path, which, Status::Deleted, Status::Live)
            }
            Request::Destroy { env, path, which } => self.destroy(caller, env, path, which),
            Request::Copy { env, from, to, value, expect } => self.copy(caller, env, from, to, value, *expect),
            Request::Move { env, from, to } => self.rename(caller, env, from, to),
            Request::Transact { env, items } => self.transact(caller, env, items),
            system => self.system(caller, system),
        }
    }

    fn system(&mut self, caller: &Token, request: &Request) -> Outcome {
        let read_only = Ok((Reply::Done, 1, false));
        match request {
            Request::ListEnvironments | Request::LookupSelf => read_only,
            Request::ListTokens => self.authorize(caller, "tokens", None, "").and(read_only),
            Request::ListPolicies => self.authorize_policy_read(caller, "").and(read_only),
            // The audit permission is not scoped to a path.
            Request::Audit => self.authorize(caller, "audit", None, "").and(read_only),
            Request::Cluster { node } => self.authorize(caller, "cluster", None, &format!("node-{node}")).and(read_only),
            Request::CreateEnvironment { name } => {
                self.authorize(caller, "environments", None, name)?;
                if self.envs.contains(name) {
                    return Err(ModelError::Exists);
                }
                self.envs.push(name.clone());
                self.envs.sort();
                Ok((Reply::Done, 1, true))
            }
            Request::CreateToken { number, principal, policies, ttl_ms } => {
                self.create_token(caller, *number, principal, policies, *ttl_ms)
            }
            Request::Revoke { number } => {
                let whose = self.tokens.iter().find(|token| token.number == *number).map(|token| token.principal.clone());
                if caller.number != *number {
                    self.authorize(caller, "tokens", None, whose.as_deref().unwrap_or(""))?;
                }
                whose.ok_or(ModelError::NotFound)?;
                self.revoke(*number);
                Ok((Reply::Done, 1, true))
            }
            Request::PutPolicy { name, rules } => self.put_policy(caller, name, rules),
            Request::ReadPolicy { name } => {
                if !caller.policies.contains(name) {
                    self.authorize_policy_read(caller, name)?;
                }
                if self.policies.iter().any(|policy| policy.name == *name) { read_only } else { Err(ModelError::NotFound) }
            }
            Request::DeletePolicy { name } => {
                self.authorize(caller, "policies", None, name)?;
                self.authorize_policy_change(caller, name)?;
                let before = self.policies.len();
                self.policies.retain(|policy| policy.name != *name);
                if self.policies.len() == before { Err(ModelError::NotFound) } else { Ok((Reply::Done, 1, true)) }
            }
            _ => Err(ModelError::Invalid),
        }
    }

    // Access.

    fn authorize(&self, caller: &Token, word: &str, env: Option<&str>, subject: &str) -> Result<(), ModelError> {
        let mut allowed = false;
        for rule in self.policies.iter().filter(|policy| caller.policies.contains(&policy.name)).flat_map(|policy| &policy.rules)
        {
            let here = rule.environment.is_none() || rule.environment.as_deref() == env;
            if here && rule.words.contains(&word) && matches_pattern(&rule.pattern, subject) {
                if rule.deny {
                    return Err(ModelError::Denied);
                }
                allowed = true;
            }
        }
        if allowed { Ok(()) } else { Err(ModelError::Denied) }
    }

    /// `audit` replaces `policies`, unless a rule denies that.
    fn authorize_policy_read(&self, caller: &Token, name: &str) -> Result<(), ModelError> {
        let held = self.policies.iter().filter(|policy| caller.policies.contains(&policy.name)).flat_map(|policy| &policy.rules);
        let mut denials = held.filter(|rule| rule.deny && rule.environment.is_none() && rule.words.contains(&"policies"));
        if denials.any(|rule| matches_pattern(&rule.pattern, name)) {
            return Err(ModelError::Denied);
        }
        self.authorize(caller, "policies", None, name).or_else(|_| self.authorize(caller, "audit", None, ""))
    }

    /// Checks that the rules allow listing some path under the prefix, whether or not a secret exists there.
    fn authorize_listing(&self, caller: &Token, env: &str, prefix: &str) -> Result<(), ModelError> {
        let held = self.policies.iter().filter(|policy| caller.policies.contains(&policy.name)).flat_map(|policy| &policy.rules);
        let mine: Vec<&ModelRule> = held
            .filter(|rule| rule.words.contains(&"list"))
            .filter(|rule| rule.environment.is_none() || rule.environment.as_deref() == Some(env))
            .collect();
        let all_denied =
            mine.iter().any(|rule| rule.deny && rule.pattern.ends_with('*') && matches_pattern(&rule.pattern, prefix));
        let some_allowed = mine.iter().any(|rule| !rule.deny && could_match(&rule.pattern, prefix));
        if some_allowed && !all_denied { Ok(()) } else { Err(ModelError::Denied) }
    }

    fn authorize_write(&self, caller: &Token, env: &str, path: &str) -> Result<(), ModelError> {
        let word = if self.find(env, path).is_some() { "update" } else { "create" };
        self.authorize(caller, word, Some(env), path)
    }

    fn create_token(&mut self, caller: &Token, number: u8, principal: &str, policies: &[String], ttl_ms: u64) -> Outcome {
        self.authorize(caller, "tokens", None, principal)?;
        if principal == "holdfast" {
            return Err(ModelError::Invalid);
        }
        if principal == "root" && !caller.policies.contains(&"root".to_owned()) {
            return Err(ModelError::Denied);
        }
        if principal == "root" && !policies.contains(&"root".to_owned()) {
            return Err(ModelError::Invalid);
        }
        for name in policies {
            if !caller.policies.contains(&"root".to_owned()) && !caller.policies.contains(name) {
                return Err(ModelError::Denied);
            }
            if !self.policies.iter().any(|policy| policy.name == *name) {
                return Err(ModelError::NotFound);
            }
        }
        if policies.is_empty() {
            return Err(ModelError::Invalid);
        }
        if self.tokens.iter().any(|token| token.number == number) {
            return Err(ModelError::Exists);
        }
        let mut ends: Vec<u64> = caller.expires.into_iter().collect();
        if ttl_ms > 0 {
            ends.push(self.at + ttl_ms * 1000);
        }
        let now = self.at;
        // No walk has enough tokens for expired ones to be left to a later cleanup. Removing an expired token also removes its children.
        let ended: Vec<u8> =
            self.tokens.iter().filter(|token| token.expires.is_some_and(|end| end <= now)).map(|token| token.number).collect();
        let with_another = |number: &u8| self.parents.iter().any(|(child, parent)| child == number && ended.contains(parent));
        let swept: Vec<u8> = ended.iter().copied().filter(|number| !with_another(number)).collect();
        swept.iter().for_each(|number| self.revoke(*number));
        let swept = swept.len() as u64;
        self.parents.push((number, caller.number));
        self.tokens.push(Token {
            number,
            principal: principal.to_owned(),
            policies: policies.to_vec(),
            created: now + swept,
            by: caller.principal.clone(),
            expires: ends.into_iter().min(),
        });
        Ok((Reply::Done, 1 + swept, true))
    }

    /// Revokes a token and all of its descendants.
    fn revoke(&mut self, number: u8) {
        self.tokens.retain(|token| token.number != number);
        let (theirs, others) = std::mem::take(&mut self.parents).into_iter().partition(|(_, parent)| *parent == number);
        self.parents = others;
        self.parents.retain(|(child, _)| *child != number);
        let theirs: Vec<(u8, u8)> = theirs;
        theirs.iter().for_each(|(child, _)| self.revoke(*child));
    }

    /// The policy root cannot be changed. Only root may change a policy that the caller holds, directly or through another live token.
    /// That token is an ancestor or descendant of the caller's, or one of the two belongs to a principal that controls the other.
    fn authorize_policy_change(&self, caller: &Token, name: &str) -> Result<(), ModelError> {
        if name == "root" {
            return Err(ModelError::Invalid);
        }
        if caller.policies.contains(&"root".to_owned()) {
            return Ok(());
        }
        let is_unexpired = |token: &&Token| token.expires.is_none_or(|end| end > self.at);
        let is_related = |token: &Token| {
            self.controlling_principals(caller).contains(&token.principal)
                || self.controlling_principals(token).contains(&caller.principal)
                || self.descends(token.number, caller.number)
                || self.descends(caller.number, token.number)
        };
        let held = self
            .tokens
            .iter()
            .filter(is_unexpired)
            .any(|token| token.policies.iter().any(|held| held == name) && is_related(token));
        if held { Err(ModelError::Denied) } else { Ok(()) }
    }

    /// The principals and creators of a token and of its ancestors. No walk has users or machines.
    fn controlling_principals(&self, token: &Token) -> Vec<String> {
        let line = self.tokens.iter().filter(|other| other.number == token.number || self.descends(token.number, other.number));
        line.flat_map(|token| [token.principal.clone(), token.by.clone()]).collect()
    }

    /// Whether `child` is a descendant of the token `from`.
    fn descends(&self, child: u8, from: u8) -> bool {
        let parent = self.parents.iter().find(|(known, _)| *known == child).map(|(_, parent)| *parent);
        parent.is_some_and(|parent| parent == from || self.descends(parent, from))
    }

    fn put_policy(&mut self, caller: &Token, name: &str, rules: &[ModelRule]) -> Outcome {
        self.authorize(caller, "policies", None, name)?;
        self.authorize_policy_change(caller, name)?;
        let version = self.policies.iter().find(|policy| policy.name == name).map_or(1, |policy| policy.version + 1);
        self.policies.retain(|policy| policy.name != name);
        self.policies.push(Policy { name: name.to_owned(), version, rules: rules.to_vec() });
        self.policies.sort_by(|one, other| one.name.cmp(&other.name));
        Ok((Reply::Versions(vec![version]), 1, true))
    }

    // Secrets.

    fn require_environment(&self, env: &str) -> Result<(), ModelError> {
        if self.envs.iter().any(|known| known == env) { Ok(()) } else { Err(ModelError::NotFound) }
    }

    pub(super) fn find(&self, env: &str, path: &str) -> Option<&Secret> {
        self.secrets.iter().find(|secret| secret.env == env && secret.path == path)
    }

    fn existing_secret(&self, env: &str, path: &str) -> Result<Secret, ModelError> {
        self.require_environment(env)?;
        self.find(env, path).cloned().ok_or(ModelError::NotFound)
    }

    fn check_precondition(&self, env: &str, path: &str, expect: Expect) -> Result<(), ModelError> {
        let found = self.find(env, path);
        let met = match expect {
            Expect::Anything => true,
            Expect::At(version) => found.map_or(0, |secret| secret.newest) == version,
            Expect::Absent => {
                found.is_none_or(|secret| secret.versions.iter().all(|v| v.number != secret.newest || v.status != Status::Live))
            }
        };
        if met { Ok(()) } else { Err(ModelError::Conflict) }
    }

    fn readable(secret: &Secret, version: Option<u64>) -> Result<Version, ModelError> {
        let number = version.unwrap_or(secret.newest);
        let found = secret.versions.iter().find(|version| version.number == number).ok_or(ModelError::NotFound)?;
        if found.status == Status::Live { Ok(found.clone()) } else { Err(ModelError::NotReadable) }
    }

    fn read(&self, caller: &Token, env: &str, path: &str, version: Option<u64>, nth: u64) -> Result<ReadResult, ModelError> {
        self.authorize(caller, "read", Some(env), path)?;
        let secret = self.existing_secret(env, path)?;
        let found = Model::readable(&secret, version)?;
        if has_expired(&secret, &found, self.at) {
            return Err(ModelError::NotReadable);
        }
        Ok((secret.id, found.number, found.digest, self.first + nth))
    }

    fn put(&mut self, caller: &Token, env: &str, path: &str, write: Write<'_>) -> Outcome {
        let Write { value, expect, metadata, patch } = write;
        if patch {
            self.authorize(caller, "update", Some(env), path)?;
            if !matches!(expect, Expect::At(_)) {
                return Err(ModelError::Invalid);
            }
        } else {
            self.authorize_write(caller, env, path)?;
        }
        self.require_environment(env)?;
        self.check_precondition(env, path, expect)?;
        if patch {
            Model::readable(&self.existing_secret(env, path)?, None)?;
        }
        validate_metadata(metadata)?;
        require_payload(value)?;
        self.authorize_metadata(caller, env, path, metadata)?;
        let (version, expires) = self.add(caller, env, path, value.digest(), metadata, 0);
        Ok((Reply::Wrote(version, expires), 1, true))
    }

    /// Changing the metadata of an existing secret needs its own permission, and another one if the change would prune versions.
    fn authorize_metadata(&self, caller: &Token, env: &str, path: &str, metadata: &MetadataChange) -> Result<(), ModelError> {
        let Some(secret) = self.find(env, path) else { return Ok(()) };
        let mut after = secret.clone();
        apply_metadata(&mut after, metadata);
        if after == *secret {
            return Ok(());
        }
        self.authorize(caller, "metadata", Some(env), path)?;
        self.authorize_pruning(caller, secret, &after, 1)
    }

    fn authorize_pruning(&self, caller: &Token, before: &Secret, after: &Secret, coming: usize) -> Result<(), ModelError> {
        let held = before.versions.iter().filter(|version| version.status != Status::Destroyed).count() + coming;
        if retained_versions(after) < retained_versions(before) && retained_versions(after) < held {
            return self.authorize(caller, "destroy", Some(&before.env), &before.path);
        }
        Ok(())
    }

    /// Adds a version, by the `nth` record of this request.
    fn add(
        &mut self,
        caller: &Token,
        env: &str,
        path: &str,
        digest: [u8; 32],
        metadata: &MetadataChange,
        nth: u64,
    ) -> (u64, Option<u64>) {
        let may_destroy = self.authorize(caller, "destroy", Some(env), path).is_ok();
        let now = self.at + nth;
        let record = self.first + nth;
        if self.find(env, path).is_none() {
            let at_path = |tombstone: &(String, String, u64, u64)| (tombstone.0.as_str(), tombstone.1.as_str()) == (env, path);
            let newest = self.tombstones.iter().find(|tombstone| at_path(tombstone)).map_or(0, |tombstone| tombstone.3);
            self.tombstones.retain(|tombstone| !at_path(tombstone));
            self.secrets.push(Secret {
                env: env.to_owned(),
                path: path.to_owned(),
                id: record,
                created: now,
                updated: now,
                newest,
                owner: String::new(),
                kind: SecretType::Generic,
                tags: Vec::new(),
                max_versions: 0,
                ttl_ms: None,
                versions: Vec::new(),
            });
        }
        let at = self.at;
        let by = self.principal_name.clone();
        let author = self.principal_name.clone();
        let secret = self.find_mut(env, path);
        apply_metadata(secret, metadata);
        secret.newest += 1;
        secret.updated = now;
        let days = match secret.kind {
            SecretType::Generic => None,
            SecretType::Token => Some(30),
            SecretType::Password | SecretType::ApiKey | SecretType::Database => Some(90),
            SecretType::SshKey | SecretType::Tls => Some(365),
        };
        let expires = match secret.ttl_ms {
            Some(0) => None,
            Some(ms) => Some(at + ms * 1000),
            None => days.map(|days| at + days * DAY_US),
        };
        let number = secret.newest;
        secret.versions.push(Version { number, status: Status::Live, created: now, by, expires, digest, record });
        // The versions that only a caller with permission to destroy may prune.
        let ends = secret.versions.iter().skip(1).map(|next| next.created).chain([now]);
        let of_another = secret.versions.iter().rev().find(|version| version.by != author).map(|version| version.number);
        let is_retained = |(version, end): (&Version, u64)| {
            let lasted = end - version.created >= HOUR_US || of_another == Some(version.number);
            (lasted && version.status != Status::Destroyed && now - end < 3 * DAY_US && !may_destroy).then_some(version.number)
        };
        let spared: Vec<u64> = secret.versions.iter().zip(ends).filter_map(is_retained).collect();
        let newest = number + 1 - number.min(retained_versions(secret) as u64);
        secret.versions.retain(|version| version.number >= newest || spared.contains(&version.number));
        while secret.versions.len() > 100 {
            let at = secret.versions.iter().position(|version| !spared.contains(&version.number));
            secret.versions.remove(at.expect("not all were in use for an hour"));
        }
        (number, expires)
    }

    fn find_mut(&mut self, env: &str, path: &str) -> &mut Secret {
        self.secrets.iter_mut().find(|secret| secret.env == env && secret.path == path).expect("it was found before")
    }

    fn set_metadata(&mut self, caller: &Token, env: &str, path: &str, metadata: &MetadataChange) -> Outcome {
        self.authorize(caller, "metadata", Some(env), path)?;
        self.existing_secret(env, path)?;
        if *metadata == MetadataChange::default() {
            return Err(ModelError::Invalid);
        }
        validate_metadata(metadata)?;
        let before = self.existing_secret(env, path)?;
        let mut after = before.clone();
        apply_metadata(&mut after, metadata);
        self.authorize_pruning(caller, &before, &after, 0)?;
        let now = self.at;
        let secret = self.find_mut(env, path);
        apply_metadata(secret, metadata);
        secret.updated = now;
        Ok((Reply::Done, 1, true))
    }

    fn rollback(&mut self, caller: &Token, env: &str, path: &str, to: u64, value: &Value, expect: Expect) -> Outcome {
        self.authorize(caller, "update", Some(env), path)?;
        let secret = self.existing_secret(env, path)?;
        self.check_precondition(env, path, expect)?;
        let source = Model::readable(&secret, Some(to))?;
        if source.digest != value.digest() {
            return Err(ModelError::Conflict);
        }
        require_payload(value)?;
        let (version, expires) = self.add(caller, env, path, value.digest(), &MetadataChange::default(), 0);
        Ok((Reply::Wrote(version, expires), 1, true))
    }

    fn copy(&mut self, caller: &Token, env: &str, from: &str, to: &str, value: &Value, expect: Expect) -> Outcome {
        self.authorize(caller, "read", Some(env), from)?;
        self.authorize_write(caller, env, to)?;
        let source = self.existing_secret(env, from)?;
        let newest = Model::readable(&source, None)?;
        if has_expired(&source, &newest, self.at) {
            return Err(ModelError::NotReadable);
        }
        if newest.digest != value.digest() {
            return Err(ModelError::Conflict);
        }
        self.check_precondition(env, to, if expect == Expect::Anything { Expect::Absent } else { expect })?;
        require_payload(value)?;
        let metadata = MetadataChange {
            owner: Some(source.owner),
            kind: Some(source.kind),
            tags: Some(source.tags),
            max_versions: None,
            ttl_ms: source.ttl_ms,
        };
        self.authorize_metadata(caller, env, to, &metadata)?;
        // The first record is that of the read.
        let (version, expires) = self.add(caller, env, to, value.digest(), &metadata, 1);
        Ok((Reply::Wrote(version, expires), 2, true))
    }

    fn rename(&mut self, caller: &Token, env: &str, from: &str, to: &str) -> Outcome {
        self.authorize(caller, "delete", Some(env), from)?;
        self.authorize(caller, "read", Some(env), from)?;
        self.authorize(caller, "create", Some(env), to)?;
        let is_own = |token: &&Token| token.number == caller.number || self.descends(caller.number, token.number);
        for token in self.tokens.iter().filter(is_own).filter(|token| token.principal == caller.principal) {
            if self.is_easier_to_destroy(token, env, from, to) {
                self.authorize(token, "destroy", Some(env), from)?;
            }
        }
        let secret = self.existing_secret(env, from)?;
        if self.find(env, to).is_some() {
            return Err(ModelError::Exists);
        }
        let before = self.tombstones.iter().find(|tombstone| (tombstone.0.as_str(), tombstone.1.as_str()) == (env, to));
        if before.is_some_and(|(_, _, id, newest)| *id != secret.id && *newest >= secret.newest) {
            return Err(ModelError::Conflict);
        }
        self.tombstones.retain(|tombstone| (tombstone.0.as_str(), tombstone.1.as_str()) != (env, to));
        self.tombstones.push((env.to_owned(), from.to_owned(), secret.id, secret.newest));
        let now = self.at;
        let moved = self.find_mut(env, from);
        moved.path = to.to_owned();
        moved.updated = now;
        Ok((Reply::Versions(vec![secret.newest]), 1, true))
    }

    /// Whether the move takes a secret under a rule that allows `destroy`, or out of one that denies it, and none denies it there.
    fn is_easier_to_destroy(&self, token: &Token, env: &str, from: &str, to: &str) -> bool {
        let held = self.policies.iter().filter(|policy| token.policies.contains(&policy.name)).flat_map(|policy| &policy.rules);
        let rules: Vec<&ModelRule> = held
            .filter(|rule| rule.words.contains(&"destroy") && rule.environment.as_deref().is_none_or(|only| only == env))
            .collect();
        let is_gain = |rule: &&ModelRule| match rule.deny {
            true => matches_pattern(&rule.pattern, from),
            false => matches_pattern(&rule.pattern, to) && !matches_pattern(&rule.pattern, from),
        };
        !rules.iter().any(|rule| rule.deny && matches_pattern(&rule.pattern, to)) && rules.iter().any(is_gain)
    }

    /// The selected versions, sorted and without duplicates. All of them must exist.
    fn selected(secret: &Secret, which: &Versions) -> Result<Vec<Version>, ModelError> {
        let wanted: Vec<u64> = match which {
            Versions::Newest => vec![secret.newest],
            Versions::All => secret.versions.iter().map(|version| version.number).collect(),
            Versions::These(numbers) => numbers.clone(),
        };
        if wanted.is_empty() {
            return Err(ModelError::Invalid);
        }
        if wanted.iter().any(|number| secret.versions.iter().all(|version| version.number != *number)) {
            return Err(ModelError::NotFound);
        }
        Ok(secret.versions.iter().filter(|version| wanted.contains(&version.number)).cloned().collect())
    }

    fn change_status(&mut self, env: &str, path: &str, which: &Versions, from: Status, to: Status) -> Outcome {
        let secret = self.existing_secret(env, path)?;
        let selected = Model::selected(&secret, which)?;
        let affected: Vec<u64> = selected.iter().filter(|version| version.status == from).map(|version| version.number).collect();
        if affected.is_empty() || (*which != Versions::All && affected.len() < selected.len()) {
            return Err(ModelError::Conflict);
        }
        self.set_status(env, path, &affected, to, 0);
        let count = Reply::Versions(affected);
        Ok((count, 1, true))
    }

    fn destroy(&mut self, caller: &Token, env: &str, path: &str, which: &Versions) -> Outcome {
        self.authorize(caller, "destroy", Some(env), path)?;
        let secret = self.existing_secret(env, path)?;
        let selected = Model::selected(&secret, which)?;
        let affected: Vec<u64> =
            selected.iter().filter(|version| version.status != Status::Destroyed).map(|version| version.number).collect();
        if affected.is_empty() {
            return Err(ModelError::Conflict);
        }
        self.set_status(env, path, &affected, Status::Destroyed, 0);
        Ok((Reply::Versions(affected), 1, true))
    }

    fn set_status(&mut self, env: &str, path: &str, numbers: &[u64], status: Status, nth: u64) {
        let now = self.at + nth;
        let secret = self.find_mut(env, path);
        secret.updated = now;
        secret
            .versions
            .iter_mut()
            .filter(|version| numbers.contains(&version.number))
            .for_each(|version| version.status = status);
    }

    fn transact(&mut self, caller: &Token, env: &str, items: &[(String, Expect, Change)]) -> Outcome {
        let is_duplicate = |index: usize| items[..index].iter().any(|(path, ..)| *path == items[index].0);
        if items.is_empty() || (0..items.len()).any(is_duplicate) {
            return Err(ModelError::Invalid);
        }
        for (path, expect, change) in items {
            self.check_transaction_item(caller, env, path, *expect, change)?;
        }
        let mut versions = Vec::new();
        let mut changed = false;
        for (nth, (path, _, change)) in items.iter().enumerate() {
            let newest = self.find(env, path).map_or(0, |secret| secret.newest);
            changed = changed || !matches!(change, Change::Check);
            versions.push(match change {
                Change::Put(value, metadata) => self.add(caller, env, path, value.digest(), metadata, nth as u64).0,
                Change::Check => newest,
                Change::Delete => {
                    self.set_status(env, path, &[newest], Status::Deleted, nth as u64);
                    newest
                }
            });
        }
        Ok((Reply::Versions(versions), items.len() as u64, changed))
    }

    fn check_transaction_item(
        &self,
        caller: &Token,
        env: &str,
        path: &str,
        expect: Expect,
        change: &Change,
    ) -> Result<(), ModelError> {
        match change {
            Change::Put(..) => self.authorize_write(caller, env, path)?,
            Change::Delete => self.authorize(caller, "delete", Some(env), path)?,
            Change::Check => self.authorize(caller, "list", Some(env), path)?,
        }
        self.require_environment(env)?;
        self.check_precondition(env, path, expect)?;
        match change {
            Change::Put(value, metadata) => {
                validate_metadata(metadata)?;
                require_payload(value)?;
                self.authorize_metadata(caller, env, path, metadata)
            }
            Change::Delete => Model::readable(&self.existing_secret(env, path)?, None).map(|_| ()),
            Change::Check => Ok(()),
        }
    }
}

/// Whether the request only reads, so that a retry is executed again.
fn is_query(request: &Request) -> bool {
    matches!(
        request,
        Request::Read { .. }
            | Request::ReadMany { .. }
            | Request::Browse { .. }
            | Request::History { .. }
            | Request::ReadPolicy { .. }
            | Request::ListEnvironments
            | Request::LookupSelf
            | Request::ListTokens
            | Request::ListPolicies
            | Request::Audit
            | Request::MislabeledAudit
    )
}

fn validate_metadata(metadata: &MetadataChange) -> Result<(), ModelError> {
    let tags = metadata.tags.iter().flatten().all(|tag| !tag.is_empty());
    if tags && metadata.max_versions.unwrap_or(0) <= 100 { Ok(()) } else { Err(ModelError::Invalid) }
}

fn require_payload(value: &Value) -> Result<(), ModelError> {
    if value.has_payload { Ok(()) } else { Err(ModelError::Invalid) }
}

/// How many versions are to be kept.
fn retained_versions(secret: &Secret) -> usize {
    if secret.max_versions == 0 { 10 } else { secret.max_versions as usize }
}

fn apply_metadata(secret: &mut Secret, metadata: &MetadataChange) {
    if let Some(owner) = &metadata.owner {
        secret.owner.clone_from(owner);
    }
    if let Some(kind) = metadata.kind {
        secret.kind = kind;
    }
    if let Some(tags) = &metadata.tags {
        secret.tags.clear();
        for tag in tags {
            if !secret.tags.contains(tag) {
                secret.tags.push(tag.clone());
            }
        }
        secret.tags.sort();
    }
    if let Some(max_versions) = metadata.max_versions {
        secret.max_versions = max_versions;
    }
    if metadata.ttl_ms.is_some() {
        secret.ttl_ms = metadata.ttl_ms;
    }
}

/// Whether `subject` matches the pattern. A trailing `*` matches any suffix, and `+` matches one segment.
fn matches_pattern(pattern: &str, subject: &str) -> bool {
    let same = |pattern: &str, subject: &str| {
        let wanted: Vec<_> = pattern.split('/').collect();
        let found: Vec<_> = subject.split('/').collect();
        wanted.len() == found.len() && wanted.iter().zip(found).all(|(wanted, found)| *wanted == "+" || *wanted == found)
    };
    match pattern.strip_suffix('*') {
        Some(stem) => (0..=subject.len()).any(|end| same(stem, &subject[..end])),
        None => same(pattern, subject),
    }
}

/// Whether some path that starts with `prefix` could match the pattern.
fn could_match(pattern: &str, prefix: &str) -> bool {
    let Some(wanted) = pattern.chars().next() else { return prefix.is_empty() };
    let Some(found) = prefix.chars().next() else { return true };
    match wanted {
        '*' => true,
        // `+` matches a complete segment, or the prefix ends inside that segment.
        '+' => prefix.find('/').is_none_or(|end| could_match(&pattern[1..], &prefix[end..])),
        _ => wanted == found && could_match(&pattern[1..], &prefix[1..]),
    }
}

/// Only an explicit TTL makes a value expire. The default of a secret type only says when rotation is due.
fn has_expired(secret: &Secret, version: &Version, now: u64) -> bool {
    let Some(end) = version.expires.filter(|end| *end <= now) else { return false };
    let is_of_type = [30, 90, 365].iter().any(|days| (version.created + days * DAY_US).abs_diff(end) < 1000);
    secret.ttl_ms.is_some() && !is_of_type
}
