//! Prepares the items of a change request for the leader, reusing the parsers of the ordinary write commands.

use crate::api::convert;
use crate::api::promotions::compare::difference;
use crate::api::write::{WriteTarget, crypto_rejection, secret_type};
use crate::request::{Caller, ServiceContext};
use node_core::engine::View;
use node_domain::areas::changes::{Change, ChangeItem, ChangesCommand, PreparedItem, ReviewedState, Step};
use node_domain::command::Expectation;
use node_domain::decide::Purpose;
use node_domain::guard::{Difference, DifferenceKind};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::policy::Capability;
use node_domain::sealed::Sealed;
use node_domain::{Command, Rejection, limits};
use proto::v1;
use proto::v1::proposed_item::Change as Proposed;
use storage_crypto::secret_bytes::SecretBytes;

/// Parses the items of a proposal, and pins each to the secret's version in this node's view.
pub(super) async fn parse(
    services: &ServiceContext,
    caller: &Caller,
    message: &v1::ProposeChangeRequest,
) -> Result<(Change, Vec<PreparedItem>), Rejection> {
    convert::check_count("items", message.items.len(), limits::TRANSACTION_ITEMS_MAX)?;
    let (environment, _) = services.environment(caller, &message.environment).await?;
    // The view is taken before any value is read: if a secret changes meanwhile, the leader finds the proposal stale.
    let view = services.view();
    let preparer = Preparer { services, caller, view: &view, environment: &environment };
    let mut items = Vec::new();
    let mut all = Vec::new();
    let mut bytes = 0;
    for proposed in &message.items {
        let (item, prepared) = preparer.prepare_item(proposed).await?;
        bytes += prepared.sealed.as_ref().map_or(0, Sealed::payload_bytes);
        convert::check_count("bytes of values", bytes, limits::TRANSACTION_BYTES_MAX)?;
        items.push(item);
        all.push(prepared);
    }
    Ok((Change::Secrets { environment, items }, all))
}

/// Builds the command that applies a change request. If the caller may not apply it, nothing is decrypted, and the leader rejects
/// the command with the reason.
pub(super) async fn apply_command(services: &ServiceContext, caller: &Caller, id: u64) -> Result<Command, Rejection> {
    services.check_authenticated(caller).await?;
    let view = services.catch_up(caller).await;
    apply_command_at(services, caller, &view, id).await
}

/// Like `apply_command`, on a view that is known to be recent.
pub(super) async fn apply_command_at(
    services: &ServiceContext,
    caller: &Caller,
    view: &View,
    id: u64,
) -> Result<Command, Rejection> {
    let changes = &view.state.areas().changes;
    let access = caller.access(view, caller.token(view)?);
    let ready = changes.request(id).filter(|request| view.state.may_apply_change(&access, request));
    let mut prepared = Vec::new();
    if let Some(Change::Secrets { environment, items }) = ready.map(|request| &request.change) {
        let preparer = Preparer { services, caller, view, environment };
        for (index, item) in (0_u32..).zip(items) {
            prepared.push(match changes.value(id, index) {
                Some(pending) => preparer.revalidate(item, pending)?,
                None => preparer.prepare_stored(&item.path, &item.step).await?,
            });
        }
    }
    Ok(super::command(ChangesCommand::Apply { id, prepared }))
}

struct Preparer<'a> {
    services: &'a ServiceContext,
    caller: &'a Caller,
    view: &'a View,
    environment: &'a EnvironmentName,
}

