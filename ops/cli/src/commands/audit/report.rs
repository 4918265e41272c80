//! `holdfast audit report`: evidence for the controls of a compliance framework, in a folder that can be verified offline.
//!
//! The server counts records by operation and outcome. `ops/cli/report/controls.toml` maps those counts to controls, and the
//! templates beside it define the layout.

mod approvals;
mod catalog;
mod cluster_state;
mod counts;
pub(super) mod folder;
mod identities;
mod model;
mod notices;
pub(super) mod recount;
mod render;
mod reviews;
mod stored;
mod tables;
mod verdict;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use clap::{Args, ValueEnum};
use proto_client::{Client, v1};
use proto_proof::Proof;
use serde_json::{Value, json};

use super::{checkpoint, evidence, export};
use crate::{
    exit::{ErrorContext, Exit, Failure},
    output::time,
    settings::Session,
};
use catalog::Catalog;
use cluster_state::Names;
use counts::Counts;
use folder::Folder;
use render::Templates;
pub(crate) use tables::list_to_csv;

/// Proofs per request. Each may need a file from the archive, so only a few finish within the deadline.
const PROOFS_PER_CALL: usize = 8;

/// Writes a report.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast audit report --framework soc2 --since 2026-01-01 --until 2027-01-01 --out soc2-2026
  holdfast audit report --framework pci --since 90d --out pci-q4
  holdfast audit verify --report soc2-2026 --keys holdfast.keys

Each assertion ends in pass, exception or not covered. A report is evidence for an auditor: it does not state that a system is compliant.")]
pub(crate) struct Report {
    /// The framework whose controls the report answers.
    #[arg(long, ignore_case = true)]
    framework: Framework,
    /// Start of the period: a date, a time, or a duration before now (default: the first record).
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    since: Option<u64>,
    /// End of the period, exclusive: a date means the midnight at which it begins (default: now).
    #[arg(long, value_name = "TIME", value_parser = time::parse_time)]
    until: Option<u64>,
    /// The folder to create. It must not exist, or be empty.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// A folder with your own controls.toml, report.html or README.txt, which replace the built-in ones.
    #[arg(long, value_name = "DIR")]
    template: Option<PathBuf>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Framework {
    /// SOC 2: CC6.1 to CC6.3, CC6.6, CC6.7, CC7.2 and CC8.1.
    Soc2,
    /// HIPAA: 45 CFR 164.312.
    Hipaa,
    /// PCI DSS: requirements 3, 8 and 10.
    Pci,
    /// GDPR: article 32.
    Gdpr,
}

impl Framework {
    fn word(self) -> &'static str {
        match self {
            Framework::Soc2 => "soc2",
            Framework::Hipaa => "hipaa",
            Framework::Pci => "pci",
            Framework::Gdpr => "gdpr",
        }
    }
}

