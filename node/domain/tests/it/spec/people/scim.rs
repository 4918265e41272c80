//! An identity provider reports who has left.

mod lost_notices;
mod successors;

use super::*;
use crate::golden::{assert_golden, hex};
use crate::spec::capacity::{CapacityFixture, item};
use crate::spec::guard::alerts;
use node_domain::areas::offboarding::{self, ActionKind, Item, ItemKind, OffboardingCommand};
use node_domain::areas::scim::{AttributeChange, Email, ScimCommand, ScimId, TextField, UserWrite};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::decide::after_restore::{AfterRestore, Restore};
use node_domain::state::StateRow;
use node_domain::{Event, limits};
use proto_record::codec::{self, Kind};

const BOB: &str = "jwt/oidc.people/00ubob";

pub(in crate::spec) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let asked = |request: Request| {
        Sample::Asked(Box::new(|world| {
            world.establish_all([enable("jwt", "provider")]);
            request(world)
        }))
    };
    let sample = match operation {
        Operation::ScimEnable => asked(enable("jwt", "provider")),
        Operation::ScimDisable => asked(scim(ScimCommand::Disable { mount: "jwt".into() })),
        Operation::ScimStatus => asked(scim(ScimCommand::Status)),
        Operation::ScimRead => asked(scim(ScimCommand::Read { mount: "jwt".into() })),
        Operation::ScimWrite => {
            asked(scim(ScimCommand::Write { mount: "jwt".into(), id: ScimId([1; 16]), write: UserWrite::Create(named("a", "")) }))
        }
        Operation::ScimNotice => Sample::SideEffectOf(Box::new(with_ana()), set_active(1, false)),
        Operation::ScimAmbiguous => Sample::SideEffectOf(Box::new(with_shared_address()), set_active(1, false)),
        Operation::ScimRefused => Sample::SideEffectOf(Box::new(with_ana()), set_active(9, false)),
        Operation::ScimUnmatched => Sample::SideEffectOf(Box::new(provided_as("someone", "")), set_active(1, false)),
        Operation::ScimTokenLost => Sample::SideEffectOf(Box::new(with_scim()), revoke_token_of_provider()),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["scim-users"],
    prepare: |world| *world = with_scim().without_invariant_checks(),
    create: |world, number| world.establish_all([write_numbered(number, UserWrite::Create(named(item(number), item(number))))]),
    delete: |world, number| world.establish_all([write_numbered(number, UserWrite::Delete)]),
}];

#[test]
fn every_kind_of_deactivation_disables_the_person_and_revokes_their_tokens() {
    for (world, request) in [
        (with_ana(), set_active(1, false)),
        (with_ana(), write(1, UserWrite::Delete)),
        // Entra ID renames the user in the same request.
        (provided_as("ANA@example.org", "ana"), write(1, UserWrite::Update(inactive("1f3ana@example.org", "1f3")))),
        (with_scim(), write(1, UserWrite::Create(inactive("another-name", "00uana")))),
    ] {
        let world = world.when("okta", request).then_is_done();
        assert!(world.state.token(&world.credential("ana")).is_none());
        assert!(alerts(&world).iter().any(|alert| alert.starts_with("offboarding warning")), "{:?}", alerts(&world));
        assert!(is_disabled(&world, ANA) && !is_disabled(&world, BOB));
        world.when("bob", lookup_self()).then_is_done();
    }
}

#[test]
fn ordinary_provisioning_changes_no_access_and_raises_no_alert() {
    let world =
        with_ana().when("okta", create(2, "new@example.org", "00unew")).then_records(["scim.write - scim/oidc done"]).world;
    let world = world.when("okta", write(3, UserWrite::Create(inactive("left-long-ago", "00uold")))).then_is_done();
    assert_eq!(world.state.logins_without_scim("oidc"), [&principal(BOB)]);
    let world = world.when("okta", create(4, "bob@example.org", "00ubob")).when("okta", set_active(1, true)).then_is_done();
    // Every login is covered, so this leaver has never logged in.
    let world = world.when("okta", write(2, UserWrite::Delete)).then_records(["scim.write - scim/oidc done"]).world;
    let world = world.when("okta", write(2, UserWrite::Delete)).then_records(["scim.write - scim/oidc refused"]).world;
    assert_eq!(alerts(&world), alerts(&with_ana()));
    world.when("ana", lookup_self()).then_is_done();
}

