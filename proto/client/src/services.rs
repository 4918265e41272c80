//! Every call of the contract as a method: one message in, one answer out.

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

/// What a server takes: a value is at most 1 MiB, a transaction several of them.
const ENCODED_BYTES_MAX: usize = 8 << 20;
/// `GetMany` may answer with 256 values.
const DECODED_BYTES_MAX: usize = 64 << 20;

service! {
    /// Reading and writing secrets.
    Secrets as SecretsClient, raw secrets;
    calls {
        /// Adds a version, and the secret where there was none.
        put(PutRequest) -> PutResponse;
        /// Changes some fields of a structured value.
        patch(PatchRequest) -> PutResponse;
        /// Reads one version of one secret.
        get(GetRequest) -> GetResponse;
        /// Reads up to 256 secrets; each is answered, or refused, by itself.
        get_many(GetManyRequest) -> GetManyResponse;
        /// Changes what is known of a secret besides its value.
        set_metadata(SetMetadataRequest) -> SetMetadataResponse;
        /// Lists secrets by prefix, one page.
        list(ListRequest) -> ListResponse;
        /// Finds secrets by tag, owner, type and custom metadata, one page.
        search(SearchRequest) -> ListResponse;
        /// Finds secrets by name, ignoring case and punctuation, one page.
        find_names(FindNamesRequest) -> ListResponse;
        /// Metadata of a secret and of all its versions.
        history(HistoryRequest) -> HistoryResponse;
        /// Makes a new version with the value of an older one.
        rollback(RollbackRequest) -> PutResponse;
        /// Hides versions.
        delete(VersionsRequest) -> VersionsResponse;
        /// Brings hidden versions back.
        undelete(VersionsRequest) -> VersionsResponse;
        /// Removes values and their keys for good.
        destroy(VersionsRequest) -> VersionsResponse;
        /// Copies the newest version to another path.
        copy(CopyRequest) -> PutResponse;
        /// Moves a secret with all its versions.
        r#move(CopyRequest) -> PutResponse;
        /// Several changes, all or nothing.
        transact(TransactRequest) -> TransactResponse;
        /// Transactions in several environments, all or nothing.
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
    /// Opens one stream for many reads, with at most `window` of them waiting for an answer.
    ///
    /// # Errors
    /// When the cluster refuses, or nobody answers in time.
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
        /// Makes a token. Its text is in the answer and nowhere else.
        create(CreateTokenRequest) -> CreateTokenResponse;
        /// What the caller's own token is and may.
        lookup_self(LookupSelfRequest) -> Token;
        /// Lists tokens.
        list(ListTokensRequest) -> ListTokensResponse;
        /// Ends a token by its accessor.
        revoke(RevokeTokenRequest) -> RevokeTokenResponse;
        /// Makes a token last longer.
        renew(RenewTokenRequest) -> Token;
        /// What a token is and may.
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
        /// Whether somebody may do something, and why.
        test(TestPolicyRequest) -> TestPolicyResponse;
        /// Whether the caller has a capability on each of up to 1,024 paths.
        test_many(TestManyRequest) -> TestManyResponse;
        /// What a policy would have made of past requests.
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
    /// The journal.
    Audit as AuditClient, raw audit;
    calls {
        /// Where the chain of the node that answers stands.
        head(HeadRequest) -> HeadResponse;
        /// Who has read a secret.
        readers(ReadersRequest) -> ReadersResponse;
        /// What a principal has read.
        seen(SeenRequest) -> SeenResponse;
        /// How often each secret was read, changed and refused.
        totals(TotalsRequest) -> TotalsResponse;
        /// Records an application's own event.
        record_event(RecordEventRequest) -> RecordEventResponse;
    }
    streams {
        /// Records that match.
        query(QueryRequest) -> AuditRecord;
        /// Records that match, followed by what the answer covers.
        search(QueryRequest) -> AuditSearchEvent;
        /// Records as they are made.
        tail(TailRequest) -> AuditRecord;
        /// Leaves and links, in order.
        export(ExportRequest) -> ExportedRecord;
    }
}

service! {
    /// Alerts and where they go.
    Alerts as AlertsClient, raw alerts;
    calls {
        /// Alerts, the newest last.
        list(ListAlertsRequest) -> ListAlertsResponse;
        /// Takes note of an alert.
        acknowledge(AcknowledgeAlertRequest) -> AcknowledgeAlertResponse;
        /// Raises an alert that says nothing.
        test(TestAlertRequest) -> TestAlertResponse;
        /// Sends alerts to one more place.
        put_sink(PutSinkRequest) -> AlertSink;
        /// Sends alerts there no more.
        delete_sink(DeleteSinkRequest) -> DeleteSinkResponse;
        /// Where alerts go, and how far behind each place is.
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
        /// A plan and where it stands.
        get(PromotionRequest) -> Promotion;
        /// Plans that the caller may see.
        list(ListPromotionsRequest) -> ListPromotionsResponse;
        /// Says yes to a plan of somebody else.
        approve(PromotionRequest) -> Promotion;
        /// Says no to a plan.
        reject(PromotionRequest) -> Promotion;
        /// Takes a plan of one's own back.
        cancel(PromotionRequest) -> Promotion;
        /// Carries out an approved plan.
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
        /// The cluster as the node that answers sees it.
        status(StatusRequest) -> StatusResponse;
        /// Adds a member that receives everything and does not vote.
        add_learner(AddLearnerRequest) -> MembershipResponse;
        /// Lets a learner vote.
        promote(MemberRequest) -> MembershipResponse;
        /// Takes a voter's vote; it stays as a learner.
        demote(MemberRequest) -> MembershipResponse;
        /// Takes a member out.
        remove(MemberRequest) -> MembershipResponse;
        /// Puts a learner in a member's place.
        replace(ReplaceRequest) -> MembershipResponse;
        /// Hands leadership over.
        transfer_leader(MemberRequest) -> MembershipResponse;
        /// Makes a snapshot on the node that answers.
        trigger_snapshot(TriggerSnapshotRequest) -> TriggerSnapshotResponse;
        /// The common settings and the encrypted seal file, for a new node.
        export_settings(ExportSettingsRequest) -> ExportSettingsResponse;
        /// How the node that answers is; needs no token.
        health(HealthRequest) -> HealthResponse;
        /// Lets a node take no calls and hand leadership over; the node itself has to be among the endpoints.
        drain(MemberRequest) -> MembershipResponse;
        /// Lets a drained node take calls again.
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
        /// Unseals it.
        unseal_environment(SealEnvironmentRequest) -> SealEnvironmentResponse;
        /// Makes a new root key and hands it to every member.
        rotate_root(RotateRootRequest) -> RotateRootResponse;
        /// Forgets root keys that nothing needs any more.
        drop_roots(DropRootsRequest) -> DropRootsResponse;
        /// Begins a change of the seal.
        rekey(RekeyRequest) -> RekeyResponse;
        /// Ends it.
        confirm_rekey(ConfirmRekeyRequest) -> ConfirmRekeyResponse;
        /// The sealed seal file, for a node that is new.
        seal_file(SealFileRequest) -> SealFileResponse;
    }
    streams {}
}

service! {
    /// The seal of the node that answers.
    Seal as SealClient, raw seal;
    calls {
        /// Where the node stands.
        status(SealStatusRequest) -> SealStatusResponse;
        /// Makes the keys of a new cluster.
        init(InitRequest) -> InitResponse;
        /// Takes the seal file of a cluster.
        adopt(AdoptRequest) -> SealStatusResponse;
        /// Lists the ids of the members, for [`Client::for_node`].
        members(MembersRequest) -> MembersResponse;
        /// A new token that may everything, for whoever opens the seal.
        root_token(RootTokenRequest) -> RootTokenResponse;
        /// Gives a share, a passphrase or a key.
        unseal(UnsealRequest) -> SealStatusResponse;
        /// Forgets every key.
        seal(SealRequest) -> SealStatusResponse;
    }
    streams {}
}

service! {
    /// Snapshots for disaster recovery.
    Snapshots as SnapshotsClient, raw snapshots;
    calls {
        /// Has the node that answers put a snapshot where its settings say.
        save_to_store(SaveToStoreRequest) -> SaveToStoreResponse;
        /// What lies where the node's settings say.
        list(ListSnapshotsRequest) -> ListSnapshotsResponse;
        /// The chain hash after a record.
        get_chain_hash(GetChainHashRequest) -> GetChainHashResponse;
        /// Deletes old snapshots from where the node's settings say.
        prune(PruneSnapshotsRequest) -> PruneSnapshotsResponse;
        /// Records what a drill found.
        report_drill(ReportDrillRequest) -> ReportDrillResponse;
    }
    streams {
        /// Makes a snapshot and sends it.
        save(SaveSnapshotRequest) -> SnapshotPart;
        /// Brings back what an environment held.
        restore(RestoreInPlaceRequest) -> RestoreInPlaceEvent;
    }
}
