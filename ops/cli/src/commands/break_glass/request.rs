//! `holdfast break-glass request` and `drill`: request emergency access, or rehearse doing so.

use std::path::PathBuf;

use clap::Args;
use proto_client::{Client, v1};

use super::{activate::Activate, profile, status};
use crate::{
    exit::{ErrorContext, Failure},
    output::{Format, time},
    settings::Session,
};

const REQUEST_EXAMPLES: &str = "\
Examples:
  holdfast break-glass request --reason 'INC-4711: orders are failing' --wait
  holdfast break-glass request production-db --reason 'INC-4711: orders are failing' --ttl 30m

Log in as yourself first. Approvers are notified at once; without enough approvals the request expires after an hour.";

/// Request emergency access.
#[derive(Args)]
#[command(after_help = REQUEST_EXAMPLES)]
pub(crate) struct Request {
    /// The profile [default: the only one that you can see].
    profile: Option<String>,
    /// Why you need access. Approvers and reviewers read this.
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// How long you need it, counted from activation [default: the profile's maximum].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    ttl: Option<u64>,
    /// Wait for the approvals, then activate the grant.
    #[arg(long)]
    wait: bool,
    /// Store the grant's token in this new file instead of the default location.
    #[arg(long, value_name = "FILE", requires = "wait")]
    out: Option<PathBuf>,
}

/// Rehearse a profile.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast break-glass drill production-db --wait")]
pub(crate) struct Drill {
    /// The profile [default: the only one that you can see].
    profile: Option<String>,
    /// What approvers read.
    #[arg(long, value_name = "TEXT", default_value = "rehearsal; approving grants nothing")]
    reason: String,
    /// Wait for the approvals, then show how long they took.
    #[arg(long)]
    wait: bool,
}

impl Request {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let profile = resolve_profile(client, self.profile).await?;
        let message = v1::CreateBreakGlassRequest { profile, reason: self.reason, ttl_ms: self.ttl.unwrap_or(0), drill: false };
        submit(session, client, message, self.wait.then_some(Activate { id: 0, wait: true, out: self.out })).await
    }
}

impl Drill {
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        let profile = profile::fetch(client, &resolve_profile(client, self.profile).await?).await?;
        profile.warnings.iter().for_each(|warning| session.out.warn(warning));
        let message = v1::CreateBreakGlassRequest { profile: profile.name, reason: self.reason, ttl_ms: 0, drill: true };
        submit(session, client, message, self.wait.then_some(Activate { id: 0, wait: true, out: None })).await
    }
}

async fn submit(
    session: &Session,
    client: &Client,
    message: v1::CreateBreakGlassRequest,
    activation: Option<Activate>,
) -> Result<(), Failure> {
    // A request pages people, so everything that could fail on this machine is checked first.
    match &activation {
        Some(activate) if !message.drill => activate.check_output(session)?,
        _ if matches!(session.out.format(), Format::Raw | Format::Env) => {
            return Err(Failure::usage(
                "nothing was requested",
                "this command has no token to print",
                "use -o table, json or yaml",
            ));
        }
        _ => {}
    }
    let action = format!("request access with the profile {}", message.profile);
    let request = client.break_glass().request(message).await.context(|| action).map_err(profile::with_hint)?;
    match activation {
        Some(activate) => Activate { id: request.id, ..activate }.run(session, client).await,
        None => status::print_change(session, &request),
    }
}

async fn resolve_profile(client: &Client, explicit: Option<String>) -> Result<String, Failure> {
    if let Some(name) = explicit {
        return Ok(name);
    }
    let names: Vec<String> = profile::fetch_all(client).await?.profiles.into_iter().map(|profile| profile.name).collect();
    match names.as_slice() {
        [only] => Ok(only.clone()),
        [] => Err(Failure::usage(
            "nothing was requested",
            "no break-glass profile names you",
            "check with `holdfast token get` that you are logged in as yourself; an administrator can add you to a profile",
        )),
        [first, ..] => Err(Failure::usage(
            "nothing was requested",
            format!("there are several profiles: {}", names.join(", ")),
            format!("add one to the command, such as {first}; `holdfast break-glass profile list` shows what each grants"),
        )),
    }
}