#[test]
fn the_token_can_do_nothing_else() {
    for request in [
        read("db/password"),
        create_token("scim/oidc", &[]),
        create_user("eve", &["basic"]),
        on_entity(ANA, Action::PutEntity(EntitySettings::default())),
        enable("oidc", "eve"),
        scim(ScimCommand::Status),
        scim(ScimCommand::Disable { mount: "oidc".into() }),
        scim(ScimCommand::Read { mount: "ldap".into() }),
    ] {
        let rejection = with_scim().and(done(enable("ldap", "other"))).when("okta", request).rejection();
        assert!(rejection.is_denial(), "{rejection}");
    }
}

#[test]
fn enabling_needs_the_permission_to_manage_all_entities() {
    let mut world = with_scim();
    world.rule("ivy", None, "identities", "scim/*", false);
    world.token_for("root", "ivy", vec![policy("of-ivy")], 0);
    world.when("ivy", enable("oidc", "other")).then_fails_with("(entity/): no rule allows it");
}

#[test]
fn a_new_token_replaces_the_old_one_and_disabling_admits_nobody() {
    let world = with_ana().and(done(enable("oidc", "next"))).when("okta", set_active(1, false)).then_is_not_authenticated();
    let world =
        world.when("next", set_active(1, false)).then_is_done().and(done(scim(ScimCommand::Disable { mount: "oidc".into() })));
    assert!(is_disabled(&world.when("next", set_active(1, true)).then_is_not_authenticated().world, ANA));
}

#[test]
fn a_reactivation_allows_a_new_login_but_revives_no_token() {
    let world = with_ana().and(done(set_active(1, false))).and(done(set_active(1, false)));
    let world = world.when("okta", write(1, UserWrite::Update(vec![AttributeChange::Active(None)]))).then_is_done();
    assert!(is_disabled(&world, ANA));
    let world = world.when("okta", set_active(1, true)).when("ana", lookup_self()).then_is_not_authenticated();
    world.when("nobody", sso("ana")).by(ANA);
}

#[test]
fn a_reactivation_never_lifts_the_block_of_an_administrator() {
    let before = with_ana().and(done(disable_entity(ANA))).and(done(set_active(1, false)));
    let after = with_ana().and(done(set_active(1, false))).and(done(disable_entity(ANA)));
    for world in [before, after] {
        assert!(is_disabled(&world.when("okta", set_active(1, true)).then_is_done(), ANA));
    }
}

#[test]
fn an_offboarding_takes_over_the_block_of_the_provider() {
    let world = with_ana().and(done(set_active(1, false)));
    let entity = item_of(&world, ANA, ItemKind::Entity);
    assert!(!entity.is_active);
    assert_eq!(world.state.item_actions(&entity), [ActionKind::Revoke]);
    let world = world.and(done(revoke(ANA, &entity))).and(done(set_active(1, false)));
    assert!(world.state.item_actions(&item_of(&world, ANA, ItemKind::Entity)).is_empty());
    assert!(is_disabled(&world.when("okta", set_active(1, true)).then_is_done(), ANA));
}

#[test]
fn an_end_date_takes_over_the_block_of_the_provider_once_it_has_passed() {
    let world = with_ana().and(done(super::lifecycle::end_in(ANA, Some(60_000)))).and(done(set_active(1, false)));
    assert!(!is_disabled(&world.clone().when("okta", set_active(1, true)).then_is_done(), ANA));
    let world = world.and(later_ms(60_000)).and(done(super::lifecycle::act_on_due_date()));
    assert!(is_disabled(&world.when("okta", set_active(1, true)).then_is_done(), ANA));
}

