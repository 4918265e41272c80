//! Typed clients for the gRPC services, with one method per RPC.

mod access_inventory;
mod administration;
mod audit_streams;
mod break_glass;
mod changes;
mod edits;
mod entities;
mod exposures;
mod failover;
mod identity;
mod leases;
mod lockout;
mod offboarding;
mod pipelines;
mod pki;
mod posture;
mod proofs;
mod protection;
mod rotation;
mod scan;
mod ssh;
mod stores;
mod transfers;
mod transit;

pub use access_inventory::AccessInventory;
pub use administration::Administration;
pub use audit_streams::{AuditRetention, AuditStreams, SnapshotNames};
pub use break_glass::{Approvals, BreakGlass};
pub use changes::Changes;
pub use edits::Edits;
pub use entities::{Entities, Groups};
pub use exposures::Exposures;
pub use failover::{Branches, Failover};
pub use identity::{CertRoles, Invitations, Issuers, Login, Machines, Users, Wrapping};
pub use leases::{LeasedCredentials, Leases};
pub use lockout::Lockout;
pub use offboarding::Offboarding;
pub use pipelines::Pipelines;
pub use pki::Pki;
pub use posture::{Expiry, Maintenance, Pdca, Posture};
pub use proofs::Proofs;
pub use protection::{Detection, Protection};
pub use rotation::{Connections, Rotations, Schedules};
pub use scan::Scan;
pub use ssh::Ssh;
pub use stores::{Routes, Stores};
pub use transfers::Transfers;
pub use transit::Transit;

use proto::v1::{
    self, alerts_client::AlertsClient, audit_client::AuditClient, cluster_client::ClusterClient,
    environments_client::EnvironmentsClient, keys_client::KeysClient, policies_client::PoliciesClient,
    promotions_client::PromotionsClient, roles_client::RolesClient, seal_client::SealClient, secrets_client::SecretsClient,
    snapshots_client::SnapshotsClient, tokens_client::TokensClient, value_rules_client::ValueRulesClient,
};

use crate::{
    client::{Client, Service},
    error::ClientError,
    service::service,
    streams::{Answers, ReadStream},
};

/// The server's request size limit. A value is at most 1 MiB, and a transaction has several.
const ENCODED_BYTES_MAX: usize = 8 << 20;
/// `GetMany` may answer with 256 values.
const DECODED_BYTES_MAX: usize = 64 << 20;

service! {
    /// Reading and writing secrets.
    Secrets as SecretsClient, raw secrets;
    calls {
        /// Adds a version, creating the secret if needed.
        put(PutRequest) -> PutResponse;
        /// Changes some fields of a structured value.
        patch(PatchRequest) -> PutResponse;
        /// Reads one version of one secret.
        get(GetRequest) -> GetResponse;
        /// Reads up to 256 secrets, each with its own result.
        get_many(GetManyRequest) -> GetManyResponse;
        /// Updates a secret's metadata.
        set_metadata(SetMetadataRequest) -> SetMetadataResponse;
        /// Lists secrets by prefix, one page.
        list(ListRequest) -> ListResponse;
        /// Finds secrets by tag, owner, type and custom metadata, one page.
        search(SearchRequest) -> ListResponse;
        /// Finds secrets by name, ignoring case and punctuation, one page.
        find_names(FindNamesRequest) -> ListResponse;
        /// Metadata of a secret and of all its versions.
        history(HistoryRequest) -> HistoryResponse;
        /// Creates a new version with the value of an older one.
        rollback(RollbackRequest) -> PutResponse;
        /// Soft-deletes versions.
        delete(VersionsRequest) -> VersionsResponse;
        /// Restores soft-deleted versions.
        undelete(VersionsRequest) -> VersionsResponse;
        /// Permanently removes values and their keys.
        destroy(VersionsRequest) -> VersionsResponse;
        /// Copies the newest version to another path.
        copy(CopyRequest) -> PutResponse;
        /// Moves a secret with all its versions.
        r#move(CopyRequest) -> PutResponse;
        /// Applies several changes atomically.
        transact(TransactRequest) -> TransactResponse;
        /// Applies transactions in several environments atomically.
        transact_many(TransactManyRequest) -> TransactManyResponse;
    }
    streams {
        /// Changes under a prefix, as they happen.
        watch(WatchRequest) -> WatchEvent;
        /// Changes of named secrets, for which `read` is enough.
        watch_paths(WatchPathsRequest) -> WatchEvent;
    }
}

