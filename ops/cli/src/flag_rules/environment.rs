//! Which commands `-e` applies to. Any other command refuses it, so that nobody takes its result to be limited to an environment.
//! `HOLDFAST_ENV` and the profile are defaults for the commands that need one, and are never refused.

use super::Invocation;

/// Commands, and groups of commands, that work in an environment.
const IN_ENVIRONMENT: &[&str] = &[
    "agent",
    "audit access",
    "audit query",
    "audit retention delete",
    "audit retention put",
    "audit totals",
    "change require",
    "change rule delete",
    "check",
    "connection",
    "copy",
    "creds",
    "detect canary create",
    "detect canary delete",
    "diff",
    "edit",
    "expiry status",
    "export",
    "exposure",
    "get",
    "import",
    "init",
    "lease",
    "ls",
    "pipeline put",
    "pki",
    "posture",
    "proxy",
    "put",
    "rm",
    "rotate",
    "route",
    "run",
    "scan consent",
    "secret",
    "session start",
    "snapshot restore",
    "ssh",
    "store",
    "template",
    "transit",
    "watch",
];

/// Commands in which `-e` is the default for some arguments, while others name another environment.
const MIXING: &[&str] = &["agent", "check", "copy", "diff", "run", "secret copy", "session start", "template"];
/// The same, if they have several paths.
const MIXING_PATHS: &[&str] = &["export", "scan"];
/// Groups of commands that have `--bind-env`.
const WITH_BIND_ENV: &[&str] = &["cert-role", "issuer", "machine", "token", "user"];

impl Invocation<'_> {
    pub(super) fn unused_environment(&self) -> Option<String> {
        let command = self.path.join(" ");
        if !self.has_global("env") || self.is_among(IN_ENVIRONMENT) || (command == "scan" && self.holds("own")) {
            return None;
        }
        let advice = match self.path.first().copied() {
            _ if self.argument("bind-env").is_some() => "To limit the tokens to an environment, use --bind-env",
            _ if self.is_among(WITH_BIND_ENV) => "Omit it. The commands that set what a token may do have --bind-env",
            Some("pipeline") => "Omit it: the pipeline sets the environment",
            _ if command == "scan" => "Omit it, or add --own",
            _ => "Omit it; --help shows which arguments select what the command covers",
        };
        Some(format!("--env has no effect on `holdfast {command}`, so nothing was done. {advice}"))
    }

    /// Whether `-e` would have no effect if a path named another environment.
    pub(crate) fn has_one_environment(&self) -> bool {
        let paths =
            self.command.get_arguments().filter(|argument| argument.is_positional() || argument.get_long() == Some("prefix"));
        let count: usize =
            paths.filter_map(|argument| self.matches.get_raw(argument.get_id().as_str())).map(Iterator::count).sum();
        !self.is_among(MIXING) && (count < 2 || !self.is_among(MIXING_PATHS))
    }

    fn is_among(&self, commands: &[&str]) -> bool {
        commands.iter().any(|command| self.path.starts_with(&Vec::from_iter(command.split(' '))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_command_exists() {
        let root = crate::cli::command();
        for listed in [IN_ENVIRONMENT, MIXING, MIXING_PATHS, WITH_BIND_ENV].concat() {
            assert!(listed.split(' ').try_fold(&root, |command, name| command.find_subcommand(name)).is_some(), "{listed}");
        }
    }
}
