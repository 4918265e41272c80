//! Writing, listing and deleting pipelines, with the presets of each CI system.

use super::bindings;
use super::service::{PipelinesService, pipelines};
use node_domain::areas::offboarding::{ItemId, ItemKind};
use node_domain::areas::pipelines::{Pipeline, PipelinesCommand, Provider};
use node_domain::folder::Folder;
use node_domain::identity::IssuerKeys;
use node_domain::ids::{IdentityName, Stamp};
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State, limits};
use node_services::api::convert;
use node_services::authn::claims::{alternatives, any_of};
use node_services::authn::jwks;
use node_services::request::{Call, Reply};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

const AUDIENCE_DEFAULT: &str = "holdfast";

impl PipelinesService {
    pub(super) async fn put(&self, call: Call<v1::PutPipelineRequest>) -> Reply<v1::Pipeline> {
        let (caller, message) = self.0.receive_change(call, Operation::PipelinePut);
        let command = put_command(&message).map(pipelines);
        let committed = self.0.submit(&caller, &message, command).await?;
        let name = parse_name(&message.name)?;
        let state = &committed.view.state;
        let pipeline = state.areas().pipelines.get(&name).ok_or_else(|| Rejection::missing(ObjectKind::Pipeline, &name))?;
        Ok(to_proto(state, pipeline))
    }

    pub(super) async fn list(&self, call: Call<v1::ListPipelinesRequest>) -> Reply<v1::ListPipelinesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PipelineList);
        let committed = self.0.submit(&caller, &message, Ok(pipelines(PipelinesCommand::List))).await?;
        let pipelines =
            committed.view.state.areas().pipelines.all().map(|pipeline| to_proto(&committed.view.state, pipeline)).collect();
        Ok(v1::ListPipelinesResponse { pipelines, index: committed.index })
    }

    pub(super) async fn delete(&self, call: Call<v1::DeletePipelineRequest>) -> Reply<v1::DeletePipelineResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PipelineDelete);
        let command = parse_name(&message.name).map(|name| pipelines(PipelinesCommand::Delete { name }));
        Ok(v1::DeletePipelineResponse { index: self.0.submit(&caller, &message, command).await?.index })
    }
}

pub(super) fn parse_name(name: &str) -> Result<IdentityName, Rejection> {
    Ok(IdentityName::parse(name)?)
}

fn put_command(message: &v1::PutPipelineRequest) -> Result<PipelinesCommand, Rejection> {
    let pipeline = Box::new(parse(message)?);
    bindings::check_new(&pipeline)?;
    if message.proxies.is_empty() {
        return Ok(PipelinesCommand::Put { pipeline });
    }
    let proxies = message.proxies.iter().map(|name| parse_name(name)).collect::<Result<BTreeSet<_>, _>>()?;
    Ok(PipelinesCommand::PutWithProxies { pipeline, proxies: proxies.into_iter().collect() })
}

fn parse(message: &v1::PutPipelineRequest) -> Result<Pipeline, Rejection> {
    let provider = Provider::parse(&message.issuer)?;
    let url = Some(message.url.as_str()).filter(|url| !url.is_empty()).or(provider.hosted_url());
    let url = url
        .ok_or_else(|| Rejection::invalid(format!("the issuer {} needs a URL: the iss claim of its tokens", provider.word())))?;
    // No known CI system has a slash at the end of `iss`, and people often type one.
    let url = if provider == Provider::Other { url } else { url.trim_end_matches('/') };
    if url == node_domain::identity::ANY_ISSUER {
        return Err(Rejection::invalid("the issuer's URL cannot be a pattern"));
    }
    let audience = if provider == Provider::CircleCi { url.rsplit('/').next().unwrap_or(url) } else { AUDIENCE_DEFAULT };
    let folders = |texts: &[String]| texts.iter().map(|text| Ok(Folder::parse(text)?.into())).collect::<Result<_, Rejection>>();
    Ok(Pipeline {
        name: parse_name(&message.name)?,
        provider,
        url: url.to_owned(),
        keys: keys(message, provider, url)?,
        audiences: if message.audiences.is_empty() { vec![audience.to_owned()] } else { message.audiences.clone() },
        bound_claims: bound_claims(message, provider)?,
        allow_pull_requests: message.allow_pull_requests,
        environment: convert::environment(&message.environment)?,
        read_folders: folders(&message.read_folders)?,
        write_folders: folders(&message.write_folders)?,
        policies: convert::policies(&message.policies)?,
        networks: convert::networks(&message.bound_cidrs)?,
        ttl_ms: if message.ttl_ms == 0 { limits::PIPELINE_TTL_MS_DEFAULT } else { message.ttl_ms },
        hold_ms: message.hold_ms,
        version: 0,
        updated: Stamp(0),
    })
}

