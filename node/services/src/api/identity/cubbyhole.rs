//! The cubbyhole: storage that is private to one token. Values are encrypted on the node that receives the request.

use super::identity;
use crate::request::{Caller, Committed, ServiceContext};
use node_core::status::Refused;
use node_domain::identity::{CubbyholeCommand, IdentityCommand};
use node_domain::ids::{Accessor, SecretPath};
use node_domain::operation::Operation;
use proto::v1;
use storage_crypto::secret_bytes::SecretBytes;

fn encryption_context(token: Accessor, path: &SecretPath) -> String {
    format!("cubbyhole/{token}/{path}")
}

/// # Errors
/// If the token is not valid, or no longer valid.
fn accessor(caller: &Caller, done: &Committed) -> Result<Accessor, Refused> {
    let token = caller.token_for_reply(&done.view);
    token.map(|token| token.accessor).map_err(Refused::from)
}

impl ServiceContext {
    async fn submit_cubbyhole(
        &self,
        caller: &Caller,
        operation: Operation,
        command: CubbyholeCommand,
    ) -> Result<Committed, Refused> {
        // A placeholder: the audit record takes its subject from `command`.
        let request = v1::GetRequest::default();
        self.submit(&caller.clone().with_operation(operation), &request, Ok(identity(IdentityCommand::Cubbyhole(command)))).await
    }

    /// Stores a value in the caller's cubbyhole, replacing any existing one.
    ///
    /// # Errors
    /// If the request is rejected, or its outcome is unknown.
    pub async fn write_cubbyhole(&self, caller: &Caller, path: SecretPath, value: &[u8]) -> Result<(), Refused> {
        // Without a token, use a zero accessor, so that the request is still submitted and its rejection recorded.
        let token = caller.meta.credential.as_ref().map(Accessor::from_hash).unwrap_or(Accessor([0; 12]));
        self.await_system_key(caller).await?;
        let payload = self.barrier.seal_system(&encryption_context(token, &path), value);
        let payload = payload.map_err(|error| Refused::fault("encrypt a cubbyhole value", &error))?.into();
        self.submit_cubbyhole(caller, Operation::CubbyholeWrite, CubbyholeCommand::Write { path, payload }).await.map(drop)
    }

    /// Reads a value from the caller's cubbyhole.
    ///
    /// # Errors
    /// If the request is rejected, or its outcome is unknown.
    pub async fn read_cubbyhole(&self, caller: &Caller, path: SecretPath) -> Result<Option<SecretBytes>, Refused> {
        let done = self.submit_cubbyhole(caller, Operation::CubbyholeRead, CubbyholeCommand::Read { path: path.clone() }).await?;
        let token = accessor(caller, &done)?;
        let entry = done.view.state.identity().cubbyhole_entry(token, &path);
        let plaintext =
            entry.map(|entry| self.barrier.open_system(&encryption_context(token, &path), &entry.payload)).transpose();
        plaintext.map_err(|error| Refused::fault("decrypt a cubbyhole value", &error))
    }

    /// Lists the paths in the caller's cubbyhole that start with `prefix`.
    ///
    /// # Errors
    /// If the request is rejected, or its outcome is unknown.
    pub async fn list_cubbyhole(&self, caller: &Caller, prefix: &str) -> Result<Vec<String>, Refused> {
        let command = CubbyholeCommand::List { prefix: prefix.to_owned() };
        let done = self.submit_cubbyhole(caller, Operation::CubbyholeList, command).await?;
        let all = done.view.state.identity().cubbyhole(accessor(caller, &done)?).map(|entry| entry.path.to_string());
        Ok(all.filter(|path| path.starts_with(prefix)).collect())
    }

    /// Deletes a value from the caller's cubbyhole, if it exists.
    ///
    /// # Errors
    /// If the request is rejected, or its outcome is unknown.
    pub async fn delete_cubbyhole(&self, caller: &Caller, path: SecretPath) -> Result<(), Refused> {
        self.submit_cubbyhole(caller, Operation::CubbyholeDelete, CubbyholeCommand::Delete { path }).await.map(drop)
    }
}
