//! Parses what a client asks to see: a filter, a page and a choice of attributes.

use super::attributes::without_schema;
use super::{ScimError, json};
use node_domain::limits;
use serde_json::Value;
use std::collections::BTreeMap;

const SEARCH_SCHEMA: &str = "urn:ietf:params:scim:api:messages:2.0:SearchRequest";
const COUNT_DEFAULT: usize = 100;
/// Most attributes that a request can select or exclude. Each is compared with every attribute of a page.
const PATHS_MAX: usize = 64;

/// A search for users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    pub filter: Option<Filter>,
    /// The position of the first result, counted from 0.
    pub start: usize,
    pub count: usize,
    pub projection: Projection,
}

/// The supported filters, which are those that providers use to find a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Filter {
    UserName(String),
    ExternalId(String),
    Id(String),
    /// An address, with the `type` that it must have, if any.
    Email(String, Option<String>),
    /// Entra ID asks whether a user has a certain manager. Managers are not stored, so none has.
    Manager,
}

/// The paths in `attributes` and `excludedAttributes`, in lower case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Projection {
    pub(super) included: Vec<String>,
    pub(super) excluded: Vec<String>,
}

impl Query {
    /// Parses the query string of a URL. Unknown parameters are ignored, because Entra ID passes its own flags there.
    ///
    /// # Errors
    /// If a parameter is invalid or repeated.
    pub fn from_url(query: &str) -> Result<Query, ScimError> {
        let mut parameters = BTreeMap::new();
        for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
            if parameters.insert(name.to_ascii_lowercase(), value.into_owned()).is_some() {
                return Err(ScimError::syntax("a query parameter is given twice"));
            }
        }
        Query::from_parameters(&parameters)
    }

    /// Parses the body of `POST /Users/.search`.
    ///
    /// # Errors
    /// If it is not a valid `SearchRequest`.
    pub fn from_body(body: &[u8]) -> Result<Query, ScimError> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let joined = |value: &Value| match value {
            Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(","),
            one => text(one),
        };
        let members = json::parse(body, SEARCH_SCHEMA)?.into_iter().filter(|(_, value)| !value.is_null());
        Query::from_parameters(&members.map(|(name, value)| (name, joined(&value))).collect())
    }

    /// RFC 7644 treats a number that is too small as the smallest valid one.
    fn from_parameters(parameters: &BTreeMap<String, String>) -> Result<Query, ScimError> {
        let number = |name: &str, default: usize| match parameters.get(name).map(|text| text.parse::<i64>()) {
            None => Ok(default),
            Some(Ok(number)) => Ok(usize::try_from(number).unwrap_or(0)),
            Some(Err(_)) => Err(ScimError::value("startIndex and count must be integers")),
        };
        let paths = |name: &str| {
            let paths = parameters.get(name).into_iter().flat_map(|list| list.split(',')).map(|path| without_schema(path.trim()));
            let paths: Vec<String> = paths.filter(|path| !path.is_empty()).map(str::to_ascii_lowercase).collect();
            if paths.len() > PATHS_MAX {
                return Err(ScimError::value(format!("a request can name at most {PATHS_MAX} attributes")));
            }
            Ok(paths)
        };
        Ok(Query {
            filter: parameters.get("filter").map(|text| Filter::parse(text)).transpose()?,
            start: number("startindex", 1)?.saturating_sub(1),
            count: number("count", COUNT_DEFAULT)?.min(limits::SCIM_PAGE_MAX),
            projection: Projection { included: paths("attributes")?, excluded: paths("excludedattributes")? },
        })
    }
}

impl Filter {
    fn parse(text: &str) -> Result<Filter, ScimError> {
        let supported = "the filter must be `ATTRIBUTE eq \"VALUE\"`, for userName, externalId, id or emails.value";
        Filter::comparison(text)
            .or_else(|| Filter::manager(text))
            .ok_or_else(|| ScimError::bad_request("invalidFilter", supported))
    }

    fn comparison(text: &str) -> Option<Filter> {
        let text = text.trim();
        if let Some((start, rest)) = text.split_at_checked("emails[".len())
            && start.eq_ignore_ascii_case("emails[")
        {
            let (selector, rest) = rest.split_once("].")?;
            let (_, kind) = equality(selector).filter(|(attribute, _)| attribute == "type")?;
            let (_, address) = equality(rest).filter(|(attribute, _)| attribute == "value")?;
            return Some(Filter::Email(address, Some(kind)));
        }
        let (attribute, value) = equality(text)?;
        match attribute.as_str() {
            "username" => Some(Filter::UserName(value)),
            "externalid" => Some(Filter::ExternalId(value)),
            "id" => Some(Filter::Id(value)),
            "emails" | "emails.value" => Some(Filter::Email(value, None)),
            _ => None,
        }
    }

    /// `id eq "…" and manager eq "…"`.
    fn manager(text: &str) -> Option<Filter> {
        let text = text.to_ascii_lowercase();
        let (user, manager) = text.split_once(" and ")?;
        let (attribute, _) = equality(manager)?;
        let is_manager = matches!(attribute.rsplit(':').next(), Some("manager" | "manager.value"));
        Filter::comparison(user).filter(|_| is_manager).map(|_| Filter::Manager)
    }
}

/// Parses `ATTRIBUTE eq "VALUE"`, where the value is a JSON string, or one word without quotes as Entra ID may send it. The attribute
/// is returned in lower case.
pub(super) fn equality(text: &str) -> Option<(String, String)> {
    let (attribute, rest) = text.trim().split_once(' ')?;
    let (_, value) = rest.trim_start().split_once(' ').filter(|(operator, _)| operator.eq_ignore_ascii_case("eq"))?;
    let value = value.trim();
    let is_word = value != "null" && !value.contains([' ', '"', '(', ')']);
    let value: String = if is_word { value.to_owned() } else { serde_json::from_str(value).ok()? };
    Some((without_schema(attribute).to_ascii_lowercase(), value.trim().to_owned()))
}
