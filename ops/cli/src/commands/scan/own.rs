//! `holdfast scan --own`: finds the values that are stored in the cluster. Only keyed hashes travel in either direction.

mod detector;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use ops_scan::{Confidence, Report, Scanner, Skipped};
use proto_client::{Client, v1};

use crate::{
    exit::{ErrorContext, Exit, Failure},
    resolver::{Purpose, resolve},
    settings::Session,
};
use detector::{IndexDetector, RULE};

/// The cluster's limit for one request.
const MATCHES_PER_REQUEST: usize = 100;

/// The scan index (keyed hashes of stored values) of one environment or folder, exported for one scan.
pub(super) struct ExportedIndex {
    client: Client,
    environment: String,
    prefix: String,
    /// The totals of all pages, without their entries.
    index: v1::ScanIndex,
    detector: Arc<IndexDetector>,
}

impl ExportedIndex {
    pub(super) async fn export(session: &Session, prefix: String) -> Result<ExportedIndex, Failure> {
        let client = session.client().await?;
        let (environment, prefix) = resolve(session, &client, &prefix, Purpose::Folder).await?;
        let mut index = v1::ScanIndex::default();
        let mut entries = Vec::new();
        loop {
            let cursor = index.next_cursor.clone();
            let request = v1::ExportScanIndexRequest { environment: environment.clone(), prefix: prefix.clone(), cursor };
            let mut page =
                client.scan().export_index(request).await.context(|| format!("get the scan index of {environment}"))?;
            entries.append(&mut page.entries);
            index = v1::ScanIndex {
                indexed: index.indexed + page.indexed,
                without_consent: index.without_consent + page.without_consent,
                unsuitable: index.unsuitable + page.unsuitable,
                ..page
            };
            if index.next_cursor.is_empty() {
                break;
            }
        }
        let malformed = || Failure::new(Exit::Unexpected, "cannot use the scan index", "its key or a tag has the wrong length");
        let detector = Arc::new(IndexDetector::new(&index.key, entries).ok_or_else(malformed)?);
        Ok(ExportedIndex { client, environment, prefix, index, detector })
    }

    pub(super) fn add_to(&self, scanner: Scanner) -> Scanner {
        scanner.with_detector(self.detector.clone())
    }

    /// Has the cluster verify the findings, which records them and raises alerts. Updates their descriptions from its verdicts.
    pub(super) async fn confirm(&self, session: &Session, report: &mut Report) {
        let proofs: BTreeSet<String> =
            report.findings.iter().filter(|finding| finding.rule == RULE).map(|finding| finding.description.clone()).collect();
        let mut verdicts = BTreeMap::new();
        if let Err(failure) = self.report_matches(&proofs, &mut verdicts).await {
            self.skip(report, format!("some matches were not verified or recorded: {}", failure.why()), true);
        }
        for finding in report.findings.iter_mut().filter(|finding| finding.rule == RULE) {
            let verdicts = verdicts.get(&finding.description).map(Vec::as_slice);
            if verdicts.is_some_and(<[_]>::is_empty) {
                finding.confidence = Confidence::Medium;
            }
            finding.description = self.describe(verdicts);
        }
        let advice: BTreeSet<String> = verdicts.values().flatten().filter_map(|verdict| self.advice(verdict)).collect();
        advice.iter().for_each(|advice| session.out.note(advice));
        self.list_omissions(session, report);
    }

    /// Sends the matches to the cluster, and collects the confirmed verdicts by proof.
    async fn report_matches(
        &self,
        proofs: &BTreeSet<String>,
        verdicts: &mut BTreeMap<String, Vec<v1::ScanVerdict>>,
    ) -> Result<(), Failure> {
        let mut pending = Vec::new();
        for (name, (proof, entries)) in self.detector.matches().iter().filter(|(name, _)| proofs.contains(*name)) {
            let matched = |number: &usize| v1::ScanMatch {
                handle: self.detector.entry(*number).handle.clone(),
                proof: Bytes::copy_from_slice(proof),
            };
            pending.extend(entries.iter().map(|number| (name.clone(), matched(number))));
        }
        for batch in pending.chunks(MATCHES_PER_REQUEST) {
            let request = v1::ReportScanMatchesRequest {
                environment: self.environment.clone(),
                prefix: self.prefix.clone(),
                export_id: self.index.export_id.clone(),
                matches: batch.iter().map(|(_, matched)| matched.clone()).collect(),
            };
            let response = self.client.scan().report_matches(request).await.context(|| "report the matches".to_owned())?;
            for ((name, _), verdict) in batch.iter().zip(response.verdicts) {
                verdicts.entry(name.clone()).or_default().extend(verdict.confirmed.then_some(verdict));
            }
        }
        Ok(())
    }

    fn describe(&self, verdicts: Option<&[v1::ScanVerdict]>) -> String {
        let environment = &self.environment;
        let name = |verdict: &v1::ScanVerdict| {
            let replaced = if verdict.current { "" } else { " (replaced since)" };
            match verdict.path.as_str() {
                "" => format!("a secret in {environment} that you may not list{replaced}"),
                path => format!("{environment}:{path} v{}{replaced}", verdict.version),
            }
        };
        match verdicts {
            None => format!("Unverified match of a value in {environment}"),
            Some([]) => format!("Part of a value in {environment}"),
            Some(verdicts) => {
                format!("Value of {}", Vec::from_iter(verdicts.iter().map(name).collect::<BTreeSet<_>>()).join(", "))
            }
        }
    }

    fn advice(&self, verdict: &v1::ScanVerdict) -> Option<String> {
        let environment = &self.environment;
        let path = &verdict.path;
        verdict.current.then(|| match (path.is_empty(), verdict.rotatable) {
            (true, _) => "the cluster raised an alert that names each secret that you may not list".to_owned(),
            (false, true) => format!("replace {path}: holdfast rotate now {path} -e {environment} --emergency --reason leaked"),
            (false, false) => format!("revoke {path}, and store a new value: holdfast secret put {path} -e {environment}"),
        })
    }

    fn list_omissions(&self, session: &Session, report: &mut Report) {
        let v1::ScanIndex { indexed, without_consent, unsuitable, .. } = self.index;
        let total = indexed + without_consent + unsuitable;
        session.out.note(&format!("looked for the values of {indexed} of {total} secrets in {}", self.environment));
        if without_consent > 0 {
            let reason = format!(
                "{without_consent} of {total} secrets, whose values might be guessable; their owner can include them with `holdfast \
                 scan consent`"
            );
            self.skip(report, reason, false);
        }
        if unsuitable > 0 {
            self.skip(
                report,
                format!("{unsuitable} of {total} secrets, whose values are too short, too long or PEM blocks"),
                false,
            );
        }
    }

    /// Records an omission in the report. It goes first, because table output lists only the first few omissions.
    fn skip(&self, report: &mut Report, reason: String, incomplete: bool) {
        report.complete &= !incomplete;
        report.skipped.insert(0, Skipped { path: format!("{}:{}*", self.environment, self.prefix), reason, incomplete });
    }
}
