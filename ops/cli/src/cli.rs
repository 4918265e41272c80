//! Parses the command line and runs the command. The commands themselves are in `commands`.

use std::{
    any::TypeId,
    ffi::{OsStr, OsString},
    path::PathBuf,
    process::ExitCode,
};

use clap::{
    Arg, Args, CommandFactory, FromArgMatches, Parser,
    builder::{PathBufValueParser, StringValueParser, TypedValueParser},
    error::ErrorKind,
};
use proto_text::expand_home;
use storage_backup::trim_value;

use crate::{
    advice,
    commands::{self, Command, cluster, edits, operator},
    exit::{Exit, Failure},
    flag_rules::Invocation,
    help,
    output::{self, entry::EntrySelector},
    settings::{Globals, Session, Unquoted, variable},
    spelling::{self, CommandPath, getters},
    suggestions,
};

const EXAMPLES: &str = "\
Examples:
  holdfast login https://holdfast.example.org
  holdfast init app
  holdfast put DB_PASSWORD
  holdfast run -- npm start

Each setting comes from the first of: a flag, a variable, .holdfast.toml, the profile.
Objects share the verbs list, get, create, put (create or replace), update (change some fields) and delete.
Shortcuts: whoami, status, search, history, rollback, undelete, mv.";

/// A secrets manager with a tamper-evident audit log of every read.
#[derive(Parser)]
#[command(name = "holdfast", version, after_help = EXAMPLES, max_term_width = 110, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) globals: Globals,
    #[command(subcommand)]
    pub(crate) command: Command,
    /// What `get` shows of a list.
    #[arg(skip)]
    entry: Option<EntrySelector>,
    #[arg(skip)]
    edit_mode: Option<output::edits::Mode>,
}

/// The command tree, which does the final parse of every command line.
pub(crate) fn command() -> clap::Command {
    extend(Cli::command())
}

/// The part of [`command`] that these arguments name. Building the whole tree takes longer than most commands do.
fn partial_command(arguments: &[OsString]) -> clap::Command {
    let words: Vec<&str> = arguments.iter().skip(1).filter_map(|word| word.to_str()).take_while(|word| *word != "--").collect();
    let root = Globals::augment_args(clap::Command::new("holdfast")).subcommand_required(true);
    extend(commands::with_named(root, &words))
}

fn extend(derived: clap::Command) -> clap::Command {
    getters::extend(with_lenient_values(edits::extend(derived)))
}

/// [`command`] with the hidden spellings that have to be translated.
pub(crate) fn command_with_aliases() -> clap::Command {
    spelling::with_aliases(command())
}

/// The tree of the man pages.
pub(crate) fn manual_command() -> clap::Command {
    help::for_manual(command())
}

/// Makes value parsers lenient. A leading `~` in a path is expanded: a shell does not do that after `=`, and a directory named
/// `~` is hard to remove. List items are trimmed: `--tag 'billing, critical'`.
fn with_lenient_values(command: clap::Command) -> clap::Command {
    let adapt = |argument: Arg| {
        let is_empty = |text: String| trim_value(&text).is_empty();
        let argument = ignore_empty_env(argument, |name| std::env::var(name).is_ok_and(is_empty));
        let kind = argument.get_value_parser().type_id();
        let has_variable = argument.get_env().is_some();
        if kind == TypeId::of::<PathBuf>() {
            let path = PathBufValueParser::new().map(|path| expand_home(&path));
            if has_variable { argument.value_parser(Unquoted(path)) } else { argument.value_parser(path) }
        } else if kind == TypeId::of::<String>() && argument.get_value_delimiter().is_some() {
            // A list is split before it is parsed, so quotes around the whole list end up on its first and last item.
            let quotes: &[char] = if has_variable { &['"', '\''] } else { &[] };
            argument.value_parser(StringValueParser::new().map(move |text| text.trim().trim_matches(quotes).to_owned()))
        } else {
            argument
        }
    };
    command.mut_args(adapt).mut_subcommands(with_lenient_values)
}

