//! A token's cubbyhole (private storage). Its holder needs no permission, and no other token has access.

use super::done;
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{CubbyholeCommand, CubbyholeEntry, IdentityEvent};
use crate::ids::SecretPath;
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use bytes::Bytes;

impl RequestContext<'_> {
    pub(super) fn decide_cubbyhole(&self, request: CubbyholeCommand) -> DecideResult {
        self.check_default_policy()?;
        self.check_no_batch("have no cubbyhole")?;
        match request {
            CubbyholeCommand::Write { path, payload } => self.write_cubbyhole(path, payload),
            // Only records the read: the API layer looks up the entry.
            CubbyholeCommand::Read { path } => Ok(observed(Operation::CubbyholeRead, path.to_string())),
            CubbyholeCommand::List { prefix } if prefix.len() > limits::PATH_BYTES_MAX => {
                Err(Rejection::invalid(format!("a path is at most {} bytes", limits::PATH_BYTES_MAX)))
            }
            CubbyholeCommand::List { prefix } => Ok(observed(Operation::CubbyholeList, prefix)),
            CubbyholeCommand::Delete { path } => {
                let token = self.token.accessor;
                match self.state.identity.cubbyhole_entry(token, &path) {
                    Some(_) => done(IdentityEvent::CubbyholeDeleted { token, path }),
                    None => Ok(observed(Operation::CubbyholeDelete, path.to_string())),
                }
            }
        }
    }

    fn write_cubbyhole(&self, path: SecretPath, payload: Bytes) -> DecideResult {
        if payload.len() > limits::CUBBYHOLE_BYTES_MAX {
            return Err(Rejection::Limit(format!(
                "a cubbyhole value can be at most {} bytes after encryption",
                limits::CUBBYHOLE_BYTES_MAX
            )));
        }
        let identity = &self.state.identity;
        let before = identity.cubbyhole_entry(self.token.accessor, &path).map(|entry| entry.payload.len());
        let freed = before.unwrap_or(0);
        let added = usize::from(before.is_none());
        let (count, bytes) = identity.cubbyhole_usage();
        let is_own = |entry: &&CubbyholeEntry| {
            self.state.token_by_accessor(&entry.token).is_some_and(|token| token.principal == self.token.principal)
        };
        let own = identity.cubbyhole_entries().filter(is_own);
        let (own_count, own_bytes) = own.fold((0, 0), |(count, bytes), entry| (count + 1, bytes + entry.payload.len()));
        if own_count + added > limits::OWN_CUBBYHOLES_MAX || own_bytes - freed + payload.len() > limits::OWN_CUBBYHOLE_BYTES_MAX {
            let who = &self.token.principal;
            return Err(Rejection::Limit(format!("the cubbyholes of {who} are full: delete something, or revoke tokens")));
        }
        if count + added > limits::CUBBYHOLES_MAX || bytes - freed + payload.len() > limits::ALL_CUBBYHOLE_BYTES_MAX {
            return Err(Rejection::Limit("the cluster's total cubbyhole storage is full: revoke tokens that use it".into()));
        }
        let token = self.token.accessor;
        let written = self.context.stamp;
        let digest = *blake3::hash(&payload).as_bytes();
        done(IdentityEvent::CubbyholeWritten { kept: Box::new(CubbyholeEntry { token, path, payload, digest, written }) })
    }
}

fn observed(operation: Operation, subject: String) -> (Vec<Event>, CommandReply) {
    (vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done)
}
