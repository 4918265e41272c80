//! Temporary grants expire, and the stored forms do not change. `ops/cli/e2e/test_administration.py` tests the requests.

use super::break_glass::{by, create_user, identity, logged_in};
use super::*;
use crate::golden::{assert_golden, hex};
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::areas::administration::{
    AdminChange, AdminRequest, Administration, AdministrationCommand, AdministrationEvent, AdministrationRow,
    AdministrationSystemCommand, Admission, AdmissionSource, GrantRecord, GrantTerms, Grantee, PolicyEdit, PolicyGrant,
    PolicyRemoval, Workload,
};
use node_domain::areas::changes::Change;
use node_domain::areas::entities::EntityId;
use node_domain::areas::{Area, AreaCommand, AreaEvent, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::{IdentityCommand, PasswordChange};
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};
use std::sync::Arc;

const TTL_MS: u64 = 60_000;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let sample = match operation {
        Operation::PolicyGrant => Sample::Asked(with_guest(AdministrationCommand::Grant(grant()))),
        Operation::PolicyGrantList => Sample::Asked(with_guest(AdministrationCommand::ListGrants)),
        Operation::UserConfirm => Sample::Asked(with_guest(AdministrationCommand::Confirm(guest()))),
        Operation::PolicyGrantEnd => Sample::Itself(Box::new(|world| {
            world.establish_all([with_guest(AdministrationCommand::Grant(grant()))]);
            expire_after(2 * TTL_MS)(world)
        })),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

fn guest() -> IdentityName {
    IdentityName::parse("guest").unwrap()
}

fn grant() -> PolicyGrant {
    PolicyGrant { to: Grantee::User(guest()), policies: vec![policy("shared")], ttl_ms: TTL_MS }
}

/// First creates a user who has chosen their own password.
fn with_guest(command: AdministrationCommand) -> Request {
    Box::new(move |world| {
        world.establish_all([put_policy("guests", vec![rule("list", "none")]), create_user("guest", &["guests"])]);
        logged_in("guest")(world);
        let user = world.state.identity().user(&guest()).unwrap();
        let change = PasswordChange { name: guest(), password: user.password.clone().unwrap(), proven: Some(user.credential) };
        by("guest", identity(IdentityCommand::SetPassword(change)))(world);
        Command::Area(Box::new(AreaCommand::Administration(command)))
    })
}

fn expire_after(ms: u64) -> Request {
    Box::new(move |world| {
        world.now = world.now.plus_ms(ms);
        let record = Box::new(world.state.areas().administration.grants().next().unwrap().clone());
        Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Administration(AdministrationSystemCommand::Expire(
            record,
        )))))
    })
}

#[test]
fn a_temporary_grant_is_removed_with_its_tokens_when_it_expires_and_not_before() {
    let world =
        given([done(put_policy("shared", vec![])), done(with_guest(AdministrationCommand::Grant(grant()))), logged_in("guest")]);
    let world = world.when("root", expire_after(0)).then_fails_with("expired grant to user/guest does not exist");
    assert!(world.state.token(&world.credential("guest")).unwrap().policies.contains(&policy("shared")));
    let world = world.when("root", expire_after(2 * TTL_MS)).then_is_done();
    assert!(world.state.token(&world.credential("guest")).is_none());
    assert_eq!(world.state.identity().user(&guest()).unwrap().grants.policies, [policy("guests")]);
    assert_eq!(world.state.areas().administration.grants().count(), 0);
}

#[test]
fn a_temporary_grant_is_not_listed_once_its_policy_is_removed() {
    let world = with_temporary_grants();
    assert_eq!(world.state.effective_grants().count(), 3);
    let mut grants = world.state.identity().user(&guest()).unwrap().grants.clone();
    grants.policies.retain(|name| *name == policy("extra"));
    let world = world.and(done(identity(IdentityCommand::SetUserGrants { name: guest(), grants })));
    assert_eq!(world.state.effective_grants().map(|record| record.policy.as_str()).collect::<Vec<_>>(), ["extra"]);
}

fn end_grant(grantee: Option<&str>, policies: &[&str]) -> Request {
    let grantee = grantee.map(|text| Grantee::parse(text).unwrap());
    let command = AdministrationCommand::EndGrant { grantee, policies: policies.iter().map(|name| policy(name)).collect() };
    Box::new(|_| Command::Area(Box::new(AreaCommand::Administration(command))))
}

/// Root has granted `shared`, `extra` and `freeze` to the guest for a limited time. `freeze` has a deny rule.
fn with_temporary_grants() -> World {
    let freeze = node_domain::policy::Rule { deny: true, ..rule("update", "*") };
    let grant = PolicyGrant { policies: ["shared", "extra", "freeze"].map(policy).to_vec(), ..grant() };
    given([
        done(put_policy("shared", vec![])),
        done(put_policy("extra", vec![])),
        done(put_policy("freeze", vec![freeze])),
        done(with_guest(AdministrationCommand::Grant(grant))),
        logged_in("guest"),
    ])
}

