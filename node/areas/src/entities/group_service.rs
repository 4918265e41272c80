//! The gRPC service `Groups`.

use super::names::NameResolver;
use super::requests::{Page, list, submit};
use super::views::Views;
use node_domain::areas::entities::{Action, Entry, GroupSettings, Provider};
use node_domain::ids::IdentityName;
use node_domain::operation::Operation;
use node_domain::{ObjectKind, Rejection, State};
use node_services::api::convert;
use node_services::request::{Call, Committed, Reply, ServiceContext, served};
use proto::v1;
use std::sync::Arc;

pub(super) struct GroupsService(pub(super) Arc<ServiceContext>);

served! { groups_server::Groups for GroupsService }

impl GroupsService {
    async fn put(&self, call: Call<v1::PutGroupRequest>) -> Reply<v1::Group> {
        let (caller, message) = self.0.receive_change(call, Operation::GroupPut);
        let members = NameResolver { services: &self.0, caller: &caller }.members(&message.name, &message.members).await;
        let action = members.and_then(|members| Ok(Action::PutGroup(GroupSettings { members, ..parse(&message)? })));
        let committed = submit(&self.0, &caller, &message, &message.name, action).await?;
        mfa_warnings(&committed.view.state, &message.name).into_iter().for_each(|warning| caller.warn(warning));
        group_response(&committed, &message.name)
    }

    async fn get(&self, call: Call<v1::GroupRequest>) -> Reply<v1::Group> {
        let (caller, message) = self.0.receive(call, Operation::GroupRead);
        group_response(&submit(&self.0, &caller, &message, &message.name, Ok(Action::ReadGroup)).await?, &message.name)
    }

    async fn list(&self, call: Call<v1::ListGroupsRequest>) -> Reply<v1::ListGroupsResponse> {
        let (caller, message) = self.0.receive(call, Operation::GroupRead);
        let page = Page { prefix: &message.prefix, after: &message.cursor, limit: message.limit };
        let to_protos = |state: &State, entries: &[&Entry]| {
            let views = Views::new(state);
            entries.iter().filter_map(|entry| views.group_summary(entry)).collect()
        };
        let (groups, next_cursor) = list(&self.0, &caller, &message, page, to_protos).await?;
        Ok(v1::ListGroupsResponse { groups, next_cursor })
    }

    async fn delete(&self, call: Call<v1::GroupRequest>) -> Reply<v1::DeleteGroupResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::GroupDelete);
        let committed = submit(&self.0, &caller, &message, &message.name, Ok(Action::DeleteGroup)).await?;
        Ok(v1::DeleteGroupResponse { index: committed.index })
    }
}

fn parse(message: &v1::PutGroupRequest) -> Result<GroupSettings, Rejection> {
    Ok(GroupSettings {
        policies: convert::policies(&message.policies)?,
        metadata: message.metadata.clone(),
        members: message.members.clone(),
        subgroups: message.subgroups.clone(),
        is_external: message.external,
        alias: message.alias.as_ref().map(parse_alias).transpose()?,
        if_version: message.if_version,
    })
}

fn parse_alias(alias: &v1::GroupAlias) -> Result<(Provider, String), Rejection> {
    let provider = match (alias.issuer.is_empty(), alias.mount.is_empty()) {
        (false, true) => Provider::Issuer(IdentityName::parse(&alias.issuer)?),
        (true, false) => Provider::Mount(alias.mount.clone()),
        _ => return Err(Rejection::invalid("a group alias needs either an issuer or an auth mount")),
    };
    Ok((provider, alias.name.clone()))
}

fn group_response(committed: &Committed, name: &str) -> Reply<v1::Group> {
    let state = &committed.view.state;
    let group = state.areas().entities.find(true, name).and_then(|entry| Views::new(state).group(entry));
    Ok(group.ok_or_else(|| Rejection::missing(ObjectKind::Group, name))?)
}

/// Names the policies of an external group whose rules need a second factor that its provider's logins cannot prove.
fn mfa_warnings(state: &State, name: &str) -> Vec<String> {
    let entities = &state.areas().entities;
    let alias = entities.find(true, name).and_then(|group| entities.aliases_of(group.id).next());
    let Some((_, alias)) = alias.filter(|(_, alias)| !state.provider_proves_mfa(&alias.mount)) else { return Vec::new() };
    let warning = |policy| {
        format!(
            "policy {policy} has rules that need a second factor (mfa), but no login at this provider proves one. For OIDC, set \
             mfa_claims on the role"
        )
    };
    state.policies_needing_mfa(&entities.policies_of(alias.of)).map(warning).collect()
}
