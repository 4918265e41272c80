//! The context in which a node signs: a CA's state at one point of the log.

use super::CaId;
use crate::api::write::crypto_rejection;
use crate::pki::{Key, settings_for_issuer};
use crate::request::{Caller, ServiceContext};
use node_domain::areas::pki::{Authority, CaKey, CertificateSpec, FOLDER, Issuer, PkiRole, PkiSettings};
use node_domain::decide::Purpose;
use node_domain::ids::{PkiName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::vault_settings::PKI;
use node_domain::state::{EnvironmentMetadata, MountTtls};
use node_domain::{ObjectKind, Rejection};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone)]
pub(super) struct CaContext {
    pub(super) services: Arc<ServiceContext>,
    env: Arc<EnvironmentMetadata>,
    pub(super) authority: Arc<Authority>,
    /// The signing time: clock time, capped at log time, because the leader rejects a later one.
    pub(super) now: Stamp,
    mount: MountTtls,
    mount_settings: BTreeMap<String, String>,
}

impl CaContext {
    /// Loads the CA's state. Checks the caller's permission first, because key generation is expensive.
    pub(super) async fn new(
        services: &Arc<ServiceContext>,
        caller: &Caller,
        ca_id: &CaId,
        operation: Operation,
        path: String,
    ) -> Result<CaContext, Rejection> {
        let CaId { environment, authority } = ca_id;
        if let Some(capability) = operation.capability() {
            services.authorize_in(caller, capability, environment, &format!("{FOLDER}{authority}/{path}")).await?;
        }
        let view = services.catch_up(caller).await;
        let env = view.state.environment(environment)?.metadata.clone();
        let mount = view.state.mount_ttls(environment, PKI, &format!("{authority}/"));
        let mount_settings = view.state.mount_settings(environment, PKI, &format!("{authority}/")).cloned().unwrap_or_default();
        let authority = view.state.areas().pki.authority(environment, authority).cloned().unwrap_or_default();
        let now = services.authn.clock.now().as_stamp().min(view.state.stamp());
        Ok(CaContext { services: services.clone(), env, authority, now, mount, mount_settings })
    }

    /// The settings for certificates that this issuer signs.
    pub(super) fn settings_for(&self, issuer: &Issuer) -> PkiSettings {
        settings_for_issuer(self.authority.settings(), &self.mount_settings, issuer.id.as_str())
    }

    /// Applies the default and maximum TTL of the CA's mount. `role_ttl_ms` is the role's own default; 0: none.
    pub(super) fn apply_mount_ttls(&self, mut spec: CertificateSpec, role_ttl_ms: u64) -> CertificateSpec {
        if spec.ttl_ms == 0 && role_ttl_ms == 0 {
            spec.ttl_ms = self.mount.default_ms.unwrap_or(0);
        }
        spec.ttl_ms_max = if spec.ttl_ms_max == 0 { self.mount.max_ms.unwrap_or(0) } else { self.mount.capped(spec.ttl_ms_max) };
        spec
    }

    /// Runs `work` off the async worker threads.
    pub(super) async fn offload<T: Send + 'static>(
        self,
        work: impl FnOnce(&CaContext) -> Result<T, Rejection> + Send + 'static,
    ) -> Result<T, Rejection> {
        raft::offload(move || work(&self)).await.map_err(|error| Rejection::NodeFault(error.to_string()))?
    }

    pub(super) fn role(&self, name: &PkiName) -> Result<&Arc<PkiRole>, Rejection> {
        self.authority.roles.get(name).ok_or_else(|| Rejection::missing(ObjectKind::PkiRole, name))
    }

    /// Resolves an issuer reference, and decrypts that issuer's private key.
    pub(super) fn signer(&self, reference: &str) -> Result<(&Arc<Issuer>, Key), Rejection> {
        let name = if reference.is_empty() { "default" } else { reference };
        let issuer = self.authority.issuer(reference).ok_or_else(|| Rejection::missing(ObjectKind::Issuer, name))?;
        let key = self.authority.keys.get(&issuer.key);
        let key =
            key.ok_or_else(|| Rejection::invalid("the issuer cannot sign, because its private key is not stored in Holdfast"))?;
        Ok((issuer, self.decrypt_key(key)?))
    }

    pub(super) fn decrypt_key(&self, key: &CaKey) -> Result<Key, Rejection> {
        decrypt_key(&self.services, &self.env, key)
    }

    /// Encrypts a private key for storage in the state.
    pub(super) fn encrypt_key(&self, key: &Key, name: &str) -> Result<CaKey, Rejection> {
        let mut sealed = self.services.barrier.seal(&self.env, key.der(), false).map_err(crypto_rejection)?;
        // CA keys are exempt from the detection of values that are reused across environments.
        sealed.reuse = Default::default();
        Ok(CaKey { id: key.id(), name: name.to_owned(), kind: key.kind().map_err(Rejection::Invalid)?, sealed })
    }
}

pub(super) fn decrypt_key(services: &ServiceContext, env: &EnvironmentMetadata, key: &CaKey) -> Result<Key, Rejection> {
    let payload =
        key.sealed.payload.as_ref().ok_or_else(|| Rejection::NodeFault("the encrypted key material is missing".into()))?;
    let secret =
        services.barrier.open(env, Purpose::KeyMaterial.clearance(&key.sealed.seal), payload).map_err(crypto_rejection)?;
    Key::from_der(secret.expose()).map_err(Rejection::NodeFault)
}
