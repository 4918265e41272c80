//! Features of the server, one folder each: handlers, background tasks, health indicators and metrics.
//!
//! To add one, copy `ssh`, implement `Feature`, and add it to `FEATURES` below: `ops/docs/develop/new-area.md`.
//!
//! # Optional parts of an area
//!
//! | if the area has | add |
//! |---|---|
//! | an operation that needs a second permission, or one that its record does not name | an arm in `node/domain/src/review/needs.rs`, so that an access review keeps that permission |
//! | items that their owner can see or revoke without a permission | an arm in `permit_retry` in `node/domain/src/decide/areas/mod.rs`, and a name in `node/domain/src/replay/permission.rs` |
//! | data encrypted with an environment's key | that data in `sealed_by`, so that the key is retained, and a task that re-encrypts it after a key rotation, like `ssh/tasks.rs` |
//! | paths in the Vault API | the requests that its capabilities stand for, in `node/domain/src/state/acl/routes.rs` |
//! | alerts | a kind at the end of the list in `node/domain/src/guard/alert.rs`, and its trigger in `node/domain/src/decide/guard/event_alerts.rs` |
//! | settings | a file in `node/core/src/config`, a table in `Config`, and a field in `FeatureContext` |
//! | strings over 32 KiB, or lists of more than 1,024 items | an arm in `bytes_max` or `items_max` in `node/http/src/limits.rs` |
//! | messages that contain secrets | their names in `proto/build.rs` and `proto/src/redacted.rs`, so that they cannot be printed |
//! | a new duration field `…_ms` | its name in the test of `node/http/src/rest/json_mapping.rs` |
//! | names that a shell should complete | an arm in `with_completer` in `ops/cli/src/completion.rs` |
//! | names that callers choose | its operations in `NAMING` in `node/domain/tests/it/spec/matrix/new_names.rs` |
//! | stored data | a file in `ops/released/areas`, and its name in `ops/released/cluster.sh` |
//! | its own capability | a variant in `node/domain/src/policy/capability.rs` |
//!
//! # This crate never
//! decides anything (that is `node-domain`), keeps state that must survive a restart, or depends on the HTTP APIs in `node-http`.

mod access;
mod administration;
mod audit_streams;
mod branches;
mod break_glass;
mod changes;
#[cfg(test)]
mod closed_set_tests;
mod derived_token;
mod entities;
mod exposures;
mod feature;
mod lifecycle;
mod lockout;
mod objects;
mod offboarding;
mod pipelines;
mod posture;
mod proofs;
mod protection;
mod proxies;
mod reviews;
mod scan;
mod scim;
mod seals;
mod ssh;
mod stored;
mod stores;
pub mod web;

use axum::Router;
use axum::http::HeaderMap;
use feature::Feature;
pub use feature::{BackgroundTask, FeatureContext, NodeParts};
use node_domain::State;
use node_domain::ids::Stamp;
use node_services::health::{Indicator, IndicatorSource};
use node_services::prometheus::Metric;
use node_services::request::grpc::Routes;
pub use objects::OBJECT_CATALOG;
pub use proofs::load_witnesses;

/// Every feature.
const FEATURES: &[Registration] = &[
    register::<ssh::Ssh>(),
    register::<web::Web>(),
    register::<scan::Scan>(),
    register::<break_glass::BreakGlass>(),
    register::<pipelines::Pipelines>(),
    register::<audit_streams::AuditStreams>(),
    register::<posture::Posture>(),
    register::<protection::Protection>(),
    register::<proofs::Proofs>(),
    register::<stores::Stores>(),
    register::<seals::Seals>(),
    register::<entities::Entities>(),
    register::<offboarding::Offboarding>(),
    register::<administration::Administration>(),
    register::<exposures::Exposures>(),
    register::<changes::Changes>(),
    register::<access::AccessInventory>(),
    register::<lockout::Lockout>(),
    register::<lifecycle::Lifecycle>(),
    register::<branches::Branches>(),
    register::<reviews::Reviews>(),
    register::<scim::Scim>(),
    register::<proxies::Proxies>(),
];

/// The metrics of all features.
pub fn metrics() -> Vec<&'static Metric> {
    FEATURES.iter().flat_map(|feature| (feature.metrics)()).collect()
}

/// The features of one running node.
pub struct Features(Vec<Box<dyn Feature>>);

impl Features {
    /// Creates all features.
    pub fn new(context: &FeatureContext) -> Features {
        Features(FEATURES.iter().map(|feature| (feature.new)(context)).collect())
    }

    /// Passes the features the node components that are created after them. Called once, before the node serves clients.
    pub fn attach(&self, parts: &NodeParts) {
        self.0.iter().for_each(|feature| feature.attach(parts));
    }

    /// Adds their gRPC services to `routes`.
    pub fn grpc_routes(&self, routes: Routes) -> Routes {
        self.0.iter().fold(routes, |routes, feature| feature.grpc_routes(routes))
    }

    /// Their routes for plain HTTP.
    pub fn http_routes(&self) -> Router {
        self.0.iter().fold(Router::new(), |router, feature| router.merge(feature.http_routes()))
    }

    /// Lets each feature convert its own kind of credential into a token header, before the request is authenticated.
    pub fn authenticate(&self, headers: &mut HeaderMap) {
        for feature in &self.0 {
            feature.authenticate(headers);
        }
    }

    /// Their background tasks, for the caller to run.
    pub fn tasks(&self) -> Vec<BackgroundTask> {
        self.0.iter().flat_map(|feature| feature.tasks()).collect()
    }
}

impl IndicatorSource for Features {
    fn indicators(&self, state: &State, now: Stamp) -> Vec<Indicator> {
        self.0.iter().flat_map(|feature| feature.indicators(state, now)).collect()
    }
}

/// The functions of a feature that need no instance.
struct Registration {
    new: fn(&FeatureContext) -> Box<dyn Feature>,
    metrics: fn() -> &'static [Metric],
}

const fn register<F: Feature>() -> Registration {
    Registration { new: |context| Box::new(F::new(context)), metrics: F::metrics }
}
