//! Builds clients for the configured cluster.

use std::{path::Path, time::Duration};

use proto_client::{Client, ClientConfig, Identity};
use proto_text::normalize_newlines;
use zeroize::Zeroizing;

use super::{Session, state_home, timelines};
use crate::{exit::Failure, input};

/// The time limit of work that grows with the stored data, once a node has accepted it.
pub(crate) const LONG_TIMEOUT: Duration = Duration::from_secs(3600);
/// How long a call waits for rate limits, unless the user has set a timeout.
const RATE_LIMIT_TIMEOUT: Duration = Duration::from_secs(60);

impl Session {
    /// A client for the cluster.
    pub(crate) async fn client(&self) -> Result<Client, Failure> {
        if !self.has_address && self.ca_file.is_none() {
            let hint = "run `holdfast login URL`, or set HOLDFAST_CONFIG to the client.toml that `holdfastd dev` or `holdfastd kit` wrote";
            return Err(Failure::usage("cannot use the connection settings", "no server is configured", hint));
        }
        self.client_for(&self.addresses).await
    }

    /// Whether the addresses come from `--addr` or its variable, not from a profile.
    pub(crate) fn has_address_flag(&self) -> bool {
        !self.flags.addr.is_empty()
    }

    /// A client for calls whose work grows with the stored data.
    pub(crate) async fn client_for_long_calls(&self) -> Result<Client, Failure> {
        let client = self.client().await?;
        Ok(if self.has_explicit_timeout() { client } else { client.with_attempt_timeout(LONG_TIMEOUT) })
    }

    /// Builds a client for `addresses`, with all other settings unchanged.
    pub(crate) async fn client_for(&self, addresses: &[String]) -> Result<Client, Failure> {
        let mut config = ClientConfig::new(addresses.iter().cloned());
        config.token.clone_from(&self.token);
        config.timeout = self.timeout;
        config.server_name.clone_from(&self.server_name);
        config.ca_pem = self.ca_pem()?;
        if let Some((certificate, key)) = &self.certificate {
            config.identity = Some(Identity { certificate_pem: read_pem(certificate)?, key_pem: Zeroizing::new(read_pem(key)?) });
        }
        let out = self.out.clone();
        let cluster = config.ca_pem.clone().unwrap_or_else(|| self.login_name().into_bytes());
        let known = timelines::load_known(state_home().as_deref(), &cluster);
        let client = Client::connect(config).await?.with_timelines(known).with_warning_handler(move |warning| out.warn(warning));
        let client = client.with_rate_limit_timeout(if self.has_explicit_timeout() { self.timeout } else { RATE_LIMIT_TIMEOUT });
        let client = if self.yes { client.accepting_risks(proto_client::v1::RiskKind::ALL) } else { client };
        Ok(self.out.edits.iter().fold(client, |client, log| client.with_edit_observer(log.clone())))
    }

    /// Reads the configured CA certificates, if any.
    pub(crate) fn ca_pem(&self) -> Result<Option<Vec<u8>>, Failure> {
        self.ca_file.as_deref().map(read_pem).transpose()
    }
}

/// Reads a PEM file, normalizing its text encoding and line endings.
pub(super) fn read_pem(path: &Path) -> Result<Vec<u8>, Failure> {
    input::read_text_file(path).map(|text| normalize_newlines(&text).into_bytes())
}
