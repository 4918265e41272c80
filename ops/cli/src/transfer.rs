//! File formats for importing and exporting secrets.
//!
//! In JSON and YAML an object of objects is a document of structured values: each top-level name is a secret, and the names
//! below it are its fields.

mod csv_import;
pub(crate) mod edited;
mod envelopes;
mod kubernetes;
mod values;

use std::{collections::HashSet, path::Path};

use clap::ValueEnum;
use zeroize::Zeroizing;

pub(crate) use self::values::looks_unusable;
use crate::{
    documents::{
        ParseError, Warning, Warnings, dotenv, env_lines, has_reference, json,
        node::{Kind, Member, Node},
        yaml, yaml_writer,
    },
    exit::Failure,
    secret_path::relative,
    value::Plain,
};

/// The file formats of `import` and `export`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileFormat {
    /// NAME=value lines for shells (`. FILE`) and dotenv libraries.
    #[value(alias = "env")]
    Dotenv,
    /// NAME=value lines without quotes, for `docker run --env-file`.
    Docker,
    /// NAME="value" lines for `env_file` in Docker Compose.
    Compose,
    /// One object, for every program that reads JSON.
    Json,
    /// One mapping, for libraries of YAML 1.1 and 1.2.
    #[value(alias = "yml")]
    Yaml,
    /// A table of names and values, for `import` only.
    Csv,
}

/// The contents of a parsed document.
#[derive(Default)]
pub(crate) struct Contents {
    /// Names and values in the document's order.
    pub(crate) entries: Vec<(String, Plain)>,
    /// Warnings about results that the document's author may not expect.
    pub(crate) warnings: Vec<String>,
    /// The findings by which a value is not the secret itself, such as a reference or ciphertext. `warnings` has the others.
    pub(crate) placeholders: Vec<String>,
}

/// A serialized document.
pub(crate) struct ExportedDocument {
    pub(crate) text: Zeroizing<String>,
    /// Warnings about programs that would misread it.
    pub(crate) warnings: Vec<String>,
    /// The entries that the dotenv libraries of Node.js and Python misread.
    pub(crate) misread: Vec<String>,
}

impl FileFormat {
    /// Infers the format from a file name: `.env`, `prod.env`, `.env.local`, `x.json`, `.env.yml`.
    pub(crate) fn from_path(path: &str) -> Option<FileFormat> {
        let name = Path::new(path).file_name()?.to_str()?.to_lowercase();
        match name.rsplit_once('.')?.1 {
            "json" => Some(FileFormat::Json),
            "yaml" | "yml" => Some(FileFormat::Yaml),
            "csv" | "tsv" => Some(FileFormat::Csv),
            extension => (extension == "env" || name.starts_with(".env.")).then_some(FileFormat::Dotenv),
        }
    }

    /// Reads a document.
    pub(crate) fn parse(self, text: &str) -> Result<Contents, Failure> {
        let parsed = values::check_document(text).and_then(|()| match self {
            FileFormat::Dotenv | FileFormat::Compose => {
                dotenv::parse(text).and_then(|(entries, warnings)| convert_lines(entries, warnings))
            }
            FileFormat::Docker => env_lines::parse_docker(text).and_then(|entries| {
                let warnings = reference_warnings(&entries);
                convert_lines(entries, warnings)
            }),
            FileFormat::Json => json::read(text).and_then(|node| convert_tree(node, Warnings::new())),
            FileFormat::Yaml => yaml::read(text).and_then(|(node, warnings)| convert_tree(node, warnings)),
            FileFormat::Csv => csv_import::read(text).and_then(|(entries, mut warnings)| {
                warnings.extend(reference_warnings(&entries));
                convert_lines(entries, warnings)
            }),
        });
        let (entries, warnings) = parsed.map_err(|error| {
            let hint = "fix that line, or give the correct format with --format";
            Failure::usage("cannot read the document", error.to_string(), hint)
        })?;
        let is_placeholder = |(warning, _): &(Warning, usize)| {
            matches!(warning, Warning::Reference | Warning::Dotenvx | Warning::Masked | Warning::Rounded | Warning::SpansEntries)
        };
        let (placeholders, warnings): (Warnings, Warnings) = warnings.into_iter().partition(is_placeholder);
        Ok(Contents { entries, warnings: format_warnings(warnings), placeholders: format_warnings(placeholders) })
    }

