//! Resets of credentials have the same effect on break-glass, promotions and emergency rotations.

use super::*;
use crate::golden::assert_golden;
use node_domain::Event;
use node_domain::areas::credentials::{CredentialsEvent, ResetHistory};
use node_domain::areas::{AreaEvent, AreaRow};
use node_domain::guard::{Difference, EnvironmentChange, GuardCommand, PromotionItem};
use node_domain::ids::Stamp;
use node_domain::rotation::RotationCommand;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};
use std::sync::Arc;

#[derive(Clone, Copy)]
enum Flow {
    BreakGlass,
    Promotion,
    Emergency,
}

const FLOWS: [Flow; 3] = [Flow::BreakGlass, Flow::Promotion, Flow::Emergency];
const RESETS: [fn(&'static str) -> Fact; 4] = [reset_password, reset_and_change_password, reset_second_factor, create_again];

impl Flow {
    /// A request that needs two approvals.
    fn requested_by(self, who: &'static str) -> Fact {
        Box::new(move |world| match self {
            Flow::BreakGlass => by(who, request())(world),
            Flow::Promotion => {
                let change = EnvironmentChange { approvals: Some(2) };
                world
                    .establish(Command::Guard(Box::new(GuardCommand::SetEnvironment { environment: environment(HOME), change })));
                let item = PromotionItem {
                    from: path("new"),
                    from_version: 1,
                    to: path("new"),
                    to_version: 0,
                    difference: Difference::default(),
                };
                let plan = GuardCommand::PlanPromotion { from: environment("staging"), to: environment(HOME), items: vec![item] };
                world.establish_as(who, Command::Guard(Box::new(plan)));
            }
            Flow::Emergency => {
                rotation::emergency::request_emergency_rotation(world, who);
                world.establish(Command::Rotation(Box::new(RotationCommand::SetApprovals {
                    environment: environment(HOME),
                    approvals: 2,
                })));
            }
        })
    }

    fn approve(self) -> Request {
        Box::new(move |world| match self {
            Flow::BreakGlass => approve()(world),
            Flow::Promotion => {
                let id = world.state.guard().promotions.plans().next_back().unwrap().id;
                Command::Guard(Box::new(GuardCommand::ApprovePromotion { id }))
            }
            Flow::Emergency => {
                let emergency = world.state.rotation().environment(&environment(HOME)).emergencies.get_max().unwrap().0;
                Command::Rotation(Box::new(RotationCommand::Approve { environment: environment(HOME), emergency }))
            }
        })
    }
}

/// `creator` has created the requester and the approvers. `hal` administers users.
fn team_of(creator: &'static str) -> World {
    let world = given([
        added("live", 1),
        added_in("staging", "new", 1),
        done(put_policy("staff", vec![rule("read update promote approve tokens identities", "*")])),
        done(put_policy("emergency", vec![rule("identities", "*")])),
        done(create_user("hal", &["staff", "emergency"])),
        logged_in("hal"),
    ]);
    let join = |world: World, who| world.and(by(creator, create_user(who, &["staff"]))).and(logged_in(who));
    ["ana", "ben", "cat", "dan"].into_iter().fold(world, join).and(done(put_profile(profile())))
}

fn all<const N: usize>(facts: [Fact; N]) -> Fact {
    Box::new(|world| facts.into_iter().for_each(|fact| fact(world)))
}

fn reset_password(who: &'static str) -> Fact {
    all([by("hal", set_password(who)), logged_in(who)])
}

fn reset_and_change_password(who: &'static str) -> Fact {
    let change: Request = Box::new(move |world| {
        let proven = Some(world.state.identity().user(&name(who)).unwrap().credential);
        identity(IdentityCommand::SetPassword(PasswordChange { name: name(who), password: password(), proven }))(world)
    });
    all([reset_password(who), by(who, change), logged_in(who)])
}

fn reset_second_factor(who: &'static str) -> Fact {
    all([with_second_factor(who), by("hal", identity(IdentityCommand::RemoveTotp { name: name(who) })), logged_in(who)])
}

/// A profile accepts such a user only after it is written again.
fn create_again(who: &'static str) -> Fact {
    let delete = identity(IdentityCommand::DeleteUser { name: name(who) });
    all([by("hal", delete), by("hal", create_user(who, &["staff"])), logged_in(who), done(put_profile(profile()))])
}

#[test]
fn logins_that_one_person_has_reset_are_one_person() {
    for (flow, reset) in FLOWS.into_iter().flat_map(|flow| RESETS.map(|reset| (flow, reset))) {
        let world = team_of("root").and(reset("ben"));
        let of_requester = world.clone().and(reset("ana")).and(flow.requested_by("ana"));
        of_requester.when("ben", flow.approve()).then_fails_with("hal reset the credentials of ben and of ana");
        let world = world.and(reset("cat")).and(flow.requested_by("ana")).and(by("ben", flow.approve()));
        let world = world.when("cat", flow.approve()).then_fails_with("hal reset the credentials of cat and of ben");
        world.when("dan", flow.approve()).then_is_done();
    }
}

#[test]
fn a_team_can_approve_although_one_administrator_created_every_account() {
    for flow in FLOWS {
        let world = team_of("hal").and(done(set_password("hal"))).and(logged_in("hal")).and(reset_password("ben"));
        let world = world.and(by("hal", crate::spec::identity::enrol("cat"))).and(flow.requested_by("ana"));
        world.and(by("ben", flow.approve())).when("cat", flow.approve()).then_is_done();
    }
}

#[test]
fn a_reset_by_root_makes_a_login_independent_but_not_its_earlier_approvals() {
    for flow in FLOWS {
        let world = team_of("root").and(reset_password("ben")).and(reset_password("cat")).and(flow.requested_by("ana"));
        let world = world.and(by("ben", flow.approve())).and(done(set_password("ben")));
        let world = world.when("cat", flow.approve()).then_fails_with("hal reset the credentials of cat and of ben");
        world.and(done(set_password("cat"))).and(logged_in("cat")).when("cat", flow.approve()).then_is_done();
    }
}

#[test]
fn a_token_or_user_in_a_new_name_does_not_hide_a_reset() {
    for flow in [Flow::Promotion, Flow::Emergency] {
        let mut world = team_of("root").and(reset_password("ana")).and(reset_password("ben"));
        world.token_for("ana", "job", vec![policy("staff")], HOUR_MS);
        let world = world.and(by("hal", create_user("puppet", &["staff"]))).and(logged_in("puppet"));
        for requester in ["hal", "job", "puppet"] {
            let world = world.clone().and(flow.requested_by(requester));
            world.when("ben", flow.approve()).then_fails_with("hal reset the credentials of ben");
        }
    }
}

#[test]
fn credentials_created_by_a_reset_login_stay_linked_to_the_resetter_after_a_reset_by_root() {
    for flow in [Flow::Promotion, Flow::Emergency] {
        let mut world = team_of("root").and(reset_password("ben")).and(by("ben", create_user("bot", &["staff"])));
        let spec = TokenSpec::plain([77; 32], principal("ben"), vec![policy("staff")], HOUR_MS);
        world.establish_as("ben", Command::CreateToken(Box::new(TokenSpec { orphan: true, ..spec })));
        world.use_token("orphan", [77; 32]);
        let world = world.and(done(set_password("ben"))).and(logged_in("bot")).and(flow.requested_by("hal"));
        let world = world.when("bot", flow.approve()).then_fails_with("hal created the login of bot");
        world.when("orphan", flow.approve()).then_fails_with("hal reset the credentials of ben");
    }
}

#[test]
fn only_the_reset_of_an_approver_raises_an_alert() {
    let alerts =
        |world: World| world.state.guard().outbox.alerts().filter(|alert| alert.subject.starts_with("approver ")).count();
    // One approves by a policy, the other by a profile.
    assert_eq!(RESETS.map(|reset| alerts(team_of("root").and(reset("ana")))), [1; 4]);
    assert_eq!(["ben", "ana"].map(|who| alerts(with_profile(profile()).and(done(set_password(who))))), [1, 0]);
}

#[test]
fn a_reset_that_was_recorded_before_the_upgrade_still_applies() {
    let reset = node_domain::areas::break_glass::BreakGlassEvent::PasswordReset {
        subject: node_domain::areas::break_glass::profile_path("db"),
        profile: name("db"),
        approver: principal("dan"),
        by: vec![principal("ana")],
    };
    let world =
        with_profile(profile()).recorded(vec![node_domain::Event::Area(node_domain::areas::AreaEvent::BreakGlass(reset))]);
    let world = world.and(by("ana", request())).and(logged_in("dan"));
    let world = world.when("dan", approve()).then_fails_with("ana reset the credentials of dan");
    world.and(done(set_password("dan"))).and(logged_in("dan")).when("dan", approve()).then_is_done();
}

#[test]
fn the_bytes_of_a_reset_history_never_change() {
    let reset_by = vec![principal("hal")];
    let formerly = vec![principal("ivy")];
    let history = Arc::new(ResetHistory {
        user: principal("ben"),
        reset_by,
        formerly,
        replaced: Stamp(7),
        is_password_own: true,
        created_under: Vec::new(),
    });
    let event = |event| codec::encode(Kind::Event, &Event::Area(AreaEvent::Credentials(event)));
    let all = [
        ("Changed", event(CredentialsEvent::Changed(history.clone()))),
        ("Forgotten", event(CredentialsEvent::Forgotten(principal("ben")))),
        ("Row", codec::encode(Kind::StateRow, &StateRow::Area(Box::new(AreaRow::Credentials(history))))),
    ];
    let hex = |bytes: Vec<u8>| crate::golden::hex(&bytes);
    assert_golden("credentials", &all.map(|(name, bytes)| (name.to_owned(), hex(bytes))));
}
