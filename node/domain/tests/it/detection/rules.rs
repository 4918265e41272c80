//! Each rule at its threshold, and the bounds of the detector.

use super::*;
use node_domain::areas::protection::{Action, RuleKind, Silence};
use node_domain::detection::TRACKED_MIN;

const ANA: Client<'static> = ("ana", "1/10.1.0.1 program=holdfast");
const BEN: Client<'static> = ("ben", "2/10.1.0.2");
const NO_FINDINGS: [&str; 0] = [];

/// `count` reads, spread over the secrets 1 to 20.
fn usual_reads(count: u64) -> impl Iterator<Item = u64> {
    (0..count).map(|index| 1 + index % 20)
}

/// For ten days, `ana` has read this often at 09:00.
fn journal_with_baseline(reads: u64) -> Journal {
    let mut journal = Journal::new(&[]);
    (0..10).for_each(|day| journal.read(day * DAY + 9 * HOUR, ANA, usual_reads(reads)));
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal
}

#[test]
fn the_eleventh_denial_is_one_finding_with_its_numbers() {
    let mut journal = Journal::new(&[]);
    journal.deny(0, ANA, 1..=10);
    journal.deny(11 * MINUTE, ANA, 1..=10);
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.deny(12 * MINUTE, ANA, 11..=200);
    assert_eq!(journal.findings[0].text, "ana had 11 denied requests within 10m, the last from 10.1.0.1; the threshold is 10");
    assert_eq!(journal.findings[0].environment, None, "a denial must not lead to a seal");
    assert_eq!(journal.take_findings(), ["denials ana"]);
}

#[test]
fn a_large_push_to_a_store_is_reported_without_a_principal_to_restrict() {
    let mut journal = Journal::new(&[Rule { enabled: true, threshold: 5, ..RuleKind::DistinctSecrets.defaults() }]);
    journal.read(0, ("store/aws", "1"), 1..=300);
    assert!(journal.findings.iter().all(|finding| finding.principal.is_none()));
    assert_eq!(journal.take_findings(), ["new-secrets store/aws"]);
}

#[test]
fn violations_are_counted_once_their_rule_is_on() {
    let mut journal = Journal::new(&[Rule { enabled: true, ..RuleKind::Violations.defaults() }]);
    journal.add_all(0, ANA, 1..=2, (Operation::SecretRead, Outcome::Violation, &[]));
    assert_eq!(journal.take_findings(), ["violations ana"]);
}

#[test]
fn unauthenticated_requests_and_denials_caused_by_a_suspension_are_ignored() {
    let mut journal = Journal::new(&[]);
    journal.deny(0, ("-", "1/10.1.0.1"), [1; 100]);
    assert_eq!(journal.detector.principal_count(), 0);
    journal.add_all(
        20,
        ANA,
        [1; 100],
        (Operation::SecretRead, Outcome::Denied, &denial_detail("the principal is suspended by …")),
    );
    journal.deny(40, BEN, [1]);
    assert_eq!(journal.take_findings(), NO_FINDINGS);
}

#[test]
fn volume_is_compared_with_the_principals_own_peak() {
    let mut journal = journal_with_baseline(100);
    journal.read(10 * DAY + 9 * HOUR, ANA, usual_reads(400));
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.read(10 * DAY + 9 * HOUR + MINUTE, ANA, usual_reads(1));
    let text =
        "ana made 401 reads within 10m, the last in production from 10.1.0.1; its previous peak is 100, and its threshold is 400";
    assert_eq!(journal.findings[0].text, text);
}

#[test]
fn fifteen_hundred_reads_of_a_new_principal_are_found_and_then_learned() {
    let mut journal = Journal::new(&[]);
    (0..12).for_each(|step| journal.read(step * 10 * MINUTE, ANA, usual_reads(1_500)));
    assert_eq!(journal.take_findings(), ["volume ana"]);
    journal.read(DAY, ANA, usual_reads(1_500));
    assert_eq!(journal.take_findings(), NO_FINDINGS);
}

