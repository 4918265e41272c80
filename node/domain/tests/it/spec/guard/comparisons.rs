//! A comparison is recorded as a read only if its answer can confirm a value, and a hidden value changes no answer.

use super::promotions::{apply, plan, plan_kinds, plan_with_difference, require_approvals};
use super::rules::{self, checked, put_rule, regex_rule, rollback_checked};
use super::*;
use crate::spec::matrix::samples::Sample;
use crate::spec::world::{Asked, HOME, STAGING};
use node_domain::Event;
use node_domain::areas::AreaCommand;
use node_domain::areas::changes::{Change, ChangeItem, ChangesCommand, PreparedItem, ReviewedState, Step};
use node_domain::guard::{Difference, DifferenceKind, Reuse, ValueRule};
use node_domain::ids::Revision;
use node_domain::policy::AccessContext;
use node_domain::sealed::Sealed;
use node_domain::secret::fingerprints::{Fingerprints, Origin, ValueKind};
use node_domain::secret::{Expectation, MetadataPatch, SecretType};
use proto_record::leaf::Leaf;
use proto_record::stored::promotion_reads::PromotionReads;

/// The fingerprint of production's value.
const SECRET: u8 = 1;
/// The fingerprint of any other value.
const OTHER: u8 = 2;

pub(in crate::spec) fn sample() -> Sample {
    Sample::SideEffectOf(Box::new(world_with_two_copies()), plan(&[("app/db", "app/db")]))
}

/// Both environments have `app/db`. Ana may read only staging, and otto both. Promotions need no approval.
fn world_with_two_copies() -> World {
    given([
        done(require_approvals(0)),
        granted_in(STAGING, "ana", "promote read create update", "*"),
        granted_in(HOME, "ana", "promote update", "*"),
        granted_in(STAGING, "otto", "promote read", "*"),
        granted_in(HOME, "otto", "promote read create update", "*"),
        done(write(HOME, "app/db", SECRET)),
        done(write(STAGING, "app/db", 9)),
    ])
}

fn credential(world: &mut World, value: u8) -> Sealed {
    let sealed = Sealed { reuse: Fingerprints::Whole(ValueKind::Credential, [value; 16]), ..world.seal("value") };
    checked(world, sealed, SecretType::Generic, None)
}

fn write(environment_name: &'static str, secret_path: &'static str, value: u8) -> Request {
    Box::new(move |world| {
        let sealed = credential(world, value);
        Command::Put {
            environment: environment(environment_name),
            path: path(secret_path),
            sealed,
            expect: None,
            about: Default::default(),
            patch: false,
        }
    })
}

/// Applies the newest plan, whose one source has this value.
fn apply_value(value: u8) -> Request {
    Box::new(move |world| {
        let id = newest_plan(world);
        Command::Guard(Box::new(GuardCommand::ApplyPromotion { id, sealed: vec![credential(world, value)] }))
    })
}

fn newest_plan(world: &World) -> u64 {
    world.state.guard().promotions.plans().next_back().unwrap().id
}

fn plan_showing(kind: DifferenceKind) -> Request {
    plan_kinds(vec![("app/db", "app/db", kind)])
}

/// The records of reads and comparisons.
fn read_and_compare_records(outcome: &Asked) -> Vec<String> {
    outcome.lines().into_iter().filter(|line| line.starts_with("secret.read") || line.starts_with("secret.compare")).collect()
}

fn origin(world: &World, environment_name: &str, secret_path: &str) -> Option<Origin> {
    match &world.secret_in(environment_name, secret_path).unwrap().versions.last().unwrap().reuse {
        Fingerprints::Detailed(details) => details.origin.as_deref().cloned(),
        _ => None,
    }
}

