//! The gRPC service `Keys`: manages environment keys, the system key, the root key and the seal.

use crate::api::convert;
use crate::api::seal::SealService;
use crate::api::snapshots::restorable_to_proto;
use crate::request::{Call, Caller, Committed, Hold, Reply, ServiceContext, served};
use node_core::backups::{BackupManager, RootKeysInUse};
use node_core::seal::Rotation;
use node_core::seal::rekey::to_zeroizing;
use node_core::status::{Code, Refused};
use node_domain::keys::{KeysCommand, KeysReply};
use node_domain::operation::Operation;
use node_domain::{Command, CommandReply, Rejection, State};
use proto::v1;
use std::sync::Arc;
use storage_crypto::seal_file::SealKind;

pub(crate) struct KeysService {
    pub(crate) services: Arc<ServiceContext>,
    pub(crate) rotation: Arc<Rotation>,
    pub(crate) seal: SealService,
    pub(crate) backups: Arc<BackupManager>,
}

impl KeysService {
    async fn submit(
        &self,
        caller: &Caller,
        request: &(dyn crate::request::RequestScope + Sync),
        command: Result<KeysCommand, Rejection>,
    ) -> Result<Committed, Refused> {
        self.services.submit(caller, request, command.map(|command| Command::Keys(Box::new(command)))).await
    }

    /// Authorizes and records an operation before the nodes carry it out.
    async fn authorize(
        &self,
        caller: &Caller,
        request: &(dyn crate::request::RequestScope + Sync),
        subject: &str,
    ) -> Result<(), Refused> {
        let command = KeysCommand::Ask { operation: caller.operation, subject: subject.to_owned() };
        self.submit(caller, request, Ok(command)).await.map(drop)
    }

    /// Like `authorize`, but requires the root policy. For operations with which the capability `keys` could escalate to all
    /// permissions.
    async fn authorize_root(
        &self,
        caller: &Caller,
        request: &(dyn crate::request::RequestScope + Sync),
        subject: &str,
    ) -> Result<(), Refused> {
        let command = KeysCommand::AskAsRoot { operation: caller.operation, subject: subject.to_owned() };
        self.submit(caller, request, Ok(command)).await.map(drop)
    }

    /// Verifies that the caller can open the current seal. Attempts share the rate limit of unauthenticated clients, and wrong
    /// ones are recorded.
    async fn verify_seal_access(&self, caller: &Caller, message: &v1::RekeyRequest) -> Result<(), Refused> {
        let proven = self.seal.verify_unseal_key(to_zeroizing(&message.current), caller.meta.address).await;
        if let Some(denied) = proven.as_ref().err().filter(|refused| refused.code() == Code::PermissionDenied) {
            let rejection = Rejection::invalid(denied.to_string());
            drop(self.services.try_submit(&caller.follow_up(), message, Err(rejection)).await?);
        }
        proven
    }

    /// Refuses to drop root keys unless that risk is accepted, because no node knows all snapshots that need them.
    async fn check_drop_accepted(&self, caller: &Caller, message: &v1::DropRootsRequest) -> Result<(), Refused> {
        let ask = Command::Keys(Box::new(KeysCommand::Ask { operation: caller.operation, subject: "root".to_owned() }));
        if !self.rotation.has_older_roots() || self.services.predict_rejection(caller, &ask).is_some() {
            return Ok(());
        }
        let mut report = v1::EditReport::default();
        let risk = "snapshots from before the last rotation of the root key will need an earlier copy of seal.json";
        report.add_risk(v1::RiskKind::Snapshots, risk);
        let Some(hold) = Hold::of(caller, &v1::EditOptions::default(), &report) else { return Ok(()) };
        match hold.record(&self.services, caller, message).await? {
            Some(Err(rejection)) => Err(self.services.refusal(caller, rejection)),
            Some(Ok(_)) | None => Ok(()),
        }
    }

    async fn rotate_key(&self, caller: &Caller, message: &v1::RotateKeyRequest) -> Result<Committed, Refused> {
        if message.system {
            let (version, wrapped_key) = self.services.barrier.next_system_key(&self.services.view().state);
            let command = KeysCommand::RotateSystem { version, wrapped_key };
            return self.submit(&caller.clone().with_operation(Operation::KeyRotateSystem), message, Ok(command)).await;
        }
        let command = match self.services.environment(caller, &message.environment).await {
            Ok((environment, metadata)) => {
                let (version, wrapped_key) = self.services.barrier.next_environment_key(&metadata);
                Ok(KeysCommand::RotateEnvironment { environment, version, wrapped_key })
            }
            Err(rejection) => Err(rejection),
        };
        self.submit(caller, message, command).await
    }
}

served! { keys_server::Keys for KeysService }

impl KeysService {
    async fn status(&self, call: Call<v1::KeyStatusRequest>) -> Reply<v1::KeyStatusResponse> {
        let (caller, message) = self.services.receive(call, Operation::KeyStatus);
        let command = KeysCommand::Ask { operation: caller.operation, subject: String::new() };
        let done = self.submit(&caller, &message, Ok(command)).await?;
        let seals = node_core::seal::seal_names(&self.rotation.keys.seal_store.file());
        Ok(v1::KeyStatusResponse { index: done.index, seals, ..status_to_proto(&done.view.state) })
    }

