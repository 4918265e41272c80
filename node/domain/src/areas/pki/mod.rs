//! Certificate authorities of an environment: their keys never leave the cluster, and each certificate that they sign is a record.
//!
//! An authority has keys and certificates of its own, so that it can go over from one to the next, roles that say which certificates can be
//! asked for, and the certificates that it has issued. Each key is sealed by the key of its environment, as values are.
//!
//! The node that takes a request signs, by times of the log, and the record has to commit before anybody sees the certificate. What a list
//! of revoked certificates says stands in the state; any node signs it.

mod authority;
mod certificate_spec;
mod command;
mod event;
mod key_kind;
mod role;
mod state;
mod usages;

pub use authority::{Authority, CaKey, Certificate, Issuer, PkiSettings};
pub use certificate_spec::{CertificateDraft, CertificateKind, CertificateSpec, Subject, SubjectPart};
pub use command::{CaSource, Issuance, PkiAction, PkiCommand, PkiDeletion, PkiSettingsChange, PkiSystemCommand, SignMode};
pub use event::{FOLDER, PkiEvent, PkiItem, PkiItemId, PkiTarget};
pub use key_kind::{KeyFamily, PkiKeyKind};
pub use role::{NameRules, PkiRole};
pub use state::{Pki, PkiRow};
pub use usages::{EXT_KEY_USAGES, KEY_USAGES, Usages};
