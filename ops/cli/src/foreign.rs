//! Words and flags of other tools (`vault`, `op`, `gh`, `chamber`, `docker`, shells), and what does the same here.

use std::ffi::OsString;

use clap::{
    builder::StyledStr,
    error::{ContextKind, ContextValue, ErrorKind},
};

/// Words that are no commands here, because they are ambiguous or a wrong guess would do harm, and what may be meant.
const WORDS: &[(&[&str], &str)] = &[
    (&["kv", "item"], "`holdfast get PATH`, `put`, `ls` and `rm`: paths have no mount or item prefix"),
    (&["reveal"], "`holdfast get PATH --reveal`"),
    (&["update"], "`holdfast put PATH` for a value, or `holdfast secret metadata PATH`"),
    (&["grep"], "`holdfast search TEXT`, which searches paths but not values"),
    (&["log"], "`holdfast history PATH` for versions, or `holdfast audit query` for the audit log"),
    (&["restore"], "`holdfast undelete PATH`, or `holdfast snapshot restore` for a backup"),
    (&["auth"], "`holdfast login URL`"),
    (&["setup", "configure"], "`holdfast login URL` for this computer, and `holdfast init` for a repository"),
    (&["seal", "unseal", "rekey"], "a subcommand of `holdfast operator`"),
    (&["cert", "certs", "certificate", "x509", "ca"], "`holdfast pki`, or `holdfast cert-role` for logins"),
    (&["server", "start"], "`holdfastd`, the server"),
];

/// Verbs behind a noun such as `policy`, and those that may do the same there: the first that the noun has.
const VERBS: [(&[&str], &[&str]); 5] = [
    (&["set", "write", "add", "create", "new", "make", "put", "save"], &["create", "put", "save", "add"]),
    (&["edit", "update", "change", "modify"], &["update", "put"]),
    (&["cat", "show", "view", "read", "get", "describe", "print"], &["get", "status", "list"]),
    (&["remove", "del", "delete", "destroy", "unset"], &["delete", "remove", "revoke"]),
    (&["find", "grep", "search", "log", "history"], &["query", "search", "list"]),
];

/// Flags that a command here does not have, and what is meant.
const FLAGS: [(&[&str], &str); 3] = [
    (&["--json", "--yaml", "--format"], "`-o json` or `-o yaml`"),
    (&["--value", "--data", "--from-literal"], "- for standard input, or nothing to be prompted: a value is never an argument"),
    (&["--from-file"], "`@FILE` after the path"),
];

/// What does here what the word does elsewhere; `usage` tells behind which noun the word stood.
fn ours(word: &str, usage: &str, root: &clap::Command) -> Option<String> {
    let (mut noun, mut names) = (root, Vec::new());
    for name in usage.split_whitespace().skip(2) {
        let Some(next) = noun.find_subcommand(name) else { break };
        noun = next;
        names.push(next.get_name());
    }
    if matches!(names.as_slice(), [] | ["secret"]) {
        return WORDS.iter().find(|(theirs, _)| theirs.contains(&word)).map(|(_, ours)| (*ours).to_owned());
    }
    match (names.as_slice(), word.contains(['/', ':'])) {
        (["audit"], true) => return Some("`holdfast secret readers PATH`, or `holdfast audit query` for all records".to_owned()),
        (["rotate"], true) => return Some("`holdfast rotate now PATH`".to_owned()),
        _ => {}
    }
    let (_, verbs) = VERBS.iter().find(|(theirs, _)| theirs.contains(&word))?;
    let verb = verbs.iter().find_map(|verb| noun.find_subcommand(verb))?;
    Some(format!("`holdfast {} {}`", names.join(" "), verb.get_name()))
}

/// The same refusal of arguments, with what somebody means who comes from another tool.
pub(crate) fn explained(mut error: clap::Error, root: &clap::Command) -> clap::Error {
    if let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg) {
        let known = FLAGS.iter().find(|(theirs, _)| theirs.contains(&flag.as_str()));
        if let Some((_, ours)) = known.filter(|_| error.kind() == ErrorKind::UnknownArgument) {
            error.remove(ContextKind::SuggestedArg);
            // The usage would show a flag that only looks similar.
            error.remove(ContextKind::Usage);
            advise(&mut error, ours);
        }
        return error;
    }
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let usage = match error.get(ContextKind::Usage) {
        Some(ContextValue::StyledStr(usage)) => usage.to_string(),
        _ => String::new(),
    };
    let known = ours(word, &usage, root);
    if let Some(ours) = known.filter(|_| error.kind() == ErrorKind::InvalidSubcommand) {
        // What only looks alike is no help then.
        error.remove(ContextKind::SuggestedSubcommand);
        advise(&mut error, &ours);
    }
    error
}

fn advise(error: &mut clap::Error, ours: &str) {
    let tip = StyledStr::from(format!("in holdfast, use {ours}"));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip]));
}

/// Refuses a long flag with one dash: `-field`, as `vault` and `terraform` have them, or `—field`, as word processors and chats write two
/// dashes. It would be read as several short flags, or as a path.
pub(crate) fn misdashed(arguments: &[OsString], root: impl Fn() -> clap::Command) -> Option<clap::Error> {
    // Behind `run`, flags may belong to the program that is started.
    let words = arguments.iter().skip(1).take_while(|word| *word != "--" && *word != "run" && *word != "exec");
    let mut flags = words.filter_map(|word| behind_one_dash(word.to_str()?)).peekable();
    flags.peek()?;
    let mut root = root();
    let name = flags.find(|name| has_flag(&root, name))?;
    Some(root.error(ErrorKind::UnknownArgument, format!("`{name}` needs two dashes: write --{name}")))
}

fn behind_one_dash(word: &str) -> Option<&str> {
    let is_short = |rest: &&str| !rest.starts_with('-');
    let bare = word.strip_prefix(['–', '—']).or_else(|| word.strip_prefix('-').filter(is_short))?;
    bare.split('=').next().filter(|name| name.len() > 2)
}

fn has_flag(command: &clap::Command, name: &str) -> bool {
    command
        .get_arguments()
        .any(|argument| argument.get_long() == Some(name) || argument.get_all_aliases().unwrap_or_default().contains(&name))
        || command.get_subcommands().any(|below| has_flag(below, name))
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
            let said = refused(arguments);
            assert!(said.contains(ours) && !said.contains("similar"), "{said}");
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
            let said = refused(arguments);
            assert!(said.contains(ours) && !said.contains("--token-file"), "{said}");
        }
        for own in [&["run", "java", "-version"][..], &["run", "--", "java", "-version"], &["rm", "-rf", "app/"], &["ls", "-eqa"]]
        {
            let words = std::iter::once("holdfast").chain(own.iter().copied()).map(Into::into);
            assert!(cli::parse(words).is_ok(), "{own:?}");
        }
    }

    #[test]
    fn no_word_is_a_command_here_and_every_command_that_is_named_is_one() {
        let root = cli::standard_command();
        for &(theirs, ours) in WORDS {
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
