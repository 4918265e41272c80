//! Suggestions for unknown commands and flags, including those of other tools (`vault`, `op`, `gh`, `chamber`, `docker`, shells).

mod tasks;

use std::ffi::OsString;

use clap::{
    builder::StyledStr,
    error::{ContextKind, ContextValue, ErrorKind},
};
use proto_text::correct_typo;

use self::tasks::Guess;

/// Words that are not accepted as commands, because they are ambiguous or a wrong guess would do harm, each with a suggestion.
const COMMAND_TIPS: &[(&[&str], &str)] = &[
    (&["kv", "item"], "`holdfast get PATH`, `put`, `ls` and `rm`: paths have no mount or item prefix"),
    (&["reveal"], "`holdfast get PATH --reveal`"),
    (&["update"], "`holdfast put PATH` for a value, or `holdfast secret metadata PATH`"),
    (&["grep"], "`holdfast search TEXT`, which searches paths but not values"),
    (&["restore"], "`holdfast undelete PATH`, or `holdfast snapshot restore` for a backup"),
    (&["auth"], "`holdfast login URL`"),
    (&["shell"], "`holdfast run -- bash`, or another shell"),
    (&["setup", "configure", "project"], "`holdfast login URL` for this computer, and `holdfast init` for a repository"),
    (&["seal", "unseal", "rekey"], "a subcommand of `holdfast operator`"),
    (&["cert", "certs", "certificate", "x509", "ca"], "`holdfast pki`, or `holdfast cert-role` for logins"),
    (&["server", "start"], "`holdfastd`, the server"),
];

/// Verbs typed after a noun such as `policy`, and their possible equivalents. The first that the noun supports is suggested.
const VERBS: [(&[&str], &[&str]); 5] = [
    (&["set", "write", "add", "create", "new", "make", "put", "save"], &["create", "put", "save", "add"]),
    (&["edit", "update", "change", "modify"], &["update", "put"]),
    (&["cat", "show", "view", "read", "get", "describe", "print"], &["get", "status", "list"]),
    (&["remove", "del", "delete", "destroy", "unset"], &["delete", "remove", "revoke"]),
    (&["find", "grep", "search", "log", "history"], &["query", "search", "list"]),
];

/// Commands (empty means all), flags that they lack, and the suggested alternative.
const FLAG_TIPS: &[(&[&str], &[&str], &str)] = &[
    (&["import", "export"], &["json", "yaml", "dotenv"], "--format"),
    (&[], &["json", "yaml", "format"], "`-o json` or `-o yaml`"),
    (
        &["put", "set", "create"],
        &["value", "data", "from-literal", "stdin"],
        "`holdfast put PATH`, which prompts for the value or reads standard input: a value is never an argument",
    ),
    (&["put", "set", "create"], &["from-file", "file"], "`@FILE` after the path"),
    (
        &["put", "set", "create", "edit"],
        &["shared", "common", "global"],
        "the secret's full path, as in `holdfast put SHARED_FOLDER/NAME`. `shared` in .holdfast.toml lists those folders",
    ),
    (&["rollback"], &["version", "to", "to-version", "revision"], "`holdfast rollback PATH VERSION`"),
    (
        &["search"],
        &["value", "values", "content"],
        "`holdfast scan --own -` with the value on standard input. It finds only long values, and reports each match as a leak",
    ),
    (
        &["token create"],
        &["read", "write", "allow", "scope"],
        "--read-only or --names-only for a part of your own access. For other access, create a policy: `holdfast policy create NAME --allow 'ENVIRONMENT:FOLDER/*:read,list'`, then \
         `holdfast token create NAME --policy NAME`",
    ),
];

/// Flags with their synonyms. A flag is suggested only if the command has it.
const FLAG_SYNONYMS: &[(&str, &[&str])] = &[
    ("addr", &["address", "url", "server"]),
    ("ca-file", &["cacert", "ca-cert", "insecure"]),
    ("description", &["note", "comment", "message"]),
    ("dry-run", &["preview", "plan"]),
    ("env", &["environment", "stage"]),
    ("env-file", &["envfile", "dotenv"]),
    ("field", &["key"]),
    ("mask", &["redact", "hide", "censor"]),
    ("names-only", &["keys", "keys-only", "name-only", "no-values"]),
    ("only", &["only-secrets", "secret", "secrets", "keys", "select", "filter"]),
    ("out", &["file", "output-file"]),
    ("overwrite", &["force", "replace"]),
    ("prefix", &["path", "folder", "project"]),
    ("preserve-env", &["keep-env"]),
    ("reveal", &["show", "plain", "unmask"]),
    ("token-file", &["token"]),
    ("ttl", &["expires", "expires-in", "expiry", "lifetime"]),
    ("upgrade", &["migrate", "convert"]),
    ("watch", &["restart", "reload"]),
];

