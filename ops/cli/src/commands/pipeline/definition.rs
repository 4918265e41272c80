//! `holdfast pipeline put`, `list` and `delete`.

use clap::Args;
use proto_client::v1;
use serde_json::{Value, json};

use crate::{
    commands::{issuer::parse_claim, offboard, resolve_in},
    exit::{ErrorContext, Failure},
    input,
    output::{table, time},
    resolver::Purpose,
    settings::{ProxyName, Session},
};

const EXAMPLES: &str = "\
Examples:
  holdfast pipeline put shop -e production --issuer github --repository-id 4711 --bound-claim environment=production --prefix app/
  holdfast pipeline put shop -e production --issuer gitlab --repository-id 815 --bound-claim 'ref=v*' --bound-claim ref_protected=true --prefix app/ --may-write app/ --hold 30m
  holdfast pipeline put shop -e staging --issuer other --url https://ci.example.org/oidc --jwks-url https://ci.example.org/oidc/jwks --bound-claim sub=https://ci.example.org/job/shop/ --prefix app/
  holdfast pipeline put review -e staging --issuer github --repository-id 4711 --bound-claim 'ref=*' --proxy openai

The id of the repository, or of its owner, must be bound. On GitHub, `gh api repos/OWNER/NAME --jq .id` prints it.
A ref or an environment must be bound too. --bound-claim 'ref=*' admits every branch.";

/// The arguments of `holdfast pipeline put`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Put {
    /// Name of the pipeline; the audit log records its runs as pipeline/NAME.
    name: String,
    /// The CI system.
    #[arg(long, value_name = "SYSTEM", value_parser = ["github", "gitlab", "buildkite", "circleci", "other"])]
    issuer: String,
    /// What the `iss` claim must equal [default: that of github.com, gitlab.com or Buildkite].
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// URL from which each node fetches the issuer's JSON Web Key Set [default: the usual one of the CI system].
    #[arg(long, value_name = "URL")]
    jwks_url: Option<String>,
    /// File with the issuer's JSON Web Key Set.
    #[arg(long, value_name = "FILE", conflicts_with = "jwks_url")]
    jwks_file: Option<String>,
    /// The `aud` claim must contain one of these [default: holdfast; for CircleCI the organization's id].
    #[arg(long, value_name = "AUDIENCE")]
    audience: Vec<String>,
    /// The id of the repository or project whose jobs are accepted.
    #[arg(long, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    repository_id: Option<String>,
    /// A claim that must match; * stands for any text. NAME='["a","b"]' accepts either.
    #[arg(long = "bound-claim", value_name = "NAME=VALUE", value_parser = parse_claim)]
    bound_claims: Vec<(String, String)>,
    /// Also accept jobs that a pull request started. Their code or input may come from a fork.
    #[arg(long)]
    allow_pull_requests: bool,
    /// A folder whose secrets a run gets; a later one overrides an earlier one. / is the whole environment.
    #[arg(long, value_name = "FOLDER", value_parser = parse_folder)]
    prefix: Vec<String>,
    /// A folder to which a run may deploy. It may also read it.
    #[arg(long, value_name = "FOLDER", value_parser = parse_folder)]
    may_write: Vec<String>,
    /// A proxy that a run may use. `holdfast pipeline run` passes the program's calls to it.
    #[arg(long = "proxy", value_name = "NAME", value_delimiter = ',')]
    proxies: Vec<String>,
    /// A further policy of a run, such as one for dynamic credentials.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    policy: Vec<String>,
    /// Accept jobs only from these networks.
    #[arg(long, value_name = "CIDR", value_delimiter = ',')]
    bind_cidr: Vec<String>,
    /// The longest run, at most 24h [default: 1h].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
    /// How long a failed run keeps read access for debugging, at most 24h [default: not at all].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration_ms)]
    hold: Option<u64>,
}

