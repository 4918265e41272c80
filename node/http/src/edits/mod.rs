//! The gRPC service `Edits`: the one path that reports, previews and merges edits of configuration objects.
//!
//! It calls the object's own method, so permissions, validation and records exist once. The request path then decides the command on a copy
//! of the state (`node_services::request::Edit`), and `report` compares the two states. An update is merged into the stored object by
//! `merge`, and written whole.
//!
//! That write requires that no object of its kind was written meanwhile (`node/domain/src/decide/concurrent_edits.rs`). A dry run
//! is the real decision, so it cannot differ in permissions or validation. Nothing new is stored.
//!
//! To add a kind, list its methods in `proto/src/edits.rs`. The compiler then asks for its lookup and its restrictions, and
//! `ops/cli/e2e/test_edits.py` for a sample. The CLI's tables are in `ops/cli/src/commands/edits`.
//!
//! # Cost
//!
//! On a follower, an edit adds a `door.catch-up` record. Competing updates of one kind are merged again, and each lost round is
//! recorded as a conflict. A change of access compares all identities. A `direct` call skips that if it accepts all risks, or creates
//! an object that takes nothing away, so that a program can provision thousands.
//!
//! # Rejected alternatives
//!
//! - A header or a request field for dry runs: a node of an older release would ignore it, and apply the edit.
//! - Merge in each client: clients cannot read a sink's credentials, and most objects have no version for a conditional write.
//! - Never remove the last administrator: a compromised account could not be disabled.

mod merge;

use crate::descriptors;
use crate::edit_reports::{fields, report, schema::Schema};
use crate::in_process::{InProcess, Requester};
use crate::rest::call::Rpc;
use node_core::engine::View;
use node_domain::Rejection;
use node_services::request::{Edit, EditOutcome, ObjectKey, Oversized, ServiceContext, gated};
use prost::Message;
use prost_reflect::DynamicMessage;
use proto::edits::{OBJECTS, ObjectMethods};
use proto::v1;
use proto::v1::edits_server::{Edits, EditsServer};
use std::sync::Arc;
use tonic::codegen::http;
use tonic::metadata::MetadataValue;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

/// Maximum number of merge attempts per update. In each round, one of the competing writes succeeds.
const MERGES_MAX: usize = 32;

/// Adds the `Edits` service to `routes`, which holds the services that it calls.
pub fn with_edits(routes: Routes, services: &Arc<ServiceContext>) -> Routes {
    let service = EditsService { in_process: InProcess::new(routes.clone(), Some(services.clone())), services: services.clone() };
    routes.add_service(gated!(services.gate, EditsServer::new(service)))
}

struct EditsService {
    in_process: InProcess,
    services: Arc<ServiceContext>,
}

#[tonic::async_trait]
impl Edits for EditsService {
    async fn apply(&self, request: Request<v1::ApplyEditRequest>) -> Result<Response<v1::ApplyEditResponse>, Status> {
        let (requester, request) = self.receive(request)?;
        let object =
            ObjectMethods::edited_by(&request.method).ok_or_else(|| Status::unimplemented("this method is not an edit"))?;
        let call = find_call(&request.method)?;
        let (requester, payload) = match crate::limits::grpc::reduce(call.path(), &request.payload) {
            Some((rejection, names)) => (requester.with_rejection(rejection), names.into()),
            None => (requester, request.payload),
        };
        let message = DynamicMessage::decode(call.method.input(), payload);
        let message = message.map_err(|_| Status::invalid_argument("the payload is not a request of this method"))?;
        let edit = self.edit(object, Schema::for_kind(object.kind).extract_key(&message), request.options, None, &[]);
        let (response, warnings) = call.unary(requester.with_edit(edit.clone()), message).await?;
        let report = Some(take_report(&edit)?);
        Ok(respond(v1::ApplyEditResponse { payload: response.encode_to_vec().into(), report }, warnings))
    }

