//! `holdfast rule`: manages value rules (password policies).

mod keywords;

use clap::{Args, Subcommand};
use proto_client::v1;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::{
    documents::json,
    exit::{ErrorContext, Failure},
    input,
    output::{coverage, table, time},
    settings::Session,
};

const PUT_EXAMPLES: &str = "\
Examples:
  holdfast rule put strong --type password --min-length 16 --classes lower,upper,digit
  holdfast rule put short-lived --in production --max-ttl 90d
  holdfast rule put db --path 'db/*' --json-schema @db.schema.json
  holdfast rule put own-values --in production --reuse refuse

Length, classes and regex apply to a text value. In a value with fields they apply to the first of password, secret,
token, key or value that exists, or to every string field if none does.";

/// Rules for values.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create or replace a value rule.
    Put(Box<Put>),
    /// List the rules.
    #[command(after_help = "Examples:\n  holdfast rule list\n  holdfast rule list -o yaml")]
    List,
    /// Delete a rule.
    #[command(after_help = "Examples:\n  holdfast rule delete strong")]
    Delete {
        /// The name.
        name: String,
    },
    /// Find secrets that violate a rule, as far as their metadata and fingerprints show.
    #[command(after_help = "Examples:\n  holdfast rule check\n  holdfast rule check --in production -o json")]
    Check {
        /// Only in this environment.
        #[arg(long = "in", value_name = "ENVIRONMENT", default_value = "")]
        environment: String,
    },
}

/// The arguments of `holdfast rule put`.
#[derive(Args)]
#[command(after_help = PUT_EXAMPLES)]
pub(crate) struct Put {
    /// The name.
    name: String,
    /// Apply only to secrets of this type.
    #[arg(long = "type", value_name = "TYPE", default_value = "")]
    kind: String,
    /// Only in this environment.
    #[arg(long = "in", value_name = "ENVIRONMENT", default_value = "")]
    environment: String,
    /// Apply only to paths that match this pattern, as in policies.
    #[arg(long, value_name = "PATTERN", default_value = "")]
    path: String,
    /// Minimum number of characters.
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    min_length: u32,
    /// Maximum number of characters (default: unlimited).
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    max_length: u32,
    /// Required character classes: lower, upper, digit, symbol.
    #[arg(long, value_delimiter = ',', value_name = "CLASS")]
    classes: Vec<String>,
    /// A regular expression that the whole value must match.
    #[arg(long, default_value = "")]
    regex: String,
    /// A JSON schema that a value with fields must match; - for standard input.
    #[arg(long, value_name = "@FILE")]
    json_schema: Option<String>,
    /// What to do when another environment has the same value: allow, alert or refuse.
    #[arg(long, default_value = "allow")]
    reuse: String,
    /// Maximum lifetime of a version.
    #[arg(long = "max-ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl_max: Option<u64>,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Put(put) => put.run(session).await,
            Command::List => list(session).await,
            Command::Delete { name } => delete(session, name).await,
            Command::Check { environment } => check(session, environment).await,
        }
    }
}

impl Put {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let json_schema = self.json_schema.as_deref().map(read_schema).transpose()?;
        let rule = v1::ValueRule {
            name: self.name.clone(),
            r#type: self.kind,
            environment: self.environment,
            path: self.path,
            min_length: self.min_length,
            max_length: self.max_length,
            classes: self.classes,
            regex: self.regex,
            json_schema: json_schema.map(|text| text.to_string()).unwrap_or_default(),
            reuse: self.reuse,
            ttl_ms_max: self.ttl_max.unwrap_or(0),
            ..Default::default()
        };
        let client = session.client().await?;
        let rule = client.value_rules().put(v1::PutValueRuleRequest { rule: Some(rule) }).await;
        let rule = rule.context(|| format!("write the rule {}", self.name))?;
        let next = "values are checked against it when they are next written; `holdfast rule check` finds existing violations where it \
             can";
        session.out.done(&to_json(&rule), &format!("rule {} is at v{}; {next}", rule.name, rule.version))
    }
}

