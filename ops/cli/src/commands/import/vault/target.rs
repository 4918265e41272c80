//! The cluster that everything goes to: its nodes serve Vault's API, and keep mounts, policies and roles as that has them.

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

use super::api::{Reply, Server, Trouble, cause};
use crate::{
    exit::{Exit, Failure},
    settings::Session,
};

/// Clones ask the same nodes.
#[derive(Clone)]
pub(super) struct Target {
    nodes: Rc<[Client]>,
    /// Which of them is asked next.
    next: Rc<Cell<usize>>,
    timeout: Duration,
    /// The environment that `secret/` is; none: the one that it is for clients that name none.
    environment: Option<String>,
    /// The warnings in responses to writes, each with its path: something was stored with another meaning.
    warnings: Rc<RefCell<Vec<(String, String)>>>,
}

impl Target {
    pub(super) async fn of(session: &Session) -> Result<Target, Failure> {
        let nodes = session.client().await?.each_node().into_iter().map(|(_, node)| node).collect();
        Ok(Target { nodes, next: Rc::default(), timeout: session.timeout, environment: None, warnings: Rc::default() })
    }

    /// The same cluster, as a client sees it that names this environment.
    pub(super) fn within(&self, environment: Option<&str>) -> Target {
        Target { environment: environment.map(str::to_owned), ..self.clone() }
    }

    pub(super) fn take_warnings(&self) -> Vec<(String, String)> {
        self.warnings.take()
    }

    fn keep_warnings(&self, address: &str, reply: &Reply) {
        let response: serde_json::Value = serde_json::from_slice(&reply.body).unwrap_or_default();
        let warnings = response["warnings"].as_array().into_iter().flatten().filter_map(|warning| warning.as_str());
        let path = address.trim_start_matches("/v1/");
        self.warnings.borrow_mut().extend(warnings.map(|warning| (format!("part of {path}"), warning.to_owned())));
    }

    async fn ask_node(&self, node: &Client, address: &str, body: Option<Bytes>) -> Result<Reply, String> {
        let request = if body.is_some() { Request::post(address) } else { Request::get(address) };
        let request = self.environment.iter().fold(request, |request, name| request.header("x-vault-namespace", name));
        let request = request.version(Version::HTTP_2).header(CONTENT_TYPE, "application/json");
        let request = request.body(Body::new(Full::from(body.unwrap_or_default()))).map_err(|error| error.to_string())?;
        let mut service = node.service();
        std::future::poll_fn(|context| service.poll_ready(context)).await.map_err(|error| cause(&error))?;
        let (head, body) = service.call(request).await.map_err(|error| cause(&error))?.into_parts();
        let seconds = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let body = body.collect().await.map_err(|status| status.message().to_owned())?.to_bytes();
        Ok(Reply { code: head.status.as_u16(), retry_after: seconds.map(Duration::from_secs), body })
    }
}

impl Server for Target {
    fn name(&self) -> &'static str {
        "Holdfast"
    }

    async fn send(&self, address: &str, body: Option<Bytes>) -> Result<Reply, String> {
        let (at, is_write) = (self.next.get(), body.is_some());
        let asking = self.ask_node(&self.nodes[at % self.nodes.len()], address, body);
        let answer = tokio::time::timeout(self.timeout, asking).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {:?}", self.timeout)));
        if let Some(reply) = answer.as_ref().ok().filter(|reply| is_write && reply.code == 200) {
            self.keep_warnings(address, reply);
        }
        if answer.as_ref().map_or(true, |reply| reply.code == 503) && self.next.get() == at {
            // Another node may do better.
            self.next.set(at.wrapping_add(1));
        }
        answer
    }

    /// Whoever may not write one thing is not to be refused for each of a hundred thousand.
    fn refused(&self, code: u16, why: String) -> Trouble {
        if code == 403 {
            return Trouble::Over(Failure::new(Exit::Denied, "Holdfast refuses it for this token", why));
        }
        Trouble::Refused(why)
    }
}
