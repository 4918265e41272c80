//! Reads secret values, singly or in batches. A value is decrypted only after the audit record of its read has committed.

use crate::api::convert;
use crate::api::write::crypto_rejection;
use crate::request::{Caller, Reply, ServiceContext};
use node_core::engine::View;
use node_core::engine::values::ValueKey;
use node_core::status::{Code, Refused, name_missing_environment};
use node_domain::decide::Readable;
use node_domain::ids::{EnvironmentName, SecretId, SecretPath};
use node_domain::limits;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::sealed::Payload;
use node_domain::{Command, CommandReply, Reason, Rejection, RejectionKind};
use proto::v1;
use std::sync::Arc;
use storage::materialized::MaterializedError;
use storage_crypto::secret_bytes::SecretBytes;

/// The maximum plaintext size of one response.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
const TOO_LARGE: Reason = Reason::ResponseTooLarge { bytes_max: RESPONSE_BYTES_MAX as u64 };

impl ServiceContext {
    pub async fn get(&self, caller: &Caller, message: &v1::GetRequest) -> Reply<v1::GetResponse> {
        self.read_with_source(caller, message).await.map(|(response, _)| response)
    }

    /// Like `get`, but also returns the environment, secret id and version that were read.
    pub(crate) async fn read_with_source(
        &self,
        caller: &Caller,
        message: &v1::GetRequest,
    ) -> Result<(v1::GetResponse, (EnvironmentName, SecretId, u64)), Refused> {
        let command = parse_get(message);
        let done = self.submit(caller, message, command).await?;
        let environment = EnvironmentName::parse(&message.environment)?;
        let mut readables = readable_versions(done.reply)?;
        let readable = readables.pop().ok_or_else(|| Refused::internal("the read returned no version"))?;
        let readable = readable.map_err(|rejection| name_missing_environment(rejection, &done.view.state))?;
        let secret = readable.secret;
        let version = readable.version.number;
        let response = self.read_version(&done.view, &environment, readable).await?;
        Ok((response, (environment, secret, version)))
    }

    /// Records reads of `paths` by the caller, before their values reach the caller in another way. The inner error is the first
    /// rejection.
    pub(crate) async fn record_reads(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        paths: &[SecretPath],
    ) -> Result<Result<(), Rejection>, Refused> {
        for batch in paths.chunks(limits::READ_MANY_MAX) {
            let environment = environment.clone();
            let items = batch.iter().map(|path| (path.clone(), None)).collect();
            let request = v1::GetManyRequest { environment: environment.to_string(), ..Default::default() };
            let command = Command::ReadMany { environment, items };
            let done =
                match self.try_submit(&caller.follow_up().with_operation(Operation::SecretRead), &request, Ok(command)).await? {
                    Ok(done) => done,
                    Err(refused) => return Ok(Err(refused)),
                };
            // A deleted secret is not an error here, but the permission to read it is still checked.
            let refused = readable_versions(done.reply)?.into_iter().filter_map(Result::err);
            if let Some(denied) = refused.into_iter().find(|refused| refused.kind() != RejectionKind::NotReadable) {
                return Ok(Err(denied));
            }
        }
        Ok(Ok(()))
    }

    pub(crate) async fn get_many(&self, caller: &Caller, message: &v1::GetManyRequest) -> Reply<v1::GetManyResponse> {
        // Clients try another node only if the whole call fails.
        self.read_batch(caller, message, |refused| refused.code() == Code::Unavailable).await
    }

    /// Reads several values with one command. An unreadable value fails only its own result, unless `fails_all` returns true for
    /// its error.
    pub(crate) async fn read_batch(
        &self,
        caller: &Caller,
        message: &v1::GetManyRequest,
        fails_all: fn(&Refused) -> bool,
    ) -> Reply<v1::GetManyResponse> {
        let command = parse_get_many(message).and_then(|command| self.check_response_size(caller, &command).map(|()| command));
        let done = self.submit(caller, message, command).await?;
        let environment = EnvironmentName::parse(&message.environment)?;
        let readables = readable_versions(done.reply)?;
        let sizes = readables.iter().flatten().map(|readable| readable.version.seal.size_bytes as usize);
        if sizes.sum::<usize>() > RESPONSE_BYTES_MAX {
            return Err(Refused::with_reason(Code::ResourceExhausted, TOO_LARGE));
        }
        let mut results = Vec::with_capacity(message.items.len());
        for readable in readables {
            let decrypted = match readable {
                Ok(readable) => self.read_version(&done.view, &environment, readable).await,
                Err(rejection) => Err(done.view.state.label_denial(name_missing_environment(rejection, &done.view.state)).into()),
            };
            match decrypted {
                Err(refused) if fails_all(&refused) => return Err(refused),
                decrypted => results.push(batch_result(decrypted)),
            }
        }
        Ok(v1::GetManyResponse { results, index: done.index })
    }

