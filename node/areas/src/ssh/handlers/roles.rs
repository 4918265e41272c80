//! Roles: what may be signed, and for whom.

use super::{SshService, parse_names, ssh};
use node_domain::areas::ssh::{
    CertificateSettings, KeySize, OptionRules, OtpSettings, PathKind, SshCommand, SshRole, SshRoleKind,
};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::redaction::prefix_or_placeholder;
use node_domain::{ObjectKind, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Committed, Reply};
use proto::v1;
use proto::v1::ssh_role::Gives;

impl SshService {
    pub(super) async fn put_role(&self, call: Call<v1::SshRole>) -> Reply<v1::SshRole> {
        let (caller, message) = self.0.receive_change(call, Operation::SshRolePut);
        let parsed = parse_names(&message.environment, &message.name);
        let command = parsed.clone().and_then(|(environment, name)| {
            let role = Box::new(parse_role(message.clone())?);
            Ok(ssh(SshCommand::PutRole { environment, name, role }))
        });
        let committed = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = parsed?;
        role_response(&environment, &name, &committed)
    }

    pub(super) async fn get_role(&self, call: Call<v1::SshRoleRequest>) -> Reply<v1::SshRole> {
        let (caller, message) = self.0.receive(call, Operation::SshRoleRead);
        let parsed = parse_names(&message.environment, &message.name);
        let command = parsed.clone().map(|(environment, name)| ssh(SshCommand::ReadRole { environment, name }));
        let committed = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = parsed?;
        role_response(&environment, &name, &committed)
    }

    pub(super) async fn delete_role(&self, call: Call<v1::SshRoleRequest>) -> Reply<v1::DeleteSshRoleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshRoleDelete);
        let parsed = parse_names(&message.environment, &message.name);
        let command = parsed.map(|(environment, name)| ssh(SshCommand::DeleteRole { environment, name }));
        let committed = self.0.submit(&caller, &message, command).await?;
        Ok(v1::DeleteSshRoleResponse { index: committed.index })
    }

    pub(super) async fn list_roles(&self, call: Call<v1::ListSshRolesRequest>) -> Reply<v1::ListSshRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::SshRoleList);
        let environment = convert::environment(&message.environment);
        let list =
            |environment| prefix_or_placeholder(&message.prefix).map(|prefix| ssh(SshCommand::ListRoles { environment, prefix }));
        let committed = self.0.submit(&caller, &message, environment.clone().and_then(list)).await?;
        let environment = environment?;
        let token = caller.token_for_reply(&committed.view)?;
        let visibility = committed.view.state.list_filter(&caller.access(&committed.view, token), &environment);
        let stored = committed.view.state.areas().ssh.roles(&environment);
        let is_shown = |name: &SecretPath| {
            name.as_str().starts_with(&message.prefix) && visibility.allows(&format!("{}{name}", PathKind::Role.folder()))
        };
        let roles = stored.filter(|(name, _)| is_shown(name)).map(|(name, role)| to_proto(&environment, name, role)).collect();
        Ok(v1::ListSshRolesResponse { roles, index: committed.index })
    }
}

fn role_response(environment: &EnvironmentName, name: &SecretPath, committed: &Committed) -> Reply<v1::SshRole> {
    let found = committed.view.state.areas().ssh.role(environment, name);
    let found = found.ok_or_else(|| Rejection::missing(ObjectKind::SshRole, format!("{name} in {environment}")))?;
    Ok(v1::SshRole { index: committed.index, ..to_proto(environment, name, found) })
}

fn parse_role(role: v1::SshRole) -> Result<SshRole, Rejection> {
    let gives = match role.gives {
        None => return Err(Rejection::invalid("an SSH role issues either certificates or one-time passwords: specify which")),
        Some(Gives::Passwords(settings)) => SshRoleKind::Passwords(OtpSettings {
            networks: convert::networks(&settings.networks)?,
            excluded: convert::networks(&settings.excluded_networks)?,
            any_address: settings.any_address,
            port: u16::try_from(settings.port)
                .map_err(|_| Rejection::invalid(format!("{} is not a valid port", settings.port)))?,
        }),
        Some(Gives::Certificates(settings)) => SshRoleKind::Certificates(Box::new(CertificateSettings {
            for_users: settings.for_users,
            for_hosts: settings.for_hosts,
            domains: settings.domains,
            bare_domains: settings.bare_domains,
            subdomains: settings.subdomains,
            no_principals: settings.no_principals,
            ttl_ms: settings.ttl_ms,
            ttl_ms_max: settings.ttl_ms_max,
            backdate_ms: settings.backdate_ms,
            critical_options: parse_options(settings.critical_options),
            extensions: parse_options(settings.extensions),
            own_key_ids: settings.own_key_ids,
            key_id_format: settings.key_id_format,
            key_sizes: settings.key_sizes.into_iter().map(|size| KeySize { kind: size.r#type, bits: size.bits }).collect(),
            algorithm: settings.algorithm,
        })),
    };
    Ok(SshRole { default_user: role.default_user, users: role.users, gives, version: 0 })
}

fn parse_options(options: Option<v1::SshOptions>) -> OptionRules {
    let v1::SshOptions { usual, allowed } = options.unwrap_or_default();
    OptionRules { usual, allowed }
}

pub(crate) fn to_proto(environment: &EnvironmentName, name: &SecretPath, role: &SshRole) -> v1::SshRole {
    let texts = |networks: &[ipnet::IpNet]| networks.iter().map(ToString::to_string).collect();
    let options =
        |settings: &OptionRules| Some(v1::SshOptions { usual: settings.usual.clone(), allowed: settings.allowed.clone() });
    let gives = match &role.gives {
        SshRoleKind::Passwords(settings) => Gives::Passwords(v1::SshPasswordTerms {
            networks: texts(&settings.networks),
            excluded_networks: texts(&settings.excluded),
            any_address: settings.any_address,
            port: settings.port.into(),
        }),
        SshRoleKind::Certificates(settings) => Gives::Certificates(v1::SshCertificateTerms {
            for_users: settings.for_users,
            for_hosts: settings.for_hosts,
            domains: settings.domains.clone(),
            bare_domains: settings.bare_domains,
            subdomains: settings.subdomains,
            no_principals: settings.no_principals,
            ttl_ms: settings.ttl_ms,
            ttl_ms_max: settings.ttl_ms_max,
            backdate_ms: settings.backdate_ms,
            critical_options: options(&settings.critical_options),
            extensions: options(&settings.extensions),
            own_key_ids: settings.own_key_ids,
            key_id_format: settings.key_id_format.clone(),
            key_sizes: settings
                .key_sizes
                .iter()
                .map(|size| v1::SshKeySize { r#type: size.kind.clone(), bits: size.bits })
                .collect(),
            algorithm: settings.algorithm.clone(),
        }),
    };
    v1::SshRole {
        environment: environment.to_string(),
        name: name.to_string(),
        default_user: role.default_user.clone(),
        users: role.users.clone(),
        gives: Some(gives),
        version: role.version,
        index: 0,
    }
}
