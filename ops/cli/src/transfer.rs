//! Documents that many secrets come from or go to, each form for the programs that read it.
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
        Flaw, Remark, Remarks, dotenv, env_lines, has_reference, json,
        node::{Kind, Member, Node},
        yaml, yaml_writer,
    },
    exit::Failure,
    secret_path::relative,
    value::Plain,
};

/// The kinds of documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Form {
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

/// What a document holds.
#[derive(Default)]
pub(crate) struct Contents {
    /// Names and values in the document's order.
    pub(crate) entries: Vec<(String, Plain)>,
    /// What the writer of the document may not expect, in sentences.
    pub(crate) remarks: Vec<String>,
}

/// A written document.
pub(crate) struct Written {
    pub(crate) text: Zeroizing<String>,
    /// Who reads it otherwise, in sentences.
    pub(crate) remarks: Vec<String>,
}

impl Form {
    /// The form that a file name tells by its last ending: `.env`, `prod.env`, `.env.local`, `x.json`, `.env.yml`.
    pub(crate) fn of_file(path: &str) -> Option<Form> {
        let name = Path::new(path).file_name()?.to_str()?.to_lowercase();
        match name.rsplit_once('.')?.1 {
            "json" => Some(Form::Json),
            "yaml" | "yml" => Some(Form::Yaml),
            "csv" | "tsv" => Some(Form::Csv),
            ending => (ending == "env" || name.starts_with(".env.")).then_some(Form::Dotenv),
        }
    }

    /// Reads a document.
    pub(crate) fn parse(self, text: &str) -> Result<Contents, Failure> {
        let read = values::check_document(text).and_then(|()| match self {
            Form::Dotenv | Form::Compose => dotenv::parse(text).and_then(|(entries, remarks)| of_lines(entries, remarks)),
            Form::Docker => env_lines::of_docker(text).and_then(|entries| {
                let remarks = references(&entries);
                of_lines(entries, remarks)
            }),
            Form::Json => json::read(text).and_then(|node| of_tree(node, Remarks::new())),
            Form::Yaml => yaml::read(text).and_then(|(node, remarks)| of_tree(node, remarks)),
            Form::Csv => csv_import::read(text).and_then(|(entries, mut remarks)| {
                remarks.extend(references(&entries));
                of_lines(entries, remarks)
            }),
        });
        let (entries, remarks) = read.map_err(|flaw| {
            let next = "fix that line, or give the correct format with --format";
            Failure::usage("cannot read the document", flaw.to_string(), next)
        })?;
        Ok(Contents { entries, remarks: sentences(remarks) })
    }

    /// Writes a document.
    pub(crate) fn format(self, entries: &[(String, Plain)]) -> Result<Written, Failure> {
        match self {
            Form::Dotenv | Form::Docker | Form::Compose => return self.lines(entries),
            Form::Csv => {
                return Err(Failure::usage("cannot write a table", csv_import::NOT_WRITTEN, "use --format json, yaml or dotenv"));
            }
            Form::Json | Form::Yaml => {}
        }
        if let Some((name, _)) = entries.iter().find(|(_, plain)| plain.is_mistaken_for_bytes()) {
            let why = format!("{name} has a single field $base64, which an import would read as binary data");
            return Err(Failure::usage("cannot write the document", why, "use --format dotenv, or give the field another name"));
        }
        let document: Node = entries.iter().map(|(name, plain)| (name.clone(), plain.node())).collect();
        let document = document.sorted();
        let text = if self == Form::Yaml { yaml_writer::write(&document) } else { document.pretty_json() + "\n" };
        let rounded: Vec<_> = entries.iter().filter(|(_, plain)| is_rounded(&plain.node())).map(|(name, _)| name).collect();
        let remark = || {
            let names = several(&rounded);
            format!(
                "the fields of {names} contain numbers that many programs round or shorten: store them as strings to keep them \
                 exact"
            )
        };
        Ok(Written { text: Zeroizing::new(text), remarks: (!rounded.is_empty()).then(remark).into_iter().collect() })
    }

