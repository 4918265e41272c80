//! On-demand rotation of database passwords.

use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_domain::ids::EnvironmentName;
use node_domain::rotation::Run;
use node_services::rotation::WAIT_TIMEOUT;
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code, Status};

/// The grace period for rotations through the Vault API: the old password is revoked at once, so another rotation can follow.
pub(super) const NO_GRACE: &str = "immediate";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Lists the environment's rotation schedules that the caller may see.
pub(super) async fn schedules(call: &Call, environment: &str) -> Result<Vec<v1::Schedule>, Refusal> {
    let request = v1::ListSchedulesRequest { environment: environment.to_owned() };
    Ok(client!(call.requester(), schedules_client::SchedulesClient).list(request).await?.into_inner().schedules)
}

/// The rotation of one secret.
struct Rotation<'a> {
    vault: &'a Vault,
    call: &'a Call,
    environment: &'a str,
    path: &'a str,
    deadline: Instant,
}

/// Rotates the password at `path`, and responds once the new version is readable.
pub(super) async fn rotate_now(vault: &Vault, call: &Call, environment: &str, path: &str) -> Result<Reply, Refusal> {
    let rotation = Rotation { vault, call, environment, path, deadline: Instant::now() + WAIT_TIMEOUT };
    let before = rotation.newest_version();
    let mut started = rotation.start().await;
    let is_busy = started.as_ref().is_err_and(|status| status.code() == Code::FailedPrecondition);
    if is_busy && rotation.wait_until_idle().await {
        started = rotation.start().await;
    }
    started?;
    let failures = rotation.failures();
    while rotation.newest_version() <= before {
        if rotation.failures() > failures || Instant::now() > rotation.deadline {
            let why = format!("{environment}:{path} has no new password yet: `holdfast rotate status` says why");
            return Err(Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![why]).recorded());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(Reply::NoContent)
}

impl Rotation<'_> {
    async fn start(&self) -> Result<(), Status> {
        let environment = self.environment.to_owned();
        let paths = vec![self.path.to_owned()];
        let request = v1::RotateNowRequest { environment, paths, ..Default::default() };
        client!(self.call.requester(), rotations_client::RotationsClient).now(request).await.map(drop)
    }

    fn newest_version(&self) -> Option<u64> {
        Some(self.vault.environment(self.environment)?.secrets.get(self.path)?.newest)
    }

    /// Returns the rotation that is in progress or in its grace period.
    fn current_run(&self) -> Option<Arc<Run>> {
        let view = self.vault.services.view();
        let env = EnvironmentName::parse(self.environment).ok()?;
        let secret = view.state.environment(&env).ok()?.secrets.get(self.path)?;
        view.state.rotation().environment(&env).runs.get(&secret.id).cloned()
    }

    fn failures(&self) -> u32 {
        self.current_run().map_or(0, |run| run.failures)
    }

    /// Waits for a running rotation to finish. Returns `false` if it has a grace period, or the deadline passes.
    async fn wait_until_idle(&self) -> bool {
        while let Some(run) = self.current_run() {
            if run.beginning.grace_ms.1 > 0 || Instant::now() > self.deadline {
                return false;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        true
    }
}
