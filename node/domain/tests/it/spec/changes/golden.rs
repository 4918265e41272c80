//! Stored bytes never change.

use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::Event;
use node_domain::areas::AreaEvent;
use node_domain::areas::changes::{ChangesEvent as E, ChangesRow as R, Closure, Outcome, ProposingLogin, RequestRef};
use node_domain::areas::exposures::VersionId;
use node_domain::command::Selection;
use node_domain::guard::Difference;
use node_domain::ids::{Accessor, SecretId, Stamp};
use proto_record::codec::{self, Kind};
use std::sync::Arc;

fn with_every_step() -> ChangeRequest {
    let steps = [
        Step::Put(max_versions(3)),
        Step::Patch,
        Step::Rollback { to: 1 },
        Step::Copy { from: path("b") },
        Step::Delete(Selection::Newest),
        Step::Undelete(these(&[1])),
        Step::Destroy(Selection::All),
        Step::Metadata(described("d")),
        Step::Move { to: path("c") },
    ];
    let reviewed = Some(ReviewedState { secret: SecretId(7), newest: 2, updated: Stamp(4) });
    let items = steps.map(|step| ChangeItem {
        path: path("a"),
        step,
        reviewed,
        other_reviewed: None,
        difference: Some(Difference::default()),
    });
    ChangeRequest {
        id: 9,
        change: Change::Secrets { environment: environment(HOME), items: items.to_vec() },
        reason: "r".into(),
        requested_by: principal("paul"),
        makers: vec![principal("root")],
        created: Stamp(5),
        approved_by: vec![principal("bea")],
        closure: Some(Closure { by: Some(principal("paul")), outcome: Outcome::Cancelled }),
    }
}

#[test]
fn events_and_rows_keep_their_bytes() {
    let rule = folder_rule("pay/", 2, &["ana", "schedule:pay/", "route:rds"]);
    let sealed = uninitialized_world().seal("v");
    let request = || RequestRef::to(&with_every_step());
    let login = ProposingLogin { accessor: Accessor([3; 12]), address: Some([10, 0, 0, 7].into()) };
    let events = [
        E::RuleSet { rule: rule.clone() },
        E::RuleRemoved { environment: environment(HOME), folder: "pay/".into() },
        E::Proposed { request: request(), proposal: Box::new(with_every_step()), sealed: vec![(0, sealed.clone())] },
        E::Approved { request: request() },
        E::Closed {
            request: request(),
            outcome: Outcome::Applied { approvers: vec![principal("bea")], needed: 1, versions: vec![3] },
        },
        E::Closed { request: request(), outcome: Outcome::Rejected { reason: "r".into() } },
        E::Closed { request: request(), outcome: Outcome::Expired },
        E::Rewrapped { request: request(), item: 1, sealed: Box::new(sealed.clone()) },
        E::Exempted { environment: environment(HOME), path: path("a"), grant: Some(4) },
        E::ViewerAdded { environment: environment(HOME), id: 9, viewer: principal("bea") },
        E::Seen {
            environment: environment(HOME),
            id: 9,
            viewer: principal("bea"),
            version: VersionId { secret: SecretId(7), number: 3 },
        },
        E::AutoApplyRequested { request: request(), login },
        E::RuleSet { rule: auto_apply::automatic_rule("pay/") },
    ];
    let of_rule = ChangeRequest { change: Change::Rule { before: rule.clone(), after: None }, ..with_every_step() };
    let rows = [
        R::Rule(Arc::new(rule)),
        R::Request(Arc::new(of_rule)),
        R::Value((9, 0), Arc::new(sealed)),
        R::ProtectedSince(Stamp(6)),
        R::Viewers(9, vec![principal("bea")]),
        R::Login(9, login),
    ];
    let events = events.map(|event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Changes(event))));
    let mut lines: Vec<_> = events.iter().enumerate().map(|(index, bytes)| (format!("Event/{index}"), hex(bytes))).collect();
    lines.extend(rows.iter().enumerate().map(|(index, row)| (format!("Row/{index}"), hex(&codec::encode(Kind::Row, row)))));
    assert_golden("changes", &lines);
}
