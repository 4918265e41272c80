//! Response wrapping. This node encrypts and decrypts the contents; the Raft log ensures that they are released only once.

use super::{identity, login_command};
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::engine::barrier::{WRAP_PREFIX, new_credential};
use node_core::status::Refused;
use node_domain::identity::{IdentityCommand, IdentityReply, LoginCommand, WrapSpec, Wrapped};
use node_domain::ids::{EnvironmentName, SecretId, TokenHash};
use node_domain::operation::Operation;
use node_domain::{CommandReply, Rejection, limits};
use prost::Message as _;
use proto::v1;
use proto::v1::unwrap_response::Contents;
use std::sync::Arc;
use zeroize::Zeroizing;

const PURPOSE: &str = "wrapping";
/// The prefix of the description of caller-supplied data.
const SUPPLIED_PREFIX: &str = "bytes";

pub(crate) struct WrappingService(pub(crate) Arc<ServiceContext>);

impl ServiceContext {
    /// Wraps a response or caller-supplied data, and returns the wrapping token. If the request id has already been recorded,
    /// pass a caller from [`Caller::follow_up`].
    pub async fn wrap(
        &self,
        caller: &Caller,
        description: String,
        contents: Contents,
        ttl_ms: u64,
        source: Option<(EnvironmentName, SecretId, u64)>,
    ) -> Reply<v1::WrapToken> {
        self.await_system_key(caller).await?;
        let text = new_credential(WRAP_PREFIX, self.barrier.entropy());
        let hash = self.barrier.token_hash(&text);
        let is_supplied = matches!(contents, Contents::Given(_));
        let message = v1::UnwrapResponse { contents: Some(contents), ..Default::default() };
        let mut plaintext = Zeroizing::new(Vec::with_capacity(message.encoded_len()));
        message.encode(&mut *plaintext).map_err(|error| Refused::fault("wrap an answer", &error))?;
        let payload = self.barrier.seal_system(&encryption_context(&hash), &plaintext);
        let payload = payload.map_err(|error| Refused::fault("wrap an answer", &error))?.into();
        let spec = WrapSpec { hash, payload, about: limits::truncate(description, limits::TEXT_BYTES_MAX), ttl_ms, of: source };
        let request = v1::UnwrapRequest::default();
        let command = if is_supplied { IdentityCommand::WrapGiven(spec) } else { IdentityCommand::Wrap(spec) };
        let done = self.submit(caller, &request, Ok(identity(command))).await?;
        let wrapped = done.view.state.identity().wrapped(&hash);
        let wrapped = wrapped.ok_or_else(|| {
            let why =
                "the wrapping token has expired, or only the first response to this request contained it: wrap the data again";
            Refused::failed_precondition(why)
        })?;
        Ok(v1::WrapToken { token: text.to_string(), ..to_proto(wrapped) })
    }

    fn decrypt_wrapped(&self, hash: &TokenHash, wrapped: &Wrapped) -> Reply<v1::UnwrapResponse> {
        let plaintext = self.barrier.open_system(&encryption_context(hash), &wrapped.payload);
        let plaintext = plaintext.map_err(|error| Refused::fault("decrypt wrapped data", &error))?;
        let message = v1::UnwrapResponse::decode(plaintext.expose());
        let message = message.map_err(|error| Refused::fault("decrypt wrapped data", &error))?;
        let description = wrapped.about.clone();
        let created_by = wrapped.created_by.to_string();
        Ok(v1::UnwrapResponse { about: description, created_by, created_at_ms: wrapped.created.as_ms(), ..message })
    }
}

/// Validates the TTL of a wrapping token. Call it before creating or reading the contents, so that a bad TTL leaves nothing
/// behind.
pub(crate) fn check_ttl(ttl_ms: u64) -> Result<(), Rejection> {
    if ttl_ms == 0 || ttl_ms > limits::WRAP_TTL_MS_MAX {
        return Err(Rejection::invalid(format!("the TTL of a wrapping token must be 1 to {} ms", limits::WRAP_TTL_MS_MAX)));
    }
    Ok(())
}

/// Validates the TTL and the size of caller-supplied data.
fn check_supplied(request: &v1::WrapRequest) -> Result<(), Rejection> {
    check_ttl(request.ttl_ms)?;
    let size = request.contents.len();
    let max = limits::WRAP_INPUT_BYTES_MAX;
    if size == 0 {
        return Err(Rejection::invalid("there is nothing to wrap"));
    }
    if size > max {
        return Err(Rejection::Limit(format!("the data to wrap has {size} bytes; the limit is {max}")));
    }
    if describe_supplied(&request.about).len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!(
            "the description of the wrapped data is longer than {} bytes",
            limits::TEXT_BYTES_MAX
        )));
    }
    Ok(())
}

