//! Which records a replay needs. The journal's index finds them, so reads and the writes of other secrets cost nothing.

use super::query::Target;
use node_domain::State;
use node_domain::operation::Operation as O;
use node_domain::policy::vault_settings::HOME;
use proto_record::leaf::{Leaf, Outcome};
use std::collections::BTreeSet;
use storage::journal::JournalError;
use storage::journal_index::{JournalIndex, Subject, Wanted};

/// The operations whose records change who has access.
#[rustfmt::skip]
const OF_ACCESS: &[O] = &[
    O::Found, O::LevelRaised, O::ClusterRestored, O::ClusterRecovered, O::VersionsReserved,
    O::EnvironmentCreate, O::EnvironmentSeal, O::EnvironmentUnseal,
    O::TokenCreate, O::TokenRevoke, O::TokenRenew, O::TokenUse,
    O::PolicyPut, O::PolicyDelete, O::PolicyEnforce, O::RolePut, O::RoleDelete,
    O::UserCreate, O::UserDisable, O::UserEnable, O::UserDelete, O::UserGrant, O::UserPassword,
    O::UserTotpEnrol, O::UserTotpConfirm, O::UserTotpRemove, O::UserRequireTotp,
    O::MachineCreate, O::MachineDelete, O::MachineGrant, O::MachineSecretId, O::MachineRevokeSecretId, O::LoginMachine,
    O::CertRolePut, O::CertRoleDelete, O::IssuerPut, O::IssuerDelete,
    O::EntityPut, O::EntityDelete, O::EntityMerge, O::EntityMet, O::GroupPut, O::GroupDelete, O::GroupSync,
    O::PersonUpdate, O::IssuerHistory,
    O::BreakGlassProfilePut, O::BreakGlassProfileDelete, O::BreakGlassRequest, O::BreakGlassRoot, O::BreakGlassActivate,
    O::BreakGlassUse, O::BreakGlassEnd,
    O::PipelinePut, O::PipelineDelete, O::OffboardPause,
    O::StorePut, O::StoreDelete, O::RoutePut, O::RouteDelete, O::RouteRemoved, O::ConnectionPut, O::ConnectionDelete,
    O::ProtectionImpose, O::ProtectionLift, O::ProtectionEnd,
];

/// The operations that change a secret.
#[rustfmt::skip]
const OF_SECRETS: &[O] = &[
    O::SecretPut, O::SecretPatch, O::SecretRollback, O::SecretCopy, O::SecretTransact, O::PromotionApply, O::RotationFinish,
    O::SecretSetMetadata, O::SecretDelete, O::SecretUndelete, O::SecretDestroy, O::SecretMove,
];

/// The folder of [`HOME`] that says where the paths of Vault policies lead.
const MOUNTS: &str = "mounts/";
/// The folder of [`HOME`] that gives identity providers their names.
const AUTH_MOUNTS: &str = "logins/";

/// The records about access, those about the mounts of the Vault API, and those of every secret that has had the path in question.
pub(super) struct Selection(pub(super) Vec<Wanted>);

impl Selection {
    pub(super) fn new(index: &JournalIndex, present: &State, target: Option<&Target>) -> Result<Selection, JournalError> {
        let of = |operation: &O, wanted: &Wanted| Wanted { operation: Some(*operation as u16), ..wanted.clone() };
        let mut all: Vec<Wanted> = OF_ACCESS.iter().map(|operation| of(operation, &Wanted::default())).collect();
        all.extend(OF_SECRETS.iter().map(|operation| of(operation, &settings(AUTH_MOUNTS))));
        if let Some(target) = target {
            let secrets =
                secrets_at(index, present, target)?.into_iter().map(|id| Wanted { secret: Some(id), ..Wanted::default() });
            for wanted in secrets.chain([settings(MOUNTS)]) {
                all.extend(OF_SECRETS.iter().map(|operation| of(operation, &wanted)));
            }
        }
        Ok(Selection(all))
    }

    pub(super) fn contains(&self, leaf: &Leaf<'_>) -> bool {
        leaf.outcome == Outcome::Done && self.0.iter().any(|wanted| wanted.operation == Some(leaf.operation) && wanted.fits(leaf))
    }
}

fn settings(folder: &str) -> Wanted {
    Wanted { environment: Some(HOME.to_owned()), subject: Some(Subject::Begins(folder.to_owned())), ..Wanted::default() }
}

/// The secret that has the path now, and those that were moved away from it.
fn secrets_at(index: &JournalIndex, present: &State, target: &Target) -> Result<BTreeSet<u64>, JournalError> {
    let left = present.environment(&target.environment).ok().and_then(|home| home.left.get(&target.path));
    let mut ids: BTreeSet<u64> =
        target.secret(present).map(|secret| secret.id.0).into_iter().chain(left.map(|left| left.secret.0)).collect();
    let moves = Wanted {
        operation: Some(O::SecretMove as u16),
        environment: Some(target.environment.to_string()),
        subject: Some(Subject::Is(target.path.to_string())),
        ..Wanted::default()
    };
    index.count(&moves, 0, |deed, _| ids.extend(Some(deed.secret).filter(|id| *id > 0)))?;
    Ok(ids)
}
