//! Rejects command lines in which a flag would be silently ignored.
//!
//! clap rejects a repeated flag, but not a global one given before and after the command, nor a repeated key in a `NAME=VALUE`
//! flag. It also skips `requires` when the required flag conflicts with one that is present, and cannot express a dependency on a
//! flag's value. Those cases are checked here.

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgMatches, Command, error::ErrorKind, parser::ValueSource};

mod environment;
#[cfg(test)]
mod tests;

/// Flags that have an effect only together with others.
struct Dependency {
    command: &'static str,
    flags: &'static [&'static str],
    /// One of these must hold: `name` (it is given), `name=value`, or either with `!` in front for the opposite.
    any_of: &'static [&'static str],
    /// Completes "--flag has no effect …".
    when: &'static str,
}

impl Dependency {
    fn applies_to(&self, command: &str) -> bool {
        self.command == command || (self.command == SCHEDULE && command == "rotate schedule update")
    }
}

/// Its rules also apply to `rotate schedule update`, which has the same flags.
const SCHEDULE: &str = "rotate schedule create";

const fn needs(
    command: &'static str,
    flags: &'static [&'static str],
    any_of: &'static [&'static str],
    when: &'static str,
) -> Dependency {
    Dependency { command, flags, any_of, when }
}

const DEPENDENCIES: &[Dependency] = &[
    needs("audit query", &["names"], &["format=csv"], "without --format csv"),
    needs("alert sink put", &["from", "to", "tls", "user", "oauth-token-url"], &["smtp"], "without --smtp"),
    needs("alert sink put", &["oauth-client-id", "oauth-scope"], &["oauth-token-url"], "without --oauth-token-url"),
    needs(
        "alert sink put",
        &["secret-stdin"],
        &["webhook", "user", "slack", "teams", "pagerduty"],
        "without --webhook, --slack, --teams, --pagerduty, or --smtp and --user",
    ),
    needs("alert sink put", &["events-url"], &["pagerduty"], "without --pagerduty"),
    needs(
        "audit verify",
        &["keys", "policy"],
        &["proof", "checkpoint", "report", "readers"],
        "without --proof, --checkpoint, --report or --readers",
    ),
    needs("audit verify", &["controls"], &["report"], "without --report"),
    needs("audit verify", &["readers"], &["bundle"], "without --bundle"),
    needs("check", &["overwrite"], &["write-example"], "without --write-example"),
    needs("cluster invite", &["port", "peer-port", "zone", "set", "id", "learner"], &["host"], "without --host"),
    needs("cluster standby invite", &["port", "peer-port", "zone", "set", "id", "learner"], &["host"], "without --host"),
    needs(
        "install",
        &["port", "peer-port", "zone", "set", "admin", "backup-to", "public-url", "public-certificate", "kit"],
        &["host"],
        "without --host",
    ),
    needs(
        "install",
        &[
            "take-over",
            "test-copy",
            "out",
            "at",
            "at-seq",
            "name",
            "epoch",
            "no-reapply",
            "allow-earlier-seal",
            "accept-state-mismatch",
            "unseal-stdin",
            "dry-run",
        ],
        &["restore"],
        "without --restore",
    ),
    needs("install", &["restore"], &["take-over", "test-copy"], "without --take-over or --test-copy"),
    needs("cert-role update", &["reason"], &["propose"], "without --propose"),
    needs("entity update", &["reason"], &["propose"], "without --propose"),
    needs("group update", &["reason"], &["propose"], "without --propose"),
    needs("issuer update", &["reason"], &["propose"], "without --propose"),
    needs("machine update", &["reason"], &["propose"], "without --propose"),
    needs("policy delete", &["reason"], &["propose"], "without --propose"),
    needs("policy put", &["reason"], &["propose"], "without --propose"),
    needs("policy review", &["pending", "out"], &["show"], "without --show"),
    needs("policy review", &["reason"], &["keep", "remove"], "without --keep or --remove"),
    needs("policy update", &["reason"], &["propose"], "without --propose"),
    needs("user update", &["reason"], &["propose"], "without --propose"),
    needs("cluster standby failback", &["ticket"], &["out"], "without --out"),
    needs("cluster standby failback", &["out"], &["ticket"], "without --ticket"),
    needs("cluster standby promote", &["wait"], &["i-accept-loss"], "without --i-accept-loss"),
    needs("break-glass activate", &["out"], &["!output=raw"], "with -o raw, which prints the token"),
    needs("break-glass request", &["out"], &["!output=raw"], "with -o raw, which prints the token"),
    needs("detect replay", &["threshold", "window", "factor", "learning"], &["rule"], "without --rule"),
    needs("export", &["env"], &["!all", "prefix"], "with --all. For one environment, use --prefix NAME"),
    needs("group put", &["issuer", "mount"], &["alias"], "without --alias"),
    needs("group put", &["alias"], &["issuer", "mount"], "without --issuer or --mount"),
    needs("import", &["env"], &["!all"], "with --all, because the file names its environments"),
    needs("audit access", &["full-replay"], &["at", "since", "until"], "without --at, --since or --until"),
    needs("audit inventory", &["full-replay"], &["at", "since", "until"], "without --at, --since or --until"),
    needs("issuer put", &["identity", "tenant"], &["cloud"], "without --cloud"),
    needs("issuer put", &["glob"], &["bound-claim"], "without --bound-claim"),
    needs("login", &["secret-id-file"], &["machine"], "without --machine"),
    needs("login", &["issuer"], &["jwt-file", "cloud"], "without --jwt-file or --cloud"),
    needs("login", &["audience"], &["cloud"], "without --cloud"),
    needs("login", &["jwt-file", "cloud"], &["issuer"], "without --issuer"),
    needs("login", &["out"], &["!output=raw"], "with -o raw, which prints the token"),
    needs("offboard", &["emergency"], &["rotate"], "without --rotate"),
    needs("offboard", &["only"], &["revoke", "pause", "transfer-to"], "without --revoke, --pause or --transfer-to"),
    needs(
        "offboard",
        &["exclude"],
        &["revoke", "pause", "transfer-to", "rotate"],
        "without --revoke, --pause, --transfer-to or --rotate",
    ),
    needs("operator init", &["threshold"], &["shares"], "without --shares"),
    needs("operator rekey", &["threshold"], &["shares"], "without --shares"),
    needs("pipeline begin", &["env-file", "only", "allow", "optional", "keep-case", "unmasked"], &["export"], "without --export"),
    needs("pipeline deploy", &["jwt-file", "audience"], &["pipeline"], "without --pipeline"),
    needs("snapshot verify", &["unseal-stdin", "server-config"], &["seal-file"], "without --seal-file"),
    needs("put", &["remove"], &["patch"], "without --patch"),
    needs("secret put", &["remove"], &["patch"], "without --patch"),
    needs(SCHEDULE, &["time-zone"], &["cron", "window", "every=monthly"], "without --cron, --window or --every monthly"),
    needs(SCHEDULE, &["second-user"], &["strategy=two-users"], "without --strategy two-users"),
    needs(SCHEDULE, &["classes"], &["!generate", "generate=password"], "unless a password is generated"),
    needs(SCHEDULE, &["value-prefix", "alphabet"], &["!generate", "generate=token"], "unless a token is generated"),
    needs(SCHEDULE, &["length"], &["!generate", "generate=password", "generate=token"], "on a key or certificate"),
    needs(SCHEDULE, &["ca", "days"], &["!generate", "generate=tls"], "unless a certificate is generated"),
    needs(SCHEDULE, &["name"], &["!generate", "generate=tls", "generate=ssh-key"], "on a password or token"),
    needs("route delete", &["wait"], &["remove-copies"], "without --remove-copies"),
    needs("route put", &["type", "tag", "field", "on-delete"], &["to"], "without --to"),
    needs("route put", &["stale-max", "once"], &["from"], "without --from"),
    needs("route put", &["wait"], &["once"], "without --once"),
    needs("run", &["signal", "stop-timeout", "splay"], &["watch"], "without --watch"),
    needs("scan", &["prefix"], &["own"], "without --own"),
    needs("template", &["mode", "owner", "group", "exec", "watch"], &["out"], "without --out"),
    needs("template", &["exec-timeout"], &["exec"], "without --exec"),
    needs("token create", &["proxy"], &["use-only"], "without --use-only"),
    needs("token create", &["max-ttl"], &["renewable", "!ttl"], "on a token with --ttl that cannot be renewed. Add --renewable"),
];

