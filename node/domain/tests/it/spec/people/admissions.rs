//! One person alone cannot approve through a workload, a go-between or an unlinked login.

use super::*;
use crate::spec::guard::promotions::{approve, plan};
use crate::spec::world::Asked;
use node_domain::areas::administration::{AdminRequest, AdministrationCommand, Workload};
use node_domain::areas::changes::{Change, ChangesCommand};
use node_domain::areas::entities::AliasRef;
use node_domain::identity::PasswordChange;

const CI: &str = "https://ci.example.org";
const JOB: &str = "jwt/ci/job";
const ADMIT: &str = "`holdfast user confirm issuer/ci --propose`";

/// The last feature level at which a workload approved without an admission.
const BEFORE_ADMISSIONS: u32 = 18;

/// `ida` and `max` administer, and `uma` and everyone at the provider develop. The policy `jobs` cannot approve.
fn world_with_staff_at(level: u32) -> World {
    let mut world = company_at(level).and(added_in("staging", "app/db", 1));
    world.establish_all([
        put_policy("basic", vec![rule("read list promote approve", "*")]),
        put_policy("admin", vec![rule("identities policies tokens", "*")]),
        put_policy("jobs", vec![rule("read", "*")]),
        create_user("ida", &["basic", "admin", "jobs"]),
        create_user("max", &["basic", "admin", "jobs"]),
        create_user("uma", &["basic"]),
    ]);
    ["ida", "max", "uma"].into_iter().fold(world, |world, who| world.and(logged_in(who)))
}

fn world_with_staff() -> World {
    world_with_staff_at(NEWEST_LEVEL)
}

fn ci_role(repository: &str, gives: &str) -> Request {
    role("ci", CI, IssuerKeys::Url(format!("{CI}/keys")), Some(("repository", repository)), gives)
}

fn job_logs_in() -> Fact {
    done(Box::new(|world| Command::Login(Box::new(LoginCommand::Jwt(jwt_login(world, "job", "ci", "job".into()))))))
}

fn approval(world: &World, requester: &'static str, approver: &str) -> Asked {
    let asked = world.clone().when(requester, plan(&[("app/db", "app/db")]));
    let id = asked.decision.events.iter().find_map(|event| match event {
        node_domain::Event::Guard(node_domain::guard::GuardEvent::PromotionPlanned { plan }) => Some(plan.id),
        _ => None,
    });
    asked.when(approver, approve(id.expect("the requester may plan a promotion")))
}

fn assert_refused(asked: &Asked, why: &str) {
    assert!(asked.rejection().to_string().contains(why), "{}", asked.rejection());
}

fn change(command: ChangesCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Changes(command))))
}

fn unlink_ana() -> Request {
    on_entity("ida", Action::Unlink(AliasRef::Principal(principal(ANA))))
}

/// The single sign-on `ana` is a second login of `ida`.
fn linked() -> World {
    world_with_staff().and(done(sso("ana"))).and(done(on_entity(ANA, Action::Link(principal("ida")))))
}

#[test]
fn a_workload_that_the_root_token_defined_approves_after_harmless_edits() {
    let world = world_with_staff().and(done(ci_role("shop", "basic"))).and(job_logs_in());
    approval(&world, "uma", "job").then_is_done();
    let world = world.and(by("ida", ci_role("shop", "basic"))).and(done(ci_role("store", "basic"))).and(job_logs_in());
    approval(&world, "uma", "job").then_is_done();
}

#[test]
fn a_policy_that_one_administrator_adds_does_not_make_a_job_an_approver() {
    let world = world_with_staff().and(done(ci_role("shop", "jobs")));
    let by_role = world.clone().and(by("ida", ci_role("shop", "basic"))).and(job_logs_in());
    let by_entity = world
        .and(job_logs_in())
        .and(by(
            "ida",
            on_entity("jobs", Action::PutEntity(EntitySettings { policies: vec![policy("basic")], ..EntitySettings::default() })),
        ))
        .and(by("ida", on_entity("jobs", Action::Link(principal(JOB)))));
    for world in [by_role, by_entity] {
        assert_refused(&approval(&world, "ida", "job"), ADMIT);
    }
}

