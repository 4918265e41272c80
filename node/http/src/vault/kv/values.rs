//! `data/` and `subkeys/`: reads, writes and patches KV values.

use super::secret::{KvAttributes, KvSecret};
use super::{ATTEMPTS_MAX, Target, client};
use crate::vault::reply::{Refusal, Reply, Source};
use crate::vault::times::rfc3339_ms;
use axum::http::StatusCode;
use base64::Engine as _;
use node_core::status::http_status;
use node_domain::ids::{EnvironmentName, SecretId};
use node_domain::secret::VersionState;
use proto::v1;
use serde_json::{Map, Value, json};
use tonic::{Code, Status};

/// A number that no version has.
const NO_VERSION: u64 = u64::MAX;

/// The maximum nesting depth of a patch.
const DEPTH_MAX: usize = 32;

/// Whether a service failed because of the stored state (not found, conflict or gone), rather than the caller or the request.
pub(super) fn is_state_error(status: &Status) -> bool {
    matches!(http_status(status), StatusCode::NOT_FOUND | StatusCode::CONFLICT | StatusCode::GONE)
}

/// Converts a value to Vault's `data`. An unstructured value becomes the field `value`, or `value_base64` if it is not UTF-8.
fn to_data(value: Option<v1::Value>) -> Result<Map<String, Value>, Refusal> {
    match value.and_then(|value| value.kind) {
        Some(v1::value::Kind::Fields(fields)) => {
            let fields = fields.json.into_iter().map(|(name, json)| Ok((name, serde_json::from_str(&json)?)));
            fields.collect::<Result<_, serde_json::Error>>().map_err(|_| {
                Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec!["a field of the value is not JSON".into()]).recorded()
            })
        }
        Some(v1::value::Kind::Bytes(bytes)) => Ok(match std::str::from_utf8(&bytes) {
            Ok(text) => [("value".to_owned(), text.into())].into_iter().collect(),
            Err(_) => [("value_base64".to_owned(), base64::engine::general_purpose::STANDARD.encode(&bytes).into())]
                .into_iter()
                .collect(),
        }),
        None => Ok(Map::new()),
    }
}

/// Converts a native read response, such as one that a Holdfast client wrapped, to KV's `data` and `metadata`.
pub(in crate::vault) fn to_kv_response(read: v1::GetResponse) -> Result<Value, Refusal> {
    let version = read.version.unwrap_or_default();
    let metadata = json!({ "version": version.version, "created_time": rfc3339_ms(version.created_at_ms) });
    Ok(json!({ "data": to_data(read.value)?, "metadata": metadata }))
}

/// A value that was read.
pub(super) struct ReadResult {
    pub(super) data: Map<String, Value>,
    /// The version's metadata.
    pub(super) metadata: Value,
    pub(super) source: Option<Source>,
}

fn fields<'a>(data: impl IntoIterator<Item = (&'a String, &'a Value)>) -> v1::Fields {
    v1::Fields { json: data.into_iter().map(|(name, value)| (name.clone(), value.to_string())).collect() }
}

