//! Cases that run on both MariaDB and MySQL. The filter `mysql8` selects those on MySQL, which need `MYSQL_BIN`.

pub(crate) mod server;

use node_adapters::{Endpoint, Privileges, Tls, connect};

use crate::cases::{Client, Fixture, assert_no_password_logged, expect_refused, login, run_all};
use crate::end_state::{a_replica_is_refused, a_replica_refuses_to_create_remove_or_lock_users, check_end_state};
use crate::limits::{LEAKED, USER, a_full_server_gives_no_verdict, a_user_at_a_limit_is_rotated_and_removed};
use crate::manual::PASSWORD;
use crate::proxy::{Proxy, a_retry_recovers_from_every_disconnect};
use crate::servers::{free_port, wait_until};
use crate::unreachable::http_context;
use server::{Database, Flavor, endpoint};

macro_rules! on_both {
    ($($case:ident),*) => {
        mod mariadb { $(#[tokio::test] async fn $case() { super::$case(super::Flavor::Mariadb).await })* }
        mod mysql8 { $(#[tokio::test] async fn $case() { super::$case(super::Flavor::Mysql).await })* }
    };
}

on_both!(
    conforms_with_default_settings,
    conforms_with_hardened_settings,
    works_with_common_production_setups,
    a_connection_limit_is_not_a_wrong_password
);

async fn conforms(server: &Database) {
    let endpoint = endpoint(server.server.port);
    run_all(&Fixture {
        target: server.target("holdfast", PASSWORD),
        connect_as_admin: Box::new(move |password| connect(endpoint.clone(), login("holdfast", password), http_context())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(server.shell()),
    })
    .await;
    let log = server.server.log();
    assert!(log.contains("ALTER USER `app`"), "statements are logged");
    assert_no_password_logged(&log);
}

async fn conforms_with_default_settings(flavor: Flavor) {
    let Some(server) = Database::start(flavor, &[]) else { return };
    conforms(&server).await;
    check_end_state(&*server.target("holdfast", PASSWORD), &server.shell()).await;
}

async fn a_connection_limit_is_not_a_wrong_password(flavor: Flavor) {
    let Some(server) = Database::start(flavor, &["--max-user-connections=50"]) else { return };
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    for limit in ["MAX_USER_CONNECTIONS 1", "MAX_CONNECTIONS_PER_HOUR 1", "MAX_QUERIES_PER_HOUR 6"] {
        let reach_limit = || {
            shell.run_as_owner(&format!("FLUSH USER_RESOURCES; ALTER USER {USER} WITH {limit}"));
            let session = shell.open_session(USER, LEAKED);
            shell.runs(USER, LEAKED, &"SELECT 1;".repeat(6));
            Vec::from_iter(session)
        };
        a_user_at_a_limit_is_rotated_and_removed(&*target, &shell, reach_limit).await;
    }
    let open_ten = |user, password| (0..10).filter_map(|_| shell.open_session(user, password)).collect::<Vec<_>>();
    for variable in ["max_user_connections", "max_connections"] {
        let reach_limit = || {
            shell.run_as_owner("FLUSH USER_RESOURCES; SET GLOBAL max_user_connections = 50");
            let sessions = open_ten(USER, LEAKED);
            shell.run_as_owner(&format!("SET GLOBAL {variable} = 10"));
            sessions
        };
        a_user_at_a_limit_is_rotated_and_removed(&*target, &shell, reach_limit).await;
    }
    // An eleventh session takes the connection that is reserved for administrators.
    shell.run_as_owner("SET GLOBAL max_connections = 50");
    let _sessions = (open_ten("app", "set by hand"), shell.open_session("app", "set by hand"));
    shell.run_as_owner("SET GLOBAL max_connections = 10");
    a_full_server_gives_no_verdict(&*target).await;
}

async fn conforms_with_hardened_settings(flavor: Flavor) {
    let own: &[&str] = flavor.choose(
        &["--max-password-errors=20"],
        &[
            "--password-history=5",
            "--password-reuse-interval=30",
            "--password-require-current=ON",
            "--partial-revokes=ON",
            "--default-password-lifetime=90",
        ],
    );
    let common = ["--require-secure-transport=ON", "--sql-mode=TRADITIONAL,NO_BACKSLASH_ESCAPES"];
    let Some(server) = Database::start(flavor, &[own, &common].concat()) else { return };
    conforms(&server).await;
    // The cases so far choose their own passwords, which no policy would accept.
    server.shell().run_as_owner(flavor.choose(
        "INSTALL SONAME 'simple_password_check'; SET GLOBAL simple_password_check_other_characters = 3, simple_password_check_minimal_length = 36",
        "INSTALL COMPONENT 'file://component_validate_password'; SET GLOBAL validate_password.special_char_count = 3; \
         SET GLOBAL validate_password.length = 36",
    ));
    check_end_state(&*server.target("holdfast", PASSWORD), &server.shell()).await;
}

/// These cases share a server, because one takes seconds to start.
async fn works_with_common_production_setups(flavor: Flavor) {
    let Some(server) = Database::start(flavor, &[]) else { return };
    role_privileges_apply_and_super_does_not_list_sessions(&server, flavor).await;
    a_leased_user_stays_while_its_view_needs_it(&server).await;
    a_user_without_privileges_changes_its_own_password(&server, flavor).await;
    replicas_are_refused(&server, flavor).await;
    if flavor == Flavor::Mysql {
        let proxy = Proxy::to(server.server.port).await;
        let broken = connect(endpoint(proxy.port), login("holdfast", PASSWORD), http_context());
        a_retry_recovers_from_every_disconnect(&proxy, &*broken, &*server.target("holdfast", PASSWORD), Some("app")).await;
        a_generated_certificate_is_refused_for_having_no_name(&server).await;
    }
}

async fn role_privileges_apply_and_super_does_not_list_sessions(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    shell.run_as_owner(&flavor.dialect(
        "CREATE ROLE dba, watcher; GRANT PROCESS ON *.* TO watcher; GRANT watcher TO dba; GRANT CREATE USER, CONNECTION ADMIN ON *.* TO dba;
         GRANT SELECT ON mysql.* TO dba; CREATE USER managed IDENTIFIED BY 'by-a-role'; GRANT dba TO managed; SET DEFAULT ROLE dba FOR managed;
         FLUSH PRIVILEGES",
    ));
    let target = server.target("managed", "by-a-role");
    let mut session = shell.open_session("app", "set by hand").unwrap();
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    target.end_sessions("app").await.unwrap();
    wait_until("the session ends", || session.has_ended());
    shell.run_as_owner("REVOKE watcher FROM dba; GRANT SUPER ON *.* TO managed; FLUSH PRIVILEGES");
    let message = expect_refused(target.end_sessions("app").await);
    assert!(message.contains("GRANT PROCESS") && message.contains("GRANT EXECUTE ON PROCEDURE mysql.rds_kill"), "{message}");
}

async fn a_leased_user_stays_while_its_view_needs_it(server: &Database) {
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    shell.run_as_owner("CREATE ROLE migrations; GRANT SELECT, CREATE VIEW, TRIGGER ON shop.* TO migrations; GRANT migrations TO holdfast WITH ADMIN OPTION");
    target.create(&login("guest", "guest-password"), &Privileges { role: "migrations".to_owned() }, 4_000_000_000).await.unwrap();
    assert!(shell.runs("guest", "guest-password", "CREATE VIEW shop.seen AS SELECT 7 AS id"));
    assert!(expect_refused(target.remove("guest").await).contains("view shop.seen"));
    assert_eq!(target.test(&login("guest", "guest-password")).await, Ok(false));
    assert_eq!(shell.run_as_owner("SELECT count(*) FROM mysql.user WHERE user = 'guest'; DROP VIEW shop.seen"), "1");
    target.remove("guest").await.unwrap();
}

async fn a_user_without_privileges_changes_its_own_password(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    let current = flavor.choose("", "PASSWORD REQUIRE CURRENT");
    shell.run_as_owner(&format!("CREATE USER alone IDENTIFIED BY 'own-first' {current}"));
    server.target("alone", "own-first").set_password(&login("alone", "own-second"), None).await.unwrap();
    // Being allowed to look at users does not mean being allowed to change them.
    shell.run_as_owner("GRANT SELECT ON mysql.* TO alone");
    server.target("alone", "own-second").set_password(&login("alone", "own-third"), None).await.unwrap();
    assert_eq!(["own-second", "own-third"].map(|password| shell.runs("alone", password, "SELECT 1")), [false, true]);
    assert!(!server.server.log().contains("own-second"));
}

async fn replicas_are_refused(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    let port = free_port();
    let follow = flavor.choose(
        format!("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, MASTER_USER = 'replica'; START REPLICA"),
        format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, SOURCE_USER = 'replica'; START REPLICA"
        ),
    );
    for (demote, promote) in [("SET GLOBAL read_only = 1", "SET GLOBAL read_only = 0"), (follow.as_str(), "STOP REPLICA")] {
        shell.run_as_owner(demote);
        a_replica_is_refused(&*target).await;
        a_replica_refuses_to_create_remove_or_lock_users(&*target).await;
        shell.run_as_owner(promote);
        assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    }
}

async fn a_generated_certificate_is_refused_for_having_no_name(server: &Database) {
    let data = server.server.folder.join("data");
    let files = [("ssl_ca", "ca.pem"), ("ssl_cert", "server-cert.pem"), ("ssl_key", "server-key.pem")];
    let settings = files.map(|(setting, file)| format!("SET GLOBAL {setting} = '{}';", data.join(file).display()));
    server.shell().run_as_owner(&format!("{} ALTER INSTANCE RELOAD TLS", settings.concat()));
    let tls = Tls::Verified { ca_pem: Some(std::fs::read_to_string(data.join("ca.pem")).unwrap()) };
    let target = connect(Endpoint { tls, ..endpoint(server.server.port) }, login("holdfast", PASSWORD), http_context());
    let message = expect_refused(target.check(&[]).await);
    assert!(message.contains("no host name") && message.contains("subjectAltName"), "{message}");
    let tls = Tls::CaOnly { ca_pem: std::fs::read_to_string(data.join("ca.pem")).unwrap() };
    connect(Endpoint { tls, ..endpoint(server.server.port) }, login("holdfast", PASSWORD), http_context())
        .check(&[])
        .await
        .unwrap();
}
