//! The layout of `--help`: a command's own options come first, and the connection options take two lines.

use clap::{Arg, Command};

/// The heading of the global options that a command's help only names.
const CONNECTION: &str = "Connection";

/// The same tree, laid out for showing help. `holdfast --help` still explains every global option.
pub(crate) fn shortened(root: Command) -> Command {
    let globals: Vec<Arg> = root.get_arguments().filter(|argument| argument.is_global_set()).cloned().collect();
    let names: Vec<String> =
        globals.iter().filter(|global| is_connection(global)).filter_map(Arg::get_long).map(|name| format!("--{name}")).collect();
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{all-args}}\n\nConnection options (see `holdfast --help`):\n  \
         {}{{after-help}}",
        names.join(", ")
    );
    // A command's own argument takes the place of the global one with the same id, there and in its subcommands.
    root.mut_subcommands(|command| with_template(globals.iter().fold(command, with_short_form), &template))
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
    command.help_template(template.to_owned()).mut_subcommands(|below| with_template(below, template))
}
