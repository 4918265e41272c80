//! `holdfast route copies` and `resolve`: list the copies of secrets in external stores, and resolve drift (changes that Holdfast
//! did not make).

use std::io::{self, Write};

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::{Client, v1};
use serde_json::{Value, json};

use super::wait::Wait;
use crate::{
    commands::{count_secrets, resolve_existing, resolve_prefix},
    exit::{ErrorContext, Exit, Failure},
    output::{table, time},
    settings::Session,
};

const RESOLVE_EXAMPLES: &str = "\
Examples:
  holdfast route resolve app/db -e production --keep ours
  holdfast route resolve app/db -e production --keep theirs --store aws-eu
  holdfast route resolve app/ -e production --keep theirs

`holdfast secret history app/db` then shows both values as versions. If the secret was deleted in the store, theirs soft-deletes it here.";

/// Filters for the list of copies.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  holdfast route copies -e production\n  holdfast route copies -e production --prefix app/ --state drift"
)]
pub(crate) struct List {
    /// Only secrets in this folder.
    #[arg(long, value_name = "FOLDER")]
    prefix: Option<String>,
    /// Only copies in this state.
    #[arg(long, value_parser = ["synced", "pending", "drift", "failed", "kept"])]
    state: Option<String>,
}

impl List {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, prefix) = match self.prefix.as_deref() {
            None => (session.environment()?, String::new()),
            prefix => resolve_prefix(session, &client, prefix).await?,
        };
        let copies = fetch_all(&client, &environment, &prefix, &self.state.unwrap_or_default()).await?;
        session.out.show(&json!({ "copies": copies.iter().map(to_json).collect::<Vec<_>>() }), |out| write_table(out, &copies))
    }
}

/// The arguments of `holdfast route resolve`.
#[derive(Args)]
#[command(after_help = RESOLVE_EXAMPLES)]
pub(crate) struct Resolve {
    /// The secret, or a folder with a trailing / for all that have drifted in it.
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    path: String,
    /// The value that wins: ours is the one in Holdfast, and theirs the one in the store.
    #[arg(long, value_name = "SIDE", value_parser = ["ours", "theirs"])]
    keep: String,
    /// Only the copy in this store.
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    store: Option<String>,
    #[command(flatten)]
    wait: Wait,
}

impl Resolve {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = resolve_existing(session, &client, &self.path).await?;
        let chosen = self.select_drifted(&client, &environment, &path).await?;
        for (path, store) in &chosen {
            let request = v1::ResolveDriftRequest {
                environment: environment.clone(),
                path: path.clone(),
                keep: self.keep.clone(),
                store: store.clone(),
            };
            client.routes().resolve(request).await.context(|| format!("resolve the drift of {path}"))?;
        }
        let poll = self.wait.start();
        let copies = loop {
            let mut copies = fetch_all(&client, &environment, &path, "").await?;
            copies.retain(|copy| chosen.binary_search(&(copy.path.clone(), copy.store.clone())).is_ok());
            if copies.iter().all(|copy| copy.state() != Some(v1::CopyState::Pending)) {
                break copies;
            }
            poll.pause("the resolution").await?;
        };
        let body = json!({ "copies": copies.iter().map(to_json).collect::<Vec<_>>() });
        let unsettled = copies.iter().find(|copy| matches!(copy.state(), Some(v1::CopyState::Drift | v1::CopyState::Failed)));
        let Some(unsettled) = unsettled else {
            return session
                .out
                .done(&body, &format!("resolved the drift of {}, and kept {}", count_secrets(chosen.len()), self.keep));
        };
        session.out.show(&body, |out| write_table(out, &copies))?;
        let exit = if unsettled.state() == Some(v1::CopyState::Drift) { Exit::Conflict } else { Exit::Partial };
        Err(Failure::new(exit, format!("{} is not in sync", unsettled.path), "see its detail above")
            .hint("fix that, or resolve it again"))
    }

    /// Path and store of each copy to resolve, sorted.
    async fn select_drifted(&self, client: &Client, environment: &str, path: &str) -> Result<Vec<(String, String)>, Failure> {
        let is_folder = path.is_empty() || path.ends_with('/');
        let is_selected = |copy: &v1::StoreCopy| {
            (is_folder || copy.path == path) && self.store.as_ref().is_none_or(|store| *store == copy.store)
        };
        let drifted = fetch_all(client, environment, path, "")
            .await?
            .into_iter()
            .filter(|copy| is_selected(copy) && !copy.drift.is_empty());
        let mut chosen: Vec<_> = drifted.map(|copy| (copy.path, copy.store)).collect();
        chosen.sort();
        if chosen.is_empty() {
            let failure = Failure::new(Exit::Conflict, format!("cannot resolve {}", self.path), "no drift is known there");
            return Err(failure.hint("`holdfast route check NAME` looks for drift now"));
        }
        match chosen.windows(2).find(|pair| pair[0].0 == pair[1].0).filter(|_| self.keep == "theirs") {
            Some([(path, first), (_, second)]) => {
                let why = format!("it has drifted in {first} and in {second}, and only one value can win");
                Err(Failure::usage(format!("cannot resolve {path}"), why, "name the winner with --store"))
            }
            _ => Ok(chosen),
        }
    }
}

/// Fetches all pages of the copies with a path that starts with `prefix`.
pub(super) async fn fetch_all(
    client: &Client,
    environment: &str,
    prefix: &str,
    state: &str,
) -> Result<Vec<v1::StoreCopy>, Failure> {
    let environment = environment.to_owned();
    let prefix = prefix.to_owned();
    let state = state.to_owned();
    let mut request = v1::ListStoreCopiesRequest { environment, prefix, state, ..Default::default() };
    let mut copies = Vec::new();
    loop {
        let page = client.routes().list_copies(request.clone()).await.context(|| "list the copies in stores".to_owned())?;
        copies.extend(page.copies);
        if page.next_cursor.is_empty() {
            return Ok(copies);
        }
        request.cursor = page.next_cursor;
    }
}

pub(super) fn write_table(out: &mut dyn Write, copies: &[v1::StoreCopy]) -> io::Result<()> {
    let row = |copy: &v1::StoreCopy| {
        let version = if copy.version == 0 { "-".to_owned() } else { format!("v{}", copy.version) };
        let mut details = vec![copy.detail.clone(), copy.error.clone(), copy.rotation_error.clone()];
        details.dedup();
        details.extend(
            (copy.rotate_every_ms > 0).then(|| format!("the store rotates it every {}", time::span(copy.rotate_every_ms))),
        );
        details.retain(|detail| !detail.is_empty());
        [copy.path.clone(), copy.store.clone(), copy.remote_name.clone(), version, copy.state.clone(), details.join("; ")]
    };
    table::rows(out, &["PATH", "STORE", "NAME IN THE STORE", "VERSION", "STATE", "DETAIL"], copies.iter().map(row))
}

pub(super) fn to_json(copy: &v1::StoreCopy) -> Value {
    json!({
        "path": copy.path,
        "store": copy.store,
        "route": copy.route,
        "direction": copy.direction,
        "remote_name": copy.remote_name,
        "state": copy.state,
        "version": copy.version,
        "remote_version": copy.remote_version,
        "synced_at": time::utc(copy.synced_at_ms),
        "drift": copy.drift,
        "detail": copy.detail,
        "resolving": copy.resolving,
        "error": copy.error,
        "rotating": copy.rotating,
        "rotate_every_ms": copy.rotate_every_ms,
        "rotation_error": copy.rotation_error,
        "confirmed_at": time::utc(copy.confirmed_at_ms),
        "stale": copy.stale,
    })
}
