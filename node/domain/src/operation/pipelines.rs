//! Operations of CI pipelines.
//!
//! Policies refer to them by the system paths `pipelines/NAME` and `pipeline-runs/ID`.

macro_rules! pipelines {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Write a pipeline. Also requires `policies` on `pipeline-NAME`, and all that the pipeline grants.
            PipelinePut = 460 "pipeline.put" Identities AccessChange AdminLasting,
            /// List pipelines.
            PipelineList = 461 "pipeline.list" Identities Query Allowed,
            /// Delete a pipeline, and end its runs.
            PipelineDelete = 462 "pipeline.delete" Identities AccessChange Admin,
            /// Open a run with a CI job's identity token.
            PipelineBegin = 463 "pipeline.begin" nothing Credential Admin,
            /// End a run. Its own token needs no capability.
            PipelineEnd = 464 "pipeline.end" Identities Credential Allowed OnHold,
            /// End the hold of a failed run. Its own token needs no capability.
            PipelineRelease = 465 "pipeline.release" Identities Credential Allowed,
            /// Record the result of a deployment. Only the run's own token can.
            PipelineDeploy = 466 "pipeline.deploy" nothing Progress Admin,
            /// Record that a run's token has expired or was revoked. The leader does this by itself.
            PipelineExpire = 467 "pipeline.expired" nothing Progress Admin,
            /// List runs.
            PipelineRunList = 468 "pipeline.runs" Audit Query Allowed,
            /// Read a run.
            PipelineRunRead = 469 "pipeline.show" Audit Query Allowed,
        }
    };
}
