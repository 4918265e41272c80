//! Issuers' key sets (JWKS): parsed from the state, or fetched and cached. An unknown key id triggers a new fetch.

use super::provider_client::{Providers, RequestError, TIMEOUT};
use super::queue::{Busy, Waiter};
use crate::outgoing::Outgoing;
use jsonwebtoken::jwk::JwkSet;
use parking_lot::Mutex;
use serde_json::{Map, Value};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Minimum delay after a fetch that did not yield the requested key, so that clients cannot cause unlimited requests to the
/// issuer.
const REFETCH_DELAY: Duration = Duration::from_secs(30);
/// The shorter delay that applies while logins fail: the issuer did not respond, and no cached set is usable.
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// An older set is fetched again. This bounds how long a withdrawn key is still accepted.
const AGE_MAX: Duration = Duration::from_secs(600);
/// Maximum age of a set while the issuer does not respond.
const STALE_AGE_MAX: Duration = Duration::from_secs(3600);
/// Maximum number of cached URLs.
const ADDRESSES_MAX: usize = 1024;

const _: () = assert!(RETRY_DELAY.as_secs() < REFETCH_DELAY.as_secs() && AGE_MAX.as_secs() < STALE_AGE_MAX.as_secs());

/// A cache of the key sets that issuers publish at a URL.
pub struct KeySets {
    pub(super) providers: Providers,
    cache: Mutex<HashMap<String, Arc<CacheEntry>>>,
}

/// A token's key is not cached and cannot be fetched now. The token may still be valid.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FetchError {
    /// The issuer is slow, or has reported overload.
    Busy,
    Unreachable,
}

/// The cache entry for one URL.
#[derive(Default)]
struct CacheEntry {
    cached: Mutex<CachedSet>,
    /// Held during a fetch.
    fetch_lock: tokio::sync::Mutex<()>,
}

#[derive(Clone, Default)]
struct CachedSet {
    set: Option<(Arc<JwkSet>, Instant)>,
    last_attempt: Option<Instant>,
    /// Whether the last fetch failed.
    failed: bool,
    /// Whether the last fetch failed because of overload or a timeout.
    busy: bool,
    /// Whether the last fetch lacked the requested key. If not, an unknown key may be new, and is fetched immediately.
    missed: bool,
}

impl CachedSet {
    /// Returns the set if it is younger than `age_max` and contains the key.
    fn usable_set(&self, key: Option<&str>, now: Instant, age_max: Duration) -> Option<Arc<JwkSet>> {
        let (set, fetched) = self.set.as_ref()?;
        let is_usable = now.duration_since(*fetched) < age_max && key.is_none_or(|key| set.find(key).is_some());
        is_usable.then(|| set.clone())
    }

    /// Returns the cached result, or `None` if a fetch is due.
    fn lookup(&self, key: Option<&str>, now: Instant) -> Option<Result<Arc<JwkSet>, FetchError>> {
        if let Some(set) = self.usable_set(key, now, AGE_MAX) {
            return Some(Ok(set));
        }
        let stale = self.usable_set(key, now, STALE_AGE_MAX).filter(|_| self.failed);
        let pause = if self.failed && stale.is_none() { RETRY_DELAY } else { REFETCH_DELAY };
        self.last_attempt.filter(|tried| (self.missed || self.failed) && now.duration_since(*tried) < pause)?;
        if self.failed {
            return Some(stale.ok_or(if self.busy { FetchError::Busy } else { FetchError::Unreachable }));
        }
        // The latest set does not contain the key.
        self.usable_set(None, now, AGE_MAX).map(Ok)
    }
}

impl KeySets {
    pub fn new(outgoing: Outgoing) -> KeySets {
        KeySets { providers: Providers::new(outgoing), cache: Mutex::default() }
    }

    /// Returns a set that contains the requested key, or else the latest set. While the issuer does not respond, a cached set
    /// stays valid until it is an hour old.
    ///
    /// `ca_pem` has the only CAs to trust. Without any, the node's own apply.
    pub(crate) async fn fetch(
        &self,
        url: &str,
        ca_pem: &str,
        key: Option<&str>,
        waiter: Waiter,
    ) -> Result<Arc<JwkSet>, FetchError> {
        let fetched = self.fetch_at(url, ca_pem, key, Instant::now(), waiter.start_by).await;
        if matches!(fetched, Err(FetchError::Busy)) {
            Busy::report(url, "its key set could not be fetched");
        }
        fetched
    }