impl Target<'_> {
    /// Reads a version, numbered as Vault clients see it. 0 is the newest.
    pub(super) fn get(&self, number: u64) -> impl Future<Output = Result<ReadResult, Refusal>> + Send {
        async move {
            let mut tries = ATTEMPTS_MAX;
            loop {
                tries -= 1;
                let offset = self.version_offset();
                let version = if number == 0 { 0 } else { number.saturating_add(offset) };
                let request = v1::GetRequest { environment: self.environment.clone(), path: self.path.clone(), version };
                let response = self.call.requester().read(request).await;
                let stored = self.stored();
                // The secret was removed, and perhaps recreated, during the read.
                if number > 0 && stored.as_ref().map_or(0, |stored| stored.attrs.version_offset) != offset && tries > 0 {
                    continue;
                }
                let response = response.map_err(|status| {
                    if is_state_error(&status) { read_error(stored.as_ref(), number) } else { status.into() }
                })?;
                let found = response.version.as_ref().map_or(0, |version| version.version);
                let stored = stored.ok_or_else(Refusal::not_found)?;
                // This version is hidden from Vault clients: it was removed, or is the placeholder of a metadata-only secret.
                if found <= stored.attrs.version_offset {
                    return Err(Refusal::not_found());
                }
                let metadata = stored
                    .version(found.saturating_sub(stored.attrs.version_offset))
                    .map(|(number, version)| stored.version_metadata(number, version));
                let source = EnvironmentName::parse(&self.environment).ok().map(|env| (env, stored.secret.id, found));
                return Ok(ReadResult { data: to_data(response.value)?, metadata: metadata.unwrap_or_default(), source });
            }
        }
    }

    pub(super) fn put(&self, data: &Map<String, Value>, cas: Option<u64>) -> impl Future<Output = Result<Reply, Refusal>> + Send {
        async move {
            let mut tries = ATTEMPTS_MAX;
            let mut with_metadata = true;
            loop {
                tries -= 1;
                let stored = self.stored();
                let offset = stored.as_ref().map_or(0, |stored| stored.attrs.version_offset);
                let expect =
                    cas.map(|cas| v1::Expectation { kind: Some(v1::expectation::Kind::Version(cas.saturating_add(offset))) });
                let metadata = self.inherited_metadata(stored.as_ref()).filter(|_| with_metadata);
                let has_metadata = metadata.is_some();
                let put = v1::PutRequest {
                    environment: self.environment.clone(),
                    path: self.path.clone(),
                    value: Some(v1::Value { kind: Some(v1::value::Kind::Fields(fields(data))) }),
                    expect,
                    metadata,
                    allow_empty: true,
                    ..Default::default()
                };
                match client!(self.call.requester(), secrets_client::SecretsClient).put(put).await {
                    Ok(put) => return self.write_response(put.into_inner()),
                    // Writing only the value needs fewer permissions.
                    Err(status) if has_metadata && status.code() == Code::PermissionDenied => {
                        if self.settings.ttl_ms > 0 {
                            self.call.warn("delete_version_after of the mount was not applied: the token may not change this secret's metadata");
                        }
                        tries += 1;
                        with_metadata = false;
                    }
                    Err(status) if cas.is_some() && is_state_error(&status) && self.version_offset() != offset && tries > 0 => {}
                    Err(status) => return Err(write_error(status, cas)),
                }
            }
        }
    }

    /// Returns the metadata that applies the mount's settings to this secret, or `None` if it is up to date.
    fn inherited_metadata(&self, stored: Option<&KvSecret>) -> Option<v1::Metadata> {
        let current =
            stored.map(|stored| (stored.secret.about.max_versions, stored.secret.about.ttl_ms.unwrap_or(0))).unwrap_or_default();
        let own = stored.map(KvSecret::own_retention).unwrap_or_default();
        let effective = self.settings.combine(own.0, own.1);
        (effective != current).then(|| {
            let attrs = KvAttributes {
                own_retention: (effective != own).then_some(own),
                ..stored.map(|stored| stored.attrs.clone()).unwrap_or_default()
            };
            // A new secret has no version offset, which is the only attribute that uses the id.
            let id = stored.map_or(SecretId(0), |stored| stored.secret.id);
            let entries = attrs.embed(id, stored.map(KvSecret::custom).unwrap_or_default()).into_iter().collect();
            v1::Metadata {
                max_versions: Some(effective.0),
                ttl_ms: Some(effective.1),
                custom: Some(v1::Custom { entries }),
                ..Default::default()
            }
        })
    }

    /// The response to a write, with the service's warning about it.
    fn write_response(&self, put: v1::PutResponse) -> Result<Reply, Refusal> {
        self.call.warn_all(put.warning_text(&self.path));
        self.version_response(put.version)
    }

    fn version_response(&self, version: u64) -> Result<Reply, Refusal> {
        let stored = self.stored().ok_or_else(Refusal::not_found)?;
        let number = version.saturating_sub(stored.attrs.version_offset);
        // Concurrent writers may already have removed this version.
        let body =
            stored.version(number).filter(|_| number > 0).map(|(number, version)| stored.version_metadata(number, version));
        Ok(Reply::data(body.unwrap_or_else(|| json!({ "version": number, "destroyed": false, "deletion_time": "" }))))
    }

    /// The version that the client expects.
    fn cas(&self) -> Result<Option<u64>, Refusal> {
        let invalid = || Refusal::invalid("error parsing check-and-set parameter");
        self.call.mark_nested_read("options", &["cas"]);
        let cas = match self.call.object("options")?.and_then(|options| options.get("cas")) {
            None | Some(Value::Null) => None,
            Some(Value::Number(number)) => Some(number.as_i64().ok_or_else(invalid)?),
            Some(Value::String(text)) => Some(text.parse().map_err(|_| invalid())?),
            Some(_) => return Err(invalid()),
        };
        // A negative version never matches.
        Ok(cas.map(|cas| u64::try_from(cas).unwrap_or(NO_VERSION)))
    }

    /// Like `cas`, but also returns whether a required value is missing. The write is then still attempted, with a version that
    /// never matches, so that a caller without write permission is denied and does not learn that the secret exists.
    fn required_cas(&self) -> Result<(Option<u64>, bool), Refusal> {
        let cas = self.cas()?;
        let is_required = self.settings.cas_required || self.stored().is_some_and(|stored| stored.attrs.cas_required);
        let is_missing = cas.is_none() && is_required;
        Ok((if is_missing { Some(NO_VERSION) } else { cas }, is_missing))
    }

    fn request_data(&self) -> Result<Map<String, Value>, Refusal> {
        match self.call.raw("data") {
            None => Err(Refusal::invalid("no data provided")),
            Some(Value::Null) => Ok(Map::new()),
            Some(Value::Object(data)) => Ok(data.clone()),
            Some(_) => Err(Refusal::invalid("error converting input for field \"data\": expected a map")),
        }
    }
}

