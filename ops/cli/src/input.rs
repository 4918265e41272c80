//! Reads user input from files, standard input or a prompt. Values never come from arguments, because they may be secret.
//!
//! All user-supplied text is decoded here, whatever its encoding ([`proto_text`]). Raw bytes are left unchanged.

mod generate;

pub(crate) use generate::GenerateSpec;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal, Read},
    path::{Path, PathBuf},
};

use proto_client::is_empty_value;
use proto_text::{describe_invisible, expand_home, find_invisible, has_bom};
use zeroize::Zeroizing;

use crate::{
    documents::{
        has_stray_newline, json,
        node::{Kind, Node},
        text,
    },
    exit::{Cause, Failure},
    output::{
        Output,
        consent::{Consent, Risk},
        mask::sanitize,
    },
    terminal::{self, Accept},
    value::Plain,
};

/// The maximum size of a value. Larger ones are rejected before they are sent.
const VALUE_BYTES_MAX: u64 = 1 << 20;
/// The maximum size of a document with many values.
pub(crate) const DOCUMENT_BYTES_MAX: u64 = 256 << 20;

/// One `-`, `@file`, `name=-`, `name=@file` or `name=?` of a command line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ValueArg {
    /// The field name, or `None` for the whole value.
    field: Option<String>,
    source: Source,
}

#[derive(Debug, PartialEq, Eq)]
enum Source {
    Stdin,
    File(PathBuf),
    Prompt,
}

impl ValueArg {
    /// Parses one argument. The error never quotes it, because it may be a secret.
    pub(crate) fn parse(argument: &str) -> Result<ValueArg, Failure> {
        if let Some(source) = Source::parse(argument) {
            return Ok(ValueArg { field: None, source });
        }
        match argument.split_once('=') {
            Some((field, source)) if !field.is_empty() => {
                let source = Source::parse(source).ok_or_else(inline_value_error)?;
                Ok(ValueArg { field: Some(field.to_owned()), source })
            }
            _ => Err(inline_value_error()),
        }
    }
}

impl Source {
    fn parse(text: &str) -> Option<Source> {
        match text {
            // `curl` and `gh` use `@-`.
            "-" | "@-" => Some(Source::Stdin),
            "?" => Some(Source::Prompt),
            _ => text.strip_prefix('@').filter(|path| !path.is_empty()).map(|path| Source::File(path.into())),
        }
    }

    fn read(&self, prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
        match self {
            Source::Stdin => read_limited(io::stdin().lock(), "standard input", VALUE_BYTES_MAX),
            Source::Prompt => prompt_value(prompt),
            Source::File(path) => read_file(path, VALUE_BYTES_MAX),
        }
    }

    /// Reads a value to store. A single line on standard input loses the line ending that `echo` and most programs add.
    fn read_value(&self, prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
        let mut bytes = self.read(prompt)?;
        if *self == Source::Stdin
            && let Some(length) = str::from_utf8(&bytes).ok().and_then(single_line).map(str::len)
        {
            bytes.truncate(length);
        }
        Ok(bytes)
    }
}

/// The text without its line ending, unless it has several lines or is binary data.
fn single_line(text: &str) -> Option<&str> {
    let line = text.strip_suffix("\r\n").or_else(|| text.strip_suffix('\n')).unwrap_or(text);
    (!line.contains(|ch: char| ch.is_ascii_control() && ch != '\t')).then_some(line)
}

fn inline_value_error() -> Failure {
    Failure::usage(
        "a value was given on the command line",
        "arguments are visible to other processes and are saved in the shell history: change that value",
        "give - (standard input), @FILE or ? (prompt), for a field NAME=-, NAME=@FILE or NAME=?",
    )
}

/// Reads a file of at most `bytes_max` bytes. A larger regular file is rejected without being read.
pub(crate) fn read_file(path: &Path, bytes_max: u64) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let name = path.display().to_string();
    let file = std::fs::File::open(expand_home(path)).map_err(|error| read_error(&name, &error))?;
    if file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() > bytes_max) {
        return Err(too_large(&name, bytes_max));
    }
    read_limited(file, &name, bytes_max)
}

fn read_error(name: &str, error: &io::Error) -> Failure {
    let what = format!("cannot read {}", sanitize(name));
    match (error.kind(), find_invisible(name)) {
        (io::ErrorKind::NotFound, Some(ch)) => {
            let why = format!("there is no such file, and its name contains an invisible character ({})", describe_invisible(ch));
            Failure::usage(what, why, "retype the name; such a character often comes from a file with Windows line endings")
        }
        (io::ErrorKind::NotFound, None) => {
            Failure::usage(what, "there is no such file", "check the name and the folder you are in")
        }
        (io::ErrorKind::IsADirectory, _) => Failure::usage(what, "it is a folder", "name a file in it"),
        _ => Failure::io(what, error).hint("check the path and its permissions"),
    }
}

