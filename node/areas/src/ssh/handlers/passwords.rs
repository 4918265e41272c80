//! One-time passwords. They are generated here, and the log holds only their hashes.

use super::{SshService, named, ssh};
use node_core::status::Refused;
use node_domain::areas::ssh::{LoginOnce, Part, PasswordWish, SshCommand, SshGives, is_meant};
use node_domain::identity::LoginCommand;
use node_domain::ids::{Accessor, EnvironmentName};
use node_domain::operation::Operation;
use node_domain::redaction::path_or_placeholder;
use node_domain::{Answer, Command, Rejection};
use node_services::api::convert;
use node_services::request::{Call, Reply};
use proto::v1;
use std::net::IpAddr;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

impl SshService {
    pub(super) async fn create_password(&self, call: Call<v1::CreateSshPasswordRequest>) -> Reply<v1::CreateSshPasswordResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshPasswordCreate);
        // People may have to type it.
        let drawn = uuid::Builder::from_random_bytes(random(self.0.sealing.entropy())).into_uuid();
        let text = Zeroizing::new(drawn.to_string());
        let hash = self.0.sealing.token_hash(&text);
        let parse = || {
            let (environment, role) = named(&message.environment, &message.role)?;
            let address: IpAddr = message.address.parse().map_err(|_| {
                let quoted: String = message.address.chars().take(64).collect();
                Rejection::invalid(format!("Invalid IP {quoted:?}"))
            })?;
            let wish = PasswordWish { user: message.user.clone(), address: address.to_canonical(), hash, ttl_ms: message.ttl_ms };
            Ok::<_, Rejection>(ssh(SshCommand::CreatePassword { environment, role, wish: Box::new(wish) }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        let areas = done.view.state.areas();
        let made = areas.ssh.password(&Accessor::of(&hash)).ok_or_else(|| {
            let why = "this request already created a one-time password, which only the first response contained: revoke it and \
                 request another";
            Refused::failed_precondition(why)
        })?;
        let port = match areas.ssh.role(&made.environment, &made.role).map(|role| &role.gives) {
            Some(SshGives::Passwords(terms)) => terms.port.into(),
            _ => 0,
        };
        Ok(v1::CreateSshPasswordResponse { password: text.to_string(), details: Some(shown(made)), port })
    }

    pub(super) async fn use_password(&self, call: Call<v1::UseSshPasswordRequest>) -> Reply<v1::SshPassword> {
        let (caller, message) = self.0.receive_login(call, Operation::SshPasswordUse);
        let hash = self.0.sealing.token_hash(message.password.trim());
        let login = match convert::environment(&message.environment) {
            Ok(environment) => {
                LoginCommand::SshPassword { environment, folder: path_or_placeholder(&message.folder).to_owned(), hash }
            }
            // A login has no token, so as a malformed request it would be refused for that instead.
            Err(rejection) => LoginCommand::Flawed { operation: Operation::SshPasswordUse, subject: String::new(), rejection },
        };
        let done = self.0.submit(&caller, &message, Ok(Command::Login(Box::new(login)))).await?;
        let used = done.view.state.areas().ssh.password(&Accessor::of(&hash));
        let used = used.ok_or_else(|| Refused::unauthenticated("the password was revoked meanwhile"))?;
        Ok(shown(used))
    }

    pub(super) async fn list_passwords(&self, call: Call<v1::ListSshPasswordsRequest>) -> Reply<v1::ListSshPasswordsResponse> {
        let (caller, message) = self.0.receive(call, Operation::SshPasswordList);
        let environment = convert::environment(&message.environment);
        let list = |environment| ssh(SshCommand::ListPasswords { environment, roles: message.roles.clone() });
        let done = self.0.submit(&caller, &message, environment.clone().map(list)).await?;
        let environment = environment?;
        let state = &done.view.state;
        let token = caller.token_of_answer(&done.view)?;
        let sight = state.sight(&caller.asking(&done.view, token), &environment);
        let is_shown = |password: &LoginOnce| {
            is_meant(&password.role, &message.roles) && sight.shows(&format!("{}{}", Part::Password.folder(), password.role))
        };
        let living = state.areas().ssh.passwords(&environment, state.stamp());
        let passwords = living.filter(|password| is_shown(password)).map(|password| shown(password)).collect();
        Ok(v1::ListSshPasswordsResponse { passwords, index: done.index })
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
        let done = self.0.submit(&caller, &message, parse()).await?;
        let count = match &done.answer {
            Answer::Versions(counts) => counts.first().copied().unwrap_or(0),
            _ => 0,
        };
        Ok(v1::RevokeSshPasswordsResponse { count, index: done.index })
    }
}

fn shown(password: &LoginOnce) -> v1::SshPassword {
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
