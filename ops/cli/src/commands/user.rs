//! `holdfast user`.

mod confirm;
mod grant;
mod invitation;
mod lifecycle;

use std::io::Write;

use clap::Subcommand;
use proto_client::v1;
use qrcode::{QrCode, render::unicode};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::{grants, token};
use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

/// Users.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// Create a user; you are prompted for the password.
    #[command(after_help = "Examples:
  holdfast user create ana --policy developer --ttl 8h --max-ttl 24h
  holdfast user create bob --role operator --require-totp --bind-cidr 10.0.0.0/8
  holdfast user create ana --policy developer --password-file ana.password")]
    Create {
        /// The user name, as the audit log records it.
        name: String,
        #[command(flatten)]
        grants: grants::GrantArgs,
        /// Refuse logins without a second factor.
        #[arg(long)]
        require_totp: bool,
        /// File that holds the password, or - for standard input.
        #[arg(long, value_name = "FILE")]
        password_file: Option<String>,
    },
    Invite(invitation::Invite),
    Reset(invitation::Reset),
    Accept(invitation::Accept),
    Confirm(confirm::Confirm),
    /// List users, or all people.
    #[command(after_help = "Examples:\n  holdfast user list\n  holdfast user list --all")]
    List {
        /// List all people, including those of identity providers, with their end date and last activity. Auditors may do this too.
        #[arg(long)]
        all: bool,
    },
    /// Show a user.
    #[command(after_help = "Examples:\n  holdfast user get ana")]
    Get {
        /// The name.
        name: String,
    },
    Grant(grant::Grant),
    EndDate(lifecycle::EndDate),
    SignOut(lifecycle::SignOut),
    /// Disable a user, revoke their tokens and wrapping tokens, and name what remains.
    #[command(after_help = "Examples:\n  holdfast user disable ana")]
    Disable {
        /// The name.
        name: String,
    },
    /// Let a user log in again.
    #[command(after_help = "Examples:\n  holdfast user enable ana")]
    Enable {
        /// The name.
        name: String,
    },
    /// Unlock a user who was locked out after too many failed logins.
    #[command(after_help = "Examples:\n  holdfast user unlock ana")]
    Unlock {
        /// The name.
        name: String,
    },
    /// Show or set how long failed logins lock a user out.
    #[command(after_help = "Examples:\n  holdfast user lockout\n  holdfast user lockout --period 30m")]
    Lockout {
        /// How long later lockouts last, from 15m to 24h. PCI DSS requires at least 30m.
        #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        period: Option<u64>,
    },
    /// Delete a user, revoke their tokens and wrapping tokens, and name what remains.
    #[command(after_help = "Examples:\n  holdfast user delete ana --yes")]
    Delete {
        /// The name.
        name: String,
    },
    /// Set a user's password, and revoke their tokens.
    #[command(after_help = "Examples:
  holdfast user password ana
  holdfast user password ana --current       for your own")]
    Password {
        /// The user name.
        name: String,
        /// Prompt for the current password; required unless you may change any user's password.
        #[arg(long)]
        current: bool,
        /// File that holds the new password, or - for standard input.
        #[arg(long, value_name = "FILE")]
        password_file: Option<String>,
    },
    /// Manage a user's second factor (TOTP).
    #[command(subcommand)]
    Totp(Totp),
}

