//! Builds the commands that write secrets. Values are encrypted here, so no command carries plaintext.

use crate::api::convert;
use crate::api::write_checks::{check_no_empty_field, check_not_empty};
use crate::request::{Caller, ServiceContext};
use node_core::engine::View;
use node_core::engine::barrier::BarrierError;
use node_core::engine::rules::Candidate;
use node_core::status::Refused;
use node_domain::command::{Expectation, TransactChange, TransactItem};
use node_domain::decide::{Clearance, Purpose};
use node_domain::ids::{EnvironmentName, SecretId, SecretPath};
use node_domain::limits;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::sealed::{RuleCheck, Sealed, StoredValueCheck};
use node_domain::secret::{Secret, SecretType, Version, VersionState};
use node_domain::state::EnvironmentMetadata;
use node_domain::{Command, Reason, Rejection, RejectionKind};
use prost::Message;
use proto::v1;
use storage::materialized::MaterializedError;
use storage_crypto::secret_bytes::SecretBytes;

/// A request up to this size is encrypted without a local permission check; the leader still checks it. Encrypting is cheaper
/// than the catch-up record that a node needs to confirm a local denial.
const UNCHECKED_BYTES_MAX: usize = 4 << 10;

impl ServiceContext {
    /// Denies a caller who may neither create nor update the secret, as the leader would.
    async fn check_may_write(&self, caller: &Caller, environment: &EnvironmentName, path: &SecretPath) -> Result<(), Rejection> {
        let may = |view: &View| {
            let access = caller.access(view, caller.token(view)?);
            let authorize = |capability| view.state.authorize(&access, capability, Some(environment), path.as_str()).map(drop);
            if caller.operation == Operation::ChangePropose && authorize(Capability::Promote).is_ok() {
                return Ok(());
            }
            match authorize(Capability::Update) {
                Err(denial) if denial.kind() == RejectionKind::Denied => {
                    authorize(Capability::Create).map_err(|_| denial.with_access(|access| access.capability = "write".into()))
                }
                other => other,
            }
        };
        self.check_with_catch_up(caller, may).await
    }

