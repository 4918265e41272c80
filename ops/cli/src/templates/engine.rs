//! Jinja templates whose functions read secrets.
//!
//! Rendering is synchronous and reading is not. So a lookup that is not yet resolved aborts the pass, its value is fetched, and
//! the template is rendered again. Only the secrets on the branches that a template takes are read.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use base64::{Engine, engine::general_purpose::STANDARD};
use minijinja::{
    AutoEscape, Environment, Error, ErrorKind, UndefinedBehavior, Value,
    syntax::SyntaxConfig,
    value::{Kwargs, ValueKind},
};
use percent_encoding::percent_encode;
use zeroize::Zeroizing;

use super::{
    Rendered,
    filters::{self, NullProbe},
    prefetch,
    project::ProjectVariables,
};
use crate::{
    delivery::{FolderContents, Leases, Reader, Reference, empty_folder},
    documents::node::{Kind, Node},
    exit::Failure,
    expression::URL_ESCAPED,
    value::Plain,
};

/// The maximum number of distinct `secret`, `secrets`, `variable` and `credentials` calls in one template.
const LOOKUPS_MAX: usize = 1_000;
/// The instruction limit of one pass, which stops runaway loops.
pub(super) const FUEL: u64 = 5_000_000;

/// The source of our own errors, whose details never quote a value.
#[derive(Debug)]
struct Unprintable;

impl std::fmt::Display for Unprintable {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("the value cannot be printed")
    }
}

impl std::error::Error for Unprintable {}

/// A call of one of our functions.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Lookup {
    Secret(String),
    Folder { text: String, is_optional: bool },
    Variable(String),
    Credentials(String),
}

#[derive(Default)]
struct Lookups {
    resolved: BTreeMap<Lookup, Value>,
    missing: Option<Lookup>,
}

pub(super) fn check(name: &str, text: &str) -> Result<(), Failure> {
    environment(&Arc::default()).template_from_named_str(name, text).map(drop).map_err(|error| failure(name, &error))
}

pub(super) async fn render(name: &str, text: &str, reader: &mut Reader, leases: &mut Leases) -> Result<Rendered, Failure> {
    let shared = Arc::<Mutex<Lookups>>::default();
    let lookups = || shared.lock().unwrap_or_else(PoisonError::into_inner);
    let environment = environment(&shared);
    let template = environment.template_from_named_str(name, text).map_err(|error| failure(name, &error))?;
    let mut folders = FolderContents::new();
    let mut project = ProjectVariables::default();
    let names: Vec<_> =
        prefetch::unconditional_lookups(text, "variable").into_iter().take(LOOKUPS_MAX).map(str::to_owned).collect();
    project.load(reader, &names).await?;
    for _ in 0..=LOOKUPS_MAX {
        let rendered = template.render(());
        let Some(lookup) = lookups().missing.take() else {
            let text = rendered.map_err(|error| failure(name, &error))?;
            check_nulls(&shared, || template.render(()).is_ok_and(|again| again == text))
                .map_err(|error| failure(name, &error))?;
            return Ok(Rendered { contents: Zeroizing::new(text.into_bytes()), folders });
        };
        let value = fetch(&lookup, reader, leases, &mut project, &mut folders).await?;
        lookups().resolved.insert(lookup, value);
    }
    let why = format!("it looks up more than {LOOKUPS_MAX} secrets one by one");
    Err(Failure::usage(format!("cannot render {name}"), why, "read a whole folder with secrets(\"FOLDER\")"))
}

/// Reads the secrets of these `secret` calls together, before rendering.
pub(super) async fn load(reader: &mut Reader, texts: &[&str]) -> Result<(), Failure> {
    let mut ids = Vec::new();
    for text in texts.iter().take(LOOKUPS_MAX) {
        let reference = parse_reference(reader, text).await?;
        ids.push(reader.secret_id(&reference)?);
    }
    reader.load(&ids).await
}

/// Fails if the template prints a null field. Renders it again with each null replaced by a probe that records being printed. If
/// the output differs, the probe changed the control flow, so the check is inconclusive and passes.
fn check_nulls(lookups: &Mutex<Lookups>, renders_the_same: impl Fn() -> bool) -> Result<(), Error> {
    let is_printed = Arc::<AtomicBool>::default();
    let probe =
        |leaf: &Value| Ok(if leaf.is_none() { Value::from_object(NullProbe(Arc::clone(&is_printed))) } else { leaf.clone() });
    for value in lookups.lock().unwrap_or_else(PoisonError::into_inner).resolved.values_mut() {
        *value = filters::map_leaves(value, 0, &probe)?;
    }
    if renders_the_same() && is_printed.load(Ordering::Relaxed) { Err(unprintable("a field that is null")) } else { Ok(()) }
}

