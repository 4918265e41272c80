//! Credentials for a while, with real processes and a real PostgreSQL.

use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::waiting::until;
use proto::v1;
use proto_client::Client;
use std::path::Path;
use std::time::Duration;
use tonic::Code;

const PLACE: &str = "production";

/// The administrator's secret, a connection, and a role for credentials with the rights of `readers`.
async fn connect(client: &Client, port: u16) {
    let field = |text: &str| serde_json::Value::from(text).to_string();
    let json = [("username".to_owned(), field("postgres")), ("password".to_owned(), field(PASSWORD))].into();
    let value = v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) };
    let put = v1::PutRequest { environment: PLACE.into(), path: "db/admin".into(), value: Some(value), ..Default::default() };
    client.secrets().put(put).await.unwrap();
    let connection = v1::Connection {
        environment: PLACE.into(),
        name: "orders-db".into(),
        kind: "postgres".into(),
        address: format!("127.0.0.1:{port}"),
        tls_off: true,
        admin: "db/admin".into(),
        ..Default::default()
    };
    let role = v1::CredentialRole {
        environment: PLACE.into(),
        name: "orders".into(),
        connection: "orders-db".into(),
        rights_of: "readers".into(),
        ..Default::default()
    };
    // A cluster that has just started may not know yet that all its members understand this.
    for _ in 0..200 {
        let made = async {
            client.connections().put(connection.clone()).await?;
            client.credentials().put_role(role.clone()).await
        };
        match made.await {
            Ok(put) => return assert_eq!((put.ttl_ms, put.version), (3_600_000, 1)),
            Err(early) if early.code == Code::FailedPrecondition => tokio::time::sleep(Duration::from_millis(50)).await,
            Err(error) => panic!("{error}"),
        }
    }
    panic!("the members never understand leases");
}

async fn create(client: &Client) -> v1::CreateCredentialsResponse {
    let asked = v1::CreateCredentialsRequest { environment: PLACE.into(), role: "orders".into(), ttl_ms: 0 };
    client.credentials().create(asked).await.unwrap()
}

/// Waits for up to a minute until the database has these temporary users and no others. A new leader removes users only when nothing that
/// the old one sent can still arrive.
async fn left(database: &Postgres, users: &[&str]) {
    let mut found = String::new();
    for _ in 0..1200 {
        found = database.ask("postgres", PASSWORD, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'hf!_%' ESCAPE '!'").unwrap();
        if found.lines().eq(users.iter().copied()) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{found:?} are there, not {users:?}");
}

/// Asks this node for a temporary user, and kills the node as soon as the database has the user. At that moment the journal does not say
/// yet that the user was made, and no caller has the password.
async fn dies_after_making(cluster: &mut ProcessCluster, node: usize, hold: &Path) {
    let client = cluster.client(Some(node)).await;
    std::fs::write(hold.join("point"), "creds: user made").unwrap();
    let asking = tokio::spawn(async move { create(&client).await });
    until("the node comes to the point at which it is to die", async || std::fs::read_dir(hold).unwrap().count() > 1).await;
    cluster.kill(node);
    asking.abort();
    std::fs::remove_file(hold.join("point")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_attempt_ends_no_lease() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.start_all();
    cluster.ready().await;
    let root = cluster.client(None).await;
    connect(&root, database.port).await;
    let [revoking, creating] = [(); 2].map(|()| root.with_request_id(uuid::Uuid::new_v4()));
    let revoke = v1::RevokeLeasesRequest { environment: PLACE.into(), principal: "root".into(), ..Default::default() };
    assert_eq!(revoking.leases().revoke(revoke.clone()).await.unwrap().count, 0);
    let delivered = create(&creating).await;

    create(&creating).await;
    assert_eq!(revoking.leases().revoke(revoke).await.unwrap().count, 0);
    let known = root.leases().list(v1::ListLeasesRequest { environment: PLACE.into(), ..Default::default() }).await.unwrap();
    assert!(known.leases.iter().any(|lease| lease.username == delivered.username && lease.state == "active"), "{known:?}");
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_user_of_a_database_works_until_its_lease_ends_though_the_leader_dies() {
        let Some(database) = Postgres::start() else { return };
        let directory = tempfile::tempdir().unwrap();
        let mut cluster = ProcessCluster::prepare(directory.path(), 3).with_shipped_defaults();
        let hold = directory.path().join("hold");
        std::fs::create_dir(&hold).unwrap();
        cluster.set_variable("HOLDFAST_HOLD", hold.to_str());
        cluster.start_all();
        let leader = cluster.ready().await;
        let root = cluster.client(None).await;
        connect(&root, database.port).await;

        let one = create(&root).await;
        let other = create(&root).await;
        for made in [&one, &other] {
            assert_eq!(database.ask(&made.username, &made.password, "SELECT count(*) FROM orders").unwrap(), "0");
            assert!(database.ask(&made.username, &made.password, "DROP TABLE orders").is_err(), "it reads, and no more");
        }
        let lease = one.lease.unwrap().name;
        let revoke = v1::RevokeLeasesRequest { environment: PLACE.into(), lease, ..Default::default() };
        assert_eq!(root.leases().revoke(revoke).await.unwrap().count, 1);
        dies_after_making(&mut cluster, leader, &hold).await;
        let known = root.leases().list(v1::ListLeasesRequest { environment: PLACE.into(), ..Default::default() }).await.unwrap();
        assert!(known.leases.iter().any(|lease| lease.state == "making"), "a user that nobody has is known: {:?}", known.leases);
        left(&database, &[&other.username]).await;
        let late = database.ask(&one.username, &one.password, "SELECT 1").unwrap_err();
        assert!(late.contains("authentication failed"), "{late}");
        assert_eq!(database.ask(&other.username, &other.password, "SELECT 1").unwrap(), "1");

        let everything = v1::RevokeLeasesRequest { environment: PLACE.into(), prefix: "orders/".into(), ..Default::default() };
        root.leases().revoke(everything).await.unwrap();
        left(&database, &[]).await;
    }
}
