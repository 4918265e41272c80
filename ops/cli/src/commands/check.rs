//! `holdfast check`: lists what keeps a project's program from starting in an environment. It reads no value.

mod example;
mod findings;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use self::findings::{Finding, Kind};
use crate::{
    delivery::Reader,
    exit::{Exit, Failure},
    output::table,
    project_view::{ProjectView, Source},
    settings::{PROJECT_FILE, Session},
    transfer::join_truncated,
};

const EXAMPLES: &str = "\
Examples:
  holdfast check -e production
  holdfast check --write-example

It finds required variables and references that are missing, expired secrets, cycles in [variables], and secrets with the same variable.
It needs only the list permission. The exit code is 3 if something is missing or expired, and 2 for a cycle or a collision.
`holdfast init --require NAME` makes a variable required.";

/// Checks a project.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Check {
    /// Also write the variables' names, without values, to this file (default: .env.example beside .holdfast.toml).
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    write_example: Option<Option<PathBuf>>,
    /// Replace that file even if it contains values.
    #[arg(long, requires = "write_example")]
    overwrite: bool,
}

impl Check {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (Some(root), Some(view)) = (session.project_root(), ProjectView::open_any(session)?) else {
            let why = format!("neither this directory nor one above it has {PROJECT_FILE}");
            return Err(Failure::usage("there is no project to check", why, "run `holdfast init FOLDER --require NAME`"));
        };
        let client = session.client().await?;
        let list = view.list(&mut Reader::online(session, &client)).await?;
        view.report(&session.out);
        let findings = findings::find(session, &client, &view, &list).await?;
        for name in &view.file.required {
            let variable = list.variables.get(name).filter(|variable| variable.hidden.is_empty());
            if let Some(source @ Source::Override { .. }) = variable.map(|variable| &variable.source) {
                session.out.warn(&format!("{name} is required, but only your {source} sets it, so it is missing for others"));
            }
        }
        let example = self.write_example.map(|given| given.unwrap_or_else(|| root.join(example::FILE_DEFAULT)));
        if let Some(path) = &example {
            example::write(path, &view, &list, self.overwrite)?;
            session.out.note(&format!("wrote the names to {}", path.display()));
        }
        let environment = &view.environment;
        let problems: Vec<&Finding> = findings.iter().filter(|finding| finding.kind != Kind::Unverified).collect();
        let document = json!({
            "environment": environment,
            "variables": list.variables.len(),
            "required": view.file.required,
            "problems": Vec::from_iter(findings.iter().map(Finding::to_json)),
            "example": example.as_ref().map(|path| path.to_string_lossy()),
        });
        session.out.show(&document, |out| {
            if !findings.is_empty() {
                table::rows(
                    out,
                    &["VARIABLE", "PROBLEM"],
                    findings.iter().map(|found| [found.name.clone(), found.message.clone()]),
                )?;
            }
            let unverified = findings.len() - problems.len();
            let rest = if unverified > 0 { format!(", {unverified} not verified") } else { String::new() };
            let variables = count(list.variables.len(), "variable");
            writeln!(
                out,
                "{environment}: {variables}, {} required, {}{rest}",
                view.file.required.len(),
                count(problems.len(), "problem")
            )
        })?;
        result(environment, &problems)
    }
}

fn result(environment: &str, problems: &[&Finding]) -> Result<(), Failure> {
    if problems.is_empty() {
        return Ok(());
    }
    let what = format!("the project cannot run in {environment}");
    let why = join_truncated(&Vec::from_iter(problems.iter().map(|finding| &finding.message)));
    if problems.iter().any(|finding| matches!(finding.kind, Kind::Missing | Kind::Expired)) {
        return Err(Failure::new(Exit::NotFound, what, why).hint(format!("`holdfast put NAME -e {environment}` writes a value")));
    }
    Err(Failure::usage(
        what,
        why,
        format!("correct [variables] in {PROJECT_FILE}, or remove a duplicate with `holdfast rm PATH`"),
    ))
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
