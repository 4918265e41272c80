//! How requests reach the entries: what they change is planned on the entries as this node knows them, and planned again where others changed
//! these meanwhile.

use super::scope::Scope;
use crate::vault::Vault;
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal};
use axum::http::StatusCode;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::entities::{Change, ENTITIES_FOLDER, Entities, EntitiesCommand, EntityId, GROUPS_FOLDER};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

/// How often a change is planned before the client has to ask again.
const TRIES: usize = 4;

/// One request about entries.
pub(super) struct Book<'a> {
    pub(super) vault: &'a Vault,
    pub(super) call: &'a Call,
    pub(super) scope: Scope,
}

/// What a request is to change, and what it is answered with then.
pub(super) struct Planned {
    /// How rules and records name it: `entity/ana`.
    pub(super) subject: String,
    pub(super) changes: Vec<Change>,
    pub(super) answer: Answer,
}

impl Planned {
    /// Everything is as it should be.
    pub(super) fn nothing() -> Planned {
        Planned { subject: String::new(), changes: Vec::new(), answer: Answer::Nothing }
    }
}

/// The id that a client names.
pub(super) fn id_of(text: &str) -> Option<EntityId> {
    Uuid::try_parse(text).ok().map(|id| EntityId(id.into_bytes()))
}

pub(super) fn shown(id: EntityId) -> String {
    Uuid::from_bytes(id.0).to_string()
}

pub(super) fn new_id() -> EntityId {
    EntityId(Uuid::new_v4().into_bytes())
}

impl Book<'_> {
    /// How rules name all entities or groups of the namespace, and one whose name is not known.
    pub(super) fn all(&self, is_group: bool) -> String {
        self.subject(is_group, "")
    }

    /// How rules name the entity or group that has this name in the namespace.
    pub(super) fn subject(&self, is_group: bool, name: &str) -> String {
        format!("{}{}", if is_group { GROUPS_FOLDER } else { ENTITIES_FOLDER }, self.scope.stored(name))
    }

    /// Has a change decided that `plan` makes of the entries as they are. `about` is the name that the client says, where he says one.
    pub(super) async fn change(
        &self,
        operation: Operation,
        about: &str,
        plan: impl Fn(&Entities) -> Result<Planned, Refusal>,
    ) -> Result<Answer, Refusal> {
        // Whoever may change nothing here is not told what there is.
        self.vault.check_may(self.call, "identities", "", about).await.map_err(quiet)?;
        let asked = v1::GetPolicyRequest { name: about.to_owned() };
        // With a fingerprint, the leader recognizes the change when this node sends it again after an election.
        let (caller, asked) = self.vault.door.receive_change(self.vault.asked_by(self.call, &self.call.token, asked), operation);
        let mut view = self.vault.door.view();
        for left in (0..TRIES).rev() {
            // What cannot be done on old news may well be possible.
            let is_news = left + 1 < TRIES;
            match plan(&view.state.areas().entities) {
                Err(refusal) if is_news => return Err(refusal.recorded()),
                Err(_) => {}
                Ok(Planned { changes, answer, .. }) if changes.is_empty() => return Ok(answer),
                Ok(Planned { subject, changes, answer }) => {
                    let command = EntitiesCommand::Change { operation, subject, changes };
                    match self.vault.door.decided(&caller.retrying_conflicts(left > 0), &asked, Ok(entities(command))).await? {
                        Err(Rejection::Conflict { .. }) if left > 0 => {}
                        Err(rejection) => return Err(Refused::from(rejection).into()),
                        Ok(_) => return Ok(answer),
                    }
                }
            }
            view = self.vault.door.catch_up(&caller).await;
        }
        Err(busy())
    }

    /// The state, once it is on record that the caller may see the entry that `find` returns, or all entries where it returns
    /// none. `about` is the name in the request, where it has one.
    pub(super) async fn look(
        &self,
        operation: Operation,
        about: &str,
        find: impl Fn(&Entities) -> Option<EntityId>,
    ) -> Result<Arc<View>, Refusal> {
        let mut entry = find(&self.vault.door.view().state.areas().entities);
        for _ in 0..TRIES {
            let asked = v1::GetPolicyRequest { name: about.to_owned() };
            let (caller, asked) = self.vault.door.receive(self.vault.asked_by(self.call, &self.call.token, asked), operation);
            let command = EntitiesCommand::Look { operation, subject: about.to_owned(), entry };
            let done = self.vault.door.submit(&caller, &asked, Ok(entities(command))).await;
            let view = done.map_err(|status| quiet(status.into()))?.view;
            let found = find(&view.state.areas().entities);
            if found == entry {
                return Ok(view);
            }
            // The entry is new to this node, so nothing has checked yet whether the caller may see it.
            entry = found;
        }
        Err(busy())
    }

    /// The policies that the client names, in force or not yet.
    pub(super) async fn policies(&self) -> Result<Option<Vec<PolicyName>>, Refusal> {
        let Some(named) = self.call.texts("policies")? else { return Ok(None) };
        let mut policies = Vec::new();
        for name in named {
            let name = PolicyName::parse(&self.vault.spelt(&self.scope.stored_policy(&name)))
                .map_err(|bad| Refusal::bad(bad.to_string()).recorded())?;
            if !policies.contains(&name) {
                self.vault.await_policy(self.call, name.as_str()).await?;
                policies.push(name);
            }
        }
        Ok(Some(policies))
    }

    /// Named texts: an object, or `name=text` once or more, as the command line sends them.
    pub(super) fn pairs(&self, field: &str) -> Result<Option<BTreeMap<String, String>>, Refusal> {
        let wrong = || Refusal::bad(format!("failed to parse {field}: expected an object of strings"));
        let text = |value: &Value| match value {
            Value::String(text) => Ok(text.clone()),
            Value::Null | Value::Array(_) | Value::Object(_) => Err(wrong()),
            other => Ok(other.to_string()),
        };
        match self.call.field(field) {
            None => Ok(None),
            Some(Value::Object(named)) => {
                let pairs = named.iter().map(|(name, value)| Ok((name.clone(), text(value)?)));
                pairs.collect::<Result<_, _>>().map(Some)
            }
            Some(_) => {
                let lines = self.call.texts(field)?.unwrap_or_default();
                let pairs = lines.iter().map(|line| line.split_once('=').ok_or_else(wrong));
                pairs.map(|pair| pair.map(|(name, text)| (name.to_owned(), text.to_owned()))).collect::<Result<_, _>>().map(Some)
            }
        }
    }

    /// Ids that the client names, each once.
    pub(super) fn ids(&self, field: &str, what: &str) -> Result<Option<Vec<EntityId>>, Refusal> {
        let Some(texts) = self.call.texts(field)? else { return Ok(None) };
        let (mut ids, mut seen) = (Vec::with_capacity(texts.len()), BTreeSet::new());
        for text in texts {
            let id = id_of(&text).ok_or_else(|| Refusal::bad(format!("{what} {text:?}")))?;
            if seen.insert(id) {
                ids.push(id);
            }
        }
        Ok(Some(ids))
    }
}

fn entities(command: EntitiesCommand) -> Command {
    Command::Area(Box::new(AreaCommand::Entities(command)))
}

fn busy() -> Refusal {
    Refusal::new(StatusCode::SERVICE_UNAVAILABLE, vec!["too many concurrent changes to this entry: try again".into()]).recorded()
}

/// A denial that does not say what it is about: the client may have named an id alone.
fn quiet(mut refusal: Refusal) -> Refusal {
    if refusal.code == StatusCode::FORBIDDEN {
        refusal.errors = vec!["permission denied".into()];
    }
    refusal
}
