//! Hiding versions, bringing them back, destroying them. What is so already stays so, and is no error.

use super::values::is_of_state;
use super::{TRIES, Target, client};
use crate::vault::reply::{Answer, Refusal};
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
    fn concerns(self, state: VersionState) -> bool {
        match self {
            Change::Delete => state == VersionState::Live,
            Change::Undelete => state == VersionState::Deleted,
            Change::Destroy => state != VersionState::Destroyed,
        }
    }
}

pub(super) async fn delete_newest(target: &Target<'_>) -> Result<Answer, Refusal> {
    ask(target, Change::Delete, Vec::new()).await.map(|()| Answer::Nothing)
}

pub(super) async fn change(target: &Target<'_>, change: Change) -> Result<Answer, Refusal> {
    let numbers = numbers(target.call.raw("versions"))?;
    for round in 0..=TRIES {
        let known = target.known();
        let after = known.as_ref().map_or(0, |known| known.marks.after);
        let concerned = known.iter().flat_map(|known| known.versions()).filter(|(_, version)| change.concerns(version.state));
        let mut versions: Vec<u64> =
            concerned.filter(|(number, _)| numbers.contains(number)).map(|(_, version)| version.number).collect();
        if versions.is_empty() {
            // A service has answered, so this node knows all that there was to do.
            if round > 0 {
                return Ok(Answer::Nothing);
            }
            // The service is asked all the same: it decides whether the caller may do this. It would refuse more versions than a secret can
            // have, and so tell every caller that none of them is there.
            versions = numbers.iter().take(VERSIONS_MAX as usize).map(|number| number.saturating_add(after)).collect();
        }
        ask(target, change, versions).await?;
    }
    let why = "too many concurrent changes to this secret: try again".to_owned();
    Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec![why]).recorded())
}

/// Asks the service for the change. It is no error that there is nothing to change.
async fn ask(target: &Target<'_>, change: Change, versions: Vec<u64>) -> Result<(), Refusal> {
    let asked = v1::VersionsRequest { environment: target.environment.clone(), path: target.path.clone(), versions, all: false };
    let mut secrets = client!(target.call.asker(), secrets_client::SecretsClient);
    let done = match change {
        Change::Delete => secrets.delete(asked).await,
        Change::Undelete => secrets.undelete(asked).await,
        Change::Destroy => secrets.destroy(asked).await,
    };
    match done {
        Ok(done) => target.call.warn_all(done.into_inner().warning),
        Err(status) if !is_of_state(&status) => return Err(status.into()),
        Err(_) => {}
    }
    Ok(())
}

/// A list, or a text with commas, as the command line sends it.
fn numbers(versions: Option<&Value>) -> Result<Vec<u64>, Refusal> {
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
    let numbers: Option<Vec<u64>> = match versions {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(all)) => all.iter().map(number).collect(),
        Some(Value::String(text)) => {
            text.split(',').map(str::trim).filter(|text| !text.is_empty()).map(|text| text.parse().ok()).collect()
        }
        Some(one) => number(one).map(|one| vec![one]),
    };
    match numbers {
        Some(numbers) if !numbers.is_empty() => Ok(numbers),
        Some(_) => Err(Refusal::bad("No version number provided")),
        None => Err(Refusal::bad("error converting input for field \"versions\": expected numbers")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn versions_are_numbers_also_as_text() {
        for said in [json!([1, "2"]), json!("1,2"), json!("1, 2")] {
            assert_eq!(numbers(Some(&said)).unwrap(), [1, 2], "{said}");
        }
        assert_eq!(numbers(Some(&json!(3))).unwrap(), [3]);
        for bad in [None, Some(json!([])), Some(json!(["x"])), Some(json!([-1])), Some(json!("")), Some(json!({ "1": 2 }))] {
            assert!(numbers(bad.as_ref()).is_err(), "{bad:?}");
        }
    }
}
