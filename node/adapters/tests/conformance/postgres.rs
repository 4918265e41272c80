//! PostgreSQL, from the distribution's package.

use std::path::Path;
use std::process::Command;

use node_adapters::{Endpoint, Kind, Privileges, RotationTarget, Tls, connect};

use crate::cases::{Client, Fixture, Session, assert_no_password_logged, expect_refused, login, run_all};
use crate::end_state::{Owner, a_replica_is_refused, a_replica_refuses_to_create_remove_or_lock_users, check_end_state};
use crate::limits::{
    LEAKED, USER, a_full_server_gives_no_verdict, a_user_at_a_limit_is_rotated_and_removed, expect_no_free_connection,
};
use crate::manual::{PASSWORD, commands};
use crate::proxy::{Proxy, a_delayed_change_is_not_applied, a_retry_recovers_from_every_disconnect};
use crate::servers::{Server, as_nobody, chown_to_server_user, folder, free_port, install_cached, installed, run, wait_until};
use crate::sessions::open_session;
use crate::test_ca::{TEST_CA, TestCa};
use crate::unreachable::http_context;

/// The contents of `pg_hba.conf`: password logins over TLS, and deliberately insecure access to two databases.
const PG_HBA: &str = "local all all trust
host trusting all 127.0.0.1/32 trust
host open all 127.0.0.1/32 scram-sha-256
hostssl all all 127.0.0.1/32 scram-sha-256
";
const SETUP_SQL: &str = "
    CREATE ROLE app LOGIN PASSWORD 'set by hand';
    CREATE TABLE orders (id int); CREATE TABLE invoices (id int); GRANT SELECT ON orders TO app;";
/// A function and an operator that shadow built-in ones and record their caller, and a search path that finds them first.
const SHADOWING_SQL: &str = "
    CREATE TABLE called (caller name); GRANT INSERT ON called TO PUBLIC;
    CREATE FUNCTION set_config(text, text, boolean) RETURNS text LANGUAGE sql
        AS 'INSERT INTO public.called VALUES (current_user); SELECT $2';
    CREATE FUNCTION plus(numeric, integer) RETURNS numeric LANGUAGE sql
        AS 'INSERT INTO public.called VALUES (current_user); SELECT $1 + $2::numeric';
    CREATE OPERATOR + (LEFTARG = numeric, RIGHTARG = integer, PROCEDURE = plus);
    ALTER ROLE app SET search_path = public, pg_catalog";

struct Postgres {
    server: Server,
}

struct Psql {
    folder: std::path::PathBuf,
    port: u16,
}

impl Postgres {
    /// Starts a server with the administrator from the manual and a user `app`.
    fn start() -> Option<Postgres> {
        let initdb = installed("initdb", "postgresql")?;
        let postgres = installed("postgres", "postgresql")?;
        let folder = folder();
        let port = free_port();
        let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        install_cached(&initdb, &folder, || run_initdb(&initdb, &folder));
        std::fs::write(folder.join("entrances"), PG_HBA).unwrap();
        run(Command::new("chmod").args(["600", &at("server.key")]));
        chown_to_server_user(&folder);
        let mut command = as_nobody(&postgres);
        command.extend(["-D", &at("data"), "-k", &at(""), "-p", &port.to_string(), "-h", "127.0.0.1"].map(str::to_owned));
        let settings =
            ["fsync=off", "ssl=on", "log_statement=all", "shared_buffers=16MB", "max_connections=40"].map(str::to_owned);
        let files = [("ssl_cert_file", "server.pem"), ("ssl_key_file", "server.key"), ("hba_file", "entrances")];
        let settings = settings.into_iter().chain(files.map(|(name, file)| format!("{name}={}", at(file))));
        command.extend(settings.flat_map(|setting| ["-c".to_owned(), setting]));
        let server = Postgres { server: Server::start(folder, port, command, "QUIT") };
        server.wait();
        [SETUP_SQL, "CREATE DATABASE open", "CREATE DATABASE trusting"]
            .iter()
            .for_each(|sql| drop(server.psql().run_as_owner("postgres", sql)));
        let grants = commands("PostgreSQL", 2);
        let newer = if server.psql().version() >= 16 { commands("PostgreSQL", 1) } else { String::new() };
        server.psql().run_as_owner("postgres", &format!("{}{newer}{grants}", commands("PostgreSQL", 0)));
        // The manual's commands grant access to all existing tables, but the cases need one without access.
        server.psql().run_as_owner("postgres", "REVOKE SELECT ON invoices FROM readers");
        Some(server)
    }

