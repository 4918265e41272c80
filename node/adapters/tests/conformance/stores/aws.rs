//! AWS Secrets Manager, against the strict fake.

use node_adapters::stores::{ErrorKind, StoreKind};
use reqwest::Method;
use serde_json::json;

use super::cases::{self, current, put, round_trip, text, write};
use super::faults;
use super::server::{Pairs, Server, file};

#[tokio::test]
async fn aws_conforms() {
    let server = Server::start(StoreKind::Aws, &[]).unwrap();
    let store = server.client();
    cases::run_all(server.kind, &store).await;
    faults::run_all(&server, &store).await;
    let actions = [
        "ListSecrets",
        "DescribeSecret",
        "GetSecretValue",
        "ListSecretVersionIds",
        "CreateSecret",
        "PutSecretValue",
        "UpdateSecretVersionStage",
        "RestoreSecret",
        "TagResource",
        "DeleteSecret",
    ];
    faults::a_check_names_each_denied_permission(&server, &actions.map(|action| (action, action))).await;
    a_role_is_assumed_across_accounts(&server).await;
    each_source_of_the_credential_chain_works(&server).await;
    new_secrets_get_the_kms_key(&server).await;
    the_store_rotates_once_per_request(&server).await;
}

async fn a_role_is_assumed_across_accounts(server: &Server) {
    // As `aws iam create-access-key` names them.
    let keys = json!({ "AccessKeyId": server.property("other_access_key_id"), "SecretAccessKey": server.property("other_secret_access_key") });
    let role = ("role", server.property("role_arn"));
    assert_eq!(server.client_with(&[], keys.clone()).describe("x").await.unwrap_err().kind, ErrorKind::Denied);
    assert_eq!(server.client_with(&[role], keys.clone()).describe("x").await.unwrap_err().kind, ErrorKind::Unauthenticated);
    let store = server.client_with(&[role, ("external-id", server.property("external_id"))], keys);
    faults::calls_share_one_login_and_repeat_it_once(server, &store, 1).await;
    round_trip(&store, "assumed").await;
}

async fn each_source_of_the_credential_chain_works(server: &Server) {
    let id = server.property("access_key_id");
    let secret = server.property("secret_access_key");
    let (_jwt, jwt) = file(&format!("{}\n", server.property("web_identity_token")));
    let (_authorization, authorization) = file(server.property("container_authorization_token"));
    let (_profiles, profiles) = file(&format!(
        "\u{feff}[default]\r\naws_access_key_id = wrong\r\n\r\n[ sync ]\r\n# aws_access_key_id = old\r\n\
         aws_access_key_id={id}\r\naws_secret_access_key = {secret}\r\n[sso]\r\nsso_session = x\r\n"
    ));
    let container = ("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.property("container_credentials_uri"));
    let sources: [(Pairs<'_>, usize); 5] = [
        (&[("AWS_ACCESS_KEY_ID", id), ("AWS_SECRET_ACCESS_KEY", secret)], 0),
        (&[("AWS_WEB_IDENTITY_TOKEN_FILE", &jwt), ("AWS_ROLE_ARN", server.property("role_arn"))], 1),
        (&[("AWS_SHARED_CREDENTIALS_FILE", &profiles), ("AWS_PROFILE", "sync")], 0),
        (&[container, ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &authorization)], 1),
        (&[], 3),
    ];
    for (index, (variables, logins)) in sources.into_iter().enumerate() {
        server.reset().await;
        round_trip(&server.node_client(&[], variables), &format!("chain-{index}")).await;
        assert_eq!(server.reset().await.iter().filter(|request| request["access"] == "login").count(), logins, "{variables:?}");
    }
    let unusable: [Pairs<'_>; 2] =
        [&[("AWS_SHARED_CREDENTIALS_FILE", &profiles), ("AWS_PROFILE", "sso")], &[("AWS_EC2_METADATA_DISABLED", "true")]];
    for variables in unusable {
        assert_eq!(server.node_client(&[], variables).describe("x").await.unwrap_err().kind, ErrorKind::Unauthenticated);
        assert!(server.reset().await.is_empty(), "{variables:?} fell through to another identity");
    }
}

async fn new_secrets_get_the_kms_key(server: &Server) {
    round_trip(&server.client_with(&[("kms-key", "alias/app")], server.credential()), "encrypted").await;
    assert_eq!(server.control(Method::GET, "secrets", json!({})).await["encrypted"]["metadata"]["KmsKeyId"], "alias/app");
}

async fn the_store_rotates_once_per_request(server: &Server) {
    let store = server.client();
    let first = put(&store, "rotated", "initial", None).await;
    assert!(store.rotate("rotated", &first, "a").await.unwrap_err().message.contains("rotation is not enabled"));
    server.control(Method::POST, "rotation", json!({ "name": "rotated" })).await;
    assert!(store.describe("rotated").await.unwrap().is_rotated_by_store);
    assert_eq!(write(&store, "rotated", b"pushed", Some(&first)).await.unwrap_err().kind, ErrorKind::Invalid);

    server.reset().await;
    for _ in 0..2 {
        store.rotate("rotated", &first, "a").await.unwrap();
    }
    server.control(Method::POST, "clock", json!({ "advance": 5 })).await;
    let second = current(&store, "rotated").await.unwrap();
    assert!(second != first && text(&store, "rotated", None).await.unwrap() != "initial");
    store.rotate("rotated", &first, "b").await.unwrap();
    assert_eq!(server.reset().await.iter().filter(|request| request["operation"] == "RotateSecret").count(), 1);

    server.inject(json!({ "kind": "stuck_rotation" })).await;
    store.rotate("rotated", &second, "c").await.unwrap();
    assert!(store.rotate("rotated", &second, "d").await.unwrap_err().message.contains("AWSPENDING"));
    server.reset().await;
}
