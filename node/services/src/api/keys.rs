//! The service of keys: of environments, of the system, of the cluster.

use crate::api::convert;
use crate::api::seal::SealService;
use crate::api::snapshots::show_restorable;
use crate::request::{Call, Caller, Done, Reply, ServiceContext, served};
use node_core::backups::{RootKeysInUse, Saving};
use node_core::seal::Rotation;
use node_core::seal::rekey::texts;
use node_core::status::{Code, Refused};
use node_domain::keys::{KeysAnswer, KeysCommand};
use node_domain::operation::Operation;
use node_domain::{Answer, Command, Rejection, State};
use proto::v1;
use std::sync::Arc;
use storage_crypto::seal_file::SealKind;

/// The service, behind the door.
pub(crate) struct KeysService {
    pub(crate) door: Arc<ServiceContext>,
    pub(crate) rotation: Arc<Rotation>,
    pub(crate) seal: SealService,
    pub(crate) saving: Arc<Saving>,
}

impl KeysService {
    async fn submit(
        &self,
        caller: &Caller,
        asked: &(dyn crate::request::Asked + Sync),
        command: Result<KeysCommand, Rejection>,
    ) -> Result<Done, Refused> {
        self.door.submit(caller, asked, command.map(|command| Command::Keys(Box::new(command)))).await
    }

    /// That somebody may do what the nodes then do among themselves, in the journal before they begin.
    async fn permit(&self, caller: &Caller, asked: &(dyn crate::request::Asked + Sync), subject: &str) -> Result<(), Refused> {
        let command = KeysCommand::Ask { operation: caller.operation, subject: subject.to_owned() };
        self.submit(caller, asked, Ok(command)).await.map(drop)
    }

    /// As `permit`, where the capability `keys` would lead to every right: only a holder of the policy root may.
    async fn permit_root(
        &self,
        caller: &Caller,
        asked: &(dyn crate::request::Asked + Sync),
        subject: &str,
    ) -> Result<(), Refused> {
        let command = KeysCommand::AskAsRoot { operation: caller.operation, subject: subject.to_owned() };
        self.submit(caller, asked, Ok(command)).await.map(drop)
    }

    /// That the caller has what opens the current seal. He tries no oftener than a stranger may, and what does not open it is on the
    /// journal.
    async fn prove(&self, caller: &Caller, message: &v1::RekeyRequest) -> Result<(), Refused> {
        let proven = self.seal.prove(texts(&message.current), caller.ask.address).await;
        if let Some(wrong) = proven.as_ref().err().filter(|refused| refused.code() == Code::PermissionDenied) {
            let rejection = Rejection::invalid(wrong.to_string());
            drop(self.door.decided(&caller.again(), message, Err(rejection)).await?);
        }
        proven
    }

    async fn rotated(&self, caller: &Caller, message: &v1::RotateKeyRequest) -> Result<Done, Refused> {
        if message.system {
            let (version, wrapped_key) = self.door.sealing.next_system_key(&self.door.view().state);
            let command = KeysCommand::RotateSystem { version, wrapped_key };
            return self.submit(&caller.clone().doing(Operation::KeyRotateSystem), message, Ok(command)).await;
        }
        let command = match self.door.environment(caller, &message.environment).await {
            Ok((environment, about)) => {
                let (version, wrapped_key) = self.door.sealing.next_environment_key(&about);
                Ok(KeysCommand::RotateEnvironment { environment, version, wrapped_key })
            }
            Err(rejection) => Err(rejection),
        };
        self.submit(caller, message, command).await
    }
}

served! {
    keys_server::Keys for KeysService {
        status(v1::KeyStatusRequest) -> v1::KeyStatusResponse;
        rotate(v1::RotateKeyRequest) -> v1::RotateKeyResponse;
        seal_environment(v1::SealEnvironmentRequest) -> v1::SealEnvironmentResponse;
        unseal_environment(v1::SealEnvironmentRequest) -> v1::SealEnvironmentResponse;
        rotate_root(v1::RotateRootRequest) -> v1::RotateRootResponse;
        drop_roots(v1::DropRootsRequest) -> v1::DropRootsResponse;
        rekey(v1::RekeyRequest) -> v1::RekeyResponse;
        confirm_rekey(v1::ConfirmRekeyRequest) -> v1::ConfirmRekeyResponse;
        seal_file(v1::SealFileRequest) -> v1::SealFileResponse;
    }
}

impl KeysService {
    async fn status(&self, call: Call<v1::KeyStatusRequest>) -> Reply<v1::KeyStatusResponse> {
        let (caller, message) = self.door.receive(call, Operation::KeyStatus);
        let command = KeysCommand::Ask { operation: caller.operation, subject: String::new() };
        let done = self.submit(&caller, &message, Ok(command)).await?;
        let seals = node_core::seal::seal_names(&self.rotation.holdings.custody.file());
        Ok(v1::KeyStatusResponse { index: done.index, seals, ..show(&done.view.state) })
    }

    async fn rotate(&self, call: Call<v1::RotateKeyRequest>) -> Reply<v1::RotateKeyResponse> {
        let (caller, message) = self.door.receive_change(call, Operation::KeyRotate);
        let done = self.rotated(&caller, &message).await?;
        let version = match done.answer {
            Answer::Keys(answer) => match *answer {
                KeysAnswer::Version(version) => version,
            },
            // The same request again is answered with what it did.
            Answer::Written { version, .. } => u32::try_from(version).unwrap_or(u32::MAX),
            _ => 0,
        };
        Ok(v1::RotateKeyResponse { version, index: done.index })
    }

