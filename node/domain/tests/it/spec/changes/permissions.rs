//! An approval lends no permission: a step is allowed when proposed and when applied exactly if its direct command is.

use super::*;
use crate::spec::acl::acl_policy_written;
use node_domain::command::Selection;
use std::collections::BTreeSet;

/// One of each kind, with the secret that it changes. `pay/gone` is deleted.
fn steps() -> Vec<(&'static str, Step)> {
    vec![
        ("pay/key", Step::Put(MetadataPatch::default())),
        ("pay/new", Step::Put(MetadataPatch::default())),
        ("pay/key", Step::Put(described("new"))),
        ("pay/key", Step::Patch),
        ("pay/key", Step::Rollback { to: 1 }),
        ("pay/new", Step::Copy { from: path("pay/key") }),
        ("pay/key", Step::Delete(Selection::Newest)),
        ("pay/key", Step::Delete(these(&[1]))),
        ("pay/gone", Step::Undelete(Selection::Newest)),
        ("pay/key", Step::Destroy(Selection::Newest)),
        ("pay/key", Step::Metadata(described("new"))),
        ("pay/key", Step::Move { to: path("pay/new") }),
    ]
}

/// A new kind of step does not compile here. Add it to `steps` too.
fn direct(at: &'static str, step: &Step) -> Request {
    match step.clone() {
        Step::Put(metadata) => put_about(at, metadata),
        Step::Patch => patch(at),
        Step::Rollback { to } => rollback(at, to),
        Step::Copy { .. } => copy("pay/key", at),
        Step::Delete(versions) => delete_those(at, versions),
        Step::Undelete(versions) => undelete_those(at, versions),
        Step::Destroy(versions) => destroy_those(at, versions),
        Step::Metadata(metadata) => set_metadata(at, metadata),
        Step::Move { .. } => rename(at, "pay/new"),
    }
}

/// The same change in a transaction or a batch, if one can contain it.
fn in_batch(at: &'static str, step: &Step) -> Option<Request> {
    match step {
        Step::Put(metadata) if metadata.is_empty() => Some(transact(vec![putting(at, None)])),
        Step::Delete(Selection::Newest) => Some(transact(vec![deleting(at)])),
        Step::Copy { .. } | Step::Move { .. } => {
            let single = direct(at, step);
            Some(Box::new(move |world: &mut World| Command::Transfer { commands: vec![single(world)] }))
        }
        _ => None,
    }
}

fn prepare(world: &mut World, at: &'static str, step: &Step) -> Vec<PreparedItem> {
    let sealed = match direct(at, step)(world) {
        Command::Put { sealed, .. } | Command::Rollback { sealed, .. } | Command::Copy { sealed, .. } => Some(sealed),
        _ => None,
    };
    vec![PreparedItem { sealed, ..PreparedItem::default() }]
}

fn propose_step(at: &'static str, step: Step) -> Request {
    Box::new(move |world| {
        let prepared = prepare(world, at, &step);
        let current = |name: &str| world.secret_in(HOME, name).as_ref().map(ReviewedState::from_secret);
        let reviewed = current(at);
        let other_reviewed = step.other_path().and_then(|other| current(other.as_str()));
        let items = vec![ChangeItem { path: path(at), step, reviewed, other_reviewed, difference: None }];
        let change = Change::Secrets { environment: environment(HOME), items };
        ask(ChangesCommand::Propose { change, reason: String::new(), prepared })(world)
    })
}

fn apply_step(at: &'static str, step: Step) -> Request {
    Box::new(move |world| {
        let prepared = prepare(world, at, &step);
        ask(ChangesCommand::Apply { id: newest(world).id, prepared })(world)
    })
}

const EVERY: &str = "read create update delete destroy metadata";

/// Callers whom different checks restrict. `tool` is a read-only token of `ana`.
fn callers() -> (World, Vec<&'static str>) {
    let mut world = given([added("pay/key", 1), added("pay/key", 2), added("pay/gone", 1), done(delete("pay/gone"))])
        .without_invariant_checks()
        .and(granted_in(HOME, "bea", "approve", "*"))
        .and(granted("paul", EVERY, "*"))
        .and(granted("ana", EVERY, "*"))
        .and(granted("ana", "tokens", "*"))
        .and(by("ana", scoped_tokens::create_scoped("read-only", |_| {})))
        .and(granted("writer", "create update", "*"))
        .and(granted("denied", EVERY, "*"))
        .and(denied("denied", "update destroy", "pay/key"))
        .and(granted_when("remote", EVERY, "*", within(&["10.0.0.0/8"])));
    let mut names = vec!["ana", "tool", "writer", "denied", "remote"];
    let vault_policies: [(&str, &[(&str, &str)]); 5] = [
        ("vault-all", &[("secret/*", "create read update patch delete")]),
        ("vault-data", &[("secret/data/*", "create read update delete")]),
        ("vault-write", &[("secret/data/*", "create update")]),
        ("vault-delete", &[("secret/data/*", "delete")]),
        ("vault-deny", &[("secret/*", "create read update patch delete"), ("secret/data/pay/key", "deny")]),
    ];
    for (name, lines) in vault_policies {
        world = world.and(acl_policy_written(name, lines));
        world.token_for("root", name, vec![policy(name)], 0);
        names.push(name);
    }
    (world, names)
}

#[test]
fn every_kind_of_step_gets_the_verdict_of_its_direct_command() {
    let (free, names) = callers();
    let protected = free.clone().and(done(protect("pay/", 1, &[])));
    let succeeds = |world: &World, who: &str, request: Request| world.clone().when(who, request).answer.is_ok();
    for (at, step) in steps() {
        let approved = protected.clone().and(by("paul", propose_step(at, step.clone()))).and(by("bea", approve()));
        let mut verdicts = BTreeSet::new();
        for who in names.iter().copied() {
            let is_allowed = succeeds(&free, who, direct(at, &step));
            assert_eq!(succeeds(&protected, who, propose_step(at, step.clone())), is_allowed, "{who} proposes {step:?} of {at}");
            assert_eq!(succeeds(&approved, who, apply_step(at, step.clone())), is_allowed, "{who} applies {step:?} of {at}");
            if let Some(batch) = in_batch(at, &step) {
                assert_eq!(succeeds(&free, who, batch), is_allowed, "{who} sends {step:?} of {at} in a batch");
            }
            verdicts.insert(is_allowed);
        }
        assert_eq!(verdicts.len(), 2, "all callers get the same verdict for {step:?} of {at}");
    }
}
