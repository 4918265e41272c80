//! What people give: in files, on standard input, at a prompt. Never on the command line, where it may be a secret.
//!
//! This is the one place that reads text from people, however it was saved ([`proto_text`]). Bytes stay as they are.

mod generate;
pub(crate) mod terminal;

pub(crate) use generate::Generate;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal, Read},
    path::{Path, PathBuf},
};

use proto_text::{at_home, called, has_mark, unseen};
use zeroize::Zeroizing;

use self::terminal::Accept;
use crate::{
    documents::{
        ends_with_break, json,
        node::{Kind, Node},
        text,
    },
    exit::Failure,
    output::{Output, mask::harmless},
    value::Plain,
};

/// The most that a value may be; more is refused before it is sent.
const VALUE_BYTES_MAX: u64 = 1 << 20;
/// The most that a document with many values may be.
pub(crate) const DOCUMENT_BYTES_MAX: u64 = 256 << 20;
/// Why a command without a source got no value.
pub(crate) const EMPTY_PIPE: &str = "there is no terminal, and standard input is empty";

/// One `-`, `@file`, `name=-`, `name=@file` or `name=?` of a command line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Given {
    /// The field; none where the whole value is meant.
    field: Option<String>,
    source: Source,
}

#[derive(Debug, PartialEq, Eq)]
enum Source {
    Stdin,
    File(PathBuf),
    Prompt,
}

impl Given {
    /// Reads one argument. The error never holds the argument: it may be a secret.
    pub(crate) fn parse(argument: &str) -> Result<Given, Failure> {
        if let Some(source) = Source::parse(argument) {
            return Ok(Given { field: None, source });
        }
        match argument.split_once('=') {
            Some((field, source)) if !field.is_empty() => {
                let source = Source::parse(source).ok_or_else(inline_value)?;
                Ok(Given { field: Some(field.to_owned()), source })
            }
            _ => Err(inline_value()),
        }
    }
}

impl Source {
    fn parse(text: &str) -> Option<Source> {
        match text {
            // `curl` and `gh` have it as `@-`.
            "-" | "@-" => Some(Source::Stdin),
            "?" => Some(Source::Prompt),
            _ => text.strip_prefix('@').filter(|path| !path.is_empty()).map(|path| Source::File(path.into())),
        }
    }

    fn read(&self, prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
        match self {
            Source::Stdin => limited(io::stdin().lock(), "standard input", VALUE_BYTES_MAX),
            Source::Prompt => ask(prompt),
            Source::File(path) => read_file(path, VALUE_BYTES_MAX),
        }
    }
}

fn inline_value() -> Failure {
    Failure::usage(
        "a value was given on the command line",
        "arguments are visible to other processes and are saved in the shell history: change that value",
        "give - (standard input), @FILE or ? (prompt), for a field NAME=-, NAME=@FILE or NAME=?",
    )
}

/// A file that is too large is refused without reading it.
pub(crate) fn read_file(path: &Path, bytes_max: u64) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let name = path.display().to_string();
    let file = std::fs::File::open(at_home(path)).map_err(|error| unreadable(&name, &error))?;
    if file.metadata().is_ok_and(|about| about.is_file() && about.len() > bytes_max) {
        return Err(too_large(&name, bytes_max));
    }
    limited(file, &name, bytes_max)
}

fn unreadable(name: &str, error: &io::Error) -> Failure {
    let what = format!("cannot read {}", harmless(name));
    match (error.kind(), unseen(name)) {
        (io::ErrorKind::NotFound, Some(sign)) => {
            let why = format!("there is no such file, and its name contains an invisible character ({})", called(sign));
            Failure::usage(what, why, "retype the name; such a character often comes from a file with Windows line endings")
        }
        (io::ErrorKind::NotFound, None) => {
            Failure::usage(what, "there is no such file", "check the name and the folder you are in")
        }
        (io::ErrorKind::IsADirectory, _) => Failure::usage(what, "it is a folder", "name a file in it"),
        _ => Failure::io(what, error).next("check the path and its permissions"),
    }
}

fn limited(from: impl Read, name: &str, bytes_max: u64) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let mut bytes = Zeroizing::new(Vec::new());
    from.take(bytes_max + 1).read_to_end(&mut bytes).map_err(|error| unreadable(name, &error))?;
    if bytes.len() as u64 > bytes_max {
        return Err(too_large(name, bytes_max));
    }
    Ok(bytes)
}

