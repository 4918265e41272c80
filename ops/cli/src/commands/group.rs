//! `holdfast group`: manages identity groups and their members.

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::{Value, json};
use tonic::Code;

use super::{entity::format_metadata, issuer::parse_claim as pair};
use crate::{
    exit::{ErrorContext, Failure},
    output::{display_names, table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast group put on-call --policy read-production --member ana --member bob
  holdfast group put platform --policy deploy --alias platform-team --issuer idp
  holdfast group put admins --policy operator --alias 'Domain Admins' --mount ldap";

/// Groups.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create or replace a group. The change applies immediately to the tokens of its members.
    #[command(after_help = PUT_EXAMPLES)]
    Put(Box<Put>),
    /// Show a group with its members.
    #[command(after_help = "Examples:\n  holdfast group get on-call")]
    Get {
        /// The name.
        name: String,
    },
    /// List groups.
    #[command(after_help = "Examples:\n  holdfast group list")]
    List {
        /// Only names that begin with this.
        prefix: Option<String>,
    },
    /// Add entities to a group.
    #[command(after_help = "Examples:\n  holdfast group add on-call ana bob")]
    Add(Members),
    /// Remove entities from a group.
    #[command(after_help = "Examples:\n  holdfast group remove on-call bob")]
    Remove(Members),
    /// Delete a group. Its members lose its policies.
    #[command(after_help = "Examples:\n  holdfast group delete on-call")]
    Delete {
        /// The name.
        name: String,
    },
}

#[derive(Args)]
pub(crate) struct Put {
    /// The name.
    name: String,
    /// Policies for the tokens of its members (default: none).
    #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
    policies: Vec<String>,
    /// An entity that is a member, by its name or the person's email address.
    #[arg(long = "member", value_name = "ENTITY", conflicts_with = "alias")]
    members: Vec<String>,
    /// A group whose members are also members of this one.
    #[arg(long = "subgroup", value_name = "GROUP", conflicts_with = "alias")]
    subgroups: Vec<String>,
    /// Make it an external group: users are members while their identity provider reports this group at login.
    #[arg(long, value_name = "NAME")]
    alias: Option<String>,
    /// The external group's issuer.
    #[arg(long, value_name = "ISSUER", conflicts_with = "mount")]
    issuer: Option<String>,
    /// The external group's jwt, oidc or ldap auth mount.
    #[arg(long, value_name = "PATH")]
    mount: Option<String>,
    /// Free-form metadata. Do not put secrets here.
    #[arg(long = "meta", value_name = "NAME=VALUE", value_parser = pair)]
    metadata: Vec<(String, String)>,
}

#[derive(Args)]
pub(crate) struct Members {
    /// The name of the group.
    name: String,
    /// The entities, by their names or the email addresses of the people.
    #[arg(required = true)]
    entities: Vec<String>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(flags) => put(session, (*flags).into()).await,
            Command::Get { name } => show(session, &get(session, &name).await?),
            Command::List { prefix } => list(session, prefix.unwrap_or_default()).await,
            Command::Add(Members { name, entities }) => {
                let mut request = load_for_update(session, &name).await?;
                request.members.extend(entities);
                put(session, request).await
            }
            Command::Remove(Members { name, entities }) => {
                put(session, remove_members(session, load_for_update(session, &name).await?, &entities).await?).await
            }
            Command::Delete { name } => {
                let response = session.client().await?.groups().delete(v1::GroupRequest { name: name.clone() }).await;
                let index = response.context(|| format!("delete the group {name}"))?.index;
                session.out.done(&json!({ "name": name, "index": index }), &format!("deleted the group {name}"))
            }
        }
    }
}

impl From<Put> for v1::PutGroupRequest {
    fn from(Put { name, policies, members, subgroups, alias, issuer, mount, metadata }: Put) -> v1::PutGroupRequest {
        let alias =
            alias.map(|name| v1::GroupAlias { name, issuer: issuer.unwrap_or_default(), mount: mount.unwrap_or_default() });
        let metadata = metadata.into_iter().collect();
        v1::PutGroupRequest { name, policies, metadata, members, subgroups, alias, ..Default::default() }
    }
}

async fn put(session: &Session, request: v1::PutGroupRequest) -> Result<(), Failure> {
    let name = request.name.clone();
    let group = session.client().await?.groups().put(request).await.context(|| format!("write the group {name}"))?;
    session.out.done(&to_json(&group), &format!("group {name} is at v{}", group.version))
}