#[test]
fn replicas_count_as_one_but_a_loop_among_them_is_found() {
    let mut journal = journal_with_baseline(20);
    let morning = 10 * DAY + 9 * HOUR;
    for pod in 0..30 {
        journal.read(morning + pod * 30, ("ana", &format!("1/10.1.7.{pod}")), 1..=45);
    }
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.read(morning + 15 * MINUTE, ("ana", "1/10.1.7.3"), usual_reads(400));
    assert_eq!(journal.take_findings(), ["volume ana"]);
}

#[test]
fn distinct_secrets_count_however_many_clients_share_the_work() {
    let mut journal = journal_with_baseline(20);
    for client in 0..40 {
        journal.read(
            10 * DAY + 9 * HOUR + client,
            ("ana", &format!("1/10.1.7.{client}")),
            (1..=10).map(|index| client * 10 + index),
        );
    }
    assert_eq!(journal.take_findings(), ["new-secrets ana", "volume ana"]);
}

#[test]
fn a_secret_that_many_replicas_poll_is_reported_for_information_until_one_of_them_loops() {
    let mut journal = Journal::new(&[]);
    for second in 0..HOUR {
        journal.read(second, ("ana", &format!("1/10.1.7.{}", second % 200)), [1]);
    }
    journal.read(HOUR, ANA, [1; 1_001]);
    let found: Vec<_> = journal.findings.iter().map(|finding| (finding.counts_replicas, finding.principal.is_some())).collect();
    assert_eq!(found, [(true, false), (false, true)]);
}

#[test]
fn secrets_are_new_unless_the_principal_has_read_or_written_them() {
    let mut journal = journal_with_baseline(5);
    let morning = 10 * DAY + 9 * HOUR;
    journal.add_all(morning, ANA, 100..200, (Operation::SecretPut, Outcome::Done, &[]));
    journal.read(morning + MINUTE, ANA, (100..200).chain(200..250));
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.read(morning + 2 * MINUTE, ANA, [250]);
    assert_eq!(journal.take_findings(), ["new-secrets ana"]);
}

#[test]
fn reads_far_from_the_usual_hours_are_found_across_the_full_hour() {
    let mut journal = journal_with_baseline(20);
    // One earlier night does not make the hour usual.
    journal.read(10 * DAY + 3 * HOUR, ANA, usual_reads(2));
    journal.read(10 * DAY + 12 * HOUR, ANA, usual_reads(40));
    journal.read(11 * DAY + 3 * HOUR - 10, ANA, usual_reads(20));
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.read(11 * DAY + 3 * HOUR + 10, ANA, usual_reads(11));
    assert!(journal.findings[0].text.contains("from 03:00 UTC; its usual hours are 09-10 UTC"), "{:?}", journal.findings);
}

#[test]
fn a_network_is_new_unless_it_is_shared_or_the_principal_moves_often() {
    let mut journal = journal_with_baseline(1);
    ["a", "b", "c"].into_iter().for_each(|who| journal.read(10 * DAY, (who, "1/172.16.0.1"), [1]));
    for source in ["1/10.1.200.7", "1/172.16.3.3", "1/unknown", "1/203.0.113.9 program=holdfast break-glass:7"] {
        journal.read(10 * DAY + 9 * HOUR, ("ana", source), [1]);
    }
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    // She knows two networks, so the rule waits for two weeks. With three, it waits for three.
    journal.read(15 * DAY + 9 * HOUR, ("ana", "1/2001:db8:7:1::1"), [1]);
    assert!(journal.findings[0].text.contains("the new network 2001:db8:7::/48"), "{:?}", journal.findings);
    journal.read(30 * DAY + 9 * HOUR, ("ana", "1/198.51.100.1"), [1]);
    assert_eq!(journal.take_findings(), ["new-network ana"]);
}

