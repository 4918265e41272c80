//! The route table of the REST API: each operation's HTTP method and path, and the gRPC method that it calls.
//!
//! A name in braces is a field of the request message. So is each member of the body, or each query parameter if there is no
//! body. Released operations never change: add new ones instead.

use axum::http::Method;

/// One REST operation.
pub(super) struct Operation {
    pub(super) method: Method,
    pub(super) path: &'static str,
    /// `Service.Method` of `holdfast.v1`.
    pub(super) rpc: &'static str,
    pub(super) body: Body,
}

/// What the request body maps to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Body {
    /// The operation takes no body.
    None,
    /// The whole request message.
    Message,
    /// This field of the message.
    Field(&'static str),
}

impl Operation {
    pub(super) fn path_parameters(&self) -> impl Iterator<Item = &'static str> {
        let names = self.path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        names.map(|name| name.trim_start_matches('*'))
    }

    /// Whether the URL path determines this field of the request message.
    pub(super) fn is_set_by_path(&self, field: &str) -> bool {
        self.path_parameters().any(|name| name == field) || field == "accessor" && self.path.starts_with(OWN_TOKEN)
    }
}

/// gRPC methods without a REST endpoint, each with its REST equivalent.
#[cfg(test)]
const WITHOUT_ENDPOINT: [(&str, &str); 2] =
    [("Edits.Apply", "query parameters of each edit"), ("Secrets.GetStream", "many requests over one connection of HTTP/2")];

const fn get(path: &'static str, rpc: &'static str) -> Operation {
    Operation { method: Method::GET, path, rpc, body: Body::None }
}

const fn delete(path: &'static str, rpc: &'static str) -> Operation {
    Operation { method: Method::DELETE, path, rpc, body: Body::None }
}

const fn post(path: &'static str, rpc: &'static str) -> Operation {
    Operation { method: Method::POST, path, rpc, body: Body::Message }
}

const fn patch(path: &'static str, rpc: &'static str) -> Operation {
    Operation { method: Method::PATCH, path, rpc, body: Body::Message }
}

const fn put(path: &'static str, rpc: &'static str) -> Operation {
    Operation { method: Method::PUT, path, rpc, body: Body::Message }
}

/// Like `put`, but the body maps to one field of the message.
const fn put_field(path: &'static str, rpc: &'static str, field: &'static str) -> Operation {
    Operation { method: Method::PUT, path, rpc, body: Body::Field(field) }
}

