//! `holdfast user invite`, `reset` and `accept`.

use clap::Args;
use proto_client::v1;
use serde_json::json;

use crate::{
    commands::{grants, unwrap::extract_token},
    exit::{ErrorContext, Failure},
    input,
    output::{Format, time, to_stderr},
    risk::{self, Risk},
    settings::Session,
};

/// Create a user, and print a one-time link with which they choose their own password and enrol a second factor.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast policy put developer --allow 'development:*:read,list,create,update'
  holdfast user invite ana --policy developer
  holdfast user invite ana --role developer --no-totp
  holdfast user invite carl --policy developer --expires 90d")]
pub(crate) struct Invite {
    /// The user name, as the audit log records it.
    name: String,
    #[command(flatten)]
    grants: grants::GrantArgs,
    /// Make the user enrol a second factor (the default).
    #[arg(long, conflicts_with = "no_totp")]
    require_totp: bool,
    /// Let the user log in with a password alone.
    #[arg(long)]
    no_totp: bool,
    /// When the user's access ends: a time, a date (access lasts through that day), or a duration from now.
    #[arg(long, value_name = "WHEN", value_parser = time::parse_end)]
    expires: Option<u64>,
    /// Give the user no policy yet, for example because `policy grant --duration` will.
    #[arg(long, conflicts_with_all = ["policies", "roles"])]
    no_policy: bool,
    /// How long the link is valid, at most a week (default: 3d).
    #[arg(long = "link-ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    valid_for: Option<u64>,
}

/// Revoke a user's password and tokens, and print a one-time link with which they choose a new password.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast user reset ana\n  holdfast user reset ana --totp --yes")]
pub(crate) struct Reset {
    /// The user name.
    name: String,
    /// Also remove the second factor, so that the user can enrol a new one.
    #[arg(long)]
    totp: bool,
    /// How long the link is valid, at most a week (default: 3d).
    #[arg(long = "link-ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    valid_for: Option<u64>,
}

/// Accept an invitation: choose your password and second factor. No token is needed.
#[derive(Args)]
#[command(after_help = "Examples:\n  holdfast user accept\n  holdfast user accept @invitation --totp")]
pub(crate) struct Accept {
    /// Where to read the link or its token: @FILE, - for standard input, or ? for a prompt.
    #[arg(value_name = "FROM", default_value = "?")]
    from: String,
    /// File that holds the new password, or - for standard input.
    #[arg(long, value_name = "FILE")]
    password_file: Option<String>,
    /// Enrol a second factor even if none is required.
    #[arg(long)]
    totp: bool,
}

impl Invite {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let request = v1::CreateInvitationRequest {
            name: self.name.clone(),
            grants: Some(self.grants.into()),
            requires_totp: Some(self.require_totp || !self.no_totp),
            reset_totp: false,
            ttl_ms: self.valid_for.unwrap_or(0),
            ends_at_ms: self.expires.unwrap_or(0),
            no_policy: self.no_policy,
        };
        create(session, "invite", request).await?;
        session.out.note(&format!(
            "you and {0} cannot approve each other's requests until another administrator confirms the login: once it is accepted, \
             {0} runs `holdfast user confirm {0} --propose`",
            self.name
        ));
        Ok(())
    }
}

impl Reset {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Reset { name, totp, valid_for } = self;
        risk::confirm(
            session,
            &Risk::Disruption(format!("{name} will be logged out, and cannot log in until they have used the link.")),
        )?;
        let request =
            v1::CreateInvitationRequest { name, reset_totp: totp, ttl_ms: valid_for.unwrap_or(0), ..Default::default() };
        create(session, "reset", request).await
    }
}

impl Accept {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let link = input::read_line(&self.from, "invitation link")?.ok_or_else(|| {
            Failure::usage(
                "cannot take the link as an argument",
                "other users could see it",
                "omit it to be prompted, or give @FILE",
            )
        })?;
        let client = session.client().await?;
        let token = extract_token(&link).to_owned();
        let found = client.invitations().lookup(v1::LookupInvitationRequest { token: token.clone() }).await;
        let found = found.context(|| "look up the invitation".to_owned())?;
        let name = found.user;
        if self.totp && found.has_totp {
            return Err(Failure::usage("cannot enrol a second factor", "this invitation keeps your current one", "omit --totp"));
        }
        let password = super::new_password(&name, self.password_file.as_deref())?.to_string();
        let mut request = v1::AcceptInvitationRequest { token, password, ..Default::default() };
        if self.totp || (found.requires_totp && !found.has_totp) {
            to_stderr(&format!("Add this to your authenticator:\n{}", super::with_qr_code(&found.totp_uri)));
            request.enrolment = found.enrolment;
            request.code = input::prompt_once("code")?.to_string();
        }
        let codes = client.invitations().accept(request).await.context(|| "accept the invitation".to_owned())?.recovery_codes;
        session.out.show(&json!({ "name": name, "recovery_codes": codes }), |out| {
            writeln!(out, "the password of {name} is set; log in with `holdfast login {name}`, and any --addr and --ca-file that you gave here")?;
            if !codes.is_empty() {
                writeln!(out, "\nRecovery codes, each good for one login:")?;
            }
            codes.iter().try_for_each(|code| writeln!(out, "  {code}"))
        })
    }
}

async fn create(session: &Session, verb: &str, request: v1::CreateInvitationRequest) -> Result<(), Failure> {
    let name = request.name.clone();
    let wants_end = request.ends_at_ms > 0;
    let has_ca_file = session.ca_pem()?.is_some();
    session.out.for_secret()?;
    let created = session.client().await?.invitations().create(request).await.context(|| format!("{verb} user {name}"))?;
    let v1::Invitation { token, url, accessor, expires_at_ms, ends_at_ms } = created;
    let mut document =
        json!({ "name": name, "token": token, "url": url, "accessor": accessor, "expires": time::utc(expires_at_ms) });
    if wants_end {
        document["ends"] = time::utc(ends_at_ms).into();
        session.out.note(&format!("the access of {name} ends at {}", time::local(ends_at_ms)));
    }
    let link = if url.is_empty() { &token } else { &url };
    match session.out.format() {
        Format::Raw => session.out.text(link)?,
        _ => session.out.show(&document, |out| writeln!(out, "{link}"))?,
    }
    let how = if url.is_empty() {
        let ca = if has_ca_file { ". Send them your CA certificate as ca.pem too" } else { "" };
        let flag = if has_ca_file { " --ca-file ca.pem" } else { "" };
        format!("with `holdfast user accept --addr {}{flag}`{ca} (for a link, set http.public_url)", session.addresses.join(","))
    } else {
        "in a browser".to_owned()
    };
    session.out.note(&format!("send this to {name}, who can use it once until {}, {how}", time::local(expires_at_ms)));
    Ok(())
}
