//! Checks that cover every route of the gRPC, REST and Vault APIs.
//!
//! Methods and fields come from the protobuf descriptors, and REST routes from the node's OpenAPI document, so new ones are
//! covered automatically. The Vault API has no machine-readable description, so its routes are listed in `vault_routes.txt`.

mod denials;
mod invalid_paths;
mod limits;
mod wire;

use cluster_tests::processes::ProcessCluster;
use prost_reflect::{DescriptorPool, MethodDescriptor};
use serde_json::{Value, json};
use wire::Caller;

/// A REST operation.
struct RestRoute {
    verb: String,
    /// The path template, with `{name}` for each parameter.
    path: String,
    method: MethodDescriptor,
    /// The field names of the JSON body, or `None` if the route has no body.
    members: Option<Vec<String>>,
}

/// A line of `vault_routes.txt`.
struct VaultRoute {
    verb: String,
    path: String,
    /// The operation that a denial is recorded as, or `open` if the route needs no permission.
    operation: String,
    body: String,
}

/// All gRPC methods except the client-streaming ones.
fn methods() -> Vec<MethodDescriptor> {
    let pool = DescriptorPool::decode(proto::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|service| service.package_name() == "holdfast.v1");
    services.flat_map(|service| service.methods().collect::<Vec<_>>()).filter(|method| !method.is_client_streaming()).collect()
}

/// The method's name with its service, such as `Secrets.Put`.
fn name_of(method: &MethodDescriptor) -> String {
    format!("{}.{}", method.parent_service().name(), method.name())
}

async fn rest_routes(caller: &Caller) -> Vec<RestRoute> {
    let document: Value = serde_json::from_str(&caller.http("GET", "/api/openapi.json", Vec::new()).await.text).unwrap();
    let methods = methods();
    let mut routes = Vec::new();
    for (path, verbs) in document["paths"].as_object().unwrap() {
        for (verb, operation) in verbs.as_object().unwrap() {
            let id = operation["operationId"].as_str().unwrap();
            let find_method = |id: &str| methods.iter().find(|method| name_of(method).replace('.', "") == id);
            // The two routes for the caller's own token share their methods with others, and need no permission.
            let Some(method) = find_method(id) else {
                assert!(path.contains("/tokens/self"), "{id} is not a gRPC method");
                continue;
            };
            let schema = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
            let members = schema.map(|schema| {
                let properties = document.pointer(&schema[1..]).unwrap()["properties"].as_object();
                properties.iter().flat_map(|properties| properties.keys().cloned()).collect()
            });
            let path = format!("/api/v1{}", path.trim_start_matches("/api/v1"));
            routes.push(RestRoute { verb: verb.to_uppercase(), path, method: method.clone(), members });
        }
    }
    // `Edits.Apply` has no route: REST expresses it through the query parameters of each edit.
    let routed = methods.iter().filter(|method| name_of(method) != "Edits.Apply");
    assert_eq!(routes.len(), routed.count(), "every method has one route");
    routes
}

fn vault_routes() -> Vec<VaultRoute> {
    let route = |line: &str| {
        let mut words = line.split_whitespace().map(str::to_owned);
        let mut next = || words.next().unwrap();
        VaultRoute { verb: next(), path: format!("/v1/{}", next()), operation: next(), body: words.collect::<Vec<_>>().join(" ") }
    };
    read_fixture("vault_routes.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(route).collect()
}

fn read_fixture(name: &str) -> String {
    std::fs::read_to_string(format!("{}/tests/it/http/every_route/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Starts a node with the mounts that `vault_routes.txt` uses, and returns a caller with the root token.
async fn start(cluster: &mut ProcessCluster) -> Caller {
    cluster.start_all();
    cluster.ready().await;
    let root = Caller::new(cluster, cluster.root_token().expose()).await;
    let engines = [("plain", "kv"), ("transit", "transit"), ("ssh", "ssh"), ("pki", "pki")];
    let engines = engines.map(|(path, kind)| (format!("mounts/{path}"), kind));
    let logins = ["ldap", "oidc"].map(|kind| (format!("auth/{kind}"), kind));
    for (path, kind) in engines.into_iter().chain(logins) {
        let response = root.http("POST", &format!("/v1/sys/{path}"), json!({ "type": kind }).to_string().into()).await;
        assert!(response.status < 300, "{path}: {response:?}");
    }
    root
}
