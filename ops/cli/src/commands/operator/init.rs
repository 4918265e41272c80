//! `holdfast operator init`: generates a new cluster's keys on one node, and sends the seal file to the others.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use clap::Args;
use proto_client::v1;
use serde_json::json;

use super::{NodeStatus, Seal, fetch_statuses, seal_input};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    nodes,
    secret_file::{ReservedFile, new_private_file},
    settings::Session,
};

/// The arguments of `holdfast operator init`.
#[derive(Args)]
pub(crate) struct Init {
    #[command(flatten)]
    seal: Seal,
    /// File with the kit's setup code (default: setup-code beside the profile).
    #[arg(long, value_name = "FILE")]
    setup_code: Option<PathBuf>,
}

pub(super) async fn init(session: &Session, Init { seal, setup_code }: Init) -> Result<(), Failure> {
    let nodes = nodes::select(session, None).await?;
    let Some((first, others)) = nodes.split_first() else {
        return Err(Failure::usage("no node address is known", "none is configured", "give --addr for every node"));
    };
    check_uninitialized(&fetch_statuses(&nodes).await)?;
    let setup_code = seal_input::read_setup_code(session, setup_code.as_deref())?;
    let passphrase = if seal.passphrase { seal_input::prompt_new_passphrase()? } else { Default::default() };
    let key_file = seal.key_file.as_deref().map(ReservedFile::create).transpose()?;
    session.out.for_secret()?;
    let request = v1::InitRequest {
        shares: seal.shares.unwrap_or(0),
        threshold: seal.threshold.unwrap_or(0),
        passphrase: String::clone(&passphrase),
        key_file: key_file.is_some(),
        kms: seal.kms.first().cloned().unwrap_or_default(),
        additional_kms: seal.kms.iter().skip(1).cloned().collect(),
        setup_code: String::clone(&setup_code),
    };
    let response = first.client()?.seal().init(request).await.context(|| format!("initialize the cluster on {first}"));
    let response = response.map_err(seal_input::with_setup_code_hint)?;
    if let Some(file) = key_file {
        file.write(&response.key_file)?;
    }
    // Print the shares and the root token before anything else can fail: this is their only copy.
    session.out.show(
        &json!({ "shares": response.shares, "root_token": response.root_token, "initialized": first.address }),
        |out| {
            for (index, share) in response.shares.iter().enumerate() {
                writeln!(out, "Share {}: {share}", index + 1)?;
            }
            writeln!(out, "Root token: {}", response.root_token)?;
            writeln!(out)?;
            if !response.shares.is_empty() {
                writeln!(out, "Give each share to a different person. They are shown only once and are not stored anywhere.")?;
            }
            match seal.kms.first() {
                Some(_) => writeln!(out, "Every node unseals automatically. Next: holdfast operator status"),
                None => writeln!(out, "Next: holdfast operator unseal"),
            }
        },
    )?;
    let request = v1::AdoptRequest { seal_file: response.seal_file, setup_code: String::clone(&setup_code) };
    for node in others {
        let adopted = node.client()?.seal().adopt(request.clone()).await.context(|| format!("send the seal file to {node}"));
        if let Err(failure) = adopted {
            // Save the seal file, without which the other nodes could not join.
            let path = format!("holdfast-seal-{}.json", storage_crypto::hex::encode(&response.cluster_id));
            new_private_file(Path::new(&path))?.write_all(&request.seal_file)?;
            let name = node.id.map_or_else(|| node.address.clone(), |id| id.to_string());
            return Err(
                failure.hint(format!("run holdfast operator adopt {name} --file {path}, and the same for the remaining nodes"))
            );
        }
    }
    Ok(())
}

/// Fails unless every node is reachable and uninitialized. Runs before any key is generated, because an unreachable node would
/// not get the seal file.
fn check_uninitialized(statuses: &[NodeStatus]) -> Result<(), Failure> {
    for (node, result) in statuses {
        let why = match result {
            Ok(status) if status.phase() == Some(v1::SealPhase::Uninitialized) => continue,
            Ok(status) => format!("{node} is {}", status.phase),
            Err(failure) => format!("{node}: {}", failure.why()),
        };
        let next = "start every node of a kit created with `holdfastd kit --seal none`, and try again";
        return Err(
            Failure::new(Exit::Conflict, "no keys were generated: every node must be running and uninitialized", why).hint(next)
        );
    }
    Ok(())
}
