//! `holdfast audit verify` with `--proof`, `--checkpoint`, `--report` or `--readers`: one verdict over all files, without a cluster.

use std::path::{Path, PathBuf};

use clap::Args;
use proto_proof::{KeyFile, TreeHead};
use serde_json::{Value, json};

use super::{
    evidence::{self, VerifiedClaim, VerifyError, read_text},
    history::{History, Prefix, prefix},
    reader_list::ReaderList,
    report::{
        folder::{self, VerifiedReport},
        recount::Recount,
    },
    signed_bundle::{SignedBundle, boundary_proof_paths},
    witnesses,
};
use crate::{
    exit::{Exit, Failure},
    output::{coverage, mask::sanitize},
    settings::Session,
};

/// The flags that verify only the hash chain.
const CHAIN_FLAGS: [&str; 4] = ["all_nodes", "from_seq", "from_head", "expect_head"];

/// The flags that verify signed files offline: proofs, checkpoints and reports.
#[derive(Args, Default)]
pub(super) struct SignedArgs {
    /// Verify inclusion or consistency proofs offline.
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = CHAIN_FLAGS)]
    proof: Vec<PathBuf>,
    /// Verify the signatures of checkpoints offline; with --bundle, also that it contains exactly their records.
    #[arg(long, value_name = "FILE", num_args = 1.., requires = "keys", conflicts_with_all = CHAIN_FLAGS)]
    checkpoint: Vec<PathBuf>,
    /// Verify the folder of a report offline; with --bundle, also recompute its counts and verdicts.
    #[arg(long, value_name = "DIR", conflicts_with_all = CHAIN_FLAGS)]
    report: Option<PathBuf>,
    /// The digest of the custom controls that the report must have, instead of the built-in ones.
    #[arg(long, value_name = "DIGEST")]
    controls: Option<String>,
    /// Recompute saved outputs of `holdfast secret readers -o json` from --bundle.
    #[arg(long, value_name = "FILE", num_args = 1.., requires = "bundle", conflicts_with_all = CHAIN_FLAGS)]
    readers: Vec<PathBuf>,
    /// The trusted keys, from `holdfast audit keys`. Without them, files are only checked for damage, and not verified.
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    /// A witness policy (C2SP tlog-policy): its quorum of outside witnesses must have cosigned the checkpoints.
    #[arg(long, value_name = "FILE", requires = "keys")]
    policy: Option<PathBuf>,
}

/// What has been verified so far.
#[derive(Default)]
struct Findings {
    results: Vec<(PathBuf, Result<VerifiedClaim, VerifyError>)>,
    history: History,
    /// The newest prefix of the log that each file commits to. All of them should be linked.
    ends: Vec<Prefix>,
}

impl Findings {
    /// Records the result for a file, and returns what was read from a valid one.
    fn add<T>(&mut self, path: &Path, result: Result<(T, VerifiedClaim), impl Into<VerifyError>>) -> Option<T> {
        let (content, result) =
            result.map_or_else(|why| (None, Err(why.into())), |(content, proven)| (Some(content), Ok(proven)));
        self.results.push((path.to_owned(), result));
        content
    }

    /// Records a result that has no content.
    fn push(&mut self, path: &Path, result: Result<VerifiedClaim, String>) {
        self.results.push((path.to_owned(), result.map_err(VerifyError::Invalid)));
    }

    fn add_proof(&mut self, path: &Path, keys: Option<&KeyFile>) -> Result<Option<TreeHead>, Failure> {
        let result = read_text(path)?.and_then(|text| self.history.add_proof(path, &text, keys));
        Ok(self.add(path, result))
    }

    /// Marks a file as invalid because of how it relates to the other files.
    fn reject(&mut self, path: &Path, why: String) {
        match self.results.iter_mut().find(|(existing, _)| path.starts_with(existing)) {
            Some((_, result)) if result.is_ok() => *result = Err(why.into()),
            _ => self.push(path, Err(why)),
        }
    }
}

impl SignedArgs {
    pub(super) fn is_given(&self) -> bool {
        !self.proof.is_empty() || !self.checkpoint.is_empty() || self.needs_recount()
    }

    /// Whether there is something to recompute from an export.
    fn needs_recount(&self) -> bool {
        self.report.is_some() || !self.readers.is_empty()
    }

