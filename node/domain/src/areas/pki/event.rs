//! Certificate authority events, including issued certificates.

use super::authority::{CaKey, Certificate, Issuer, PkiSettings};
use super::role::PkiRole;
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, PkiName, SecretPath, SerialNumber};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::rejection::Rejection;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The path prefix by which policies refer to CAs. Below `pki/web/`, the paths of the CA `web` are Vault's: `update` on
/// `pki/web/issue/server` issues a certificate under the role `server`.
pub const FOLDER: &str = "pki/";

/// A CA and an operation on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiTarget {
    /// The CA's environment.
    pub environment: EnvironmentName,
    /// The CA's name.
    pub authority: PkiName,
    /// The operation.
    pub operation: Operation,
    /// The path that is checked against policies and shown in the audit record.
    pub subject: SecretPath,
}

impl PkiTarget {
    /// Creates the target for an operation at `path` below a CA.
    ///
    /// # Errors
    /// If the resulting path is invalid.
    pub(crate) fn new(
        environment: &EnvironmentName,
        authority: &PkiName,
        operation: Operation,
        path: String,
    ) -> Result<PkiTarget, Rejection> {
        let subject = SecretPath::parse(&format!("{FOLDER}{authority}/{path}"))?;
        Ok(PkiTarget { environment: environment.clone(), authority: authority.clone(), operation, subject })
    }
}

/// An item stored in a CA. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiItem {
    Terms(Arc<PkiSettings>),
    Key(Arc<CaKey>),
    Issuer(Arc<Issuer>),
    Role(Arc<PkiRole>),
    Certificate(Arc<Certificate>),
}

/// Identifies an item to remove from a CA. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiItemId {
    Key(PkiName),
    Issuer(PkiName),
    Role(PkiName),
    Certificate(SerialNumber),
}

/// A PKI event. `on` is the CA and operation that it concerns. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiEvent {
    /// The items in `put` were written, and those in `gone` were removed.
    Changed { on: PkiTarget, put: Vec<PkiItem>, gone: Vec<PkiItemId> },
    /// The CA signed this certificate. Unless `is_kept`, only this record contains it.
    Issued { on: PkiTarget, certificate: Arc<Certificate>, is_kept: bool },
    /// The CA was deleted with all its items.
    Deleted { on: PkiTarget },
    /// A caller read or listed part of the CA.
    Looked { on: PkiTarget },
}

impl PkiEvent {
    pub(super) fn target(&self) -> &PkiTarget {
        match self {
            PkiEvent::Changed { on: target, .. }
            | PkiEvent::Issued { on: target, .. }
            | PkiEvent::Deleted { on: target }
            | PkiEvent::Looked { on: target } => target,
        }
    }
}

impl PkiItem {
    fn varying_bytes(&self) -> usize {
        match self {
            PkiItem::Terms(settings) => {
                let urls = settings.issuing_urls.iter().chain(&settings.crl_urls).chain(&settings.ocsp_urls);
                urls.map(|url| url.len() + 16).sum()
            }
            PkiItem::Key(key) => key.sealed.payload_bytes() + 512,
            PkiItem::Issuer(issuer) => issuer.certificate.len() + issuer.subject.len() + 512,
            PkiItem::Role(role) => role.varying_bytes(),
            PkiItem::Certificate(certificate) => certificate.varying_bytes(),
        }
    }
}

impl Certificate {
    fn varying_bytes(&self) -> usize {
        self.der.len() + self.name.len() + 512
    }
}

impl Recorded for PkiEvent {
    fn operation(&self) -> Operation {
        self.target().operation
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let target = self.target();
        AuditTarget { environment: target.environment.as_str(), subject: target.subject.as_str(), secret: 0, version: 0 }
    }

    fn is_change(&self) -> bool {
        !matches!(self, PkiEvent::Looked { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            PkiEvent::Changed { put, gone: removed, .. } => {
                put.iter().map(PkiItem::varying_bytes).sum::<usize>() + removed.len() * 160
            }
            PkiEvent::Issued { certificate, .. } => certificate.varying_bytes(),
            PkiEvent::Deleted { .. } | PkiEvent::Looked { .. } => 0,
        }
    }

    fn drop_payload(&mut self) -> bool {
        let PkiEvent::Changed { put, .. } = self else { return false };
        let mut dropped = false;
        for item in put {
            if let PkiItem::Key(key) = item {
                let Sealed { payload, .. } = &mut Arc::make_mut(key).sealed;
                dropped |= payload.take().is_some();
            }
        }
        dropped
    }
}
