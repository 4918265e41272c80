//! Bootstrapping (`Command::FoundAtLevel`): the first command of a cluster, which is applied only once.
//!
//! To *found* a cluster is to initialize it. The `founding` field holds its first environments, keys and root token.

use super::world::bootstrap_spec;
use super::*;
use node_domain::command::BootstrapSpec;
use node_domain::limits;

#[test]
fn bootstrap_creates_the_environments_the_root_policy_and_the_root_token() {
    let outcome = uninitialized_world()
        .when("nobody", initialize(bootstrap_spec(["production", "staging"], [0; 32])))
        .by("holdfast")
        .then_records([
            "cluster.found - - done",
            "environment.create production - done",
            "environment.create staging - done",
            "token.create - root done",
            "level.raised - features v20 done",
        ]);
    let state = &outcome.world.state;
    assert_eq!(
        state.environments().map(|environment| environment.metadata.name.as_str()).collect::<Vec<_>>(),
        ["production", "staging"]
    );
    assert_eq!(state.policies().map(|policy| policy.name().as_str()).collect::<Vec<_>>(), ["root"]);
    let tokens: Vec<_> = state.tokens().collect();
    assert_eq!((tokens.len(), tokens[0].principal.as_str(), tokens[0].expires), (1, "root", None));
    outcome.when("root", put("a")).then_writes(1);
}

#[test]
fn a_cluster_is_bootstrapped_only_once() {
    given([])
        .when("root", initialize(bootstrap_spec(["other"], [9; 32])))
        .then_refuses("the cluster is already initialized")
        .then_records(["cluster.found - - refused"])
        .when("nobody", initialize(bootstrap_spec([], [9; 32])))
        .then_refuses("the cluster is already initialized");
}

#[test]
fn no_token_is_valid_before_bootstrap() {
    uninitialized_world().when("root", put("a")).then_is_not_authenticated();
}

#[test]
fn bootstrap_refuses_duplicate_environments() {
    uninitialized_world()
        .when("root", initialize(bootstrap_spec(["production", "staging", "production"], [0; 32])))
        .then_refuses("an environment is listed twice in the bootstrap data");
}

#[test]
fn bootstrap_accepts_at_most_256_environments() {
    let names: Vec<String> = (0..=limits::ENVIRONMENTS_MAX).map(|index| format!("e{index}")).collect();
    let environments = names.iter().map(|name| (environment(name), [1; 16], "key".into())).collect();
    uninitialized_world()
        .when("root", initialize(BootstrapSpec { environments, root_token: [0; 32], keys: None }))
        .then_refuses("a cluster has at most 256 environments");
}

#[test]
fn a_new_cluster_has_its_feature_level_before_any_member_has_announced_one() {
    assert_eq!(given([]).state.members().level(), node_domain::operation::NEWEST_LEVEL);
}
