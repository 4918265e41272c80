//! `holdfast watch`.

use clap::Args;
use proto_client::{Answers, Client, ClientError, v1};
use serde_json::json;

use crate::{
    commands::{folder, maintenance, resolve_readable},
    exit::{ErrorContext, Failure},
    output::{mask::sanitize, time},
    settings::Session,
    stream_resume::{read_until_closed, resume},
};

/// Prints changes as they happen, until interrupted.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast watch db
  holdfast watch --after-seq 1200 -o json")]
pub(crate) struct Watch {
    /// Watch only this folder (default: the project or environment).
    prefix: Option<String>,
    /// Watch these secrets instead; `read` is enough.
    #[arg(long, value_name = "PATH", conflicts_with = "prefix")]
    path: Vec<String>,
    /// Start with the changes after this record.
    #[arg(long = "after-seq", value_name = "RECORD", default_value_t = 0, hide_default_value = true)]
    after: u64,
}

impl Watch {
    /// Streams changes, and resumes the stream across node restarts.
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let (environment, path) = match self.prefix.as_ref().or(self.path.first()) {
            Some(text) => resolve_readable(session, &client, text).await?,
            None => (session.environment()?, session.project_folder()?.unwrap_or_default()),
        };
        let mut paths = Vec::new();
        for text in &self.path {
            let (path_env, secret) = resolve_readable(session, &client, text).await?;
            if path_env != environment {
                let why = format!("the first secret is in {environment}");
                return Err(Failure::usage(
                    format!("cannot watch {secret} in {path_env}"),
                    why,
                    "run one watch for each environment",
                ));
            }
            paths.push(secret);
        }
        let target = Target { environment, prefix: folder(&path), paths };
        let mut after_index = self.after;
        let opened = target.open(&client, after_index).await;
        let mut events = opened.context(|| format!("watch {path}"))?;
        loop {
            let show_next = |event: v1::WatchEvent| {
                after_index = after_index.max(event.index);
                show(session, &event)
            };
            let cut_off = |event: &v1::WatchEvent| event.cut_off.then_some("the node is cut off from its cluster");
            let reason = read_until_closed(&mut events, "continue watching", cut_off, show_next).await?;
            let from = if after_index == 0 { "from now on".to_owned() } else { format!("after record {after_index}") };
            session.out.note(&format!("continuing {from} on another node: {reason}"));
            let reopen = async |after: u64| target.open(&client, after).await;
            let opened = resume(events.timeline(), &mut after_index, &session.out, reopen).await;
            events = opened.context(|| format!("continue watching {path}"))?;
        }
    }
}

/// The watch target: the secrets in `paths`, or the folder `prefix` if `paths` is empty.
struct Target {
    environment: String,
    prefix: String,
    paths: Vec<String>,
}

impl Target {
    async fn open(&self, client: &Client, after_index: u64) -> Result<Answers<v1::WatchEvent>, ClientError> {
        let environment = self.environment.clone();
        if self.paths.is_empty() {
            return client.secrets().watch(v1::WatchRequest { environment, prefix: self.prefix.clone(), after_index }).await;
        }
        client
            .secrets()
            .watch_paths(v1::WatchPathsRequest { environment, paths: self.paths.clone(), after_index, prefix: None })
            .await
    }
}

fn show(session: &Session, event: &v1::WatchEvent) -> Result<(), Failure> {
    // The notice goes to standard error, because programs treat each line of standard output as a change.
    if let Some(window) = &event.maintenance {
        session.out.warn(&maintenance::describe(window));
    }
    if event.progress {
        return Ok(());
    }
    let document = json!({
        "index": event.index,
        "time": time::utc(event.stamp_ms),
        "path": event.path,
        "change": event.change,
        "versions": event.versions,
    });
    let versions: Vec<_> = event.versions.iter().map(|version| format!("v{version}")).collect();
    let path = sanitize(&event.path);
    let versions = versions.join(",");
    let line = format!("{} {:>8} {:<9} {path} {versions}", time::local(event.stamp_ms), event.index, event.change);
    session.out.show_item(&document, line.trim_end())
}
