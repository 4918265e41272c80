//! Selects the secrets to move or copy. Planning reveals names and whether values are equal, so it is audited as listings and
//! reads.

use super::{Transfer, TransferError};
use crate::api::convert;
use node_core::engine::View;
use node_domain::decide::Readable;
use node_domain::folder::Folder;
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::secret::Secret;
use node_domain::{Command, CommandReply, ObjectKind, Rejection, RejectionKind, limits};
use prost::Message;
use proto::v1;
use proto_record::codec;
use std::collections::BTreeMap;
use std::sync::Arc;
use zeroize::Zeroize;

/// A generous estimate of the size of one secret's records, without its paths, metadata and value.
const RECORD_BYTES: usize = 1024;

pub(super) struct Plan {
    pub(super) view: Arc<View>,
    pub(super) from: EnvironmentName,
    pub(super) to: EnvironmentName,
    /// Sorted by path.
    pub(super) items: Vec<Item>,
    unchanged: usize,
}

pub(super) struct Item {
    pub(super) from: SecretPath,
    pub(super) to: SecretPath,
    /// The target's newest version, or 0 if it does not exist or is hidden from the caller.
    pub(super) to_version: u64,
    /// Its estimated size in the log.
    pub(super) bytes: usize,
}

impl Plan {
    pub(super) fn source(&self, item: &Item) -> Option<&Arc<Secret>> {
        self.view.state.environment(&self.from).ok()?.secrets.get(&item.from)
    }

    pub(super) fn needs_approval(&self) -> bool {
        let state = &self.view.state;
        let folder_approvals = || state.areas().changes.approvals_for(&self.to, self.items.iter().map(|item| &item.to));
        self.from != self.to
            && !self.items.is_empty()
            && state.guard().settings.get(&self.to).approvals.max(folder_approvals()) > 0
    }

    pub(super) fn response(&self) -> v1::TransferResponse {
        let to_proto =
            |item: &Item| v1::TransferItem { from: item.from.to_string(), to: item.to.to_string(), to_version: item.to_version };
        v1::TransferResponse {
            items: self.items.iter().map(to_proto).collect(),
            unchanged: self.unchanged as u64,
            needs_approval: self.needs_approval(),
            ..Default::default()
        }
    }
}

