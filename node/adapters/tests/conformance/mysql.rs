//! MariaDB, from the distribution's package. What it has in common with MySQL is in `mysql_family`.

use node_adapters::{Endpoint, Privileges, Tls, connect};

use crate::cases::{Client, login, refused};
use crate::manual::PASSWORD;
use crate::mysql_family::server::{Database, Flavor, place};
use crate::proxy::{Way, a_late_change_is_none, a_retry_recovers_from_every_disconnect};
use crate::servers::until;
use crate::test_ca::Authority;
use crate::unreachable::webhooks;

#[tokio::test]
async fn all_accounts_of_a_user_change_and_other_ways_to_log_in_stay() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    shell.owner(
        "CREATE USER app@'127.0.0.%' IDENTIFIED VIA ed25519 USING PASSWORD('old') OR unix_socket REQUIRE SSL; \
         CREATE USER app@localhost IDENTIFIED VIA unix_socket; CREATE USER batch@localhost IDENTIFIED VIA unix_socket",
    );
    outside.set_password(&login("app", "for all accounts"), None).await.unwrap();
    // The account for this address logs in by ed25519.
    assert_eq!(outside.test(&login("app", "for all accounts")).await, Ok(true));
    let shown = shell.owner("SHOW CREATE USER app@'127.0.0.%'");
    assert!(shown.contains("VIA ed25519 USING") && shown.ends_with("OR unix_socket REQUIRE SSL"), "{shown}");
    assert!(shell.owner("SHOW CREATE USER app@localhost").ends_with("VIA unix_socket"));
    shell.owner("DROP USER app@'127.0.0.%'");
    assert!(shell.runs("app", "for all accounts", "SELECT 1"), "the account for all hosts has it, too");
    let why = refused(outside.set_password(&login("batch", "no password"), None).await);
    assert!(why.contains("without a password"), "{why}");
    // The second user comes from the same places in the same ways. A role for places that Holdfast does not come from needs one more right.
    shell.owner(
        "GRANT UPDATE ON mysql.* TO holdfast; CREATE USER app@'127.%' IDENTIFIED VIA ed25519 USING PASSWORD('old') REQUIRE SSL",
    );
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert_eq!(outside.test(&login("app_next", "of-the-second")).await, Ok(true));
    assert!(shell.owner("SHOW CREATE USER app_next@'127.%'").ends_with("REQUIRE SSL"));
}

#[tokio::test]
async fn directly_granted_privileges_are_copied_from_the_first_user() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    shell.owner("GRANT SELECT, INSERT ON shop.* TO app; GRANT UPDATE (id) ON shop.orders TO app");
    let why = refused(outside.set_password(&login("app_next", "of-the-second"), Some("app")).await);
    assert!(why.contains("WITH ADMIN OPTION"), "{why}");
    assert_eq!(shell.owner("SELECT count(*) FROM mysql.user WHERE user = 'app_next'"), "0", "half a user is taken back");
    shell.owner("GRANT SELECT, INSERT, UPDATE ON shop.* TO holdfast WITH GRANT OPTION");
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert!(shell.runs("app_next", "of-the-second", "INSERT INTO shop.invoices VALUES (1); UPDATE shop.orders SET id = 2"));
    shell.owner("REVOKE INSERT ON shop.* FROM app");
    outside.set_password(&login("app_next", "of-the-second"), Some("app")).await.unwrap();
    assert!(!shell.runs("app_next", "of-the-second", "INSERT INTO shop.invoices VALUES (1)"));
    assert!(shell.runs("app_next", "of-the-second", "SELECT count(*) FROM shop.invoices"));
}

#[tokio::test]
async fn a_user_that_defines_a_view_is_locked_but_not_dropped_and_the_error_names_the_view() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    let privileges = Privileges { role: "readers".to_owned() };
    outside.create(&login("guest", "of-the-guest"), &privileges, 4_000_000_000).await.unwrap();
    assert!(shell.owner("SHOW CREATE USER guest@'%'").contains("PASSWORD EXPIRE INTERVAL"));
    shell.owner("CREATE DEFINER = guest@'%' VIEW shop.seen AS SELECT id FROM shop.orders; GRANT SELECT ON shop.* TO holdfast");
    let why = refused(outside.remove("guest").await);
    assert!(why.contains("view shop.seen") && why.contains("is locked but was not dropped"), "{why}");
    assert_eq!(outside.test(&login("guest", "of-the-guest")).await, Ok(false));
    shell.owner("DROP VIEW shop.seen");
    outside.remove("guest").await.unwrap();
}

