//! Protected folders and change requests. Paul writes, and Bea and Bo approve.

mod access;
mod auto_apply;
mod enforcement;
mod evicted;
mod golden;
mod permissions;
mod requests;

use super::break_glass::by;
use super::*;
use matrix::samples::Sample;
use matrix::ways::DisclosurePath;
use node_domain::Command;
use node_domain::areas::changes::{
    Change, ChangeItem, ChangeRequest, ChangeRule, ChangesCommand, ChangesSystemCommand, Exception, PreparedItem, ReviewedState,
    Step,
};
use node_domain::areas::{AreaCommand, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::limits;
use node_domain::operation::Operation;
use node_domain::sealed::Sealed;
use node_domain::secret::MetadataPatch;
use world::HOME;

/// Permission for these operations depends on the request or rule. Callers without it are told that it does not exist.
pub(super) const AUTHORIZED_PER_REQUEST: &[Operation] = &[
    Operation::ChangeRuleList,
    Operation::ChangePropose,
    Operation::ChangeRead,
    Operation::ChangeApprove,
    Operation::ChangeReject,
    Operation::ChangeCancel,
    Operation::ChangeApply,
    Operation::ChangeReveal,
];

pub(super) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    use Operation as O;
    let proposed = |more: Vec<Fact>, request: Request| -> Request {
        Box::new(move |world| {
            [writer_and_approvers(), by("paul", propose_put("pay/new"))].into_iter().chain(more).for_each(|fact| fact(world));
            request(world)
        })
    };
    let sample = match operation {
        O::ChangeRuleSet => Sample::Asked(protect("pay/", 1, &[])),
        O::ChangeRuleList => Sample::Asked(ask(ChangesCommand::ListRules { environment: None })),
        O::ChangePropose => Sample::Asked(propose_put("pay/new")),
        O::ChangeRead => Sample::Asked(proposed(vec![], on_newest(|id| ChangesCommand::Read { id }))),
        O::ChangeApprove => Sample::Asked(proposed(vec![], approve())),
        O::ChangeReject => Sample::Asked(proposed(vec![], reject())),
        O::ChangeCancel => Sample::Asked(proposed(vec![], cancel())),
        O::ChangeApply => Sample::Asked(proposed(vec![by("bea", approve())], apply())),
        O::ChangeReveal => Sample::Asked(proposed(vec![], reveal())),
        O::ChangeSeen => {
            Sample::SideEffectOf(Box::new(world_with_protected_folder(1).and(by("paul", propose_put("pay/new")))), reveal())
        }
        O::ChangeAutoApply => Sample::SideEffectOf(Box::new(auto_apply::automatic()), propose_put("pay/new")),
        O::ChangeExpire => Sample::Itself(proposed(vec![later_ms(limits::CHANGE_AGE_MS + 1000)], expire())),
        O::ChangeRewrap => Sample::Itself(proposed(vec![done(keys::rotate(HOME, 2))], rewrap())),
        O::ChangeRuleRemove => Sample::SideEffectOf(
            Box::new(world_with_protected_folder(1).and(by("paul", propose_rule(None))).and(by("bea", approve()))),
            apply(),
        ),
        O::ChangeException => Sample::SideEffectOf(Box::new(given([done(protect("pay/", 1, &["root"]))])), put("pay/key")),
        O::ChangeBypass => {
            let mut world = under_a_grant();
            world.use_token("root", world.credential("grant"));
            Sample::SideEffectOf(Box::new(world), put("pay/key"))
        }
        _ => return None,
    };
    Some((sample, Vec::new()))
}

pub(super) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["open-change-requests"],
        prepare: |_| {},
        create: |world, _| world.establish_all([propose_put("pay/new")]),
        delete: |world, _| world.establish_all([cancel()]),
    },
    CapacityFixture {
        caps: &["protected-folders"],
        prepare: |world| writer_and_approvers()(world),
        create: |world, _| world.establish_all([protect("pay/", 1, &[])]),
        delete: |world, _| {
            for step in [by("paul", propose_rule(None)), by("bea", approve()), by("paul", apply())] {
                step(world);
            }
        },
    },
];

