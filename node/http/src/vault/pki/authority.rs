//! Generates, imports and deletes the keys and certificates of a CA.

use super::PkiContext;
use super::encoding::{Format, add_key, parse_spec};
use crate::vault::call::Call;
use crate::vault::reply::{Envelope, Refusal, Reply};
use crate::vault::times::go_duration;
use proto::v1;
use serde_json::{Map, Value, json};

/// Generates a root certificate, or a CSR for an intermediate CA. `kind` is `internal`, `exported` or `existing`.
pub(super) async fn generate(ctx: &PkiContext<'_>, kind: &str, intermediate: bool) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let format = Format::parse(ctx.call)?;
    let (exported, key) = match kind {
        "exported" => (true, String::new()),
        "internal" => (false, String::new()),
        "existing" => (false, call.nonempty_text("key_ref")?.unwrap_or_else(|| "default".to_owned())),
        "kms" => return Err(Refusal::invalid("externally managed keys are not supported")),
        _ => {
            return Err(Refusal::invalid(
                "the \"exported\" path parameter must be \"internal\", \"existing\", exported\" or \"kms\"",
            ));
        }
    };
    let mut spec = parse_spec(ctx, true)?;
    let mut warnings = Vec::new();
    let ttl_ms = if spec.ttl_ms == 0 { ctx.ttl_ms } else { spec.ttl_ms };
    if ttl_ms > ctx.ttl_ms_max && !intermediate {
        let request = go_duration(ttl_ms);
        let max = go_duration(ctx.ttl_ms_max);
        warnings.push(format!("TTL \"{request}\" is longer than permitted maxTTL \"{max}\", so maxTTL is being used"));
    }
    spec.ttl_ms = ttl_ms;
    let request = v1::CreatePkiRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        wish: Some(spec),
        r#type: call.text("key_type")?.unwrap_or_default(),
        bits: call.number_u32("key_bits")?.unwrap_or(0),
        intermediate,
        exported,
        path_length: path_length(call)?,
        domains: call.texts("permitted_dns_domains")?.unwrap_or_default(),
        issuer_name: call.text("issuer_name")?.unwrap_or_default(),
        key_name: call.text("key_name")?.unwrap_or_default(),
        key,
        key_only: false,
        renews: String::new(),
    };
    let created = ctx.service().create(request).await?.into_inner();
    let key = created.key.clone().unwrap_or_default();
    if let Some(issuer) = &created.issuer {
        warnings.extend(ctx.follow_latest(&issuer.id).await);
    }
    let mut data = if intermediate { csr_response(&created, format) } else { root_response(&created, format) };
    data.insert("key_id".into(), key.id.into());
    if exported {
        add_key(&mut data, call, format, &created.private_key, (&key.r#type, key.bits))?;
    }
    Ok(Envelope { data: data.into(), warnings, ..Envelope::default() }.into())
}

/// Parses `max_path_length`, the maximum depth of subordinate CAs. -1 means unlimited.
pub(super) fn path_length(call: &Call) -> Result<Option<u32>, Refusal> {
    let value = call.nonempty_text("max_path_length")?.filter(|text| text != "-1");
    value.map(|text| text.parse().map_err(|_| Refusal::invalid("max_path_length must be a number"))).transpose()
}

fn csr_response(created: &v1::CreatePkiResponse, format: Format) -> Map<String, Value> {
    Map::from_iter([("csr".to_owned(), format.encode(&created.request).into())])
}

fn root_response(created: &v1::CreatePkiResponse, format: Format) -> Map<String, Value> {
    let issuer = created.issuer.clone().unwrap_or_default();
    let key = created.key.clone().unwrap_or_default();
    let certificate = format.encode(&issuer.certificate);
    let data = json!({
        "expiration": issuer.ends_at_ms / 1000,
        "serial_number": issuer.serial,
        "certificate": certificate,
        "issuing_ca": certificate,
        "issuer_id": issuer.id,
        "issuer_name": issuer.name,
        "key_name": key.name,
    });
    data.as_object().cloned().unwrap_or_default()
}

/// Imports CA certificates, either with their keys or for keys that are already stored.
pub(super) async fn import(ctx: &PkiContext<'_>, signed: bool) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let bundle = match (call.nonempty_text("pem_bundle")?, call.nonempty_text("certificate")?) {
        (Some(_), Some(_)) => return Err(Refusal::invalid("'pem_bundle' and 'certificate' parameters were both provided")),
        (None, None) => return Err(Refusal::invalid("'pem_bundle' and 'certificate' parameters were empty")),
        (Some(text), None) | (None, Some(text)) => text,
    };
    let environment = ctx.environment.clone();
    let authority = ctx.authority.clone();
    let request = v1::ImportPkiRequest { environment, authority, bundle, signed, ..v1::ImportPkiRequest::default() };
    let imported = ctx.service().import(request).await?.into_inner();
    let ca = ctx.local_ca().unwrap_or_default();
    let mut with_key = imported.issuers.iter().filter(|id| ca.issuer(id).is_some_and(|issuer| ca.keys.contains_key(&issuer.key)));
    // With several new issuers, it is ambiguous which should become the default.
    let warnings = match (with_key.next(), with_key.next()) {
        (Some(issuer), None) => ctx.follow_latest(issuer).await.into_iter().collect(),
        _ => Vec::new(),
    };
    let mapping = imported.issuers.iter().chain(&imported.known_issuers).map(|id| {
        let key = ca.issuer(id).filter(|issuer| ca.keys.contains_key(&issuer.key));
        (id.clone(), Value::from(key.map(|issuer| issuer.key.to_string()).unwrap_or_default()))
    });
    let or_null = |ids: &Vec<String>| if ids.is_empty() { Value::Null } else { json!(ids) };
    let data = json!({
        "mapping": mapping.collect::<Map<_, _>>(),
        "imported_keys": or_null(&imported.keys),
        "imported_issuers": or_null(&imported.issuers),
        "existing_keys": or_null(&imported.known_keys),
        "existing_issuers": or_null(&imported.known_issuers),
    });
    Ok(Envelope { data, warnings, ..Envelope::default() }.into())
}