/// Treats an empty environment variable as unset, as Compose (`${X:-}`) and CI systems intend.
fn ignore_empty_env(argument: Arg, is_empty: impl FnOnce(&OsStr) -> bool) -> Arg {
    if argument.get_env().is_some_and(is_empty) { argument.env(None::<&'static str>) } else { argument }
}

/// Parses the arguments.
pub(crate) fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    suggestions::single_dash_error(&arguments, command).map_or(Ok(()), Err)?;
    let mut tree = partial_command(&arguments);
    // Aliases, help and errors need the whole tree.
    let parsed = tree.try_get_matches_from_mut(&arguments).or_else(|_| {
        tree = command();
        tree.try_get_matches_from_mut(&arguments)
    });
    let mut matches = parsed.or_else(|_| {
        arguments = translate(&arguments)?;
        tree.try_get_matches_from_mut(&arguments)
    })?;
    let selected = Invocation::new(&tree, &matches);
    let entry = getters::selector(&selected.path, selected.matches);
    if let Some(entry) = &entry {
        let list = format!("{} list", entry.group);
        arguments = CommandPath::find(&tree, &arguments).replace(&arguments, &list);
        tree = getters::with_entry_argument(partial_command(&arguments), &list);
        matches = tree.try_get_matches_from_mut(&arguments)?;
    }
    let invocation = Invocation::new(&tree, &matches);
    invocation.check(&arguments, || partial_command(&arguments))?;
    let command = match edits::Update::from_matches(&invocation.path, invocation.command, invocation.matches) {
        Some(update) => Command::Update(Box::new(update)),
        None => Command::from_arg_matches(&matches)?,
    };
    let globals = Globals {
        has_environment_flag: invocation.has_global("env"),
        has_one_environment: invocation.has_one_environment(),
        ..Globals::from_arg_matches(&matches)?
    };
    let edit_mode = edits::mode(invocation.command, invocation.matches);
    Ok(Cli { globals, command, entry, edit_mode })
}

/// Rewrites a command line that [`command`] has rejected to the standard spelling, or returns its help or usage error.
fn translate(arguments: &[OsString]) -> Result<Vec<OsString>, clap::Error> {
    let tree = command_with_aliases();
    let named = CommandPath::find(&tree, arguments);
    tree.clone().try_get_matches_from(arguments).map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            let is_full = arguments.iter().any(|argument| argument == "--help" || argument == "help");
            let tree = if is_full { help::for_help(tree) } else { help::for_summary(tree) };
            tree.try_get_matches_from(arguments).err().unwrap_or(error)
        }
        // clap shows the help only if there is no argument at all, and takes an environment variable for one.
        ErrorKind::MissingSubcommand => subcommand_help(arguments, tree).unwrap_or(error),
        _ => suggestions::with_suggestion(error, &tree),
    })?;
    Ok(named.translate(arguments))
}

/// The help of the command that lacks a subcommand, as clap shows it when no argument is given.
fn subcommand_help(arguments: &[OsString], tree: clap::Command) -> Option<clap::Error> {
    let matches = tree.clone().ignore_errors(true).try_get_matches_from(arguments).ok()?;
    let named = std::iter::successors(matches.subcommand(), |(_, below)| below.subcommand()).map(|(name, _)| name);
    let bare = help::for_summary(tree.mut_args(|argument| argument.env(None::<&'static str>)));
    let result = bare.try_get_matches_from(std::iter::once("holdfast").chain(named)).err();
    result.filter(|error| error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand)
}

/// Prints a usage error or the requested help, and returns the exit code.
pub(crate) fn print_error(error: &clap::Error) -> ExitCode {
    if error.use_stderr() {
        output::to_stderr(reword_errors(error.render().ansi().to_string()).trim_end());
    } else {
        // The pipe may be closed.
        let _ = error.print();
    }
    ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(Exit::Usage as u8))
}

/// Replaces Rust's integer parse errors with messages for users.
fn reword_errors(text: String) -> String {
    [
        ("invalid digit found in string", "write a whole number"),
        ("cannot parse integer from empty string", "write a whole number"),
        ("number too large to fit in target type", "the number is too large"),
        ("number too small to fit in target type", "the number is too small"),
    ]
    .iter()
    .fold(text, |text, (from, to)| text.replace(from, to))
}

/// Runs the parsed command.
pub(crate) async fn run(cli: Cli) -> Result<(), Failure> {
    let mut session = session(&cli)?;
    let consent = crate::risk::Consent::of(&session);
    session.out.edits = cli.edit_mode.map(|mode| output::edits::EditLog::new(mode, consent).into());
    let result = commands::dispatch(cli.command, &session, manual_command).await;
    let result = result.map_err(|failure| session.out.edits.as_ref().and_then(|log| log.take_refusal()).unwrap_or(failure));
    let Err(failure) = result else { return Ok(()) };
    Err(advice::complete(failure, &session).await)
}

fn session(cli: &Cli) -> Result<Session, Failure> {
    let globals = cli.globals.clone();
    let mut session = match &cli.command {
        // These need no settings, and must work with a broken profile: a ticket contains its cluster's address, and after `sudo`
        // the owner of a node's data may be unable to read the invoking user's profile.
        Command::Init(_) => Session::offline(&globals),
        Command::Program(_)
        | Command::Install(_)
        | Command::Session(commands::session::Command::Prune { follow: Some(_) })
        | Command::Cluster(cluster::Command::Join(_))
        | Command::Operator(operator::Command::Recover(_)) => Session::offline(&cli.globals),
        Command::Audit(audit) if audit.is_offline() => Session::offline(&cli.globals),
        Command::Scan(scan) if !scan.needs_cluster() => Session::offline(&cli.globals),
        _ => Session::new(globals, &variable)?,
    };
    session.out.entry.clone_from(&cli.entry);
    if let Some(environment) = session.out.entry.as_mut().and_then(EntrySelector::take_environment) {
        session.check_named_environment(&environment)?;
        session = session.with_environment(&environment);
    }
    Ok(session)
}

#[cfg(test)]
#[path = "cli_tests.rs"]
mod tests;
