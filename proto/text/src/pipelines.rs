//! The claims that a CI pipeline must bind, so that it admits only some branches and no forks. The server refuses a pipeline
//! without them, and the command line finds such pipelines before an upgrade.

use crate::shell_word;
use std::collections::BTreeMap;

/// Each bound claim, with the patterns of which its value must match one.
pub type BoundClaims = BTreeMap<String, Vec<String>>;

/// The claims that name a job's ref or deployment environment, in any CI system.
const REF_CLAIMS: [&str; 14] = [
    "ref",
    "ref_path",
    "ref_protected",
    "environment",
    "environment_protected",
    "build_branch",
    "build_tag",
    "oidc.circleci.com/vcs-ref",
    "oidc.circleci.com/context-ids",
    "branch",
    "git_branch",
    "branchName",
    "deploymentEnvironmentUuid",
    "sha",
];
/// Claims with several parts, each with the text that precedes the ref or environment in it.
const COMPOUND_CLAIMS: [(&str, &[&str]); 3] =
    [("sub", &[":ref:", ":environment:", "/vcs-ref/"]), ("workflow_ref", &["@"]), ("ci_config_ref_uri", &["@"])];
const CIRCLECI_ORIGIN: &str = "oidc.circleci.com/vcs-origin";

/// What a pipeline's bound claims leave open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MissingClaim {
    /// Whose jobs it would admit, such as `every branch`.
    pub admits: &'static str,
    /// The claim to bind.
    pub claim: &'static str,
    /// A usual value of that claim.
    pub example: &'static str,
}

impl MissingClaim {
    /// The option of `holdfast pipeline put` and `update` that binds the claim.
    #[must_use]
    pub fn option(&self) -> String {
        format!("--bound-claim {}", shell_word(&format!("{}={}", self.claim, self.example)))
    }

    /// The option that admits those jobs on purpose.
    #[must_use]
    pub fn option_to_admit(&self) -> String {
        match self.claim {
            CIRCLECI_ORIGIN => "--allow-pull-requests".to_owned(),
            claim => format!("--bound-claim '{claim}=*'"),
        }
    }
}

/// The claims that a pipeline of this issuer (CI system) has yet to bind.
#[must_use]
pub fn missing_claims(issuer: &str, bound: &BoundClaims, allows_pull_requests: bool) -> Vec<MissingClaim> {
    let all_patterns = |claim: &str, holds: &dyn Fn(&str) -> bool| {
        bound.get(claim).is_some_and(|patterns| patterns.iter().all(|pattern| holds(pattern)))
    };
    let has_part = |claim: &str, marks: &[&str]| all_patterns(claim, &|pattern| marks.iter().any(|mark| pattern.contains(mark)));
    let binds_ref = REF_CLAIMS.iter().any(|claim| bound.contains_key(*claim))
        || COMPOUND_CLAIMS.iter().any(|(claim, marks)| has_part(claim, marks))
        // Jenkins has a job for each branch, and the subject is that job.
        || (issuer == "other" && all_patterns("sub", &|pattern| !pattern.contains('*')));
    let mut missing = Vec::new();
    if !binds_ref {
        missing.push(missing_ref(issuer));
    }
    // A fork's job has the project's id, and can have any branch name.
    let binds_origin = bound.contains_key(CIRCLECI_ORIGIN) || has_part("sub", &["/vcs-origin/"]);
    if issuer == "circleci" && !allows_pull_requests && !binds_origin {
        missing.push(MissingClaim { admits: "forks", claim: CIRCLECI_ORIGIN, example: "github.com/OWNER/REPOSITORY" });
    }
    missing
}

/// The command that binds the missing claims of a stored pipeline.
#[must_use]
pub fn update_command(pipeline: &str, missing: &[MissingClaim]) -> String {
    format!("holdfast pipeline update {} {}", shell_word(pipeline), join(missing, " ", MissingClaim::option))
}

/// Describes each missing claim, and joins the texts.
#[must_use]
pub fn join(missing: &[MissingClaim], separator: &str, describe: impl Fn(&MissingClaim) -> String) -> String {
    missing.iter().map(describe).collect::<Vec<_>>().join(separator)
}

fn missing_ref(issuer: &str) -> MissingClaim {
    let admits = "every branch";
    match issuer {
        "gitlab" => MissingClaim { admits, claim: "ref", example: "main" },
        "buildkite" => MissingClaim { admits, claim: "build_branch", example: "main" },
        "circleci" => MissingClaim { admits, claim: "oidc.circleci.com/vcs-ref", example: "refs/heads/main" },
        _ => MissingClaim { admits, claim: "ref", example: "refs/heads/main" },
    }
}
