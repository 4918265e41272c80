//! The gRPC service `Transit` (encryption as a service): encrypts and signs with keys that callers do not see.
//!
//! Each use of a key is a command. The node that received the request decrypts the key and does the work, and returns the result
//! only after the record has committed.

mod export;
mod import;
mod key_handle;
mod keys;
mod operations;
pub(crate) mod to_proto;
mod usage;

use crate::api::convert;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
pub use import::KeyImport;
use key_handle::KeyHandle;
pub use key_handle::decrypt_version;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::transit::{KEYS, KeyOperation, TransitCommand, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::redaction::prefix_or_placeholder;
use node_domain::{Command, CommandReply, Rejection, limits};
use proto::v1;
use std::sync::Arc;

/// Manages transit keys, and performs operations with them.
pub struct TransitService(pub Arc<ServiceContext>);

fn transit(command: TransitCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Transit(command)))
}

/// A request that targets one key.
trait KeyRequest: RequestScope + Sync {
    fn parse_key(&self) -> Result<(EnvironmentName, SecretPath), Rejection> {
        Ok((EnvironmentName::parse(self.environment())?, convert::path(self.subject())?))
    }
}

macro_rules! key_requests {
    ($($message:ty $(, $items:ident)?;)*) => {
        $(
            impl RequestScope for $message {
                fn environment(&self) -> &str { &self.environment }
                fn subject(&self) -> &str { &self.name }
                fn recorded_subject(&self, operation: Operation) -> String { KeyOperation::path_for(operation, &self.name) }
                $(fn weight(&self) -> usize { self.$items.len().max(1) })?
            }
            impl KeyRequest for $message {}
        )*
    };
}

key_requests! {
    v1::TransitKeyRequest; v1::CreateTransitKeyRequest; v1::ConfigureTransitKeyRequest; v1::TrimTransitKeyRequest;
    v1::EncryptRequest, items; v1::DecryptRequest, items; v1::SignRequest, items; v1::DataKeyRequest; v1::ExportTransitKeyRequest;
    v1::RestoreTransitKeyRequest; v1::DeleteTransitKeyRequest;
}

convert::audited_in_env! { v1::ListTransitKeysRequest: prefix in KEYS }

impl TransitService {
    /// Submits a command for a key, and returns the key's state afterwards.
    async fn submit<T: KeyRequest>(
        &self,
        caller: &Caller,
        message: &T,
        command: Result<TransitCommand, Rejection>,
    ) -> Reply<v1::TransitKey> {
        let done = self.0.submit(caller, message, command.map(transit)).await?;
        self.key_response(message, &done)
    }

    fn key_response<T: KeyRequest>(&self, message: &T, done: &Committed) -> Reply<v1::TransitKey> {
        let (environment, name, key) = find_key(message, done)?;
        Ok(to_proto::key(&environment, &name, &key, done.index))
    }

    /// Records a use of a key `version` (0: the newest), and returns a handle for the operation.
    async fn record_use<T: KeyRequest>(
        &self,
        caller: &Caller,
        message: &T,
        operation: KeyOperation,
        version: u32,
        items: usize,
    ) -> Result<KeyHandle, Refused> {
        let parse = || {
            convert::check_count("texts", items, limits::TRANSIT_BATCH_MAX)?;
            let (environment, key) = message.parse_key()?;
            let items = u32::try_from(items).unwrap_or(u32::MAX);
            Ok::<_, Rejection>(transit(TransitCommand::Use { environment, key, operation, version, texts: items }))
        };
        let done = self.0.submit(caller, message, parse()).await?;
        let (environment, _, key) = find_key(message, &done)?;
        let CommandReply::Versions(versions) = &done.reply else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        let newest = versions.first().and_then(|version| u32::try_from(*version).ok()).unwrap_or(0);
        let env = done.view.state.environment(&environment)?;
        // Back up the newest version before the key is used. It may just have been generated, by the schedule or for another
        // caller.
        if let Some(created) =
            key.versions.get(&key.newest()).map(|version| version.created).filter(|created| *created <= done.view.state.stamp())
        {
            self.0.backup.save_through(created).await;
        }
        Ok(KeyHandle::new(self.0.clone(), env.metadata.clone(), key, (version, newest), done.index))
    }
}

/// Looks up a request's key in the state after its record has committed.
fn find_key<T: KeyRequest>(message: &T, done: &Committed) -> Result<(EnvironmentName, SecretPath, Arc<TransitKey>), Refused> {
    let (environment, name) = message.parse_key()?;
    let found = done.view.state.areas().transit.key(&environment, &name).cloned();
    let key = found.ok_or_else(|| Refused::not_found(format!("key {name} in {environment} was deleted meanwhile")))?;
    Ok((environment, name, key))
}

served! { transit_server::Transit for TransitService }

impl TransitService {
    async fn create(&self, call: Call<v1::CreateTransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitCreate);
        let command = self.create_command(&caller, &message).await;
        self.submit(&caller, &message, command).await
    }

    async fn get(&self, call: Call<v1::TransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive(call, Operation::TransitRead);
        let command = message.parse_key().map(|(environment, key)| TransitCommand::Use {
            environment,
            key,
            operation: KeyOperation::Read,
            version: 0,
            texts: 0,
        });
        self.submit(&caller, &message, command).await
    }

    async fn list(&self, call: Call<v1::ListTransitKeysRequest>) -> Reply<v1::ListTransitKeysResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitList);
        let environment = convert::environment(&message.environment);
        let list = |environment| {
            prefix_or_placeholder(&message.prefix).map(|prefix| transit(TransitCommand::List { environment, prefix }))
        };
        let done = self.0.submit(&caller, &message, environment.clone().and_then(list)).await?;
        let environment = environment?;
        let token = caller.token_for_reply(&done.view)?;
        let names = to_proto::names(&done.view.state, &caller.access(&done.view, token), &environment, &message.prefix);
        Ok(v1::ListTransitKeysResponse { names, index: done.index })
    }

    async fn configure(&self, call: Call<v1::ConfigureTransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitConfigure);
        let command = keys::configure_command(&message);
        self.submit(&caller, &message, command).await
    }

    async fn rotate(&self, call: Call<v1::TransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitRotate);
        let done = self.rotate_key(&caller, &message).await?;
        self.key_response(&message, &done)
    }

    async fn trim(&self, call: Call<v1::TrimTransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitTrim);
        let oldest = message.min_available_version;
        let command = message.parse_key().map(|(environment, key)| TransitCommand::Trim { environment, key, oldest });
        self.submit(&caller, &message, command).await
    }

    async fn delete(&self, call: Call<v1::DeleteTransitKeyRequest>) -> Reply<v1::DeleteTransitKeyResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitDelete);
        let force = message.even_so;
        let command =
            message.parse_key().map(|(environment, key)| transit(TransitCommand::Delete { environment, key, even_so: force }));
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(v1::DeleteTransitKeyResponse { index: done.index })
    }

    async fn restore(&self, call: Call<v1::RestoreTransitKeyRequest>) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_sensitive(call, Operation::TransitRestore, |message| message.backup.clear());
        let command = self.restore_command(&caller, &message).await;
        self.submit(&caller, &message, command).await
    }
}
