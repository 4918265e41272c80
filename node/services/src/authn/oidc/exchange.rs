//! Exchanges an authorization code for tokens, and asks the provider's userinfo for the claims that they lack.

use super::{AUTH_METHOD_KEY, AUTH_METHODS, ENDPOINTS, KeyedHash, encode_form, verifier};
use crate::authn::jwks::{KeySets, check_address};
use crate::authn::jwt::claim;
use crate::authn::provider_client::{RequestError, TIMEOUT};
use crate::authn::queue::{AttemptError, Busy, Waiter};
use crate::authn::rate_limit::{AttemptPermit, LoginLimiter};
use serde_json::{Map, Value};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;
use url::form_urlencoded;
use zeroize::Zeroizing;

/// How long a login that can do without userinfo waits for an endpoint whose last request timed out.
const HUNG_TIMEOUT: Duration = Duration::from_millis(500);
/// How long that applies, unless the endpoint answers earlier.
const HUNG_PERIOD: Duration = Duration::from_secs(3600);

/// This cluster's OAuth client registration at the provider.
pub struct Client {
    /// The provider's discovered endpoints and client authentication method.
    pub(crate) endpoints: Map<String, Value>,
    /// The only CAs trusted for those endpoints. If empty, the node's CAs apply.
    pub(crate) ca_pem: String,
    pub id: String,
    pub secret: Zeroizing<String>,
}

impl Client {
    fn discovered(&self, name: &str) -> &str {
        self.endpoints.get(name).and_then(Value::as_str).unwrap_or_default()
    }
}

/// An authorization code with its PKCE verifier and redirect URI.
pub struct AuthorizationCode {
    text: Zeroizing<String>,
    verifier: Zeroizing<String>,
    redirect: String,
}

impl AuthorizationCode {
    /// Wraps the code from a callback, and derives its verifier from `state`.
    pub fn new(text: String, redirect: String, state: &str, hash: KeyedHash<'_>) -> AuthorizationCode {
        AuthorizationCode { text: Zeroizing::new(text), verifier: verifier(state, hash), redirect }
    }
}

/// The tokens that the provider returns for a code.
pub(crate) struct ProviderTokens {
    /// The ID token.
    pub(crate) jwt: Zeroizing<String>,
    /// For the userinfo endpoint.
    access_token: Zeroizing<String>,
    /// Held until the attempt is refunded. Otherwise concurrent valid logins would exhaust the rate limit.
    _attempt: Option<Box<AttemptPermit>>,
}

/// A provider's answer to an authorization code.
pub(crate) enum Exchange {
    Tokens(ProviderTokens),
    /// The exchange failed, with a message for the user.
    Refused(String),
    /// Like `Refused`, but the provider rejected Holdfast's client id or secret.
    ClientRejected(String),
}

/// Performs code exchanges under a rate limit.
pub(crate) struct OidcAuth(LoginLimiter);

impl OidcAuth {
    pub(crate) fn new() -> OidcAuth {
        OidcAuth(LoginLimiter::new("too many OIDC logins have failed"))
    }

    /// Exchanges an authorization code for tokens.
    ///
    /// # Errors
    /// If the rate limit is reached, or on overload. The inner error means that the request to the provider failed.
    pub(crate) async fn exchange(
        &self,
        sets: &KeySets,
        client: &Client,
        code: &AuthorizationCode,
        waiter: Waiter,
    ) -> Result<Result<Exchange, String>, AttemptError> {
        let attempt = self.0.acquire(client.discovered(ENDPOINTS[1]), waiter, None).await?;
        match request_tokens(sets, client, code, waiter.finish_by).await {
            Ok(Exchange::Tokens(tokens)) => {
                Ok(Ok(Exchange::Tokens(ProviderTokens { _attempt: Some(Box::new(attempt)), ..tokens })))
            }
            Ok(refusal) => Ok(Ok(refusal)),
            Err(RequestError::Failed(cause)) => Ok(Err(cause)),
            Err(overload) => {
                self.0.refund(&attempt);
                Err(Busy::report(client.discovered(ENDPOINTS[1]), &overload.to_string()).into())
            }
        }
    }

    /// Refunds the attempt after a successful login. A successful code exchange is not enough, because the role may still reject
    /// the user.
    pub(crate) fn record_success(&self, from: Option<IpAddr>) {
        self.0.record_success_from(from);
    }
}

