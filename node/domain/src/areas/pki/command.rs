//! What is asked of certificate authorities.

use super::authority::{Authority, CaKey, Certificate, Issuer};
use super::certificate_spec::{CertificateDraft, CertificateSpec, SubjectPart};
use super::event::FOLDER;
use super::role::PkiRole;
use crate::areas::Described;
use crate::ids::{EnvironmentName, PkiName, RequestId, SerialNumber, Stamp};
use crate::operation::Operation;
use crate::sealed::Sealed;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// What callers ask. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiCommand {
    /// Which authorities there are.
    List { environment: EnvironmentName },
    /// Something of one authority. There is one as soon as it has something.
    Of { environment: EnvironmentName, authority: PkiName, ask: Box<PkiAction> },
}

/// What is asked of one authority. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiAction {
    /// At this path below it: `certs`, `roles/web`.
    Look {
        path: String,
        lists: bool,
    },
    /// Keys and certificates of its own.
    Add {
        how: CaSource,
        keys: Vec<CaKey>,
        issuers: Vec<Issuer>,
    },
    Configure(PkiSettingsChange),
    /// A certificate of its own gets this name, or signs no more.
    ChangeIssuer {
        issuer: String,
        name: Option<String>,
        revokes: bool,
    },
    Delete(PkiDeletion),
    PutRole(PkiRole),
    Issue(Issuance),
    Revoke {
        serial: SerialNumber,
    },
    /// Forgets certificates that ended at least this long ago, in milliseconds.
    Tidy {
        older_than_ms: u64,
    },
    NextCrl,
    /// A key, by id or name, gets this name. An empty name removes it.
    RenameKey {
        key: String,
        name: String,
    },
}

/// How keys and certificates of an authority come to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CaSource {
    /// With a certificate that the key has signed itself.
    Root { is_exported: bool },
    /// With a request that another authority signs.
    Request { is_exported: bool },
    /// From elsewhere.
    Bundle,
    /// It was signed elsewhere, for a key that is here.
    Signed,
    /// A new key without a certificate.
    Key { is_exported: bool },
    /// A key from elsewhere, without a certificate.
    ForeignKey,
}

/// Something to be deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiDeletion {
    /// The authority with all that it has.
    Everything,
    /// All its keys and certificates of its own.
    Issuers,
    Issuer(String),
    Key(String),
    Role(PkiName),
}

/// A change of settings: what is `None` stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct PkiSettingsChange {
    pub issuer: Option<String>,
    pub issuing_urls: Option<Vec<String>>,
    pub crl_urls: Option<Vec<String>>,
    pub ocsp_urls: Option<Vec<String>>,
    pub crl_ttl_ms: Option<u64>,
    pub crl_off: Option<bool>,
}

/// By which right something is signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SignMode {
    /// By a role, for a key that the node has made.
    Issued,
    /// By a role, for a key that somebody has.
    Requested,
    /// As a request says it.
    Verbatim,
    /// For another authority.
    Authority,
    /// For an authority that has signed itself.
    SelfIssued,
}

/// A certificate that a node has signed, with what it was made from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuance {
    /// By which right.
    pub signing: SignMode,
    /// The role, and its version as the node knew it.
    pub role: Option<(PkiName, u64)>,
    /// The id of the certificate of the authority that signed it.
    pub issuer: PkiName,
    /// What was wished for.
    pub spec: CertificateSpec,
    /// The clock time at which it was signed. It is never later than log time.
    pub now: Stamp,
    /// Its serial number.
    pub serial: SerialNumber,
    /// The certificate, as DER.
    pub der: Bytes,
}

/// What the node that leads asks. It has seen an older state: what it decided on has to hold still.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiSystemCommand {
    /// Keys under a newer key of their environment, by id.
    Keep { environment: EnvironmentName, authority: PkiName, keys: Vec<(PkiName, Sealed)> },
    /// The list of revoked certificates is half as old as it gets.
    NextCrl { environment: EnvironmentName, authority: PkiName },
    /// Certificates have ended long ago.
    Tidy { environment: EnvironmentName, authority: PkiName },
}

