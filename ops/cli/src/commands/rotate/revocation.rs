//! Waits briefly for an emergency rotation, to say whether the old credentials are revoked.

use std::time::Duration;

use proto_client::{Client, v1};
use tokio::time::{Instant, sleep, timeout_at};

use crate::settings::Session;

const TIMEOUT: Duration = Duration::from_secs(10);
/// The first polling interval. It doubles, because each request adds an audit record.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LISTED_PATHS_MAX: usize = 10;

/// The revocation status of one secret's old credential.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Revoked,
    /// The secret has no rotation target.
    Unmanaged,
    /// The rotation is running or failing, or its status is not available.
    Pending,
    /// The rotation has finished without revoking the old credential.
    NotRevoked,
}

impl Outcome {
    pub(super) fn word(self) -> &'static str {
        match self {
            Outcome::Revoked => "revoked",
            Outcome::Unmanaged => "unmanaged",
            Outcome::Pending => "pending",
            Outcome::NotRevoked => "not-revoked",
        }
    }
}

/// One outcome for each path.
pub(super) async fn wait<'a>(client: &Client, environment: &str, paths: &'a [String]) -> Vec<(&'a str, Outcome)> {
    let deadline = Instant::now() + TIMEOUT;
    let mut outcomes = Vec::new();
    let mut can_poll = true;
    for path in paths {
        let outcome =
            if can_poll { timeout_at(deadline, poll_outcome(client, environment, path)).await.ok().flatten() } else { None };
        can_poll = outcome.is_some();
        outcomes.push((path.as_str(), outcome.unwrap_or(Outcome::Pending)));
    }
    outcomes
}

/// `None` if the status cannot be read.
async fn poll_outcome(client: &Client, environment: &str, path: &str) -> Option<Outcome> {
    let request =
        v1::RotationStatusRequest { environment: environment.to_owned(), folder: path.to_owned(), ..Default::default() };
    let mut pause = FIRST_PAUSE;
    loop {
        let page = client.rotations().status(request.clone()).await.ok()?;
        let found = page.rotations.iter().find(|rotation| rotation.path == path && !rotation.connection.is_empty());
        let Some(rotation) = found else { return Some(Outcome::Unmanaged) };
        match (rotation.is_emergency, rotation.old_value_revoked) {
            (false, Some(true)) => return Some(Outcome::Revoked),
            (false, Some(false)) => return Some(Outcome::NotRevoked),
            (true, _) if rotation.failures == 0 && rotation.state() != Some(v1::RotationState::Paused) => sleep(pause).await,
            _ => return Some(Outcome::Pending),
        }
        pause = (pause * 2).min(TIMEOUT / 5);
    }
}

pub(super) fn report(session: &Session, outcomes: &[(&str, Outcome)]) {
    for (wanted, text) in [
        (Outcome::Revoked, "the old credential is revoked"),
        (Outcome::Unmanaged, "Holdfast does not see the old value revoked, so it works wherever it is still accepted"),
        (Outcome::Pending, "the old credential may still work; `holdfast posture --kind exposed` lists it until it is revoked"),
        (
            Outcome::NotRevoked,
            "the old credential is not revoked; revoke it in the rotation target, then run `holdfast exposure sign-off`",
        ),
    ] {
        let paths: Vec<&str> = outcomes.iter().filter(|(_, outcome)| *outcome == wanted).map(|(path, _)| *path).collect();
        let (named, others) = paths.split_at(paths.len().min(LISTED_PATHS_MAX));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        let line = format!("{}{more}: {text}", named.join(", "));
        match wanted {
            _ if paths.is_empty() => {}
            Outcome::Revoked | Outcome::Unmanaged => session.out.note(&line),
            Outcome::Pending | Outcome::NotRevoked => session.out.warn(&line),
        }
    }
}