    async fn fetch_at(
        &self,
        url: &str,
        ca_pem: &str,
        key: Option<&str>,
        now: Instant,
        deadline: Instant,
    ) -> Result<Arc<JwkSet>, FetchError> {
        // A set fetched under one mount's CAs is never used for a mount with other CAs.
        let entry = self.entry(&format!("{url} {}", blake3::hash(ca_pem.as_bytes())));
        if let Some(result) = entry.cached.lock().lookup(key, now) {
            return result;
        }
        // One fetch per URL at a time. Callers that can use the stale set do not wait for it.
        let _guard = match entry.fetch_lock.try_lock() {
            Ok(guard) => guard,
            Err(_) => {
                if let Some(set) = entry.cached.lock().usable_set(key, now, STALE_AGE_MAX) {
                    return Ok(set);
                }
                tokio::time::timeout_at(deadline, entry.fetch_lock.lock()).await.map_err(|_| FetchError::Busy)?
            }
        };
        // Another fetch may have finished while this call waited for the lock.
        if let Some(result) = entry.cached.lock().lookup(key, now) {
            return result;
        }
        // The result applies to all logins, so a caller's deadline can only extend the time limit.
        let has_fallback = entry.cached.lock().usable_set(key, now, STALE_AGE_MAX).is_some();
        let limit = Instant::now() + TIMEOUT;
        let fetched = self.get(url, ca_pem, if has_fallback { limit } else { limit.max(deadline) }).await;
        let fetched = fetched.and_then(|json| parse(&json).map_err(RequestError::Failed));
        let mut cached = entry.cached.lock();
        cached.last_attempt = Some(now);
        cached.failed = fetched.is_err();
        cached.busy = matches!(fetched, Err(RequestError::Overloaded { .. } | RequestError::TimedOut));
        match fetched {
            Ok(set) => cached.set = Some((Arc::new(set), now)),
            Err(cause) => tracing::warn!(host = host_of(url), %cause, "the key set of an issuer could not be fetched"),
        }
        cached.missed = cached.usable_set(key, now, AGE_MAX).is_none();
        cached.lookup(key, now).unwrap_or(Err(FetchError::Unreachable))
    }

    fn entry(&self, url: &str) -> Arc<CacheEntry> {
        let mut cache = self.cache.lock();
        if cache.len() >= ADDRESSES_MAX && !cache.contains_key(url) {
            cache.clear();
        }
        cache.entry(url.to_owned()).or_default().clone()
    }

    /// Fetches an issuer's OpenID Connect discovery document. Returns it with its `jwks_uri`.
    ///
    /// # Errors
    /// If the request fails, or the document is invalid or names another issuer.
    pub async fn discover(&self, issuer: &str, ca_pem: &str) -> Result<(Map<String, Value>, String), String> {
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let json = self.get(&url, ca_pem, Instant::now() + TIMEOUT).await.map_err(|why| why.to_string())?;
        let document = serde_json::from_slice(&json);
        let document: Map<String, Value> = document.map_err(|_| "its response is not valid JSON".to_owned())?;
        let text = |name: &str| document.get(name).and_then(Value::as_str);
        if text("issuer").map(|named| named.trim_end_matches('/')) != Some(issuer.trim_end_matches('/')) {
            return Err("the discovery document names a different issuer".to_owned());
        }
        let keys = text("jwks_uri").ok_or("the discovery document has no jwks_uri")?.to_owned();
        check_discovered_url(issuer, &keys).map(|()| (document, keys))
    }

    async fn get(&self, url: &str, ca_pem: &str, deadline: Instant) -> Result<Vec<u8>, RequestError> {
        check_address(url).map_err(RequestError::Failed)?;
        let response = self.providers.send_idempotent(url, ca_pem, deadline, |http| http.get(url)).await?;
        Ok(response.success()?.to_vec())
    }

    /// Notes that an API server could not be reached.
    pub(super) fn note_unreachable(&self, host: &str) {
        self.entry(host).cached.lock().last_attempt = Some(Instant::now());
    }

    /// Whether an API server could not be reached a moment ago. Logins that can do without it do not wait for it again.
    pub(super) fn was_unreachable(&self, host: &str) -> bool {
        self.entry(host).cached.lock().last_attempt.is_some_and(|tried| tried.elapsed() < REFETCH_DELAY)
    }
}

/// Parses a JWKS. Errors give only the position, because a wrong file may contain secrets that must not reach the journal.
pub fn parse(json: &[u8]) -> Result<JwkSet, String> {
    let set: JwkSet = serde_json::from_slice(json)
        .map_err(|error| format!("it is not a JSON Web Key Set (line {}, column {})", error.line(), error.column()))?;
    if set.keys.is_empty() { Err("the key set contains no key".to_owned()) } else { Ok(set) }
}

/// Returns the host of a URL for logging. The rest may be secret.
fn host_of(url: &str) -> String {
    let host = reqwest::Url::parse(url).ok().and_then(|url| url.host_str().map(ToOwned::to_owned));
    host.unwrap_or_else(|| "no host".to_owned())
}