#[tokio::test]
async fn the_grants_that_the_check_suggests_for_mariadb_are_sufficient() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    shell.owner("CREATE USER weak IDENTIFIED BY 'of-the-weak'; DROP ROLE shop_app");
    let outside = server.outside("weak", "of-the-weak");
    let why = refused(outside.set_password(&login("app", "not-allowed"), None).await);
    assert!(why.contains("GRANT SELECT ON mysql.*"), "{why}");
    let missing = outside.check(&["app"]).await.unwrap();
    assert_eq!(missing.len(), 3, "{missing:?}");
    missing.iter().for_each(|missing| drop(shell.owner(missing.split('`').nth(1).unwrap())));
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    outside.set_password(&login("app", "allowed-now"), None).await.unwrap();
    outside.end_sessions("app").await.unwrap();
    // A user that is its own administrator needs no privileges.
    let own = server.outside("app", "allowed-now");
    assert_eq!(own.check(&["app"]).await, Ok(Vec::new()));
    own.set_password(&login("app", "by-itself"), None).await.unwrap();
    assert_eq!(own.test(&login("app", "by-itself")).await, Ok(true));
    // Amazon RDS provides a procedure instead of the privilege to kill sessions.
    shell.owner("REVOKE CONNECTION ADMIN ON *.* FROM weak; CREATE PROCEDURE mysql.rds_kill(IN session BIGINT) KILL session; GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO weak");
    let mut session = shell.stay("app", "by-itself").unwrap();
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    outside.end_sessions("app").await.unwrap();
    until("the session ends", || session.has_ended());
}

#[tokio::test]
async fn the_password_policy_of_the_server_applies_to_new_passwords() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    shell.owner("INSTALL SONAME 'simple_password_check'; GRANT SUPER ON *.* TO holdfast");
    outside.set_password(&login("app", "Good-enough-1"), None).await.unwrap();
    assert_eq!(outside.test(&login("app", "Good-enough-1")).await, Ok(true));
    let why = refused(outside.set_password(&login("app", "too-simple"), None).await);
    assert!(why.contains("policy") && !why.contains("too-simple"), "{why}");
    outside.set_password(&login("app_next", "Good-enough-2"), Some("app")).await.unwrap();
    let log = server.server.log();
    assert!(!log.contains("Good-enough") && !log.contains("too-simple"));
}

#[tokio::test]
async fn wherever_mariadb_breaks_off_one_password_works() {
    let Some(mut server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let way = Way::to(server.server.port).await;
    let broken = connect(place(way.port), login("holdfast", PASSWORD), webhooks());
    let whole = server.outside("holdfast", PASSWORD);
    a_retry_recovers_from_every_disconnect(&way, &*broken, &*whole, Some("app")).await;
    let other = Tls::Verified { ca_pem: Some(Authority::new().pem()) };
    let mistrusting = connect(Endpoint { tls: other, ..place(server.server.port) }, login("holdfast", PASSWORD), webhooks());
    let why = refused(mistrusting.test(&login("app", "any-password")).await);
    assert!(why.contains("untrusted CA"), "{why}");
    let by_ca = |ca_pem| {
        connect(Endpoint { tls: Tls::CaOnly { ca_pem }, ..place(server.server.port) }, login("holdfast", PASSWORD), webhooks())
    };
    assert_eq!(by_ca(crate::test_ca::AUTHORITY.pem()).exists("app").await, Ok(Some(true)));
    assert!(refused(by_ca(Authority::new().pem()).exists("app").await).contains("untrusted CA"));
    crate::servers::killed_in_the_middle(&mut server.server, &*whole).await;
    server.wait();
    whole.set_password(&login("app", "after the crash"), None).await.unwrap();
    assert_eq!(whole.test(&login("app", "after the crash")).await, Ok(true));
}

#[tokio::test]
async fn mariadb_refuses_a_change_that_was_held_up() {
    let Some(server) = Database::start(Flavor::Mariadb, &[]) else { return };
    let way = Way::to(server.server.port).await;
    server.shell().owner("ALTER USER holdfast REQUIRE NONE");
    let slow = connect(Endpoint { tls: Tls::Off, ..place(way.port) }, login("holdfast", PASSWORD), webhooks());
    a_late_change_is_none(&way, &*slow, &*server.outside("holdfast", PASSWORD)).await;
}