    /// Writes a document.
    pub(crate) fn format(self, entries: &[(String, Plain)]) -> Result<ExportedDocument, Failure> {
        match self {
            FileFormat::Dotenv | FileFormat::Docker | FileFormat::Compose => return self.format_lines(entries),
            FileFormat::Csv => {
                return Err(Failure::usage(
                    "cannot write a table",
                    csv_import::NO_EXPORT_REASON,
                    "use --format json, yaml or dotenv",
                ));
            }
            FileFormat::Json | FileFormat::Yaml => {}
        }
        if let Some((name, _)) = entries.iter().find(|(_, plain)| plain.is_mistaken_for_bytes()) {
            let why = format!("{name} has a single field $base64, which an import would read as binary data");
            return Err(Failure::usage("cannot write the document", why, "use --format dotenv, or give the field another name"));
        }
        let document: Node = entries.iter().map(|(name, plain)| (name.clone(), plain.to_node())).collect();
        let document = document.sorted();
        let text = if self == FileFormat::Yaml { yaml_writer::write(&document) } else { document.pretty_json() + "\n" };
        let rounded: Vec<_> =
            entries.iter().filter(|(_, plain)| has_lossy_number(&plain.to_node())).map(|(name, _)| name).collect();
        let warning = || {
            let names = join_truncated(&rounded);
            format!(
                "the fields of {names} contain numbers that many programs round or shorten: store them as strings to keep them \
                 exact"
            )
        };
        let warnings = (!rounded.is_empty()).then(warning).into_iter().collect();
        Ok(ExportedDocument { text: Zeroizing::new(text), warnings, misread: Vec::new() })
    }

    fn format_lines(self, entries: &[(String, Plain)]) -> Result<ExportedDocument, Failure> {
        let refuse = |name: &str, why: &str| {
            let form = self.to_possible_value().expect("no format is skipped");
            let what = format!("cannot write {name} as {}", form.get_name());
            Failure::usage(what, why, "use --format json or yaml, which can represent every name and value")
        };
        let mut text = Zeroizing::new(String::new());
        let mut misread = Vec::new();
        let mut invalid_names = Vec::new();
        let mut unquoted = Vec::new();
        let mut expanded = Vec::new();
        for (name, plain) in entries {
            if !dotenv::is_name(name) {
                return Err(refuse(name, "this name is not valid before `=`"));
            }
            let raw = plain.raw();
            let value = std::str::from_utf8(&raw).map_err(|_| refuse(name, "the value is not text"))?;
            let line = match (self, plain) {
                (FileFormat::Docker, _) => {
                    env_lines::for_docker(name, value).map(|text| env_lines::Line { text, is_portable: true })
                }
                (FileFormat::Compose, _) => env_lines::for_compose(name, value, matches!(plain, Plain::Fields(_))),
                (_, Plain::Fields(_)) => Ok(env_lines::for_shells_with_fields(name, value)),
                (_, Plain::Bytes(_)) => env_lines::for_shells(name, value),
            };
            let line = line.map_err(|why| refuse(name, why))?;
            let is_misread =
                || !dotenv::parse(&line.text).is_ok_and(|(parsed, _)| matches!(&*parsed, [entry] if entry.value == value));
            unquoted.extend((self == FileFormat::Docker && is_misread()).then_some(name.as_str()));
            expanded.extend((self == FileFormat::Docker && (value.contains('$') || is_misread())).then_some(name.as_str()));
            text.push_str(&line.text);
            misread.extend((!line.is_portable).then(|| name.clone()));
            invalid_names.extend((!env_lines::is_variable(name)).then_some(name.as_str()));
        }
        let mut warnings = Vec::new();
        if !invalid_names.is_empty() {
            let names = join_truncated(&invalid_names);
            warnings.push(format!(
                "{names} cannot be used as variable names: --variables converts them to names that shells and libraries accept"
            ));
        }
        if !unquoted.is_empty() {
            warnings.push(format!(
                "only docker reads {} correctly: import this file with --format docker",
                join_truncated(&unquoted)
            ));
        }
        if !expanded.is_empty() {
            warnings.push(format!("Compose would change {}: for its env_file, use --format compose", join_truncated(&expanded)));
        }
        Ok(ExportedDocument { text, warnings, misread })
    }
}