/// The second factor: codes of an authenticator.
#[derive(Subcommand)]
pub(crate) enum Totp {
    /// Enrol a second factor. It is shown once, and is activated by its first code.
    #[command(after_help = "Examples:\n  holdfast user totp enrol ana\n  holdfast user totp enrol ana -o json")]
    Enrol {
        /// The user name.
        name: String,
    },
    /// Activate a second factor with its first code.
    #[command(after_help = "Examples:\n  holdfast user totp confirm ana 123456")]
    Confirm {
        /// The user name.
        name: String,
        /// The code that the authenticator shows.
        code: String,
    },
    /// Remove a second factor.
    #[command(after_help = "Examples:\n  holdfast user totp delete ana --yes")]
    Delete {
        /// The user name.
        name: String,
    },
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::Create { name, grants, require_totp, password_file } => {
                let password = new_password(&name, password_file.as_deref())?;
                let request = v1::CreateUserRequest {
                    name: name.clone(),
                    password: password.to_string(),
                    grants: Some(grants.into()),
                    requires_totp: require_totp,
                };
                let client = session.client().await?;
                let user = client.users().create(request).await.context(|| format!("create user {name}"))?;
                user.warnings.iter().for_each(|warning| session.out.warn(warning));
                session.out.done(&to_json(&user), &format!("created user {name}"))
            }
            Command::Invite(command) => command.run(session).await,
            Command::Reset(command) => command.run(session).await,
            Command::Accept(command) => command.run(session).await,
            Command::Confirm(command) => command.run(session).await,
            Command::List { all: false } => list(session).await,
            Command::List { all: true } => lifecycle::list(session).await,
            Command::EndDate(command) => command.run(session).await,
            Command::SignOut(command) => command.run(session).await,
            Command::Lockout { period } => lockout(session, period).await,
            Command::Get { name } => {
                let request = v1::UserRequest { name: name.clone() };
                let user = session.client().await?.users().get(request).await.context(|| format!("show user {name}"))?;
                session.out.show(&to_json(&user), |out| write_details(out, &user))
            }
            Command::Grant(command) => command.run(session).await,
            Command::Password { name, current, password_file } => password(session, name, current, password_file).await,
            Command::Totp(command) => command.run(session).await,
            command => command.change(session).await,
        }
    }

    async fn change(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let users = client.users();
        let request = |name: &str| v1::UserRequest { name: name.to_owned() };
        let (name, verb, changed) = match self {
            Command::Disable { name } => {
                let changed = users.disable(request(&name)).await;
                (name, "disabled", changed)
            }
            Command::Enable { name } => {
                let changed = users.enable(request(&name)).await;
                (name, "enabled", changed)
            }
            Command::Unlock { name } => {
                let changed = users.unlock(request(&name)).await;
                (name, "unlocked", changed)
            }
            Command::Delete { name } => {
                risk::confirm(session, &Risk::Loss(format!("User {name} and their tokens will be deleted permanently.")))?;
                let changed = users.delete(request(&name)).await;
                (name, "deleted", changed)
            }
            _ => return Ok(()),
        };
        let v1::UserResponse { index, has_remaining } = changed.context(|| format!("change user {name}"))?;
        if has_remaining {
            // This fails for callers who have just disabled themselves, and during an upgrade.
            let inventory = client.offboarding().get(v1::GetOffboardingRequest { name: name.clone(), with_verdict: false }).await;
            let details = inventory.ok().map(|inventory| inventory.remaining).filter(|text| !text.is_empty());
            let fallback = || format!("{name} leaves active credentials or settings behind: run `holdfast offboard {name}`");
            session.out.warn(&details.unwrap_or_else(fallback));
        }
        session.out.done(&json!({ "name": name, "index": index }), &format!("{verb} user {name} (record {index})"))
    }
}

fn new_password(name: &str, file: Option<&str>) -> Result<Zeroizing<String>, Failure> {
    match file {
        Some(file) => input::read_secret_line(file),
        None => input::prompt_twice(&format!("new password of {name}")),
    }
}

/// The server takes an empty current password for one that was not given, and would not check it.
fn current_password() -> Result<Zeroizing<String>, Failure> {
    let current = input::prompt_once("current password")?;
    if current.is_empty() {
        return Err(Failure::usage("the password was not changed", "the current password is empty", "type it and press Enter"));
    }
    Ok(current)
}

async fn password(session: &Session, name: String, current: bool, file: Option<String>) -> Result<(), Failure> {
    let current = if current { current_password()? } else { Zeroizing::default() };
    let password = new_password(&name, file.as_deref())?;
    let request = v1::SetPasswordRequest { name: name.clone(), password: password.to_string(), current: current.to_string() };
    let index =
        session.client().await?.users().set_password(request).await.context(|| format!("set the password of {name}"))?.index;
    session
        .out
        .done(&json!({ "name": name, "index": index }), &format!("the password of {name} is set; their tokens were revoked"))
}

async fn lockout(session: &Session, period_ms: Option<u64>) -> Result<(), Failure> {
    let client = session.client().await?;
    let v1::LockoutSettings { period_ms, attempts, window_ms, index } = match period_ms {
        Some(period_ms) => {
            client.lockout().set(v1::SetLockoutRequest { period_ms }).await.context(|| "set the lockout period".to_owned())?
        }
        None => client.lockout().get(v1::GetLockoutRequest {}).await.context(|| "read the lockout period".to_owned())?,
    };
    let document = json!({ "period_ms": period_ms, "attempts": attempts, "window_ms": window_ms, "index": index });
    session.out.show(&document, |out| {
        writeln!(out, "{attempts} failed logins within {} lock a user out for {}", time::span(window_ms), time::span(period_ms))
    })
}

