//! The gRPC service `Failover`, which promotes the standbys. Callers prove that they can open the seal, because a token cannot be
//! checked or its use recorded without a quorum.

use super::seal::SealService;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use node_core::failover::{AuditLoss, Promoter, SURVEY_TIMEOUT};
use node_core::network::Network;
use node_core::restore::BackupSurvey;
use node_core::status::{Code, Refused};
use node_domain::identity::LoginCommand;
use node_domain::operation::Operation;
use node_domain::recovery::RecoveryEvent;
use node_domain::{Command, Event, Rejection, State};
use proto::peer::v1::SurveyResponse;
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::{Signer, hex};
use tokio::time::{Instant, timeout};
use zeroize::Zeroizing;

const RECEIPT_CONTEXT: &[u8] = b"holdfast/v1/promotion receipt\n";
const RECEIPT_LIFETIME_MS: u64 = 3_600_000;
/// How long to wait for the audit record of a refusal. Writing it needs the primary, which may be down.
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSED_MAX: usize = 100;

pub(super) struct FailoverService {
    pub(super) services: Arc<ServiceContext>,
    pub(super) seal: SealService,
    pub(super) promoter: Arc<Promoter>,
}

served! { failover_server::Failover for FailoverService }

impl FailoverService {
    async fn promote(&self, call: Call<v1::PromoteStandbysRequest>) -> Reply<v1::PromoteStandbysResponse> {
        let origin = call.address;
        let (caller, message) = self.services.receive_login(call, Operation::StandbyPromote);
        if let Some(error) = caller.error.clone() {
            self.record_refusal(caller, error.clone()).await;
            return Err(error.into());
        }
        let response = self.start(&caller, message, origin).await;
        let rejection = match &response {
            Err(refused) if refused.code() == Code::PermissionDenied => Rejection::NotLoggedIn(refused.to_string()),
            Err(refused) if refused.code() == Code::FailedPrecondition => Rejection::invalid(refused.to_string()),
            _ => return response,
        };
        tracing::warn!(%rejection, ?origin, "a promotion of the standbys was refused");
        self.record_refusal(caller, rejection).await;
        response
    }

    async fn start(
        &self,
        caller: &Caller,
        message: v1::PromoteStandbysRequest,
        origin: Network,
    ) -> Reply<v1::PromoteStandbysResponse> {
        let v1::PromoteStandbysRequest { current, accept_loss, without } = message;
        self.seal.verify_unseal_key(current.into_iter().map(Zeroizing::new).collect(), origin).await?;
        let location = self.services.archive.location();
        let view = self.services.view();
        let epoch = view.state.recovery().started_epoch();
        let backup =
            BackupSurvey::preview(self.promoter.disk(), &location, self.services.barrier.clone(), &view, self.services.node_id);
        let planned = async {
            let plan = self.promoter.plan(&without).await;
            let standbys = plan.as_ref().map_or_else(|refusal| &refusal.standbys, |plan| &plan.standbys);
            let loss = self.predict_audit_loss(standbys).await;
            (plan, loss)
        };
        let ((plan, loss), backup) = tokio::join!(planned, backup);
        let backup = backup.map_err(|error| Refused::fault("read the backup location", &error))?;
        let plan = plan.map_err(|refusal| {
            let sentences: Vec<String> = [refusal.why].into_iter().chain(describe_loss(&loss)).collect();
            Refused::failed_precondition(sentences.join("; "))
        })?;
        describe_loss(&loss).for_each(|warning| caller.warn(warning));
        let mut receipt = String::new();
        if accept_loss {
            let by = origin.map_or("a holder of the seal".to_owned(), |address| format!("a holder of the seal at {address}"));
            self.promoter.execute(&plan, by).await.map_err(Refused::aborted)?;
            let voters = plan.order.voters.iter().copied().filter(|id| !without.contains(id)).collect();
            let expires_at_ms = self.seal.manager.clock().now().as_ms() + RECEIPT_LIFETIME_MS;
            receipt =
                Receipt { voters, after_epoch: plan.order.after_epoch, expires_at_ms }.sign(&self.services.barrier.signer());
        }
        let is_parent_epoch = epoch <= plan.order.after_epoch;
        let received = plan.standbys.iter().map(|report| report.revision).max().unwrap_or(0);
        let (backup_revision, backup_us) = backup.usable_from(received).filter(|_| is_parent_epoch).unwrap_or_default();
        if is_parent_epoch {
            backup.warnings(received.max(backup_revision), Vec::new()).into_iter().for_each(|warning| caller.warn(warning));
        }
        let position = |report: &SurveyResponse| v1::StandbyPosition {
            node_id: report.node_id,
            revision: report.revision,
            stamp_ms: report.stamp_ms,
        };
        Ok(v1::PromoteStandbysResponse {
            node_id: plan.order.node_id,
            voters: plan.order.voters,
            standbys: plan.standbys.iter().map(position).collect(),
            unreachable: plan.unreachable,
            backup_revision,
            backup_at_ms: backup_us / 1000,
            resumed: plan.is_resumed,
            receipt,
            lost_audit_records: to_range(&loss.lost),
            backup_only_audit_records: to_range(&loss.backup_only),
        })
    }

