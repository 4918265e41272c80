//! `holdfast lease`: lists, renews and revokes leases of dynamic credentials.

use clap::{ArgGroup, Args, Subcommand, builder::NonEmptyStringValueParser};
use proto_client::v1;
use serde_json::{Value, json};

use super::PAGE_ENTRIES_MAX;
use crate::{
    exit::{ErrorContext, Failure},
    output::{table, time},
    risk::{self, Risk},
    settings::Session,
};

const LIST_EXAMPLES: &str = "\
Examples:
  holdfast lease list -e production
  holdfast lease list orders-db/ -e production
  holdfast lease list -e production --principal ci/build -o json

States:
  making        the user is being created
  active        its holder has the password
  ending        the user is being removed
  irrevocable   removing the user has failed several times; it is still retried";

const REVOKE_EXAMPLES: &str = "\
Examples:
  holdfast lease revoke orders-db/1842 -e production
  holdfast lease revoke --prefix orders-db/ -e production
  holdfast lease revoke --principal ci/build -e production

For an irrevocable lease, the removal is retried now.";

/// Leases of credentials.
#[derive(Subcommand)]
pub(crate) enum Command {
    /// List leases: your own, and those that you may list.
    #[command(after_help = LIST_EXAMPLES)]
    List {
        /// Only leases whose names start with this prefix; `orders-db/` selects one role.
        #[arg(default_value = "", hide_default_value = true)]
        prefix: String,
        /// Only the leases of this person or principal.
        #[arg(long, value_name = "PRINCIPAL")]
        principal: Option<String>,
    },
    /// Extend a lease, up to the maximum of its role.
    #[command(after_help = "Examples:
  holdfast lease renew orders-db/1842 -e production
  holdfast lease renew orders-db/1842 -e production --ttl 30m")]
    Renew {
        /// The name.
        lease: String,
        /// The new TTL, counted from now (default: the role's).
        #[arg(long = "ttl", value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
        increment: Option<u64>,
    },
    /// Revoke leases; their users are removed from the database within moments.
    Revoke(Revoke),
}

/// Selects the leases to revoke.
#[derive(Args)]
#[command(after_help = REVOKE_EXAMPLES, group = ArgGroup::new("which").required(true))]
pub(crate) struct Revoke {
    /// The name of the lease to revoke.
    #[arg(group = "which", value_parser = NonEmptyStringValueParser::new())]
    lease: Option<String>,
    /// Revoke all leases whose names start with this prefix.
    #[arg(long, group = "which", value_parser = NonEmptyStringValueParser::new())]
    prefix: Option<String>,
    /// Revoke all leases of this person or principal.
    #[arg(long, group = "which", value_name = "PRINCIPAL", value_parser = NonEmptyStringValueParser::new())]
    principal: Option<String>,
    /// Force-remove the leases without removing their users, for a database that no longer exists.
    #[arg(long = "force")]
    forget: bool,
}

impl Command {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Command::List { prefix, principal } => list(session, prefix, principal).await,
            Command::Renew { lease, increment } => renew(session, lease, increment).await,
            Command::Revoke(revoke) => revoke.run(session).await,
        }
    }
}

async fn list(session: &Session, prefix: String, principal: Option<String>) -> Result<(), Failure> {
    let environment = session.environment()?;
    let mut request = v1::ListLeasesRequest {
        environment: environment.clone(),
        prefix,
        principal: principal.unwrap_or_default(),
        limit: PAGE_ENTRIES_MAX,
        cursor: String::new(),
    };
    let client = session.client().await?;
    let mut leases = Vec::new();
    let index = loop {
        let page = client.leases().list(request.clone()).await.context(|| format!("list the leases of {environment}"))?;
        leases.extend(page.leases);
        if page.next_cursor.is_empty() {
            break page.index;
        }
        request.cursor = page.next_cursor;
    };
    let documents: Vec<_> = leases.iter().map(to_json).collect();
    session.out.show(&json!({ "leases": documents, "index": index }), |out| {
        let row = |lease: &v1::Lease| {
            let expires = time::local(lease.expires_at_ms);
            [
                lease.name.clone(),
                lease.state.clone(),
                expires,
                lease.principal.clone(),
                lease.username.clone(),
                failure_summary(lease),
            ]
        };
        table::rows(out, &["LEASE", "STATE", "EXPIRES", "HOLDER", "USER", "REMARKS"], leases.iter().map(row))
    })
}

fn failure_summary(lease: &v1::Lease) -> String {
    if lease.failures == 0 {
        return String::new();
    }
    format!("failed {}×, next try {}: {}", lease.failures, time::local(lease.next_try_at_ms), lease.last_failure)
}

async fn renew(session: &Session, name: String, increment: Option<u64>) -> Result<(), Failure> {
    let request =
        v1::RenewLeaseRequest { environment: session.environment()?, lease: name.clone(), increment_ms: increment.unwrap_or(0) };
    let lease = session.client().await?.leases().renew(request).await.context(|| format!("renew the lease {name}"))?;
    lease.warnings.iter().for_each(|warning| session.out.warn(&format!("the lease: {warning}")));
    let mut document = to_json(&lease);
    document["index"] = json!(lease.index);
    session.out.done(&document, &format!("the lease {name} expires {}", time::local(lease.expires_at_ms)))
}

impl Revoke {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let environment = session.environment()?;
        if self.forget {
            let question = "Their users will stay in the database, if it still exists, and will never be removed.";
            risk::confirm(session, &Risk::Unverified(question.to_owned()))?;
        }
        let request = v1::RevokeLeasesRequest {
            environment: environment.clone(),
            lease: self.lease.unwrap_or_default(),
            prefix: self.prefix.unwrap_or_default(),
            principal: self.principal.unwrap_or_default(),
            forget: self.forget,
        };
        let response = session.client().await?.leases().revoke(request).await;
        let response = response.context(|| format!("revoke leases of {environment}"))?;
        let leases = if response.count == 1 { "lease" } else { "leases" };
        let verb = if self.forget { "forgot" } else { "ended" };
        session
            .out
            .done(&json!({ "count": response.count, "index": response.index }), &format!("{verb} {} {leases}", response.count))
    }
}

pub(super) fn to_json(lease: &v1::Lease) -> Value {
    json!({
        "environment": lease.environment,
        "name": lease.name,
        "connection": lease.connection,
        "username": lease.username,
        "principal": lease.principal,
        "state": lease.state,
        "created": time::utc(lease.created_at_ms),
        "expires": time::utc(lease.expires_at_ms),
        "expires_latest": time::utc(lease.expires_latest_ms),
        "failures": lease.failures,
        "last_failure": lease.last_failure,
        "next_try": time::utc(lease.next_try_at_ms),
    })
}