#[test]
fn a_token_of_root_does_not_approve_with_a_permission_that_one_administrator_added() {
    let mut world = world_with_staff();
    world.establish_all([put_policy("bots", vec![rule("read", "*")]), put_policy("reviews", vec![rule("approve", "*")])]);
    world.token_for("root", "bot", vec![policy("bots")], 60_000);
    world.token_for("root", "reviewer", vec![policy("reviews")], 60_000);
    let world = world.and(by("ida", put_policy("bots", vec![rule("read approve", "*")])));
    assert_refused(&approval(&world, "ida", "bot"), "holdfast user confirm token/");
    let world = world.and(by("ida", put_policy("reviews", vec![rule("read approve", "*")])));
    approval(&world, "ida", "reviewer").then_is_done();
}

#[test]
fn invited_users_approve_for_the_administrators_and_jobs_that_did_not_invite_them() {
    let world =
        world_with_staff().and(done(put_policy("jobs", vec![rule("read list promote approve", "*"), rule("identities", "*")])));
    let world = world.and(done(ci_role("shop", "jobs"))).and(job_logs_in());
    let world = world.and(by("job", create_user("dan", &["jobs"]))).and(logged_in("dan"));
    approval(&world, "ida", "dan").then_is_done();
    let world = world.and(by("ida", create_user("eve", &["basic"]))).and(logged_in("eve"));
    approval(&world, "job", "eve").then_is_done();
}

#[test]
fn a_user_invited_after_the_first_protected_folder_approves_for_a_job_only_if_older_than_the_upgrade() {
    let invite = |world: World, name: &'static str| world.and(by("ida", create_user(name, &["basic"]))).and(logged_in(name));
    let world = world_with_staff_at(BEFORE_ADMISSIONS).and(done(ci_role("shop", "basic"))).and(job_logs_in());
    let world = invite(world.and(done(crate::spec::changes::protect("pay/", 1, &[]))), "dan").migrated();
    approval(&world, "job", "dan").then_is_done();
    let world = invite(world, "eve");
    assert_refused(&approval(&world, "job", "eve"), "holdfast user confirm eve --propose");
    approval(&world, "uma", "eve").then_is_done();
}

#[test]
fn narrowing_keeps_an_admission_and_widening_ends_it_with_an_alert() {
    let bots = |rules| put_policy("bots", rules);
    let world =
        world_with_staff().and(done(bots(vec![rule("approve", "*")]))).and(done(ci_role("shop", "bots"))).and(job_logs_in());
    let denial = node_domain::policy::Rule { deny: true, ..rule("approve", "app/keys/*") };
    let alerts = |world: &World| world.state.guard().outbox.alerts().filter(|it| it.text.contains(ADMIT)).count();
    let narrowed = world.and(by("ida", bots(vec![rule("approve", "app/*"), denial.clone()])));
    approval(&narrowed, "uma", "job").then_is_done();
    assert_eq!((narrowed.state.lapsed_workloads().count(), alerts(&narrowed)), (0, 0));
    for wider in [vec![rule("approve", "app/*")], vec![rule("approve", "*"), denial]] {
        let widened = narrowed.clone().and(by("ida", bots(wider)));
        assert_refused(&approval(&widened, "uma", "job"), ADMIT);
    }
    let world = narrowed.and(done(create_user("oda", &["admin", "bots"]))).and(logged_in("oda"));
    let extended = world.and(by("oda", ci_role("hers", "bots")));
    assert_eq!((extended.state.lapsed_workloads().count(), alerts(&extended)), (1, 1));
}

#[test]
fn an_admission_stays_lapsed_after_the_change_is_undone() {
    let world = world_with_staff().and(done(ci_role("shop", "basic"))).and(by("ida", ci_role("hers", "basic")));
    let world = world.and(by("ida", ci_role("shop", "basic"))).and(job_logs_in());
    assert_refused(&approval(&world, "uma", "job"), "has changed since it was admitted");
}

