//! The built-in gRPC services. Each handler parses its request, submits it through the [`ServiceContext`], and responds from the
//! view that contains the outcome. New features are in `node-areas`.

mod activity;
pub mod admin_requests;
pub(crate) mod alerts;
pub mod audit;
mod changes;
pub(crate) mod cluster;
pub mod convert;
pub mod cursor;
mod deny_rules;
pub(crate) mod environments;
mod failover;
mod feature_requests;
mod fields;
pub mod identity;
pub(crate) mod keys;
pub mod known_values;
pub(crate) mod leases;
pub mod leavers;
pub(crate) mod listing;
pub mod objects;
pub mod people;
pub mod pki;
pub(crate) mod policies;
pub mod policy_rules;
pub(crate) mod policy_simulation;
mod policy_upgrade;
pub(crate) mod promotions;
pub(crate) mod read;
mod read_folders;
pub(crate) mod restore;
pub mod rotation;
pub mod seal;
pub mod secrets;
pub(crate) mod snapshots;
pub mod tokens;
mod transfers;
pub mod transit;
pub mod value_rules;
pub mod warnings;
pub(crate) mod watch;
pub mod write;
mod write_checks;

use crate::health::Health;
use crate::request::grpc::Routes;
use crate::request::{ServiceContext, gated, sized};
use node_core::backups::BackupManager;
use node_core::failover::Promoter;
use node_core::members::liveness::Outages;
use node_core::seal::Rotation;
use proto::v1;
use raft::Replica;
use std::sync::Arc;

/// The dependencies of the client services.
pub struct Services {
    pub context: Arc<ServiceContext>,
    pub replica: Replica,
    pub seal: seal::SealService,
    pub rotation: Arc<Rotation>,
    pub health: Arc<Health>,
    pub outages: Arc<Outages>,
    pub backup: Arc<BackupManager>,
}

impl Services {
    /// Builds all gRPC routes. All but the failover, cluster and seal services reject calls while the gate is closed.
    pub fn routes(self, promoter: Arc<Promoter>) -> Routes {
        let Services { context: services, replica, seal, rotation, backup, health, outages } = self;
        let snapshots = snapshots::SnapshotsService { services: services.clone(), manager: backup.clone() };
        let settings = backup.settings.clone();
        let keys = keys::KeysService { services: services.clone(), rotation, seal: seal.clone(), backups: backup };
        let cluster = cluster::ClusterService {
            services: services.clone(),
            replica,
            health,
            outages,
            promoter: promoter.clone(),
            settings,
        };
        let failover = failover::FailoverService { services: services.clone(), seal: seal.clone(), promoter };
        area_routes(&services)
            .add_service(v1::failover_server::FailoverServer::new(failover))
            .add_service(gated!(services.gate, v1::snapshots_server::SnapshotsServer::new(snapshots)))
            .add_service(sized!(v1::cluster_server::ClusterServer::new(cluster)))
            .add_service(gated!(services.gate, v1::keys_server::KeysServer::new(keys)))
            .add_service(v1::seal_server::SealServer::new(seal))
    }
}

/// Registers services that need only the `ServiceContext`, each in its generated gRPC server.
macro_rules! services {
    ($services:ident; $($module:ident::$server:ident: $service:path,)*) => {
        Routes::default()$(.add_service(gated!($services.gate, v1::$module::$server::new($service($services.clone())))))*
    };
}

/// The routes of the built-in feature areas.
fn area_routes(services: &Arc<ServiceContext>) -> Routes {
    services! { services;
        secrets_server::SecretsServer: secrets::SecretsService,
        environments_server::EnvironmentsServer: environments::EnvironmentsService,
        tokens_server::TokensServer: tokens::TokensService,
        policies_server::PoliciesServer: policies::PoliciesService,
        roles_server::RolesServer: policies::RolesService,
        login_server::LoginServer: identity::LoginService,
        users_server::UsersServer: identity::UsersService,
        machines_server::MachinesServer: identity::MachinesService,
        invitations_server::InvitationsServer: identity::InvitationsService,
        wrapping_server::WrappingServer: identity::WrappingService,
        cert_roles_server::CertRolesServer: identity::CertRolesService,
        issuers_server::IssuersServer: identity::IssuersService,
        audit_server::AuditServer: audit::AuditService,
        alerts_server::AlertsServer: alerts::AlertsService,
        promotions_server::PromotionsServer: promotions::PromotionsService,
        transfers_server::TransfersServer: transfers::TransfersService,
        changes_server::ChangesServer: changes::ChangesService,
        value_rules_server::ValueRulesServer: value_rules::ValueRulesService,
        connections_server::ConnectionsServer: rotation::ConnectionsService,
        schedules_server::SchedulesServer: rotation::SchedulesService,
        credentials_server::CredentialsServer: leases::CredentialsService,
        leases_server::LeasesServer: leases::LeasesService,
        rotations_server::RotationsServer: rotation::RotationsService,
        transit_server::TransitServer: transit::TransitService,
        pki_server::PkiServer: pki::PkiService,
    }
}
