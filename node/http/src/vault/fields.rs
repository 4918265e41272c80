//! Tracks which fields of a request its handler has read, and warns about the others.
//!
//! The parameter accessors of [`Call`] mark each field that they return, so handlers need no extra code. A warning is not enough
//! for a field that restricts access: its handler must enforce it, or [refuse](Call::refuse_any) it before anything is changed.
//!
//! Use `raw` instead of `body.get`, `mark_nested_read` for nested objects, and `refuse_any` for an unsupported restriction.
//! Stored settings of JWT, Kubernetes and certificate mounts are listed in `auth/external/schema.rs`.

mod defaults;
mod differences;

use super::call::{Call, Verb};
use super::reply::{Envelope, Refusal, Reply};
use defaults::is_default;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Limits on the number of fields that a warning names, and on the length of each name.
const NAMES_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 64;

/// What the handler of one request has done with its fields.
#[derive(Default)]
pub(super) struct FieldUsage(Mutex<Usage>);

#[derive(Default)]
struct Usage {
    read: BTreeSet<String>,
    /// Whether the whole body is the user's data.
    is_body_read: bool,
    /// Fields inside other fields that nothing reads, such as `options.cass`.
    nested: BTreeSet<String>,
    warnings: Vec<String>,
}

impl Call {
    /// Starts tracking. What was read before, to route the request, does not count as used.
    pub(super) fn track_fields(&mut self) {
        self.usage = Some(Arc::default());
    }

    /// Copies the request with a body that replaces the client's. Fields read from it are marked as used, unlike with
    /// [`Call::with_body`].
    pub(super) fn rewritten(&self, body: Map<String, Value>) -> Call {
        let mut call = self.with_body(body);
        call.query = self.query.clone();
        call.usage = self.usage.clone();
        call
    }

    /// Restricts the request to the fields in `names`, for the endpoint of a single setting such as `users/ana/password`. A Vault
    /// policy that allows this path must not allow changing other settings. Tokens without Vault policies are not restricted,
    /// because native rules cover the whole user or role.
    pub(super) fn limited_to(&self, names: &[&str]) -> Call {
        let mut call = self.rewritten(self.body.clone());
        if self.acl().is_some() {
            call.body.retain(|name, _| names.contains(&name.as_str()));
            call.query.retain(|name, _| names.contains(&name.as_str()));
        }
        call
    }

    /// A field of the body, as it was sent.
    pub(super) fn raw(&self, name: &str) -> Option<&Value> {
        self.body.get(name).inspect(|_| self.mark_read(name))
    }

    /// Returns the body and marks all of it as used, for endpoints where it is the user's data.
    pub(super) fn whole_body(&self) -> &Map<String, Value> {
        self.with_usage(|usage| usage.is_body_read = true);
        &self.body
    }

    pub(super) fn mark_read(&self, name: &str) {
        self.with_usage(|usage| usage.read.insert(name.to_owned()));
    }

    pub(super) fn was_read(&self, name: &str) -> bool {
        self.with_usage(|usage| usage.read.contains(name)).unwrap_or(false)
    }

    /// Declares which fields are used in the object `parent`, or in each object of that list.
    pub(super) fn mark_nested_read(&self, parent: &str, used: &[&str]) {
        let objects = match self.raw(parent) {
            Some(Value::Array(items)) => items.as_slice(),
            other => other.map(std::slice::from_ref).unwrap_or_default(),
        };
        let fields = objects.iter().filter_map(Value::as_object).flatten();
        let unused = fields.filter(|(name, value)| !used.contains(&name.as_str()) && !is_default(name, value));
        let names: Vec<String> = unused.take(NAMES_MAX).map(|(name, _)| format!("{parent}.{}", truncate_name(name))).collect();
        self.with_usage(|usage| usage.nested.extend(names));
    }

    /// Adds a warning to the response, if the request succeeds.
    pub(super) fn warn(&self, warning: impl Into<String>) {
        self.with_usage(|usage| usage.warnings.push(warning.into()));
    }

    /// Passes on the warnings of a service.
    pub(super) fn warn_all(&self, warnings: impl IntoIterator<Item = String>) {
        self.with_usage(|usage| usage.warnings.extend(warnings));
    }

    /// Whether the request has this field with a value other than its default. This does not count as a use.
    pub(super) fn is_set(&self, name: &str) -> bool {
        self.peek(name).is_some_and(|value| !is_default(name, &value))
    }

    /// Refuses a request that asks for one of these unsupported settings. `advice` says what to do instead.
    pub(super) fn refuse_any(&self, names: &[&str], advice: &str) -> Result<(), Refusal> {
        match names.iter().find(|name| self.is_set(name)) {
            Some(name) => Err(Refusal::invalid(format!("{name} is not supported. {advice}"))),
            None => Ok(()),
        }
    }

    fn with_usage<T>(&self, change: impl FnOnce(&mut Usage) -> T) -> Option<T> {
        Some(change(&mut self.usage.as_ref()?.0.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Some clients repeat the name that is in the path.
    fn repeats_path(&self, name: &str, value: &Value) -> bool {
        let is_name = ["backend", "id", "name", "path", "role", "role_name", "username"].contains(&name);
        is_name
            && value.as_str().is_some_and(|text| format!("/{}/", self.path).contains(&format!("/{}/", text.trim_matches('/'))))
    }
}

/// Returns all warnings for a request and its reply.
pub(super) fn warnings(call: &Call, reply: &Reply) -> Vec<String> {
    let mut warnings = if call.body.is_empty() { Vec::new() } else { differences::warnings(call, reply) };
    let usage = call.with_usage(std::mem::take).unwrap_or_default();
    let is_unused =
        |name: &str, value: &Value| !usage.read.contains(name) && !is_default(name, value) && !call.repeats_path(name, value);
    let in_body = call.body.iter().filter(|(name, value)| !usage.is_body_read && is_unused(name, value)).map(|(name, _)| name);
    let in_query = call.query.iter().filter(|(name, text)| is_unused(name, &text.as_str().into())).map(|(name, _)| name);
    let ignored = in_body.chain(in_query).chain(&usage.nested).take(NAMES_MAX);
    let ignored: Vec<&str> = ignored.map(|name| truncate_name(name)).collect();
    if !ignored.is_empty() {
        // OpenBao's clients match on this message.
        warnings.push(format!("Endpoint ignored these unrecognized parameters: [{}]", ignored.join(" ")));
    }
    warnings.extend(usage.warnings);
    warnings
}

/// Adds warnings to a response. Files and plain text cannot carry them, and status pages are meant for probes.
pub(super) fn attach(call: &Call, reply: Reply, warnings: Vec<String>) -> Reply {
    match reply {
        reply if warnings.is_empty() => reply,
        Reply::NoContent => Envelope { warnings, ..Envelope::default() }.into(),
        Reply::Enveloped(mut envelope) => {
            envelope.warnings.extend(warnings);
            Reply::Enveloped(envelope)
        }
        Reply::Json(code, Value::Object(mut body)) if call.verb != Verb::Read => {
            let earlier = body.get("warnings").and_then(Value::as_array).cloned().unwrap_or_default();
            body.insert("warnings".to_owned(), earlier.into_iter().chain(warnings.into_iter().map(Value::from)).collect());
            Reply::Json(code, body.into())
        }
        reply => reply,
    }
}

/// Whether a field contains an identity template, such as `{{identity.entity.name}}`.
pub(super) fn has_template(value: &Value) -> bool {
    value.to_string().contains("{{")
}

fn truncate_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
}