/// Replaces clap's tips for an unknown flag or command, which name whatever shares a few letters with it.
pub(crate) fn with_suggestion(mut error: clap::Error, root: &clap::Command) -> clap::Error {
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let [usage, flag, word] = [ContextKind::Usage, ContextKind::InvalidArg, ContextKind::InvalidSubcommand].map(context);
    let mut command = root;
    let mut names = Vec::new();
    for name in usage.split_whitespace().skip(2) {
        let Some(next) = command.find_subcommand(name) else { break };
        command = next;
        names.push(next.get_name());
    }
    let path = names.strip_prefix(&["secret"]).unwrap_or(names.as_slice()).join(" ");
    let tip = match error.kind() {
        ErrorKind::UnknownArgument if flag.starts_with('-') => flag_tip(&normalize(&flag), &path, command, root),
        ErrorKind::InvalidSubcommand => command_tip(&normalize(&word), &path, command, root),
        // Only the formats of files include this one.
        ErrorKind::InvalidValue if context(ContextKind::ValidValue).contains("dotenv") => {
            let format = normalize(&context(ContextKind::InvalidValue));
            Guess::Flag { command: "export", flag: &format }.advice().map(|advice| format!("in holdfast, use {advice}"))
        }
        _ => return error,
    };
    if error.remove(ContextKind::SuggestedArg).is_some() {
        // Also drop the usage line, because it includes the flag that clap suggested.
        error.remove(ContextKind::Usage);
    }
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![StyledStr::from(tip)]));
    }
    error
}

fn normalize(word: &str) -> String {
    word.trim_start_matches('-').to_lowercase().replace('_', "-")
}

fn flag_tip(flag: &str, path: &str, command: &clap::Command, root: &clap::Command) -> Option<String> {
    let applies = |paths: &[&str]| paths.is_empty() || paths.contains(&path);
    if let Some((_, _, suggestion)) = FLAG_TIPS.iter().find(|(paths, aliases, _)| applies(paths) && aliases.contains(&flag)) {
        return Some(format!("in holdfast, use {suggestion}"));
    }
    if let Some(advice) = tasks::advice_against_override(path, flag) {
        return Some(advice.to_owned());
    }
    let visible = command.get_arguments().filter(|known| !known.is_hide_set() && !known.is_global_set());
    let own: Vec<&str> = visible.filter_map(clap::Arg::get_long).collect();
    let all: Vec<&str> =
        root.get_arguments().filter_map(clap::Arg::get_long).chain(own.iter().copied()).chain(["help"]).collect();
    let synonym = FLAG_SYNONYMS.iter().find(|(suggestion, aliases)| aliases.contains(&flag) && all.contains(suggestion));
    let closest =
        synonym.map(|(suggestion, _)| *suggestion).or_else(|| correct_typo(flag, all)).or_else(|| find_variant(flag, &own));
    let guess = Guess::Flag { command: path, flag };
    match (closest, guess.advice().or_else(|| guess.advice_for_part())) {
        (Some(closest), _) => Some(format!("did you mean --{closest}?")),
        (None, Some(advice)) => Some(format!("in holdfast, use {advice}")),
        (None, None) => (command.is_subcommand_required_set() && has_flag(command, flag))
            .then(|| format!("write --{flag} after the command that takes it")),
    }
}

