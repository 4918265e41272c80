//! Finds every kind of configuration object for edits. Fields that only report a status are left empty.

use crate::{access, audit_streams, break_glass, entities, pipelines, posture, protection, proxies, ssh, stores};
use node_domain::State;
use node_domain::areas::protection::RuleKind;
use node_domain::areas::stores::Direction;
use node_services::api::convert;
use node_services::api::objects;
use node_services::request::{ObjectCatalog, ObjectKey, ServiceContext, StoredObject};
use proto::edits::ObjectKind;
use proto::v1;

/// What the service `Edits` needs from the features.
pub const OBJECT_CATALOG: ObjectCatalog = ObjectCatalog { find, report_access: access::changes::report };

fn find(services: &ServiceContext, state: &State, kind: ObjectKind, key: &ObjectKey) -> Option<StoredObject> {
    use ObjectKind as K;
    let areas = state.areas();
    Some(match kind {
        K::Policy => StoredObject::encode(&objects::policy(state, key)?),
        K::Role => StoredObject::encode(&objects::role(state, key)?),
        K::User => StoredObject::encode(&objects::user(state, key)?),
        K::Machine => StoredObject::encode(&objects::machine(state, key)?),
        K::CertRole => StoredObject::encode(&objects::cert_role(state, key)?),
        K::Issuer => StoredObject::encode(&objects::issuer(state, key)?),
        K::Environment => StoredObject::encode(&objects::environment(state, key)?),
        K::ValueRule => StoredObject::encode(&objects::value_rule(state, key)?),
        K::AlertSink => StoredObject::encode(&objects::alert_sink(services, state, key)?),
        K::Connection => StoredObject::encode(&objects::connection(state, key)?),
        K::Schedule => StoredObject::encode(&objects::schedule(state, key)?),
        K::CredentialRole => StoredObject::encode(&objects::credential_role(state, key)?),
        K::PkiRole => StoredObject::encode(&objects::pki_role(state, key)?),
        K::PkiAuthority => StoredObject::encode(&objects::pki_authority(state, key)?),
        K::TransitKey => StoredObject::encode(&objects::transit_key(state, key)?),
        K::Entity => StoredObject::encode(&entity(state, key)?),
        K::Group => StoredObject::encode(&group(state, key)?),
        K::Pipeline => StoredObject::encode(&pipelines::definitions::to_proto(state, areas.pipelines.get(&key.identity()?)?)),
        K::BreakGlassProfile => StoredObject::encode(&break_glass_profile(state, key)?),
        K::AuditStream => {
            StoredObject::encode(&audit_streams::target::to_request(services, areas.audit_streams.get(key.get("name"))?))
        }
        K::AuditRetention => StoredObject::encode(&audit_retention(state, key)?),
        K::Store => StoredObject::encode(&store(state, key)?),
        K::Route => StoredObject::encode(&route(state, key)?),
        K::Proxy => {
            StoredObject::encode(&proxies::views::settings(state, areas.proxies.get(&key.environment()?, &key.identity()?)?))
        }
        K::SshRole => StoredObject::encode(&ssh_role(state, key)?),
        K::DetectionRule => StoredObject::encode(&detection_rule(state, key)?),
        K::Lockout => StoredObject::encode(&v1::SetLockoutRequest { period_ms: areas.lockout.period_ms() }),
        K::Expiry => StoredObject::encode(&expiry(state, key)),
        K::Pdca => StoredObject::encode(&v1::PdcaSettings { next_at_ms: 0, ..posture::pdca::views::settings(state) }),
        // Tokens and people have no editable fields, so their change report shows only the change in access.
        K::Token | K::Person => return None,
    })
}

fn entity(state: &State, key: &ObjectKey) -> Option<v1::Entity> {
    let entry = state.areas().entities.find(false, key.get("name"))?;
    let v1::Entity { policies, disabled, metadata, aliases, groups, .. } = entities::views::Views::new(state).entity(entry)?;
    Some(v1::Entity { policies, disabled, metadata, aliases, groups, ..Default::default() })
}

