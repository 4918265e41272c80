//! `holdfast entity`: manages identities that group the logins of one person or application.

mod duplicates;
pub(super) mod unowned;

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tonic::Code;

use super::issuer::parse_claim as pair;
use crate::{
    exit::{ErrorContext, Failure},
    output::{display_names, table, time},
    settings::Session,
};

/// Entities.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create an entity, or replace its policies and metadata. Its logins and groups stay, and so does a disabled state.
    #[command(after_help = "Examples:\n  holdfast entity put ana --policy read-production --meta team=payments")]
    Put {
        /// The name.
        name: String,
        /// Policies for the tokens of all its logins (default: none).
        #[arg(long = "policy", value_name = "POLICY", value_delimiter = ',')]
        policies: Vec<String>,
        /// Free-form metadata. Do not put secrets here.
        #[arg(long = "meta", value_name = "NAME=VALUE", value_parser = pair)]
        metadata: Vec<(String, String)>,
    },
    /// Show an entity with its logins, groups and policies, and what identity providers stated about the person.
    #[command(after_help = "Examples:\n  holdfast entity get ana\n  holdfast entity get ana@example.org")]
    Get {
        /// The name, or a name of one of its logins.
        name: String,
    },
    /// List entities.
    #[command(after_help = "Examples:\n  holdfast entity list\n  holdfast entity list entity_")]
    List {
        /// Only names that begin with this.
        prefix: Option<String>,
    },
    /// Tie a login to an entity. If it belongs to another entity, it moves.
    #[command(after_help = "Examples:
  holdfast entity link ana@example.org ana
  holdfast entity link ana jwt/idp/00u1a2b3

The login has a known owner once the person runs this while logged in through their identity provider, or the root token does.
They need no permission to repeat a link that an administrator has made.")]
    Link {
        /// The name of the entity, or of one of its logins.
        name: String,
        /// The login, as the audit log names it: USER, machine/NAME, jwt/ISSUER/SUBJECT or cert/ROLE/NAME; or by its email address or LDAP name.
        principal: String,
    },
    /// Remove a login from an entity.
    #[command(after_help = "Examples:\n  holdfast entity unlink ana jwt/idp/00u1a2b3")]
    Unlink {
        /// The name of the entity.
        name: String,
        /// The login, or the id of its alias.
        principal: String,
    },
    /// Move the logins and groups of other entities to one, and delete those entities with their policies.
    #[command(after_help = "Examples:\n  holdfast entity merge ana ana-contractor")]
    Merge {
        /// The entity that remains.
        name: String,
        /// The entities that are deleted.
        #[arg(required = true)]
        sources: Vec<String>,
    },
    /// List logins that probably belong to one person, and those without a known owner, with the commands that settle them.
    #[command(
        after_help = "Examples:\n  holdfast entity duplicates\n\nUntil someone decides, they cannot approve for each other."
    )]
    Duplicates,
    /// Record that two logins that count as one person are different people. Neither of them can decide that.
    #[command(after_help = "Examples:\n  holdfast entity distinct ana jwt/idp/00u1a2b3")]
    Distinct {
        /// One of them, by a principal or another name.
        first: String,
        /// The other.
        second: String,
    },
    /// Refuse all logins and tokens of an entity.
    #[command(after_help = "Examples:\n  holdfast entity disable ana")]
    Disable {
        /// The name.
        name: String,
    },
    /// Accept the logins and tokens of a disabled entity again.
    #[command(after_help = "Examples:\n  holdfast entity enable ana")]
    Enable {
        /// The name.
        name: String,
    },
    /// Delete an entity. Its logins stay, without its policies and groups.
    #[command(after_help = "Examples:\n  holdfast entity delete ana")]
    Delete {
        /// The name.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let entities = client.entities();
        let (entity, message) = match self {
            Command::Get { name } => return show(session, &get(session, &name).await?),
            Command::List { prefix } => return list(session, prefix.unwrap_or_default()).await,
            Command::Duplicates => return duplicates::list(session).await,
            Command::Distinct { first, second } => return duplicates::mark_distinct(session, first, second).await,
            Command::Delete { name } => {
                let response = entities.delete(v1::EntityRequest { name: name.clone() }).await;
                let index = response.context(|| format!("delete the entity {name}"))?.index;
                return session.out.done(&json!({ "name": name, "index": index }), &format!("deleted the entity {name}"));
            }
            Command::Put { name, policies, metadata } => {
                (put(session, &name, policies, metadata.into_iter().collect()).await?, format!("wrote the entity {name}"))
            }
            Command::Link { name, principal } => {
                let linked = entities.link(v1::LinkEntityRequest { name: name.clone(), principal: principal.clone() }).await;
                (linked.context(|| format!("link {principal} to {name}"))?, format!("{principal} belongs to the entity {name}"))
            }
            Command::Unlink { name, principal } => {
                let unlinked = entities.unlink(v1::UnlinkEntityRequest { name: name.clone(), alias: principal.clone() }).await;
                (unlinked.context(|| format!("unlink {principal} from {name}"))?, format!("unlinked {principal} from {name}"))
            }
            Command::Merge { name, sources } => {
                let what = format!("{} into {name}", sources.join(", "));
                let merged = entities.merge(v1::MergeEntitiesRequest { name, sources }).await;
                (merged.context(|| format!("merge {what}"))?, format!("merged {what}"))
            }
            Command::Disable { name } => (set_disabled(session, &name, true).await?, format!("disabled the entity {name}")),
            Command::Enable { name } => (set_disabled(session, &name, false).await?, format!("enabled the entity {name}")),
        };
        entity.warnings.iter().for_each(|warning| session.out.warn(warning));
        session.out.done(&to_json(&entity), &message)
    }
}