    fn wait(&self) {
        let psql = self.psql();
        wait_until("PostgreSQL answers", || psql.command("postgres").args(["-c", "SELECT 1"]).output().unwrap().status.success());
    }

    fn psql(&self) -> Psql {
        Psql { folder: self.server.folder.clone(), port: self.server.port }
    }

    fn endpoint(&self) -> Endpoint {
        endpoint(self.server.port, "postgres")
    }

    fn target(&self, user: &str, password: &str) -> Box<dyn RotationTarget> {
        connect(self.endpoint(), login(user, password), http_context())
    }
}

/// A server for other tests. Its database `trusting` needs no password, and `open` needs one. It has the user `app`.
pub(crate) fn server() -> Option<Server> {
    Postgres::start().map(|postgres| postgres.server)
}

fn run_initdb(initdb: &Path, folder: &Path) {
    let initdb_command = as_nobody(initdb);
    let options = ["-U", "postgres", "--auth=trust", "--no-sync", "--no-instructions", "--locale=C", "-E", "UTF8", "-D"];
    run(Command::new(&initdb_command[0]).args(&initdb_command[1..]).args(options).arg(folder.join("data")).current_dir(folder));
}

fn endpoint(port: u16, database: &str) -> Endpoint {
    let tls = Tls::Verified { ca_pem: Some(TEST_CA.pem()) };
    Endpoint { kind: Kind::Postgres, address: format!("127.0.0.1:{port}"), database: database.to_owned(), tls }
}

impl Psql {
    /// A client that connects as the server's owner, over the Unix socket.
    fn command(&self, database: &str) -> Command {
        let mut psql = Command::new("psql");
        psql.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-U", "postgres", "-h"]).arg(&self.folder);
        psql.args(["-p", &self.port.to_string(), "-d", database]);
        psql
    }

    fn run_as_owner(&self, database: &str, sql: &str) -> String {
        run(self.command(database).args(["-c", sql])).trim().to_owned()
    }

    fn version(&self) -> u32 {
        self.run_as_owner("postgres", "SELECT current_setting('server_version_num')::int / 10000").parse().unwrap()
    }

    /// A client that connects as an application, over TCP.
    fn application(&self, user: &str, password: &str) -> Command {
        let mut psql = Command::new("psql");
        let to = format!(
            "host=127.0.0.1 port={} dbname=postgres sslmode=verify-full sslrootcert={}/ca.pem",
            self.port,
            self.folder.display()
        );
        psql.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", &to]).env("PGUSER", user).env("PGPASSWORD", password);
        psql
    }

    fn runs(&self, user: &str, password: &str, sql: &str) -> bool {
        self.application(user, password).args(["-c", sql]).output().unwrap().status.success()
    }
}

impl Client for Psql {
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool {
        self.runs(user, password, &format!("SELECT count(*) FROM {resource}"))
    }

    fn allow_invoices(&self) {
        self.run_as_owner("postgres", "GRANT SELECT ON invoices TO app");
    }

    fn open_session(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        let mut psql = self.application(user, password);
        psql.args(["-c", "SELECT 'here'", "-c", "SELECT pg_sleep(600)"]);
        open_session(&mut psql, "here")
    }
}