/// The command that a command line selects, with its arguments.
pub(crate) struct Invocation<'a> {
    pub(crate) path: Vec<&'a str>,
    pub(crate) command: &'a Command,
    pub(crate) matches: &'a ArgMatches,
}

impl<'a> Invocation<'a> {
    /// `tree` has parsed the command line into `matches`.
    pub(crate) fn new(tree: &'a Command, matches: &'a ArgMatches) -> Invocation<'a> {
        let mut found = Invocation { path: Vec::new(), command: tree, matches };
        while let Some((name, matches)) = found.matches.subcommand()
            && let Some(command) = found.command.find_subcommand(name)
        {
            found.path.push(name);
            found.command = command;
            found.matches = matches;
        }
        found
    }

    /// Whether the global flag with this long name is on the command line.
    pub(crate) fn has_global(&self, name: &str) -> bool {
        self.argument(name).is_some_and(Arg::is_global_set) && self.source(name) == Some(ValueSource::CommandLine)
    }

    /// Rejects flags that would be ignored. `tree` builds a fresh command tree.
    pub(crate) fn check(&self, arguments: &[OsString], tree: impl Fn() -> Command) -> Result<(), clap::Error> {
        let found = self.unmet_dependency().or_else(|| self.repeated_key()).or_else(|| self.repeated_global(arguments, tree));
        let found = found.or_else(|| self.empty_prefix());
        let found = found.or_else(|| self.unused_environment());
        found.map_or(Ok(()), |message| Err(self.command.clone().error(ErrorKind::ArgumentConflict, message)))
    }

    fn unmet_dependency(&self) -> Option<String> {
        if self.has_global("key-file") && !self.holds("cert-file") {
            return Some("--key-file has no effect without --cert-file".to_owned());
        }
        let command = self.path.join(" ");
        let mut unmet = DEPENDENCIES
            .iter()
            .filter(|rule| rule.applies_to(&command) && !rule.any_of.iter().any(|condition| self.holds(condition)));
        unmet.find_map(|rule| {
            let flag = rule.flags.iter().find(|flag| self.source(flag) == Some(ValueSource::CommandLine))?;
            Some(format!("--{flag} has no effect {}", rule.when))
        })
    }

    /// `--prefix "$APP"` and `--prefix "production:$APP"` with an unset variable must not select a whole environment.
    fn empty_prefix(&self) -> Option<String> {
        let argument = self.argument("prefix").filter(|argument| !argument.is_positional())?;
        let is_empty = |text: &str| text.is_empty() || text.strip_suffix(':').is_some_and(crate::secret_path::may_be_environment);
        let mut values = self.matches.get_raw(argument.get_id().as_str())?;
        let message = "--prefix is empty, perhaps because a variable is not set. Name a folder";
        values.any(|value| value.to_str().is_some_and(|text| is_empty(text.trim()))).then(|| message.to_owned())
    }

    fn repeated_key(&self) -> Option<String> {
        self.command.get_arguments().filter(|argument| takes_pairs(argument)).find_map(|argument| {
            let values = self.matches.get_raw(argument.get_id().as_str())?;
            let pairs: Vec<(&str, &str)> = values.filter_map(|pair| pair.to_str()?.split_once('=')).collect();
            let is_repeated =
                |(key, value): &&(&str, &str)| pairs.iter().any(|other| other.0.trim() == key.trim() && other.1 != *value);
            let key = pairs.iter().find(is_repeated)?.0.trim();
            let flag = argument.get_long()?;
            let advice =
                if flag == "bound-claim" { r#". To accept any of several values, write NAME='["one","two"]'"# } else { "" };
            Some(format!("--{flag} sets {key:?} more than once, and only one value can be kept{advice}"))
        })
    }

    /// Parses again with a copy of each global flag for each level, because clap keeps only the last level's value.
    fn repeated_global(&self, arguments: &[OsString], tree: impl Fn() -> Command) -> Option<String> {
        arguments.iter().skip(1).take(self.path.len()).find(|argument| argument.as_encoded_bytes().starts_with(b"-"))?;
        let root = tree().mut_args(|argument| argument.global(false)).ignore_errors(true);
        let globals: Vec<Arg> = root.get_arguments().cloned().collect();
        let matches = copy_globals(root, &globals).try_get_matches_from(arguments).ok()?;
        globals.iter().find_map(|global| {
            let id = global.get_id().as_str();
            let levels = std::iter::successors(Some(&matches), |level| Some(level.subcommand()?.1));
            let given = levels
                .filter(|level| level.try_contains_id(id).is_ok() && level.value_source(id) == Some(ValueSource::CommandLine));
            let values: Vec<Vec<&OsStr>> = given.filter_map(|level| Some(level.get_raw(id)?.collect())).collect();
            let flag = global.get_long().filter(|_| values.iter().any(|value| *value != values[0]))?;
            Some(format!("--{flag} is given both before and after the command, with different values. Give it once"))
        })
    }

    fn holds(&self, condition: &str) -> bool {
        if let Some(opposite) = condition.strip_prefix('!') {
            return !self.holds(opposite);
        }
        let Some((name, wanted)) = condition.split_once('=') else {
            return self.source(condition).is_some_and(|source| source != ValueSource::DefaultValue);
        };
        let values = self.argument(name).and_then(|argument| self.matches.get_raw(argument.get_id().as_str()));
        values.into_iter().flatten().any(|value| value.eq_ignore_ascii_case(wanted))
    }

    fn source(&self, name: &str) -> Option<ValueSource> {
        self.matches.value_source(self.argument(name)?.get_id().as_str())
    }

    fn argument(&self, name: &str) -> Option<&'a Arg> {
        self.command.get_arguments().find(|argument| name_of(argument) == name)
    }
}

/// The long name of a flag, or the id of a positional argument.
fn name_of(argument: &Arg) -> &str {
    argument.get_long().unwrap_or(argument.get_id().as_str())
}

/// Whether the values of a flag are `NAME=…`.
fn takes_pairs(argument: &Arg) -> bool {
    argument.get_value_names().unwrap_or_default().iter().any(|name| name.starts_with("NAME=") || name.starts_with("KEY="))
}

fn copy_globals(command: Command, globals: &[Arg]) -> Command {
    command.mut_subcommands(|subcommand| {
        let is_free = |global: &&Arg| subcommand.get_arguments().all(|own| own.get_id() != global.get_id());
        let copies: Vec<Arg> = globals.iter().filter(is_free).cloned().collect();
        copy_globals(subcommand.args(copies), globals)
    })
}
