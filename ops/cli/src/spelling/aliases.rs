//! Adds the spellings that a command cannot declare itself. A clap alias stays within its group, so a shortcut or the earlier
//! name of a moved command is a hidden copy, which gives it help, completion and usage errors.

use clap::Command;

use super::{
    copy, edit, split,
    tables::{RENAMED, SHORTCUTS, SUPERSEDED, SYNONYMS},
};

/// Adds earlier names, shortcuts and synonyms, all hidden.
pub(crate) fn with_aliases(root: Command) -> Command {
    let mut root = with_earlier_commands(root);
    for (shortcut, line) in SHORTCUTS {
        let command = copy(&root, line.split(" --").next().unwrap_or(line));
        root = insert(root, shortcut, command.hide(true));
    }
    with_synonyms(root)
}

pub(super) fn with_earlier_commands(mut root: Command) -> Command {
    for &(standard, earlier) in SUPERSEDED {
        let about = copy(&root, standard).get_about().cloned().unwrap_or_default();
        let group = Command::new(earlier).about(about).subcommand_required(true).arg_required_else_help(true);
        root = insert(root, earlier, group.hide(true));
    }
    for &(standard, earlier) in RENAMED {
        // The help of a hidden group still lists its commands.
        let is_in_hidden_group = SUPERSEDED.iter().any(|(_, group)| *group == split(earlier).0);
        let command = copy(&root, standard).hide(!is_in_hidden_group);
        root = insert(root, earlier, command);
    }
    root
}

/// Adds the command at `path`, unless that name is taken.
fn insert(root: Command, path: &'static str, command: Command) -> Command {
    let (group, name) = split(path);
    edit(root, group, |group| if group.find_subcommand(name).is_some() { group } else { group.subcommand(command.name(name)) })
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
