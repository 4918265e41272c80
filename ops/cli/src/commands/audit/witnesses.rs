//! `holdfast audit verify --policy`: checks that external witnesses' cosignatures cover every checkpoint in the given files.

use std::path::{Path, PathBuf};

use proto_proof::{Checkpoint, Proof, TreeHead, WitnessPolicy, Witnessed};
use serde_json::json;

use super::evidence::{FileResult, VerifiedClaim, read_text};
use crate::{exit::Failure, output::time};

/// `files` are checkpoints and proofs. The caller verifies them against the nodes' keys.
pub(super) fn verify(policy: &Path, files: &[PathBuf]) -> FileResult<VerifiedClaim> {
    let parsed = read_text(policy)?.and_then(|text| WitnessPolicy::parse(&text).map_err(|why| why.0));
    let hint = "give a witness policy with lines `witness NAME KEY`, and a line `quorum NAME`";
    let policy = parsed.map_err(|why| Failure::usage(format!("cannot use {}", policy.display()), why, hint))?;
    let mut checkpoints = Vec::new();
    let mut extensions = Vec::new();
    for path in files {
        let text = read_text(path).ok().and_then(Result::ok).unwrap_or_default();
        match (Proof::parse(&text), Checkpoint::parse(&text)) {
            (Ok(Proof::Inclusion(proof)), _) => checkpoints.push(proof.checkpoint),
            (Ok(Proof::Consistency(proof)), _) if proof.verify(None).is_ok() => {
                extensions.push((proof.old.head, proof.new.head));
                checkpoints.extend([proof.old, proof.new]);
            }
            (_, Ok(checkpoint)) => checkpoints.push(checkpoint),
            _ => return Ok(Err(format!("{} has no usable checkpoint", path.display()))),
        }
    }
    Ok(verify_cosignatures(&policy, &checkpoints, &extensions))
}

/// A checkpoint is witnessed if it is cosigned, or if a witnessed one extends it.
fn verify_cosignatures(
    policy: &WitnessPolicy,
    checkpoints: &[Checkpoint],
    extensions: &[(TreeHead, TreeHead)],
) -> Result<VerifiedClaim, String> {
    let mut cosigned: Vec<(TreeHead, Witnessed)> = Vec::new();
    for checkpoint in checkpoints {
        cosigned.extend(policy.verify(checkpoint).map_err(|why| why.0)?.map(|witnessed| (checkpoint.head, witnessed)));
    }
    let mut heads: Vec<TreeHead> = cosigned.iter().map(|(head, _)| *head).collect();
    while let Some((old, _)) = extensions.iter().find(|(old, new)| heads.contains(new) && !heads.contains(old)) {
        heads.push(*old);
    }
    if let Some(checkpoint) = checkpoints.iter().find(|checkpoint| !heads.contains(&checkpoint.head)) {
        return Err(format!("the checkpoint at record {} is not cosigned by a quorum of the witnesses", checkpoint.head.last()));
    }
    let newest = cosigned.iter().max_by_key(|(head, _)| (head.origin.epoch, head.last()));
    let (head, Witnessed { witnesses, time_s }) = newest.ok_or("there is no checkpoint to verify")?;
    let at = time::utc(time_s * 1000).unwrap_or_default();
    let last = head.last();
    let epoch = head.origin.epoch;
    let caveat =
        if epoch > 1 { format!("; this does not show what the restore before epoch {epoch} changed") } else { String::new() };
    Ok(VerifiedClaim {
        claim: format!("witnessed up to record {last} at {at} by {}{caveat}", witnesses.join(", ")),
        document: json!({ "kind": "witnesses", "last": last, "epoch": epoch, "time": at, "witnesses": witnesses }),
    })
}
