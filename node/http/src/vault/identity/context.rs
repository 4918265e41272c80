//! Reads and changes identity entries for a request. A change is planned against local state, and planned again after a conflict.

use super::scope::Scope;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Refusal, Reply};
use axum::http::StatusCode;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{Change, ENTITIES_FOLDER, Entities, EntitiesCommand, EntityId, GROUPS_FOLDER};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use node_domain::{Command, RejectionKind};
use proto::v1;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

/// Attempts before the request fails and the client must retry.
const ATTEMPTS_MAX: usize = 4;

/// The context of one `identity/` request.
pub(super) struct IdentityContext<'a> {
    pub(super) vault: &'a Vault,
    pub(super) call: &'a Call,
    pub(super) scope: Scope,
}

/// The changes to submit, and the response to send if they succeed.
pub(super) struct Plan {
    /// The target's path in policies and audit records, such as `entity/ana`.
    pub(super) subject: String,
    pub(super) changes: Vec<Change>,
    pub(super) reply: Reply,
}

impl Plan {
    /// A plan that changes nothing.
    pub(super) fn empty() -> Plan {
        Plan { subject: String::new(), changes: Vec::new(), reply: Reply::NoContent }
    }
}

pub(super) fn parse_id(text: &str) -> Option<EntityId> {
    Uuid::try_parse(text).ok().map(|id| EntityId(id.into_bytes()))
}

pub(super) fn format_id(id: EntityId) -> String {
    Uuid::from_bytes(id.0).to_string()
}

pub(super) fn new_id() -> EntityId {
    EntityId(Uuid::new_v4().into_bytes())
}

