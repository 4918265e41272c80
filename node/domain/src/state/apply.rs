//! Applies (folds) events to the state. Nothing here may reject a request: an event that cannot be applied is a bug, and stops
//! the node.

use super::{EnvironmentMetadata, Receipt, State};
use crate::areas::AreaEvent;
use crate::areas::break_glass::BreakGlassEvent;
use crate::areas::changes::ChangesEvent;
use crate::batch::{Batch, Decision, leaves_receipt};
use crate::event::{Cause, Event};
use crate::guard::GuardEvent;
use crate::identity::{IdentityEvent, TokenAttributes};
use crate::ids::{EnvironmentName, PolicyName, PrincipalName, Revision, RoleName, Stamp};
use crate::keys::KeysEvent;
use crate::operation::Operation;
use crate::policy::{GrantsCache, Policy, ROOT, Role};
use crate::record::{Digest, DigestBuilder, RecordContext};
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;
use crate::secret::VersionState;
use crate::token::Token;
use std::sync::Arc;

/// A record cannot be applied, because replicas have diverged or the code has a bug. Users cannot cause this.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("record {} does not fit the state: {what}", .at.0)]
pub struct ApplyError {
    /// The record.
    pub at: Revision,
    /// The precondition that failed.
    pub what: &'static str,
}

impl State {
    /// Applies a batch. Returns `false`, and changes nothing, if it is based on another revision.
    ///
    /// # Errors
    /// If a record cannot be applied. The caller must stop the node.
    pub fn apply_batch(&mut self, batch: &Batch) -> Result<bool, ApplyError> {
        if batch.based_on != self.revision {
            return Ok(false);
        }
        batch.decisions.iter().try_for_each(|decision| self.apply(decision))?;
        Ok(true)
    }

    /// Applies one decision. Each of its events becomes the next record.
    ///
    /// # Errors
    /// If a record cannot be applied. The caller must stop the node.
    pub fn apply(&mut self, decision: &Decision) -> Result<(), ApplyError> {
        if decision.stamp.0.max(self.revision.0).checked_add(decision.events.len() as u64).is_none() {
            return Err(ApplyError { at: Revision(self.revision.0.saturating_add(1)), what: "its stamp or number is too large" });
        }
        let requesters = self.requesters(decision);
        for (offset, event) in decision.events.iter().enumerate() {
            let stamp = Stamp(decision.stamp.0 + offset as u64);
            let seq = Revision(self.revision.0 + 1);
            let error = |what| ApplyError { at: seq, what };
            if stamp <= self.stamp {
                return Err(error("its stamp is not later than the one before"));
            }
            self.fold(event, seq, stamp, decision.actor.as_ref()).map_err(error)?;
            if let Some(requesters) = &requesters {
                self.track_request(requesters, event, seq, stamp);
            }
            self.revision = seq;
            self.stamp = stamp;
        }
        self.remember_receipt(decision);
        self.track_activity(decision);
        Ok(())
    }

    /// The state that a decision with these events would lead to, apart from its receipt.
    pub(crate) fn after_events(&self, events: &[Event], stamp: Stamp, actor: &PrincipalName) -> Result<State, Rejection> {
        let mut after = self.clone();
        after.fold_events(events, stamp, actor).map(|()| after)
    }

    /// As `after_events`, in place.
    pub(crate) fn fold_events(&mut self, events: &[Event], stamp: Stamp, actor: &PrincipalName) -> Result<(), Rejection> {
        for (offset, event) in (0..).zip(events) {
            let seq = Revision(self.revision.0 + 1);
            let stamp = Stamp(stamp.0 + offset);
            self.fold(event, seq, stamp, Some(actor)).map_err(|what| Rejection::NodeFault(what.to_owned()))?;
            self.revision = seq;
            self.stamp = stamp;
        }
        Ok(())
    }

    fn remember_receipt(&mut self, decision: &Decision) {
        let Some(actor) = &decision.actor else { return };
        if !leaves_receipt(&decision.events) {
            return self.remember_final_answer(decision);
        }
        let versions: Vec<_> = decision.events.iter().flat_map(|event| self.receipt_versions(event)).collect();
        self.receipts.remember(Receipt {
            request: decision.request,
            actor: actor.clone(),
            fingerprint: decision.fingerprint,
            index: self.revision,
            stamp: self.stamp,
            versions: versions.into(),
        });
    }

