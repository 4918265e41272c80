//! PostgreSQL, from the distribution's package.

use std::path::Path;
use std::process::Command;

use node_adapters::{Endpoint, Kind, Privileges, RotationTarget, Tls, connect};

use crate::cases::{Client, Session, World, all_hold, login, refused, shows_no_password};
use crate::end_state::{Owner, a_replica_ends_nothing, a_replica_is_refused, end_state_holds};
use crate::manual::{PASSWORD, commands};
use crate::proxy::{Way, a_late_change_is_none, a_retry_recovers_from_every_disconnect};
use crate::servers::{Server, as_nobody, folder, free_port, hand_over, install_cached, installed, run, until};
use crate::sessions::stay;
use crate::test_ca::{AUTHORITY, Authority};
use crate::unreachable::webhooks;

/// Who gets in: over TLS by a password, and to two databases in ways that nobody should allow.
const ENTRANCES: &str = "local all all trust
host trusting all 127.0.0.1/32 trust
host open all 127.0.0.1/32 scram-sha-256
hostssl all all 127.0.0.1/32 scram-sha-256
";
const OWNER: &str = "
    CREATE ROLE app LOGIN PASSWORD 'set by hand';
    CREATE TABLE orders (id int); CREATE TABLE invoices (id int); GRANT SELECT ON orders TO app;";
/// A function and an operator that note who calls them in the place of the server's own, and a path by which they are found first.
const TRAPS: &str = "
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
    /// A server with the administrator of the manual and a user `app`.
    fn start() -> Option<Postgres> {
        let initdb = installed("initdb", "postgresql")?;
        let postgres = installed("postgres", "postgresql")?;
        let folder = folder();
        let port = free_port();
        let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        install_cached(&initdb, &folder, || make(&initdb, &folder));
        std::fs::write(folder.join("entrances"), ENTRANCES).unwrap();
        run(Command::new("chmod").args(["600", &at("server.key")]));
        hand_over(&folder);
        let mut command = as_nobody(&postgres);
        command.extend(["-D", &at("data"), "-k", &at(""), "-p", &port.to_string(), "-h", "127.0.0.1"].map(str::to_owned));
        let settings =
            ["fsync=off", "ssl=on", "log_statement=all", "shared_buffers=16MB", "max_connections=40"].map(str::to_owned);
        let files = [("ssl_cert_file", "server.pem"), ("ssl_key_file", "server.key"), ("hba_file", "entrances")];
        let settings = settings.into_iter().chain(files.map(|(name, file)| format!("{name}={}", at(file))));
        command.extend(settings.flat_map(|setting| ["-c".to_owned(), setting]));
        let server = Postgres { server: Server::start(folder, port, command, "QUIT") };
        server.wait();
        [OWNER, "CREATE DATABASE open", "CREATE DATABASE trusting"]
            .iter()
            .for_each(|sql| drop(server.psql().owner("postgres", sql)));
        let handed = commands("PostgreSQL", 2);
        let newer = if server.psql().version() >= 16 { commands("PostgreSQL", 1) } else { String::new() };
        server.psql().owner("postgres", &format!("{}{newer}{handed}", commands("PostgreSQL", 0)));
        // What the manual gives to all tables of the moment.
        server.psql().owner("postgres", "REVOKE SELECT ON invoices FROM readers");
        Some(server)
    }

    fn wait(&self) {
        let psql = self.psql();
        until("PostgreSQL answers", || psql.command("postgres").args(["-c", "SELECT 1"]).output().unwrap().status.success());
    }

    fn psql(&self) -> Psql {
        Psql { folder: self.server.folder.clone(), port: self.server.port }
    }

    fn place(&self) -> Endpoint {
        place(self.server.port, "postgres")
    }

    fn outside(&self, user: &str, password: &str) -> Box<dyn RotationTarget> {
        connect(self.place(), login(user, password), webhooks())
    }
}

/// A server for other tests. Its database `trusting` needs no password, and `open` needs one. It has the user `app`.
pub(crate) fn server() -> Option<Server> {
    Postgres::start().map(|postgres| postgres.server)
}

fn make(initdb: &Path, folder: &Path) {
    let initdb_command = as_nobody(initdb);
    let options = ["-U", "postgres", "--auth=trust", "--no-sync", "--no-instructions", "--locale=C", "-E", "UTF8", "-D"];
    run(Command::new(&initdb_command[0]).args(&initdb_command[1..]).args(options).arg(folder.join("data")).current_dir(folder));
}

