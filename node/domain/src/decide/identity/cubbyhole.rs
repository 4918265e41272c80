//! The cubbyhole of a token: its holder needs no right, and nobody else has any.

use super::done;
use crate::decide::{Answer, Decided, Desk};
use crate::event::Event;
use crate::identity::{CubbyholeWish, IdentityEvent, Kept};
use crate::ids::SecretPath;
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use bytes::Bytes;

impl Desk<'_> {
    pub(super) fn ask_cubbyhole(&self, wish: CubbyholeWish) -> Decided {
        self.state.check_level(Operation::CubbyholeWrite)?;
        self.check_not_bare()?;
        self.check_no_batch("have no cubbyhole")?;
        match wish {
            CubbyholeWish::Write { path, payload } => self.keep(path, payload),
            // The door that asks sees whether there is one.
            CubbyholeWish::Read { path } => Ok(looked(Operation::CubbyholeRead, path.to_string())),
            CubbyholeWish::List { prefix } if prefix.len() > limits::PATH_BYTES_MAX => {
                Err(Rejection::invalid(format!("a path is at most {} bytes", limits::PATH_BYTES_MAX)))
            }
            CubbyholeWish::List { prefix } => Ok(looked(Operation::CubbyholeList, prefix)),
            CubbyholeWish::Delete { path } => {
                let token = self.token.accessor;
                match self.state.identity.kept(token, &path) {
                    Some(_) => done(IdentityEvent::CubbyholeDeleted { token, path }),
                    None => Ok(looked(Operation::CubbyholeDelete, path.to_string())),
                }
            }
        }
    }

    fn keep(&self, path: SecretPath, payload: Bytes) -> Decided {
        if payload.len() > limits::CUBBYHOLE_BYTES_MAX {
            return Err(Rejection::Limit(format!(
                "a cubbyhole value can be at most {} bytes after encryption",
                limits::CUBBYHOLE_BYTES_MAX
            )));
        }
        let identity = &self.state.identity;
        let before = identity.kept(self.token.accessor, &path).map(|kept| kept.payload.len());
        let (freed, more) = (before.unwrap_or(0), usize::from(before.is_none()));
        let (count, bytes) = identity.kept_counts();
        let is_own =
            |kept: &&Kept| self.state.token_by_accessor(&kept.token).is_some_and(|token| token.principal == self.token.principal);
        let own = identity.all_kept().filter(is_own);
        let (own_count, own_bytes) = own.fold((0, 0), |(count, bytes), kept| (count + 1, bytes + kept.payload.len()));
        if own_count + more > limits::OWN_CUBBYHOLES_MAX || own_bytes - freed + payload.len() > limits::OWN_CUBBYHOLE_BYTES_MAX {
            let who = &self.token.principal;
            return Err(Rejection::Limit(format!("the cubbyholes of {who} are full: delete something, or revoke tokens")));
        }
        if count + more > limits::CUBBYHOLES_MAX || bytes - freed + payload.len() > limits::ALL_CUBBYHOLE_BYTES_MAX {
            return Err(Rejection::Limit("the cluster's total cubbyhole storage is full: revoke tokens that use it".into()));
        }
        let (token, written) = (self.token.accessor, self.context.stamp);
        let digest = *blake3::hash(&payload).as_bytes();
        done(IdentityEvent::CubbyholeWritten { kept: Box::new(Kept { token, path, payload, digest, written }) })
    }
}

fn looked(operation: Operation, subject: String) -> (Vec<Event>, Answer) {
    (vec![Event::Observed { operation, environment: None, subject }], Answer::Done)
}
