//! Finds out what a request to `/scim/v2/MOUNT/…` asks for.

use axum::http::{Method, StatusCode};
use node_domain::areas::scim::{ScimId, UserWrite};
use node_services::scim::{Query, ScimError, discovery, parse_patch, parse_user, resources};
use serde_json::Value;

const ENDPOINTS: [&str; 5] = ["Users", ".search", "Schemas", "ResourceTypes", "ServiceProviderConfig"];

/// The parts of a path. A mount's path can have several segments.
pub(super) struct Route<'a> {
    pub(super) mount: String,
    endpoint: &'a str,
    id: Option<&'a str>,
}

/// A parsed request.
pub(super) enum Action {
    /// A discovery document.
    Describe(Value),
    Search(Query),
    Get(ScimId),
    Write(ScimId, UserWrite),
}

impl<'a> Route<'a> {
    pub(super) fn parse(path: &'a str) -> Result<Route<'a>, ScimError> {
        let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        let position = segments.iter().skip(1).position(|segment| ENDPOINTS.contains(segment)).map(|index| index + 1);
        match position.map(|position| segments.split_at(position)) {
            Some((mount, [endpoint, id @ ..])) if id.len() <= 1 => {
                Ok(Route { mount: mount.join("/"), endpoint, id: id.first().copied() })
            }
            _ => Err(not_found(
                "this endpoint does not exist: only /Users and discovery are supported, and groups come from logins",
            )),
        }
    }

    /// Whether the request is recorded as a write, even if it is invalid.
    pub(super) fn is_write(&self, method: &Method) -> bool {
        self.endpoint == "Users" && self.id != Some(".search") && !method.is_safe()
    }

    pub(super) fn action(&self, method: &Method, query: &Query, body: &[u8], base: &str) -> Result<Action, ScimError> {
        let id = || {
            let id = self.id.and_then(|id| uuid::Uuid::try_parse(id).ok());
            id.map(|id| ScimId(id.into_bytes())).ok_or_else(unknown_user)
        };
        Ok(match (method.as_str(), self.endpoint, self.id) {
            ("POST", "Users", Some(".search")) | ("POST", ".search", None) => Action::Search(Query::from_body(body)?),
            ("GET", "Users", None) => Action::Search(query.clone()),
            ("POST", "Users", None) => {
                Action::Write(ScimId(uuid::Uuid::new_v4().into_bytes()), UserWrite::Create(parse_user(body)?))
            }
            ("GET", "Users", Some(_)) => Action::Get(id()?),
            ("PUT", "Users", Some(_)) => Action::Write(id()?, UserWrite::Update(parse_user(body)?)),
            ("PATCH", "Users", Some(_)) => Action::Write(id()?, UserWrite::Update(parse_patch(body)?)),
            ("DELETE", "Users", Some(_)) => Action::Write(id()?, UserWrite::Delete),
            ("GET", "ServiceProviderConfig", None) => Action::Describe(discovery::configuration(base)),
            ("GET", "ResourceTypes", _) => self.one_or_all(discovery::user_type(base))?,
            ("GET", "Schemas", _) => self.one_or_all(discovery::user_schema(base))?,
            _ => return Err(ScimError::new(StatusCode::METHOD_NOT_ALLOWED, "this endpoint does not support this method")),
        })
    }

    fn one_or_all(&self, only: Value) -> Result<Action, ScimError> {
        match self.id {
            None => Ok(Action::Describe(resources::list(1, 0, vec![only]))),
            Some(id) if only["id"] == id => Ok(Action::Describe(only)),
            Some(_) => Err(not_found("only users are supported")),
        }
    }
}

pub(super) fn unknown_user() -> ScimError {
    not_found("no user has this id")
}

fn not_found(detail: &str) -> ScimError {
    ScimError::new(StatusCode::NOT_FOUND, detail)
}
