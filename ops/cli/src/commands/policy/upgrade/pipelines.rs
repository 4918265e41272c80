//! Finds the pipelines that admit no job until they bind a branch or an origin, and the jobs that have used them.

use std::{
    collections::BTreeMap,
    io::{self, Write},
};

use proto_client::{Client, v1};
use proto_text::pipelines::{MissingClaim, join, missing_claims, update_command};
use serde_json::{Value, json};

use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
};

const PAGE_RUNS: u32 = 1_000;

/// A pipeline that lacks a bound claim.
pub(super) struct OpenPipeline {
    name: String,
    environment: String,
    missing: Vec<MissingClaim>,
    jobs: BTreeMap<JobSource, Runs>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct JobSource {
    repository: String,
    git_ref: String,
    actor: String,
}

#[derive(Default)]
struct Runs {
    count: u64,
    last_ms: u64,
}

pub(super) async fn find(client: &Client, pipelines: &[v1::Pipeline]) -> Result<Vec<OpenPipeline>, Failure> {
    let mut found = Vec::new();
    for pipeline in pipelines {
        let patterns = |wanted: &String| serde_json::from_str::<Vec<String>>(wanted).unwrap_or_else(|_| vec![wanted.clone()]);
        let bound = pipeline.bound_claims.iter().map(|(name, wanted)| (name.clone(), patterns(wanted))).collect();
        let missing = missing_claims(&pipeline.issuer, &bound, pipeline.allow_pull_requests);
        if !missing.is_empty() {
            let jobs = fetch_jobs(client, &pipeline.name).await?;
            found.push(OpenPipeline { name: pipeline.name.clone(), environment: pipeline.environment.clone(), missing, jobs });
        }
    }
    Ok(found)
}

impl OpenPipeline {
    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "Pipeline {} ({}) admits no job until it binds {}.", self.name, self.environment, self.claims())?;
        if self.jobs.is_empty() {
            writeln!(out, "Its history has no runs.")?;
        } else {
            let rows = self.jobs.iter().map(|(job, runs)| {
                [
                    job.repository.clone(),
                    job.git_ref.clone(),
                    job.actor.clone(),
                    runs.count.to_string(),
                    time::local(runs.last_ms),
                ]
            });
            table::rows(out, &["REPOSITORY", "REF", "ACTOR", "RUNS", "LAST"], rows)?;
        }
        writeln!(out, "Fix, with your own values: {}", update_command(&self.name, &self.missing))?;
        let admitted = join(&self.missing, " and ", |claim| claim.admits.to_owned());
        writeln!(out, "To admit {admitted} on purpose: {}\n", self.command_to_admit())
    }

    pub(super) fn to_json(&self) -> Value {
        let jobs = self.jobs.iter().map(|(job, runs)| {
            json!({
                "repository": job.repository,
                "ref": job.git_ref,
                "actor": job.actor,
                "runs": runs.count,
                "last": time::utc(runs.last_ms),
            })
        });
        json!({
            "name": self.name,
            "environment": self.environment,
            "missing_claims": Vec::from_iter(self.missing.iter().map(|missing| missing.claim)),
            "used_by": Vec::from_iter(jobs),
            "fix": update_command(&self.name, &self.missing),
            "fix_to_admit_all": self.command_to_admit(),
        })
    }

    fn claims(&self) -> String {
        join(&self.missing, " and ", |missing| missing.claim.to_owned())
    }

    fn command_to_admit(&self) -> String {
        format!("holdfast pipeline update {} {}", self.name, join(&self.missing, " ", MissingClaim::option_to_admit))
    }
}

async fn fetch_jobs(client: &Client, pipeline: &str) -> Result<BTreeMap<JobSource, Runs>, Failure> {
    let mut jobs = BTreeMap::<JobSource, Runs>::new();
    let mut before = 0;
    loop {
        let request = v1::ListPipelineRunsRequest { pipeline: pipeline.to_owned(), open_only: false, before, limit: PAGE_RUNS };
        let page = client.pipelines().list_runs(request).await.context(|| format!("list the runs of pipeline {pipeline}"))?;
        for run in page.runs {
            before = run.id;
            let runs = jobs.entry(JobSource { repository: run.repository, git_ref: run.git_ref, actor: run.actor }).or_default();
            runs.count += 1;
            runs.last_ms = runs.last_ms.max(run.started_at_ms);
        }
        if !page.more {
            return Ok(jobs);
        }
    }
}