fn too_large(name: &str, bytes_max: u64) -> Failure {
    let next = match bytes_max {
        VALUE_BYTES_MAX => "store large files elsewhere, and only their encryption key here",
        _ => "check that it has the intended contents, or split it, for example by folder",
    };
    Failure::usage(format!("{name} is too large"), format!("the limit is {} MiB", bytes_max >> 20), next)
}

fn decoded(bytes: &[u8], name: &str) -> Result<Zeroizing<String>, Failure> {
    text::decode(bytes).map_err(|flaw| Failure::usage(format!("cannot read {name}"), flaw.to_string(), "give a text file"))
}

/// The text of a document: a file, with or without `@`, or `-` for standard input.
pub(crate) fn text(from: &str) -> Result<Zeroizing<String>, Failure> {
    match from {
        "-" | "@-" => decoded(&limited(io::stdin().lock(), "standard input", DOCUMENT_BYTES_MAX)?, "standard input"),
        _ => text_of(Path::new(from.strip_prefix('@').unwrap_or(from))),
    }
}

/// The text of a file.
pub(crate) fn text_of(path: &Path) -> Result<Zeroizing<String>, Failure> {
    decoded(&read_file(path, DOCUMENT_BYTES_MAX)?, &path.display().to_string())
}

/// The text of a PEM file. MySQL ends the ones that it generates with a zero byte.
pub(crate) fn pem_of(path: &Path) -> Result<Zeroizing<String>, Failure> {
    let (bytes, name) = (read_file(path, DOCUMENT_BYTES_MAX)?, path.display().to_string());
    decoded(&bytes, &name).or_else(|failure| bytes.strip_suffix(b"\0").and_then(|text| decoded(text, &name).ok()).ok_or(failure))
}

/// One line of a file, or of standard input (`-`): a new password, a token. The line's end does not count.
pub(crate) fn secret_line(path: &str) -> Result<Zeroizing<String>, Failure> {
    let line = secret_text(path)?;
    if line.contains(['\r', '\n']) {
        let why = "it has several lines, and the line breaks would become part of it";
        return Err(Failure::usage(format!("cannot use what is in {path}"), why, "give one line of text and nothing else"));
    }
    Ok(line)
}

/// As `secret_line`, for a password that exists already and may have several lines.
pub(crate) fn secret_text(path: &str) -> Result<Zeroizing<String>, Failure> {
    let source = if path == "-" { Source::Stdin } else { Source::File(path.into()) };
    let name = if path == "-" { "standard input" } else { path };
    let line = decoded(&source.read(name)?, name)?;
    let line = line.trim_end_matches(['\r', '\n']);
    if line.is_empty() {
        return Err(Failure::usage(format!("cannot use what is in {name}"), "it is empty", "give one line of text"));
    }
    Ok(Zeroizing::new(line.to_owned()))
}

/// One line from where an argument says: `@FILE`, `-`, or `?` to be asked without echo. None where it says no such place.
pub(crate) fn line_from(argument: &str, prompt: &str) -> Result<Option<Zeroizing<String>>, Failure> {
    match argument.strip_prefix('@') {
        Some(file) => secret_line(file).map(Some),
        None if argument == "-" => secret_line("-").map(Some),
        None if argument == "?" => ask_once(prompt).map(Some),
        None => Ok(None),
    }
}

/// Bytes as they are from where an argument says: `@FILE`, `-`, or `?` to be asked.
pub(crate) fn bytes_from(argument: &str, prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    Source::parse(argument).ok_or_else(inline_value)?.read(prompt)
}

/// Asks for a value without echo: twice, unless several lines are pasted. An empty one is refused.
fn ask(prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let first = ask_hidden(prompt, Accept::Paste)?;
    let answer = if first.contains('\n') { first } else { repeated(first, prompt, Accept::Paste)? };
    if answer.is_empty() {
        let next = "to store an empty value on purpose: printf '' | holdfast … -";
        return Err(Failure::usage("no value was given", "nothing was typed, and nothing was sent", next));
    }
    Ok(Zeroizing::new(answer.as_bytes().to_vec()))
}

/// Asks twice, without echo: for what is new.
pub(crate) fn ask_twice(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    repeated(ask_once(prompt)?, prompt, Accept::OneLine)
}

