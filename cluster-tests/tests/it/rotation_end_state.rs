//! What a rotation leaves behind in a real PostgreSQL, and what commands say about it. All cases share one node and one database.

use crate::command_line::Desk;
use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::waiting::{found, until};
use serde_json::{Value, json};

struct Shop {
    desk: Desk,
    database: Postgres,
}

#[tokio::test(flavor = "multi_thread")]
async fn rotations_are_verified_and_commands_say_what_they_mean_for_the_database() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set(&format!("backup.to={}", directory.path().join("backups").display()));
    cluster.set_variable("HOLDFAST_FAULT", Some("rotation: nothing arrives late"));
    cluster.start_all();
    cluster.ready().await;
    let shop = Shop { desk: Desk { cluster, directory }, database };
    shop.says("put old/key --generate 16 --ttl 1s");

    missing_privileges_are_named_before_anything_fails(&shop);
    the_password_changes_inside_urls_and_other_fields(&shop).await;
    the_first_user_is_not_copied_from_the_second(&shop).await;
    a_value_that_is_brought_back_comes_with_a_warning(&shop).await;
    an_emergency_changes_the_leaked_field_or_fails(&shop).await;
    a_generated_value_rotates_without_a_schedule(&shop).await;
    commands_that_affect_leases_say_so(&shop);
    an_emergency_stays_open_while_the_old_password_logs_in(&shop).await;
    assert!(shop.says("rotate schedule old/key --before-expiry 30d").contains("is rotated now"));
}

fn missing_privileges_are_named_before_anything_fails(shop: &Shop) {
    shop.sql("CREATE ROLE holdfast LOGIN PASSWORD 'of-the-admin'");
    shop.put("db/admin", &json!({"username": "holdfast", "password": "of-the-admin"}));
    let put = format!("connection put db --kind postgres --address 127.0.0.1:{} --no-tls --admin db/admin", shop.database.port);
    assert!(shop.says(&put).contains("CREATEROLE"));
    shop.says("rotate schedule app/ --never --connection db");
    let (code, said) = shop.run("connection check db");
    assert!(code == Some(6) && said.contains("CREATEROLE"), "{said}");
    shop.sql("ALTER ROLE holdfast CREATEROLE; GRANT pg_signal_backend TO holdfast; GRANT readers TO holdfast WITH ADMIN OPTION");
    assert!(!shop.says("connection check db").contains("warning"));
    // MySQL ends its ca.pem with a zero byte.
    let ca = shop.desk.file("ca.pem");
    std::fs::write(&ca, std::fs::read_to_string(shop.desk.cluster.kit().join("ca.pem")).unwrap() + "\0").unwrap();
    shop.says(&format!(
        "connection put later --kind mysql --address 127.0.0.1:1 --admin db/admin --unchecked --ca {}",
        ca.display()
    ));
}

async fn the_password_changes_inside_urls_and_other_fields(shop: &Shop) {
    shop.create_user("env");
    shop.put("app/env", &json!({"DB_USER": "env", "DB_PASSWORD": "old-one", "DATABASE_URL": "postgres://env:old-one@db/shop"}));
    shop.rotate("app/env").await;
    let password = shop.says("get app/env --field DB_PASSWORD -o raw");
    assert_eq!(shop.says("get app/env --field DATABASE_URL -o raw"), format!("postgres://env:{password}@db/shop"));
    assert!(shop.logs_in("env", &password) && !shop.logs_in("env", "old-one"));

    shop.create_user("url");
    shop.put("app/url", &json!("postgres://url:old-one@db/shop"));
    shop.rotate("app/url").await;
    let url = shop.says("get app/url -o raw");
    assert!(shop.logs_in("url", url.strip_prefix("postgres://url:").unwrap().strip_suffix("@db/shop").unwrap()));

    shop.put("app/other", &json!({"username": "env", "password": "old-one"}));
    shop.says("rotate schedule app/other --never --connection db --user url");
    shop.says("rotate now app/other");
    assert!(shop.failure("app/other").await.contains("another user than url"));
}

async fn the_first_user_is_not_copied_from_the_second(shop: &Shop) {
    shop.create_user("pair");
    shop.put("app/pair", &json!({"username": "pair", "password": "old-one"}));
    let schedule =
        "rotate schedule app/pair --never --connection db --strategy two-users --grace-min 1s --grace-max 1s --second-user green";
    assert_eq!(shop.run(schedule).0, Some(2), "without --user, the first user is forgotten after one turn");
    shop.says(&format!("{schedule} --user pair"));
    let limits =
        "SELECT string_agg(rolconnlimit::text, ' ' ORDER BY rolname DESC) FROM pg_roles WHERE rolname IN ('pair', 'green')";
    for (limit, expected) in [(5, "5 5"), (7, "7 5"), (9, "9 9")] {
        shop.sql(&format!("ALTER ROLE pair CONNECTION LIMIT {limit}"));
        shop.rotate("app/pair").await;
        assert_eq!(shop.sql(limits), expected);
        until("the grace period ends", async || shop.status("app/pair")["state"] == "waiting").await;
    }
}