    /// Refuses a batch that is too large before its reads are recorded, because the client will request them again in parts. Only values
    /// that the caller may read are counted, so the refusal reveals nothing about the others.
    fn check_response_size(&self, caller: &Caller, command: &Command) -> Result<(), Rejection> {
        let Command::ReadMany { environment, items } = command else { return Ok(()) };
        let view = self.view();
        let (Ok(env), Ok(token)) = (view.state.environment(environment), caller.token(&view)) else { return Ok(()) };
        let size = |(path, version): &(SecretPath, Option<u64>)| {
            Some(env.secret(path).ok()?.readable(*version).ok()?.seal.size_bytes as usize)
        };
        if items.iter().filter_map(size).sum::<usize>() <= RESPONSE_BYTES_MAX {
            return Ok(());
        }
        let access = caller.access(&view, token);
        let permitted = items
            .iter()
            .filter(|(path, _)| view.state.evaluate(&access, Capability::Read, Some(environment), path.as_str()).is_allowed());
        if permitted.filter_map(size).sum::<usize>() > RESPONSE_BYTES_MAX { Err(TOO_LARGE.into()) } else { Ok(()) }
    }

    /// Decrypts a version whose read has been recorded. If the local copy is damaged, fetches it from another member.
    pub async fn read_version(
        &self,
        view: &Arc<View>,
        environment: &EnvironmentName,
        readable: Readable,
    ) -> Reply<v1::GetResponse> {
        let secret = readable.secret;
        let version = &readable.version;
        let index = readable.index;
        let decrypted = match self.decrypt_local(view, environment, &readable).await {
            Ok(decrypted) => decrypted,
            Err(LocalReadError::Damaged(why)) => {
                let fetched = self.value_repair.fetch(environment, (secret, version.number), &version.seal, why).await;
                let payload = fetched.map_err(|error| Refused::fault("read a value", &error))?;
                let view = self.view();
                let env = view.state.environment(environment)?;
                let decrypted = self.barrier.open(&env.metadata, readable.clearance(), &payload);
                decrypted.map_err(crypto_rejection)?
            }
            Err(LocalReadError::Refused(refused)) => return Err(refused),
        };
        let value = convert::value_to_proto(&decrypted, version.seal.structured)
            .map_err(|error| Refused::fault("decrypt a value", &error))?;
        let env = view.state.environment(environment)?;
        let version = env
            .secret_by_id(secret)
            .map(|secret| convert::version_to_proto(view.state.areas().posture.expiry(), secret, version));
        let path = env.secret_by_id(secret).map(|secret| &secret.path);
        let freshness = path.and_then(|path| view.state.areas().stores.of(environment).freshness(path, view.state.stamp()));
        let source = freshness.map(|freshness| v1::StoreSource {
            store: freshness.store.to_string(),
            confirmed_at_ms: freshness.confirmed.as_ms(),
            stale: freshness.is_stale,
        });
        Ok(v1::GetResponse { value: Some(value), version, index: index.0, source })
    }
}

/// Why a value could not be read from this node's storage.
enum LocalReadError {
    /// The local copy is damaged or missing. Another member may have an intact one.
    Damaged(String),
    Refused(Refused),
}

impl From<Refused> for LocalReadError {
    fn from(refused: Refused) -> LocalReadError {
        LocalReadError::Refused(refused)
    }
}

impl From<Rejection> for LocalReadError {
    fn from(rejection: Rejection) -> LocalReadError {
        LocalReadError::Refused(rejection.into())
    }
}