    async fn seal_environment(&self, call: Call<v1::SealEnvironmentRequest>) -> Reply<v1::SealEnvironmentResponse> {
        let (caller, message) = self.door.receive_change(call, Operation::EnvironmentSeal);
        let name = convert::environment(&message.environment);
        let command = name.map(|environment| KeysCommand::SealEnvironment { environment });
        let done = self.submit(&caller, &message, command).await?;
        Ok(v1::SealEnvironmentResponse { index: done.index })
    }

    async fn unseal_environment(&self, call: Call<v1::SealEnvironmentRequest>) -> Reply<v1::SealEnvironmentResponse> {
        let (caller, message) = self.door.receive_change(call, Operation::EnvironmentUnseal);
        let name = convert::environment(&message.environment);
        let command = name.map(|environment| KeysCommand::UnsealEnvironment { environment });
        let done = self.submit(&caller, &message, command).await?;
        Ok(v1::SealEnvironmentResponse { index: done.index })
    }

    async fn rotate_root(&self, call: Call<v1::RotateRootRequest>) -> Reply<v1::RotateRootResponse> {
        let (caller, message) = self.door.receive_change(call, Operation::KeyRotateRoot);
        self.rotation.check_leading()?;
        self.permit(&caller, &message, "root").await?;
        let (version, index) = self.rotation.rotate().await?;
        Ok(v1::RotateRootResponse { version, index })
    }

    async fn drop_roots(&self, call: Call<v1::DropRootsRequest>) -> Reply<v1::DropRootsResponse> {
        let (caller, message) = self.door.receive_change(call, Operation::KeyDropRoots);
        self.rotation.check_leading()?;
        self.permit(&caller, &message, "root").await?;
        let in_use = self.saving.release_root_keys().await;
        let dropped = self.rotation.drop_old(&in_use).await?;
        let backups = match in_use {
            RootKeysInUse::Known { .. } => self.saving.after_dropping_root_keys().await.ok(),
            RootKeysInUse::None | RootKeysInUse::Unknown(_) => None,
        };
        let (restorable, locked) = backups.unzip();
        Ok(v1::DropRootsResponse {
            dropped: dropped.versions,
            kept: dropped.kept,
            restorable: restorable.map(show_restorable),
            snapshots_with_dropped_keys: locked.unwrap_or(0),
        })
    }

    async fn rekey(&self, call: Call<v1::RekeyRequest>) -> Reply<v1::RekeyResponse> {
        // It contains shares and passphrases.
        let (caller, message) = self.door.receive_secretive(call, Operation::SealRekey, prost::Message::clear);
        self.rotation.check_leading()?;
        let current = self.rotation.holdings.custody.file();
        if current.kms().is_some() || (current.has_kms() && message.current.is_empty()) {
            // Nobody can be asked to show a KMS key, and the holder of the new seal can generate a root token.
            self.permit_root(&caller, &message, "seal").await?;
        } else {
            self.permit(&caller, &message, "seal").await?;
            self.prove(&caller, &message).await?;
        }
        self.rotation.stage(message, current).await
    }

    async fn confirm_rekey(&self, call: Call<v1::ConfirmRekeyRequest>) -> Reply<v1::ConfirmRekeyResponse> {
        let (caller, message) = self.door.receive_secretive(call, Operation::SealRekey, prost::Message::clear);
        self.rotation.check_leading()?;
        self.permit(&caller, &message, "seal").await?;
        let (generation, index) = self.rotation.confirm(message).await?;
        Ok(v1::ConfirmRekeyResponse { generation, index })
    }

    async fn seal_file(&self, call: Call<v1::SealFileRequest>) -> Reply<v1::SealFileResponse> {
        let (caller, message) = self.door.receive(call, Operation::KeyStatus);
        let file = self.rotation.holdings.custody.file();
        if file.kind() == SealKind::Passphrase || file.has_kms() {
            // Passphrases can be guessed elsewhere, as fast as machines go; and others than this node may use the service's key.
            self.permit_root(&caller, &message, "seal-file").await?;
        } else {
            self.permit(&caller, &message, "seal-file").await?;
        }
        Ok(v1::SealFileResponse { seal_file: file.to_json().into() })
    }
}

fn show(state: &State) -> v1::KeyStatusResponse {
    let keys = state.keys();
    let environments = state.environments().map(|home| {
        let name = &home.about.name;
        let seal = keys.sealed(name);
        let versions = home.about.keys.iter().map(|(version, _)| v1::KeyVersion {
            version: *version,
            values: keys.uses(name, *version),
            added_at_ms: keys.added(name, *version).map_or(0, |stamp| stamp.as_ms()),
        });
        v1::EnvironmentKeys {
            name: name.to_string(),
            sealed: seal.is_some(),
            sealed_at_ms: seal.map_or(0, |seal| seal.since.as_ms()),
            sealed_by: seal.map(|seal| seal.by.to_string()).unwrap_or_default(),
            versions: versions.collect(),
        }
    });
    let seal = keys.seal().cloned().unwrap_or_default();
    v1::KeyStatusResponse {
        environments: environments.collect(),
        system_versions: keys.system().map(|(version, _)| version).collect(),
        root_version: keys.root(),
        // The journal has the kinds of all seals.
        seal_kind: seal.kind.split('+').next().unwrap_or_default().to_owned(),
        seals: Vec::new(),
        seal_shares: seal.shares,
        seal_threshold: seal.threshold,
        seal_generation: seal.generation,
        index: 0,
    }
}
