//! `roles/`: which certificates can be asked for, in Vault's words.

use super::Desk;
use super::encoding::subject;
use super::mount_settings::USER_IDS;
use crate::vault::call::Call;
use crate::vault::fields::has_template;
use crate::vault::reply::{Answer, Refusal, done_or, found, missing_is};
use crate::vault::verbatim_settings::{Form, Setting};
use proto::v1;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tonic::Code;

/// Purposes that Vault has flags for, with those.
const FLAGS: [(&str, &str); 4] = [
    ("server_flag", "ServerAuth"),
    ("client_flag", "ClientAuth"),
    ("code_signing_flag", "CodeSigning"),
    ("email_protection_flag", "EmailProtection"),
];

/// What a role can have in Vault and not here. It is refused where it would mean something.
const UNKNOWN: [&str; 9] = [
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
    Setting::spelled("key_bits", Form::Number),
    Setting::spelled("key_usage", Form::List),
    Setting::spelled("ext_key_usage", Form::List),
    Setting::spelled("server_flag", Form::Flag),
    Setting::spelled("client_flag", Form::Flag),
    Setting::spelled("code_signing_flag", Form::Flag),
    Setting::spelled("email_protection_flag", Form::Flag),
    Setting::spelled("cn_validations", Form::List),
    Setting::spelled("not_before_duration", Form::Seconds),
    // They are accepted only if there is no template to fill in.
    Setting::spelled("allowed_domains_template", Form::Flag),
    Setting::spelled("allowed_uri_sans_template", Form::Flag),
    Setting::unused("allowed_other_sans", Form::List, "requests with other_sans are refused"),
    Setting::unused("allowed_serial_numbers", Form::List, "requests with serial_number are refused"),
    Setting::unused("basic_constraints_valid_for_non_ca", Form::Flag, "every certificate has basic constraints"),
    Setting::unused("signature_bits", Form::Number, "the issuer's key determines the hash"),
];

impl Desk<'_> {
    fn role(&self, name: &str) -> v1::PkiRoleRequest {
        v1::PkiRoleRequest { environment: self.environment.clone(), authority: self.authority.clone(), name: name.to_owned() }
    }
}

pub(super) async fn list(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let roles = desk.service().list_roles(desk.asked()).await?.into_inner().roles;
    Answer::keys(roles.into_iter().map(|role| role.name).collect())
}

pub(super) async fn read(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let role = found(desk.service().get_role(desk.role(name)).await)?;
    let written = desk.written(&format!("roles/{name}"), SETTINGS).await?;
    Ok(Answer::data(written.shown(shown(&role, desk.user_ids(name)))))
}

pub(super) async fn delete(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    done_or(desk.service().delete_role(desk.role(name)).await, Code::NotFound)?;
    desk.set_user_ids(name, &[]).await?;
    desk.forget(&format!("roles/{name}")).await?;
    Ok(Answer::Nothing)
}