impl Owner for Psql {
    fn change_first_user(&self, round: usize) {
        let changes = [
            "ALTER ROLE holdfast CREATEDB; CREATE ROLE earlier; GRANT earlier TO app; ALTER ROLE app SET work_mem = '7MB';
             ALTER ROLE app CREATEDB CONNECTION LIMIT 9 VALID UNTIL '2100-01-01'",
            "REVOKE earlier FROM app; ALTER ROLE app RESET work_mem; ALTER ROLE app SET lock_timeout = '9s';
             ALTER ROLE app NOCREATEDB CONNECTION LIMIT -1 VALID UNTIL 'infinity'",
        ];
        self.run_as_owner("postgres", changes[round]);
    }

    fn user_privileges(&self, user: &str) -> String {
        let query = format!(
            "SELECT rolsuper, rolreplication, rolbypassrls, rolcreatedb, rolcreaterole, rolconnlimit, coalesce(rolvaliduntil, 'infinity'),
                 ARRAY(SELECT c FROM unnest(rolconfig) c WHERE c NOT LIKE 'role=%' ORDER BY 1),
                 ARRAY(SELECT g.rolname FROM pg_roles g WHERE NOT g.rolcanlogin AND pg_has_role(r.oid, g.oid, 'USAGE') ORDER BY 1)
             FROM pg_roles r WHERE rolname = '{user}'"
        );
        self.run_as_owner("postgres", &query)
    }

    fn add_password(&self, _: &str, _: &str) -> bool {
        false
    }
}

#[tokio::test]
async fn postgresql_conforms_with_default_settings() {
    let Some(server) = Postgres::start() else { return };
    conforms(&server).await;
}

#[tokio::test]
async fn postgresql_conforms_with_hardened_settings() {
    let Some(server) = Postgres::start() else { return };
    let hardening = "
        REVOKE ALL ON DATABASE postgres FROM PUBLIC; GRANT CONNECT ON DATABASE postgres TO holdfast, app, readers;
        REVOKE ALL ON SCHEMA public FROM PUBLIC; GRANT USAGE ON SCHEMA public TO app, readers;
        ALTER DATABASE postgres SET session_preload_libraries = passwordcheck; ALTER DATABASE postgres SET standard_conforming_strings = off;
        ALTER DATABASE postgres SET idle_in_transaction_session_timeout = '5s'";
    server.psql().run_as_owner("postgres", hardening);
    conforms(&server).await;
}

