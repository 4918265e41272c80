//! `roles/`, and which of them give passwords for an address.

use super::Desk;
use crate::vault::call::Call;
use crate::vault::fields::has_template;
use crate::vault::reply::{Answer, Refusal, done_or, found};
use crate::vault::settings_store::entry;
use crate::vault::verbatim_settings::{Form, Setting};
use axum::http::StatusCode;
use ipnet::IpNet;
use node_domain::areas::ssh::SshGives;
use proto::v1;
use proto::v1::ssh_role::Gives;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::net::IpAddr;
use tonic::Code;

/// How long before its signing a certificate is valid already, where the client does not say it.
const BACKDATE_MS: u64 = 30_000;

/// Flags that turn on identity templates, each with the field that may then contain them.
const TEMPLATES: [(&str, &str); 4] = [
    ("allowed_users_template", "allowed_users"),
    ("allowed_domains_template", "allowed_domains"),
    ("default_user_template", "default_user"),
    ("default_extensions_template", "default_extensions"),
];

const CERTIFICATE_SETTINGS: &[Setting] = &[
    Setting::spelled("allowed_critical_options", Form::Text),
    Setting::spelled("allowed_domains", Form::Text),
    Setting::spelled("allowed_extensions", Form::Text),
    Setting::spelled("allowed_users", Form::Text),
    // They are accepted only if there is no template to fill in.
    Setting::spelled("allowed_domains_template", Form::Flag),
    Setting::spelled("allowed_users_template", Form::Flag),
    Setting::spelled("default_extensions_template", Form::Flag),
    Setting::spelled("default_user_template", Form::Flag),
];

const PASSWORD_SETTINGS: &[Setting] = &[
    Setting::spelled("allowed_users", Form::Text),
    Setting::spelled("cidr_list", Form::Text),
    Setting::spelled("exclude_cidr_list", Form::Text),
];

/// The kind of entries for roles that clients have put on the list `config/zeroaddress` and that give no passwords.
const OPEN: &str = "ssh-open";

impl Desk<'_> {
    fn kept_at(&self) -> String {
        format!("{}/{}", self.environment, self.mount.path.trim_end_matches('/'))
    }

    /// The names that are kept in the entry.
    fn open_others(&self) -> Vec<String> {
        let kept = self.vault.shelved(OPEN, &self.kept_at()).unwrap_or_default().remove("roles").unwrap_or_default();
        kept.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    async fn keep_open_others(&self, names: &[String]) -> Result<(), Refusal> {
        let (call, kept_at) = (self.call, self.kept_at());
        match (names.is_empty(), self.vault.shelved(OPEN, &kept_at)) {
            (false, _) => self.vault.shelve(call, OPEN, &kept_at, entry([("roles", names.join(","))]), "").await,
            (true, Some(_)) => self.vault.unshelve(call, OPEN, &kept_at).await,
            (true, None) => Ok(()),
        }
    }
}

/// Takes roles that are gone off the list `config/zeroaddress`, so that others of their names do not begin on it.
pub(super) async fn take_off_list(desk: &Desk<'_>, is_gone: impl Fn(&str) -> bool) -> Result<(), Refusal> {
    let known = desk.open_others();
    let left: Vec<String> = known.iter().filter(|name| !is_gone(name)).cloned().collect();
    if left.len() == known.len() {
        return Ok(());
    }
    match desk.keep_open_others(&left).await {
        // Whoever may delete roles need not have a right to the list. The role is gone all the same.
        Err(refusal) if refusal.code == StatusCode::FORBIDDEN => Ok(()),
        kept => kept,
    }
}

/// The roles of the mount that the caller may list.
pub(super) async fn all(desk: &Desk<'_>) -> Result<Vec<v1::SshRole>, Refusal> {
    let asked = v1::ListSshRolesRequest { environment: desk.environment.clone(), prefix: desk.folder.clone() };
    let listed = desk.service().list_roles(asked).await?.into_inner().roles;
    let is_here = |role: &v1::SshRole| !role.name[desk.folder.len()..].contains('/');
    Ok(listed.into_iter().filter(is_here).collect())
}

pub(super) async fn list(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let roles = all(desk).await?;
    if roles.is_empty() {
        return Err(Refusal::missing());
    }
    let about = |role: &v1::SshRole| match role.gives {
        Some(Gives::Certificates(_)) => json!({ "issuer_ref": "default", "key_type": "ca" }),
        _ => json!({ "key_type": "otp" }),
    };
    let key_info: Map<String, Value> = roles.iter().map(|role| (desk.name_of(&role.name), about(role))).collect();
    let keys: Vec<String> = key_info.keys().cloned().collect();
    Ok(Answer::data(json!({ "keys": keys, "key_info": key_info })))
}

pub(super) async fn read(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let role = found(desk.service().get_role(desk.role(name)).await)?;
    Ok(Answer::data(desk.written(&format!("roles/{name}"), settings(&role)).await?.shown(shown(&role))))
}

