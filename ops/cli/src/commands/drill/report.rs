//! The drill report: a JSON document signed with the cluster's key, and a text summary.
//!
//! The document is one line of JSON, and one line with the public key and the Ed25519 signature.

use std::{
    io::{self, Write},
    path::Path,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use serde::Serialize;
use storage_backup::Restorable;
use storage_crypto::{Signer, hex};

use super::scratch::RestoreOutput;

const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/drill report\n";

/// The result of one step or check. `what` is its label, and `after_ms` is the time since the drill started, or 0 if it is not
/// timed.
#[derive(Serialize)]
pub(super) struct Step {
    what: String,
    passed: bool,
    detail: String,
    after_ms: u64,
}

impl Step {
    pub(super) fn elapsed_ms(started: Instant) -> u64 {
        u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

/// The results of a drill. `made_ms` is the report's creation time.
#[derive(Serialize)]
pub(super) struct Report {
    schema: &'static str,
    from: String,
    pub(super) made_ms: u64,
    pub(super) revision: u64,
    pub(super) secrets: u64,
    values: u64,
    pub(super) restorable: Option<Restorable>,
    /// The number of audit records from before the restore point that were recovered and verified.
    pub(super) audit_records: u64,
    bytes: u64,
    files: Vec<String>,
    chain: String,
    state_digest: String,
    /// Time from the start of the drill until the first secret was read.
    pub(super) recovered_ms: u64,
    pub(super) total_ms: u64,
    steps: Vec<Step>,
    /// The restore's warnings, such as a file that it had to bypass.
    warnings: Vec<String>,
    /// The restore's notes, such as on the seal that it used.
    notes: Vec<String>,
    /// What the drill could not test, unless the user has accepted that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) gap: Option<String>,
}

impl Report {
    pub(super) fn new(from: &str) -> Report {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64);
        Report {
            schema: "holdfast/v1/drill",
            from: from.to_owned(),
            made_ms: now,
            revision: 0,
            secrets: 0,
            values: 0,
            restorable: None,
            audit_records: 0,
            bytes: 0,
            files: Vec::new(),
            chain: String::new(),
            state_digest: String::new(),
            recovered_ms: 0,
            total_ms: 0,
            steps: Vec::new(),
            warnings: Vec::new(),
            notes: Vec::new(),
            gap: None,
        }
    }

    pub(super) fn record_restore(&mut self, restored: &RestoreOutput, after_ms: u64) {
        self.revision = restored.revision;
        self.secrets = restored.secrets;
        self.values = restored.values;
        self.restorable.clone_from(&restored.restorable);
        self.bytes = restored.bytes;
        self.files = restored.files.clone();
        self.chain = restored.chain.clone();
        self.state_digest = restored.state_digest.clone();
        self.warnings.clone_from(&restored.warnings);
        self.notes.clone_from(&restored.notes);
        let what = "the snapshots are intact, signed, and restore to the expected state".to_owned();
        let detail = if self.warnings.is_empty() { "" } else { "see the warnings, and run `holdfast snapshot save`" };
        self.steps.push(Step { what, passed: true, detail: detail.to_owned(), after_ms });
    }

    pub(super) fn record_step(&mut self, label: &str, after_ms: u64) {
        self.steps.push(Step { what: label.to_owned(), passed: true, detail: String::new(), after_ms });
    }

    pub(super) fn record_check(&mut self, label: &str, passed: bool, detail: impl Into<String>) {
        self.steps.push(Step { what: label.to_owned(), passed, detail: detail.into(), after_ms: 0 });
    }

    pub(super) fn fail(&mut self, label: &str, detail: &str) {
        self.record_check(label, false, detail);
    }

    pub(super) fn passed(&self) -> bool {
        !self.steps.is_empty() && self.steps.iter().all(|step| step.passed)
    }

    /// Returns the report as one line of JSON, followed by a line with the public key and signature.
    pub(super) fn sign(&self, signer: &Signer) -> Vec<u8> {
        // Strings and numbers always serialize.
        let json = serde_json::to_vec(self).unwrap_or_default();
        let signature = signer.sign(&[SIGNED_CONTEXT, &json].concat());
        let line = format!("\n{} {}\n", signer.public(), hex::encode(&signature));
        [&json[..], line.as_bytes()].concat()
    }

    pub(super) fn write_text(&self, out: &mut dyn Write, path: &Path) -> io::Result<()> {
        for step in &self.steps {
            let mark = if step.passed { "ok    " } else { "failed" };
            let after = if step.after_ms > 0 { format!(" ({:.1} s)", step.after_ms as f64 / 1000.0) } else { String::new() };
            let detail = if step.detail.is_empty() { String::new() } else { format!(": {}", step.detail) };
            writeln!(out, "{mark}  {}{detail}{after}", step.what)?;
        }
        if self.revision > 0 {
            writeln!(
                out,
                "{} secrets, {} values, {} bytes at record {}; the first secret after {:.1} s",
                self.secrets,
                self.values,
                self.bytes,
                self.revision,
                self.recovered_ms as f64 / 1000.0
            )?;
        }
        self.restorable.iter().try_for_each(|restorable| writeln!(out, "{restorable}"))?;
        writeln!(out, "signed report: {}", path.display())
    }
}

/// Returns the hash that identifies a signed report in the journal.
pub(super) fn digest(signed: &[u8]) -> [u8; 32] {
    *blake3::hash(signed).as_bytes()
}
