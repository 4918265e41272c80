//! Owners and offboarding. `ana` is an administrator who leaves, and `ben` is one who stays.

mod golden;
mod leavers;
mod objects;
mod verdict;

use super::break_glass::{by, create_user, disable, identity, logged_in};
use super::*;
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::Command;
use node_domain::areas::offboarding::{Action, ItemId, OffboardingCommand, OffboardingSystemCommand};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::identity::IdentityCommand;
use node_domain::ids::IdentityName;
use node_domain::operation::{NEWEST_LEVEL, Operation};

const PIPELINE: &str = "pipeline:shop";

/// The last feature level at which the state recorded no owners, and disabling a user did not revoke their other tokens.
const BEFORE_OWNERS: u32 = 8;

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let beside = |action| Sample::SideEffectOf(Box::new(given([people(), by("ana", put_shop())])), apply(PIPELINE, action));
    let sample = match operation {
        Operation::OffboardRead => Sample::Asked(ask(OffboardingCommand::Read { name: principal("leaver") })),
        Operation::OffboardApply => Sample::Asked(Box::new(|world| {
            world.establish_all([put_policy("leavers", vec![rule("list", "none")]), create_user("leaver", &["leavers"])]);
            ask(OffboardingCommand::Apply { name: principal("leaver"), item: id("user:leaver"), action: Action::Revoke })(world)
        })),
        Operation::OffboardPause => beside(Action::Pause),
        Operation::OffboardTransfer => beside(to("ben")),
        Operation::OffboardAccessEnded => Sample::Itself(Box::new(|world| {
            world.establish_all([
                put_policy("leavers", vec![rule("list", "none")]),
                create_user("leaver", &["leavers"]),
                disable("leaver"),
            ]);
            end_access("leaver")(world)
        })),
        _ => return None,
    };
    Some((sample, Vec::new()))
}

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[CapacityFixture {
    caps: &["credential-holders"],
    prepare: |world| {
        people()(world);
        world.establish_all([ssh::put_authority("ca"), ssh::put_web()]);
    },
    create: |world, _| by("ana", ssh::sign())(world),
    delete: |world, _| world.establish_all([apply("ssh-certificate:production:ca", Action::SignOff { reason: "lost".into() })]),
}];

fn people() -> Fact {
    Box::new(move |world| {
        let all = rule("read list create update delete governance identities tokens policies", "*");
        world.establish_all([
            put_policy("admin", vec![all, rule("update delete governance", "ssh/*"), rule("update delete governance", "pki/*")]),
            put("app/db"),
        ]);
        for who in ["ana", "ben"] {
            world.establish_all([create_user(who, &["admin"])]);
            logged_in(who)(world);
        }
    })
}

fn name(text: &str) -> IdentityName {
    IdentityName::parse(text).unwrap()
}

fn id(text: &str) -> ItemId {
    ItemId::parse(text).unwrap()
}

fn to(owner: &str) -> Action {
    Action::Transfer(principal(owner))
}

fn ask(command: OffboardingCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Offboarding(command))))
}

fn apply(item: &str, action: Action) -> Request {
    ask(OffboardingCommand::Apply { name: principal("ana"), item: id(item), action })
}

pub(super) fn end_access(login: &str) -> Request {
    let command = AreaSystemCommand::Offboarding(OffboardingSystemCommand::EndAccess { principal: principal(login) });
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(command))))
}

fn put_shop() -> Request {
    pipelines::put_pipeline(pipelines::shop_pipeline())
}

fn delete_ana() -> Request {
    identity(IdentityCommand::DeleteUser { name: name("ana") })
}

/// The ids of ana's active items.
fn inventory(world: &World) -> Vec<String> {
    let items = world.state.inventory(&world.state.leaver(&principal("ana")));
    items.iter().filter(|item| item.is_active).map(|item| item.id.to_string()).collect()
}
