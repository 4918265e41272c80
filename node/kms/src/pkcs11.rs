//! An AES key in a hardware security module, through PKCS #11.
//!
//! Tokens and keys are selected by label, because slot numbers change. The ciphertext is the IV followed by the output of AES-GCM,
//! with the cluster as associated data.
//!
//! PKCS #11 has no key versions. A key is rotated by relabelling it `KEY.SUFFIX`, and giving its label to a new one.

use std::collections::{BTreeMap, btree_map::Entry};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Function, Pkcs11};
use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::{Mechanism, aead::GcmParams};
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::{Session, UserType};
use cryptoki::types::AuthPin;
use parking_lot::Mutex;
use storage_crypto::{Entropy, Key, SecretBytes};
use zeroize::Zeroizing;

use crate::remote::read;
use crate::{Context, Kms, KmsError, KmsFuture};

const IV_BYTES: usize = 12;
const TAG_BITS: std::ffi::c_ulong = 128;

/// A module's state is global to the process, so operations are serialized. A module is never unloaded: it may have started
/// threads.
static MODULES: Mutex<BTreeMap<PathBuf, Module>> = Mutex::new(BTreeMap::new());

/// How a node reaches its HSM. It comes from the node's own settings: a seal file must not choose which code is loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pkcs11Access {
    /// The vendor's shared library.
    pub module: Option<PathBuf>,
    /// File with the user PIN.
    pub pin_file: Option<PathBuf>,
}

/// One key of a token.
#[derive(Clone)]
pub struct Pkcs11Kms {
    module: PathBuf,
    token: String,
    label: String,
    pin: Zeroizing<String>,
    entropy: Arc<dyn Entropy>,
    timeout: Duration,
}

struct Module {
    library: Pkcs11,
    /// The last rejected PIN of each token. Tokens lock after a few wrong PINs, so retries and health checks must not repeat one.
    rejected_pins: BTreeMap<String, Zeroizing<String>>,
}

impl Pkcs11Kms {
    /// Reads the PIN. `key_id` is `TOKEN/KEY`, and `timeout` bounds each operation.
    ///
    /// # Errors
    /// `Settings` if the module or the PIN is not set.
    pub fn connect(
        key_id: &str,
        access: &Pkcs11Access,
        entropy: Arc<dyn Entropy>,
        timeout: Duration,
    ) -> Result<Pkcs11Kms, KmsError> {
        let (token, label) =
            split_key_id(key_id).ok_or_else(|| KmsError::Settings("name the key as pkcs11:TOKEN/KEY".to_owned()))?;
        let (Some(module), Some(pin_file)) = (access.module.clone(), &access.pin_file) else {
            return Err(KmsError::Settings("set seal.pkcs11_module and seal.pkcs11_pin_file".to_owned()));
        };
        let bytes = Zeroizing::new(read("seal.pkcs11_pin_file", pin_file)?);
        let text = proto_text::decode(&bytes).map_err(|error| KmsError::Settings(format!("seal.pkcs11_pin_file: {error}")))?;
        let pin = Zeroizing::new(text.trim_end_matches(['\r', '\n']).to_owned());
        if pin.is_empty() {
            return Err(KmsError::Settings("the file in seal.pkcs11_pin_file is empty".to_owned()));
        }
        Ok(Pkcs11Kms { module, token: token.to_owned(), label: label.to_owned(), pin, entropy, timeout })
    }

    /// The seal key, and whether it took an earlier key to decrypt it.
    async fn decrypt_with_any(&self, encrypted_seal_key: &[u8], context: &Context) -> Result<(Key, bool), KmsError> {
        let mismatch = || KmsError::Mismatch { key: self.key_id() };
        let (iv, ciphertext) = encrypted_seal_key.split_first_chunk::<IV_BYTES>().ok_or_else(mismatch)?;
        let iv = *iv;
        let ciphertext = ciphertext.to_vec();
        let header = context.header();
        let prefix = format!("{}.", self.label);
        let decrypted = self.with_session(move |session, current| {
            let decrypt = |key: ObjectHandle| -> Result<SecretBytes, Error> {
                let mut iv = iv;
                let mechanism = Mechanism::AesGcm(GcmParams::new(&mut iv, &header, TAG_BITS.into())?);
                session.decrypt(&mechanism, key, &ciphertext).map(SecretBytes::from)
            };
            decrypt(current).map(|plaintext| (plaintext, false)).or_else(|error| {
                let earlier = keys_with_prefix(session, &prefix).into_iter().find_map(|key| decrypt(key).ok());
                earlier.map(|plaintext| (plaintext, true)).ok_or(error)
            })
        });
        let (plaintext, is_earlier) = decrypted.await?;
        Ok((Key::from_slice(plaintext.expose()).ok_or_else(mismatch)?, is_earlier))
    }

