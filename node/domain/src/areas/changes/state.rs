//! The stored rules, requests and pending values.

use super::{ChangeRequest, ChangeRule, ChangesCommand, ChangesEvent, ChangesSystemCommand, Closure, Outcome, ProposingLogin};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::policy::vault_settings::is_setting;
use crate::record::{Digest, RecordContext, Single, Table, variant};
use crate::schemas;
use crate::sealed::Sealed;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The state of the area.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// By environment and folder. Invariant: no inner map is empty.
    rules: OrdMap<EnvironmentName, Table<RuleRows>>,
    requests: Table<RequestRows>,
    /// By request and item. Invariant: only of requests that are not closed.
    values: Table<ValueRows>,
    /// Who was shown the values of a request. Invariant: only of requests that are not closed.
    viewers: Table<ViewerRows>,
    /// Invariant: set exactly while there is a rule.
    protected_since: Single<ProtectedSinceRow>,
    /// The logins with which requests are applied automatically. Invariant: only of requests that are not closed.
    logins: Table<LoginRows>,
}

/// One row of a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ChangesRow {
    Rule(Arc<ChangeRule>),
    Request(Arc<ChangeRequest>),
    Value((u64, u32), Arc<Sealed>),
    ProtectedSince(Stamp),
    Viewers(u64, Vec<PrincipalName>),
    Login(u64, ProposingLogin),
}

schemas! {
    kind = Changes::ROWS;
    RuleRows = |_: &String, rule: &Arc<ChangeRule>| ChangesRow::Rule(rule.clone());
    RequestRows = |_: &u64, request: &Arc<ChangeRequest>| ChangesRow::Request(request.clone());
    ValueRows = |key: &(u64, u32), value: &Arc<Sealed>| ChangesRow::Value(*key, value.clone());
    ProtectedSinceRow = |since: &Stamp| ChangesRow::ProtectedSince(*since);
    ViewerRows = |id: &u64, names: &Vec<PrincipalName>| variant(4, (id, names));
    LoginRows = |id: &u64, login: &ProposingLogin| ChangesRow::Login(*id, *login);
}

impl Changes {
    /// Whether any folder is protected.
    #[must_use]
    pub fn has_rules(&self) -> bool {
        !self.rules.is_empty()
    }

    /// Since when at least one folder has been protected.
    pub(crate) fn protected_since(&self) -> Option<Stamp> {
        *self.protected_since
    }

    /// All rules, by environment and folder.
    pub fn rules(&self) -> impl Iterator<Item = &ChangeRule> {
        self.rules.values().flat_map(|rules| rules.values()).map(|rule| &**rule)
    }

    /// The rule of exactly this folder.
    #[must_use]
    pub fn rule(&self, environment: &EnvironmentName, folder: &str) -> Option<&ChangeRule> {
        self.rules.get(environment)?.get(folder).map(|rule| &**rule)
    }

    /// The rules that protect a path, at the cost of one lookup per folder. Settings of the Vault API are not secrets, and have none.
    #[must_use]
    pub fn covering(&self, environment: &EnvironmentName, path: &SecretPath) -> Vec<&ChangeRule> {
        let Some(rules) = self.rules.get(environment).filter(|_| !is_setting(environment, path)) else { return Vec::new() };
        let path = path.as_str();
        let folders = std::iter::once("").chain(path.match_indices('/').map(|(at, _)| &path[..=at]));
        folders.filter_map(|folder| rules.get(folder)).map(|rule| &**rule).collect()
    }

    /// The approvals that a change of all these paths needs. 0 if none is protected.
    pub fn approvals_for<'a>(&self, environment: &EnvironmentName, paths: impl Iterator<Item = &'a SecretPath>) -> u32 {
        paths.flat_map(|path| self.covering(environment, path)).map(|rule| rule.approvals).max().unwrap_or(0)
    }

    /// All stored requests, oldest first.
    pub fn requests(&self) -> impl Iterator<Item = &ChangeRequest> {
        self.requests.values().map(|request| &**request)
    }

    /// The request with this id.
    #[must_use]
    pub fn request(&self, id: u64) -> Option<&ChangeRequest> {
        self.requests.get(&id).map(|request| &**request)
    }

    /// The pending values of a request, each with the position of its item.
    pub fn values(&self, id: u64) -> impl Iterator<Item = (u32, &Sealed)> {
        self.values.range((id, 0)..=(id, u32::MAX)).map(|((_, item), value)| (*item, &**value))
    }

    /// The pending value of one item.
    #[must_use]
    pub fn value(&self, id: u64, item: u32) -> Option<&Sealed> {
        self.values.get(&(id, item)).map(|value| &**value)
    }

    /// Who was shown the values of an open request.
    pub(crate) fn viewers(&self, id: u64) -> &[PrincipalName] {
        self.viewers.get(&id).map_or(&[], Vec::as_slice)
    }

    /// The login that proposed an open request, if its rules had the option `auto_apply` at that time.
    #[must_use]
    pub fn proposing_login(&self, id: u64) -> Option<ProposingLogin> {
        self.logins.get(&id).copied()
    }

    /// Cancels the open requests of a person who is leaving, so that a value which they know is not put into use afterwards.
    pub(crate) fn cancel_all_of(&mut self, leaver: &PrincipalName, ctx: &RecordContext<'_>, digest: &mut Digest) {
        let open = self.requests().filter(|request| request.closure.is_none() && request.requested_by == *leaver);
        let ids: Vec<_> = open.map(|request| request.id).collect();
        for id in ids {
            self.close(id, Outcome::Cancelled, ctx, digest).expect("the request is open");
        }
    }

    fn update(&mut self, id: u64, digest: &mut Digest, change: impl FnOnce(&mut ChangeRequest)) -> Result<(), &'static str> {
        self.request(id).filter(|request| request.closure.is_none()).ok_or("its request is not open")?;
        self.requests.change(&id, digest, change)
    }

    fn close(&mut self, id: u64, outcome: Outcome, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let closure = Closure { by: ctx.actor.cloned(), outcome };
        self.update(id, digest, |request| request.closure = Some(closure))?;
        self.viewers.remove(&id, digest);
        self.logins.remove(&id, digest);
        let keys: Vec<_> = self.values(id).map(|(item, _)| (id, item)).collect();
        for key in keys {
            self.values.remove(&key, digest);
        }
        Ok(())
    }

    fn evict_if_full(&mut self, digest: &mut Digest) {
        let oldest_closed = self.requests().find(|request| request.closure.is_some()).map(|request| request.id);
        if self.requests.len() >= limits::CHANGE_REQUESTS_MAX
            && let Some(id) = oldest_closed
        {
            self.requests.remove(&id, digest);
        }
    }
}

