//! What each CI system puts into its identity tokens.

use crate::identity::Job;
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};

/// The values of a claim as text: none if it is missing, several if it is a list.
pub type Claims<'a> = &'a dyn Fn(&str) -> Vec<String>;

words! {
    /// A CI system.
    Provider, "the issuer" {
        /// GitHub Actions.
        GitHub "github",
        /// GitLab CI/CD.
        GitLab "gitlab",
        /// Buildkite.
        Buildkite "buildkite",
        /// CircleCI.
        CircleCi "circleci",
        /// Any other issuer of signed tokens, such as Jenkins.
        Other "other",
    }
}

/// Prefixes of the claims that can have the same value in anyone's repository.
const SHARED_CLAIMS: [&str; 16] = [
    "ref",
    "environment",
    "event_name",
    "workflow",
    "job_workflow",
    "runner_",
    "run_",
    "sha",
    "pipeline_source",
    "head_ref",
    "base_ref",
    "branch",
    "build_",
    "git_branch",
    "repository_visibility",
    "project_visibility",
];

/// GitHub's events that run whichever commit an app or a workflow has named, such as the preview of a pull request.
const GITHUB_EVENTS_OF_ANY_COMMIT: [&str; 3] = ["deployment", "deployment_status", "registry_package"];

/// The values of GitHub's `event_name` that run no unreviewed code of a pull request. `check_run`, `check_suite`, `status` and `dynamic`
/// are not among them: like `workflow_run`, they also occur for a pull request's commit.
const GITHUB_EVENTS: &str = "branch_protection_rule create delete discussion discussion_comment fork gollum image_version issues \
    label merge_group milestone page_build project project_card project_column public push release repository_dispatch schedule \
    watch workflow_call workflow_dispatch";

/// The values of GitLab's `pipeline_source` that run no unreviewed code of a merge request. `parent_pipeline` also needs a
/// protected ref.
const GITLAB_SOURCES: &str = "api chat container_registry_push external ondemand_dast_scan ondemand_dast_validation parent_pipeline \
    pipeline pipeline_execution_policy_schedule push schedule security_orchestration_policy trigger web webide";

impl Provider {
    /// The hosted service whose tokens have this `iss`.
    #[must_use]
    pub fn from_url(url: &str) -> Option<Provider> {
        let url = url.trim_end_matches('/');
        let is_below = |base: &str| url.strip_prefix(base).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let hosted = Provider::ALL.iter().copied().find(|provider| provider.hosted_url().is_some_and(is_below));
        hosted.or_else(|| is_below("https://oidc.circleci.com").then_some(Provider::CircleCi))
    }

