//! `cargo xtask`: runs the checks that every commit must pass and the quick tests, and regenerates files from the code.
//!
//! `verify` reads the workspace and prints each finding as `path:line: rule: what to do`. `test` runs tests. `bless` regenerates the
//! golden files and the reference pages.
//!
//! # This crate never
//! writes a file, except in `bless`. The checks only report problems.

mod finding;
mod manual;
mod outline;
mod rules;
mod source;
mod tasks;
mod workspace;

use std::{
    io::{self, Write},
    process::ExitCode,
};

use clap::{Parser, Subcommand};

use crate::{rules::Rule, workspace::Workspace};

#[derive(Parser)]
#[command(
    name = "cargo xtask",
    about = "Tasks for contributors: run checks, run tests, regenerate golden files",
    arg_required_else_help = true
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Check the whole workspace; exits 1 when there is a finding.
    Verify {
        /// Run only these rules, separated by commas (see `--list`).
        #[arg(long, value_delimiter = ',', value_name = "RULE")]
        only: Vec<String>,
        /// Run all rules except these.
        #[arg(long, value_delimiter = ',', value_name = "RULE", conflicts_with = "only")]
        except: Vec<String>,
        /// Show the rules and what each is for.
        #[arg(long)]
        list: bool,
    },
    /// Run the quick tests, which need neither the server nor a cluster.
    ///
    /// `test NAME` runs all tests whose name contains NAME. `test server` runs the unit tests of the libraries, and `test all` runs
    /// everything that a change must pass. Each calls ops/test.sh.
    Test {
        /// A substring of the test names to run, or `server`, `area NAME` or `all`.
        filter: Vec<String>,
    },
    /// Regenerate the golden files and the reference pages of the manual from the current code.
    Bless,
}

fn main() -> ExitCode {
    let mut out = io::stdout().lock();
    let result = match Cli::parse().command {
        Command::Verify { list: true, .. } => print_rules(&mut out).map(|()| true),
        Command::Verify { only, except, .. } => verify(&only, &except, &mut out),
        Command::Test { filter } => tasks::test(&workspace::root(), &filter),
        Command::Bless => tasks::bless(&mut out),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            // A failure to write to standard error cannot be reported anywhere.
            let _ = writeln!(io::stderr(), "error: {error}");
            ExitCode::from(2)
        }
    }
}

fn print_rules(out: &mut impl Write) -> io::Result<()> {
    for rule in rules::ALL {
        writeln!(out, "{:<15} {}", rule.name, rule.purpose)?;
    }
    Ok(())
}

/// Runs the selected rules and prints every finding. Returns whether there were none.
fn verify(only: &[String], except: &[String], out: &mut impl Write) -> io::Result<bool> {
    let selected = select_rules(only, except).map_err(io::Error::other)?;
    let workspace = Workspace::load().map_err(io::Error::other)?;
    let mut findings = 0;
    for rule in selected {
        let found = (rule.check)(&workspace);
        findings += found.len();
        for finding in found {
            writeln!(out, "{finding}")?;
        }
    }
    if findings == 0 {
        writeln!(out, "verified")?;
    } else {
        writeln!(out, "{findings} findings")?;
    }
    Ok(findings == 0)
}

fn select_rules(only: &[String], except: &[String]) -> Result<Vec<&'static Rule>, String> {
    if let Some(name) = only.iter().chain(except).find(|name| rules::ALL.iter().all(|rule| rule.name != **name)) {
        return Err(format!("no rule is named {name}; `cargo xtask verify --list` shows them"));
    }
    let is_among = |names: &[String], rule: &Rule| names.iter().any(|name| name == rule.name);
    Ok(rules::ALL.iter().filter(|rule| (only.is_empty() || is_among(only, rule)) && !is_among(except, rule)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_chosen_by_name_and_an_unknown_name_is_refused() {
        let named = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        assert_eq!(select_rules(&[], &[]).unwrap().len(), rules::ALL.len());
        let two = select_rules(&named(&["size", "crate-deps"]), &[]).unwrap();
        assert_eq!(two.iter().map(|rule| rule.name).collect::<Vec<_>>(), ["crate-deps", "size"]);
        let others = select_rules(&[], &named(&["size", "crate-deps"])).unwrap();
        assert!(others.len() == rules::ALL.len() - 2 && others.iter().all(|rule| !["size", "crate-deps"].contains(&rule.name)));
        assert!(select_rules(&named(&["sise"]), &[]).is_err() && select_rules(&[], &named(&["sise"])).is_err());
    }

    #[test]
    fn the_command_line_is_well_formed() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
    }
}
