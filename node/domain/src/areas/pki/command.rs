//! What is asked of certificate authorities.

use super::authority::{Authority, CaKey, Certificate, Issuer};
use super::certificate_spec::{Draft, SubjectPart, Wish};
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
    Of { environment: EnvironmentName, authority: PkiName, ask: Box<PkiAsk> },
}

/// What is asked of one authority. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum PkiAsk {
    /// At this path below it: `certs`, `roles/web`.
    Look {
        path: String,
        lists: bool,
    },
    /// Keys and certificates of its own.
    Add {
        how: Adding,
        keys: Vec<CaKey>,
        issuers: Vec<Issuer>,
    },
    Configure(PkiTermsChange),
    /// A certificate of its own gets this name, or signs no more.
    ChangeIssuer {
        issuer: String,
        name: Option<String>,
        revokes: bool,
    },
    Delete(Unwanted),
    PutRole(PkiRole),
    Issue(Issuing),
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
pub enum Adding {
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
pub enum Unwanted {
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
pub struct PkiTermsChange {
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
pub enum Signing {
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
pub struct Issuing {
    /// By which right.
    pub signing: Signing,
    /// The role, and its version as the node knew it.
    pub role: Option<(PkiName, u64)>,
    /// The id of the certificate of the authority that signed it.
    pub issuer: PkiName,
    /// What was wished for.
    pub wish: Wish,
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
pub enum PkiUpkeep {
    /// Keys under a newer key of their environment, by id.
    Keep { environment: EnvironmentName, authority: PkiName, keys: Vec<(PkiName, Sealed)> },
    /// The list of revoked certificates is half as old as it gets.
    NextCrl { environment: EnvironmentName, authority: PkiName },
    /// Certificates have ended long ago.
    Tidy { environment: EnvironmentName, authority: PkiName },
}

impl PkiAsk {
    /// What is done, and the path of that below the authority.
    pub(crate) fn place(&self) -> (Operation, String) {
        match self {
            PkiAsk::Look { path, lists: true } => (Operation::PkiList, path.clone()),
            PkiAsk::Look { path, lists: false } => (Operation::PkiRead, path.clone()),
            PkiAsk::Add { how, .. } => how.place(),
            PkiAsk::Configure(change) => (Operation::PkiConfigure, change.paths().next().unwrap_or("config/urls").to_owned()),
            PkiAsk::ChangeIssuer { issuer, revokes: true, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}/revoke")),
            PkiAsk::ChangeIssuer { issuer, .. } => (Operation::PkiConfigure, format!("issuer/{issuer}")),
            PkiAsk::Delete(unwanted) => match unwanted {
                Unwanted::Everything => (Operation::PkiDelete, "all".to_owned()),
                Unwanted::Issuers => (Operation::PkiDelete, "root".to_owned()),
                Unwanted::Issuer(issuer) => (Operation::PkiDelete, format!("issuer/{issuer}")),
                Unwanted::Key(key) => (Operation::PkiDelete, format!("key/{key}")),
                Unwanted::Role(role) => (Operation::PkiRoleDelete, format!("roles/{role}")),
            },
            PkiAsk::PutRole(role) => (Operation::PkiRolePut, format!("roles/{}", role.name)),
            PkiAsk::Issue(issuing) => issuing.signing.place(issuing.role.as_ref().map(|(role, _)| role)),
            PkiAsk::Revoke { .. } => (Operation::PkiRevoke, "revoke".to_owned()),
            PkiAsk::Tidy { .. } => (Operation::PkiTidy, "tidy".to_owned()),
            PkiAsk::NextCrl => (Operation::PkiCrl, "crl/rotate".to_owned()),
            PkiAsk::RenameKey { key, .. } => (Operation::PkiConfigure, format!("key/{key}")),
        }
    }

    /// Paths of what else the same request changes: each takes a right of its own.
    pub(crate) fn besides(&self) -> Vec<String> {
        match self {
            PkiAsk::Configure(change) => change.paths().skip(1).map(str::to_owned).collect(),
            PkiAsk::ChangeIssuer { issuer, name: Some(_), revokes: true } => vec![format!("issuer/{issuer}")],
            _ => Vec::new(),
        }
    }