#[tokio::test]
async fn a_connection_limit_of_postgresql_is_not_a_wrong_password() {
    let Some(mut server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    for object in ["ROLE busy", "DATABASE postgres"] {
        let reach_limit = || {
            let session = psql.open_session(USER, LEAKED);
            psql.run_as_owner("postgres", &format!("ALTER {object} CONNECTION LIMIT 1"));
            Vec::from_iter(session)
        };
        a_user_at_a_limit_is_rotated_and_removed(&*target, &psql, reach_limit).await;
    }
    psql.run_as_owner("postgres", "ALTER DATABASE postgres CONNECTION LIMIT -1; ALTER ROLE app CONNECTION LIMIT 0");
    let trusting = connect(endpoint(server.server.port, "trusting"), login("holdfast", PASSWORD), http_context());
    assert_eq!((trusting.requires_password("app").await, target.requires_password("app").await), (Ok(false), Ok(true)));

    // This leaves 4 of the 40 connections to ordinary users.
    psql.run_as_owner("postgres", "ALTER SYSTEM SET superuser_reserved_connections = 36");
    psql.run_as_owner("postgres", "ALTER ROLE holdfast SUPERUSER");
    server.server.kill();
    server.server.restart();
    server.wait();
    let open_as_owner =
        || open_session(psql.command("postgres").args(["-c", "SELECT 'here'", "-c", "SELECT pg_sleep(600)"]), "here");
    let mut others = Vec::new();
    let reach_limit = || {
        let session = psql.open_session(USER, LEAKED);
        others.extend((0..4).map(|_| open_as_owner()));
        Vec::from_iter(session)
    };
    a_user_at_a_limit_is_rotated_and_removed(&*target, &psql, reach_limit).await;
    psql.run_as_owner("postgres", "ALTER ROLE holdfast NOSUPERUSER");
    expect_no_free_connection(target.end_sessions("app").await);
    others.extend((0..36).map(|_| open_as_owner()));
    a_full_server_gives_no_verdict(&*target).await;
}

#[tokio::test]
async fn unsafe_postgresql_operations_are_refused() {
    let Some(mut server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    let second = login("app_next", "second-user-password");
    // A member may change the password of its role, directly or through another one.
    psql.run_as_owner("postgres", "CREATE ROLE support IN ROLE app; GRANT support TO holdfast WITH ADMIN OPTION");
    for role in ["app", "support", "GRANT app TO \"{{name}}\""] {
        let message = expect_refused(
            target.create(&login("guest", "guest-password"), &Privileges { role: role.to_owned() }, 4_000_000_000).await,
        );
        assert!(message.contains("member of app, which can log in"), "{message}");
        assert_eq!(target.exists("guest").await, Ok(Some(false)));
    }

    psql.run_as_owner("postgres", "ALTER ROLE app SET log_statement = 'mod'");
    let message = expect_refused(target.set_password(&second, Some("app")).await);
    assert!(message.contains("log_statement"), "{message}");
    psql.run_as_owner("postgres", &message.split('`').nth(1).unwrap().replace('…', "log_statement = 'mod'"));
    target.set_password(&second, Some("app")).await.unwrap();

    psql.run_as_owner("postgres", "ALTER ROLE app REPLICATION");
    let message = expect_refused(target.set_password(&second, Some("app")).await);
    assert!(message.contains("REPLICATION"), "{message}");
    psql.run_as_owner("postgres", message.split('`').nth(1).unwrap());
    target.set_password(&second, Some("app")).await.unwrap();
    assert_eq!(psql.run_as_owner("postgres", "SELECT rolreplication FROM pg_roles WHERE rolname = 'app_next'"), "t");

    std::fs::write(server.server.folder.join("data/standby.signal"), "").unwrap();
    chown_to_server_user(&server.server.folder.join("data"));
    server.server.kill();
    server.server.restart();
    server.wait();
    a_replica_is_refused(&*target).await;
    a_replica_refuses_to_create_remove_or_lock_users(&*target).await;
}

async fn conforms(server: &Postgres) {
    let endpoint = server.endpoint();
    run_all(&Fixture {
        target: server.target("holdfast", PASSWORD),
        connect_as_admin: Box::new(move |password| connect(endpoint.clone(), login("holdfast", password), http_context())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(server.psql()),
    })
    .await;
    let log = server.server.log();
    assert!(log.contains("SCRAM-SHA-256"), "statements are logged");
    assert_no_password_logged(&log);
    check_end_state(&*server.target("holdfast", PASSWORD), &server.psql()).await;
}

#[tokio::test]
async fn a_second_user_of_postgresql_works_as_the_first() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    // A user controls its own settings, so they must never be executed as SQL by the administrator.
    let setting = r#"ALTER ROLE app SET search_path = shop, "$user", "x; ALTER ROLE app SUPERUSER; --""#;
    psql.run_as_owner(
        "postgres",
        &format!("CREATE SCHEMA shop AUTHORIZATION app; {setting}; ALTER ROLE app IN DATABASE open SET work_mem = '5MB'"),
    );
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert!(psql.runs("app_next", "second-user-password", "CREATE TABLE parcels (id int)"));
    assert_eq!(
        psql.run_as_owner("postgres", "SELECT schemaname || ' ' || tableowner FROM pg_tables WHERE tablename = 'parcels'"),
        "shop app"
    );
    let shown = run(psql.application("app_next", "second-user-password").args(["-c", "SHOW search_path"]));
    assert_eq!(shown, "shop, \"$user\", \"x; ALTER ROLE app SUPERUSER; --\"\n");
    assert_eq!(psql.run_as_owner("postgres", "SELECT count(*) FROM pg_roles WHERE rolsuper"), "1");
    let settings_query =
        "SELECT setconfig FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole WHERE setdatabase > 0 AND rolname =";
    assert_eq!(psql.run_as_owner("postgres", &format!("{settings_query} 'app_next'")), "{work_mem=5MB}");
    // The second user loses settings that the first no longer has. Settings that only a superuser can change are left alone.
    psql.run_as_owner("postgres", "ALTER ROLE app_next SET shop.region = 'north'");
    psql.run_as_owner("postgres", "ALTER ROLE app RESET ALL; ALTER ROLE app IN DATABASE open RESET ALL");
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert_eq!(psql.run_as_owner("postgres", &format!("{settings_query} 'app_next'")), "");
    assert_eq!(run(psql.application("app_next", "second-user-password").args(["-c", "SHOW shop.region"])), "north\n");
}

#[tokio::test]
async fn an_open_transaction_does_not_block_rotation_locking_or_removal() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    let hold = |user: &str, password: &str| {
        let change = format!("BEGIN; SET ROLE NONE; ALTER ROLE {user} PASSWORD 'its own'");
        open_session(
            psql.application(user, password).args(["-c", &change, "-c", "SELECT 'here'", "-c", "SELECT pg_sleep(600)"]),
            "here",
        )
    };
    let sessions = || {
        psql.run_as_owner("postgres", "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND query LIKE '%pg_sleep%'")
    };
    let _ordinary = psql.open_session("app", "set by hand");
    let _holding = hold("app", "set by hand");
    wait_until("both sessions wait", || sessions() == "2");
    target.set_password(&login("app", "first-password"), None).await.unwrap();
    wait_until("only the session that held the role has ended", || sessions() == "1");

    let _holding = hold("app", "first-password");
    target.lock_user("app").await.unwrap();
    assert_eq!(target.test(&login("app", "first-password")).await, Ok(false));

    target.create(&login("guest", "guest-password"), &Privileges { role: "readers".to_owned() }, 4_000_000_000).await.unwrap();
    let _holding = hold("guest", "guest-password");
    target.remove("guest").await.unwrap();
    assert_eq!(psql.run_as_owner("postgres", "SELECT count(*) FROM pg_roles WHERE rolname = 'guest'"), "0");
}

#[tokio::test]
async fn user_defined_functions_never_run_as_the_postgresql_administrator() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    psql.run_as_owner("postgres", SHADOWING_SQL);
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert_eq!(psql.run_as_owner("postgres", "SELECT caller FROM called"), "");
    // A dynamic user without a role has no owner to which its functions can be reassigned.
    let privileges = Privileges { role: "GRANT".to_owned() };
    target.create(&login("guest", "guest-password"), &privileges, 4_000_000_000).await.unwrap();
    let create_sql = "GRANT CREATE ON SCHEMA public TO PUBLIC; SET ROLE guest; \
                CREATE FUNCTION runs_as() RETURNS name LANGUAGE sql SECURITY DEFINER AS 'SELECT current_user'";
    psql.run_as_owner("postgres", create_sql);
    let message = expect_refused(target.remove("guest").await);
    assert!(message.contains("cannot log in any more") && message.contains("REASSIGN OWNED BY \"guest\""), "{message}");
    assert_eq!(psql.run_as_owner("postgres", "SELECT runs_as()"), "guest");
    psql.run_as_owner("postgres", "DROP FUNCTION runs_as()");
    target.remove("guest").await.unwrap();
}