fn read_error(stored: Option<&KvSecret>, number: u64) -> Refusal {
    let version = stored.and_then(|stored| Some((stored, stored.version(number)?)));
    version.map_or_else(Refusal::not_found, |(stored, (number, version))| {
        Refusal::gone(json!({ "data": null, "metadata": stored.version_metadata(number, version) }))
    })
}

/// Returns why a patch cannot apply, if the secret is missing, `cas` does not match, or the newest version is not live.
fn patch_error(stored: Option<&KvSecret>, cas: Option<u64>) -> Option<Refusal> {
    let Some(stored) = stored.filter(|stored| stored.exists()) else { return Some(Refusal::not_found()) };
    if cas.is_some_and(|cas| cas != stored.newest()) {
        return Some(Refusal::cas_mismatch());
    }
    match stored.version(0) {
        None => Some(Refusal::not_found()),
        Some((_, version)) if version.state == VersionState::Live => None,
        Some((number, version)) => Some(Refusal::gone(stored.version_metadata(number, version))),
    }
}

/// Reports a version mismatch as a missing `cas` parameter. Other errors are unchanged.
fn missing_cas_error(refusal: Refusal) -> Refusal {
    if refusal.is_cas_mismatch { Refusal::invalid("check-and-set parameter required for this call").recorded() } else { refusal }
}

/// Converts the error of a check-and-set write. A version mismatch and changed value rules are both HTTP conflicts, but only the
/// mismatch is a failed precondition in gRPC.
fn write_error(status: Status, cas: Option<u64>) -> Refusal {
    if cas.is_some() && status.code() == Code::FailedPrecondition && http_status(&status) == StatusCode::CONFLICT {
        return Refusal::cas_mismatch();
    }
    status.into()
}

pub(super) async fn read(target: &Target<'_>) -> Result<Reply, Refusal> {
    let ReadResult { data, metadata, source } = target.get(target.call.number("version")?.unwrap_or(0)).await?;
    // `json!` would copy both.
    let body = Map::from_iter([("data".to_owned(), data.into()), ("metadata".to_owned(), metadata)]);
    Ok(Reply::secret(body.into(), source))
}

pub(super) async fn write(target: &Target<'_>) -> Result<Reply, Refusal> {
    let data = target.request_data()?;
    let (cas, is_missing) = target.required_cas()?;
    let put = target.put(&data, cas).await;
    if is_missing { put.map_err(missing_cas_error) } else { put }
}

