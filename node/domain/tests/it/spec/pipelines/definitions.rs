//! Which pipelines are accepted, and which jobs they accept.
//!
//! A *pipeline* binds the identity tokens of a CI system to a deployment target. A *run* is the access of one job.

use super::*;

fn admit(pipeline: &Pipeline, claims: &[(&str, &str)]) -> Result<Job, String> {
    pipeline.admit(&|name| claims.iter().filter(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned()).collect())
}

#[test]
fn a_binding_that_could_accept_anyones_repository_is_refused() {
    let other = |claims| Pipeline {
        provider: Provider::Other,
        url: "https://ci.example.org".into(),
        bound_claims: binding(claims),
        ..shop_pipeline()
    };
    let github = |claims| Pipeline { bound_claims: binding(claims), ..shop_pipeline() };
    let cases = [
        (github(&[]), "bind repository_id or repository_owner_id"),
        (github(&[("environment", "production"), ("ref", "refs/heads/main")]), "anyone's repository"),
        (github(&[("repository", "acme/shop")]), "Names are not enough"),
        (github(&[("repository_id", "47*")]), "anyone's repository"),
        (github(&[("repository_id", "4711|*")]), "anyone's repository"),
        (github(&[("repository_id", "acme/shop")]), "must be a number"),
        (Pipeline { provider: Provider::Other, ..github(&[("sub", "x")]) }, "belongs to the issuer github"),
        (other(&[("sub", "repo:*")]), "anyone's repository"),
        (other(&[("/aud", "holdfast"), ("ref_protected", "true"), ("run_attempt", "1")]), "anyone's repository"),
        (Pipeline { read_folders: Vec::new(), write_folders: Vec::new(), ..shop_pipeline() }, "grants nothing"),
        (Pipeline { read_folders: vec!["app/+/".into()], ..shop_pipeline() }, "is a pattern"),
        (Pipeline { ttl_ms: 25 * 60 * MINUTE_MS, ..shop_pipeline() }, "1 second to 24 hours"),
        (Pipeline { policies: vec![policy("missing")], ..shop_pipeline() }, "policy missing does not exist"),
    ];
    for (pipeline, cause) in cases {
        assert_eq!(given([]).when("root", put_pipeline(pipeline)).then_fails_with(cause).state.areas().pipelines.all().len(), 0);
    }
    given([]).when("root", put_pipeline(other(&[("sub", "https://ci.example.org/job/shop/")]))).then_is_done();
}

#[test]
fn a_refusal_names_the_claim_but_not_the_value_that_is_expected() {
    let tags = Pipeline {
        bound_claims: binding(&[("repository_id", "4711"), ("ref", "refs/tags/v*|refs/heads/main")]),
        ..shop_pipeline()
    };
    let job = admit(&tags, &[("repository_id", "4711"), ("ref", "refs/tags/v1.2"), ("sha", "abc"), ("actor", "ana")]).unwrap();
    assert_eq!((job.git_ref.as_str(), job.commit.as_str(), job.actor.as_str()), ("refs/tags/v1.2", "abc", "ana"));
    let refusal = |claims| admit(&tags, claims).unwrap_err();
    assert_eq!(
        refusal(&[("repository_id", "47110"), ("ref", "refs/heads/main")]),
        "the claim repository_id of the identity token does not match pipeline shop"
    );
    assert!(refusal(&[("repository_id", "4711"), ("ref", "refs/heads/main-2")]).starts_with("the claim ref of"));
    assert!(refusal(&[("repository_id", "4711")]).ends_with("the claim ref, which the identity token does not have"));
}

#[test]
fn a_job_that_a_pull_request_started_is_refused_unless_the_pipeline_allows_it() {
    let signs = [
        ("event_name", "pull_request"),
        ("event_name", "pull_request_target"),
        ("event_name", "workflow_run"),
        ("event_name", "issue_comment"),
        ("event_name", "deployment_status"),
        ("event_name", "check_run"),
        ("event_name", "check_suite"),
        ("event_name", "status"),
        ("event_name", "dynamic"),
        ("ref", "refs/pull/7/merge"),
        ("pipeline_source", "merge_request_event"),
        ("build_branch", "eve:main"),
        ("oidc.circleci.com/vcs-ref", "refs/heads/pull/7"),
    ];
    for sign in signs {
        let claims = [("repository_id", "4711"), sign];
        assert!(admit(&shop_pipeline(), &claims).unwrap_err().contains("does not allow pull requests"), "{sign:?}");
        assert!(admit(&Pipeline { allow_pull_requests: true, ..shop_pipeline() }, &claims).is_ok());
    }
}

#[test]
fn an_event_for_any_commit_needs_a_protected_or_bound_ref() {
    let binding = |claim: &str, pattern: &str| {
        let mut pipeline = shop_pipeline();
        pipeline.bound_claims.insert(claim.to_owned(), vec![pattern.to_owned()]);
        pipeline
    };
    for event in ["deployment", "deployment_status", "registry_package"] {
        let pipelines = [shop_pipeline(), binding("ref", "*"), binding("ref", "refs/heads/a"), binding("event_name", event)];
        for (git_ref, protected, expected) in [
            ("", "false", [false; 4]),
            ("refs/heads/a", "false", [false, false, true, true]),
            ("refs/heads/a", "true", [true; 4]),
        ] {
            let claims = [("repository_id", "4711"), ("event_name", event), ("ref", git_ref), ("ref_protected", protected)];
            assert_eq!(pipelines.each_ref().map(|pipeline| admit(pipeline, &claims).is_ok()), expected, "{claims:?}");
        }
    }
}

#[test]
fn the_author_of_a_pipeline_must_have_all_that_it_grants_without_conditions() {
    let administrator = || {
        let mut world = given([]);
        world.rule("ana", None, "identities policies", "*", false);
        world
    };
    let reads = || put_pipeline(Pipeline { write_folders: Vec::new(), ..shop_pipeline() });
    administrator().and(granted("ana", "read list", "app/db/*")).when("ana", reads()).then_fails_with("may not read");
    let reader = administrator().and(granted("ana", "read list", "app/*"));
    reader.clone().when("ana", put_pipeline(shop_pipeline())).then_fails_with("may not create");
    reader.clone().and(denied("ana", "read", "app/root")).when("ana", reads()).then_fails_with("may not read");
    reader.when("ana", reads()).then_is_done();
    let at_the_office = administrator().and(granted_when("ana", "read list", "app/*", within(&["127.0.0.0/8"])));
    at_the_office.when_from("127.0.0.1", "ana", reads()).then_fails_with("only under conditions");
}

#[test]
fn the_policy_of_a_pipeline_changes_only_with_the_pipeline() {
    let existing = given([done(put_policy("pipeline-shop", vec![]))]);
    existing.when("root", put_pipeline(shop_pipeline())).then_fails_with("would replace the existing policy");
    let world = given([done(put_pipeline(shop_pipeline()))]);
    let world = world
        .when("root", put_policy("pipeline-shop", vec![rule("read", "*")]))
        .then_fails_with("is generated from pipeline shop");
    let world = world.when("root", delete_policy("pipeline-shop")).then_fails_with("is generated from pipeline shop");
    assert!(world.and(done(delete_pipeline())).state.policy(&policy("pipeline-shop")).is_none());
}
