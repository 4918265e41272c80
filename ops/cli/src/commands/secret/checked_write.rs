//! Stops a write that is probably a mistake: an empty value, dropped fields, or a second secret for one variable.

use clap::Args;
use proto_client::{Client, ClientError, Reason, v1};

use crate::{
    exit::{ErrorContext, Failure},
    resolver,
    risk::{self, Risk},
    settings::Session,
    transfer::join_truncated,
};

#[derive(Args, Clone, Copy)]
pub(crate) struct AllowEmpty {
    /// Store a value or field although it is empty.
    #[arg(long)]
    pub(crate) allow_empty: bool,
}

impl AllowEmpty {
    /// `emptied` are the results of `Plain::emptied`. Once this succeeds, the request may have `allow_empty`.
    pub(crate) fn confirm(self, session: &Session, emptied: impl IntoIterator<Item = String>) -> Result<(), Failure> {
        let emptied = Vec::from_iter(emptied);
        if self.allow_empty || emptied.is_empty() {
            return Ok(());
        }
        risk::confirm(session, &Risk::EmptyValue(join_truncated(&emptied)))
    }
}

/// Sends a put. Outside the project's folders the node looks for another secret with the same variable, so that the write stays
/// one request. `verb` is for errors.
pub(super) async fn send(
    session: &Session,
    client: &Client,
    mut request: v1::PutRequest,
    verb: &str,
) -> Result<v1::PutResponse, Failure> {
    request.distinct_variable = !resolver::is_in_project(session, &request.path);
    let mut result = client.secrets().put(request.clone()).await;
    if let Some(Reason::SameVariable { path, name }) = result.as_ref().err().and_then(ClientError::reason) {
        resolver::confirm_collisions(session, &[format!("{path} and {name}")])?;
        result = client.secrets().put(v1::PutRequest { distinct_variable: false, ..request.clone() }).await;
    }
    result.context(|| format!("{verb} {}", request.path))
}