    async fn predict_audit_loss(&self, standbys: &[SurveyResponse]) -> AuditLoss {
        let first_unarchived = self.services.view().state.areas().archive.newest().0 + 1;
        let (recent, archived) =
            tokio::join!(self.predict_unarchived_loss(standbys, first_unarchived), self.lost_archived_records(first_unarchived));
        recent.with_lost(archived)
    }

    /// The archived records that neither the backup location nor this node's disk has.
    async fn lost_archived_records(&self, first_unarchived: u64) -> Range<u64> {
        let end = first_unarchived.min(self.services.journal.first_seq());
        if end <= 1 {
            return Range::default();
        }
        match timeout(SURVEY_TIMEOUT, self.services.archive.missing_range()).await {
            Ok(Ok(missing)) => missing.start..missing.end.min(end),
            _ => 1..end,
        }
    }

    async fn predict_unarchived_loss(&self, standbys: &[SurveyResponse], first_unarchived: u64) -> AuditLoss {
        let without_backup = AuditLoss::predict(standbys, first_unarchived, &[]);
        if without_backup.is_empty() {
            return without_backup;
        }
        // A location that does not answer may have been lost with the primary.
        match timeout(SURVEY_TIMEOUT, self.services.archive.backed_up_ranges()).await {
            Ok(Ok(backed_up)) => AuditLoss::predict(standbys, first_unarchived, &backed_up),
            _ => without_backup,
        }
    }

    async fn record_refusal(&self, mut caller: Caller, rejection: Rejection) {
        caller.deadline = Instant::now() + RECORD_TIMEOUT;
        let invalid = LoginCommand::Flawed { operation: caller.operation, subject: String::new(), rejection };
        let _ =
            self.services.submit(&caller, &v1::PromoteStandbysRequest::default(), Ok(Command::Login(Box::new(invalid)))).await;
    }

    async fn progress(&self, call: Call<v1::FailoverProgressRequest>) -> Reply<v1::FailoverProgressResponse> {
        let receipt = Receipt::verify(&call.message.receipt, &self.services.barrier.signer());
        let receipt = receipt.filter(|receipt| self.seal.manager.clock().now().as_ms() < receipt.expires_at_ms);
        let receipt = receipt.ok_or_else(|| Refused::invalid_argument("the receipt is invalid or has expired: promote again"))?;
        if !receipt.voters.contains(&self.services.node_id) {
            return Err(Refused::TryOtherNode(format!(
                "node {} is not part of this promotion: use another node",
                self.services.node_id
            )));
        }
        let reports = self.promoter.reports(&receipt.voters).await;
        let (ahead, behind): (Vec<_>, Vec<_>) = reports.iter().partition(|report| report.epoch > receipt.after_epoch);
        let serves = |id: u64| {
            ahead.iter().any(|node| node.node_id == id && node.is_started && node.leader_id != 0 && !node.standbys.contains(&id))
        };
        let waiting_for: Vec<u64> = receipt.voters.iter().copied().filter(|id| !serves(*id)).collect();
        if !waiting_for.is_empty() {
            let error = behind.iter().find(|report| report.order.is_none()).map(|report| match report.error.as_str() {
                "" => format!("node {} was interrupted", report.node_id),
                why => format!("node {}: {why}", report.node_id),
            });
            return Ok(v1::FailoverProgressResponse { waiting_for, error: error.unwrap_or_default(), ..Default::default() });
        }
        let view = self.services.view();
        let revision = view.state.recovery().fork().map_or(0, |fork| fork.revision.0);
        let stamp_ms = self.fork_time_ms(revision).await.unwrap_or(0);
        Ok(v1::FailoverProgressResponse {
            epoch: view.state.epoch(),
            revision,
            stamp_ms,
            paused: paused_systems(&view.state),
            ..Default::default()
        })
    }