fn read_limited(reader: impl Read, name: &str, bytes_max: u64) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let mut bytes = Zeroizing::new(Vec::new());
    reader.take(bytes_max + 1).read_to_end(&mut bytes).map_err(|error| read_error(name, &error))?;
    if bytes.len() as u64 > bytes_max {
        return Err(too_large(name, bytes_max));
    }
    Ok(bytes)
}

fn too_large(name: &str, bytes_max: u64) -> Failure {
    let hint = match bytes_max {
        VALUE_BYTES_MAX => "store large files elsewhere, and only their encryption key here",
        _ => "check that it has the intended contents, or split it, for example by folder",
    };
    Failure::usage(format!("{name} is too large"), format!("the limit is {} MiB", bytes_max >> 20), hint)
}

fn decode(bytes: &[u8], name: &str) -> Result<Zeroizing<String>, Failure> {
    text::decode(bytes).map_err(|error| Failure::usage(format!("cannot read {name}"), error.to_string(), "give a text file"))
}

/// Reads a text document from a file (with or without `@`), or from standard input (`-`).
pub(crate) fn read_text(from: &str) -> Result<Zeroizing<String>, Failure> {
    match from {
        "-" | "@-" => decode(&read_limited(io::stdin().lock(), "standard input", DOCUMENT_BYTES_MAX)?, "standard input"),
        _ => read_text_file(Path::new(from.strip_prefix('@').unwrap_or(from))),
    }
}

/// Reads a text file.
pub(crate) fn read_text_file(path: &Path) -> Result<Zeroizing<String>, Failure> {
    decode(&read_file(path, DOCUMENT_BYTES_MAX)?, &path.display().to_string())
}

/// Reads a PEM file. Tolerates the trailing zero byte in files that MySQL generates.
pub(crate) fn read_pem(path: &Path) -> Result<Zeroizing<String>, Failure> {
    let bytes = read_file(path, DOCUMENT_BYTES_MAX)?;
    let name = path.display().to_string();
    decode(&bytes, &name).or_else(|failure| bytes.strip_suffix(b"\0").and_then(|text| decode(text, &name).ok()).ok_or(failure))
}

/// Reads a single line, such as a new password or a token, from a file or standard input (`-`). Strips the line ending.
pub(crate) fn read_secret_line(path: &str) -> Result<Zeroizing<String>, Failure> {
    let line = read_secret_text(path)?;
    if line.contains(['\r', '\n']) {
        let why = "it has several lines, and the line breaks would become part of it";
        return Err(Failure::usage(format!("cannot use what is in {path}"), why, "give one line of text and nothing else"));
    }
    Ok(line)
}

/// Like `read_secret_line`, but allows several lines, which an existing password may have.
pub(crate) fn read_secret_text(path: &str) -> Result<Zeroizing<String>, Failure> {
    let source = if path == "-" { Source::Stdin } else { Source::File(path.into()) };
    let name = if path == "-" { "standard input" } else { path };
    let line = decode(&source.read(name)?, name)?;
    let line = line.trim_end_matches(['\r', '\n']);
    if line.is_empty() {
        return Err(Failure::usage(format!("cannot use what is in {name}"), "it is empty", "give one line of text"));
    }
    Ok(Zeroizing::new(line.to_owned()))
}

/// Reads one line from `@FILE`, `-` (standard input) or `?` (a hidden prompt). Returns `None` for any other argument.
pub(crate) fn read_line(argument: &str, prompt: &str) -> Result<Option<Zeroizing<String>>, Failure> {
    match argument.strip_prefix('@') {
        Some(file) => read_secret_line(file).map(Some),
        None if argument == "-" => read_secret_line("-").map(Some),
        None if argument == "?" => prompt_once(prompt).map(Some),
        None => Ok(None),
    }
}

/// Reads raw bytes from `@FILE`, `-` (standard input) or `?` (a hidden prompt).
pub(crate) fn read_bytes(argument: &str, prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    Source::parse(argument).ok_or_else(inline_value_error)?.read(prompt)
}

/// Prompts for a value without echo: twice, unless several lines are pasted. Rejects an empty value.
fn prompt_value(prompt: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let first = prompt_hidden(prompt, Accept::Paste)?;
    let answer = if first.contains('\n') { first } else { confirm_input(first, prompt, Accept::Paste)? };
    if answer.is_empty() {
        let hint = "to store an empty value on purpose: printf '' | holdfast put PATH - --allow-empty";
        return Err(Failure::usage("no value was given", "nothing was typed, and nothing was sent", hint));
    }
    Ok(Zeroizing::new(answer.as_bytes().to_vec()))
}

