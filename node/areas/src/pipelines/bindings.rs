//! Refuses a pipeline that admits every branch, or forks, without saying so.

use node_domain::Rejection;
use node_domain::areas::pipelines::Pipeline;
use proto_text::pipelines::{MissingClaim, join, missing_claims, update_command};

/// Checks a pipeline that is about to be stored.
pub(super) fn check_new(pipeline: &Pipeline) -> Result<(), Rejection> {
    // A missing repository is the greater mistake, so it is reported first.
    pipeline.check_binding()?;
    let missing = missing(pipeline);
    if missing.is_empty() {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "pipeline {} would admit jobs of {}: bind a claim, as in `{}`. To admit them on purpose, give `{}`",
        pipeline.name,
        admitted(&missing),
        join(&missing, " ", MissingClaim::option),
        join(&missing, " ", MissingClaim::option_to_admit),
    )))
}

/// Checks a stored pipeline before it admits a job. The error goes to the job's log.
pub(super) fn check_stored(pipeline: &Pipeline) -> Result<(), String> {
    let missing = missing(pipeline);
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!(
        "pipeline {} admits no job, because it would admit those of {}. An administrator must bind a claim, as in `{}`, or admit \
         them on purpose with `{}`",
        pipeline.name,
        admitted(&missing),
        update_command(pipeline.name.as_str(), &missing),
        join(&missing, " ", MissingClaim::option_to_admit),
    ))
}

fn missing(pipeline: &Pipeline) -> Vec<MissingClaim> {
    missing_claims(pipeline.provider.word(), &pipeline.bound_claims, pipeline.allow_pull_requests)
}

fn admitted(missing: &[MissingClaim]) -> String {
    join(missing, " and of ", |claim| claim.admits.to_owned())
}
