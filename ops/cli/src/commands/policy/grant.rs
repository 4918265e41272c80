//! `holdfast policy grant`, `holdfast policy end-grant` and `holdfast policy expiring`.

use clap::Args;
use proto_client::v1::{self, admin_request::Kind};
use serde_json::json;

use crate::{
    commands::change::Proposal,
    exit::{ErrorContext, Failure},
    output::{display_names, table, time},
    settings::Session,
};

/// Add policies to a login or group, or ask for access to a secret. Propose what you do not hold.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast policy grant billing --to group/payments
  holdfast policy grant --read production:payments/key --duration 4h --propose
  holdfast policy grant on-call --duration 4h --propose --reason INC-7
  holdfast policy grant billing --to machine/billing --delegate --propose")]
pub(crate) struct Grant {
    /// The policies.
    #[arg(value_name = "POLICY", required_unless_present = "read", value_delimiter = ',')]
    policies: Vec<String>,
    /// Instead of policies, ask to read this secret, or this folder if it ends in /. The approval grants it.
    #[arg(long, value_name = "ENV:PATH", requires_all = ["propose", "duration"], conflicts_with_all = ["policies", "delegate"])]
    read: Option<String>,
    /// Who gets them (default with --propose: you): an email address, user, machine, entity, group, issuer or cert-role.
    #[arg(long, value_name = "KIND/NAME", required_unless_present = "propose")]
    to: Option<String>,
    /// Remove them after this time.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms)]
    duration: Option<u64>,
    /// Ask to create it with these policies yourself, or to issue its credentials or add members.
    #[arg(long, requires_all = ["propose", "to"], conflicts_with = "duration")]
    delegate: bool,
    #[command(flatten)]
    proposal: Proposal,
}

impl Grant {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Grant { policies, read, to, duration, delegate, proposal } = self;
        let to = to.unwrap_or_default();
        if let Some(location) = read {
            return super::propose::submit(session, &proposal, access(&location, to, duration.unwrap_or(0))?).await;
        }
        let request = v1::GrantPoliciesRequest { grantee: to.clone(), policies: policies.clone(), ttl_ms: duration.unwrap_or(0) };
        if proposal.propose {
            let kind = if delegate { Kind::Delegate(request) } else { Kind::Grant(request) };
            return super::propose::submit(session, &proposal, kind).await;
        }
        let client = session.client().await?;
        let what = format!("{} to {to}", policies.join(", "));
        let index = client.administration().grant(request).await.context(|| format!("grant {what}"))?.index;
        let limit = duration.map_or_else(String::new, |ms| format!(" for {}", proto_time::duration::exact(ms)));
        let when = match to.split_once('/') {
            Some(("group" | "entity", _)) => "",
            Some(_) => "; it applies from the next login",
            None => "; it applies from the next login at the latest",
        };
        session.out.done(&json!({ "grantee": to, "policies": policies, "index": index }), &format!("granted {what}{limit}{when}"))
    }
}

/// The environment must be named: the default one is rarely where access is missing.
fn access(location: &str, grantee: String, ttl_ms: u64) -> Result<Kind, Failure> {
    let (environment, path) = location.split_once(':').filter(|(name, _)| !name.contains('/')).ok_or_else(|| {
        Failure::usage(
            "cannot ask for access".to_owned(),
            "--read names no environment",
            "write it as ENVIRONMENT:PATH, such as production:payments/key",
        )
    })?;
    Ok(Kind::Access(v1::ProposedAccess { grantee, environment: environment.to_owned(), path: path.to_owned(), ttl_ms }))
}

/// End a temporary grant that you requested or hold. You may have to log in again.
#[derive(Args)]
#[command(after_help = "Examples:
  holdfast policy end-grant on-call
  holdfast policy end-grant billing --to group/payments")]
pub(crate) struct EndGrant {
    /// The policies.
    #[arg(value_name = "POLICY", required = true, value_delimiter = ',')]
    policies: Vec<String>,
    /// Who was granted them (default: you).
    #[arg(long, value_name = "KIND/NAME")]
    to: Option<String>,
}

impl EndGrant {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let EndGrant { policies, to } = self;
        let what = format!("the grant of {} to {}", policies.join(", "), to.as_deref().unwrap_or("you"));
        let request = v1::EndGrantRequest { grantee: to.clone().unwrap_or_default(), policies: policies.clone() };
        let client = session.client().await?;
        let index = client.administration().end_grant(request).await.context(|| format!("end {what}"))?.index;
        let message = format!("ended {what}; the tokens that carried it were revoked");
        session.out.done(&json!({ "grantee": to, "policies": policies, "index": index }), &message)
    }
}

pub(super) async fn list(session: &Session) -> Result<(), Failure> {
    let response = session.client().await?.administration().list_grants(v1::ListPolicyGrantsRequest {}).await;
    let v1::ListPolicyGrantsResponse { grants, display_names: names, .. } =
        response.context(|| "list the temporary grants".to_owned())?;
    let document = |grant: &v1::ExpiringGrant| {
        json!({
            "grantee": grant.grantee,
            "policy": grant.policy,
            "kind": grant.kind,
            "requested_by": grant.requested_by,
            "expires": time::utc(grant.expires_at_ms),
        })
    };
    let body = json!({ "grants": grants.iter().map(document).collect::<Vec<_>>() });
    session.out.show(&display_names::with_names(body, &names), |out| {
        let row = |grant: v1::ExpiringGrant| {
            let grantee = display_names::lookup(&names, &grant.grantee);
            let requested_by = display_names::lookup(&names, &grant.requested_by);
            [grantee, grant.policy, grant.kind, requested_by, time::local(grant.expires_at_ms)]
        };
        table::rows(out, &["GRANTEE", "POLICY", "KIND", "REQUESTED BY", "EXPIRES"], grants.iter().cloned().map(row))
    })
}
