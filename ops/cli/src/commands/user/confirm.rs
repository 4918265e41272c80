//! `holdfast user confirm`.

use clap::Args;
use proto_client::v1::{self, admin_request::Kind};
use serde_json::json;

use crate::{
    commands::{change::Proposal, entity::unowned},
    exit::{ErrorContext, Failure},
    settings::Session,
};

/// Confirm that a user is independent of who invited or reset them or has no SSO account, or admit a workload as an approver.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast user confirm ben --propose
  holdfast user confirm machine/release-bot --propose
  holdfast user confirm contractor --no-owner

Any independent approver checks with the user, and approves. Only the root token needs no approval.
--no-owner needs no request: a colleague who has `identities` or is an approver runs it.")]
pub(crate) struct Confirm {
    /// The user name, or machine/NAME, issuer/NAME, cert-role/NAME, pipeline/NAME or token/ACCESSOR.
    /// With --no-owner, any name of a person.
    name: String,
    /// State that this person has no account at any other of the present identity providers.
    #[arg(long, conflicts_with_all = ["propose", "reason"])]
    no_owner: bool,
    #[command(flatten)]
    proposal: Proposal,
}

impl Confirm {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Confirm { name, no_owner, proposal } = self;
        if no_owner {
            return confirm_no_owner(session, &name).await;
        }
        let client = session.client().await?;
        let request = v1::ConfirmUserRequest { name: name.clone() };
        if proposal.propose {
            let admin = Some(v1::AdminRequest { kind: Some(Kind::Confirm(request)) });
            return proposal.submit(session, &client, v1::ProposeChangeRequest { admin, ..Default::default() }).await;
        }
        let index = client.administration().confirm_user(request).await.context(|| format!("confirm user {name}"))?.index;
        let text = if name.contains('/') {
            format!("admitted {name} as an approver")
        } else {
            format!("confirmed that {name} is an independent person")
        };
        session.out.done(&json!({ "name": name, "index": index }), &text)
    }
}

async fn confirm_no_owner(session: &Session, name: &str) -> Result<(), Failure> {
    let request = v1::ConfirmNoOwnerRequest { name: name.to_owned() };
    let response = session.client().await?.entities().confirm_no_owner(request).await;
    let confirmed = response.context(|| format!("confirm that {name} has no owner"))?;
    let is_settled = confirmed.unowned.is_empty();
    let text = if is_settled {
        format!("{name} is settled as a person who has no account at another identity provider")
    } else {
        format!("recorded that {name} has no account at another identity provider")
    };
    let remaining: Vec<_> = confirmed.unowned.iter().map(unowned::to_json).collect();
    session.out.done(&json!({ "name": name, "index": confirmed.index, "settled": is_settled, "unowned": remaining }), &text)?;
    for login in &confirmed.unowned {
        session.out.note(&format!("{} is not settled yet: {}", unowned::label(login), login.remedy));
    }
    Ok(())
}