#[test]
fn a_secrets_finding_blames_only_a_principal_that_made_most_of_its_accesses() {
    let mut journal = Journal::new(&[]);
    journal.deny(0, ANA, [1; 10]);
    journal.deny(10, BEN, [1]);
    journal.read(HOUR, BEN, [2; 1_000]);
    assert_eq!(journal.findings.len(), 1);
    journal.read(HOUR + 30 * MINUTE, BEN, [2]);
    let blamed: Vec<_> = journal.findings.iter().map(|finding| finding.principal.as_ref().map(PrincipalName::as_str)).collect();
    assert_eq!(blamed, [None, Some("ben")]);
    assert_eq!(journal.take_findings(), ["secret-failures production:s1", "secret-reads production:s2"]);
}

#[test]
fn a_finding_recurs_after_its_restriction_expires_and_counters_reset_when_it_is_lifted() {
    let mut journal =
        Journal::new(&[Rule { actions: vec![Action::RateLimit], duration_ms: 60_000, ..RuleKind::Denials.defaults() }]);
    [0, 30, 70].into_iter().for_each(|second| journal.deny(second, ANA, 1..=11));
    assert_eq!(journal.take_findings(), ["denials ana"; 2]);
    journal.lift(80, "ana");
    journal.deny(81, ANA, 1..=10);
    assert_eq!(journal.take_findings(), NO_FINDINGS);
    journal.deny(83, ANA, [11]);
    assert_eq!(journal.take_findings(), ["denials ana"]);
}

#[test]
fn a_silence_covers_its_rule_and_principal_until_it_expires() {
    let created_by = PrincipalName::parse("root").unwrap();
    let ends = Stamp((START + MINUTE) * 1_000_000);
    let silence = Silence {
        id: 1,
        rule: RuleKind::Denials,
        principal: "a*".into(),
        secrets: String::new(),
        reason: "r".into(),
        created_by,
        ends,
    };
    let mut journal = Journal::with(&[], vec![ProtectionRow::Silence(silence.into())]);
    journal.deny(0, ANA, 1..=20);
    journal.deny(5, BEN, 1..=20);
    assert_eq!(journal.take_findings(), ["denials ben"]);
    journal.deny(MINUTE, ANA, [1]);
    assert_eq!(journal.take_findings(), ["denials ana"]);
}

#[test]
fn a_replay_shows_whom_a_limit_on_distinct_secrets_would_have_stopped() {
    let mut journal = Journal::new(&[Rule { enabled: true, threshold: 20, ..RuleKind::DistinctSecrets.defaults() }]);
    journal.read(0, ANA, usual_reads(100));
    journal.read(20, BEN, 1..=30);
    assert_eq!(journal.take_findings(), ["distinct-secrets ben"]);
}

#[test]
#[allow(clippy::print_stdout, reason = "the manual quotes these figures")]
fn memory_is_bounded_and_no_baseline_is_lost_among_a_hundred_thousand_principals() {
    let mut journal = journal_with_baseline(100);
    let add_principals = |journal: &mut Journal, principals: std::ops::Range<u64>| {
        for number in principals {
            let who = format!("p{number}");
            let source = format!("1/2001:{:x}:{:x}::1", number >> 16, number & 0xffff);
            journal.add(
                10 * DAY * 1000 + number,
                &who,
                &source,
                number + 10_000,
                &who,
                (Operation::SecretRead, Outcome::Done, &[]),
            );
        }
        let count = journal.detector.principal_count();
        let bytes = journal.detector.memory_bytes();
        println!("{count} principals remembered, each with its own secret and network: {} MiB", bytes >> 20);
        (count, bytes)
    };
    let (count, bytes) = add_principals(&mut journal, 0..100_000);
    assert!(count == 100_001 && bytes < 80 << 20, "{count}, {bytes}");
    journal.read(10 * DAY + 9 * HOUR, ANA, usual_reads(401));
    assert_eq!(journal.take_findings(), ["volume ana"]);
    let (count, bytes) = add_principals(&mut journal, 40_000_000..40_229_000);
    assert!(count <= 2 * TRACKED_MIN && bytes < 160 << 20, "{count}, {bytes}");
}
