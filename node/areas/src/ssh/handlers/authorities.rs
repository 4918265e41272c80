//! Certificate authorities: the keys that sign SSH certificates.

use super::{SshService, parse_names, ssh};
use node_core::status::Refused;
use node_domain::areas::ssh::{Authority, PathKind, SshCommand, SshTarget};
use node_domain::areas::transit::{KeyKind, KeySettings};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{ObjectKind, Rejection};
use node_services::api::convert;
use node_services::api::write::crypto_rejection;
use node_services::request::{Call, Caller, Committed, Reply};
use node_services::ssh::authority_line;
use node_services::transit::{generate_key, parse_private_key, seal_version};
use proto::v1;
use std::sync::Arc;

impl SshService {
    pub(super) async fn put_authority(&self, call: Call<v1::PutSshAuthorityRequest>) -> Reply<v1::SshAuthority> {
        let (caller, message) = self.0.receive_sensitive(call, Operation::SshAuthorityPut, |message| message.private_key.clear());
        let command = self.new_authority(&caller, &message).await.map(ssh);
        let committed = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = parse_names(&message.environment, &message.name)?;
        authority_response(&environment, &name, &committed)
    }

    /// Generating a key is expensive, so the permission is checked first.
    async fn new_authority(&self, caller: &Caller, message: &v1::PutSshAuthorityRequest) -> Result<SshCommand, Rejection> {
        let (environment, name) = parse_names(&message.environment, &message.name)?;
        let target = SshTarget::new(&environment, &name, PathKind::Authority)?;
        self.0.authorize_in(caller, Capability::Governance, &environment, target.subject.as_str()).await?;
        let env = self.0.environment(caller, environment.as_str()).await?.1;
        let kind = convert::optional(&message.r#type, KeyKind::parse)?.unwrap_or(KeyKind::Ed25519);
        if !kind.signs() {
            return Err(Rejection::invalid(format!("a key of type {} cannot sign", kind.word())));
        }
        let context = self.0.clone();
        let private_key = zeroize::Zeroizing::new(message.private_key.clone());
        let generated = raft::offload(move || match private_key.as_str() {
            "" => generate_key(&KeySettings { kind, ..KeySettings::default() }, context.barrier.entropy())
                .map(|(secret, public)| (kind, secret, public)),
            text => parse_private_key(text, context.barrier.entropy()),
        });
        let generated = generated.await.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (kind, secret, public) = generated.map_err(Rejection::Invalid)?;
        let key = seal_version(&self.0.barrier, &env, 1, secret.expose(), public).map_err(crypto_rejection)?;
        Ok(SshCommand::PutAuthority { environment, name, authority: Box::new(Authority { kind, key: Arc::new(key) }) })
    }

    pub(super) async fn get_authority(&self, call: Call<v1::SshAuthorityRequest>) -> Reply<v1::SshAuthority> {
        let (caller, message) = self.0.receive(call, Operation::SshAuthorityRead);
        let parsed = parse_names(&message.environment, &message.name);
        let command = parsed.clone().map(|(environment, name)| ssh(SshCommand::ReadAuthority { environment, name }));
        let committed = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = parsed?;
        authority_response(&environment, &name, &committed)
    }

    pub(super) async fn delete_authority(&self, call: Call<v1::SshAuthorityRequest>) -> Reply<v1::DeleteSshAuthorityResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::SshAuthorityDelete);
        let parsed = parse_names(&message.environment, &message.name);
        let command = parsed.map(|(environment, name)| ssh(SshCommand::DeleteAuthority { environment, name }));
        let committed = self.0.submit(&caller, &message, command).await?;
        Ok(v1::DeleteSshAuthorityResponse { index: committed.index })
    }
}

fn authority_response(environment: &EnvironmentName, name: &SecretPath, committed: &Committed) -> Reply<v1::SshAuthority> {
    let found = committed.view.state.areas().ssh.authority(environment, name);
    let found = found.ok_or_else(|| Rejection::missing(ObjectKind::SshAuthority, format!("{name} in {environment}")))?;
    let public_key = authority_line(found.kind, &found.key.public).map_err(|why| Refused::fault("read a key", &why))?;
    Ok(v1::SshAuthority {
        environment: environment.to_string(),
        name: name.to_string(),
        r#type: found.kind.word().to_owned(),
        public_key,
        created_at_ms: found.key.created.as_ms(),
        index: committed.index,
    })
}