#[tokio::test]
async fn a_dynamic_user_expires_and_its_tables_are_reassigned_to_its_role() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let target = server.target("holdfast", PASSWORD);
    let privileges = Privileges { role: "readers".to_owned() };
    target.create(&login("guest", "guest-password"), &privileges, 1_000_000_000).await.unwrap();
    assert_eq!(target.test(&login("guest", "guest-password")).await, Ok(false), "the user has expired");
    target.create(&login("guest", "guest-password"), &privileges, 4_000_000_000).await.unwrap();
    for database in ["postgres", "open"] {
        let create_sql =
            "GRANT CREATE ON SCHEMA public TO readers; SET ROLE guest; CREATE TABLE notes (id int); GRANT SELECT ON notes TO app";
        psql.run_as_owner(database, create_sql);
    }
    target.remove("guest").await.unwrap();
    for database in ["postgres", "open"] {
        assert_eq!(psql.run_as_owner(database, "SELECT tableowner FROM pg_tables WHERE tablename = 'notes'"), "readers");
    }
    // A database that accepts no connections prevents the removal of the user.
    target.create(&login("guest", "guest-password"), &privileges, 4_000_000_000).await.unwrap();
    psql.run_as_owner("trusting", "GRANT CREATE ON SCHEMA public TO readers; SET ROLE guest; CREATE TABLE notes (id int)");
    psql.run_as_owner("postgres", "ALTER DATABASE trusting ALLOW_CONNECTIONS false");
    let message = expect_refused(target.remove("guest").await);
    assert!(message.contains("cannot log in any more") && message.contains("trusting"), "{message}");
    assert_eq!(target.test(&login("guest", "guest-password")).await, Ok(false));
    psql.run_as_owner("postgres", "ALTER DATABASE trusting ALLOW_CONNECTIONS true");
    target.remove("guest").await.unwrap();
}