impl Secrets<'_> {
    /// Opens one stream for many reads, with at most `window` of them in flight.
    ///
    /// # Errors
    /// If the cluster refuses, or no node responds in time.
    pub async fn get_stream(&self, window: usize) -> Result<ReadStream, ClientError> {
        ReadStream::open(self.0, window, secrets).await
    }
}

service! {
    /// Environments.
    Environments as EnvironmentsClient, raw environments;
    calls {
        /// Lists the environments that the caller may see.
        list(ListEnvironmentsRequest) -> ListEnvironmentsResponse;
        /// Creates an environment with keys of its own.
        create(CreateEnvironmentRequest) -> Environment;
        /// Changes settings of an environment.
        set(SetEnvironmentRequest) -> Environment;
        /// Deletes an empty environment and its keys.
        delete(DeleteEnvironmentRequest) -> DeleteEnvironmentResponse;
    }
    streams {}
}

service! {
    /// Tokens.
    Tokens as TokensClient, raw tokens;
    calls {
        /// Creates a token. It is returned only in this response.
        create(CreateTokenRequest) -> CreateTokenResponse;
        /// Looks up the caller's own token.
        lookup_self(LookupSelfRequest) -> Token;
        /// Lists tokens.
        list(ListTokensRequest) -> ListTokensResponse;
        /// Revokes a token by its accessor.
        revoke(RevokeTokenRequest) -> RevokeTokenResponse;
        /// Renews a token.
        renew(RenewTokenRequest) -> Token;
        /// Looks up a token.
        lookup(LookupTokenRequest) -> Token;
    }
    streams {}
}

service! {
    /// Policies.
    Policies as PoliciesClient, raw policies;
    calls {
        /// Writes a policy.
        put(PutPolicyRequest) -> Policy;
        /// Reads a policy.
        get(GetPolicyRequest) -> Policy;
        /// Lists policies.
        list(ListPoliciesRequest) -> ListPoliciesResponse;
        /// Deletes a policy.
        delete(DeletePolicyRequest) -> DeletePolicyResponse;
        /// Tests whether a request would be allowed, and explains why.
        test(TestPolicyRequest) -> TestPolicyResponse;
        /// Whether the caller has a capability on each of up to 1,024 paths.
        test_many(TestManyRequest) -> TestManyResponse;
        /// Evaluates a policy against past requests.
        simulate(SimulatePolicyRequest) -> SimulatePolicyResponse;
        /// Lists what changes when stored Vault policies are evaluated by their text.
        check_upgrade(CheckPolicyUpgradeRequest) -> CheckPolicyUpgradeResponse;
        /// Evaluates stored Vault policies by their text from now on.
        confirm_upgrade(ConfirmPolicyUpgradeRequest) -> ConfirmPolicyUpgradeResponse;
    }
    streams {}
}

service! {
    /// Roles.
    Roles as RolesClient, raw roles;
    calls {
        /// Writes a role.
        put(PutRoleRequest) -> Role;
        /// Reads a role.
        get(GetRoleRequest) -> Role;
        /// Lists roles.
        list(ListRolesRequest) -> ListRolesResponse;
        /// Deletes a role.
        delete(DeleteRoleRequest) -> DeleteRoleResponse;
    }
    streams {}
}