fn settings(role: &v1::SshRole) -> &'static [Setting] {
    if passwords(role).is_some() { PASSWORD_SETTINGS } else { CERTIFICATE_SETTINGS }
}

pub(super) async fn delete(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    done_or(desk.service().delete_role(desk.role(name)).await, Code::NotFound)?;
    take_off_list(desk, |other| other == name).await?;
    desk.forget(&format!("roles/{name}")).await?;
    Ok(Answer::Nothing)
}

pub(super) async fn write(desk: &Desk<'_>, name: &str) -> Result<Answer, Refusal> {
    let call = desk.call;
    let gives = match call.text("key_type")?.unwrap_or_default().to_lowercase().as_str() {
        "" => return Err(Refusal::bad("missing key type")),
        "otp" => Gives::Passwords(password_terms(desk, name)?),
        "ca" => Gives::Certificates(certificate_terms(desk)?),
        "dynamic" => return Err(Refusal::bad("dynamic key type roles are no longer supported")),
        _ => return Err(Refusal::bad("invalid key type")),
    };
    let role = v1::SshRole {
        environment: desk.environment.clone(),
        name: desk.at(name),
        default_user: call.text("default_user")?.unwrap_or_default(),
        users: call.texts("allowed_users")?.unwrap_or_default(),
        gives: Some(gives),
        ..v1::SshRole::default()
    };
    let role = desk.service().put_role(role).await?.into_inner();
    desk.written(&format!("roles/{name}"), settings(&role)).await?.store(call, shown(&role)).await?;
    Ok(Answer::Nothing)
}

fn password_terms(desk: &Desk<'_>, name: &str) -> Result<v1::SshPasswordTerms, Refusal> {
    let port = desk.call.number_u32("port")?.filter(|port| *port > 0).unwrap_or(22);
    // Clients set this by the list `config/zeroaddress`. It stays when they write the role again.
    let known = desk.known_role(name);
    let any_address = known.is_some_and(|role| matches!(&role.gives, SshGives::Passwords(terms) if terms.any_address));
    Ok(v1::SshPasswordTerms {
        networks: desk.call.texts("cidr_list")?.unwrap_or_default(),
        excluded_networks: desk.call.texts("exclude_cidr_list")?.unwrap_or_default(),
        any_address,
        port,
    })
}

fn certificate_terms(desk: &Desk<'_>) -> Result<v1::SshCertificateTerms, Refusal> {
    let call = desk.call;
    for (flag, field) in TEMPLATES {
        if call.is_on(flag)? && call.sent(field).as_ref().is_some_and(has_template) {
            return Err(Refusal::bad(format!("{flag} is not supported by Holdfast: create a separate role for each user")));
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
        ttl_ms: call.span_ms("ttl")?.unwrap_or(0),
        ttl_ms_max: call.span_ms("max_ttl")?.unwrap_or(0),
        backdate_ms: call.span_ms("not_before_duration")?.unwrap_or(BACKDATE_MS),
        critical_options: Some(v1::SshOptions {
            usual: desk.options("default_critical_options")?,
            allowed: texts("allowed_critical_options")?,
        }),
        extensions: Some(v1::SshOptions { usual: desk.options("default_extensions")?, allowed: texts("allowed_extensions")? }),
        own_key_ids: call.is_on("allow_user_key_ids")?,
        key_id_format: call.text("key_id_format")?.unwrap_or_default(),
        key_sizes: key_sizes(call)?,
        algorithm,
    })
}

