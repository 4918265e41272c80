//! Break-glass. `ana` requests; `ben`, `cat` and `dan` approve; the holder `grant` presents the token of the newest grant.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

mod approvals;
mod cleanup;
mod golden;
mod grants;
mod profiles;
mod protection;
mod random_walk;
mod resets;
mod samples;
mod shared_limits;
mod token_ids;

pub(super) use samples::{BY_NAME, matrix_sample};

use super::world::HOME;
use super::*;
use node_domain::areas::break_glass::{
    Activity, Approver, BreakGlassCommand, BreakGlassSystemCommand, Incident, Profile, Requester, Status,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::{SystemCommand, TokenSpec};
use node_domain::identity::{
    Grants, IdentityCommand, LoginCommand, PasswordChange, PasswordHash, PasswordLogin, SecondFactor, UserSpec, WrapSpec,
};
use node_domain::ids::{IdentityName, TokenHash};
use node_domain::operation::Operation;
use node_domain::{Command, limits};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const LOGIN_MS: u64 = 30 * 24 * HOUR_MS;
/// These capabilities are so broad that only the grant's own restrictions limit it.
const EMERGENCY: &str = "read create update list delete destroy metadata tokens policies identities governance cluster approve";

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn command(command: BreakGlassCommand) -> Command {
    Command::Area(Box::new(AreaCommand::BreakGlass(command)))
}

pub(super) fn identity(command: IdentityCommand) -> Request {
    Box::new(|_| Command::Identity(Box::new(command)))
}

fn password() -> PasswordHash {
    PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 }
}

pub(super) fn create_user(who: &str, policies: &[&str]) -> Request {
    let grants = Grants { policies: policies.iter().map(|text| policy(text)).collect(), ttl_ms: LOGIN_MS, ..Grants::default() };
    identity(IdentityCommand::CreateUser(UserSpec { name: name(who), password: password(), grants, requires_totp: false }))
}

fn set_password(who: &str) -> Request {
    identity(IdentityCommand::SetPassword(PasswordChange { name: name(who), password: password(), proven: None }))
}

fn with_second_factor(who: &'static str) -> Fact {
    Box::new(move |world| {
        by(who, super::identity::enrol(who))(world);
        by(who, super::identity::confirm(who, 0))(world);
    })
}

pub(super) fn disable(who: &str) -> Request {
    identity(IdentityCommand::DisableUser { name: name(who) })
}

pub(super) fn logged_in(who: &'static str) -> Fact {
    Box::new(move |world| {
        let token = world.next_token_hash();
        let credential = world.state.identity().user(&name(who)).unwrap().credential;
        let login = PasswordLogin { user: name(who), credential, password_fits: true, factor: SecondFactor::None, token };
        world.establish(Command::Login(Box::new(LoginCommand::Password(login))));
        world.use_token(who, token);
    })
}

pub(super) fn by(who: &'static str, request: Request) -> Fact {
    Box::new(move |world| {
        let command = request(world);
        world.establish_as(who, command);
    })
}

/// The users, logged in. `ana` also administers users.
pub(super) fn people() -> Fact {
    Box::new(move |world| {
        world.establish_all([
            put_policy("basic", vec![rule("read", "public/*")]),
            put_policy("user-admin", vec![rule("identities", "*")]),
            put_policy("emergency", vec![rule(EMERGENCY, "*")]),
            create_user("ana", &["basic", "user-admin"]),
        ]);
        world.establish_all(["ben", "cat", "dan"].map(|who| create_user(who, &["basic"])));
        ["ana", "ben", "cat", "dan"].into_iter().for_each(|who| logged_in(who)(world));
    })
}

fn approvers(names: &[&str]) -> Vec<Approver> {
    names.iter().map(|who| Approver { name: principal(who), ssh_keys: Vec::new() }).collect()
}

pub(super) fn profile() -> Profile {
    Profile {
        requesters: vec![Requester::Person(principal("ana"))],
        policies: vec![policy("emergency")],
        approvers: approvers(&["ben", "cat", "dan"]),
        ..Profile::empty(name("db"), principal("nobody"))
    }
}

pub(super) fn put_profile(profile: Profile) -> Request {
    Box::new(|_| command(BreakGlassCommand::PutProfile { profile: Box::new(profile) }))
}

fn with_profile(profile: Profile) -> World {
    given([added("db/password", 1), people(), done(put_profile(profile))])
}

fn pending() -> World {
    with_profile(profile()).and(by("ana", request()))
}

/// `ana` requests, two people approve, and she activates.
pub(super) fn activated() -> Fact {
    Box::new(|world| {
        [by("ana", request()), by("ben", approve()), by("cat", approve()), by("ana", activate())]
            .into_iter()
            .for_each(|fact| fact(world));
    })
}

