//! Writes and verifies the folder of a report.
//!
//! `SHA256SUMS` lists every file. Its own digest is the subject of an `audit.report` record, which `report.tlog-proof` proves. So
//! the nodes' signatures cover each byte of the report. That record is newer than `checkpoint.txt`, so `report.consistency-proof`
//! shows that both belong to the same history.

use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use proto_proof::{KeyFile, TreeHead, sha256_hex};
use serde_json::{Value, json};

use super::{
    catalog::{self, Catalog},
    model::FORMAT,
    render::Templates,
};
use crate::{
    commands::audit::{
        evidence::{self, VerifiedClaim, VerifyError, decode_text, read_bytes},
        history::History,
    },
    exit::Failure,
};

pub(super) const CHECKPOINT: &str = "checkpoint.txt";
pub(super) const KEYS: &str = "keys.txt";
pub(super) const REPORT: &str = "report.json";
pub(super) const MANIFEST_PROOF: &str = "report.tlog-proof";
pub(super) const CONSISTENCY_PROOF: &str = "report.consistency-proof";
const MANIFEST: &str = "SHA256SUMS";
/// The number of the operation `audit.report`.
const AUDIT_REPORT: u64 = 525;
/// The fields of a listed record that must equal those in its proof. The name of an operation is not part of a record.
const PROVEN_FIELDS: [&str; 10] =
    ["seq", "time", "actor", "source", "operation_number", "environment", "subject", "version", "outcome", "reason"];

/// The files of a report, buffered in memory until all of them are ready.
pub(super) struct Folder {
    path: PathBuf,
    files: BTreeMap<String, String>,
}

