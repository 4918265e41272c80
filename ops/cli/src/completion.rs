//! Dynamic shell completion of environments, folders, secrets, keys, proxies and leases, which are fetched from the cluster. Files and
//! programs are completed here too, because the shell delegates all completion to this program.

use std::{
    ffi::{OsStr, OsString},
    sync::OnceLock,
    time::Duration,
};

use clap::{Arg, FromArgMatches, ValueHint};
use clap_complete::{
    CompleteEnv,
    engine::{ArgValueCompleter, CompletionCandidate, PathCompleter, ValueCompleter},
};
use proto_client::{Client, v1};

use crate::{
    cli,
    commands::program::COMPLETE_VARIABLE,
    resolver::{self, Purpose},
    settings::{Globals, Session, variable},
    spelling,
};

/// The timeout of a request for candidates, during which the shell waits.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The maximum number of candidates.
const CANDIDATES_MAX: u32 = 200;

/// If a shell has requested completions, prints them and exits. Otherwise does nothing.
pub(crate) fn complete_if_requested() {
    CompleteEnv::with_factory(|| spelling::with_aliases(with_completers(cli::command())))
        .var(COMPLETE_VARIABLE)
        .bin("holdfast")
        .complete();
}

/// Attaches completers to the arguments in the command tree.
fn with_completers(root: clap::Command) -> clap::Command {
    let root = root.mut_args(|argument| with_completer("", argument));
    root.mut_subcommands(|noun| {
        let name = noun.get_name().to_owned();
        let attach = |command: clap::Command| command.mut_args(|argument| with_completer(&name, argument));
        // The commands of `rotate schedule` take paths, too.
        attach(noun).mut_subcommands(|verb| if name == "rotate" { attach(verb).mut_subcommands(attach) } else { attach(verb) })
    })
}

fn with_completer(noun: &str, argument: Arg) -> Arg {
    match (noun, argument.get_id().as_str()) {
        (_, "environment" | "environments" | "to_env") | ("env", "name") | ("promote", "from" | "to") => {
            argument.add(ArgValueCompleter::new(environments))
        }
        ("transit", "prefix" | "name") => argument.add(ArgValueCompleter::new(keys)),
        ("proxy", "name") | (_, "proxy" | "proxies") => argument.add(ArgValueCompleter::new(proxies)),
        ("lease", "prefix" | "lease") => argument.add(ArgValueCompleter::new(leases)),
        ("ls" | "secret" | "run" | "import" | "export" | "watch" | "audit" | "snapshot" | "promote", "prefix")
        | ("secret", "text")
        | ("route" | "init", "prefix")
        | ("rotate" | "init", "folder") => argument.add(ArgValueCompleter::new(folders)),
        ("edit", "path") | ("diff" | "copy", "from" | "to") => argument.add(ArgValueCompleter::new(paths)),
        ("route" | "proxy", "path") | ("store", "credential") => argument.add(ArgValueCompleter::new(paths)),
        ("rotate", "path" | "paths" | "target" | "ca") | ("connection", "admin") => argument.add(ArgValueCompleter::new(paths)),
        ("secret", "path" | "paths" | "from" | "to") | ("get" | "put" | "rm", "path" | "paths") | ("snapshot", "path") => {
            argument.add(ArgValueCompleter::new(paths))
        }
        ("secret" | "put", "sources") | ("rule", "json_schema") => argument.add(ArgValueCompleter::new(sources)),
        ("run", "command") => argument.add(ArgValueCompleter::new(programs)),
        _ if is_file_argument(&argument) => argument.value_hint(ValueHint::AnyPath),
        _ => argument,
    }
}

fn is_file_argument(argument: &Arg) -> bool {
    argument.get_value_names().is_some_and(|names| names.iter().any(|name| *name == "FILE"))
}

/// Completes `@FILE` and `NAME=@FILE`. bash treats `@` as a separate word, and requests completions for the text after it.
fn sources(current: &OsStr) -> Vec<CompletionCandidate> {
    let text = current.to_string_lossy();
    match text.rfind('@') {
        Some(at) => {
            let (before, file) = text.split_at(at + 1);
            let found = PathCompleter::any().complete(OsStr::new(file));
            found.into_iter().map(|candidate| candidate.add_prefix(before)).collect()
        }
        None if words().any(|word| word == "@") => PathCompleter::any().complete(current),
        None => Vec::new(),
    }
}

/// Completes files, and for the first word also programs on `PATH`.
fn programs(current: &OsStr) -> Vec<CompletionCandidate> {
    let matches = cli::command().ignore_errors(true).try_get_matches_from(words()).ok();
    let run = matches.as_ref().and_then(|matches| matches.subcommand_matches("run"));
    let is_first = run.and_then(|run| run.get_many::<OsString>("command")).is_none_or(|words| words.len() <= 1);
    let mut found = PathCompleter::any().complete(current);
    if is_first && !current.is_empty() && !current.as_encoded_bytes().contains(&b'/') {
        let folders = std::env::var_os("PATH").unwrap_or_default();
        let entries = std::env::split_paths(&folders).filter_map(|folder| std::fs::read_dir(folder).ok()).flatten().flatten();
        let mut names: Vec<OsString> = entries.map(|entry| entry.file_name()).collect();
        names.retain(|name| name.as_encoded_bytes().starts_with(current.as_encoded_bytes()));
        names.sort_unstable();
        names.dedup();
        found.extend(names.into_iter().take(CANDIDATES_MAX as usize).map(CompletionCandidate::new));
    }
    found
}