/// A secret is read under a grant, which ends and is cleaned up.
pub(super) fn expose_by_grant(world: World, at: &'static str) -> World {
    let world = world.and(people()).and(done(put_profile(profile()))).and(activated());
    world.and(by("grant", read(at))).and(by("ana", end())).and(due_steps_done())
}

fn active() -> World {
    with_profile(profile()).and(activated())
}

pub(super) fn request() -> Request {
    request_for("the orders database is down", 0, false)
}

fn request_for(reason: &str, ttl_ms: u64, is_drill: bool) -> Request {
    let reason = reason.to_owned();
    Box::new(move |_| command(BreakGlassCommand::Request { profile: name("db"), reason, ttl_ms, is_drill, nonce: [9; 16] }))
}

fn newest(world: &World) -> &Incident {
    world.state.areas().break_glass.incidents().next_back().expect("there is a request")
}

pub(super) fn activity(world: &World) -> &Activity {
    world.state.areas().break_glass.activity(newest(world).id()).expect("it was activated")
}

fn status(world: &World) -> Status {
    world.state.break_glass_status(newest(world), world.now)
}

fn on_newest(step: impl FnOnce(u64) -> BreakGlassCommand + 'static) -> Request {
    Box::new(|world| command(step(newest(world).id())))
}

pub(super) fn approve() -> Request {
    on_newest(|id| BreakGlassCommand::Approve { id, comment: String::new(), signature: None })
}

fn deny() -> Request {
    on_newest(|id| BreakGlassCommand::Deny { id, reason: "use the replica".into() })
}

fn withdraw() -> Request {
    on_newest(|id| BreakGlassCommand::Withdraw { id, reason: String::new() })
}

fn activate() -> Request {
    Box::new(|world| {
        let token = world.next_token_hash();
        world.use_token("grant", token);
        command(BreakGlassCommand::Activate { id: newest(world).id(), token })
    })
}

pub(super) fn end() -> Request {
    on_newest(|id| BreakGlassCommand::End { id, reason: String::new() })
}

fn review() -> Request {
    on_newest(|id| BreakGlassCommand::Review { id, notes: "only the password was read".into() })
}

fn advance_request(id: u64) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::BreakGlass(BreakGlassSystemCommand::Advance { id }))))
}

fn advance() -> Request {
    Box::new(|world| advance_request(newest(world).id()))
}

/// The leader takes every step that is due.
pub(super) fn due_steps_done() -> Fact {
    Box::new(|world| {
        for _ in 0..20 {
            let due: Vec<u64> = world.state.break_glass_due(world.now.max(world.state.stamp())).collect();
            if due.is_empty() {
                return;
            }
            for id in due {
                world.establish(advance_request(id));
            }
        }
        panic!("the leader never runs out of steps");
    })
}

/// A token in ana's name with the grant's policy, which `holder` presents from now on.
fn child_token(holder: &'static str, orphan: bool) -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        world.use_token(holder, hash);
        let spec = TokenSpec::plain(hash, principal("ana"), vec![policy("emergency")], 9 * HOUR_MS);
        Command::CreateToken(Box::new(TokenSpec { orphan, renewal_ms: 9 * HOUR_MS, ..spec }))
    })
}

fn wrap(hash: TokenHash) -> Request {
    let payload = world::wrapped_key("wrapped");
    identity(IdentityCommand::Wrap(WrapSpec { hash, payload, about: "a password".into(), ttl_ms: 9 * HOUR_MS, of: None }))
}

pub(super) fn unwrap(hash: TokenHash) -> Request {
    Box::new(move |_| Command::Login(Box::new(LoginCommand::Unwrap { hash })))
}

/// The subjects of the alerts about the newest request, without their common prefix.
fn alerts(world: &World) -> Vec<String> {
    let start = format!("break-glass {} ", newest(world).id());
    world.state.guard().outbox.alerts().filter_map(|alert| alert.subject.strip_prefix(&start).map(str::to_owned)).collect()
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["break-glass-profiles"],
        prepare: |world| people()(world),
        create: |world, number| world.establish_all([put_profile(Profile { name: name(item(number)), ..profile() })]),
        delete: |world, number| {
            world.establish(command(BreakGlassCommand::DeleteProfile { name: name(item(number)) }));
        },
    },
    CapacityFixture {
        caps: &["break-glass-requests"],
        prepare: |world| *world = with_profile(profile()).without_invariant_checks(),
        create: |world, _| {
            later_ms(3 * MINUTE_MS)(world);
            logged_in("ana")(world);
            by("ana", request())(world);
        },
        delete: |world, _| by("ana", withdraw())(world),
    },
];