    async fn update(&self, request: Request<v1::UpdateObjectRequest>) -> Result<Response<v1::EditReport>, Status> {
        let (requester, request) = self.receive(request)?;
        let requester = requester.with_request_hash(&[&request.encode_to_vec()]);
        let (object, read, write) = find_updatable(&request.kind)?;
        let schema = Schema::for_kind(object.kind);
        let mut key = ObjectKey(request.key);
        // The read checks the permission before anything about the object is revealed, and brings this node up to date.
        let reader = requester.clone().with_request_id(uuid::Uuid::new_v4());
        let (found, _) = read.unary(reader, schema.request(&read.method, &key)).await.map_err(|mut status| {
            // The read has a different request id from the update, so its failure does not prove that no earlier attempt of the
            // update was applied.
            status.metadata_mut().remove(proto::FINAL_METADATA);
            status
        })?;
        // An entity is also found by the names of its logins.
        if let Some(name) = found.get_field_by_name("name").as_deref().and_then(prost_reflect::Value::as_str) {
            key.0.insert("name".to_owned(), name.to_owned());
        }
        for _ in 0..MERGES_MAX {
            let view = self.services.view();
            let mut message = schema.request(&write.method, &key);
            let stored = (self.services.catalog.find)(&self.services, &view.state, object.kind, &key).and_then(fields::decode);
            let stored = stored.ok_or_else(|| Rejection::not_found(object.word, schema.name(&key)));
            let merged = schema
                .check_key(&key)
                .and(stored)
                .and_then(|stored| merge::merge(&schema, &stored, &request.updates, &mut message));
            let edit = self.edit(object, key.clone(), request.options.clone(), Some(view), &request.updates);
            let response = match merged {
                Ok(()) => write.unary(requester.clone().with_edit(edit.clone()), message).await,
                // Call the write method anyway, so that it records the refusal in the journal.
                Err(rejection) => {
                    write.unary(requester.clone().with_rejection(rejection), schema.request(&write.method, &key)).await
                }
            };
            if !matches!(*edit.outcome.lock(), Some(EditOutcome::Conflict)) {
                let (response, warnings) = response?;
                let warnings = all_warnings(&response, warnings);
                return Ok(respond(take_report(&edit)?, warnings));
            }
        }
        Err(Status::aborted(format!("other requests keep changing objects of the kind {}; try again", object.word)))
    }
}

impl EditsService {
    fn receive<T>(&self, request: Request<T>) -> Result<(Requester, T), Status> {
        let (metadata, extensions, message) = request.into_parts();
        // An oversized message has been stripped down to its names, so its options are lost.
        if let Some(oversized) = extensions.get::<Oversized>() {
            return Err(crate::limits::grpc::refusal(oversized.clone()));
        }
        let (mut parts, ()) = http::Request::new(()).into_parts();
        parts.headers = metadata.into_headers();
        parts.extensions = extensions;
        Ok((self.in_process.requester(&parts).with_timeouts_of(&parts), message))
    }

    fn edit(
        &self,
        object: &'static ObjectMethods,
        key: ObjectKey,
        options: Option<v1::EditOptions>,
        merged_with: Option<Arc<View>>,
        updates: &[v1::FieldUpdate],
    ) -> Arc<Edit> {
        let services = self.services.clone();
        let subject = report::Subject { object, key, is_update: merged_with.is_some(), is_direct: false };
        Arc::new(Edit {
            options: options.unwrap_or_default(),
            is_direct: false,
            merged_with,
            only_adds_grants: !updates.is_empty() && updates.iter().all(adds_grant),
            describe: Box::new(move |transition| report::describe(&services, &subject, transition)),
            outcome: Default::default(),
        })
    }
}

fn adds_grant(update: &v1::FieldUpdate) -> bool {
    update.action() == Some(v1::FieldAction::Add) && matches!(update.field.as_str(), "grants.policies" | "grants.roles")
}

fn find_call(method: &str) -> Result<Rpc, Status> {
    descriptors::method(method).map(Rpc::new).ok_or_else(|| Status::internal(format!("the contract has no method {method}")))
}

/// Looks up an updatable object kind, with the methods that read and write it.
fn find_updatable(word: &str) -> Result<(&'static ObjectMethods, Rpc, Rpc), Status> {
    let all = || OBJECTS.iter().filter_map(|object| Some((object, object.read_and_write?)));
    let (object, (read, write)) = all().find(|(object, _)| object.word == word).ok_or_else(|| {
        let words: Vec<_> = all().map(|(object, _)| object.word).collect();
        Status::invalid_argument(format!("unknown kind of object; expected one of: {}", words.join(", ")))
    })?;
    Ok((object, find_call(read)?, find_call(write)?))
}

fn take_report(edit: &Edit) -> Result<v1::EditReport, Status> {
    let Some(EditOutcome::Reported(report)) = edit.outcome.lock().take() else {
        return Err(Status::internal("the method has not submitted an edit"));
    };
    let outcome = if report.applied {
        "applied"
    } else if edit.options.dry_run {
        "dry-run"
    } else {
        "unconfirmed"
    };
    let risky = if report.risks.is_empty() { "no" } else { "yes" };
    metrics::counter!("holdfast_edits_total", "outcome" => outcome, "risky" => risky).increment(1);
    Ok(*report)
}

/// Combines the warnings from the response's metadata with those in its fields, because an update does not return the response
/// itself.
fn all_warnings(response: &DynamicMessage, mut warnings: Vec<String>) -> Vec<String> {
    let listed = response.get_field_by_name("warnings");
    let listed = listed.as_deref().and_then(prost_reflect::Value::as_list).unwrap_or_default();
    warnings.extend(listed.iter().filter_map(|warning| warning.as_str().map(str::to_owned)));
    warnings.extend(crate::rest::warnings::in_fields(response, ""));
    warnings
}

fn respond<T>(message: T, warnings: Vec<String>) -> Response<T> {
    let mut response = Response::new(message);
    for warning in warnings {
        response.metadata_mut().append_bin(proto::WARNING_METADATA, MetadataValue::from_bytes(warning.as_bytes()));
    }
    response
}
