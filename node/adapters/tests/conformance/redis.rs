//! Redis, from the distribution's package.

use std::process::Command;

use node_adapters::{Endpoint, Kind, RotationTarget, Tls, connect};

use crate::cases::{Client, Session, World, all_hold, login, refused};
use crate::end_state::{Owner, a_replica_is_refused, end_state_holds};
use crate::manual::{PASSWORD, commands};
use crate::proxy::{Way, a_retry_recovers_from_every_disconnect};
use crate::servers::{Server, as_nobody, folder, free_port, hand_over, installed, run, until};
use crate::sessions::stay;
use crate::test_ca::AUTHORITY;
use crate::unreachable::webhooks;

/// The owner, an application, and the user whose rules others get.
const USERS: &str = "user default off
user owner on >of-the-owner ~* &* +@all
user app on >by-hand resetchannels &orders +get +subscribe ~orders:*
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
    /// A server with the administrator of the manual, whose users are kept as `setting` says.
    fn start(setting: &[&str]) -> Option<Redis> {
        let program = installed("redis-server", "redis-server")?;
        let folder = folder();
        let port = free_port();
        let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
        std::fs::write(folder.join("users"), USERS).unwrap();
        std::fs::write(folder.join("settings"), USERS).unwrap();
        hand_over(&folder);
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
        server.shell().owner(&commands("Redis", 0).replace(disabled, ""));
        Some(server)
    }

    fn wait(&self) {
        let port = self.server.port;
        until("Redis answers", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    }

    fn shell(&self) -> Shell {
        Shell { folder: self.server.folder.clone(), port: self.server.port }
    }

    fn outside(&self) -> Box<dyn RotationTarget> {
        connect(place(&[self.server.port]), login("holdfast", PASSWORD), webhooks())
    }
}

fn place(ports: &[u16]) -> Endpoint {
    let addresses: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    let tls = Tls::Verified { ca_pem: Some(AUTHORITY.pem()) };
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

    fn owner(&self, command: &str) -> String {
        run(self.command("owner", "of-the-owner").args(command.split_whitespace())).trim().to_owned()
    }
}

impl Client for Shell {
    fn may_use(&self, user: &str, password: &str, thing: &str) -> bool {
        self.command(user, password).args(["GET", &format!("{thing}:1")]).output().unwrap().status.success()
    }

    fn allow_invoices(&self) {
        self.owner("ACL SETUSER app ~invoices:*");
    }

    fn stay(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        let mut shell = self.command(user, password);
        stay(shell.args(["SUBSCRIBE", "orders"]), "subscribe")
    }
}

impl Owner for Shell {
    fn change_first_user(&self, round: usize) {
        self.owner(
            ["ACL SETUSER app +del &news (+set ~drafts:*)", "ACL SETUSER app -del +ttl resetchannels clearselectors"][round],
        );
    }

    fn profile(&self, user: &str) -> String {
        let users = self.owner("ACL LIST");
        let rules = users.lines().find_map(|line| line.strip_prefix(&format!("user {user} "))).unwrap();
        // Redis adds this flag when it resets a user. It is the default anyway.
        rules.split(' ').filter(|rule| !rule.starts_with('#') && *rule != "sanitize-payload").collect::<Vec<_>>().join(" ")
    }

