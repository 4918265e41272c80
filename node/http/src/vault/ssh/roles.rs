//! SSH roles: `roles/`, `config/zeroaddress` and `lookup`.

use super::SshContext;
use crate::vault::call::Call;
use crate::vault::fields::has_template;
use crate::vault::reply::{Refusal, Reply, ignore_code, or_not_found};
use crate::vault::settings_store::entry;
use crate::vault::verbatim_settings::{JsonType, Setting};
use axum::http::StatusCode;
use ipnet::IpNet;
use node_domain::areas::ssh::SshRoleKind;
use proto::v1;
use proto::v1::ssh_role::Gives;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;
use tonic::Code;

/// The default `not_before_duration`: how far a certificate's validity is backdated.
const BACKDATE_MS: u64 = 30_000;

/// Flags that turn on identity templates, each with the field that may then contain them.
const TEMPLATES: [(&str, &str); 4] = [
    ("allowed_users_template", "allowed_users"),
    ("allowed_domains_template", "allowed_domains"),
    ("default_user_template", "default_user"),
    ("default_extensions_template", "default_extensions"),
];

const CERTIFICATE_SETTINGS: &[Setting] = &[
    Setting::enforced("allowed_critical_options", JsonType::Text),
    Setting::enforced("allowed_domains", JsonType::Text),
    Setting::enforced("allowed_extensions", JsonType::Text),
    Setting::enforced("allowed_users", JsonType::Text),
    // These flags are accepted only if their fields contain no template.
    Setting::enforced("allowed_domains_template", JsonType::Flag),
    Setting::enforced("allowed_users_template", JsonType::Flag),
    Setting::enforced("default_extensions_template", JsonType::Flag),
    Setting::enforced("default_user_template", JsonType::Flag),
];

const PASSWORD_SETTINGS: &[Setting] = &[
    Setting::enforced("allowed_users", JsonType::Text),
    Setting::enforced("cidr_list", JsonType::Text),
    Setting::enforced("exclude_cidr_list", JsonType::Text),
];

/// The kind of the entries that store the non-OTP roles on `config/zeroaddress`.
const ZERO_ADDRESS: &str = "ssh-open";

impl SshContext<'_> {
    fn entry_name(&self) -> String {
        format!("{}/{}", self.environment, self.mount.path.trim_end_matches('/'))
    }

    /// Returns the non-OTP roles on `config/zeroaddress`.
    fn listed_ca_roles(&self) -> Vec<String> {
        let stored = self.vault.entry(ZERO_ADDRESS, &self.entry_name()).unwrap_or_default().remove("roles").unwrap_or_default();
        stored.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    async fn set_listed_ca_roles(&self, names: &[String]) -> Result<(), Refusal> {
        let call = self.call;
        let entry_name = self.entry_name();
        match (names.is_empty(), self.vault.entry(ZERO_ADDRESS, &entry_name)) {
            (false, _) => self.vault.put_entry(call, ZERO_ADDRESS, &entry_name, entry([("roles", names.join(","))]), "").await,
            (true, Some(_)) => self.vault.delete_entry(call, ZERO_ADDRESS, &entry_name).await,
            (true, None) => Ok(()),
        }
    }
}

/// Removes deleted roles from `config/zeroaddress`, so that new roles with the same names do not start out on it.
pub(super) async fn prune_zero_address(ctx: &SshContext<'_>, is_gone: impl Fn(&str) -> bool) -> Result<(), Refusal> {
    let existing = ctx.listed_ca_roles();
    let remaining: Vec<String> = existing.iter().filter(|name| !is_gone(name)).cloned().collect();
    if remaining.len() == existing.len() {
        return Ok(());
    }
    match ctx.set_listed_ca_roles(&remaining).await {
        // A caller who may delete roles may lack permission on the list. The role is deleted regardless.
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => Ok(()),
        result => result,
    }
}

/// The roles of the mount that the caller may list.
pub(super) async fn fetch_all(ctx: &SshContext<'_>) -> Result<Vec<v1::SshRole>, Refusal> {
    let request = v1::ListSshRolesRequest { environment: ctx.environment.clone(), prefix: ctx.folder.clone() };
    let listed = ctx.service().list_roles(request).await?.into_inner().roles;
    let is_direct_child = |role: &v1::SshRole| !role.name[ctx.folder.len()..].contains('/');
    Ok(listed.into_iter().filter(is_direct_child).collect())
}