fn group(state: &State, key: &ObjectKey) -> Option<v1::Group> {
    let entry = state.areas().entities.find(true, key.get("name"))?;
    let mut group = v1::Group { member_count: 0, ..entities::views::Views::new(state).group(entry)? };
    group.display_names.clear();
    // The members of an external group are set by the identity provider, so they are not editable.
    if group.external {
        group.members.clear();
    }
    if let Some(alias) = group.alias.as_mut().filter(|alias| !alias.issuer.is_empty()) {
        alias.mount.clear();
    }
    Some(group)
}

fn break_glass_profile(state: &State, key: &ObjectKey) -> Option<v1::BreakGlassProfile> {
    let message = break_glass::profiles::to_proto(state, state.areas().break_glass.profile(&key.identity()?)?);
    Some(v1::BreakGlassProfile { display_names: Default::default(), providers_needed: Vec::new(), ..message })
}

fn audit_retention(state: &State, key: &ObjectKey) -> Option<v1::SetAuditRetentionRequest> {
    let environment = key.environment()?;
    let own = state.areas().audit_streams.retention_ms().find(|(name, _)| name.as_str() == environment.as_str());
    Some(v1::SetAuditRetentionRequest { environment: environment.to_string(), keep_ms: own.map_or(0, |(_, keep_ms)| keep_ms) })
}

fn store(state: &State, key: &ObjectKey) -> Option<v1::PutStoreRequest> {
    let environment = key.environment()?;
    let name = key.identity()?;
    let env = state.areas().stores.of(&environment);
    let v1::Store { environment, name, kind, endpoint, credential, node_identity, options, .. } =
        stores::handlers::views::store(state, &environment, env, env.stores.get(&name)?);
    Some(v1::PutStoreRequest { environment, name, kind, endpoint, credential, node_identity, options })
}

fn route(state: &State, key: &ObjectKey) -> Option<v1::PutRouteRequest> {
    let environment = key.environment()?;
    let route = state.areas().stores.of(&environment).routes.get(&key.identity()?).filter(|route| !route.status.is_removing)?;
    let message = stores::handlers::views::route(state, &environment, route, 0);
    let (to, from) =
        if route.direction == Direction::Push { (message.store, String::new()) } else { (String::new(), message.store) };
    Some(v1::PutRouteRequest {
        environment: message.environment,
        name: message.name,
        to,
        from,
        backup: message.backup,
        prefix: if message.prefix.is_empty() { "/".to_owned() } else { message.prefix },
        r#type: message.r#type,
        tags: message.tags,
        remote_prefix: message.remote_prefix,
        field: message.field,
        every_ms: message.every_ms,
        stale_max_ms: message.stale_max_ms,
        on_drift: message.on_drift,
        on_delete: message.on_delete,
    })
}

fn ssh_role(state: &State, key: &ObjectKey) -> Option<v1::SshRole> {
    let environment = key.environment()?;
    let name = convert::path(key.get("name")).ok()?;
    Some(ssh::handlers::roles::to_proto(&environment, &name, state.areas().ssh.role(&environment, &name)?))
}

fn detection_rule(state: &State, key: &ObjectKey) -> Option<v1::DetectionRule> {
    let message = protection::rules::rule_to_proto(state.areas().protection.rule(RuleKind::parse(key.get("name")).ok()?));
    Some(v1::DetectionRule { description: String::new(), ..message })
}

fn expiry(state: &State, key: &ObjectKey) -> v1::SetExpiryRequest {
    let settings = posture::expiry::settings(state);
    let periods = settings.types.iter().find(|periods| periods.r#type == key.get("type"));
    v1::SetExpiryRequest {
        r#type: key.get("type").to_owned(),
        period_ms: periods.map(|periods| periods.period_ms),
        lead_ms: periods.map(|periods| periods.lead_ms),
    }
}
