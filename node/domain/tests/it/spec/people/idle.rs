//! Idle CI identities are removed. People, deny rules and identities in use are kept.

use super::*;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::entities::EntitiesSystemCommand;
use node_domain::command::SystemCommand;
use node_domain::ids::Times;
use node_domain::limits::{GROUP_MEMBERS_MAX, IDENTITY_IDLE_MS};
use node_domain::policy::Rule;

/// Jobs log in for an hour by the role `ci`, and their group `shop_pipeline` gives the policy `db`.
fn with_ci_at(level: u32) -> World {
    let ci = role("oidc.ci", PROVIDER, IssuerKeys::Url(format!("{PROVIDER}/keys")), None, "basic");
    let world = company_at(level).and(setting("roles-elsewhere/oidc/ci", &[]));
    world.and(done(ci)).and(done(external_group("shop", "db")))
}

fn with_ci() -> World {
    with_ci_at(NEWEST_LEVEL)
}

fn member(who: &'static str, role: &'static str) -> Fact {
    by("nobody", sso_as(who, role, Attributes { groups: Some(vec!["shop".into()]), ..stated(who) }))
}

fn submitted(step: EntitiesSystemCommand) -> Request {
    Box::new(|_| Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Entities(step)))))
}

fn swept_after(ms: u64) -> Fact {
    Box::new(move |world| {
        later_ms(ms)(world);
        let steps = world.state.idle_identity_steps(Times::at(world.now));
        world.establish_all(steps.into_iter().map(submitted));
    })
}

fn in_shop(world: &World) -> Vec<EntityId> {
    world.state.areas().entities.find(true, "shop").unwrap().group().unwrap().entities.clone()
}

#[test]
fn an_idle_job_leaves_its_group_and_returns_with_its_entity_while_people_and_active_jobs_stay() {
    let world = with_ci().and(member("ana", "people")).and(member("main", "ci")).and(member("merged", "ci"));
    let all = in_shop(&world);
    let world = world.and(swept_after(IDENTITY_IDLE_MS - DAY_MS)).and(member("main", "ci"));
    assert_eq!(in_shop(&world).len(), 3);
    let world = world.and(swept_after(2 * DAY_MS));
    assert_eq!(in_shop(&world), all[..2]);
    assert_eq!(in_shop(&world.and(member("merged", "ci"))), all);
}

#[test]
fn idle_time_counts_from_the_upgrade() {
    // Up to level 13, logins were not recorded.
    let world = with_ci_at(13).and(member("main", "ci")).and(later_ms(2 * IDENTITY_IDLE_MS));
    let world = world.migrated().and(swept_after(DAY_MS));
    assert_eq!(in_shop(&world).len(), 1);
    assert_eq!(in_shop(&world.and(swept_after(IDENTITY_IDLE_MS))), []);
}

#[test]
fn a_login_after_the_plan_keeps_its_membership() {
    let world = with_ci().and(member("main", "ci")).and(later_ms(IDENTITY_IDLE_MS + DAY_MS));
    let step = world.state.idle_identity_steps(Times::at(world.now)).remove(0);
    world.and(member("main", "ci")).when("nobody", submitted(step)).then_fails_with("meanwhile");
}

#[test]
fn an_idle_identity_keeps_a_membership_that_has_a_deny_rule() {
    let world = with_ci().and(done(put_policy("db", vec![Rule { deny: true, ..rule("read", "db/*") }])));
    assert_eq!(in_shop(&world.and(member("main", "ci")).and(swept_after(2 * IDENTITY_IDLE_MS))).len(), 1);
}

#[test]
fn only_entities_of_jobs_that_nobody_has_changed_are_deleted() {
    let world = with_ci().and(member("ana", "people")).and(member("banned", "ci")).and(member("merged", "ci"));
    let all = in_shop(&world);
    let world = world.and(done(disable_entity("jwt/oidc.ci/00ubanned"))).and(swept_after(2 * IDENTITY_IDLE_MS));
    let world = world.and(done(submitted(EntitiesSystemCommand::DeleteIdle(all.clone()))));
    let exists = all.iter().map(|id| world.state.areas().entities.entity(*id).is_some());
    assert_eq!(exists.collect::<Vec<_>>(), [true, true, false]);
}

mod slow {
    use super::*;

    #[test]
    fn a_subject_for_each_job_never_fills_a_group() {
        let mut world = with_ci().without_invariant_checks();
        for number in (1..).take(GROUP_MEMBERS_MAX + 100) {
            world = world.and(member(item(number), "ci"));
            if number % 100 == 0 {
                world = world.and(swept_after(DAY_MS / 48));
                assert!(in_shop(&world).len() >= 100, "running jobs stay");
            }
        }
    }
}
