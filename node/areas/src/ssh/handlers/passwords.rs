//! One-time passwords. They are generated here, and the log holds only their hashes.

use super::{SshService, parse_names, ssh};
use node_core::status::Refused;
use node_domain::areas::ssh::{OneTimePassword, PasswordSpec, PathKind, SshCommand, SshRoleKind, matches_role};
use node_domain::identity::LoginCommand;
use node_domain::ids::{Accessor, EnvironmentName};
use node_domain::operation::Operation;
use node_domain::redaction::path_or_placeholder;
use node_domain::{Command, CommandReply, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Reply};
use proto::v1;
use std::net::IpAddr;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

impl SshService {
    pub(super) async fn create_password(&self, call: Call<v1::CreateSshPasswordRequest>) -> Reply<v1::CreateSshPasswordResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshPasswordCreate);
        // Use the UUID format, because people may have to type the password.
        let random_id = uuid::Builder::from_random_bytes(random(self.0.barrier.entropy())).into_uuid();
        let text = Zeroizing::new(random_id.to_string());
        let hash = self.0.barrier.token_hash(&text);
        let parse = || {
            let (environment, role) = parse_names(&message.environment, &message.role)?;
            let address: IpAddr = message.address.parse().map_err(|_| {
                let quoted: String = message.address.chars().take(64).collect();
                Rejection::invalid(format!("Invalid IP {quoted:?}"))
            })?;
            let spec = PasswordSpec { user: message.user.clone(), address: address.to_canonical(), hash, ttl_ms: message.ttl_ms };
            Ok::<_, Rejection>(ssh(SshCommand::CreatePassword { environment, role, spec: Box::new(spec) }))
        };
        let committed = self.0.submit(&caller, &message, parse()).await?;
        let areas = committed.view.state.areas();
        let created = areas.ssh.password(&Accessor::from_hash(&hash)).ok_or_else(|| {
            let why = "this request already created a one-time password, which only the first response contained: revoke it and \
                 request another";
            Refused::failed_precondition(why)
        })?;
        let port = match areas.ssh.role(&created.environment, &created.role).map(|role| &role.gives) {
            Some(SshRoleKind::Passwords(settings)) => settings.port.into(),
            _ => 0,
        };
        Ok(v1::CreateSshPasswordResponse { password: text.to_string(), details: Some(to_proto(created)), port })
    }

    pub(super) async fn use_password(&self, call: Call<v1::UseSshPasswordRequest>) -> Reply<v1::SshPassword> {
        let (caller, message) = self.0.receive_login(call, Operation::SshPasswordUse);
        let hash = self.0.barrier.token_hash(message.password.trim());
        let login = match convert::environment(&message.environment) {
            Ok(environment) => {
                LoginCommand::SshPassword { environment, folder: path_or_placeholder(&message.folder).to_owned(), hash }
            }
            // Submit the error as a failed login. Submitted as an ordinary malformed request, it would be rejected for having no
            // token instead.
            Err(rejection) => LoginCommand::Flawed { operation: Operation::SshPasswordUse, subject: String::new(), rejection },
        };
        let committed = self.0.submit(&caller, &message, Ok(Command::Login(Box::new(login)))).await?;
        let used = committed.view.state.areas().ssh.password(&Accessor::from_hash(&hash));
        let used = used.ok_or_else(|| Refused::unauthenticated("the password was revoked meanwhile"))?;
        Ok(to_proto(used))
    }

    pub(super) async fn list_passwords(&self, call: Call<v1::ListSshPasswordsRequest>) -> Reply<v1::ListSshPasswordsResponse> {
        let (caller, message) = self.0.receive(call, Operation::SshPasswordList);
        let environment = convert::environment(&message.environment);
        let list = |environment| ssh(SshCommand::ListPasswords { environment, roles: message.roles.clone() });
        let committed = self.0.submit(&caller, &message, environment.clone().map(list)).await?;
        let environment = environment?;
        let state = &committed.view.state;
        let token = caller.token_for_reply(&committed.view)?;
        let visibility = state.list_filter(&caller.access(&committed.view, token), &environment);
        let is_shown = |password: &OneTimePassword| {
            matches_role(&password.role, &message.roles)
                && visibility.allows(&format!("{}{}", PathKind::Password.folder(), password.role))
        };
        let unexpired = state.areas().ssh.passwords(&environment, state.stamp());
        let passwords = unexpired.filter(|password| is_shown(password)).map(|password| to_proto(password)).collect();
        Ok(v1::ListSshPasswordsResponse { passwords, index: committed.index })
    }

    pub(super) async fn revoke_passwords(
        &self,
        call: Call<v1::RevokeSshPasswordsRequest>,
    ) -> Reply<v1::RevokeSshPasswordsResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshPasswordRevoke);
        let parse = || {
            let environment = EnvironmentName::parse(&message.environment)?;
            let accessor = convert::optional(&message.accessor, Accessor::parse)?;
            Ok::<_, Rejection>(ssh(SshCommand::RevokePasswords { environment, roles: message.roles.clone(), accessor }))
        };
        let committed = self.0.submit(&caller, &message, parse()).await?;
        let count = match &committed.reply {
            CommandReply::Versions(counts) => counts.first().copied().unwrap_or(0),
            _ => 0,
        };
        Ok(v1::RevokeSshPasswordsResponse { count, index: committed.index })
    }
}

fn to_proto(password: &OneTimePassword) -> v1::SshPassword {
    v1::SshPassword {
        environment: password.environment.to_string(),
        role: password.role.to_string(),
        accessor: password.accessor.to_string(),
        user: password.user.clone(),
        address: password.address.to_string(),
        created_by: password.created_by.to_string(),
        created_at_ms: password.created.as_ms(),
        expires_at_ms: password.expires.as_ms(),
    }
}
