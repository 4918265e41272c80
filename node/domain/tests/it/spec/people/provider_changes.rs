//! A change of who can log in through a provider ties its author to those logins, until a second person confirms it.

use super::*;
use node_domain::areas::administration::{AdminRequest, Grantee, PolicyGrant};
use node_domain::areas::changes::{Change, ChangesCommand};
use node_domain::guard::{EnvironmentChange, GuardCommand};

const OTHER: &str = "https://other.example.org";
const TIED: &str = "ida changed who can log in through oidc.people";

/// Everyone administers access, except `uma`, who approves one folder. She and `ida` have passwords.
fn world_with_staff() -> World {
    let mut world = company();
    world.establish_all([
        put_policy("basic", vec![rule("identities policies approve", "*")]),
        put_policy("reviewers", vec![rule("approve", "db/*")]),
        create_user("ida", &["basic"]),
        create_user("uma", &["reviewers"]),
        no_owner("ida"),
        no_owner("uma"),
    ]);
    world.and(logged_in("ida")).and(logged_in("uma"))
}

fn moved(world: World, url: &str) -> World {
    world.and(by("ida", oidc_role("people", url))).and(done(sso("ana"))).and(done(sso("ben")))
}

fn propose(request: AdminRequest) -> Request {
    let command = ChangesCommand::Propose { change: Change::Admin(request.into()), reason: String::new(), prepared: Vec::new() };
    Box::new(|_| Command::Area(Box::new(AreaCommand::Changes(command))))
}

fn propose_grant() -> Request {
    propose(AdminRequest::Grant(PolicyGrant { to: Grantee::User(called("uma")), policies: vec![policy("db")], ttl_ms: 0 }))
}

fn propose_confirmation() -> Request {
    propose(AdminRequest::ConfirmProvider { role: Grantee::Issuer(called("oidc.people")), description: String::new() })
}

fn on_newest(command: fn(u64) -> ChangesCommand) -> Request {
    Box::new(move |world| {
        let id = world.state.areas().changes.requests().last().unwrap().id;
        Command::Area(Box::new(AreaCommand::Changes(command(id))))
    })
}

fn approve() -> Request {
    on_newest(|id| ChangesCommand::Approve { id })
}

fn assert_independent(world: &World) {
    for (requester, approver) in [("ida", "ana"), ("ana", "ida"), ("ana", "ben")] {
        world.clone().and(by(requester, propose_grant())).when(approver, approve()).then_is_done();
    }
}

fn assert_refused(world: &World, approver: &'static str, why: &str) {
    let asked = world.clone().when(approver, approve());
    assert!(asked.rejection().to_string().contains(why), "{}", asked.rejection());
}

#[test]
fn writing_a_role_again_or_adding_one_for_the_same_provider_ties_nobody() {
    let world = moved(world_with_staff(), PROVIDER);
    assert_independent(&world);
    let world =
        world.and(setting("roles-elsewhere/oidc/more", &[("named_by", "email")])).and(by("ida", oidc_role("more", PROVIDER)));
    assert_independent(&world.and(done(sso_as("ana", "more", stated("ana")))));
}

#[test]
fn the_author_of_another_provider_cannot_act_alone() {
    let world = moved(world_with_staff(), OTHER);
    for (requester, approver) in [("ida", "ana"), ("ana", "ida"), ("ana", "ben")] {
        for request in [propose_grant(), propose_confirmation()] {
            assert_refused(&world.clone().and(by(requester, request)), approver, TIED);
        }
    }
}

#[test]
fn any_independent_approver_confirms_a_provider_as_it_was_proposed() {
    let world = moved(world_with_staff(), OTHER).and(by("ida", propose_confirmation()));
    assert_refused(&world.clone().and(by("ida", oidc_role("people", "https://third.example.org"))), "uma", "propose it again");
    let apply = on_newest(|id| ChangesCommand::Apply { id, prepared: Vec::new() });
    assert_independent(&world.and(by("uma", approve())).and(by("ida", apply)));
}

#[test]
fn undoing_the_change_ends_the_tie_for_later_requests() {
    let world = moved(moved(world_with_staff(), OTHER).and(by("ana", propose_grant())), PROVIDER);
    assert_refused(&world, "ida", "ida may hold a token of ana@example.org");
    assert_independent(&world);
}

