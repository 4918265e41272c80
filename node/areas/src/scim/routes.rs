//! Finds out what a request to `/scim/v2/MOUNT/…` asks for.

use axum::http::{Method, StatusCode};
use node_domain::areas::scim::{ScimId, UserWrite};
use node_services::scim::{Notice, Query, ScimError, discovery, find_notice, parse_patch, parse_user, resources};
use serde_json::Value;

const ENDPOINTS: [&str; 6] = ["Users", "Groups", ".search", "Schemas", "ResourceTypes", "ServiceProviderConfig"];

const NO_GROUPS: &str = "groups come from logins, so switch off their provisioning";

/// The parts of a path. A mount's path can have several segments.
pub(super) struct Route<'a> {
    pub(super) mount: String,
    endpoint: &'a str,
    id: Option<&'a str>,
}

/// A parsed request.
pub(super) enum Action {
    /// A document that never changes.
    Describe(Value),
    Search(Query),
    Get(ScimId),
    Write(ScimId, UserWrite),
}

/// What is done about a request that is invalid.
pub(super) enum Fallback {
    /// Its deactivation is applied without the rest.
    Deactivate(Action),
    /// It is refused as a notice, which raises an alert.
    Report,
    Refuse,
}

impl<'a> Route<'a> {
    pub(super) fn parse(path: &'a str) -> Result<Route<'a>, ScimError> {
        let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        let position = segments.iter().skip(1).position(|segment| ENDPOINTS.contains(segment)).map(|index| index + 1);
        match position.map(|position| segments.split_at(position)) {
            Some((mount, [endpoint, id @ ..])) if id.len() <= 1 => {
                Ok(Route { mount: mount.join("/"), endpoint, id: id.first().copied() })
            }
            _ => Err(not_found("this endpoint does not exist: only /Users and discovery are supported")),
        }
    }

    /// Whether the request is recorded as a write, even if it is invalid.
    pub(super) fn is_write(&self, method: &Method) -> bool {
        self.endpoint == "Users" && self.id != Some(".search") && !method.is_safe()
    }

    /// Providers ask for groups even if they are to send none, and take a 404 for a broken endpoint.
    pub(super) fn groups(&self, method: &Method) -> Option<Result<Action, ScimError>> {
        (self.endpoint == "Groups").then(|| match (method.as_str(), self.id) {
            ("GET", None) | ("POST", Some(".search")) => Ok(Action::Describe(resources::list(0, 0, Vec::new()))),
            (_, Some(_)) => Err(not_found(NO_GROUPS)),
            (_, None) => Err(ScimError::new(StatusCode::NOT_IMPLEMENTED, NO_GROUPS)),
        })
    }

    pub(super) fn action(&self, method: &Method, query: &Query, body: &[u8], base: &str) -> Result<Action, ScimError> {
        let id = || self.user_id().ok_or_else(unknown_user);
        Ok(match (method.as_str(), self.endpoint, self.id) {
            ("POST", "Users", Some(".search")) | ("POST", ".search", None) => Action::Search(Query::from_body(body)?),
            ("GET", "Users", None) => Action::Search(query.clone()),
            ("POST", "Users", None) => Action::Write(random_id(), UserWrite::Create(parse_user(body)?)),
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

    pub(super) fn fallback(&self, method: &Method, body: &[u8]) -> Fallback {
        if !self.is_write(method) {
            return Fallback::Refuse;
        }
        // No user has a random id, so the rules treat an invalid id like any other that they do not know.
        let deactivate = |write| Fallback::Deactivate(Action::Write(self.user_id().unwrap_or_else(random_id), write));
        match (method.as_str(), self.id, find_notice(body)) {
            ("DELETE", Some(_), _) => deactivate(UserWrite::Delete),
            ("POST", None, Notice::Deactivation(changes)) => deactivate(UserWrite::Create(changes)),
            ("PUT" | "PATCH", Some(_), Notice::Deactivation(changes)) => deactivate(UserWrite::Update(changes)),
            (_, Some(_), Notice::Unclear) | (_, _, Notice::Deactivation(_)) => Fallback::Report,
            _ => Fallback::Refuse,
        }
    }

    fn user_id(&self) -> Option<ScimId> {
        self.id.and_then(|id| uuid::Uuid::try_parse(id).ok()).map(|id| ScimId(id.into_bytes()))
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

fn random_id() -> ScimId {
    ScimId(uuid::Uuid::new_v4().into_bytes())
}

fn not_found(detail: &str) -> ScimError {
    ScimError::new(StatusCode::NOT_FOUND, detail)
}
