//! Proxy events.

use super::Proxy;
use crate::areas::Recorded;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, SecretId, SecretPath};
use crate::operation::Operation;
use crate::record::AuditTarget;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A proxy event. `subject` is the subject of its audit record. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProxiesEvent {
    Put {
        subject: String,
        proxy: Arc<Proxy>,
    },
    Deleted {
        subject: String,
        environment: EnvironmentName,
        name: IdentityName,
    },
    SecretUsed(SecretUse),
    /// A restore has narrowed or paused the proxy. Unlike `Put`, it leaves the owner alone.
    Restricted {
        subject: String,
        proxy: Arc<Proxy>,
    },
}

/// One call through a proxy. Its actor has not seen the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretUse {
    /// The environment of the proxy and its secret.
    pub environment: EnvironmentName,
    /// The secret's path at that time.
    pub path: SecretPath,
    /// The secret.
    pub secret: SecretId,
    /// The version that was sent.
    pub version: u64,
    /// The proxy's name.
    pub proxy: IdentityName,
    /// The request's HTTP method.
    pub method: String,
    /// The rule that allowed the request.
    pub rule: String,
    /// Whose allowance the call counts against, if the proxy has a rate limit.
    pub allowance: Option<PrincipalName>,
}

impl Recorded for ProxiesEvent {
    fn operation(&self) -> Operation {
        match self {
            ProxiesEvent::Put { .. } | ProxiesEvent::Restricted { .. } => Operation::ProxyPut,
            ProxiesEvent::Deleted { .. } => Operation::ProxyDelete,
            ProxiesEvent::SecretUsed(_) => Operation::SecretUse,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let (environment, subject) = match self {
            ProxiesEvent::SecretUsed(used) => {
                return AuditTarget::secret(&used.environment, &used.path, used.secret, used.version);
            }
            ProxiesEvent::Put { subject, proxy } | ProxiesEvent::Restricted { subject, proxy } => (&proxy.environment, subject),
            ProxiesEvent::Deleted { subject, environment, .. } => (environment, subject),
        };
        AuditTarget { environment: environment.as_str(), ..AuditTarget::system(subject) }
    }

    /// A use changes only counters outside the digest. So it has no receipt, and a repeated request gets a record of its own.
    fn is_change(&self) -> bool {
        !matches!(self, ProxiesEvent::SecretUsed(_))
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }
}
