//! For each capacity limit (cap): deleting items frees capacity, the gauge tracks usage, and a warning precedes the first refusal.

use super::*;
use node_domain::capacity::{Usage, caps, usage};
use node_domain::members::READ_NODE_IDS;
use node_domain::operation::MAINTENANCE_LEVEL;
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
pub(super) struct Turnover {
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

const TURNOVERS: &[Turnover] = &[
    Turnover {
        caps: &["policies"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put_policy(item(number), vec![])]),
        delete: |world, number| world.establish_all([delete_policy(item(number))]),
    },
    Turnover {
        caps: &["roles"],
        prepare: |world| world.establish_all([put_policy("team", vec![])]),
        create: |world, number| world.establish_all([put_role(item(number), &["team"])]),
        delete: |world, number| world.establish_all([delete_role(item(number))]),
    },
    Turnover {
        caps: &["child-tokens", "tokens"],
        prepare: |world| world.establish_all([put_policy("team", vec![])]),
        create: |world, _| holds_token("job", &["team"], 0)(world),
        delete: |world, _| world.establish_all([revoke("job")]),
    },
    Turnover {
        caps: &["vacated-paths"],
        prepare: |_| {},
        create: |world, number| world.establish_all([put(item(number)), rename(item(number), format!("moved/{number}").leak())]),
        delete: |world, number| world.establish_all([put(item(number))]),
    },
    Turnover {
        caps: &["read-nodes", "members"],
        prepare: |_| {},
        create: |world, number| {
            let mut placements: Vec<_> = world.state.members().members().map(|(id, _)| (id, "a", id == 1)).collect();
            placements.push((READ_NODE_IDS.start + u64::from(number), "a", false));
            world.establish_all([members::see(&placements)]);
        },
        delete: |world, _| world.establish_all([members::see(&[(1, "a", true)])]),
    },
];

fn turnovers() -> impl Iterator<Item = &'static Turnover> {
    let areas = [
        TURNOVERS,
        acl::TURNOVERS,
        audit_streams::TURNOVERS,
        break_glass::TURNOVERS,
        changes::TURNOVERS,
        exposures::TURNOVERS,
        guard::TURNOVERS,
        identity::capacity::TURNOVERS,
        keys::TURNOVERS,
        leases::TURNOVERS,
        pipelines::TURNOVERS,
        pki::TURNOVERS,
        posture::TURNOVERS,
        protection::TURNOVERS,
        rotation::TURNOVERS,
        rotation::emergency::TURNOVERS,
        scan::TURNOVERS,
        ssh::TURNOVERS,
        stores::TURNOVERS,
        transit::TURNOVERS,
    ];
    areas.into_iter().flatten()
}

fn fullest(world: &World, name: &str) -> Usage {
    usage(caps().find(|cap| cap.name == name).unwrap(), &world.state, world.now).remove(0)
}

impl Turnover {
    /// Caps of more than `rounds_max` items get two rounds, and those of more than `filled_max` are not filled.
    fn check(&self, rounds_max: usize, filled_max: usize) {
        let mut empty = given([members::all_understand(MAINTENANCE_LEVEL)]).uncompared();
        (self.prepare)(&mut empty);
        let mut world = empty.clone();
        (self.create)(&mut world, 1);
        let rounds = self.caps.iter().map(|name| {
            let Usage { cap, used, .. } = fullest(&world, name);
            let step = used - fullest(&empty, name).used;
            let reserve = cap.max / 4;
            (cap.max + reserve.min(RESERVE_MAX * step)).checked_div(step).expect("the gauge rises") + 1
        });
        let rounds = rounds.filter(|rounds| *rounds <= rounds_max).max().unwrap_or(2);
        (self.delete)(&mut world, 1);
        for number in (2..).take(rounds - 1) {
            (self.create)(&mut world, number);
            (self.delete)(&mut world, number);
        }
        self.caps.iter().for_each(|name| assert_eq!(fullest(&world, name).used, fullest(&empty, name).used, "{name}"));

        let Usage { cap, used, .. } = fullest(&empty, self.caps[0]);
        if cap.max <= filled_max && !NOT_FILLED.contains(&cap.name) {
            for (number, used) in (1..).zip(used + 1..=cap.max) {
                (self.create)(&mut empty, number);
                let found = fullest(&empty, cap.name);
                assert_eq!((found.used, found.severity().is_some()), (used, used * 100 / cap.max >= 80));
            }
        }
    }
}

/// Runs each check in a thread named after its cap, so that a panic identifies the cap.
fn check_all(rounds_max: usize, filled_max: usize, is_selected: fn(&str) -> bool) {
    let failed = turnovers().filter(|turnover| is_selected(turnover.caps[0])).filter_map(|turnover| {
        let thread = std::thread::Builder::new().name(turnover.caps[0].to_owned());
        thread.spawn(move || turnover.check(rounds_max, filled_max)).unwrap().join().is_err().then_some(turnover.caps[0])
    });
    assert_eq!(failed.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn every_cap_has_a_turnover() {
    let covered: BTreeSet<_> = turnovers().flat_map(|turnover| turnover.caps).copied().chain(PERMANENT).collect();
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