    pub(super) fn run(&self, session: &Session, bundle: Option<&Path>) -> Result<(), Failure> {
        let keys = self.keys.as_deref().map(read_keys).transpose()?;
        let keys = keys.as_ref();
        let mut findings = Findings::default();
        let mut saved = Vec::new();
        for path in &self.proof {
            let head = findings.add_proof(path, keys)?;
            findings.ends.extend(head.as_ref().map(prefix));
        }
        for (path, keys) in self.checkpoint.iter().filter_map(|path| Some((path, keys?))) {
            if let Some(head) = findings.add(path, read_text(path)?.and_then(|text| evidence::verify_checkpoint(&text, keys))) {
                findings.history.add_checkpoint(path, &head);
                findings.ends.push(prefix(&head));
                saved.push((path.as_path(), head));
            }
        }
        let mut report = None;
        if let Some(path) = &self.report {
            let result = folder::verify(path, keys, self.controls.as_deref(), &mut findings.history)?;
            report = findings.add(path, result);
            findings.ends.extend(report.as_ref().map(|report| prefix(&report.head)));
            findings.ends.extend(report.as_ref().and_then(|report| report.unlinked.as_ref()).map(prefix));
        }
        if !self.checkpoint.is_empty() {
            require_given_start(&mut findings.results, self.proof.len());
        }
        let boundaries: Vec<PathBuf> =
            bundle.into_iter().flat_map(boundary_proof_paths).filter(|path| self.needs_recount() && path.exists()).collect();
        for path in &boundaries {
            findings.add_proof(path, keys)?;
        }
        if let Some(bundle) = bundle {
            self.verify_bundle(bundle, report.as_ref(), &saved, &mut findings)?;
        }
        if let Some((path, why)) = findings.history.contradiction.clone() {
            findings.reject(&path, why);
        } else if let Some((path, report)) = self.report.as_deref().zip(report) {
            require_link(path, &report.head, &saved, &mut findings);
        }
        if let Some(policy) = &self.policy {
            let report_files =
                self.report.iter().flat_map(|folder| ["checkpoint.txt", "report.tlog-proof"].map(|name| folder.join(name)));
            let files: Vec<PathBuf> =
                self.proof.iter().chain(&self.checkpoint).cloned().chain(report_files).chain(boundaries).collect();
            findings.push(policy, witnesses::verify(policy, &files)?);
        }
        print_results(session, &findings, keys)?;
        if self.report.is_some() && bundle.is_none() {
            session.out.warn("the report's counts and verdicts were not recomputed; give an export of its period with --bundle");
        }
        Ok(())
    }

    fn verify_bundle(
        &self,
        path: &Path,
        report: Option<&VerifiedReport>,
        saved: &[(&Path, TreeHead)],
        findings: &mut Findings,
    ) -> Result<(), Failure> {
        let mut recount = report.map(Recount::new);
        let mut lists = Vec::new();
        for file in &self.readers {
            lists.push(read_text(file)?.and_then(|text| ReaderList::parse(&text)));
        }
        let bundle = SignedBundle::read(path, &mut findings.history, |leaf| {
            if let Some(recount) = &mut recount {
                recount.add(leaf);
            }
            lists.iter_mut().flatten().for_each(|list| list.add(leaf));
        })?;
        let bundle = match bundle {
            Ok(bundle) => bundle,
            Err(why) => {
                findings.push(path, Err(why));
                return Ok(());
            }
        };
        if self.needs_recount() || saved.is_empty() {
            findings.push(path, bundle.describe());
        } else {
            for (_, head) in saved {
                findings.push(path, bundle.require_checkpoint(head));
            }
        }
        // With only a report, the export needs no separate link check, because `Recount::finish` ties it to the report.
        findings.ends.extend(bundle.end().filter(|_| report.is_none() || !lists.is_empty()));
        if let Some((folder, recount)) = self.report.as_deref().zip(recount) {
            findings.push(folder, recount.finish(&bundle));
        }
        for (file, list) in self.readers.iter().zip(lists) {
            findings.push(file, list.and_then(|list| list.finish(&bundle)));
        }
        Ok(())
    }
}

