//! The gRPC service `Branches`, and the health indicator `failback`.
//!
//! A branch consists of the audit records that an old primary wrote but that its promoted standbys never received.

use crate::feature::{Feature, FeatureContext};
use node_core::archive::{BRANCH_HEAD, BranchReader};
use node_core::fencing::signed_succession;
use node_core::repair::records::missing_before;
use node_core::restore::{ChangeList, Loss};
use node_core::status::Refused;
use node_domain::command::SystemCommand;
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::recovery::{BRANCHES, Failback, RecoveryCommand, RecoverySystemCommand};
use node_domain::{Command, State};
use node_services::health::Indicator;
use node_services::health::indicators::warn;
use node_services::request::grpc::Routes;
use node_services::request::{Call, Reply, ServiceContext, gated, served};
use proto::v1;
use proto::v1::branches_server::BranchesServer;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

const RECORD_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Branches(Arc<ServiceContext>);

impl Feature for Branches {
    fn new(context: &FeatureContext) -> Branches {
        Branches(context.services.clone())
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        let services = &self.0;
        let service = BranchesService { services: services.clone(), verifying: Mutex::new(()) };
        routes.add_service(gated!(services.gate, BranchesServer::new(service)))
    }

    fn indicators(&self, state: &State, _now: Stamp) -> Vec<Indicator> {
        let text = "the old primary may still run: use `holdfast cluster rejoin` on its machines, or close its branch";
        let is_open = state.recovery().failbacks().iter().any(|failback| failback.stopped_at().is_none());
        is_open.then(|| warn("failback", text.to_owned())).into_iter().collect()
    }
}

struct BranchesService {
    services: Arc<ServiceContext>,
    /// One branch is read at a time, which bounds the memory.
    verifying: Mutex<()>,
}

served! { branches_server::Branches for BranchesService }

impl BranchesService {
    async fn list(&self, call: Call<v1::ListBranchesRequest>) -> Reply<v1::ListBranchesResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditHead);
        let command = Command::Audit { operation: caller.operation, subject: BRANCHES.to_owned() };
        let committed = self.services.submit(&caller, &message, Ok(command)).await?;
        let succession = signed_succession(self.services.forwarder.published(), &self.services.barrier).into();
        let mut branches: Vec<v1::Branch> =
            committed.view.state.recovery().failbacks().iter().map(|failback| to_proto(failback)).collect();
        // The standbys may have been promoted before they had fetched the journal. The old nodes then have the only copies.
        if let Some(missing) = missing_before(self.services.journal.first_seq(), &committed.view.state) {
            for branch in &mut branches {
                branch.export_after = branch.export_after.min(missing.start - 1);
            }
            caller.warn(format!(
                "this node lacks audit records before record {}, which a failback uploads too: keep the old data directories until \
                 `holdfast cluster standby branches` no longer shows this warning",
                missing.end
            ));
        }
        Ok(v1::ListBranchesResponse { branches, succession })
    }

    async fn upload(&self, call: Call<v1::UploadBranchRequest>) -> Reply<v1::UploadBranchResponse> {
        let (caller, message) = self.services.receive(call, Operation::BranchUpload);
        self.services.submit(&caller, &message, Ok(Command::Recovery(Box::new(RecoveryCommand::UploadBranch)))).await?;
        if message.file != BRANCH_HEAD {
            self.services.archive.put_branch_file(message.node_id, &message.file, message.backup).await?;
            return Ok(v1::UploadBranchResponse { branch: None });
        }
        let _guard = self.verifying.lock().await;
        let branch = self.services.archive.check_branch(message.node_id, &message.backup).await?;
        let epoch = branch.epoch;
        let keep = Command::System(Box::new(SystemCommand::Recovery(RecoverySystemCommand::KeepBranch(branch))));
        let (decided, view) =
            self.services.engine.submit_system("failback", keep, RECORD_TIMEOUT).await.map_err(Refused::Submit)?;
        decided.answer?;
        Ok(v1::UploadBranchResponse { branch: Some(to_proto(find(&view.state, epoch)?)) })
    }

    async fn verify(&self, call: Call<v1::BranchRequest>) -> Reply<v1::VerifyBranchResponse> {
        let (caller, message) = self.services.receive(call, Operation::AuditQuery);
        let command = Command::Audit { operation: caller.operation, subject: BRANCHES.to_owned() };
        let view = self.services.submit(&caller, &message, Ok(command)).await?.view;
        let failback = find(&view.state, message.epoch)?;
        let mut loss = Loss::default();
        if let Some(branch) = &failback.branch {
            let _guard = self.verifying.lock().await;
            let mut reader = BranchReader::new(&self.services.archive, &failback.failover, branch).await?;
            while let Some(block) = reader.next().await? {
                let view = view.clone();
                let noted = raft::offload(move || {
                    block.leaves.iter().for_each(|leaf| loss.note_unreplicated(&view.state, leaf));
                    loss
                });
                loss = noted.await.map_err(|error| Refused::fault("list the changes of the branch", &error))?;
            }
        }
        let revocations = changes(&loss.to_review);
        let writes = changes(&loss.lost);
        let listed: u64 = revocations.iter().chain(&writes).map(|change| change.count).sum();
        let unlisted = loss.to_review.count + loss.lost.count + loss.unreadable_records - listed;
        Ok(v1::VerifyBranchResponse { branch: Some(to_proto(failback)), revocations, writes, unlisted })
    }

    async fn close(&self, call: Call<v1::BranchRequest>) -> Reply<v1::Branch> {
        let (caller, message) = self.services.receive_change(call, Operation::BranchClose);
        let command = Command::Recovery(Box::new(RecoveryCommand::CloseBranch { epoch: message.epoch }));
        let committed = self.services.submit(&caller, &message, Ok(command)).await?;
        find(&committed.view.state, message.epoch).map(to_proto)
    }
}

fn find(state: &State, epoch: u32) -> Reply<&Failback> {
    state.recovery().failback_from(epoch).ok_or_else(|| Refused::not_found(format!("no promotion has replaced epoch {epoch}")))
}

fn to_proto(failback: &Failback) -> v1::Branch {
    let failover = &failback.failover;
    let branch = failback.branch.as_ref();
    v1::Branch {
        epoch: failover.parent,
        successor: failover.epoch,
        export_after: failover.committed.revision.0,
        after: branch.map_or(failover.fork.revision, |branch| branch.after).0,
        last: branch.map_or(failover.fork, |branch| branch.head).revision.0,
        chain: branch.map(|branch| branch.head.chain.to_vec()).unwrap_or_default().into(),
        stamp_ms: branch.map_or(0, |branch| branch.stamp.as_ms()),
        nodes: failback.nodes.iter().copied().collect(),
        missing_nodes: branch
            .iter()
            .flat_map(|branch| &branch.voters)
            .copied()
            .filter(|id| !failback.nodes.contains(id))
            .collect(),
        complete: failback.is_complete(),
        closed_at_ms: failback.closed.map_or(0, |closed| closed.as_ms()),
    }
}

fn changes(list: &ChangeList) -> Vec<v1::BranchChange> {
    let converted = list.changes().map(|change| v1::BranchChange {
        operation: change.operation.to_owned(),
        environment: change.environment.clone(),
        subject: change.subject.clone(),
        count: change.count,
        version: change.version,
        seq: change.seq,
        stamp_ms: change.stamp_us / 1000,
    });
    converted.collect()
}