/// Prompts twice without echo, for a new secret.
pub(crate) fn prompt_twice(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    confirm_input(prompt_once(prompt)?, prompt, Accept::OneLine)
}

fn confirm_input(first: Zeroizing<String>, prompt: &str, accept: Accept) -> Result<Zeroizing<String>, Failure> {
    if *prompt_hidden(&format!("{prompt} again"), accept)? != *first {
        let hint = "try again; give a multi-line value in a file or on standard input";
        return Err(Failure::usage("the two values differ", "nothing was sent", hint));
    }
    Ok(first)
}

/// Prompts once without echo, for an existing secret.
pub(crate) fn prompt_once(prompt: &str) -> Result<Zeroizing<String>, Failure> {
    prompt_hidden(prompt, Accept::OneLine)
}

fn prompt_hidden(prompt: &str, accept: Accept) -> Result<Zeroizing<String>, Failure> {
    if !io::stdin().is_terminal() {
        let hint = "name a file, or give - to read standard input: --help shows where";
        return Err(Failure::usage("cannot ask for the value", "there is no terminal", hint));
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

/// Reads the value of `secret put` from the sources in its arguments.
pub(crate) fn read_value(out: &Output, consent: Consent, arguments: &[String], as_json: bool) -> Result<Plain, Failure> {
    let args: Vec<ValueArg> = arguments.iter().map(|argument| ValueArg::parse(argument)).collect::<Result<_, _>>()?;
    let bytes = match args.as_slice() {
        [] if io::stdin().is_terminal() => prompt_value("value")?,
        [] => read_piped()?,
        [ValueArg { field: None, source }] => source.read_value("value")?,
        field_args => return read_fields(out, consent, field_args),
    };
    if as_json {
        return parse_json_fields(&bytes);
    }
    check_hidden_characters(out, consent, &bytes, "the value")?;
    Ok(Plain::Bytes(bytes))
}

/// Reads standard input when no source was given. If it is empty, the value was probably forgotten.
fn read_piped() -> Result<Zeroizing<Vec<u8>>, Failure> {
    Some(Source::Stdin.read_value("value")?).filter(|bytes| !bytes.is_empty()).ok_or_else(|| {
        let hint = "pipe the value in, or give @FILE; to store an empty value, give --allow-empty";
        Failure::usage("no value was given", "there is no terminal, and standard input is empty", hint)
            .caused_by(Cause::EmptyPipe)
    })
}

fn parse_json_fields(bytes: &[u8]) -> Result<Plain, Failure> {
    let refuse = |why: String| Failure::usage("cannot use the value with --json", why, "without --json it is kept as it is");
    let node = text::decode(bytes).and_then(|text| json::read(&text)).map_err(|error| refuse(error.to_string()))?;
    match node {
        Node { kind: Kind::Object(members), .. } => Ok(Plain::fields(&members)),
        _ => Err(refuse("it is not a JSON object".to_owned())),
    }
}

/// A single line, such as a password, must not contain a character that nobody sees. Longer text is a document, and gets a note.
fn check_hidden_characters(out: &Output, consent: Consent, bytes: &[u8], name: &str) -> Result<(), Failure> {
    let text = str::from_utf8(bytes).unwrap_or_default();
    let invisible = find_invisible(text);
    let found = match invisible {
        _ if has_bom(bytes) => {
            Some("begins with a byte-order mark, which is kept: save the file as UTF-8 without one".to_owned())
        }
        Some(ch) => Some(format!("contains an invisible character ({}), which is kept", describe_invisible(ch))),
        None => None,
    };
    if let Some(found) = found {
        let is_unseen = has_bom(bytes) || invisible.is_some_and(|ch| !ch.is_ascii());
        if is_unseen && text::decode(bytes).is_ok_and(|text| single_line(&text).is_some()) {
            return consent.confirm(&Risk::Unverified(format!("Programs may reject this secret: {name} {found}.")));
        }
        out.note(&format!("{name} {found}"));
    }
    if has_stray_newline(text) && !is_empty_value(bytes) {
        out.note(&format!("{name} ends with a newline, which is kept; a single line on standard input loses it"));
    }
    Ok(())
}

/// Reads the fields of a structured value, each from its own source.
fn read_fields(out: &Output, consent: Consent, args: &[ValueArg]) -> Result<Plain, Failure> {
    let refuse = |why: String| Failure::usage("cannot build the value", why, "name each field once, and use - for at most one");
    if args.iter().filter(|arg| arg.source == Source::Stdin).count() > 1 {
        return Err(refuse("standard input can be read only once".to_owned()));
    }
    let mut fields = BTreeMap::new();
    for ValueArg { field, source } in args {
        let name = field.as_ref().ok_or_else(|| refuse("a whole value and fields cannot be mixed".to_owned()))?;
        let text =
            text::decode(&source.read_value(name)?).map_err(|error| refuse(format!("field {name} is not text: {error}")))?;
        check_hidden_characters(out, consent, text.as_bytes(), &format!("field {name}"))?;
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
    use proto_text::samples::encodings;

    fn file(folder: &tempfile::TempDir, bytes: &[u8]) -> String {
        let path = folder.path().join("file");
        std::fs::write(&path, bytes).unwrap();
        path.display().to_string()
    }

    #[test]
    fn sources_are_read_from_arguments() {
        let given = |field: Option<&str>, source| ValueArg { field: field.map(str::to_owned), source };
        for stdin in ["-", "@-"] {
            assert_eq!(ValueArg::parse(stdin).unwrap(), given(None, Source::Stdin));
        }
        assert_eq!(ValueArg::parse("password=@-").unwrap(), given(Some("password"), Source::Stdin));
        assert_eq!(ValueArg::parse("@a=b").unwrap(), given(None, Source::File("a=b".into())));
        assert_eq!(ValueArg::parse("user=@u.txt").unwrap(), given(Some("user"), Source::File("u.txt".into())));
        assert_eq!(ValueArg::parse("password=-").unwrap(), given(Some("password"), Source::Stdin));
        assert_eq!(ValueArg::parse("password=?").unwrap(), given(Some("password"), Source::Prompt));
    }

    #[test]
    fn a_value_on_the_command_line_is_refused_and_not_repeated() {
        for argument in ["password=hunter2", "hunter2", "=hunter2", "@", "password=", "password=@"] {
            let failure = ValueArg::parse(argument).unwrap_err();
            assert_eq!(failure.exit as u8, 2);
            assert!(!failure.to_string().contains("hunter2"));
        }
    }

    #[test]
    fn standard_input_is_read_for_one_field_alone() {
        let given = [ValueArg::parse("a=-").unwrap(), ValueArg::parse("b=-").unwrap()];
        assert!(read_fields(&Output::new(None, true), Consent::Given, &given).err().unwrap().to_string().contains("once"));
    }

    #[test]
    fn fields_come_from_files_exactly_as_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let given = [ValueArg::parse(&format!("user=@{}", file(&folder, b"a\"na\n"))).unwrap()];
        let plain = read_fields(&Output::new(None, true), Consent::Given, &given).unwrap_or_else(|failure| panic!("{failure}"));
        assert_eq!(plain.field("user").unwrap().as_slice(), b"a\"na\n");
    }

    #[test]
    fn text_is_the_same_however_it_was_saved() {
        let folder = tempfile::tempdir().unwrap();
        for bytes in encodings("pässword\r\n") {
            let path = file(&folder, &bytes);
            assert_eq!(*read_secret_line(&path).unwrap_or_else(|failure| panic!("{failure}")), "pässword");
            assert_eq!(*read_text(&format!("@{path}")).unwrap_or_else(|failure| panic!("{failure}")), "pässword\r\n");
            let value = read_value(&Output::new(None, true), Consent::Given, &[format!("@{path}")], false)
                .unwrap_or_else(|failure| panic!("{failure}"));
            assert!(value == Plain::bytes(bytes), "a value is kept byte for byte");
        }
        for bytes in encodings(r#"{"account":12345678901234567890123}"#) {
            let plain = parse_json_fields(&bytes).unwrap_or_else(|failure| panic!("{failure}"));
            assert_eq!(plain.field("account").unwrap().as_slice(), b"12345678901234567890123");
        }
    }

    #[test]
    fn unreadable_input_is_reported_with_its_cause() {
        let folder = tempfile::tempdir().unwrap();
        let cases = [
            (read_text("/nowhere/at/all").err(), "no such file"),
            (read_text(&folder.path().display().to_string()).err(), "folder"),
            (read_text(&file(&folder, b"a\ncaf\xe9")).err(), "line 2, column 4"),
            (read_text(&format!("{}/a.env\r", folder.path().display())).err(), "a Windows line ending"),
            (read_secret_line(&file(&folder, b"\n")).err(), "empty"),
            (read_secret_line(&file(&folder, b"ana\r\nhunter2\r\n")).err(), "several lines"),
            (parse_json_fields(b"[1]").err(), "not a JSON object"),
            (parse_json_fields(b"{\"a\":1,\n\"a\":2}").err(), "line 2, column 1: a is already defined on line 1"),
        ];
        for (failure, named) in cases {
            let failure = failure.unwrap();
            assert_eq!(failure.exit as u8, 2);
            assert!(failure.to_string().contains(named), "{failure}");
        }
    }
}