/// Rejects a report that is not linked to the auditor's saved checkpoints. A cluster whose disks were rolled back still signs
/// valid reports, and only that link rules this out.
fn require_link(folder: &Path, head: &TreeHead, saved: &[(&Path, TreeHead)], findings: &mut Findings) {
    let Some((file, other)) = saved.iter().find(|(_, other)| !findings.history.are_linked([head, other].map(prefix))) else {
        return;
    };
    let report_file = folder.join("checkpoint.txt");
    let (older, newer) =
        if other.last() <= head.last() { (*file, report_file.as_path()) } else { (report_file.as_path(), *file) };
    let why = format!(
        "it is not linked to {}: add --proof with the consistency proof of `holdfast audit prove --from {} --checkpoint {}`; a cluster \
         that cannot give one was rewritten, rolled back or restored",
        file.display(),
        older.display(),
        newer.display()
    );
    findings.reject(folder, why);
}

/// Rejects consistency proofs that do not start from a given checkpoint: nodes that rewrite the log can sign a new "older"
/// checkpoint too. The first `proofs` results belong to proofs, and the rest to checkpoints and the report.
fn require_given_start(results: &mut [(PathBuf, Result<VerifiedClaim, VerifyError>)], proofs: usize) {
    let (proofs, checkpoints) = results.split_at_mut(proofs);
    let valid = checkpoints.iter().filter_map(|(_, result)| result.as_ref().ok());
    let given: Vec<Value> = valid.map(|proven| proven.document["checkpoint"].clone()).collect();
    for (_, result) in proofs {
        let old = result.as_ref().ok().and_then(|proven| proven.document.get("old"));
        if old.is_some_and(|old| !given.contains(old)) {
            *result = Err("its older checkpoint is not one of those given with --checkpoint".to_owned().into());
        }
    }
}

fn read_keys(path: &Path) -> Result<KeyFile, Failure> {
    let parsed =
        read_text(path)?.and_then(|text| KeyFile::parse(&text).map_err(|why| evidence::explain_parse_error(&text, &why)));
    parsed.map_err(|why| Failure::usage(format!("cannot use {}", path.display()), why, "give a file of `holdfast audit keys`"))
}

fn print_results(session: &Session, findings: &Findings, keys: Option<&KeyFile>) -> Result<(), Failure> {
    let Findings { results, history, ends } = findings;
    let is_linked = history.contradiction.is_none() && history.are_linked(ends.iter().copied());
    let to_json = |(path, result): &(PathBuf, Result<VerifiedClaim, VerifyError>)| {
        let mut document =
            result.as_ref().map_or_else(|why| json!({ "error": why.to_string() }), |proven| proven.document.clone());
        document["file"] = path.display().to_string().into();
        document["valid"] = (result.is_ok() && keys.is_some()).into();
        if result.as_ref().is_err_and(VerifyError::is_too_new) {
            document["newer"] = true.into();
        }
        document
    };
    let failed =
        results.iter().filter_map(|(path, result)| Some((path, result.as_ref().err()?))).min_by_key(|(_, why)| why.is_too_new());
    let files: Vec<Value> = results.iter().map(to_json).collect();
    let fingerprint = keys.map(KeyFile::fingerprint);
    let document = json!({
        "sound": failed.is_none() && keys.is_some(),
        "trusted": keys.is_some(),
        "linked": is_linked,
        "keys_fingerprint": fingerprint,
        "files": files,
    });
    session.out.show(&document, |out| {
        results.iter().try_for_each(|(path, result)| {
            let verdict = match result {
                Ok(_) if keys.is_none() => "NOT VERIFIED: no damage was found, but no trusted key shows who signed it".to_owned(),
                Ok(proven) => format!("valid: {}", proven.claim),
                Err(why) if why.is_too_new() => format!("NOT VERIFIED: {why}"),
                Err(why) => format!("INVALID: {why}"),
            };
            writeln!(out, "{}", sanitize(&format!("{}: {verdict}", path.display())))
        })
    })?;
    if let Some((path, why)) = failed {
        let (what, hint) = if why.is_too_new() {
            ("was not verified", "verify it with a newer release of Holdfast, not with the script in its folder")
        } else {
            ("failed verification", "do not rely on it; keep it, and ask for a new copy")
        };
        return Err(
            Failure::new(Exit::Integrity, sanitize(&format!("{} {what}", path.display())), sanitize(&why.to_string())).hint(hint)
        );
    }
    if !is_linked {
        session
            .out
            .warn("the files are not linked, so they could be of different histories; add consistency proofs or a full export");
    }
    let gap = "the signatures were checked only with keys from the same files, which anyone can create";
    coverage::require_complete(keys.is_none().then_some(gap))
        .map_err(|failure| failure.hint("give --keys with a file of `holdfast audit keys` from a source that you trust"))
}