impl IdentityContext<'_> {
    /// Returns the policy path that covers all entities or groups of the namespace. Also used when the name is unknown.
    pub(super) fn folder(&self, is_group: bool) -> String {
        self.subject(is_group, "")
    }

    /// Returns the policy path of the entity or group with this name in the namespace.
    pub(super) fn subject(&self, is_group: bool, name: &str) -> String {
        format!("{}{}", if is_group { GROUPS_FOLDER } else { ENTITIES_FOLDER }, self.scope.stored_name(name))
    }

    /// Submits the changes that `plan` derives from the current entries, retrying on conflicts. `path` is the policy path to
    /// authorize first.
    pub(super) async fn change(
        &self,
        operation: Operation,
        path: &str,
        plan: impl Fn(&Entities) -> Result<Plan, Refusal>,
    ) -> Result<Reply, Refusal> {
        // Authorize first, so that errors do not reveal which entries exist.
        self.vault.authorize(self.call, "identities", "", path).await.map_err(redact_denial)?;
        let request = v1::GetPolicyRequest { name: path.to_owned() };
        // With a fingerprint, the leader recognizes the change when this node sends it again after an election.
        let (caller, request) =
            self.vault.services.receive_change(self.vault.direct_call(self.call, &self.call.token, request), operation);
        let mut view = self.vault.services.view();
        for retries in (0..ATTEMPTS_MAX).rev() {
            // A plan that fails on stale state may succeed after catching up.
            let is_caught_up = retries + 1 < ATTEMPTS_MAX;
            match plan(&view.state.areas().entities) {
                Err(refusal) if is_caught_up => return Err(refusal.recorded()),
                Err(_) => {}
                Ok(Plan { changes, reply, .. }) if changes.is_empty() => return Ok(reply),
                Ok(Plan { subject, changes, reply }) => {
                    let command = EntitiesCommand::Change { operation, subject, changes };
                    match self
                        .vault
                        .services
                        .try_submit(&caller.retrying_conflicts(retries > 0), &request, Ok(to_command(command)))
                        .await?
                    {
                        Err(rejection) if rejection.kind() == RejectionKind::Conflict && retries > 0 => {}
                        Err(rejection) => return Err(Refused::from(rejection).into()),
                        Ok(_) => return Ok(reply),
                    }
                }
            }
            view = self.vault.services.catch_up(&caller).await;
        }
        Err(busy())
    }

    /// Authorizes and audits a read of the entry that `find` returns, or of all entries if it returns none, and returns the
    /// state. `path` is the policy path that the request names.
    pub(super) async fn authorize_read(
        &self,
        operation: Operation,
        path: &str,
        find: impl Fn(&Entities) -> Option<EntityId>,
    ) -> Result<Arc<View>, Refusal> {
        let mut entry = find(&self.vault.services.view().state.areas().entities);
        for _ in 0..ATTEMPTS_MAX {
            let request = v1::GetPolicyRequest { name: path.to_owned() };
            let (caller, request) =
                self.vault.services.receive(self.vault.direct_call(self.call, &self.call.token, request), operation);
            let command = EntitiesCommand::Look { operation, subject: path.to_owned(), entry };
            let result = self.vault.services.submit(&caller, &request, Ok(to_command(command))).await;
            let view = result.map_err(|status| redact_denial(status.into()))?.view;
            let found = find(&view.state.areas().entities);
            if found == entry {
                return Ok(view);
            }
            // The entry is new to this node, so nothing has checked yet whether the caller may see it.
            entry = found;
        }
        Err(busy())
    }

    /// Parses the request's `policies`, which need not exist yet.
    pub(super) async fn policies(&self) -> Result<Option<Vec<PolicyName>>, Refusal> {
        let Some(names) = self.call.texts("policies")? else { return Ok(None) };
        let mut policies = Vec::new();
        for name in names {
            let name = PolicyName::parse(&self.vault.resolve_policy_name(&self.scope.stored_policy(&name)))
                .map_err(|error| Refusal::invalid(error.to_string()).recorded())?;
            if !policies.contains(&name) {
                self.vault.ensure_policy(self.call, name.as_str()).await?;
                policies.push(name);
            }
        }
        Ok(Some(policies))
    }

    /// Parses a string map: an object, or one or more `name=value` strings as the CLI sends them.
    pub(super) fn string_map(&self, field: &str) -> Result<Option<BTreeMap<String, String>>, Refusal> {
        let invalid = || Refusal::invalid(format!("failed to parse {field}: expected an object of strings"));
        let text = |value: &Value| match value {
            Value::String(text) => Ok(text.clone()),
            Value::Null | Value::Array(_) | Value::Object(_) => Err(invalid()),
            other => Ok(other.to_string()),
        };
        match self.call.field(field) {
            None => Ok(None),
            Some(Value::Object(object)) => {
                let pairs = object.iter().map(|(name, value)| Ok((name.clone(), text(value)?)));
                pairs.collect::<Result<_, _>>().map(Some)
            }
            Some(_) => {
                let lines = self.call.texts(field)?.unwrap_or_default();
                let pairs = lines.iter().map(|line| line.split_once('=').ok_or_else(invalid));
                pairs.map(|pair| pair.map(|(name, text)| (name.to_owned(), text.to_owned()))).collect::<Result<_, _>>().map(Some)
            }
        }
    }

    /// Parses a list of ids and removes duplicates.
    pub(super) fn ids(&self, field: &str, error_prefix: &str) -> Result<Option<Vec<EntityId>>, Refusal> {
        let Some(texts) = self.call.texts(field)? else { return Ok(None) };
        let mut ids = Vec::with_capacity(texts.len());
        let mut seen = BTreeSet::new();
        for text in texts {
            let id = parse_id(&text).ok_or_else(|| Refusal::invalid(format!("{error_prefix} {text:?}")))?;
            if seen.insert(id) {
                ids.push(id);
            }
        }
        Ok(Some(ids))
    }
}

fn to_command(command: EntitiesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Entities(command)))
}

fn busy() -> Refusal {
    Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec!["too many concurrent changes to this entry: try again".into()]).recorded()
}

/// Removes the target's name from a denial, because the client may know only its id.
fn redact_denial(mut refusal: Refusal) -> Refusal {
    if refusal.code == StatusCode::FORBIDDEN {
        refusal.errors = vec!["permission denied".into()];
    }
    refusal
}