/// Whether the node contains a number that does not round-trip through `f64` with the same text.
fn has_lossy_number(node: &Node) -> bool {
    match &node.kind {
        Kind::Plain(word) => word.parse::<f64>().is_ok_and(|number| number.to_string() != *word),
        Kind::List(items) => items.iter().any(has_lossy_number),
        Kind::Object(members) => members.iter().any(|member| has_lossy_number(&member.value)),
        Kind::Empty | Kind::Null | Kind::Text(_) | Kind::Bytes(_) => false,
    }
}

/// Joins up to five items for a message, and counts the rest.
pub(crate) fn join_truncated<T: ToString>(items: &[T]) -> String {
    const SHOWN: usize = 5;
    let shown: Vec<String> = items.iter().take(SHOWN).map(T::to_string).collect();
    match (shown.as_slice(), items.len().saturating_sub(SHOWN)) {
        ([all @ .., last], 0) if !all.is_empty() => format!("{} and {last}", all.join(", ")),
        (shown, 0) => shown.concat(),
        (shown, more) => format!("{} and {more} more", shown.join(", ")),
    }
}

type Entries = Vec<(String, Plain)>;

/// Warns about values that contain a placeholder, for formats in which quotes cannot mark it as literal.
fn reference_warnings(lines: &[dotenv::Entry]) -> Warnings {
    lines.iter().filter(|entry| has_reference(&entry.value)).map(|entry| (Warning::Reference, entry.line)).collect()
}

fn convert_lines(lines: Vec<dotenv::Entry>, mut warnings: Warnings) -> Result<(Entries, Warnings), ParseError> {
    let mut entries = Entries::with_capacity(lines.len());
    for entry in lines {
        let plain = match entry.has_fields.then(|| json::read(&entry.value)) {
            None => Plain::bytes(entry.value),
            Some(Ok(Node { kind: Kind::Object(members), .. })) => Plain::fields(&members),
            Some(_) => {
                return Err(ParseError::new(
                    entry.line,
                    0,
                    format!("{} is marked as fields, but is not a JSON object", entry.name),
                ));
            }
        };
        values::check(&plain, entry.line)?;
        values::collect_warnings(&plain, entry.line, &mut warnings);
        entries.push((entry.name, plain));
    }
    Ok((entries, warnings))
}

fn convert_tree(node: Node, mut warnings: Warnings) -> Result<(Entries, Warnings), ParseError> {
    let first_line = node.line;
    let members = unwrap_manifest(expect_mapping(node)?, first_line, &mut warnings)?;
    let mut entries = Entries::with_capacity(members.len());
    for member in members {
        let line = member.line;
        let (name, plain) = convert_member(member, &mut warnings)?;
        values::check(&plain, line)?;
        warnings.extend(values::all_warnings(&plain, line));
        entries.push((name, plain));
    }
    Ok((entries, warnings))
}

fn expect_mapping(node: Node) -> Result<Vec<Member>, ParseError> {
    envelopes::check_list(&node)?;
    let Kind::Object(members) = node.kind else {
        let reason = "expected names and values, such as NAME: value, with a space after the colon";
        return Err(ParseError::new(node.line, node.column, reason));
    };
    Ok(members)
}

/// Takes the data out of a Kubernetes Secret, and refuses the documents of other programs.
fn unwrap_manifest(members: Vec<Member>, line: usize, warnings: &mut Warnings) -> Result<Vec<Member>, ParseError> {
    envelopes::check(&members, line)?;
    if !kubernetes::is_manifest(&members) {
        return Ok(members);
    }
    warnings.push((Warning::Manifest, line));
    kubernetes::extract_data(members)
}

fn convert_member(member: Member, warnings: &mut Warnings) -> Result<(String, Plain), ParseError> {
    check_brackets(&member)?;
    let Member { name, line, column, value } = member;
    if matches!(value.kind, Kind::List(_)) {
        warnings.push((Warning::List, line));
    }
    let plain = Plain::from_node(&value).map_err(|why| ParseError::new(line, column, format!("{name}: {why}")))?;
    Ok((name, plain))
}

/// Removes the leading slash of names, and refuses two entries for one secret.
pub(crate) fn make_relative(entries: &mut [(String, Plain)]) -> Result<(), ParseError> {
    let mut seen = HashSet::new();
    for (name, _) in entries {
        *name = relative(name).to_owned();
        if !seen.insert(name.clone()) {
            return Err(ParseError::new(0, 0, format!("{name} appears twice; with a leading slash it is the same secret")));
        }
    }
    Ok(())
}