#[test]
fn a_confirmation_lists_the_approvers_of_single_environments() {
    let mut world = moved(world_with_staff(), OTHER);
    let mut in_production = rule("approve", "*");
    in_production.environment = Some(environment("production"));
    world.establish_all([put_policy("reviewers", vec![in_production])]);
    let world = world.and(by("ida", propose_confirmation()));
    let listed = world.state.change_approvers(world.state.areas().changes.requests().last().unwrap(), world.now);
    assert!(listed.iter().any(|name| name.as_str() == "uma"), "{listed:?}");
}

#[test]
fn an_undone_change_cannot_be_confirmed() {
    let asked = moved(moved(world_with_staff(), OTHER), PROVIDER).when("ida", propose_confirmation());
    assert!(asked.rejection().to_string().contains("nothing to confirm"), "{}", asked.rejection());
}

#[test]
fn a_confirmation_shows_the_user_claim() {
    let world = moved(world_with_staff(), OTHER).and(by("ida", propose_confirmation()));
    let summary = world.state.areas().changes.requests().last().unwrap().change.summary();
    assert!(summary.contains("user claim email"), "{summary}");
}

#[test]
fn an_administrator_approves_for_an_ldap_user() {
    world_with_staff()
        .and(done(ldap("lea", &[], "lea@example.org")))
        .and(by("lea", propose_grant()))
        .when("ida", approve())
        .then_is_done();
}

/// `una` is an unrestricted administrator.
fn with_una() -> World {
    world_with_staff().and(done(create_user("una", &["root"]))).and(done(no_owner("una"))).and(logged_in("una"))
}

fn requiring_approvals(mut world: World) -> World {
    let change = EnvironmentChange { approvals: Some(2) };
    world.establish(Command::Guard(Box::new(GuardCommand::SetEnvironment { environment: environment("production"), change })));
    world
}

fn new_ca(ca: &'static str) -> Request {
    Box::new(move |world| {
        let custom = [AuthMount::TRUST, "trust_certificate"].map(|name| (name.to_owned(), ca.to_owned())).into();
        let about = MetadataPatch { custom: Some(custom), ..MetadataPatch::default() };
        let environment = environment("vault");
        let path = path("logins-elsewhere/oidc");
        let sealed = world.seal("settings");
        Command::Put { environment, path, sealed, expect: None, about, patch: false }
    })
}

/// `cy` logged in before `una` changed the CA, `ana` and `ben` afterwards.
fn after_new_ca() -> World {
    requiring_approvals(with_una())
        .and(done(sso("cy")))
        .and(by("una", new_ca("first")))
        .and(done(sso("ana")))
        .and(done(sso("ben")))
}

fn confirmed(world: World) -> World {
    let apply = on_newest(|id| ChangesCommand::Apply { id, prepared: Vec::new() });
    world.and(by("ida", propose_confirmation())).and(by("cy", approve())).and(by("ida", apply))
}

#[test]
fn logins_after_an_unrestricted_administrators_change_are_one_person_until_it_is_confirmed() {
    let world = after_new_ca();
    assert!(world.state.unconfirmed_provider_warning("oidc").unwrap().contains("break-glass"));
    assert_refused(&world.clone().and(by("ana", propose_grant())), "ben", "count as one person, because una changed");
    assert_independent(&confirmed(world));
}

#[test]
fn a_confirmation_shows_the_ca_and_another_ca_voids_it() {
    let world = after_new_ca().and(by("ida", propose_confirmation()));
    let summary = world.state.areas().changes.requests().last().unwrap().change.summary();
    assert!(summary.contains("certificate first"), "{summary}");
    assert_refused(&world.and(by("una", new_ca("second"))), "cy", "propose it again");
}

#[test]
fn a_confirmation_leaves_sessions_from_earlier_settings_tied() {
    let world = confirmed(after_new_ca().and(by("una", new_ca("second"))));
    assert_refused(&world.clone().and(by("ana", propose_grant())), "ben", "log in again");
    assert_independent(&world.and(done(sso("ana"))).and(done(sso("ben"))));
}

#[test]
fn setup_needs_no_confirmation_until_a_colleague_uses_any_provider_or_promotions_need_more_approvals() {
    let is_tied = |world: World| {
        let world = requiring_approvals(world.and(by("una", oidc_role("people", OTHER))));
        world.state.unconfirmed_provider_warning("oidc").is_some()
    };
    assert!(!is_tied(with_una()));
    assert!(is_tied(with_una().and(done(ldap("lea", &[], "lea@example.org")))));
    assert!(is_tied(requiring_approvals(with_una())));
}
