//! `roles/`: converts between Vault's PKI roles and native ones.

use super::PkiContext;
use super::encoding::parse_subject;
use super::mount_settings::USER_IDS;
use crate::vault::call::Call;
use crate::vault::fields::has_template;
use crate::vault::reply::{Refusal, Reply, ignore_code, invalid_if_missing, or_not_found};
use crate::vault::verbatim_settings::{JsonType, Setting};
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tonic::Code;

/// Vault's flags for extended key usages, each with its usage.
const FLAGS: [(&str, &str); 4] = [
    ("server_flag", "ServerAuth"),
    ("client_flag", "ClientAuth"),
    ("code_signing_flag", "CodeSigning"),
    ("email_protection_flag", "EmailProtection"),
];

/// Vault role fields that Holdfast does not support. They are rejected unless empty, false or zero.
const UNSUPPORTED: [&str; 9] = [
    "allow_globs_in_identity_templates",
    "allow_token_displayname",
    "allowed_ip_sans_cidr",
    "ext_key_usage_oids",
    "policy_identifiers",
    "use_pss",
    "not_after",
    "not_before",
    "max_path_length",
];

/// Flags that turn on identity templates, each with the field that may then contain them.
const TEMPLATES: [(&str, &str); 2] =
    [("allowed_domains_template", "allowed_domains"), ("allowed_uri_sans_template", "allowed_uri_sans")];

const SETTINGS: &[Setting] = &[
    Setting::enforced("key_bits", JsonType::Number),
    Setting::enforced("key_usage", JsonType::List),
    Setting::enforced("ext_key_usage", JsonType::List),
    Setting::enforced("server_flag", JsonType::Flag),
    Setting::enforced("client_flag", JsonType::Flag),
    Setting::enforced("code_signing_flag", JsonType::Flag),
    Setting::enforced("email_protection_flag", JsonType::Flag),
    Setting::enforced("cn_validations", JsonType::List),
    Setting::enforced("not_before_duration", JsonType::Seconds),
    // These flags are accepted only if their fields contain no template.
    Setting::enforced("allowed_domains_template", JsonType::Flag),
    Setting::enforced("allowed_uri_sans_template", JsonType::Flag),
    Setting::unused("allowed_other_sans", JsonType::List, "requests with other_sans are refused"),
    Setting::unused("allowed_serial_numbers", JsonType::List, "requests with serial_number are refused"),
    Setting::unused("basic_constraints_valid_for_non_ca", JsonType::Flag, "every certificate has basic constraints"),
    Setting::unused("signature_bits", JsonType::Number, "the issuer's key determines the hash"),
];

impl PkiContext<'_> {
    fn role_request(&self, name: &str) -> v1::PkiRoleRequest {
        v1::PkiRoleRequest { environment: self.environment.clone(), authority: self.authority.clone(), name: name.to_owned() }
    }
}

pub(super) async fn list(ctx: &PkiContext<'_>) -> Result<Reply, Refusal> {
    let roles = ctx.service().list_roles(ctx.ca_request()).await?.into_inner().roles;
    Reply::keys(roles.into_iter().map(|role| role.name).collect())
}

pub(super) async fn read(ctx: &PkiContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let role = or_not_found(ctx.service().get_role(ctx.role_request(name)).await)?;
    let verbatim = ctx.load_verbatim(&format!("roles/{name}"), SETTINGS).await?;
    Ok(Reply::data(verbatim.overlay(to_response(&role, ctx.user_ids(name)))))
}

pub(super) async fn delete(ctx: &PkiContext<'_>, name: &str) -> Result<Reply, Refusal> {
    ignore_code(ctx.service().delete_role(ctx.role_request(name)).await, Code::NotFound)?;
    ctx.set_user_ids(name, &[]).await?;
    ctx.delete_verbatim(&format!("roles/{name}")).await?;
    Ok(Reply::NoContent)
}

/// A role with Vault's defaults.
fn default_role(ctx: &PkiContext<'_>, name: &str) -> v1::PkiRole {
    v1::PkiRole {
        environment: ctx.environment.clone(),
        authority: ctx.authority.clone(),
        name: name.to_owned(),
        localhost: true,
        wildcards: true,
        hosts_only: true,
        ips: true,
        r#type: "rsa".to_owned(),
        key_usages: ["DigitalSignature", "KeyAgreement", "KeyEncipherment"].map(str::to_owned).to_vec(),
        purposes: ["ServerAuth", "ClientAuth"].map(str::to_owned).to_vec(),
        ..v1::PkiRole::default()
    }
}

