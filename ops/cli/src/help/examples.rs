//! The examples in a command's help, laid out so that they can be pasted into a shell.
//!
//! In the source, each is one line below `Examples:`, and a comment follows its command after three or more spaces.

use clap::Command;

const HEADING: &str = "Examples:\n";
const WIDTH: usize = 80;

/// The text that follows the options of a command.
pub(crate) struct AfterHelp {
    /// Each command line with its comment, which may be empty.
    pub(crate) examples: Vec<(String, String)>,
    pub(crate) notes: String,
}

impl AfterHelp {
    pub(crate) fn from_command(command: &Command) -> AfterHelp {
        let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let (before, rest) = text.split_once(HEADING).unwrap_or((&text, ""));
        let (block, after) = rest.split_once("\n\n").unwrap_or((rest, ""));
        let example = |line: &str| {
            let (command, comment) = line.trim().split_once("   ").unwrap_or((line.trim(), ""));
            (command.to_owned(), comment.trim_start_matches([' ', '#']).to_owned())
        };
        let notes = format!("{}\n\n{after}", before.trim_end()).trim_matches('\n').to_owned();
        AfterHelp { examples: block.lines().map(example).collect(), notes }
    }

    /// Formats the examples after a blank line; empty if there are none. Comments get their own lines, because an interactive zsh
    /// would pass trailing ones to the command.
    pub(super) fn examples_block(&self) -> String {
        let mut lines = Vec::new();
        for (command, comment) in &self.examples {
            lines.extend((!comment.is_empty()).then(|| format!("  # {comment}")));
            lines.push(wrap_command(command));
        }
        if lines.is_empty() { String::new() } else { format!("\n\n{HEADING}{}", lines.join("\n")) }
    }
}

/// Breaks a long command with backslashes, before a flag or a pipe that is not in quotes.
fn wrap_command(command: &str) -> String {
    let mut parts = Vec::new();
    let mut start = 0;
    let mut quote = None;
    for (at, character) in command.char_indices() {
        match (character, quote) {
            (_, Some(open)) if character == open => quote = None,
            ('\'' | '"', None) => quote = Some(character),
            (' ', None) if command[at + 1..].starts_with(['-', '|']) => {
                parts.push(&command[start..at]);
                start = at;
            }
            _ => {}
        }
    }
    parts.push(&command[start..]);
    let mut lines = Vec::new();
    let mut line = "  ".to_owned();
    for part in parts {
        if !line.trim().is_empty() && line.len() + part.len() + " \\".len() > WIDTH {
            lines.push(std::mem::replace(&mut line, "     ".to_owned()));
        }
        line += part;
    }
    lines.push(line);
    lines.join(" \\\n")
}