impl Transfer<'_> {
    pub(super) async fn plan(&self) -> Result<Plan, TransferError> {
        let Transfer { services, caller, message } = *self;
        services.check_authenticated(caller).await?;
        check_options(message)?;
        let from = convert::environment(&message.environment)?;
        let to = if message.is_promotion() { convert::environment(&message.to_environment)? } else { from.clone() };
        if message.is_direct() {
            let item = Item { from: convert::path(&message.from)?, to: convert::path(&message.to)?, to_version: 0, bytes: 0 };
            let view = services.current_view(caller).await;
            return Ok(Plan { view, from, to, items: vec![item], unchanged: 0 });
        }
        self.record_listing(&from, &message.from).await?;
        self.record_listing(&to, &message.to).await?;
        let mut plan = Plan { view: services.view(), from, to, items: Vec::new(), unchanged: 0 };
        let mut conflicts = self.select(&mut plan)?;
        plan.unchanged = conflicts.len();
        if message.skip_existing {
            return Ok(plan);
        }
        if !message.is_move {
            conflicts = self.drop_equal(&plan, conflicts).await?;
        }
        if let Some(first) = conflicts.first().filter(|_| !message.overwrite) {
            let others = if conflicts.len() > 1 { format!(" (and {} more)", conflicts.len() - 1) } else { String::new() };
            return Err(Rejection::existing(ObjectKind::Secret, format!("{}{others}", first.to)).into());
        }
        plan.unchanged -= conflicts.len();
        plan.items.extend(conflicts);
        plan.items.sort_by(|one, other| one.to.cmp(&other.to));
        Ok(plan)
    }

    /// Records a read of each value that a value rule inspects: the verdict leaks information about it, even if nothing is
    /// changed.
    pub(super) async fn record_inspections(&self, plan: &Plan) -> Result<(), TransferError> {
        let rules = &plan.view.state.guard().rules;
        let mut inspected = Vec::new();
        for item in &plan.items {
            let Some(source) = plan.source(item) else { continue };
            let target = plan.view.state.environment(&plan.to)?.secrets.get(&item.to).unwrap_or(source);
            let is_inspected = |kind| rules.rules_for(&plan.to, &item.to, kind).any(|rule| rule.checks_content());
            if is_inspected(source.about.kind) || is_inspected(target.about.kind) {
                inspected.push((item.from.clone(), Some(source.newest)));
            }
        }
        self.record_reads(plan, &plan.from, inspected).await.map(drop)
    }

    async fn record_listing(&self, environment: &EnvironmentName, path: &str) -> Result<(), TransferError> {
        let environment = environment.clone();
        let (operation, command) = if self.message.is_of_folder() {
            let prefix = Folder::parse(path).map_err(Rejection::from)?.into();
            (Operation::SecretList, Command::List { environment, prefix })
        } else {
            (Operation::SecretHistory, Command::History { environment, path: convert::path(path)? })
        };
        let mut caller = self.caller.follow_up().with_operation(operation);
        // A denial ends the request, so it is recorded under the id that the caller's error shows.
        if matches!(
            self.services.predict_rejection(&caller, &command).map(|rejection| rejection.kind()),
            Some(RejectionKind::Denied | RejectionKind::Violation)
        ) {
            caller = self.with_new_deadline().with_operation(operation);
        }
        match self.services.try_submit(&caller, self.message, Ok(command)).await? {
            Ok(_) | Err(Rejection::NotFound { .. }) => Ok(()),
            Err(rejection) => Err(TransferError::Recorded(rejection.into())),
        }
    }

    /// Adds the items whose targets are free, and returns the others. A move includes deleted secrets, so that they can be restored.
    fn select(&self, plan: &mut Plan) -> Result<Vec<Item>, Rejection> {
        let message = self.message;
        let view = plan.view.clone();
        let access = self.caller.access(&view, self.caller.token(&view)?);
        let source_env = view.state.environment(&plan.from)?;
        let target_env = view.state.environment(&plan.to)?;
        let source_filter = view.state.list_filter(&access, &plan.from);
        let target_filter = view.state.list_filter(&access, &plan.to);
        let folder = Folder::parse(&message.from)?;
        let mut sources: Vec<&Arc<Secret>> = if message.is_of_folder() {
            source_env.under(&folder, "").collect()
        } else {
            source_env.secrets.get(message.from.as_str()).into_iter().collect()
        };
        let is_included = |secret: &Secret| message.is_move || secret.live().is_some();
        sources.retain(|secret| is_included(secret) && source_filter.allows(secret.path.as_str()));
        if sources.is_empty() {
            return Err(Rejection::missing(
                ObjectKind::Secret,
                format!("{}{}", message.from, if message.is_of_folder() { "*" } else { "" }),
            ));
        }
        convert::check_count("secrets", sources.len(), limits::TRANSFER_ITEMS_MAX)?;
        let mut conflicts = Vec::new();
        for source in sources {
            let from = source.path.clone();
            let to = new_path(message, &source.path)?;
            let target = target_env.secrets.get(&to).filter(|_| target_filter.allows(to.as_str()));
            let copied = source.live().filter(|_| !message.is_move);
            let content = copied.map_or(0, |version| version.seal.size_bytes as usize + codec::encoded_bytes(&source.about));
            let bytes = RECORD_BYTES + 3 * from.as_str().len() + 2 * to.as_str().len() + content;
            let item = Item { from, to, to_version: target.map_or(0, |target| target.newest), bytes };
            if target.is_some_and(|target| is_included(target)) {
                conflicts.push(item);
            } else {
                plan.items.push(item);
            }
        }
        Ok(conflicts)
    }

    /// Drops the items whose source and target are equal. A value that the caller cannot read is treated as different, so that
    /// they cannot test a guess of it.
    async fn drop_equal(&self, plan: &Plan, items: Vec<Item>) -> Result<Vec<Item>, TransferError> {
        let targets = items.iter().map(|item| (item.to.clone(), Some(item.to_version))).collect();
        let targets = self.record_reads(plan, &plan.to, targets).await?;
        let sources = items.iter().filter(|item| targets.contains_key(&item.to)).map(|item| (item.from.clone(), None)).collect();
        let sources = self.record_reads(plan, &plan.from, sources).await?;
        let view = self.services.view();
        let mut different = Vec::new();
        for item in items {
            if let (Some(new), Some(old)) = (sources.get(&item.from), targets.get(&item.to)) {
                let (_, source) =
                    self.services.decrypt_version(&view, &plan.from, new.secret, &new.version, new.clearance()).await?;
                let (_, target) =
                    self.services.decrypt_version(&view, &plan.to, old.secret, &old.version, old.clearance()).await?;
                let is_equal = match (new.version.seal.structured, old.version.seal.structured) {
                    (true, true) => has_equal_fields(source.expose(), target.expose()),
                    (false, false) => source.expose() == target.expose(),
                    _ => false,
                };
                if is_equal {
                    continue;
                }
            }
            different.push(item);
        }
        Ok(different)
    }

    /// Records reads of `items`, and returns the readable versions. Skips those that the caller may not read, because a burst of
    /// denials raises an alert.
    async fn record_reads(
        &self,
        plan: &Plan,
        environment: &EnvironmentName,
        mut items: Vec<(SecretPath, Option<u64>)>,
    ) -> Result<BTreeMap<SecretPath, Readable>, TransferError> {
        let access = self.caller.access(&plan.view, self.caller.token(&plan.view)?);
        items.retain(|(path, _)| {
            plan.view.state.evaluate(&access, Capability::Read, Some(environment), path.as_str()).is_allowed()
        });
        let mut readable = BTreeMap::new();
        for batch in items.chunks(limits::READ_MANY_MAX) {
            let command = Command::ReadMany { environment: environment.clone(), items: batch.to_vec() };
            let done = self
                .services
                .submit(&self.caller.follow_up().with_operation(Operation::SecretRead), self.message, Ok(command))
                .await?;
            if let CommandReply::Readable(results) = done.reply {
                readable.extend(batch.iter().zip(results).filter_map(|((path, _), result)| Some((path.clone(), result.ok()?))));
            }
        }
        Ok(readable)
    }
}