#[tokio::test]
async fn the_grants_that_the_check_suggests_for_postgresql_are_sufficient() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    psql.run_as_owner("postgres", "CREATE ROLE weak LOGIN PASSWORD 'weak-password'");
    let target = server.target("weak", "weak-password");
    let message = expect_refused(target.set_password(&login("app", "not-allowed"), None).await);
    assert!(message.contains("ALTER ROLE \"weak\" CREATEROLE"), "{message}");
    let missing = target.check(&["app"]).await.unwrap();
    assert!(missing.len() >= 2, "{missing:?}");
    missing.iter().for_each(|missing| drop(psql.run_as_owner("postgres", missing.split('`').nth(1).unwrap())));
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    target.set_password(&login("app", "allowed-now"), None).await.unwrap();
    target.set_password(&login("app_next", "allowed-now"), Some("app")).await.unwrap();
    target.end_sessions("app").await.unwrap();
    // A user that is its own administrator needs no privileges.
    let own = server.target("app", "allowed-now");
    assert_eq!(own.check(&["app"]).await, Ok(Vec::new()));
    own.set_password(&login("app", "by-itself"), None).await.unwrap();
    assert_eq!(own.test(&login("app", "by-itself")).await, Ok(true));
    psql.run_as_owner("postgres", "ALTER ROLE app SUPERUSER");
    assert!(target.check(&["app"]).await.unwrap()[0].contains("superuser"));
}

#[tokio::test]
async fn a_failed_postgresql_login_reports_its_cause() {
    let Some(server) = Postgres::start() else { return };
    server.psql().run_as_owner("postgres", "REVOKE CONNECT ON DATABASE open FROM PUBLIC; ALTER ROLE app PASSWORD 'app-password'");
    let test_login = async |endpoint: Endpoint| {
        let target = connect(endpoint, login("holdfast", PASSWORD), http_context());
        target.test(&login("app", "app-password")).await
    };
    let direct = server.endpoint();
    assert_eq!(test_login(direct.clone()).await, Ok(true));
    let other = Tls::Verified { ca_pem: Some(TestCa::new().pem()) };
    let other_name = format!("127.0.0.2:{}", Proxy::at("127.0.0.2", server.server.port).await.port);
    for (endpoint, expected_text) in [
        (Endpoint { tls: other, ..direct.clone() }, "untrusted CA"),
        (Endpoint { address: other_name, ..direct.clone() }, "connect by a name that the certificate lists"),
        (Endpoint { tls: Tls::Off, ..direct.clone() }, "pg_hba.conf"),
        (Endpoint { database: "open".to_owned(), ..direct.clone() }, "GRANT CONNECT ON DATABASE \"open\" TO \"app\""),
        (Endpoint { database: "none".to_owned(), ..direct.clone() }, "database that exists"),
    ] {
        let message = expect_refused(test_login(endpoint).await);
        assert!(message.contains(expected_text), "{expected_text}: {message}");
    }
    let trusting = connect(Endpoint { database: "trusting".to_owned(), ..direct }, login("holdfast", PASSWORD), http_context());
    assert!(trusting.check(&["app"]).await.unwrap().iter().any(|missing| missing.contains("without a password")));
    assert_eq!(trusting.requires_password("app").await, Ok(false));
}

