//! The database secrets engine through the Vault API, tested against a real PostgreSQL server.

use super::*;
use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::wait::until;
use proto::v1;

/// The configuration of a connection that uses this user as its administrator.
fn connection(database: &Postgres, user: &str, password: &str) -> Value {
    let url = format!("postgresql://{{{{username}}}}:{{{{password}}}}@127.0.0.1:{}/postgres?sslmode=disable", database.port);
    json!({ "plugin_name": "postgresql-database-plugin", "connection_url": url, "username": user, "password": password })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partly_created_static_role_is_completed_by_the_next_request() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let client = cluster.client(None).await;
    let environment = || "production".to_owned();
    for (user, has_secret) in [("early", false), ("late", true)] {
        database.query("postgres", PASSWORD, &format!("CREATE ROLE {user} LOGIN")).unwrap();
        let path = format!("static-creds/{user}");
        let schedule = v1::Schedule {
            environment: environment(),
            path: path.clone(),
            when: Some(v1::schedule::When::EveryMs(3_600_000)),
            strategy: "immediate".into(),
            connection: "orders".into(),
            user: user.into(),
            ..Default::default()
        };
        client.schedules().put(schedule).await.unwrap();
        if has_secret {
            let json = [("username", user), ("password", "not set yet 7f")];
            let json = json.map(|(name, text)| (name.to_owned(), json!(text).to_string())).into();
            let value = Some(v1::Value { kind: Some(v1::value::Kind::Fields(v1::Fields { json })) });
            client.secrets().put(v1::PutRequest { environment: environment(), path, value, ..Default::default() }).await.unwrap();
        }
        let role = json!({ "db_name": "orders", "username": user, "rotation_period": "1h" });
        let password = async || {
            root.expect_ok("POST", &format!("database/static-roles/{user}"), role.clone(), &[]).await;
            let read = root.expect_ok("GET", &format!("database/static-creds/{user}"), Value::Null, &[]).await;
            let ttl = read["data"]["ttl"].as_u64().unwrap();
            assert!((3000..=3600).contains(&ttl), "the TTL is the time until the next rotation: {ttl}");
            read["data"]["password"].as_str().unwrap().to_owned()
        };
        let first = password().await;
        assert_eq!(database.query(user, &first, "SELECT 1").unwrap(), "1");
        assert_eq!(password().await, first, "rewriting a complete role keeps its password");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_without_enough_privileges_is_accepted_with_a_warning() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    database.query("postgres", PASSWORD, "CREATE ROLE app LOGIN; CREATE ROLE weak LOGIN PASSWORD 'weak'").unwrap();
    root.expect_ok("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    root.expect_ok("POST", "database/static-roles/app", json!({ "db_name": "orders", "username": "app" }), &[]).await;
    let accepted = root.expect_ok("POST", "database/config/orders", connection(&database, "weak", "weak"), &[]).await;
    assert!(accepted["warnings"][0].as_str().unwrap().contains("lacks privileges: weak may not change users"), "{accepted}");
    let stored = root.expect_ok("GET", "database/config/orders", Value::Null, &[]).await;
    assert_eq!(stored["data"]["connection_details"]["username"], "weak");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_database_mount_leaves_no_password_for_the_next_mount_at_its_path() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "sys/mounts/reports", json!({ "type": "database" }), &[]).await;
    root.expect_ok("POST", "reports/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let client = cluster.client(None).await;
    let environment = "vault".to_owned();
    let path = "~connections/reports.orders".to_owned();
    // Create the same schedule that `rotate-root` would.
    let schedule = v1::Schedule {
        environment: environment.clone(),
        path: path.clone(),
        when: Some(v1::schedule::When::Every("never".into())),
        strategy: "immediate".into(),
        connection: "reports.orders".into(),
        ..Default::default()
    };
    client.schedules().put(schedule).await.unwrap();
    let request = v1::GetRequest { environment, path, version: 1 };
    client.secrets().get(request.clone()).await.unwrap();
    root.expect_ok("DELETE", "sys/mounts/reports", Value::Null, &[]).await;
    assert!(client.secrets().get(request).await.is_err(), "the password of the administrator is destroyed");
    root.expect_ok("POST", "sys/mounts/reports", json!({ "type": "database" }), &[]).await;
    assert_eq!(root.expect_error("GET", "reports/config/orders", Value::Null).await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn dynamic_credentials_have_a_lease_that_can_be_looked_up_renewed_and_revoked() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let grant = "GRANT readers TO \"{{name}}\"";
    let role = json!({ "db_name": "orders", "creation_statements": [grant], "default_ttl": "1h", "max_ttl": "4h" });
    root.expect_ok("POST", "database/roles/reader", role, &[]).await;

    let created = root.expect_ok("GET", "database/creds/reader", Value::Null, &[]).await;
    let user = created["data"]["username"].as_str().unwrap();
    let password = created["data"]["password"].as_str().unwrap();
    let id = created["lease_id"].as_str().unwrap();
    assert!(id.starts_with("database/creds/reader/"), "{id}");
    assert_eq!(database.query(user, password, "SELECT count(*) FROM orders").unwrap(), "0");

    let lease = json!({ "lease_id": id });
    let lookup = root.expect_ok("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    assert_eq!((&lookup["data"]["id"], &lookup["data"]["renewable"]), (&json!(id), &json!(true)));
    assert!((3000..=3660).contains(&lookup["data"]["ttl"].as_u64().unwrap()), "{lookup}");

    let renewed = root.expect_ok("PUT", "sys/leases/renew", json!({ "lease_id": id, "increment": 7200 }), &[]).await;
    assert_eq!(renewed["lease_id"], id);
    let lookup = root.expect_ok("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    for seconds in [&renewed["lease_duration"], &lookup["data"]["ttl"]] {
        assert!((6600..=7260).contains(&seconds.as_u64().unwrap()), "about two hours are left: {renewed} {lookup}");
    }
    assert_eq!(database.query(user, password, "SELECT 1").unwrap(), "1");

    root.expect_ok("PUT", "sys/leases/revoke", lease, &[]).await;
    let count = format!("SELECT count(*) FROM pg_roles WHERE rolname = '{user}'");
    until("the user is removed from the database", async || database.query("postgres", PASSWORD, &count).unwrap() == "0").await;
    assert!(database.query(user, password, "SELECT 1").is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn allowed_roles_and_the_mounts_max_ttl_limit_credentials_through_every_api() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.post("sys/mounts/reports", json!({ "type": "database", "config": { "max_lease_ttl": "10m" } })).await;
    let mut config = connection(&database, "postgres", PASSWORD);
    config["allowed_roles"] = json!("read-*");
    root.post("reports/config/orders", config).await;
    for name in ["read-orders", "admin"] {
        let role = json!({ "db_name": "orders", "creation_statements": ["GRANT readers TO \"{{name}}\""], "default_ttl": "1h" });
        root.post(&format!("reports/roles/{name}"), role).await;
    }
    let created = root.expect_ok("GET", "reports/creds/read-orders", Value::Null, &[]).await;
    assert_eq!(created["lease_duration"], 600);
    let renewed = root.post("sys/leases/renew", json!({ "lease_id": created["lease_id"], "increment": "1h" })).await;
    assert!(renewed["lease_duration"].as_u64().unwrap() <= 601 && renewed["warnings"].is_array(), "{renewed}");

    root.post("reports/roles/read-orders", json!({ "default_ttl": 0 })).await;
    root.post("sys/mounts/reports/tune", json!({ "default_lease_ttl": "2m" })).await;
    assert_eq!(root.expect_ok("GET", "reports/creds/read-orders", Value::Null, &[]).await["lease_duration"], 120);

    assert_eq!(root.expect_error("GET", "reports/creds/admin", Value::Null).await, 400);
    let request = v1::CreateCredentialsRequest { environment: "vault".into(), role: "reports.admin".into(), ttl_ms: 0 };
    assert_eq!(cluster.client(None).await.credentials().create(request).await.unwrap_err().code, tonic::Code::InvalidArgument);
    let static_role = json!({ "db_name": "orders", "username": "postgres" });
    assert_eq!(root.expect_error("POST", "reports/static-roles/owner", static_role).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_sets_defaults_and_its_users_are_dropped_with_their_connection() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.post("staging/sys/mounts/postgres", json!({ "type": "database" })).await;
    root.post("staging/postgres/config/orders", connection(&database, "postgres", PASSWORD)).await;
    let statements = json!([
        "CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' IN ROLE readers",
        "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO \"{{name}}\"",
        "ALTER ROLE \"{{name}}\" SET statement_timeout = '77s'",
    ]);
    let name = "payments-reconciliation-worker-production-readonly";
    let role = format!("staging/postgres/roles/{name}");
    root.post(&role, json!({ "db_name": "orders", "creation_statements": statements })).await;
    let created = root.data(&format!("staging/postgres/creds/{name}")).await;
    let user = created["username"].as_str().unwrap();
    let password = created["password"].as_str().unwrap();
    database.query("postgres", PASSWORD, "CREATE TABLE later (id int)").unwrap();
    let query_as_user = |query: &str| database.query(user, password, query);
    assert_eq!(query_as_user("SELECT count(*) FROM orders, later").unwrap(), "0");
    assert_eq!(query_as_user("SHOW statement_timeout").unwrap(), "77s");

    assert_eq!(root.expect_error("DELETE", "staging/postgres/config/orders", Value::Null).await, 400);
    assert_eq!(query_as_user("SELECT 1").unwrap(), "1", "a refused request revokes nothing");
    for path in [role.as_str(), "staging/postgres/config/orders"] {
        root.expect_ok("DELETE", path, Value::Null, &[]).await;
    }
    let count = format!("SELECT count(*) FROM pg_roles WHERE rolname = '{user}'");
    assert_eq!(database.query("postgres", PASSWORD, &count).unwrap(), "0");
}
