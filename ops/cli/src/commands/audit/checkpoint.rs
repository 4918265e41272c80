//! `holdfast audit checkpoint` and `holdfast audit keys`.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::{Client, ClientError, v1};
use serde_json::{Value, json};
use tonic::Code;

use crate::{
    exit::{ErrorContext, Failure},
    journal::hex,
    output::{Format, time},
    settings::Session,
};

/// How long a command waits for the nodes to hash a large journal.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Signs a checkpoint.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit checkpoint
  holdfast audit checkpoint --out 2026-12.checkpoint
  holdfast audit checkpoint --latest -o json

A checkpoint commits to every record so far and reveals none of them. Keep it where the cluster's operators cannot change it.")]
pub(crate) struct Checkpoint {
    /// Get the newest existing checkpoint instead of signing a new one.
    #[arg(long)]
    latest: bool,
    /// The file to create (default: print the checkpoint).
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Gets the key file.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit keys --out holdfast.keys

Compare the fingerprint with the cluster's operators over a second channel. Get the keys again after a change of members or a restore.")]
pub(crate) struct Keys {
    /// The file to create (default: print the keys).
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl Checkpoint {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let checkpoint = if self.latest {
            client
                .proofs()
                .get_checkpoint(v1::GetCheckpointRequest {})
                .await
                .context(|| "get the newest checkpoint".to_owned())?
        } else {
            create(session, &client).await?
        };
        let v1::Checkpoint { first_seq, last_seq, voters, .. } = checkpoint;
        let signers = checkpoint.signers.len();
        let summary = format!("a checkpoint of records {first_seq} to {last_seq}, signed by {signers} of {voters} nodes");
        write_or_print(session, self.out.as_deref(), &checkpoint.text, to_json(&checkpoint), &summary)
    }
}

impl Keys {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let keys = fetch_keys(session, &session.client().await?).await?;
        let document = json!({ "text": keys.text, "fingerprint": keys.fingerprint, "missing_nodes": keys.missing_nodes });
        let summary = format!("the cluster's public keys, with the SHA-256 fingerprint {}", keys.fingerprint);
        write_or_print(session, self.out.as_deref(), &keys.text, document, &summary)
    }
}

pub(super) async fn create(session: &Session, client: &Client) -> Result<v1::Checkpoint, Failure> {
    let proofs = client.proofs();
    let signed = match proofs.create_checkpoint(v1::CreateCheckpointRequest {}).await {
        Err(error) if error.code == Code::Aborted => wait_for_new(session, client).await,
        result => result,
    };
    let checkpoint = signed.context(|| "sign a checkpoint".to_owned())?;
    for witness in &checkpoint.missing_witnesses {
        session.out.warn(&format!("witness {witness} has not cosigned this checkpoint: see `holdfast cluster health`"));
    }
    Ok(checkpoint)
}

pub(super) async fn fetch_keys(session: &Session, client: &Client) -> Result<v1::CheckpointKeys, Failure> {
    let proofs = client.proofs();
    let keys = retry_until_signed(session, || proofs.get_keys(v1::GetCheckpointKeysRequest {}))
        .await
        .context(|| "get the keys".to_owned())?;
    for node in &keys.missing_nodes {
        session
            .out
            .warn(&format!("node {node} has not signed yet, so its key is missing: get the keys again when it is running"));
    }
    Ok(keys)
}

/// Retries a call while the nodes are still hashing, for up to `SIGNING_TIMEOUT`. Each attempt waits on the server.
pub(super) async fn retry_until_signed<T, F>(session: &Session, call: impl Fn() -> F) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    let started = Instant::now();
    let mut is_first = true;
    loop {
        match call().await {
            Err(error) if error.code == Code::Aborted && started.elapsed() < SIGNING_TIMEOUT => {
                if std::mem::take(&mut is_first) {
                    session.out.note("waiting for a majority of the nodes to hash the journal and sign");
                }
            }
            result => return result,
        }
    }
}

/// Waits for a checkpoint that covers all records so far. Retrying the request for a new one would never finish on a slow
/// cluster, because each attempt adds a record that needs the next signing round. So this retries the proof of one fixed record.
pub(super) async fn wait_for_new(session: &Session, client: &Client) -> Result<v1::Checkpoint, ClientError> {
    let proofs = client.proofs();
    let head = client.audit().head(v1::HeadRequest {}).await?;
    let request = v1::ProveRequest { records: vec![head.seq], checkpoint: String::new() };
    retry_until_signed(session, || proofs.prove(request.clone())).await?;
    proofs.get_checkpoint(v1::GetCheckpointRequest {}).await
}

pub(super) fn to_json(checkpoint: &v1::Checkpoint) -> Value {
    json!({
        "origin": checkpoint.origin,
        "first": checkpoint.first_seq,
        "last": checkpoint.last_seq,
        "root": hex(&checkpoint.root),
        "signers": checkpoint.signers,
        "voters": checkpoint.voters,
        "signed_at": time::utc(checkpoint.signed_at_ms),
        "published": checkpoint.published,
        "witnesses": checkpoint.witnesses,
        "missing_witnesses": checkpoint.missing_witnesses,
        "text": checkpoint.text,
    })
}

/// Writes a text to a new file, or prints it. An existing file is never replaced: it may be the only copy of earlier evidence.
pub(super) fn write_or_print(
    session: &Session,
    out: Option<&Path>,
    text: &str,
    mut document: Value,
    summary: &str,
) -> Result<(), Failure> {
    let Some(path) = out else {
        if !matches!(session.out.format(), Format::Table | Format::Raw) {
            return session.out.done(&document, summary);
        }
        session.out.text(text)?;
        session.out.note(&format!("this is {summary}"));
        return Ok(());
    };
    let written = std::fs::File::create_new(path).and_then(|mut file| {
        std::io::Write::write_all(&mut file, text.as_bytes())?;
        file.sync_all()
    });
    written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
    document["file"] = path.display().to_string().into();
    session.out.done(&document, &format!("{} contains {summary}", path.display()))
}
