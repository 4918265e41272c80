//! `holdfast scim`.

use std::io::{self, Write};

use clap::Subcommand;
use proto_client::v1;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::{
    exit::{ErrorContext, Failure},
    output::{display_names, mask::sanitize, table, time},
    settings::Session,
};

const ENABLE_EXAMPLES: &str = "\
Examples:
  holdfast scim enable oidc
  holdfast scim enable oidc --ttl 365d

Enter the URL and the token at the identity provider. The token can end the access of anyone at the mount, and cannot grant any.
Running the command again replaces the token.";

/// The subcommands of `holdfast scim`.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Print the URL and a token with which an identity provider reports who has left.
    #[command(after_help = ENABLE_EXAMPLES)]
    Enable {
        /// The auth mount at which the provider's users log in.
        mount: String,
        /// How long the token is valid (default: it does not expire).
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        ttl: Option<u64>,
    },
    /// Show who has left, and which logins SCIM does not cover.
    #[command(after_help = "Examples:\n  holdfast scim status")]
    Status,
    /// Revoke the provider's token. People who have left stay disabled.
    #[command(after_help = "Examples:\n  holdfast scim disable oidc")]
    Disable {
        /// The auth mount.
        mount: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Enable { mount, ttl } => enable(session, mount.trim_matches('/'), ttl.unwrap_or(0)).await,
            Command::Status => status(session).await,
            Command::Disable { mount } => disable(session, mount.trim_matches('/')).await,
        }
    }
}

async fn enable(session: &Session, mount: &str, ttl_ms: u64) -> Result<(), Failure> {
    let response = session.client().await?.scim().enable(v1::EnableScimRequest { mount: mount.to_owned(), ttl_ms }).await;
    let response = response.context(|| format!("enable SCIM for {mount}"))?;
    let token = Zeroizing::new(response.token);
    let enabled = response.mount.unwrap_or_default();
    let url = url(session, &enabled);
    let expires_at = time::utc(enabled.token_expires_at_ms);
    let document = json!({ "mount": mount, "url": url, "token": token.as_str(), "accessor": enabled.token_accessor, "expires_at": expires_at });
    session.out.for_secret()?.show(&document, |out| {
        writeln!(out, "url      {}", sanitize(&url))?;
        writeln!(out, "token    {}", token.as_str())?;
        writeln!(out, "expires  {}", expiry(&enabled))
    })?;
    session.out.note("the token is shown only once; after the provider's first synchronization, check `holdfast scim status`");
    Ok(())
}

async fn disable(session: &Session, mount: &str) -> Result<(), Failure> {
    let response = session.client().await?.scim().disable(v1::ScimMountRequest { mount: mount.to_owned() }).await;
    let index = response.context(|| format!("disable SCIM for {mount}"))?.index;
    session
        .out
        .done(&json!({ "mount": mount, "index": index }), &format!("SCIM is disabled for {mount}, and its token is revoked"))
}

async fn status(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.scim().status(v1::ScimStatusRequest {}).await;
    let mounts = response.context(|| "show the status of SCIM".to_owned())?.mounts;
    session.out.show(&json!({ "mounts": mounts.iter().map(|mount| to_json(session, mount)).collect::<Vec<_>>() }), |out| {
        if mounts.is_empty() {
            return writeln!(out, "SCIM is not enabled; `holdfast scim enable MOUNT` enables it");
        }
        for (index, mount) in mounts.iter().enumerate() {
            write!(out, "{}", if index == 0 { "" } else { "\n" })?;
            write_mount(out, session, mount)?;
        }
        Ok(())
    })
}

fn write_mount(out: &mut dyn Write, session: &Session, mount: &v1::ScimMount) -> io::Result<()> {
    let token = match mount.token_accessor.as_str() {
        "" => format!("expired or revoked; run `holdfast scim enable {}`", mount.mount),
        accessor if mount.token_creator_has_left => {
            format!("{accessor}; its creator has left, so it reactivates nobody: run `holdfast scim enable {}`", mount.mount)
        }
        accessor => format!("{accessor}, expires: {}", expiry(mount)),
    };
    let last_write = if mount.last_write_at_ms == 0 { "never".to_owned() } else { time::local(mount.last_write_at_ms) };
    let summary = [
        ("mount", mount.mount.clone()),
        ("url", url(session, mount)),
        ("token", token),
        ("users", mount.user_count.to_string()),
        ("last write", last_write),
        ("left", mount.leaver_count.to_string()),
        ("not covered", mount.uncovered_count.to_string()),
    ];
    table::key_values(out, summary)?;
    if !mount.leavers.is_empty() {
        let rows = mount.leavers.iter().map(|leaver| {
            let access = match (leaver.logins.first(), leaver.has_access) {
                (None, _) => "no login matched".to_owned(),
                (Some(login), true) => format!("not ended; see `holdfast offboard {login}`"),
                (Some(_), false) => "ended".to_owned(),
            };
            [leaver.user_name.clone(), time::local(leaver.reported_at_ms), access]
        });
        writeln!(out)?;
        table::rows(out, &["LEFT", "REPORTED", "ACCESS"], rows)?;
    }
    if !mount.uncovered_logins.is_empty() {
        let rows = mount.uncovered_logins.iter().map(|login| [display_names::lookup(&mount.display_names, login), login.clone()]);
        writeln!(out)?;
        table::rows(out, &["NOT COVERED", "LOGIN"], rows)?;
    }
    Ok(())
}

fn to_json(session: &Session, mount: &v1::ScimMount) -> Value {
    let leavers = mount.leavers.iter().map(|leaver| {
        let reported_at = time::utc(leaver.reported_at_ms);
        json!({ "user_name": leaver.user_name, "reported_at": reported_at, "logins": leaver.logins, "has_access": leaver.has_access })
    });
    let document = json!({
        "mount": mount.mount,
        "url": url(session, mount),
        "accessor": (!mount.token_accessor.is_empty()).then_some(&mount.token_accessor),
        "expires_at": time::utc(mount.token_expires_at_ms),
        "creator_has_left": mount.token_creator_has_left,
        "user_count": mount.user_count,
        "last_write_at": time::utc(mount.last_write_at_ms),
        "leavers": leavers.collect::<Vec<_>>(),
        "leaver_count": mount.leaver_count,
        "uncovered_logins": mount.uncovered_logins,
        "uncovered_count": mount.uncovered_count,
    });
    display_names::with_names(document, &mount.display_names)
}

fn expiry(mount: &v1::ScimMount) -> String {
    if mount.token_expires_at_ms == 0 { "never".to_owned() } else { time::expiry(mount.token_expires_at_ms) }
}

/// A cluster without a public URL sends only the path, which is then completed with the address that this command has used.
fn url(session: &Session, mount: &v1::ScimMount) -> String {
    match session.addresses.first().filter(|_| mount.url.starts_with('/')) {
        Some(address) => format!("https://{}{}", address.trim_start_matches("https://").trim_end_matches('/'), mount.url),
        None => mount.url.clone(),
    }
}