impl Put {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let name = self.name;
        let environment = session.environment()?;
        let client = session.client().await?;
        let mut read_folders = self.prefix;
        let mut write_folders = self.may_write;
        for folder in read_folders.iter_mut().chain(&mut write_folders) {
            *folder = resolve_in(session, &client, &environment, folder, Purpose::Folder).await?;
        }
        let mut proxies = Vec::new();
        for text in &self.proxies {
            let proxy = ProxyName::with_default(text, &environment);
            if proxy.environment != environment {
                let why = format!("a pipeline can have only the proxies of its own environment, {environment}");
                let hint = format!("create that proxy in {environment}, or give -e {}", proxy.environment);
                return Err(Failure::usage(format!("cannot give proxy {text} to pipeline {name}"), why, hint));
            }
            proxies.push(proxy.name);
        }
        let request = v1::PutPipelineRequest {
            name: name.clone(),
            environment,
            issuer: self.issuer,
            url: self.url.unwrap_or_default(),
            jwks_url: self.jwks_url.unwrap_or_default(),
            jwks: self
                .jwks_file
                .map(|file| input::read_text(&file))
                .transpose()?
                .map(|text| text.to_string())
                .unwrap_or_default(),
            audiences: self.audience,
            bound_claims: self.bound_claims.into_iter().collect(),
            repository_id: self.repository_id.unwrap_or_default(),
            allow_pull_requests: self.allow_pull_requests,
            read_folders,
            write_folders,
            policies: self.policy,
            bound_cidrs: self.bind_cidr,
            ttl_ms: self.ttl.unwrap_or(0),
            hold_ms: self.hold.unwrap_or(0),
            proxies,
        };
        let put = client.pipelines().put(request).await.context(|| format!("write pipeline {name}"))?;
        session
            .out
            .done(&to_json(&put), &format!("wrote pipeline {name}; a job uses it with `holdfast pipeline run {name} -- COMMAND`"))
    }
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let listed = session.client().await?.pipelines().list(v1::ListPipelinesRequest {}).await;
    let pipelines = listed.context(|| "list the pipelines".to_owned())?.pipelines;
    let folders = |folders: &[String]| folders.iter().map(|folder| format!("{folder}*")).collect::<Vec<_>>().join(" ");
    let has_proxies = pipelines.iter().any(|pipeline| !pipeline.proxies.is_empty());
    let row = |pipeline: &v1::Pipeline| {
        let claims: Vec<_> = pipeline.bound_claims.iter().map(|(name, wanted)| format!("{name}={wanted}")).collect();
        let hold = if pipeline.hold_ms == 0 { "-".to_owned() } else { time::span(pipeline.hold_ms) };
        let name = pipeline.name.clone();
        let issuer = pipeline.issuer.clone();
        let environment = pipeline.environment.clone();
        let reads = folders(&pipeline.read_folders);
        let writes = folders(&pipeline.write_folders);
        [
            name,
            issuer,
            claims.join(" "),
            environment,
            reads,
            writes,
            pipeline.policies.join(" "),
            time::span(pipeline.ttl_ms),
            hold,
            offboard::format_owner(&pipeline.owner, &pipeline.owner_state),
            if pipeline.paused { "paused" } else { "active" }.to_owned(),
        ]
        .into_iter()
        .chain(has_proxies.then(|| pipeline.proxies.join(" ")))
    };
    let titles = ["PIPELINE", "ISSUER", "CLAIMS", "ENVIRONMENT", "READS", "WRITES", "POLICIES", "TTL", "HOLD", "OWNER", "STATE"];
    let titles: Vec<&str> = titles.into_iter().chain(has_proxies.then_some("PROXIES")).collect();
    let documents: Vec<_> = pipelines.iter().map(to_json).collect();
    session.out.show(&json!({ "pipelines": documents }), |out| table::rows(out, &titles, pipelines.iter().map(row)))
}

pub(super) async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let request = v1::DeletePipelineRequest { name: name.clone() };
    let response = session.client().await?.pipelines().delete(request).await.context(|| format!("delete pipeline {name}"))?;
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted pipeline {name}"))
}

/// Parses a folder argument. An empty one is rejected: it usually comes from an unset variable, and must not grant the whole
/// environment.
fn parse_folder(text: &str) -> Result<String, String> {
    match text {
        "" => Err("it is empty: name a folder, or write / for the whole environment".to_owned()),
        "/" => Ok(String::new()),
        text => Ok(text.to_owned()),
    }
}

fn to_json(pipeline: &v1::Pipeline) -> Value {
    let mut document = json!({
        "name": pipeline.name,
        "environment": pipeline.environment,
        "issuer": pipeline.issuer,
        "url": pipeline.url,
        "keys": if pipeline.jwks_url.is_empty() { "inline" } else { &pipeline.jwks_url },
        "audiences": pipeline.audiences,
        "bound_claims": pipeline.bound_claims,
        "allow_pull_requests": pipeline.allow_pull_requests,
        "read_folders": pipeline.read_folders,
        "write_folders": pipeline.write_folders,
        "policies": pipeline.policies,
        "bound_cidrs": pipeline.bound_cidrs,
        "ttl_ms": pipeline.ttl_ms,
        "hold_ms": pipeline.hold_ms,
        "updated_at": time::utc(pipeline.updated_at_ms),
        "owner": pipeline.owner,
        "owner_state": pipeline.owner_state,
        "paused": pipeline.paused,
    });
    if !pipeline.proxies.is_empty() {
        document["proxies"] = json!(pipeline.proxies);
    }
    document
}