    pub(super) fn fold(
        &mut self,
        event: &Event,
        seq: Revision,
        stamp: Stamp,
        actor: Option<&PrincipalName>,
    ) -> Result<(), &'static str> {
        let ctx = RecordContext { seq, stamp, actor, level: self.members.level() };
        self.fold_offboarding(event, &ctx)?;
        self.fold_lifecycle(event, &ctx)?;
        self.fold_holdings(event, &ctx);
        self.fold_exposures(event, &ctx);
        self.fold_pending_emergencies(event, &ctx);
        match event {
            Event::ClusterFounded { cluster } => self.fold_bootstrap(*cluster, stamp),
            Event::EnvironmentCreated { name, id, description, wrapped_key, .. } => self.fold_environment(EnvironmentMetadata {
                name: name.clone(),
                id: *id,
                description: description.clone(),
                created: stamp,
                keys: vec![(self.first_key_version(name), wrapped_key.clone())],
            }),
            Event::SecretVersionAdded { environment, secret, version, cause, .. } => {
                self.fold_version(event, &ctx)?;
                let Cause::Rotation { run } = cause else { return Ok(()) };
                self.rotation.publish(environment, *secret, *run, *version, stamp, &mut self.digest)
            }
            Event::SecretMetadataChanged { environment, path, about: metadata, .. } => {
                self.fold_metadata(environment, path, metadata, &ctx)
            }
            Event::SecretVersionsDeleted { environment, path, versions, .. } => {
                self.fold_version_states(environment, path, versions, VersionState::Deleted, stamp)
            }
            Event::SecretVersionsUndeleted { environment, path, versions, .. } => {
                self.fold_version_states(environment, path, versions, VersionState::Live, stamp)
            }
            Event::SecretVersionsDestroyed { environment, path, versions, .. } => {
                self.fold_version_states(environment, path, versions, VersionState::Destroyed, stamp)
            }
            Event::SecretMoved { .. } | Event::SecretRenamed { .. } => self.fold_moved(event, stamp),
            Event::TokenCreated { token } => self.fold_token(token, stamp),
            Event::TokenRevoked { accessor, .. } => self.revoke_token(accessor),
            Event::PolicyPut { name, rules, version } => {
                self.policies_changed = seq;
                self.fold_policy(Policy { name: name.clone(), rules: rules.clone(), version: *version, updated: stamp });
                Ok(())
            }
            Event::PolicyDeleted { name } => self.drop_policy(name, seq),
            Event::RolePut { name, description, policies, version } => {
                self.policies_changed = seq;
                let description = description.clone();
                let policies = policies.clone();
                self.fold_role(Role { name: name.clone(), description, policies, version: *version, updated: stamp });
                Ok(())
            }
            Event::RoleDeleted { name } => self.drop_role(name, seq),
            Event::Keys(event) => self.fold_keys(event, &ctx),
            Event::Identity(event) => self.fold_identity(event, &ctx),
            Event::Guard(event) => self.guard.fold(event, &ctx, &mut self.digest),
            Event::Recovery(event) => self.fold_recovery(event, &ctx),
            Event::Members(event) => self.fold_members(event, &ctx),
            Event::Area(event) => self.fold_area(event, &ctx),
            Event::Rotation(event) => self.fold_rotation(event, &ctx),
            Event::SecretRead { .. }
            | Event::SecretForwarded { .. }
            | Event::SecretCompared { .. }
            | Event::Observed { .. }
            | Event::AnsweredAgain { .. }
            | Event::Refused { .. }
            | Event::Repair(_) => Ok(()),
        }
    }

    fn fold_rotation(&mut self, event: &RotationEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        if let RotationEvent::AllApprovalsSet { environment, promotions, .. } = event {
            self.guard.settings.set_approvals(environment, *promotions, &mut self.digest);
        }
        self.rotation.fold(event, ctx, &mut self.digest)
    }

    fn fold_area(&mut self, event: &AreaEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        if matches!(event, AreaEvent::Acl(_)) {
            self.policies_changed = ctx.seq;
            self.grants_cache = GrantsCache::default();
        }
        self.areas.fold(event, ctx, &mut self.digest)
    }

    fn fold_bootstrap(&mut self, cluster: crate::ids::ClusterId, stamp: Stamp) -> Result<(), &'static str> {
        if self.is_initialized() {
            return Err("the cluster is already initialized");
        }
        self.cluster = cluster;
        let root = PolicyName::parse(ROOT).map_err(|_| "the root policy has a bad name")?;
        self.fold_policy(Policy::root(root, stamp));
        Ok(())
    }

    pub(super) fn fold_policy(&mut self, policy: Policy) {
        self.grants_cache = GrantsCache::default();
        self.areas.acl.remove(&policy.name, &mut self.digest);
        self.policies.put(policy.name.clone(), Arc::new(policy), &mut self.digest);
    }

    fn drop_policy(&mut self, name: &PolicyName, seq: Revision) -> Result<(), &'static str> {
        self.policies_changed = seq;
        self.grants_cache = GrantsCache::default();
        self.areas.acl.remove(name, &mut self.digest);
        self.policies.remove(name, &mut self.digest).map(drop).ok_or("its policy does not exist")
    }

    fn drop_role(&mut self, name: &RoleName, seq: Revision) -> Result<(), &'static str> {
        self.policies_changed = seq;
        self.grants_cache = GrantsCache::default();
        self.roles.remove(name, &mut self.digest).map(drop).ok_or("its role does not exist")
    }

    fn fold_role(&mut self, role: Role) {
        self.grants_cache = GrantsCache::default();
        self.roles.put(role.name.clone(), Arc::new(role), &mut self.digest);
    }

    fn fold_token(&mut self, token: &Token, stamp: Stamp) -> Result<(), &'static str> {
        if self.has_hash_or_accessor_of(token) {
            return Err("its token exists already");
        }
        self.add_token(Token { created: stamp, ..Token::clone(token) });
        Ok(())
    }

    fn fold_identity(&mut self, event: &IdentityEvent, ctx: &RecordContext<'_>) -> Result<(), &'static str> {
        match event {
            IdentityEvent::TokenRenewed { accessor, expires, .. } => {
                self.change_token(accessor, |token| token.expires = Some(*expires))
            }
            IdentityEvent::TokenUsed { accessor, left, .. } => self.use_token(accessor, *left, ctx.stamp),
            IdentityEvent::TokenCreatedWith { token, note: attributes } => {
                self.identity.add_attributes(TokenAttributes::clone(attributes), &mut self.digest)?;
                self.fold_token(token, ctx.stamp)
            }
            IdentityEvent::TokenRevokedAlone { accessor, .. } => self.revoke_and_orphan(accessor),
            IdentityEvent::LoginFailed { user: Some(name), cause, .. } if cause.affects_lockout() => {
                self.identity.count_failure(name, ctx.stamp, self.areas.lockout.period_ms(), &mut self.digest)
            }
            event => {
                let changed = self.identity.revoked_prefix(event);
                self.identity.fold(event, ctx, &mut self.digest)?;
                event.revoked_principal().or(changed).map_or(Ok(()), |principal| self.revoke_logins(&principal))
            }
        }
    }

    /// The versions that an event created, changed or checked, with the expiry of new ones. A receipt returns them when the
    /// request is retried. `self` is the state after the event.
    fn receipt_versions(&self, event: &Event) -> Vec<(u64, Option<Stamp>)> {
        match event {
            // `PromotionApplied` lists these again, in item order and including unchanged items.
            Event::SecretVersionAdded { cause: Cause::Promotion { .. }, .. } => Vec::new(),
            Event::Guard(GuardEvent::PromotionApplied { versions, .. }) => {
                versions.iter().map(|version| (*version, None)).collect()
            }
            Event::SecretVersionAdded { version, expires, .. } => vec![(*version, *expires)],
            Event::SecretVersionsDeleted { versions, .. }
            | Event::SecretVersionsUndeleted { versions, .. }
            | Event::SecretVersionsDestroyed { versions, .. } => versions.iter().map(|version| (*version, None)).collect(),
            Event::SecretMoved { environment, to, .. } | Event::SecretRenamed { environment, to, .. } => {
                vec![(self.newest(environment, to.as_str()), None)]
            }
            Event::Guard(GuardEvent::PromotionPlanned { plan }) => vec![(plan.id, None)],
            Event::Area(AreaEvent::BreakGlass(BreakGlassEvent::Requested { request, .. })) => vec![(request.id, None)],
            Event::Area(AreaEvent::Changes(ChangesEvent::Proposed { request, .. })) => vec![(request.id, None)],
            Event::Area(AreaEvent::Posture(event)) => event.new_id().map(|id| (id, None)).into_iter().collect(),
            Event::Guard(GuardEvent::RulePut { rule }) => vec![(rule.version, None)],
            Event::PolicyPut { version, .. } | Event::RolePut { version, .. } => vec![(*version, None)],
            Event::Keys(KeysEvent::EnvironmentKeyAdded { version, .. } | KeysEvent::SystemKeyAdded { version, .. }) => {
                vec![(u64::from(*version), None)]
            }
            // A transaction's check of a secret that none of its other items changes.
            Event::Observed { operation: Operation::SecretTransact, environment: Some(environment), subject } => {
                vec![(self.newest(environment, subject), None)]
            }
            _ => Vec::new(),
        }
    }

    /// The newest version number at a path, or 0 if there is no secret.
    fn newest(&self, environment: &EnvironmentName, path: &str) -> u64 {
        let secret = self.environments.get(environment).and_then(|env| env.secrets.get(path));
        secret.map_or(0, |secret| secret.newest)
    }

    /// Recomputes the digest from all rows. The incrementally maintained one must equal it.
    #[must_use]
    pub fn recomputed_digest(&self) -> Digest {
        self.hash_rows().finish()
    }

    pub(super) fn hash_rows(&self) -> DigestBuilder {
        let mut digest = DigestBuilder::default();
        self.environments.values().for_each(|environment| environment.add_rows(&mut digest));
        self.add_token_rows(&mut digest);
        self.policies.add_rows(&mut digest);
        self.roles.add_rows(&mut digest);
        self.keys.add_rows(&mut digest);
        self.identity.add_rows(&mut digest);
        self.guard.add_rows(&mut digest);
        self.recovery.add_rows(&mut digest);
        self.members.add_rows(&mut digest);
        self.areas.add_rows(&mut digest);
        self.rotation.add_rows(&mut digest);
        digest
    }
}
