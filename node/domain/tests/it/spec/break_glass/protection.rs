//! No protective measure locks out break-glass.
//!
//! A protective *measure* is an automated response that a detection rule imposes: a rate limit, suspension, rotation or seal.

use super::super::protection::{canary_with_actions, distinct_secrets_limit, with_every_action};
use super::*;
use node_domain::areas::protection::Action;

#[test]
fn suspended_people_get_a_grant_that_reads_in_a_sealed_environment_beyond_every_limit() {
    let readable = done(put_policy("basic", vec![rule("read", "app/*")]));
    let world = with_profile(profile()).and(readable).and(added("app/bait", 1)).and(canary_with_actions(&[Action::Suspend]));
    let world = world.and(by("ben", read("app/bait"))).and(by("cat", read("app/bait")));
    let world = world.and(with_every_action()).and(distinct_secrets_limit(1)).and(by("ana", read("app/bait")));
    let world = ["ana", "ben", "cat"]
        .into_iter()
        .fold(world, |world, who| world.when(who, read("app/bait")).then_fails_with("suspended"));
    let world = world.when("root", read("db/password")).then_fails_with("sealed").and(activated());

    let measures = world.state.areas().protection.measures().count();
    let world = ["db/password", "app/bait", "db/password"]
        .into_iter()
        .fold(world, |world, at| world.when("grant", read(at)).then_is_done());
    assert_eq!(world.state.areas().protection.measures().count(), measures);
}
