//! Terminates sessions on read replicas during an emergency rotation, or raises an alert that says where they may remain.
//!
//! Ordinary rotations raise no such alert, because a failover standby or a binlog reader looks like a replica that is missing
//! from the connection, and cannot be added to it.

use super::Rotator;
use super::steps::{COMMIT_TIMEOUT, Job, StepError};
use node_adapters::RotationTarget;
use node_core::alert::NodeAlert;
use node_domain::guard::{AlertKind, Severity};
use node_domain::rotation::{Account, Connection, Run, WhichPassword};

/// The maximum number of retries for a replica failure. Each one also terminates the application's new sessions on the primary,
/// and an unfinished rotation delays the next.
const RETRIES_MAX: u32 = 2;

impl Rotator {
    pub(super) async fn end_replica_sessions(
        &self,
        job: &Job<'_>,
        run: &Run,
        account: &Account,
        connection: &Connection,
        target: &dyn RotationTarget,
    ) -> Result<(), StepError> {
        let mut problems = Vec::new();
        if !connection.servers().1.is_empty() {
            let current = self.login(job, run, account, WhichPassword::Current).await.ok();
            for user in [&account.other, &account.user] {
                if user.is_empty() {
                    continue;
                }
                let ended = target.end_replica_sessions(user, current.as_ref().filter(|login| login.user == *user));
                match self.send("rotation: ending sessions", job.secret.path.as_str(), ended).await {
                    Err(StepError::Refused(why)) => problems.push(why),
                    done => done?,
                }
            }
        }
        if !problems.is_empty() && run.failures < RETRIES_MAX {
            return Err(StepError::Unsent(problems.swap_remove(0)));
        }
        if problems.is_empty() {
            problems = target.replica_problems().await.map_err(|error| StepError::Unsent(error.to_string()))?;
        }
        let Some(problem) = problems.first() else { return Ok(()) };
        let secret = format!("{}:{}", job.item.environment, job.secret.path);
        let alert = NodeAlert {
            kind: AlertKind::Rotation,
            severity: Severity::Critical,
            subject: format!("replicas of {secret}"),
            text: format!("if clients use the replica, fix this and repeat the emergency rotation of {secret}: {problem}"),
            manual: "databases.md#read-replicas",
        };
        let command = alert.command(&self.engine.view().state);
        self.engine.submit_local("rotation", command, COMMIT_TIMEOUT).await.map(drop).map_err(|_| StepError::NotLeader)
    }
}
