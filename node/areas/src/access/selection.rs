//! Which records a replay needs. The journal's index finds them, so reads and the writes of other secrets cost nothing.

use super::query::Target;
use node_domain::State;
use node_domain::operation::{Effect, Operation};
use node_domain::policy::vault_settings::HOME;
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeSet;
use storage::journal::JournalError;
use storage::journal_index::{JournalIndex, Subject, Wanted};

/// The folder of [`HOME`] that says where the paths of Vault policies lead.
const MOUNTS: &str = "mounts/";
/// The folder of [`HOME`] that gives identity providers their names.
const AUTH_MOUNTS: &str = "logins/";

/// The records about access, those about the mounts of the Vault API, and those of every secret that has had the path in question.
pub(super) struct Selection(pub(super) Vec<Wanted>);

impl Selection {
    /// `secrets` are those of the path in question. Changes at that path are selected too: [`secrets_at`] does not search the archive.
    pub(super) fn new(secrets: &BTreeSet<u64>, target: Option<&Target>) -> Selection {
        let of_path = secrets.iter().map(|id| Wanted { secret: Some(*id), ..Wanted::default() });
        Selection::with_changes_of(of_path.chain(target.map(at_path)).chain([settings(AUTH_MOUNTS), settings(MOUNTS)]))
    }

    /// What any later question may need.
    pub(super) fn of_baseline() -> Selection {
        Selection::with_changes_of(std::iter::once(Wanted::default()))
    }

    fn with_changes_of(secrets: impl Iterator<Item = Wanted>) -> Selection {
        let of = |operation: &Operation, wanted: &Wanted| Wanted { operation: Some(*operation as u16), ..wanted.clone() };
        let of_access = Operation::ALL.iter().filter(|operation| operation.is_replayed_for_access());
        let mut all: Vec<Wanted> = of_access.map(|operation| of(operation, &Wanted::default())).collect();
        for wanted in secrets {
            let changes = Operation::ALL.iter().filter(|operation| operation.effect() == Effect::SecretChange);
            all.extend(changes.map(|operation| of(operation, &wanted)));
        }
        Selection(all)
    }

    pub(super) fn contains(&self, leaf: &Leaf<'_>) -> bool {
        leaf.outcome == Outcome::Done && self.0.iter().any(|wanted| wanted.operation == Some(leaf.operation) && wanted.fits(leaf))
    }
}

/// Whether every replay needs the secret at this path.
pub(super) fn is_setting(environment: &str, path: &str) -> bool {
    environment == HOME && (path.starts_with(MOUNTS) || path.starts_with(AUTH_MOUNTS))
}

fn settings(folder: &str) -> Wanted {
    Wanted { environment: Some(HOME.to_owned()), subject: Some(Subject::Begins(folder.to_owned())), ..Wanted::default() }
}

fn at_path(target: &Target) -> Wanted {
    let (environment, subject) = (Some(target.environment.to_string()), Some(Subject::Is(target.path.to_string())));
    Wanted { environment, subject, ..Wanted::default() }
}

/// The secret that has the path now, those that were moved away from it, and those of a deleted environment, which were destroyed there.
/// Records before `from` are not searched.
pub(super) fn secrets_at(
    index: &JournalIndex,
    present: &State,
    target: &Target,
    from: u64,
) -> Result<BTreeSet<u64>, JournalError> {
    let left = present.environment(&target.environment).ok().and_then(|home| home.left.get(&target.path));
    let mut ids: BTreeSet<u64> =
        target.secret(present).map(|secret| secret.id.0).into_iter().chain(left.map(|left| left.secret.0)).collect();
    for operation in [Operation::SecretMove, Operation::SecretDestroy] {
        let wanted = Wanted { operation: Some(operation as u16), ..at_path(target) };
        index.count(&wanted, from, |deed, _| ids.extend(Some(deed.secret).filter(|id| *id > 0)))?;
    }
    Ok(ids)
}
