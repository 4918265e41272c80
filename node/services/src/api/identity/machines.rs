//! The gRPC service `Machines`: AppRole identities and their secret ids.

use super::{check_ttl, grants_to_proto, identity, last_used_ms, parse_grants};
use crate::api::{convert, warnings};
use crate::request::{Call, Committed, Reply, ServiceContext, served};
use node_core::engine::barrier::{SECRET_ID_PREFIX, new_credential};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::identity::{
    IdentityCommand, IdentityState, Machine, SecretId, SecretIdOptions, SecretIdSpec, machine_principal,
};
use node_domain::ids::{Accessor, IdentityName, TokenHash};
use node_domain::limits;
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::hex;
use zeroize::Zeroizing;

pub(crate) struct MachinesService(pub(crate) Arc<ServiceContext>);

impl MachinesService {
    /// Hashes a secret id with the machine's role id, or with zeros if the machine does not exist.
    fn hash_secret_id(&self, machine: &str, text: &str) -> TokenHash {
        let view = self.0.view();
        let machine = IdentityName::parse(machine).ok().and_then(|name| view.state.identity().machine(&name));
        self.0.barrier.secret_id_hash(&machine.map(|machine| machine.role_id).unwrap_or_default(), text)
    }
}

fn to_proto(machine: &Machine) -> v1::Machine {
    v1::Machine {
        name: machine.name.to_string(),
        role_id: hex::encode(&machine.role_id),
        grants: Some(grants_to_proto(&machine.grants)),
        secret_id_ttl_ms: machine.secret_ttl_ms,
        secret_id_uses: machine.secret_uses,
        created_at_ms: machine.created.as_ms(),
        created_by: machine.created_by.to_string(),
        last_used_at_ms: 0,
    }
}

fn build_response(done: &Committed, name: &str) -> Reply<v1::Machine> {
    let name = IdentityName::parse(name).map_err(|error| Refused::invalid_argument(error.to_string()))?;
    let machine = done.view.state.identity().machine(&name);
    machine.map(to_proto).ok_or_else(|| Refused::not_found("the machine was deleted meanwhile"))
}

fn secret_id_to_proto(state: &IdentityState, secret: &SecretId) -> v1::SecretId {
    let options = state.secret_id_options(&secret.hash);
    v1::SecretId {
        accessor: secret.accessor.to_string(),
        expires_at_ms: convert::ms_or_zero(secret.expires),
        uses_left: secret.uses_left.unwrap_or(0),
        created_at_ms: secret.created.as_ms(),
        created_by: secret.created_by.to_string(),
        networks: options.iter().flat_map(|options| &options.networks).map(ToString::to_string).collect(),
        metadata: options.map(|options| options.metadata.clone()).unwrap_or_default(),
    }
}

/// Returns a new secret id: random, or the caller's custom one with at least `min_chars` characters.
fn new_secret_id(
    message: &v1::IssueSecretIdRequest,
    entropy: &dyn Entropy,
    min_chars: usize,
) -> Result<Zeroizing<String>, Rejection> {
    let custom = message.secret_id.as_str();
    if custom.is_empty() {
        return Ok(new_credential(SECRET_ID_PREFIX, entropy));
    }
    if custom.chars().count() < min_chars || custom.len() > limits::TEXT_BYTES_MAX || custom.trim() != custom {
        return Err(Rejection::invalid(format!(
            "a custom secret id must have at least {min_chars} characters, at most {} bytes, and no leading or trailing spaces",
            limits::TEXT_BYTES_MAX
        )));
    }
    if custom.starts_with(SECRET_ID_PREFIX) {
        return Err(Rejection::invalid(format!("a custom secret id must not begin with {SECRET_ID_PREFIX}")));
    }
    Ok(Zeroizing::new(custom.to_owned()))
}

served! { machines_server::Machines for MachinesService }

