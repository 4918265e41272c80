//! Read-only requests, which change no state but are recorded in the journal.

use super::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::members::READ_NODE_IDS;
use crate::operation::Operation;
use crate::policy::{Capability, Verdict};
use crate::rejection::Rejection;

/// `cluster` on this system path allows what a read node needs to join and leave, and nothing else.
pub(super) const READ_NODES: &str = "read-nodes";

impl RequestContext<'_> {
    /// Decides a listing, search or watch of the paths under `prefix`.
    pub(super) fn list(&self, environment: EnvironmentName, prefix: String, operation: Operation) -> DecideResult {
        if prefix.len() > limits::PATH_BYTES_MAX {
            return Err(Rejection::invalid(format!("a prefix is at most {} bytes", limits::PATH_BYTES_MAX)));
        }
        let permit = self.state.authorize_listing(&self.access(), &environment, prefix.clone());
        let permit = permit.map_err(|rejection| self.classify_denial(&environment, &prefix, rejection))?;
        self.state.environment(&environment)?;
        self.gate().check_unsealed(&environment, &prefix)?;
        Ok((vec![Event::Observed { operation, environment: Some(environment), subject: permit.subject }], CommandReply::Done))
    }

    /// Decides a watch of named secrets, which need not exist. Only the first path is recorded, because a client cache resends
    /// the whole list whenever it adds a secret.
    pub(super) fn watch_paths(&self, environment: EnvironmentName, paths: &[SecretPath], prefix: Option<String>) -> DecideResult {
        let Some(first) = paths.first().filter(|_| paths.len() <= limits::WATCH_PATHS_MAX) else {
            return Err(Rejection::invalid(format!("a watch can name 1 to {} secrets", limits::WATCH_PATHS_MAX)));
        };
        paths.iter().try_for_each(|path| self.permit(Capability::Read, &environment, path.clone()).map(drop))?;
        self.state.environment(&environment)?;
        let operation = Operation::SecretWatch;
        let mut events = vec![Event::Observed { operation, environment: Some(environment.clone()), subject: first.to_string() }];
        if let Some(prefix) = prefix {
            events.extend(self.list(environment, prefix, operation)?.0);
        }
        Ok((events, CommandReply::Done))
    }

    /// Decides a journal query. It needs `audit` on the system; `audit` on some paths is not enough.
    pub(super) fn query_journal(&self, operation: Operation, subject: String) -> DecideResult {
        if !operation.is_journal_query() {
            return Err(Rejection::invalid(format!("{} is not a journal query", operation.word())));
        }
        if subject.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a journal query can be at most {} bytes", limits::TEXT_BYTES_MAX)));
        }
        self.permit_system(Capability::Audit, "")?;
        Ok((vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done))
    }

    /// Decides a query for a secret's readers. `audit` on its path is enough, so that teams can audit their own secrets. It
    /// reveals no value, so it works in a sealed environment.
    pub(super) fn query_readers(&self, environment: EnvironmentName, path: SecretPath) -> DecideResult {
        let permit = self.state.authorize(&self.access(), Capability::Audit, Some(&environment), path.clone());
        let permit = permit.map_err(|rejection| self.classify_denial(&environment, path.as_str(), rejection))?;
        self.state.environment(&environment)?.secret(&permit.subject)?;
        let subject = permit.subject.to_string();
        Ok((
            vec![Event::Observed { operation: Operation::AuditReaders, environment: Some(environment), subject }],
            CommandReply::Done,
        ))
    }

    /// Authorizes and records a cluster query or membership change. The change itself happens outside this state.
    pub(super) fn decide_cluster(&self, operation: Operation, node: u64) -> DecideResult {
        if !operation.is_cluster_request() {
            return Err(Rejection::invalid(format!("{} is not an operation of the cluster", operation.word())));
        }
        let subject = format!("node-{node}");
        let is_for_read_nodes = match operation {
            // A read node needs the status to find the leader.
            Operation::ClusterStatus => true,
            Operation::ClusterAddLearner | Operation::ClusterRemove => READ_NODE_IDS.contains(&node),
            _ => false,
        };
        let verdict = |subject: &str| self.state.evaluate(&self.access(), Capability::Cluster, None, subject);
        let is_read_node = is_for_read_nodes && verdict(&subject) == Verdict::NoRule && verdict(READ_NODES).is_allowed();
        self.permit_system(Capability::Cluster, if is_read_node { READ_NODES } else { &subject })?;
        if operation == Operation::ClusterAddLearner {
            self.state.check_node_id(node)?;
        }
        Ok((vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done))
    }

    pub(crate) fn observe_system(&self, capability: Capability, operation: Operation, subject: String) -> DecideResult {
        let permit = self.permit_system(capability, &subject)?;
        Ok((vec![Event::Observed { operation, environment: None, subject: permit.subject }], CommandReply::Done))
    }

    /// Authorizes a read of something that the audit log shows too. `audit` on the system is enough, unless a rule denies `capability`.
    pub(crate) fn permit_system_read(&self, capability: Capability, subject: &str) -> Result<(), Rejection> {
        let Err(denial) = self.permit_system(capability, subject) else { return Ok(()) };
        let is_denied_by_rule = matches!(self.state.evaluate(&self.access(), capability, None, subject), Verdict::Denied(_));
        if is_denied_by_rule || self.permit_system(Capability::Audit, "").is_err() { Err(denial) } else { Ok(()) }
    }

    /// Decides a listing that [`Self::permit_system_read`] authorizes.
    pub(crate) fn list_system(&self, capability: Capability, operation: Operation) -> DecideResult {
        self.permit_system_read(capability, "")?;
        Ok((vec![Event::Observed { operation, environment: None, subject: String::new() }], CommandReply::Done))
    }

    /// Any valid token may make a node catch up with the leader before it responds.
    pub(super) fn catch_up(&self) -> DecideResult {
        let event = Event::Observed { operation: Operation::CatchUp, environment: None, subject: String::new() };
        Ok((vec![event], CommandReply::Done))
    }

    /// Names of environments are not secret: any valid token may list them.
    pub(super) fn list_environments(&self) -> DecideResult {
        let event = Event::Observed { operation: Operation::EnvironmentList, environment: None, subject: String::new() };
        Ok((vec![event], CommandReply::Done))
    }

    pub(super) fn lookup_self(&self) -> DecideResult {
        self.check_own_token()?;
        let subject = self.token.accessor.to_string();
        Ok((vec![Event::Observed { operation: Operation::TokenLookupSelf, environment: None, subject }], CommandReply::Done))
    }
}
