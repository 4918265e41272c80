//! `holdfast secret get`.

mod variable;

use std::io::{self, Write};

use clap::Args;
use proto_client::{Client, v1};
use serde_json::json;
use zeroize::Zeroizing;

use self::variable::Target;
use super::{variable_name, version_to_json};
use crate::{
    advice::environments,
    documents::{
        env_lines,
        node::{Kind, Node},
    },
    exit::{self, ErrorContext, Exit, Failure},
    numbers::{self, split_version},
    output::{Format, mask::MASK, table, time},
    settings::Session,
    transfer::join_truncated,
    value::{Plain, field_text, stale_warning},
    variables::Variables,
};

const EXAMPLES: &str = "\
Examples:
  holdfast get db/password                   masked on a terminal
  holdfast get production:db/password --reveal
  holdfast get db/password > password.txt    the exact bytes
  holdfast get db/login --field password
  holdfast get db/password --version v3 -o json
  holdfast get db/password api/key -o env    several need names in a pipe: env or json
  holdfast get db/password --wrap-ttl 5m     prints a single-use token for `holdfast unwrap`

`holdfast run` starts a program with its secrets as variables, and no file holds them.";

/// Reads secrets. Each read is recorded in the audit log before the value is returned.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Get {
    /// Paths of the secrets, or names of the project's variables; several are read in one request.
    #[arg(required_unless_present = "path", value_name = "PATH")]
    paths: Vec<String>,
    /// The path, as an option.
    #[arg(long = "name", value_name = "PATH", conflicts_with = "paths")]
    path: Option<String>,
    /// Read this version instead of the newest.
    #[arg(long, value_name = "VERSION", value_parser = numbers::parse_version)]
    version: Option<u64>,
    /// Print only this field of a structured value.
    #[arg(long, value_name = "NAME")]
    field: Option<String>,
    /// Show values on the terminal.
    #[arg(long)]
    reveal: bool,
    /// Print a single-use wrapping token with this TTL instead.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, conflicts_with_all = ["reveal", "field"])]
    wrap_ttl: Option<u64>,
}

/// A secret as it was read.
struct FetchedSecret {
    path: String,
    environment: String,
    plain: Plain,
    version: v1::Version,
    index: u64,
    source: Option<v1::StoreSource>,
    /// The project's variable that was asked for.
    variable: Option<String>,
    /// Where that variable comes from, if it is not one whole secret and so has no path or version.
    origin: Option<String>,
}

impl FetchedSecret {
    fn new(environment: &str, path: &str, response: v1::GetResponse) -> FetchedSecret {
        FetchedSecret {
            path: path.to_owned(),
            environment: environment.to_owned(),
            plain: Plain::from(response.value),
            version: response.version.unwrap_or_default(),
            index: response.index,
            source: response.source,
            variable: None,
            origin: None,
        }
    }

    fn to_json(&self) -> Node {
        let mut body = json!({
            "environment": self.environment,
            "path": self.path,
            "version": version_to_json(&self.version),
            "index": self.index,
        });
        if let Some(origin) = &self.origin {
            body = json!({ "environment": self.environment, "origin": origin });
        }
        if let Some(variable) = &self.variable {
            body["variable"] = json!(variable);
        }
        if let Some(source) = &self.source {
            body["source"] =
                json!({ "store": source.store, "confirmed_at": time::utc(source.confirmed_at_ms), "stale": source.stale });
        }
        Node::from(&body).with("value", self.plain.to_node())
    }

    /// The last segment of its path.
    fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or(&self.path)
    }

    fn warn_if_stale(&self, session: &Session) {
        if let Some(source) = self.source.as_ref().filter(|source| source.stale) {
            session.out.warn(&stale_warning(&self.path, source));
        }
    }
}

