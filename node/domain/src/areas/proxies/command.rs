//! Client and system commands for proxies.

use super::{FOLDER, Origin, ProxyRequest, ProxySettings, proxy_path};
use crate::areas::Described;
use crate::ids::{EnvironmentName, IdentityName, PrincipalName, SecretPath};
use crate::operation::Operation;
use serde::{Deserialize, Serialize};

/// Commands from authenticated clients. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProxiesCommand {
    Put {
        environment: EnvironmentName,
        name: IdentityName,
        secret: SecretPath,
        settings: Box<ProxySettings>,
    },
    Read {
        environment: EnvironmentName,
        name: IdentityName,
    },
    List {
        environment: EnvironmentName,
    },
    Delete {
        environment: EnvironmentName,
        name: IdentityName,
    },
    /// Records one call, and is answered with `CommandReply::Proxy`. It is refused if `origin` is set and the proxy has another.
    Use {
        environment: EnvironmentName,
        name: IdentityName,
        request: ProxyRequest,
        origin: Option<Origin>,
    },
}

/// Commands that a node issues. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ProxiesSystemCommand {
    /// The response to the call with the audit record `record` contained the key. Ask `State::is_proxy_echo_due` first.
    RecordEcho { environment: EnvironmentName, name: IdentityName, caller: PrincipalName, record: u64 },
}

impl Described for ProxiesCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (operation, environment, name) = match self {
            ProxiesCommand::List { environment } => return (Operation::ProxyList, environment.to_string(), FOLDER.to_owned()),
            ProxiesCommand::Put { environment, name, .. } => (Operation::ProxyPut, environment, name),
            ProxiesCommand::Read { environment, name } => (Operation::ProxyRead, environment, name),
            ProxiesCommand::Delete { environment, name } => (Operation::ProxyDelete, environment, name),
            ProxiesCommand::Use { environment, name, .. } => (Operation::SecretUse, environment, name),
        };
        (operation, environment.to_string(), proxy_path(name.as_str()))
    }
}

impl Described for ProxiesSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let ProxiesSystemCommand::RecordEcho { environment, name, .. } = self;
        (Operation::ProxyEcho, environment.to_string(), proxy_path(name.as_str()))
    }
}