impl ServiceContext {
    async fn decrypt_local(
        &self,
        view: &Arc<View>,
        environment: &EnvironmentName,
        readable: &Readable,
    ) -> Result<SecretBytes, LocalReadError> {
        let secret = readable.secret;
        let key = (readable.secret, readable.version.number);
        let payload = self.load_payload(environment, key).await?;
        let env = view.state.environment(environment)?;
        if let Ok(decrypted) = self.barrier.open(&env.metadata, readable.clearance(), &payload) {
            return Ok(decrypted);
        }
        // The value may have been rewrapped with a key that is newer than the view. Retry with a fresh payload and view.
        self.values.evict(key);
        let payload = self.load_payload(environment, key).await?;
        let view = self.view();
        let env = view.state.environment(environment)?;
        self.barrier.open(&env.metadata, readable.clearance(), &payload).map_err(|error| {
            if error.is_damage() {
                return LocalReadError::Damaged(format!("secret {} v{} of {environment}: {error}", secret.0, key.1));
            }
            // The environment may have been sealed since the read was decided.
            crypto_rejection(error).into()
        })
    }

    /// Loads the ciphertext of a version. Disk reads run off the async worker threads.
    async fn load_payload(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Arc<Payload>, LocalReadError> {
        if let Some(payload) = self.values.find_in_memory(key) {
            return Ok(payload);
        }
        let values = self.values.clone();
        let env = environment.clone();
        let found = raft::offload(move || values.find(&env, key)).await;
        match found.map_err(|error| Refused::fault("read a value", &error))? {
            Ok(Some(payload)) => Ok(payload),
            Ok(None) => Err(self.missing_payload(environment, key.0, key.1)),
            Err(error @ (MaterializedError::Damaged { .. } | MaterializedError::Unusable { .. })) => {
                Err(LocalReadError::Damaged(format!("secret {} v{} of {environment}: {error}", key.0.0, key.1)))
            }
            // A closed database does not reopen on a full disk. Clients retry this code on another node.
            Err(error @ MaterializedError::Io { .. }) => {
                tracing::error!(%error, "cannot read a value");
                Err(Refused::unavailable(format!("cannot read a value on this node: {error}")).into())
            }
            Err(error) => Err(Refused::fault("read a value", &error).into()),
        }
    }

    /// A missing payload was destroyed or pruned after the read was decided, unless the state still has it: then the local copy
    /// is damaged.
    fn missing_payload(&self, environment: &EnvironmentName, secret: SecretId, version: u64) -> LocalReadError {
        if self.view().state.holds_value(environment, secret, version) {
            return LocalReadError::Damaged(format!(
                "secret {} v{version} of {environment} is missing from the database",
                secret.0
            ));
        }
        Refused::not_found(format!("v{version} was destroyed meanwhile")).into()
    }
}

fn parse_get(message: &v1::GetRequest) -> Result<Command, Rejection> {
    Ok(Command::Read {
        environment: EnvironmentName::parse(&message.environment)?,
        path: convert::path(&message.path)?,
        version: convert::version_number(message.version),
    })
}

fn parse_get_many(message: &v1::GetManyRequest) -> Result<Command, Rejection> {
    if message.items.len() > limits::READ_MANY_MAX {
        return Err(Rejection::invalid(format!("a request can read 1 to {} secrets", limits::READ_MANY_MAX)));
    }
    let items = message.items.iter().map(|item| Ok((convert::path(&item.path)?, convert::version_number(item.version))));
    Ok(Command::ReadMany {
        environment: EnvironmentName::parse(&message.environment)?,
        items: items.collect::<Result<_, Rejection>>()?,
    })
}

pub(crate) fn readable_versions(reply: CommandReply) -> Result<Vec<Result<Readable, Rejection>>, Refused> {
    match reply {
        CommandReply::Readable(readables) => Ok(readables),
        // The request id was used before, for something that changed the state.
        _ => Err(Refused::failed_precondition("this request id was used for another request")),
    }
}

/// Converts the outcome of one read to its entry in a batch response.
pub(crate) fn batch_result(outcome: Reply<v1::GetResponse>) -> v1::GetManyResult {
    let result = match outcome {
        Ok(found) => v1::get_many_result::Result::Found(found),
        Err(refused) => v1::get_many_result::Result::Refused(refused.into()),
    };
    v1::GetManyResult { result: Some(result) }
}
