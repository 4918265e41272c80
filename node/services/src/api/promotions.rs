//! The gRPC service `Promotions`. Values are compared and re-encrypted inside this node; responses contain only names and sizes.

pub(super) mod compare;
mod to_proto;

use crate::api::convert;
use crate::api::write::WriteTarget;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use compare::difference;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::decide::Purpose;
use node_domain::folder::Folder;
use node_domain::guard::{Difference, GuardCommand, Promotion, PromotionItem};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::secret::Version;
use node_domain::state::Environment;
use node_domain::{Command, CommandReply, ObjectKind, Rejection, limits};
use proto::v1;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;

pub(crate) struct PromotionsService(pub(crate) Arc<ServiceContext>);

/// The capabilities needed on the source. A promotion reads its values.
const SOURCE_CAPABILITIES: [Capability; 2] = [Capability::Promote, Capability::Read];

fn guard_command(command: GuardCommand) -> Command {
    Command::Guard(Box::new(command))
}

served! { promotions_server::Promotions for PromotionsService }

impl PromotionsService {
    async fn plan(&self, call: Call<v1::PlanPromotionRequest>) -> Reply<v1::Promotion> {
        let (caller, message) = self.0.receive_change(call, Operation::PromotionPlan);
        let done = self.0.submit_rebuilding(&caller, &message, true, || self.0.parse_plan(&caller, &message)).await?;
        let CommandReply::Versions(ids) = &done.reply else {
            return Err(Refused::failed_precondition("this request id was used for another request"));
        };
        build_response(&caller, &done, ids.first().copied().unwrap_or(0))
    }

    async fn get(&self, call: Call<v1::PromotionRequest>) -> Reply<v1::Promotion> {
        let (caller, message) = self.0.receive(call, Operation::PromotionRead);
        let command = guard_command(GuardCommand::ReadPromotion { id: message.id });
        let done = self.0.submit(&caller, &message, Ok(command)).await?;
        Ok(v1::Promotion {
            actions: self.actions(&caller, &done.view, message.id),
            ..build_response(&caller, &done, message.id)?
        })
    }

    async fn list(&self, call: Call<v1::ListPromotionsRequest>) -> Reply<v1::ListPromotionsResponse> {
        let (caller, message) = self.0.receive(call, Operation::PromotionRead);
        let command = guard_command(GuardCommand::ListPromotions);
        let done = self.0.submit(&caller, &message, Ok(command)).await?;
        let token = caller.token(&done.view)?;
        let state = &done.view.state;
        let access = caller.access(&done.view, token);
        let plans = state.guard().promotions.plans();
        let visible = plans.filter(|plan| state.may_see_promotion(&access, plan));
        let wanted = visible.filter(|plan| !message.open_only || plan.is_open(state.stamp()));
        let promotions = wanted.map(|plan| to_proto::promotion(state, Some(&access), plan, done.index)).collect();
        Ok(v1::ListPromotionsResponse { promotions, index: done.index })
    }

    async fn approve(&self, call: Call<v1::PromotionRequest>) -> Reply<v1::Promotion> {
        self.change(call, Operation::PromotionApprove, |message| GuardCommand::ApprovePromotion { id: message.id }).await
    }

    async fn reject(&self, call: Call<v1::PromotionRequest>) -> Reply<v1::Promotion> {
        let command =
            |message: &v1::PromotionRequest| GuardCommand::RejectPromotion { id: message.id, reason: message.reason.clone() };
        self.change(call, Operation::PromotionReject, command).await
    }

    async fn cancel(&self, call: Call<v1::PromotionRequest>) -> Reply<v1::Promotion> {
        self.change(call, Operation::PromotionCancel, |message| GuardCommand::CancelPromotion { id: message.id }).await
    }

    async fn apply(&self, call: Call<v1::PromotionRequest>) -> Reply<v1::Promotion> {
        let (caller, message) = self.0.receive_change(call, Operation::PromotionApply);
        let parse = || self.0.parse_apply(&caller, message.id);
        let done = self.0.submit_checked(&caller, &message, parse).await?;
        build_response(&caller, &done, message.id)
    }
}

