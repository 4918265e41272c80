//! Break-glass (emergency access): a request, two approvals, activation, a read, ending the grant, and the review.

use std::time::Duration;

use proto_client::{Client, v1};
use tonic::Code;
use uuid::Uuid;

use super::{
    Area, Failure,
    calls::{Cluster, call, require_not_lost, require_refusal},
    require,
};
use crate::error::RunError;

/// The name of the profile and of its policy.
const NAME: &str = "chaos-emergency";
/// Every user needs a policy. This one does not cover the secret.
const USER_POLICY: &str = "chaos-user";
const SECRET: &str = "chaos-areas/emergency";
const REQUESTER: &str = "chaos-requester";
const APPROVERS: [&str; 2] = ["chaos-approver-1", "chaos-approver-2"];
/// Longer than a run, even with clock skew.
const LOGIN_TTL_MS: u64 = 7 * 24 * 3_600_000;

pub(super) struct BreakGlass {
    cluster: Cluster,
    requester: Client,
    approvers: [Client; 2],
}

/// A grant that read one version and was then ended.
pub(super) struct Grant {
    id: u64,
    client: Client,
    version_read: u64,
}

impl BreakGlass {
    pub(super) async fn set_up(cluster: Cluster) -> Result<BreakGlass, RunError> {
        put_policy(&cluster, NAME, SECRET).await?;
        put_policy(&cluster, USER_POLICY, "chaos-areas/nothing").await?;
        let requester = log_in(&cluster, REQUESTER).await?;
        let approvers = [log_in(&cluster, APPROVERS[0]).await?, log_in(&cluster, APPROVERS[1]).await?];
        let profile = v1::PutBreakGlassProfileRequest {
            name: NAME.to_owned(),
            requesters: vec![REQUESTER.to_owned()],
            policies: vec![NAME.to_owned()],
            approvers: APPROVERS.map(|name| v1::BreakGlassApprover { name: name.to_owned(), ssh_keys: Vec::new() }).into(),
            ..Default::default()
        };
        call!(cluster.root, break_glass.put_profile, profile).map_err(RunError::call("write a break-glass profile"))?;
        Ok(BreakGlass { cluster, requester, approvers })
    }

    /// Closes what an incomplete round has left open, because that would block the next request.
    async fn close_leftovers(&self) -> Result<(), RunError> {
        let open = v1::ListBreakGlassRequest { open_only: true, ..Default::default() };
        for request in call!(self.requester, break_glass.list, open).map_err(RunError::call("list requests"))?.requests {
            let close = v1::CloseBreakGlassRequest { id: request.id, reason: String::new() };
            let closed = match request.state() {
                Some(v1::BreakGlassState::Pending | v1::BreakGlassState::Approved) => {
                    call!(self.requester, break_glass.withdraw, close)
                }
                Some(v1::BreakGlassState::Active) => call!(self.requester, break_glass.end, close),
                Some(v1::BreakGlassState::Ended) => call!(self.approvers[0], break_glass.review, review(request.id)),
                _ => continue,
            };
            closed.map_err(RunError::call("close an earlier request"))?;
        }
        Ok(())
    }
}

impl Area for BreakGlass {
    type Round = Grant;
    const INVARIANT: &'static str = "a break-glass grant needs two approvals, stays ended, and its report lists what it read";
    /// The cluster keeps a grant until its planned end, an hour by default, and refuses requests while a profile has 400. This
    /// pause keeps the number below that limit.
    const PAUSE: Duration = Duration::from_secs(10);

    async fn round(&self) -> Result<Grant, Failure> {
        self.close_leftovers().await?;
        self.cluster.put(SECRET, ("password", Uuid::new_v4().to_string()), None).await?;
        let request = v1::CreateBreakGlassRequest { profile: NAME.into(), reason: "chaos run".into(), ..Default::default() };
        let id = call!(self.requester, break_glass.request, request).map_err(RunError::call("request access"))?.id;
        let approval = v1::ApproveBreakGlassRequest { id, ..Default::default() };
        let activation = v1::ActivateBreakGlassRequest { id };
        require_not_lost(call!(self.approvers[0], break_glass.approve, approval.clone()), Code::NotFound, "approve")?;
        let early = call!(self.requester, break_glass.activate, activation);
        require_refusal(early, Code::FailedPrecondition, format!("request {id} was activated with one approval"))?;
        require_not_lost(call!(self.approvers[1], break_glass.approve, approval), Code::NotFound, "approve")?;
        let approved = call!(self.requester, break_glass.get, v1::GetBreakGlassRequest { id });
        let approvals = require_not_lost(approved, Code::NotFound, "get a request")?.approvals.len();
        require(approvals == APPROVERS.len(), || format!("request {id} was approved twice, and has {approvals} approvals"))?;
        let token = call!(self.requester, break_glass.activate, activation).map_err(RunError::call("activate"))?.token;
        let client = self.cluster.with_token(&token)?;
        let version_read =
            require_not_lost(self.cluster.read(&client, SECRET).await, Code::Unauthenticated, "read under a grant")?;
        let close = v1::CloseBreakGlassRequest { id, reason: String::new() };
        call!(self.requester, break_glass.end, close).map_err(RunError::call("end a grant"))?;
        let grant = Grant { id, client, version_read };
        self.recheck(&grant).await?;
        Ok(grant)
    }