pub(super) async fn list(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let roles = fetch_all(ctx).await?;
    if roles.is_empty() {
        return Err(Refusal::not_found());
    }
    let describe = |role: &v1::SshRole| match role.gives {
        Some(Gives::Certificates(_)) => json!({ "issuer_ref": "default", "key_type": "ca" }),
        _ => json!({ "key_type": "otp" }),
    };
    let key_info: Map<String, Value> = roles.iter().map(|role| (ctx.vault_name(&role.name), describe(role))).collect();
    let keys: Vec<String> = key_info.keys().cloned().collect();
    Ok(Reply::data(json!({ "keys": keys, "key_info": key_info })))
}

pub(super) async fn read(ctx: &SshContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let role = or_not_found(ctx.service().get_role(ctx.role_request(name)).await)?;
    Ok(Reply::data(ctx.load_verbatim(&format!("roles/{name}"), settings(&role)).await?.overlay(to_response(&role))))
}

fn settings(role: &v1::SshRole) -> &'static [Setting] {
    if otp_config(role).is_some() { PASSWORD_SETTINGS } else { CERTIFICATE_SETTINGS }
}

pub(super) async fn delete(ctx: &SshContext<'_>, name: &str) -> Result<Reply, Refusal> {
    ignore_code(ctx.service().delete_role(ctx.role_request(name)).await, Code::NotFound)?;
    prune_zero_address(ctx, |other| other == name).await?;
    ctx.delete_verbatim(&format!("roles/{name}")).await?;
    Ok(Reply::NoContent)
}

pub(super) async fn write(ctx: &SshContext<'_>, name: &str) -> Result<Reply, Refusal> {
    let call = ctx.call;
    let kind = match call.text("key_type")?.unwrap_or_default().to_lowercase().as_str() {
        "" => return Err(Refusal::invalid("missing key type")),
        "otp" => Gives::Passwords(parse_otp_config(ctx, name)?),
        "ca" => Gives::Certificates(parse_ca_config(ctx)?),
        "dynamic" => return Err(Refusal::invalid("dynamic key type roles are no longer supported")),
        _ => return Err(Refusal::invalid("invalid key type")),
    };
    let role = v1::SshRole {
        environment: ctx.environment.clone(),
        name: ctx.native_name(name),
        default_user: call.text("default_user")?.unwrap_or_default(),
        users: call.texts("allowed_users")?.unwrap_or_default(),
        gives: Some(kind),
        ..v1::SshRole::default()
    };
    let role = ctx.service().put_role(role).await?.into_inner();
    ctx.load_verbatim(&format!("roles/{name}"), settings(&role)).await?.store(call, to_response(&role)).await?;
    Ok(Reply::NoContent)
}

fn parse_otp_config(ctx: &SshContext<'_>, name: &str) -> Result<v1::SshPasswordTerms, Refusal> {
    let port = ctx.call.number_u32("port")?.filter(|port| *port > 0).unwrap_or(22);
    // This is set through `config/zeroaddress`, and is preserved when the role is rewritten.
    let existing = ctx.local_role(name);
    let any_address = existing.is_some_and(|role| matches!(&role.gives, SshRoleKind::Passwords(config) if config.any_address));
    Ok(v1::SshPasswordTerms {
        networks: ctx.call.texts("cidr_list")?.unwrap_or_default(),
        excluded_networks: ctx.call.texts("exclude_cidr_list")?.unwrap_or_default(),
        any_address,
        port,
    })
}

