//! Converts credential roles and leases to protobuf messages.

use node_domain::areas::leases::{CredsRole, Lease, Phase};
use node_domain::ids::EnvironmentName;
use proto::v1;

pub(crate) fn role(environment: &EnvironmentName, role: &CredsRole) -> v1::CredentialRole {
    v1::CredentialRole {
        environment: environment.to_string(),
        name: role.name.to_string(),
        connection: role.connection.to_string(),
        rights_of: role.rights_of.clone(),
        ttl_ms: role.ttl_ms,
        ttl_ms_max: role.ttl_ms_max,
        version: role.version,
        updated_at_ms: role.updated.as_ms(),
        updated_by: role.updated_by.to_string(),
    }
}

pub(super) fn lease(lease: &Lease) -> v1::Lease {
    v1::Lease {
        warnings: Vec::new(),
        environment: lease.environment.to_string(),
        name: lease.name.to_string(),
        connection: lease.beginning.connection.to_string(),
        username: lease.beginning.user.clone(),
        principal: lease.principal.to_string(),
        state: state(lease).to_string(),
        created_at_ms: lease.begun.as_ms(),
        expires_at_ms: lease.beginning.expires.as_ms(),
        expires_latest_ms: lease.beginning.latest.as_ms(),
        failures: lease.failures,
        last_failure: lease.last_failure.clone(),
        next_try_at_ms: if lease.failures > 0 { lease.next_try.as_ms() } else { 0 },
        index: 0,
    }
}

fn state(lease: &Lease) -> v1::LeaseState {
    match lease.phase {
        Phase::Making => v1::LeaseState::Making,
        Phase::Active => v1::LeaseState::Active,
        Phase::Ending if lease.is_irrevocable() => v1::LeaseState::Irrevocable,
        Phase::Ending => v1::LeaseState::Ending,
    }
}