async fn a_value_that_is_brought_back_comes_with_a_warning(shop: &Shop) {
    shop.create_user("back");
    shop.put("app/back", &json!({"username": "back", "password": "old-one"}));
    shop.says("snapshot save");
    shop.rotate("app/back").await;
    assert!(shop.says("snapshot restore --secret app/back --dry-run").contains("warning: app/back is being rotated"));
    assert!(shop.says("secret rollback app/back v1").contains("Holdfast will set the password"));
    until("the database has the old password again", async || shop.logs_in("back", "old-one")).await;
    until("the rotation ends", async || shop.status("app/back")["state"] == "waiting").await;
    assert!(shop.says("secret rollback app/back v2").contains("changes no password in the database"));
    let token = format!("x-vault-token: {}", shop.desk.cluster.root_token().expose());
    let body = json!({ "data": { "username": "back", "password": "by-hand" } }).to_string();
    let arguments = ["--header", &token, "--data-binary", "@-"];
    let written = crate::http::curl::curl(&shop.desk.cluster, 0, "/v1/secret/data/app/back", &arguments, body.as_bytes()).await;
    assert!(written.json()["warnings"].to_string().contains("changes no password in the database"), "{written:?}");
    assert!(shop.says("rm app/back").contains("stays valid in the database"));
}

async fn an_emergency_changes_the_leaked_field_or_fails(shop: &Shop) {
    shop.put("api/oauth", &json!({"client_id": "shop", "client_secret": "leaked"}));
    shop.put("api/both", &json!({"password": "leaked-one", "api_token": "leaked-two"}));
    shop.says("rotate schedule api/ --every monthly");
    shop.says("rotate now --folder api --emergency --reason leaked --yes");
    until("the client secret changes", async || shop.says("get api/oauth --field client_secret -o raw") != "leaked").await;
    assert!(shop.failure("api/both").await.contains("api_token, password"));
}

async fn a_generated_value_rotates_without_a_schedule(shop: &Shop) {
    shop.says("put keys/session --generate 40,hex");
    for version in [2, 3] {
        let before = shop.says("get keys/session -o raw");
        shop.says("rotate now keys/session --emergency --reason leaked --yes");
        until("it changes", async || shop.json("secret metadata keys/session")["newest_version"] == version).await;
        let after = shop.says("get keys/session -o raw");
        assert!(after != before && after.len() == 40 && after.bytes().all(|byte| byte.is_ascii_hexdigit()));
    }
    shop.put("keys/session", &json!("issued by somebody else"));
    assert_eq!(shop.run("rotate now keys/session").0, Some(3));
}

fn commands_that_affect_leases_say_so(shop: &Shop) {
    shop.says("creds role put reports --connection db --rights-of readers");
    let token = shop.desk.token_of("ana", "production:creds/*:read");
    shop.says(&format!("--token-file {token} creds create reports"));
    let moved = format!("connection put db --kind postgres --address localhost:{} --no-tls --admin db/admin", shop.database.port);
    assert!(shop.says(&moved).contains("leases were created at 127.0.0.1"));
    assert!(shop.says("creds role delete reports").contains("lease revoke --prefix reports/"));
    assert!(shop.says(&format!("--token-file {token} token revoke --self")).contains("leases end with their token"));
}

async fn an_emergency_stays_open_while_the_old_password_logs_in(shop: &Shop) {
    shop.create_user("trusted");
    shop.put("app/trusted", &json!({"username": "trusted", "password": "old-one"}));
    shop.says("rotate schedule app/trusted --never --connection db --user trusted");
    let file = shop.sql("SHOW hba_file");
    let rules = "VALUES ('host all trusted all trust'), ('host all all all scram-sha-256')";
    shop.sql(&format!("COPY ({rules}) TO '{file}'; SELECT pg_reload_conf()"));
    until("any password logs in", async || shop.logs_in("trusted", "any")).await;
    shop.says("rotate now app/trusted --emergency --reason leaked --yes");
    assert!(shop.failure("app/trusted").await.contains("the old password still logs in"));
}

impl Shop {
    /// The exit code and the output of a command whose arguments have no spaces.
    fn run(&self, command: &str) -> (Option<i32>, String) {
        self.desk.exits(&command.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
    }

    fn says(&self, command: &str) -> String {
        let (code, said) = self.run(command);
        assert_eq!(code, Some(0), "{command}: {said}");
        said
    }

    fn json(&self, command: &str) -> Value {
        self.desk.told(&command.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
    }

    fn put(&self, path: &str, value: &Value) {
        let file = self.desk.file("value");
        std::fs::write(&file, value.as_str().map_or_else(|| value.to_string(), str::to_owned)).unwrap();
        self.says(&format!("put {path} @{}{}", file.display(), if value.is_object() { " --json" } else { "" }));
    }

    fn status(&self, path: &str) -> Value {
        self.json(&format!("rotate status {path}"))["rotations"][0].take()
    }

    async fn rotate(&self, path: &str) {
        let before = self.status(path)["version"].take();
        self.says(&format!("rotate now {path}"));
        until("the secret changes", async || {
            let status = self.status(path);
            assert_eq!(status["failures"], 0, "{status}");
            assert!(status["state"] != "due" || status["due"].is_string(), "a requested rotation has a due time: {status}");
            status["version"] != before
        })
        .await;
    }

    async fn failure(&self, path: &str) -> String {
        let failure = async || self.status(path)["last_failure"].as_str().filter(|why| !why.is_empty()).map(str::to_owned);
        found("the rotation fails", failure).await
    }

    fn sql(&self, sql: &str) -> String {
        self.database.ask("postgres", PASSWORD, sql).unwrap()
    }

    fn create_user(&self, user: &str) {
        self.sql(&format!("CREATE ROLE {user} LOGIN PASSWORD 'old-one'; GRANT {user} TO holdfast WITH ADMIN OPTION"));
    }

    fn logs_in(&self, user: &str, password: &str) -> bool {
        self.database.ask(user, password, "SELECT 1").is_ok()
    }
}