#[tokio::test]
async fn one_password_works_after_any_postgresql_disconnect() {
    let Some(mut server) = Postgres::start() else { return };
    let proxy = Proxy::to(server.server.port).await;
    let broken = connect(endpoint(proxy.port, "postgres"), login("holdfast", PASSWORD), http_context());
    let direct = server.target("holdfast", PASSWORD);
    a_retry_recovers_from_every_disconnect(&proxy, &*broken, &*direct, Some("app")).await;
    crate::servers::crash_during_call(&mut server.server, &*direct).await;
    server.wait();
    direct.set_password(&login("app", "after the crash"), None).await.unwrap();
    assert_eq!(direct.test(&login("app", "after the crash")).await, Ok(true));
}

#[tokio::test]
async fn rotation_works_through_pgbouncer() {
    let Some(server) = Postgres::start() else { return };
    let Some(pgbouncer) = installed("pgbouncer", "pgbouncer") else { return };
    let folder = folder();
    let port = free_port();
    server.psql().run_as_owner("postgres", "CREATE ROLE pooler SUPERUSER LOGIN PASSWORD 'pooler-password'");
    let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    std::fs::write(folder.join("users"), "\"pooler\" \"pooler-password\"\n").unwrap();
    let settings = format!(
        "[databases]\n* = host=127.0.0.1 port={}\n[pgbouncer]\nlisten_addr=127.0.0.1\nlisten_port={port}\nunix_socket_dir=\nauth_type=scram-sha-256\n\
         auth_file={}\nauth_user=pooler\npool_mode=transaction\nserver_tls_sslmode=require\nclient_tls_sslmode=require\n\
         client_tls_cert_file={}\nclient_tls_key_file={}\n",
        server.server.port,
        at("users"),
        at("server.pem"),
        at("server.key")
    );
    std::fs::write(folder.join("settings"), settings).unwrap();
    chown_to_server_user(&folder);
    let command = as_nobody(&pgbouncer).into_iter().chain([at("settings")]).collect();
    let _pooler = Server::start(folder, port, command, "TERM");
    wait_until("pgbouncer answers", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    let target = connect(endpoint(port, "postgres"), login("holdfast", PASSWORD), http_context());
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    for (user, like) in [("app", None), ("app_next", Some("app"))] {
        let old = login(user, "by the pooler");
        let new = login(user, "by the pooler again");
        target.set_password(&old, like).await.unwrap();
        assert_eq!(target.test(&old).await, Ok(true), "{user}");
        target.set_password(&new, like).await.unwrap();
        assert_eq!((target.test(&old).await, target.test(&new).await), (Ok(false), Ok(true)), "{user}");
    }
    assert_eq!(target.test(&login("nobody_here", "some-password")).await, Ok(false));
}

#[tokio::test]
async fn postgresql_refuses_a_delayed_change() {
    let Some(server) = Postgres::start() else { return };
    let proxy = Proxy::to(server.server.port).await;
    let slow = connect(Endpoint { tls: Tls::Off, ..endpoint(proxy.port, "open") }, login("holdfast", PASSWORD), http_context());
    a_delayed_change_is_not_applied(&proxy, &*slow, &*server.target("holdfast", PASSWORD)).await;
    assert!(server.server.log().contains("division by zero"), "the change did arrive");
}