service! {
    /// The journal (audit log).
    Audit as AuditClient, raw audit;
    calls {
        /// Returns the head of the responding node's hash chain.
        head(HeadRequest) -> HeadResponse;
        /// Lists the principals that have read a secret.
        readers(ReadersRequest) -> ReadersResponse;
        /// Lists the secrets that a principal has read.
        seen(SeenRequest) -> SeenResponse;
        /// How often each secret was read, changed and refused.
        totals(TotalsRequest) -> TotalsResponse;
        /// Records an application's own event.
        record_event(RecordEventRequest) -> RecordEventResponse;
    }
    streams {
        /// Records that match.
        query(QueryRequest) -> AuditRecord;
        /// Streams the matching records, then a summary of what the search covered.
        search(QueryRequest) -> AuditSearchEvent;
        /// Streams new records as they are written.
        tail(TailRequest) -> AuditRecord;
        /// Streams the raw records with their chain hashes, in order.
        export(ExportRequest) -> ExportedRecord;
    }
}

service! {
    /// Alerts and their sinks (destinations).
    Alerts as AlertsClient, raw alerts;
    calls {
        /// Alerts, the newest last.
        list(ListAlertsRequest) -> ListAlertsResponse;
        /// Acknowledges an alert.
        acknowledge(AcknowledgeAlertRequest) -> AcknowledgeAlertResponse;
        /// Raises a test alert.
        test(TestAlertRequest) -> TestAlertResponse;
        /// Creates or replaces a sink.
        put_sink(PutSinkRequest) -> AlertSink;
        /// Deletes a sink.
        delete_sink(DeleteSinkRequest) -> DeleteSinkResponse;
        /// Lists the sinks with their delivery backlog.
        list_sinks(ListSinksRequest) -> ListSinksResponse;
    }
    streams {}
}

service! {
    /// Promotions between environments.
    Promotions as PromotionsClient, raw promotions;
    calls {
        /// Plans which values go from one environment to another.
        plan(PlanPromotionRequest) -> Promotion;
        /// Returns a plan and its status.
        get(PromotionRequest) -> Promotion;
        /// Plans that the caller may see.
        list(ListPromotionsRequest) -> ListPromotionsResponse;
        /// Approves another person's plan.
        approve(PromotionRequest) -> Promotion;
        /// Rejects a plan.
        reject(PromotionRequest) -> Promotion;
        /// Withdraws the caller's own plan.
        cancel(PromotionRequest) -> Promotion;
        /// Applies an approved plan.
        apply(PromotionRequest) -> Promotion;
    }
    streams {}
}

service! {
    /// Rules for values.
    ValueRules as ValueRulesClient, raw value_rules;
    calls {
        /// Writes a rule.
        put(PutValueRuleRequest) -> ValueRule;
        /// Deletes a rule.
        delete(DeleteValueRuleRequest) -> DeleteValueRuleResponse;
        /// Lists the rules.
        list(ListValueRulesRequest) -> ListValueRulesResponse;
        /// Finds secrets that break a rule.
        check(CheckValueRulesRequest) -> CheckValueRulesResponse;
    }
    streams {}
}

service! {
    /// The cluster and its members.
    Cluster as ClusterClient, raw cluster;
    calls {
        /// Returns the responding node's view of the cluster.
        status(StatusRequest) -> StatusResponse;
        /// Adds a non-voting member.
        add_learner(AddLearnerRequest) -> MembershipResponse;
        /// Promotes a learner to a voter.
        promote(MemberRequest) -> MembershipResponse;
        /// Demotes a voter to a learner.
        demote(MemberRequest) -> MembershipResponse;
        /// Removes a member.
        remove(MemberRequest) -> MembershipResponse;
        /// Replaces a member with a learner.
        replace(ReplaceRequest) -> MembershipResponse;
        /// Transfers leadership.
        transfer_leader(MemberRequest) -> MembershipResponse;
        /// Takes a snapshot on the responding node.
        trigger_snapshot(TriggerSnapshotRequest) -> TriggerSnapshotResponse;
        /// The common settings and the encrypted seal file, for a new node.
        export_settings(ExportSettingsRequest) -> ExportSettingsResponse;
        /// Returns the responding node's health. Needs no token.
        health(HealthRequest) -> HealthResponse;
        /// Makes a node stop accepting calls and transfer leadership. The node must be among the endpoints.
        drain(MemberRequest) -> MembershipResponse;
        /// Lets a drained node accept calls again.
        resume(MemberRequest) -> MembershipResponse;
        /// Makes a learner a standby.
        add_standby(AddStandbyRequest) -> MembershipResponse;
        /// Moves all votes to standbys, and makes the former voters standbys.
        switch_voters(SwitchVotersRequest) -> MembershipResponse;
    }
    streams {}
}

