//! `holdfast env delete`. The server deletes only an unused environment, so its secrets are destroyed by ordinary calls first.

use std::io::{self, IsTerminal};

use proto_client::{Client, ClientError, Reason, v1};
use serde_json::json;

use super::is_sensitive;
use crate::{
    commands::{all_below, count_secrets, location::environments, secret::destroy},
    exit::{ErrorContext, Exit, Failure},
    risk::{self, Risk},
    settings::Session,
};

pub(super) async fn run(session: &Session, name: &str, destroy_secrets: bool) -> Result<(), Failure> {
    let mut count = 0;
    // `--yes` alone never destroys a secret: scripts rely on the refusal.
    if destroy_secrets || (!session.yes && io::stdin().is_terminal()) {
        let found = environments(&session.client().await?).await?.into_iter().find(|found| found.name == name);
        count = found.filter(|found| destroy_secrets || !is_sensitive(found)).map_or(0, |found| found.secrets as usize);
    }
    let contents = if count == 0 { "its keys".to_owned() } else { format!("permanently destroy its {}", count_secrets(count)) };
    risk::confirm(session, &Risk::Loss(format!("Delete the environment {name} and {contents}?")))?;

    let client = session.client().await?;
    let request = v1::DeleteEnvironmentRequest { name: name.to_owned() };
    // The first attempt checks permissions, seals, protection and other dependents before anything is destroyed.
    let mut response = client.environments().delete(request.clone()).await;
    if count > 0 && response.as_ref().is_err_and(|error| has_only_secrets(error) == Some(true)) {
        destroy_all(session, &client, name, count).await?;
        response = client.environments().delete(request).await;
    }
    let hint = response.as_ref().err().and_then(has_only_secrets).map(|only_secrets| {
        let first = if only_secrets { "" } else { "remove what is not a secret, and try again. " };
        format!("{first}`holdfast env delete {name} --destroy-secrets` also destroys its secrets, permanently")
    });
    let response = response.context(|| format!("delete the environment {name}")).map_err(|failure| match hint {
        Some(hint) => failure.hint(hint),
        None => failure,
    })?;
    session.out.done(&json!({ "name": name, "deleted": true, "index": response.index }), &format!("deleted {name}"))
}

async fn destroy_all(session: &Session, client: &Client, name: &str, confirmed: usize) -> Result<(), Failure> {
    let listed = all_below(client, name, "", true).await?;
    if listed.len() < confirmed {
        let why = format!("{name} has secrets that you may not list");
        return Err(Failure::new(Exit::Denied, "nothing was destroyed", why).hint("ask an administrator to delete it"));
    }
    if listed.len() > confirmed {
        let why = format!("secrets have just been added to {name}");
        return Err(Failure::new(Exit::Conflict, "nothing was destroyed", why).hint("check that it is unused, and try again"));
    }
    let paths = destroy::paths_with_values(client, name, listed).await?;
    destroy::destroy_all(session, client, name, &paths, false).await
}

/// Whether only its own secrets keep the environment in use. It is `None` if the deletion failed for another reason.
fn has_only_secrets(error: &ClientError) -> Option<bool> {
    match error.reason()? {
        Reason::EnvironmentInUse { only_secrets, .. } => Some(only_secrets),
        _ => None,
    }
}
