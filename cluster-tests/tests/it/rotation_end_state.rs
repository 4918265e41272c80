//! The state in which a rotation leaves a real PostgreSQL, and what commands report about it. All cases share one node and one
//! database.

use crate::command_line::CliFixture;
use crate::postgres::{PASSWORD, Postgres};
use cluster_tests::processes::ProcessCluster;
use cluster_tests::wait::{poll_for, until};
use serde_json::{Value, json};
use std::process::Stdio;

struct Fixture {
    cli: CliFixture,
    database: Postgres,
}

#[tokio::test(flavor = "multi_thread")]
async fn rotations_are_verified_and_commands_report_their_effect_on_the_database() {
    let Some(database) = Postgres::start() else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 1);
    cluster.set(&format!("backup.to={}", directory.path().join("backups").display()));
    // This failpoint shortens the wait for delayed requests to a rotation target, and the drift check interval.
    cluster.set_env_var("HOLDFAST_FAULT", Some("rotation: nothing arrives late"));
    cluster.start_all();
    cluster.ready().await;
    let fixture = Fixture { cli: CliFixture { cluster, directory }, database };
    fixture.succeeds("put old/key --generate 16 --ttl 1s");

    missing_privileges_are_named_before_anything_fails(&fixture);
    the_password_changes_inside_urls_and_other_fields(&fixture).await;
    the_first_user_is_not_copied_from_the_second(&fixture).await;
    restoring_an_old_value_prints_a_warning(&fixture).await;
    an_emergency_changes_the_leaked_field_or_fails(&fixture).await;
    a_generated_value_rotates_without_a_schedule(&fixture).await;
    a_schedule_keeps_the_form_of_a_value_unless_it_names_one(&fixture).await;
    an_emergency_revokes_a_user_at_its_connection_limit(&fixture).await;
    commands_that_affect_leases_print_a_warning(&fixture);
    an_emergency_stays_open_while_the_old_password_logs_in(&fixture).await;
    assert!(fixture.succeeds("rotate schedule create old/key --before-expiry 30d").contains("is rotated now"));
}

fn missing_privileges_are_named_before_anything_fails(fixture: &Fixture) {
    fixture.sql("CREATE ROLE holdfast LOGIN PASSWORD 'of-the-admin'");
    fixture.put("db/admin", &json!({"username": "holdfast", "password": "of-the-admin"}));
    let put =
        format!("connection put db --kind postgres --address 127.0.0.1:{} --no-tls --admin db/admin", fixture.database.port);
    assert!(fixture.succeeds(&put).contains("CREATEROLE"));
    fixture.succeeds("rotate schedule create app/ --never --connection db --strategy graceful");
    let (code, printed) = fixture.run("connection check db");
    assert!(code == Some(6) && printed.contains("CREATEROLE"), "{printed}");
    fixture
        .sql("ALTER ROLE holdfast CREATEROLE; GRANT pg_signal_backend TO holdfast; GRANT readers TO holdfast WITH ADMIN OPTION");
    assert!(!fixture.succeeds("connection check db").contains("warning"));
    // MySQL ends its ca.pem with a zero byte.
    let ca = fixture.cli.file("ca.pem");
    std::fs::write(&ca, std::fs::read_to_string(fixture.cli.cluster.kit().join("ca.pem")).unwrap() + "\0").unwrap();
    fixture.succeeds(&format!(
        "connection put later --kind mysql --address 127.0.0.1:1 --admin db/admin --force --remote-ca {}",
        ca.display()
    ));
}

async fn the_password_changes_inside_urls_and_other_fields(fixture: &Fixture) {
    fixture.create_user("env");
    fixture
        .put("app/env", &json!({"DB_USER": "env", "DB_PASSWORD": "old-one", "DATABASE_URL": "postgres://env:old-one@db/shop"}));
    fixture.rotate("app/env").await;
    let password = fixture.succeeds("get app/env --field DB_PASSWORD -o raw");
    assert_eq!(fixture.succeeds("get app/env --field DATABASE_URL -o raw"), format!("postgres://env:{password}@db/shop"));
    assert!(fixture.logs_in("env", &password) && !fixture.logs_in("env", "old-one"));

    fixture.create_user("url");
    fixture.put("app/url", &json!("postgres://url:old-one@db/shop"));
    fixture.rotate("app/url").await;
    let url = fixture.succeeds("get app/url -o raw");
    assert!(fixture.logs_in("url", url.strip_prefix("postgres://url:").unwrap().strip_suffix("@db/shop").unwrap()));

    fixture.put("app/other", &json!({"username": "env", "password": "old-one"}));
    fixture.succeeds("rotate schedule create app/other --never --connection db --user url --strategy graceful");
    fixture.succeeds("rotate now app/other");
    assert!(fixture.wait_for_failure("app/other").await.contains("another user than url"));
}