fn repeated(first: Zeroizing<String>, prompt: &str, accept: Accept) -> Result<Zeroizing<String>, Failure> {
    if *ask_hidden(&format!("{prompt} again"), accept)? != *first {
        let next = "try again; give a multi-line value in a file or on standard input";
        return Err(Failure::usage("the two values differ", "nothing was sent", next));
    }
    Ok(first)
}

/// Asks without echo: for what is there already.
pub(crate) fn ask_once(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    ask_hidden(prompt, Accept::OneLine)
}

fn ask_hidden(prompt: &str, accept: Accept) -> Result<Zeroizing<String>, Failure> {
    if !io::stdin().is_terminal() {
        let next = "name a file, or give - to read standard input: --help shows where";
        return Err(Failure::usage("cannot ask for the value", "there is no terminal", next));
    }
    terminal::read_hidden(prompt, accept).map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => Failure::usage(
            "no value was given",
            "the input ended before an answer, and nothing was sent",
            "type the value and press Enter",
        ),
        _ => Failure::io("cannot ask for the value", &error),
    })
}

/// Puts the value of `secret put` together from its arguments.
pub(crate) fn value(arguments: &[String], as_json: bool, out: &Output) -> Result<Plain, Failure> {
    let given: Vec<Given> = arguments.iter().map(|argument| Given::parse(argument)).collect::<Result<_, _>>()?;
    let bytes = match given.as_slice() {
        [] if io::stdin().is_terminal() => ask("value")?,
        [] => piped()?,
        [Given { field: None, source }] => source.read("value")?,
        several => return fields(several, out),
    };
    if as_json {
        return fields_of_json(&bytes);
    }
    remark(&bytes, "the value", out);
    Ok(Plain::Bytes(bytes))
}

/// Standard input that no argument has named. If it is empty, the value was probably forgotten.
fn piped() -> Result<Zeroizing<Vec<u8>>, Failure> {
    Some(Source::Stdin.read("value")?).filter(|bytes| !bytes.is_empty()).ok_or_else(|| {
        let next = "pipe the value in, or give @FILE; to store an empty value, give -";
        Failure::usage("no value was given", EMPTY_PIPE, next)
    })
}

fn fields_of_json(bytes: &[u8]) -> Result<Plain, Failure> {
    let refuse = |why: String| Failure::usage("cannot use the value with --json", why, "without --json it is kept as it is");
    let read = text::decode(bytes).and_then(|text| json::read(&text)).map_err(|flaw| refuse(flaw.to_string()))?;
    match read {
        Node { kind: Kind::Members(members), .. } => Ok(Plain::fields(&members)),
        _ => Err(refuse("it is not a JSON object".to_owned())),
    }
}

/// Says what somebody may not know of a value that is kept as it is.
fn remark(bytes: &[u8], name: &str, out: &Output) {
    if bytes.is_empty() {
        out.warn(&format!("{name} is empty: check for an unset variable or an empty file"));
    }
    let text = std::str::from_utf8(bytes).unwrap_or_default();
    if ends_with_break(text) {
        out.note(&format!("{name} ends with a newline, which is kept; `printf %s` leaves it out"));
    }
    if let Some(sign) = unseen(text).filter(|_| !has_mark(bytes)) {
        out.note(&format!("{name} contains an invisible character ({}), which is kept", called(sign)));
    }
    if has_mark(bytes) {
        out.note(&format!("{name} begins with a byte-order mark, which is kept: save the file as UTF-8 without one"));
    }
}

