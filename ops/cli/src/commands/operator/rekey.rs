//! `holdfast operator rekey`: creates a new seal, and activates it once its keys are confirmed.

mod kit;

use std::path::{Path, PathBuf};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use zeroize::Zeroizing;

use self::kit::Kit;
use super::{Seal, seal_input};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::to_stderr,
    risk::{self, Risk},
    secret_file::ReservedFile,
    settings::Session,
};

const COPY_HINT: &str = "Copy a node's seal.json, and its seal.key if it has one, into the kit";

/// Changes the seal.
#[derive(Args)]
pub(crate) struct Rekey {
    #[command(flatten)]
    seal: Seal,
    /// Keep the seals that are not named. New shares, a passphrase or a key file still replace the current one of these three.
    #[arg(long)]
    keep_others: bool,
    /// Skip confirming the new shares. If they are lost, the cluster cannot be unsealed after its next restart.
    #[arg(long)]
    no_verify: bool,
    /// The kit to update with the new seal, or a directory for a copy of the seal (default: the profile's kit, or ./kit).
    #[arg(long, value_name = "DIR")]
    kit: Option<PathBuf>,
}

impl Rekey {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let status = client.keys().status(v1::KeyStatusRequest {}).await.context(|| "get the seal status".to_owned())?;
        if status.seals.len() > 1 || self.keep_others {
            self.confirm_removal(session, &status.seals)?;
        }
        let kit = self.find_kit(session, &client).await?;
        let current = if status.seals.len() > 1 {
            // With several seals, at least one is a KMS key, so a root token is enough. The current shares are not required,
            // because they may be what was lost.
            Vec::new()
        } else {
            seal_input::prompt_current_keys(storage_crypto::SealKind::parse(&status.seal_kind), status.seal_threshold)?
        };
        let seal = self.seal;
        let passphrase = if seal.passphrase { seal_input::prompt_new_passphrase()? } else { Default::default() };
        let key_file = seal.key_file.as_deref().map(ReservedFile::create).transpose()?;
        if seal.shares.is_some() {
            session.out.for_secret()?;
        }
        let request = v1::RekeyRequest {
            current: current.iter().map(|text| String::clone(text)).collect(),
            shares: seal.shares.unwrap_or(0),
            threshold: seal.threshold.unwrap_or(0),
            passphrase: String::clone(&passphrase),
            key_file: key_file.is_some(),
            kms: seal.kms.first().cloned().unwrap_or_default(),
            additional_kms: seal.kms.iter().skip(1).cloned().collect(),
            keep_others: self.keep_others,
        };
        let pending = client.keys().rekey(request).await.context(|| "create a new seal".to_owned())?;
        let mut proof = Vec::new();
        if let Some(file) = key_file {
            file.write(&pending.key_file)?;
            proof.push(Zeroizing::new(pending.key_file.clone()));
        }
        if seal.passphrase {
            proof.push(passphrase);
        }
        session.out.show(&json!({ "shares": pending.shares }), |out| {
            pending.shares.iter().enumerate().try_for_each(|(index, share)| writeln!(out, "Share {}: {share}", index + 1))
        })?;
        if !pending.shares.is_empty() && !self.no_verify {
            to_stderr("The old shares are still active. Enter the new ones to confirm that they were written down:");
            for number in 1..=seal.threshold.unwrap_or(0) {
                proof.push(seal_input::prompt_secret(&format!("new share {number} of {}", seal.threshold.unwrap_or(0)))?);
            }
        }
        let request = v1::ConfirmRekeyRequest {
            id: pending.id,
            proof: proof.iter().map(|text| String::clone(text)).collect(),
            without_proof: self.no_verify && proof.is_empty(),
        };
        let confirmed = client.keys().confirm_rekey(request).await.context(|| "activate the new seal".to_owned())?;
        let key = seal.key_file.is_some().then_some(pending.key_file.as_str());
        let updated = kit.as_ref().map_or(Ok(()), |kit| update_kit(kit, &confirmed, key));
        to_stderr(&match kit.filter(|_| updated.is_ok()) {
            Some(kit) => format!(
                "the new seal is active on every node (generation {}), and is in {}",
                confirmed.generation,
                kit.path.display()
            ),
            None => format!("the new seal is active on every node (generation {}). {COPY_HINT}", confirmed.generation),
        });
        print_next_steps(&seal, self.keep_others, &status.seal_kind, &pending.seals);
        updated
    }

    /// Returns `None` only if the operator accepts that no kit is updated.
    async fn find_kit(&self, session: &Session, client: &Client) -> Result<Option<Kit>, Failure> {
        let status = client.seal().status(v1::SealStatusRequest {}).await.context(|| "get the seal status".to_owned())?;
        if let Some(path) = &self.kit {
            return Kit::open(path, &status.cluster_id).map(Some);
        }
        let found = Kit::find(session.profile_folder().into_iter().chain([Path::new("kit")]), &status.cluster_id)?;
        if found.is_none() {
            let risk = Risk::Loss("The kit was not found, and its old seal will not restore newer backups.".to_owned());
            let next = "name the kit with --kit, or pass --yes and copy a node's seal.json and seal.key into it yourself";
            risk::confirm(session, &risk).map_err(|failure| failure.hint(next))?;
        }
        Ok(found)
    }

    fn confirm_removal(&self, session: &Session, current: &[String]) -> Result<(), Failure> {
        let is_retained = |name: &&String| {
            if name.contains(':') {
                self.keep_others || self.seal.kms.contains(name)
            } else {
                non_kms_kind(&self.seal).map_or(self.keep_others, |kind| kind == name.as_str())
            }
        };
        let removed: Vec<String> = current.iter().filter(|name| !is_retained(name)).cloned().collect();
        if removed.is_empty() {
            return Ok(());
        }
        let removed = removed.join(", ");
        let next =
            format!("pass --yes to remove {removed}. --keep-others keeps KMS keys, and one of shares, passphrase and key file");
        risk::confirm(session, &Risk::Loss(format!("Remove these seals: {removed}?"))).map_err(|failure| failure.hint(next))
    }
}

