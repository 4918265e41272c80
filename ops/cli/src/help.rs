//! The layout of `--help`: commands are grouped by task, a command's own options come first, and the connection options take two lines.

mod examples;

use clap::{Arg, Command};

pub(crate) use self::examples::AfterHelp;

/// The heading of the global options that a subcommand's help lists without descriptions.
const CONNECTION: &str = "Connection";

/// Each task with its commands. The command reference has one page for each.
pub(crate) const GROUPS: [(&str, &str); 8] = [
    ("Read and write secrets", "get put ls rm edit diff copy secret env import export watch promote change wrap unwrap"),
    ("Give secrets to programs", "init check run template agent session pipeline proxy"),
    (
        "Log in and control access",
        "login logout token user sso machine cert-role issuer entity group policy role break-glass approvals offboard scim",
    ),
    ("Rotate and synchronize", "rotate connection expiry creds lease store route"),
    ("Encrypt, sign and issue certificates", "transit pki ssh"),
    ("Audit and protect", "audit posture exposure remediation scan rule alert detect protect"),
    ("Operate a cluster", "install cluster operator key snapshot drill maintenance"),
    ("About this program", "completion man version exit-codes"),
];

/// `holdfast -h`, for a terminal of 80 columns and 24 lines.
const SUMMARY: &str = "\
{about-with-newline}
{usage-heading} holdfast [-e ENVIRONMENT] [-o json] <COMMAND>

Commands:
  login URL          Log in; `whoami` shows as whom
  init, check        Set this repository's secrets; find missing ones
  put, edit PATH     Write a secret, or change secrets in your editor
  get PATH           Read a secret
  ls, search, diff   List, find and compare secrets
  cp, mv, rm         Copy, move and delete secrets
  history PATH       Show versions; `rollback` and `undelete` restore them
  import, export     Read and write .env, JSON and YAML files
  run -- COMMAND     Run a program with secrets as environment variables
  env                Manage environments
  user, policy       Manage people and their permissions
  machine, token     Give access to services and CI jobs
  rotate             Rotate secrets
  audit              Search and verify the audit log
  status, snapshot   Check and back up the cluster

`holdfast --help` lists all commands, and `holdfast COMMAND -h` explains one.";

/// Like [`for_help`], but the top-level help lists only the everyday commands.
pub(crate) fn for_summary(root: Command) -> Command {
    for_help(root).help_template(SUMMARY)
}

/// The same tree, laid out for man pages. They also list the flags that `--help` hides.
pub(crate) fn for_manual(command: Command) -> Command {
    let after = AfterHelp::from_command(&command);
    let text = format!("{}\n\n{}", after.examples_block(), after.notes);
    with_after_help(command, text.trim()).mut_args(|flag| flag.hide(false)).mut_subcommands(for_manual)
}

/// The same tree, laid out for showing help. `holdfast --help` still explains every global option.
pub(crate) fn for_help(root: Command) -> Command {
    let globals: Vec<Arg> = root.get_arguments().filter(|argument| argument.is_global_set()).cloned().collect();
    let names: Vec<String> =
        globals.iter().filter(|global| is_connection(global)).filter_map(Arg::get_long).map(|name| format!("--{name}")).collect();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{all-args}}\n\nConnection options (see `holdfast --help`):\n  \
         {}",
        names.join(", ")
    );
    // A command's own argument takes the place of the global one with the same id, there and in its subcommands.
    group_commands(root).mut_subcommands(|command| with_template(globals.iter().fold(command, with_short_form), &template))
}

/// clap has only one heading for subcommands, so each group is rendered as a command of its own.
fn group_commands(root: Command) -> Command {
    let section = |(title, names): (&str, &str)| {
        let members = names.split(' ').filter_map(|name| root.find_subcommand(name));
        let members = members.enumerate().map(|(order, member)| member.clone().display_order(order));
        let group = Command::new("holdfast").subcommands(members).disable_help_subcommand(true).term_width(110);
        format!("{title}:\n  {}", group.help_template("{subcommands}").render_help().ansi().to_string().trim())
    };
    let sections = GROUPS.map(section).join("\n\n");
    with_examples(
        root,
        &format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\nCommands:\n\n{sections}\n\n{{all-args}}"),
    )
    .override_usage("holdfast [OPTIONS] <COMMAND>")
    .mut_subcommands(|command| command.hide(true))
}

/// `--env` is explained everywhere, because most commands need it.
fn is_connection(global: &Arg) -> bool {
    global.get_help_heading() == Some(CONNECTION) && global.get_long() != Some("env")
}

fn with_short_form(command: Command, global: &Arg) -> Command {
    if command.get_arguments().any(|own| own.get_id() == global.get_id()) {
        return command;
    }
    command.arg(global.clone().hide(is_connection(global)).help_heading("Common options"))
}

fn with_template(command: Command, template: &str) -> Command {
    with_examples(command, template).mut_subcommands(|subcommand| with_template(subcommand, template))
}

/// Moves the examples into the help template, because clap wraps `after_help` text at the terminal's width, but not the template.
fn with_examples(command: Command, template: &str) -> Command {
    let after = AfterHelp::from_command(&command);
    with_after_help(command, &after.notes).help_template(format!("{template}{}{{after-help}}", after.examples_block()))
}

fn with_after_help(command: Command, text: &str) -> Command {
    if text.is_empty() { command.after_help(None) } else { command.after_help(text.to_owned()) }
}
