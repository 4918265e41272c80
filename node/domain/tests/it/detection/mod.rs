//! Tests of the anomaly detector with synthetic audit records.

mod month;
mod rules;
mod workload;

use node_domain::areas::protection::{Canary, Finding, Protection, ProtectionEvent, ProtectionRow, Rule};
use node_domain::areas::{Area, AreaEvent};
use node_domain::detection::Detector;
use node_domain::ids::{EnvironmentName, PrincipalName, SecretId, Stamp};
use node_domain::operation::Operation;
use node_domain::{Event, Rejection};
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// A Monday, 00:00 UTC, in seconds since 1970.
const START: u64 = 1_790_553_600;
const CANARY: u64 = 9_999;

/// A detector, and the records that it is given.
struct Journal {
    detector: Detector,
    findings: Vec<Finding>,
    seq: u64,
    denial: Vec<u8>,
}

/// The principal and the source of a request, such as `1/10.0.0.1`.
type Client<'a> = (&'a str, &'a str);

impl Journal {
    fn new(rules: &[Rule]) -> Journal {
        Journal::with(rules, Vec::new())
    }

    fn with(rules: &[Rule], rows: Vec<ProtectionRow>) -> Journal {
        let environment = EnvironmentName::parse("production").unwrap();
        let created_by = PrincipalName::parse("root").unwrap();
        let mut settings = Protection::default();
        settings.load_row(ProtectionRow::Canary(
            Canary { environment, secret: SecretId(CANARY), created_by, created: Stamp(0) }.into(),
        ));
        rows.into_iter().for_each(|row| settings.load_row(row));
        Journal {
            detector: Detector::for_replay(&settings, rules),
            findings: Vec::new(),
            seq: 0,
            denial: denial_detail("no rule allows it"),
        }
    }

    /// `ms` counts from [`START`].
    fn add(&mut self, ms: u64, actor: &str, source: &str, secret: u64, subject: &str, what: (Operation, Outcome, &[u8])) {
        self.seq += 1;
        let (operation, outcome, detail) = what;
        let leaf = Leaf {
            cluster: [0; 16],
            epoch: 1,
            seq: self.seq,
            stamp_us: (START * 1000 + ms) * 1000,
            operation: operation as u16,
            outcome,
            version: 1,
            secret: if outcome == Outcome::Done { secret } else { 0 },
            policies: 0,
            accessor: if actor.starts_with("store/") { [0; 12] } else { [1; 12] },
            request: [0; 16],
            actor,
            source,
            environment: "production",
            subject,
            reason: "",
            detail: if outcome != Outcome::Done && detail.is_empty() { &self.denial } else { detail },
        };
        self.detector.observe(&leaf, &mut self.findings);
    }

    /// Reads these secrets, ten a second.
    fn read(&mut self, second: u64, client: Client<'_>, secrets: impl IntoIterator<Item = u64>) {
        self.add_all(second, client, secrets, (Operation::SecretRead, Outcome::Done, &[]));
    }

    fn deny(&mut self, second: u64, client: Client<'_>, secrets: impl IntoIterator<Item = u64>) {
        self.add_all(second, client, secrets, (Operation::SecretRead, Outcome::Denied, &[]));
    }

    fn add_all(
        &mut self,
        second: u64,
        client: Client<'_>,
        secrets: impl IntoIterator<Item = u64>,
        what: (Operation, Outcome, &[u8]),
    ) {
        for (index, secret) in (0..).zip(secrets) {
            self.add(second * 1000 + index * 100, client.0, client.1, secret, &format!("s{secret}"), what);
        }
    }

    fn lift(&mut self, second: u64, who: &str) {
        let subject = "protection/1".to_owned();
        let principal = PrincipalName::parse(who).unwrap();
        let event =
            Event::Area(AreaEvent::Protection(ProtectionEvent::Lifted { subject, id: 1, principal, reason: String::new() }));
        self.add_all(
            second,
            ("root", "1/10.0.0.1"),
            [0],
            (Operation::ProtectionLift, Outcome::Done, &codec::encode(Kind::Event, &event)),
        );
    }

    /// Removes and returns the findings so far, formatted as `rule subject`.
    fn take_findings(&mut self) -> Vec<String> {
        self.findings.drain(..).map(|finding| format!("{} {}", finding.rule.word(), finding.subject)).collect()
    }
}

/// The detail of a denial.
fn denial_detail(why: &str) -> Vec<u8> {
    let [principal, capability, subject, environment] = ["a", "read", "b", "production"].map(str::to_owned);
    let rejection = Rejection::Denied { principal, capability, subject, environment, why: why.to_owned() };
    let event =
        Event::Refused { operation: Operation::SecretRead, environment: String::new(), subject: String::new(), rejection };
    codec::encode(Kind::Event, &event)
}
