//! `holdfast break-glass`: emergency access. It is used during incidents, so its output suggests the next commands.

mod activate;
mod approve;
mod profile;
mod report;
mod request;
mod status;

use std::io::{self, IsTerminal};

use clap::{Args, Subcommand};
use proto_client::{Client, v1};
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    numbers,
    output::{
        self,
        coverage::{self, Limit},
        display_names, table, time,
    },
    settings::Session,
};

/// Emergency access.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Request emergency access.
    Request(request::Request),
    /// Approve another person's request.
    Approve(approve::Approve),
    /// Deny a request. One denial is final.
    #[command(after_help = "Examples:\n  holdfast break-glass reject 57 --reason 'the read replica has this data'")]
    Reject(Close),
    /// Withdraw your own request.
    #[command(after_help = "Examples:\n  holdfast break-glass cancel 57")]
    Cancel(Close),
    /// Start an approved grant and store its token.
    Activate(activate::Activate),
    /// End a grant early and start the clean-up.
    #[command(after_help = "Examples:\n  holdfast break-glass end 57")]
    End(Close),
    /// Write the incident report as Markdown, HTML or JSON.
    Report(report::Report),
    /// Sign off the review of another person's access.
    #[command(after_help = "Examples:\n  holdfast break-glass review 57 --comment 'justified; the password was rotated'")]
    Review {
        /// The id of the request.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
        /// Your findings. They become part of the report. On a terminal, you are asked for them.
        #[arg(long = "comment", value_name = "TEXT")]
        notes: Option<String>,
    },
    /// List requests, the newest first.
    #[command(after_help = "Examples:\n  holdfast break-glass list --open")]
    List {
        /// Show only requests that need attention.
        #[arg(long)]
        open: bool,
        /// Show only the requests of this profile.
        #[arg(long, value_name = "NAME")]
        profile: Option<String>,
        /// Maximum number of requests to show (default: 100 on a terminal, otherwise all).
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        limit: Option<u32>,
    },
    /// Show a request and what you can do with it.
    #[command(
        after_help = "Examples:\n  holdfast break-glass get 57\n  holdfast break-glass get 57 --text-to-sign > approval.txt"
    )]
    Get {
        /// The id of the request.
        #[arg(value_parser = numbers::parse_id)]
        id: u64,
        /// Print only the text that you sign to approve it, for signing on another machine.
        #[arg(long)]
        text_to_sign: bool,
    },
    /// Rehearse a profile: approvers are notified and approve, but nothing is granted.
    Drill(request::Drill),
    /// Manage profiles: who may request what, and who approves.
    #[command(subcommand)]
    Profile(profile::Command),
}

/// The arguments of `deny`, `withdraw` and `end`.
#[derive(Args)]
pub(crate) struct Close {
    /// The id of the request.
    #[arg(value_parser = numbers::parse_id)]
    id: u64,
    /// Why. It becomes part of the report.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

impl Close {
    fn to_proto(&self) -> v1::CloseBreakGlassRequest {
        v1::CloseBreakGlassRequest { id: self.id, reason: self.reason.clone().unwrap_or_default() }
    }
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let service = client.break_glass();
        let (verb, id, changed) = match self {
            Command::Request(command) => return command.run(session, &client).await,
            Command::Drill(command) => return command.run(session, &client).await,
            Command::Approve(command) => return command.run(session, &client).await,
            Command::Activate(command) => return command.run(session, &client).await,
            Command::Report(command) => return command.run(session, &client).await,
            Command::Profile(command) => return command.run(session, &client).await,
            Command::Get { id, text_to_sign } => return show(session, &client, id, text_to_sign).await,
            Command::List { open, profile, limit } => {
                let limit = Limit::new(&session.out, limit, 100);
                let filter =
                    v1::ListBreakGlassRequest { open_only: open, profile: profile.unwrap_or_default(), limit: limit.count };
                let is_cut = list(session, &client, filter).await?;
                return coverage::require_complete(limit.gap(&session.out, is_cut, "requests"));
            }
            Command::Reject(close) => ("deny", close.id, service.deny(close.to_proto()).await),
            Command::Cancel(close) => ("withdraw", close.id, service.withdraw(close.to_proto()).await),
            Command::End(close) => ("end", close.id, service.end(close.to_proto()).await),
            Command::Review { id, notes } => {
                let notes = notes.map_or_else(|| ask_for_notes(id), Ok)?;
                ("review", id, service.review(v1::ReviewBreakGlassRequest { id, notes }).await)
            }
        };
        status::print_change(session, &changed.context(|| format!("{verb} the request {id}"))?)
    }
}

fn ask_for_notes(id: u64) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        let hint = format!("read `holdfast break-glass report {id}`, then add --comment '…'");
        return Err(Failure::usage("nothing was signed off", "a review needs your findings", hint));
    }
    output::to_stderr(&format!("Read `holdfast break-glass report {id}` first. Your findings, in one line:"));
    Ok(crate::terminal::read_visible()?.unwrap_or_default())
}

async fn show(session: &Session, client: &Client, id: u64, text_to_sign: bool) -> Result<(), Failure> {
    let request = status::fetch(client, id).await?;
    if text_to_sign {
        return session.out.text(approve::text_to_sign(&request)?);
    }
    session.out.show(&status::to_json(&request), |out| {
        table::key_values(out, status::details(&request, time::local))?;
        writeln!(out, "\n{}", status::with_next_steps(&request))
    })
}

/// Returns whether the limit has cut the list.
async fn list(session: &Session, client: &Client, filter: v1::ListBreakGlassRequest) -> Result<bool, Failure> {
    let response = client.break_glass().list(filter).await.context(|| "list the break-glass requests".to_owned())?;
    let requests: Vec<_> = response.requests.iter().map(status::to_json).collect();
    session.out.show(&json!({ "requests": requests, "more": response.more, "index": response.index }), |out| {
        let row = |request: &v1::BreakGlassRequest| {
            let v1::BreakGlassRequest { kind, profile, requester, reason, .. } = request.clone();
            [
                request.id.to_string(),
                time::local(request.requested_at_ms),
                kind,
                profile,
                display_names::lookup(&request.display_names, &requester),
                status::state(request),
                reason,
            ]
        };
        table::rows(
            out,
            &["ID", "REQUESTED", "KIND", "PROFILE", "REQUESTER", "STATE", "REASON"],
            response.requests.iter().map(row),
        )
    })?;
    Ok(response.more)
}
