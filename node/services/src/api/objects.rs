//! Looks up configuration objects for edit reports. Each is returned as a message with the fields of the request that writes it.

use super::identity::{grants_to_proto, roles};
use super::rotation::{connections, schedules};
use super::{convert, leases, pki, policies, policy_rules, transit, value_rules};
use crate::request::{ObjectKey, ServiceContext};
use crate::tasks::alerts::Target;
use node_domain::State;
use node_domain::ids::{ConnectionName, CredsRoleName, EnvironmentName, PkiName, PolicyName, RoleName, RuleName, SinkName};
use proto::v1;

pub fn policy(state: &State, key: &ObjectKey) -> Option<v1::Policy> {
    Some(policies::with_vault_text(state, state.policy(&PolicyName::parse(key.get("name")).ok()?)?.for_display()))
}

pub fn role(state: &State, key: &ObjectKey) -> Option<v1::Role> {
    Some(policy_rules::role_to_proto(state.role(&RoleName::parse(key.get("name")).ok()?)?))
}

pub fn user(state: &State, key: &ObjectKey) -> Option<v1::User> {
    let user = state.identity().user(&key.identity()?)?;
    Some(v1::User {
        grants: Some(grants_to_proto(&user.grants)),
        disabled: user.disabled,
        requires_totp: user.requires_totp,
        has_totp: user.totp.is_some(),
        ..Default::default()
    })
}

pub fn machine(state: &State, key: &ObjectKey) -> Option<v1::Machine> {
    let machine = state.identity().machine(&key.identity()?)?;
    let secret_id_ttl_ms = machine.secret_ttl_ms;
    let secret_id_uses = machine.secret_uses;
    Some(v1::Machine { grants: Some(grants_to_proto(&machine.grants)), secret_id_ttl_ms, secret_id_uses, ..Default::default() })
}

pub fn cert_role(state: &State, key: &ObjectKey) -> Option<v1::CertRole> {
    Some(roles::role_to_proto(state.identity().cert_role(&key.identity()?)?))
}

pub fn issuer(state: &State, key: &ObjectKey) -> Option<v1::Issuer> {
    Some(roles::issuer_to_proto(state.identity().issuer(&key.identity()?)?, state.identity()))
}

pub fn environment(state: &State, key: &ObjectKey) -> Option<v1::SetEnvironmentRequest> {
    let name = &state.environment(&EnvironmentName::parse(key.get("name")).ok()?).ok()?.metadata.name;
    Some(v1::SetEnvironmentRequest {
        name: name.to_string(),
        approvals: Some(state.guard().settings.get(name).approvals),
        emergency_approvals: Some(state.rotation().environment(name).approvals),
    })
}

pub fn value_rule(state: &State, key: &ObjectKey) -> Option<v1::ValueRule> {
    Some(value_rules::to_proto(state.guard().rules.rule(&RuleName::parse(key.get("name")).ok()?)?))
}

pub fn alert_sink(services: &ServiceContext, state: &State, key: &ObjectKey) -> Option<v1::PutSinkRequest> {
    let outbox = &state.guard().outbox;
    let sink = outbox.sink(&SinkName::parse(key.get("name")).ok()?)?;
    Some(v1::PutSinkRequest {
        name: sink.name.to_string(),
        least: sink.least.word().to_owned(),
        to: Target::open(&services.barrier, sink).ok().map(Target::into_message),
        kinds: outbox.kinds_of(&sink.name).iter().map(|kind| kind.word().to_owned()).collect(),
    })
}

pub fn connection(state: &State, key: &ObjectKey) -> Option<v1::Connection> {
    let environment = key.environment()?;
    let name = ConnectionName::parse(key.get("name")).ok()?;
    Some(connections::to_proto(state, &environment, state.rotation().environment(&environment).connections.get(&name)?))
}

pub fn schedule(state: &State, key: &ObjectKey) -> Option<v1::Schedule> {
    let environment = key.environment()?;
    let target = schedules::parse_target(key.get("path"), key.get("folder"), key.get("type")).ok()?;
    Some(schedules::to_proto(&environment, state.rotation().environment(&environment).schedules.get(&target)?))
}

pub fn credential_role(state: &State, key: &ObjectKey) -> Option<v1::CredentialRole> {
    let environment = key.environment()?;
    let name = CredsRoleName::parse(key.get("name")).ok()?;
    Some(leases::to_proto::role(&environment, state.areas().leases.role(&environment, &name)?))
}

pub fn pki_role(state: &State, key: &ObjectKey) -> Option<v1::PkiRole> {
    let ca_id = pki::CaId { environment: key.environment()?, authority: PkiName::parse(key.get("authority")).ok()? };
    let role = state.areas().pki.authority(&ca_id.environment, &ca_id.authority)?.roles.get(key.get("name"))?;
    Some(pki::roles::to_proto(&ca_id, role, 0))
}

pub fn pki_authority(state: &State, key: &ObjectKey) -> Option<v1::ConfigurePkiRequest> {
    let settings = state.areas().pki.authority(&key.environment()?, &PkiName::parse(key.get("authority")).ok()?)?.settings();
    Some(v1::ConfigurePkiRequest {
        issuer: Some(settings.issuer),
        urls: Some(v1::PkiUrls { issuing: settings.issuing_urls, crl: settings.crl_urls, ocsp: settings.ocsp_urls }),
        crl_ttl_ms: Some(settings.crl_ttl_ms),
        crl_off: Some(settings.crl_off),
        ..Default::default()
    })
}

pub fn transit_key(state: &State, key: &ObjectKey) -> Option<v1::TransitKey> {
    let environment = key.environment()?;
    let name = convert::path(key.get("name")).ok()?;
    let message = transit::to_proto::key(&environment, &name, state.areas().transit.key(&environment, &name)?, 0);
    Some(v1::TransitKey { versions: Vec::new(), ..message })
}