impl PromotionsService {
    /// Returns the actions that the caller may take on a promotion now, predicted from this node's view.
    fn actions(&self, caller: &Caller, view: &View, id: u64) -> Vec<String> {
        let would_succeed = |command: GuardCommand| self.0.predict_rejection(caller, &guard_command(command)).is_none();
        let actions = [
            ("approve", would_succeed(GuardCommand::ApprovePromotion { id })),
            ("reject", would_succeed(GuardCommand::RejectPromotion { id, reason: String::new() })),
            ("cancel", would_succeed(GuardCommand::CancelPromotion { id })),
            ("apply", view.state.guard().promotions.plan(id).is_some_and(|plan| may_apply(view, caller, plan))),
        ];
        actions.into_iter().filter(|(_, is_allowed)| *is_allowed).map(|(action, _)| action.to_owned()).collect()
    }

    async fn change(
        &self,
        call: Call<v1::PromotionRequest>,
        operation: Operation,
        command: impl FnOnce(&v1::PromotionRequest) -> GuardCommand,
    ) -> Reply<v1::Promotion> {
        let (caller, message) = self.0.receive_change(call, operation);
        let command = guard_command(command(&message));
        let done = self.0.submit(&caller, &message, Ok(command)).await?;
        let state = &done.view.state;
        // Only an approval leaves the plan open. It is not refused, because scripts expect a stale plan to fail when it is applied.
        if state.guard().promotions.plan(message.id).is_some_and(|plan| state.is_promotion_stale(plan, state.stamp())) {
            caller.warn(format!(
                "promotion {} cannot be applied, because one of its secrets has changed or expired: ask the requester to plan it again",
                message.id
            ));
        }
        build_response(&caller, &done, message.id)
    }
}

fn may_apply(view: &View, caller: &Caller, plan: &Promotion) -> bool {
    let now = view.state.stamp();
    plan.is_open(now)
        && view.state.check_unchanged_since_plan(plan).is_ok()
        && view.state.approvals(plan, now).valid.len() >= view.state.approvals_needed(plan) as usize
        && plan.items.iter().all(|item| authorize_promotion(view, caller, &plan.from, &item.from, &plan.to, &item.to).is_ok())
}

fn build_response(caller: &Caller, done: &Committed, id: u64) -> Reply<v1::Promotion> {
    let state = &done.view.state;
    let plan = state.guard().promotions.plan(id).ok_or_else(|| Rejection::missing(ObjectKind::Promotion, id))?;
    // The call has succeeded, even if its token has been revoked since.
    let access = caller.token_for_reply(&done.view).ok().map(|token| caller.access(&done.view, token));
    Ok(to_proto::promotion(state, access.as_ref(), plan, done.index))
}

