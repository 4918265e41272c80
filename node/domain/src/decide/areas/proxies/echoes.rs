//! The alert about an upstream server that sends the key back. Masking catches only known encodings, so such an endpoint may leak it.

use crate::areas::proxies::{ProxiesSystemCommand, proxy_path};
use crate::decide::{CommandReply, Context, DecideResult, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::{EnvironmentName, IdentityName, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::state::State;

impl State {
    /// Whether a node should report an echo from this proxy. It need not if one was recorded within the last minute.
    #[must_use]
    pub fn is_proxy_echo_due(&self, environment: &EnvironmentName, name: &IdentityName, now: Stamp) -> bool {
        let earlier = self.guard.outbox.find_duplicate(AlertKind::ProxyEcho, &alert_subject(environment, name), now);
        earlier.is_none_or(|alert| alert.last.plus_ms(limits::PROXY_ECHO_INTERVAL_MS) <= now)
    }
}

pub(in crate::decide::areas) fn system_command(
    state: &State,
    context: &Context,
    system_command: &ProxiesSystemCommand,
) -> DecideResult {
    let ProxiesSystemCommand::RecordEcho { environment, name, caller, record } = system_command;
    let subject = proxy_path(name.as_str());
    let mut events = vec![Event::Observed { operation: Operation::ProxyEcho, environment: Some(environment.clone()), subject }];
    // The proxy may have been deleted since the call, which does not make the echo harmless.
    if state.is_proxy_echo_due(environment, name, context.stamp) {
        let text = format!(
            "the upstream server of proxy {name} in {environment} sent the key back, in its response to {caller} (record {record}). \
             It was masked, but another encoding might not be: remove that endpoint from the proxy's rules, and rotate the key if the \
             call was not expected"
        );
        events.extend(alert(state, AlertKind::ProxyEcho, Severity::Warning, &alert_subject(environment, name), text));
    }
    Ok((events, CommandReply::Done))
}

fn alert_subject(environment: &EnvironmentName, name: &IdentityName) -> String {
    format!("{environment}:{}", proxy_path(name.as_str()))
}
