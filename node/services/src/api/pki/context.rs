//! What a node signs by: an authority as it was at one moment of the log.

use super::Place;
use crate::api::write::sealing;
use crate::pki::{Key, terms_for_issuer};
use crate::request::{Caller, ServiceContext};
use node_domain::Rejection;
use node_domain::areas::pki::{Authority, CaKey, FOLDER, Issuer, PkiRole, PkiTerms, Wish};
use node_domain::decide::Purpose;
use node_domain::ids::{PkiName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::vault_settings::PKI;
use node_domain::state::{EnvironmentAbout, MountTtls};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct Bench {
    pub(super) door: Arc<ServiceContext>,
    home: Arc<EnvironmentAbout>,
    pub(super) authority: Arc<Authority>,
    /// The date of what is signed: clock time, but not later than the log, which the leader would refuse.
    pub(super) now: Stamp,
    mount: MountTtls,
    mount_settings: BTreeMap<String, String>,
}

impl Bench {
    /// For a caller who may do this there: keys take time to make.
    pub(super) async fn new(
        door: &Arc<ServiceContext>,
        caller: &Caller,
        (environment, authority): &Place,
        (operation, path): (Operation, String),
    ) -> Result<Bench, Rejection> {
        if let Some(capability) = operation.capability() {
            door.check_may_in(caller, capability, environment, &format!("{FOLDER}{authority}/{path}")).await?;
        }
        let view = door.catch_up(caller).await;
        let home = view.state.environment(environment)?.about.clone();
        let mount = view.state.mount_ttls(environment, PKI, &format!("{authority}/"));
        let mount_settings = view.state.mount_settings(environment, PKI, &format!("{authority}/")).cloned().unwrap_or_default();
        let authority = view.state.areas().pki.authority(environment, authority).cloned().unwrap_or_default();
        let now = door.authn.clock.now().as_stamp().min(view.state.stamp());
        Ok(Bench { door: door.clone(), home, authority, now, mount, mount_settings })
    }

    /// The settings for certificates that this issuer signs.
    pub(super) fn terms_for(&self, issuer: &Issuer) -> PkiTerms {
        terms_for_issuer(self.authority.terms(), &self.mount_settings, issuer.id.as_str())
    }

    /// The request within the TTLs of the CA's mount. `role_ttl_ms` is the role's own default; 0: none.
    pub(super) fn within_mount(&self, mut wish: Wish, role_ttl_ms: u64) -> Wish {
        if wish.ttl_ms == 0 && role_ttl_ms == 0 {
            wish.ttl_ms = self.mount.default_ms.unwrap_or(0);
        }
        wish.ttl_ms_max = if wish.ttl_ms_max == 0 { self.mount.max_ms.unwrap_or(0) } else { self.mount.capped(wish.ttl_ms_max) };
        wish
    }

    /// Does the work off the threads that serve.
    pub(super) async fn work<T: Send + 'static>(
        self,
        work: impl FnOnce(&Bench) -> Result<T, Rejection> + Send + 'static,
    ) -> Result<T, Rejection> {
        raft::offload(move || work(&self)).await.map_err(|error| Rejection::NodeFault(error.to_string()))?
    }

    pub(super) fn role(&self, name: &PkiName) -> Result<&Arc<PkiRole>, Rejection> {
        self.authority.roles.get(name).ok_or_else(|| Rejection::not_found("role for certificates", name))
    }

    /// The certificate of the authority that somebody means, with its key.
    pub(super) fn signer(&self, reference: &str) -> Result<(&Arc<Issuer>, Key), Rejection> {
        let called = if reference.is_empty() { "default" } else { reference };
        let issuer = self.authority.issuer(reference).ok_or_else(|| Rejection::not_found("issuer", called))?;
        let key = self.authority.keys.get(&issuer.key);
        let key =
            key.ok_or_else(|| Rejection::invalid("the issuer cannot sign, because its private key is not stored in Holdfast"))?;
        Ok((issuer, self.open(key)?))
    }

    pub(super) fn open(&self, key: &CaKey) -> Result<Key, Rejection> {
        open(&self.door, &self.home, key)
    }

    /// A key as the state keeps it.
    pub(super) fn kept(&self, key: &Key, name: &str) -> Result<CaKey, Rejection> {
        let mut sealed = self.door.sealing.seal(&self.home, key.der(), false).map_err(sealing)?;
        // It is no value: nobody looks for it in other environments.
        sealed.reuse = Default::default();
        Ok(CaKey { id: key.id(), name: name.to_owned(), kind: key.kind().map_err(Rejection::Invalid)?, sealed })
    }
}

pub(super) fn open(door: &ServiceContext, home: &EnvironmentAbout, key: &CaKey) -> Result<Key, Rejection> {
    let payload =
        key.sealed.payload.as_ref().ok_or_else(|| Rejection::NodeFault("the encrypted key material is missing".into()))?;
    let secret = door.sealing.open(home, Purpose::KeyMaterial.clearance(&key.sealed.seal), payload).map_err(sealing)?;
    Key::open(secret.expose()).map_err(Rejection::NodeFault)
}
