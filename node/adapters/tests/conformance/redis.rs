//! Redis, from the distribution's package.

use std::process::Command;

use node_adapters::{Endpoint, Kind, RotationTarget, Tls, connect};

use crate::cases::{Client, Fixture, Session, expect_refused, login, run_all};
use crate::end_state::{Owner, a_replica_is_refused, check_end_state};
use crate::limits::a_full_server_gives_no_verdict;
use crate::manual::{PASSWORD, commands};
use crate::proxy::{Proxy, a_retry_recovers_from_every_disconnect};
use crate::servers::{Server, as_nobody, chown_to_server_user, folder, free_port, installed, run, wait_until};
use crate::sessions::open_session;
use crate::test_ca::TEST_CA;
use crate::unreachable::http_context;

/// The owner, an application, and a template user from which dynamic users get their ACL rules.
const USERS: &str = "user default off
user owner on >owner-password ~* &* +@all
user app on >initial-password resetchannels &orders +get +subscribe ~orders:*
user readers off resetchannels &orders +get +subscribe ~orders:*
";

struct Redis {
    server: Server,
}

struct Shell {
    folder: std::path::PathBuf,
    port: u16,
}

impl Redis {
    /// Starts a server with the administrator from the manual. `setting` selects how it persists its users.
    fn start(setting: &[&str]) -> Option<Redis> {
        let program = installed("redis-server", "redis-server")?;
        let folder = folder();
        let port = free_port();
        let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        std::fs::write(folder.join("users"), USERS).unwrap();
        std::fs::write(folder.join("settings"), USERS).unwrap();
        chown_to_server_user(&folder);
        let mut command = as_nobody(&program);
        command
            .extend(setting.iter().map(|word| if matches!(*word, "users" | "settings") { at(word) } else { (*word).to_owned() }));
        let files = [
            ("--tls-cert-file", "server.pem"),
            ("--tls-key-file", "server.key"),
            ("--tls-ca-cert-file", "ca.pem"),
            ("--dir", ""),
        ];
        command.extend(files.into_iter().flat_map(|(name, file)| [name.to_owned(), at(file)]));
        let port_text = port.to_string();
        let settings = ["--port", "0", "--tls-port", &port_text, "--tls-auth-clients", "no", "--bind", "127.0.0.1", "--save", ""];
        command.extend(settings.map(str::to_owned));
        let server = Redis { server: Server::start(folder, port, command, "KILL") };
        server.wait();
        // A command that was disabled cannot be granted.
        let disabled = if setting.contains(&"CONFIG") { " +config|rewrite" } else { "" };
        server.shell().run_as_owner(&commands("Redis", 0).replace(disabled, ""));
        Some(server)
    }

    fn wait(&self) {
        let port = self.server.port;
        wait_until("Redis answers", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    }

    fn shell(&self) -> Shell {
        Shell { folder: self.server.folder.clone(), port: self.server.port }
    }

    fn target(&self) -> Box<dyn RotationTarget> {
        connect(endpoint(&[self.server.port]), login("holdfast", PASSWORD), http_context())
    }
}

fn endpoint(ports: &[u16]) -> Endpoint {
    let addresses: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let tls = Tls::Verified { ca_pem: Some(TEST_CA.pem()) };
    Endpoint { kind: Kind::Redis, address: addresses.join(","), database: String::new(), tls }
}

impl Shell {
    fn command(&self, user: &str, password: &str) -> Command {
        let mut shell = Command::new("redis-cli");
        let port = self.port.to_string();
        shell.args(["-e", "--no-auth-warning", "--tls", "-h", "127.0.0.1", "-p", &port, "--user", user, "--cacert"]);
        shell.arg(self.folder.join("ca.pem")).env("REDISCLI_AUTH", password);
        shell
    }

    fn run_as_owner(&self, command: &str) -> String {
        run(self.command("owner", "owner-password").args(command.split_whitespace())).trim().to_owned()
    }
}

impl Client for Shell {
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool {
        self.command(user, password).args(["GET", &format!("{resource}:1")]).output().unwrap().status.success()
    }

    fn allow_invoices(&self) {
        self.run_as_owner("ACL SETUSER app ~invoices:*");
    }

    fn open_session(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        let mut shell = self.command(user, password);
        open_session(shell.args(["SUBSCRIBE", "orders"]), "subscribe")
    }
}

impl Owner for Shell {
    fn change_first_user(&self, round: usize) {
        self.run_as_owner(
            ["ACL SETUSER app +del &news (+set ~drafts:*)", "ACL SETUSER app -del +ttl resetchannels clearselectors"][round],
        );
    }

    fn user_privileges(&self, user: &str) -> String {
        let users = self.run_as_owner("ACL LIST");
        let rules = users.lines().find_map(|line| line.strip_prefix(&format!("user {user} "))).unwrap();
        // Redis adds this flag when it resets a user. It is the default anyway.
        rules.split(' ').filter(|rule| !rule.starts_with('#') && *rule != "sanitize-payload").collect::<Vec<_>>().join(" ")
    }

