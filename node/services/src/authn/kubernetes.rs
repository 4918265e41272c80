//! Verifies the token of a Kubernetes service account.
//!
//! | available | check |
//! |---|---|
//! | a reviewer token | a token review, and the signature if keys are configured. No login while the API is unreachable |
//! | keys only | the signature, and a review with the pod's own token where the API allows that |
//! | neither | a review with the pod's own token |

use super::jwks::{self, KeySets};
use super::jwt::{self, JwtError, VerifiedJwt, reject};
use super::kubernetes_reviews::{self, ReviewError, check_authenticated, review};
use super::provider_client::{RequestError, TIMEOUT};
use super::queue::{Busy, OVERLOAD_PAUSE, Waiter};
use jsonwebtoken::jwk::JwkSet;
use node_domain::identity::{ANY_ISSUER, Issuer, IssuerKeys, LoginFailure};
use node_domain::ids::ClockTime;
use serde_json::{Map, Value};
use std::sync::Arc;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// The setting of a mount that says whether it has a reviewer token.
pub const REVIEWER_SET: &str = "token_reviewer_jwt_set";
/// Usual audiences of an API server, besides its issuer. EKS uses the first.
const API_AUDIENCES: [&str; 2] = ["https://kubernetes.default.svc", "https://kubernetes.default.svc.cluster.local"];

const REVIEWER_REJECTED: &str = "the Kubernetes API does not accept the mount's token_reviewer_jwt; an administrator must write the \
                                 mount's config again with a valid token";
const REVIEWER_FORBIDDEN: &str = "the mount's token_reviewer_jwt may not create token reviews; an administrator must bind its service \
                                  account to the cluster role system:auth-delegator";
const POD_FORBIDDEN: &str = "the service account may not create token reviews; an administrator must set token_reviewer_jwt on the \
                             mount, or bind the service account to the cluster role system:auth-delegator";
const OTHER_AUDIENCE: &str = "a token with a custom audience cannot request its own review; an administrator must set \
                              token_reviewer_jwt on the mount";

/// A Kubernetes cluster, and what one role requires of its tokens.
pub(crate) struct Cluster {
    /// The URL of the API server.
    pub(crate) host: String,
    /// The CAs trusted for its certificate; may be empty.
    pub(crate) ca_pem: String,
    pub(crate) reviewer: Option<Zeroizing<String>>,
    /// Whether `iss` must be the issuer's URL.
    pub(crate) checks_issuer: bool,
    /// `None`: the token must be for the API server.
    pub(crate) audience: Option<String>,
}

/// Why a token does not log in.
pub(crate) enum Failure {
    Invalid(JwtError),
    /// The API server cannot be asked now.
    Unavailable,
    Busy(Busy),
    /// No login can succeed until an administrator follows the advice in this message.
    Misconfigured(&'static str),
}

impl From<JwtError> for Failure {
    fn from(error: JwtError) -> Failure {
        Failure::Invalid(error)
    }
}

/// Whether a mount with these settings checks `iss`. Without `disable_iss_validation`, it does if `issuer` is set.
#[must_use]
pub fn checks_issuer(settings: &Map<String, Value>) -> bool {
    match settings.get("disable_iss_validation") {
        Some(Value::Bool(disabled)) => !disabled,
        Some(Value::String(text)) if !text.is_empty() => !["true", "t", "1"].contains(&text.to_lowercase().as_str()),
        Some(Value::Number(number)) => number.as_u64() == Some(0),
        _ => settings.get("issuer").and_then(Value::as_str).is_some_and(|issuer| !issuer.is_empty()),
    }
}

/// Refuses an unreviewed token after the lifetime that its pod asked for. Kubernetes extends `exp` to a year, and relies on reviews.
pub(crate) fn check_not_stale(jwt: &str, now: ClockTime) -> Result<(), JwtError> {
    match jwt::claim(&jwt::unverified_claims(jwt), "/kubernetes.io/warnafter").and_then(Value::as_u64) {
        Some(seconds) if now.as_ms() / 1000 > seconds => {
            reject(LoginFailure::Time, "it is past kubernetes.io.warnafter and cannot be reviewed; read the token file again")
        }
        _ => Ok(()),
    }
}

impl Cluster {
    /// Checks a token against the role `issuer`.
    pub(crate) async fn verify(
        &self,
        sets: &KeySets,
        issuer: &Issuer,
        jwt: &str,
        now: ClockTime,
        waiter: Waiter,
    ) -> Result<VerifiedJwt, Failure> {
        let key = jwt::key_id(jwt)?;
        let claims = jwt::unverified_claims(jwt);
        // The API server would also accept tokens that never expire.
        jwt::check_time(jwt, now)?;
        if self.checks_issuer && claims.get("iss").and_then(Value::as_str) != Some(issuer.url.as_str()) {
            return Err((LoginFailure::Claims, format!("its claim iss is not {}", issuer.url)).into());
        }
        let keys = match &issuer.keys {
            IssuerKeys::Inline(json) => Some(Arc::new(jwks::parse(json.as_bytes()).map_err(|why| (LoginFailure::Keys, why))?)),
            IssuerKeys::Url(_) if self.reviewer.is_some() => None,
            IssuerKeys::Url(url) => sets.fetch(url, &self.ca_pem, key.as_deref(), waiter).await.ok(),
        };
        let signed = keys.map(|keys| self.verify_signature(issuer, jwt, &keys, now)).transpose()?;
        let is_for_api = audiences(&claims).any(|audience| is_api_audience(audience, &claims));
        // If the audience is none of these, only a token review can tell whether the token is for the API server.
        let has_known_audience =
            self.audience.is_some() || is_for_api || audiences(&claims).any(|audience| audience == issuer.url);
        // Without a reviewer, a valid signature is enough where no review is possible.
        let is_optional = self.reviewer.is_none() && has_known_audience;
        let unreviewed = |signed: VerifiedJwt| check_not_stale(jwt, now).map(|()| signed).map_err(Failure::Invalid);
        let signed = match signed {
            // The API server refuses a token for another audience as a credential, whether its pod exists or not.
            Some(signed) if is_optional && (!is_for_api || sets.was_unreachable(&self.host)) => return unreviewed(signed),
            signed => signed,
        };
        let _slot = sets.providers.queues.wait(&self.host, waiter).await.map_err(Failure::Busy)?;
        let credential = self.reviewer.as_ref().map_or(jwt, |reviewer| reviewer.as_str());
        // Kubernetes throttles each of its clients separately, so one pod's own reviews must not pause those of the others.
        let client = Zeroizing::new(format!("{} {credential}", self.host));
        self.wait_for_pause(sets, &client, waiter).await.map_err(Failure::Busy)?;
        let (signed, deadline) = match signed {
            // A login ahead in the queue has found the API server unreachable.
            Some(signed) if is_optional && sets.was_unreachable(&self.host) => return unreviewed(signed),
            // A caller must not be able to skip the review by stating a short deadline.
            Some(signed) if is_optional => (Some(signed), Instant::now() + TIMEOUT),
            signed => (signed, waiter.finish_by),
        };
        let reviewed = review(sets, &self.host, &self.ca_pem, credential, jwt, self.audience.as_deref(), deadline).await;
        if let Err(ReviewError::Unavailable(cause @ RequestError::Overloaded { retry_after: Some(pause), .. })) = &reviewed
            && is_throttled(cause)
        {
            sets.providers.review_pauses.start(&client, *pause);
        }
        match (reviewed, signed) {
            (Ok(status), Some(signed)) => Ok(check_authenticated(&status).map(|()| signed)?),
            (Ok(status), None) => Ok(kubernetes_reviews::verify_review(issuer, self.audience.as_deref(), &status, now)?),
            (Err(ReviewError::Forbidden), Some(signed)) if is_optional => unreviewed(signed),
            (Err(ReviewError::Unavailable(cause)), Some(signed)) if is_optional && !is_throttled(&cause) => {
                tracing::warn!(issuer = %issuer.name, %cause, "the Kubernetes API is unreachable, so tokens of deleted pods are not detected");
                sets.note_unreachable(&self.host);
                unreviewed(signed)
            }
            (Err(error), _) => Err(self.failure(error, issuer, is_for_api)),
        }
    }