fn command_tip(word: &str, path: &str, noun: &clap::Command, root: &clap::Command) -> Option<String> {
    // Other tools have their everyday commands at the top level, or below `secrets` or `env`.
    let guess = ["", "env"].contains(&path).then_some(Guess::Command(word));
    if let Some(suggestion) = equivalent(word, path, noun).or_else(|| Some(guess?.advice()?.to_owned())) {
        return Some(format!("in holdfast, use {suggestion}"));
    }
    let names: Vec<&str> = noun.get_subcommands().flat_map(clap::Command::get_name_and_visible_aliases).collect();
    let synonym = || {
        let alias = correct_typo(word, noun.get_subcommands().flat_map(clap::Command::get_all_aliases))?;
        Some(noun.find_subcommand(alias)?.get_name())
    };
    let closest = correct_typo(word, names.iter().copied()).or_else(|| find_variant(word, &names)).or_else(synonym);
    // Many words are one edit away from a name of two letters: `scp` is no typo of `cp`.
    if let Some(closest) = closest.filter(|closest| closest.len() > 2 || closest.chars().next() == word.chars().next()) {
        return Some(format!("did you mean `{closest}`?"));
    }
    let guess = guess?;
    find_in_other_group(word, root).or_else(|| Some(format!("in holdfast, use {}", guess.advice_for_part()?)))
}

/// Suggests the commands of this name at the top level or in a group, unless so many groups have one that it says nothing.
fn find_in_other_group(word: &str, root: &clap::Command) -> Option<String> {
    const SHOWN_MAX: usize = 3;
    let has_command = |group: &clap::Command| group.find_subcommand(word).is_some_and(|command| !command.is_hide_set());
    if has_command(root) {
        return Some(format!("did you mean `holdfast {word}`?"));
    }
    let groups = root.get_subcommands().filter(|group| !group.is_hide_set() && has_command(group));
    let lines: Vec<String> = groups.map(|group| format!("`holdfast {} {word}`", group.get_name())).collect();
    (1..=SHOWN_MAX).contains(&lines.len()).then(|| format!("did you mean {}?", lines.join(" or ")))
}

/// Returns the Holdfast equivalent of another tool's command.
fn equivalent(word: &str, path: &str, noun: &clap::Command) -> Option<String> {
    match (path, word.contains(['/', ':'])) {
        ("", _) => {
            COMMAND_TIPS.iter().find(|(aliases, _)| aliases.contains(&word)).map(|(_, suggestion)| (*suggestion).to_owned())
        }
        ("audit", true) => Some("`holdfast secret readers PATH`, or `holdfast audit query` for all records".to_owned()),
        ("pipeline", _) if word == "show" => {
            Some("`holdfast pipeline get NAME`, or `holdfast pipeline history get ID` for a run".to_owned())
        }
        ("rotate", true) => Some("`holdfast rotate now PATH`".to_owned()),
        _ => {
            let (_, verbs) = VERBS.iter().find(|(aliases, _)| aliases.contains(&word))?;
            let verb = verbs.iter().find_map(|verb| noun.find_subcommand(verb))?;
            Some(format!("`holdfast {path} {}`", verb.get_name()))
        }
    }
}

/// The only name that is a longer or shorter form of the word: `desc` of `description`, `ttl` of `max-ttl`, `policies` of `policy`.
fn find_variant<'a>(word: &str, names: &[&'a str]) -> Option<&'a str> {
    let stem = word.strip_suffix("ies").unwrap_or(word);
    let is_form =
        |name: &&str| name.starts_with(stem) || name.ends_with(&format!("-{word}")) || word.starts_with(&format!("{name}-"));
    let mut forms = names.iter().copied().filter(is_form);
    forms.next().filter(|_| stem.len() > 2 && forms.next().is_none())
}

/// Rejects a long flag with one dash: `-field`, as in `vault` and `terraform`, or `—field`, which word processors and chat apps
/// substitute for two dashes. It would be parsed as several short flags, or as a path.
pub(crate) fn single_dash_error(arguments: &[OsString], root: impl Fn() -> clap::Command) -> Option<clap::Error> {
    // After `run`, flags may belong to the child program.
    let words = arguments.iter().skip(1).take_while(|word| *word != "--" && *word != "run" && *word != "exec");
    let mut flags = words.filter_map(|word| strip_single_dash(word.to_str()?)).peekable();
    flags.peek()?;
    let mut root = root();
    let name = flags.find(|name| has_flag(&root, name))?;
    Some(root.error(ErrorKind::UnknownArgument, format!("`{name}` needs two dashes: write --{name}")))
}

fn strip_single_dash(word: &str) -> Option<&str> {
    let is_short = |rest: &&str| !rest.starts_with('-');
    let bare = word.strip_prefix(['–', '—']).or_else(|| word.strip_prefix('-').filter(is_short))?;
    bare.split('=').next().filter(|name| name.len() > 2)
}