fn check_options(message: &v1::TransferRequest) -> Result<(), Rejection> {
    let is_dry_run = message.options.as_ref().is_some_and(|options| options.dry_run);
    let is_to_folder = message.to.is_empty() || message.to.ends_with('/');
    let checks = [
        (message.is_of_folder() != is_to_folder, "from and to must be two secrets or two folders"),
        (message.is_move && message.is_promotion(), "a secret cannot be moved to another environment"),
        (message.is_move && (message.overwrite || message.skip_existing), "overwrite and skip_existing apply only to a copy"),
        (message.overwrite && message.skip_existing, "set either overwrite or skip_existing"),
        (
            message.expect.is_some() && !message.is_direct(),
            "expect applies only to a plain copy of one secret within its environment",
        ),
        (message.assume_approved && !is_dry_run, "assume_approved applies only to a dry run"),
    ];
    checks.into_iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, why)| Err(Rejection::invalid(why)))
}

fn new_path(message: &v1::TransferRequest, source: &SecretPath) -> Result<SecretPath, Rejection> {
    let path = format!("{}{}", message.to, source.as_str().strip_prefix(message.from.as_str()).unwrap_or_default());
    // A retry would treat the secrets created by the first attempt as sources.
    if message.is_of_folder() && !message.is_promotion() && path.starts_with(&message.from) {
        return Err(Rejection::invalid("the new paths are inside the source folder: choose a target outside it"));
    }
    SecretPath::parse(&path).map_err(|error| Rejection::invalid(format!("the new path of {source} is invalid: {}", error.why)))
}

/// Compares two structured values, ignoring JSON whitespace, which differs between clients.
fn has_equal_fields(one: &[u8], other: &[u8]) -> bool {
    let (Ok(mut one), Ok(mut other)) = (v1::Fields::decode(one), v1::Fields::decode(other)) else { return false };
    let is_equal = one.json.keys().eq(other.json.keys())
        && one.json.values().zip(other.json.values()).all(|(one, other)| compact(one).eq(compact(other)));
    one.json.values_mut().chain(other.json.values_mut()).for_each(Zeroize::zeroize);
    is_equal
}

fn compact(json: &str) -> impl Iterator<Item = u8> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    json.bytes().filter(move |byte| {
        is_quoted ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_quoted || !byte.is_ascii_whitespace()
    })
}

#[cfg(test)]
mod tests {
    use super::compact;

    #[test]
    fn only_white_space_outside_strings_is_ignored() {
        assert!(compact(r#"[ "a\" b\\", 1 ]"#).eq(r#"["a\" b\\",1]"#.bytes()));
    }
}
