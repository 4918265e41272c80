//! Adds `--dry-run` to commands that edit configuration objects, and an `update` subcommand beside those that replace a whole
//! object.

mod kinds;
mod update;

use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};

pub(crate) use self::update::Update;
use crate::output::edits::Mode;

/// The id of the clap argument group that marks a command as an edit.
pub(crate) const EDIT_GROUP: &str = "edit";
const DRY_RUN: &str = "dry_run";

/// Commands that only edit configuration objects, so that their dry run has no side effects.
const EDITS: &[(&str, &[&str])] = &[
    ("policy", &["put", "delete"]),
    ("role", &["put", "delete"]),
    ("user", &["grant", "delete", "disable", "enable", "lockout"]),
    ("user totp", &["delete"]),
    ("machine", &["grant", "delete"]),
    ("cert-role", &["put", "delete"]),
    ("issuer", &["put", "delete"]),
    ("entity", &["put", "delete", "disable", "enable", "link", "unlink", "merge"]),
    ("group", &["put", "delete", "add", "remove"]),
    ("pipeline", &["put", "delete"]),
    ("break-glass profile", &["put", "delete"]),
    ("token", &["revoke"]),
    ("env", &["update"]),
    ("rule", &["put", "delete"]),
    ("alert sink", &["put", "delete"]),
    ("audit stream", &["put", "delete"]),
    ("audit retention", &["put", "delete"]),
    ("connection", &["put", "delete"]),
    ("rotate schedule", &["create", "update", "delete"]),
    ("creds role", &["put", "delete"]),
    ("store", &["put", "delete"]),
    ("route", &["put", "delete"]),
    ("proxy", &["put", "delete"]),
    ("ssh role", &["put", "delete"]),
    ("pki role", &["put", "delete"]),
    ("detect rule", &["update"]),
    ("expiry", &["update"]),
    ("remediation settings", &["update"]),
];

/// Adds `--dry-run` and `update` to the tree of commands.
pub(crate) fn extend(mut tree: Command) -> Command {
    // The tree may be pruned to the commands named on the command line.
    let present: Vec<String> = tree.get_subcommands().map(|command| command.get_name().to_owned()).collect();
    let is_present = |noun: &str| present.iter().any(|name| noun.split(' ').next() == Some(name.as_str()));
    for (noun, verbs) in EDITS.iter().filter(|(noun, _)| is_present(noun)) {
        for verb in *verbs {
            let command = find(&mut tree, noun.split(' ').chain([*verb]));
            *command = mark_as_edit(std::mem::take(command));
        }
    }
    for kind in kinds::KINDS.iter().filter(|kind| is_present(kind.noun)) {
        let noun = find(&mut tree, kind.noun.split(' '));
        let update = mark_as_edit(update::command(kind, find(noun, [kind.base].into_iter())));
        *noun = std::mem::take(noun).subcommand(update);
    }
    tree
}

fn find(tree: &mut Command, path: impl Iterator<Item = &'static str>) -> &mut Command {
    path.fold(tree, |command, name| command.find_subcommand_mut(name).expect("the tables name commands that exist"))
}

fn mark_as_edit(command: Command) -> Command {
    let has = |id: &str| command.get_arguments().any(|argument| argument.get_id() == id);
    let flag = Arg::new(DRY_RUN).long("dry-run").action(ArgAction::SetTrue).help("Only show what would change");
    // An external store's own schedule is not a Holdfast object, and a proposal has no dry run.
    let conflicts = ["by_store", "propose"].into_iter().filter(|id| has(id));
    let flag = (!has(DRY_RUN)).then(|| flag.conflicts_with_all(conflicts));
    command.args(flag).group(ArgGroup::new(EDIT_GROUP).arg(DRY_RUN))
}

/// How the selected command reports its edits. `None` if it makes none.
pub(crate) fn mode(command: &Command, matches: &ArgMatches) -> Option<Mode> {
    match command.get_groups().any(|group| group.get_id() == EDIT_GROUP) {
        true if matches.get_flag(DRY_RUN) => Some(Mode::DryRun),
        true => (!update::is_proposal(matches)).then_some(Mode::Apply),
        // These have their own output.
        false => ["offboard", "review", "logout", "setup", "link"].contains(&command.get_name()).then_some(Mode::RisksOnly),
    }
}