    fn lines(self, entries: &[(String, Plain)]) -> Result<Written, Failure> {
        let refuse = |name: &str, why: &str| {
            let form = self.to_possible_value().expect("no format is skipped");
            let what = format!("cannot write {name} as {}", form.get_name());
            Failure::usage(what, why, "use --format json or yaml, which can represent every name and value")
        };
        let mut text = Zeroizing::new(String::new());
        let (mut misread, mut no_variables, mut unquoted) = (Vec::new(), Vec::new(), Vec::new());
        let mut expanded = Vec::new();
        for (name, plain) in entries {
            if !dotenv::is_name(name) {
                return Err(refuse(name, "this name is not valid before `=`"));
            }
            let raw = plain.raw();
            let value = std::str::from_utf8(&raw).map_err(|_| refuse(name, "the value is not text"))?;
            let line = match (self, plain) {
                (Form::Docker, _) => env_lines::for_docker(name, value).map(|text| env_lines::Line { text, is_common: true }),
                (Form::Compose, _) => env_lines::for_compose(name, value, matches!(plain, Plain::Fields(_))),
                (_, Plain::Fields(_)) => Ok(env_lines::for_shells_with_fields(name, value)),
                (_, Plain::Bytes(_)) => env_lines::for_shells(name, value),
            };
            let line = line.map_err(|why| refuse(name, why))?;
            let is_other = || !dotenv::parse(&line.text).is_ok_and(|(read, _)| matches!(&*read, [entry] if entry.value == value));
            unquoted.extend((self == Form::Docker && is_other()).then_some(name.as_str()));
            expanded.extend((self == Form::Docker && (value.contains('$') || is_other())).then_some(name.as_str()));
            text.push_str(&line.text);
            misread.extend((!line.is_common).then_some(name.as_str()));
            no_variables.extend((!env_lines::is_variable(name)).then_some(name.as_str()));
        }
        let mut remarks = Vec::new();
        if !no_variables.is_empty() {
            let names = several(&no_variables);
            remarks.push(format!(
                "{names} cannot be used as variable names: --variables converts them to names that shells and libraries accept"
            ));
        }
        if !unquoted.is_empty() {
            remarks.push(format!("only docker reads {} correctly: import this file with --format docker", several(&unquoted)));
        }
        if !expanded.is_empty() {
            remarks.push(format!("Compose would change {}: for its env_file, use --format compose", several(&expanded)));
        }
        if !misread.is_empty() {
            let names = several(&misread);
            remarks.push(format!(
                "shells read this file correctly, but Node and Python libraries misread {names} and perhaps nearby lines: give \
                 them JSON instead"
            ));
        }
        Ok(Written { text, remarks })
    }
}

/// Whether a number in it is another one, or written otherwise, once a program has read it as a binary fraction.
fn is_rounded(node: &Node) -> bool {
    match &node.kind {
        Kind::Plain(word) => word.parse::<f64>().is_ok_and(|number| number.to_string() != *word),
        Kind::List(items) => items.iter().any(is_rounded),
        Kind::Members(members) => members.iter().any(|member| is_rounded(&member.value)),
        Kind::Nothing | Kind::Null | Kind::Text(_) | Kind::Bytes(_) => false,
    }
}

/// The first few of many words.
pub(crate) fn several<T: ToString>(words: &[T]) -> String {
    const SHOWN: usize = 5;
    let shown: Vec<String> = words.iter().take(SHOWN).map(T::to_string).collect();
    match (shown.as_slice(), words.len().saturating_sub(SHOWN)) {
        ([all @ .., last], 0) if !all.is_empty() => format!("{} and {last}", all.join(", ")),
        (shown, 0) => shown.concat(),
        (shown, more) => format!("{} and {more} more", shown.join(", ")),
    }
}

type Entries = Vec<(String, Plain)>;

/// Remarks on the lines whose values some program would fill in. For forms that have no quotes to prevent that.
fn references(lines: &[dotenv::Entry]) -> Remarks {
    lines.iter().filter(|entry| has_reference(&entry.value)).map(|entry| (Remark::Reference, entry.line)).collect()
}

fn of_lines(lines: Vec<dotenv::Entry>, mut remarks: Remarks) -> Result<(Entries, Remarks), Flaw> {
    let mut entries = Entries::with_capacity(lines.len());
    for entry in lines {
        let plain = match entry.has_fields.then(|| json::read(&entry.value)) {
            None => Plain::bytes(entry.value),
            Some(Ok(Node { kind: Kind::Members(members), .. })) => Plain::fields(&members),
            Some(_) => {
                return Err(Flaw::new(entry.line, 0, format!("{} is marked as fields, but is not a JSON object", entry.name)));
            }
        };
        values::check(&plain, entry.line)?;
        values::remark(&plain, entry.line, &mut remarks);
        entries.push((entry.name, plain));
    }
    Ok((entries, remarks))
}

fn of_tree(node: Node, mut remarks: Remarks) -> Result<(Entries, Remarks), Flaw> {
    let first_line = node.line;
    let members = unwrapped(mapping(node)?, first_line, &mut remarks)?;
    let mut entries = Entries::with_capacity(members.len());
    for member in members {
        let line = member.line;
        let (name, plain) = entry(member, &mut remarks)?;
        values::check(&plain, line)?;
        remarks.extend(values::remarks_with_references(&plain, line));
        entries.push((name, plain));
    }
    Ok((entries, remarks))
}

fn mapping(node: Node) -> Result<Vec<Member>, Flaw> {
    envelopes::check_list(&node)?;
    let Kind::Members(members) = node.kind else {
        let reason = "expected names and values, such as NAME: value, with a space after the colon";
        return Err(Flaw::new(node.line, node.column, reason));
    };
    Ok(members)
}