/// Applies a JSON merge patch (RFC 7396).
pub(super) async fn patch(target: &Target<'_>) -> Result<Reply, Refusal> {
    if !target.call.is_merge_patch {
        let why = "PATCH requires Content-Type of application/merge-patch+json".into();
        return Err(Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, vec![why]));
    }
    let change = target.request_data()?;
    let (cas, is_missing) = target.required_cas()?;
    let patched = apply_patch(target, &change, cas).await;
    if is_missing { patched.map_err(missing_cas_error) } else { patched }
}

/// Patches the secret, and retries after a concurrent change unless the client set `cas`.
async fn apply_patch(target: &Target<'_>, change: &Map<String, Value>, cas: Option<u64>) -> Result<Reply, Refusal> {
    let mut tries = ATTEMPTS_MAX;
    loop {
        tries -= 1;
        let patched = if change.values().any(Value::is_object) {
            let (merged, version) = merge_into_newest(target, change, cas).await?;
            target.put(&merged, Some(version)).await
        } else {
            patch_whole_fields(target, change, cas).await
        };
        match patched {
            // Another write won the race.
            Err(refusal) if cas.is_none() && tries > 0 && refusal.is_cas_mismatch => {}
            patched => return patched,
        }
    }
}

/// Merges a nested patch into the newest version, and returns the result with that version's number.
async fn merge_into_newest(
    target: &Target<'_>,
    change: &Map<String, Value>,
    cas: Option<u64>,
) -> Result<(Map<String, Value>, u64), Refusal> {
    let ReadResult { data, metadata, .. } = match target.get(0).await {
        Err(refusal) if refusal.code == StatusCode::NOT_FOUND => {
            return Err(patch_error(target.stored().as_ref(), cas).unwrap_or(refusal));
        }
        read => read?,
    };
    let version = metadata["version"].as_u64().unwrap_or(0);
    if cas.is_some_and(|cas| cas != version) {
        return Err(Refusal::cas_mismatch());
    }
    Ok((merge_fields(data, change, DEPTH_MAX)?, version))
}

/// Sets and removes top-level fields with a native patch, which does not need to read the current value.
async fn patch_whole_fields(target: &Target<'_>, change: &Map<String, Value>, cas: Option<u64>) -> Result<Reply, Refusal> {
    let (removed, set): (Vec<_>, Vec<_>) = change.iter().partition(|(_, value)| value.is_null());
    let stored = target.stored();
    let offset = stored.as_ref().map_or(0, |stored| stored.attrs.version_offset);
    // Without a visible version there is nothing to patch, so expect a version that never matches.
    let is_hidden = stored.is_some_and(|stored| stored.newest() == 0);
    let expected = match cas {
        Some(0) => Some(NO_VERSION),
        None if is_hidden => Some(NO_VERSION),
        cas => cas.map(|cas| cas.saturating_add(offset)),
    };
    let patch = v1::PatchRequest {
        environment: target.environment.clone(),
        path: target.path.clone(),
        set: Some(fields(set)),
        remove: removed.into_iter().map(|(name, _)| name.clone()).collect(),
        expect: expected.map(|version| v1::Expectation { kind: Some(v1::expectation::Kind::Version(version)) }),
        allow_empty: true,
    };
    match client!(target.call.requester(), secrets_client::SecretsClient).patch(patch).await {
        Ok(patched) => target.write_response(patched.into_inner()),
        Err(status) if is_state_error(&status) => {
            Err(patch_error(target.stored().as_ref(), cas).unwrap_or_else(|| write_error(status, expected)))
        }
        Err(status) => Err(status.into()),
    }
}