fn place(port: u16, database: &str) -> Endpoint {
    let tls = Tls::Verified { ca_pem: Some(AUTHORITY.pem()) };
    Endpoint { kind: Kind::Postgres, address: format!("127.0.0.1:{port}"), database: database.to_owned(), tls }
}

impl Psql {
    /// As the owner of the server, by its socket.
    fn command(&self, database: &str) -> Command {
        let mut psql = Command::new("psql");
        psql.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-U", "postgres", "-h"]).arg(&self.folder);
        psql.args(["-p", &self.port.to_string(), "-d", database]);
        psql
    }

    fn owner(&self, database: &str, sql: &str) -> String {
        run(self.command(database).args(["-c", sql])).trim().to_owned()
    }

    fn version(&self) -> u32 {
        self.owner("postgres", "SELECT current_setting('server_version_num')::int / 10000").parse().unwrap()
    }

    /// As an application, by the network.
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
    fn may_use(&self, user: &str, password: &str, thing: &str) -> bool {
        self.runs(user, password, &format!("SELECT count(*) FROM {thing}"))
    }

    fn allow_invoices(&self) {
        self.owner("postgres", "GRANT SELECT ON invoices TO app");
    }

    fn stay(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        let mut psql = self.application(user, password);
        psql.args(["-c", "SELECT 'here'", "-c", "SELECT pg_sleep(600)"]);
        stay(&mut psql, "here")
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
        self.owner("postgres", changes[round]);
    }