fn has_flag(command: &clap::Command, name: &str) -> bool {
    command
        .get_arguments()
        .any(|argument| argument.get_long() == Some(name) || argument.get_all_aliases().unwrap_or_default().contains(&name))
        || command.get_subcommands().any(|subcommand| has_flag(subcommand, name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli;

    fn refused(arguments: &[&str]) -> String {
        let words = std::iter::once("holdfast").chain(arguments.iter().copied()).map(Into::into);
        cli::parse(words).err().unwrap_or_else(|| panic!("{arguments:?} is understood")).to_string()
    }

    #[test]
    fn words_of_other_tools_lead_to_the_command_that_does_the_same() {
        for (arguments, ours) in [
            (&["kv", "get", "app/db"][..], "in holdfast, use `holdfast get PATH`"),
            (&["restore", "a"], "in holdfast, use `holdfast undelete PATH`"),
            (&["secret", "reveal", "a"], "in holdfast, use `holdfast get PATH --reveal`"),
            (&["issuer", "create", "github"], "in holdfast, use `holdfast issuer put`"),
            (&["env", "edit", "qa"], "in holdfast, use `holdfast env update`"),
            (&["token", "delete", "0198f2c1"], "in holdfast, use `holdfast token revoke`"),
        ] {
            let message = refused(arguments);
            assert!(message.contains(ours) && !message.contains("similar"), "{message}");
        }
        assert!(refused(&["imprt"]).contains("import"), "what is only misspelt is found by its likeness");
    }

    #[test]
    fn flags_of_other_tools_lead_to_what_does_the_same() {
        for (arguments, ours) in [
            (&["ls", "--json"][..], "`-o json`"),
            (&["put", "a", "--value", "hunter2"], "a value is never an argument"),
            (&["get", "-field=password", "a"], "write --field"),
            (&["ls", "-env", "qa"], "write --env"),
            (&["get", "a", "—reveal"], "write --reveal"),
        ] {
            let message = refused(arguments);
            assert!(message.contains(ours) && !message.contains("--token-file"), "{message}");
        }
        for own in [&["run", "java", "-version"][..], &["run", "--", "java", "-version"], &["rm", "-rf", "app/"], &["ls", "-eqa"]]
        {
            let words = std::iter::once("holdfast").chain(own.iter().copied()).map(Into::into);
            assert!(cli::parse(words).is_ok(), "{own:?}");
        }
    }

    #[test]
    fn a_typo_in_a_synonym_leads_to_the_standard_command() {
        let error = refused(&["token", "lokup"]);
        assert!(error.contains("did you mean `get`?"), "{error}");
    }

    #[test]
    fn a_tip_is_related_to_the_mistake_or_absent() {
        let message = |line: &str| refused(&Vec::from_iter(line.split(' ')));
        for (line, tip) in [
            ("get a --reveel", "--reveal?"),
            ("get a --tokenfile b", "--token-file?"),
            ("get a --key b", "--field?"),
            ("put a --desc b", "--description?"),
            ("import a --force", "--overwrite?"),
            ("secret rollback a --version 1", "rollback PATH VERSION"),
            ("--reveal get a", "after the command"),
            ("policies", "`policy`?"),
            ("env lsit", "`list`?"),
            ("secrets export", "`holdfast export`?"),
            ("query", "`holdfast audit query`?"),
            ("run --restart -- true", "--watch?"),
        ] {
            assert!(message(line).contains(tip), "{}", message(line));
        }
        for line in
            ["get a --to b", "ls --note", "ls --value", "ls --file a", "run --shell", "get a -x", "pull", "env use", "scp"]
        {
            let text = message(line);
            assert!(!text.contains("tip:") && !text.contains("--token-file"), "{text}");
        }
    }

    #[test]
    fn no_word_is_a_command_here_and_every_command_that_is_named_is_one() {
        let root = cli::command_with_aliases();
        for &(theirs, ours) in COMMAND_TIPS {
            for word in theirs {
                assert!(root.find_subcommand(word).is_none(), "{word} is a command");
            }
            let named = ours
                .split('`')
                .nth(1)
                .unwrap_or_default()
                .split(' ')
                .skip(1)
                .take_while(|word| word.chars().all(char::is_lowercase));
            named.fold(&root, |command, word| command.find_subcommand(word).unwrap_or_else(|| panic!("{ours}: {word}")));
        }
    }
}