/// Rejects `PASSWORD: [abc]` and `PASSWORD: {abc}`: YAML reads a list and a mapping, but the author probably meant a string.
fn check_brackets(Member { name, line, value, .. }: &Member) -> Result<(), ParseError> {
    let looks_like_text = match &value.kind {
        Kind::List(items) => matches!(items.as_slice(), [Node { kind: Kind::Plain(word), .. }] if word.parse::<f64>().is_err()),
        Kind::Object(members) => members.iter().any(|member| member.value.kind == Kind::Empty),
        _ => false,
    };
    if looks_like_text && value.line == *line {
        let reason =
            format!("{name}: a value that begins with [ or {{ needs quotes; write a one-item list below its name, after a dash");
        return Err(ParseError::new(*line, value.column, reason));
    }
    Ok(())
}

fn format_warnings(mut warnings: Warnings) -> Vec<String> {
    warnings.sort_unstable();
    warnings.dedup();
    let format_group = |group: &[(Warning, usize)]| {
        let lines: Vec<usize> = group.iter().map(|(_, line)| *line).collect();
        let location = format!("{} {}", if lines.len() == 1 { "line" } else { "lines" }, join_truncated(&lines));
        format_warning(group[0].0, "on", &location)
    };
    warnings.chunk_by(|first, next| first.0 == next.0).map(format_group).collect()
}

/// `location` names lines or a secret.
fn format_warning(warning: Warning, preposition: &str, location: &str) -> String {
    let at = format!("{preposition} {location}");
    match warning {
        Warning::Comment => format!("what follows ` #` {at} is a comment, not part of the value: use quotes to keep it"),
        Warning::NumberSign => format!(
            "the value {at} starts with `#` and is stored as written, but other dotenv readers take it for a comment. \
             Quote it if it is a value, or put a space before `#` if it is a comment"
        ),
        Warning::LineContinuation => {
            format!(
                "{location} ends with a backslash, which joins it with the next line as in a shell; use single quotes to keep \
                 both"
            )
        }
        Warning::Reference => format!("the value {at} has a reference, but variables are not expanded"),
        Warning::ShellSyntax => {
            format!("the value {at} is kept with its shell or list syntax: `;` `,` `\\` at its end, or `$'…'`")
        }
        Warning::SpansEntries => {
            format!("the value {at} continues over lines that look like other entries: is its closing quote missing?")
        }
        Warning::Invisible => {
            format!(
                "the value {at} contains an invisible character, such as a trailing or no-break space: it is kept, so \
                 retype the value if that is wrong"
            )
        }
        Warning::Rounded => {
            format!("a value {at} looks like a long number that a spreadsheet has rounded: format its column as text")
        }
        Warning::Formula => format!("the formula {at} is imported as a spreadsheet shows it: `=\"007\"` is 007"),
        Warning::ExtraColumns => {
            "there are more columns than name and value, so each column becomes a field of its secret; remove the columns \
             that are not fields"
                .to_owned()
        }
        Warning::TrailingNewline => format!("the value {at} ends with a newline, which is kept: in YAML `|-` leaves it out"),
        Warning::EscapedNewline => {
            format!(
                "the key {at} contains a literal `\\n` instead of line breaks: put it in double quotes to turn them \
                 into line breaks"
            )
        }
        Warning::Masked => {
            format!("the value {at} looks like a placeholder or a masked secret: is this the correct file?")
        }
        Warning::LostBackslash => {
            format!(
                "the value {at} has a tab, line break or other escape where a backslash may be meant, as in a path or \
                 DOMAIN\\user: write `\\\\`, or use single quotes in YAML and dotenv"
            )
        }
        Warning::Dotenvx => {
            format!(
                "the value {at} looks encrypted by dotenvx, and is not decrypted: import the output of `dotenvx decrypt --stdout`"
            )
        }
        Warning::List => format!("the value {at} is a list: it is stored as JSON text"),
        Warning::Manifest => {
            "this is a Kubernetes Secret: its data entries become secrets, and its metadata and type are not kept".to_owned()
        }
    }
}

#[cfg(test)]
#[path = "transfer/tests.rs"]
mod tests;
