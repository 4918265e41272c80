//! Records that an upstream server has sent the key back, which raises the alert `proxy-echo`.

use node_domain::Command;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::proxies::{ProxiesSystemCommand, Proxy};
use node_domain::command::SystemCommand;
use node_domain::ids::PrincipalName;
use node_services::request::ServiceContext;
use std::sync::Arc;
use std::time::Duration;

const RECORD_TIMEOUT: Duration = Duration::from_secs(5);

/// The call that an echo would be reported for.
pub(super) struct EchoReport {
    pub(super) services: Arc<ServiceContext>,
    pub(super) proxy: Arc<Proxy>,
    pub(super) caller: PrincipalName,
    /// The number of the call's audit record.
    pub(super) record: u64,
}

impl EchoReport {
    /// Waits for the record. The response is masked in any case, so it continues even if that fails.
    pub(super) async fn submit(self) {
        let EchoReport { services, proxy, caller, record } = self;
        metrics::counter!("holdfast_proxy_echoes_total").increment(1);
        let view = services.view();
        if !view.state.is_proxy_echo_due(&proxy.environment, &proxy.name, view.state.stamp()) {
            return;
        }
        drop(view);
        let echo =
            ProxiesSystemCommand::RecordEcho { environment: proxy.environment.clone(), name: proxy.name.clone(), caller, record };
        let command = Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::Proxies(echo))));
        let error = match services.submit_system("proxy", command, RECORD_TIMEOUT).await {
            Ok((decided, _)) => decided.answer.err().map(|rejection| rejection.to_string()),
            Err(lost) => Some(lost.to_string()),
        };
        if let Some(error) = error {
            tracing::warn!(record, error, "the key was masked in the response to a proxy call, but no alert could be raised");
        }
    }
}
