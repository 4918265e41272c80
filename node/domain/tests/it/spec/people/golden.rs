//! The bytes of the area's events and rows.

use super::*;
use crate::golden::{assert_golden, hex};
use node_domain::Event;
use node_domain::areas::administration::Grantee;
use node_domain::areas::people::{
    Absence, DistinctPair, LoginProfile, Ownership, PeopleEvent, PeopleRow, ProviderChange, RoleHistory,
};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

#[test]
fn the_bytes_of_events_and_rows_about_people_never_change() {
    let name = "Ana".to_owned();
    let username = "a".to_owned();
    let attributes =
        Attributes { name, username, groups: Some(vec!["ops".into()]), factors: vec!["otp".into()], mfa: true, ..stated("ana") };
    let profile = Arc::new(LoginProfile {
        principal: principal(ANA),
        provider: "oidc".into(),
        attributes,
        former_names: vec!["b".into()],
        reassigned: Some(Stamp(4)),
        updated: Stamp(5),
    });
    let pair = Arc::new(DistinctPair { logins: [principal("ana"), principal(ANA)], created: Stamp(6) });
    let role = Arc::new(RoleHistory {
        issuer: called("idp"),
        authors: Some(vec![principal("ida")]),
        updated: Stamp(7),
        proves_mfa: true,
    });
    let change = Arc::new(ProviderChange {
        role: Grantee::Issuer(called("idp")),
        authors: vec![principal("ida")],
        is_by_unrestricted: true,
        before: Some([3; 32]),
        since: Stamp(8),
        undone: Some(Stamp(9)),
    });
    let absences = vec![Absence { provider: "ldap".into(), witnesses: vec![principal(LEA)] }];
    let ownership = Arc::new(Ownership { login: principal("ana"), owners: vec![principal(ANA)], absences, updated: Stamp(10) });
    let events = [
        ("ProfileSet", PeopleEvent::ProfileSet(profile.clone())),
        ("ProfileForgotten", PeopleEvent::ProfileForgotten(principal(ANA))),
        ("LoginRefused", PeopleEvent::LoginRefused { subject: "idp".into(), cause: "why".into() }),
        ("MarkedDistinct", PeopleEvent::MarkedDistinct { subject: "both".into(), pair: pair.clone() }),
        ("RoleWritten", PeopleEvent::RoleWritten(role.clone())),
        ("RoleDeleted", PeopleEvent::RoleDeleted(called("idp"))),
        ("ProviderChanged", PeopleEvent::ProviderChanged(change.clone())),
        ("ProviderChangeCleared", PeopleEvent::ProviderChangeCleared(change.role.clone())),
        ("FormerLoginsSet", PeopleEvent::FormerLoginsSet { login: principal(ANA), former: vec![principal("ana")] }),
        ("OwnerAccepted", PeopleEvent::OwnerAccepted(ownership.clone())),
        ("NoOwnerConfirmed", PeopleEvent::NoOwnerConfirmed(ownership.clone())),
        ("OwnersRequired", PeopleEvent::OwnersRequired(Stamp(11))),
    ];
    let rows = [
        ("Row/Profile", PeopleRow::Profile(profile)),
        ("Row/Distinct", PeopleRow::Distinct(pair)),
        ("Row/Role", PeopleRow::Role(role)),
        ("Row/ProviderChange", PeopleRow::ProviderChange(change)),
        ("Row/FormerLogins", PeopleRow::FormerLogins(principal(ANA), vec![principal("ana")])),
        ("Row/Ownership", PeopleRow::Ownership(ownership)),
        ("Row/OwnersRequired", PeopleRow::OwnersRequired(Stamp(11))),
    ];
    let events = events.map(|(name, event)| (name, codec::encode(Kind::Event, &Event::Area(AreaEvent::People(event)))));
    let rows = rows.map(|(name, row)| (name, codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::People(row))))));
    let lines: Vec<_> = events.into_iter().chain(rows).map(|(name, bytes)| (name.to_owned(), hex(&bytes))).collect();
    assert_golden("people", &lines);
}
