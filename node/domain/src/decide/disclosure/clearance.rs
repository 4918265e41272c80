//! Clearances: typed proofs of authorization that a node needs in order to decrypt a value.

use super::{Gate, Recipient};
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, Revision, SecretId};
use crate::policy::AccessContext;
use crate::sealed::SealRef;
use crate::secret::{Secret, Version, VersionState};
use crate::state::State;
use serde::{Deserialize, Serialize};

/// A version that has passed the gate. Other crates get one only as the answer to a committed request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Readable {
    /// Which secret.
    pub secret: SecretId,
    /// Which version, with the digest of its sealed bytes.
    pub version: Version,
    /// The number of the audit record of the read.
    pub index: Revision,
}

/// Permission to decrypt one value: it has passed the gate, or the server needs it for a [`Purpose`].
#[derive(Clone, Copy, Debug)]
pub struct Clearance<'a>(&'a SealRef);

/// Why the server decrypts a value that it shows to no caller. Searching for a variant finds every such place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To encrypt it again, for a patch, copy, rollback, promotion or restore. The leader then decides that request.
    Rewrite,
    /// To compare it with another value, or to check it against value rules.
    Comparison,
    /// To check that the stored bytes are intact.
    Integrity,
    /// It is one of the server's own settings.
    Setting,
    /// It is a transit, SSH or CA key, whose uses have their own records.
    KeyMaterial,
    /// To log in at the store or database that the value is a credential of.
    Login,
    /// To generate a successor, or to set the pending value that a rotation has recorded.
    Rotation,
}

impl Readable {
    /// Lets a node decrypt this version.
    #[must_use]
    pub fn clearance(&self) -> Clearance<'_> {
        Clearance(&self.version.seal)
    }
}

impl Purpose {
    /// Lets a node decrypt this value for its own use.
    #[must_use]
    pub fn clearance(self, seal: &SealRef) -> Clearance<'_> {
        Clearance(seal)
    }
}

impl<'a> Clearance<'a> {
    /// The value that it is for.
    #[must_use]
    pub fn seal(self) -> &'a SealRef {
        self.0
    }
}

impl State {
    /// Lets a node index a version for a recorded scan, if the gate admits the secret.
    #[must_use]
    pub fn scan_clearance<'a>(
        &self,
        access: &AccessContext<'_>,
        environment: &EnvironmentName,
        secret: &Secret,
        version: &'a Version,
    ) -> Option<Clearance<'a>> {
        let admitted = Gate::new(self, access.now, Recipient::Scanner(access)).admit(environment, &secret.path);
        (admitted.is_ok() && version.state != VersionState::Destroyed).then_some(Clearance(&version.seal))
    }

    /// Lets a node show a pending value of a change request, once this state has recorded the viewer.
    #[must_use]
    pub fn reveal_clearance(&self, viewer: &PrincipalName, id: u64, item: u32) -> Option<Clearance<'_>> {
        let changes = &self.areas.changes;
        changes.value(id, item).filter(|_| changes.viewers(id).contains(viewer)).map(|value| Clearance(&value.seal))
    }

    /// Lets the leader send a secret to a store, once the gate has recorded the intent in this state.
    #[must_use]
    pub fn push_clearance<'a>(
        &self,
        environment: &EnvironmentName,
        store: &IdentityName,
        secret: &'a Secret,
    ) -> Option<Clearance<'a>> {
        let copy = self.areas.stores.of(environment).copy(store, &secret.path)?;
        secret.live().filter(|_| copy.intent != 0).map(|version| Clearance(&version.seal))
    }
}