#[test]
fn two_people_admit_a_workload_for_its_later_logins() {
    let workload = Workload::parse("issuer/ci").unwrap();
    let world = world_with_staff().and(by("ida", ci_role("shop", "basic"))).and(job_logs_in());
    let alone = AreaCommand::Administration(AdministrationCommand::Admit(workload.clone()));
    assert_refused(&world.clone().when("ida", Box::new(|_| Command::Area(Box::new(alone)))), ADMIT);
    let request = Change::Admin(AdminRequest::Admit { workload, description: String::new() }.into());
    let world =
        world.and(by("ida", change(ChangesCommand::Propose { change: request, reason: String::new(), prepared: Vec::new() })));
    let id = world.state.areas().changes.requests().last().unwrap().id;
    let world = world.and(by("max", change(ChangesCommand::Approve { id })));
    let world = world.and(by("ida", change(ChangesCommand::Apply { id, prepared: Vec::new() })));
    assert_refused(&approval(&world, "uma", "job"), "log in again");
    approval(&world.and(job_logs_in()), "uma", "job").then_is_done();
}

#[test]
fn the_upgrade_admits_the_workloads_that_can_approve() {
    let mut world = world_with_staff_at(BEFORE_ADMISSIONS).and(by("ida", ci_role("shop", "basic"))).and(job_logs_in());
    world.token_for("ida", "old", vec![policy("basic")], 60_000);
    world.token_for("ida", "reader", vec![policy("jobs")], 60_000);
    let mut world = world.migrated();
    assert_eq!(world.state.unreviewed_workloads().count(), 2);
    for approver in ["job", "old"] {
        approval(&world, "uma", approver).then_is_done();
    }
    world.token_for("ida", "new", vec![policy("basic")], 60_000);
    assert_refused(&approval(&world, "uma", "new"), "holdfast user confirm token/");
}

#[test]
fn a_job_is_approved_by_a_developer_but_by_no_login_of_an_administrator() {
    let world = linked().and(done(ci_role("shop", "basic"))).and(job_logs_in());
    approval(&world, "job", "uma").then_is_done();
    assert_refused(&approval(&world, "job", "ana"), "manages logins");
}

#[test]
fn a_user_whom_a_job_reset_cannot_approve_for_an_administrator() {
    let mut world = world_with_staff().and(done(put_policy("jobs", vec![rule("identities", "*")])));
    world.establish_all([create_user("dan", &["jobs"]), ci_role("shop", "jobs")]);
    let password = world.state.identity().user(&called("dan")).unwrap().password.clone().unwrap();
    let reset = identity(IdentityCommand::SetPassword(PasswordChange { name: called("dan"), password, proven: None }));
    let world = world.and(job_logs_in()).and(by("job", reset));
    let world = world.and(done(put_policy("jobs", vec![rule("approve", "*")]))).and(logged_in("dan"));
    assert_refused(&approval(&world, "ida", "dan"), "may have acted as jwt/ci/job");
    approval(&world, "uma", "dan").then_is_done();
}

#[test]
fn logins_that_their_owner_split_stay_one_person_until_someone_else_confirms_it() {
    for split in [unlink_ana(), on_entity("ida", Action::DeleteEntity)] {
        let world = linked().and(by("ida", split)).and(logged_in("ida")).and(done(sso("ana")));
        assert_refused(&approval(&world, "ida", "ana"), "nobody else has confirmed the split");
        assert_refused(&world.clone().when("ida", distinct("ida", ANA)), "another administrator must decide");
        approval(&world.and(by("max", distinct("ida", ANA))), "ida", "ana").then_is_done();
    }
}

#[test]
fn an_unlinked_account_is_the_same_person_through_another_role() {
    let world = linked().and(by("ida", unlink_ana())).and(logged_in("ida"));
    let world =
        world.and(setting("roles-elsewhere/oidc/more", &[("named_by", "email")])).and(by("ida", oidc_role("more", PROVIDER)));
    let world = world.and(done(sso_as("ana", "more", stated("ana"))));
    assert_refused(&approval(&world, "ida", "ana"), "likely duplicates");
}

#[test]
fn a_split_by_another_administrator_leaves_a_user_without_an_owner() {
    let world = linked().and(by("max", unlink_ana())).and(logged_in("ida")).and(done(sso("ana")));
    assert_refused(&approval(&world, "ida", "ana"), "ida has no known owner");
    approval(&world.and(by("max", no_owner("ida"))), "ida", "ana").then_is_done();
}
