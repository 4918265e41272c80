//! Machines (AppRole): applications that log in with a role id and a secret id.

use super::done;
use super::login::{Authenticated, FailedLogin};
use super::vault_settings::login_settings;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{
    Grants, IdentityEvent, LoginFailure, Machine, MachineLogin, SecretId, SecretIdOptions, SecretIdSpec, machine_principal,
};
use crate::ids::{Accessor, IdentityName};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::policy::vault_settings::{LOGIN_NETWORKS, MACHINES};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::{Login, is_within};
use ipnet::IpNet;
use std::net::{IpAddr, Ipv6Addr};

pub(super) fn authenticate(state: &State, context: &Context, login: &MachineLogin) -> Result<Authenticated, FailedLogin> {
    let failed = |cause| FailedLogin { user: None, cause };
    let machine = state.identity.machine_by_role_id(&login.role_id).ok_or(failed(LoginFailure::Unknown))?;
    let secret = state.identity.secret_id(&login.secret).filter(|secret| secret.machine == machine.name);
    let secret = secret.ok_or(failed(LoginFailure::Secret))?;
    if secret.expires.is_some_and(|end| end <= context.stamp) {
        return Err(failed(LoginFailure::Secret));
    }
    let settings = login_settings(state, MACHINES, machine.name.as_str());
    let login_networks = settings.and_then(|settings| settings.get(LOGIN_NETWORKS)).map(|text| parse_networks(text));
    if !is_within(login_networks.as_ref().unwrap_or(&machine.grants.networks), context.address) {
        return Err(failed(LoginFailure::Address));
    }
    let networks =
        secret_id_networks(state.identity.secret_id_options(&secret.hash), machine).ok_or(failed(LoginFailure::Address))?;
    if !is_within(&networks, context.address) {
        return Err(failed(LoginFailure::Address));
    }
    let mut token = machine.grants.token(login.token, machine_principal(&machine.name), Login::Machine, false, context);
    if !networks.is_empty() {
        token.terms.networks = networks;
    }
    let left = secret.uses_left.map(|left| left.saturating_sub(1));
    Ok((IdentityEvent::SecretIdUsed { machine: machine.name.clone(), accessor: secret.accessor, left }, token))
}

/// Parses comma-separated networks. An invalid one becomes `::1`, so that a mistake never admits remote callers.
fn parse_networks(text: &str) -> Vec<IpNet> {
    text.split(',')
        .map(|network| crate::networks::parse(network).unwrap_or_else(|| IpAddr::V6(Ipv6Addr::LOCALHOST).into()))
        .collect()
}

/// The networks of a secret id that are still within the machine's, which may have changed. `None` if it had some and none
/// remains.
fn secret_id_networks(options: Option<&SecretIdOptions>, machine: &Machine) -> Option<Vec<IpNet>> {
    let own = options.map(|options| options.networks.as_slice()).unwrap_or_default();
    let remaining: Vec<IpNet> = own.iter().copied().filter(|network| is_machine_subnet(network, machine)).collect();
    (own.is_empty() || !remaining.is_empty()).then_some(remaining)
}

/// Whether every address of a network is one of the machine's.
fn is_machine_subnet(network: &IpNet, machine: &Machine) -> bool {
    let all = &machine.grants.networks;
    all.is_empty() || all.iter().any(|wider| wider.contains(network))
}