    async fn rotate(&self, call: Call<v1::RotateKeyRequest>) -> Reply<v1::RotateKeyResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::KeyRotate);
        let done = self.rotate_key(&caller, &message).await?;
        let version = match done.reply {
            CommandReply::Keys(reply) => match *reply {
                KeysReply::Version(version) => version,
            },
            // A retry returns the result of the first attempt.
            CommandReply::Written { version, .. } => u32::try_from(version).unwrap_or(u32::MAX),
            _ => 0,
        };
        Ok(v1::RotateKeyResponse { version, index: done.index })
    }

    async fn seal_environment(&self, call: Call<v1::SealEnvironmentRequest>) -> Reply<v1::SealEnvironmentResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::EnvironmentSeal);
        let name = convert::environment(&message.environment);
        let command = name.map(|environment| KeysCommand::SealEnvironment { environment });
        let done = self.submit(&caller, &message, command).await?;
        Ok(v1::SealEnvironmentResponse { index: done.index })
    }

    async fn unseal_environment(&self, call: Call<v1::SealEnvironmentRequest>) -> Reply<v1::SealEnvironmentResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::EnvironmentUnseal);
        let name = convert::environment(&message.environment);
        let command = name.map(|environment| KeysCommand::UnsealEnvironment { environment });
        let done = self.submit(&caller, &message, command).await?;
        Ok(v1::SealEnvironmentResponse { index: done.index })
    }

    async fn rotate_root(&self, call: Call<v1::RotateRootRequest>) -> Reply<v1::RotateRootResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::KeyRotateRoot);
        self.rotation.check_leader()?;
        self.authorize(&caller, &message, "root").await?;
        let (version, index) = self.rotation.rotate().await?;
        Ok(v1::RotateRootResponse { version, index })
    }

    async fn drop_roots(&self, call: Call<v1::DropRootsRequest>) -> Reply<v1::DropRootsResponse> {
        let (caller, message) = self.services.receive_change(call, Operation::KeyDropRoots);
        self.rotation.check_leader()?;
        self.check_drop_accepted(&caller, &message).await?;
        self.authorize(&caller, &message, "root").await?;
        let in_use = self.backups.release_root_keys().await;
        let dropped = self.rotation.drop_old(&in_use).await?;
        let backups = match in_use {
            RootKeysInUse::Known { .. } => self.backups.after_dropping_root_keys().await.ok(),
            RootKeysInUse::None | RootKeysInUse::Unknown(_) => None,
        };
        let (restorable, locked) = backups.unzip();
        Ok(v1::DropRootsResponse {
            dropped: dropped.versions,
            kept: dropped.kept,
            restorable: restorable.map(restorable_to_proto),
            snapshots_with_dropped_keys: locked.unwrap_or(0),
        })
    }

    async fn rekey(&self, call: Call<v1::RekeyRequest>) -> Reply<v1::RekeyResponse> {
        // The request contains shares and passphrases.
        let (caller, message) = self.services.receive_sensitive(call, Operation::SealRekey, prost::Message::clear);
        self.rotation.check_leader()?;
        let current = self.rotation.keys.seal_store.file();
        if current.kms().is_some() || (current.has_kms() && message.current.is_empty()) {
            // A caller cannot present a KMS key, and the holder of the new seal can generate a root token.
            self.authorize_root(&caller, &message, "seal").await?;
        } else {
            self.authorize(&caller, &message, "seal").await?;
            self.verify_seal_access(&caller, &message).await?;
        }
        self.rotation.stage(message, current).await
    }

    async fn confirm_rekey(&self, call: Call<v1::ConfirmRekeyRequest>) -> Reply<v1::ConfirmRekeyResponse> {
        let (caller, message) = self.services.receive_sensitive(call, Operation::SealRekey, prost::Message::clear);
        self.rotation.check_leader()?;
        self.authorize(&caller, &message, "seal").await?;
        let (generation, index) = self.rotation.confirm(message).await?;
        // The caller has chosen this seal, and so can already generate a root token.
        let seal_file = self.rotation.keys.seal_store.file().to_json().into();
        Ok(v1::ConfirmRekeyResponse { generation, index, seal_file })
    }

    async fn seal_file(&self, call: Call<v1::SealFileRequest>) -> Reply<v1::SealFileResponse> {
        let (caller, message) = self.services.receive(call, Operation::KeyStatus);
        let file = self.rotation.keys.seal_store.file();
        if file.kind() == SealKind::Passphrase || file.has_kms() {
            // With this file a passphrase can be brute-forced offline, and a KMS key may be usable by others than this node.
            self.authorize_root(&caller, &message, "seal-file").await?;
        } else {
            self.authorize(&caller, &message, "seal-file").await?;
        }
        Ok(v1::SealFileResponse { seal_file: file.to_json().into() })
    }
}

fn status_to_proto(state: &State) -> v1::KeyStatusResponse {
    let keys = state.keys();
    let environments = state.environments().map(|env| {
        let name = &env.metadata.name;
        let seal = keys.sealed(name);
        let versions = env.metadata.keys.iter().map(|(version, _)| v1::KeyVersion {
            version: *version,
            values: keys.uses(name, *version),
            added_at_ms: keys.added_at(name, *version).map_or(0, |stamp| stamp.as_ms()),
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
        // The recorded kind joins the kinds of all seals with `+`.
        seal_kind: seal.kind.split('+').next().unwrap_or_default().to_owned(),
        seals: Vec::new(),
        seal_shares: seal.shares,
        seal_threshold: seal.threshold,
        seal_generation: seal.generation,
        index: 0,
    }
}
