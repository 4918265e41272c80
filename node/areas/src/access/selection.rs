//! Which records a replay needs. The journal's index finds them, so reads and the writes of other secrets cost nothing.

use super::query::Target;
use node_domain::operation::{Effect, Operation};
use node_domain::policy::vault_settings::VAULT_ENV;
use node_domain::{Event, State, role_ids};
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeSet;
use storage::journal_index::{RecordFilter, Subject};

/// The folder of [`VAULT_ENV`] with the mounts, through which the paths in Vault policies are resolved.
const MOUNTS: &str = "mounts/";
/// The folder of [`VAULT_ENV`] that gives identity providers their names.
const AUTH_MOUNTS: &str = "logins/";

/// The records about access, about the mounts of the Vault API, and about every secret that has had the queried path.
pub(super) struct Selection(pub(super) Vec<RecordFilter>);

impl Selection {
    /// `secrets` are the ids of those that have had the queried path.
    pub(super) fn new(secrets: &BTreeSet<u64>) -> Selection {
        let by_secret = secrets.iter().map(|id| RecordFilter { secret: Some(*id), ..RecordFilter::default() });
        Selection::with_changes_of(by_secret.chain([settings(AUTH_MOUNTS), settings(MOUNTS)]))
    }

    /// Selects everything that a later query may need.
    pub(super) fn for_baseline() -> Selection {
        Selection::with_changes_of(std::iter::once(RecordFilter::default()))
    }

    fn with_changes_of(secrets: impl Iterator<Item = RecordFilter>) -> Selection {
        let by_operation = Operation::ALL.iter().filter(|operation| operation.is_replayed_for_access());
        let by_operation =
            by_operation.map(|operation| RecordFilter { operation: Some(*operation as u16), ..RecordFilter::default() });
        Selection(by_operation.chain(secrets.flat_map(changes_of)).collect())
    }

    pub(super) fn contains(&self, leaf: &Leaf<'_>) -> bool {
        leaf.outcome == Outcome::Done
            && self.0.iter().any(|wanted| wanted.operation == Some(leaf.operation) && wanted.matches(leaf))
    }
}

/// Whether every replay needs the secret at this path.
pub(super) fn is_setting(environment: &str, path: &str) -> bool {
    environment == VAULT_ENV && (path.starts_with(MOUNTS) || path.starts_with(AUTH_MOUNTS))
}

fn changes_of(secrets: RecordFilter) -> impl Iterator<Item = RecordFilter> {
    let changes = Operation::ALL.iter().filter(|operation| operation.effect() == Effect::SecretChange);
    changes.map(move |operation| RecordFilter { operation: Some(*operation as u16), ..secrets.clone() })
}

fn settings(folder: &str) -> RecordFilter {
    RecordFilter {
        environment: Some(VAULT_ENV.to_owned()),
        subject: Some(Subject::Prefix(folder.to_owned())),
        ..RecordFilter::default()
    }
}

/// The secrets that are known to have had the path in question.
///
/// A move is indexed only by its source, and the archive has no index, so a replay finds earlier secrets as it reads.
pub(super) struct SecretsAtPath {
    target: Option<Target>,
    pub(super) ids: BTreeSet<u64>,
}

impl SecretsAtPath {
    /// Starts with the secret that has the path now, and the last one that was moved away from it.
    pub(super) fn new(target: Option<Target>, present: &State) -> SecretsAtPath {
        // The journal shows every role id at one masked path, which none of them has had.
        let target =
            target.filter(|target| target.environment.as_str() != VAULT_ENV || !target.path.as_str().ends_with(role_ids::MASK));
        let mut ids = BTreeSet::new();
        if let Some(target) = &target {
            let moved = present.environment(&target.environment).ok().and_then(|env| env.vacated.get(&target.path));
            ids.extend(target.secret(present).map(|secret| secret.id.0));
            ids.extend(moved.map(|moved| moved.secret.0));
        }
        SecretsAtPath { target, ids }
    }

    /// Extends `replayed` with the records that can reveal another secret that once had the path.
    pub(super) fn widen(&self, replayed: &Selection) -> Selection {
        let mut all = replayed.0.clone();
        if let Some(target) = &self.target {
            let in_environment = RecordFilter { environment: Some(target.environment.to_string()), ..RecordFilter::default() };
            all.extend(changes_of(RecordFilter {
                subject: Some(Subject::Exact(target.path.to_string())),
                ..in_environment.clone()
            }));
            all.push(RecordFilter { operation: Some(Operation::SecretMove as u16), ..in_environment });
        }
        Selection(all)
    }

    /// Adds the secret if this is the path in question.
    pub(super) fn observe(&mut self, environment: &str, path: &str, id: u64) {
        let is_target = |target: &Target| target.environment.as_str() == environment && target.path.as_str() == path;
        if id > 0 && self.target.as_ref().is_some_and(is_target) {
            self.ids.insert(id);
        }
    }

    pub(super) fn observe_record(&mut self, leaf: &Leaf<'_>, event: &Event) {
        self.observe(leaf.environment, leaf.subject, leaf.secret);
        if let Event::SecretMoved { to, .. } | Event::SecretRenamed { to, .. } = event {
            self.observe(leaf.environment, to.as_str(), leaf.secret);
        }
    }
}
