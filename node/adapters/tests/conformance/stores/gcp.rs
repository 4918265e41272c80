//! Google Secret Manager, against the strict fake.

use node_adapters::stores::{ErrorKind, StoreKind};
use serde_json::json;

use super::cases::{self, current, names, put, round_trip, text};
use super::faults;
use super::server::{Server, Store, connect, file};

#[tokio::test]
async fn gcp_conforms() {
    let server = Server::start(StoreKind::Gcp, &[]).unwrap();
    let store = server.client();
    cases::run_all(server.kind, &store).await;
    faults::run_all(&server, &store).await;
    let operations = [
        ("ListSecrets", "secrets.list"),
        ("GetSecret", "secrets.get"),
        ("CreateSecret", "secrets.create"),
        ("UpdateSecret", "secrets.update"),
        ("ListSecretVersions", "versions.list"),
        ("GetSecretVersion", "versions.get"),
        ("AccessSecretVersion", "versions.access"),
        ("AddSecretVersion", "versions.add"),
        ("DestroySecretVersion", "versions.destroy"),
    ];
    faults::a_check_names_each_denied_permission(&server, &operations).await;
    faults::calls_share_one_login_and_repeat_it_once(&server, &server.client(), 1).await;
    each_login_method_works(&server).await;
    a_stored_credential_names_no_file_and_no_other_address(&server);
    a_lagging_alias_and_a_damaged_value_are_noticed(&server, &store).await;

    let regional = server.client_with(&[("region", server.property("location"))], server.credential());
    round_trip(&regional, "regional").await;
    assert_eq!((names(&regional, "").await, current(&store, "regional").await), (vec!["regional".to_owned()], None));
}

async fn each_login_method_works(server: &Server) {
    let project = [("project", server.property("project"))];
    let mut federation = server.properties["external_account"].clone();
    let (_direct, direct) = file(&federation.to_string());
    federation["service_account_impersonation_url"] = server.property("impersonation_url").into();
    let (_impersonating, impersonating) = file(&federation.to_string());
    let (_key, key) = file(&server.credential().to_string());
    let stored = json!({ "audience": federation["audience"], "subject_token": server.property("subject_token") });
    let from_file = |path: &str| server.node_client(&project, &[("GOOGLE_APPLICATION_CREDENTIALS", path)]);
    let methods = [
        (from_file(&direct), 1),
        (from_file(&impersonating), 2),
        (from_file(&key), 1),
        (server.node_client(&project, &[]), 1),
        (server.client_with(&project, stored), 1),
    ];
    for (index, (store, logins)) in methods.into_iter().enumerate() {
        server.reset().await;
        round_trip(&store, &format!("login-{index}")).await;
        assert_eq!(server.reset().await.iter().filter(|request| request["access"] == "login").count(), logins, "{index}");
    }
}

/// These clients are refused before they exist, so nothing is sent.
fn a_stored_credential_names_no_file_and_no_other_address(server: &Server) {
    let mut redirected = server.credential();
    redirected["token_uri"] = "https://oauth2.googleapis.com.invalid/token".into();
    for (credential, expected_text) in
        [(server.properties["external_account"].clone(), "credential_source"), (redirected, "token_uri")]
    {
        let error = connect(&server.settings(&[("project", "p")]), Some(credential), &[]).err().unwrap();
        assert!(error.kind == ErrorKind::Misconfigured && error.message.contains(expected_text), "{error}");
    }
}

async fn a_lagging_alias_and_a_damaged_value_are_noticed(server: &Server, store: &Store) {
    let first = put(store, "lagging", "one", None).await;
    server.inject(json!({ "kind": "stale_reads" })).await;
    let second = put(store, "lagging", "two", Some(&first)).await;
    assert_eq!((current(store, "lagging").await.unwrap(), text(store, "lagging", None).await.unwrap()), (second, "two".into()));
    server.inject(json!({ "kind": "corrupt" })).await;
    assert!(store.read("lagging", None).await.unwrap_err().message.contains("damaged"));
    server.reset().await;
    store.retire("lagging", &first).await.unwrap();
    assert_eq!((text(store, "lagging", Some(&first)).await, store.versions("lagging").await.unwrap().len()), (None, 1));
}
