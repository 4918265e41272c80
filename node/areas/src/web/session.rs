//! Browser sessions. The cookie holds a token and an idle deadline, encrypted with the cluster's system key. Nodes store nothing, so every
//! node accepts the cookie, also after a failover.
//!
//! | request to `/ui/session` | effect |
//! |---|---|
//! | `POST` | sets the cookie for the token in `Authorization`, or extends the current session |
//! | `GET` | returns the remaining time, without extending it |
//! | `DELETE` | removes the cookie, and that of the grant |
//! | `PUT`, `DELETE` below `/grant` | stores the break-glass token in `Authorization` in a second cookie, or removes that |
//!
//! These requests do not check the token of the session. Each request to the API does, and records the result.

use super::grant::Grant;
use super::{cookie, problem};
use crate::feature::FeatureContext;
use axum::Router;
use axum::extract::State;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::routing::{get, put};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node_domain::ids::Stamp;
use std::sync::Arc;
use std::time::Duration;
use zeroize::Zeroizing;

/// Binds the ciphertext to this use: nothing else that the system key encrypts is a valid cookie.
const PURPOSE: &str = "ui-session";
const GRANT_PURPOSE: &str = "ui-grant";
/// How long a node waits for the record of a grant that another node has just activated.
const CATCH_UP: Duration = Duration::from_secs(5);
/// Keeps the cookie far below the 4,096 bytes that browsers store.
const AUTHORIZATION_BYTES_MAX: usize = 1024;

pub(super) struct Sessions {
    pub(super) context: FeatureContext,
    cookie_name: String,
    grant_cookie_name: String,
}

struct Session {
    /// Milliseconds since 1970.
    deadline_ms: u64,
    /// The value of the `Authorization` header that the cookie replaces.
    authorization: HeaderValue,
}

pub(super) fn routes(sessions: Arc<Sessions>) -> Router {
    Router::new()
        .route("/ui/session", get(show).post(extend).delete(remove))
        .route("/ui/session/grant", put(store_grant).delete(remove_grant))
        .with_state(sessions)
}

impl Sessions {
    pub(super) fn new(context: &FeatureContext) -> Sessions {
        let cookie_name = cookie::name(&context.services.barrier.cluster());
        Sessions { context: context.clone(), grant_cookie_name: format!("{cookie_name}-grant"), cookie_name }
    }

    /// Gives a request from the UI the token of its cookie. A token that the request names itself takes precedence.
    pub(super) fn authenticate(&self, headers: &mut HeaderMap) {
        let Some(session) = self.current(headers) else { return };
        if !cookie::asks_for_grant(headers) {
            headers.entry(AUTHORIZATION).or_insert(session.authorization);
        } else if let Some(grant) = self.grant(&session, headers) {
            headers.entry(AUTHORIZATION).or_insert(grant.authorization);
        }
    }

    fn current(&self, headers: &HeaderMap) -> Option<Session> {
        self.decrypt(headers, &self.cookie_name, PURPOSE)
    }

    fn grant(&self, session: &Session, headers: &HeaderMap) -> Option<Grant> {
        self.grant_in(session, self.decrypt(headers, &self.grant_cookie_name, GRANT_PURPOSE)?.authorization)
    }

    fn grant_in(&self, session: &Session, authorization: HeaderValue) -> Option<Grant> {
        Grant::verify(&self.context.services, &session.authorization, authorization, self.now())
    }

    fn decrypt(&self, headers: &HeaderMap, name: &str, purpose: &str) -> Option<Session> {
        if !cookie::is_from_ui(headers) {
            return None;
        }
        let ciphertext = URL_SAFE_NO_PAD.decode(cookie::find(headers, name)?).ok()?;
        let plaintext = self.context.services.barrier.open_system(purpose, &ciphertext).ok()?;
        let (deadline, authorization) = plaintext.expose().split_first_chunk::<8>()?;
        let mut authorization = HeaderValue::from_bytes(authorization).ok()?;
        authorization.set_sensitive(true);
        Some(Session { deadline_ms: u64::from_be_bytes(*deadline), authorization })
            .filter(|session| session.deadline_ms > self.now_ms())
    }

    fn encrypt(&self, session: &Session, purpose: &str) -> Option<String> {
        let plaintext = Zeroizing::new([&session.deadline_ms.to_be_bytes()[..], session.authorization.as_bytes()].concat());
        let ciphertext = self.context.services.barrier.seal_system(purpose, &plaintext).ok()?;
        Some(URL_SAFE_NO_PAD.encode(ciphertext))
    }