    fn profile(&self, user: &str) -> String {
        let question = format!(
            "SELECT rolsuper, rolreplication, rolbypassrls, rolcreatedb, rolcreaterole, rolconnlimit, coalesce(rolvaliduntil, 'infinity'),
                 ARRAY(SELECT c FROM unnest(rolconfig) c WHERE c NOT LIKE 'role=%' ORDER BY 1),
                 ARRAY(SELECT g.rolname FROM pg_roles g WHERE NOT g.rolcanlogin AND pg_has_role(r.oid, g.oid, 'USAGE') ORDER BY 1)
             FROM pg_roles r WHERE rolname = '{user}'"
        );
        self.owner("postgres", &question)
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
    server.psql().owner("postgres", hardening);
    conforms(&server).await;
}

#[tokio::test]
async fn what_postgresql_cannot_do_safely_is_refused() {
    let Some(mut server) = Postgres::start() else { return };
    let psql = server.psql();
    let outside = server.outside("holdfast", PASSWORD);
    let second = login("app_next", "of-the-second");
    // A member may change the password of its role, directly or through another one.
    psql.owner("postgres", "CREATE ROLE support IN ROLE app; GRANT support TO holdfast WITH ADMIN OPTION");
    for role in ["app", "support", "GRANT app TO \"{{name}}\""] {
        let why =
            refused(outside.create(&login("guest", "of-the-guest"), &Privileges { role: role.to_owned() }, 4_000_000_000).await);
        assert!(why.contains("member of app, which can log in"), "{why}");
        assert_eq!(outside.exists("guest").await, Ok(Some(false)));
    }

    psql.owner("postgres", "ALTER ROLE app SET log_statement = 'mod'");
    let why = refused(outside.set_password(&second, Some("app")).await);
    assert!(why.contains("log_statement"), "{why}");
    psql.owner("postgres", &why.split('`').nth(1).unwrap().replace('…', "log_statement = 'mod'"));
    outside.set_password(&second, Some("app")).await.unwrap();

    psql.owner("postgres", "ALTER ROLE app REPLICATION");
    let why = refused(outside.set_password(&second, Some("app")).await);
    assert!(why.contains("REPLICATION"), "{why}");
    psql.owner("postgres", why.split('`').nth(1).unwrap());
    outside.set_password(&second, Some("app")).await.unwrap();
    assert_eq!(psql.owner("postgres", "SELECT rolreplication FROM pg_roles WHERE rolname = 'app_next'"), "t");

    std::fs::write(server.server.folder.join("data/standby.signal"), "").unwrap();
    hand_over(&server.server.folder.join("data"));
    server.server.kill();
    server.server.start_again();
    server.wait();
    a_replica_is_refused(&*outside).await;
    a_replica_ends_nothing(&*outside).await;
}

async fn conforms(server: &Postgres) {
    let place = server.place();
    all_hold(&World {
        outside: server.outside("holdfast", PASSWORD),
        again: Box::new(move |password| connect(place.clone(), login("holdfast", password), webhooks())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(server.psql()),
    })
    .await;
    let log = server.server.log();
    assert!(log.contains("SCRAM-SHA-256"), "statements are logged");
    shows_no_password(&log);
    end_state_holds(&*server.outside("holdfast", PASSWORD), &server.psql()).await;
}

#[tokio::test]
async fn a_second_user_of_postgresql_works_as_the_first() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let outside = server.outside("holdfast", PASSWORD);
    // What a user sets for itself is its own choice, and must not become a command of the administrator.
    let setting = r#"ALTER ROLE app SET search_path = shop, "$user", "x; ALTER ROLE app SUPERUSER; --""#;
    psql.owner(
        "postgres",
        &format!("CREATE SCHEMA shop AUTHORIZATION app; {setting}; ALTER ROLE app IN DATABASE open SET work_mem = '5MB'"),
    );
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert!(psql.runs("app_next", "of-the-second", "CREATE TABLE parcels (id int)"));
    assert_eq!(
        psql.owner("postgres", "SELECT schemaname || ' ' || tableowner FROM pg_tables WHERE tablename = 'parcels'"),
        "shop app"
    );
    let shown = run(psql.application("app_next", "of-the-second").args(["-c", "SHOW search_path"]));
    assert_eq!(shown, "shop, \"$user\", \"x; ALTER ROLE app SUPERUSER; --\"\n");
    assert_eq!(psql.owner("postgres", "SELECT count(*) FROM pg_roles WHERE rolsuper"), "1");
    let of = "SELECT setconfig FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole WHERE setdatabase > 0 AND rolname =";
    assert_eq!(psql.owner("postgres", &format!("{of} 'app_next'")), "{work_mem=5MB}");
    // What the first does not have any more, the second loses. What only a superuser sets stays as that left it.
    psql.owner("postgres", "ALTER ROLE app_next SET shop.region = 'north'");
    psql.owner("postgres", "ALTER ROLE app RESET ALL; ALTER ROLE app IN DATABASE open RESET ALL");
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert_eq!(psql.owner("postgres", &format!("{of} 'app_next'")), "");
    assert_eq!(run(psql.application("app_next", "of-the-second").args(["-c", "SHOW shop.region"])), "north\n");
}

#[tokio::test]
async fn an_open_transaction_of_a_user_keeps_neither_its_password_nor_its_login() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let outside = server.outside("holdfast", PASSWORD);
    let hold = |user: &str, password: &str| {
        let change = format!("BEGIN; SET ROLE NONE; ALTER ROLE {user} PASSWORD 'its own'");
        stay(psql.application(user, password).args(["-c", &change, "-c", "SELECT 'here'", "-c", "SELECT pg_sleep(600)"]), "here")
    };
    let sessions =
        || psql.owner("postgres", "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND query LIKE '%pg_sleep%'");
    let _ordinary = psql.stay("app", "set by hand");
    let _holding = hold("app", "set by hand");
    until("both sessions wait", || sessions() == "2");
    outside.set_password(&login("app", "first-password"), None).await.unwrap();
    until("only the session that held the role has ended", || sessions() == "1");

    let _holding = hold("app", "first-password");
    outside.lock_user("app").await.unwrap();
    assert_eq!(outside.test(&login("app", "first-password")).await, Ok(false));

    outside.create(&login("guest", "of-the-guest"), &Privileges { role: "readers".to_owned() }, 4_000_000_000).await.unwrap();
    let _holding = hold("guest", "of-the-guest");
    outside.remove("guest").await.unwrap();
    assert_eq!(psql.owner("postgres", "SELECT count(*) FROM pg_roles WHERE rolname = 'guest'"), "0");
}

