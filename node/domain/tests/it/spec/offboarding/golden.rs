//! The stored bytes of offboarding.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::entities::EntityId;
use node_domain::areas::offboarding::{
    Holding, IssuedCredential, IssuedCredentials, ItemKind, Left, MachineAccess, OffboardingEvent as E, OffboardingRow as Row,
    Ownership,
};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::ids::Stamp;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};

#[test]
fn events_and_rows_keep_their_bytes() {
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    let event =
        |name: &str, event| (name.to_owned(), hex(codec::encode(Kind::Event, &Event::Area(AreaEvent::Offboarding(event)))));
    let row = |name: &str, row| {
        (format!("Row/{name}"), hex(codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Offboarding(row))))))
    };
    let mut lines = vec![
        event("TokensRevoked", E::TokensRevoked { principal: principal("ana") }),
        event("LoginsRevoked", E::LoginsRevoked { principal: principal("machine/ci") }),
        event("Paused", E::Paused { subject: "s".into(), item: id("route:production:apps") }),
        event("Transferred", E::Transferred { subject: "s".into(), item: id(PIPELINE), owner: principal("ben") }),
        row("PausedPipeline", Row::PausedPipeline("shop".into())),
        row("StaleAlias", Row::StaleAlias(EntityId([3; 16]))),
    ];
    let ownership = Ownership { owner: principal("ana"), editor: principal("ben"), is_owner_deleted: true };
    lines.extend(ItemKind::OWNED.map(|kind| row(kind.word(), Row::Owner(ItemId::global(kind, "a"), ownership.clone()))));
    lines.push(row("Readmitted", Row::Readmitted(principal("jwt/idp/ana"))));
    let item = id("certificate:production:web");
    let holders = vec![principal("ana")];
    let listed = vec![IssuedCredential { name: "0a".into(), expires: Stamp(2) }];
    let issued = Holding::Issued(IssuedCredentials { listed, others_expire: Some(Stamp(1)) });
    let machine = Holding::Machine(MachineAccess { first_login: Stamp(1), last_login: Stamp(2), ended: Some(Stamp(3)) });
    lines.extend([
        event("SignedOff", E::SignedOff { subject: "s".into(), item: item.clone(), holders, reason: "r".into() }),
        event("AccessEnded", E::AccessEnded { principal: principal("ana") }),
        row("Holding/Issued", Row::Holding((principal("ana"), item), issued)),
        row("Holding/Machine", Row::Holding((principal("ana"), id("machine:ci")), machine)),
        row("Untracked", Row::Untracked(true, Stamp(1))),
        row("Left", Row::Left(principal("ana"), Left { since: Stamp(1), access_ended: Some(Stamp(2)) })),
    ]);
    assert_golden("offboarding", &lines);
}
