//! Several changes in one or more environments, all or nothing.

use super::secrets::{NewVersion, check_expectation};
use super::{CommandReply, DecideResult, RequestContext};
use crate::command::{TransactChange, TransactItem};
use crate::event::{Cause, Event};
use crate::ids::{EnvironmentName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Reason, Rejection};
use std::collections::BTreeSet;

impl RequestContext<'_> {
    pub(super) fn transact(&self, environment: EnvironmentName, items: Vec<TransactItem>) -> DecideResult {
        check_shape(&items)?;
        self.check_one_mount(&environment, &items)?;
        let mut events = Vec::with_capacity(items.len());
        let mut versions = Vec::with_capacity(items.len());
        for item in items {
            let (mut decided, reply) = self.transact_one(&environment, item, events.len())?;
            events.append(&mut decided);
            match reply {
                CommandReply::Versions(mut more) => versions.append(&mut more),
                CommandReply::Written { version, .. } => versions.push(version),
                CommandReply::Done
                | CommandReply::Readable(_)
                | CommandReply::Keys(_)
                | CommandReply::Proxy(_)
                | CommandReply::Identity(_)
                | CommandReply::Guard(_) => {}
            }
        }
        Ok((events, CommandReply::Versions(versions)))
    }

    /// Each part is decided on the result of those before it, so that rules which compare environments see the whole transaction.
    pub(super) fn transact_many(&self, parts: Vec<(EnvironmentName, Vec<TransactItem>)>) -> DecideResult {
        check_size(&parts.iter().flat_map(|(_, items)| items).collect::<Vec<_>>())?;
        let mut environments = BTreeSet::new();
        if let Some((twice, _)) = parts.iter().find(|(environment, _)| !environments.insert(environment.clone())) {
            return Err(Rejection::invalid(format!("the environment {twice} appears twice in the transaction")));
        }
        let mut state = self.state.clone();
        let mut context = self.context.clone();
        let mut events = Vec::new();
        let mut versions = Vec::new();
        for (environment, items) in parts {
            let decided =
                RequestContext { state: &state, context: &context, token: self.token }.transact(environment.clone(), items);
            let (decided, reply) = decided.map_err(|rejection| in_environment(rejection, &environment))?;
            state = state.after_events(&decided, context.stamp, &self.token.principal)?;
            context.stamp = Stamp(context.stamp.0 + decided.len() as u64);
            events.extend(decided);
            if let CommandReply::Versions(more) = reply {
                versions.extend(more);
            }
        }
        Ok((events, CommandReply::Versions(versions)))
    }

    fn transact_one(&self, environment: &EnvironmentName, item: TransactItem, event_index: usize) -> DecideResult {
        let TransactItem { path, expect, change } = item;
        let permit = match change {
            TransactChange::Put { .. } => self.permit_write(environment, path)?,
            TransactChange::Delete => self.permit(Capability::Delete, environment, path)?,
            TransactChange::Check => self.permit(Capability::List, environment, path)?,
        };
        let path = permit.subject;
        let existing = self.state.environment(environment)?.secrets.get(&path);
        check_expectation(&path, existing, expect)?;
        match change {
            TransactChange::Put { sealed, about } => self.add_version(NewVersion {
                environment: environment.clone(),
                path,
                existing,
                sealed: *sealed,
                metadata: about.normalized()?,
                cause: Cause::Transaction,
                event_index,
            }),
            TransactChange::Delete => {
                let secret = existing.ok_or_else(|| Rejection::missing(ObjectKind::Secret, &path))?;
                let versions = vec![secret.readable(None)?.number];
                let event = Event::SecretVersionsDeleted {
                    environment: environment.clone(),
                    path,
                    secret: secret.id,
                    versions: versions.clone(),
                };
                Ok((vec![event], CommandReply::Versions(versions)))
            }
            TransactChange::Check => {
                // A check reads state, so it is recorded in the journal.
                let versions = vec![existing.map_or(0, |secret| secret.newest)];
                let operation = Operation::SecretTransact;
                let subject = path.to_string();
                Ok((
                    vec![Event::Observed { operation, environment: Some(environment.clone()), subject }],
                    CommandReply::Versions(versions),
                ))
            }
        }
    }
}

fn check_shape(items: &[TransactItem]) -> Result<(), Rejection> {
    check_size(&items.iter().collect::<Vec<_>>())?;
    let mut paths = BTreeSet::new();
    if let Some(twice) = items.iter().find(|item| !paths.insert(&item.path)) {
        return Err(Rejection::invalid(format!("{} appears twice in the transaction", twice.path)));
    }
    Ok(())
}

fn check_size(items: &[&TransactItem]) -> Result<(), Rejection> {
    if items.is_empty() || items.len() > limits::TRANSACTION_ITEMS_MAX {
        return Err(Rejection::invalid(format!("a transaction must have 1 to {} items", limits::TRANSACTION_ITEMS_MAX)));
    }
    let bytes: usize = items.iter().map(|item| item.bytes()).sum();
    if bytes > limits::TRANSACTION_BYTES_MAX {
        return Err(Rejection::Limit(format!("a transaction can contain at most {} bytes", limits::TRANSACTION_BYTES_MAX)));
    }
    Ok(())
}

/// Adds the environment to the path of a conflict.
fn in_environment(mut rejection: Rejection, environment: &EnvironmentName) -> Rejection {
    let path = match &mut rejection {
        Rejection::Conflict { path, .. } => path,
        Rejection::Reason(reason) => match &mut **reason {
            Reason::SecretVersion { path, .. } | Reason::PulledSecret { path, .. } | Reason::PulledFolder { path, .. } => path,
            _ => return rejection,
        },
        _ => return rejection,
    };
    *path = format!("{environment}:{path}");
    rejection
}