/// `{"rsa": [2048, 4096], "ec": 256}`.
fn key_sizes(call: &Call) -> Result<Vec<v1::SshKeySize>, Refusal> {
    let wrong =
        |name: &str| Refusal::bad(format!("error processing allowed_user_key_lengths: {name:?} must list key lengths in bits"));
    let mut sizes = Vec::new();
    for (name, lengths) in call.object("allowed_user_key_lengths")?.into_iter().flatten() {
        let lengths = match lengths {
            Value::Array(lengths) => lengths.clone(),
            Value::String(text) => text.split(',').map(|length| Value::from(length.trim())).collect(),
            one => vec![one.clone()],
        };
        for length in lengths {
            let bits = length.as_u64().or(length.as_str().and_then(|text| text.parse().ok()));
            let bits = bits.and_then(|bits| u32::try_from(bits).ok()).ok_or_else(|| wrong(name))?;
            sizes.push(v1::SshKeySize { r#type: name.clone(), bits });
        }
    }
    Ok(sizes)
}

/// A role as Vault tells it.
fn shown(role: &v1::SshRole) -> Value {
    match &role.gives {
        Some(Gives::Certificates(terms)) => shown_with_certificates(role, terms),
        Some(Gives::Passwords(terms)) => shown_with_passwords(role, terms),
        None => shown_with_passwords(role, &v1::SshPasswordTerms::default()),
    }
}

fn shown_with_passwords(role: &v1::SshRole, terms: &v1::SshPasswordTerms) -> Value {
    json!({
        "allowed_users": role.users.join(","),
        "cidr_list": terms.networks.join(","),
        "default_user": role.default_user,
        "exclude_cidr_list": terms.excluded_networks.join(","),
        "key_type": "otp",
        "port": terms.port,
    })
}

fn shown_with_certificates(role: &v1::SshRole, terms: &v1::SshCertificateTerms) -> Value {
    let critical = terms.critical_options.clone().unwrap_or_default();
    let extensions = terms.extensions.clone().unwrap_or_default();
    let mut lengths: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for size in &terms.key_sizes {
        lengths.entry(&size.r#type).or_default().push(size.bits);
    }
    json!({
        "algorithm_signer": if terms.algorithm.is_empty() { "default" } else { &terms.algorithm },
        "allow_bare_domains": terms.bare_domains,
        "allow_commas_in_identity_templates": false,
        "allow_empty_principals": terms.no_principals,
        "allow_host_certificates": terms.for_hosts,
        "allow_subdomains": terms.subdomains,
        "allow_user_certificates": terms.for_users,
        "allow_user_key_ids": terms.own_key_ids,
        "allow_wildcards_in_identity_templates": false,
        "allowed_critical_options": critical.allowed.join(","),
        "allowed_domains": terms.domains.join(","),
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
        "key_id_format": terms.key_id_format,
        "key_type": "ca",
        "max_ttl": terms.ttl_ms_max / 1000,
        "not_before_duration": terms.backdate_ms / 1000,
        "ttl": terms.ttl_ms / 1000,
    })
}

/// The terms of a role that gives passwords.
fn passwords(role: &v1::SshRole) -> Option<&v1::SshPasswordTerms> {
    match &role.gives {
        Some(Gives::Passwords(terms)) => Some(terms),
        _ => None,
    }
}

fn is_open(role: &v1::SshRole) -> bool {
    passwords(role).is_some_and(|terms| terms.any_address)
}

/// Roles that give passwords for every address.
pub(super) async fn open_ones(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let roles = all(desk).await?;
    let others = desk.open_others();
    let names = roles.iter().map(|role| (is_open(role), desk.name_of(&role.name)));
    let open: Vec<String> = names.filter(|(is_open, name)| *is_open || others.contains(name)).map(|(_, name)| name).collect();
    if open.is_empty() { Err(Refusal::missing()) } else { Ok(Answer::data(json!({ "roles": open }))) }
}

pub(super) async fn open(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let names = desk.call.texts("roles")?.filter(|names| !names.is_empty()).ok_or_else(|| Refusal::bad("Missing roles"))?;
    open_these(desk, &names).await
}

/// Has these roles give passwords for every address, and no others.
pub(super) async fn open_these(desk: &Desk<'_>, names: &[String]) -> Result<Answer, Refusal> {
    let roles = all(desk).await?;
    if let Some(unknown) = names.iter().find(|name| !roles.iter().any(|role| desk.name_of(&role.name) == **name)) {
        return Err(Refusal::bad(format!("Role {unknown:?} does not exist")).recorded());
    }
    let gives_passwords: Vec<String> =
        roles.iter().filter(|role| passwords(role).is_some()).map(|role| desk.name_of(&role.name)).collect();
    for role in roles {
        let any_address = names.contains(&desk.name_of(&role.name));
        let Some(terms) = passwords(&role).filter(|terms| terms.any_address != any_address).cloned() else { continue };
        let gives = Some(Gives::Passwords(v1::SshPasswordTerms { any_address, ..terms }));
        desk.service().put_role(v1::SshRole { gives, ..role }).await?;
    }
    // Vault keeps every role on the list, even if it gives no passwords.
    let others: Vec<String> = names.iter().filter(|name| !gives_passwords.contains(name)).cloned().collect();
    desk.keep_open_others(&others).await?;
    Ok(Answer::Nothing)
}

/// Roles that give passwords for the host with this address.
pub(super) async fn of_address(desk: &Desk<'_>) -> Result<Answer, Refusal> {
    let text = desk.call.nonempty_text("ip")?.ok_or_else(|| Refusal::bad("Missing ip"))?;
    let address: IpAddr = text.parse().map_err(|_| Refusal::bad(format!("Invalid IP {text:?}")))?;
    let holds = |network: &String| network.parse::<IpNet>().is_ok_and(|network| network.contains(&address));
    let fits = |role: &v1::SshRole| is_open(role) || passwords(role).is_some_and(|terms| terms.networks.iter().any(holds));
    let roles = all(desk).await?;
    let fitting: Vec<String> = roles.iter().filter(|role| fits(role)).map(|role| desk.name_of(&role.name)).collect();
    Ok(Answer::data(json!({ "roles": fitting })))
}
