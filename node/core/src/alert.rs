//! Alerts that a node raises by itself. Each says what is wrong, and which section of the manual helps.

use crate::engine::Engine;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::guard::{AlertKind, GuardSystemCommand, Severity};
use std::time::Duration;

/// How long an alert may take to commit.
const TIMEOUT: Duration = Duration::from_secs(30);

/// An alert before it is raised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeAlert {
    pub kind: AlertKind,
    pub severity: Severity,
    pub subject: String,
    pub text: String,
    /// Page and section below `ops/docs/operate`.
    pub manual: &'static str,
}

impl NodeAlert {
    /// Submits the alert, and returns whether the cluster decided on it. `source` is the part of this node that the record names.
    pub async fn raise(self, engine: &Engine, source: &str) -> bool {
        let subject = self.subject.clone();
        let raised = engine.submit_system(source, self.command(), TIMEOUT).await;
        raised.inspect_err(|lost| tracing::warn!(%lost, subject, "could not raise an alert; retrying")).is_ok()
    }

    /// The command that raises the alert.
    pub fn command(self) -> Command {
        let NodeAlert { kind, severity, subject, text, manual } = self;
        let text = node_domain::guard::with_manual(&text, &format!("operate/{manual}"));
        Command::System(Box::new(SystemCommand::Guard(GuardSystemCommand::Raise { kind, severity, subject, text })))
    }
}