    /// Returns the log time, which never decreases, so that an expired session stays expired if the clocks go back.
    fn now(&self) -> Stamp {
        self.context.clock.log_time(&self.context.services.view().state)
    }

    fn now_ms(&self) -> u64 {
        self.now().as_ms()
    }

    fn idle_timeout_ms(&self) -> u64 {
        self.context.ui.idle_timeout_seconds * 1000
    }

    fn status(&self, session: Option<&Session>, grant: Option<&Grant>) -> Response {
        let expires_in_ms = session.map_or(0, |session| session.deadline_ms.saturating_sub(self.now_ms()));
        let body = serde_json::json!({
            "expires_in_ms": expires_in_ms,
            "idle_timeout_ms": self.idle_timeout_ms(),
            "public_url": self.context.services.http.base_url().unwrap_or_default(),
            "grant": grant.map(|grant| serde_json::json!({ "id": grant.id, "ends_at_ms": grant.ends_at_ms })),
        });
        ([(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
    }
}

async fn show(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    let session = sessions.current(&headers);
    sessions.status(session.as_ref(), session.as_ref().and_then(|session| sessions.grant(session, &headers)).as_ref())
}

async fn extend(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    if !cookie::is_from_ui(&headers) {
        return foreign_request();
    }
    if cookie::asks_for_grant(&headers) {
        return problem(StatusCode::BAD_REQUEST, "invalid", "a session is extended with its login, not with its grant");
    }
    let Some(authorization) = headers.get(AUTHORIZATION).filter(|value| value.len() <= AUTHORIZATION_BYTES_MAX) else {
        return problem(StatusCode::UNAUTHORIZED, "unauthenticated", "there is no session or token: log in");
    };
    let session = Session { deadline_ms: sessions.now_ms() + sessions.idle_timeout_ms(), authorization: authorization.clone() };
    let Some(value) = sessions.encrypt(&session, PURPOSE) else {
        return starting_response();
    };
    let header = cookie::set(&sessions.cookie_name, &value, sessions.context.ui.idle_timeout_seconds);
    ([(SET_COOKIE, header)], sessions.status(Some(&session), sessions.grant(&session, &headers).as_ref())).into_response()
}

async fn remove(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    if !cookie::is_from_ui(&headers) {
        return foreign_request();
    }
    let removed = [&sessions.cookie_name, &sessions.grant_cookie_name].map(|name| (SET_COOKIE, cookie::set(name, "", 0)));
    (AppendHeaders(removed), sessions.status(None, None)).into_response()
}

async fn store_grant(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    let Some(session) = sessions.current(&headers) else {
        return problem(StatusCode::UNAUTHORIZED, "unauthenticated", "there is no session: log in");
    };
    let find = || {
        sessions.grant_in(&session, headers.get(AUTHORIZATION).filter(|value| value.len() <= AUTHORIZATION_BYTES_MAX)?.clone())
    };
    if find().is_none() && tokio::time::timeout(CATCH_UP, sessions.context.services.forwarder.catch_up()).await.is_err() {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "this node cannot verify the grant: try again");
    }
    let Some(grant) = find() else {
        return problem(StatusCode::FORBIDDEN, "denied", "the token is not an active break-glass grant of the logged-in user");
    };
    let stored = Session { deadline_ms: grant.ends_at_ms, authorization: grant.authorization.clone() };
    let Some(value) = sessions.encrypt(&stored, GRANT_PURPOSE) else { return starting_response() };
    let header =
        cookie::set(&sessions.grant_cookie_name, &value, grant.ends_at_ms.saturating_sub(sessions.now_ms()).div_ceil(1000));
    ([(SET_COOKIE, header)], sessions.status(Some(&session), Some(&grant))).into_response()
}

async fn remove_grant(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    if !cookie::is_from_ui(&headers) {
        return foreign_request();
    }
    let header = cookie::set(&sessions.grant_cookie_name, "", 0);
    ([(SET_COOKIE, header)], sessions.status(sessions.current(&headers).as_ref(), None)).into_response()
}

fn starting_response() -> Response {
    problem(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "this node is still starting: try again")
}

fn foreign_request() -> Response {
    problem(StatusCode::FORBIDDEN, "denied", "only the web UI can change a session; other clients send a token with each request")
}