async fn get(session: &Session, name: &str) -> Result<v1::Group, Failure> {
    let found = session.client().await?.groups().get(v1::GroupRequest { name: name.to_owned() }).await;
    found.context(|| format!("read the group {name}"))
}

/// Builds a request that rewrites an internal group unchanged. That request fails if the group is modified concurrently.
async fn load_for_update(session: &Session, name: &str) -> Result<v1::PutGroupRequest, Failure> {
    let v1::Group { name, policies, metadata, members, subgroups, external, version, .. } = get(session, name).await?;
    if external {
        let what = format!("cannot change the members of {name}");
        return Err(Failure::usage(what, "it is an external group", "change the group at its identity provider"));
    }
    Ok(v1::PutGroupRequest { name, policies, metadata, members, subgroups, if_version: Some(version), ..Default::default() })
}

async fn remove_members(
    session: &Session,
    mut group: v1::PutGroupRequest,
    entities: &[String],
) -> Result<v1::PutGroupRequest, Failure> {
    for entity in entities {
        let position = |name: &str| group.members.iter().position(|member| member.to_lowercase() == name.to_lowercase());
        let mut found = position(entity);
        if found.is_none() {
            found = match session.client().await?.entities().get(v1::EntityRequest { name: entity.clone() }).await {
                Err(error) if [Code::NotFound, Code::PermissionDenied].contains(&error.code) => None,
                result => position(&result.context(|| format!("remove {entity}"))?.name),
            };
        }
        let Some(index) = found else {
            let what = format!("cannot remove {entity}");
            let hint = format!("run `holdfast group get {}`", group.name);
            return Err(Failure::usage(what, "it is not a direct member of the group", hint));
        };
        group.members.remove(index);
    }
    Ok(group)
}

fn show(session: &Session, group: &v1::Group) -> Result<(), Failure> {
    session.out.show(&to_json(group), |out| {
        table::key_values(
            out,
            [
                ("group", format!("{} v{}", group.name, group.version)),
                ("id", group.id.clone()),
                ("type", kind(group)),
                ("policies", group.policies.join(", ")),
                ("members", display_names::list(&group.display_names, &group.members)),
                ("subgroups", group.subgroups.join(", ")),
                ("parents", group.parents.join(", ")),
                ("metadata", format_metadata(&group.metadata)),
                ("updated", time::local(group.updated_at_ms)),
            ],
        )
    })
}

/// Lists the groups whose names begin with `prefix`, following all pages.
pub(super) async fn fetch_all(client: &Client, prefix: String) -> Result<Vec<v1::Group>, Failure> {
    let mut groups = Vec::new();
    let mut request = v1::ListGroupsRequest { prefix, ..Default::default() };
    loop {
        let page = client.groups().list(request.clone()).await.context(|| "list the groups".to_owned())?;
        groups.extend(page.groups);
        if page.next_cursor.is_empty() {
            return Ok(groups);
        }
        request.cursor = page.next_cursor;
    }
}

async fn list(session: &Session, prefix: String) -> Result<(), Failure> {
    let groups = fetch_all(&session.client().await?, prefix).await?;
    session.out.show(&json!({ "groups": groups.iter().map(summary_json).collect::<Vec<_>>() }), |out| {
        let row = |group: &v1::Group| [group.name.clone(), kind(group), group.member_count.to_string(), group.policies.join(",")];
        table::rows(out, &["NAME", "TYPE", "MEMBERS", "POLICIES"], groups.iter().map(row))
    })
}

fn kind(group: &v1::Group) -> String {
    match &group.alias {
        Some(v1::GroupAlias { name, issuer, .. }) if !issuer.is_empty() => format!("external: {name} at issuer {issuer}"),
        Some(v1::GroupAlias { name, mount, .. }) => format!("external: {name} at auth/{mount}"),
        None if group.external => "external, without an alias".to_owned(),
        None => "internal".to_owned(),
    }
}

fn summary_json(group: &v1::Group) -> Value {
    json!({
        "name": group.name,
        "id": group.id,
        "external": group.external,
        "alias": group.alias.as_ref().map(|alias| json!({ "name": alias.name, "issuer": alias.issuer, "mount": alias.mount })),
        "policies": group.policies,
        "member_count": group.member_count,
        "subgroups": group.subgroups,
        "parents": group.parents,
        "metadata": group.metadata,
        "version": group.version,
        "updated": time::utc(group.updated_at_ms),
    })
}

fn to_json(group: &v1::Group) -> Value {
    let mut document = summary_json(group);
    document["members"] = json!(group.members);
    display_names::with_names(document, &group.display_names)
}
