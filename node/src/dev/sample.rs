//! Example data for `holdfastd dev --sample`: the REST requests in `sample.json`, sent in order. The tests of the web UI use that file too.
//!
//! | key of a step | meaning |
//! |---|---|
//! | `request` | the method, and the path below `/api/v1` |
//! | `body` | `$RANDOM` becomes a new random text, and `$PASSWORD` the password of all example users |
//! | `as` | the principal whose token an earlier step obtained; the default is the root token |
//! | `status` | the expected status; the default is 200 |

use super::rest::RestClient;
use serde_json::Value;
use std::collections::BTreeMap;
use storage_crypto::{OsEntropy, entropy::random, hex};

const STEPS: &str = include_str!("sample.json");

/// Loads the example data, and returns a note on how to log in as its users.
pub(super) async fn load(client: &RestClient) -> Result<String, String> {
    let steps: Vec<Value> = serde_json::from_str(STEPS).map_err(|error| error.to_string())?;
    let password = random_text();
    let mut tokens = BTreeMap::<String, String>::new();
    let mut users = Vec::new();
    for step in &steps {
        let request = step["request"].as_str().unwrap_or_default();
        let token = match step["as"].as_str() {
            Some(principal) => tokens.get(principal).ok_or_else(|| format!("{request}: {principal} has no token"))?.as_str(),
            None => client.root_token.as_str(),
        };
        let body =
            step.get("body").map(|body| body.to_string().replace("$PASSWORD", &password).replace("$RANDOM", &random_text()));
        let (status, response) = client.send(token, request, body).await?;
        if u64::from(status) != step["status"].as_u64().unwrap_or(200) {
            return Err(format!("{request}: status {status}: {}", response["detail"]));
        }
        if let (Some(principal), Some(token)) = (response["details"]["principal"].as_str(), response["token"].as_str()) {
            tokens.insert(principal.to_owned(), token.to_owned());
        }
        if request == "POST /users" {
            users.extend(step["body"]["name"].as_str());
        }
    }
    Ok(format!("Example data was added. The users {} have the password {password}\n", users.join(", ")))
}

fn random_text() -> String {
    hex::encode(&random::<12>(&OsEntropy))
}
