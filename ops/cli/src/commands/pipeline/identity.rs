//! Finds the identity token (OIDC) of the CI job that this process runs in.

use std::{process::Command, time::Duration};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::Args;
use proto_client::{Attempt, with_retries};
use proto_time::Backoff;
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

use crate::{
    exit::{Exit, Failure},
    input,
    output::mask::sanitize,
};

/// The environment variable in which GitLab, Jenkins and others provide the token.
pub(super) const VARIABLE: &str = "HOLDFAST_ID_TOKEN";
const AUDIENCE_DEFAULT: &str = "holdfast";
const GITHUB_TIMEOUT: Duration = Duration::from_secs(30);
const GITHUB_TRIES: u32 = 3;
const GITHUB_BACKOFF: Backoff = Backoff::from_millis(1000, 2000);
const ERROR_TITLE: &str = "cannot get the job's identity token";

/// Where the identity token comes from.
#[derive(Args)]
pub(super) struct IdentityFlags {
    /// Read the job's identity token from this file. Otherwise it is HOLDFAST_ID_TOKEN, or is requested from GitHub Actions, Buildkite or CircleCI.
    #[arg(long, value_name = "FILE")]
    jwt_file: Option<String>,
    /// The audience to request from GitHub Actions, Buildkite or CircleCI [default: holdfast; on CircleCI the organization's id].
    #[arg(long, value_name = "AUDIENCE", conflicts_with = "jwt_file")]
    audience: Option<String>,
}

impl IdentityFlags {
    pub(super) fn is_given(&self) -> bool {
        self.jwt_file.is_some() || self.audience.is_some()
    }

    pub(super) async fn token(&self) -> Result<Zeroizing<String>, Failure> {
        let requested = self.audience.as_deref();
        let from_env = env_var(VARIABLE);
        let audience = requested.unwrap_or(AUDIENCE_DEFAULT);
        let token = if let Some(file) = &self.jwt_file {
            input::read_text(file)?
        } else if let Some(token) = from_env {
            if requested.is_some() {
                return Err(Failure::usage(
                    "--audience has no effect",
                    format!("{VARIABLE} is set"),
                    "set the audience where that token is issued",
                ));
            }
            token
        } else if let Some((url, bearer)) = env_var("ACTIONS_ID_TOKEN_REQUEST_URL").zip(env_var("ACTIONS_ID_TOKEN_REQUEST_TOKEN"))
        {
            from_github(&url, &bearer, audience).await?
        } else if env_var("BUILDKITE").is_some() {
            output_of(
                "buildkite-agent",
                &["oidc", "request-token", "--audience", audience, "--claim", "organization_id,pipeline_id"],
            )?
        } else if let (Some(audience), Some(_)) = (requested, env_var("CIRCLECI")) {
            output_of("circleci", &["run", "oidc", "get", "--claims", &json!({ "aud": audience }).to_string()])?
        } else {
            env_var("CIRCLE_OIDC_TOKEN_V2").ok_or_else(not_found)?
        };
        let token = Zeroizing::new(token.trim().to_owned());
        if claims(&token).is_none() {
            let next = "give the token as the CI system issued it: three parts, separated by dots";
            return Err(Failure::usage("cannot use the job's identity token", "it is not a JWT", next));
        }
        Ok(token)
    }
}

/// Formats the claims of a JWT, one per line. They are safe to print: without its signature, the token is useless.
pub(super) fn describe(token: &str) -> String {
    let line = |(name, value): (String, Value)| {
        sanitize(&format!("{name}={}", value.as_str().map_or_else(|| value.to_string(), str::to_owned)))
    };
    claims(token).unwrap_or_default().into_iter().map(|claim| format!("\n         {}", line(claim))).collect::<Vec<_>>().concat()
}

fn claims(token: &str) -> Option<Map<String, Value>> {
    let [_, payload, _] = token.split('.').collect::<Vec<_>>()[..] else { return None };
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload).ok()?).ok()
}

fn env_var(name: &str) -> Option<Zeroizing<String>> {
    std::env::var(name).ok().filter(|text| !text.trim().is_empty()).map(Zeroizing::new)
}

fn not_found() -> Failure {
    let (why, next) = if env_var("GITHUB_ACTIONS").is_some() {
        (
            "GitHub Actions offers none to this job",
            "give the job `permissions: id-token: write`. Pull requests from forks never get one",
        )
    } else if env_var("GITLAB_CI").is_some() {
        ("HOLDFAST_ID_TOKEN is not set", "add `id_tokens: { HOLDFAST_ID_TOKEN: { aud: holdfast } }` to the job")
    } else if env_var("CIRCLECI").is_some() {
        ("CIRCLE_OIDC_TOKEN_V2 is not set", "check that the project issues OIDC tokens")
    } else {
        ("this does not run in a CI system that Holdfast knows", "set HOLDFAST_ID_TOKEN, or give --jwt-file FILE")
    };
    Failure::new(Exit::NotAuthenticated, ERROR_TITLE, why).hint(next)
}

async fn from_github(url: &str, bearer: &str, audience: &str) -> Result<Zeroizing<String>, Failure> {
    let failed = |why: String| Failure::new(Exit::Unavailable, ERROR_TITLE, why).hint("run the job again");
    let mut url =
        reqwest::Url::parse(url).map_err(|error| failed(format!("ACTIONS_ID_TOKEN_REQUEST_URL is not a URL: {error}")))?;
    url.query_pairs_mut().append_pair("audience", audience);
    let client = crate::http_client::builder(GITHUB_TIMEOUT).build();
    let client = client.map_err(|error| failed(error.to_string()))?;
    let attempt = || async {
        let request = async { client.get(url.clone()).bearer_auth(bearer).send().await?.error_for_status()?.bytes().await };
        match request.await {
            Err(error) if error.status().is_none_or(|status| !status.is_client_error() || status.as_u16() == 429) => {
                Attempt::Transient(Err(error), None)
            }
            outcome => Attempt::Final(outcome),
        }
    };
    let body = with_retries(GITHUB_TRIES, GITHUB_BACKOFF, attempt).await;
    let body = body.map_err(|error| failed(format!("the request to GitHub failed: {}", error.without_url())))?;
    let response: Value = serde_json::from_slice(&body).unwrap_or_default();
    let token = response["value"].as_str().ok_or_else(|| failed("GitHub's response contains no token".to_owned()))?;
    Ok(Zeroizing::new(token.to_owned()))
}

fn output_of(program: &str, arguments: &[&str]) -> Result<Zeroizing<String>, Failure> {
    let failed = |why: String| {
        Failure::new(Exit::NotAuthenticated, ERROR_TITLE, why).hint(format!("check that {program} works in this job"))
    };
    let output = Command::new(program).args(arguments).stderr(std::process::Stdio::inherit()).output();
    let output = output.map_err(|error| failed(format!("{program} cannot be started: {error}")))?;
    if !output.status.success() {
        return Err(failed(format!("{program} ended with {}", output.status)));
    }
    Ok(Zeroizing::new(String::from_utf8_lossy(&Zeroizing::new(output.stdout)).into_owned()))
}
