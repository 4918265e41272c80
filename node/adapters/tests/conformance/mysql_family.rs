//! Cases that run on both MariaDB and MySQL. The filter `mysql8` selects those on MySQL, which need `MYSQL_BIN`.

pub(crate) mod server;

use node_adapters::{Endpoint, Privileges, Tls, connect};

use crate::cases::{Client, World, all_hold, login, refused, shows_no_password};
use crate::end_state::{a_replica_ends_nothing, a_replica_is_refused, end_state_holds};
use crate::manual::PASSWORD;
use crate::proxy::{Way, a_retry_recovers_from_every_disconnect};
use crate::servers::{free_port, until};
use crate::unreachable::webhooks;
use server::{Database, Flavor, place};

macro_rules! on_both {
    ($($case:ident),*) => {
        mod mariadb { $(#[tokio::test] async fn $case() { super::$case(super::Flavor::Mariadb).await })* }
        mod mysql8 { $(#[tokio::test] async fn $case() { super::$case(super::Flavor::Mysql).await })* }
    };
}

on_both!(conforms_with_default_settings, conforms_with_hardened_settings, works_as_servers_are_really_set_up);

async fn conforms(server: &Database) {
    let place = place(server.server.port);
    all_hold(&World {
        outside: server.outside("holdfast", PASSWORD),
        again: Box::new(move |password| connect(place.clone(), login("holdfast", password), webhooks())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(server.shell()),
    })
    .await;
    let log = server.server.log();
    assert!(log.contains("ALTER USER `app`"), "statements are logged");
    shows_no_password(&log);
}

async fn conforms_with_default_settings(flavor: Flavor) {
    let Some(server) = Database::start(flavor, &[]) else { return };
    conforms(&server).await;
    end_state_holds(&*server.outside("holdfast", PASSWORD), &server.shell()).await;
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
    server.shell().owner(flavor.choose(
        "INSTALL SONAME 'simple_password_check'; SET GLOBAL simple_password_check_other_characters = 3, simple_password_check_minimal_length = 36",
        "INSTALL COMPONENT 'file://component_validate_password'; SET GLOBAL validate_password.special_char_count = 3; \
         SET GLOBAL validate_password.length = 36",
    ));
    end_state_holds(&*server.outside("holdfast", PASSWORD), &server.shell()).await;
}

/// These cases share a server, because one takes seconds to start.
async fn works_as_servers_are_really_set_up(flavor: Flavor) {
    let Some(server) = Database::start(flavor, &[]) else { return };
    privileges_of_roles_count_and_super_shows_no_sessions(&server, flavor).await;
    a_leased_user_stays_while_its_view_needs_it(&server).await;
    a_user_without_privileges_changes_its_own_password(&server, flavor).await;
    replicas_are_refused(&server, flavor).await;
    if flavor == Flavor::Mysql {
        let way = Way::to(server.server.port).await;
        let broken = connect(place(way.port), login("holdfast", PASSWORD), webhooks());
        a_retry_recovers_from_every_disconnect(&way, &*broken, &*server.outside("holdfast", PASSWORD), Some("app")).await;
        a_generated_certificate_is_refused_for_having_no_name(&server).await;
    }
}

async fn privileges_of_roles_count_and_super_shows_no_sessions(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    shell.owner(&flavor.dialect(
        "CREATE ROLE dba, watcher; GRANT PROCESS ON *.* TO watcher; GRANT watcher TO dba; GRANT CREATE USER, CONNECTION ADMIN ON *.* TO dba;
         GRANT SELECT ON mysql.* TO dba; CREATE USER managed IDENTIFIED BY 'by-a-role'; GRANT dba TO managed; SET DEFAULT ROLE dba FOR managed;
         FLUSH PRIVILEGES",
    ));
    let outside = server.outside("managed", "by-a-role");
    let mut session = shell.stay("app", "set by hand").unwrap();
    assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    outside.end_sessions("app").await.unwrap();
    until("the session ends", || session.has_ended());
    shell.owner("REVOKE watcher FROM dba; GRANT SUPER ON *.* TO managed; FLUSH PRIVILEGES");
    let why = refused(outside.end_sessions("app").await);
    assert!(why.contains("GRANT PROCESS") && why.contains("GRANT EXECUTE ON PROCEDURE mysql.rds_kill"), "{why}");
}

async fn a_leased_user_stays_while_its_view_needs_it(server: &Database) {
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    shell.owner("CREATE ROLE migrations; GRANT SELECT, CREATE VIEW, TRIGGER ON shop.* TO migrations; GRANT migrations TO holdfast WITH ADMIN OPTION");
    outside.create(&login("guest", "of-the-guest"), &Privileges { role: "migrations".to_owned() }, 4_000_000_000).await.unwrap();
    assert!(shell.runs("guest", "of-the-guest", "CREATE VIEW shop.seen AS SELECT 7 AS id"));
    assert!(refused(outside.remove("guest").await).contains("view shop.seen"));
    assert_eq!(outside.test(&login("guest", "of-the-guest")).await, Ok(false));
    assert_eq!(shell.owner("SELECT count(*) FROM mysql.user WHERE user = 'guest'; DROP VIEW shop.seen"), "1");
    outside.remove("guest").await.unwrap();
}

async fn a_user_without_privileges_changes_its_own_password(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    let current = flavor.choose("", "PASSWORD REQUIRE CURRENT");
    shell.owner(&format!("CREATE USER alone IDENTIFIED BY 'own-first' {current}"));
    server.outside("alone", "own-first").set_password(&login("alone", "own-second"), None).await.unwrap();
    // Being allowed to look at users does not mean being allowed to change them.
    shell.owner("GRANT SELECT ON mysql.* TO alone");
    server.outside("alone", "own-second").set_password(&login("alone", "own-third"), None).await.unwrap();
    assert_eq!(["own-second", "own-third"].map(|password| shell.runs("alone", password, "SELECT 1")), [false, true]);
    assert!(!server.server.log().contains("own-second"));
}

async fn replicas_are_refused(server: &Database, flavor: Flavor) {
    let shell = server.shell();
    let outside = server.outside("holdfast", PASSWORD);
    let port = free_port();
    let follow = flavor.choose(
        format!("CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {port}, MASTER_USER = 'replica'; START REPLICA"),
        format!(
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = {port}, SOURCE_USER = 'replica'; START REPLICA"
        ),
    );
    for (demote, promote) in [("SET GLOBAL read_only = 1", "SET GLOBAL read_only = 0"), (follow.as_str(), "STOP REPLICA")] {
        shell.owner(demote);
        a_replica_is_refused(&*outside).await;
        a_replica_ends_nothing(&*outside).await;
        shell.owner(promote);
        assert_eq!(outside.check(&["app"]).await, Ok(Vec::new()));
    }
}

async fn a_generated_certificate_is_refused_for_having_no_name(server: &Database) {
    let data = server.server.folder.join("data");
    let files = [("ssl_ca", "ca.pem"), ("ssl_cert", "server-cert.pem"), ("ssl_key", "server-key.pem")];
    let settings = files.map(|(setting, file)| format!("SET GLOBAL {setting} = '{}';", data.join(file).display()));
    server.shell().owner(&format!("{} ALTER INSTANCE RELOAD TLS", settings.concat()));
    let tls = Tls::Verified { ca_pem: Some(std::fs::read_to_string(data.join("ca.pem")).unwrap()) };
    let outside = connect(Endpoint { tls, ..place(server.server.port) }, login("holdfast", PASSWORD), webhooks());
    let why = refused(outside.check(&[]).await);
    assert!(why.contains("no host name") && why.contains("subjectAltName"), "{why}");
    let tls = Tls::CaOnly { ca_pem: std::fs::read_to_string(data.join("ca.pem")).unwrap() };
    connect(Endpoint { tls, ..place(server.server.port) }, login("holdfast", PASSWORD), webhooks()).check(&[]).await.unwrap();
}