/// A role as Vault makes it where nothing is said.
fn usual(desk: &Desk<'_>, name: &str) -> v1::PkiRole {
    v1::PkiRole {
        environment: desk.environment.clone(),
        authority: desk.authority.clone(),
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

/// Writes a role whole, or changes what the client names.
pub(super) async fn write(desk: &Desk<'_>, name: &str, changes: bool) -> Result<Answer, Refusal> {
    let old = if changes {
        let read = desk.service().get_role(desk.role(name)).await;
        read.map_err(missing_is(format!("unable to fetch role entry to patch: {name}")))?.into_inner()
    } else {
        usual(desk, name)
    };
    let written = desk.written(&format!("roles/{name}"), SETTINGS).await?;
    let completed = changes.then(|| written.completed(&shown(&old, Vec::new())));
    let request = completed.as_ref().unwrap_or(desk.call);
    let role = merged(request, old)?;
    let ids = desk.call.texts(USER_IDS)?.unwrap_or_else(|| if changes { desk.user_ids(name) } else { Vec::new() });
    let before = desk.user_ids(name);
    desk.set_user_ids(name, &ids).await?;
    let put = desk.service().put_role(role).await;
    if put.is_err() {
        // What is refused changes nothing.
        desk.set_user_ids(name, &before).await?;
    }
    Ok(Answer::data(written.store(request, shown(&put?.into_inner(), desk.user_ids(name))).await?))
}

fn check_supported(call: &Call) -> Result<(), Refusal> {
    for unknown in UNKNOWN {
        let means_nothing = |value: &Value| match value {
            Value::Bool(flag) => !flag,
            Value::String(text) => ["", "false", "0"].contains(&text.as_str()),
            Value::Array(items) => items.is_empty(),
            Value::Number(number) => number.as_f64() == Some(0.0),
            _ => false,
        };
        if call.field(unknown).is_some_and(|value| !means_nothing(&value)) {
            return Err(Refusal::bad(format!("{unknown} is not supported")));
        }
    }
    for (flag, field) in TEMPLATES {
        if call.is_on(flag)? && call.sent(field).as_ref().is_some_and(has_template) {
            return Err(Refusal::bad(format!("{flag} is not supported by Holdfast: create a separate role for each user")));
        }
    }
    if call.text("not_after_bound")?.is_some_and(|bound| !["", "permit"].contains(&bound.as_str())) {
        return Err(Refusal::bad("not_after_bound is not supported: max_ttl limits the expiry of every certificate"));
    }
    let validations = call.texts("cn_validations")?.unwrap_or_default();
    match validations.iter().map(String::as_str).collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()[..] {
        [] | ["email", "hostname"] => {}
        ["disabled"] => {
            call.warn("cn_validations is stored but has no effect: the common name is validated like every other name")
        }
        _ => return Err(Refusal::bad("cn_validations cannot be narrowed. Restrict common names with allowed_domains")),
    }
    Ok(())
}

fn merged(call: &Call, old: v1::PkiRole) -> Result<v1::PkiRole, Refusal> {
    check_supported(call)?;
    let flag = |name: &str, old: bool| Ok::<_, Refusal>(call.flag(name)?.unwrap_or(old));
    let ms = |name: &str, old: u64| Ok::<_, Refusal>(call.span_ms(name)?.unwrap_or(old));
    let kind = call.nonempty_text("key_type")?;
    let bits = call.number_u32("key_bits")?;
    // Other types have other sizes.
    let bits = bits.unwrap_or(if kind.is_some() { 0 } else { old.bits });
    let kind = kind.map_or(old.r#type, |kind| if kind == "any" { String::new() } else { kind });
    let issuer = call.text("issuer_ref")?.unwrap_or(old.issuer);
    let mut about = old.subject;
    about.extend(subject(call)?);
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
        purposes: purposes(call, &old.purposes)?,
        subject: about,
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

fn purposes(call: &Call, old: &[String]) -> Result<Vec<String>, Refusal> {
    let has = |word: &str| old.iter().any(|known| known == word);
    let mut purposes = match call.texts("ext_key_usage")? {
        Some(words) => words,
        None => old.iter().filter(|word| FLAGS.iter().all(|(_, flagged)| flagged != word)).cloned().collect(),
    };
    for (flag, word) in FLAGS {
        if call.flag(flag)?.unwrap_or_else(|| has(word)) {
            purposes.push(word.to_owned());
        }
    }
    Ok(purposes)
}

fn shown(role: &v1::PkiRole, user_ids: Vec<String>) -> Value {
    let list = |part: &str| role.subject.get(part).into_iter().collect::<Vec<_>>();
    let has = |word: &str| role.purposes.iter().any(|known| known == word);
    let others: Vec<_> = role.purposes.iter().filter(|word| FLAGS.iter().all(|(_, flagged)| flagged != word)).collect();
    let mut shown = json!({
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
        shown[list] = json!([]);
    }
    for (flag, _) in TEMPLATES {
        shown[flag] = false.into();
    }
    shown[USER_IDS] = user_ids.into();
    shown["not_after_bound"] = "permit".into();
    shown["not_before_bound"] = "forbid".into();
    for part in ["country", "organization", "ou", "locality", "province", "street_address", "postal_code"] {
        shown[part] = json!(list(part));
    }
    for (flag, word) in FLAGS {
        shown[flag] = has(word).into();
    }
    for unknown in UNKNOWN.into_iter().filter(|name| *name != "max_path_length") {
        shown[unknown] = match unknown {
            "not_after" | "not_before" => "".into(),
            "allowed_ip_sans_cidr" | "ext_key_usage_oids" | "policy_identifiers" => json!([]),
            _ => false.into(),
        };
    }
    shown
}