impl Folder {
    /// Refuses a folder that has contents, before any work is done.
    pub(super) fn new(path: &Path) -> Result<Folder, Failure> {
        let folder = Folder { path: path.to_owned(), files: BTreeMap::new() };
        match std::fs::read_dir(path).map(|mut entries| entries.next().is_none()) {
            Ok(true) => Ok(folder),
            Ok(false) => Err(folder.write_error(&io::Error::new(ErrorKind::AlreadyExists, "the folder is not empty"))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(folder),
            Err(error) => Err(folder.write_error(&error)),
        }
    }

    pub(super) fn add(&mut self, name: &str, text: String) {
        self.files.insert(name.to_owned(), text);
    }

    /// Lists the files so far as `sha256sum` does, and returns the digest of that list.
    pub(super) fn add_manifest(&mut self) -> String {
        let lines: Vec<String> =
            self.files.iter().map(|(name, text)| format!("{}  {name}\n", sha256_hex(text.as_bytes()))).collect();
        let manifest = lines.concat();
        let digest = sha256_hex(manifest.as_bytes());
        self.add(MANIFEST, manifest);
        digest
    }

    pub(super) fn write(&self) -> Result<(), Failure> {
        std::fs::create_dir_all(self.path.join("evidence")).map_err(|error| self.write_error(&error))?;
        self.files
            .iter()
            .try_for_each(|(name, text)| std::fs::write(self.path.join(name), text))
            .map_err(|error| self.write_error(&error))
    }

    fn write_error(&self, error: &io::Error) -> Failure {
        Failure::io(format!("cannot write the report to {}", self.path.display()), error)
    }
}

/// A report whose files, proofs and controls are valid. Its counts may still be wrong.
pub(crate) struct VerifiedReport {
    pub(crate) head: TreeHead,
    /// The checkpoint of [`MANIFEST_PROOF`], if the folder has no [`CONSISTENCY_PROOF`]. Earlier releases wrote none.
    pub(crate) unlinked: Option<TreeHead>,
    pub(super) content: Value,
    pub(super) catalog: Catalog,
    pub(super) records: BTreeMap<u64, Value>,
}

/// Verifies a report folder. Without `trusted` keys, those in the folder are used. `controls` is the digest of the expected
/// custom controls.
pub(crate) fn verify(
    path: &Path,
    trusted: Option<&KeyFile>,
    controls: Option<&str>,
    history: &mut History,
) -> Result<Result<(VerifiedReport, VerifiedClaim), VerifyError>, Failure> {
    std::fs::read_dir(path).map_err(|error| Failure::io(format!("cannot read {}", path.display()), &error))?;
    Ok(verify_files(path, trusted, controls, history))
}

fn verify_files(
    path: &Path,
    trusted: Option<&KeyFile>,
    controls: Option<&str>,
    history: &mut History,
) -> Result<(VerifiedReport, VerifiedClaim), VerifyError> {
    let read = |name: &str| read_file(path, name);
    let keys = match trusted {
        Some(keys) => keys.clone(),
        None => KeyFile::parse(&decode_text(&read(KEYS)?)?).map_err(|why| format!("{KEYS}: {why}"))?,
    };
    let mut verified = |name: &str| {
        let proven = decode_text(&read(name)?).and_then(|text| history.add_proof(&path.join(name), &text, Some(&keys)));
        proven.map(|(head, proven)| (head, proven.document)).map_err(|why| format!("{name}: {why}"))
    };
    let (receipt_head, receipt_proof) = verified(MANIFEST_PROOF)?;
    let manifest = read(MANIFEST)?;
    let receipt = receipt_proof["record"].clone();
    if receipt["operation_number"] != AUDIT_REPORT
        || receipt["outcome"] != "done"
        || receipt["subject"] != format!("sha256:{}", sha256_hex(&manifest))
    {
        return Err(format!("{MANIFEST} is not the one that {MANIFEST_PROOF} proves").into());
    }
    let manifest = String::from_utf8_lossy(&manifest);
    let listed = verify_manifest(path, &manifest)?;
    let report: Value = serde_json::from_slice(&read(REPORT)?).unwrap_or_default();
    let newer_format = report["format"].as_u64().filter(|format| *format > FORMAT);
    let no_records = serde_json::Map::new();
    let records = if newer_format.is_some() { Some(&no_records) } else { report["evidence"].as_object() };
    let records =
        records.filter(|_| listed.contains_key(REPORT)).ok_or_else(|| format!("{REPORT} is not the report of this folder"))?;
    let checkpoint = decode_text(&read(CHECKPOINT)?).and_then(|text| evidence::verify_checkpoint(&text, &keys));
    let (head, checkpoint) = checkpoint.map_err(|why| format!("{CHECKPOINT}: {why}"))?;
    for (seq, record) in records {
        let name = record["proof"].as_str().filter(|name| listed.contains_key(name));
        let (_, proof) = verified(name.ok_or_else(|| format!("record {seq} has no proof"))?)?;
        if proof["checkpoint"] != checkpoint.document["checkpoint"] {
            return Err(format!("the proof of record {seq} is not for {CHECKPOINT}").into());
        }
        if !matches_proof(seq, record, &proof["record"]) {
            return Err(format!("record {seq} in {REPORT} differs from its proof").into());
        }
    }
    let link = path.join(CONSISTENCY_PROOF).exists().then(|| verified(CONSISTENCY_PROOF)).transpose()?;
    let unlinked = link.is_none().then_some(receipt_head);
    let is_mismatch = link.is_some_and(|(new, proof)| new != receipt_head || proof["old"] != checkpoint.document["checkpoint"]);
    if is_mismatch || receipt["seq"].as_u64() <= Some(head.last()) {
        return Err(format!("{MANIFEST_PROOF} is not shown to continue the log of {CHECKPOINT}").into());
    }
    history.add_checkpoint(path, &head);
    if let Some(format) = newer_format {
        return Err(VerifyError::TooNew(format!("it has format {format}, and the newest known one is {FORMAT}")));
    }
    if report["checkpoint"]["root"] != checkpoint.document["checkpoint"]["root"] {
        return Err(format!("{REPORT} is not for {CHECKPOINT}").into());
    }
    let records = records.values().filter_map(|record| Some((record["seq"].as_u64()?, record.clone()))).collect();
    let catalog = Catalog::from_report(&report).ok_or_else(|| format!("the controls in {REPORT} are malformed"))?;
    super::notices::verify(&report, &catalog, &records)?;
    let verified = VerifiedReport { head, unlinked, content: report, catalog, records };
    let proven = verify_presentation(&verified, controls, &listed, &receipt, &checkpoint)?;
    Ok((verified, proven))
}

/// Checks the controls and the page of a report whose files and proofs are valid.
fn verify_presentation(
    VerifiedReport { content: report, catalog, records, .. }: &VerifiedReport,
    controls: Option<&str>,
    listed: &BTreeMap<&str, &str>,
    receipt: &Value,
    checkpoint: &VerifiedClaim,
) -> Result<VerifiedClaim, VerifyError> {
    let digest = catalog.digest(&report["format"]);
    verify_controls(&digest, controls, &report["generator"])?;
    let is_rendered = verify_layout(report, listed)?;
    let claim = describe(receipt, listed.len(), records.len(), is_rendered);
    let document = json!({
        "kind": "report",
        "files": listed.len(),
        "proofs": records.len(),
        "record": receipt,
        "checkpoint": checkpoint.document["checkpoint"],
        "controls_digest": digest,
        "page_verified": is_rendered,
    });
    Ok(VerifiedClaim { claim, document })
}

fn describe(receipt: &Value, files: usize, records: usize, is_rendered: bool) -> String {
    let by = receipt["actor"].as_str().unwrap_or_default();
    let at = receipt["time"].as_str().unwrap_or_default();
    let caveat =
        if is_rendered { "" } else { "; its page and tables come from a custom or earlier template, so rely on report.json" };
    format!("{files} files are as {by} recorded them at {at}, and {records} records are proven{caveat}")
}

/// Whether the record that is listed under `seq` is the proven one.
fn matches_proof(seq: &str, listed: &Value, proven: &Value) -> bool {
    let name = listed["operation"].as_str().unwrap_or_default();
    let unnamed = format!("operation {}", proven["operation_number"]);
    let is_known = evidence::OPERATIONS.lines().any(|line| line.split(':').next() == Some(name));
    // Accept a numeric operation name on either side: the release that wrote the report, or this release, may predate the
    // operation.
    let is_named = proven["operation"] == name || name == unnamed || (proven["operation"] == unnamed && !is_known);
    is_named
        && proven["seq"].as_u64() == seq.parse::<u64>().ok()
        && PROVEN_FIELDS.iter().all(|field| !proven[*field].is_null() && proven[*field] == listed[*field])
}

fn read_file(folder: &Path, name: &str) -> Result<Vec<u8>, String> {
    read_bytes(&folder.join(name)).unwrap_or_else(|failure| Err(failure.why().to_owned())).map_err(|why| format!("{name}: {why}"))
}

/// Returns the digest of each listed file, by its name.
fn verify_manifest<'a>(folder: &Path, manifest: &'a str) -> Result<BTreeMap<&'a str, &'a str>, String> {
    let listed: BTreeMap<&str, &str> =
        manifest.lines().map(|line| line.split_once("  ").unwrap_or(("", line))).map(|(digest, name)| (name, digest)).collect();
    for (name, digest) in &listed {
        if name.split('/').any(|part| part.is_empty() || part == "..") || sha256_hex(&read_file(folder, name)?) != *digest {
            return Err(format!("{name} was changed after the report was made"));
        }
    }
    Ok(listed)
}