impl Get {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), Failure> {
        self.paths.extend(self.path.take());
        let client = session.client().await?;
        if self.paths.len() > 1 {
            return self.show_many(session, &client).await;
        }
        let (environment, mut targets) = variable::resolve(&self, session, &client).await?;
        self.show_one(session, &client, &environment, targets.pop().expect("clap requires a path")).await
    }

    async fn show_one(&self, session: &Session, client: &Client, environment: &str, target: Target) -> Result<(), Failure> {
        let path = target.path.as_str();
        if let Some(ttl_ms) = self.wrap_ttl {
            let environment = environment.to_owned();
            let path = path.to_owned();
            let version = self.version.unwrap_or(0);
            let request = v1::WrapSecretRequest { environment, path: path.clone(), version, ttl_ms };
            let wrapped = client.wrapping().wrap_secret(request).await.context(|| format!("wrap {path}"))?;
            return crate::commands::unwrap::print_wrap_token(session, wrapped);
        }
        if path.ends_with('/') {
            let next = format!("`holdfast ls {path}` shows what is in it, `holdfast export --prefix {path}` gives all values");
            return Err(Failure::usage(format!("{path} is a folder"), "a folder cannot be read as one secret", next));
        }
        let found = match target.resolved {
            Some(resolved) => resolved?,
            None => FetchedSecret { variable: target.variable, ..self.fetch(client, environment, path).await? },
        };
        found.warn_if_stale(session);
        if let Some(field) = &self.field {
            return print_field(session, &found, field);
        }
        match session.out.value_format() {
            Format::Raw => session.out.for_secret()?.raw(&found.plain.raw()),
            Format::Env => print_env(session, &found),
            Format::Table | Format::Json | Format::Yaml => {
                session.out.show_values(found.to_json(), |out| write_details(out, &found, self.reveal))
            }
        }
    }

    async fn fetch(&self, client: &Client, environment: &str, path: &str) -> Result<FetchedSecret, Failure> {
        let request =
            v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version: self.version.unwrap_or(0) };
        let response = client.secrets().get(request).await.context(|| format!("read {path} in {environment}"));
        match (response, split_version(path).filter(|_| self.version.is_none())) {
            // The audit log writes versions as `PATH@vN`. A secret with that literal path takes precedence.
            (Err(failure), Some((path, version))) if failure.exit == Exit::NotFound => {
                let request = v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version };
                let response =
                    client.secrets().get(request).await.context(|| format!("read v{version} of {path} in {environment}"))?;
                Ok(FetchedSecret::new(environment, path, response))
            }
            (response, _) => Ok(FetchedSecret::new(environment, path, response?)),
        }
    }

    async fn show_many(&self, session: &Session, client: &Client) -> Result<(), Failure> {
        if self.wrap_ttl.is_some() {
            return Err(Failure::usage("cannot wrap several secrets", "--wrap-ttl is for one path", "wrap them one by one"));
        }
        if self.field.is_some() {
            return Err(Failure::usage("cannot print one field of several secrets", "--field is for one path", "use -o json"));
        }
        let format = session.out.value_format();
        if format == Format::Raw && !(self.reveal && session.out.is_default_format()) {
            let why = "their values could not be told apart without names";
            let next = "use -o env or -o json, or name one path";
            return Err(Failure::usage("cannot print several secrets as bytes", why, next));
        }
        let (environment, targets) = variable::resolve(self, session, client).await?;
        let paths: Vec<String> = targets.iter().map(|target| target.path.clone()).collect();
        let results = read_many(client, &environment, targets, self.version.unwrap_or(0)).await?;
        // Errors of batch items carry no cause, so check for a missing environment here. Machine-readable output keeps each
        // item's error.
        if matches!(format, Format::Table | Format::Raw)
            && results.iter().all(Result::is_err)
            && let Some(next) = environments::advice_if_missing(session, &environment).await
        {
            return results.into_iter().try_for_each(|result| result.map(drop)).map_err(|failure| failure.hint(next));
        }
        results.iter().flatten().for_each(|found| found.warn_if_stale(session));
        let results: Vec<_> = paths.iter().zip(results).collect();
        if format == Format::Env {
            print_many_env(session, &results)?;
        } else {
            session.out.show_values(batch_to_json(&results), |out| write_table(out, &results, self.reveal))?;
        }
        let failed: Vec<_> = results.into_iter().filter_map(|(_, result)| result.err()).collect();
        let done = paths.len() - failed.len();
        batch_result("read", done, paths.len(), failed)
    }
}

/// Reads all paths in batches. Each path succeeds or fails independently.
async fn read_many(
    client: &Client,
    environment: &str,
    targets: Vec<Target>,
    version: u64,
) -> Result<Vec<Result<FetchedSecret, Failure>>, Failure> {
    let unread = targets.iter().filter(|target| target.resolved.is_none());
    let items: Vec<_> = unread.map(|target| v1::GetManyItem { path: target.path.clone(), version }).collect();
    let response = client.secrets().read_all(environment, &items, |_| ()).await.context(|| "read the secrets".to_owned())?;
    let mut read = response.results.into_iter();
    let results = targets.into_iter().filter_map(|Target { path, variable, resolved }| {
        resolved.or_else(|| {
            Some(match read.next()? {
                Ok(found) => Ok(FetchedSecret { variable, ..FetchedSecret::new(environment, &path, found) }),
                Err(refusal) => Err(exit::item_failure(&format!("read {path}"), &refusal)),
            })
        })
    });
    Ok(results.collect())
}

