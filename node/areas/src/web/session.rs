//! Browser sessions. The cookie holds a token and an idle deadline, encrypted with the cluster's system key. Nodes store nothing, so every
//! node accepts the cookie, also after a failover.
//!
//! | request to `/ui/session` | effect |
//! |---|---|
//! | `POST` | sets the cookie for the token in `Authorization`, or extends the current session |
//! | `GET` | returns the remaining time, without extending it |
//! | `DELETE` | removes the cookie |
//!
//! These requests do not check the token. Each request to the API does, and records the result.

use super::{cookie, problem};
use crate::feature::FeatureContext;
use axum::Router;
use axum::extract::State;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Binds the ciphertext to this use: nothing else that the system key encrypts is a valid cookie.
const PURPOSE: &str = "ui-session";
/// Keeps the cookie far below the 4,096 bytes that browsers store.
const AUTHORIZATION_BYTES_MAX: usize = 1024;

pub(super) struct Sessions {
    context: FeatureContext,
    cookie_name: String,
}

struct Session {
    /// Milliseconds since 1970.
    deadline_ms: u64,
    /// The value of the `Authorization` header that the cookie replaces.
    authorization: HeaderValue,
}

pub(super) fn routes(sessions: Arc<Sessions>) -> Router {
    Router::new().route("/ui/session", get(show).post(extend).delete(remove)).with_state(sessions)
}

impl Sessions {
    pub(super) fn new(context: &FeatureContext) -> Sessions {
        Sessions { context: context.clone(), cookie_name: cookie::name(&context.services.sealing.cluster()) }
    }

    /// Gives a request from the UI the token of its cookie. A token that the request names itself takes precedence.
    pub(super) fn authenticate(&self, headers: &mut HeaderMap) {
        if let Some(session) = self.current(headers) {
            headers.entry(AUTHORIZATION).or_insert(session.authorization);
        }
    }

    fn current(&self, headers: &HeaderMap) -> Option<Session> {
        if !cookie::is_from_ui(headers) {
            return None;
        }
        let ciphertext = URL_SAFE_NO_PAD.decode(cookie::find(headers, &self.cookie_name)?).ok()?;
        let plaintext = self.context.services.sealing.open_system(PURPOSE, &ciphertext).ok()?;
        let (deadline, authorization) = plaintext.expose().split_first_chunk::<8>()?;
        let mut authorization = HeaderValue::from_bytes(authorization).ok()?;
        authorization.set_sensitive(true);
        Some(Session { deadline_ms: u64::from_be_bytes(*deadline), authorization })
            .filter(|session| session.deadline_ms > self.now_ms())
    }

    fn encrypt(&self, session: &Session) -> Option<String> {
        let plaintext = Zeroizing::new([&session.deadline_ms.to_be_bytes()[..], session.authorization.as_bytes()].concat());
        let ciphertext = self.context.services.sealing.seal_system(PURPOSE, &plaintext).ok()?;
        Some(URL_SAFE_NO_PAD.encode(ciphertext))
    }

    fn now_ms(&self) -> u64 {
        self.context.clock.now().0 / 1000
    }

    fn idle_timeout_ms(&self) -> u64 {
        self.context.ui.idle_timeout_seconds * 1000
    }

    fn status(&self, session: Option<&Session>) -> Response {
        let expires_in_ms = session.map_or(0, |session| session.deadline_ms.saturating_sub(self.now_ms()));
        let body = serde_json::json!({ "expires_in_ms": expires_in_ms, "idle_timeout_ms": self.idle_timeout_ms() });
        ([(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
    }
}

async fn show(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    sessions.status(sessions.current(&headers).as_ref())
}

async fn extend(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    if !cookie::is_from_ui(&headers) {
        return foreign_request();
    }
    let Some(authorization) = headers.get(AUTHORIZATION).filter(|value| value.len() <= AUTHORIZATION_BYTES_MAX) else {
        return problem(StatusCode::UNAUTHORIZED, "unauthenticated", "there is no session or token: log in");
    };
    let session = Session { deadline_ms: sessions.now_ms() + sessions.idle_timeout_ms(), authorization: authorization.clone() };
    let Some(value) = sessions.encrypt(&session) else {
        return problem(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "this node is still starting: try again");
    };
    let header = cookie::set(&sessions.cookie_name, &value, sessions.context.ui.idle_timeout_seconds);
    ([(SET_COOKIE, header)], sessions.status(Some(&session))).into_response()
}

async fn remove(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    if !cookie::is_from_ui(&headers) {
        return foreign_request();
    }
    ([(SET_COOKIE, cookie::set(&sessions.cookie_name, "", 0))], sessions.status(None)).into_response()
}

fn foreign_request() -> Response {
    problem(StatusCode::FORBIDDEN, "denied", "only the web UI can change a session; other clients send a token with each request")
}