    /// Returns the time of the failover point. It is read from the new epoch's first record, because this node may still be
    /// fetching the earlier records.
    async fn fork_time_ms(&self, revision: u64) -> Option<u64> {
        let record = self.services.read_journal(revision + 1, 1).await.ok()?.into_iter().next()?;
        match codec::decode::<Event>(Kind::Event, Leaf::decode(&record.leaf).ok()?.detail).ok()? {
            Event::Recovery(RecoveryEvent::Recovered(recovered)) => Some(recovered.stamp.as_ms()),
            _ => None,
        }
    }
}

fn to_range(records: &Range<u64>) -> Option<v1::AuditRange> {
    (!records.is_empty()).then(|| v1::AuditRange { first_seq: records.start, last_seq: records.end - 1 })
}

fn describe_loss(loss: &AuditLoss) -> impl Iterator<Item = String> {
    let lost = to_range(&loss.lost).map(|v1::AuditRange { first_seq, last_seq }| {
        format!(
            "a promotion loses audit records {first_seq} to {last_seq}, which neither the standbys that answer nor a readable audit \
             backup or archive can provide: keep the old primary's disks for a failback"
        )
    });
    let backup_only = to_range(&loss.backup_only).map(|v1::AuditRange { first_seq, last_seq }| {
        format!("only the audit backup can provide audit records {first_seq} to {last_seq}: keep it until `holdfast audit verify` passes")
    });
    lost.into_iter().chain(backup_only)
}

/// A signed receipt that authorizes progress polls. Proving possession of the seal for each poll would be slow and rate-limited,
/// and the receipt must survive the nodes' restarts.
#[derive(Serialize, Deserialize)]
struct Receipt {
    voters: Vec<u64>,
    after_epoch: u32,
    expires_at_ms: u64,
}

impl Receipt {
    fn sign(&self, signer: &Signer) -> String {
        let json = serde_json::to_vec(self).expect("numbers always serialize");
        hex::encode(&[&signer.sign(&[RECEIPT_CONTEXT, &json].concat())[..], &json].concat())
    }

    fn verify(text: &str, signer: &Signer) -> Option<Receipt> {
        let bytes = hex::decode(text).ok()?;
        let (signature, json) = bytes.split_first_chunk()?;
        signer.public().verify(&[RECEIPT_CONTEXT, json].concat(), signature).then(|| serde_json::from_slice(json).ok())?
    }
}

fn paused_systems(state: &State) -> Vec<v1::PausedSystem> {
    let connections = state.rotation().environments().flat_map(|(environment, env)| {
        env.connections
            .values()
            .filter(|system| system.is_paused)
            .map(move |system| ("connection", environment, system.name.to_string()))
    });
    let stores = state.areas().stores.environments().flat_map(|(environment, env)| {
        env.stores.values().filter(|system| system.is_paused).map(move |system| ("store", environment, system.name.to_string()))
    });
    let all = connections.chain(stores).take(PAUSED_MAX);
    all.map(|(kind, environment, name)| v1::PausedSystem { kind: kind.to_owned(), environment: environment.to_string(), name })
        .collect()
}
