//! The effect that the operation table states, compared with what the samples of the permission matrix do.

use super::matrix::full_world;
use super::matrix::samples::{Sample, sample};
use node_domain::decide::after_restore::{AfterRestore, Restore};
use node_domain::operation::{Effect, GrantClass, Operation};
use node_domain::{Decision, Event, State};

#[test]
fn a_break_glass_grant_may_run_every_query() {
    for operation in Operation::ALL.iter().filter(|operation| operation.effect() == Effect::Query) {
        assert_eq!(operation.grant_class(), GrantClass::Allowed, "{}", operation.word());
    }
}

#[test]
fn every_record_has_the_stated_effect_and_a_restore_hides_no_change_of_access() {
    let full = full_world().without_invariant_checks();
    let mut faults = Vec::new();
    for operation in Operation::ALL {
        let (mut world, request) = match sample(*operation) {
            Sample::Asked(request) | Sample::Open(request) | Sample::Itself(request) => (full.clone(), request),
            Sample::SideEffectOf(world, request) => (*world, request),
            Sample::Offline => continue,
        };
        let command = request(&mut world);
        let mut state = world.state.clone();
        let Decision { events, stamp, actor, .. } = world.when("root", Box::new(|_| command)).decision;
        for event in &events {
            let before = state.clone();
            state.replay(event, node_domain::ids::Revision(before.revision().0 + 1), stamp, actor.as_ref()).unwrap();
            let fault = wrong_effect(event, &before, &state).or_else(|| wrong_rule(event, &before));
            faults.extend(
                fault.map(|fault| format!("{} in the sample of {}: {fault}", event.operation().word(), operation.word())),
            );
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

fn wrong_effect(event: &Event, before: &State, after: &State) -> Option<&'static str> {
    let secrets = |state: &State| {
        state.environments().flat_map(|environment_state| environment_state.secrets.values().cloned()).collect::<Vec<_>>()
    };
    // `audit totals` counts the records that name a secret.
    let effect = event.operation().effect();
    let names_secret = event.audit_target().secret > 0;
    if effect == Effect::Query && (event.is_change() || before.digest() != after.digest()) {
        Some("a query changes the state")
    } else if names_secret && (effect == Effect::SecretChange) != (secrets(before) != secrets(after)) {
        Some("a record must change its secret if, and only if, it is a SecretChange")
    } else if names_secret && (effect == Effect::Disclosure) != event.disclosed().is_some() {
        Some("a record must reveal its secret if, and only if, it is a Disclosure")
    } else {
        None
    }
}

fn wrong_rule(event: &Event, before: &State) -> Option<&'static str> {
    let rule = Restore { restored: before, current: before, epoch: before.epoch(), is_promotion: false }.assess(event);
    match (event.operation().effect(), rule) {
        // It changes no state, but a restore can bring the leaked value back.
        (_, rule) if event.operation() == Operation::ScanLeak => {
            (rule != AfterRestore::Review).then_some("a restore hides a leak")
        }
        (_, AfterRestore::Ignore) if !event.is_change() || event.is_side_effect() => None,
        _ if !event.is_change() => Some("a restore lists a record that changes nothing"),
        (Effect::AccessChange | Effect::Destination, AfterRestore::Lost | AfterRestore::Ignore) => {
            Some("a restore neither applies it again nor lists it for review")
        }
        (Effect::SecretChange | Effect::Setting, AfterRestore::Ignore) => Some("a restore does not list it"),
        _ => None,
    }
}