/// Adds a key without a certificate. `kind` is `internal` or `exported` for a new key, and `None` for an import.
pub(super) async fn add_standalone_key(ctx: &PkiContext<'_>, kind: Option<&str>) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let environment = ctx.environment.clone();
    let authority = ctx.authority.clone();
    let key_name = text("key_name")?;
    let Some(kind) = kind else {
        let bundle = text("pem_bundle")?;
        let request = v1::ImportPkiRequest { environment, authority, bundle, key_only: true, key_name, ..Default::default() };
        let imported = ctx.service().import(request).await?.into_inner();
        let id = imported.keys.into_iter().chain(imported.known_keys).next().unwrap_or_default();
        let key = ctx.local_ca().unwrap_or_default().key(&id).cloned().ok_or_else(Refusal::not_found)?;
        let family = key.kind.family.word();
        return Ok(Reply::data(json!({ "key_id": key.id.as_str(), "key_name": key.name, "key_type": family })));
    };
    if !["internal", "exported"].contains(&kind) {
        return Err(Refusal::invalid("to create a key, use keys/generate/internal or keys/generate/exported"));
    }
    let request = v1::CreatePkiRequest {
        environment,
        authority,
        r#type: text("key_type")?,
        bits: call.number_u32("key_bits")?.unwrap_or(0),
        exported: kind == "exported",
        key_only: true,
        key_name,
        ..Default::default()
    };
    let created = ctx.service().create(request).await?.into_inner();
    let key = created.key.unwrap_or_default();
    let mut data = json!({ "key_id": key.id, "key_name": key.name, "key_type": key.r#type });
    if kind == "exported" {
        data["private_key"] = created.private_key.trim_end().into();
    }
    Ok(Reply::data(data))
}

pub(super) async fn delete_all(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let request = v1::DeletePkiRequest {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        issuers: true,
        ..v1::DeletePkiRequest::default()
    };
    ctx.service().delete(request).await?;
    ctx.delete_verbatim("issuer").await?;
    let warning = "DELETE /root deletes all keys and issuers; DELETE /key/:key_ref and DELETE /issuer/:issuer_ref delete one";
    Ok(Reply::done(vec![warning.to_owned()]))
}
