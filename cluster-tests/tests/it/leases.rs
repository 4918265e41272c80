//! Dynamic database credentials, tested with real processes and a real PostgreSQL.

use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::until;
use proto::v1;
use proto_client::Client;
use std::path::Path;
use std::time::Duration;

const ENVIRONMENT: &str = "production";

/// Creates the administrator's secret, a connection, and a role for credentials with the privileges of `readers`.
async fn configure_database(client: &Client, port: u16) {
    let field = |text: &str| serde_json::Value::from(text).to_string();
    let json = [("username".to_owned(), field("postgres")), ("password".to_owned(), field(PASSWORD))].into();
    let value = v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) };
    let put =
        v1::PutRequest { environment: ENVIRONMENT.into(), path: "db/admin".into(), value: Some(value), ..Default::default() };
    client.secrets().put(put).await.unwrap();
    let connection = v1::Connection {
        environment: ENVIRONMENT.into(),
        name: "orders-db".into(),
        kind: "postgres".into(),
        address: format!("127.0.0.1:{port}"),
        tls_off: true,
        admin: "db/admin".into(),
        ..Default::default()
    };
    let role = v1::CredentialRole {
        environment: ENVIRONMENT.into(),
        name: "orders".into(),
        connection: "orders-db".into(),
        // `rights_of` is the database role whose privileges the generated users get.
        rights_of: "readers".into(),
        ..Default::default()
    };
    client.connections().put(connection).await.unwrap();
    let put = client.credentials().put_role(role).await.unwrap();
    assert_eq!((put.ttl_ms, put.version), (3_600_000, 1));
}

async fn create_credentials(client: &Client) -> v1::CreateCredentialsResponse {
    let request = v1::CreateCredentialsRequest { environment: ENVIRONMENT.into(), role: "orders".into(), ttl_ms: 0 };
    client.credentials().create(request).await.unwrap()
}

/// Waits for up to a minute until the database has these temporary users and no others. A new leader removes users only when nothing that
/// the old one sent can still arrive.
async fn wait_for_users(database: &Postgres, users: &[&str]) {
    let mut found = String::new();
    for _ in 0..1200 {
        found =
            database.query("postgres", PASSWORD, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'hf!_%' ESCAPE '!'").unwrap();
        if found.lines().eq(users.iter().copied()) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the database has the users {found:?}, expected {users:?}");
}

/// Requests a temporary user from this node, and kills the node as soon as the database has the user. At that moment the journal
/// has not recorded the creation yet, and no caller has the password.
async fn kill_after_user_creation(cluster: &mut ProcessCluster, node: usize, hold: &Path) {
    let client = cluster.client(Some(node)).await;
    // This pause point comes right after the database user is created.
    std::fs::write(hold.join("point"), "creds: user made").unwrap();
    let pending = tokio::spawn(async move { create_credentials(&client).await });
    until("the node reaches the failpoint", async || std::fs::read_dir(hold).unwrap().count() > 1).await;
    cluster.kill(node);
    pending.abort();
    std::fs::remove_file(hold.join("point")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_retry_revokes_no_lease() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let root = cluster.client(None).await;
    configure_database(&root, database.port).await;
    let [revoking, creating] = [(); 2].map(|()| root.with_request_id(uuid::Uuid::new_v4()));
    let revoke = v1::RevokeLeasesRequest { environment: ENVIRONMENT.into(), principal: "root".into(), ..Default::default() };
    assert_eq!(revoking.leases().revoke(revoke.clone()).await.unwrap().count, 0);
    let delivered = create_credentials(&creating).await;

    create_credentials(&creating).await;
    assert_eq!(revoking.leases().revoke(revoke).await.unwrap().count, 0);
    let listed =
        root.leases().list(v1::ListLeasesRequest { environment: ENVIRONMENT.into(), ..Default::default() }).await.unwrap();
    assert!(listed.leases.iter().any(|lease| lease.username == delivered.username && lease.state == "active"), "{listed:?}");
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_database_user_works_until_its_lease_is_revoked_even_if_the_leader_crashes() {
        let Some(database) = Postgres::start() else { return };
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        let hold = directory.path().join("hold");
        std::fs::create_dir(&hold).unwrap();
        // `HOLDFAST_HOLD` names the directory whose files pause a node at named pause points.
        cluster.set_env_var("HOLDFAST_HOLD", hold.to_str());
        cluster.start_all();
        let leader = cluster.ready().await;
        let root = cluster.client(None).await;
        configure_database(&root, database.port).await;

        let one = create_credentials(&root).await;
        let other = create_credentials(&root).await;
        for credentials in [&one, &other] {
            assert_eq!(database.query(&credentials.username, &credentials.password, "SELECT count(*) FROM orders").unwrap(), "0");
            assert!(
                database.query(&credentials.username, &credentials.password, "DROP TABLE orders").is_err(),
                "the user may only read"
            );
        }
        let lease = one.lease.unwrap().name;
        let revoke = v1::RevokeLeasesRequest { environment: ENVIRONMENT.into(), lease, ..Default::default() };
        assert_eq!(root.leases().revoke(revoke).await.unwrap().count, 1);
        kill_after_user_creation(&mut cluster, leader, &hold).await;
        let listed =
            root.leases().list(v1::ListLeasesRequest { environment: ENVIRONMENT.into(), ..Default::default() }).await.unwrap();
        assert!(
            listed.leases.iter().any(|lease| lease.state == "making"),
            "the undelivered user has a lease: {:?}",
            listed.leases
        );
        wait_for_users(&database, &[&other.username]).await;
        let login_error = database.query(&one.username, &one.password, "SELECT 1").unwrap_err();
        assert!(login_error.contains("authentication failed"), "{login_error}");
        assert_eq!(database.query(&other.username, &other.password, "SELECT 1").unwrap(), "1");

        let everything =
            v1::RevokeLeasesRequest { environment: ENVIRONMENT.into(), prefix: "orders/".into(), ..Default::default() };
        root.leases().revoke(everything).await.unwrap();
        wait_for_users(&database, &[]).await;
    }
}
