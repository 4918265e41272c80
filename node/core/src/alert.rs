//! Alerts that a node raises by itself. Each says what is wrong, and which section of the manual helps.

use crate::engine::Engine;
use node_domain::command::SystemCommand;
use node_domain::guard::{AlertKind, GuardSystemCommand, Severity, with_manual};
use node_domain::ids::SecretPath;
use node_domain::{Command, State};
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
        self.raise_for_secrets(Vec::new(), engine, source).await
    }

    /// Like [`raise`](Self::raise), and stores which secrets the alert reports.
    pub async fn raise_for_secrets(self, secrets: Vec<SecretPath>, engine: &Engine, source: &str) -> bool {
        let subject = self.subject.clone();
        let command = self.command_for_secrets(secrets, &engine.view().state);
        let raised = engine.submit_system(source, command, TIMEOUT).await;
        raised.inspect_err(|lost| tracing::warn!(%lost, subject, "could not raise an alert; retrying")).is_ok()
    }

    /// The command that raises the alert, in a form that every member of the cluster in `state` can decode.
    pub fn command(self, state: &State) -> Command {
        self.command_for_secrets(Vec::new(), state)
    }

    fn command_for_secrets(self, secrets: Vec<SecretPath>, state: &State) -> Command {
        let NodeAlert { kind, severity, subject, text, manual } = self;
        let mut message = with_manual(&text, &format!("operate/{manual}"));
        message.facts.secrets = secrets;
        let raise = if state.has_typed_facts() {
            GuardSystemCommand::RaiseWithFacts { kind, severity, subject, message }
        } else {
            GuardSystemCommand::Raise { kind, severity, subject, text: message.text }
        };
        Command::System(Box::new(SystemCommand::Guard(raise)))
    }
}
