//! Roles: what may be signed, and for whom.

use super::{SshService, named, ssh};
use node_domain::Rejection;
use node_domain::areas::ssh::{CertificateTerms, KeySize, OptionTerms, Part, PasswordTerms, SshCommand, SshGives, SshRole};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::redaction::prefix_or_placeholder;
use node_services::api::convert;
use node_services::request::{Call, Done, Reply};
use proto::v1;
use proto::v1::ssh_role::Gives;

impl SshService {
    pub(super) async fn put_role(&self, call: Call<v1::SshRole>) -> Reply<v1::SshRole> {
        let (caller, message) = self.0.receive_change(call, Operation::SshRolePut);
        let meant = named(&message.environment, &message.name);
        let command = meant.clone().and_then(|(environment, name)| {
            let role = Box::new(parsed(message.clone())?);
            Ok(ssh(SshCommand::PutRole { environment, name, role }))
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = meant?;
        one(&environment, &name, &done)
    }

    pub(super) async fn get_role(&self, call: Call<v1::SshRoleRequest>) -> Reply<v1::SshRole> {
        let (caller, message) = self.0.receive(call, Operation::SshRoleRead);
        let meant = named(&message.environment, &message.name);
        let command = meant.clone().map(|(environment, name)| ssh(SshCommand::ReadRole { environment, name }));
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = meant?;
        one(&environment, &name, &done)
    }

    pub(super) async fn delete_role(&self, call: Call<v1::SshRoleRequest>) -> Reply<v1::DeleteSshRoleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshRoleDelete);
        let meant = named(&message.environment, &message.name);
        let command = meant.map(|(environment, name)| ssh(SshCommand::DeleteRole { environment, name }));
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(v1::DeleteSshRoleResponse { index: done.index })
    }

    pub(super) async fn list_roles(&self, call: Call<v1::ListSshRolesRequest>) -> Reply<v1::ListSshRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::SshRoleList);
        let environment = convert::environment(&message.environment);
        let list =
            |environment| prefix_or_placeholder(&message.prefix).map(|prefix| ssh(SshCommand::ListRoles { environment, prefix }));
        let done = self.0.submit(&caller, &message, environment.clone().and_then(list)).await?;
        let environment = environment?;
        let token = caller.token_of_answer(&done.view)?;
        let sight = done.view.state.sight(&caller.asking(&done.view, token), &environment);
        let known = done.view.state.areas().ssh.roles(&environment);
        let is_shown = |name: &SecretPath| {
            name.as_str().starts_with(&message.prefix) && sight.shows(&format!("{}{name}", Part::Role.folder()))
        };
        let roles = known.filter(|(name, _)| is_shown(name)).map(|(name, role)| shown(&environment, name, role)).collect();
        Ok(v1::ListSshRolesResponse { roles, index: done.index })
    }
}

fn one(environment: &EnvironmentName, name: &SecretPath, done: &Done) -> Reply<v1::SshRole> {
    let found = done.view.state.areas().ssh.role(environment, name);
    let found = found.ok_or_else(|| Rejection::not_found("SSH role", format!("{name} in {environment}")))?;
    Ok(v1::SshRole { index: done.index, ..shown(environment, name, found) })
}

fn parsed(role: v1::SshRole) -> Result<SshRole, Rejection> {
    let gives = match role.gives {
        None => return Err(Rejection::invalid("an SSH role issues either certificates or one-time passwords: specify which")),
        Some(Gives::Passwords(terms)) => SshGives::Passwords(PasswordTerms {
            networks: convert::networks(&terms.networks)?,
            excluded: convert::networks(&terms.excluded_networks)?,
            any_address: terms.any_address,
            port: u16::try_from(terms.port).map_err(|_| Rejection::invalid(format!("{} is not a valid port", terms.port)))?,
        }),
        Some(Gives::Certificates(terms)) => SshGives::Certificates(Box::new(CertificateTerms {
            for_users: terms.for_users,
            for_hosts: terms.for_hosts,
            domains: terms.domains,
            bare_domains: terms.bare_domains,
            subdomains: terms.subdomains,
            no_principals: terms.no_principals,
            ttl_ms: terms.ttl_ms,
            ttl_ms_max: terms.ttl_ms_max,
            backdate_ms: terms.backdate_ms,
            critical_options: options(terms.critical_options),
            extensions: options(terms.extensions),
            own_key_ids: terms.own_key_ids,
            key_id_format: terms.key_id_format,
            key_sizes: terms.key_sizes.into_iter().map(|size| KeySize { kind: size.r#type, bits: size.bits }).collect(),
            algorithm: terms.algorithm,
        })),
    };
    Ok(SshRole { default_user: role.default_user, users: role.users, gives, version: 0 })
}

fn options(options: Option<v1::SshOptions>) -> OptionTerms {
    let v1::SshOptions { usual, allowed } = options.unwrap_or_default();
    OptionTerms { usual, allowed }
}

pub(crate) fn shown(environment: &EnvironmentName, name: &SecretPath, role: &SshRole) -> v1::SshRole {
    let texts = |networks: &[ipnet::IpNet]| networks.iter().map(ToString::to_string).collect();
    let options = |terms: &OptionTerms| Some(v1::SshOptions { usual: terms.usual.clone(), allowed: terms.allowed.clone() });
    let gives = match &role.gives {
        SshGives::Passwords(terms) => Gives::Passwords(v1::SshPasswordTerms {
            networks: texts(&terms.networks),
            excluded_networks: texts(&terms.excluded),
            any_address: terms.any_address,
            port: terms.port.into(),
        }),
        SshGives::Certificates(terms) => Gives::Certificates(v1::SshCertificateTerms {
            for_users: terms.for_users,
            for_hosts: terms.for_hosts,
            domains: terms.domains.clone(),
            bare_domains: terms.bare_domains,
            subdomains: terms.subdomains,
            no_principals: terms.no_principals,
            ttl_ms: terms.ttl_ms,
            ttl_ms_max: terms.ttl_ms_max,
            backdate_ms: terms.backdate_ms,
            critical_options: options(&terms.critical_options),
            extensions: options(&terms.extensions),
            own_key_ids: terms.own_key_ids,
            key_id_format: terms.key_id_format.clone(),
            key_sizes: terms.key_sizes.iter().map(|size| v1::SshKeySize { r#type: size.kind.clone(), bits: size.bits }).collect(),
            algorithm: terms.algorithm.clone(),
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