/// Each case has a planner, a plan, and whether its diff confirms production's value.
fn plans() -> [(&'static str, Request, bool); 6] {
    [
        ("ana", plan_showing(DifferenceKind::Changed), false),
        ("ana", plan_showing(DifferenceKind::Same), false),
        ("ana", plan_with_difference(DifferenceKind::Changed), false),
        ("otto", plan_showing(DifferenceKind::Changed), false),
        ("otto", plan_showing(DifferenceKind::Same), true),
        ("otto", plan_with_difference(DifferenceKind::Changed), true),
    ]
}

#[test]
fn a_plan_is_a_read_only_if_its_diff_can_confirm_the_value() {
    let world = world_with_two_copies();
    for (who, request, confirms) in plans() {
        let operation = if confirms { "secret.read" } else { "secret.compare" };
        assert_eq!(
            read_and_compare_records(&world.clone().when(who, request)),
            [format!("{operation} production app/db v1 done")],
            "{who}"
        );
    }
}

#[test]
fn applying_a_promotion_and_planning_it_again_are_not_reads() {
    let outcome = world_with_two_copies().when("ana", plan_showing(DifferenceKind::Changed)).when("ana", apply_value(9));
    assert_eq!(read_and_compare_records(&outcome), ["secret.compare staging app/db v1 done"]);
    let again = outcome.when("ana", plan_showing(DifferenceKind::Same));
    assert_eq!(read_and_compare_records(&again), ["secret.compare production app/db v2 done"]);
    assert!(!again.world.state.guard().promotions.plans().next_back().unwrap().items[0].is_written());
}

#[test]
fn planning_over_a_canary_raises_no_alert() {
    let world = world_with_two_copies().and(done(protection::add_canary("app/db")));
    let triggers_canary = |who, kind| {
        let world = world.clone().when(who, plan_showing(kind)).then_is_done();
        world.state.guard().outbox.alerts().any(|alert| alert.kind == AlertKind::Canary)
    };
    assert!(!triggers_canary("ana", DifferenceKind::Changed));
    assert!(triggers_canary("otto", DifferenceKind::Same));
}

#[test]
fn promotions_that_old_logs_record_as_reads_are_recognized() {
    let recognized = |outcome: &Asked| {
        assert_eq!(read_and_compare_records(outcome).len(), 1);
        let mut stored = outcome.decision.clone();
        for event in &mut stored.events {
            if let Event::SecretCompared { environment, path, secret, version, .. } = event.clone() {
                *event = Event::SecretRead { environment, path, secret, version };
            }
        }
        let count = outcome.decision.events.len();
        let first = outcome.world.state.revision().0 + 1 - count as u64;
        let mut reads = PromotionReads::default();
        let leaves = (0..count).map(|index| stored.leaf(index, Revision(first + index as u64), outcome.world.state.cluster(), 1));
        leaves.filter_map(|leaf| reads.push(&Leaf::decode(&leaf).unwrap())).count()
    };
    let world = world_with_two_copies();
    for (who, request, confirms) in plans() {
        assert_eq!(recognized(&world.clone().when(who, request)), usize::from(!confirms), "{who}");
    }
    assert_eq!(recognized(&world.clone().when("otto", read("app/db"))), 0);
    let planned = world.when("ana", plan_showing(DifferenceKind::Changed)).then_is_done();
    let id = newest_plan(&planned);
    assert_eq!(recognized(&planned.when("ana", apply(id))), 1);
}

#[test]
fn a_proposal_is_a_read_only_if_its_diff_can_confirm_the_value() {
    let propose = |secret_path: &'static str, step: Step, kind: DifferenceKind| -> Request {
        Box::new(move |world| {
            let reviewed = |secret_path: &str| world.secret_in(HOME, secret_path).as_ref().map(ReviewedState::from_secret);
            let other_reviewed = step.other_path().and_then(|other| reviewed(other.as_str()));
            let difference = Some(Difference { kind, ..Difference::default() });
            let items =
                vec![ChangeItem { path: path(secret_path), step, reviewed: reviewed(secret_path), other_reviewed, difference }];
            let prepared = vec![PreparedItem { sealed: Some(world.fetch(HOME, "app/db", None)), ..PreparedItem::default() }];
            let change = Change::Secrets { environment: environment(HOME), items };
            Command::Area(Box::new(AreaCommand::Changes(ChangesCommand::Propose { change, reason: String::new(), prepared })))
        })
    };
    let world = world_with_two_copies();
    for (request, operation) in [
        (propose("app/db", Step::Put(MetadataPatch::default()), DifferenceKind::Changed), "secret.compare"),
        (propose("app/db", Step::Put(MetadataPatch::default()), DifferenceKind::Same), "secret.read"),
        (propose("app/new", Step::Copy { from: path("app/db") }, DifferenceKind::New), "secret.compare"),
    ] {
        assert_eq!(
            read_and_compare_records(&world.clone().when("otto", request)),
            [format!("{operation} production app/db v1 done")]
        );
    }
}