async fn request_tokens(
    sets: &KeySets,
    client: &Client,
    code: &AuthorizationCode,
    deadline: Instant,
) -> Result<Exchange, RequestError> {
    let url = client.discovered(ENDPOINTS[1]);
    let is_posted = client.discovered(AUTH_METHOD_KEY) == AUTH_METHODS[1];
    check_address(url).map_err(RequestError::Failed)?;
    let mut form = vec![
        ("grant_type", "authorization_code"),
        ("code", code.text.as_str()),
        ("redirect_uri", code.redirect.as_str()),
        ("code_verifier", code.verifier.as_str()),
    ];
    if is_posted {
        form.extend([("client_id", client.id.as_str()), ("client_secret", client.secret.as_str())]);
    }
    let form = encode_form(&form);
    // The id and the secret are form-encoded in the Basic header too (RFC 6749).
    let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let response = sets.providers.send(url, client.ca_pem.as_str(), deadline, |http| {
        let request =
            http.post(url).header("content-type", "application/x-www-form-urlencoded").header("accept", "application/json");
        let request = request.body(form.clone());
        if is_posted { request } else { request.basic_auth(encode(&client.id), Some(encode(&client.secret))) }
    });
    let response = response.await?;
    let is_refused = response.status.is_client_error();
    let bytes = if is_refused { response.body.as_slice() } else { response.success()? };
    let body: Map<String, Value> = serde_json::from_slice(bytes).unwrap_or_default();
    let text = |name: &str| body.get(name).and_then(Value::as_str).unwrap_or_default();
    if is_refused {
        let why: String = text("error").chars().filter(char::is_ascii_graphic).take(64).collect();
        return Ok(match why.as_str() {
            "invalid_grant" => Exchange::Refused("the identity provider rejected the authorization code".to_owned()),
            "invalid_client" | "unauthorized_client" => Exchange::ClientRejected(format!(
                "the identity provider rejected Holdfast's client id or secret ({why}), so an administrator must update oidc_client_secret"
            )),
            _ => Exchange::Refused(format!("the identity provider refused to exchange the authorization code: {why:?}")),
        });
    }
    let jwt = Zeroizing::new(text("id_token").to_owned());
    if jwt.is_empty() {
        return Ok(Exchange::Refused("the identity provider returned no id_token".to_owned()));
    }
    Ok(Exchange::Tokens(ProviderTokens { jwt, access_token: Zeroizing::new(text("access_token").to_owned()), _attempt: None }))
}

/// Adds the userinfo claims if any of `wanted` is missing. Signed claims are never overwritten. Returns `false` if userinfo was
/// needed but unusable. With `is_optional`, an endpoint that is known to hang gets only [`HUNG_TIMEOUT`].
pub(crate) async fn merge_userinfo(
    sets: &KeySets,
    client: &Client,
    tokens: &ProviderTokens,
    claims: &mut Map<String, Value>,
    wanted: &[&str],
    is_optional: bool,
) -> bool {
    let url = client.discovered(ENDPOINTS[2]);
    if url.is_empty() || tokens.access_token.is_empty() || wanted.iter().all(|name| claim(claims, name).is_some()) {
        return true;
    }
    let began = Instant::now();
    let hung = &sets.providers.hung_userinfo;
    let timeout = if is_optional && hung.end_of(url).is_some() { HUNG_TIMEOUT } else { TIMEOUT };
    let fetched = fetch_userinfo(sets, url, &client.ca_pem, &tokens.access_token, timeout).await;
    match &fetched {
        Ok(_) => hung.cancel(url),
        // The connect timeout is equally long, and is reported as another failure.
        Err(_) if began.elapsed() >= TIMEOUT => hung.start(url, HUNG_PERIOD),
        Err(_) => {}
    }
    match fetched {
        // The subjects must match, or another user's access token could have been substituted.
        Ok(mut userinfo) if userinfo.get("sub") == claims.get("sub") => {
            let emails = [&userinfo, &*claims].map(|source| source.get("email").and_then(Value::as_str).map(str::to_lowercase));
            if matches!(&emails, [Some(fetched), Some(signed)] if fetched != signed) {
                // The flag refers to a different email address.
                userinfo.remove("email_verified");
            }
            for (name, value) in userinfo {
                claims.entry(name).or_insert(value);
            }
            return true;
        }
        Ok(_) => tracing::warn!("the identity provider's userinfo is about a different subject than the ID token"),
        Err(cause) => tracing::warn!(%cause, "the identity provider's userinfo could not be fetched"),
    }
    false
}