impl PkiAction {
    /// What is done, and the path of that below the authority.
    pub(crate) fn endpoint(&self) -> (Operation, String) {
        match self {
            PkiAction::Look { path, lists: true } => (Operation::PkiList, path.clone()),
            PkiAction::Look { path, lists: false } => (Operation::PkiRead, path.clone()),
            PkiAction::Add { how, .. } => how.endpoint(),
            PkiAction::Configure(change) => (Operation::PkiConfigure, change.paths().next().unwrap_or("config/urls").to_owned()),
            PkiAction::ChangeIssuer { issuer, revokes: true, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}/revoke")),
            PkiAction::ChangeIssuer { issuer, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}")),
            PkiAction::Delete(deletion) => match deletion {
                PkiDeletion::Everything => (Operation::PkiDelete, "all".to_owned()),
                PkiDeletion::Issuers => (Operation::PkiDelete, "root".to_owned()),
                PkiDeletion::Issuer(issuer) => (Operation::PkiDelete, format!("issuer/{issuer}")),
                PkiDeletion::Key(key) => (Operation::PkiDelete, format!("key/{key}")),
                PkiDeletion::Role(role) => (Operation::PkiRoleDelete, format!("roles/{role}")),
            },
            PkiAction::PutRole(role) => (Operation::PkiRolePut, format!("roles/{}", role.name)),
            PkiAction::Issue(issuance) => issuance.signing.endpoint(issuance.role.as_ref().map(|(role, _)| role)),
            PkiAction::Revoke { .. } => (Operation::PkiRevoke, "revoke".to_owned()),
            PkiAction::Tidy { .. } => (Operation::PkiTidy, "tidy".to_owned()),
            PkiAction::NextCrl => (Operation::PkiCrl, "crl/rotate".to_owned()),
            PkiAction::RenameKey { key, .. } => (Operation::PkiConfigure, format!("key/{key}")),
        }
    }

    /// Paths of what else the same request changes: each takes a right of its own.
    pub(crate) fn extra_paths(&self) -> Vec<String> {
        match self {
            PkiAction::Configure(change) => change.paths().skip(1).map(str::to_owned).collect(),
            PkiAction::ChangeIssuer { issuer, name: Some(_), revokes: true } => vec![format!("issuer/{issuer}")],
            _ => Vec::new(),
        }
    }

    /// As `place`, for an authority that is known. The path then says which certificate signs. It has the names of certificates and keys, even
    /// if the caller gave an id: otherwise he could get around a rule that denies him a name.
    pub(crate) fn endpoint_in(&self, ca: &Authority) -> (Operation, String) {
        if let PkiAction::Issue(issuance) = self {
            return issuance.signing.endpoint_in(ca, issuance.role.as_ref().map(|(role, _)| role), issuance.issuer.as_str());
        }
        let (operation, path) = self.endpoint();
        (operation, ca.canonical_path(&path))
    }
}

impl CaSource {
    /// What is done, and the path of that below the authority.
    #[must_use]
    pub fn endpoint(self) -> (Operation, String) {
        let mode = |is_exported| if is_exported { "exported" } else { "internal" };
        match self {
            CaSource::Root { is_exported } => (Operation::PkiCreate, format!("root/generate/{}", mode(is_exported))),
            CaSource::Request { is_exported } => (Operation::PkiCreate, format!("intermediate/generate/{}", mode(is_exported))),
            CaSource::Bundle => (Operation::PkiImport, "config/ca".to_owned()),
            CaSource::Signed => (Operation::PkiImport, "intermediate/set-signed".to_owned()),
            CaSource::Key { is_exported } => (Operation::PkiCreate, format!("keys/generate/{}", mode(is_exported))),
            CaSource::ForeignKey => (Operation::PkiImport, "keys/import".to_owned()),
        }
    }
}

impl PkiSettingsChange {
    /// The paths of the settings that it changes. Each kind of setting has its own.
    fn paths(&self) -> impl Iterator<Item = &'static str> + use<> {
        let has_urls = [&self.issuing_urls, &self.crl_urls, &self.ocsp_urls].into_iter().any(Option::is_some);
        let all = [
            ("config/issuers", self.issuer.is_some()),
            ("config/crl", self.crl_ttl_ms.is_some() || self.crl_off.is_some()),
            ("config/urls", has_urls),
        ];
        all.into_iter().filter(|(_, is_changed)| *is_changed).map(|(path, _)| path)
    }
}

