//! Signed checkpoints of the audit log. `holdfast audit verify` checks the proofs offline.

use std::{ffi::OsStr, path::PathBuf};

use proto_client::v1;

use super::{
    Area, Failure,
    calls::{Cluster, call},
    require,
};
use crate::{
    cluster::{LocalCluster, capabilities::cli_path},
    error::RunError,
    shell,
};

const FLAGS: [&str; 3] = ["--keys", "--checkpoint", "--proof"];

pub(super) struct Checkpoints {
    cluster: Cluster,
    verifier: String,
    /// Name prefixes of the files that the verifier reads, in the order of [`FLAGS`].
    files: [PathBuf; 3],
}

impl Checkpoints {
    pub(super) fn set_up(cluster: Cluster, local_cluster: &LocalCluster) -> Result<Checkpoints, RunError> {
        let verifier = cli_path(&local_cluster.binary);
        if !verifier.exists() {
            let reason = "it verifies checkpoints; build it beside the server, or set `areas = false` in the plan";
            return Err(RunError::invalid(format!("program {}", verifier.display()), reason));
        }
        let files = ["audit.keys", "old.checkpoint", "consistency.proof"].map(|name| local_cluster.scratch_path(name));
        Ok(Checkpoints { cluster, verifier: verifier.display().to_string(), files })
    }
}

impl Area for Checkpoints {
    type Round = v1::Checkpoint;
    const INVARIANT: &'static str = "a majority signs each checkpoint, and the audit log at the end extends it";

    async fn round(&self) -> Result<v1::Checkpoint, Failure> {
        let root = &self.cluster.root;
        let head = call!(root, audit.head, v1::HeadRequest::default()).map_err(RunError::call("get the newest record"))?.seq;
        let checkpoint = call!(root, proofs.create_checkpoint, v1::CreateCheckpointRequest {});
        let checkpoint = checkpoint.map_err(RunError::call("sign a checkpoint"))?;
        check_signed(&checkpoint, head)?;
        Ok(checkpoint)
    }

    async fn recheck(&self, old: &v1::Checkpoint) -> Result<(), Failure> {
        let request = v1::ProveConsistencyRequest { old_checkpoint: old.text.clone(), new_checkpoint: String::new() };
        let proof = call!(self.cluster.root, proofs.prove_consistency, request);
        let proof = proof.map_err(RunError::call("prove that a checkpoint is extended"))?.text;
        let keys = call!(self.cluster.root, proofs.get_keys, v1::GetCheckpointKeysRequest {});
        let keys = keys.map_err(RunError::call("get the public keys"))?.text;
        // Rounds are rechecked concurrently, so each needs its own files.
        let id = uuid::Uuid::new_v4().to_string();
        let files = self.files.each_ref().map(|file| file.with_added_extension(&id));
        let mut arguments = vec![OsStr::new("audit"), OsStr::new("verify")];
        for ((flag, file), text) in FLAGS.iter().zip(&files).zip([&keys, &old.text, &proof]) {
            std::fs::write(file, text).map_err(RunError::io("write", file))?;
            arguments.extend([OsStr::new(flag), file.as_os_str()]);
        }
        let verified = shell::run(&self.verifier, arguments).await;
        verified.map(drop).map_err(|reason| Failure::Violated(format!("the checkpoint at record {}: {reason}", old.last_seq)))
    }
}

/// `head` was the newest record before the checkpoint was requested.
fn check_signed(v1::Checkpoint { last_seq, signers, voters, .. }: &v1::Checkpoint, head: u64) -> Result<(), Failure> {
    require(*last_seq >= head, || format!("a checkpoint that was requested after record {head} ends at {last_seq}"))?;
    let signed = signers.len();
    require(signed * 2 > *voters as usize, || format!("{signed} of {voters} voters signed the checkpoint at record {last_seq}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::areas::tests::violation;

    #[test]
    fn a_checkpoint_that_is_stale_or_lacks_a_majority_is_a_violation() {
        let signed = |signers: &[u64]| v1::Checkpoint { last_seq: 9, signers: signers.into(), voters: 4, ..Default::default() };
        assert!(check_signed(&signed(&[1, 2, 3]), 9).is_ok());
        assert_eq!(violation(check_signed(&signed(&[1, 2]), 9)), "2 of 4 voters signed the checkpoint at record 9");
        assert!(violation(check_signed(&signed(&[1, 2, 3]), 10)).ends_with("after record 10 ends at 9"));
    }
}