fn parse_ca_config(ctx: &SshContext<'_>) -> Result<v1::SshCertificateTerms, Refusal> {
    let call = ctx.call;
    for (flag, field) in TEMPLATES {
        if call.is_on(flag)? && call.peek(field).as_ref().is_some_and(has_template) {
            return Err(Refusal::invalid(format!("{flag} is not supported by Holdfast: create a separate role for each user")));
        }
    }
    let texts = |name: &str| Ok::<_, Refusal>(call.texts(name)?.unwrap_or_default());
    let algorithm = call.text("algorithm_signer")?.filter(|word| word != "default").unwrap_or_default();
    Ok(v1::SshCertificateTerms {
        for_users: call.is_on("allow_user_certificates")?,
        for_hosts: call.is_on("allow_host_certificates")?,
        domains: texts("allowed_domains")?,
        bare_domains: call.is_on("allow_bare_domains")?,
        subdomains: call.is_on("allow_subdomains")?,
        no_principals: call.is_on("allow_empty_principals")?,
        ttl_ms: call.duration_ms("ttl")?.unwrap_or(0),
        ttl_ms_max: call.duration_ms("max_ttl")?.unwrap_or(0),
        backdate_ms: call.duration_ms("not_before_duration")?.unwrap_or(BACKDATE_MS),
        critical_options: Some(v1::SshOptions {
            usual: ctx.options("default_critical_options")?,
            allowed: texts("allowed_critical_options")?,
        }),
        extensions: Some(v1::SshOptions { usual: ctx.options("default_extensions")?, allowed: texts("allowed_extensions")? }),
        own_key_ids: call.is_on("allow_user_key_ids")?,
        key_id_format: call.text("key_id_format")?.unwrap_or_default(),
        key_sizes: key_sizes(call)?,
        algorithm,
    })
}