async fn the_first_user_is_not_copied_from_the_second(fixture: &Fixture) {
    fixture.create_user("pair");
    fixture.put("app/pair", &json!({"username": "pair", "password": "old-one"}));
    let schedule = "rotate schedule create app/pair --never --connection db --strategy two-users --grace-min 1s --grace-max 1s --second-user green";
    assert_eq!(fixture.run(schedule).0, Some(2), "without --user, the first user's name would be lost after one rotation");
    fixture.succeeds(&format!("{schedule} --user pair"));
    let limits =
        "SELECT string_agg(rolconnlimit::text, ' ' ORDER BY rolname DESC) FROM pg_roles WHERE rolname IN ('pair', 'green')";
    for (limit, expected) in [(5, "5 5"), (7, "7 5"), (9, "9 9")] {
        fixture.sql(&format!("ALTER ROLE pair CONNECTION LIMIT {limit}"));
        fixture.rotate("app/pair").await;
        assert_eq!(fixture.sql(limits), expected);
        until("the grace period ends", async || fixture.status("app/pair")["state"] == "waiting").await;
    }
}

async fn restoring_an_old_value_prints_a_warning(fixture: &Fixture) {
    fixture.create_user("back");
    fixture.put("app/back", &json!({"username": "back", "password": "old-one"}));
    fixture.cli.stdout_of(&["snapshot", "save"]);
    fixture.rotate("app/back").await;
    assert!(fixture.succeeds("snapshot restore --secret app/back --dry-run").contains("warning: app/back is being rotated"));
    assert!(fixture.succeeds("secret rollback app/back v1").contains("Holdfast will set the password"));
    until("the database has the old password again", async || fixture.logs_in("back", "old-one")).await;
    until("the rotation ends", async || fixture.status("app/back")["state"] == "waiting").await;
    assert!(fixture.succeeds("secret rollback app/back v2").contains("changes no password in the database"));
    let token = format!("x-vault-token: {}", fixture.cli.cluster.root_token().expose());
    let body = json!({ "data": { "username": "back", "password": "by-hand" } }).to_string();
    let arguments = ["--header", &token, "--data-binary", "@-"];
    let written = crate::http::curl::curl(&fixture.cli.cluster, 0, "/v1/secret/data/app/back", &arguments, body.as_bytes()).await;
    assert!(written.json()["warnings"].to_string().contains("changes no password in the database"), "{written:?}");
    assert!(fixture.succeeds("rm app/back").contains("stays valid in the database"));
}

async fn an_emergency_changes_the_leaked_field_or_fails(fixture: &Fixture) {
    fixture.put("api/oauth", &json!({"client_id": "shop", "client_secret": "leaked"}));
    fixture.put("api/both", &json!({"password": "leaked-one", "api_token": "leaked-two"}));
    fixture.succeeds("rotate schedule create api/ --every monthly --generate password");
    fixture.succeeds("rotate now --prefix api --emergency --reason leaked --yes");
    until("the client secret changes", async || fixture.succeeds("get api/oauth --field client_secret -o raw") != "leaked").await;
    assert!(fixture.wait_for_failure("api/both").await.contains("api_token, password"));
}

async fn a_generated_value_rotates_without_a_schedule(fixture: &Fixture) {
    fixture.succeeds("put keys/session --generate 40,hex");
    for version in [2, 3] {
        let before = fixture.succeeds("get keys/session -o raw");
        fixture.succeeds("rotate now keys/session --emergency --reason leaked --yes");
        until("the secret is rotated", async || fixture.json("secret metadata keys/session")["newest_version"] == version).await;
        let after = fixture.succeeds("get keys/session -o raw");
        assert!(after != before && after.len() == 40 && after.bytes().all(|byte| byte.is_ascii_hexdigit()));
    }
    fixture.put("keys/session", &json!("issued by somebody else"));
    assert_eq!(fixture.run("rotate now keys/session").0, Some(3));
}

async fn a_schedule_keeps_the_form_of_a_value_unless_it_names_one(fixture: &Fixture) {
    for (folder, form, options, length) in [
        ("kept", "64,hex", "", 64),
        ("length", "64,hex", " --length 32", 32),
        ("letters", "64,hex", " --alphabet letters", 32),
        ("short", "16", "", 32),
    ] {
        let path = format!("{folder}/key");
        fixture.succeeds(&format!("put {path} --generate {form}"));
        fixture.succeeds(&format!("rotate schedule create {folder}/ --every monthly{options}"));
        fixture.succeeds(&format!("rotate schedule update {folder}/ --every weekly"));
        fixture.rotate(&path).await;
        let value = fixture.succeeds(&format!("get {path} -o raw"));
        assert_eq!((value.len(), value.bytes().all(|byte| byte.is_ascii_hexdigit())), (length, length == 64), "{folder}");
    }
}

