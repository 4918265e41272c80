//! Passwords in databases that somebody wants changed now.

use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::{Vault, client};
use axum::http::StatusCode;
use node_domain::ids::EnvironmentName;
use node_domain::rotation::Run;
use node_services::rotation::PATIENCE;
use proto::v1;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code, Status};

/// How the old password ends when clients of Vault change one: at once, and another change can follow.
pub(super) const AT_ONCE: &str = "immediate";
/// How often it is looked whether a change is done.
const LOOK: Duration = Duration::from_millis(100);

/// The schedules by which secrets of an environment change, as far as the caller may see them.
pub(super) async fn schedules(call: &Call, environment: &str) -> Result<Vec<v1::Schedule>, Refusal> {
    let asked = v1::ListSchedulesRequest { environment: environment.to_owned() };
    Ok(client!(call.asker(), schedules_client::SchedulesClient).list(asked).await?.into_inner().schedules)
}

/// A secret whose password is changed.
struct Changing<'a> {
    vault: &'a Vault,
    call: &'a Call,
    environment: &'a str,
    path: &'a str,
    until: Instant,
}

/// Changes the password that stands at a path, and answers when readers have the new one.
pub(super) async fn change(vault: &Vault, call: &Call, environment: &str, path: &str) -> Result<Answer, Refusal> {
    let changing = Changing { vault, call, environment, path, until: Instant::now() + PATIENCE };
    let before = changing.newest();
    let mut asked = changing.ask().await;
    let is_early = asked.as_ref().is_err_and(|status| status.code() == Code::FailedPrecondition);
    if is_early && changing.is_free().await {
        asked = changing.ask().await;
    }
    asked?;
    let failures = changing.failures();
    while changing.newest() <= before {
        if changing.failures() > failures || Instant::now() > changing.until {
            let why = format!("{environment}:{path} has no new password yet: `holdfast rotate status` says why");
            return Err(Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![why]).recorded());
        }
        tokio::time::sleep(LOOK).await;
    }
    Ok(Answer::Nothing)
}

impl Changing<'_> {
    async fn ask(&self) -> Result<(), Status> {
        let (environment, paths) = (self.environment.to_owned(), vec![self.path.to_owned()]);
        let asked = v1::RotateNowRequest { environment, paths, ..Default::default() };
        client!(self.call.asker(), rotations_client::RotationsClient).now(asked).await.map(drop)
    }

    /// The number of the newest version.
    fn newest(&self) -> Option<u64> {
        Some(self.vault.environment(self.environment)?.secrets.get(self.path)?.newest)
    }

    /// The change that is under way, or ends.
    fn run(&self) -> Option<Arc<Run>> {
        let (view, home) = (self.vault.door.view(), EnvironmentName::parse(self.environment).ok()?);
        let secret = view.state.environment(&home).ok()?.secrets.get(self.path)?;
        view.state.rotation().of(&home).runs.get(&secret.id).cloned()
    }

    fn failures(&self) -> u32 {
        self.run().map_or(0, |run| run.failures)
    }

    /// Whether no change is in the way, after a moment for the end of one whose old password ends at once.
    async fn is_free(&self) -> bool {
        while let Some(run) = self.run() {
            if run.beginning.grace_ms.1 > 0 || Instant::now() > self.until {
                return false;
            }
            tokio::time::sleep(LOOK).await;
        }
        true
    }
}
