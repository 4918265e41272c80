//! The stored bytes of detection and protection.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::protection::{Canary, Closure, Escalation, Progress, ProtectionEvent, ProtectionRow, Rule, Silence};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::{SecretId, Stamp};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn rule(kind: RuleKind) -> Arc<Rule> {
    Arc::new(Rule {
        kind,
        enabled: true,
        threshold: 1,
        window_ms: 2,
        factor: 3,
        learning_ms: 4,
        actions: vec![Action::RateLimit, Action::Suspend, Action::Rotate, Action::Seal],
        duration_ms: 5,
        reads_per_minute: 6,
        escalate_after_ms: 7,
        escalate_actions: vec![Action::Seal],
        updated: Stamp(8),
    })
}

fn measure() -> Arc<Measure> {
    Arc::new(Measure {
        id: 1,
        action: Action::Seal,
        rule: RuleKind::Volume,
        principal: principal("mal"),
        environment: Some(environment(HOME)),
        text: "t".into(),
        alert: 2,
        begins: Stamp(3),
        ends: Stamp(4),
        reads_per_minute: 5,
        minute: (Stamp(6), 7),
        rotated: 8,
        not_rotated: 9,
        closure: Some(Closure { at: Stamp(10), lifted_by: Some(principal("ana")) }),
    })
}

#[test]
fn the_bytes_of_protection_events_and_rows_never_change() {
    use {ProtectionEvent as E, ProtectionRow as R};
    let s = || "s".to_owned();
    let ana = || principal("ana");
    let production = || environment(HOME);
    let secret = SecretId(5);
    let principal = "a*".to_owned();
    let secrets = "b:*".to_owned();
    let reason = "r".to_owned();
    let silence =
        Arc::new(Silence { id: 1, rule: RuleKind::Canary, principal, secrets, reason, created_by: ana(), ends: Stamp(2) });
    let rule_kind = RuleKind::Volume;
    let text = "t".to_owned();
    let finding = Arc::new(Finding {
        counts_replicas: false,
        rule: rule_kind,
        record: 1,
        at: Stamp(2),
        subject: s(),
        text,
        principal: Some(ana()),
        environment: Some(production()),
    });
    let events = [
        ("Silenced", E::Silenced { silence: silence.clone() }),
        ("Unsilenced", E::Unsilenced { id: 1 }),
        ("CanaryAdded", E::CanaryAdded { environment: production(), path: path("a"), secret }),
        ("CanaryRemoved", E::CanaryRemoved { environment: production(), path: path("a"), secret }),
        ("Detected", E::Detected { finding: finding.clone(), escalation: Some((3, Stamp(4))) }),
        ("Escalated", E::Escalated { subject: s(), alert: 1 }),
        ("Settled", E::Settled { subject: s(), alert: 1 }),
        ("Imposed", E::Imposed { subject: s(), measure: measure() }),
        ("Lifted", E::Lifted { subject: s(), id: 1, principal: ana(), reason: "r".into() }),
        ("Ended", E::Ended { subject: s(), id: 1 }),
        ("RotationsStarted", E::RotationsStarted { subject: s(), id: 1, rotated: 2, not_rotated: 3 }),
        ("SecretsCounted", E::SecretsCounted { principal: ana(), secrets: vec![secret], ends: Stamp(1) }),
        ("ReadsCounted", E::ReadsCounted { subject: s(), id: 1, begins: Stamp(2), reads: 3 }),
    ];
    let rows = [
        ("Rule", R::Rule(rule(RuleKind::Volume))),
        ("Silence", R::Silence(silence)),
        ("Canary", R::Canary(Arc::new(Canary { environment: production(), secret, created_by: ana(), created: Stamp(1) }))),
        ("Measure", R::Measure(measure())),
        ("Escalation", R::Escalation(Arc::new(Escalation { alert: 1, due: Stamp(2), finding }))),
        ("CountedRead", R::CountedRead((Stamp(1), ana(), secret))),
        ("Progress", R::Progress(Progress { reported: Some((1, RuleKind::Volume)), configured: 2 })),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let rules =
        RuleKind::ALL.iter().map(|kind| (format!("RuleSet/{}", kind.word()), E::RuleSet { subject: s(), rule: rule(*kind) }));
    let events = rules.chain(events.map(|(name, event)| (name.to_owned(), event)));
    let events = events.map(|(name, event)| (name, hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Protection(event))))));
    let rows = rows.map(|(name, row)| {
        (format!("Row/{name}"), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Protection(row))))))
    });
    assert_golden("protection", &events.chain(rows).collect::<Vec<_>>());
}