    /// Waits until the pause that the API server has asked of `client` is over. A pause never lets a login skip its review.
    async fn wait_for_pause(&self, sets: &KeySets, client: &str, waiter: Waiter) -> Result<(), Busy> {
        while let Some(end) = sets.providers.review_pauses.end_of(client) {
            if end > waiter.start_by {
                tokio::time::sleep_until(waiter.finish_by.min(Instant::now() + OVERLOAD_PAUSE)).await;
                return Err(Busy::report(&self.host, "the server has asked for a pause"));
            }
            tokio::time::sleep_until(end).await;
        }
        Ok(())
    }

    /// Checks the signature and the bound claims. The caller checks `iss`, and the audience of a role that names none.
    fn verify_signature(&self, issuer: &Issuer, jwt: &str, keys: &JwkSet, now: ClockTime) -> Result<VerifiedJwt, JwtError> {
        let claimed = || audiences(&jwt::unverified_claims(jwt)).next().map(str::to_owned);
        let audience = self.audience.clone().or_else(claimed).unwrap_or_else(|| issuer.audience.clone());
        jwt::verify(&Issuer { url: ANY_ISSUER.to_owned(), audience, ..issuer.clone() }, jwt, keys, now)
    }

    fn failure(&self, error: ReviewError, issuer: &Issuer, is_for_api: bool) -> Failure {
        let advice = match (error, self.reviewer.is_some()) {
            (ReviewError::Unauthorized, true) => REVIEWER_REJECTED,
            (ReviewError::Forbidden, true) => REVIEWER_FORBIDDEN,
            (ReviewError::Forbidden, false) => POD_FORBIDDEN,
            (ReviewError::Unauthorized, false) if self.audience.is_some() && !is_for_api => OTHER_AUDIENCE,
            (ReviewError::Unauthorized, false) => {
                return (LoginFailure::Signature, "the Kubernetes API rejects it as a credential".to_owned()).into();
            }
            (ReviewError::Unavailable(RequestError::Failed(cause)), _) => {
                tracing::warn!(issuer = %issuer.name, cause, "the Kubernetes API cannot be asked for a token review");
                return Failure::Unavailable;
            }
            (ReviewError::Unavailable(cause), _) => return Failure::Busy(Busy::report(&self.host, &cause.to_string())),
        };
        tracing::warn!(issuer = %issuer.name, "{advice}");
        Failure::Misconfigured(advice)
    }
}

/// Whether the API server returned 429. A flood of logins can cause that, so it is no reason to skip a review.
fn is_throttled(cause: &RequestError) -> bool {
    matches!(cause, RequestError::Overloaded { status, .. } if status.as_u16() == 429)
}

fn audiences(claims: &Map<String, Value>) -> impl Iterator<Item = &str> {
    let all = claims.get("aud").map(|aud| aud.as_array().map_or(std::slice::from_ref(aud), Vec::as_slice));
    all.unwrap_or_default().iter().filter_map(Value::as_str)
}

fn is_api_audience(audience: &str, claims: &Map<String, Value>) -> bool {
    API_AUDIENCES.contains(&audience) || claims.get("iss").is_some_and(|issuer| issuer == audience)
}