/// Merges `change` into `value`.
fn merge(value: Value, change: &Value, depth: usize) -> Result<Value, Refusal> {
    let Value::Object(change) = change else { return Ok(change.clone()) };
    let fields = match value {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    merge_fields(fields, change, depth).map(Value::Object)
}

/// Merges `change` into `fields`, at most `depth` levels deep.
fn merge_fields(
    mut fields: Map<String, Value>,
    change: &Map<String, Value>,
    depth: usize,
) -> Result<Map<String, Value>, Refusal> {
    if depth == 0 {
        return Err(Refusal::invalid(format!("a patch can be nested at most {DEPTH_MAX} levels deep")));
    }
    for (name, value) in change {
        let before = fields.remove(name).unwrap_or_default();
        if !value.is_null() {
            fields.insert(name.clone(), merge(before, value, depth - 1)?);
        }
    }
    Ok(fields)
}

/// Returns the field names of a secret without their values.
pub(super) async fn subkeys(target: &Target<'_>) -> Result<Reply, Refusal> {
    let depth = target.call.number("depth")?.filter(|depth| *depth > 0).and_then(|depth| usize::try_from(depth).ok());
    let read = target.get(target.call.number("version")?.unwrap_or(0)).await;
    let ReadResult { data, metadata, .. } = read.map_err(|refusal| refusal.with_data_as("subkeys"))?;
    let names = if data.is_empty() { json!({}) } else { names(&Value::Object(data), depth.unwrap_or(usize::MAX)) };
    Ok(Reply::data(json!({ "subkeys": names, "metadata": metadata })))
}

fn names(value: &Value, depth: usize) -> Value {
    match value {
        Value::Object(fields) if depth > 0 && !fields.is_empty() => {
            fields.iter().map(|(name, value)| (name.clone(), names(value, depth - 1))).collect::<Map<_, _>>().into()
        }
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::status::Refused;
    use node_domain::Rejection;
    use node_domain::ids::{Revision, SecretPath};

    #[test]
    fn a_refusal_that_names_a_secret_is_no_conflict_of_versions_whatever_that_is_called() {
        let path = SecretPath::parse("check-and-set/db").unwrap();
        let refused =
            |rejection: Rejection| missing_cas_error(write_error(Refused::from(rejection).into(), Some(NO_VERSION))).errors;
        assert_eq!(refused(Rejection::conflict(&path, 2, 1)), ["check-and-set parameter required for this call"]);
        let environment = "production".to_owned();
        let rule = "long".to_owned();
        let why = "it is too short".to_owned();
        let weak = Rejection::AgainstRule { path: path.to_string(), environment, rule, why };
        assert_eq!(refused(weak), ["rule long refuses the value of check-and-set/db in production: it is too short"]);
        let moved = Rejection::RulesMoved { path: path.to_string(), rules: Revision(8) };
        assert_eq!(refused(moved), ["the rules for check-and-set/db have changed at record 8: try again"]);
    }

    #[test]
    fn a_patch_is_merged_as_rfc_7396_says() {
        let cases = [
            (
                json!({"a": {"b": 1, "c": 2}}),
                json!({"a": {"b": null, "d": {"e": null, "f": 1}}}),
                json!({"a": {"c": 2, "d": {"f": 1}}}),
            ),
            (json!({"a": [1]}), json!({"a": {"b": 1}}), json!({"a": {"b": 1}})),
            (json!({"a": 1}), json!({"a": [null]}), json!({"a": [null]})),
        ];
        for (value, change, merged) in cases {
            assert_eq!(merge(value, &change, DEPTH_MAX).unwrap(), merged);
        }
        let deep = (0..=DEPTH_MAX).fold(json!(1), |inner, _| json!({ "a": inner }));
        assert!(merge(json!({}), &deep, DEPTH_MAX).is_err());
    }

    #[test]
    fn names_of_fields_tell_nothing_of_what_is_in_them() {
        let value = json!({"a": {"b": 1, "c": {"d": "s3cret"}}, "e": [1], "f": {}});
        assert_eq!(names(&value, usize::MAX), json!({"a": {"b": null, "c": {"d": null}}, "e": null, "f": null}));
        assert_eq!(names(&value, 1), json!({"a": null, "e": null, "f": null}));
    }

    #[test]
    fn a_value_without_fields_is_one_field() {
        let bytes = |bytes: &'static [u8]| Some(v1::Value { kind: Some(v1::value::Kind::Bytes(bytes.into())) });
        assert_eq!(to_data(bytes(b"hunter2")).unwrap()["value"], "hunter2");
        assert_eq!(to_data(bytes(&[0xff])).unwrap()["value_base64"], "/w==");
    }
}
