//! MariaDB, from the distribution's package. What it has in common with MySQL is in `mysql_family`.

use node_adapters::{Endpoint, Privileges, Tls, connect};

use crate::cases::{Client, expect_refused, login};
use crate::manual::PASSWORD;
use crate::mysql_family::server::{Database, Flavor, endpoint};
use crate::proxy::{Proxy, a_delayed_change_is_not_applied, a_retry_recovers_from_every_disconnect};
use crate::servers::wait_until;
use crate::test_ca::TestCa;
use crate::unreachable::http_context;

#[tokio::test]
async fn all_accounts_of_a_user_change_and_other_ways_to_log_in_stay() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    shell.run_as_owner(
        "CREATE USER app@'127.0.0.%' IDENTIFIED VIA ed25519 USING PASSWORD('old') OR unix_socket REQUIRE SSL; \
         CREATE USER app@localhost IDENTIFIED VIA unix_socket; CREATE USER batch@localhost IDENTIFIED VIA unix_socket",
    );
    target.set_password(&login("app", "for all accounts"), None).await.unwrap();
    // The account for this address logs in by ed25519.
    assert_eq!(target.test(&login("app", "for all accounts")).await, Ok(true));
    let shown = shell.run_as_owner("SHOW CREATE USER app@'127.0.0.%'");
    assert!(shown.contains("VIA ed25519 USING") && shown.ends_with("OR unix_socket REQUIRE SSL"), "{shown}");
    assert!(shell.run_as_owner("SHOW CREATE USER app@localhost").ends_with("VIA unix_socket"));
    shell.run_as_owner("DROP USER app@'127.0.0.%'");
    assert!(shell.runs("app", "for all accounts", "SELECT 1"), "the account for all hosts has it, too");
    let message = expect_refused(target.set_password(&login("batch", "no password"), None).await);
    assert!(message.contains("without a password"), "{message}");
    // The second user gets the same hosts and authentication methods. Granting a role for hosts that Holdfast does not connect from needs
    // one more privilege.
    shell.run_as_owner(
        "GRANT UPDATE ON mysql.* TO holdfast; CREATE USER app@'127.%' IDENTIFIED VIA ed25519 USING PASSWORD('old') REQUIRE SSL",
    );
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert_eq!(target.test(&login("app_next", "second-user-password")).await, Ok(true));
    assert!(shell.run_as_owner("SHOW CREATE USER app_next@'127.%'").ends_with("REQUIRE SSL"));
}

#[tokio::test]
async fn directly_granted_privileges_are_copied_from_the_first_user() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    shell.run_as_owner("GRANT SELECT, INSERT ON shop.* TO app; GRANT UPDATE (id) ON shop.orders TO app");
    let message = expect_refused(target.set_password(&login("app_next", "second-user-password"), Some("app")).await);
    assert!(message.contains("WITH ADMIN OPTION"), "{message}");
    assert_eq!(
        shell.run_as_owner("SELECT count(*) FROM mysql.user WHERE user = 'app_next'"),
        "0",
        "a partly created user is rolled back"
    );
    shell.run_as_owner("GRANT SELECT, INSERT, UPDATE ON shop.* TO holdfast WITH GRANT OPTION");
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert!(shell.runs(
        "app_next",
        "second-user-password",
        "INSERT INTO shop.invoices VALUES (1); UPDATE shop.orders SET id = 2"
    ));
    shell.run_as_owner("REVOKE INSERT ON shop.* FROM app");
    target.set_password(&login("app_next", "second-user-password"), Some("app")).await.unwrap();
    assert!(!shell.runs("app_next", "second-user-password", "INSERT INTO shop.invoices VALUES (1)"));
    assert!(shell.runs("app_next", "second-user-password", "SELECT count(*) FROM shop.invoices"));
}

#[tokio::test]
async fn a_user_that_defines_a_view_is_locked_but_not_dropped_and_the_error_names_the_view() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    let privileges = Privileges { role: "readers".to_owned() };
    target.create(&login("guest", "guest-password"), &privileges, 4_000_000_000).await.unwrap();
    assert!(shell.run_as_owner("SHOW CREATE USER guest@'%'").contains("PASSWORD EXPIRE INTERVAL"));
    shell.run_as_owner(
        "CREATE DEFINER = guest@'%' VIEW shop.seen AS SELECT id FROM shop.orders; GRANT SELECT ON shop.* TO holdfast",
    );
    let message = expect_refused(target.remove("guest").await);
    assert!(message.contains("view shop.seen") && message.contains("is locked but was not dropped"), "{message}");
    assert_eq!(target.test(&login("guest", "guest-password")).await, Ok(false));
    shell.run_as_owner("DROP VIEW shop.seen");
    target.remove("guest").await.unwrap();
}