impl Preparer<'_> {
    async fn prepare_item(&self, item: &v1::ProposedItem) -> Result<(ChangeItem, PreparedItem), Rejection> {
        let path = convert::path(&item.path)?;
        let change = item.change.as_ref().ok_or_else(|| Rejection::invalid(format!("the item for {path} names no change")))?;
        let step = parse_step(change)?;
        let environment = self.environment.to_string();
        let mut prepared = match change.clone() {
            Proposed::Put(v1::TransactPut { value, metadata, allow_empty, keep_fields }) => {
                let path = item.path.clone();
                let put = v1::PutRequest { environment, path, value, metadata, allow_empty, keep_fields, ..Default::default() };
                prepared_from(self.services.parse_put(self.caller, &put).await?)
            }
            Proposed::Patch(v1::ProposedPatch { set, remove, allow_empty }) => {
                let patch = v1::PatchRequest { environment, path: item.path.clone(), set, remove, expect: None, allow_empty };
                prepared_from(self.services.parse_patch(self.caller, &patch).await?)
            }
            _ => self.prepare_stored(&path, &step).await?,
        };
        let default = matches!(step, Step::Copy { .. }).then_some(Expectation::Absent);
        prepared.expect = convert::expectation(item.expect.as_ref())?.or(default);
        let difference = match &prepared.sealed {
            Some(sealed) => Some(self.compare(&path, sealed).await?),
            None => None,
        };
        let secrets = &self.view.state.environment(self.environment)?.secrets;
        let current = |path: &SecretPath| secrets.get(path).map(|secret| ReviewedState::from_secret(secret));
        let reviewed = current(&path);
        let other_reviewed = step.other_path().and_then(current);
        Ok((ChangeItem { path, step, reviewed, other_reviewed, difference }, prepared))
    }

    /// Prepares a step that depends on stored versions.
    async fn prepare_stored(&self, path: &SecretPath, step: &Step) -> Result<PreparedItem, Rejection> {
        let services = self.services;
        let caller = self.caller;
        let environment = self.environment.to_string();
        let path = path.to_string();
        Ok(prepared_from(match step {
            Step::Rollback { to } => {
                services.parse_rollback(caller, &v1::RollbackRequest { environment, path, to_version: *to, expect: None }).await?
            }
            Step::Copy { from } => {
                services
                    .parse_copy(caller, &v1::CopyRequest { environment, from: from.to_string(), to: path, expect: None })
                    .await?
            }
            Step::Move { to } => {
                services
                    .parse_move(caller, &v1::CopyRequest { environment, from: path, to: to.to_string(), expect: None })
                    .await?
            }
            Step::Metadata(patch) => {
                let metadata = Some(v1::Metadata { r#type: patch.kind.map(|kind| kind.word().to_owned()), ..Default::default() });
                services.parse_set_metadata(caller, &v1::SetMetadataRequest { environment, path, metadata }).await?
            }
            Step::Put(_) | Step::Patch | Step::Delete(_) | Step::Undelete(_) | Step::Destroy(_) => {
                return Ok(PreparedItem::default());
            }
        }))
    }

    /// Checks value rules again, because they may have changed since the proposal. The leader already has the ciphertext.
    fn revalidate(&self, item: &ChangeItem, pending: &Sealed) -> Result<PreparedItem, Rejection> {
        let environment = self.environment;
        let path = &item.path;
        let new_kind = if let Step::Put(patch) = &item.step { patch.kind } else { None };
        let kind = new_kind.unwrap_or_else(|| secret_type(self.view, environment, path));
        let target = WriteTarget { environment, path, kind, structured: pending.seal.structured };
        let checked = self.services.check_rules(self.view, &target, self.decrypt(pending)?.expose());
        let sealed = Sealed { seal: pending.seal.clone(), payload: None, reuse: Default::default(), checked };
        Ok(PreparedItem { sealed: Some(sealed), ..PreparedItem::default() })
    }

    /// The masked diff. The current value is decrypted only for a caller who may read it.
    async fn compare(&self, path: &SecretPath, new: &Sealed) -> Result<Difference, Rejection> {
        let view = self.view;
        let environment = self.environment;
        let secret = view.state.environment(environment)?.secrets.get(path);
        let Some((id, old)) = secret.and_then(|secret| Some((secret.id, secret.live()?))) else {
            return Ok(Difference { from_bytes: new.seal.size_bytes, ..Difference::default() });
        };
        let access = self.caller.access(view, self.caller.token(view)?);
        if view.state.authorize(&access, Capability::Read, Some(environment), path.as_str()).is_err() {
            return Ok(Difference { kind: DifferenceKind::Changed, ..Difference::default() });
        }
        let (_, old_value) =
            self.services.decrypt_version(view, environment, id, old, Purpose::Comparison.clearance(&old.seal)).await?;
        Ok(difference(&new.seal, &self.decrypt(new)?, &old.seal, &old_value))
    }

    fn decrypt(&self, sealed: &Sealed) -> Result<SecretBytes, Rejection> {
        let payload = sealed.payload.as_ref().ok_or_else(|| Rejection::NodeFault("a pending value is missing".into()))?;
        // A value that was encrypted just now can have a newer key than the view.
        let newest = self.services.view();
        let viewed = &self.view.state.environment(self.environment)?.metadata;
        let env = if sealed.seal.key_version > viewed.newest_key() {
            &newest.state.environment(self.environment)?.metadata
        } else {
            viewed
        };
        self.services.barrier.open(env, Purpose::Comparison.clearance(&sealed.seal), payload).map_err(crypto_rejection)
    }
}

fn parse_step(change: &Proposed) -> Result<Step, Rejection> {
    let selection = |chosen: &v1::ProposedVersions| {
        convert::selection(&v1::VersionsRequest { versions: chosen.versions.clone(), all: chosen.all, ..Default::default() })
    };
    Ok(match change {
        Proposed::Put(put) => Step::Put(convert::metadata_patch(put.metadata.as_ref())?),
        Proposed::Patch(_) => Step::Patch,
        Proposed::RollbackTo(to) => Step::Rollback { to: *to },
        Proposed::CopyFrom(from) => Step::Copy { from: convert::path(from)? },
        Proposed::Delete(chosen) => Step::Delete(selection(chosen)?),
        Proposed::Undelete(chosen) => Step::Undelete(selection(chosen)?),
        Proposed::Destroy(chosen) => Step::Destroy(selection(chosen)?),
        Proposed::Metadata(metadata) => Step::Metadata(convert::metadata_patch(Some(metadata))?),
        Proposed::MoveTo(to) => Step::Move { to: convert::path(to)? },
    })
}

fn prepared_from(command: Command) -> PreparedItem {
    match command {
        Command::Put { sealed, .. } | Command::Rollback { sealed, .. } | Command::Copy { sealed, .. } => {
            PreparedItem { sealed: Some(sealed), ..PreparedItem::default() }
        }
        Command::Move { held: checks, .. } | Command::SetMetadata { held: checks, .. } => {
            PreparedItem { held: checks, ..PreparedItem::default() }
        }
        _ => PreparedItem::default(),
    }
}