service! {
    /// Keys of environments, of the system and of the cluster.
    Keys as KeysClient, raw keys;
    calls {
        /// Versions of all keys, and how many values each wraps.
        status(KeyStatusRequest) -> KeyStatusResponse;
        /// Adds a version of an environment's key, or of the system's.
        rotate(RotateKeyRequest) -> RotateKeyResponse;
        /// Seals one environment, cluster-wide.
        seal_environment(SealEnvironmentRequest) -> SealEnvironmentResponse;
        /// Unseals one environment.
        unseal_environment(SealEnvironmentRequest) -> SealEnvironmentResponse;
        /// Generates a new root key and distributes it to every member.
        rotate_root(RotateRootRequest) -> RotateRootResponse;
        /// Removes root keys that are no longer needed.
        drop_roots(DropRootsRequest) -> DropRootsResponse;
        /// Starts a rekey (a change of the seal).
        rekey(RekeyRequest) -> RekeyResponse;
        /// Completes a rekey.
        confirm_rekey(ConfirmRekeyRequest) -> ConfirmRekeyResponse;
        /// Returns the encrypted seal file, for a new node.
        seal_file(SealFileRequest) -> SealFileResponse;
    }
    streams {}
}

service! {
    /// The seal of the responding node.
    Seal as SealClient, raw seal;
    calls {
        /// Returns the node's seal status.
        status(SealStatusRequest) -> SealStatusResponse;
        /// Generates the keys of a new cluster.
        init(InitRequest) -> InitResponse;
        /// Installs an existing cluster's seal file.
        adopt(AdoptRequest) -> SealStatusResponse;
        /// Lists the ids of the members, for [`Client::for_node`].
        members(MembersRequest) -> MembersResponse;
        /// Generates a root token for a caller who can open the seal.
        root_token(RootTokenRequest) -> RootTokenResponse;
        /// Submits a share, a passphrase or a key.
        unseal(UnsealRequest) -> SealStatusResponse;
        /// Seals the node, removing all keys from memory.
        seal(SealRequest) -> SealStatusResponse;
    }
    streams {}
}

service! {
    /// Snapshots for disaster recovery.
    Snapshots as SnapshotsClient, raw snapshots;
    calls {
        /// Saves a snapshot to the responding node's backup location.
        save_to_store(SaveToStoreRequest) -> SaveToStoreResponse;
        /// Lists the snapshots in the backup location.
        list(ListSnapshotsRequest) -> ListSnapshotsResponse;
        /// The chain hash after a record.
        get_chain_hash(GetChainHashRequest) -> GetChainHashResponse;
        /// Deletes old snapshots from the backup location.
        prune(PruneSnapshotsRequest) -> PruneSnapshotsResponse;
        /// Records the result of a restore drill.
        report_drill(ReportDrillRequest) -> ReportDrillResponse;
    }
    streams {
        /// Takes a snapshot and streams it.
        save(SaveSnapshotRequest) -> SnapshotPart;
        /// Restores an environment's earlier contents in place.
        restore(RestoreInPlaceRequest) -> RestoreInPlaceEvent;
    }
}
