//! Certificate authorities (CAs) of an environment. Stored keys never leave the cluster, and every signed certificate is an audit
//! record.
//!
//! A CA has keys and issuer certificates (several, to allow rotation), roles that constrain what can be requested, and the
//! certificates that it has issued. Like secret values, its keys are encrypted with the environment key.
//!
//! The receiving node signs, and returns the certificate only after its record has committed. The contents of the CRL are part of
//! the state, so any node can sign it.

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
