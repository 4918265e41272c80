//! Refuses writes that are probably mistakes, before their values are encrypted. Copies, promotions, rollbacks and restores write
//! values that are already stored, and are not checked.

use crate::api::write::{BaseVersion, find_version};
use crate::request::{Caller, ServiceContext};
use node_domain::command::Expectation;
use node_domain::decide::Purpose;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::Capability;
use node_domain::state::Environment;
use node_domain::{Reason, Rejection};
use prost::Message;
use proto::v1;
use proto::v1::value::Kind;

/// The characters of a path that become `_` in a variable name.
const SEPARATORS: &str = "_-/.@:=,+~";
/// How many spellings of a path's beginning are followed at a time.
const SPELLINGS_MAX: usize = 16;

/// Refuses an empty value, and a value with an empty field.
pub(super) fn check_not_empty(path: &SecretPath, value: Option<&v1::Value>) -> Result<(), Rejection> {
    match value.and_then(|value| value.kind.as_ref()) {
        Some(Kind::Fields(fields)) if !fields.json.is_empty() => check_no_empty_field(path, fields),
        Some(Kind::Bytes(bytes)) if !proto::is_empty_value(bytes) => Ok(()),
        _ => Err(Reason::EmptyValue { path: path.to_string(), detail: "the value".to_owned() }.into()),
    }
}

pub(super) fn check_no_empty_field(path: &SecretPath, fields: &v1::Fields) -> Result<(), Rejection> {
    match fields.first_empty() {
        Some(name) => Err(Reason::EmptyValue { path: path.to_string(), detail: format!("the field {name:?}") }.into()),
        None => Ok(()),
    }
}

impl ServiceContext {
    /// Refuses a value that lacks a field of the newest version. The error names no field, because the caller may be unable to read
    /// them. A write that is denied, or whose condition fails, is left for the leader to reject.
    pub(super) async fn check_keeps_fields(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        path: &SecretPath,
        value: Option<&v1::Value>,
        expect: Option<&Expectation>,
    ) -> Result<(), Rejection> {
        let expected = match expect {
            Some(Expectation::Absent) => return Ok(()),
            Some(Expectation::Version(version)) => Some(*version),
            None => None,
        };
        let view = self.view();
        let found = find_version(&view, caller, environment, path, Capability::Update, BaseVersion::Newest { expected });
        let Some((secret, version)) = found.ok().filter(|(_, version)| version.seal.structured) else { return Ok(()) };
        let clearance = Purpose::Comparison.clearance(&version.seal);
        let (_, decrypted) = self.decrypt_version(&view, environment, secret, &version, clearance).await?;
        let stored = v1::Fields::decode(decrypted.expose()).map_err(|error| Rejection::invalid(error.to_string()))?;
        let kind = value.and_then(|value| value.kind.as_ref());
        let is_kept = |name: &String| matches!(kind, Some(Kind::Fields(fields)) if fields.json.contains_key(name));
        if stored.json.keys().all(is_kept) { Ok(()) } else { Err(Reason::DroppedFields { path: path.to_string() }.into()) }
    }

    /// Refuses a new secret whose variable name is that of a secret which the caller may list.
    pub(super) fn check_distinct_variable(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        path: &SecretPath,
    ) -> Result<(), Rejection> {
        let view = self.view();
        let (Ok(env), Ok(token)) = (view.state.environment(environment), caller.token(&view)) else { return Ok(()) };
        let is_live = |path: &SecretPath| env.secrets.get(path).is_some_and(|secret| secret.live().is_some());
        let access = caller.access(&view, token);
        let may =
            |capability, path: &SecretPath| view.state.authorize(&access, capability, Some(environment), path.as_str()).is_ok();
        if is_live(path) || !may(Capability::Create, path) {
            return Ok(());
        }
        let mut others = spellings(env, path.as_str()).into_iter().filter_map(|text| SecretPath::parse(&text).ok());
        match others.find(|other| is_live(other) && share_folder(path.as_str(), other.as_str()) && may(Capability::List, other)) {
            Some(other) => Err(Reason::SameVariable { path: path.to_string(), name: other.to_string() }.into()),
            None => Ok(()),
        }
    }
}

/// The beginnings of stored paths that differ from `path` only in case and separators. It follows one character at a time, so its
/// cost does not depend on the size of the folder.
fn spellings(env: &Environment, path: &str) -> Vec<String> {
    let is_stored = |start: &String| {
        env.secrets.values_from(start.as_str()).next().is_some_and(|secret| secret.path.as_str().starts_with(start.as_str()))
    };
    let mut found = vec![String::new()];
    for ch in path.chars() {
        let variants: Vec<char> = match ch {
            '0'..='9' => vec![ch],
            _ if ch.is_ascii_alphabetic() => vec![ch.to_ascii_uppercase(), ch.to_ascii_lowercase()],
            _ => SEPARATORS.chars().collect(),
        };
        let longer = found.iter().flat_map(|start| variants.iter().map(move |variant| format!("{start}{variant}")));
        found = longer.filter(is_stored).take(SPELLINGS_MAX).collect();
    }
    found
}

/// Whether one of the paths is below the folder of the other. `shop/api/KEY` and `shop-api/KEY` belong to different programs.
fn share_folder(one: &str, other: &str) -> bool {
    let is_below = |path: &str, sibling: &str| sibling.rfind('/').is_none_or(|end| path.starts_with(&sibling[..=end]));
    is_below(one, other) || is_below(other, one)
}