/// Parses `allowed_user_key_lengths`, such as `{"rsa": [2048, 4096], "ec": 256}`.
fn key_sizes(call: &Call) -> Result<Vec<v1::SshKeySize>, Refusal> {
    let invalid = |name: &str| {
        Refusal::invalid(format!("error processing allowed_user_key_lengths: {name:?} must list key lengths in bits"))
    };
    let mut sizes = Vec::new();
    for (name, lengths) in call.object("allowed_user_key_lengths")?.into_iter().flatten() {
        let lengths = match lengths {
            Value::Array(lengths) => lengths.clone(),
            Value::String(text) => text.split(',').map(|length| Value::from(length.trim())).collect(),
            single => vec![single.clone()],
        };
        for length in lengths {
            let bits = length.as_u64().or(length.as_str().and_then(|text| text.parse().ok()));
            let bits = bits.and_then(|bits| u32::try_from(bits).ok()).ok_or_else(|| invalid(name))?;
            sizes.push(v1::SshKeySize { r#type: name.clone(), bits });
        }
    }
    Ok(sizes)
}

fn to_response(role: &v1::SshRole) -> Value {
    match &role.gives {
        Some(Gives::Certificates(config)) => ca_response(role, config),
        Some(Gives::Passwords(config)) => otp_response(role, config),
        None => otp_response(role, &v1::SshPasswordTerms::default()),
    }
}

fn otp_response(role: &v1::SshRole, config: &v1::SshPasswordTerms) -> Value {
    json!({
        "allowed_users": role.users.join(","),
        "cidr_list": config.networks.join(","),
        "default_user": role.default_user,
        "exclude_cidr_list": config.excluded_networks.join(","),
        "key_type": "otp",
        "port": config.port,
    })
}

fn ca_response(role: &v1::SshRole, config: &v1::SshCertificateTerms) -> Value {
    let critical = config.critical_options.clone().unwrap_or_default();
    let extensions = config.extensions.clone().unwrap_or_default();
    let mut lengths: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for size in &config.key_sizes {
        lengths.entry(&size.r#type).or_default().push(size.bits);
    }
    json!({
        "algorithm_signer": if config.algorithm.is_empty() { "default" } else { &config.algorithm },
        "allow_bare_domains": config.bare_domains,
        "allow_commas_in_identity_templates": false,
        "allow_empty_principals": config.no_principals,
        "allow_host_certificates": config.for_hosts,
        "allow_subdomains": config.subdomains,
        "allow_user_certificates": config.for_users,
        "allow_user_key_ids": config.own_key_ids,
        "allow_wildcards_in_identity_templates": false,
        "allowed_critical_options": critical.allowed.join(","),
        "allowed_domains": config.domains.join(","),
        "allowed_domains_template": false,
        "allowed_extensions": extensions.allowed.join(","),
        "allowed_user_key_lengths": lengths,
        "allowed_users": role.users.join(","),
        "allowed_users_template": false,
        "default_critical_options": critical.usual,
        "default_extensions": extensions.usual,
        "default_extensions_template": false,
        "default_user": role.default_user,
        "default_user_template": false,
        "issuer_ref": "default",
        "key_id_format": config.key_id_format,
        "key_type": "ca",
        "max_ttl": config.ttl_ms_max / 1000,
        "not_before_duration": config.backdate_ms / 1000,
        "ttl": config.ttl_ms / 1000,
    })
}

/// Returns the role's OTP settings, if it is an OTP role.
fn otp_config(role: &v1::SshRole) -> Option<&v1::SshPasswordTerms> {
    match &role.gives {
        Some(Gives::Passwords(config)) => Some(config),
        _ => None,
    }
}

fn allows_any_address(role: &v1::SshRole) -> bool {
    otp_config(role).is_some_and(|config| config.any_address)
}

/// Lists the roles on `config/zeroaddress`.
pub(super) async fn read_zero_address(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let roles = fetch_all(ctx).await?;
    let others = ctx.listed_ca_roles();
    let names = roles.iter().map(|role| (allows_any_address(role), ctx.vault_name(&role.name)));
    let listed: Vec<String> =
        names.filter(|(allows_any, name)| *allows_any || others.contains(name)).map(|(_, name)| name).collect();
    if listed.is_empty() { Err(Refusal::not_found()) } else { Ok(Reply::data(json!({ "roles": listed }))) }
}

pub(super) async fn write_zero_address(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let names = ctx.call.texts("roles")?.filter(|names| !names.is_empty()).ok_or_else(|| Refusal::invalid("Missing roles"))?;
    set_zero_address(ctx, &names).await
}

/// Lets exactly these roles issue OTPs for any address.
pub(super) async fn set_zero_address(ctx: &SshContext<'_>, names: &[String]) -> Result<Reply, Refusal> {
    let roles = fetch_all(ctx).await?;
    if let Some(unknown) = names.iter().find(|name| !roles.iter().any(|role| ctx.vault_name(&role.name) == **name)) {
        return Err(Refusal::invalid(format!("Role {unknown:?} does not exist")).recorded());
    }
    let otp_roles: Vec<String> =
        roles.iter().filter(|role| otp_config(role).is_some()).map(|role| ctx.vault_name(&role.name)).collect();
    for role in roles {
        let any_address = names.contains(&ctx.vault_name(&role.name));
        let Some(config) = otp_config(&role).filter(|config| config.any_address != any_address).cloned() else { continue };
        let kind = Some(Gives::Passwords(v1::SshPasswordTerms { any_address, ..config }));
        ctx.service().put_role(v1::SshRole { gives: kind, ..role }).await?;
    }
    // Vault also keeps non-OTP roles on the list.
    let others: Vec<String> = names.iter().filter(|name| !otp_roles.contains(name)).cloned().collect();
    ctx.set_listed_ca_roles(&others).await?;
    Ok(Reply::NoContent)
}

/// Lists the OTP roles that allow any address, or whose `cidr_list` contains the given one.
pub(super) async fn lookup(ctx: &SshContext<'_>) -> Result<Reply, Refusal> {
    let text = ctx.call.nonempty_text("ip")?.ok_or_else(|| Refusal::invalid("Missing ip"))?;
    let address: IpAddr = text.parse().map_err(|_| Refusal::invalid(format!("Invalid IP {text:?}")))?;
    let contains_ip = |network: &String| network.parse::<IpNet>().is_ok_and(|network| network.contains(&address));
    let is_match = |role: &v1::SshRole| {
        allows_any_address(role) || otp_config(role).is_some_and(|config| config.networks.iter().any(contains_ip))
    };
    let roles = fetch_all(ctx).await?;
    let matching: Vec<String> = roles.iter().filter(|role| is_match(role)).map(|role| ctx.vault_name(&role.name)).collect();
    Ok(Reply::data(json!({ "roles": matching })))
}