/// Parses `db/password`, `production:db/password` or a `holdfast://` reference.
pub(super) async fn parse_reference(reader: &Reader, text: &str) -> Result<Reference, Failure> {
    let invalid = |why| Failure::usage(format!("cannot use the reference {text:?}"), why, "correct it in the template");
    if let Some(reference) = Reference::parse(text).map_err(invalid)? {
        return Ok(reference);
    }
    // No path contains `#`.
    let (location, field) = text.split_once('#').map_or((text, None), |(location, field)| (location, Some(field.to_owned())));
    let (environment, path) = reader.locate(location).await?;
    Ok(Reference { environment: Some(environment), path, field, version: 0 })
}

async fn fetch(
    lookup: &Lookup,
    reader: &mut Reader,
    leases: &mut Leases,
    project: &mut ProjectVariables,
    folders: &mut FolderContents,
) -> Result<Value, Failure> {
    Ok(match lookup {
        Lookup::Secret(text) => match parse_reference(reader, text).await? {
            whole @ Reference { field: None, .. } => plain_to_value(&reader.value(&reader.secret_id(&whole)?).await?),
            field => reader.resolve(&field).await?.map_or(Value::from(()), |bytes| bytes_to_value(&bytes)),
        },
        Lookup::Folder { text, is_optional } => {
            reader.prefetch_folders(&[text.as_str()], None).await?;
            let (folder, paths) = reader.list(text).await?;
            let ids: Vec<_> = paths.iter().map(|path| folder.id(path)).collect();
            if !is_optional && paths.is_empty() {
                let hint = "check the folder and the environment; if it may be empty, write secrets(\"FOLDER\", optional=true)";
                return Err(empty_folder(&folder.environment, &folder.prefix, None).hint(hint));
            }
            if !is_optional {
                folders.insert(format!("{}:{}", folder.environment, folder.prefix), paths.into_iter().collect());
            }
            let values = reader.values(&ids, |_| *is_optional).await?;
            Value::from_pairs(values.iter().map(|(id, value)| (folder.relative(&id.path), plain_to_value(value))))
        }
        Lookup::Variable(name) => {
            project.value(reader, name).await?.map_or(Value::from(()), |plain| bytes_to_value(&plain.raw()))
        }
        Lookup::Credentials(role) => {
            let (username, password) = leases.credentials(reader, role).await?;
            Value::from_pairs([("username", username.as_str()), ("password", password.as_str())])
        }
    })
}

fn environment<'a>(lookups: &Arc<Mutex<Lookups>>) -> Environment<'a> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_fuel(Some(FUEL));
    environment
        .set_syntax(SyntaxConfig::builder().keep_trailing_newline(true).build().expect("the default delimiters are valid"));
    environment.set_formatter(|out, _, value| {
        // Strict mode lets only one undefined value get here: that of `x if false`, which prints nothing.
        let text = if value.is_undefined() { String::new() } else { to_text(value)? };
        out.write_str(&text).map_err(|_| Error::from(ErrorKind::WriteFailure))
    });
    for (name, kind) in
        [("secret", Lookup::Secret as fn(String) -> Lookup), ("variable", Lookup::Variable), ("credentials", Lookup::Credentials)]
    {
        let shared = Arc::clone(lookups);
        environment.add_function(name, move |argument: String| resolve(&shared, kind(argument)));
    }
    let shared = Arc::clone(lookups);
    environment.add_function("secrets", move |text: String, options: Kwargs| {
        let is_optional = options.get::<Option<bool>>("optional")?.unwrap_or(false);
        options.assert_all_used()?;
        resolve(&shared, Lookup::Folder { text, is_optional })
    });
    filters::guard(&mut environment);
    environment.add_filter("b64encode", |value: Value| to_bytes(&value).map(|bytes| STANDARD.encode(bytes)));
    environment.add_filter("b64decode", |value: Value| {
        let mut encoded = to_bytes(&value)?;
        encoded.retain(|byte| !byte.is_ascii_whitespace());
        STANDARD
            .decode(encoded)
            .map(|bytes| bytes_to_value(&bytes))
            .map_err(|_| unprintable("the result of b64decode: it got no base64"))
    });
    // The built-in filter leaves `/`, which breaks a password in a URL.
    environment
        .add_filter("urlencode", |value: Value| to_bytes(&value).map(|bytes| percent_encode(&bytes, URL_ESCAPED).to_string()));
    environment.add_filter("shellquote", |value: Value| to_text(&value).map(|text| format!("'{}'", text.replace('\'', r"'\''"))));
    environment
}

