//! `holdfast audit prove`: writes an inclusion or consistency proof.

use std::path::{Path, PathBuf};

use clap::Args;
use proto_client::v1;
use proto_proof::{Checkpoint, Proof};
use tonic::Code;

use super::{
    checkpoint::{retry_until_signed, wait_for_new, write_or_print},
    evidence::{self, read_text},
};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    settings::Session,
};

/// Writes a proof.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit prove 3072 --out 3072.tlog-proof
  holdfast audit prove 3072 --checkpoint 2026-12.checkpoint --out 3072.tlog-proof
  holdfast audit prove --from 2026-11.checkpoint --checkpoint 2026-12.checkpoint --out december.proof
  holdfast audit verify --proof 3072.tlog-proof --keys holdfast.keys

An inclusion proof contains one record and reveals no other. A consistency proof contains no record.")]
pub(crate) struct Prove {
    /// The number of the record, as `holdfast audit query` shows it.
    #[arg(value_name = "RECORD", required_unless_present = "from", conflicts_with = "from")]
    record: Option<u64>,
    /// Prove instead that the audit log still begins with all records of this older checkpoint.
    #[arg(long, value_name = "FILE")]
    from: Option<PathBuf>,
    /// The checkpoint to prove against (default: the newest that covers the record; with --from, a new one).
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// The file to create (default: print the proof).
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

impl Prove {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let new = self.checkpoint.as_deref().map(read_checkpoint).transpose()?;
        let checkpoint = new.as_ref().map(|new| new.to_string()).unwrap_or_default();
        let old = self.from.as_deref().map(read_checkpoint).transpose()?;
        let client = session.client().await?;
        let proofs = client.proofs();
        let text = if let Some(old) = &old {
            let request = v1::ProveConsistencyRequest { old_checkpoint: old.to_string(), new_checkpoint: checkpoint };
            let response = match proofs.prove_consistency(request.clone()).await {
                Err(error) if error.code == Code::Aborted && new.is_none() => {
                    let new_checkpoint = wait_for_new(session, &client).await.context(|| "sign a checkpoint".to_owned())?.text;
                    proofs.prove_consistency(v1::ProveConsistencyRequest { new_checkpoint, ..request }).await
                }
                response => response,
            };
            response.context(|| "prove that the checkpoints are consistent".to_owned())?.text
        } else {
            let request = v1::ProveRequest { records: self.record.into_iter().collect(), checkpoint };
            let response = retry_until_signed(session, || proofs.prove(request.clone())).await;
            response.context(|| "prove the record".to_owned())?.proofs.pop().unwrap_or_default().text
        };
        let invalid = |why| Failure::new(Exit::Integrity, "the cluster sent an invalid proof", why);
        let mut proven = evidence::verify_proof(&text, None).map_err(invalid)?;
        if !matches_request(&text, self.record, old.as_ref(), new.as_ref()) {
            let why = "it is about another record or checkpoint than the one that was given";
            return Err(Failure::new(Exit::Integrity, "the cluster sent an invalid proof", why));
        }
        proven.document["text"] = text.as_str().into();
        write_or_print(session, self.out.as_deref(), &text, proven.document, &format!("a proof that {}", proven.claim))
    }
}

/// Whether an already verified proof is for the requested record and checkpoints. A cluster that has rewritten its log could
/// return a valid proof about other checkpoints.
fn matches_request(text: &str, record: Option<u64>, old: Option<&Checkpoint>, new: Option<&Checkpoint>) -> bool {
    match Proof::parse(text) {
        Ok(Proof::Inclusion(proof)) => {
            let head = proof.checkpoint.head;
            record == Some(head.origin.first + proof.index) && new.is_none_or(|new| new.head == head)
        }
        Ok(Proof::Consistency(proof)) => {
            old.is_some_and(|old| old.head == proof.old.head) && new.is_none_or(|new| new.head == proof.new.head)
        }
        Err(_) => false,
    }
}

fn read_checkpoint(path: &Path) -> Result<Checkpoint, Failure> {
    let parsed =
        read_text(path)?.and_then(|text| Checkpoint::parse(&text).map_err(|why| evidence::explain_parse_error(&text, &why)));
    let unusable =
        |why| Failure::usage(format!("cannot use {}", path.display()), why, "give a file of `holdfast audit checkpoint`");
    parsed.map_err(unusable)
}
