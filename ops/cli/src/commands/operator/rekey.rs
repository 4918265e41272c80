//! `holdfast operator rekey`.

use clap::Args;
use proto_client::v1;
use serde_json::json;
use zeroize::Zeroizing;

use super::{Seal, secrets};
use crate::{
    exit::{Doing, Failure},
    output::to_stderr,
    settings::Session,
};

/// Changes the seal.
#[derive(Args)]
pub(crate) struct Rekey {
    #[command(flatten)]
    seal: Seal,
    /// Skip confirming the new shares. If they are lost, the cluster cannot be unsealed after its next restart.
    #[arg(long)]
    no_verify: bool,
}

impl Rekey {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let status = client.keys().status(v1::KeyStatusRequest {}).await.doing(|| "get the seal status".to_owned())?;
        let current = secrets::ask_current(&status.seal_kind, status.seal_threshold)?;
        let seal = self.seal;
        let passphrase = if seal.passphrase { secrets::ask_new_passphrase()? } else { Default::default() };
        let key_file = seal.key_file.as_deref().map(secrets::NewKeyFile::create).transpose()?;
        let request = v1::RekeyRequest {
            current: current.iter().map(|text| String::clone(text)).collect(),
            shares: seal.shares.unwrap_or(0),
            threshold: seal.threshold.unwrap_or(0),
            passphrase: String::clone(&passphrase),
            key_file: key_file.is_some(),
            kms: seal.kms.clone().unwrap_or_default(),
        };
        let made = client.keys().rekey(request).await.doing(|| "create a new seal".to_owned())?;
        let mut proof = Vec::new();
        if let Some(file) = key_file {
            file.write(&made.key_file)?;
            proof.push(Zeroizing::new(made.key_file.clone()));
        }
        if seal.passphrase {
            proof.push(passphrase);
        }
        session.out.show(&json!({ "shares": made.shares }), |out| {
            made.shares.iter().enumerate().try_for_each(|(at, share)| writeln!(out, "Share {}: {share}", at + 1))
        })?;
        if !made.shares.is_empty() && !self.no_verify {
            to_stderr("The old shares are still active. Enter the new ones to confirm that they were written down:");
            for number in 1..=seal.threshold.unwrap_or(0) {
                proof.push(secrets::ask(&format!("new share {number} of {}", seal.threshold.unwrap_or(0)))?);
            }
        }
        let request = v1::ConfirmRekeyRequest {
            id: made.id,
            proof: proof.iter().map(|text| String::clone(text)).collect(),
            without_proof: self.no_verify && proof.is_empty(),
        };
        let done = client.keys().confirm_rekey(request).await.doing(|| "activate the new seal".to_owned())?;
        to_stderr(&format!(
            "the new seal is active on every node (generation {}). Back up a node's seal.json again: the copy that you keep for \
             restores opens only with the old seal. Anyone who held the old seal and a copy of that file can still decrypt its \
             keys: to lock them out, run `holdfast operator rotate`, then `holdfast operator rotate --drop-old`",
            done.generation
        ));
        if let Some(path) = &seal.key_file {
            let path = path.display();
            to_stderr(&format!("copy {path} to seal.key_file of every node now: a node does not start again without it"));
        }
        Ok(())
    }
}
