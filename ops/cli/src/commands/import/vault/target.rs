//! The client for the target Holdfast cluster, which the import writes to through its Vault-compatible API.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use proto_client::Client;
use tonic::{
    body::Body,
    codegen::{
        Service,
        http::{Request, Version, header::CONTENT_TYPE, header::RETRY_AFTER},
    },
};

use super::api::{ApiError, RawResponse, VaultApi, root_cause};
use crate::{
    exit::{Exit, Failure},
    settings::Session,
};

/// A client for the target cluster. Clones share the nodes, the current node and the warnings.
#[derive(Clone)]
pub(super) struct Target {
    nodes: Rc<[Client]>,
    /// Selects the node for the next request.
    next: Rc<Cell<usize>>,
    timeout: Duration,
    /// The environment that `secret/` maps to. `None` means the default for Vault clients.
    environment: Option<String>,
    /// The warnings from write responses, each with its path. They mean that something was stored with different semantics.
    warnings: Rc<RefCell<Vec<(String, String)>>>,
}

impl Target {
    pub(super) async fn connect(session: &Session) -> Result<Target, Failure> {
        let nodes = session.client().await?.each_node().into_iter().map(|(_, node)| node).collect();
        Ok(Target { nodes, next: Rc::default(), timeout: session.timeout, environment: None, warnings: Rc::default() })
    }

    /// Returns a client that sends `environment` as its Vault namespace.
    pub(super) fn with_environment(&self, environment: Option<&str>) -> Target {
        Target { environment: environment.map(str::to_owned), ..self.clone() }
    }

    pub(super) fn take_warnings(&self) -> Vec<(String, String)> {
        self.warnings.take()
    }

    fn collect_warnings(&self, uri: &str, reply: &RawResponse) {
        let response: serde_json::Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        let warnings = response["warnings"].as_array().into_iter().flatten().filter_map(|warning| warning.as_str());
        let path = uri.trim_start_matches("/v1/");
        self.warnings.borrow_mut().extend(warnings.map(|warning| (format!("part of {path}"), warning.to_owned())));
    }

    async fn send_to_node(&self, node: &Client, uri: &str, body: Option<Bytes>) -> Result<RawResponse, String> {
        let request = if body.is_some() { Request::post(uri) } else { Request::get(uri) };
        let request = self.environment.iter().fold(request, |request, name| request.header("x-vault-namespace", name));
        let request = request.version(Version::HTTP_2).header(CONTENT_TYPE, "application/json");
        let request = request.body(Body::new(Full::from(body.unwrap_or_default()))).map_err(|error| error.to_string())?;
        let mut service = node.service();
        std::future::poll_fn(|context| service.poll_ready(context)).await.map_err(|error| root_cause(&error))?;
        let (head, body) = service.call(request).await.map_err(|error| root_cause(&error))?.into_parts();
        let seconds = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let body = body.collect().await.map_err(|status| status.message().to_owned())?.to_bytes();
        Ok(RawResponse { code: head.status.as_u16(), retry_after: seconds.map(Duration::from_secs), body })
    }
}

impl VaultApi for Target {
    fn name(&self) -> &'static str {
        "Holdfast"
    }

    async fn send(&self, uri: &str, body: Option<Bytes>) -> Result<RawResponse, String> {
        let index = self.next.get();
        let is_write = body.is_some();
        let request = self.send_to_node(&self.nodes[index % self.nodes.len()], uri, body);
        let result = tokio::time::timeout(self.timeout, request).await;
        let result = result.unwrap_or_else(|_| Err(format!("no answer within {:?}", self.timeout)));
        if let Some(reply) = result.as_ref().ok().filter(|reply| is_write && reply.code == 200) {
            self.collect_warnings(uri, reply);
        }
        if result.as_ref().map_or(true, |reply| reply.code == 503) && self.next.get() == index {
            // Fail over to the next node.
            self.next.set(index.wrapping_add(1));
        }
        result
    }

    /// Treats 403 as fatal, so that a token without permission is not denied once for every remaining item.
    fn classify_error(&self, code: u16, why: String) -> ApiError {
        if code == 403 {
            return ApiError::Fatal(Failure::new(Exit::Denied, "Holdfast refuses it for this token", why));
        }
        ApiError::Refused(why)
    }
}
