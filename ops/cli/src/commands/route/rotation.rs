//! `holdfast rotate now` and `schedule` with `--by-store`: the store rotates a pulled secret.

use proto_client::v1::{self, schedule::When};
use serde_json::json;

use super::{copies, wait::Wait};
use crate::{
    commands::resolve_existing,
    exit::{ErrorContext, Exit, Failure},
    output::{mask, time},
    settings::Session,
};

const HOUR_MS: u64 = 60 * 60 * 1000;

/// Requests all rotations first, then waits until each secret has its new version.
pub(in crate::commands) async fn rotate_now(session: &Session, paths: &[String]) -> Result<(), Failure> {
    let client = session.client().await?;
    let mut requested = Vec::new();
    for text in paths {
        let (environment, path) = resolve_existing(session, &client, text).await?;
        let request = v1::RotateByStoreRequest { environment: environment.clone(), path: path.clone(), every_ms: None };
        let copy = client.routes().rotate(request).await.context(|| format!("ask the store to rotate {path}"))?;
        requested.push((environment, copy));
    }
    let poll = Wait::default().start();
    let mut rotated = Vec::new();
    for (environment, mut copy) in requested {
        let what = format!("the rotation of {} by store {}", copy.path, copy.store);
        while copy.rotating && copy.drift.is_empty() && copy.error.is_empty() {
            poll.pause(&what).await?;
            let found = copies::fetch_all(&client, &environment, &copy.path, "").await?;
            let gone = || Failure::new(Exit::NotFound, format!("{what} is not complete"), "the secret is no longer pulled");
            copy = found.into_iter().find(|found| (&found.path, &found.store) == (&copy.path, &copy.store)).ok_or_else(gone)?;
        }
        if let Some(why) = [&copy.rotation_error, &copy.detail].into_iter().find(|why| !why.is_empty()) {
            let failure = Failure::new(Exit::Conflict, format!("{what} has failed"), mask::sanitize(why));
            return Err(
                failure.hint("check the rotation settings of the secret in the store, and the permissions of Holdfast there")
            );
        }
        rotated.push(copy);
    }
    let lines: Vec<_> =
        rotated.iter().map(|copy| format!("store {} rotated {}, which is at v{}", copy.store, copy.path, copy.version)).collect();
    session.out.done(&json!({ "copies": rotated.iter().map(copies::to_json).collect::<Vec<_>>() }), &lines.join("\n"))
}

pub(in crate::commands) async fn schedule_rotation(session: &Session, text: &str, when: Option<When>) -> Result<(), Failure> {
    let every_ms = match when {
        Some(When::EveryMs(ms)) if ms > 0 => ms,
        Some(When::Every(word)) => match word.as_str() {
            "hourly" => HOUR_MS,
            "daily" => 24 * HOUR_MS,
            "weekly" => 7 * 24 * HOUR_MS,
            "monthly" => 30 * 24 * HOUR_MS,
            _ => 0,
        },
        _ => {
            return Err(Failure::usage(
                "cannot schedule this rotation",
                "a store rotates at an interval",
                "give --every or --never",
            ));
        }
    };
    let client = session.client().await?;
    let (environment, path) = resolve_existing(session, &client, text).await?;
    let request = v1::RotateByStoreRequest { environment, path: path.clone(), every_ms: Some(every_ms) };
    let copy = client.routes().rotate(request).await.context(|| format!("write the schedule for {path}"))?;
    let when = if every_ms == 0 { "only on request".to_owned() } else { format!("every {}", time::span(every_ms)) };
    session.out.done(&copies::to_json(&copy), &format!("store {} is asked to rotate {path} {when}", copy.store))
}