fn environments(current: &OsStr) -> Vec<CompletionCandidate> {
    let names = query_cluster(async |client, _| {
        let response = client.environments().list(v1::ListEnvironmentsRequest {}).await.ok()?;
        Some(response.environments.into_iter().map(|environment| environment.name).collect())
    });
    matching_candidates(names, current)
}

fn paths(current: &OsStr) -> Vec<CompletionCandidate> {
    let mut names = entries(current);
    // A name without a slash is in the project's folder.
    if !current.as_encoded_bytes().contains(&b'/')
        && session().is_some_and(|session| matches!(session.project_folder(), Ok(Some(_))))
    {
        names.retain(|name| name.ends_with('/'));
        let project_names = entries(OsStr::new("./"));
        names.extend(
            project_names.iter().filter(|name| !name.ends_with('/')).map(|name| name.trim_start_matches("./").to_owned()),
        );
    }
    matching_candidates(names, current)
}

fn folders(current: &OsStr) -> Vec<CompletionCandidate> {
    matching_candidates(entries(current).into_iter().filter(|path| path.ends_with('/')).collect(), current)
}

fn keys(current: &OsStr) -> Vec<CompletionCandidate> {
    let prefix = current.to_string_lossy().into_owned();
    let names = query_cluster(async |client, environment| {
        let request = v1::ListTransitKeysRequest { environment: environment?, prefix };
        let response = client.transit().list(request).await.ok()?;
        Some(response.names.into_iter().take(CANDIDATES_MAX as usize).collect())
    });
    matching_candidates(names, current)
}

fn proxies(current: &OsStr) -> Vec<CompletionCandidate> {
    let names = query_cluster(async |client, environment| {
        let response = client.proxies().list(v1::ListProxiesRequest { environment: environment? }).await.ok()?;
        Some(response.proxies.into_iter().map(|proxy| proxy.name).collect())
    });
    matching_candidates(names, current)
}

fn leases(current: &OsStr) -> Vec<CompletionCandidate> {
    let prefix = current.to_string_lossy().into_owned();
    let names = query_cluster(async |client, environment| {
        let limit = CANDIDATES_MAX;
        let request = v1::ListLeasesRequest { environment: environment?, prefix, limit, ..Default::default() };
        let response = client.leases().list(request).await.ok()?;
        Some(response.leases.into_iter().map(|lease| lease.name).collect())
    });
    matching_candidates(names, current)
}

/// Lists the folder of the path being typed.
fn entries(current: &OsStr) -> Vec<String> {
    let typed = current.to_string_lossy();
    let folder = typed.rfind('/').map_or("", |end| &typed[..=end]).to_owned();
    query_cluster(async |client, environment| {
        let full = resolver::full_path(&session()?, &folder, Purpose::Folder).ok()?;
        let prefix = full.clone();
        let limit = CANDIDATES_MAX;
        let request = v1::ListRequest { environment: environment?, prefix, limit, names_only: true, ..Default::default() };
        let response = client.secrets().list(request).await.ok()?;
        Some(response.entries.into_iter().map(|entry| entry.path.replacen(&full, &folder, 1)).collect())
    })
}

fn matching_candidates(names: Vec<String>, current: &OsStr) -> Vec<CompletionCandidate> {
    let typed = current.to_string_lossy();
    names.into_iter().filter(|name| name.starts_with(&*typed)).map(CompletionCandidate::new).collect()
}

/// Returns the words of the command line being completed.
fn words() -> impl Iterator<Item = OsString> {
    std::env::args_os().skip_while(|word| word != "--").skip(1)
}

fn session() -> Option<Session> {
    static GLOBALS: OnceLock<Option<Globals>> = OnceLock::new();
    let parse =
        || Globals::from_arg_matches(&cli::command_with_aliases().ignore_errors(true).try_get_matches_from(words()).ok()?).ok();
    let globals = GLOBALS.get_or_init(parse).clone()?;
    Session::new(Globals { timeout: Some(TIMEOUT), quiet: true, ..globals }, &variable).ok()
}

/// Runs `query` against the cluster selected by the partial command line, environment variables and profile. Returns an empty
/// list on failure, because completion cannot display errors.
fn query_cluster(query: impl AsyncFnOnce(Client, Option<String>) -> Option<Vec<String>>) -> Vec<String> {
    let Some(session) = session() else { return Vec::new() };
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return Vec::new() };
    let response = runtime.block_on(async { query(session.client().await.ok()?, session.environment().ok()).await });
    response.unwrap_or_default()
}