fn update_kit(kit: &Kit, confirmed: &v1::ConfirmRekeyResponse, key: Option<&str>) -> Result<(), Failure> {
    let stale = |why: String| {
        Failure::new(Exit::Partial, format!("the seal was changed, but {} was not updated", kit.path.display()), why)
    };
    if confirmed.seal_file.is_empty() {
        return Err(stale("the leader did not send the seal file".to_owned()));
    }
    kit.update(&confirmed.seal_file, confirmed.generation, key).map_err(|failure| stale(format!("{failure:#}")))
}

fn non_kms_kind(seal: &Seal) -> Option<&'static str> {
    let kinds = [(seal.shares.is_some(), "shamir"), (seal.passphrase, "passphrase"), (seal.key_file.is_some(), "key-file")];
    kinds.into_iter().find_map(|(is_named, kind)| is_named.then_some(kind))
}

fn print_next_steps(seal: &Seal, keep_others: bool, old_kind: &str, seals: &[String]) {
    let is_addition = keep_others && non_kms_kind(seal).is_none();
    if !is_addition {
        to_stderr(
            "anyone who held the old seal and a copy of seal.json can still decrypt its keys: to lock them out, run `holdfast operator \
             rotate`, then `holdfast operator rotate --drop-old`",
        );
    }
    if !seal.kms.is_empty() {
        to_stderr("only the leader has tested the KMS keys: check `holdfast cluster health` before you restart another node");
    }
    if seals.len() > 1 {
        to_stderr(&format!("any one of these unseals and restores: {}", seals.join(", ")));
    } else if let Some(path) = &seal.key_file {
        let path = path.display();
        to_stderr(&if old_kind == "key-file" {
            format!(
                "each node replaces its own seal.key_file. Copy {path} there yourself if that file is read-only (`holdfast cluster health` \
                 warns), or if a deployment tool writes it"
            )
        } else {
            format!("copy {path} to seal.key_file of every node: without it, a node does not unseal by itself after a restart")
        });
    }
}
