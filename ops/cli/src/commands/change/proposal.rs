//! `--propose`: a command creates a change request instead of making its change.

use clap::Args;
use proto_client::{
    Client,
    v1::{self, proposed_item::Change},
};

use super::show;
use crate::{
    exit::{ErrorContext, Failure},
    settings::Session,
    value::Plain,
};

#[derive(Args)]
pub(crate) struct Proposal {
    /// Request approval instead.
    #[arg(long)]
    pub(crate) propose: bool,
    /// Why, for the approvers.
    #[arg(long, value_name = "TEXT", requires = "propose")]
    pub(crate) reason: Option<String>,
}

impl Proposal {
    /// Creates the request, and prints it.
    pub(crate) async fn submit(
        &self,
        session: &Session,
        client: &Client,
        request: v1::ProposeChangeRequest,
    ) -> Result<(), Failure> {
        let request = v1::ProposeChangeRequest { reason: self.reason.clone().unwrap_or_default(), ..request };
        show::request(session, &client.changes().propose(request).await.context(|| "propose the change".to_owned())?)
    }

    /// Submits all `items` as one change request.
    pub(crate) async fn submit_items(
        &self,
        session: &Session,
        client: &Client,
        environment: &str,
        items: Vec<v1::ProposedItem>,
    ) -> Result<(), Failure> {
        let request = v1::ProposeChangeRequest { environment: environment.to_owned(), items, ..Default::default() };
        self.submit(session, client, request).await
    }
}

pub(crate) fn item(path: &str, expect: Option<v1::Expectation>, change: Change) -> v1::ProposedItem {
    v1::ProposedItem { path: path.to_owned(), expect, change: Some(change) }
}

pub(crate) fn put_item(
    path: &str,
    expect: Option<v1::Expectation>,
    value: &Plain,
    metadata: Option<v1::Metadata>,
) -> v1::ProposedItem {
    item(path, expect, Change::Put(confirmed_put(value, metadata)))
}

/// A put whose value may be empty. The caller has checked that with `AllowEmpty::confirm`.
pub(crate) fn confirmed_put(value: &Plain, metadata: Option<v1::Metadata>) -> v1::TransactPut {
    v1::TransactPut { value: Some(v1::Value::from(value)), metadata, allow_empty: true, keep_fields: false }
}