/// Replaces a role, or with `is_patch` changes only the given fields.
pub(super) async fn write(ctx: &PkiContext<'_>, name: &str, is_patch: bool) -> Result<Reply, Refusal> {
    let old = if is_patch {
        let read = ctx.service().get_role(ctx.role_request(name)).await;
        read.map_err(invalid_if_missing(format!("unable to fetch role entry to patch: {name}")))?.into_inner()
    } else {
        default_role(ctx, name)
    };
    let verbatim = ctx.load_verbatim(&format!("roles/{name}"), SETTINGS).await?;
    let completed = is_patch.then(|| verbatim.complete_request(&to_response(&old, Vec::new())));
    let request = completed.as_ref().unwrap_or(ctx.call);
    let role = apply_request(request, old)?;
    let ids = ctx.call.texts(USER_IDS)?.unwrap_or_else(|| if is_patch { ctx.user_ids(name) } else { Vec::new() });
    let before = ctx.user_ids(name);
    ctx.set_user_ids(name, &ids).await?;
    let put = ctx.service().put_role(role).await;
    if put.is_err() {
        // Roll back, so that a rejected write changes nothing.
        ctx.set_user_ids(name, &before).await?;
    }
    Ok(Reply::data(verbatim.store(request, to_response(&put?.into_inner(), ctx.user_ids(name))).await?))
}

fn check_supported(call: &Call) -> Result<(), Refusal> {
    for param in UNSUPPORTED {
        let is_unset = |value: &Value| match value {
            Value::Bool(flag) => !flag,
            Value::String(text) => ["", "false", "0"].contains(&text.as_str()),
            Value::Array(items) => items.is_empty(),
            Value::Number(number) => number.as_f64() == Some(0.0),
            _ => false,
        };
        if call.field(param).is_some_and(|value| !is_unset(&value)) {
            return Err(Refusal::invalid(format!("{param} is not supported")));
        }
    }
    for (flag, field) in TEMPLATES {
        if call.is_on(flag)? && call.peek(field).as_ref().is_some_and(has_template) {
            return Err(Refusal::invalid(format!("{flag} is not supported by Holdfast: create a separate role for each user")));
        }
    }
    if call.text("not_after_bound")?.is_some_and(|bound| !["", "permit"].contains(&bound.as_str())) {
        return Err(Refusal::invalid("not_after_bound is not supported: max_ttl limits the expiry of every certificate"));
    }
    let validations = call.texts("cn_validations")?.unwrap_or_default();
    match validations.iter().map(String::as_str).collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()[..] {
        [] | ["email", "hostname"] => {}
        ["disabled"] => {
            call.warn("cn_validations is stored but has no effect: the common name is validated like every other name")
        }
        _ => return Err(Refusal::invalid("cn_validations cannot be narrowed. Restrict common names with allowed_domains")),
    }
    Ok(())
}

