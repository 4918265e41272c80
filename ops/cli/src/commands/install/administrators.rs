//! Initial setup with a new cluster's root token: the first snapshot, the defaults, and the administrators' invitations.

use std::{collections::BTreeSet, path::Path};

use proto_client::{Client, Token, v1};
use proto_text::starters;
use serde::{Deserialize, Serialize};
use tonic::Code;

use super::io_error;
use crate::{
    commands::{grants::GrantArgs, policy::defaults},
    exit::{ErrorContext, Exit, Failure},
    input,
    output::time,
    secret_file::write_private,
};

/// Has no `Debug` implementation, because the link sets the administrator's password.
#[derive(Serialize, Deserialize)]
pub(super) struct Invitation {
    pub(super) name: String,
    pub(super) url: String,
    pub(super) expires: String,
}

/// Tests the backup location, invites the administrators, and revokes the root token.
///
/// The invitation links are written to the file `saved` before the revocation, and shown only after it. So an interrupted run
/// cannot lock the administrators out, and a repeated run replaces only links that were never shown.
pub(super) async fn bootstrap(
    client: &Client,
    token_file: &Path,
    names: &[String],
    saved: &Path,
) -> Result<Vec<Invitation>, Failure> {
    if token_file.exists() {
        let root = client.with_token(&Token::parse(input::read_text_file(token_file)?.as_str())?)?;
        let lookup = root.tokens().lookup(v1::LookupTokenRequest::default()).await;
        let is_revoked = saved.exists() && lookup.is_err_and(|error| error.code == Code::Unauthenticated);
        if !is_revoked {
            let invitations = set_up(&root, names).await?;
            write_private(saved, &serde_json::to_vec(&invitations).expect("strings always serialize"))?;
            // The administrators count only once they have accepted their invitations.
            let root = root.accepting_risks(v1::RiskKind::ALL);
            root.tokens().revoke(v1::RevokeTokenRequest::default()).await.context(|| "revoke the root token".to_owned())?;
        }
        std::fs::remove_file(token_file).map_err(io_error("remove", token_file))?;
    }
    serde_json::from_str(&input::read_text_file(saved)?)
        .map_err(|_| Failure::new(Exit::Unexpected, "cannot show the invitations", format!("{} is damaged", saved.display())))
}

async fn set_up(root: &Client, names: &[String]) -> Result<Vec<Invitation>, Failure> {
    root.snapshots().save_to_store(v1::SaveToStoreRequest::default()).await.map_err(|error| {
        Failure::from_rpc("save the first snapshot", &error)
            .hint("correct --backup-to, or the credentials in /etc/default/holdfast, and run this command again")
    })?;
    defaults::create_missing(root).await?;
    let mut invitations = Vec::new();
    for name in names.iter().collect::<BTreeSet<_>>() {
        invitations.push(invite(root, name).await?);
    }
    Ok(invitations)
}

async fn invite(root: &Client, name: &str) -> Result<Invitation, Failure> {
    let reset = v1::CreateInvitationRequest { name: name.to_owned(), ..Default::default() };
    let grants = v1::Grants { policies: vec![starters::ADMINISTRATOR.to_owned()], ..v1::Grants::from(GrantArgs::default()) };
    let new = v1::CreateInvitationRequest { grants: Some(grants), requires_totp: Some(true), ..reset.clone() };
    let created = match root.invitations().create(new).await {
        Err(error) if error.code == Code::AlreadyExists => root.invitations().create(reset).await,
        created => created,
    };
    let v1::Invitation { token, url, expires_at_ms, .. } = created.context(|| format!("invite {name}"))?;
    Ok(Invitation {
        name: name.to_owned(),
        url: if url.is_empty() { token } else { url },
        expires: time::utc(expires_at_ms).unwrap_or_default(),
    })
}