impl Area for Changes {
    type Command = ChangesCommand;
    type SystemCommand = ChangesSystemCommand;
    type Event = ChangesEvent;
    type Row = ChangesRow;

    const ROWS: u8 = 246;

    fn fold(&mut self, event: &ChangesEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            ChangesEvent::RuleSet { rule } => {
                self.rules.entry(rule.environment.clone()).or_default().put(rule.folder.clone(), Arc::new(rule.clone()), digest);
                if self.protected_since.is_none() {
                    self.protected_since.put(ctx.stamp, digest);
                }
            }
            ChangesEvent::RuleRemoved { environment, folder } => {
                let rules = self.rules.get_mut(environment).ok_or("its environment has no rules")?;
                rules.remove(folder, digest).ok_or("its rule does not exist")?;
                if rules.is_empty() {
                    self.rules.remove(environment);
                }
                if self.rules.is_empty() {
                    self.protected_since.set(None, digest);
                }
            }
            ChangesEvent::Proposed { proposal, sealed, .. } => {
                self.evict_if_full(digest);
                self.requests.put(proposal.id, Arc::new(ChangeRequest::clone(proposal)), digest);
                for (item, value) in sealed {
                    self.values.put((proposal.id, *item), Arc::new(value.clone()), digest);
                }
            }
            ChangesEvent::Approved { request } => {
                let approver = ctx.actor.ok_or("an approval has no actor")?;
                self.update(request.id, digest, |request| request.approved_by.push(approver.clone()))?;
            }
            ChangesEvent::Closed { request, outcome } => {
                self.close(request.id, outcome.clone(), ctx, digest)?;
            }
            ChangesEvent::Rewrapped { request, item, sealed } => {
                let reuse = self.value(request.id, *item).ok_or("its pending value does not exist")?.reuse.clone();
                self.values.put((request.id, *item), Arc::new(Sealed { reuse, ..Sealed::clone(sealed) }), digest);
            }
            ChangesEvent::ViewerAdded { id, viewer, .. } => {
                self.request(*id).filter(|request| request.closure.is_none()).ok_or("its request is not open")?;
                let viewers = self.viewers(*id).iter().chain([viewer]).cloned().collect();
                self.viewers.put(*id, viewers, digest);
            }
            ChangesEvent::AutoApplyRequested { request, login } => {
                self.request(request.id).filter(|request| request.closure.is_none()).ok_or("its request is not open")?;
                self.logins.put(request.id, *login, digest);
            }
            ChangesEvent::Exempted { .. } | ChangesEvent::Seen { .. } => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = ChangesRow> + '_ {
        let rules = self.rules.values().flat_map(|rules| rules.values()).cloned().map(ChangesRow::Rule);
        let values = self.values.iter().map(|(key, value)| ChangesRow::Value(*key, value.clone()));
        rules
            .chain(self.requests.values().cloned().map(ChangesRow::Request))
            .chain(values)
            .chain(self.protected_since.map(ChangesRow::ProtectedSince))
            .chain(self.viewers.iter().map(|(id, names)| ChangesRow::Viewers(*id, names.clone())))
            .chain(self.logins.iter().map(|(id, login)| ChangesRow::Login(*id, *login)))
    }

    fn load_row(&mut self, row: ChangesRow) {
        match row {
            ChangesRow::Rule(rule) => self.rules.entry(rule.environment.clone()).or_default().load(rule.folder.clone(), rule),
            ChangesRow::Request(request) => self.requests.load(request.id, request),
            ChangesRow::Value(key, value) => self.values.load(key, value),
            ChangesRow::ProtectedSince(since) => self.protected_since.load(since),
            ChangesRow::Viewers(id, names) => self.viewers.load(id, names),
            ChangesRow::Login(id, login) => self.logins.load(id, login),
        }
    }

    /// Returns nothing: the names in rules and items are already checked when they are proposed.
    fn new_names<'a>(&self, _event: &'a ChangesEvent) -> Vec<&'a str> {
        Vec::new()
    }

    fn sealed_by(&self, environment: &EnvironmentName, version: u32) -> Option<&'static str> {
        let requests = self.requests().filter(|request| request.change.environment() == Some(environment));
        let mut values = requests.flat_map(|request| self.values(request.id));
        values.any(|(_, value)| value.seal.key_version == version).then_some("a pending value of a change request")
    }
}