type Outcome<'a> = (&'a String, Result<FetchedSecret, Failure>);

/// Succeeds if nothing failed. Otherwise returns the first error, wrapped as a partial failure with counts if some items
/// succeeded.
pub(crate) fn batch_result(verb: &str, done: usize, total: usize, failed: Vec<Failure>) -> Result<(), Failure> {
    let Some(first) = failed.into_iter().next() else { return Ok(()) };
    if done == 0 {
        return Err(first);
    }
    let what = format!("not all secrets were {verb}: {done} of {total} were");
    Err(Failure::new(Exit::Partial, what, format!("{first:#}")).caused_by(first.cause().clone()))
}

fn batch_to_json(results: &[Outcome<'_>]) -> Node {
    let to_node = |(path, result): &Outcome<'_>| match result {
        Ok(found) => found.to_json(),
        Err(failure) => Node::from(&json!({ "path": path, "error": failure.why(), "exit": failure.exit as u8 })),
    };
    let secrets = Kind::List(results.iter().map(to_node).collect());
    [("secrets".to_owned(), secrets.into())].into_iter().collect()
}

fn write_table(out: &mut dyn Write, results: &[Outcome<'_>], reveal: bool) -> io::Result<()> {
    let row = |(path, result): &Outcome<'_>| match result {
        Ok(found) => {
            let value = if reveal { found.plain.display_text() } else { MASK.to_owned() };
            let version = if found.origin.is_some() { String::new() } else { format!("v{}", found.version.version) };
            [(*path).clone(), version, value]
        }
        Err(failure) => [(*path).clone(), String::new(), failure.why().to_owned()],
    };
    table::rows(out, &["PATH", "VERSION", "VALUE"], results.iter().map(row))
}

fn write_details(out: &mut dyn Write, found: &FetchedSecret, reveal: bool) -> io::Result<()> {
    let display = |text: String| match (reveal, text.is_empty()) {
        (false, _) => MASK.to_owned(),
        (true, true) => "(empty)".to_owned(),
        (true, false) => text,
    };
    let version = &found.version;
    let mut facts = vec![
        ("path", found.path.clone()),
        ("environment", found.environment.clone()),
        ("version", format!("v{}", version.version)),
        ("created", format!("{} by {}", time::local(version.created_at_ms), version.created_by)),
        ("expires", time::local(version.expires_at_ms)),
    ];
    if let Some(origin) = &found.origin {
        facts = vec![("variable", found.path.clone()), ("environment", found.environment.clone()), ("source", origin.clone())];
    }
    let source =
        |source: &v1::StoreSource| format!("store {}, confirmed {}", source.store, time::relative(source.confirmed_at_ms));
    facts.extend(found.source.as_ref().map(|store| ("pulled from", source(store))));
    match &found.plain {
        Plain::Bytes(_) => facts.push(("value", display(found.plain.display_text()))),
        Plain::Fields(fields) => facts.extend(fields.iter().map(|(name, json)| (name.as_str(), display(field_text(json))))),
    }
    table::key_values(out, facts)
}

fn print_field(session: &Session, found: &FetchedSecret, name: &str) -> Result<(), Failure> {
    let missing = || {
        let names = found.plain.field_names().join(", ");
        let why = if names.is_empty() { "the value has no fields".to_owned() } else { format!("its fields are {names}") };
        Failure::new(Exit::NotFound, format!("{} has no field {name}", found.path), why).hint("name one of its fields")
    };
    let bytes = found.plain.field(name).ok_or_else(missing)?;
    match session.out.value_format() {
        Format::Json | Format::Yaml => {
            let value = String::from_utf8_lossy(&bytes);
            session.out.for_secret()?.show(&json!({ "path": found.path, "field": name, "value": value }), |_| Ok(()))
        }
        Format::Env => {
            let name = if env_lines::is_variable(name) { name.to_owned() } else { variable_name(name) };
            print_assignments(session, &found.path, &[(name, String::from_utf8_lossy(&bytes).into_owned())])
        }
        Format::Table | Format::Raw => {
            session.out.for_secret()?.raw(&bytes)?;
            if session.out.is_terminal { session.out.text("\n") } else { Ok(()) }
        }
    }
}