fn writer_and_approvers() -> Fact {
    Box::new(|world| {
        world.rule("paul", Some(HOME), "read create update delete governance", "*", false);
        ["bea", "bo"].into_iter().for_each(|who| world.rule(who, Some(HOME), "approve", "*", false));
    })
}

fn world_with_protected_folder(approvals: u32) -> World {
    given([added("pay/key", 1), writer_and_approvers(), done(protect("pay/", approvals, &[]))])
}

fn under_a_grant() -> World {
    let profile = break_glass::put_profile(break_glass::profile());
    world_with_protected_folder(1).and(break_glass::people()).and(done(profile)).and(break_glass::activated())
}

fn ask(command: ChangesCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Changes(command))))
}

fn folder_rule(folder: &str, approvals: u32, exceptions: &[&str]) -> ChangeRule {
    let exceptions = exceptions.iter().map(|text| Exception::parse(text).unwrap()).collect();
    ChangeRule { environment: environment(HOME), folder: folder.to_owned(), approvals, exceptions }
}

pub(super) fn protect(folder: &str, approvals: u32, exceptions: &[&str]) -> Request {
    ask(ChangesCommand::SetRule(folder_rule(folder, approvals, exceptions)))
}

fn propose_rule(after: Option<ChangeRule>) -> Request {
    let change = Change::Rule { before: folder_rule("pay/", 0, &[]), after };
    ask(ChangesCommand::Propose { change, reason: String::new(), prepared: Vec::new() })
}

pub(super) fn propose_put(secret_path: &'static str) -> Request {
    Box::new(move |world| {
        let step = Step::Put(MetadataPatch::default());
        let reviewed = world.secret_in(HOME, secret_path).as_ref().map(ReviewedState::from_secret);
        let items = vec![ChangeItem { path: path(secret_path), step, reviewed, other_reviewed: None, difference: None }];
        let prepared = vec![PreparedItem { sealed: Some(world.seal("proposed")), ..PreparedItem::default() }];
        let change = Change::Secrets { environment: environment(HOME), items };
        ask(ChangesCommand::Propose { change, reason: "OPS-7".into(), prepared })(world)
    })
}

pub(super) fn newest(world: &World) -> &ChangeRequest {
    world.state.areas().changes.requests().last().expect("there is a request")
}

fn on_newest(command: fn(u64) -> ChangesCommand) -> Request {
    Box::new(move |world| ask(command(newest(world).id))(world))
}

pub(super) fn approve() -> Request {
    on_newest(|id| ChangesCommand::Approve { id })
}

fn reveal() -> Request {
    on_newest(|id| ChangesCommand::Reveal { id })
}

fn reject() -> Request {
    on_newest(|id| ChangesCommand::Reject { id, reason: "not today".into() })
}

fn cancel() -> Request {
    on_newest(|id| ChangesCommand::Cancel { id })
}

fn apply() -> Request {
    on_newest(|id| ChangesCommand::Apply { id, prepared: vec![PreparedItem::default()] })
}

fn system_command(step: ChangesSystemCommand) -> Command {
    Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Changes(step))))
}

fn expire() -> Request {
    Box::new(|world| system_command(ChangesSystemCommand::Expire { id: newest(world).id }))
}

fn rewrap() -> Request {
    Box::new(|world| {
        let id = newest(world).id;
        let old = world.state.areas().changes.value(id, 0).unwrap().clone();
        let sealed = Box::new(Sealed::new(2, old.seal.value_id, old.seal.size_bytes, false, old.payload.unwrap()));
        system_command(ChangesSystemCommand::Rewrap { id, item: 0, sealed })
    })
}
