//! Commands about the CLI itself: shell completion, manual pages, version and exit codes.

use std::path::PathBuf;

use clap::Args;
use clap_complete::env::Shells;
use serde_json::json;

use crate::{exit::Failure, settings::Session};

/// The environment variable that a shell's completion script sets when it requests completions.
pub(crate) const COMPLETE_VARIABLE: &str = "HOLDFAST_COMPLETE";

const COMPLETION_EXAMPLES: &str = "\
Examples:
  source <(holdfast completion bash)                in ~/.bashrc; likewise for zsh
  holdfast completion fish | source                 in ~/.config/fish/config.fish
  holdfast completion bash > /etc/bash_completion.d/holdfast

Environments, folders and secrets are completed, too: `holdfast` asks the cluster for their names, which the audit log records.";

#[derive(clap::Subcommand)]
pub(crate) enum Command {
    /// Print the completion script of a shell.
    Completion(Completion),
    /// Write the manual pages to a folder.
    Man(Man),
    /// Print the version.
    Version,
    /// Explain the exit codes.
    #[command(name = "exit-codes", long_about = crate::exit::TABLE)]
    ExitCodes,
}

impl Command {
    pub(crate) fn run(self, session: &Session, tree: fn() -> clap::Command) -> Result<(), Failure> {
        match self {
            Command::Completion(command) => command.run(session),
            Command::Man(command) => command.run(session, tree()),
            Command::Version => version(session),
            Command::ExitCodes => session.out.text(&format!("{}\n", crate::exit::TABLE)),
        }
    }
}

/// Prints the completion script of a shell.
#[derive(Args)]
#[command(after_help = COMPLETION_EXAMPLES)]
pub(crate) struct Completion {
    /// bash, elvish, fish, powershell or zsh.
    shell: clap_complete::Shell,
}

impl Completion {
    pub(crate) fn run(self, session: &Session) -> Result<(), Failure> {
        let mut script = Vec::new();
        let shells = Shells::builtins();
        let shell = shells.completer(&self.shell.to_string()).expect("every shell that can be named can be completed");
        shell.write_registration(COMPLETE_VARIABLE, "holdfast", "holdfast", "holdfast", &mut script)?;
        session.out.raw(&script)
    }
}

/// Writes the manual pages.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast man /usr/local/share/man/man1")]
pub(crate) struct Man {
    /// An existing folder; each command gets a page.
    folder: PathBuf,
}

impl Man {
    pub(crate) fn run(self, session: &Session, tree: clap::Command) -> Result<(), Failure> {
        let written = clap_mangen::generate_to(tree, &self.folder);
        written.map_err(|error| Failure::io(format!("cannot write the manual to {}", self.folder.display()), &error))?;
        session.out.note(&format!("the manual is in {}", self.folder.display()));
        Ok(())
    }
}

/// Prints the version.
fn version(session: &Session) -> Result<(), Failure> {
    let version = env!("CARGO_PKG_VERSION");
    session.out.show(&json!({ "version": version }), |out| writeln!(out, "holdfast {version}"))
}
