//! Certificate authorities: the keys that sign SSH certificates.

use super::{SshService, named, ssh};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::ssh::{Authority, Part, Place, SshCommand};
use node_domain::areas::transit::{KeyKind, Terms};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_services::api::convert;
use node_services::api::write::sealing;
use node_services::request::{Call, Caller, Done, Reply};
use node_services::ssh::authority_line;
use node_services::transit::{brought, draw, sealed};
use proto::v1;
use std::sync::Arc;

impl SshService {
    pub(super) async fn put_authority(&self, call: Call<v1::PutSshAuthorityRequest>) -> Reply<v1::SshAuthority> {
        let (caller, message) = self.0.receive_secretive(call, Operation::SshAuthorityPut, |message| message.private_key.clear());
        let command = self.new_authority(&caller, &message).await.map(ssh);
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = named(&message.environment, &message.name)?;
        shown(&environment, &name, &done)
    }

    /// Generating a key is expensive, so the permission is checked first.
    async fn new_authority(&self, caller: &Caller, message: &v1::PutSshAuthorityRequest) -> Result<SshCommand, Rejection> {
        let (environment, name) = named(&message.environment, &message.name)?;
        let place = Place::new(&environment, &name, Part::Authority)?;
        self.0.check_may_in(caller, Capability::Governance, &environment, place.subject.as_str()).await?;
        let home = self.0.environment(caller, environment.as_str()).await?.1;
        let kind = convert::optional(&message.r#type, KeyKind::parse)?.unwrap_or(KeyKind::Ed25519);
        if !kind.signs() {
            return Err(Rejection::invalid(format!("a key of type {} cannot sign", kind.word())));
        }
        let (context, private_key) = (self.0.clone(), zeroize::Zeroizing::new(message.private_key.clone()));
        let made = raft::offload(move || match private_key.as_str() {
            "" => draw(&Terms { kind, ..Terms::default() }, context.sealing.entropy())
                .map(|(secret, public)| (kind, secret, public)),
            text => brought(text, context.sealing.entropy()),
        });
        let made = made.await.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (kind, secret, public) = made.map_err(Rejection::Invalid)?;
        let key = sealed(&self.0.sealing, &home, 1, secret.expose(), public).map_err(sealing)?;
        Ok(SshCommand::PutAuthority { environment, name, authority: Box::new(Authority { kind, key: Arc::new(key) }) })
    }

    pub(super) async fn get_authority(&self, call: Call<v1::SshAuthorityRequest>) -> Reply<v1::SshAuthority> {
        let (caller, message) = self.0.receive(call, Operation::SshAuthorityRead);
        let meant = named(&message.environment, &message.name);
        let command = meant.clone().map(|(environment, name)| ssh(SshCommand::ReadAuthority { environment, name }));
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = meant?;
        shown(&environment, &name, &done)
    }

    pub(super) async fn delete_authority(&self, call: Call<v1::SshAuthorityRequest>) -> Reply<v1::DeleteSshAuthorityResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshAuthorityDelete);
        let meant = named(&message.environment, &message.name);
        let command = meant.map(|(environment, name)| ssh(SshCommand::DeleteAuthority { environment, name }));
        let done = self.0.submit(&caller, &message, command).await?;
        Ok(v1::DeleteSshAuthorityResponse { index: done.index })
    }
}

fn shown(environment: &EnvironmentName, name: &SecretPath, done: &Done) -> Reply<v1::SshAuthority> {
    let found = done.view.state.areas().ssh.authority(environment, name);
    let found = found.ok_or_else(|| Rejection::not_found("SSH authority", format!("{name} in {environment}")))?;
    let public_key = authority_line(found.kind, &found.key.public).map_err(|why| Refused::fault("read a key", &why))?;
    Ok(v1::SshAuthority {
        environment: environment.to_string(),
        name: name.to_string(),
        r#type: found.kind.word().to_owned(),
        public_key,
        created_at_ms: found.key.created.as_ms(),
        index: done.index,
    })
}