#[test]
fn revoking_the_token_raises_an_alert_unless_scim_is_disabled_or_the_token_replaced() {
    let world = with_ana();
    assert!(world.state.logins_with_scim().into_iter().eq([&principal(ANA)]));
    for request in [revoke("scim/oidc", &item_of(&world, "scim/oidc", ItemKind::Tokens)), revoke_token_of_provider()] {
        let after = world.clone().and(done(request));
        assert!(alerts(&after).contains(&"offboarding critical scim/oidc ×1".to_owned()), "{:?}", alerts(&after));
        assert!(after.state.logins_with_scim().is_empty());
    }
    for request in [enable("oidc", "next"), scim(ScimCommand::Disable { mount: "oidc".into() })] {
        let after = alerts(&world.clone().and(done(request)));
        assert!(!after.iter().any(|alert| alert.starts_with("offboarding")), "{after:?}");
    }
}

#[test]
fn a_user_who_left_before_their_first_login_is_refused_until_they_return() {
    for leave in [set_active(2, false), write(2, UserWrite::Delete)] {
        let world = with_scim().and(done(create(2, "cy@example.org", "7"))).and(done(leave));
        assert!(world.clone().when("nobody", sso("cy")).answer.is_err());
        world.when("nobody", sso("di")).then_is_done();
    }
    let world = with_scim().and(done(create(2, "cy@example.org", "7"))).and(done(write(2, UserWrite::Delete)));
    world.and(done(create(3, "cy@example.org", "8"))).when("nobody", sso("cy")).then_is_done();
}

#[test]
fn only_the_same_external_id_brings_a_deleted_person_back() {
    for (external_id, stays_disabled) in [("00uana", false), ("00uother", true), ("", true)] {
        let world = with_ana().and(done(write(1, UserWrite::Delete))).and(done(create(2, "ana@example.org", external_id)));
        assert_eq!(is_disabled(&world, ANA), stays_disabled, "{external_id}");
    }
}

#[test]
fn a_deactivation_ends_every_login_that_is_not_clearly_another_users() {
    let world = provided_as("someone", "").and(done(write(1, UserWrite::Update(vec![addresses(&["ana", "bob"])]))));
    let world = world.when("okta", set_active(1, false)).then_is_done();
    assert!(is_disabled(&world, ANA) && is_disabled(&world, BOB));
    let world = with_shared_address().when("okta", set_active(1, false)).then_is_done();
    assert!(is_disabled(&world, ANA));
    assert!(alerts(&world).contains(&"offboarding critical scim/oidc someone ×1".to_owned()), "{:?}", alerts(&world));
}

#[test]
fn the_token_of_a_leaver_still_ends_access_but_admits_nobody_until_it_is_replaced() {
    let mut world = with_ana();
    world.rule("ivy", None, "identities", "*", false);
    world.token_for("root", "ivy", vec![policy("of-ivy")], 0);
    let world = world.when("ivy", enable("oidc", "okta")).then_is_done();
    let tokens = item_of(&world, "ivy", ItemKind::Tokens);
    let world = world.and(done(revoke("ivy", &tokens)));
    let token = item_of(&world, "ivy", ItemKind::OrphanToken);
    assert!(token.is_active && world.state.item_actions(&token).is_empty());
    let world = world.when("root", revoke("ivy", &token)).then_fails_with("`holdfast scim enable oidc`");
    let world = world.when("okta", create(2, "new@example.org", "00unew")).then_is_done();
    let renamed = world.clone().when("okta", write(1, UserWrite::Update(named("ana@example.org", "7")))).then_is_done();
    renamed.when("okta", create(3, "shield", "00uana")).then_fails_with("the login of another");
    let world = world.when("okta", set_active(1, false)).then_is_done();
    let world = world.when("okta", set_active(1, true)).then_fails_with("the creator of this SCIM token has left");
    assert!(is_disabled(&world, ANA));
    let world = world.and(done(enable("oidc", "next"))).when("next", set_active(1, true)).then_is_done();
    assert!(!is_disabled(&world, ANA));
    assert!(world.state.items_of_kind(&world.state.leaver(&principal("ivy")), ItemKind::OrphanToken).is_empty());
}

