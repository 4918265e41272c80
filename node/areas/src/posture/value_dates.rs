//! The expiry dates inside stored values: those of PEM certificates and of JWTs. Each value is decrypted once, and only its dates are kept.

use super::deadline::Deadline;
use node_core::clock::Clock;
use node_core::engine::Engine;
use node_domain::State;
use node_domain::decide::Purpose;
use node_domain::ids::EnvironmentName;
use node_domain::policy::vault_settings::{EXTERNAL_AUTH, EXTERNAL_ROLES, VAULT_ENV};
use node_domain::secret::Secret;
use node_services::authn::jwt;
use node_services::pki;
use node_services::request::ServiceContext;
use parking_lot::Mutex;
use prost::Message as _;
use proto::v1;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use zeroize::Zeroizing;

/// The folders with the settings of auth mounts and of their roles.
pub(super) const AUTH_SETTINGS: [&str; 2] = [EXTERNAL_AUTH, EXTERNAL_ROLES];
const CERTIFICATE_SETTINGS: [&str; 4] = ["certificate", "jwks_ca_pem", "kubernetes_ca_cert", "oidc_discovery_ca_pem"];

pub(crate) struct ValueDates {
    engine: Arc<Engine>,
    clock: Arc<dyn Clock>,
    /// By value id.
    cache: Mutex<HashMap<[u8; 16], Entry>>,
}

struct Entry {
    validity_ms: Option<Range<u64>>,
    is_used: bool,
}

impl ValueDates {
    pub(crate) fn new(services: &ServiceContext) -> ValueDates {
        ValueDates { engine: services.engine.clone(), clock: services.authn.clock.clone(), cache: Mutex::default() }
    }

    /// The deadline of a validity period that other systems check against their clocks.
    pub(super) fn deadline(&self, validity_ms: Range<u64>) -> Deadline {
        Deadline::by_clock(validity_ms, self.clock.now())
    }

    /// The first date at which something in the current value expires. This may read the disk.
    pub(super) fn earliest_expiry(&self, state: &State, environment: &EnvironmentName, secret: &Secret) -> Option<Deadline> {
        let version = secret.live().filter(|_| state.keys().sealed(environment).is_none())?;
        if let Some(entry) = self.cache.lock().get_mut(&version.seal.value_id) {
            entry.is_used = true;
            return Some(self.deadline(entry.validity_ms.clone()?));
        }
        let env = state.environment(environment).ok()?;
        let clearance = Purpose::Comparison.clearance(&version.seal);
        let payload = self.engine.values.find_uncached(environment, (secret.id, version.number)).ok()??;
        let opened = self.engine.barrier.open(&env.metadata, clearance, &payload).ok()?;
        let mut texts = texts(opened.expose(), version.seal.structured);
        if environment.as_str() == VAULT_ENV && AUTH_SETTINGS.iter().any(|folder| secret.path.as_str().starts_with(folder)) {
            texts = texts.iter().flat_map(|json| trusted_certificates(json)).collect();
        }
        let validity_ms = texts.iter().filter_map(|text| validity(text, version.created.as_ms())).min_by_key(|period| period.end);
        self.cache.lock().insert(version.seal.value_id, Entry { validity_ms: validity_ms.clone(), is_used: true });
        Some(self.deadline(validity_ms?))
    }

    /// Evicts the cache entries that were not used since the last sweep.
    pub(super) fn sweep(&self) {
        self.cache.lock().retain(|_, entry| std::mem::take(&mut entry.is_used));
    }
}

fn texts(plaintext: &[u8], is_structured: bool) -> Vec<Zeroizing<String>> {
    if !is_structured {
        return vec![Zeroizing::new(String::from_utf8_lossy(plaintext).into_owned())];
    }
    let fields = v1::Fields::decode(plaintext).unwrap_or_default().json.into_values().map(Zeroizing::new);
    fields.filter_map(|json| serde_json::from_str::<String>(&json).ok().map(Zeroizing::new)).collect()
}

fn trusted_certificates(json: &str) -> Vec<Zeroizing<String>> {
    let settings: serde_json::Value = serde_json::from_str(json).unwrap_or_default();
    CERTIFICATE_SETTINGS.iter().filter_map(|name| Some(Zeroizing::new(settings[name].as_str()?.to_owned()))).collect()
}

fn validity(text: &str, written_ms: u64) -> Option<Range<u64>> {
    pki::validity_ms(text).or_else(|| {
        let claims = jwt::unverified_claims(text);
        let time_ms = |name: &str| Some(claims.get(name)?.as_u64()?.saturating_mul(1000));
        Some(time_ms("iat").unwrap_or(written_ms)..time_ms("exp")?)
    })
}
