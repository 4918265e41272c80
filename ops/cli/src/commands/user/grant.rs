//! `holdfast user grant`.

use clap::Args;
use proto_client::{Client, v1};

use crate::{
    commands::grants,
    exit::{ErrorContext, Failure},
    settings::Session,
};

/// Replace the policies and limits of the user's logins, and revoke their tokens; or require a second factor.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast user grant ana --policy developer,on-call --ttl 8h --max-ttl 24h
  holdfast user grant bob --role operator --bind-cidr 10.0.0.0/8
  holdfast user grant ana --require-totp

Limits that you omit are removed. `holdfast user update` keeps them.")]
pub(crate) struct Grant {
    /// The name.
    name: String,
    #[command(flatten)]
    grants: Option<grants::GrantArgs>,
    /// Refuse logins without a second factor. Alone, this keeps the user's policies, limits and tokens.
    #[arg(long, conflicts_with = "no_require_totp")]
    require_totp: bool,
    /// Lift that requirement. A second factor that the user has enrolled still applies.
    #[arg(long)]
    no_require_totp: bool,
}

impl Grant {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Grant { name, grants, require_totp, no_require_totp } = self;
        let client = session.client().await?;
        let note = |done: &str| {
            if !session.out.is_dry_run() {
                session.out.note(done);
            }
        };
        let (user, message) = match (grants, require_totp, no_require_totp) {
            (grants, false, false) => set_grants(&client, &name, grants.unwrap_or_default()).await?,
            (None, required, _) => set_requirement(&client, &name, required).await?,
            // Add the TOTP requirement before the grants, or lift it after them, so that a failed second request leaves the
            // requirement in force.
            (Some(grants), true, _) => {
                note(&set_requirement(&client, &name, true).await?.1);
                set_grants(&client, &name, grants).await?
            }
            (Some(grants), false, true) => {
                note(&set_grants(&client, &name, grants).await?.1);
                set_requirement(&client, &name, false).await?
            }
        };
        session.out.done(&super::to_json(&user), &message)
    }
}

async fn set_grants(client: &Client, name: &str, grants: grants::GrantArgs) -> Result<(v1::User, String), Failure> {
    let request = v1::SetGrantsRequest { name: name.to_owned(), grants: Some(grants.into()) };
    let user = client.users().set_grants(request).await.context(|| format!("set grants of {name}"))?;
    Ok((user, format!("changed the grants of user {name}; their tokens were revoked")))
}

async fn set_requirement(client: &Client, name: &str, required: bool) -> Result<(v1::User, String), Failure> {
    let users = client.users();
    let request = v1::UserRequest { name: name.to_owned() };
    let changed = if required { users.require_totp(request).await } else { users.lift_totp_requirement(request).await };
    let user = changed.context(|| format!("change whether {name} needs a second factor"))?;
    let message = match (required, user.has_totp) {
        (true, _) => format!("a second factor is required of {name}"),
        (false, true) => format!("a second factor is no longer required of {name}; the enrolled one applies until it is removed"),
        (false, false) => format!("a second factor is no longer required of {name}, who can log in with a password alone"),
    };
    Ok((user, message))
}
