//! Workloads, and the admissions that let them approve.

use super::Grantee;
use crate::areas::pipelines::PRINCIPAL_PREFIX;
use crate::identity::pipeline_path;
use crate::ids::{Accessor, IdentityName, PrincipalName, Stamp};
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// A source of tokens that do not show which person uses them. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Workload {
    /// A machine (AppRole).
    Machine(IdentityName),
    /// A JWT, Kubernetes or cloud role.
    Issuer(IdentityName),
    /// A certificate role.
    CertRole(IdentityName),
    /// A pipeline.
    Pipeline(IdentityName),
    /// A token that is an orphan or has another name than its creator, unless the root token created it.
    Token(Accessor),
}

/// What a workload was allowed to approve, and under which definition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// How it was admitted.
    pub source: AdmissionSource,
    /// A digest of the settings that decide who can log in, and of the rules that deny approving.
    pub login: [u8; 32],
    /// A digest of each admitted permission. The workload may have fewer, but no others.
    pub permissions: BTreeSet<[u8; 32]>,
    /// Who created a machine or its secret ids. They stay tied to it after those secret ids are gone.
    pub creators: Vec<PrincipalName>,
    /// Earlier logins are not admitted, because they may come from other settings.
    pub logins_from: Stamp,
    /// Whether someone changed who can log in. Undoing that does not renew the admission, because they may have kept a token.
    pub has_lapsed: bool,
}

/// How a workload was admitted. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdmissionSource {
    /// Two people or the root token confirmed it.
    Confirmation,
    /// The root token gave it the permission to approve.
    RootDefinition,
    /// It could approve when the cluster was migrated to a release with admissions.
    Upgrade,
}

impl Workload {
    /// Parses `KIND/NAME`.
    ///
    /// # Errors
    /// When the kind is unknown or the name is invalid.
    pub fn parse(text: &str) -> Result<Workload, Rejection> {
        match text.split_once('/') {
            Some(("machine", name)) => Ok(Workload::Machine(IdentityName::parse(name)?)),
            Some(("issuer", name)) => Ok(Workload::Issuer(IdentityName::parse(name)?)),
            Some(("cert-role", name)) => Ok(Workload::CertRole(IdentityName::parse(name)?)),
            Some(("pipeline", name)) => Ok(Workload::Pipeline(IdentityName::parse(name)?)),
            Some(("token", accessor)) => Ok(Workload::Token(Accessor::parse(accessor)?)),
            _ => Err(Rejection::invalid(
                "name a user, or a workload as machine/NAME, issuer/NAME, cert-role/NAME, pipeline/NAME or token/ACCESSOR",
            )),
        }
    }

    /// The machine, role or pipeline that a principal is named after. The role may be one for people.
    pub(crate) fn from_principal(principal: &PrincipalName) -> Option<Workload> {
        if let Some(name) = principal.as_str().strip_prefix(PRINCIPAL_PREFIX) {
            return IdentityName::parse(name).ok().map(Workload::Pipeline);
        }
        match Grantee::from_principal(principal)? {
            Grantee::Machine(name) => Some(Workload::Machine(name)),
            Grantee::Issuer(name) => Some(Workload::Issuer(name)),
            Grantee::CertRole(name) => Some(Workload::CertRole(name)),
            Grantee::User(_) | Grantee::Entity(_) | Grantee::Group(_) => None,
        }
    }

    /// The workload as a holder of policies. Pipelines and tokens cannot be granted any.
    pub(crate) fn grantee(&self) -> Option<Grantee> {
        match self {
            Workload::Machine(name) => Some(Grantee::Machine(name.clone())),
            Workload::Issuer(name) => Some(Grantee::Issuer(name.clone())),
            Workload::CertRole(name) => Some(Grantee::CertRole(name.clone())),
            Workload::Pipeline(_) | Workload::Token(_) => None,
        }
    }

    /// The path on which the `identities` capability is checked for this workload.
    #[must_use]
    pub fn subject(&self) -> String {
        match self {
            Workload::Machine(name) | Workload::Issuer(name) | Workload::CertRole(name) => name.to_string(),
            Workload::Pipeline(name) => pipeline_path(name.as_str()),
            Workload::Token(_) => self.to_string(),
        }
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Workload::Machine(name) => write!(formatter, "machine/{name}"),
            Workload::Issuer(name) => write!(formatter, "issuer/{name}"),
            Workload::CertRole(name) => write!(formatter, "cert-role/{name}"),
            Workload::Pipeline(name) => write!(formatter, "pipeline/{name}"),
            Workload::Token(accessor) => write!(formatter, "token/{accessor}"),
        }
    }
}
