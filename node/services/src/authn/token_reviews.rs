//! Token reviews: a Kubernetes cluster that does not publish its keys is asked whose a token is.

use super::jwt::{Verified, Wrong, check_bound, check_time, wrong};
use super::key_sets::KeySets;
use node_domain::identity::{FailedBy, Issuer};
use node_domain::ids::Stamp;
use serde_json::{Map, Value, json};

/// Where a cluster publishes its keys, and where it reviews tokens.
const KEYS: &str = "/openid/v1/jwks";
const REVIEWS: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
/// How names of service accounts begin.
const ACCOUNT: &str = "system:serviceaccount:";
/// How long a review is valid, in milliseconds. The login follows at once.
const COUNTS_MS: u64 = 60_000;

/// Where a cluster reviews tokens, if `keys` is where a Kubernetes cluster publishes its keys.
pub(crate) fn address(keys: &str) -> Option<String> {
    keys.strip_suffix(KEYS).map(|host| format!("{host}{REVIEWS}"))
}

/// Asks the cluster whose a token is. The credential of this request is the token itself.
///
/// # Errors
/// Why the token is refused; `None` where the cluster does not answer.
pub(crate) async fn review(
    keys: &KeySets,
    address: &str,
    (issuer, jwt): (&Issuer, &str),
    now: Stamp,
) -> Result<Verified, Option<Wrong>> {
    // A cluster would also accept tokens that never expire.
    check_time(jwt, now).map_err(Some)?;
    // A role without an audience has the URL of the issuer there. The cluster then checks for its own audience.
    let audience = (issuer.audience != issuer.url).then_some(issuer.audience.as_str());
    let mut spec = json!({ "token": jwt });
    if let Some(audience) = audience {
        spec["audiences"] = json!([audience]);
    }
    let asked = json!({ "apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": spec });
    match keys.ask(address, jwt, asked.to_string()).await {
        Ok(Some(told)) => verified(issuer, audience, &serde_json::from_slice(&told).unwrap_or_default(), now).map_err(Some),
        // The cluster refused the token as the credential of the request.
        Ok(None) => wrong(FailedBy::Signature, "the Kubernetes cluster does not recognize the token").map_err(Some),
        Err(cause) => {
            tracing::warn!(issuer = %issuer.name, cause, "a Kubernetes token review failed");
            Err(None)
        }
    }
}

fn verified(issuer: &Issuer, audience: Option<&str>, told: &Value, now: Stamp) -> Result<Verified, Wrong> {
    let status = &told["status"];
    if status["authenticated"] != true {
        return wrong(FailedBy::Signature, "the Kubernetes cluster does not recognize the token");
    }
    let is_for = |audience: &str| status["audiences"].as_array().is_some_and(|all| all.iter().any(|one| one == audience));
    if audience.is_some_and(|audience| !is_for(audience)) {
        return wrong(FailedBy::Claims, "the token is for another audience");
    }
    let subject = status["user"]["username"].as_str().unwrap_or_default();
    let Some((namespace, name)) = subject.strip_prefix(ACCOUNT).and_then(|account| account.split_once(':')) else {
        return wrong(FailedBy::Claims, "the token does not belong to a service account");
    };
    let account = json!({ "name": name, "uid": status["user"]["uid"] });
    let claims = Map::from_iter([
        ("sub".to_owned(), subject.into()),
        ("kubernetes.io".to_owned(), json!({ "namespace": namespace, "serviceaccount": account })),
    ]);
    check_bound(issuer, &claims)?;
    Ok(Verified { subject: subject.to_owned(), id: String::new(), expires: now.plus_ms(COUNTS_MS) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outgoing::Outgoing;
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use node_domain::identity::{Grants, IssuerKeys};
    use node_domain::ids::IdentityName;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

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
    fn whoever_the_cluster_vouches_for_is_held_against_the_role() {
        let told = |is_known: bool, user: &str, audience: &str| {
            let status = json!({ "authenticated": is_known, "user": { "username": user }, "audiences": [audience] });
            verified(&issuer(), Some("holdfast"), &json!({ "status": status }), Stamp(1)).map(|found| found.subject).ok()
        };
        let web = "system:serviceaccount:shop:web";
        assert_eq!(told(true, web, "holdfast"), Some(web.to_owned()));
        for (is_known, user, audience) in [
            (false, web, "holdfast"),
            (true, web, "others"),
            (true, "system:serviceaccount:shop:other", "holdfast"),
            (true, "ana", "holdfast"),
        ] {
            assert_eq!(told(is_known, user, audience), None, "{user}");
        }
        let keys = "https://10.0.0.1:6443/openid/v1/jwks";
        assert_eq!(address(keys), Some("https://10.0.0.1:6443/apis/authentication.k8s.io/v1/tokenreviews".to_owned()));
    }

    #[tokio::test]
    async fn a_token_without_an_end_is_shown_to_nobody_and_one_that_its_cluster_refuses_is_wrong() {
        let cluster = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}{REVIEWS}", cluster.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut stream, _) = cluster.accept().await.unwrap();
            let _ = stream.read(&mut [0; 4096]).await;
            let _ = stream.write_all(b"HTTP/1.1 401 x\r\ncontent-length: 0\r\nconnection: close\r\n\r\n").await;
            let _ = stream.read(&mut [0; 4096]).await;
        });
        let keys = KeySets::new(Outgoing::default());
        for (claims, cause) in [(json!({}), FailedBy::Claims), (json!({ "exp": 9 }), FailedBy::Signature)] {
            let token = format!("x.{}.y", URL_SAFE_NO_PAD.encode(claims.to_string()));
            let (found, _) = review(&keys, &address, (&issuer(), &token), Stamp(1)).await.unwrap_err().unwrap();
            assert_eq!(found, cause, "{claims}");
        }
    }
}