    /// The `iss` of the hosted service, if it is the same for all customers.
    #[must_use]
    pub fn hosted_url(self) -> Option<&'static str> {
        match self {
            Provider::GitHub => Some("https://token.actions.githubusercontent.com"),
            Provider::GitLab => Some("https://gitlab.com"),
            Provider::Buildkite => Some("https://agent.buildkite.com"),
            Provider::CircleCi | Provider::Other => None,
        }
    }

    /// Where the issuer at `url` publishes its keys, if that is known.
    #[must_use]
    pub fn keys_url(self, url: &str) -> Option<String> {
        let path = match self {
            Provider::GitHub | Provider::Buildkite => ".well-known/jwks",
            Provider::GitLab => "oauth/discovery/keys",
            Provider::CircleCi => ".well-known/jwks-pub.json",
            Provider::Other => return None,
        };
        Some(format!("{}/{path}", url.trim_end_matches('/')))
    }

    /// The ids of a repository and of its owner. Unlike names, nobody else can register them later.
    #[must_use]
    pub fn stable_ids(self) -> &'static [&'static str] {
        match self {
            Provider::GitHub => &["repository_id", "repository_owner_id"],
            Provider::GitLab => &["project_id", "namespace_id"],
            Provider::Buildkite => &["pipeline_id", "organization_id"],
            Provider::CircleCi => &["oidc.circleci.com/project-id"],
            Provider::Other => &[],
        }
    }

    /// Whether an exact value of this claim keeps other people's repositories out.
    pub(super) fn is_identifying(self, claim: &str) -> bool {
        match self {
            Provider::Other => {
                let claim = claim.trim_start_matches('/');
                !crate::identity::is_generic_claim(claim) && !SHARED_CLAIMS.iter().any(|shared| claim.starts_with(shared))
            }
            _ => self.stable_ids().contains(&claim),
        }
    }

    /// The claim that shows that a pull request started the job. Its code or its input may then come from a fork.
    pub(super) fn pull_request_claim(claims: Claims<'_>) -> Option<&'static str> {
        let indicators: [(&'static str, &[&str]); 6] = [
            ("event_name", &["pull_request*", "workflow_run", "issue_comment"]),
            ("pipeline_source", &["merge_request_event", "external_pull_request_event"]),
            ("ref", &["refs/pull/*", "refs/merge-requests/*"]),
            ("ref_path", &["refs/merge-requests/*"]),
            // Buildkite writes a fork's branch as OWNER:BRANCH or pull/N/head.
            ("build_branch", &["*:*", "pull/*"]),
            ("oidc.circleci.com/vcs-ref", &["refs/pull/*", "refs/heads/pull/*"]),
        ];
        let matches = |value: &String, patterns: &[&str]| patterns.iter().any(|pattern| crate::glob::is_match(pattern, value));
        // GitLab's child pipelines do not say what started their parent. A merge request's child pipeline has the source branch
        // as its ref, so only protected refs are trusted.
        if claims("pipeline_source") == ["parent_pipeline"] && claims("ref_protected") != ["true"] {
            return Some("pipeline_source");
        }
        // GitHub's ref is empty for a commit that was named by its hash. It may be on no branch of the repository.
        if !claims("event_name").is_empty() && claims("ref") == [""] {
            return Some("ref");
        }
        indicators
            .into_iter()
            .find(|(claim, patterns)| claims(claim).iter().any(|value| matches(value, patterns)))
            .map(|(claim, _)| claim)
    }

    /// The claim that names what started the job, if its value does not rule out a pull request.
    pub(super) fn doubtful_event_claim(self, claims: Claims<'_>, binds_ref: bool) -> Option<&'static str> {
        let (claim, known) = match self {
            Provider::GitHub => ("event_name", GITHUB_EVENTS),
            Provider::GitLab => ("pipeline_source", GITLAB_SOURCES),
            Provider::Buildkite | Provider::CircleCi | Provider::Other => return None,
        };
        let is_trusted_ref = binds_ref || claims("ref_protected") == ["true"];
        let is_safe = |event: &str| {
            known.split(' ').any(|name| name == event)
                || (self == Provider::GitHub && is_trusted_ref && GITHUB_EVENTS_OF_ANY_COMMIT.contains(&event))
        };
        claims(claim).iter().any(|event| !is_safe(event)).then_some(claim)
    }

    /// What a token says about its job.
    pub(super) fn job(self, claims: Claims<'_>) -> Job {
        let names = match self {
            Provider::GitHub => ["repository", "ref", "sha", "actor", "run_id", "run_attempt", "check_run_id"],
            Provider::GitLab => ["project_path", "ref", "sha", "user_login", "pipeline_id", "", "job_id"],
            Provider::Buildkite => ["pipeline_slug", "build_branch", "build_commit", "", "build_number", "", "job_id"],
            Provider::CircleCi => [
                "oidc.circleci.com/vcs-origin",
                "oidc.circleci.com/vcs-ref",
                "",
                "sub",
                "oidc.circleci.com/workflow-id",
                "",
                "oidc.circleci.com/job-id",
            ],
            Provider::Other => ["sub", "git_branch", "git_commit", "actor", "build_number", "", ""],
        };
        let [repository, git_ref, commit, actor, ci_run, attempt, ci_job] = names.map(|name| {
            let value = claims(name).into_iter().next().filter(|_| !name.is_empty());
            limits::truncate(value.unwrap_or_default(), limits::PIPELINE_CLAIM_BYTES_MAX)
        });
        Job { repository, git_ref, commit, actor, ci_run, attempt, ci_job }
    }
}
