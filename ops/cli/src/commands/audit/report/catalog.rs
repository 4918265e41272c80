//! The controls of a framework and the questions that answer them, from `controls.toml`.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::exit::Failure;

pub(super) const OUTCOMES: [&str; 4] = ["done", "denied", "refused", "violation"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    questions: BTreeMap<String, Question>,
    frameworks: BTreeMap<String, Framework>,
}

/// One framework, with only the questions that its controls ask.
pub(super) struct Catalog {
    pub(super) id: &'static str,
    pub(super) framework: Framework,
    pub(super) questions: BTreeMap<String, Question>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Framework {
    pub(super) title: String,
    pub(super) scope: String,
    pub(super) controls: Vec<Control>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Control {
    pub(super) id: String,
    pub(super) title: String,
    pub(super) questions: Vec<String>,
    pub(super) not_covered: Vec<String>,
}

/// A filter on the journal.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Question {
    pub(super) text: String,
    /// Names of operations. One that ends in `*` is a prefix.
    pub(super) operations: Vec<String>,
    pub(super) outcomes: Vec<String>,
    /// Each matching record is an exception to review.
    #[serde(default)]
    pub(super) exception: bool,
    /// If set, having no matching record is an exception, and this says why.
    pub(super) if_none: Option<String>,
}

impl Question {
    pub(super) fn matches(&self, operation: &str, outcome: &str) -> bool {
        let fits = |name: &String| name.strip_suffix('*').map_or(name == operation, |prefix| operation.starts_with(prefix));
        self.operations.iter().any(fits) && self.outcomes.iter().any(|wanted| wanted == outcome)
    }
}

impl Catalog {
    pub(super) fn parse(text: &str, id: &'static str) -> Result<Catalog, Failure> {
        let wrong = |why: String| Failure::usage("cannot use controls.toml", why, "correct the file, or leave out --template");
        let File { mut questions, mut frameworks } = toml::from_str(text).map_err(|error| wrong(error.to_string()))?;
        let framework = frameworks.remove(id).ok_or_else(|| wrong(format!("it has no framework {id}")))?;
        let asked: Vec<&String> = framework.controls.iter().flat_map(|control| &control.questions).collect();
        if let Some(unknown) = asked.iter().find(|name| !questions.contains_key(**name)) {
            return Err(wrong(format!("a control asks the question {unknown:?}, which is not defined")));
        }
        // A misspelt name would match nothing, and the report would say that nothing happened.
        for (name, question) in &questions {
            if let Some(outcome) = question.outcomes.iter().find(|outcome| !OUTCOMES.contains(&outcome.as_str())) {
                return Err(wrong(format!("question {name}: {outcome:?} is not one of {}", OUTCOMES.join(", "))));
            }
            if let Some(operation) = question.operations.iter().find(|operation| !is_known(operation)) {
                return Err(wrong(format!("question {name}: there is no operation {operation:?}")));
            }
        }
        questions.retain(|name, _| asked.contains(&name));
        Ok(Catalog { id, framework, questions })
    }
}

fn is_known(name: &str) -> bool {
    let prefix = name.strip_suffix('*').map_or_else(|| format!("{name}:"), str::to_owned);
    crate::commands::audit::evidence::OPERATIONS.lines().any(|line| line.starts_with(&prefix))
}
