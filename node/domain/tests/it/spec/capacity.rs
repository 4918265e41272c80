//! For each capacity limit (cap): deleting items frees capacity, the gauge tracks usage, and a warning precedes the first refusal.
//!
//! A *gauge* reports how much of a cap is in use.

use super::*;
use node_domain::capacity::{Usage, caps, usage};
use node_domain::members::READ_NODE_IDS;
use std::collections::BTreeSet;

/// Entries under these caps are never removed. The caps are large enough for one addition a day for ten years.
const PERMANENT: [&str; 2] = ["system-key-versions", "distinct-people"];
/// `create` cannot fill these: it reuses one name, or one person's share is smaller.
const NOT_FILLED: [&str; 7] = [
    "break-glass-requests",
    "emergency-rotations",
    "failing-rotations",
    "open-change-requests",
    "open-promotions",
    "pki-authorities",
    "protected-folders",
];

/// A shared cap has a reserve of 25% beyond its gauge's limit. For the largest shared caps, the reserve is this many items.
const RESERVE_MAX: usize = 2_000;

/// How to create and delete the numbered items that fill a cap. Numbers start at 1.
pub(super) struct CapacityFixture {
    /// The caps that an item counts towards, starting with the one that fills first.
    pub(super) caps: &'static [&'static str],
    pub(super) prepare: fn(&mut World),
    pub(super) create: fn(&mut World, u32),
    pub(super) delete: fn(&mut World, u32),
}

/// The name of the item with this number.
pub(super) fn item(number: u32) -> &'static str {
    format!("item-{number}").leak()
}

const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["policies"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put_policy(item(number), vec![])]),
        delete: |world, number| world.establish_all([delete_policy(item(number))]),
    },
    CapacityFixture {
        caps: &["roles"],
        prepare: |world| world.establish_all([put_policy("team", vec![])]),
        create: |world, number| world.establish_all([put_role(item(number), &["team"])]),
        delete: |world, number| world.establish_all([delete_role(item(number))]),
    },
    CapacityFixture {
        caps: &["child-tokens", "tokens"],
        prepare: |world| world.establish_all([put_policy("team", vec![])]),
        create: |world, _| holds_token("job", &["team"], 0)(world),
        delete: |world, _| world.establish_all([revoke("job")]),
    },
    CapacityFixture {
        caps: &["vacated-paths"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put(item(number)), rename(item(number), format!("moved/{number}").leak())]),
        delete: |world, number| world.establish_all([put(item(number))]),
    },
    CapacityFixture {
        caps: &["read-nodes", "members"],
        prepare: |world| world.establish_all([members::report_members(&[(1, "a", true)])]),
        create: |world, number| {
            let mut placements: Vec<_> = world.state.members().members().map(|(id, _)| (id, "a", id == 1)).collect();
            placements.push((READ_NODE_IDS.start + u64::from(number), "a", false));
            world.establish_all([members::report_members(&placements)]);
        },
        delete: |world, _| world.establish_all([members::report_members(&[(1, "a", true)])]),
    },
];

fn capacity_fixtures() -> impl Iterator<Item = &'static CapacityFixture> {
    let areas = [
        CAPACITY_FIXTURES,
        acl::CAPACITY_FIXTURES,
        audit_streams::CAPACITY_FIXTURES,
        break_glass::CAPACITY_FIXTURES,
        changes::CAPACITY_FIXTURES,
        exposures::CAPACITY_FIXTURES,
        guard::CAPACITY_FIXTURES,
        identity::capacity::CAPACITY_FIXTURES,
        keys::CAPACITY_FIXTURES,
        leases::CAPACITY_FIXTURES,
        offboarding::CAPACITY_FIXTURES,
        people::scim::CAPACITY_FIXTURES,
        pipelines::CAPACITY_FIXTURES,
        pki::CAPACITY_FIXTURES,
        posture::CAPACITY_FIXTURES,
        protection::CAPACITY_FIXTURES,
        proxies::CAPACITY_FIXTURES,
        rotation::CAPACITY_FIXTURES,
        rotation::emergency::CAPACITY_FIXTURES,
        scan::CAPACITY_FIXTURES,
        ssh::CAPACITY_FIXTURES,
        stores::CAPACITY_FIXTURES,
        transit::CAPACITY_FIXTURES,
    ];
    areas.into_iter().flatten()
}

fn highest_usage(world: &World, name: &str) -> Usage {
    usage(caps().find(|cap| cap.name == name).unwrap(), &world.state, world.now).remove(0)
}

impl CapacityFixture {
    /// Caps of more than `rounds_max` items get two rounds, and those of more than `filled_max` are not filled.
    fn check(&self, rounds_max: usize, filled_max: usize) {
        let mut empty = given([]).without_invariant_checks();
        (self.prepare)(&mut empty);
        let mut world = empty.clone();
        (self.create)(&mut world, 1);
        let rounds = self.caps.iter().map(|name| {
            let Usage { cap, used, .. } = highest_usage(&world, name);
            let step = used - highest_usage(&empty, name).used;
            let reserve = cap.max / 4;
            (cap.max + reserve.min(RESERVE_MAX * step)).checked_div(step).expect("the gauge rises") + 1
        });
        let rounds = rounds.filter(|rounds| *rounds <= rounds_max).max().unwrap_or(2);
        (self.delete)(&mut world, 1);
        for number in (2..).take(rounds - 1) {
            (self.create)(&mut world, number);
            (self.delete)(&mut world, number);
        }
        self.caps
            .iter()
            .for_each(|name| assert_eq!(highest_usage(&world, name).used, highest_usage(&empty, name).used, "{name}"));

        let Usage { cap, used, .. } = highest_usage(&empty, self.caps[0]);
        if cap.max <= filled_max && !NOT_FILLED.contains(&cap.name) {
            for (number, used) in (1..).zip(used + 1..=cap.max) {
                (self.create)(&mut empty, number);
                let found = highest_usage(&empty, cap.name);
                assert_eq!((found.used, found.severity().is_some()), (used, used * 100 / cap.max >= 80));
            }
        }
    }
}

/// Runs each check in a thread named after its cap, so that a panic identifies the cap.
fn check_all(rounds_max: usize, filled_max: usize, is_selected: fn(&str) -> bool) {
    let failed = capacity_fixtures().filter(|turnover| is_selected(turnover.caps[0])).filter_map(|turnover| {
        let thread = std::thread::Builder::new().name(turnover.caps[0].to_owned());
        thread.spawn(move || turnover.check(rounds_max, filled_max)).unwrap().join().is_err().then_some(turnover.caps[0])
    });
    assert_eq!(failed.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn every_cap_has_a_turnover() {
    let covered: BTreeSet<_> = capacity_fixtures().flat_map(|turnover| turnover.caps).copied().chain(PERMANENT).collect();
    assert_eq!(covered, caps().map(|cap| cap.name).collect::<BTreeSet<_>>());
}

#[test]
fn small_caps_warn_in_time_and_deleting_frees_capacity() {
    check_all(330, 300, |_| true);
}

/// Each of these makes about two million requests. As separate tests, they can use several cores.
mod slow {
    use super::check_all;

    #[test]
    fn revoking_tokens_frees_capacity() {
        check_all(usize::MAX, 1_000, |name| name == "child-tokens");
    }

    #[test]
    fn pruning_exposures_frees_capacity() {
        check_all(usize::MAX, 1_000, |name| name == "exposures");
    }

    #[test]
    fn other_large_caps_warn_in_time_and_deleting_frees_capacity() {
        check_all(usize::MAX, 1_000, |name| !matches!(name, "child-tokens" | "exposures"));
    }
}
