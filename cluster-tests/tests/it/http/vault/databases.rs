//! Databases, as clients of Vault connect them, with a real PostgreSQL.

use super::*;
use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::waiting::until;
use proto::v1;

/// What a client says of a connection whose administrator is this user.
fn connection(database: &Postgres, user: &str, password: &str) -> Value {
    let url = format!("postgresql://{{{{username}}}}:{{{{password}}}}@127.0.0.1:{}/postgres?sslmode=disable", database.port);
    json!({ "plugin_name": "postgresql-database-plugin", "connection_url": url, "username": user, "password": password })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_static_role_whose_request_ended_halfway_is_finished_by_the_next_request() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let client = cluster.client(None).await;
    let environment = || "production".to_owned();
    for (user, has_secret) in [("early", false), ("late", true)] {
        database.ask("postgres", PASSWORD, &format!("CREATE ROLE {user} LOGIN")).unwrap();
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
            root.gets("POST", &format!("database/static-roles/{user}"), role.clone(), &[]).await;
            let read = root.gets("GET", &format!("database/static-creds/{user}"), Value::Null, &[]).await;
            let ttl = read["data"]["ttl"].as_u64().unwrap();
            assert!((3000..=3600).contains(&ttl), "clients read it again when it has changed: {ttl}");
            read["data"]["password"].as_str().unwrap().to_owned()
        };
        let first = password().await;
        assert_eq!(database.ask(user, &first, "SELECT 1").unwrap(), "1");
        assert_eq!(password().await, first, "a role that is whole keeps its password when it is written again");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_who_lacks_rights_is_taken_and_the_answer_names_them() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    database.ask("postgres", PASSWORD, "CREATE ROLE app LOGIN; CREATE ROLE weak LOGIN PASSWORD 'weak'").unwrap();
    root.gets("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    root.gets("POST", "database/static-roles/app", json!({ "db_name": "orders", "username": "app" }), &[]).await;
    let taken = root.gets("POST", "database/config/orders", connection(&database, "weak", "weak"), &[]).await;
    assert!(taken["warnings"][0].as_str().unwrap().contains("lacks privileges: weak may not change users"), "{taken}");
    let kept = root.gets("GET", "database/config/orders", Value::Null, &[]).await;
    assert_eq!(kept["data"]["connection_details"]["username"], "weak");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mount_of_databases_leaves_no_password_to_the_next_one_at_its_path() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "sys/mounts/reports", json!({ "type": "database" }), &[]).await;
    root.gets("POST", "reports/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let client = cluster.client(None).await;
    let environment = "vault".to_owned();
    let path = "~connections/reports.orders".to_owned();
    // As `rotate-root` makes it.
    let schedule = v1::Schedule {
        environment: environment.clone(),
        path: path.clone(),
        when: Some(v1::schedule::When::Every("never".into())),
        strategy: "immediate".into(),
        connection: "reports.orders".into(),
        ..Default::default()
    };
    client.schedules().put(schedule).await.unwrap();
    let asked = v1::GetRequest { environment, path, version: 1 };
    client.secrets().get(asked.clone()).await.unwrap();
    root.gets("DELETE", "sys/mounts/reports", Value::Null, &[]).await;
    assert!(client.secrets().get(asked).await.is_err(), "the password of the administrator is destroyed");
    root.gets("POST", "sys/mounts/reports", json!({ "type": "database" }), &[]).await;
    assert_eq!(root.is_refused("GET", "reports/config/orders", Value::Null).await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_are_a_user_of_the_database_whose_lease_is_looked_up_renewed_and_revoked() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "database/config/orders", connection(&database, "postgres", PASSWORD), &[]).await;
    let grant = "GRANT readers TO \"{{name}}\"";
    let role = json!({ "db_name": "orders", "creation_statements": [grant], "default_ttl": "1h", "max_ttl": "4h" });
    root.gets("POST", "database/roles/reader", role, &[]).await;

    let made = root.gets("GET", "database/creds/reader", Value::Null, &[]).await;
    let user = made["data"]["username"].as_str().unwrap();
    let password = made["data"]["password"].as_str().unwrap();
    let id = made["lease_id"].as_str().unwrap();
    assert!(id.starts_with("database/creds/reader/"), "{id}");
    assert_eq!(database.ask(user, password, "SELECT count(*) FROM orders").unwrap(), "0");

    let lease = json!({ "lease_id": id });
    let known = root.gets("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    assert_eq!((&known["data"]["id"], &known["data"]["renewable"]), (&json!(id), &json!(true)));
    assert!((3000..=3660).contains(&known["data"]["ttl"].as_u64().unwrap()), "{known}");

    let renewed = root.gets("PUT", "sys/leases/renew", json!({ "lease_id": id, "increment": 7200 }), &[]).await;
    assert_eq!(renewed["lease_id"], id);
    let known = root.gets("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    for seconds in [&renewed["lease_duration"], &known["data"]["ttl"]] {
        assert!((6600..=7260).contains(&seconds.as_u64().unwrap()), "about two hours are left: {renewed} {known}");
    }
    assert_eq!(database.ask(user, password, "SELECT 1").unwrap(), "1");

    root.gets("PUT", "sys/leases/revoke", lease, &[]).await;
    let count = format!("SELECT count(*) FROM pg_roles WHERE rolname = '{user}'");
    until("the user is removed from the database", async || database.ask("postgres", PASSWORD, &count).unwrap() == "0").await;
    assert!(database.ask(user, password, "SELECT 1").is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn allowed_roles_and_the_maximum_of_the_mount_limit_credentials_through_every_api() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.post("sys/mounts/reports", json!({ "type": "database", "config": { "max_lease_ttl": "10m" } })).await;
    let mut config = connection(&database, "postgres", PASSWORD);
    config["allowed_roles"] = json!("read-*");
    root.post("reports/config/orders", config).await;
    for name in ["read-orders", "admin"] {
        let role = json!({ "db_name": "orders", "creation_statements": ["GRANT readers TO \"{{name}}\""], "default_ttl": "1h" });
        root.post(&format!("reports/roles/{name}"), role).await;
    }
    let made = root.gets("GET", "reports/creds/read-orders", Value::Null, &[]).await;
    assert_eq!(made["lease_duration"], 600);
    let renewed = root.post("sys/leases/renew", json!({ "lease_id": made["lease_id"], "increment": "1h" })).await;
    assert!(renewed["lease_duration"].as_u64().unwrap() <= 601 && renewed["warnings"].is_array(), "{renewed}");

    root.post("reports/roles/read-orders", json!({ "default_ttl": 0 })).await;
    root.post("sys/mounts/reports/tune", json!({ "default_lease_ttl": "2m" })).await;
    assert_eq!(root.gets("GET", "reports/creds/read-orders", Value::Null, &[]).await["lease_duration"], 120);

    assert_eq!(root.is_refused("GET", "reports/creds/admin", Value::Null).await, 400);
    let asked = v1::CreateCredentialsRequest { environment: "vault".into(), role: "reports.admin".into(), ttl_ms: 0 };
    assert_eq!(cluster.client(None).await.credentials().create(asked).await.unwrap_err().code, tonic::Code::InvalidArgument);
    let fixed = json!({ "db_name": "orders", "username": "postgres" });
    assert_eq!(root.is_refused("POST", "reports/static-roles/owner", fixed).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_sets_defaults_and_its_users_are_dropped_with_their_connection() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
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
    let made = root.data(&format!("staging/postgres/creds/{name}")).await;
    let user = made["username"].as_str().unwrap();
    let password = made["password"].as_str().unwrap();
    database.ask("postgres", PASSWORD, "CREATE TABLE later (id int)").unwrap();
    let ask = |query: &str| database.ask(user, password, query);
    assert_eq!(ask("SELECT count(*) FROM orders, later").unwrap(), "0");
    assert_eq!(ask("SHOW statement_timeout").unwrap(), "77s");

    assert_eq!(root.is_refused("DELETE", "staging/postgres/config/orders", Value::Null).await, 400);
    assert_eq!(ask("SELECT 1").unwrap(), "1", "a refused request revokes nothing");
    for path in [role.as_str(), "staging/postgres/config/orders"] {
        root.gets("DELETE", path, Value::Null, &[]).await;
    }
    let count = format!("SELECT count(*) FROM pg_roles WHERE rolname = '{user}'");
    assert_eq!(database.ask("postgres", PASSWORD, &count).unwrap(), "0");
}
