//! A variable that a file sets by name: a line of an env file, of `[variables]`, or of the personal override.

use std::{collections::BTreeMap, path::Path};

use zeroize::Zeroizing;

use super::{reference::Reference, source::Source};
use crate::{
    documents::{Warning, dotenv, is_foreign_reference},
    exit::Failure,
    expression::Expression,
    input,
    settings::PROJECT_FILE,
};

/// The assignment that applies, for each name.
pub(crate) type Assignments<'a> = BTreeMap<&'a str, &'a Assignment>;

pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) source: Source,
    pub(super) value: Value,
}

pub(super) enum Value {
    Text(Zeroizing<Vec<u8>>),
    Reference(Reference),
    Composed(Expression),
}

/// Whether a program gets the lines of an env file that are not references.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PlainValues {
    Used,
    /// The file is for another environment.
    Skipped,
}

impl Assignment {
    pub(crate) fn composed(name: &str, expression: &Expression) -> Assignment {
        let mut names: Vec<_> = expression.names().map(str::to_owned).collect();
        names.sort_unstable();
        names.dedup();
        Assignment { name: name.to_owned(), source: Source::Composed { names }, value: Value::Composed(expression.clone()) }
    }

    /// Reads the lines of a dotenv file, whose values are references or literal text. `source` gets each line's reference.
    pub(crate) fn read_file(
        path: &Path,
        source: impl Fn(Option<Reference>) -> Source,
        plain_values: PlainValues,
    ) -> Result<Vec<Assignment>, Failure> {
        let invalid = |why: String| {
            let hint = "write each line as NAME=holdfast://ENVIRONMENT/PATH#FIELD, or as NAME=text";
            Failure::usage(format!("cannot use {}", path.display()), why, hint)
        };
        let (entries, remarks) = dotenv::parse(&input::read_text_file(path)?).map_err(|error| invalid(error.to_string()))?;
        let mut lines = Vec::new();
        for dotenv::Entry { name, value, line, .. } in entries {
            let reference = Reference::parse(&value).map_err(|why| invalid(format!("line {line}: {why}")))?;
            // No other reader of env files expands a template such as `{{.Name}}` either.
            let expects_expansion =
                remarks.contains(&(Warning::Reference, line)) && (value.contains('$') || is_foreign_reference(&value));
            if expects_expansion && reference.is_none() && plain_values == PlainValues::Used {
                let hint = format!(
                    "compose the value below [variables] in {PROJECT_FILE}, or refer to a secret as holdfast:///PATH. To pass the \
                     text as it is, put it in single quotes"
                );
                return Err(invalid(format!("line {line}: {name} has a reference that would not be expanded")).hint(hint));
            }
            let value = reference.clone().map_or_else(|| Value::Text(Zeroizing::new(value.into_bytes())), Value::Reference);
            lines.push(Assignment { name, source: source(reference), value });
        }
        Ok(lines)
    }

    /// Whether it is a reference that is resolved in `environment`, if that is the one in use.
    pub(crate) fn refers_to(&self, environment: &str) -> bool {
        self.reference().is_some_and(|reference| reference.environment.as_ref().is_none_or(|named| named == environment))
    }

    /// Whether its value is empty text.
    pub(crate) fn is_empty(&self) -> bool {
        match &self.value {
            Value::Text(text) => text.is_empty(),
            Value::Composed(expression) => {
                self.dependencies().is_empty() && expression.expand(|_| &[][..]).is_some_and(|value| value.is_empty())
            }
            Value::Reference(_) => false,
        }
    }

    pub(super) fn reference(&self) -> Option<&Reference> {
        if let Value::Reference(reference) = &self.value { Some(reference) } else { None }
    }

    pub(super) fn expression(&self) -> Option<&Expression> {
        if let Value::Composed(expression) = &self.value { Some(expression) } else { None }
    }

    /// The variables that a composed value refers to, each once.
    pub(super) fn dependencies(&self) -> &[String] {
        if let Source::Composed { names } = &self.source { names } else { &[] }
    }
}
