//! Identity tokens of CI jobs.

use super::jwks::FetchError;
use super::jwt_rules::JwtRules;
use super::queue::Waiter;
use super::{Authn, claims, jwks, jwt};
use node_domain::areas::pipelines::{IdentityToken, Job, Pipeline};
use node_domain::identity::{Grants, Issuer, IssuerKeys};
use serde_json::json;
use std::sync::Arc;

/// Why an identity token cannot start a pipeline run.
#[derive(Debug)]
pub enum Refusal {
    /// The token is invalid. The job receives the reason, because its log is where people look.
    Invalid(String),
    /// It may be valid, but the issuer's keys cannot be fetched.
    KeysUnavailable,
    /// The issuer's keys cannot be fetched, because it is overloaded.
    Busy,
}

impl Authn {
    /// Checks the signature, the times and the claims of a job's token.
    ///
    /// # Errors
    /// When the pipeline does not accept it.
    pub async fn verify_job(&self, pipeline: &Pipeline, text: &str, waiter: Waiter) -> Result<(IdentityToken, Job), Refusal> {
        let invalid = |(_, why): jwt::JwtError| Refusal::Invalid(format!("the identity token was not accepted: {why}"));
        let key = jwt::key_id(text).map_err(invalid)?;
        check_iss_and_aud(pipeline, text).map_err(Refusal::Invalid)?;
        let keys = match &pipeline.keys {
            IssuerKeys::Inline(json) => Arc::new(jwks::parse(json.as_bytes()).map_err(Refusal::Invalid)?),
            IssuerKeys::Url(url) => self.key_sets.fetch(url, "", key.as_deref(), waiter).await.map_err(|why| match why {
                FetchError::Busy => Refusal::Busy,
                FetchError::Unreachable => Refusal::KeysUnavailable,
            })?,
        };
        let (verified, expires) =
            jwt::verify_signed(&issuer_of(pipeline), &JwtRules::default(), text, &keys, self.clock.now()).map_err(invalid)?;
        let job = pipeline
            .admit(&|name| jwt::claim(&verified, name).map(claims::texts).unwrap_or_default())
            .map_err(Refusal::Invalid)?;
        // Hash the token without its signature, because anyone can turn one ECDSA signature into another valid one.
        let signed_part = text.rsplit_once('.').map_or(text, |(signed, _)| signed);
        let hash = blake3::hash(signed_part.as_bytes());
        Ok((IdentityToken { digest: std::array::from_fn(|index| hash.as_bytes()[index]), expires }, job))
    }
}

/// Checks `iss` and `aud` first, to give a specific error. They are the claims that are most often wrong, and signature
/// verification reports only a generic one.
fn check_iss_and_aud(pipeline: &Pipeline, text: &str) -> Result<(), String> {
    let unverified = jwt::unverified_claims(text);
    for (name, accepted) in [("iss", std::slice::from_ref(&pipeline.url)), ("aud", pipeline.audiences.as_slice())] {
        if !unverified.get(name).map(claims::texts).unwrap_or_default().iter().any(|value| accepted.contains(value)) {
            return Err(format!("the claim {name} of the identity token does not match pipeline {}", pipeline.name));
        }
    }
    Ok(())
}

/// Builds the `Issuer` against which a pipeline's tokens are verified.
fn issuer_of(pipeline: &Pipeline) -> Issuer {
    Issuer {
        name: pipeline.name.clone(),
        url: pipeline.url.clone(),
        audience: json!(pipeline.audiences).to_string(),
        keys: pipeline.keys.clone(),
        bound_claims: Default::default(),
        grants: Grants::default(),
        version: pipeline.version,
        updated: pipeline.updated,
    }
}
