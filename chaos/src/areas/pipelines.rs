//! Pipeline runs: an identity token opens a run, which reads a secret and ends. A transit key of the cluster signs as the CI system.

use data_encoding::BASE64URL_NOPAD;
use proto_client::{Client, v1};
use serde_json::json;
use tonic::Code;
use uuid::Uuid;

use super::{
    Area, Failure,
    calls::{Cluster, call, require_not_lost, require_refusal},
    require,
};
use crate::error::RunError;

/// The name of the pipeline, of its signing key and of its job.
const NAME: &str = "chaos-ci";
const FOLDER: &str = "chaos-areas/ci/";
const SECRET: &str = "chaos-areas/ci/key";
/// Never contacted: the pipeline contains its keys.
const ISSUER: &str = "https://ci.invalid";
/// Identity tokens are valid for this long before and after now, which covers clock skew.
const VALIDITY_SECONDS: i64 = 1_800;

pub(super) struct Pipelines {
    cluster: Cluster,
}

/// A run that has ended.
pub(super) struct Run {
    id: u64,
    jwt: String,
    client: Client,
}

impl Pipelines {
    pub(super) async fn set_up(cluster: Cluster) -> Result<Pipelines, RunError> {
        let environment = cluster.environment.clone();
        cluster.put(SECRET, ("key", Uuid::new_v4().to_string()), None).await?;
        let key = v1::CreateTransitKeyRequest {
            environment: environment.clone(),
            name: NAME.to_owned(),
            r#type: "ed25519".to_owned(),
            ..Default::default()
        };
        let mut key = call!(cluster.root, transit.create, key).map_err(RunError::call("create a signing key"))?;
        let public = url_safe(&key.versions.pop().unwrap_or_default().public_key);
        let pipeline = v1::PutPipelineRequest {
            name: NAME.to_owned(),
            environment,
            issuer: "other".to_owned(),
            url: ISSUER.to_owned(),
            jwks: json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "alg": "EdDSA", "kid": NAME, "x": public }] }).to_string(),
            bound_claims: [("sub".to_owned(), NAME.to_owned())].into(),
            read_folders: vec![FOLDER.to_owned()],
            ..Default::default()
        };
        call!(cluster.root, pipelines.put, pipeline).map_err(RunError::call("write a pipeline"))?;
        Ok(Pipelines { cluster })
    }

    async fn identity_token(&self) -> Result<String, RunError> {
        let now = jiff::Timestamp::now().as_second();
        let jti = Uuid::new_v4().to_string();
        let iat = now - VALIDITY_SECONDS;
        let exp = now + VALIDITY_SECONDS;
        let claims = json!({ "iss": ISSUER, "aud": "holdfast", "sub": NAME, "jti": jti, "iat": iat, "exp": exp });
        let signed = [json!({ "alg": "EdDSA", "kid": NAME }), claims]
            .map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes()))
            .join(".");
        let request = v1::SignRequest {
            environment: self.cluster.environment.clone(),
            name: NAME.to_owned(),
            items: vec![v1::SignedText { text: signed.clone().into(), ..Default::default() }],
            ..Default::default()
        };
        let mut response = call!(self.cluster.root, transit.sign, request).map_err(RunError::call("sign an identity token"))?;
        let signature = response.items.pop().unwrap_or_default().signature;
        Ok(format!("{signed}.{}", url_safe(signature.rsplit(':').next().unwrap_or_default())))
    }
}

impl Area for Pipelines {
    type Round = Run;
    const INVARIANT: &'static str = "an identity token opens one pipeline run, whose token is revoked when it ends";

    async fn round(&self) -> Result<Run, Failure> {
        let root = &self.cluster.root;
        let jwt = self.identity_token().await?;
        let request = begin(&jwt);
        let opened = call!(root, pipelines.begin, request.clone()).map_err(RunError::call("open a run"))?;
        let retried = call!(root, pipelines.begin, request).map_err(RunError::call("open a run again"))?;
        let id = same_run(&opened, &retried)?;
        let client = self.cluster.with_token(&opened.token)?;
        require_not_lost(self.cluster.read(&client, SECRET).await, Code::Unauthenticated, "read in a run")?;
        let end = v1::EndPipelineRunRequest { id, outcome: "succeeded".to_owned(), no_hold: false };
        require_not_lost(call!(root, pipelines.end, end), Code::NotFound, "end a run")?;
        let run = Run { id, jwt, client };
        self.recheck(&run).await?;
        Ok(run)
    }

    async fn recheck(&self, Run { id, jwt, client }: &Run) -> Result<(), Failure> {
        self.cluster.require_revoked(client, SECRET, &format!("run {id}")).await?;
        let replayed = call!(self.cluster.root, pipelines.begin, begin(jwt));
        require_refusal(replayed, Code::Unauthenticated, format!("the identity token of run {id} opened another run"))?;
        let run = call!(self.cluster.root, pipelines.get_run, v1::PipelineRunRequest { id: *id });
        check_ended(&run.map_err(RunError::call("get a run"))?)
    }
}

/// A request with a new retry key.
fn begin(jwt: &str) -> v1::BeginPipelineRunRequest {
    v1::BeginPipelineRunRequest { name: NAME.into(), jwt: jwt.into(), retry_key: Uuid::new_v4().to_string(), heartbeat_ms: 0 }
}

fn same_run(opened: &v1::BeginPipelineRunResponse, retried: &v1::BeginPipelineRunResponse) -> Result<u64, Failure> {
    let [first, second] = [opened, retried].map(|response| response.run.as_ref().map_or(0, |run| run.id));
    require(first == second, || format!("a retry of run {first} opened run {second}"))?;
    Ok(first)
}

fn check_ended(v1::PipelineRun { id, state, outcome, .. }: &v1::PipelineRun) -> Result<(), Failure> {
    require(state == "ended" && outcome == "succeeded", || format!("run {id} succeeded, and is {state} ({outcome})"))
}

fn url_safe(base64: &str) -> String {
    base64.trim_end_matches('=').replace('+', "-").replace('/', "_")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::areas::tests::violation;

    fn run(id: u64, state: &str, outcome: &str) -> v1::PipelineRun {
        v1::PipelineRun { id, state: state.to_owned(), outcome: outcome.to_owned(), ..Default::default() }
    }

    #[test]
    fn a_retry_that_opens_a_second_run_is_a_violation() {
        let opened = |id| v1::BeginPipelineRunResponse { run: Some(run(id, "running", "")), ..Default::default() };
        assert_eq!(same_run(&opened(7), &opened(7)).unwrap(), 7);
        assert_eq!(violation(same_run(&opened(7), &opened(9)).map(drop)), "a retry of run 7 opened run 9");
    }

    #[test]
    fn a_run_that_is_open_again_after_it_ended_is_a_violation() {
        assert!(check_ended(&run(7, "ended", "succeeded")).is_ok());
        assert_eq!(violation(check_ended(&run(7, "ended", "abandoned"))), "run 7 succeeded, and is ended (abandoned)");
        assert!(check_ended(&run(7, "running", "")).is_err());
    }
}
