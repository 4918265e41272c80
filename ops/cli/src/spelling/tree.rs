//! Derives the standard command tree, which help and completion show, from the declared tree, which has the released names.

use clap::{Arg, ArgAction, Command};

use super::{
    ENTRY, standard_flag,
    tables::{FLAGS, GETTERS, GROUPS, Getter, RENAMED, SHORTCUTS, SUPERSEDED, SYNONYMS},
};

/// The declared tree, which also accepts the standard names of its flags.
pub(crate) fn with_standard_flags(declared: Command) -> Command {
    with_flags(declared, &|flag, standard, _| flag.alias(standard))
}

/// The tree of help and completion: only standard spellings are visible.
pub(crate) fn standard_tree(declared: Command) -> Command {
    let declared = with_flags(declared, &|flag, standard, declared| flag.alias(None).long(standard).alias(declared));
    let mut root = declared.clone();
    // The help of a hidden group still lists its commands.
    let is_in_hidden_group = |path: &str| SUPERSEDED.iter().any(|(_, group)| *group == split(path).0);
    for (_, path) in RENAMED.iter().chain(SUPERSEDED).filter(|(_, path)| !is_in_hidden_group(path)) {
        root = edit(root, path, &|command| command.hide(true));
    }
    for (path, about) in GROUPS {
        root = edit(root, path, &|_| group(path, about));
    }
    root = with_standard_commands(root, &declared);
    for (shortcut, line) in SHORTCUTS {
        let path = line.split(" --").next().unwrap_or(line);
        root = insert(root, shortcut, copy(&declared, path).hide(true));
    }
    with_synonyms(root)
}

/// The tree of the man pages. Scripts still use the earlier spellings, so these can be looked up too.
pub(crate) fn manual_tree(declared: Command) -> Command {
    let declared = with_earlier_flags(with_flags(declared, &|flag, standard, _| flag.alias(None).long(standard)), "");
    let mut root = declared.clone();
    for (standard, path) in RENAMED.iter().chain(SUPERSEDED).rev() {
        root = edit(root, path, &|command| command.about(format!("Superseded by `holdfast {standard}`, and still supported")));
    }
    with_standard_commands(root, &declared)
}

/// Changes the command at `path`, if there is one.
pub(super) fn edit(command: Command, path: &str, change: &dyn Fn(Command) -> Command) -> Command {
    if path.is_empty() {
        return change(command);
    }
    let (name, rest) = path.split_once(' ').unwrap_or((path, ""));
    if command.find_subcommand(name).is_none() {
        return command;
    }
    command.mut_subcommand(name, |subcommand| edit(subcommand, rest, change))
}

pub(super) fn find<'a>(root: &'a Command, path: &str) -> Option<&'a Command> {
    path.split_whitespace().try_fold(root, |command, name| command.find_subcommand(name))
}

/// The group of a command, and its name.
pub(super) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once(' ').unwrap_or(("", path))
}

fn with_standard_commands(mut root: Command, declared: &Command) -> Command {
    for (path, about) in GROUPS {
        root = insert(root, path, group(path, about));
    }
    for (standard, path) in RENAMED {
        root = insert(root, standard, copy(declared, path));
    }
    for getter in GETTERS {
        root = edit(root, getter.group, &|group| {
            let get = entry_command(copy(&group, "list"), getter);
            insert(group, "get", get)
        });
    }
    root
}

fn group(path: &'static str, about: &'static str) -> Command {
    Command::new(split(path).1).about(about).subcommand_required(true).arg_required_else_help(true)
}

fn entry_command(list: Command, Getter { group, noun, keys, example }: &Getter) -> Command {
    let value_name = if keys.contains(&"id") { "ID" } else { "NAME" };
    list.about(format!("Show one {noun}"))
        .long_about(None)
        .arg(Arg::new(ENTRY).value_name(value_name).required(true).help(format!("The {}", keys.join(" or "))))
        .after_help(format!("Examples:\n  holdfast {group} get {example}"))
}

fn copy(root: &Command, path: &str) -> Command {
    find(root, path).expect("the tables name only commands that exist").clone().alias(None)
}

/// Adds the command at `path`, unless that name is taken.
fn insert(root: Command, path: &'static str, command: Command) -> Command {
    let (group, name) = split(path);
    edit(root, group, &|group| {
        if group.find_subcommand(name).is_some() { group } else { group.subcommand(command.clone().name(name)) }
    })
}

fn with_synonyms(mut command: Command) -> Command {
    for (verb, words) in SYNONYMS {
        if command.get_subcommands().any(|subcommand| subcommand.get_name() == *verb) {
            let free: Vec<_> = words.iter().copied().filter(|word| command.find_subcommand(word).is_none()).collect();
            command = command.mut_subcommand(verb, |subcommand| subcommand.aliases(free));
        }
    }
    command.mut_subcommands(with_synonyms)
}

/// `change` gets each flag that has a standard name, with that name and the declared one.
fn with_flags(mut root: Command, change: &dyn Fn(Arg, &'static str, &'static str) -> Arg) -> Command {
    fn everywhere(command: Command, change: &dyn Fn(Arg) -> Arg) -> Command {
        command.mut_args(change).mut_subcommands(|subcommand| everywhere(subcommand, change))
    }
    for &(standard, declared, path) in FLAGS {
        let changed = |flag: Arg| if flag.get_long() == Some(declared) { change(flag, standard, declared) } else { flag };
        root = edit(root, path, &|command| everywhere(command, &changed));
    }
    root
}

fn with_earlier_flags(mut command: Command, path: &str) -> Command {
    for &(standard, declared, _) in FLAGS {
        let has = |name: &str| command.get_arguments().any(|flag| flag.get_long() == Some(name));
        if standard_flag(path, declared) == Some(standard) && has(standard) && !has(declared) {
            // The declared name may still be the id of the renamed flag.
            let id = if command.get_arguments().any(|flag| flag.get_id() == declared) { standard } else { declared };
            let help = format!("Earlier spelling of --{standard}");
            command = command.arg(Arg::new(id).long(declared).action(ArgAction::SetTrue).help(help));
        }
    }
    command.mut_args(|flag| flag.hide(false)).mut_subcommands(|subcommand| {
        let path = format!("{path} {}", subcommand.get_name());
        with_earlier_flags(subcommand.hide(false), path.trim_start())
    })
}