    /// As `place`, for an authority that is known. The path then says which certificate signs. It has the names of certificates and keys, even
    /// if the caller gave an id: otherwise he could get around a rule that denies him a name.
    pub(crate) fn place_at(&self, known: &Authority) -> (Operation, String) {
        if let PkiAsk::Issue(issuing) = self {
            return issuing.signing.place_by(known, issuing.role.as_ref().map(|(role, _)| role), issuing.issuer.as_str());
        }
        let (operation, path) = self.place();
        (operation, known.titled(&path))
    }
}

impl Adding {
    /// What is done, and the path of that below the authority.
    #[must_use]
    pub fn place(self) -> (Operation, String) {
        let told = |is_exported| if is_exported { "exported" } else { "internal" };
        match self {
            Adding::Root { is_exported } => (Operation::PkiCreate, format!("root/generate/{}", told(is_exported))),
            Adding::Request { is_exported } => (Operation::PkiCreate, format!("intermediate/generate/{}", told(is_exported))),
            Adding::Bundle => (Operation::PkiImport, "config/ca".to_owned()),
            Adding::Signed => (Operation::PkiImport, "intermediate/set-signed".to_owned()),
            Adding::Key { is_exported } => (Operation::PkiCreate, format!("keys/generate/{}", told(is_exported))),
            Adding::ForeignKey => (Operation::PkiImport, "keys/import".to_owned()),
        }
    }
}

impl PkiTermsChange {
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

impl Signing {
    /// What is done, and the path of that below the authority.
    #[must_use]
    pub fn place(self, role: Option<&PkiName>) -> (Operation, String) {
        let by = |start: &str| role.map_or_else(|| start.to_owned(), |role| format!("{start}/{role}"));
        match self {
            Signing::Issued => (Operation::PkiIssue, by("issue")),
            Signing::Requested => (Operation::PkiSign, by("sign")),
            Signing::Verbatim => (Operation::PkiSignAny, by("sign-verbatim")),
            Signing::Authority => (Operation::PkiSignAny, "root/sign-intermediate".to_owned()),
            Signing::SelfIssued => (Operation::PkiSignAny, "root/sign-self-issued".to_owned()),
        }
    }

    /// The same, where this certificate of the authority is to sign; if `issuer` is empty, that of the role. Another one than usual has paths of
    /// its own, as in Vault: `issuer/old/issue/server`. Nobody gets there by a right to the role alone.
    #[must_use]
    pub fn place_by(self, known: &Authority, role: Option<&PkiName>, issuer: &str) -> (Operation, String) {
        let of_role = role.and_then(|role| known.roles.get(role)).map_or("", |role| role.issuer.as_str());
        // The issuer of a role is usual only for what the role limits.
        let usual = if self.is_by_role() { of_role } else { "" };
        let signer = if issuer.is_empty() { of_role } else { issuer };
        let (operation, path) = self.place(role);
        let is_usual = known.issuer_id(signer) == known.issuer_id(usual);
        (operation, if is_usual { path } else { self.path_of(known, role, signer) })
    }

    /// The path that says by name which certificate signs.
    pub(crate) fn path_of(self, known: &Authority, role: Option<&PkiName>, issuer: &str) -> String {
        let (_, path) = self.place(role);
        format!("issuer/{}/{}", known.issuer_title(issuer), path.strip_prefix("root/").unwrap_or(&path))
    }

    /// Whether a role says what may be in the certificate.
    #[must_use]
    pub fn is_by_role(self) -> bool {
        matches!(self, Signing::Issued | Signing::Requested)
    }

    /// Whether the certificate may outlast who signs it.
    #[must_use]
    pub fn may_outlast(self) -> bool {
        matches!(self, Signing::Authority | Signing::SelfIssued)
    }
}

impl Issuing {
    /// The certificate as the authority keeps it. `draft` is what was signed, `issuer` the id of the certificate that signed it.
    #[must_use]
    pub fn certificate(&self, draft: &Draft, issuer: &PkiName, request: RequestId) -> Certificate {
        Certificate {
            serial: self.serial.clone(),
            issuer: issuer.clone(),
            role: self.role.as_ref().map(|(role, _)| role.clone()),
            name: draft.subject.get(&SubjectPart::CommonName).cloned().unwrap_or_default(),
            der: self.der.clone(),
            begins: draft.begins,
            ends: draft.ends,
            revoked: None,
            request,
        }
    }
}

impl PkiUpkeep {
    /// Where, and what is done there.
    pub(crate) fn place(&self) -> (&EnvironmentName, &PkiName, (Operation, String)) {
        match self {
            PkiUpkeep::Keep { environment, authority, .. } => (environment, authority, (Operation::KeyRewrap, "keys".to_owned())),
            PkiUpkeep::NextCrl { environment, authority } => (environment, authority, PkiAsk::NextCrl.place()),
            PkiUpkeep::Tidy { environment, authority } => (environment, authority, PkiAsk::Tidy { older_than_ms: 0 }.place()),
        }
    }
}

impl Described for PkiCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            PkiCommand::List { environment } => (Operation::PkiList, environment.to_string(), FOLDER.to_owned()),
            PkiCommand::Of { environment, authority, ask } => {
                let (operation, path) = ask.place();
                (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
            }
        }
    }
}

impl Described for PkiUpkeep {
    fn describe(&self) -> (Operation, String, String) {
        let (environment, authority, (operation, path)) = self.place();
        (operation, environment.to_string(), format!("{FOLDER}{authority}/{path}"))
    }
}
