//! Refuses an issuer that admits the CI jobs of every branch without saying so, as is done for a pipeline.

use node_domain::Rejection;
use node_domain::areas::pipelines::Provider;
use node_domain::identity::Issuer;
use proto_text::pipelines::{BoundClaims, MissingClaim, join, missing_claims};

/// Text in the claim names, or in the subject, of a GitLab job. GitLab also issues tokens to people, who have no branch.
const GITLAB_JOB_MARKS: [&str; 2] = ["project_", "namespace_"];

/// Checks an issuer that is about to replace `stored`. If that admits every branch already, it can still be edited.
pub(super) fn check_branches(issuer: &Issuer, stored: Option<&Issuer>) -> Result<(), Rejection> {
    let missing = missing(issuer);
    if missing.is_empty() || stored.is_some_and(admits_every_branch) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "issuer {} would admit jobs of every branch: bind a claim, as in `{}`. To admit them on purpose, give `--glob {}`",
        issuer.name,
        join(&missing, " ", MissingClaim::option),
        join(&missing, " ", MissingClaim::option_to_admit),
    )))
}

fn admits_every_branch(issuer: &Issuer) -> bool {
    !missing(issuer).is_empty()
}

fn missing(issuer: &Issuer) -> Vec<MissingClaim> {
    let is_of_job = |text: &String| GITLAB_JOB_MARKS.iter().any(|mark| text.contains(mark));
    let provider = Provider::from_url(&issuer.url).filter(|provider| match provider {
        Provider::GitHub | Provider::Buildkite => true,
        Provider::GitLab => issuer.bound_claims.keys().chain(issuer.bound_claims.get("sub")).any(is_of_job),
        Provider::CircleCi | Provider::Other => false,
    });
    // An issuer that admits anyone has said so with `any_subject`.
    let Some(provider) = provider.filter(|_| !issuer.admits_anyone()) else { return Vec::new() };
    let bound: BoundClaims = issuer.bound_claims.iter().map(|(claim, wanted)| (claim.clone(), vec![wanted.clone()])).collect();
    missing_claims(provider.word(), &bound, false)
}