/// Requires HTTPS, or HTTP to a loopback host. Rejects credentials in the URL, because it is stored and displayed unredacted.
pub fn check_address(url: &str) -> Result<(), String> {
    let url = reqwest::Url::parse(url).map_err(|error| format!("{error}"))?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err("its URL contains a user or a password: remove them, because key sets are public".to_owned());
    }
    match url.scheme() {
        "https" => Ok(()),
        "http" if is_loopback(&url) => Ok(()),
        _ => Err("the key set URL must use https".to_owned()),
    }
}

fn is_loopback(url: &reqwest::Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Like `check_address`, for a URL from a discovery document. A remote issuer must not point to a loopback host.
pub(super) fn check_discovered_url(issuer: &str, address: &str) -> Result<(), String> {
    check_address(address)?;
    let is_local = |text: &str| reqwest::Url::parse(text).is_ok_and(|url| is_loopback(&url));
    if is_local(address) && !is_local(issuer) {
        Err("the URL points to this machine, but the issuer is remote".to_owned())
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[test]
    fn keys_are_fetched_over_https_and_without_a_password() {
        for good in ["https://issuer.example.com/keys", "http://127.0.0.1:8080/keys", "http://[::1]/keys"] {
            assert_eq!(check_address(good), Ok(()), "{good}");
        }
        for bad in
            ["http://issuer.example.com/keys", "https://ana:hunter2@issuer.example.com/", "https://ana@issuer.example.com/"]
        {
            let why = check_address(bad).unwrap_err();
            assert!(!why.contains("hunter2") && !why.contains("example"), "{why}");
        }
        assert_eq!(host_of("https://ana:hunter2@issuer.example.com/keys?token=hunter3"), "issuer.example.com");
    }

    #[test]
    fn a_remote_issuer_cannot_point_to_keys_on_localhost() {
        let keys = ["http://127.0.0.1:8080/keys", "https://localhost/keys", "http://[::1]/keys", "https://keys.example.com/"];
        let named = |issuer: &str| keys.map(|keys| check_discovered_url(issuer, keys).is_ok());
        assert_eq!(named("https://issuer.example.com"), [false, false, false, true]);
        assert_eq!(named("http://localhost:8080"), [true; 4]);
    }

    #[test]
    fn a_file_that_is_no_key_set_is_not_quoted() {
        for wrong in ["\"hunter2\"", "{\"keys\": [\"hunter2\"]}", "{\"hunter2\": 1}", "hunter2"] {
            let why = parse(wrong.as_bytes()).unwrap_err();
            assert!(!why.contains("hunter2"), "{why}");
        }
    }

    /// Answers one request after the other with these statuses, and the set where it is 200; all others with 503.
    async fn issuer(statuses: &'static [u16]) -> String {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys", listener.local_addr().unwrap());
        tokio::spawn(async move {
            for status in statuses.iter().chain(std::iter::repeat(&503)) {
                let (mut stream, _) = listener.accept().await.unwrap();
                let _ = stream.read(&mut [0; 4096]).await;
                let set =
                    r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"one","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
                let answer = format!("HTTP/1.1 {status} x\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{set}", set.len());
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
        url
    }

    #[tokio::test]
    async fn the_last_set_goes_on_counting_for_an_hour_while_the_issuer_does_not_answer() {
        let sets = KeySets::new(Outgoing::default());
        let start = Instant::now();
        let url = issuer(&[503, 200, 200]).await;
        let fetch =
            async |key, seconds| sets.fetch_at(&url, "", Some(key), start + Duration::from_secs(seconds), start).await.map(drop);
        assert_eq!(fetch("one", 0).await, Err(FetchError::Busy), "there is none yet");
        assert_eq!(fetch("one", 2).await, Err(FetchError::Busy), "asked a moment ago");
        assert_eq!(fetch("one", 4).await, Ok(()), "whoever waits for keys does not wait long");
        assert_eq!(fetch("two", 5).await, Ok(()), "the newest there is: that it lacks the key is the token's fault");
        assert_eq!(fetch("three", 6).await, Ok(()), "not fetched again, which would fail");
        assert_eq!(fetch("one", 700).await, Ok(()));
        assert_eq!(fetch("two", 701).await, Err(FetchError::Busy), "it may have been made since");
        assert_eq!(fetch("one", 3600).await, Ok(()));
        assert_eq!(fetch("one", 3605).await, Err(FetchError::Busy));
    }

    #[tokio::test]
    async fn an_unknown_key_is_fetched_at_once_after_a_successful_fetch() {
        let sets = KeySets::new(Outgoing::default());
        let url = issuer(&[200, 200]).await;
        let now = Instant::now();
        let first = sets.fetch_at(&url, "", Some("one"), now, now).await.unwrap();
        assert!(!Arc::ptr_eq(&first, &sets.fetch_at(&url, "", Some("new"), now, now).await.unwrap()));
    }
}
