//! Serves the provider's requests. Each is authenticated, rate-limited and recorded like any other call.

use super::routes::{Action, Fallback, Route, unknown_user};
use super::to_command;
use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Request, State};
use axum::http::header::{HOST, IF_MATCH, LOCATION};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use node_domain::areas::scim::{ScimCommand, UserWrite};
use node_domain::operation::Operation;
use node_domain::{CommandReply, Rejection, RejectionKind};
use node_services::request::{Call, Committed, ServiceContext};
use node_services::scim::{PREFIX, Projection, Query, ScimError, resources, response};
use proto::v1;
use std::sync::Arc;

pub(super) async fn serve(
    State(services): State<Arc<ServiceContext>>,
    path: Result<Path<String>, PathRejection>,
    request: Request,
) -> Response {
    let (head, body) = request.into_parts();
    // The server has already read the whole body, within its limit.
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
    let path = path.map(|Path(path)| path).unwrap_or_default();
    Box::pin(answer(&services, &path, head, body)).await.unwrap_or_else(IntoResponse::into_response)
}

async fn answer(services: &ServiceContext, path: &str, head: Parts, body: Bytes) -> Result<Response, ScimError> {
    let route = Route::parse(path)?;
    let mount = route.mount.clone();
    let base = base_url(services, &head, &mount);
    let mut parsed = parse(&route, &head, &body, &base);
    let mut write_operation = Operation::ScimWrite;
    if parsed.is_err() {
        match route.fallback(&head.method, &body) {
            Fallback::Deactivate(action) => parsed = Ok((action, Projection::default())),
            Fallback::Report => write_operation = Operation::ScimNotice,
            Fallback::Refuse => {}
        }
    }
    let is_write = route.is_write(&head.method);
    let call = to_call(head, v1::ScimMountRequest { mount: mount.clone() });
    let (caller, message) =
        if is_write { services.receive_change(call, write_operation) } else { services.receive(call, Operation::ScimRead) };
    let command = match &parsed {
        Ok((Action::Write(id, write), _)) => Ok(ScimCommand::Write { mount: mount.clone(), id: *id, write: write.clone() }),
        Ok(_) => Ok(ScimCommand::Read { mount: mount.clone() }),
        Err(error) => Err(Rejection::invalid(error.detail.clone())),
    };
    match (services.try_submit(&caller, &message, command.map(to_command)).await?, parsed) {
        (Err(rejection), Err(error)) if rejection.kind() == RejectionKind::Invalid => Err(error),
        (Err(rejection), _) => Err(node_core::status::Refused::from(rejection).into()),
        (Ok(committed), parsed) => {
            let (action, projection) = parsed?;
            respond(&committed, &mount, &base, action, &projection)
        }
    }
}

fn parse(route: &Route<'_>, head: &Parts, body: &[u8], base: &str) -> Result<(Action, Projection), ScimError> {
    if head.headers.contains_key(IF_MATCH) {
        return Err(ScimError::new(StatusCode::PRECONDITION_FAILED, "users have no versions, so If-Match is not supported"));
    }
    if let Some(action) = route.groups(&head.method) {
        return Ok((action?, Projection::default()));
    }
    let query = Query::from_url(head.uri.query().unwrap_or_default())?;
    Ok((route.action(&head.method, &query, body, base)?, query.projection))
}

fn respond(
    committed: &Committed,
    mount: &str,
    base: &str,
    action: Action,
    projection: &Projection,
) -> Result<Response, ScimError> {
    let scim = &committed.view.state.areas().scim;
    let user = |id| scim.user(mount, id).map(|user| resources::user(base, user, projection)).ok_or_else(unknown_user);
    if committed.reply == CommandReply::AMBIGUOUS {
        let detail =
            "it is ambiguous which person this user is, so nothing was changed. Holdfast's administrators have been alerted";
        return Err(ScimError::new(StatusCode::CONFLICT, detail));
    }
    Ok(match action {
        Action::Describe(document) => response(StatusCode::OK, &document),
        Action::Search(query) => response(StatusCode::OK, &resources::search(base, scim, mount, &query)),
        Action::Get(id) | Action::Write(id, UserWrite::Update(_)) => response(StatusCode::OK, &user(id)?),
        Action::Write(_, UserWrite::Delete) => StatusCode::NO_CONTENT.into_response(),
        Action::Write(id, UserWrite::Create(_)) => {
            // An inactive user who cannot be created is still a notice, which was accepted.
            let detail =
                "the deactivation was applied, but no user was created: userName and externalId must be valid and unique";
            let conflict = |_| ScimError { kind: Some("uniqueness"), ..ScimError::new(StatusCode::CONFLICT, detail) };
            let mut created = response(StatusCode::CREATED, &user(id).map_err(conflict)?);
            if let Ok(location) = HeaderValue::try_from(resources::location(base, id)) {
                created.headers_mut().insert(LOCATION, location);
            }
            created
        }
    })
}

fn to_call<T>(mut head: Parts, message: T) -> Call<T> {
    // A provider's request ids have any form, and do not mean that two requests are the same.
    head.headers.remove("x-request-id");
    Call::from_http_head(head, message)
}

/// Without a public URL, links name the host that the client has called.
fn base_url(services: &ServiceContext, head: &Parts, mount: &str) -> String {
    let host = head.uri.authority().map(|authority| authority.as_str()).or_else(|| head.headers.get(HOST)?.to_str().ok());
    let origin = services.http.base_url().map(str::to_owned).or_else(|| host.map(|host| format!("https://{host}")));
    format!("{}{PREFIX}{mount}", origin.unwrap_or_default())
}