impl ServiceContext {
    async fn parse_plan(&self, caller: &Caller, message: &v1::PlanPromotionRequest) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let (from, _) = self.environment(caller, &message.from).await?;
        let (to, _) = self.environment(caller, &message.to).await?;
        let view = self.view();
        let state = view.clone();
        let actor = caller.clone();
        let envs = (from.clone(), to.clone());
        let request = message.clone();
        // This scans all secrets under the prefixes, so it runs on a blocking thread.
        let scanned = tokio::task::spawn_blocking(move || map_paths(&state, &actor, &envs.0, &envs.1, &request)).await;
        let mapping =
            scanned.map_err(|_| Rejection::NodeFault("the secrets under the prefixes could not be listed".into()))??;
        let mut items = Vec::with_capacity(mapping.len());
        for (target, source) in mapping {
            items.push(self.compare(&view, &from, source, &to, target).await?);
        }
        Ok(guard_command(GuardCommand::PlanPromotion { from, to, items }))
    }

    /// Decrypts both values in memory, and describes how they differ.
    pub(super) async fn compare(
        &self,
        view: &View,
        from: &EnvironmentName,
        source: SecretPath,
        to: &EnvironmentName,
        target: SecretPath,
    ) -> Result<PromotionItem, Rejection> {
        let (secret, version) = newest(view.state.environment(from)?, &source)?;
        let (_, value) = self.decrypt_version(view, from, secret, &version, Purpose::Comparison.clearance(&version.seal)).await?;
        let target_env = view.state.environment(to)?;
        let existing = target_env.secrets.get(&target);
        let difference = match existing.and_then(|existing| existing.live().map(|version| (existing.id, version.clone()))) {
            None => Difference { from_bytes: version.seal.size_bytes, ..Difference::default() },
            Some((secret, old)) => {
                let (_, old_value) =
                    self.decrypt_version(view, to, secret, &old, Purpose::Comparison.clearance(&old.seal)).await?;
                difference(&version.seal, &value, &old.seal, &old_value)
            }
        };
        let to_version = existing.map_or(0, |existing| existing.newest);
        Ok(PromotionItem { from: source, from_version: version.number, to: target, to_version, difference })
    }

    /// Decrypts the planned values and re-encrypts them for the target. The plaintext exists only in this node's memory.
    async fn parse_apply(&self, caller: &Caller, id: u64) -> Result<Command, Rejection> {
        self.check_authenticated(caller).await?;
        let view = self.catch_up(caller).await;
        let token = caller.token(&view)?;
        let access = caller.access(&view, token);
        let found = view.state.guard().promotions.plan(id);
        let plan = found.filter(|plan| view.state.may_see_promotion(&access, plan));
        let plan = plan.ok_or_else(|| Rejection::missing(ObjectKind::Promotion, id))?;
        // Nothing is decrypted for a promotion that cannot be applied. The leader reports why.
        let sealed = if may_apply(&view, caller, plan) { self.reseal(&view, plan).await? } else { Vec::new() };
        Ok(guard_command(GuardCommand::ApplyPromotion { id, sealed }))
    }

    pub(super) async fn reseal(&self, view: &View, plan: &Promotion) -> Result<Vec<node_domain::sealed::Sealed>, Rejection> {
        let target = view.state.environment(&plan.to)?;
        let mut sealed = Vec::new();
        for item in plan.items_to_write() {
            let env = view.state.environment(&plan.from)?;
            let source = env.secret(&item.from)?;
            let version = source.readable(Some(item.from_version))?.clone();
            let (_, value): (_, SecretBytes) =
                self.decrypt_version(view, &plan.from, source.id, &version, Purpose::Rewrite.clearance(&version.seal)).await?;
            let kind = target.secrets.get(&item.to).map_or(source.about.kind, |existing| existing.about.kind);
            let destination = WriteTarget { environment: &plan.to, path: &item.to, kind, structured: version.seal.structured };
            sealed.push(self.seal_checked(view, &target.metadata, &destination, value.expose())?);
        }
        Ok(sealed)
    }
}

fn newest(env: &Environment, path: &SecretPath) -> Result<(node_domain::ids::SecretId, Version), Rejection> {
    let secret = env.secret(path)?;
    Ok((secret.id, secret.readable(None)?.clone()))
}

/// Checks `promote` and `read` on the source, and `promote` on the target. Call it before a secret is looked up or decrypted.
pub(super) fn authorize_promotion(
    view: &View,
    caller: &Caller,
    from: &EnvironmentName,
    source: &SecretPath,
    to: &EnvironmentName,
    target: &SecretPath,
) -> Result<(), Rejection> {
    let token = caller.token(view)?;
    let access = caller.access(view, token);
    for capability in SOURCE_CAPABILITIES {
        view.state.authorize(&access, capability, Some(from), source.as_str())?;
    }
    view.state.authorize(&access, Capability::Promote, Some(to), target.as_str())?;
    Ok(())
}

/// Checks that the caller could promote something below a folder, regardless of what it contains.
fn authorize_folder(
    view: &View,
    caller: &Caller,
    from: &EnvironmentName,
    to: &EnvironmentName,
    folder: &Folder,
) -> Result<(), Rejection> {
    let token = caller.token(view)?;
    let access = caller.access(view, token);
    for capability in SOURCE_CAPABILITIES {
        view.state.authorize_under(&access, capability, from, folder.clone().into())?;
    }
    view.state.authorize_under(&access, Capability::Promote, to, folder.clone().into())?;
    Ok(())
}

