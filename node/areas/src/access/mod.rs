//! The access inventory: who can access what, through which policies, and under which conditions.
//!
//! A *holder* is anything that has permissions, such as a user, machine, login role or token. `holders` represents each by the
//! token that it has, or would get at its next login. `path_access` passes that token to the evaluator that decides real
//! requests, so no authorization rule is repeated here.
//!
//! For queries about the past, `selection` picks the audit records that change access, `replay` applies them on top of a
//! `baseline` (a saved earlier state), and `timeline` tracks the period in which each inventory entry was valid.
//!
//! Posture and approvals use `holders` and `rules`. For the report of an edit, `changes` compares the holders before and after
//! it.

mod baseline;
mod baseline_task;
pub(crate) mod changes;
pub(crate) mod holders;
mod metrics;
mod path_access;
mod permissions;
mod proxies;
mod query;
mod records;
mod remaining_admins;
mod replay;
mod routes;
pub(crate) mod rules;
mod scoped_rules;
mod selection;
mod service;
mod timeline;

use crate::feature::{BackgroundTask, Feature, FeatureContext};
use node_services::prometheus::Metric;
use node_services::request::gated;
use node_services::request::grpc::Routes;
use proto::v1::access_inventory_server::AccessInventoryServer;
use service::AccessService;

pub(crate) struct AccessInventory(AccessService, FeatureContext);

impl Feature for AccessInventory {
    fn new(context: &FeatureContext) -> AccessInventory {
        AccessInventory(AccessService::new(context.services.clone()), context.clone())
    }

    fn metrics() -> &'static [Metric] {
        metrics::METRICS
    }

    fn tasks(&self) -> Vec<BackgroundTask> {
        vec![Box::pin(baseline_task::run(self.1.clone()))]
    }

    fn grpc_routes(&self, routes: Routes) -> Routes {
        routes.add_service(gated!(self.0.services.gate, AccessInventoryServer::new(self.0.clone())))
    }
}

fn strings(items: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    items.into_iter().map(|item| item.to_string()).collect()
}
