//! The webhook, against the example in the manual.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use node_adapters::{Endpoint, HttpContext, Kind, RotationTarget, Tls, connect};

use crate::cases::{Client, Fixture, Session, expect_refused, login, run_all};
use crate::servers::{Server, folder, free_port, installed, wait_until};
use crate::test_ca::TEST_CA;
use crate::unreachable::http_context;

const KEY: &str = "the key of signatures";
const USERS: &str = r#"{"app": {"rights": ["orders"]}, "readers": {"rights": ["orders"]}, "holdfast": {}}"#;
/// Checks a login with the example's own class, as its application would.
const CHECK_LOGIN_SCRIPT: &str = "
import os, sys
sys.path.insert(0, sys.argv[1])
sys.dont_write_bytecode = True
from webhook import Users
users, (name, right) = Users(sys.argv[2]), sys.argv[3:]
sys.exit(not (users.logs_in(name, os.environ['PASSWORD']) and users.may(name, right)))";

struct Application {
    users: PathBuf,
}

fn examples() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../ops/docs/operate")
}

impl Client for Application {
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool {
        let mut python = Command::new("python3");
        python
            .args(["-B", "-c", CHECK_LOGIN_SCRIPT])
            .arg(examples())
            .arg(&self.users)
            .args([user, resource])
            .env("PASSWORD", password);
        python.output().unwrap().status.success()
    }

    fn allow_invoices(&self) {
        let users = std::fs::read_to_string(&self.users).unwrap();
        std::fs::write(&self.users, users.replacen("\"orders\"", "\"orders\", \"invoices\"", 1)).unwrap();
    }

    fn open_session(&self, _: &str, _: &str) -> Option<Box<dyn Session>> {
        None
    }
}

fn start() -> Option<Server> {
    let python = installed("python3", "python3")?;
    let folder = folder();
    let port = free_port();
    let at = |name: &str| folder.join(name).to_str().unwrap().to_owned();
    std::fs::write(folder.join("users"), USERS).unwrap();
    let program = examples().join("webhook.py");
    let files =
        ["--certificate", &at("server.pem"), "--private-key", &at("server.key"), "--port", &port.to_string()].map(str::to_owned);
    let command = [
        "env".to_owned(),
        format!("HOLDFAST_KEY={KEY}"),
        python.to_str().unwrap().to_owned(),
        program.to_str().unwrap().to_owned(),
    ];
    let server = Server::start(folder.clone(), port, command.into_iter().chain([at("users")]).chain(files).collect(), "KILL");
    wait_until("the webhook answers", || std::net::TcpStream::connect(("127.0.0.1", port)).is_ok());
    Some(server)
}

fn target(port: u16, key: &str, webhooks: HttpContext) -> Box<dyn RotationTarget> {
    let tls = Tls::Verified { ca_pem: Some(TEST_CA.pem()) };
    let endpoint =
        Endpoint { kind: Kind::Webhook, address: format!("https://127.0.0.1:{port}/rotate"), database: String::new(), tls };
    connect(endpoint, login("holdfast", key), webhooks)
}

#[tokio::test]
async fn the_webhook_of_the_manual_conforms() {
    let Some(server) = start() else { return };
    run_all(&Fixture {
        target: target(server.port, KEY, http_context()),
        connect_as_admin: Box::new(|_| unreachable!("a webhook has no administrator")),
        administrator: ("", ""),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(Application { users: server.folder.join("users") }),
    })
    .await;
    let message = expect_refused(target(server.port, "another key", http_context()).check(&["app"]).await);
    assert!(message.contains("signature") && !message.contains("rotate"), "{message}");
    // A request that was delayed in transit.
    let HttpContext { http, now_ms } = http_context();
    let late = HttpContext { http, now_ms: Arc::new(move || now_ms() - 16_000) };
    let message = expect_refused(target(server.port, KEY, late).check(&["app"]).await);
    assert!(message.contains("wrong or old"), "{message}");
}
