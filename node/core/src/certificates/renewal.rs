//! Determines how each certificate of a node is renewed, and the progress of a CA replacement.

use super::{Validity, certificates, describe_expiry};
use proto::tls::KIT_CA_NAME;
use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

pub(super) const PEER: &str = "certificate-peer";
pub(super) const CLIENT: &str = "certificate-client";
pub(super) const PUBLIC: &str = "certificate-public";
pub(super) const CA: &str = "certificate-authority";

/// A step of the replacement of the cluster's CA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaStep {
    /// Nodes and clients trust a new CA beside the old one.
    Prepare,
    /// The nodes have certificates of the new CA.
    Switch,
    /// The old CA is no longer trusted.
    Finish,
}

impl CaStep {
    /// The step's name as an argument of `--replace-ca`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            CaStep::Prepare => "prepare",
            CaStep::Switch => "switch",
            CaStep::Finish => "finish",
        }
    }
}

/// How the kit renews a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KitAction {
    /// It issues new certificates for the nodes.
    Renew,
    /// It takes this step of replacing the CA.
    ReplaceCa(CaStep),
}

/// How the certificates in use are renewed, by their names in health.
#[derive(Clone, Debug, Default)]
pub struct Renewal {
    automatic: Vec<&'static str>,
    from_kit: Vec<&'static str>,
    /// The step of an unfinished replacement that this node has loaded.
    pub ca_step: Option<CaStep>,
}

impl Renewal {
    /// `automatic` names the certificates that have a successor.
    pub(super) fn new(ca: &[u8], peer: &[u8], client: &[u8], automatic: Vec<&'static str>) -> Renewal {
        let issuers = |pem: &[u8]| certificates("tls", pem).unwrap_or_default().iter().filter_map(kit_issuer).collect::<Vec<_>>();
        let files = [(PEER, peer), (CLIENT, client), (CA, peer)];
        let from_kit = files.into_iter().filter(|(_, pem)| !issuers(pem).is_empty()).map(|(name, _)| name).collect();
        let ca_step = match (issuers(ca).as_slice(), issuers(peer).first()) {
            ([old, .., new], Some(own)) if old != new => Some(if own == new { CaStep::Switch } else { CaStep::Prepare }),
            _ => None,
        };
        Renewal { automatic, from_kit, ca_step }
    }

    /// Whether the node has this certificate's successor.
    #[must_use]
    pub fn is_automatic(&self, name: &str) -> bool {
        self.automatic.contains(&name)
    }

    /// Whether this is a certificate for clients that another CA than the kit's issued.
    #[must_use]
    pub fn is_external(&self, name: &str) -> bool {
        !self.is_automatic(name) && (name == PUBLIC || (name == CLIENT && self.from_kit == [PEER, CA]))
    }

    /// Whether someone has to act: the certificate expires soon, or it is the CA and its replacement is unfinished.
    #[must_use]
    pub fn is_due(&self, name: &str, left: Validity) -> bool {
        /// Every client needs a new CA, so a month's notice is not enough.
        const CA_NOTICE_DAYS: f64 = 180.0;
        left.expires_soon() || (name == CA && (self.ca_step.is_some() || left.days <= CA_NOTICE_DAYS.min(left.total_days / 4.0)))
    }

    /// The state of a certificate, for people.
    #[must_use]
    pub fn describe(&self, name: &str, left: Validity) -> String {
        let expires = describe_expiry(left.days);
        match self.ca_step {
            Some(step) if name == CA => format!("{expires}; its replacement has reached the step {}", step.name()),
            _ if self.is_automatic(name) => format!("{expires}, and renews itself"),
            _ if self.is_external(name) => format!("{expires}, and is from another CA"),
            _ => expires,
        }
    }

    /// The renewal command, to run on the host that has the kit (bootstrap bundle). `None` for a certificate from another CA.
    #[must_use]
    pub fn command(&self, name: &str) -> Option<String> {
        Some(match self.kit_action(name)? {
            KitAction::Renew => "holdfastd kit --out kit --renew --auto-renew on".to_owned(),
            KitAction::ReplaceCa(step) => format!("holdfastd kit --out kit --replace-ca {}", step.name()),
        })
    }

    /// What [`command`](Self::command) does.
    #[must_use]
    pub fn kit_action(&self, name: &str) -> Option<KitAction> {
        let action = match self.ca_step {
            _ if name != CA => KitAction::Renew,
            Some(CaStep::Prepare) => KitAction::ReplaceCa(CaStep::Switch),
            Some(CaStep::Switch) => KitAction::ReplaceCa(CaStep::Finish),
            Some(CaStep::Finish) | None => KitAction::ReplaceCa(CaStep::Prepare),
        };
        self.from_kit.contains(&name).then_some(action)
    }
}

/// The name of the certificate's issuer, if that is a CA which a kit generated.
pub(crate) fn kit_issuer(certificate: &CertificateDer<'_>) -> Option<String> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let name = parsed.issuer().iter_common_name().next()?.as_str().ok()?;
    name.starts_with(KIT_CA_NAME).then(|| name.to_owned())
}
