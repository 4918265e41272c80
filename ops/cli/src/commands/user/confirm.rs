//! `holdfast user confirm`.

use clap::Args;
use proto_client::v1::{self, admin_request::Kind};
use serde_json::json;

use crate::{
    commands::change::Proposal,
    exit::{ErrorContext, Failure},
    settings::Session,
};

/// Confirm that a user is independent of who invited or reset them, or admit a workload as an approver.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast user confirm ben --propose
  holdfast user confirm machine/release-bot --propose

Any independent approver checks with the user, and approves. Only the root token needs no approval.")]
pub(crate) struct Confirm {
    /// The user name, or machine/NAME, issuer/NAME, cert-role/NAME, pipeline/NAME or token/ACCESSOR.
    name: String,
    #[command(flatten)]
    proposal: Proposal,
}

impl Confirm {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Confirm { name, proposal } = self;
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