impl Report {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.since.unwrap_or(0) >= self.until.unwrap_or(u64::MAX).min(time::now_ms()) {
            let why = "--since must be in the past, and before --until";
            return Err(Failure::usage("cannot report on this period", why, "give a period such as --since 365d"));
        }
        let templates = Templates::load(self.template.as_deref())?;
        let catalog = Catalog::parse(templates.controls.as_deref().unwrap_or(catalog::CURRENT), self.framework.word())?;
        let mut folder = Folder::new(&self.out)?;
        let client = session.client().await?;
        let checkpoint = checkpoint::create(session, &client).await?;
        let from_ms = self.since.unwrap_or(0);
        let to_ms = self.until.unwrap_or(0);
        let request = v1::SummarizeRequest { from_ms, to_ms, from_seq: 0, to_seq: checkpoint.last_seq };
        let mut names = Names::new();
        let (counts, mut summary) = Counts::fetch(session, &client, request, &mut names).await?;
        if catalog.has_check(approvals::CHECK) {
            let period_ms = from_ms..self.until.unwrap_or(u64::MAX);
            summary.checks.push(approvals::fetch(&client, period_ms, counts.oldest, checkpoint.last_seq).await?);
        }
        let end_ms = if to_ms < checkpoint.signed_at_ms { to_ms.saturating_sub(1) } else { 0 };
        let mut claims = cluster_state::fetch(session, &summary, end_ms, &mut names).await?;
        let mut wanted: BTreeSet<u64> = catalog.questions.values().flat_map(|question| counts.evidence(question)).collect();
        wanted.extend([counts.oldest, checkpoint.last_seq]);
        wanted.extend(notices::fetch(&client, &catalog, &counts, &request).await?);
        if let Some(until) = self.until {
            // An export of the period ends with this record, so its proof shows that the export and the report come from the same
            // log.
            wanted.extend(export::first_since(&client, until).await?.filter(|seq| *seq <= checkpoint.last_seq));
        }
        let records = add_evidence(&client, &mut folder, &wanted, &checkpoint.text).await?;
        let keys = checkpoint::fetch_keys(session, &client).await?;
        claims["requested"] = json!({ "since": time::utc(from_ms), "until": time::utc(to_ms) });
        claims["generated_at"] = time::utc(checkpoint.signed_at_ms).into();
        claims["generator"] = concat!("holdfast ", env!("CARGO_PKG_VERSION")).into();
        claims["layout_digest"] = templates.layout_digest().into();
        claims["checkpoint"] = checkpoint::to_json(&checkpoint);
        claims["keys_fingerprint"] = keys.fingerprint.into();
        notices::add_to(&mut claims, &catalog, &counts, &records);
        if catalog.has_check(reviews::CHECK) {
            claims["checks"][reviews::CHECK] = reviews::check(&counts);
        }
        let sources = model::Sources {
            format: model::FORMAT,
            catalog: &catalog,
            counts: &counts,
            records: &records,
            last: checkpoint.last_seq,
            claims: &claims,
        };
        let mut report = sources.report();
        report["names"] = cluster_state::referenced_names(&report, &names);
        folder.add(folder::CHECKPOINT, checkpoint.text.clone());
        folder.add(folder::KEYS, keys.text);
        templates.render(&report)?.into_iter().for_each(|(name, text)| folder.add(name, text));
        folder.add("verify-audit.py", render::VERIFIER.to_owned());
        folder.add(folder::REPORT, format!("{report:#}\n"));
        let digest = folder.add_manifest();
        let manifest_proof = record_manifest(session, &client, &digest).await?;
        match prove_consistency(&client, &checkpoint, &manifest_proof).await? {
            Some(proof) => folder.add(folder::CONSISTENCY_PROOF, proof),
            None => session
                .out
                .warn("earlier records were reattached meanwhile, so the proofs are not linked; create the report again"),
        }
        folder.add(folder::MANIFEST_PROOF, manifest_proof);
        folder.write()?;
        self.print_summary(session, &report, &digest)
    }

    fn print_summary(&self, session: &Session, report: &Value, digest: &str) -> Result<(), Failure> {
        let totals = &report["totals"];
        let page = self.out.join("report.html");
        if report["period"]["is_incomplete"] == true {
            session.out.warn("the cluster has no records for the beginning of this period; the report says so");
        }
        if let Some(controls) = report["controls_digest"].as_str().filter(|controls| !catalog::is_built_in(controls)) {
            session.out.warn(&format!("the controls are not the built-in ones, so verification needs --controls {controls}"));
        }
        let folder = self.out.display().to_string();
        let verdicts = &report["verdicts"];
        let document =
            json!({ "folder": folder, "digest": digest, "totals": totals, "verdicts": verdicts, "period": report["period"] });
        let message = format!(
            "wrote {} (records: {}; assertions: {} pass, {} exception, {} not covered); README.txt beside it says how to verify it",
            page.display(),
            totals["records"],
            verdicts["pass"],
            verdicts["exception"],
            verdicts["not_covered"]
        );
        session.out.done(&document, &message)?;
        let gaps = report["coverage"]["gaps"].as_array().into_iter().flatten().filter_map(|gap| gap["text"].as_str());
        crate::output::coverage::require_complete(gaps)
    }
}