    pub(crate) async fn parse_put(&self, caller: &Caller, message: &v1::PutRequest) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let path = convert::path(&message.path)?;
        let (environment, metadata) = self.environment(caller, &message.environment).await?;
        if message.encoded_len() > UNCHECKED_BYTES_MAX {
            self.check_may_write(caller, &environment, &path).await?;
        }
        let plaintext = convert::plaintext(message.value.as_ref())?;
        let change = convert::metadata_patch(message.metadata.as_ref())?;
        let expect = convert::expectation(message.expect.as_ref())?;
        if !message.allow_empty {
            check_not_empty(&path, message.value.as_ref())?;
        }
        if message.keep_fields {
            self.check_keeps_fields(caller, &environment, &path, message.value.as_ref(), expect.as_ref()).await?;
        }
        if message.distinct_variable {
            self.check_distinct_variable(caller, &environment, &path)?;
        }
        let view = self.view();
        let kind = change.kind.unwrap_or_else(|| secret_type(&view, &environment, &path));
        let target = WriteTarget { environment: &environment, path: &path, kind, structured: plaintext.structured };
        let sealed = self.seal_checked(&view, &metadata, &target, &plaintext.bytes)?;
        Ok(Command::Put { environment, path, sealed, expect, about: change, patch: false })
    }

    /// Merges fields into the newest version, which must match the caller's expected version, if any. The command is conditional
    /// on that version: after a concurrent write the leader rejects it, and it can be rebuilt.
    pub(crate) async fn parse_patch(&self, caller: &Caller, message: &v1::PatchRequest) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let path = convert::path(&message.path)?;
        let set = message.set.clone().unwrap_or_default();
        convert::check_fields(&set)?;
        if !message.allow_empty {
            check_no_empty_field(&path, &set)?;
        }
        let expected = match convert::expectation(message.expect.as_ref())? {
            Some(Expectation::Absent) => return Err(Rejection::invalid("a patch needs an expected version to start from")),
            Some(Expectation::Version(version)) => Some(version),
            None => None,
        };
        let (environment, metadata) = self.environment(caller, &message.environment).await?;
        let base = BaseVersion::Newest { expected };
        let (version, _, decrypted) = self.load_base_version(caller, &environment, &path, Capability::Update, base).await?;
        if !version.seal.structured {
            return Err(Rejection::invalid(format!("{path} v{} has no fields: put the whole value", version.number)));
        }
        let mut fields = v1::Fields::decode(decrypted.expose()).map_err(|error| Rejection::invalid(error.to_string()))?;
        fields.json.extend(set.json);
        message.remove.iter().for_each(|name| drop(fields.json.remove(name)));
        let merged = v1::Value { kind: Some(v1::value::Kind::Fields(fields)) };
        let plaintext = convert::plaintext(Some(&merged)).map_err(without_length)?;
        let view = self.view();
        let kind = secret_type(&view, &environment, &path);
        let target = WriteTarget { environment: &environment, path: &path, kind, structured: true };
        let sealed = self.seal_checked(&view, &metadata, &target, &plaintext.bytes)?;
        let expect = Some(Expectation::Version(version.number));
        Ok(Command::Put { environment, path, sealed, expect, about: Default::default(), patch: true })
    }

    pub(crate) async fn parse_rollback(&self, caller: &Caller, message: &v1::RollbackRequest) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let path = convert::path(&message.path)?;
        let (environment, _) = self.environment(caller, &message.environment).await?;
        let base = BaseVersion::Version(message.to_version);
        let (_, mut sealed, decrypted) = self.load_base_version(caller, &environment, &path, Capability::Update, base).await?;
        let view = self.view();
        let kind = secret_type(&view, &environment, &path);
        let target = WriteTarget { environment: &environment, path: &path, kind, structured: sealed.seal.structured };
        sealed.checked = self.check_rules(&view, &target, decrypted.expose());
        let expect = convert::expectation(message.expect.as_ref())?;
        Ok(Command::Rollback { environment, path, to: message.to_version, sealed, expect })
    }

    pub(crate) async fn parse_copy(&self, caller: &Caller, message: &v1::CopyRequest) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let from = convert::path(&message.from)?;
        let to = convert::path(&message.to)?;
        let (environment, _) = self.environment(caller, &message.environment).await?;
        let base = BaseVersion::Newest { expected: None };
        let (_, mut sealed, decrypted) = self.load_base_version(caller, &environment, &from, Capability::Read, base).await?;
        let view = self.view();
        let kind = secret_type(&view, &environment, &from);
        let target = WriteTarget { environment: &environment, path: &to, kind, structured: sealed.seal.structured };
        sealed.checked = self.check_rules(&view, &target, decrypted.expose());
        Ok(Command::Copy { environment, from, to, sealed, expect: convert::expectation(message.expect.as_ref())? })
    }

    pub(crate) async fn parse_transact(&self, caller: &Caller, message: &v1::TransactRequest) -> Result<Command, Rejection> {
        let (environment, items) = self.parse_items(caller, message, message.encoded_len()).await?;
        Ok(Command::Transact { environment, items })
    }

    pub(crate) async fn parse_transact_many(
        &self,
        caller: &Caller,
        message: &v1::TransactManyRequest,
    ) -> Result<Command, Rejection> {
        if let [only] = &message.transactions[..] {
            return self.parse_transact(caller, only).await;
        }
        let count = message.transactions.iter().map(|part| part.items.len().max(1)).sum();
        convert::check_count("transaction items", count, limits::TRANSACTION_ITEMS_MAX)?;
        let mut parts = Vec::new();
        let request_bytes = message.encoded_len();
        for part in &message.transactions {
            parts.push(self.parse_items(caller, part, request_bytes).await?);
        }
        Ok(Command::TransactMany { parts })
    }

    async fn parse_items(
        &self,
        caller: &Caller,
        message: &v1::TransactRequest,
        request_bytes: usize,
    ) -> Result<(EnvironmentName, Vec<TransactItem>), Rejection> {
        self.check_authenticated(caller).await?;
        let (environment, metadata) = self.environment(caller, &message.environment).await?;
        if message.items.len() > limits::TRANSACTION_ITEMS_MAX {
            return Err(Rejection::invalid(format!("a transaction must have 1 to {} items", limits::TRANSACTION_ITEMS_MAX)));
        }
        let is_large = request_bytes > UNCHECKED_BYTES_MAX;
        for item in message.items.iter().filter(|item| is_large && matches!(item.change, Some(v1::transact_item::Change::Put(_))))
        {
            self.check_may_write(caller, &environment, &convert::path(&item.path)?).await?;
        }
        let mut items = Vec::with_capacity(message.items.len());
        for item in &message.items {
            let expect = convert::expectation(item.expect.as_ref())?;
            let change = match item
                .change
                .as_ref()
                .ok_or_else(|| Rejection::invalid("each transaction item must be a put, a delete or a check"))?
            {
                v1::transact_item::Change::Put(put) => {
                    let plaintext = convert::plaintext(put.value.as_ref())?;
                    let change = convert::metadata_patch(put.metadata.as_ref())?;
                    let path = convert::path(&item.path)?;
                    if !put.allow_empty {
                        check_not_empty(&path, put.value.as_ref())?;
                    }
                    if put.keep_fields {
                        self.check_keeps_fields(caller, &environment, &path, put.value.as_ref(), expect.as_ref()).await?;
                    }
                    let view = self.view();
                    let kind = change.kind.unwrap_or_else(|| secret_type(&view, &environment, &path));
                    let target = WriteTarget { environment: &environment, path: &path, kind, structured: plaintext.structured };
                    let sealed = self.seal_checked(&view, &metadata, &target, &plaintext.bytes)?;
                    TransactChange::Put { sealed: Box::new(sealed), about: Box::new(change) }
                }
                v1::transact_item::Change::Delete(true) => TransactChange::Delete,
                v1::transact_item::Change::Check(true) => TransactChange::Check,
                _ => return Err(Rejection::invalid("delete and check must be true or omitted")),
            };
            items.push(TransactItem { path: convert::path(&item.path)?, expect, change });
        }
        Ok((environment, items))
    }

    pub(crate) async fn parse_move(&self, caller: &Caller, message: &v1::CopyRequest) -> Result<Command, Rejection> {
        if message.expect.is_some() {
            return Err(Rejection::invalid("a move always requires that its target does not exist: omit expect"));
        }
        let from = convert::path(&message.from)?;
        let to = convert::path(&message.to)?;
        let environment = EnvironmentName::parse(&message.environment)?;
        let needed = [Capability::Delete, Capability::Read];
        let check =
            self.check_stored_value(caller, &environment, &from, &needed, |secret| (to.clone(), secret.about.kind)).await?;
        Ok(Command::Move { environment, from, to, held: check })
    }

    pub(crate) async fn parse_set_metadata(
        &self,
        caller: &Caller,
        message: &v1::SetMetadataRequest,
    ) -> Result<Command, Rejection> {
        let environment = EnvironmentName::parse(&message.environment)?;
        let path = convert::path(&message.path)?;
        let metadata = convert::metadata_patch(message.metadata.as_ref())?;
        let check = match metadata.kind {
            Some(kind) => {
                // A rule that inspects the value reveals something about it, so the caller also needs read permission.
                let needed = [Capability::Metadata, Capability::Read];
                self.check_stored_value(caller, &environment, &path, &needed, |_| (path.clone(), kind)).await?
            }
            None => None,
        };
        Ok(Command::SetMetadata { environment, path, about: metadata, held: check })
    }

    /// Checks a secret's newest stored value against the value rules for its new path and type. Decrypts it only if a rule
    /// inspects values. Returns `None` if there are no rules or no value, or if the caller may not have it decrypted; the leader
    /// reports the denial.
    async fn check_stored_value(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        path: &SecretPath,
        needed: &[Capability],
        destination: impl Fn(&Secret) -> (SecretPath, SecretType),
    ) -> Result<Option<Box<StoredValueCheck>>, Rejection> {
        caller.check_admitted()?;
        let view = self.view();
        let rules = &view.state.guard().rules;
        if rules.is_empty() {
            return Ok(None);
        }
        let Some(secret) = view.state.environment(environment).ok().and_then(|env| env.secrets.get(path)) else {
            return Ok(None);
        };
        let newest = secret.versions.last().filter(|newest| newest.state != VersionState::Destroyed);
        let Some(newest) = newest else { return Ok(None) };
        let (to, kind) = destination(secret);
        let value_id = newest.seal.value_id;
        if !rules.rules_for(environment, &to, kind).any(|rule| rule.checks_content()) {
            let checked = RuleCheck { rules: rules.changed(), kind, broken: None };
            return Ok(Some(Box::new(StoredValueCheck { value_id, checked })));
        }
        let may = caller.token(&view).is_ok_and(|token| {
            let access = caller.access(&view, token);
            let may = |capability: &Capability| view.state.authorize(&access, *capability, Some(environment), path.clone());
            needed.iter().all(|capability| may(capability).is_ok())
        });
        if !may {
            return Ok(None);
        }
        let (_, decrypted) =
            self.decrypt_version(&view, environment, secret.id, newest, Purpose::Comparison.clearance(&newest.seal)).await?;
        let target = WriteTarget { environment, path: &to, kind, structured: newest.seal.structured };
        let checked = self.check_rules(&view, &target, decrypted.expose());
        Ok(checked.map(|checked| Box::new(StoredValueCheck { value_id, checked: *checked })))
    }

    /// Loads and decrypts the version that a change is based on, without exposing it to the caller. Permission is checked first,
    /// so errors reveal nothing. This node may be behind, so it catches up once before it reports a failed lookup.
    async fn load_base_version(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        path: &SecretPath,
        needed: Capability,
        base: BaseVersion,
    ) -> Result<(Version, Sealed, SecretBytes), Rejection> {
        let mut view = self.view();
        let mut found = find_version(&view, caller, environment, path, needed, base);
        if found.is_err() {
            view = self.catch_up(caller).await;
            found = find_version(&view, caller, environment, path, needed, base);
        }
        let (secret, version) = found?;
        let (sealed, decrypted) =
            self.decrypt_version(&view, environment, secret, &version, Purpose::Rewrite.clearance(&version.seal)).await?;
        Ok((version, sealed, decrypted))
    }

    /// Returns a stored version in both encrypted and decrypted form. Fetches it from another member if the local copy is
    /// unusable.
    pub async fn decrypt_version(
        &self,
        view: &View,
        environment: &EnvironmentName,
        secret: SecretId,
        version: &Version,
        clearance: Clearance<'_>,
    ) -> Result<(Sealed, SecretBytes), Rejection> {
        let values = self.values.clone();
        let env = environment.clone();
        let key = (secret, version.number);
        let payload = raft::offload(move || values.find(&env, key)).await;
        let io_error = match &payload {
            Ok(Err(error @ MaterializedError::Io { .. })) => Some(error.to_string()),
            _ => None,
        };
        let found = payload.ok().and_then(Result::ok).flatten();
        let metadata = &view.state.environment(environment)?.metadata;
        let decrypted = found.as_ref().map(|payload| self.barrier.open(metadata, clearance, payload));
        let (payload, decrypted) = match (found, decrypted) {
            (Some(payload), Some(Ok(decrypted))) => (payload, decrypted),
            (_, Some(Err(error))) if !error.is_damage() => return Err(crypto_rejection(error)),
            (None, _) if !self.view().state.holds_value(environment, secret, version.number) => {
                return Err(Rejection::not_found("value of", format!("{environment} v{}", version.number)));
            }
            _ => {
                // A full disk is not reported as damage, but another member can still provide the value.
                let fetched = if let Some(error) = io_error {
                    self.value_repair.fetch_quietly(environment, key, &version.seal).await.map_err(|_| error)
                } else {
                    let why = format!("secret {} v{} of {environment} cannot be decrypted", secret.0, version.number);
                    self.value_repair.fetch(environment, key, &version.seal, why).await.map_err(|lost| lost.to_string())
                };
                let payload = fetched.map_err(Rejection::NodeFault)?;
                let decrypted = self.barrier.open(metadata, clearance, &payload).map_err(crypto_rejection)?;
                (payload, decrypted)
            }
        };
        let sealed = self.barrier.as_stored(&version.seal, &payload).map_err(crypto_rejection)?;
        Ok((Sealed { reuse: version.reuse.clone().with_origin(None), ..sealed }, decrypted))
    }

    /// Encrypts a value for an environment, and attaches the result of the value rule check.
    pub(crate) fn seal_checked(
        &self,
        view: &View,
        metadata: &EnvironmentMetadata,
        target: &WriteTarget<'_>,
        plaintext: &[u8],
    ) -> Result<Sealed, Rejection> {
        let mut sealed = self.barrier.seal(metadata, plaintext, target.structured).map_err(crypto_rejection)?;
        sealed.checked = self.check_rules(view, target, plaintext);
        Ok(sealed)
    }

    /// Checks a plaintext against the value rules in `view`.
    pub(crate) fn check_rules(&self, view: &View, target: &WriteTarget<'_>, plaintext: &[u8]) -> Option<Box<RuleCheck>> {
        let WriteTarget { environment, path, kind, structured } = *target;
        self.rules.check(&view.state.guard().rules, &Candidate { environment, path, kind, plaintext, structured })
    }
}