async fn fetch_userinfo(
    sets: &KeySets,
    url: &str,
    ca_pem: &str,
    access_token: &str,
    timeout: Duration,
) -> Result<Map<String, Value>, RequestError> {
    check_address(url).map_err(RequestError::Failed)?;
    let response = sets
        .providers
        .send_idempotent(url, ca_pem, Instant::now() + timeout, |http| http.get(url).bearer_auth(access_token))
        .await?;
    serde_json::from_slice(response.success()?).map_err(|_| RequestError::Failed("its response is not valid JSON".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authn::queue::waiter_at;
    use crate::outgoing::Outgoing;
    use base64::Engine as _;
    use serde_json::json;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    /// An issuer that answers each request with the next of these, and what it was asked.
    async fn issuer(answers: Vec<(u16, Value)>) -> (String, tokio::task::JoinHandle<Vec<String>>) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let asked = tokio::spawn(async move {
            let mut asked = Vec::new();
            for (status, body) in answers {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut read = Vec::new();
                // The form ends with what proves that the code is ours.
                let is_whole =
                    |read: &[u8]| (read.starts_with(b"GET") && read.ends_with(b"\r\n\r\n")) || read.ends_with(b"code_verifier=v");
                while !is_whole(&read) {
                    read.push(stream.read_u8().await.unwrap());
                }
                asked.push(String::from_utf8(read).unwrap());
                let body = body.to_string();
                let head = format!("HTTP/1.1 {status} x\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
                stream.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
            }
            asked
        });
        (url, asked)
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_timeout_only_logins_that_need_userinfo_wait_for_it_in_full() {
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", silent.local_addr().unwrap());
        let endpoints = Map::from_iter([(ENDPOINTS[2].to_owned(), Value::from(url))]);
        let client = Client { endpoints, ca_pem: String::new(), id: String::new(), secret: Zeroizing::default() };
        let tokens = ProviderTokens { jwt: Zeroizing::default(), access_token: Zeroizing::new("more".into()), _attempt: None };
        let sets = KeySets::new(Outgoing::default());
        for (is_optional, waits_in_full) in [(true, true), (true, false), (false, true), (true, false)] {
            let began = Instant::now();
            assert!(!merge_userinfo(&sets, &client, &tokens, &mut Map::new(), &["email_verified"], is_optional).await);
            assert_eq!(began.elapsed() >= TIMEOUT, waits_in_full);
        }
    }

    #[tokio::test]
    async fn a_code_is_traded_for_a_token_and_what_that_lacks_is_asked_for() {
        let given = json!({ "id_token": "x.y.z", "access_token": "more" });
        let answers = vec![
            (429, json!({})),
            (400, json!({ "error": "invalid_grant" })),
            (401, json!({ "error": "invalid_client" })),
            (200, given),
            (200, json!({ "sub": "ana", "email": "ana@example.org", "name": "another" })),
            (200, json!({ "sub": "eve", "groups": ["admins"] })),
            (200, json!({ "sub": "ana", "email": "other@example.org", "email_verified": true })),
            (200, json!({ "sub": "ana", "email": "Ana@example.org", "email_verified": false })),
        ];
        let (url, asked) = issuer(answers).await;
        let places = ENDPOINTS.map(|name| (name.to_owned(), Value::from(url.as_str()))).into_iter().collect();
        let client =
            Client { endpoints: places, ca_pem: String::new(), id: "hold fast".into(), secret: Zeroizing::new("s3:cret".into()) };
        let text = |text: &str| Zeroizing::new(text.to_owned());
        let code = AuthorizationCode { text: text("c&d"), verifier: text("v"), redirect: "http://localhost/".into() };
        let sets = KeySets::new(Outgoing::default());
        let browsers = OidcAuth::new();
        assert!(matches!(browsers.exchange(&sets, &client, &code, waiter_at(None)).await, Err(AttemptError::Busy)));
        let trade = async || browsers.exchange(&sets, &client, &code, waiter_at(None)).await.unwrap().unwrap();
        assert!(matches!(trade().await, Exchange::Refused(why) if why.contains("authorization code")), "it was traded before");
        assert!(matches!(trade().await, Exchange::ClientRejected(why) if why.contains("invalid_client")));
        let Exchange::Tokens(traded) = trade().await else { panic!("the fourth answer has tokens") };
        assert_eq!(*traded.jwt, "x.y.z");

        let mut claims = json!({ "sub": "ana", "name": "Ana" }).as_object().unwrap().clone();
        merge_userinfo(&sets, &client, &traded, &mut claims, &["sub", "name"], false).await;
        assert_eq!(claims.len(), 2, "nothing is missing, so nobody is asked");
        merge_userinfo(&sets, &client, &traded, &mut claims, &["email"], false).await;
        assert_eq!(Value::Object(claims.clone()), json!({ "sub": "ana", "name": "Ana", "email": "ana@example.org" }));
        assert!(!merge_userinfo(&sets, &client, &traded, &mut claims, &["groups"], false).await);
        assert!(!claims.contains_key("groups"), "they are those of somebody else");
        for verified in [None, Some(false)] {
            merge_userinfo(&sets, &client, &traded, &mut claims, &["email_verified"], false).await;
            assert_eq!(claims.get("email_verified").and_then(Value::as_bool), verified);
        }
        let asked = asked.await.unwrap();
        let basic = base64::engine::general_purpose::STANDARD.encode("hold+fast:s3%3Acret");
        assert!(asked[0].to_lowercase().contains(&format!("authorization: basic {basic}").to_lowercase()), "{}", asked[0]);
        assert!(asked[0].contains("code=c%26d") && !asked[0].contains("client_secret"), "{}", asked[0]);
    }
}