async fn an_emergency_revokes_a_user_at_its_connection_limit(fixture: &Fixture) {
    fixture.create_user("busy");
    fixture.put("app/busy", &json!({"username": "busy", "password": "old-one"}));
    fixture.sql("ALTER ROLE busy CONNECTION LIMIT 1");
    let mut session = fixture.database.client("busy", "old-one", "SELECT pg_sleep(600)").stderr(Stdio::null()).spawn().unwrap();
    let sessions = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'busy' AND state = 'active'";
    until("the session is open", async || fixture.sql(sessions) == "1").await;
    fixture.succeeds("rotate now app/busy --emergency --reason leaked --yes");
    until("the rotation ends", async || {
        let status = fixture.status("app/busy");
        assert_eq!(status["failures"], 0, "{status}");
        status["version"] == 2 && status["state"] == "waiting"
    })
    .await;
    assert!(!session.wait().unwrap().success());
    assert!(fixture.database.query("busy", "old-one", "SELECT 1").unwrap_err().contains("authentication failed"));
    let password = fixture.succeeds("get app/busy --field password -o raw");
    until("the new password logs in", async || fixture.logs_in("busy", &password)).await;
}

fn commands_that_affect_leases_print_a_warning(fixture: &Fixture) {
    fixture.succeeds("creds role put reports --connection db --privileges-of readers");
    let token = fixture.cli.token_of("ana", "production:creds/*:read");
    fixture.succeeds(&format!("--token-file {token} creds create reports"));
    let moved =
        format!("connection put db --kind postgres --address localhost:{} --no-tls --admin db/admin", fixture.database.port);
    assert!(fixture.succeeds(&moved).contains("leases were created at 127.0.0.1"));
    assert!(fixture.succeeds("creds role delete reports").contains("lease revoke --prefix reports/"));
    let revoked = fixture.cli.code_and_output(&["--token-file", &token, "token", "revoke", "--self"]);
    assert!(revoked.0 == Some(0) && revoked.1.contains("leases end with their token"), "{revoked:?}");
}

async fn an_emergency_stays_open_while_the_old_password_logs_in(fixture: &Fixture) {
    fixture.create_user("trusted");
    fixture.put("app/trusted", &json!({"username": "trusted", "password": "old-one"}));
    fixture.succeeds("rotate schedule create app/trusted --never --connection db --user trusted --strategy graceful");
    let file = fixture.sql("SHOW hba_file");
    let rules = "VALUES ('host all trusted all trust'), ('host all all all scram-sha-256')";
    fixture.sql(&format!("COPY ({rules}) TO '{file}'; SELECT pg_reload_conf()"));
    until("any password logs in", async || fixture.logs_in("trusted", "any")).await;
    fixture.succeeds("rotate now app/trusted --emergency --reason leaked --yes");
    assert!(fixture.wait_for_failure("app/trusted").await.contains("the old password still logs in"));
}

impl Fixture {
    /// The exit code and the output of a command whose arguments have no spaces.
    fn run(&self, command: &str) -> (Option<i32>, String) {
        self.cli.code_and_output(&command.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
    }

    fn succeeds(&self, command: &str) -> String {
        let (code, printed) = self.run(command);
        assert_eq!(code, Some(0), "{command}: {printed}");
        printed
    }

    fn json(&self, command: &str) -> Value {
        self.cli.json_output(&command.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
    }

    fn put(&self, path: &str, value: &Value) {
        let file = self.cli.file("value");
        std::fs::write(&file, value.as_str().map_or_else(|| value.to_string(), str::to_owned)).unwrap();
        self.succeeds(&format!("put {path} @{}{}", file.display(), if value.is_object() { " --json" } else { "" }));
    }

    fn status(&self, path: &str) -> Value {
        self.json(&format!("rotate status {path}"))["rotations"][0].take()
    }

    async fn rotate(&self, path: &str) {
        let before = self.status(path)["version"].take();
        self.succeeds(&format!("rotate now {path}"));
        until("the secret changes", async || {
            let status = self.status(path);
            assert_eq!(status["failures"], 0, "{status}");
            assert!(status["state"] != "due" || status["due"].is_string(), "a requested rotation has a due time: {status}");
            status["version"] != before
        })
        .await;
    }

    async fn wait_for_failure(&self, path: &str) -> String {
        let failure = async || self.status(path)["last_failure"].as_str().filter(|why| !why.is_empty()).map(str::to_owned);
        poll_for("the rotation fails", failure).await
    }

    fn sql(&self, sql: &str) -> String {
        self.database.query("postgres", PASSWORD, sql).unwrap()
    }

    fn create_user(&self, user: &str) {
        self.sql(&format!("CREATE ROLE {user} LOGIN PASSWORD 'old-one'; GRANT {user} TO holdfast WITH ADMIN OPTION"));
    }

    fn logs_in(&self, user: &str, password: &str) -> bool {
        self.database.query(user, password, "SELECT 1").is_ok()
    }
}