    async fn recheck(&self, grant: &Grant) -> Result<(), Failure> {
        self.cluster.require_revoked(&grant.client, SECRET, &format!("grant {}", grant.id)).await?;
        let report = call!(self.cluster.root, break_glass.report, v1::GetBreakGlassRequest { id: grant.id });
        check_report(&report.map_err(RunError::call("get the report of a grant"))?, grant.version_read)
    }
}

async fn put_policy(cluster: &Cluster, name: &str, readable: &str) -> Result<(), RunError> {
    let rule = v1::Rule {
        environment: cluster.environment.clone(),
        path: readable.to_owned(),
        capabilities: vec!["read".to_owned()],
        ..Default::default()
    };
    let policy = Some(v1::Policy { name: name.to_owned(), rules: vec![rule], ..Default::default() });
    call!(cluster.root, policies.put, v1::PutPolicyRequest { policy, expect: None })
        .map(drop)
        .map_err(RunError::call("write a policy"))
}

async fn log_in(cluster: &Cluster, name: &str) -> Result<Client, RunError> {
    let password = Uuid::new_v4().to_string();
    let grants = Some(v1::Grants { policies: vec![USER_POLICY.to_owned()], ttl_ms: LOGIN_TTL_MS, ..Default::default() });
    let user = v1::CreateUserRequest { name: name.to_owned(), password: password.clone(), grants, requires_totp: false };
    call!(cluster.root, users.create, user).map_err(RunError::call("create a user"))?;
    let login = v1::LoginPasswordRequest { user: name.to_owned(), password, code: String::new() };
    cluster.with_token(&call!(cluster.root, login.password, login).map_err(RunError::call("log in"))?.token)
}

fn review(id: u64) -> v1::ReviewBreakGlassRequest {
    v1::ReviewBreakGlassRequest { id, notes: "part of a chaos run".to_owned() }
}

fn check_report(report: &v1::BreakGlassReport, version_read: u64) -> Result<(), Failure> {
    let v1::BreakGlassRequest { id, state, approvals, .. } = report.request.clone().unwrap_or_default();
    require(matches!(state.as_str(), "ended" | "reviewed"), || format!("grant {id} was ended, and is {state}"))?;
    require(approvals.len() == APPROVERS.len(), || format!("grant {id} has {} approvals", approvals.len()))?;
    let is_listed = report.exposures.iter().any(|exposure| exposure.path == SECRET && exposure.version == version_read);
    require(is_listed, || format!("grant {id} read v{version_read}, which its report does not list"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::areas::tests::violation;

    fn report(state: &str, approvals: usize) -> v1::BreakGlassReport {
        let approvals = vec![v1::BreakGlassApproval::default(); approvals];
        v1::BreakGlassReport {
            request: Some(v1::BreakGlassRequest { id: 7, state: state.to_owned(), approvals, ..Default::default() }),
            exposures: vec![v1::BreakGlassExposure { path: SECRET.to_owned(), version: 3, ..Default::default() }],
            ..Default::default()
        }
    }

    #[test]
    fn a_reactivated_grant_a_missing_approval_or_an_unreported_read_is_a_violation() {
        assert!(check_report(&report("ended", 2), 3).is_ok());
        assert_eq!(violation(check_report(&report("active", 2), 3)), "grant 7 was ended, and is active");
        assert_eq!(violation(check_report(&report("ended", 1), 3)), "grant 7 has 1 approvals");
        assert_eq!(violation(check_report(&report("ended", 2), 4)), "grant 7 read v4, which its report does not list");
    }
}