/// Prints each field as a variable, or a plain value as one variable named after the last path segment.
fn print_env(session: &Session, found: &FetchedSecret) -> Result<(), Failure> {
    let texts = match &found.plain {
        Plain::Fields(_) => {
            let mut variables = Variables::default();
            let added = variables.add_fields(&found.path, "", &found.plain);
            added.map_err(|failure| failure.hint("use -o json, or --field NAME for one of them"))?;
            safe_variables(session, variables)?
        }
        Plain::Bytes(bytes) => {
            let text = std::str::from_utf8(bytes).map_err(|_| env_failure(&found.path, "the value is not text"))?;
            vec![(found.variable.clone().unwrap_or_else(|| variable_name(found.name())), text.to_owned())]
        }
    };
    print_assignments(session, &found.path, &texts)
}

fn print_assignments(session: &Session, path: &str, texts: &[(String, String)]) -> Result<(), Failure> {
    let pairs = texts.iter().map(|(name, text)| (name.as_str(), text.as_str()));
    session.out.for_secret()?.text(&env_lines::all_for_shells(pairs).map_err(|why| env_failure(path, &why))?)
}

fn env_failure(path: &str, why: &str) -> Failure {
    Failure::usage(format!("cannot print {path} as env"), why, "use -o raw or -o json")
}

/// Prints variables named after each secret's last path segment, with field names as suffixes. Fails if two names collide.
fn print_many_env(session: &Session, results: &[Outcome<'_>]) -> Result<(), Failure> {
    let mut variables = Variables::default();
    for found in results.iter().filter_map(|(_, result)| result.as_ref().ok()) {
        match &found.variable {
            Some(name) => variables.set(name, Some(found.plain.raw())),
            None => variables.add(&found.path, found.name(), &found.plain)?,
        }
    }
    print_assignments(session, "them", &safe_variables(session, variables)?)
}

/// Returns the names and values of the variables, except those that control how programs run. A secret's author chooses its field
/// names, and a shell would set all of them.
fn safe_variables(session: &Session, mut variables: Variables) -> Result<Vec<(String, String)>, Failure> {
    let removed = variables.remove_system_variables();
    if !removed.is_empty() {
        let names = join_truncated(&removed);
        session
            .out
            .warn(&format!("{names} are left out, because these variables can change how programs run: -o json shows all"));
    }
    let not_text = |name: &str| Failure::usage(format!("cannot print {name} as env"), "the value is not text", "use -o json");
    let text = |(name, value): (&str, &Zeroizing<Vec<u8>>)| {
        String::from_utf8(value.to_vec()).map(|text| (name.to_owned(), text)).map_err(|_| not_text(name))
    };
    variables.iter().map(text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn found(value: &Value) -> FetchedSecret {
        let plain = crate::value::plain(value);
        FetchedSecret {
            path: "db/login".into(),
            environment: "test".into(),
            plain,
            version: v1::Version::default(),
            index: 1,
            source: None,
            variable: None,
            origin: None,
        }
    }

    fn shown(value: &Value, reveal: bool) -> String {
        let mut out = Vec::new();
        write_details(&mut out, &found(value), reveal).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn values_are_masked_for_people_unless_they_ask() {
        for value in [json!("hunter2"), json!({ "password": "hunter2" })] {
            assert!(!shown(&value, false).contains("hunter2"));
            assert!(shown(&value, true).contains("hunter2"));
        }
        assert_eq!(shown(&json!("a"), false), shown(&json!("a much longer value"), false), "the mask tells no length");
    }

    #[test]
    fn a_version_is_named_as_the_journal_names_it() {
        assert_eq!(split_version("db/password@v2"), Some(("db/password", 2)));
        for path in ["db/password", "ana@example.com", "db@vault"] {
            assert_eq!(split_version(path), None);
        }
    }

    #[test]
    fn some_done_and_some_not_is_partial() {
        let refusal = v1::Refusal { code: 5, message: "nothing at a".to_owned(), ..Default::default() };
        let failed = || vec![exit::item_failure("read a", &refusal)];
        assert_eq!(batch_result("read", 1, 2, failed()).unwrap_err().exit, Exit::Partial);
        assert_eq!(batch_result("read", 0, 1, failed()).unwrap_err().exit, Exit::NotFound);
        assert!(batch_result("read", 2, 2, Vec::new()).is_ok());
    }
}
