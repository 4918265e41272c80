//! Deletes, undeletes and destroys versions. All three are idempotent.

use super::values::is_state_error;
use super::{ATTEMPTS_MAX, Target, client};
use crate::vault::reply::{Refusal, Reply};
use axum::http::StatusCode;
use node_domain::limits::VERSIONS_MAX;
use node_domain::secret::VersionState;
use proto::v1;
use serde_json::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Delete,
    Undelete,
    Destroy,
}

impl Change {
    /// Whether it makes a difference to a version in this state.
    fn affects(self, state: VersionState) -> bool {
        match self {
            Change::Delete => state == VersionState::Live,
            Change::Undelete => state == VersionState::Deleted,
            Change::Destroy => state != VersionState::Destroyed,
        }
    }
}

pub(super) async fn delete_newest(target: &Target<'_>) -> Result<Reply, Refusal> {
    submit(target, Change::Delete, Vec::new()).await.map(|()| Reply::NoContent)
}

pub(super) async fn change(target: &Target<'_>, change: Change) -> Result<Reply, Refusal> {
    let numbers = parse_versions(target.call.raw("versions"))?;
    for round in 0..=ATTEMPTS_MAX {
        let stored = target.stored();
        let offset = stored.as_ref().map_or(0, |stored| stored.attrs.version_offset);
        let affected = stored.iter().flat_map(|stored| stored.versions()).filter(|(_, version)| change.affects(version.state));
        let mut versions: Vec<u64> =
            affected.filter(|(number, _)| numbers.contains(number)).map(|(_, version)| version.number).collect();
        if versions.is_empty() {
            // A service has responded, so local state is current and nothing is left to do.
            if round > 0 {
                return Ok(Reply::NoContent);
            }
            // Call the service anyway, because it authorizes the caller. It would reject more versions than a secret can have,
            // and so reveal to any caller that none of them exists.
            versions = numbers.iter().take(VERSIONS_MAX as usize).map(|number| number.saturating_add(offset)).collect();
        }
        submit(target, change, versions).await?;
    }
    let why = "too many concurrent changes to this secret: try again".to_owned();
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why]).recorded())
}

/// Asks the service for the change. It is no error that there is nothing to change.
async fn submit(target: &Target<'_>, change: Change, versions: Vec<u64>) -> Result<(), Refusal> {
    let request =
        v1::VersionsRequest { environment: target.environment.clone(), path: target.path.clone(), versions, all: false };
    let mut secrets = client!(target.call.requester(), secrets_client::SecretsClient);
    let result = match change {
        Change::Delete => secrets.delete(request).await,
        Change::Undelete => secrets.undelete(request).await,
        Change::Destroy => secrets.destroy(request).await,
    };
    match result {
        Ok(result) => target.call.warn_all(result.into_inner().warning),
        Err(status) if !is_state_error(&status) => return Err(status.into()),
        Err(_) => {}
    }
    Ok(())
}

/// Parses `versions`: a list, a number, or a comma-separated string as the CLI sends it.
fn parse_versions(versions: Option<&Value>) -> Result<Vec<u64>, Refusal> {
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
    let numbers: Option<Vec<u64>> = match versions {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(all)) => all.iter().map(number).collect(),
        Some(Value::String(text)) => {
            text.split(',').map(str::trim).filter(|text| !text.is_empty()).map(|text| text.parse().ok()).collect()
        }
        Some(single) => number(single).map(|single| vec![single]),
    };
    match numbers {
        Some(numbers) if !numbers.is_empty() => Ok(numbers),
        Some(_) => Err(Refusal::invalid("No version number provided")),
        None => Err(Refusal::invalid("error converting input for field \"versions\": expected numbers")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn versions_are_numbers_also_as_text() {
        for input in [json!([1, "2"]), json!("1,2"), json!("1, 2")] {
            assert_eq!(parse_versions(Some(&input)).unwrap(), [1, 2], "{input}");
        }
        assert_eq!(parse_versions(Some(&json!(3))).unwrap(), [3]);
        for bad in [None, Some(json!([])), Some(json!(["x"])), Some(json!([-1])), Some(json!("")), Some(json!({ "1": 2 }))] {
            assert!(parse_versions(bad.as_ref()).is_err(), "{bad:?}");
        }
    }
}