fn apply_request(call: &Call, old: v1::PkiRole) -> Result<v1::PkiRole, Refusal> {
    check_supported(call)?;
    let flag = |name: &str, old: bool| Ok::<_, Refusal>(call.flag(name)?.unwrap_or(old));
    let ms = |name: &str, old: u64| Ok::<_, Refusal>(call.duration_ms(name)?.unwrap_or(old));
    let kind = call.nonempty_text("key_type")?;
    let bits = call.number_u32("key_bits")?;
    // The old size may not be valid for a new key type.
    let bits = bits.unwrap_or(if kind.is_some() { 0 } else { old.bits });
    let kind = kind.map_or(old.r#type, |kind| if kind == "any" { String::new() } else { kind });
    let issuer = call.text("issuer_ref")?.unwrap_or(old.issuer);
    let mut subject_fields = old.subject;
    subject_fields.extend(parse_subject(call)?);
    Ok(v1::PkiRole {
        domains: call.texts("allowed_domains")?.unwrap_or(old.domains),
        bare_domains: flag("allow_bare_domains", old.bare_domains)?,
        subdomains: flag("allow_subdomains", old.subdomains)?,
        globs: flag("allow_glob_domains", old.globs)?,
        localhost: flag("allow_localhost", old.localhost)?,
        wildcards: flag("allow_wildcard_certificates", old.wildcards)?,
        any_name: flag("allow_any_name", old.any_name)?,
        hosts_only: flag("enforce_hostnames", old.hosts_only)?,
        ips: flag("allow_ip_sans", old.ips)?,
        uris: call.texts("allowed_uri_sans")?.unwrap_or(old.uris),
        common_name_optional: !flag("require_cn", !old.common_name_optional)?,
        r#type: kind,
        bits,
        key_usages: call.texts("key_usage")?.unwrap_or(old.key_usages),
        purposes: ext_key_usages(call, &old.purposes)?,
        subject: subject_fields,
        ttl_ms: ms("ttl", old.ttl_ms)?,
        ttl_ms_max: ms("max_ttl", old.ttl_ms_max)?,
        backdated_ms: ms("not_before_duration", old.backdated_ms)?,
        issuer: if issuer == "default" { String::new() } else { issuer },
        ignores_requested_common_name: !flag("use_csr_common_name", !old.ignores_requested_common_name)?,
        ignores_requested_names: !flag("use_csr_sans", !old.ignores_requested_names)?,
        keeps_none: flag("no_store", old.keeps_none)?,
        leased: flag("generate_lease", old.leased)?,
        environment: old.environment,
        authority: old.authority,
        name: old.name,
        version: 0,
        updated_at_ms: 0,
        index: 0,
    })
}

fn ext_key_usages(call: &Call, old: &[String]) -> Result<Vec<String>, Refusal> {
    let has = |usage: &str| old.iter().any(|other| other == usage);
    let mut purposes = match call.texts("ext_key_usage")? {
        Some(usages) => usages,
        None => old.iter().filter(|usage| FLAGS.iter().all(|(_, flagged)| flagged != usage)).cloned().collect(),
    };
    for (flag, usage) in FLAGS {
        if call.flag(flag)?.unwrap_or_else(|| has(usage)) {
            purposes.push(usage.to_owned());
        }
    }
    Ok(purposes)
}

fn to_response(role: &v1::PkiRole, user_ids: Vec<String>) -> Value {
    let list = |part: &str| role.subject.get(part).into_iter().collect::<Vec<_>>();
    let has = |usage: &str| role.purposes.iter().any(|other| other == usage);
    let others: Vec<_> = role.purposes.iter().filter(|usage| FLAGS.iter().all(|(_, flagged)| flagged != usage)).collect();
    let mut data = json!({
        "ttl": role.ttl_ms / 1000,
        "max_ttl": role.ttl_ms_max / 1000,
        "allow_localhost": role.localhost,
        "allowed_domains": role.domains,
        "allow_bare_domains": role.bare_domains,
        "allow_subdomains": role.subdomains,
        "allow_glob_domains": role.globs,
        "allow_wildcard_certificates": role.wildcards,
        "allow_any_name": role.any_name,
        "enforce_hostnames": role.hosts_only,
        "allow_ip_sans": role.ips,
        "allowed_uri_sans": role.uris,
        "use_csr_common_name": !role.ignores_requested_common_name,
        "use_csr_sans": !role.ignores_requested_names,
        "key_type": if role.r#type.is_empty() { "any" } else { role.r#type.as_str() },
        "key_bits": role.bits,
        "signature_bits": 0,
        "key_usage": role.key_usages,
        "ext_key_usage": others,
        "no_store": role.keeps_none,
        "generate_lease": role.leased,
        "require_cn": !role.common_name_optional,
        "cn_validations": ["email", "hostname"],
        "not_before_duration": role.backdated_ms / 1000,
        "issuer_ref": if role.issuer.is_empty() { "default" } else { role.issuer.as_str() },
        "basic_constraints_valid_for_non_ca": true,
    });
    for list in ["allowed_other_sans", "allowed_serial_numbers"] {
        data[list] = json!([]);
    }
    for (flag, _) in TEMPLATES {
        data[flag] = false.into();
    }
    data[USER_IDS] = user_ids.into();
    data["not_after_bound"] = "permit".into();
    data["not_before_bound"] = "forbid".into();
    for part in ["country", "organization", "ou", "locality", "province", "street_address", "postal_code"] {
        data[part] = json!(list(part));
    }
    for (flag, usage) in FLAGS {
        data[flag] = has(usage).into();
    }
    for param in UNSUPPORTED.into_iter().filter(|name| *name != "max_path_length") {
        data[param] = match param {
            "not_after" | "not_before" => "".into(),
            "allowed_ip_sans_cidr" | "ext_key_usage_oids" | "policy_identifiers" => json!([]),
            _ => false.into(),
        };
    }
    data
}