async fn get(session: &Session, name: &str) -> Result<v1::Entity, Failure> {
    let found = session.client().await?.entities().get(v1::EntityRequest { name: name.to_owned() }).await;
    found.context(|| format!("read the entity {name}"))
}

async fn put(
    session: &Session,
    name: &str,
    policies: Vec<String>,
    metadata: BTreeMap<String, String>,
) -> Result<v1::Entity, Failure> {
    let client = session.client().await?;
    let action = || format!("write the entity {name}");
    let existing = match client.entities().get(v1::EntityRequest { name: name.to_owned() }).await {
        // Only an entity's own name replaces it. Any other name, also an ambiguous one, creates an entity.
        Err(error) if [Code::NotFound, Code::InvalidArgument].contains(&error.code) => v1::Entity::default(),
        Ok(other) if other.name.to_lowercase() != name.to_lowercase() => {
            session.out.warn(&format!("{name} is also a name of the entity {}, which stays as it is", other.name));
            v1::Entity::default()
        }
        found => found.context(action)?,
    };
    let disabled = existing.disabled;
    let if_version = Some(existing.version);
    client
        .entities()
        .put(v1::PutEntityRequest { name: name.to_owned(), policies, disabled, metadata, if_version })
        .await
        .context(action)
}

async fn set_disabled(session: &Session, name: &str, disabled: bool) -> Result<v1::Entity, Failure> {
    let v1::Entity { name: own_name, policies, metadata, version, .. } = get(session, name).await?;
    let request = v1::PutEntityRequest { name: own_name, policies, disabled, metadata, if_version: Some(version) };
    session.client().await?.entities().put(request).await.context(|| format!("write the entity {name}"))
}

fn show(session: &Session, entity: &v1::Entity) -> Result<(), Failure> {
    session.out.show(&to_json(entity), |out| {
        table::key_values(
            out,
            [
                ("entity", format!("{} v{}", entity.name, entity.version)),
                ("person", entity.display_name.clone()),
                ("id", entity.id.clone()),
                ("state", state(entity)),
                ("logins", logins(entity)),
                ("groups", entity.groups.join(", ")),
                ("policies", entity.policies.join(", ")),
                ("effective policies", entity.effective_policies.join(", ")),
                ("metadata", format_metadata(&entity.metadata)),
                ("updated", time::local(entity.updated_at_ms)),
            ],
        )?;
        entity.profiles.iter().try_for_each(|profile| {
            writeln!(out)?;
            table::key_values(out, profile_facts(profile))
        })
    })
}