    /// A call into a module cannot be cancelled. It gets its own thread, so that one that hangs does not keep the process from ending.
    async fn with_session<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&Session, ObjectHandle) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, KmsError> {
        let kms = self.clone();
        let (sender, result) = tokio::sync::oneshot::channel();
        let thread = std::thread::Builder::new().name("pkcs11".to_owned()).spawn(move || drop(sender.send(kms.run(operation))));
        thread.map_err(|error| KmsError::Busy(error.to_string()))?;
        let result = tokio::time::timeout(self.timeout, result).await.map_err(|_| self.timed_out())?;
        result.map_err(|_| KmsError::Other("the call of the PKCS #11 module panicked".to_owned()))?
    }

    /// Initializes the module for each operation, so that it reconnects to an HSM that was restarted.
    fn run<T>(&self, operation: impl FnOnce(&Session, ObjectHandle) -> Result<T, Error>) -> Result<T, KmsError> {
        let mut modules = MODULES.try_lock_for(self.timeout).ok_or_else(|| self.timed_out())?;
        let module = match modules.entry(self.module.clone()) {
            Entry::Occupied(loaded) => loaded.into_mut(),
            Entry::Vacant(entry) => {
                let library =
                    Pkcs11::new(&self.module).map_err(|error| KmsError::Settings(format!("seal.pkcs11_module: {error}")))?;
                entry.insert(Module { library, rejected_pins: BTreeMap::new() })
            }
        };
        match module.library.initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK)) {
            Ok(()) | Err(Error::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) => {}
            Err(error) => return Err(self.classify(&error)),
        }
        let result = self
            .log_in(module)
            .and_then(|session| operation(&session, self.find_key(&session)?).map_err(|error| self.classify(&error)));
        // If this fails, the next operation finds the module initialized.
        let _ = module.library.clone().finalize();
        result
    }

    fn log_in(&self, module: &mut Module) -> Result<Session, KmsError> {
        let token = &self.token;
        let rejected =
            || KmsError::Login(format!("token {token} rejected the PIN. It is not tried again: correct seal.pkcs11_pin_file"));
        if module.rejected_pins.get(token) == Some(&self.pin) {
            return Err(rejected());
        }
        let mut slots = module.library.get_slots_with_token().map_err(|error| self.classify(&error))?;
        slots.retain(|slot| module.library.get_token_info(*slot).is_ok_and(|info| info.label() == token.as_str()));
        let slot = match slots[..] {
            [slot] => slot,
            [] => return Err(KmsError::Unreachable { endpoint: self.endpoint(), message: "no token has this label".to_owned() }),
            _ => return Err(KmsError::Settings(format!("several tokens have the label {token}"))),
        };
        let session = module.library.open_ro_session(slot).map_err(|error| self.classify(&error))?;
        match session.login(UserType::User, Some(&AuthPin::new(self.pin.as_str().into()))) {
            Ok(()) | Err(Error::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => Ok(session),
            Err(Error::Pkcs11(RvError::PinIncorrect | RvError::PinInvalid | RvError::PinLenRange, _)) => {
                module.rejected_pins.insert(token.clone(), self.pin.clone());
                Err(rejected())
            }
            Err(error) => Err(self.classify(&error)),
        }
    }

    fn find_key(&self, session: &Session) -> Result<ObjectHandle, KmsError> {
        let template = [
            Attribute::Class(ObjectClass::SECRET_KEY),
            Attribute::KeyType(KeyType::AES),
            Attribute::Label(self.label.clone().into_bytes()),
        ];
        match session.find_objects(&template).map_err(|error| self.classify(&error))?[..] {
            [key] => Ok(key),
            [] => Err(KmsError::UnknownKey { key: self.key_id(), message: "no AES key in the token has this label".to_owned() }),
            _ => Err(KmsError::Settings(format!("several keys in token {} have the label {}", self.token, self.label))),
        }
    }

    fn classify(&self, error: &Error) -> KmsError {
        let Error::Pkcs11(code, function) = error else { return KmsError::Other(error.to_string()) };
        let key = self.key_id();
        let detail = format!("C_{function:?} returned {code:?}");
        match (code, function) {
            (RvError::DeviceError | RvError::DeviceRemoved | RvError::TokenNotPresent, _) => {
                KmsError::Unreachable { endpoint: self.endpoint(), message: detail }
            }
            (RvError::KeyFunctionNotPermitted, _) => KmsError::UnusableKey { key, message: detail },
            (_, Function::Login) => KmsError::Login(detail),
            // Modules differ in the code for a wrong tag.
            (_, Function::Decrypt) => KmsError::Mismatch { key },
            _ => KmsError::Other(detail),
        }
    }

    fn key_id(&self) -> String {
        format!("{}/{}", self.token, self.label)
    }

    fn endpoint(&self) -> String {
        format!("PKCS #11 token {}", self.token)
    }

    fn timed_out(&self) -> KmsError {
        KmsError::TimedOut { endpoint: self.endpoint(), after: self.timeout }
    }
}

fn keys_with_prefix(session: &Session, prefix: &str) -> Vec<ObjectHandle> {
    let template = [Attribute::Class(ObjectClass::SECRET_KEY), Attribute::KeyType(KeyType::AES)];
    let mut keys = session.find_objects(&template).unwrap_or_default();
    keys.retain(|key| {
        let found = session.get_attributes(*key, &[AttributeType::Label]).unwrap_or_default();
        matches!(found.first(), Some(Attribute::Label(label)) if label.starts_with(prefix.as_bytes()))
    });
    keys
}

/// The labels of the token and the key.
#[must_use]
pub fn split_key_id(key_id: &str) -> Option<(&str, &str)> {
    key_id.split_once('/').filter(|(token, key)| !token.is_empty() && !key.is_empty())
}

impl Kms for Pkcs11Kms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        Box::pin(async move {
            let seal_key = seal_key.duplicate();
            let header = context.header();
            let mut iv = [0_u8; IV_BYTES];
            self.entropy.fill(&mut iv);
            let encrypted = self.with_session(move |session, key| {
                let mechanism = Mechanism::AesGcm(GcmParams::new(&mut iv, &header, TAG_BITS.into())?);
                let ciphertext = session.encrypt(&mechanism, key, seal_key.expose())?;
                Ok([iv.as_slice(), ciphertext.as_slice()].concat())
            });
            encrypted.await
        })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move { Ok(self.decrypt_with_any(encrypted_seal_key, context).await?.0) })
    }

    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move { Ok(self.decrypt_with_any(encrypted_seal_key, context).await?.1) })
    }
}