#[test]
fn an_address_does_not_disable_a_login_that_is_unverified_or_belongs_to_another_user() {
    let unverified = Attributes { email_verified: Some(false), ..stated("old") };
    let mut world = with_ana().when("nobody", sso_as("eve", "people", unverified)).then_is_done();
    world.establish_all([create(2, "second-account", ""), write(2, UserWrite::Update(vec![addresses(&["ana", "old"])]))]);
    let world = world.when("okta", set_active(2, false)).then_is_done();
    assert!(!is_disabled(&world, ANA) && !is_disabled(&world, "jwt/oidc.people/00ueve"));
}

#[test]
fn a_repeated_creation_or_an_invalid_attribute_is_refused() {
    let long = "x".repeat(limits::SCIM_TEXT_BYTES_MAX + 1);
    for (name, external_id, why) in [
        ("ANA@example.org", "", "userName"),
        ("other", "00uana", "externalId"),
        (" ", "", "userName is required"),
        (&long, "", "at most 512 bytes"),
        ("a\u{1b}[2J", "", "control characters"),
    ] {
        with_ana().when("okta", create(2, name, external_id)).then_fails_with(why);
    }
}

#[test]
fn pages_have_each_user_once_in_the_order_of_creation() {
    let mut world = with_scim().without_invariant_checks();
    world.establish_all((0..=255).rev().map(|id| create(id, &format!("user{id}"), "")));
    world.establish_all((0..=255).step_by(2).flat_map(|id| [write(id, UserWrite::Delete), set_active(id + 1, true)]));
    let scim = &world.state.areas().scim;
    let paged = (0..13).flat_map(|page| scim.listed_from("oidc", page * 10).take(10)).map(|user| user.id.0[0]);
    assert_eq!(paged.collect::<Vec<_>>(), (1..=255).rev().step_by(2).collect::<Vec<u8>>());
}

#[test]
fn a_restore_reapplies_a_deactivation_but_no_reactivation() {
    let point = with_ana();
    let restore = Restore { restored: &point.state, current: &point.state, epoch: point.state.epoch(), is_promotion: false };
    let left = point.clone().when("okta", set_active(1, false));
    assert!(matches!(restore.assess(&left.decision.events[0]), AfterRestore::Reapply(_)));
    assert_eq!(restore.assess(&left.when("okta", set_active(1, true)).decision.events[0]), AfterRestore::Lost);
}

#[test]
fn the_bytes_of_scim_events_and_rows_never_change() {
    use node_domain::areas::scim::{Deactivation, ScimConnection, ScimEvent, ScimRow, ScimUser, UserAttributes};
    let mut attributes = UserAttributes { active: Some(false), ..UserAttributes::default() };
    named("a", "b").iter().chain([&addresses(&["c"])]).for_each(|change| attributes.apply(change));
    let user = std::sync::Arc::new(ScimUser {
        mount: "m".into(),
        id: ScimId([1; 16]),
        attributes,
        former_names: vec!["d".into()],
        created: Stamp(2),
        modified: Stamp(3),
        is_deleted: true,
        deactivation: Some(Deactivation { at: Stamp(4), logins: vec![principal(ANA)], entities: vec![(EntityId([5; 16]), 6)] }),
    });
    let connection = ScimConnection { mount: "m".into(), token: node_domain::ids::Accessor([7; 12]) };
    let event = |event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Scim(event)));
    let row = |row| codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Scim(row))));
    let lines = [
        ("Enabled", event(ScimEvent::Enabled { subject: "s".into(), connection: connection.clone() })),
        ("Disabled", event(ScimEvent::Disabled { subject: "s".into(), mount: "m".into() })),
        ("UserPut", event(ScimEvent::UserPut { subject: "s".into(), user: user.clone() })),
        ("UserForgotten", event(ScimEvent::UserForgotten { subject: "s".into(), mount: "m".into(), id: user.id })),
        ("Noticed", event(ScimEvent::Noticed { login: principal(ANA), had_ended: true })),
        ("Ambiguous", event(ScimEvent::Ambiguous { subject: "s".into(), user_name: "a".into() })),
        ("Row/Connection", row(ScimRow::Connection(connection))),
        ("Row/User", row(ScimRow::User(user))),
        ("Refused", event(ScimEvent::Refused { subject: "s".into() })),
        ("Unmatched", event(ScimEvent::Unmatched { subject: "s".into(), user_name: "a".into() })),
        ("TokenLost", event(ScimEvent::TokenLost { subject: "s".into() })),
        ("Row/ReplacedTokens", row(ScimRow::ReplacedTokens("m".into(), vec![node_domain::ids::Accessor([7; 12])]))),
    ];
    assert_golden("scim", &lines.map(|(name, bytes)| (name.to_owned(), hex(&bytes))));
}

