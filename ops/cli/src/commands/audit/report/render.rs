//! Renders the page and the instructions of a report from templates.

use std::path::Path;

use minijinja::{AutoEscape, Environment, UndefinedBehavior, Value};
use proto_proof::sha256_hex;

use super::tables;
use crate::{exit::Failure, input, output::mask::sanitize_lines};

const CONTROLS: &str = "controls.toml";
const PAGE: &str = "report.html";
const INSTRUCTIONS: &str = "README.txt";
pub(super) const VERIFIER: &str = include_str!("../../../../../audit/verify-audit.py");
/// Maximum number of instructions that one template may execute, to stop runaway loops.
const FUEL: u64 = 50_000_000;

pub(super) struct Templates {
    /// The user's own controls.
    pub(super) controls: Option<String>,
    page: String,
    instructions: String,
}

impl Templates {
    /// Loads the templates. Files in the `custom` folder override the built-in ones.
    pub(super) fn load(custom: Option<&Path>) -> Result<Templates, Failure> {
        if let Some(custom) =
            custom.filter(|custom| ![CONTROLS, PAGE, INSTRUCTIONS].iter().any(|name| custom.join(name).exists()))
        {
            let why = format!("it has none of {CONTROLS}, {PAGE} and {INSTRUCTIONS}");
            return Err(Failure::usage(
                format!("cannot use {}", custom.display()),
                why,
                "give a folder with at least one of them",
            ));
        }
        let load = |name: &str| {
            let path = custom.map(|custom| custom.join(name)).filter(|path| path.exists());
            path.map(|path| input::read_text_file(&path).map(|text| text.to_string())).transpose()
        };
        Ok(Templates {
            controls: load(CONTROLS)?,
            page: load(PAGE)?.unwrap_or_else(|| include_str!("../../../../report/report.html").to_owned()),
            instructions: load(INSTRUCTIONS)?.unwrap_or_else(|| include_str!("../../../../report/README.txt").to_owned()),
        })
    }

    /// Equal digests mean that [`Templates::render`] gives the same files.
    pub(super) fn layout_digest(&self) -> String {
        sha256_hex(format!("{}\0{}\0{}", tables::VERSION, self.page, self.instructions).as_bytes())
    }

    /// The name and text of each file that presents the report.
    pub(super) fn render(&self, report: &serde_json::Value) -> Result<Vec<(&'static str, String)>, Failure> {
        let mut files = tables::render(report);
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.set_auto_escape_callback(|name| if name == PAGE { AutoEscape::Html } else { AutoEscape::None });
        environment.set_fuel(Some(FUEL));
        environment.add_filter("thousands", thousands);
        for (name, source) in [(PAGE, &self.page), (INSTRUCTIONS, &self.instructions)] {
            let failed = |error: minijinja::Error| {
                Failure::usage(format!("cannot render {name}"), error.to_string(), "correct the template")
            };
            files.push((name, environment.render_named_str(name, source, to_template_value(report)).map_err(failed)? + "\n"));
        }
        Ok(files)
    }
}

/// Converts JSON to a template value. Escapes control characters and bidirectional marks, so that a name cannot reorder nearby
/// text.
fn to_template_value(value: &serde_json::Value) -> Value {
    use serde_json::Value as Json;
    match value {
        Json::Null => Value::from(()),
        Json::Bool(flag) => Value::from(*flag),
        Json::Number(number) => Value::from(number.as_u64().unwrap_or_default()),
        Json::String(text) => Value::from(sanitize_lines(text)),
        Json::Array(items) => items.iter().map(to_template_value).collect(),
        Json::Object(members) => {
            Value::from_pairs(members.iter().map(|(name, member)| (name.as_str(), to_template_value(member))))
        }
    }
}

/// Formats `1234567` as `1,234,567`.
fn thousands(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", thousands(number / 1000), number % 1000) }
}