/// Accepts only built-in controls, or those with the `expected` digest. An edited filter could hide records, so the auditor must
/// approve custom controls.
fn verify_controls(digest: &str, expected: Option<&str>, generator: &Value) -> Result<(), VerifyError> {
    let parse_version =
        |release: &str| release.split(['.', '-', '+']).take(3).map(|part| part.parse().ok()).collect::<Option<Vec<u64>>>();
    let release = generator.as_str().and_then(|text| text.strip_prefix("holdfast ")).unwrap_or_default();
    match expected {
        Some(expected) if !expected.eq_ignore_ascii_case(digest) => {
            Err(format!("its controls have the digest {digest}, not the one given with --controls").into())
        }
        None if !catalog::is_built_in(digest) && parse_version(release) > parse_version(env!("CARGO_PKG_VERSION")) => {
            Err(VerifyError::TooNew(format!("it says that holdfast {release} wrote it, and its controls are unknown")))
        }
        None if !catalog::is_built_in(digest) => Err(format!(
            "its controls are not the built-in ones of this or an earlier release; if you have reviewed and accept its questions and \
             filters, give --controls {digest}"
        ).into()),
        _ => Ok(()),
    }
}

/// Renders the page and tables again and compares their digests. Returns `false`, without comparing, if the report has another
/// layout.
fn verify_layout(report: &Value, listed: &BTreeMap<&str, &str>) -> Result<bool, String> {
    let malformed = |failure: Failure| format!("{REPORT} cannot be rendered: {}", failure.why());
    let templates = Templates::load(None).map_err(malformed)?;
    if report["layout_digest"] != templates.layout_digest() {
        return Ok(false);
    }
    for (name, text) in templates.render(report).map_err(malformed)? {
        if listed.get(name).is_none_or(|digest| *digest != sha256_hex(text.as_bytes())) {
            return Err(format!("{name} does not say what {REPORT} says"));
        }
    }
    Ok(true)
}