/// Ana and Bob have logged in, and `okta` holds the SCIM token.
fn with_scim() -> World {
    let world = company().and(done(enable("oidc", "okta")));
    world.when("nobody", sso("ana")).when("nobody", sso("bob")).then_is_done()
}

fn provided_as(name: &str, external_id: &str) -> World {
    with_scim().when("okta", create(1, name, external_id)).then_is_done()
}

fn with_ana() -> World {
    provided_as("ana@example.org", "00uana")
}

/// Users 1 and 2 both have Ana's address.
fn with_shared_address() -> World {
    let mut world = provided_as("someone", "").and(done(create(2, "another", "")));
    world.establish_all([1, 2].map(|id| write(id, UserWrite::Update(vec![addresses(&["ana"])]))));
    world
}

fn revoke_token_of_provider() -> Request {
    Box::new(|world| Command::RevokeToken { accessor: world.accessor("okta") })
}

fn is_disabled(world: &World, login: &str) -> bool {
    world.state.is_principal_disabled(&principal(login))
}

fn item_of(world: &World, login: &str, kind: ItemKind) -> Item {
    world.state.items_of_kind(&world.state.leaver(&principal(login)), kind).remove(0)
}

fn revoke(login: &str, item: &Item) -> Request {
    let command =
        OffboardingCommand::Apply { name: principal(login), item: item.id.clone(), action: offboarding::Action::Revoke };
    Box::new(|_| Command::Area(Box::new(AreaCommand::Offboarding(command))))
}

fn scim(command: ScimCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Scim(command))))
}

fn enable(mount: &'static str, holder: &'static str) -> Request {
    Box::new(move |world| {
        let token = world.next_token_hash();
        world.use_token(holder, token);
        scim(ScimCommand::Enable { mount: mount.into(), token, ttl_ms: 0 })(world)
    })
}

fn write(id: u8, write: UserWrite) -> Request {
    scim(ScimCommand::Write { mount: "oidc".into(), id: ScimId([id; 16]), write })
}

fn write_numbered(number: u32, write: UserWrite) -> Request {
    scim(ScimCommand::Write { mount: "oidc".into(), id: ScimId(u128::from(number).to_be_bytes()), write })
}

fn create(id: u8, name: &str, external_id: &str) -> Request {
    write(id, UserWrite::Create(named(name, external_id)))
}

fn set_active(id: u8, active: bool) -> Request {
    write(id, UserWrite::Update(vec![AttributeChange::Active(Some(active))]))
}

fn named(name: &str, external_id: &str) -> Vec<AttributeChange> {
    vec![
        AttributeChange::Text(TextField::UserName, name.into()),
        AttributeChange::Text(TextField::ExternalId, external_id.into()),
    ]
}

fn inactive(name: &str, external_id: &str) -> Vec<AttributeChange> {
    [named(name, external_id), vec![AttributeChange::Active(Some(false))]].concat()
}

fn addresses(names: &[&str]) -> AttributeChange {
    AttributeChange::ReplaceEmails(
        names.iter().map(|name| Email { value: format!("{name}@example.org"), ..Email::default() }).collect(),
    )
}