fn keys(message: &v1::PutPipelineRequest, provider: Provider, url: &str) -> Result<IssuerKeys, Rejection> {
    let unusable = |why: String| Rejection::invalid(format!("the issuer's keys cannot be used: {why}"));
    if message.jwks.len() > limits::KEY_SET_BYTES_MAX || message.jwks_url.len() > limits::TEXT_BYTES_MAX {
        let set = limits::KEY_SET_BYTES_MAX;
        let address = limits::TEXT_BYTES_MAX;
        return Err(unusable(format!("a key set has at most {set} bytes, and its URL at most {address}")));
    }
    let address = match (message.jwks.as_str(), message.jwks_url.as_str()) {
        ("", "") => provider.keys_url(url).ok_or_else(|| unusable("give a key set (JWKS) or its URL".to_owned()))?,
        ("", address) => address.to_owned(),
        (json, "") => return jwks::parse(json.as_bytes()).map(|_| IssuerKeys::Inline(json.to_owned())).map_err(unusable),
        _ => return Err(unusable("give a key set or its URL, not both".to_owned())),
    };
    jwks::check_address(&address).map_err(unusable)?;
    Ok(IssuerKeys::Url(address))
}

fn bound_claims(message: &v1::PutPipelineRequest, provider: Provider) -> Result<BTreeMap<String, Vec<String>>, Rejection> {
    let mut claims: BTreeMap<_, _> =
        message.bound_claims.iter().map(|(name, wanted)| (name.clone(), alternatives(wanted))).collect();
    if !message.repository_id.is_empty() {
        let unknown =
            || Rejection::invalid("Holdfast does not know where this issuer has a repository's id: bind that claim by its name");
        let name = provider.stable_ids().first().ok_or_else(unknown)?;
        if claims.insert((*name).to_owned(), alternatives(&message.repository_id)).is_some() {
            return Err(Rejection::invalid(format!("the claim {name} is bound twice: as the repository's id, and by its name")));
        }
    }
    Ok(claims)
}

pub(crate) fn to_proto(state: &State, pipeline: &Pipeline) -> v1::Pipeline {
    let (owner, owner_state) = state.owner_of(&ItemId::global(ItemKind::Pipeline, &pipeline.name));
    let (jwks, jwks_url) = match pipeline.keys.clone() {
        IssuerKeys::Inline(json) => (json, String::new()),
        IssuerKeys::Url(url) => (String::new(), url),
    };
    v1::Pipeline {
        name: pipeline.name.to_string(),
        environment: pipeline.environment.to_string(),
        issuer: pipeline.provider.word().to_owned(),
        url: pipeline.url.clone(),
        jwks_url,
        jwks,
        audiences: pipeline.audiences.clone(),
        bound_claims: pipeline.bound_claims.iter().map(|(name, patterns)| (name.clone(), any_of(patterns))).collect(),
        allow_pull_requests: pipeline.allow_pull_requests,
        read_folders: pipeline.read_folders.clone(),
        write_folders: pipeline.write_folders.clone(),
        policies: pipeline.policies.iter().map(ToString::to_string).collect(),
        bound_cidrs: pipeline.networks.iter().map(ToString::to_string).collect(),
        ttl_ms: pipeline.ttl_ms,
        hold_ms: pipeline.hold_ms,
        updated_at_ms: pipeline.updated.as_ms(),
        owner,
        owner_state: owner_state.word().to_owned(),
        paused: state.areas().offboarding.is_pipeline_paused(pipeline.name.as_str()),
        proxies: state.pipeline_proxies(pipeline).iter().map(ToString::to_string).collect(),
    }
}
