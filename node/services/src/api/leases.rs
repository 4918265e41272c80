//! The gRPC services for dynamic credentials and their leases.

mod allowed_roles;
mod create;
pub(crate) mod to_proto;

use crate::api::audit::coverage::SearchDepth;
use crate::api::convert;
use crate::api::cursor;
use crate::api::listing::page_size;
use crate::api::people;
use crate::api::rotation::warnings;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use node_domain::areas::AreaCommand;
use node_domain::areas::leases::{CredsRole, LeaseSelector, LeasesCommand, creds_prefix};
use node_domain::ids::{ConnectionName, CredsRoleName, EnvironmentName, LeaseName, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::redaction::prefix_or_placeholder;
use node_domain::{Command, CommandReply, ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

/// Manages credential roles, and creates dynamic credentials.
pub(crate) struct CredentialsService(pub(crate) Arc<ServiceContext>);

/// Lists, renews and revokes leases.
pub(crate) struct LeasesService(pub(crate) Arc<ServiceContext>);

/// The default TTL of a lease, and its default maximum including renewals.
const DEFAULT_TTL_MS: u64 = 60 * 60 * 1000;
const DEFAULT_MAX_TTL_MS: u64 = 24 * DEFAULT_TTL_MS;
/// A placeholder for `updated_by`, which the leader replaces with the caller.
const PLACEHOLDER_PRINCIPAL: &str = "nobody";
/// The maximum number of batches for one revocation. One record revokes a limited number of leases.
const BATCHES_MAX: usize = 16;

fn leases(command: LeasesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Leases(command)))
}

served! { credentials_server::Credentials for CredentialsService }

impl CredentialsService {
    async fn put_role(&self, call: Call<v1::CredentialRole>) -> Reply<v1::CredentialRole> {
        let (caller, message) = self.0.receive_change(call, Operation::CredsRolePut);
        let parsed = parse_role(&message);
        let command = parsed.clone().map(|(environment, role)| {
            let role = Box::new(role);
            leases(LeasesCommand::PutRole { environment, role })
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, role) = parsed?;
        let found = done.view.state.areas().leases.role(&environment, &role.name);
        let found = found.ok_or_else(|| Rejection::missing(ObjectKind::CredentialRole, &role.name))?;
        Ok(to_proto::role(&environment, found))
    }

    async fn list_roles(&self, call: Call<v1::ListCredentialRolesRequest>) -> Reply<v1::ListCredentialRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::CredsRoleList);
        let environment = convert::environment(&message.environment);
        let command = environment.clone().map(|environment| leases(LeasesCommand::ListRoles { environment }));
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = environment?;
        let state = &done.view.state;
        let access = caller.access(&done.view, caller.token_for_reply(&done.view)?);
        let filter = state.list_filter(&access, &environment);
        let stored = state.areas().leases.roles(&environment);
        let roles = stored.filter(|role| filter.allows(&creds_prefix(role.name.as_str())));
        let roles = roles.map(|role| to_proto::role(&environment, role)).collect();
        Ok(v1::ListCredentialRolesResponse { roles, index: done.index })
    }

    async fn delete_role(&self, call: Call<v1::DeleteCredentialRoleRequest>) -> Reply<v1::DeleteCredentialRoleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::CredsRoleDelete);
        let parse = || {
            let environment = EnvironmentName::parse(&message.environment)?;
            let name = CredsRoleName::parse(&message.name)?;
            Ok::<_, Rejection>(leases(LeasesCommand::DeleteRole { environment, name }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        let named = EnvironmentName::parse(&message.environment).ok().zip(CredsRoleName::parse(&message.name).ok());
        let leases_remaining =
            named.map_or(0, |(environment, name)| warnings::count_role_leases(&done.view.state, &environment, &name));
        Ok(v1::DeleteCredentialRoleResponse { index: done.index, leases_remaining })
    }

    async fn create(&self, call: Call<v1::CreateCredentialsRequest>) -> Reply<v1::CreateCredentialsResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::CredsCreate);
        create::issue(&self.0, caller, &message).await
    }
}

served! { leases_server::Leases for LeasesService }