/// Adds a proof for each record, and returns the record fields from those proofs.
async fn add_evidence(
    client: &Client,
    folder: &mut Folder,
    wanted: &BTreeSet<u64>,
    checkpoint: &str,
) -> Result<BTreeMap<u64, Value>, Failure> {
    let mut records = BTreeMap::new();
    for chunk in wanted.iter().copied().collect::<Vec<_>>().chunks(PROOFS_PER_CALL) {
        let request = v1::ProveRequest { records: chunk.to_vec(), checkpoint: checkpoint.to_owned() };
        for proof in client.proofs().prove(request).await.context(|| "prove the evidence".to_owned())?.proofs {
            let invalid = |why| Failure::new(Exit::Integrity, "the cluster sent an invalid proof", why);
            let mut record = evidence::verify_proof(&proof.text, None).map_err(invalid)?.document["record"].take();
            let name = format!("evidence/{}.tlog-proof", proof.record);
            record["proof"] = name.as_str().into();
            records.insert(proof.record, record);
            folder.add(&name, proof.text);
        }
    }
    Ok(records)
}

/// Records the digest of the manifest in the journal, and returns the proof of that record.
async fn record_manifest(session: &Session, client: &Client, digest: &str) -> Result<String, Failure> {
    let proofs = client.proofs();
    let action = || "record the report in the journal".to_owned();
    let record = proofs.record_report(v1::RecordReportRequest { digest: digest.to_owned() }).await.context(action)?.record;
    let request = v1::ProveRequest { records: vec![record], checkpoint: String::new() };
    let mut response = checkpoint::retry_until_signed(session, || proofs.prove(request.clone())).await.context(action)?;
    Ok(response.proofs.pop().unwrap_or_default().text)
}

/// Proves that the checkpoint in `manifest_proof` extends `old`. Returns `None` if their trees begin at different records.
async fn prove_consistency(client: &Client, old: &v1::Checkpoint, manifest_proof: &str) -> Result<Option<String>, Failure> {
    let Ok(Proof::Inclusion(proof)) = Proof::parse(manifest_proof) else {
        return Err(Failure::new(Exit::Integrity, "the cluster sent an invalid proof", "it is not an inclusion proof"));
    };
    if proof.checkpoint.head.origin.first != old.first_seq {
        return Ok(None);
    }
    let request = v1::ProveConsistencyRequest { old_checkpoint: old.text.clone(), new_checkpoint: proof.checkpoint.to_string() };
    let response = client.proofs().prove_consistency(request).await.context(|| "link the report to its checkpoint".to_owned())?;
    Ok(Some(response.text))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The known operations come from a golden file, so a new one is known only once that file is blessed.
    #[test]
    fn the_built_in_controls_of_every_framework_name_only_known_operations() {
        for framework in Framework::value_variants() {
            assert!(!Catalog::parse(catalog::CURRENT, framework.word()).unwrap().questions.is_empty());
        }
    }

    #[test]
    fn the_verifiers_know_the_built_in_controls() {
        for framework in Framework::value_variants() {
            let digest = Catalog::parse(catalog::CURRENT, framework.word()).unwrap().digest(&model::FORMAT.into());
            assert!(catalog::is_built_in(&digest), "add {digest} to BUILT_IN_CONTROLS in ops/audit/verify-audit.py");
        }
    }

    #[test]
    fn a_control_with_an_unknown_operation_is_refused() {
        let controls = catalog::CURRENT.replace("\"group.sync\"", "\"group.snyc\"");
        assert!(Catalog::parse(&controls, "soc2").is_err());
    }
}