#[test]
fn an_inspection_is_a_read_only_if_the_rule_can_match_one_value() {
    for (rule, operation) in
        [(ValueRule { length_min: 3, ..rules::rule("strong") }, "secret.compare"), (regex_rule("strong"), "secret.read")]
    {
        let world = world_with_two_copies().and(done(put_rule(rule)));
        for broken in [None, Some("strong")] {
            assert_eq!(
                read_and_compare_records(&world.clone().when("otto", rollback_checked(broken))),
                [format!("{operation} production app/db v1 done")]
            );
        }
    }
}

#[test]
fn a_refusal_of_reuse_is_a_read_of_the_value_that_it_confirms() {
    let world = world_with_two_copies().and(done(put_rule(ValueRule { reuse: Reuse::Refuse, ..rules::rule("own") })));
    assert_eq!(
        read_and_compare_records(&world.clone().when("ana", write(STAGING, "guess", SECRET))),
        ["secret.read production app/db v1 done"]
    );
    assert!(read_and_compare_records(&world.when("ana", write(STAGING, "guess", OTHER))).is_empty());
}

#[test]
fn reuse_is_reported_only_to_a_caller_who_may_read_both_secrets() {
    let world = world_with_two_copies().and(done(write(STAGING, "guess", SECRET)));
    let guess = world.secret_in(STAGING, "guess").unwrap();
    let is_reported = |who| {
        let access = AccessContext::at(world.state.token(&world.credential(who)).unwrap(), world.now);
        world.state.visible_reuse(&access, &environment(STAGING), &guess).is_some()
    };
    assert_eq!(["ana", "otto"].map(is_reported), [false, true]);
}

#[test]
fn a_check_for_reuse_counts_what_it_could_not_compare_whatever_the_values_are() {
    for guess in [SECRET, OTHER] {
        let unchecked = |world: &World, who: &str| {
            let access = AccessContext::at(world.state.token(&world.credential(who)).unwrap(), world.now);
            world.state.count_unchecked_for_reuse(Some(&access), Some(&environment(STAGING)))
        };
        let world = world_with_two_copies().and(done(write(STAGING, "guess", guess)));
        assert_eq!(unchecked(&world, "ana"), 0, "no rule restricts reuse");
        let world = world.and(done(put_rule(ValueRule { reuse: Reuse::Refuse, ..rules::rule("own") })));
        assert_eq!(["ana", "otto"].map(|who| unchecked(&world, who)), [2, 0]);
    }
}

#[test]
fn a_hidden_secret_takes_no_place_among_those_that_a_date_is_inherited_from() {
    let hidden = (0..8).map(|number| done(write(HOME, format!("copy/{number}").leak(), SECRET)));
    let world = hidden.fold(world_with_two_copies(), World::and);
    for guess in [SECRET, OTHER] {
        let world = world.clone().when("ana", write(STAGING, "first", guess)).when("ana", write(STAGING, "second", guess)).world;
        assert_eq!(origin(&world, STAGING, "first"), None);
        let first = world.secret_in(STAGING, "first").unwrap().id;
        assert_eq!(origin(&world, STAGING, "second").map(|origin| origin.source), Some((first, 1)));
    }
}

#[test]
fn the_date_of_a_patch_does_not_confirm_a_guess_of_the_fields_that_it_keeps() {
    let patch = || -> Request {
        Box::new(|world| {
            let sealed = credential(world, SECRET);
            let expect = Some(Expectation::Version(1));
            Command::Put {
                environment: environment(HOME),
                path: path("app/db"),
                sealed,
                expect,
                about: Default::default(),
                patch: true,
            }
        })
    };
    let world = world_with_two_copies().when("ana", write(STAGING, "guess", SECRET)).then_is_done();
    let inherits_origin = |who| origin(&world.clone().when(who, patch()).then_is_done(), HOME, "app/db").is_some();
    assert_eq!(["ana", "otto"].map(inherits_origin), [false, true]);
}

#[test]
fn the_date_of_a_write_that_a_reader_applies_does_not_confirm_the_guess_of_its_requester() {
    let world = world_with_two_copies().when("ana", write(STAGING, "app/db", SECRET)).then_is_done();
    let written = world.secret("app/db").created;
    let keeps_age = |requester| {
        let applied = world.clone().when(requester, plan_showing(DifferenceKind::Changed)).when("otto", apply_value(SECRET));
        origin(&applied.then_is_done(), HOME, "app/db").unwrap().in_use_since == written
    };
    assert_eq!(["ana", "otto"].map(keeps_age), [false, true]);
}