#[tokio::test]
async fn nothing_that_users_leave_in_postgresql_runs_as_its_administrator() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let outside = server.outside("holdfast", PASSWORD);
    psql.owner("postgres", TRAPS);
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert_eq!(psql.owner("postgres", "SELECT caller FROM called"), "");
    // A dynamic user without a role has no owner to which its functions can be reassigned.
    let privileges = Privileges { role: "GRANT".to_owned() };
    outside.create(&login("guest", "of-the-guest"), &privileges, 4_000_000_000).await.unwrap();
    let made = "GRANT CREATE ON SCHEMA public TO PUBLIC; SET ROLE guest; \
                CREATE FUNCTION runs_as() RETURNS name LANGUAGE sql SECURITY DEFINER AS 'SELECT current_user'";
    psql.owner("postgres", made);
    let why = refused(outside.remove("guest").await);
    assert!(why.contains("cannot log in any more") && why.contains("REASSIGN OWNED BY \"guest\""), "{why}");
    assert_eq!(psql.owner("postgres", "SELECT runs_as()"), "guest");
    psql.owner("postgres", "DROP FUNCTION runs_as()");
    outside.remove("guest").await.unwrap();
}

#[tokio::test]
async fn a_user_for_a_while_leaves_its_tables_to_its_role_and_ends_by_itself() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    let outside = server.outside("holdfast", PASSWORD);
    let privileges = Privileges { role: "readers".to_owned() };
    outside.create(&login("guest", "of-the-guest"), &privileges, 1_000_000_000).await.unwrap();
    assert_eq!(outside.test(&login("guest", "of-the-guest")).await, Ok(false), "its time is over");
    outside.create(&login("guest", "of-the-guest"), &privileges, 4_000_000_000).await.unwrap();
    for database in ["postgres", "open"] {
        let made =
            "GRANT CREATE ON SCHEMA public TO readers; SET ROLE guest; CREATE TABLE notes (id int); GRANT SELECT ON notes TO app";
        psql.owner(database, made);
    }
    outside.remove("guest").await.unwrap();
    for database in ["postgres", "open"] {
        assert_eq!(psql.owner(database, "SELECT tableowner FROM pg_tables WHERE tablename = 'notes'"), "readers");
    }
    // A database that accepts no connections prevents the removal of the user.
    outside.create(&login("guest", "of-the-guest"), &privileges, 4_000_000_000).await.unwrap();
    psql.owner("trusting", "GRANT CREATE ON SCHEMA public TO readers; SET ROLE guest; CREATE TABLE notes (id int)");
    psql.owner("postgres", "ALTER DATABASE trusting ALLOW_CONNECTIONS false");
    let why = refused(outside.remove("guest").await);
    assert!(why.contains("cannot log in any more") && why.contains("trusting"), "{why}");
    assert_eq!(outside.test(&login("guest", "of-the-guest")).await, Ok(false));
    psql.owner("postgres", "ALTER DATABASE trusting ALLOW_CONNECTIONS true");
    outside.remove("guest").await.unwrap();
}

#[tokio::test]
async fn the_grants_that_the_check_suggests_for_postgresql_are_sufficient() {
    let Some(server) = Postgres::start() else { return };
    let psql = server.psql();
    psql.owner("postgres", "CREATE ROLE weak LOGIN PASSWORD 'of-the-weak'");
    let outside = server.outside("weak", "of-the-weak");
    let why = refused(outside.set_password(&login("app", "not-allowed"), None).await);
    assert!(why.contains("ALTER ROLE \"weak\" CREATEROLE"), "{why}");
    let missing = outside.check(&["app"]).await.unwrap();
    assert!(missing.len() >= 2, "{missing:?}");
    missing.iter().for_each(|missing| drop(psql.owner("postgres", missing.split('`').nth(1).unwrap())));
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    outside.set_password(&login("app", "allowed-now"), None).await.unwrap();
    outside.set_password(&login("app_next", "allowed-now"), Some("app")).await.unwrap();
    outside.end_sessions("app").await.unwrap();
    // A user that is its own administrator needs no privileges.
    let own = server.outside("app", "allowed-now");
    assert_eq!(own.check(&["app"]).await, Ok(Vec::new()));
    own.set_password(&login("app", "by-itself"), None).await.unwrap();
    assert_eq!(own.test(&login("app", "by-itself")).await, Ok(true));
    psql.owner("postgres", "ALTER ROLE app SUPERUSER");
    assert!(outside.check(&["app"]).await.unwrap()[0].contains("superuser"));
}