impl SignMode {
    /// What is done, and the path of that below the authority.
    #[must_use]
    pub fn endpoint(self, role: Option<&PkiName>) -> (Operation, String) {
        let with_role = |prefix: &str| role.map_or_else(|| prefix.to_owned(), |role| format!("{prefix}/{role}"));
        match self {
            SignMode::Issued => (Operation::PkiIssue, with_role("issue")),
            SignMode::Requested => (Operation::PkiSign, with_role("sign")),
            SignMode::Verbatim => (Operation::PkiSignAny, with_role("sign-verbatim")),
            SignMode::Authority => (Operation::PkiSignAny, "root/sign-intermediate".to_owned()),
            SignMode::SelfIssued => (Operation::PkiSignAny, "root/sign-self-issued".to_owned()),
        }
    }

    /// The same, where this certificate of the authority is to sign; if `issuer` is empty, that of the role. Another one than usual has paths of
    /// its own, as in Vault: `issuer/old/issue/server`. Nobody gets there by a right to the role alone.
    #[must_use]
    pub fn endpoint_in(self, ca: &Authority, role: Option<&PkiName>, issuer: &str) -> (Operation, String) {
        let role_issuer = role.and_then(|role| ca.roles.get(role)).map_or("", |role| role.issuer.as_str());
        // The issuer of a role is usual only for what the role limits.
        let default_issuer = if self.is_role_bound() { role_issuer } else { "" };
        let signer = if issuer.is_empty() { role_issuer } else { issuer };
        let (operation, path) = self.endpoint(role);
        let is_default = ca.issuer_id(signer) == ca.issuer_id(default_issuer);
        (operation, if is_default { path } else { self.issuer_path(ca, role, signer) })
    }

    /// The path that says by name which certificate signs.
    pub(crate) fn issuer_path(self, ca: &Authority, role: Option<&PkiName>, issuer: &str) -> String {
        let (_, path) = self.endpoint(role);
        format!("issuer/{}/{}", ca.issuer_label(issuer), path.strip_prefix("root/").unwrap_or(&path))
    }

    /// Whether a role says what may be in the certificate.
    #[must_use]
    pub fn is_role_bound(self) -> bool {
        matches!(self, SignMode::Issued | SignMode::Requested)
    }

    /// Whether the certificate may outlast who signs it.
    #[must_use]
    pub fn may_outlive_issuer(self) -> bool {
        matches!(self, SignMode::Authority | SignMode::SelfIssued)
    }
}

impl Issuance {
    /// The certificate as the authority keeps it. `draft` is what was signed, `issuer` the id of the certificate that signed it.
    #[must_use]
    pub fn certificate(&self, draft: &CertificateDraft, issuer: &PkiName, request: RequestId) -> Certificate {
        Certificate {
            serial: self.serial.clone(),
            issuer: issuer.clone(),
            role: self.role.as_ref().map(|(role, _)| role.clone()),
            name: draft.subject.get(&SubjectPart::CommonName).cloned().unwrap_or_default(),
            der: self.der.clone(),
            begins: draft.not_before,
            ends: draft.not_after,
            revoked: None,
            request,
        }
    }
}

impl PkiSystemCommand {
    /// Where, and what is done there.
    pub(crate) fn target(&self) -> (&EnvironmentName, &PkiName, (Operation, String)) {
        match self {
            PkiSystemCommand::Keep { environment, authority, .. } => {
                (environment, authority, (Operation::KeyRewrap, "keys".to_owned()))
            }
            PkiSystemCommand::NextCrl { environment, authority } => (environment, authority, PkiAction::NextCrl.endpoint()),
            PkiSystemCommand::Tidy { environment, authority } => {
                (environment, authority, PkiAction::Tidy { older_than_ms: 0 }.endpoint())
            }
        }
    }
}

impl Described for PkiCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            PkiCommand::List { environment } => (Operation::PkiList, environment.to_string(), FOLDER.to_owned()),
            PkiCommand::Of { environment, authority, ask: action } => {
                let (operation, path) = action.endpoint();
                (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
            }
        }
    }
}

impl Described for PkiSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (environment, authority, (operation, path)) = self.target();
        (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
    }
}
