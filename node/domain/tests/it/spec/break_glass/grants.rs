//! A grant never exceeds the permissions or duration of its profile, and every use of it is recorded.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

use super::*;
use node_domain::areas::break_glass::{Effect, audit_tag};
use node_domain::areas::posture::PostureCommand;
use node_domain::policy::vault_settings;

#[test]
fn the_clock_starts_at_activation_and_only_the_grants_token_has_the_access() {
    let world = pending().and(later_ms(40 * MINUTE_MS)).and(by("ben", approve())).and(by("cat", approve()));
    let world = world.and(later_ms(10 * MINUTE_MS)).and(by("ana", activate())).and(later_ms(59 * MINUTE_MS));
    let world = world.when("ana", read("db/password")).then_fails_with("may not read");
    let world = world.when("grant", read("db/password")).then_is_done();
    world.and(later_ms(MINUTE_MS)).when("grant", read("db/password")).then_is_not_authenticated();
}

#[test]
fn every_record_under_a_grant_names_it() {
    let world = active().and(by("grant", child_token("child", false)));
    let tag = audit_tag(newest(&world).id());
    let asked = world.when("child", read("db/password"));
    assert_eq!(asked.lines(), ["secret.read production db/password v1 done".to_owned(), format!("break-glass.use - {tag} done")]);
    assert_eq!(asked.decision.source, format!("1/127.0.0.1 {tag}"));
    let asked = asked.when("ana", lookup_self());
    assert_eq!(asked.decision.source, "1/127.0.0.1");
    let asked = asked.and(later_ms(HOUR_MS)).when("grant", read("db/password")).then_is_not_authenticated();
    assert!(asked.decision.source.ends_with(&tag));
}

#[test]
fn child_tokens_wrappings_and_leases_are_revoked_however_the_grant_ends() {
    let orphan_children: Request =
        Box::new(|world| identity(IdentityCommand::RevokeAlone { accessor: world.accessor("grant") })(world));
    let endings = [
        later_ms(HOUR_MS),
        by("ana", end()),
        by("grant", end()),
        by("dan", end()),
        done(revoke("ana")),
        done(disable("ana")),
        done(orphan_children),
        done(put_policy("emergency", vec![rule("read keys", "*")])),
        done(Box::new(|_| command(BreakGlassCommand::DeleteProfile { name: name("db") }))),
    ];
    let world =
        with_profile(profile()).and(leases::with_role(None)).and(activated()).and(by("grant", child_token("child", false)));
    let world = world.and(by("child", wrap([77; 32]))).and(by("child", leases::ask(leases::create())));
    world.clone().when("nobody", unwrap([77; 32])).then_is_done();
    for ending in endings {
        let world = world.clone().and(ending).when("child", read("db/password")).then_is_not_authenticated().world;
        let world = world.when("grant", read("db/password")).then_is_not_authenticated().world;
        let world = world.when("nobody", unwrap([77; 32])).then_fails_with("unknown or has expired");
        assert!(world.state.revocation_reason(world.state.areas().leases.all().next().unwrap(), world.now).is_some());
        let world = world.and(due_steps_done());
        assert_eq!(status(&world), Status::Ended);
        assert!(world.state.token(&world.credential("child")).is_none() && newest(&world).cleaned_up.is_some());
    }
}

#[test]
fn a_grant_cannot_be_renewed_and_neither_can_its_children_beyond_it() {
    let renew = || identity(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 });
    let world =
        active().and(by("grant", child_token("child", false))).when("grant", renew()).then_fails_with("cannot be renewed");
    let world = world.and(later_ms(30 * MINUTE_MS)).and(by("child", renew()));
    assert_eq!(world.token_expiry("child"), world.token_expiry("grant"));
}

#[test]
fn a_grant_changes_permissions_or_leaves_credentials_only_if_its_profile_says_so() {
    const PERMISSIONS: &str = "does not allow changes of permissions";
    const LASTING: &str = "does not allow credentials that outlive the grant";
    type Case = (fn() -> Request, &'static str);
    let cases: [Case; 7] = [
        (|| put_policy("new", vec![]), PERMISSIONS),
        (|| disable("dan"), PERMISSIONS),
        (|| create_user("back-door", &["emergency"]), PERMISSIONS),
        (|| create_token("ben", &["emergency"]), PERMISSIONS),
        (|| put_in(vault_settings::VAULT_ENV, "token-roles/wide"), PERMISSIONS),
        (|| child_token("orphan", true), LASTING),
        (
            || {
                recovery::ask(node_domain::recovery::RecoveryCommand::Ask {
                    operation: Operation::SnapshotSave,
                    subject: "file".into(),
                })
            },
            LASTING,
        ),
    ];
    let start = |profile| with_profile(profile).and(done(create_environment(vault_settings::VAULT_ENV))).and(activated());
    let strict = start(profile());
    let wide = start(Profile { allow_permission_changes: true, allow_lasting_credentials: true, ..profile() });
    for (asked, cause) in cases {
        strict.clone().when("grant", asked()).then_fails_with(cause);
        let world = wide.clone().when("grant", asked()).then_is_done();
        assert!(activity(&world).actions.keys().any(|action| action.effect != Effect::Unchanged), "the report lists the change");
    }
    let inspect = crate::spec::posture::ask(PostureCommand::Inspect { environment: environment("production") });
    wide.clone().when("grant", inspect).then_fails_with("a break-glass grant can never do this");
    wide.when("grant", put_profile(profile())).then_fails_with("a break-glass grant can never do this");
    let half = start(Profile { allow_permission_changes: true, ..profile() });
    half.when("grant", create_user("back-door", &["emergency"])).then_fails_with(LASTING);
}

#[test]
fn the_report_has_reads_copies_moves_and_what_undoes_each_change() {
    let world = with_profile(profile()).and(added("api/key", 1)).and(added("tls/key", 1)).and(activated());
    let steps = [
        read("db/password"),
        read("db/password"),
        copy("api/key", "public/key"),
        rename("tls/key", "public/tls"),
        put("db/password"),
    ];
    let world = steps.into_iter().fold(world, |world, step| world.and(by("grant", step)));
    let world = world.when("grant", read("missing")).then_fails_with("does not exist");
    let mut exposed: Vec<_> = activity(&world).exposures.values().map(|known| (known.path.as_str(), known.reads.count)).collect();
    exposed.sort_unstable();
    assert_eq!(exposed, [("api/key", 1), ("db/password", 2), ("public/key", 1), ("tls/key", 1)]);
    let mut actions: Vec<_> = activity(&world).actions.iter().collect();
    actions.sort_by_key(|(_, tally)| tally.record);
    let effects: Vec<_> = actions.into_iter().map(|(action, _)| action.effect.clone()).collect();
    assert_eq!(effects, [Effect::Created, Effect::MovedTo(path("public/tls")), Effect::Overwrote(1), Effect::Unchanged]);
}

#[test]
fn a_grant_with_a_full_report_can_only_be_ended() {
    let list = |index: usize| -> Request {
        Box::new(move |_| Command::List { environment: environment(HOME), prefix: format!("{index}/") })
    };
    let world = (0..limits::BREAK_GLASS_ENTRIES_MAX).fold(active(), |world, index| world.when_unchecked("grant", list(index)));
    let world = world.without_invariant_checks().when("grant", read("db/password")).then_fails_with("is full with 4096 entries");
    assert_eq!((activity(&world).exposures.len(), newest(&world).omitted), (0, 1));
    world.when("grant", end()).then_is_done();
}