/// Prefixes the description, so that caller-supplied data cannot pass for a secret or a token of this cluster.
fn describe_supplied(description: &str) -> String {
    if description.is_empty() { SUPPLIED_PREFIX.to_owned() } else { format!("{SUPPLIED_PREFIX}: {description}") }
}

/// Binds the ciphertext to its own wrapping token.
fn encryption_context(hash: &TokenHash) -> String {
    format!("{PURPOSE}/{}", storage_crypto::hex::encode(hash))
}

fn to_proto(wrapped: &Wrapped) -> v1::WrapToken {
    v1::WrapToken {
        token: String::new(),
        accessor: wrapped.accessor.to_string(),
        about: wrapped.about.clone(),
        created_at_ms: wrapped.created.as_ms(),
        created_by: wrapped.created_by.to_string(),
        expires_at_ms: wrapped.expires.as_ms(),
    }
}

pub(super) fn extract_wrapped(reply: CommandReply) -> Result<Wrapped, Refused> {
    match reply {
        CommandReply::Identity(reply) => match *reply {
            IdentityReply::Unwrapped(wrapped) => Ok(*wrapped),
        },
        _ => Err(Refused::internal("the unwrap response contains no data")),
    }
}

served! { wrapping_server::Wrapping for WrappingService }

impl WrappingService {
    async fn wrap(&self, call: Call<v1::WrapRequest>) -> Reply<v1::WrapToken> {
        let (caller, message) = self.0.receive_change(call, Operation::Wrap);
        if let Err(rejection) = self.0.check_authenticated(&caller).await.and_then(|()| check_supplied(&message)) {
            self.0.submit(&caller, &message, Err(rejection)).await?;
        }
        let v1::WrapRequest { about: description, contents, ttl_ms } = message;
        self.0.wrap(&caller, describe_supplied(&description), Contents::Given(contents), ttl_ms, None).await
    }

    async fn wrap_secret(&self, call: Call<v1::WrapSecretRequest>) -> Reply<v1::WrapToken> {
        let (caller, message) = self.0.receive(call, Operation::SecretRead);
        let v1::WrapSecretRequest { environment, path, version, ttl_ms } = message;
        let description = format!("secret {environment}:{path}");
        let request = v1::GetRequest { environment, path, version };
        if let Err(rejection) = check_ttl(ttl_ms) {
            self.0.submit(&caller.clone().with_operation(Operation::Wrap), &request, Err(rejection)).await?;
        }
        let (read, source) = self.0.read_with_source(&caller, &request).await?;
        self.0
            .wrap(&caller.follow_up().with_operation(Operation::Wrap), description, Contents::Secret(read), ttl_ms, Some(source))
            .await
    }

    async fn unwrap(&self, call: Call<v1::UnwrapRequest>) -> Reply<v1::UnwrapResponse> {
        let (caller, message) = self.0.receive_login(call, Operation::Unwrap);
        let hash = self.0.barrier.token_hash(message.token.trim());
        self.0.decrypt_wrapped(&hash, &self.0.unwrap_once(&caller, &message, hash).await?)
    }

    async fn lookup(&self, call: Call<v1::UnwrapRequest>) -> Reply<v1::WrapToken> {
        let (caller, message) = self.0.receive_login(call, Operation::WrapLookup);
        let hash = self.0.barrier.token_hash(message.token.trim());
        let command = Ok(login_command(LoginCommand::LookupWrapped { hash }));
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(to_proto(&extract_wrapped(done.reply)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_input_of_a_wrap_request_is_bounded() {
        let asked = |bytes: usize, about: usize, ttl_ms| {
            let about = "x".repeat(about);
            let contents = vec![0; bytes].into();
            check_supplied(&v1::WrapRequest { about, contents, ttl_ms }).map_err(|rejection| rejection.to_string())
        };
        assert_eq!(asked(limits::WRAP_INPUT_BYTES_MAX, 1000, 1), Ok(()));
        let large = "the data to wrap has 61441 bytes; the limit is 61440";
        assert_eq!(asked(limits::WRAP_INPUT_BYTES_MAX + 1, 0, 1), Err(large.into()));
        assert!(asked(0, 0, 1).is_err() && asked(1, limits::TEXT_BYTES_MAX, 1).is_err());
        assert!(asked(1, 0, 0).is_err() && asked(1, 0, limits::WRAP_TTL_MS_MAX + 1).is_err());
    }
}
