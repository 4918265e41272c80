//! The cubbyhole of a token: values that its holder keeps, sealed here. Nobody else is shown them.

use super::identity;
use crate::request::{Caller, Done, ServiceContext};
use node_core::status::Refused;
use node_domain::identity::{CubbyholeWish, IdentityCommand};
use node_domain::ids::{Accessor, SecretPath};
use node_domain::operation::Operation;
use proto::v1;
use storage_crypto::secret_bytes::SecretBytes;

fn place_of(token: Accessor, path: &SecretPath) -> String {
    format!("cubbyhole/{token}/{path}")
}

/// # Errors
/// When the token does not count, or not any more.
fn accessor(caller: &Caller, done: &Done) -> Result<Accessor, Refused> {
    let token = caller.token_of_answer(&done.view);
    token.map(|token| token.accessor).map_err(Refused::from)
}

impl ServiceContext {
    async fn ask_cubbyhole(&self, caller: &Caller, operation: Operation, wish: CubbyholeWish) -> Result<Done, Refused> {
        // It is recorded under what the wish says.
        let asked = v1::GetRequest::default();
        self.submit(&caller.clone().doing(operation), &asked, Ok(identity(IdentityCommand::Cubbyhole(wish)))).await
    }

    /// Keeps a value under the caller's token, instead of what was there.
    ///
    /// # Errors
    /// The refusal, or that there is no outcome.
    pub async fn keep(&self, caller: &Caller, path: SecretPath, value: &[u8]) -> Result<(), Refused> {
        // Without a token there is nothing to seal it for: the refusal of that is recorded all the same.
        let token = caller.ask.credential.as_ref().map(Accessor::of).unwrap_or(Accessor([0; 12]));
        self.await_system_key(caller).await?;
        let payload = self.sealing.seal_system(&place_of(token, &path), value);
        let payload = payload.map_err(|error| Refused::fault("encrypt a cubbyhole value", &error))?.into();
        self.ask_cubbyhole(caller, Operation::CubbyholeWrite, CubbyholeWish::Write { path, payload }).await.map(drop)
    }

    /// What the caller keeps there.
    ///
    /// # Errors
    /// The refusal, or that there is no outcome.
    pub async fn kept(&self, caller: &Caller, path: SecretPath) -> Result<Option<SecretBytes>, Refused> {
        let done = self.ask_cubbyhole(caller, Operation::CubbyholeRead, CubbyholeWish::Read { path: path.clone() }).await?;
        let token = accessor(caller, &done)?;
        let kept = done.view.state.identity().kept(token, &path);
        let opened = kept.map(|kept| self.sealing.open_system(&place_of(token, &path), &kept.payload)).transpose();
        opened.map_err(|error| Refused::fault("decrypt a cubbyhole value", &error))
    }

    /// The paths below `prefix` under which the caller keeps something.
    ///
    /// # Errors
    /// The refusal, or that there is no outcome.
    pub async fn kept_paths(&self, caller: &Caller, prefix: &str) -> Result<Vec<String>, Refused> {
        let wish = CubbyholeWish::List { prefix: prefix.to_owned() };
        let done = self.ask_cubbyhole(caller, Operation::CubbyholeList, wish).await?;
        let all = done.view.state.identity().all_kept_by(accessor(caller, &done)?).map(|kept| kept.path.to_string());
        Ok(all.filter(|path| path.starts_with(prefix)).collect())
    }

    /// Removes what the caller keeps there, if anything.
    ///
    /// # Errors
    /// The refusal, or that there is no outcome.
    pub async fn forget(&self, caller: &Caller, path: SecretPath) -> Result<(), Refused> {
        self.ask_cubbyhole(caller, Operation::CubbyholeDelete, CubbyholeWish::Delete { path }).await.map(drop)
    }
}