#[tokio::test]
async fn postgresql_says_why_a_login_does_not_come_about() {
    let Some(server) = Postgres::start() else { return };
    server.psql().owner("postgres", "REVOKE CONNECT ON DATABASE open FROM PUBLIC; ALTER ROLE app PASSWORD 'of-the-app'");
    let asked = async |place: Endpoint| {
        let outside = connect(place, login("holdfast", PASSWORD), webhooks());
        outside.test(&login("app", "of-the-app")).await
    };
    let whole = server.place();
    assert_eq!(asked(whole.clone()).await, Ok(true));
    let other = Tls::Verified { ca_pem: Some(Authority::new().pem()) };
    let other_name = format!("127.0.0.2:{}", Way::at("127.0.0.2", server.server.port).await.port);
    for (place, words) in [
        (Endpoint { tls: other, ..whole.clone() }, "untrusted CA"),
        (Endpoint { address: other_name, ..whole.clone() }, "connect by a name that the certificate lists"),
        (Endpoint { tls: Tls::Off, ..whole.clone() }, "pg_hba.conf"),
        (Endpoint { database: "open".to_owned(), ..whole.clone() }, "GRANT CONNECT ON DATABASE \"open\" TO \"app\""),
        (Endpoint { database: "none".to_owned(), ..whole.clone() }, "database that exists"),
    ] {
        let why = refused(asked(place).await);
        assert!(why.contains(words), "{words}: {why}");
    }
    let trusting = connect(Endpoint { database: "trusting".to_owned(), ..whole }, login("holdfast", PASSWORD), webhooks());
    assert!(trusting.check(&["app"]).await.unwrap().iter().any(|missing| missing.contains("without a password")));
    assert_eq!(trusting.requires_password("app").await, Ok(false));
}

#[tokio::test]
async fn wherever_postgresql_breaks_off_one_password_works() {
    let Some(mut server) = Postgres::start() else { return };
    let way = Way::to(server.server.port).await;
    let broken = connect(place(way.port, "postgres"), login("holdfast", PASSWORD), webhooks());
    let whole = server.outside("holdfast", PASSWORD);
    a_retry_recovers_from_every_disconnect(&way, &*broken, &*whole, Some("app")).await;
    crate::servers::killed_in_the_middle(&mut server.server, &*whole).await;
    server.wait();
    whole.set_password(&login("app", "after the crash"), None).await.unwrap();
    assert_eq!(whole.test(&login("app", "after the crash")).await, Ok(true));
}

#[tokio::test]
async fn a_pooler_in_between_changes_nothing() {
    let Some(server) = Postgres::start() else { return };
    let Some(pgbouncer) = installed("pgbouncer", "pgbouncer") else { return };
    let folder = folder();
    let port = free_port();
    server.psql().owner("postgres", "CREATE ROLE pooler SUPERUSER LOGIN PASSWORD 'of-the-pooler'");
    let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    std::fs::write(folder.join("users"), "\"pooler\" \"of-the-pooler\"\n").unwrap();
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
    hand_over(&folder);
    let command = as_nobody(&pgbouncer).into_iter().chain([at("settings")]).collect();
    let _pooler = Server::start(folder, port, command, "TERM");
    until("pgbouncer answers", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    let outside = connect(place(port, "postgres"), login("holdfast", PASSWORD), webhooks());
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    for (user, like) in [("app", None), ("app_next", Some("app"))] {
        let old = login(user, "by the pooler");
        let new = login(user, "by the pooler again");
        outside.set_password(&old, like).await.unwrap();
        assert_eq!(outside.test(&old).await, Ok(true), "{user}");
        outside.set_password(&new, like).await.unwrap();
        assert_eq!((outside.test(&old).await, outside.test(&new).await), (Ok(false), Ok(true)), "{user}");
    }
    assert_eq!(outside.test(&login("nobody_here", "some-password")).await, Ok(false));
}

#[tokio::test]
async fn postgresql_refuses_a_change_that_was_held_up() {
    let Some(server) = Postgres::start() else { return };
    let way = Way::to(server.server.port).await;
    let slow = connect(Endpoint { tls: Tls::Off, ..place(way.port, "open") }, login("holdfast", PASSWORD), webhooks());
    a_late_change_is_none(&way, &*slow, &*server.outside("holdfast", PASSWORD)).await;
    assert!(server.server.log().contains("division by zero"), "the change did arrive");
}
