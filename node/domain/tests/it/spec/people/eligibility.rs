//! The list of who can approve, compared with real approvals.

use super::super::break_glass::disable;
use super::super::changes::{approve, newest, propose_put, protect};
use super::*;
use crate::oracle::rng::Rng;
use node_domain::ids::PrincipalName;
use node_domain::policy::{Conditions, Hours, Rule};
use std::collections::BTreeSet;

const POLICIES: [&str; 4] = ["approver", "strict", "fence", "basic"];
const NIGHT_MS: u64 = 12 * 3_600_000;

/// Paul writes and creates users. The LDAP group `ops` approves, and each of `POLICIES` has an SSO group.
fn world_with_staff() -> World {
    let mut world = company().and(with_mfa_claims());
    let with_mfa = Conditions { mfa: true, ..Conditions::default() };
    world.establish_all([
        put_policy("approver", vec![rule("approve", "pay/*")]),
        put_policy("strict", vec![Rule { conditions: with_mfa, ..rule("approve", "*") }]),
        put_policy("fence", vec![Rule { deny: true, ..rule("approve", "*") }]),
        put_policy("writer", vec![rule("read create update identities", "*")]),
        ldap_role("ldap.groups.ops", Some("ops"), "approver"),
        create_user("paul", &["writer", "approver"]),
        no_owner("paul"),
    ]);
    world.establish_all(POLICIES.map(|name| external_group(name, name)));
    world.and(logged_in("paul"))
}

fn proposed(world: World) -> World {
    world.and(done(protect("pay/", 2, &[]))).and(by("paul", propose_put("pay/new")))
}

fn listed(world: &World) -> BTreeSet<PrincipalName> {
    world.state.change_approvers(newest(world), world.now).into_iter().collect()
}

/// Adds people with random policies, groups, second factors and ties. Returns the names under which their tokens are held.
fn populate(world: &mut World, rng: &mut Rng) -> Vec<&'static str> {
    for who in ["uma", "val"] {
        match rng.once_in(3) {
            true => by("paul", create_user(who, &["approver"]))(world),
            false => done(create_user(who, &[*rng.pick(&POLICIES)]))(world),
        }
        logged_in(who)(world);
        world.establish_all((!rng.once_in(3)).then(|| no_owner(who)));
    }
    for who in ["ana", "ben", "cat"] {
        let groups = Some(POLICIES.iter().filter(|_| rng.once_in(2)).map(|name| (*name).to_owned()).collect());
        let address = if who == "cat" && rng.once_in(2) { "lea" } else { who };
        done(sso_as(who, "people", Attributes { groups, mfa: rng.once_in(2), ..stated(address) }))(world);
    }
    let groups: &'static [&'static str] = if rng.once_in(3) { &[] } else { &["ops"] };
    done(ldap("lea", groups, "lea@example.org"))(world);
    world.establish_all(rng.once_in(2).then(|| no_owner(LEA)));
    let held: &str = if rng.once_in(2) { "approver" } else { "strict" };
    world.token_for("root", "bot", vec![policy(held)], 0);
    vec!["root", "paul", "uma", "val", "ana", "ben", "cat", "lea", "bot"]
}

#[test]
fn the_list_contains_exactly_those_who_can_approve_even_after_their_tokens_expire() {
    let base_world = world_with_staff();
    let mut approvals = 0;
    for seed in 0..12 {
        let mut world = base_world.clone();
        let mut rng = Rng::new(seed);
        let mut able = populate(&mut world, &mut rng);
        world = proposed(world);
        world.establish_all([disable("val"), disable_entity(ANA)].into_iter().filter(|_| rng.once_in(3)));
        loop {
            able.retain(|who| world.clone().when(who, approve()).answer.is_ok());
            let names: BTreeSet<_> =
                able.iter().map(|who| world.state.token(&world.credential(who)).unwrap().principal.clone()).collect();
            assert_eq!(listed(&world), names, "seed {seed}");
            assert_eq!(listed(&world.clone().and(later_ms(NIGHT_MS))), names, "seed {seed}, the next morning");
            let Some(next) = able.last().copied() else { break };
            world = world.and(by(next, approve()));
            approvals += 1;
        }
    }
    assert!(approvals >= 12, "too few cases: {approvals}");
}

#[test]
fn approvals_through_groups_outlast_their_tokens_but_not_the_membership() {
    let ana = sso_as("ana", "people", Attributes { groups: Some(vec!["approver".into()]), ..stated("ana") });
    let world = proposed(world_with_staff().and(done(ana)).and(done(ldap("lea", &["ops"], "lea@example.org"))));
    let world = world.and(done(no_owner(LEA))).and(by("ana", approve())).and(by("lea", approve())).and(later_ms(NIGHT_MS));
    assert_eq!(world.state.change_status(newest(&world), world.now).word(), "approved");
    assert!(world.state.has_enough_approvers(world.state.areas().changes.rules().next().unwrap(), world.now));
    let world = world.and(done(ldap("lea", &[], "lea@example.org")));
    assert_eq!(world.state.change_status(newest(&world), world.now).word(), "open");
}

#[test]
fn an_approver_is_listed_outside_their_hours_and_network() {
    let addresses = vec!["10.0.0.0/8".parse().unwrap()];
    let hours = Some(Hours::parse("tue/08:00-08:01").unwrap());
    let office = Rule { conditions: Conditions { addresses, hours, ..Conditions::default() }, ..rule("approve", "*") };
    let world =
        proposed(world_with_staff().and(done(put_policy("office", vec![office]))).and(done(create_user("uma", &["office"]))));
    assert!(listed(&world).contains(&principal("uma")));
}