/// Returns the value of a lookup, or aborts the pass if it has not been fetched yet.
fn resolve(lookups: &Mutex<Lookups>, lookup: Lookup) -> Result<Value, Error> {
    let mut lookups = lookups.lock().unwrap_or_else(PoisonError::into_inner);
    lookups.resolved.get(&lookup).cloned().ok_or_else(|| {
        lookups.missing.get_or_insert(lookup);
        Error::from(ErrorKind::InvalidOperation)
    })
}

/// Converts a value to text. A value without an obvious text form is an error, so that no guess ends up in a configuration file.
fn to_text(value: &Value) -> Result<String, Error> {
    match value.kind() {
        ValueKind::String | ValueKind::Number => Ok(value.to_string()),
        ValueKind::Bool => Ok(value.is_true().to_string()),
        ValueKind::Undefined => Err(Error::from(ErrorKind::UndefinedError)),
        ValueKind::None => Err(unprintable("a field that is null")),
        ValueKind::Bytes => Err(unprintable("a binary value; use the filter b64encode")),
        _ => Err(unprintable("a value with fields; name one, as in secret(\"db/login\").password, or use the filter tojson")),
    }
}

fn to_bytes(value: &Value) -> Result<Vec<u8>, Error> {
    value.as_bytes().map_or_else(|| to_text(value).map(String::into_bytes), |bytes| Ok(bytes.to_vec()))
}

pub(super) fn unprintable(what: &str) -> Error {
    Error::new(ErrorKind::InvalidOperation, format!("cannot print {what}")).with_source(Unprintable)
}

fn plain_to_value(plain: &Plain) -> Value {
    match plain {
        Plain::Bytes(bytes) => bytes_to_value(bytes),
        Plain::Fields(_) => node_to_value(&plain.to_node()),
    }
}

fn bytes_to_value(bytes: &[u8]) -> Value {
    std::str::from_utf8(bytes).map_or_else(|_| Value::from_bytes(bytes.to_vec()), Value::from)
}

fn node_to_value(node: &Node) -> Value {
    match &node.kind {
        Kind::Empty | Kind::Null => Value::from(()),
        Kind::Plain(word) => match (word.parse::<bool>(), word.parse::<i64>()) {
            (Ok(flag), _) => Value::from(flag),
            (_, Ok(number)) => Value::from(number),
            _ => filters::decimal(word),
        },
        Kind::Text(text) => Value::from(text),
        Kind::Bytes(bytes) => bytes_to_value(bytes),
        Kind::List(items) => items.iter().map(node_to_value).collect(),
        Kind::Object(members) => {
            Value::from_pairs(members.iter().map(|member| (member.name.as_str(), node_to_value(&member.value))))
        }
    }
}

fn failure(name: &str, error: &Error) -> Failure {
    // The details of other errors may quote a value.
    let is_source_error = [ErrorKind::SyntaxError, ErrorKind::UnknownFilter, ErrorKind::UnknownFunction, ErrorKind::UnknownTest]
        .contains(&error.kind());
    let is_ours = std::error::Error::source(error).is_some_and(|source| source.is::<Unprintable>());
    let why = match error.detail() {
        Some(detail) if is_source_error || is_ours => detail.to_owned(),
        _ if error.kind() == ErrorKind::UndefinedError => "a variable or field does not exist".to_owned(),
        _ if error.kind() == ErrorKind::OutOfFuel => format!("the template takes more than {FUEL} steps"),
        _ => error.kind().to_string(),
    };
    let line = error.line().map(|line| format!("line {line}: ")).unwrap_or_default();
    Failure::usage(
        format!("cannot render {name}"),
        line + &why,
        "correct the template; `holdfast template --help` shows its functions",
    )
}
