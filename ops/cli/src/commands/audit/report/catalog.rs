//! Parses `controls.toml`: the controls of a compliance framework, and the audit questions that test them.

use std::collections::BTreeMap;

use proto_proof::sha256_hex;
use proto_record::leaf::Outcome;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::exit::Failure;

/// The built-in controls of this release.
pub(super) const CURRENT: &str = include_str!("../../../../report/controls.toml");

/// The named checks that a question can use. The server runs the first eight, and the CLI the others.
const CHECKS: [&str; 14] = [
    "break-glass-reviews",
    "break-glass-exposures",
    "alert-delivery",
    "alert-response",
    "drill",
    "lockout",
    "leavers",
    "rotation",
    "second-factors",
    "root-logins",
    "complete-log",
    super::approvals::CHECK,
    super::notices::CHECK,
    super::reviews::CHECK,
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ControlsFile {
    questions: BTreeMap<String, Question>,
    frameworks: BTreeMap<String, Framework>,
    #[serde(default)]
    excluded: Vec<Exclusion>,
}

/// One framework, with only the questions that its controls use.
pub(super) struct Catalog {
    pub(super) id: String,
    pub(super) framework: Framework,
    pub(super) questions: BTreeMap<String, Question>,
    pub(super) excluded: Vec<Exclusion>,
}

/// Operations that no question covers, with the reason.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Exclusion {
    pub(super) reason: String,
    pub(super) operations: Vec<String>,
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
    /// The numbers of sub-requirements, by question.
    #[serde(default)]
    pub(super) requirements: BTreeMap<String, String>,
}

/// An audit question: a filter on the journal, and the assertion to test.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Question {
    pub(super) text: String,
    /// What a pass means.
    pub(super) assertion: Option<String>,
    /// Names of operations. One that ends in `*` is a prefix.
    pub(super) operations: Vec<String>,
    pub(super) outcomes: Vec<String>,
    /// Each matching record is an exception to review.
    #[serde(default)]
    pub(super) exception: bool,
    /// If set, having no matching record is an exception, and this says why.
    pub(super) if_none: Option<String>,
    /// It is an exception if the shared root token caused a matching record.
    #[serde(default)]
    pub(super) not_by_root: bool,
    /// The name of one of the `CHECKS`. Its failures are exceptions.
    pub(super) check: Option<String>,
}

impl Question {
    /// Whether its verdict depends on having every record of the period.
    pub(super) fn tests_records(&self) -> bool {
        self.exception || self.not_by_root || self.if_none.is_some()
    }

    pub(super) fn matches(&self, operation: &str, outcome: &str) -> bool {
        self.operations.iter().any(|pattern| matches_name(pattern, operation))
            && self.outcomes.iter().any(|wanted| wanted == outcome)
    }
}

impl Catalog {
    pub(super) fn parse(text: &str, id: &str) -> Result<Catalog, Failure> {
        let invalid = |why: String| Failure::usage("cannot use controls.toml", why, "correct the file, or leave out --template");
        let ControlsFile { mut questions, mut frameworks, excluded } =
            toml::from_str(text).map_err(|error| invalid(error.to_string()))?;
        let framework = frameworks.remove(id).ok_or_else(|| invalid(format!("it has no framework {id}")))?;
        let used: Vec<&String> = framework.controls.iter().flat_map(|control| &control.questions).collect();
        if let Some(unknown) = used.iter().find(|name| !questions.contains_key(**name)) {
            return Err(invalid(format!("a control asks the question {unknown:?}, which is not defined")));
        }
        // A misspelt name would match nothing, and the report would say that nothing happened.
        for (name, question) in &questions {
            if let Some(check) = question.check.as_deref().filter(|check| !CHECKS.contains(check)) {
                return Err(invalid(format!("question {name}: the check {check:?} is not one of {}", CHECKS.join(", "))));
            }
            if let Some(outcome) = question.outcomes.iter().find(|outcome| Outcome::parse(outcome).is_none()) {
                return Err(invalid(format!(
                    "question {name}: {outcome:?} is not one of {}",
                    Outcome::ALL.map(Outcome::word).join(", ")
                )));
            }
            if let Some(operation) = question.operations.iter().find(|operation| !is_known_operation(operation)) {
                return Err(invalid(format!("question {name}: there is no operation {operation:?}")));
            }
        }
        questions.retain(|name, _| used.contains(&name));
        Ok(Catalog { id: id.to_owned(), framework, questions, excluded })
    }

    pub(super) fn has_check(&self, name: &str) -> bool {
        self.questions.values().any(|question| question.check.as_deref() == Some(name))
    }

    /// Reconstructs the controls that a report was generated with. Reports of earlier releases have only filters.
    pub(super) fn from_report(report: &Value) -> Option<Catalog> {
        let mut controls = Vec::new();
        let mut questions = BTreeMap::new();
        for control in report["controls"].as_array()? {
            let control = Control {
                id: field(control, "id")?,
                title: field(control, "title")?,
                questions: field(control, "questions")?,
                not_covered: field(control, "not_covered")?,
                requirements: field(control, "requirements").unwrap_or_default(),
            };
            for id in &control.questions {
                let entry = &report["questions"][id];
                let filter = &entry["filter"];
                let test = &entry["test"];
                let question = Question {
                    text: field(entry, "text")?,
                    assertion: field(entry, "assertion"),
                    operations: field(filter, "operations")?,
                    outcomes: field(filter, "outcomes")?,
                    exception: test["exception"] == true,
                    if_none: field(test, "if_none"),
                    not_by_root: test["not_by_root"] == true,
                    check: field(test, "check"),
                };
                questions.insert(id.clone(), question);
            }
            controls.push(control);
        }
        let header = &report["framework"];
        let framework = Framework { title: field(header, "title")?, scope: field(header, "scope")?, controls };
        Some(Catalog { id: field(header, "id")?, framework, questions, excluded: field(report, "excluded").unwrap_or_default() })
    }

    /// Hashes the controls, and the report `format` that determines how they are evaluated. `verify-audit.py` computes the same.
    pub(super) fn digest(&self, format: &Value) -> String {
        let mut rows = vec![json!([format, self.id, self.framework.title, self.framework.scope])];
        for control in &self.framework.controls {
            rows.push(json!([control.id, control.title, control.not_covered]));
            for id in &control.questions {
                let Question { text, assertion, operations, outcomes, exception, if_none, not_by_root, check } =
                    &self.questions[id];
                let requirement = control.requirements.get(id);
                rows.push(json!([
                    id,
                    requirement,
                    text,
                    assertion,
                    operations,
                    outcomes,
                    exception,
                    if_none,
                    not_by_root,
                    check
                ]));
            }
        }
        sha256_hex(Value::from(rows).to_string().as_bytes())
    }
}

/// Whether some release has these controls built in. The list is in `verify-audit.py`, which must work as a single file.
pub(super) fn is_built_in(digest: &str) -> bool {
    super::render::VERIFIER.contains(&format!("\"{digest}\","))
}

/// Whether an entry of a question's `operations` selects this operation.
pub(super) fn matches_name(pattern: &str, operation: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == operation, |prefix| operation.starts_with(prefix))
}

fn field<T: DeserializeOwned>(object: &Value, name: &str) -> Option<T> {
    T::deserialize(&object[name]).ok()
}

fn is_known_operation(name: &str) -> bool {
    let prefix = name.strip_suffix('*').map_or_else(|| format!("{name}:"), str::to_owned);
    crate::commands::audit::evidence::OPERATIONS.lines().any(|line| line.starts_with(&prefix))
}
