//! Keys and certificates of an authority: made, imported, deleted.

use super::Desk;
use super::encoding::{Format, add_key, wish};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Envelope, Refusal};
use crate::vault::times::of_go;
use proto::v1;
use serde_json::{Map, Value, json};

/// A root, or a request that another authority signs. `kind` is `internal` or `exported`.
pub(super) async fn generate(desk: &Desk<'_>, kind: &str, intermediate: bool) -> Result<Answer, Refusal> {
    let (call, format) = (desk.call, Format::of(desk.call)?);
    let (exported, key) = match kind {
        "exported" => (true, String::new()),
        "internal" => (false, String::new()),
        "existing" => (false, call.nonempty_text("key_ref")?.unwrap_or_else(|| "default".to_owned())),
        "kms" => return Err(Refusal::bad("externally managed keys are not supported")),
        _ => {
            return Err(Refusal::bad(
                "the \"exported\" path parameter must be \"internal\", \"existing\", exported\" or \"kms\"",
            ));
        }
    };
    let mut wish = wish(desk, true)?;
    let mut warnings = Vec::new();
    let ttl_ms = if wish.ttl_ms == 0 { desk.ttl_ms } else { wish.ttl_ms };
    if ttl_ms > desk.ttl_ms_max && !intermediate {
        let (asked, most) = (of_go(ttl_ms), of_go(desk.ttl_ms_max));
        warnings.push(format!("TTL \"{asked}\" is longer than permitted maxTTL \"{most}\", so maxTTL is being used"));
    }
    wish.ttl_ms = ttl_ms;
    let asked = v1::CreatePkiRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        wish: Some(wish),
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
    let made = desk.service().create(asked).await?.into_inner();
    let key = made.key.clone().unwrap_or_default();
    if let Some(issuer) = &made.issuer {
        warnings.extend(desk.follow(&issuer.id).await);
    }
    let mut data = if intermediate { requested(&made, format) } else { rooted(&made, format) };
    data.insert("key_id".into(), key.id.into());
    if exported {
        add_key(&mut data, call, format, &made.private_key, (&key.r#type, key.bits))?;
    }
    Ok(Envelope { data: data.into(), warnings, ..Envelope::default() }.into())
}

/// How many authorities there may be below; -1 is any number.
pub(super) fn path_length(call: &Call) -> Result<Option<u32>, Refusal> {
    let said = call.nonempty_text("max_path_length")?.filter(|text| text != "-1");
    said.map(|text| text.parse().map_err(|_| Refusal::bad("max_path_length must be a number"))).transpose()
}

fn requested(made: &v1::CreatePkiResponse, format: Format) -> Map<String, Value> {
    Map::from_iter([("csr".to_owned(), format.write(&made.request).into())])
}

fn rooted(made: &v1::CreatePkiResponse, format: Format) -> Map<String, Value> {
    let (issuer, key) = (made.issuer.clone().unwrap_or_default(), made.key.clone().unwrap_or_default());
    let certificate = format.write(&issuer.certificate);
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

/// Certificates with their keys, or for keys that are here.
pub(super) async fn import(desk: &Desk<'_>, signed: bool) -> Result<Answer, Refusal> {
    let call = desk.call;
    let bundle = match (call.nonempty_text("pem_bundle")?, call.nonempty_text("certificate")?) {
        (Some(_), Some(_)) => return Err(Refusal::bad("'pem_bundle' and 'certificate' parameters were both provided")),
        (None, None) => return Err(Refusal::bad("'pem_bundle' and 'certificate' parameters were empty")),
        (Some(text), None) | (None, Some(text)) => text,
    };
    let (environment, authority) = (desk.environment.clone(), desk.authority.clone());
    let asked = v1::ImportPkiRequest { environment, authority, bundle, signed, ..v1::ImportPkiRequest::default() };
    let taken = desk.service().import(asked).await?.into_inner();
    let known = desk.known().unwrap_or_default();
    let mut signing =
        taken.issuers.iter().filter(|id| known.issuer(id).is_some_and(|issuer| known.keys.contains_key(&issuer.key)));
    // Of several new issuers, the client has not said which is to be the default.
    let warnings = match (signing.next(), signing.next()) {
        (Some(issuer), None) => desk.follow(issuer).await.into_iter().collect(),
        _ => Vec::new(),
    };
    let mapping = taken.issuers.iter().chain(&taken.known_issuers).map(|id| {
        let key = known.issuer(id).filter(|issuer| known.keys.contains_key(&issuer.key));
        (id.clone(), Value::from(key.map(|issuer| issuer.key.to_string()).unwrap_or_default()))
    });
    let told = |ids: &Vec<String>| if ids.is_empty() { Value::Null } else { json!(ids) };
    let data = json!({
        "mapping": mapping.collect::<Map<_, _>>(),
        "imported_keys": told(&taken.keys),
        "imported_issuers": told(&taken.issuers),
        "existing_keys": told(&taken.known_keys),
        "existing_issuers": told(&taken.known_issuers),
    });
    Ok(Envelope { data, warnings, ..Envelope::default() }.into())
}

/// Adds a key without a certificate. `kind` is `internal` or `exported` for a new key, and `None` for an import.
pub(super) async fn add_key_alone(desk: &Desk<'_>, kind: Option<&str>) -> Result<Answer, Refusal> {
    let call = desk.call;
    let text = |name: &str| Ok::<_, Refusal>(call.text(name)?.unwrap_or_default());
    let (environment, authority, key_name) = (desk.environment.clone(), desk.authority.clone(), text("key_name")?);
    let Some(kind) = kind else {
        let bundle = text("pem_bundle")?;
        let asked = v1::ImportPkiRequest { environment, authority, bundle, key_only: true, key_name, ..Default::default() };
        let taken = desk.service().import(asked).await?.into_inner();
        let id = taken.keys.into_iter().chain(taken.known_keys).next().unwrap_or_default();
        let key = desk.known().unwrap_or_default().key(&id).cloned().ok_or_else(Refusal::missing)?;
        let family = key.kind.family.word();
        return Ok(Answer::data(json!({ "key_id": key.id.as_str(), "key_name": key.name, "key_type": family })));
    };
    if !["internal", "exported"].contains(&kind) {
        return Err(Refusal::bad("to create a key, use keys/generate/internal or keys/generate/exported"));
    }
    let asked = v1::CreatePkiRequest {
        environment,
        authority,
        r#type: text("key_type")?,
        bits: call.number_u32("key_bits")?.unwrap_or(0),
        exported: kind == "exported",
        key_only: true,
        key_name,
        ..Default::default()
    };
    let made = desk.service().create(asked).await?.into_inner();
    let key = made.key.unwrap_or_default();
    let mut data = json!({ "key_id": key.id, "key_name": key.name, "key_type": key.r#type });
    if kind == "exported" {
        data["private_key"] = made.private_key.trim_end().into();
    }
    Ok(Answer::data(data))
}

pub(super) async fn delete_all(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let asked = v1::DeletePkiRequest {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
        issuers: true,
        ..v1::DeletePkiRequest::default()
    };
    desk.service().delete(asked).await?;
    desk.forget("issuer").await?;
    let warning = "DELETE /root deletes all keys and issuers; DELETE /key/:key_ref and DELETE /issuer/:issuer_ref delete one";
    Ok(Answer::done(vec![warning.to_owned()]))
}
