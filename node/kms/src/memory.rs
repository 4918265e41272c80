//! An in-memory KMS for tests. Its key is lost when the process exits.

use std::sync::Arc;

use parking_lot::Mutex;
use storage_crypto::{Binding, Entropy, Key, Purpose, open, seal};

use crate::{Context, Kms, KmsError, KmsFuture};

const KEY_VERSION: u32 = 1;
const ENDPOINT: &str = "memory";

/// The simulated state of the service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KmsMode {
    /// It works normally.
    #[default]
    Available,
    /// Its key is disabled.
    Disabled,
    /// Its key is deleted.
    Deleted,
    /// It cannot be reached.
    Unreachable,
}

/// A service with one key, in memory.
pub struct MemoryKms {
    name: String,
    key: Key,
    entropy: Arc<dyn Entropy>,
    mode: Mutex<KmsMode>,
}

impl MemoryKms {
    /// A service whose key has this name.
    #[must_use]
    pub fn new(name: &str, entropy: Arc<dyn Entropy>) -> MemoryKms {
        MemoryKms { name: name.to_owned(), key: Key::generate(&*entropy), entropy, mode: Mutex::default() }
    }

    /// Sets the simulated state for later calls.
    pub fn set_mode(&self, mode: KmsMode) {
        *self.mode.lock() = mode;
    }

    fn check_available(&self) -> Result<(), KmsError> {
        let key = self.name.clone();
        let detail = "by the test".to_owned();
        match *self.mode.lock() {
            KmsMode::Available => Ok(()),
            KmsMode::Disabled => Err(KmsError::UnusableKey { key, message: detail }),
            KmsMode::Deleted => Err(KmsError::UnknownKey { key, message: detail }),
            KmsMode::Unreachable => Err(KmsError::Unreachable { endpoint: ENDPOINT.to_owned(), message: detail }),
        }
    }
}

fn binding(context: &Context) -> Binding {
    let start = Binding::new(Purpose::RootKey).bytes(b"key management service in memory");
    context.pairs().iter().fold(start, |binding, (name, value)| binding.bytes(name.as_bytes()).bytes(value.as_bytes()))
}

impl Kms for MemoryKms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        Box::pin(async move {
            self.check_available()?;
            Ok(seal(&self.key, KEY_VERSION, &binding(context), seal_key.expose(), &*self.entropy))
        })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move {
            self.check_available()?;
            let opened = open(&self.key, &binding(context), encrypted_seal_key).ok();
            let key = opened.and_then(|bytes| Key::from_slice(bytes.expose()));
            key.ok_or_else(|| KmsError::Mismatch { key: self.name.clone() })
        })
    }

    fn is_rotated<'a>(&'a self, _encrypted_seal_key: &'a [u8], _context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move { self.check_available().map(|()| false) })
    }
}