impl LeasesService {
    async fn list(&self, call: Call<v1::ListLeasesRequest>) -> Reply<v1::ListLeasesResponse> {
        let (caller, message) = self.0.receive(call, Operation::LeaseList);
        let parsed = convert::environment(&message.environment);
        let command = parsed.clone().and_then(|environment| {
            prefix_or_placeholder(&message.prefix).map(|prefix| leases(LeasesCommand::List { environment, prefix }))
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = parsed?;
        let state = &done.view.state;
        let token = caller.token_for_reply(&done.view)?;
        let logins = match message.principal.as_str() {
            "" => None,
            name if people::may_look_up(state, &caller.access(&done.view, token), name) => {
                Some(self.resolve_holders(&caller, state, name).await?)
            }
            name => Some(people::literal_login(&caller, name)?),
        };
        let filter = state.list_filter(&caller.access(&done.view, token), &environment);
        let after = cursor::decode(&message.cursor);
        let stored = state.areas().leases.with_prefix(&environment, &message.prefix, &after);
        let owned = stored.filter(|lease| logins.as_ref().is_none_or(|logins| logins.contains(&lease.principal)));
        let visible = |lease: &node_domain::areas::leases::Lease| {
            lease.principal == token.principal || filter.allows(&creds_prefix(lease.name.role()))
        };
        let mut matching = owned.filter(|lease| visible(lease)).map(|lease| to_proto::lease(lease)).peekable();
        let leases: Vec<v1::Lease> = matching.by_ref().take(page_size(message.limit)).collect();
        let is_last = matching.peek().is_none();
        let next_cursor = leases.last().filter(|_| !is_last).map(|last| cursor::encode(last.name.clone())).unwrap_or_default();
        let display_names = people::display_names(state, leases.iter().map(|lease| &lease.principal));
        Ok(v1::ListLeasesResponse { leases, next_cursor, index: done.index, display_names })
    }

    async fn renew(&self, call: Call<v1::RenewLeaseRequest>) -> Reply<v1::Lease> {
        let (caller, message) = self.0.receive_change(call, Operation::LeaseRenew);
        let parse = || Ok::<_, Rejection>((EnvironmentName::parse(&message.environment)?, LeaseName::parse(&message.lease)?));
        let parsed = parse();
        let command = parsed.clone().map(|(environment, lease)| {
            let increment_ms = message.increment_ms;
            leases(LeasesCommand::Renew { environment, lease, increment_ms })
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, name) = parsed?;
        let found = done.view.state.areas().leases.lease(&environment, &name);
        let found = found.ok_or_else(|| Rejection::missing(ObjectKind::Lease, &name))?;
        let mut lease = v1::Lease { index: done.index, ..to_proto::lease(found) };
        let now_ms = done.view.state.stamp().as_ms();
        lease.warnings.extend(super::warnings::shorter_lifetime(
            message.increment_ms,
            now_ms,
            lease.expires_at_ms,
            "the maximum TTL of its role",
        ));
        Ok(lease)
    }

    async fn revoke(&self, call: Call<v1::RevokeLeasesRequest>) -> Reply<v1::RevokeLeasesResponse> {
        let operation = if call.message.forget { Operation::LeaseForget } else { Operation::LeaseRevoke };
        let (caller, message) = self.0.receive_change(call, operation);
        let mut revoked = v1::RevokeLeasesResponse::default();
        let commands = self.revocations(&caller, &message).await;
        for (at, command) in commands.iter().enumerate() {
            // The last command has the request id, so a retry is deduplicated only after all the others have completed.
            let mut caller = if at + 1 == commands.len() { caller.clone() } else { caller.follow_up() };
            for _ in 0..BATCHES_MAX {
                let done = self.0.submit(&caller, &message, command.clone()).await?;
                let count = revoked_count(&done);
                revoked = v1::RevokeLeasesResponse { count: revoked.count + count, index: done.index };
                caller = caller.follow_up();
                if count < node_domain::limits::LEASES_REVOKED_MAX as u64 {
                    break;
                }
            }
        }
        Ok(revoked)
    }

    /// Resolves a name to logins. An unknown person is an error, but a clean-up job may name a principal that has never logged
    /// in.
    async fn resolve_holders(
        &self,
        caller: &Caller,
        state: &node_domain::State,
        name: &str,
    ) -> Result<people::Logins, Rejection> {
        match people::resolve_logins(&self.0, caller, state, name, SearchDepth::Disk).await {
            Err(Rejection::NotFound { .. }) if name.contains('/') && PrincipalName::parse(name).is_ok() => {
                caller.warn(format!("the principal {name} is unknown, so it has no leases"));
                people::literal_login(caller, name)
            }
            found => found,
        }
    }

    /// Builds the revocation commands of a request: at least one, and for a person one per login that has leases.
    async fn revocations(&self, caller: &Caller, message: &v1::RevokeLeasesRequest) -> Vec<Result<Command, Rejection>> {
        let literal = match revoke_command(message, &message.principal) {
            Ok(command) if !message.principal.is_empty() => command,
            other => return vec![other],
        };
        if let Err(rejection) = self.0.check_authenticated(caller).await {
            return vec![Err(rejection)];
        }
        let view = self.0.catch_up(caller).await;
        if view.state.has_answered(&caller.meta) {
            return vec![Ok(literal)];
        }
        let logins = match self.resolve_holders(caller, &view.state, &message.principal).await {
            Ok(logins) => logins,
            Err(why) => return vec![Err(people::denial_or(&self.0, caller, &literal, why))],
        };
        let mut holders: Vec<&PrincipalName> =
            logins.iter().filter(|login| view.state.areas().leases.owned_count(login) > 0).collect();
        if holders.is_empty() {
            // Callers need no permission for their own leases.
            holders.extend(caller.token(&view).ok().and_then(|token| logins.get(&token.principal)));
        }
        if holders.is_empty() {
            vec![Ok(literal)]
        } else {
            holders.iter().map(|login| revoke_command(message, login.as_str())).collect()
        }
    }
}

fn revoked_count(done: &Committed) -> u64 {
    if let CommandReply::Versions(counts) = &done.reply { counts.first().copied().unwrap_or(0) } else { 0 }
}

/// Builds the command that revokes or forgets the selected leases.
fn revoke_command(message: &v1::RevokeLeasesRequest, principal: &str) -> Result<Command, Rejection> {
    let environment = EnvironmentName::parse(&message.environment)?;
    let selector = match (message.lease.as_str(), message.prefix.as_str(), principal) {
        (lease, "", "") if !lease.is_empty() => LeaseSelector::One(LeaseName::parse(lease)?),
        ("", prefix, "") if !prefix.is_empty() => LeaseSelector::Under(prefix_or_placeholder(prefix)?),
        ("", "", principal) if !principal.is_empty() => LeaseSelector::Of(people::as_principal(principal)?),
        _ => return Err(Rejection::invalid("name one lease, a prefix of leases, or a principal")),
    };
    Ok(leases(if message.forget {
        LeasesCommand::Forget { environment, which: selector }
    } else {
        LeasesCommand::Revoke { environment, which: selector }
    }))
}

fn parse_role(message: &v1::CredentialRole) -> Result<(EnvironmentName, CredsRole), Rejection> {
    let (ttl_ms, ttl_ms_max) = match (message.ttl_ms, message.ttl_ms_max) {
        (0, 0) => (DEFAULT_TTL_MS, DEFAULT_MAX_TTL_MS),
        (0, max) => (DEFAULT_TTL_MS.min(max), max),
        (ttl, 0) => (ttl, DEFAULT_MAX_TTL_MS.max(ttl)),
        both => both,
    };
    let role = CredsRole {
        name: CredsRoleName::parse(&message.name)?,
        connection: ConnectionName::parse(&message.connection)?,
        rights_of: message.rights_of.clone(),
        ttl_ms,
        ttl_ms_max,
        version: 0,
        updated: Stamp(0),
        updated_by: PrincipalName::parse(PLACEHOLDER_PRINCIPAL)?,
    };
    role.check()?;
    Ok((EnvironmentName::parse(&message.environment)?, role))
}

impl RequestScope for v1::ListCredentialRolesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

impl RequestScope for v1::RevokeLeasesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        [&self.lease, &self.prefix, &self.principal].into_iter().find(|named| !named.is_empty()).map_or("", String::as_str)
    }
}

convert::audited_in_env! {
    v1::CredentialRole: name, v1::DeleteCredentialRoleRequest: name, v1::CreateCredentialsRequest: role, v1::ListLeasesRequest: prefix,
    v1::RenewLeaseRequest: lease,
}