impl MachinesService {
    async fn create(&self, call: Call<v1::CreateMachineRequest>) -> Reply<v1::Machine> {
        let (caller, message) = self.0.receive_change(call, Operation::MachineCreate);
        let role_id = node_domain::role_ids::mark_unrecorded(random(self.0.barrier.entropy()));
        let parse = || {
            Ok::<_, Rejection>(identity(IdentityCommand::CreateMachine {
                name: IdentityName::parse(&message.name)?,
                role_id,
                grants: parse_grants(message.grants.as_ref())?,
                secret_ttl_ms: message.secret_id_ttl_ms,
                secret_uses: message.secret_id_uses,
            }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        warnings::check_grants(&caller, message.grants.as_ref());
        build_response(&done, &message.name)
    }

    async fn set_grants(&self, call: Call<v1::SetGrantsRequest>) -> Reply<v1::Machine> {
        let (caller, message) = self.0.receive_change(call, Operation::MachineGrant);
        let parse = || {
            let name = IdentityName::parse(&message.name)?;
            let grants = parse_grants(message.grants.as_ref())?;
            Ok::<_, Rejection>(identity(IdentityCommand::SetMachineGrants { name, grants }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        warnings::check_grants(&caller, message.grants.as_ref());
        build_response(&done, &message.name)
    }

    async fn list(&self, call: Call<v1::ListMachinesRequest>) -> Reply<v1::ListMachinesResponse> {
        let (caller, message) = self.0.receive(call, Operation::MachineList);
        let command = Ok(identity(IdentityCommand::ListMachines));
        let done = self.0.submit(&caller, &message, command).await?;
        let stored = || done.view.state.identity().machines();
        let mut machines: Vec<v1::Machine> = stored().map(to_proto).collect();
        let principals: Vec<String> = stored().map(|machine| machine_principal(&machine.name).to_string()).collect();
        let created_ms = machines.iter().map(|machine| machine.created_at_ms).min();
        let uses = last_used_ms(&self.0, principals, created_ms).await;
        machines.iter_mut().zip(uses).for_each(|(machine, last)| machine.last_used_at_ms = last);
        Ok(v1::ListMachinesResponse { machines })
    }

    async fn delete(&self, call: Call<v1::MachineRequest>) -> Reply<v1::MachineResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::MachineDelete);
        let parsed = IdentityName::parse(&message.name).map(|name| identity(IdentityCommand::DeleteMachine { name }));
        let done = self.0.submit(&caller, &message, parsed.map_err(Rejection::from)).await?;
        Ok(v1::MachineResponse { index: done.index })
    }

    async fn issue_secret_id(&self, call: Call<v1::IssueSecretIdRequest>) -> Reply<v1::IssueSecretIdResponse> {
        let redact = |message: &mut v1::IssueSecretIdRequest| message.secret_id.clear();
        let (caller, message) = self.0.receive_sensitive(call, Operation::MachineSecretId, redact);
        let text = new_secret_id(&message, self.0.barrier.entropy(), self.0.authn.passwords.characters_min());
        let hash = text.as_ref().map(|text| self.hash_secret_id(&message.name, text)).unwrap_or_default();
        let parse = || {
            if message.wrap_ttl_ms > 0 {
                check_ttl(message.wrap_ttl_ms)?;
            }
            let machine = IdentityName::parse(&message.name)?;
            let ttl_ms = message.ttl_ms;
            let uses = message.uses;
            let options =
                SecretIdOptions { hash, networks: convert::networks(&message.networks)?, metadata: message.metadata.clone() };
            if options.is_empty() {
                return Ok::<_, Rejection>(identity(IdentityCommand::IssueSecretId { machine, hash, ttl_ms, uses }));
            }
            Ok(identity(IdentityCommand::IssueSecretIdWith(Box::new(SecretIdSpec { machine, ttl_ms, uses, terms: options }))))
        };
        let command = text.as_ref().map_err(Clone::clone).and_then(|_| parse());
        let done = self.0.submit(&caller, &message, command).await?;
        let text = text.unwrap_or_default();
        // A retry finds no secret id with this hash: only the first response contained the secret id.
        let secret = done.view.state.identity().secret_id(&hash).ok_or_else(|| {
            Refused::failed_precondition(
                "this request already created a secret id, which only the first response contained: create another",
            )
        })?;
        let machine = done.view.state.identity().machine(&secret.machine);
        let role_id = machine.map_or_else(String::new, |machine| hex::encode(&machine.role_id));
        let details = secret_id_to_proto(done.view.state.identity(), secret);
        let warnings = warnings::for_secret_id(&message, &details);
        let details = Some(details);
        let secret_id = text.to_string();
        let response = v1::IssueSecretIdResponse {
            secret_id,
            details: details.clone(),
            role_id: role_id.clone(),
            wrapped: None,
            warnings: warnings.clone(),
        };
        if message.wrap_ttl_ms == 0 {
            return Ok(response);
        }
        let description = format!("secret id of machine {}", message.name);
        let contents = v1::unwrap_response::Contents::SecretId(response);
        let wrapped = Some(
            self.0
                .wrap(&caller.follow_up().with_operation(Operation::Wrap), description, contents, message.wrap_ttl_ms, None)
                .await?,
        );
        Ok(v1::IssueSecretIdResponse { secret_id: String::new(), details, role_id, wrapped, warnings })
    }

    async fn list_secret_ids(&self, call: Call<v1::MachineRequest>) -> Reply<v1::ListSecretIdsResponse> {
        let (caller, message) = self.0.receive(call, Operation::MachineSecretIds);
        let name = IdentityName::parse(&message.name);
        let parsed = name.clone().map(|machine| identity(IdentityCommand::ListSecretIds { machine }));
        let done = self.0.submit(&caller, &message, parsed.map_err(Rejection::from)).await?;
        let name = name.map_err(|error| Refused::invalid_argument(error.to_string()))?;
        let identity = done.view.state.identity();
        let secret_ids = identity.secret_ids_of(&name).map(|secret| secret_id_to_proto(identity, secret)).collect();
        Ok(v1::ListSecretIdsResponse { secret_ids })
    }

    async fn revoke_secret_id(&self, call: Call<v1::RevokeSecretIdRequest>) -> Reply<v1::MachineResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::MachineRevokeSecretId);
        let parse = || {
            let machine = IdentityName::parse(&message.name)?;
            let accessor = Accessor::parse(&message.accessor)?;
            Ok::<_, Rejection>(identity(IdentityCommand::RevokeSecretId { machine, accessor }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::MachineResponse { index: done.index })
    }
}
