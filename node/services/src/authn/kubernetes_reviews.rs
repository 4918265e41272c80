//! Token reviews: a Kubernetes API server is asked whether a token is valid. Only a review notices that the token's pod was deleted.

use super::jwks::{KeySets, check_address};
use super::jwt::{JwtError, VerifiedJwt, check_bound, reject};
use super::provider_client::RequestError;
use node_domain::identity::{Issuer, LoginFailure};
use node_domain::ids::ClockTime;
use serde_json::{Map, Value, json};
use tokio::time::Instant;

/// Where a cluster publishes its keys, and where it reviews tokens.
const JWKS_PATH: &str = "/openid/v1/jwks";
const REVIEWS_PATH: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
/// Prefix of a service account's user name.
const ACCOUNT_PREFIX: &str = "system:serviceaccount:";
/// How long a review is valid, in milliseconds. The login follows at once.
const REVIEW_TTL_MS: u64 = 60_000;

/// Why an API server did not review a token.
pub(super) enum ReviewError {
    /// It does not accept the credential of the request.
    Unauthorized,
    /// The credential lacks the permission to create token reviews.
    Forbidden,
    Unavailable(RequestError),
}

impl From<RequestError> for ReviewError {
    fn from(why: RequestError) -> ReviewError {
        ReviewError::Unavailable(why)
    }
}

/// The API server, if `keys` is where a Kubernetes cluster publishes its keys.
pub(crate) fn host_of(keys: &str) -> Option<&str> {
    keys.strip_suffix(JWKS_PATH)
}

/// Sends a `TokenReview` of `jwt` to the API server at `host`. Without `audience`, the server's own audience applies. Returns the
/// review's `status`.
pub(super) async fn review(
    keys: &KeySets,
    host: &str,
    ca_pem: &str,
    credential: &str,
    jwt: &str,
    audience: Option<&str>,
    deadline: Instant,
) -> Result<Value, ReviewError> {
    let mut spec = json!({ "token": jwt });
    if let Some(audience) = audience {
        spec["audiences"] = json!([audience]);
    }
    let request = json!({ "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec });
    let url = format!("{}{REVIEWS_PATH}", host.trim_end_matches('/'));
    check_address(&url).map_err(RequestError::Failed)?;
    let post = |http: &reqwest::Client| {
        http.post(url.as_str()).bearer_auth(credential).header("content-type", "application/json").body(request.to_string())
    };
    let response = keys.providers.send_idempotent(url.as_str(), ca_pem, deadline, post).await?;
    let body = match response.status.as_u16() {
        401 => return Err(ReviewError::Unauthorized),
        403 => return Err(ReviewError::Forbidden),
        _ => response.success()?,
    };
    let status = serde_json::from_slice::<Map<String, Value>>(body).ok().and_then(|mut review| review.remove("status"));
    status.ok_or_else(|| RequestError::Failed("the answer is not a TokenReview".to_owned()).into())
}

/// Refuses a token that the review did not authenticate.
pub(super) fn check_authenticated(status: &Value) -> Result<(), JwtError> {
    if status["authenticated"] == true {
        return Ok(());
    }
    reject(
        LoginFailure::Signature,
        "the Kubernetes API rejects it: its pod or service account was deleted, or it is for another audience",
    )
}

/// Returns the identity of a reviewed token, if the role allows that service account.
pub(super) fn verify_review(
    issuer: &Issuer,
    audience: Option<&str>,
    status: &Value,
    now: ClockTime,
) -> Result<VerifiedJwt, JwtError> {
    check_authenticated(status)?;
    let is_for = |audience: &str| status["audiences"].as_array().is_some_and(|all| all.iter().any(|entry| entry == audience));
    if audience.is_some_and(|audience| !is_for(audience)) {
        return reject(LoginFailure::Claims, "the token is for another audience");
    }
    let subject = status["user"]["username"].as_str().unwrap_or_default();
    let Some((namespace, name)) = subject.strip_prefix(ACCOUNT_PREFIX).and_then(|account| account.split_once(':')) else {
        return reject(LoginFailure::Claims, "the token does not belong to a service account");
    };
    let account = json!({ "name": name, "uid": status["user"]["uid"] });
    let claims = Map::from_iter([
        ("sub".to_owned(), subject.into()),
        ("kubernetes.io".to_owned(), json!({ "namespace": namespace, "serviceaccount": account })),
    ]);
    check_bound(issuer, &claims)?;
    Ok(VerifiedJwt { subject: subject.to_owned(), id: String::new(), expires: now.plus_ms(REVIEW_TTL_MS) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::identity::{Grants, IssuerKeys};
    use node_domain::ids::{IdentityName, Stamp};

    fn issuer() -> Issuer {
        let claim = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        Issuer {
            name: IdentityName::parse("web").unwrap(),
            url: "https://kubernetes.default.svc".into(),
            audience: "holdfast".into(),
            keys: IssuerKeys::Url(String::new()),
            bound_claims: [claim("/kubernetes.io/namespace", "shop"), claim("/kubernetes.io/serviceaccount/name", "web")].into(),
            grants: Grants::default(),
            version: 1,
            updated: Stamp(0),
        }
    }

    #[test]
    fn a_token_review_result_is_checked_against_the_role() {
        let review = |is_known: bool, user: &str, audience: &str| {
            let status = json!({ "authenticated": is_known, "user": { "username": user }, "audiences": [audience] });
            verify_review(&issuer(), Some("holdfast"), &status, ClockTime(1)).map(|found| found.subject).ok()
        };
        let web = "system:serviceaccount:shop:web";
        assert_eq!(review(true, web, "holdfast"), Some(web.to_owned()));
        for (is_known, user, audience) in [
            (false, web, "holdfast"),
            (true, web, "others"),
            (true, "system:serviceaccount:shop:other", "holdfast"),
            (true, "ana", "holdfast"),
        ] {
            assert_eq!(review(is_known, user, audience), None, "{user}");
        }
        assert_eq!(host_of("https://10.0.0.1:6443/openid/v1/jwks"), Some("https://10.0.0.1:6443"));
    }
}