/// All operations. Paths are relative to `/api/v1`.
pub(super) static OPERATIONS: &[Operation] = &[
    get("/environments", "Environments.List"),
    post("/environments", "Environments.Create"),
    patch("/environments/{name}", "Environments.Set"),
    delete("/environments/{name}", "Environments.Delete"),
    get("/environments/{environment}/secrets", "Secrets.List"),
    get("/environments/{environment}/secrets/{*path}", "Secrets.Get"),
    put("/environments/{environment}/secrets/{*path}", "Secrets.Put"),
    patch("/environments/{environment}/secrets/{*path}", "Secrets.Patch"),
    delete("/environments/{environment}/secrets/{*path}", "Secrets.Delete"),
    get("/environments/{environment}/search", "Secrets.Search"),
    post("/environments/{environment}/find-names", "Secrets.FindNames"),
    get("/environments/{environment}/watch", "Secrets.Watch"),
    post("/environments/{environment}/watch", "Secrets.WatchPaths"),
    get("/environments/{environment}/history/{*path}", "Secrets.History"),
    get("/environments/{environment}/readers/{*path}", "Audit.Readers"),
    put_field("/environments/{environment}/metadata/{*path}", "Secrets.SetMetadata", "metadata"),
    post("/environments/{environment}/undelete/{*path}", "Secrets.Undelete"),
    post("/environments/{environment}/destroy/{*path}", "Secrets.Destroy"),
    post("/environments/{environment}/rollback/{*path}", "Secrets.Rollback"),
    post("/environments/{environment}/wrap/{*path}", "Wrapping.WrapSecret"),
    post("/environments/{environment}/copy", "Secrets.Copy"),
    post("/environments/{environment}/move", "Secrets.Move"),
    post("/environments/{environment}/transfer", "Transfers.Apply"),
    post("/environments/{environment}/read", "Secrets.GetMany"),
    post("/environments/{environment}/transactions", "Secrets.Transact"),
    post("/transactions", "Secrets.TransactMany"),
    post("/environments/{environment}/restore", "Snapshots.Restore"),
    post("/environments/{environment}/seal", "Keys.SealEnvironment"),
    post("/environments/{environment}/unseal", "Keys.UnsealEnvironment"),
    get("/environments/{environment}/connections", "Connections.List"),
    put("/environments/{environment}/connections/{name}", "Connections.Put"),
    delete("/environments/{environment}/connections/{name}", "Connections.Delete"),
    post("/environments/{environment}/connections/{name}/check", "Connections.Check"),
    get("/environments/{environment}/schedules", "Schedules.List"),
    put("/environments/{environment}/schedules", "Schedules.Put"),
    delete("/environments/{environment}/schedules", "Schedules.Delete"),
    get("/environments/{environment}/rotations", "Rotations.Status"),
    post("/environments/{environment}/rotations", "Rotations.Now"),
    post("/environments/{environment}/rotations/resume/{*path}", "Rotations.Resume"),
    post("/environments/{environment}/rotations/cancel/{*path}", "Rotations.Cancel"),
    post("/environments/{environment}/rotations/generator/{*path}", "Rotations.SetGenerator"),
    post("/environments/{environment}/emergencies/{id}/approve", "Rotations.Approve"),
    post("/environments/{environment}/emergencies/{id}/reject", "Rotations.Reject"),
    get("/environments/{environment}/creds-roles", "Credentials.ListRoles"),
    put("/environments/{environment}/creds-roles/{name}", "Credentials.PutRole"),
    delete("/environments/{environment}/creds-roles/{name}", "Credentials.DeleteRole"),
    post("/environments/{environment}/creds/{role}", "Credentials.Create"),
    get("/environments/{environment}/leases", "Leases.List"),
    post("/environments/{environment}/leases/renew", "Leases.Renew"),
    post("/environments/{environment}/leases/revoke", "Leases.Revoke"),
    post("/login/password", "Login.Password"),
    post("/login/machine", "Login.Machine"),
    post("/login/certificate", "Login.Certificate"),
    post("/login/jwt", "Login.Jwt"),
    get("/tokens", "Tokens.List"),
    post("/tokens", "Tokens.Create"),
    get("/tokens/self", "Tokens.LookupSelf"),
    delete("/tokens/self", "Tokens.Revoke"),
    post("/tokens/self/renew", "Tokens.Renew"),
    get("/tokens/{accessor}", "Tokens.Lookup"),
    delete("/tokens/{accessor}", "Tokens.Revoke"),
    post("/tokens/{accessor}/renew", "Tokens.Renew"),
    get("/policies", "Policies.List"),
    get("/policies/{name}", "Policies.Get"),
    put_field("/policies/{name}", "Policies.Put", "policy"),
    delete("/policies/{name}", "Policies.Delete"),
    get("/policy-grants", "Administration.ListGrants"),
    post("/policy-grants", "Administration.Grant"),
    post("/policy-grants/end", "Administration.EndGrant"),
    post("/policy-tests", "Policies.Test"),
    post("/permission-tests", "Policies.TestMany"),
    post("/policy-simulations", "Policies.Simulate"),
    get("/policy-upgrade", "Policies.CheckUpgrade"),
    post("/policy-upgrade", "Policies.ConfirmUpgrade"),
    get("/roles", "Roles.List"),
    get("/roles/{name}", "Roles.Get"),
    put("/roles/{name}", "Roles.Put"),
    delete("/roles/{name}", "Roles.Delete"),
    get("/users", "Users.List"),
    post("/users", "Users.Create"),
    get("/users/{name}", "Users.Get"),
    delete("/users/{name}", "Users.Delete"),
    post("/users/{name}/disable", "Users.Disable"),
    post("/users/{name}/enable", "Users.Enable"),
    post("/users/{name}/confirm", "Administration.ConfirmUser"),
    post("/users/{name}/unlock", "Users.Unlock"),
    get("/lockout", "Lockout.Get"),
    patch("/objects/{kind}", "Edits.Update"),
    put("/lockout", "Lockout.Set"),
    put("/users/{name}/password", "Users.SetPassword"),
    put_field("/users/{name}/grants", "Users.SetGrants", "grants"),
    post("/users/{name}/totp", "Users.EnrolTotp"),
    delete("/users/{name}/totp", "Users.RemoveTotp"),
    post("/users/{name}/totp/confirm", "Users.ConfirmTotp"),
    put("/users/{name}/totp/requirement", "Users.RequireTotp"),
    delete("/users/{name}/totp/requirement", "Users.LiftTotpRequirement"),
    post("/users/{name}/invitation", "Invitations.Create"),
    post("/invitations/lookup", "Invitations.Lookup"),
    post("/invitations/accept", "Invitations.Accept"),
    get("/machines", "Machines.List"),
    post("/machines", "Machines.Create"),
    delete("/machines/{name}", "Machines.Delete"),
    put_field("/machines/{name}/grants", "Machines.SetGrants", "grants"),
    get("/machines/{name}/secret-ids", "Machines.ListSecretIds"),
    post("/machines/{name}/secret-ids", "Machines.IssueSecretId"),
    delete("/machines/{name}/secret-ids/{accessor}", "Machines.RevokeSecretId"),
    get("/cert-roles", "CertRoles.List"),
    put("/cert-roles/{name}", "CertRoles.Put"),
    delete("/cert-roles/{name}", "CertRoles.Delete"),
    get("/issuers", "Issuers.List"),
    put("/issuers/{name}", "Issuers.Put"),
    delete("/issuers/{name}", "Issuers.Delete"),
    get("/offboarding/{*name}", "Offboarding.Get"),
    post("/offboarding/{*name}", "Offboarding.Apply"),
    get("/exposures", "Exposures.List"),
    post("/environments/{environment}/exposures/sign-off/{*path}", "Exposures.SignOff"),
    post("/users/{name}/sign-off", "Exposures.SignOffAccount"),
    get("/people", "Lifecycle.List"),
    put("/end-dates/{*name}", "Lifecycle.SetEndDate"),
    delete("/end-dates/{*name}", "Lifecycle.DeleteEndDate"),
    post("/sign-outs/{*name}", "Lifecycle.SignOut"),
    get("/entities", "Entities.List"),
    get("/entities/{*name}", "Entities.Get"),
    put("/entities/{*name}", "Entities.Put"),
    delete("/entities/{*name}", "Entities.Delete"),
    post("/entity-aliases/{*name}", "Entities.Link"),
    delete("/entity-aliases/{*name}", "Entities.Unlink"),
    post("/entity-merges/{*name}", "Entities.Merge"),
    get("/entity-duplicates", "Entities.ListDuplicates"),
    post("/entity-duplicates/distinct", "Entities.MarkDistinct"),
    get("/groups", "Groups.List"),
    get("/groups/{*name}", "Groups.Get"),
    put("/groups/{*name}", "Groups.Put"),
    delete("/groups/{*name}", "Groups.Delete"),
    post("/wrappings", "Wrapping.Wrap"),
    post("/wrappings/lookup", "Wrapping.Lookup"),
    post("/wrappings/unwrap", "Wrapping.Unwrap"),
    get("/audit/records", "Audit.Query"),
    get("/audit/search", "Audit.Search"),
    get("/audit/tail", "Audit.Tail"),
    get("/audit/export", "Audit.Export"),
    get("/audit/head", "Audit.Head"),
    post("/audit/checkpoints", "Proofs.CreateCheckpoint"),
    get("/audit/checkpoint", "Proofs.GetCheckpoint"),
    get("/audit/keys", "Proofs.GetKeys"),
    post("/audit/proofs", "Proofs.Prove"),
    post("/audit/consistency-proofs", "Proofs.ProveConsistency"),
    get("/audit/summary", "Proofs.Summarize"),
    post("/audit/reports", "Proofs.RecordReport"),
    get("/audit/seen", "Audit.Seen"),
    get("/audit/totals", "Audit.Totals"),
    get("/audit/access", "AccessInventory.List"),
    post("/environments/{environment}/audit-events", "Audit.RecordEvent"),
    get("/audit/streams", "AuditStreams.List"),
    put("/audit/streams/{name}", "AuditStreams.Put"),
    delete("/audit/streams/{name}", "AuditStreams.Delete"),
    get("/audit/retention", "AuditRetention.Get"),
    put("/environments/{environment}/audit-retention", "AuditRetention.Set"),
    get("/alerts", "Alerts.List"),
    post("/alerts/test", "Alerts.Test"),
    post("/alerts/{id}/acknowledge", "Alerts.Acknowledge"),
    get("/alert-sinks", "Alerts.ListSinks"),
    put("/alert-sinks/{name}", "Alerts.PutSink"),
    delete("/alert-sinks/{name}", "Alerts.DeleteSink"),
    get("/change-rules", "Changes.ListRules"),
    post("/environments/{environment}/change-rules", "Changes.SetRule"),
    get("/changes", "Changes.List"),
    post("/changes", "Changes.Propose"),
    get("/changes/{id}", "Changes.Get"),
    post("/changes/{id}/approve", "Changes.Approve"),
    post("/changes/{id}/reject", "Changes.Reject"),
    post("/changes/{id}/cancel", "Changes.Cancel"),
    post("/changes/{id}/reveal", "Changes.Reveal"),
    post("/changes/{id}/apply", "Changes.Apply"),
    get("/promotions", "Promotions.List"),
    post("/promotions", "Promotions.Plan"),
    get("/promotions/{id}", "Promotions.Get"),
    post("/promotions/{id}/approve", "Promotions.Approve"),
    post("/promotions/{id}/reject", "Promotions.Reject"),
    post("/promotions/{id}/cancel", "Promotions.Cancel"),
    post("/promotions/{id}/apply", "Promotions.Apply"),
    get("/break-glass/profiles", "BreakGlass.ListProfiles"),
    get("/break-glass/profiles/{name}", "BreakGlass.GetProfile"),
    put("/break-glass/profiles/{name}", "BreakGlass.PutProfile"),
    delete("/break-glass/profiles/{name}", "BreakGlass.DeleteProfile"),
    get("/break-glass/requests", "BreakGlass.List"),
    post("/break-glass/requests", "BreakGlass.Request"),
    get("/break-glass/requests/{id}", "BreakGlass.Get"),
    get("/break-glass/requests/{id}/report", "BreakGlass.Report"),
    post("/break-glass/requests/{id}/approve", "BreakGlass.Approve"),
    post("/break-glass/requests/{id}/deny", "BreakGlass.Deny"),
    post("/break-glass/requests/{id}/withdraw", "BreakGlass.Withdraw"),
    post("/break-glass/requests/{id}/activate", "BreakGlass.Activate"),
    post("/break-glass/requests/{id}/end", "BreakGlass.End"),
    post("/break-glass/requests/{id}/review", "BreakGlass.Review"),
    get("/environments/{environment}/stores", "Stores.List"),
    put("/environments/{environment}/stores/{name}", "Stores.Put"),
    delete("/environments/{environment}/stores/{name}", "Stores.Delete"),
    post("/environments/{environment}/stores/{name}/check", "Stores.Check"),
    get("/environments/{environment}/routes", "Routes.List"),
    put("/environments/{environment}/routes/{name}", "Routes.Put"),
    delete("/environments/{environment}/routes/{name}", "Routes.Delete"),
    post("/environments/{environment}/routes/{name}/plan", "Routes.Plan"),
    post("/environments/{environment}/routes/{name}/check", "Routes.Check"),
    post("/environments/{environment}/routes/{name}/pause", "Routes.Pause"),
    post("/environments/{environment}/routes/{name}/resume", "Routes.Resume"),
    get("/environments/{environment}/route-status", "Routes.Status"),
    get("/environments/{environment}/store-copies", "Routes.ListCopies"),
    post("/environments/{environment}/store-copies/resolve", "Routes.Resolve"),
    post("/environments/{environment}/store-copies/rotate", "Routes.Rotate"),
    get("/pipelines", "Pipelines.List"),
    put("/pipelines/{name}", "Pipelines.Put"),
    delete("/pipelines/{name}", "Pipelines.Delete"),
    post("/pipelines/{name}/runs", "Pipelines.Begin"),
    get("/pipeline-runs", "Pipelines.ListRuns"),
    get("/pipeline-runs/{id}", "Pipelines.GetRun"),
    post("/pipeline-runs/{id}/end", "Pipelines.End"),
    post("/pipeline-runs/{id}/release", "Pipelines.Release"),
    post("/pipeline-runs/{id}/deployments", "Pipelines.RecordDeployment"),
    get("/approvals", "Approvals.List"),
    get("/detection/rules", "Detection.ListRules"),
    patch("/detection/rules/{name}", "Detection.SetRule"),
    post("/detection/silences", "Detection.Silence"),
    delete("/detection/silences/{id}", "Detection.Unsilence"),
    get("/detection/canaries", "Detection.ListCanaries"),
    put("/environments/{environment}/canaries/{*path}", "Detection.AddCanary"),
    delete("/environments/{environment}/canaries/{*path}", "Detection.RemoveCanary"),
    post("/detection/replay", "Detection.Replay"),
    get("/protection/measures", "Protection.List"),
    get("/protection/person-measures", "Protection.ListOfPerson"),
    post("/protection/measures/{id}/lift", "Protection.Lift"),
    get("/value-rules", "ValueRules.List"),
    put_field("/value-rules/{name}", "ValueRules.Put", "rule"),
    delete("/value-rules/{name}", "ValueRules.Delete"),
    get("/value-findings", "ValueRules.Check"),
    get("/environments/{environment}/transit-keys", "Transit.List"),
    get("/environments/{environment}/transit-keys/{*name}", "Transit.Get"),
    post("/environments/{environment}/transit-keys/{*name}", "Transit.Create"),
    patch("/environments/{environment}/transit-keys/{*name}", "Transit.Configure"),
    delete("/environments/{environment}/transit-keys/{*name}", "Transit.Delete"),
    post("/environments/{environment}/transit/rotate/{*name}", "Transit.Rotate"),
    post("/environments/{environment}/transit/trim/{*name}", "Transit.Trim"),
    post("/environments/{environment}/transit/encrypt/{*name}", "Transit.Encrypt"),
    post("/environments/{environment}/transit/decrypt/{*name}", "Transit.Decrypt"),
    post("/environments/{environment}/transit/rewrap/{*name}", "Transit.Rewrap"),
    post("/environments/{environment}/transit/data-key/{*name}", "Transit.DataKey"),
    post("/environments/{environment}/transit/sign/{*name}", "Transit.Sign"),
    post("/environments/{environment}/transit/hmac/{*name}", "Transit.Hmac"),
    post("/environments/{environment}/transit/verify/{*name}", "Transit.Verify"),
    get("/environments/{environment}/transit/export/{*name}", "Transit.Export"),
    get("/environments/{environment}/transit/backup/{*name}", "Transit.Backup"),
    post("/environments/{environment}/transit/restore/{*name}", "Transit.Restore"),
    get("/environments/{environment}/ssh-authorities/{*name}", "Ssh.GetAuthority"),
    put("/environments/{environment}/ssh-authorities/{*name}", "Ssh.PutAuthority"),
    delete("/environments/{environment}/ssh-authorities/{*name}", "Ssh.DeleteAuthority"),
    get("/environments/{environment}/ssh-roles", "Ssh.ListRoles"),
    get("/environments/{environment}/ssh-roles/{*name}", "Ssh.GetRole"),
    put("/environments/{environment}/ssh-roles/{*name}", "Ssh.PutRole"),
    delete("/environments/{environment}/ssh-roles/{*name}", "Ssh.DeleteRole"),
    post("/environments/{environment}/ssh/sign/{*role}", "Ssh.Sign"),
    get("/environments/{environment}/ssh/passwords", "Ssh.ListPasswords"),
    post("/environments/{environment}/ssh/passwords/create/{*role}", "Ssh.CreatePassword"),
    post("/environments/{environment}/ssh/passwords/use", "Ssh.UsePassword"),
    post("/environments/{environment}/ssh/passwords/revoke", "Ssh.RevokePasswords"),
    post("/environments/{environment}/scan/index", "Scan.ExportIndex"),
    post("/environments/{environment}/scan/matches", "Scan.ReportMatches"),
    get("/environments/{environment}/scan/consents", "Scan.ListConsents"),
    post("/environments/{environment}/scan/consents", "Scan.SetConsent"),
    get("/environments/{environment}/pki", "Pki.List"),
    get("/environments/{environment}/pki/{authority}", "Pki.Get"),
    post("/environments/{environment}/pki/{authority}", "Pki.Create"),
    patch("/environments/{environment}/pki/{authority}", "Pki.Configure"),
    delete("/environments/{environment}/pki/{authority}", "Pki.Delete"),
    post("/environments/{environment}/pki/{authority}/import", "Pki.Import"),
    get("/environments/{environment}/pki/{authority}/published", "Pki.Published"),
    post("/environments/{environment}/pki/{authority}/crl", "Pki.NextCrl"),
    patch("/environments/{environment}/pki/{authority}/issuers/{issuer}", "Pki.ChangeIssuer"),
    get("/environments/{environment}/pki/{authority}/roles", "Pki.ListRoles"),
    get("/environments/{environment}/pki/{authority}/roles/{name}", "Pki.GetRole"),
    put("/environments/{environment}/pki/{authority}/roles/{name}", "Pki.PutRole"),
    delete("/environments/{environment}/pki/{authority}/roles/{name}", "Pki.DeleteRole"),
    post("/environments/{environment}/pki/{authority}/issue/{role}", "Pki.Issue"),
    post("/environments/{environment}/pki/{authority}/sign", "Pki.Sign"),
    get("/environments/{environment}/pki/{authority}/certificates", "Pki.ListCertificates"),
    get("/environments/{environment}/pki/{authority}/certificates/{serial}", "Pki.GetCertificate"),
    post("/environments/{environment}/pki/{authority}/certificates/{serial}/revoke", "Pki.Revoke"),
    post("/environments/{environment}/pki/{authority}/tidy", "Pki.Tidy"),
    get("/posture", "Posture.Report"),
    get("/posture/access-review", "Posture.ReviewAccess"),
    get("/expiry", "Expiry.Status"),
    patch("/expiry", "Expiry.Set"),
    get("/pdca/settings", "Pdca.GetSettings"),
    patch("/pdca/settings", "Pdca.SetSettings"),
    get("/pdca/cycles", "Pdca.List"),
    post("/pdca/cycles", "Pdca.PlanPhase"),
    get("/pdca/cycles/{id}", "Pdca.Get"),
    post("/pdca/cycles/{id}/do", "Pdca.DoPhase"),
    post("/pdca/cycles/{id}/check", "Pdca.CheckPhase"),
    post("/pdca/cycles/{id}/act", "Pdca.ActPhase"),
    get("/maintenance", "Maintenance.List"),
    post("/maintenance", "Maintenance.Announce"),
    delete("/maintenance/{id}", "Maintenance.Cancel"),
    get("/cluster", "Cluster.Status"),
    get("/cluster/health", "Cluster.Health"),
    get("/cluster/settings", "Cluster.ExportSettings"),
    post("/cluster/leader", "Cluster.TransferLeader"),
    post("/cluster/snapshot", "Cluster.TriggerSnapshot"),
    post("/cluster/members", "Cluster.AddLearner"),
    delete("/cluster/members/{node_id}", "Cluster.Remove"),
    post("/cluster/members/{node_id}/promote", "Cluster.Promote"),
    post("/cluster/members/{node_id}/demote", "Cluster.Demote"),
    post("/cluster/members/{node_id}/replace", "Cluster.Replace"),
    post("/cluster/members/{node_id}/drain", "Cluster.Drain"),
    post("/cluster/members/{node_id}/resume", "Cluster.Resume"),
    post("/cluster/members/{node_id}/standby", "Cluster.AddStandby"),
    post("/cluster/switch", "Cluster.SwitchVoters"),
    get("/keys", "Keys.Status"),
    post("/keys/rotate", "Keys.Rotate"),
    post("/keys/root/rotate", "Keys.RotateRoot"),
    post("/keys/root/drop", "Keys.DropRoots"),
    post("/keys/rekey", "Keys.Rekey"),
    post("/keys/rekey/confirm", "Keys.ConfirmRekey"),
    get("/keys/seal-file", "Keys.SealFile"),
    get("/snapshots", "Snapshots.List"),
    post("/snapshots", "Snapshots.SaveToStore"),
    post("/snapshots/download", "Snapshots.Save"),
    get("/snapshots/chain-hash", "Snapshots.GetChainHash"),
    post("/snapshots/prune", "Snapshots.Prune"),
    post("/snapshots/drills", "Snapshots.ReportDrill"),
    post("/failover", "Failover.Promote"),
    post("/failover/progress", "Failover.Progress"),
    get("/branches", "Branches.List"),
    post("/branches", "Branches.Upload"),
    get("/branches/{epoch}", "Branches.Verify"),
    post("/branches/{epoch}/close", "Branches.Close"),
    get("/snapshots/names", "SnapshotNames.List"),
    put("/snapshots/names/{name}", "SnapshotNames.Put"),
    delete("/snapshots/names/{name}", "SnapshotNames.Delete"),
    get(SEAL, "Seal.Status"),
    get("/seal/members", "Seal.Members"),
    post("/seal/init", "Seal.Init"),
    post("/seal/adopt", "Seal.Adopt"),
    post("/seal/unseal", "Seal.Unseal"),
    post("/seal/seal", "Seal.Seal"),
    post("/seal/root-token", "Seal.RootToken"),
];

/// Path prefix of the operations on the caller's own token, which cannot name another token.
pub(super) const OWN_TOKEN: &str = "/tokens/self";
/// Path prefix of the operations that a node serves in every seal state.
pub(super) const SEAL: &str = "/seal";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptors;
    use std::collections::BTreeSet;

    #[test]
    fn every_call_of_the_contract_has_an_address() {
        let methods = descriptors::services().flat_map(|service| service.methods().collect::<Vec<_>>());
        let offered: BTreeSet<String> =
            methods.map(|method| format!("{}.{}", method.parent_service().name(), method.name())).collect();
        let known: BTreeSet<String> = OPERATIONS.iter().map(|operation| operation.rpc.to_owned()).collect();
        let excused: BTreeSet<String> = WITHOUT_ENDPOINT.iter().map(|(call, _)| (*call).to_owned()).collect();
        assert_eq!(offered, &known | &excused, "add a line to the table for each new call");
        assert!(known.is_disjoint(&excused));
    }
}