async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.users().list(v1::ListUsersRequest {}).await;
    let users = response.context(|| "list the users".to_owned())?.users;
    let documents: Vec<_> = users.iter().map(to_json).collect();
    session.out.show(&json!({ "users": documents }), |out| {
        let row = |user: &v1::User| {
            let names = grants::names(user.grants.as_ref());
            let created = time::local(user.created_at_ms);
            let last = time::local(user.last_used_at_ms);
            [user.name.clone(), names, totp_status(user).to_owned(), state(user), created, last]
        };
        table::rows(out, &["USER", "POLICIES", "TOTP", "STATE", "CREATED", "LAST USED"], users.iter().map(row))
    })
}

fn totp_status(user: &v1::User) -> &'static str {
    match (user.has_totp, user.requires_totp) {
        (true, true) => "yes, required",
        (true, false) => "yes",
        (false, true) => "missing",
        (false, false) => "no",
    }
}

fn state(user: &v1::User) -> String {
    match (user.disabled, user.locked_until_ms) {
        (true, _) => "disabled".to_owned(),
        _ if user.invitation_expires_at_ms > 0 => format!("invited until {}", time::local(user.invitation_expires_at_ms)),
        _ if user.invited => "invitation expired".to_owned(),
        (false, 0) => "active".to_owned(),
        (false, until) => format!("locked until {}", time::local(until)),
    }
}

fn write_details(out: &mut dyn Write, user: &v1::User) -> std::io::Result<()> {
    let mut details = vec![("user", user.name.clone()), ("state", state(user)), ("totp", totp_status(user).to_owned())];
    if user.has_totp {
        details.push(("recovery codes", format!("{} left", user.recovery_codes_left)));
    }
    details.extend(grants::details(user.grants.as_ref()));
    details.push(("created", format!("{} by {}", time::local(user.created_at_ms), user.created_by)));
    details.push(("last used", token::last_used(user.last_used_at_ms)));
    table::key_values(out, details)
}

fn to_json(user: &v1::User) -> Value {
    json!({
        "name": user.name,
        "grants": grants::to_json(user.grants.as_ref()),
        "disabled": user.disabled,
        "invited": user.invited,
        "invitation_expires": time::utc(user.invitation_expires_at_ms),
        "requires_totp": user.requires_totp,
        "has_totp": user.has_totp,
        "recovery_codes_left": user.recovery_codes_left,
        "locked_until": time::utc(user.locked_until_ms),
        "failures": user.failures,
        "created": time::utc(user.created_at_ms),
        "created_by": user.created_by,
        "last_used": time::utc(user.last_used_at_ms),
    })
}

impl Totp {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        match self {
            Totp::Enrol { name } => {
                let request = v1::UserRequest { name: name.clone() };
                let enrolment =
                    client.users().enrol_totp(request).await.context(|| format!("enrol a second factor of {name}"))?;
                print_enrolment(session, &name, &enrolment)
            }
            Totp::Confirm { name, code } => {
                let request = v1::ConfirmTotpRequest { name: name.clone(), code };
                let response =
                    client.users().confirm_totp(request).await.context(|| format!("confirm the second factor of {name}"))?;
                session
                    .out
                    .done(&json!({ "name": name, "index": response.index }), &format!("two-factor login is enabled for {name}"))
            }
            Totp::Delete { name } => {
                risk::confirm(
                    session,
                    &Risk::Loss(format!("{name} will then log in with the password alone, unless a second factor is required.")),
                )?;
                let request = v1::UserRequest { name: name.clone() };
                let response =
                    client.users().remove_totp(request).await.context(|| format!("remove the second factor of {name}"))?;
                session.out.done(&json!({ "name": name, "index": response.index }), &format!("{name} has no second factor"))
            }
        }
    }
}

fn print_enrolment(session: &Session, name: &str, enrolment: &v1::EnrolTotpResponse) -> Result<(), Failure> {
    let body = json!({ "name": name, "uri": enrolment.uri, "recovery_codes": enrolment.recovery_codes });
    session.out.for_secret()?.show(&body, |out| {
        writeln!(out, "{}\n\nRecovery codes, each good for one login:", with_qr_code(&enrolment.uri))?;
        enrolment.recovery_codes.iter().try_for_each(|code| writeln!(out, "  {code}"))
    })?;
    session.out.note(&format!("this is shown only once; activate it with `holdfast user totp confirm {name} CODE`"));
    Ok(())
}

fn with_qr_code(uri: &str) -> String {
    match QrCode::new(uri.as_bytes()) {
        Ok(code) => format!("{}\n{uri}", code.render::<unicode::Dense1x2>().quiet_zone(true).build()),
        Err(_) => uri.to_owned(),
    }
}