/// The fields of a structured value, each from its own source.
fn fields(given: &[Given], out: &Output) -> Result<Plain, Failure> {
    let refuse = |why: String| Failure::usage("cannot build the value", why, "name each field once, and use - for at most one");
    if given.iter().filter(|one| one.source == Source::Stdin).count() > 1 {
        return Err(refuse("standard input can be read only once".to_owned()));
    }
    let mut fields = BTreeMap::new();
    for Given { field, source } in given {
        let name = field.as_ref().ok_or_else(|| refuse("a whole value and fields cannot be mixed".to_owned()))?;
        let text = text::decode(&source.read(name)?).map_err(|flaw| refuse(format!("field {name} is not text: {flaw}")))?;
        remark(text.as_bytes(), &format!("field {name}"), out);
        let json = Zeroizing::new(Node::from(text.as_str()).json());
        if fields.insert(name.clone(), json).is_some() {
            return Err(refuse(format!("field {name} is named twice")));
        }
    }
    Ok(Plain::Fields(fields))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_text::samples::saved;

    fn file(folder: &tempfile::TempDir, bytes: &[u8]) -> String {
        let path = folder.path().join("file");
        std::fs::write(&path, bytes).unwrap();
        path.display().to_string()
    }

    #[test]
    fn sources_are_read_from_arguments() {
        let given = |field: Option<&str>, source| Given { field: field.map(str::to_owned), source };
        for stdin in ["-", "@-"] {
            assert_eq!(Given::parse(stdin).unwrap(), given(None, Source::Stdin));
        }
        assert_eq!(Given::parse("password=@-").unwrap(), given(Some("password"), Source::Stdin));
        assert_eq!(Given::parse("@a=b").unwrap(), given(None, Source::File("a=b".into())));
        assert_eq!(Given::parse("user=@u.txt").unwrap(), given(Some("user"), Source::File("u.txt".into())));
        assert_eq!(Given::parse("password=-").unwrap(), given(Some("password"), Source::Stdin));
        assert_eq!(Given::parse("password=?").unwrap(), given(Some("password"), Source::Prompt));
    }

    #[test]
    fn a_value_on_the_command_line_is_refused_and_not_repeated() {
        for argument in ["password=hunter2", "hunter2", "=hunter2", "@", "password=", "password=@"] {
            let failure = Given::parse(argument).unwrap_err();
            assert_eq!(failure.exit as u8, 2);
            assert!(!failure.to_string().contains("hunter2"));
        }
    }

    #[test]
    fn standard_input_is_read_for_one_field_alone() {
        let given = [Given::parse("a=-").unwrap(), Given::parse("b=-").unwrap()];
        assert!(fields(&given, &Output::new(None, true)).err().unwrap().to_string().contains("once"));
    }

    #[test]
    fn fields_come_from_files_exactly_as_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let given = [Given::parse(&format!("user=@{}", file(&folder, b"a\"na\n"))).unwrap()];
        let plain = fields(&given, &Output::new(None, true)).unwrap_or_else(|failure| panic!("{failure}"));
        assert_eq!(plain.field("user").unwrap().as_slice(), b"a\"na\n");
    }

    #[test]
    fn text_is_the_same_however_it_was_saved() {
        let folder = tempfile::tempdir().unwrap();
        for bytes in saved("pässword\r\n") {
            let path = file(&folder, &bytes);
            assert_eq!(*secret_line(&path).unwrap_or_else(|failure| panic!("{failure}")), "pässword");
            assert_eq!(*text(&format!("@{path}")).unwrap_or_else(|failure| panic!("{failure}")), "pässword\r\n");
            let value =
                value(&[format!("@{path}")], false, &Output::new(None, true)).unwrap_or_else(|failure| panic!("{failure}"));
            assert!(value == Plain::bytes(bytes), "a value is kept byte for byte");
        }
        for bytes in saved(r#"{"account":12345678901234567890123}"#) {
            let plain = fields_of_json(&bytes).unwrap_or_else(|failure| panic!("{failure}"));
            assert_eq!(plain.field("account").unwrap().as_slice(), b"12345678901234567890123");
        }
    }

    #[test]
    fn what_cannot_be_read_is_told_with_its_cause() {
        let folder = tempfile::tempdir().unwrap();
        let cases = [
            (text("/nowhere/at/all").err(), "no such file"),
            (text(&folder.path().display().to_string()).err(), "folder"),
            (text(&file(&folder, b"a\ncaf\xe9")).err(), "line 2, column 4"),
            (text(&format!("{}/a.env\r", folder.path().display())).err(), "a Windows line ending"),
            (secret_line(&file(&folder, b"\n")).err(), "empty"),
            (secret_line(&file(&folder, b"ana\r\nhunter2\r\n")).err(), "several lines"),
            (fields_of_json(b"[1]").err(), "not a JSON object"),
            (fields_of_json(b"{\"a\":1,\n\"a\":2}").err(), "line 2, column 1: a is already defined on line 1"),
        ];
        for (failure, named) in cases {
            let failure = failure.unwrap();
            assert_eq!(failure.exit as u8, 2);
            assert!(failure.to_string().contains(named), "{failure}");
        }
    }
}
