//! `holdfast check`: lists what keeps a project's program from starting in an environment. It reads no value.

mod example;
mod findings;
mod proxies;

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use self::findings::{Finding, Kind};
use crate::{
    delivery::Reader,
    dev_session::Project,
    exit::{Exit, Failure},
    output::table,
    project_view::{LocalFiles, ProjectView, Source, VariableList},
    settings::{OVERRIDE_FILE, PROJECT_FILE, Session},
};

const EXAMPLES: &str = "\
Examples:
  holdfast check -e production
  holdfast check --write-example

It finds required variables and references that are missing, empty folders, expired secrets, cycles in [variables], secrets with the same variable, variables that need --allow, and proxies that cannot be used.
It needs only the list permission. The exit code is 3 if something is missing or expired, and 2 if the project is invalid.
A problem also counts if only your .holdfast.local.env covers it.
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
    /// Accept these variables although they control how programs run, as `run --allow` does.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allow: Vec<String>,
    /// Folders of the project that may have no secrets, as for `run --optional`.
    #[arg(long, value_name = "FOLDER", value_delimiter = ',')]
    optional: Vec<String>,
}

impl Check {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let (Some(root), Some(mut view)) = (session.project_root(), ProjectView::open(session, LocalFiles::All)?) else {
            let why = format!("neither this directory nor one above it has {PROJECT_FILE}");
            return Err(Failure::usage("there is no project to check", why, "run `holdfast init FOLDER --require NAME`"));
        };
        view.allow_empty(&self.optional)?;
        view.check_environment()?;
        let client = session.client().await?;
        // `run` also rejects invalid session settings and templates.
        Project::load(root, Some(&view.environment))?;
        let mut reader = Reader::online(session, &client);
        let mut findings = proxies::find(&client, &view, &self.allow, &mut reader).await?;
        let list = view.list(&mut reader).await?;
        view.report(&session.out);
        findings.extend(findings::find(&reader, &view, &list, &self.allow).await?);
        let mut for_others = self.find_without_override(session, &mut reader, &list).await?;
        for_others.retain(|finding| !findings.contains(finding));
        for finding in &mut for_others {
            finding.message = format!("without your {OVERRIDE_FILE}, {}", finding.message);
        }
        // An empty folder explains what is missing, and need not be counted again.
        if findings.iter().chain(&for_others).all(|finding| finding.kind != Kind::Missing) {
            let empty = view.empty_folders(&mut reader).await?;
            let finding =
                |failure: &Failure| Finding { kind: Kind::Empty, name: String::new(), message: failure.why().to_owned() };
            findings.extend(empty.iter().map(finding));
        }
        let example = self.write_example.map(|given| given.unwrap_or_else(|| root.join(example::FILE_DEFAULT)));
        if let Some(path) = &example {
            example::write(path, &view, &list, self.overwrite)?;
            session.out.note(&format!("wrote the names to {}", path.display()));
        }
        let environment = &view.environment;
        let all: Vec<&Finding> = findings.iter().chain(&for_others).collect();
        let problems: Vec<&Finding> = all.iter().copied().filter(|finding| finding.is_problem()).collect();
        let document = json!({
            "environment": environment,
            "variables": list.variables.len(),
            "required": view.file.required,
            "problems": Vec::from_iter(findings.iter().map(Finding::to_json)),
            "problems_without_override": Vec::from_iter(for_others.iter().map(Finding::to_json)),
            "example": example.as_ref().map(|path| path.to_string_lossy()),
        });
        session.out.show(&document, |out| {
            if !all.is_empty() {
                table::rows(out, &["VARIABLE", "PROBLEM"], all.iter().map(|found| [found.name.clone(), found.message.clone()]))?;
            }
            let unverified = all.len() - problems.len();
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

    /// The problems that colleagues and deployments have, if the personal override sets any variable.
    async fn find_without_override(
        &self,
        session: &Session,
        reader: &mut Reader,
        list: &VariableList,
    ) -> Result<Vec<Finding>, Failure> {
        if !list.variables.values().any(|variable| matches!(variable.source, Source::Override { .. })) {
            return Ok(Vec::new());
        }
        let Some(team) = ProjectView::open(session, LocalFiles::Team)?.filter(ProjectView::has_variables) else {
            return Ok(Vec::new());
        };
        let team_list = team.list(reader).await?;
        findings::find(reader, &team, &team_list, &self.allow).await
    }
}

fn result(environment: &str, problems: &[&Finding]) -> Result<(), Failure> {
    if problems.is_empty() {
        return Ok(());
    }
    let what = format!("the project cannot run in {environment}");
    let why = format!("it has {}, which the output lists", count(problems.len(), "problem"));
    let has = |kinds: &[Kind]| problems.iter().any(|finding| kinds.contains(&finding.kind));
    let protected = problems.iter().filter(|finding| matches!(finding.kind, Kind::Refused | Kind::Withheld));
    let protected = Vec::from_iter(protected.map(|finding| finding.name.as_str())).join(",");
    let hint = if !protected.is_empty() {
        format!("if you trust this repository, give --allow {protected} to `check` and to `run`")
    } else if has(&[Kind::Proxy]) {
        format!("correct {PROJECT_FILE} or the proxy; `holdfast proxy list -e ENVIRONMENT` shows the proxies")
    } else if has(&[Kind::Missing, Kind::Empty, Kind::Expired]) {
        format!("`holdfast put NAME -e {environment}` writes a value")
    } else {
        format!("correct [variables] in {PROJECT_FILE}, or remove a duplicate with `holdfast rm PATH`")
    };
    // `run` asks for consent before it looks for any secret.
    let is_missing = has(&[Kind::Missing, Kind::Empty, Kind::Expired, Kind::Withheld]) && !has(&[Kind::Refused]);
    Err(Failure::new(if is_missing { Exit::NotFound } else { Exit::Usage }, what, why).hint(hint))
}

fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
