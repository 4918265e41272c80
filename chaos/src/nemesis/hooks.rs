//! The operator's commands that stop and start a node. They may contain a token, so they are never printed.

use std::time::Duration;

use proto_client::v1;

use crate::{error::RunError, shell};

/// The flags that set the commands.
pub(crate) const STOP: &str = "--exec-stop";
pub(crate) const START: &str = "--exec-start";
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// In both commands, `{id}` and `{host}` are replaced with the node's id and host.
#[derive(Clone, Default)]
pub(crate) struct Hooks {
    pub(crate) stop: Option<String>,
    pub(crate) start: Option<String>,
}

impl std::fmt::Debug for Hooks {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let redacted = |command: &Option<String>| command.as_ref().map(|_| "…");
        formatter.debug_struct("Hooks").field("stop", &redacted(&self.stop)).field("start", &redacted(&self.start)).finish()
    }
}

impl Hooks {
    pub(super) async fn stop(&self, member: &v1::Member) -> Result<(), RunError> {
        run(STOP, self.stop.as_deref(), member, COMMAND_TIMEOUT).await
    }

    pub(super) async fn start(&self, member: &v1::Member) -> Result<(), RunError> {
        run(START, self.start.as_deref(), member, COMMAND_TIMEOUT).await
    }
}

/// The host part of the member's client address.
pub(super) fn host(member: &v1::Member) -> &str {
    member.client_address.rsplit_once(':').map_or("", |(host, _)| host)
}

async fn run(flag: &str, command: Option<&str>, member: &v1::Member, timeout: Duration) -> Result<(), RunError> {
    let command = command.ok_or_else(|| RunError::invalid("this fault", format!("no {flag} was given")))?;
    let line = command.replace("{id}", &member.node_id.to_string()).replace("{host}", host(member));
    let failed = |reason: String| RunError::Program { command: format!("{flag} of node {}", member.node_id), reason };
    match tokio::time::timeout(timeout, shell::line(&line)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RunError::Program { reason, .. })) => Err(failed(reason)),
        Ok(Err(error)) => Err(error),
        Err(_) => Err(failed(format!("it did not exit within {timeout:?} and was killed"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn fails(command: &str) -> String {
        let member = v1::Member { node_id: 3, client_address: "[::1]:7100".into(), ..Default::default() };
        run(STOP, Some(command), &member, Duration::from_millis(300)).await.unwrap_err().to_string()
    }

    #[tokio::test]
    async fn an_error_names_the_flag_but_never_the_command() {
        assert_eq!(fails("true hfs.token; exit 4").await, "--exec-stop of node 3: exit status: 4");
        assert_eq!(fails("echo {id} at {host} >&2; false").await, "--exec-stop of node 3: 3 at [::1]");
        assert!(fails("sleep 30 # hfs.token").await.ends_with("it did not exit within 300ms and was killed"));
        let hooks = Hooks { stop: Some("hfs.token".into()), start: None };
        assert!(!format!("{hooks:?}").contains("hfs.token"));
    }
}