/// Removes the actual length from a size error, because a caller may patch without read permission.
fn without_length(rejection: Rejection) -> Rejection {
    let max = limits::VALUE_BYTES_MAX;
    match rejection.kind() {
        RejectionKind::Limit => Rejection::Limit(format!("with these fields the value has more than {max} bytes")),
        _ => rejection,
    }
}

/// The location and type of a value being written, which determine the rules that apply.
pub(crate) struct WriteTarget<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) path: &'a SecretPath,
    pub(crate) kind: SecretType,
    pub(crate) structured: bool,
}

/// Returns the type of the secret at `path`, or the default type if `view` has no such secret.
pub(crate) fn secret_type(view: &View, environment: &EnvironmentName, path: &SecretPath) -> SecretType {
    let env = view.state.environment(environment).ok();
    env.and_then(|env| env.secrets.get(path)).map_or(SecretType::default(), |secret| secret.about.kind)
}

/// The version that a change is based on.
#[derive(Clone, Copy)]
pub(super) enum BaseVersion {
    /// The newest version, which must equal `expected` if that is set.
    Newest { expected: Option<u64> },
    /// A specific version.
    Version(u64),
}

pub(super) fn find_version(
    view: &View,
    caller: &Caller,
    environment: &EnvironmentName,
    path: &SecretPath,
    needed: Capability,
    base: BaseVersion,
) -> Result<(node_domain::ids::SecretId, Version), Rejection> {
    let state = &view.state;
    let token = caller.token(view)?;
    let access = caller.access(view, token);
    state.authorize(&access, needed, Some(environment), path.clone())?;
    state.keys().check_unsealed(environment)?;
    let secret = state.environment(environment)?.secret(path)?;
    let version = match base {
        BaseVersion::Newest { expected: Some(expected) } if expected != secret.newest => {
            return Err(Rejection::conflict(path, secret.newest, expected));
        }
        BaseVersion::Newest { .. } => secret.readable(None)?,
        BaseVersion::Version(number) => secret.readable(Some(number))?,
    };
    Ok((secret.id, version.clone()))
}

/// Converts an encryption or decryption error into a rejection: a sealed environment, a missing root key, or else a node fault.
pub fn crypto_rejection(error: BarrierError) -> Rejection {
    if let BarrierError::Sealed { environment } = &error {
        return Reason::SealedEnvironment { environment: environment.to_string() }.into();
    }
    // A node that catches up gets a rotated root key after the state that uses it.
    if matches!(error, BarrierError::NoRoot { .. }) {
        return Reason::RootKeyPending {}.into();
    }
    drop(Refused::fault("encrypt or decrypt a value", &error));
    Rejection::NodeFault(error.to_string())
}