#[tokio::test]
async fn the_grants_that_the_check_suggests_for_mariadb_are_sufficient() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    shell.run_as_owner("CREATE USER weak IDENTIFIED BY 'weak-password'; DROP ROLE shop_app");
    let target = server.target("weak", "weak-password");
    let message = expect_refused(target.set_password(&login("app", "not-allowed"), None).await);
    assert!(message.contains("GRANT SELECT ON mysql.*"), "{message}");
    let missing = target.check(&["app"]).await.unwrap();
    assert_eq!(missing.len(), 3, "{missing:?}");
    missing.iter().for_each(|missing| drop(shell.run_as_owner(missing.split('`').nth(1).unwrap())));
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    target.set_password(&login("app", "allowed-now"), None).await.unwrap();
    target.end_sessions("app").await.unwrap();
    // A user that is its own administrator needs no privileges.
    let own = server.target("app", "allowed-now");
    assert_eq!(own.check(&["app"]).await, Ok(Vec::new()));
    own.set_password(&login("app", "by-itself"), None).await.unwrap();
    assert_eq!(own.test(&login("app", "by-itself")).await, Ok(true));
    // Amazon RDS provides a procedure instead of the privilege to kill sessions.
    shell.run_as_owner("REVOKE CONNECTION ADMIN ON *.* FROM weak; CREATE PROCEDURE mysql.rds_kill(IN session BIGINT) KILL session; GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO weak");
    let mut session = shell.open_session("app", "by-itself").unwrap();
    assert_eq!(target.check(&["app"]).await, Ok(Vec::new()));
    target.end_sessions("app").await.unwrap();
    wait_until("the session ends", || session.has_ended());
}

#[tokio::test]
async fn the_password_policy_of_the_server_applies_to_new_passwords() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let target = server.target("holdfast", PASSWORD);
    shell.run_as_owner("INSTALL SONAME 'simple_password_check'; GRANT SUPER ON *.* TO holdfast");
    target.set_password(&login("app", "Good-enough-1"), None).await.unwrap();
    assert_eq!(target.test(&login("app", "Good-enough-1")).await, Ok(true));
    let message = expect_refused(target.set_password(&login("app", "too-simple"), None).await);
    assert!(message.contains("policy") && !message.contains("too-simple"), "{message}");
    target.set_password(&login("app_next", "Good-enough-2"), Some("app")).await.unwrap();
    let log = server.server.log();
    assert!(!log.contains("Good-enough") && !log.contains("too-simple"));
}

#[tokio::test]
async fn one_password_works_after_any_mariadb_disconnect() {
    let Some(mut server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let proxy = Proxy::to(server.server.port).await;
    let broken = connect(endpoint(proxy.port), login("holdfast", PASSWORD), http_context());
    let direct = server.target("holdfast", PASSWORD);
    a_retry_recovers_from_every_disconnect(&proxy, &*broken, &*direct, Some("app")).await;
    let other = Tls::Verified { ca_pem: Some(TestCa::new().pem()) };
    let with_wrong_ca =
        connect(Endpoint { tls: other, ..endpoint(server.server.port) }, login("holdfast", PASSWORD), http_context());
    let message = expect_refused(with_wrong_ca.test(&login("app", "any-password")).await);
    assert!(message.contains("untrusted CA"), "{message}");
    let by_ca = |ca_pem| {
        connect(
            Endpoint { tls: Tls::CaOnly { ca_pem }, ..endpoint(server.server.port) },
            login("holdfast", PASSWORD),
            http_context(),
        )
    };
    assert_eq!(by_ca(crate::test_ca::TEST_CA.pem()).exists("app").await, Ok(Some(true)));
    assert!(expect_refused(by_ca(TestCa::new().pem()).exists("app").await).contains("untrusted CA"));
    crate::servers::crash_during_call(&mut server.server, &*direct).await;
    server.wait();
    direct.set_password(&login("app", "after the crash"), None).await.unwrap();
    assert_eq!(direct.test(&login("app", "after the crash")).await, Ok(true));
}

#[tokio::test]
async fn mariadb_refuses_a_delayed_change() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let proxy = Proxy::to(server.server.port).await;
    server.shell().run_as_owner("ALTER USER holdfast REQUIRE NONE");
    let slow = connect(Endpoint { tls: Tls::Off, ..endpoint(proxy.port) }, login("holdfast", PASSWORD), http_context());
    a_delayed_change_is_not_applied(&proxy, &*slow, &*server.target("holdfast", PASSWORD)).await;
}