impl RequestContext<'_> {
    pub(super) fn create_machine(
        &self,
        name: IdentityName,
        role_id: [u8; 16],
        grants: Grants,
        secret_ttl_ms: u64,
        secret_uses: u32,
    ) -> DecideResult {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.check_login_grants(&grants, &machine_principal(&name))?;
        let identity = &self.state.identity;
        self.check_can_create("machine", identity.counts()[1], identity.machine(&name).map(|machine| &machine.name))?;
        self.check_can_create("role id of machine", 0, identity.machine_by_role_id(&role_id).map(|machine| &machine.name))?;
        let created = self.context.stamp;
        let created_by = self.token.principal.clone();
        let machine = Machine { name, role_id, grants, secret_ttl_ms, secret_uses, created, created_by };
        done(IdentityEvent::MachineCreated { machine: Box::new(machine) })
    }

    fn machine_to_change(&self, name: &IdentityName) -> Result<&Machine, Rejection> {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.state.identity.machine(name).ok_or_else(|| Rejection::missing(ObjectKind::Machine, name))
    }

    pub(super) fn set_machine_grants(&self, name: IdentityName, grants: Grants) -> DecideResult {
        let before = Box::new(self.machine_to_change(&name)?.grants.clone());
        self.check_grant_update(&before, &grants, &machine_principal(&name))?;
        done(IdentityEvent::MachineGrantsSet { name, before, after: Box::new(grants) })
    }

    pub(super) fn delete_machine(&self, name: IdentityName) -> DecideResult {
        self.machine_to_change(&name)?;
        done(IdentityEvent::MachineDeleted { name })
    }

    pub(super) fn issue_secret_id(&self, spec: SecretIdSpec) -> DecideResult {
        let SecretIdSpec { machine: name, ttl_ms, uses, terms: options } = spec;
        let machine = self.machine_to_change(&name)?;
        check_secret_id_options(&options, machine)?;
        let hash = options.hash;
        // A secret id carries the machine's permissions, so the caller must be allowed to grant them.
        self.check_login_grants(&machine.grants, &machine_principal(&name))?;
        let identity = &self.state.identity;
        let now = self.context.stamp;
        let expired: Vec<&SecretId> = identity.expired_secret_ids(now).take(limits::EXPIRED_SWEPT_MAX).collect();
        let all = identity.counts()[2] - expired.len();
        let own = identity.secret_ids_of(&name).filter(|secret| secret.expires.is_none_or(|end| now < end)).count();
        if own >= limits::SECRET_IDS_MAX || all >= limits::ALL_SECRET_IDS_MAX {
            return Err(Rejection::Limit(format!(
                "machine {name} has {own} active secret ids, and all machines together have {all}; the limits are {} and {}: \
                 revoke some",
                limits::SECRET_IDS_MAX,
                limits::ALL_SECRET_IDS_MAX
            )));
        }
        if identity.secret_id(&hash).is_some() {
            return Err(Rejection::existing(ObjectKind::SecretId, Accessor::from_hash(&hash)));
        }
        let ttl_ms = tighter_limit(ttl_ms, machine.secret_ttl_ms);
        let uses = tighter_limit(u64::from(uses), u64::from(machine.secret_uses));
        let revoked = expired
            .iter()
            .map(|secret| IdentityEvent::SecretIdRevoked { machine: secret.machine.clone(), accessor: secret.accessor });
        let mut events: Vec<Event> = revoked.map(Event::Identity).collect();
        let secret = SecretId {
            machine: name,
            accessor: Accessor::from_hash(&hash),
            hash,
            expires: (ttl_ms > 0).then(|| now.plus_ms(ttl_ms)),
            uses_left: u32::try_from(uses).ok().filter(|uses| *uses > 0),
            created: now,
            created_by: self.token.principal.clone(),
        };
        let secret = Box::new(secret);
        events.push(Event::Identity(match options.is_empty() {
            true => IdentityEvent::SecretIdIssued { secret },
            false => IdentityEvent::SecretIdIssuedWith { secret, terms: options },
        }));
        Ok((events, CommandReply::Done))
    }

    pub(super) fn list_secret_ids(&self, name: &IdentityName) -> DecideResult {
        self.machine_to_change(name)?;
        let event = Event::Observed { operation: Operation::MachineSecretIds, environment: None, subject: name.to_string() };
        Ok((vec![event], CommandReply::Done))
    }

    pub(super) fn revoke_secret_id(&self, machine: IdentityName, accessor: Accessor) -> DecideResult {
        self.machine_to_change(&machine)?;
        let found = self.state.identity.secret_id_by_accessor(&machine, accessor);
        found.ok_or_else(|| Rejection::missing(ObjectKind::SecretId, accessor))?;
        done(IdentityEvent::SecretIdRevoked { machine, accessor })
    }
}

/// The smaller of two limits, where 0 means unlimited.
fn tighter_limit(requested: u64, configured: u64) -> u64 {
    match (requested, configured) {
        (0, bound) | (bound, 0) => bound,
        (requested, configured) => requested.min(configured),
    }
}

/// Validates a secret id's metadata and networks. Its networks must be within the machine's.
fn check_secret_id_options(options: &SecretIdOptions, machine: &Machine) -> Result<(), Rejection> {
    if let Some(other) = options.networks.iter().find(|network| !is_machine_subnet(network, machine)) {
        return Err(Rejection::invalid(format!("{other} is not within the networks of machine {}", machine.name)));
    }
    let is_long = |text: &String| text.len() > limits::CUSTOM_VALUE_BYTES_MAX;
    let metadata = &options.metadata;
    if options.networks.len() > limits::NETWORKS_MAX
        || metadata.len() > limits::SECRET_ID_METADATA_MAX
        || metadata.iter().any(|(name, value)| is_long(name) || is_long(value))
    {
        return Err(Rejection::Limit(format!(
            "a secret id has at most {} networks and {} entries of metadata, of {} bytes each",
            limits::NETWORKS_MAX,
            limits::SECRET_ID_METADATA_MAX,
            limits::CUSTOM_VALUE_BYTES_MAX
        )));
    }
    Ok(())
}