    fn add_password(&self, user: &str, password: &str) -> bool {
        self.owner(&format!("ACL SETUSER {user} >{password}"));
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
async fn a_connection_has_to_name_the_primary_and_every_replica() {
    let Some(primary) = Redis::start(&["--aclfile", "users"]) else { return };
    let port = primary.server.port.to_string();
    let owner = ["--masteruser", "owner", "--masterauth", "of-the-owner"];
    let follows = ["--aclfile", "users", "--tls-replication", "yes", "--replicaof", "127.0.0.1", &port];
    let replica = Redis::start(&[follows.as_slice(), &owner].concat()).unwrap();
    until("the replica is attached", || primary.shell().owner("INFO replication").contains("connected_slaves:1"));
    a_replica_is_refused(&*replica.outside()).await;
    let next = login("app", "on both servers");
    assert!(refused(primary.outside().set_password(&next, None).await).contains("does not name a replica"));
    let both = connect(place(&[primary.server.port, replica.server.port]), login("holdfast", PASSWORD), webhooks());
    both.set_password(&next, None).await.unwrap();
    assert_eq!(replica.outside().test(&next).await, Ok(true));
}

#[tokio::test]
async fn a_connection_has_to_name_every_node_of_a_redis_cluster() {
    let buses = [free_port().to_string(), free_port().to_string()];
    let node = |bus: &str| {
        Redis::start(&["--aclfile", "users", "--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", bus])
    };
    let (Some(one), Some(two)) = (node(&buses[0]), node(&buses[1])) else { return };
    one.shell().owner(&format!("CLUSTER MEET 127.0.0.1 {} {}", two.server.port, buses[1]));
    let next = login("app", "on both nodes");
    assert!(refused(one.outside().set_password(&next, None).await).contains("+cluster|info"));
    for node in [&one, &two] {
        node.shell().owner("ACL SETUSER holdfast +cluster|info");
    }
    assert!(refused(one.outside().set_password(&next, None).await).contains("a node of the cluster"));
    connect(place(&[one.server.port, two.server.port]), login("holdfast", PASSWORD), webhooks())
        .set_password(&next, None)
        .await
        .unwrap();
}

async fn conforms(settings: &[&str]) {
    let Some(server) = Redis::start(settings) else { return };
    let place = place(&[server.server.port]);
    all_hold(&World {
        outside: server.outside(),
        again: Box::new(move |password| connect(place.clone(), login("holdfast", password), webhooks())),
        administrator: ("holdfast", PASSWORD),
        role: "readers",
        odd_name: "o'brien\"the`app\\",
        client: Box::new(server.shell()),
    })
    .await;
    // `all_hold` has shut this user out.
    let kept = std::fs::read_to_string(server.server.folder.join("users")).unwrap();
    assert!(kept.contains("user app_next off ") && !kept.contains("of-the-second"), "{kept}");
    let plain =
        connect(Endpoint { tls: Tls::Off, ..self::place(&[server.server.port]) }, login("holdfast", PASSWORD), webhooks());
    let lost = plain.test(&login("app", "any-password")).await;
    assert!(
        matches!(&lost, Err(node_adapters::TargetError::Unavailable(why)) if why.contains("whether it requires TLS")),
        "{lost:?}"
    );
    let why = refused(server.outside().set_password(&login("two words", "some-password"), Some("app")).await);
    assert!(why.contains("spaces"), "{why}");
    end_state_holds(&*server.outside(), &server.shell()).await;
}

#[tokio::test]
async fn wherever_redis_breaks_off_one_password_works_and_a_restart_remembers_it() {
    for setting in [["--aclfile", "users"].as_slice(), &["settings"]] {
        let Some(mut server) = Redis::start(setting) else { return };
        let way = Way::to(server.server.port).await;
        let broken = connect(place(&[way.port]), login("holdfast", PASSWORD), webhooks());
        let whole = server.outside();
        a_retry_recovers_from_every_disconnect(&way, &*broken, &*whole, None).await;
        let last = login("app", "before the crash");
        whole.set_password(&last, None).await.unwrap();
        crate::servers::killed_in_the_middle(&mut server.server, &*whole).await;
        server.wait();
        assert_eq!(whole.test(&last).await, Ok(true));
    }
}

#[tokio::test]
async fn a_password_that_was_not_saved_survives_a_restart_once_it_is_persisted() {
    for (setting, user) in [(["--aclfile", "users"].as_slice(), "app"), (["settings"].as_slice(), "holdfast")] {
        let Some(mut server) = Redis::start(setting) else { return };
        let target = server.outside();
        let new = login(user, "only-in-memory");
        assert!(target.persist(&new).await.is_err(), "the server does not have it");
        server.shell().owner(&format!("ACL SETUSER {user} resetpass >only-in-memory"));
        server.shell().owner("ACL SETUSER holdfast -acl|save");
        assert_eq!(target.test(&new).await, Ok(true));
        assert!(matches!(target.persist(&new).await, Err(node_adapters::TargetError::Unavailable(_))));
        assert!(target.set_password(&new, None).await.is_err(), "a login does not prove that it is saved");
        server.shell().owner("ACL SETUSER holdfast +acl|save");
        target.persist(&new).await.unwrap();
        server.server.kill();
        server.server.start_again();
        server.wait();
        assert_eq!(target.test(&new).await, Ok(true));
    }
}

#[tokio::test]
async fn a_removal_that_was_not_saved_is_saved_by_the_next_try() {
    let Some(server) = Redis::start(&["--aclfile", "users"]) else { return };
    for command in ["ACL SETUSER guest on", "ACL SAVE", "ACL DELUSER guest"] {
        server.shell().owner(command);
    }
    let is_kept = || std::fs::read_to_string(server.server.folder.join("users")).unwrap().contains("user guest ");
    assert!(is_kept());
    server.outside().remove("guest").await.unwrap();
    assert!(!is_kept());
    for change in ["ACL SETUSER guest off", "ACL DELUSER guest"] {
        for command in ["ACL SETUSER guest on", "ACL SAVE", change] {
            server.shell().owner(command);
        }
        server.outside().lock_user("guest").await.unwrap();
        assert!(!std::fs::read_to_string(server.server.folder.join("users")).unwrap().contains("user guest on"), "{change}");
    }
}

#[tokio::test]
async fn a_server_that_would_forget_its_users_is_not_changed() {
    let Some(server) = Redis::start(&[]) else { return };
    server.shell().owner("ACL SETUSER app on");
    let why = refused(server.outside().set_password(&login("app", "forgotten-soon"), None).await);
    assert!(why.contains("aclfile"), "{why}");
}

#[tokio::test]
async fn all_servers_of_a_set_change_and_what_is_missing_is_named() {
    let (Some(one), Some(two)) = (Redis::start(&["--aclfile", "users"]), Redis::start(&["--aclfile", "users"])) else { return };
    let both = connect(place(&[one.server.port, two.server.port]), login("holdfast", PASSWORD), webhooks());
    both.set_password(&login("app", "on both servers"), None).await.unwrap();
    assert_eq!(
        (one.outside().test(&login("app", "on both servers")).await, two.outside().test(&login("app", "on both servers")).await),
        (Ok(true), Ok(true))
    );
    two.shell().owner("ACL SETUSER holdfast -acl|setuser");
    let why = refused(both.set_password(&login("app", "on no server"), None).await);
    assert_eq!(both.test(&login("app", "on both servers")).await, Ok(true), "where one refuses, none changes");
    two.shell().owner(why.split('`').nth(1).unwrap());
    both.set_password(&login("app", "on both again"), None).await.unwrap();
    one.shell().owner("ACL SETUSER app nopass");
    assert!(both.check(&["app"]).await.unwrap()[0].contains("any password"));
}

#[tokio::test]
async fn a_server_that_is_away_lets_nobody_stay_at_the_others() {
    let Some(server) = Redis::start(&["--aclfile", "users"]) else { return };
    let both = connect(place(&[free_port(), server.server.port]), login("holdfast", PASSWORD), webhooks());
    let old = login("app", "of-the-app");
    let new = login("app", "on one server");
    server.outside().set_password(&old, None).await.unwrap();
    assert!(matches!(both.set_password(&new, None).await, Err(node_adapters::TargetError::Unavailable(_))));
    assert_eq!(server.outside().test(&old).await, Ok(true), "the first server did not get the new password");
    assert!(matches!(both.lock_user("app").await, Err(node_adapters::TargetError::Unavailable(_))));
    assert_eq!(server.outside().test(&old).await, Ok(false));
}