    fn add_password(&self, user: &str, password: &str) -> bool {
        self.run_as_owner(&format!("ACL SETUSER {user} >{password}"));
        true
    }
}

#[tokio::test]
async fn redis_conforms_with_default_settings() {
    conforms(&["--aclfile", "users"]).await;
}

#[tokio::test]
async fn redis_conforms_with_hardened_settings() {
    conforms(&["--aclfile", "users", "--rename-command", "CONFIG", "", "--rename-command", "INFO", "", "--maxclients", "32"])
        .await;
}

#[tokio::test]
async fn a_rotation_waits_for_one_free_redis_connection_and_needs_no_second() {
    let Some(server) = Redis::start(&["--aclfile", "users"]) else { return };
    let target = server.target();
    let mut leaked = server.shell().open_session("app", "initial-password").unwrap();
    let other = server.shell().open_session("app", "initial-password");
    server.shell().run_as_owner("CONFIG SET maxclients 2");
    a_full_server_gives_no_verdict(&*target).await;

    let next = login("app", "next-password");
    let leave = async {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        drop(other);
    };
    let (changed, ()) = tokio::join!(target.set_password(&next, None), leave);
    assert_eq!((changed, target.test(&next).await, target.persist(&next).await), (Ok(()), Ok(true), Ok(())));
    target.end_sessions("app").await.unwrap();
    wait_until("the session ends", || leaked.has_ended());
}

#[tokio::test]
async fn a_connection_has_to_name_the_primary_and_every_replica() {
    let Some(primary) = Redis::start(&["--aclfile", "users"]) else { return };
    let port = primary.server.port.to_string();
    let owner = ["--masteruser", "owner", "--masterauth", "owner-password"];
    let follows = ["--aclfile", "users", "--tls-replication", "yes", "--replicaof", "127.0.0.1", &port];
    let replica = Redis::start(&[follows.as_slice(), &owner].concat()).unwrap();
    wait_until("the replica is attached", || primary.shell().run_as_owner("INFO replication").contains("connected_slaves:1"));
    a_replica_is_refused(&*replica.target()).await;
    let next = login("app", "on both servers");
    assert!(expect_refused(primary.target().set_password(&next, None).await).contains("does not name a replica"));
    let both = connect(endpoint(&[primary.server.port, replica.server.port]), login("holdfast", PASSWORD), http_context());
    both.set_password(&next, None).await.unwrap();
    assert_eq!(replica.target().test(&next).await, Ok(true));
}

#[tokio::test]
async fn a_connection_has_to_name_every_node_of_a_redis_cluster() {
    let buses = [free_port().to_string(), free_port().to_string()];
    let node = |bus: &str| {
        Redis::start(&["--aclfile", "users", "--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", bus])
    };
    let (Some(one), Some(two)) = (node(&buses[0]), node(&buses[1])) else { return };
    one.shell().run_as_owner(&format!("CLUSTER MEET 127.0.0.1 {} {}", two.server.port, buses[1]));
    let next = login("app", "on both nodes");
    assert!(expect_refused(one.target().set_password(&next, None).await).contains("+cluster|info"));
    for node in [&one, &two] {
        node.shell().run_as_owner("ACL SETUSER holdfast +cluster|info");
    }
    assert!(expect_refused(one.target().set_password(&next, None).await).contains("a node of the cluster"));
    connect(endpoint(&[one.server.port, two.server.port]), login("holdfast", PASSWORD), http_context())
        .set_password(&next, None)
        .await
        .unwrap();
}

async fn conforms(settings: &[&str]) {
    let Some(server) = Redis::start(settings) else { return };
    let endpoint = endpoint(&[server.server.port]);
    run_all(&Fixture {
        target: server.target(),
        connect_as_admin: Box::new(move |password| connect(endpoint.clone(), login("holdfast", password), http_context())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien\"the`app\\",
        client: Box::new(server.shell()),
    })
    .await;
    // `run_all` has locked this user.
    let kept = std::fs::read_to_string(server.server.folder.join("users")).unwrap();
    assert!(kept.contains("user app_next off ") && !kept.contains("second-user-password"), "{kept}");
    let plain =
        connect(Endpoint { tls: Tls::Off, ..self::endpoint(&[server.server.port]) }, login("holdfast", PASSWORD), http_context());
    let result = plain.test(&login("app", "any-password")).await;
    assert!(
        matches!(&result, Err(node_adapters::TargetError::Unavailable(message)) if message.contains("whether it requires TLS")),
        "{result:?}"
    );
    let message = expect_refused(server.target().set_password(&login("two words", "some-password"), Some("app")).await);
    assert!(message.contains("spaces"), "{message}");
    check_end_state(&*server.target(), &server.shell()).await;
}

#[tokio::test]
async fn one_password_works_after_any_redis_disconnect_and_survives_a_restart() {
    for setting in [["--aclfile", "users"].as_slice(), &["settings"]] {
        let Some(mut server) = Redis::start(setting) else { return };
        let proxy = Proxy::to(server.server.port).await;
        let through_proxy = connect(endpoint(&[proxy.port]), login("holdfast", PASSWORD), http_context());
        let direct = server.target();
        a_retry_recovers_from_every_disconnect(&proxy, &*through_proxy, &*direct, None).await;
        let last = login("app", "before the crash");
        direct.set_password(&last, None).await.unwrap();
        crate::servers::crash_during_call(&mut server.server, &*direct).await;
        server.wait();
        assert_eq!(direct.test(&last).await, Ok(true));
    }
}

#[tokio::test]
async fn a_password_that_was_not_saved_survives_a_restart_once_it_is_persisted() {
    for (setting, user) in [(["--aclfile", "users"].as_slice(), "app"), (["settings"].as_slice(), "holdfast")] {
        let Some(mut server) = Redis::start(setting) else { return };
        let target = server.target();
        let new = login(user, "only-in-memory");
        assert!(target.persist(&new).await.is_err(), "the server does not have it");
        server.shell().run_as_owner(&format!("ACL SETUSER {user} resetpass >only-in-memory"));
        server.shell().run_as_owner("ACL SETUSER holdfast -acl|save");
        assert_eq!(target.test(&new).await, Ok(true));
        assert!(matches!(target.persist(&new).await, Err(node_adapters::TargetError::Unavailable(_))));
        assert!(target.set_password(&new, None).await.is_err(), "a login does not prove that it is saved");
        server.shell().run_as_owner("ACL SETUSER holdfast +acl|save");
        target.persist(&new).await.unwrap();
        server.server.kill();
        server.server.restart();
        server.wait();
        assert_eq!(target.test(&new).await, Ok(true));
    }
}

#[tokio::test]
async fn a_removal_that_was_not_saved_is_saved_by_the_next_try() {
    let Some(server) = Redis::start(&["--aclfile", "users"]) else { return };
    for command in ["ACL SETUSER guest on", "ACL SAVE", "ACL DELUSER guest"] {
        server.shell().run_as_owner(command);
    }
    let is_saved = || std::fs::read_to_string(server.server.folder.join("users")).unwrap().contains("user guest ");
    assert!(is_saved());
    server.target().remove("guest").await.unwrap();
    assert!(!is_saved());
    for change in ["ACL SETUSER guest off", "ACL DELUSER guest"] {
        for command in ["ACL SETUSER guest on", "ACL SAVE", change] {
            server.shell().run_as_owner(command);
        }
        server.target().lock_user("guest").await.unwrap();
        assert!(!std::fs::read_to_string(server.server.folder.join("users")).unwrap().contains("user guest on"), "{change}");
    }
}

#[tokio::test]
async fn a_server_that_would_forget_its_users_is_not_changed() {
    let Some(server) = Redis::start(&[]) else { return };
    server.shell().run_as_owner("ACL SETUSER app on");
    let message = expect_refused(server.target().set_password(&login("app", "forgotten-soon"), None).await);
    assert!(message.contains("aclfile"), "{message}");
}

#[tokio::test]
async fn all_servers_of_a_set_change_and_what_is_missing_is_named() {
    let (Some(one), Some(two)) = (Redis::start(&["--aclfile", "users"]), Redis::start(&["--aclfile", "users"])) else { return };
    let both = connect(endpoint(&[one.server.port, two.server.port]), login("holdfast", PASSWORD), http_context());
    both.set_password(&login("app", "on both servers"), None).await.unwrap();
    assert_eq!(
        (one.target().test(&login("app", "on both servers")).await, two.target().test(&login("app", "on both servers")).await),
        (Ok(true), Ok(true))
    );
    two.shell().run_as_owner("ACL SETUSER holdfast -acl|setuser");
    let message = expect_refused(both.set_password(&login("app", "on no server"), None).await);
    assert_eq!(both.test(&login("app", "on both servers")).await, Ok(true), "if one server refuses, no server is changed");
    two.shell().run_as_owner(message.split('`').nth(1).unwrap());
    both.set_password(&login("app", "on both again"), None).await.unwrap();
    one.shell().run_as_owner("ACL SETUSER app nopass");
    assert!(both.check(&["app"]).await.unwrap()[0].contains("any password"));
}

#[tokio::test]
async fn a_user_is_locked_on_the_other_servers_when_one_is_down() {
    let Some(server) = Redis::start(&["--aclfile", "users"]) else { return };
    let both = connect(endpoint(&[free_port(), server.server.port]), login("holdfast", PASSWORD), http_context());
    let old = login("app", "app-password");
    let new = login("app", "on one server");
    server.target().set_password(&old, None).await.unwrap();
    assert!(matches!(both.set_password(&new, None).await, Err(node_adapters::TargetError::Unavailable(_))));
    assert_eq!(server.target().test(&old).await, Ok(true), "the first server did not get the new password");
    assert!(matches!(both.lock_user("app").await, Err(node_adapters::TargetError::Unavailable(_))));
    assert_eq!(server.target().test(&old).await, Ok(false));
}