/// Reads a JSON schema, and checks it for syntax errors and misspelled keywords.
fn read_schema(file: &str) -> Result<Zeroizing<String>, Failure> {
    let text = input::read_text(file)?;
    let result = json::read(&text).and_then(|schema| keywords::check(&schema));
    result.map_err(|error| Failure::usage(format!("cannot use the schema in {file}"), error.to_string(), "fix that line"))?;
    Ok(text)
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.value_rules().list(v1::ListValueRulesRequest {}).await;
    let response = response.context(|| "list the value rules".to_owned())?;
    let rules: Vec<_> = response.rules.iter().map(to_json).collect();
    session.out.show(&json!({ "rules": rules, "index": response.index }), |out| {
        let any = |text: &str| if text.is_empty() { "*".to_owned() } else { text.to_owned() };
        let row = |rule: &v1::ValueRule| {
            let version = format!("v{}", rule.version);
            [rule.name.clone(), version, any(&rule.environment), any(&rule.path), any(&rule.r#type), requirements(rule)]
        };
        table::rows(out, &["NAME", "VERSION", "ENVIRONMENT", "PATH", "TYPE", "REQUIRES"], response.rules.iter().map(row))
    })
}

/// Summarizes a rule's requirements in one line.
fn requirements(rule: &v1::ValueRule) -> String {
    let mut parts = Vec::new();
    let mut add = |is_set: bool, text: String| parts.extend(is_set.then_some(text));
    add(rule.min_length > 0, format!("at least {} characters", rule.min_length));
    add(rule.max_length > 0, format!("at most {} characters", rule.max_length));
    add(!rule.classes.is_empty(), rule.classes.join(", "));
    add(!rule.regex.is_empty(), format!("/{}/", rule.regex));
    add(!rule.json_schema.is_empty(), "a schema".to_owned());
    add(rule.reuse() != Some(v1::ReusePolicy::Allow), format!("reuse: {}", rule.reuse));
    add(rule.ttl_ms_max > 0, format!("valid for at most {}", time::span(rule.ttl_ms_max)));
    parts.join("; ")
}

async fn delete(session: &Session, name: String) -> Result<(), Failure> {
    let response = session.client().await?.value_rules().delete(v1::DeleteValueRuleRequest { name: name.clone() }).await;
    let response = response.context(|| format!("delete the rule {name}"))?;
    session.out.done(&json!({ "name": name, "index": response.index }), &format!("deleted the rule {name}"))
}

async fn check(session: &Session, environment: String) -> Result<(), Failure> {
    let client = session.client().await?;
    let response = client.value_rules().check(v1::CheckValueRulesRequest { environment }).await;
    let response = response.context(|| "look for values that break rules".to_owned())?;
    let finding = |found: &v1::ValueFinding| json!({ "environment": found.environment, "path": found.path, "version": found.version, "rule": found.rule, "why": found.why });
    let findings: Vec<_> = response.findings.iter().map(finding).collect();
    let body = json!({
        "findings": findings,
        "checked": response.checked,
        "unchecked_for_reuse": response.unchecked_for_reuse,
        "more": response.more,
        "index": response.index,
    });
    session.out.show(&body, |out| {
        let row = |found: &v1::ValueFinding| {
            let version = format!("v{}", found.version);
            [found.environment.clone(), found.path.clone(), version, found.rule.clone(), found.why.clone()]
        };
        table::rows(out, &["ENVIRONMENT", "PATH", "VERSION", "RULE", "REASON"], response.findings.iter().map(row))?;
        writeln!(out, "{} secrets checked{}", response.checked, if response.more { "; there are more findings" } else { "" })
    })?;
    coverage::require_complete(response.more.then_some("there are more findings: fix these, or check one environment with --in"))
}

fn to_json(rule: &v1::ValueRule) -> Value {
    json!({
        "name": rule.name,
        "type": rule.r#type,
        "environment": rule.environment,
        "path": rule.path,
        "min_length": rule.min_length,
        "max_length": rule.max_length,
        "classes": rule.classes,
        "regex": rule.regex,
        "json_schema": rule.json_schema,
        "reuse": rule.reuse,
        "ttl_ms_max": rule.ttl_ms_max,
        "version": rule.version,
        "updated": time::utc(rule.updated_at_ms),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schema_is_the_same_however_it_was_written_again() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("schema");
        let text = "{\n\"type\": \"object\",\n\"required\": [\"päss\"]\n}\n";
        for bytes in proto_text::samples::variants(text) {
            std::fs::write(&file, &bytes).unwrap();
            let read = read_schema(file.to_str().unwrap()).unwrap_or_else(|failure| panic!("{failure}"));
            assert_eq!(serde_json::from_str::<Value>(&read).unwrap(), json!({ "type": "object", "required": ["päss"] }));
        }
    }
}
