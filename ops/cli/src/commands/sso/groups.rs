//! Maps the provider's groups to policies, with external groups.

use proto_client::{Client, v1};
use proto_text::shell_word;

use crate::{
    commands::group::fetch_all,
    exit::{ErrorContext, Failure},
};

/// The groups that get their members from this mount.
pub(super) async fn mapped(client: &Client, mount: &str) -> Result<Vec<v1::Group>, Failure> {
    let mut groups = fetch_all(client, String::new()).await?;
    groups.retain(|group| is_at(group, mount));
    Ok(groups)
}

/// The group's name at the provider.
pub(super) fn alias(group: &v1::Group) -> &str {
    group.alias.as_ref().map_or("", |alias| alias.name.as_str())
}

/// Adds policies, separated by commas, to the group that the provider calls `name`. A new group gets that name too.
pub(super) async fn add_policies(client: &Client, mount: &str, name: &str, policies: &str) -> Result<v1::Group, Failure> {
    let what = || format!("map the group {name}");
    let groups = fetch_all(client, String::new()).await?;
    let is_named = |other: &str| other.to_lowercase() == name.to_lowercase();
    let group = match groups.iter().find(|group| is_at(group, mount) && is_named(alias(group))) {
        Some(group) => group.clone(),
        None if groups.iter().any(|group| is_named(&group.name)) => {
            let command = format!("holdfast group put NAME --policy POLICY --alias {} --mount {mount}", shell_word(name));
            let why = "a group with other members has that name";
            return Err(Failure::usage(format!("cannot {}", what()), why, format!("choose another name: `{command}`")));
        }
        None => {
            let alias = v1::GroupAlias { name: name.to_owned(), mount: mount.to_owned(), ..Default::default() };
            v1::Group { name: name.to_owned(), alias: Some(alias), ..Default::default() }
        }
    };
    let mut request = v1::PutGroupRequest {
        name: group.name,
        policies: group.policies,
        metadata: group.metadata,
        alias: group.alias,
        if_version: Some(group.version),
        ..Default::default()
    };
    request.policies.extend(policies.split(',').map(|policy| policy.trim().to_owned()));
    request.policies.sort_unstable();
    request.policies.dedup();
    client.groups().put(request).await.context(what)
}

fn is_at(group: &v1::Group, mount: &str) -> bool {
    group.alias.as_ref().is_some_and(|alias| alias.mount == mount)
}