fn profile_facts(profile: &v1::LoginProfile) -> [(&'static str, String); 9] {
    let remark = if profile.email_verified == Some(false) && !profile.email.is_empty() { " (not verified)" } else { "" };
    [
        ("login", profile.principal.clone()),
        ("provider", profile.provider.clone()),
        ("name", profile.name.clone()),
        ("username", profile.username.clone()),
        ("email", format!("{}{remark}", profile.email)),
        ("provider groups", profile.groups.join(", ")),
        ("factors", profile.factors.join(", ")),
        ("second factor", if profile.mfa { "yes" } else { "no" }.to_owned()),
        ("last changed", time::local(profile.updated_at_ms)),
    ]
}

async fn list(session: &Session, prefix: String) -> Result<(), Failure> {
    let client = session.client().await?;
    let mut entities = Vec::new();
    let mut request = v1::ListEntitiesRequest { prefix, ..Default::default() };
    loop {
        let page = client.entities().list(request.clone()).await.context(|| "list the entities".to_owned())?;
        entities.extend(page.entities);
        if page.next_cursor.is_empty() {
            break;
        }
        request.cursor = page.next_cursor;
    }
    session.out.show(&json!({ "entities": entities.iter().map(to_json).collect::<Vec<_>>() }), |out| {
        let row = |entity: &v1::Entity| {
            let groups = entity.groups.join(",");
            let policies = entity.effective_policies.join(",");
            [entity.name.clone(), entity.display_name.clone(), state(entity), logins(entity), groups, policies]
        };
        table::rows(out, &["NAME", "PERSON", "STATE", "LOGINS", "GROUPS", "POLICIES"], entities.iter().map(row))
    })
}

fn state(entity: &v1::Entity) -> String {
    if entity.disabled { "disabled" } else { "enabled" }.to_owned()
}

/// Formats an entity's principals, and its aliases that have not been used to log in yet.
fn logins(entity: &v1::Entity) -> String {
    let describe = |alias: &v1::EntityAlias| match alias.principals.as_slice() {
        [] => format!("{} at {}", alias.name, alias.mount),
        [principal] if *principal == alias.name => principal.clone(),
        principals => format!("{} ({})", principals.join(", "), alias.name),
    };
    entity.aliases.iter().map(describe).collect::<Vec<_>>().join(", ")
}

pub(super) fn format_metadata(metadata: &BTreeMap<String, String>) -> String {
    metadata.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

fn to_json(entity: &v1::Entity) -> Value {
    let alias = |alias: &v1::EntityAlias| json!({ "id": alias.id, "mount": alias.mount, "name": alias.name, "principals": alias.principals });
    let profile = |profile: &v1::LoginProfile| {
        json!({
            "principal": profile.principal,
            "provider": profile.provider,
            "name": profile.name,
            "username": profile.username,
            "email": profile.email,
            "email_verified": profile.email_verified,
            "groups": profile.groups,
            "factors": profile.factors,
            "mfa": profile.mfa,
            "updated": time::utc(profile.updated_at_ms),
        })
    };
    let document = json!({
        "name": entity.name,
        "id": entity.id,
        "disabled": entity.disabled,
        "policies": entity.policies,
        "effective_policies": entity.effective_policies,
        "groups": entity.groups,
        "aliases": entity.aliases.iter().map(alias).collect::<Vec<_>>(),
        "profiles": entity.profiles.iter().map(profile).collect::<Vec<_>>(),
        "metadata": entity.metadata,
        "version": entity.version,
        "updated": time::utc(entity.updated_at_ms),
    });
    display_names::with_name(document, &entity.display_name)
}