/// Call it after authorization, so that a caller without access does not learn that an environment is sealed.
fn check_unsealed(view: &View, from: &EnvironmentName, to: &EnvironmentName) -> Result<(), Rejection> {
    view.state.keys().check_unsealed(from)?;
    view.state.keys().check_unsealed(to)
}

/// Maps target paths to source paths: the explicit items, and every live secret below the prefixes that the caller may promote.
fn map_paths(
    view: &View,
    caller: &Caller,
    from: &EnvironmentName,
    to: &EnvironmentName,
    message: &v1::PlanPromotionRequest,
) -> Result<BTreeMap<SecretPath, SecretPath>, Rejection> {
    let max = limits::PROMOTION_ITEMS_MAX;
    let too_many = || Rejection::invalid(format!("a promotion must include 1 to {max} secrets"));
    if message.items.len() > max {
        return Err(too_many());
    }
    let mut mapping = BTreeMap::new();
    for item in &message.items {
        let source = convert::path(&item.from)?;
        let target = convert::path(&item.to)?;
        authorize_promotion(view, caller, from, &source, to, &target)?;
        check_unsealed(view, from, to)?;
        if mapping.insert(target, source).is_some() {
            return Err(Rejection::invalid(format!("{} is listed twice as a target", item.to)));
        }
    }
    let env = view.state.environment(from)?;
    for folder in outermost_folders(&message.prefixes)? {
        authorize_folder(view, caller, from, to, &folder)?;
        check_unsealed(view, from, to)?;
        for secret in env.under(&folder, "").filter(|secret| secret.live().is_some()) {
            // As in a listing, secrets that the caller may not promote are hidden.
            if authorize_promotion(view, caller, from, &secret.path, to, &secret.path).is_err() {
                continue;
            }
            mapping.entry(secret.path.clone()).or_insert_with(|| secret.path.clone());
            if mapping.len() > max {
                return Err(too_many());
            }
        }
    }
    if mapping.is_empty() {
        return Err(Rejection::invalid("nothing to promote: name secrets, or a folder that contains some"));
    }
    Ok(mapping)
}

/// Parses the prefixes and drops nested ones, so that nothing is scanned twice.
fn outermost_folders(prefixes: &[String]) -> Result<Vec<Folder>, Rejection> {
    let max = limits::PROMOTION_PREFIXES_MAX;
    if prefixes.len() > max {
        return Err(Rejection::invalid(format!("a promotion can have at most {max} prefixes")));
    }
    let mut sorted = prefixes.iter().map(|prefix| Folder::parse(prefix)).collect::<Result<Vec<_>, _>>()?;
    sorted.sort_unstable();
    let mut outer: Vec<Folder> = Vec::new();
    for folder in sorted {
        if outer.last().is_none_or(|last| !last.contains(folder.as_str())) {
            outer.push(folder);
        }
    }
    Ok(outer)
}

impl RequestScope for v1::PlanPromotionRequest {
    fn environment(&self) -> &str {
        &self.to
    }

    fn subject(&self) -> &str {
        self.items.first().map_or("", |item| &item.to)
    }

    fn weight(&self) -> usize {
        self.items.len().max(1)
    }
}

convert::audited_globally! { v1::PromotionRequest, v1::ListPromotionsRequest }

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_looked_at_twice_and_prefixes_are_counted() {
        let outer = |texts: &[&str]| {
            let texts: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
            outermost_folders(&texts).unwrap().into_iter().map(String::from).collect::<Vec<_>>()
        };
        assert_eq!(outer(&["db/", "app", "db/main/", "db", "d", "db-old"]), ["app/", "d/", "db-old/", "db/"]);
        assert_eq!(outer(&["a", "", "b"]), [""]);
        let many = vec![String::new(); limits::PROMOTION_PREFIXES_MAX + 1];
        assert!(outermost_folders(&many).unwrap_err().to_string().contains("at most 64 prefixes"));
    }
}