#[test]
fn the_grantee_or_the_requester_ends_a_temporary_grant_with_its_tokens() {
    for (who, grantee) in [("guest", None), ("guest", Some("user/guest")), ("root", Some("user/guest"))] {
        let world = with_temporary_grants().when(who, end_grant(grantee, &["shared", "extra"])).then_is_done();
        assert!(world.state.token(&world.credential("guest")).is_none());
        assert_eq!(world.state.identity().user(&guest()).unwrap().grants.policies, [policy("guests"), policy("freeze")]);
        assert_eq!(world.state.areas().administration.grants().count(), 1);
    }
}

#[test]
fn nobody_ends_a_grant_of_others_a_permanent_one_or_one_with_deny_rules() {
    let world = with_temporary_grants().and(granted("eve", "read", "*"));
    let world = world.when("eve", end_grant(Some("user/guest"), &["shared"])).then_fails_with("does not exist");
    let world = world.when("eve", end_grant(None, &["shared"])).then_fails_with("does not exist");
    let world = world.when("guest", end_grant(None, &["shared", "guests"])).then_fails_with("does not exist");
    let world = world.when("guest", end_grant(None, &["shared", "freeze"])).then_fails_with("deny rules");
    assert_eq!(world.state.areas().administration.grants().count(), 3);
}

#[test]
fn admissions_keep_their_bytes() {
    let names = ["machine/a", "issuer/a", "cert-role/a", "pipeline/a", "token/010101010101010101010101"];
    let sources = [AdmissionSource::Confirmation, AdmissionSource::RootDefinition, AdmissionSource::Upgrade];
    let mut lines = Vec::new();
    for (name, source) in names.into_iter().zip(sources.into_iter().cycle()) {
        let workload = Workload::parse(name).unwrap();
        assert_eq!(workload.to_string(), name);
        let admission = Arc::new(Admission {
            source,
            login: [2; 32],
            permissions: [[3; 32]].into(),
            creators: vec![principal("ana")],
            logins_from: Stamp(4),
            has_lapsed: true,
        });
        let row = AdministrationRow::Admission(workload.clone(), admission.clone());
        let request = AdminRequest::Admit { workload: workload.clone(), description: "b".into() };
        let event =
            AdministrationEvent::AdmissionSet { subject: name.into(), workload, admission: Some(admission), is_automatic: true };
        lines.push((format!("Event/{name}"), hex(&codec::encode(Kind::Event, &Event::Area(AreaEvent::Administration(event))))));
        lines.push((format!("Row/{name}"), hex(&codec::encode(Kind::Row, &row))));
        lines.push((format!("Request/{name}"), hex(&codec::encode(Kind::Row, &request))));
    }
    let upgraded = Event::Area(AreaEvent::Administration(AdministrationEvent::Upgraded));
    lines.push(("Event/upgraded".into(), hex(&codec::encode(Kind::Event, &upgraded))));
    lines.push(("Row/upgraded".into(), hex(&codec::encode(Kind::Row, &AdministrationRow::UpgradedAt(Stamp(4))))));
    assert_golden("admissions", &lines);
}

#[test]
fn events_rows_and_requests_keep_their_bytes() {
    let terms = [
        GrantTerms::Temporary { expires: Stamp(1) },
        GrantTerms::Delegated { expires: Stamp(2), written: Stamp(3) },
        GrantTerms::Requested,
    ];
    let grantees =
        ["user/a", "machine/a", "entity/a", "group/a", "issuer/a", "cert-role/a"].map(|text| Grantee::parse(text).unwrap());
    let record = |(to, term)| GrantRecord { to, entry: Some(EntityId([1; 16])), policy: policy("p"), by: principal("ana"), term };
    let records: Vec<_> = grantees.into_iter().zip(terms.into_iter().cycle()).map(record).collect();
    let rows = [AdministrationRow::Grant(records[0].clone()), AdministrationRow::Confirmed(principal("ben"), Stamp(4))];
    let mut loaded = Administration::default();
    for row in &rows {
        loaded.load_row(row.clone());
    }
    assert_eq!(loaded.rows().collect::<Vec<_>>(), rows);
    let events = [
        AdministrationEvent::Ended { subject: "a".into(), record: Box::new(records[0].clone()) },
        AdministrationEvent::Granted { subject: "a".into(), records },
        AdministrationEvent::Confirmed { user: principal("ben"), deleted: vec![principal("cleo")] },
    ];
    let events = events.map(|event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Administration(event))));
    let edit = |rules| AdminRequest::Edit(PolicyEdit { name: grant().policies[0].clone(), rules, if_version: Some(2) });
    let requests = [
        AdminRequest::Grant(grant()),
        AdminRequest::Delegate(grant()),
        AdminRequest::Confirm(guest()),
        edit(Some(Vec::new())),
        edit(None),
        AdminRequest::Remove(PolicyRemoval { from: grant().to, policies: grant().policies }),
    ];
    let changes = requests.map(|request| Change::Admin(AdminChange::from(request)));
    let mut lines: Vec<_> = events.iter().enumerate().map(|(index, bytes)| (format!("Event/{index}"), hex(bytes))).collect();
    lines.extend(rows.iter().enumerate().map(|(index, row)| (format!("Row/{index}"), hex(&codec::encode(Kind::Row, row)))));
    lines.extend(changes.iter().map(|change| (format!("Change/{}", change.kind()), hex(&codec::encode(Kind::Row, change)))));
    assert_golden("administration", &lines);
}
