//! Azure Key Vault, against the strict fake.

use node_adapters::stores::{ErrorKind, StoreKind};
use serde_json::json;

use super::cases::{self, names, put, round_trip, text};
use super::faults;
use super::server::{Pairs, Server, file};

#[tokio::test]
async fn azure_conforms() {
    let server = Server::start(StoreKind::Azure, &[]).unwrap();
    let store = server.client();
    cases::run_all(server.kind, &store).await;
    faults::run_all(&server, &store).await;
    let operations = [
        ("GetSecrets", "readMetadata/action"),
        ("GetSecret", "getSecret/action"),
        ("SetSecret", "setSecret/action"),
        ("UpdateSecret", "update/action"),
        ("RecoverDeletedSecret", "recover/action"),
        ("DeleteSecret", "delete"),
    ];
    faults::a_check_names_each_denied_permission(&server, &operations).await;
    faults::calls_share_one_login_and_repeat_it_once(&server, &server.client(), 1).await;
    each_login_method_works(&server).await;
    a_link_to_another_address_is_not_followed(&server).await;

    put(&store, "Mixed-Case", "x", None).await;
    assert_eq!(
        (names(&store, "mixed").await, text(&store, "mixed-case", None).await),
        (vec!["Mixed-Case".into()], Some("x".into()))
    );
}

#[tokio::test]
async fn a_private_ca_is_trusted_only_when_it_is_named() {
    let server = Server::start(StoreKind::Azure, &["--tls"]).unwrap();
    let error = server.client().describe("x").await.unwrap_err();
    assert!(error.kind == ErrorKind::Unavailable && error.message.contains("--remote-ca"), "{error}");
    let ca = std::fs::read_to_string(server.property("ca_file")).unwrap();
    round_trip(&server.client_with(&[("ca-cert", &ca)], server.credential()), "over-tls").await;
}

async fn each_login_method_works(server: &Server) {
    // As `az ad sp create-for-rbac` prints it.
    let principal = json!({ "appId": server.property("client_id"), "password": server.property("client_secret"), "tenant": server.property("tenant_id") });
    round_trip(&server.client_with(&[], principal), "principal").await;
    let (_jwt, jwt) = file(server.property("federated_token"));
    let tenant = ("AZURE_TENANT_ID", server.property("tenant_id"));
    let client = ("AZURE_CLIENT_ID", server.property("client_id"));
    let app_service =
        [("IDENTITY_ENDPOINT", server.property("identity_endpoint")), ("IDENTITY_HEADER", server.property("identity_header"))];
    let methods: [(&str, Pairs<'_>); 3] = [
        ("Token", &[("AZURE_FEDERATED_TOKEN_FILE", &jwt), tenant, client]),
        ("AppServiceIdentity", &app_service),
        ("InstanceIdentity", &[]),
    ];
    for (operation, variables) in methods {
        server.reset().await;
        round_trip(&server.node_client(&[], variables), operation).await;
        assert_eq!(server.reset().await[0]["operation"], operation);
    }
}

async fn a_link_to_another_address_is_not_followed(server: &Server) {
    let other = Server::start(StoreKind::Azure, &[]).unwrap();
    let all = names(&server.client(), "").await;
    assert!(all.len() > 25, "the list has several pages");
    server.inject(json!({ "kind": "foreign_link", "value": other.property("endpoint") })).await;
    assert_eq!(names(&server.client(), "").await, all);
    assert!(other.reset().await.is_empty());
    server.reset().await;
}