/// Takes the data out of a Kubernetes Secret, and refuses the documents of other programs.
fn unwrapped(members: Vec<Member>, line: usize, remarks: &mut Remarks) -> Result<Vec<Member>, Flaw> {
    envelopes::check(&members, line)?;
    if !kubernetes::is_manifest(&members) {
        return Ok(members);
    }
    remarks.push((Remark::Manifest, line));
    kubernetes::data(members)
}

fn entry(member: Member, remarks: &mut Remarks) -> Result<(String, Plain), Flaw> {
    check_brackets(&member)?;
    let Member { name, line, column, value } = member;
    if matches!(value.kind, Kind::List(_)) {
        remarks.push((Remark::List, line));
    }
    let plain = Plain::from_node(&value).map_err(|why| Flaw::new(line, column, format!("{name}: {why}")))?;
    Ok((name, plain))
}

/// Removes the leading slash of names, and refuses two entries for one secret.
pub(crate) fn make_relative(entries: &mut [(String, Plain)]) -> Result<(), Flaw> {
    let mut seen = HashSet::new();
    for (name, _) in entries {
        *name = relative(name).to_owned();
        if !seen.insert(name.clone()) {
            return Err(Flaw::new(0, 0, format!("{name} appears twice; with a leading slash it is the same secret")));
        }
    }
    Ok(())
}

/// `PASSWORD: [abc]` and `PASSWORD: {abc}` are a list and a mapping to YAML; whoever wrote them meant a text, more likely.
fn check_brackets(Member { name, line, value, .. }: &Member) -> Result<(), Flaw> {
    let looks_like_text = match &value.kind {
        Kind::List(items) => matches!(items.as_slice(), [Node { kind: Kind::Plain(word), .. }] if word.parse::<f64>().is_err()),
        Kind::Members(members) => members.iter().any(|member| member.value.kind == Kind::Nothing),
        _ => false,
    };
    if looks_like_text && value.line == *line {
        let reason =
            format!("{name}: a value that begins with [ or {{ needs quotes; write a one-item list below its name, after a dash");
        return Err(Flaw::new(*line, value.column, reason));
    }
    Ok(())
}

fn sentences(mut remarks: Remarks) -> Vec<String> {
    remarks.sort_unstable();
    remarks.dedup();
    let of_group = |group: &[(Remark, usize)]| {
        let lines: Vec<usize> = group.iter().map(|(_, line)| *line).collect();
        let place = format!("{} {}", if lines.len() == 1 { "line" } else { "lines" }, several(&lines));
        sentence(group[0].0, "on", &place)
    };
    remarks.chunk_by(|one, next| one.0 == next.0).map(of_group).collect()
}

/// `place` names lines or a secret.
fn sentence(remark: Remark, preposition: &str, place: &str) -> String {
    let at = format!("{preposition} {place}");
    match remark {
        Remark::Comment => format!("what follows ` #` {at} is a comment, not part of the value: use quotes to keep it"),
        Remark::NumberSign => format!(
            "the value {at} starts with `#` and is stored as written, but other dotenv readers take it for a comment. \
             Quote it if it is a value, or put a space before `#` if it is a comment"
        ),
        Remark::Joined => {
            format!(
                "{place} ends with a backslash, which joins it with the next line as in a shell; use single quotes to keep \
                 both"
            )
        }
        Remark::Reference => format!("the reference {at} is kept as it is: variables are not expanded"),
        Remark::Shell => {
            format!("the value {at} is kept with its shell or list syntax: `;` `,` `\\` at its end, or `$'…'`")
        }
        Remark::Lines => {
            format!("the value {at} continues over lines that look like other entries: is its closing quote missing?")
        }
        Remark::Unseen => {
            format!(
                "the value {at} contains an invisible character, such as a trailing or no-break space: it is kept, so \
                 retype the value if that is wrong"
            )
        }
        Remark::Rounded => {
            format!("a value {at} looks like a long number that a spreadsheet has rounded: format its column as text")
        }
        Remark::Formula => format!("the formula {at} is imported as a spreadsheet shows it: `=\"007\"` is 007"),
        Remark::Columns => {
            "there are more columns than name and value, so each column becomes a field of its secret; remove the columns \
             that are not fields"
                .to_owned()
        }
        Remark::Newline => format!("the value {at} ends with a newline, which is kept: in YAML `|-` leaves it out"),
        Remark::Written => {
            format!(
                "the key {at} contains a literal `\\n` instead of line breaks: put it in double quotes to turn them \
                 into line breaks"
            )
        }
        Remark::Masked => {
            format!("the value {at} looks like a placeholder or a masked secret: is this the correct file?")
        }
        Remark::Path => {
            format!(
                "the value {at} has a tab, line break or other escape where a backslash may be meant, as in a path or \
                 DOMAIN\\user: write `\\\\`, or use single quotes in YAML and dotenv"
            )
        }
        Remark::List => format!("the value {at} is a list: it is stored as JSON text"),
        Remark::Manifest => {
            "this is a Kubernetes Secret: its data entries become secrets, and its metadata and type are not kept".to_owned()
        }
    }
}

#[cfg(test)]
#[path = "transfer/tests.rs"]
mod tests;
