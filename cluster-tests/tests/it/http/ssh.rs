//! Keys that are signed for SSH, and passwords that log in once, as clients of Vault have them made and OpenSSH takes them.

use super::curl::curl;
use super::vault::Client;
use super::world;
use futures::TryStreamExt;
use proto::v1;
use serde_json::{Value, json};
use std::fs::write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The host name in the certificate of the host.
const HOST: &str = "db.example.com";

/// The server of OpenSSH. Without it the rest of the test is skipped with a message; in CI the test fails.
fn sshd() -> Option<&'static Path> {
    let path = Path::new("/usr/sbin/sshd");
    let is_here = path.exists();
    if !is_here {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "sshd is not here: install openssh-server");
        println!("NOT CHECKED: sshd is not here; install openssh-server");
    }
    is_here.then_some(path)
}

/// Runs a program that has to succeed, and returns its output.
fn says(program: &str, arguments: &[&str], folder: &Path) -> String {
    let output = Command::new(program).args(arguments).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A host and its visitors: their keys, and what they know of each other.
struct Folder(PathBuf);

impl Folder {
    /// A new pair of keys; the answer is the public one.
    fn draw(&self, name: &str) -> String {
        says("ssh-keygen", &["-q", "-t", "ed25519", "-N", "", "-C", name, "-f", name], &self.0);
        std::fs::read_to_string(self.0.join(format!("{name}.pub"))).unwrap()
    }

    fn keep(&self, name: &str, text: &str) {
        write(self.0.join(name), text).unwrap();
    }

    /// Makes a host that trusts the keys which `authority` has signed. Its own key is signed by it, too.
    fn prepare(&self, authority: &str) {
        let at = |name: &str| self.0.join(name).display().to_string();
        self.keep("authority.pub", authority);
        self.keep("known_hosts", &format!("@cert-authority *.example.com {authority}"));
        let settings = [
            format!("HostKey {}\nHostCertificate {}\nTrustedUserCAKeys {}", at("host"), at("host-cert.pub"), at("authority.pub")),
            "AuthorizedKeysFile none\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nUsePAM no".to_owned(),
            "PermitRootLogin yes\nStrictModes no\nPidFile none\nLogLevel VERBOSE\n".to_owned(),
        ];
        self.keep("sshd_config", &settings.join("\n"));
    }

    /// Logs in with a key, over a pipe to a server that runs for this alone.
    fn visit(&self, sshd: &Path, key: &str, user: &str) -> Output {
        let server = format!("ProxyCommand={} -i -f sshd_config -E sshd.log", sshd.display());
        let mut visit = Command::new("ssh");
        visit.args(["-F", "none", "-o", "UserKnownHostsFile=known_hosts", "-o", "GlobalKnownHostsFile=/dev/null", "-o", &server]);
        visit.args(["-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes", "-o", "IdentitiesOnly=yes", "-i", key]);
        visit.args(["-l", user, HOST, "echo let in"]).current_dir(&self.0).env_remove("SSH_AUTH_SOCK").output().unwrap()
    }
}

/// Signs the key with this name, and keeps the certificate beside it, where `ssh` looks for it.
async fn sign(client: &Client<'_>, folder: &Folder, name: &str, role: &str, more: Value) -> Value {
    let mut asked = json!({ "public_key": folder.draw(name) });
    asked.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let signed = client.gets("POST", &format!("ssh/sign/{role}"), asked, &[]).await["data"].clone();
    folder.keep(&format!("{name}-cert.pub"), signed["signed_key"].as_str().unwrap());
    signed
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_lets_in_whose_key_was_signed_and_visitors_know_the_host() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let folder = Folder(directory.path().join("ssh"));
    std::fs::create_dir(&folder.0).unwrap();
    let root = Client::new(&cluster, &header);
    root.gets("POST", "sys/mounts/ssh", json!({ "type": "ssh" }), &[]).await;
    let made = root.gets("POST", "ssh/config/ca", json!({ "key_type": "ed25519" }), &[]).await;
    assert!(made["data"].get("private_key").is_none());
    let authority = curl(&cluster, 0, "/v1/ssh/public_key", &[], b"").await;
    assert_eq!((authority.code, authority.body.as_str()), (200, made["data"]["public_key"].as_str().unwrap()));

    let user = says("id", &["-un"], &folder.0).trim().to_owned();
    let people = json!({
        "key_type": "ca", "allow_user_certificates": true, "default_user": user, "allowed_users": "deploy", "ttl": "10m",
        "default_extensions": { "permit-pty": "" }, "allowed_extensions": "permit-pty",
    });
    root.gets("POST", "ssh/roles/people", people, &[]).await;
    let hosts = json!({
        "key_type": "ca", "allow_host_certificates": true, "allowed_domains": "example.com", "allow_subdomains": true,
    });
    root.gets("POST", "ssh/roles/hosts", hosts, &[]).await;
    let policy = "path \"ssh/sign/people\" { capabilities = [\"update\"] }";
    root.gets("PUT", "sys/policies/acl/people", json!({ "policy": policy }), &[]).await;
    let token = root.gets("POST", "auth/token/create", json!({ "policies": ["people"] }), &[]).await;
    let ana = Client { cluster: &cluster, token: token["auth"]["client_token"].as_str().unwrap().to_owned() };

    let signed = sign(&ana, &folder, "ana", "people", json!({})).await;
    sign(&ana, &folder, "deploy", "people", json!({ "valid_principals": "deploy" })).await;
    sign(&root, &folder, "host", "hosts", json!({ "cert_type": "host", "valid_principals": HOST })).await;
    let key = folder.draw("other");
    for (path, body) in [
        ("ssh/sign/hosts", json!({ "public_key": key })),
        ("ssh/sign/none", json!({ "public_key": key })),
        ("ssh/config/ca", json!({})),
        ("ssh/roles/people", json!({ "key_type": "ca", "allow_user_certificates": true })),
    ] {
        assert_eq!(ana.is_refused("POST", path, body).await, 403, "{path}");
    }
    let stranger = json!({ "public_key": key, "valid_principals": "somebody" });
    assert_eq!(ana.is_refused("POST", "ssh/sign/people", stranger).await, 400);

    let shown = says("ssh-keygen", &["-L", "-f", "ana-cert.pub"], &folder.0);
    let serial = u64::from_str_radix(signed["serial_number"].as_str().unwrap(), 16).unwrap();
    for text in ["ssh-ed25519-cert-v01@openssh.com user certificate", &format!("Serial: {serial}\n"), &user, "permit-pty"] {
        assert!(shown.contains(text), "{text} is not in {shown}");
    }
    // The serial number, which hosts write to their logs, is the number of the record.
    let asked = v1::QueryRequest { operation: "ssh.sign".into(), ..Default::default() };
    let client = cluster.client(None).await;
    let records: Vec<v1::AuditRecord> = client.audit().query(asked).await.unwrap().try_collect().await.unwrap();
    assert!(records.iter().any(|record| record.seq == serial && record.outcome == "done"), "{records:?}");

    let Some(sshd) = sshd() else { return };
    folder.prepare(&authority.body);
    if user == "root" {
        // As root, sshd needs this folder. Its service makes it where one is installed.
        std::fs::create_dir_all("/run/sshd").unwrap();
    }
    let visit = folder.visit(sshd, "ana", &user);
    let log = std::fs::read_to_string(folder.0.join("sshd.log")).unwrap_or_default();
    assert_eq!(String::from_utf8_lossy(&visit.stdout), "let in\n", "{}{log}", String::from_utf8_lossy(&visit.stderr));
    assert!(log.contains(&format!("(serial {serial})")), "{log}");
    for other in ["deploy", "other"] {
        assert!(!folder.visit(sshd, other, &user).status.success(), "{other} is not {user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_logs_in_once_at_the_host_that_it_is_for() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.gets("POST", "sys/mounts/doors", json!({ "type": "ssh" }), &[]).await;
    let role = json!({ "key_type": "otp", "default_user": "ubuntu", "cidr_list": "10.0.0.0/8" });
    root.gets("POST", "doors/roles/web", role, &[]).await;
    assert_eq!(root.gets("POST", "doors/lookup", json!({ "ip": "10.1.2.3" }), &[]).await["data"]["roles"], json!(["web"]));
    assert_eq!(root.is_refused("POST", "doors/creds/web", json!({ "ip": "11.1.2.3" })).await, 400);

    let verify = async |password: &Value| {
        // A host has no token.
        let shown = json!({ "otp": password }).to_string();
        curl(&cluster, 0, "/v1/doors/verify", &["--data-binary", "@-"], shown.as_bytes()).await
    };
    let made = root.gets("POST", "doors/creds/web", json!({ "ip": "10.1.2.3" }), &[]).await;
    let opened = verify(&made["data"]["key"]).await;
    assert_eq!(opened.json()["data"], json!({ "ip": "10.1.2.3", "role_name": "web", "username": "ubuntu" }));
    assert_eq!(verify(&made["data"]["key"]).await.code, 400, "it logs in once");

    let other = root.gets("POST", "doors/creds/web", json!({ "ip": "10.1.2.3" }), &[]).await;
    let lease = json!({ "lease_id": other["lease_id"] });
    let known = root.gets("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    assert_eq!((&known["data"]["id"], &known["data"]["renewable"]), (&other["lease_id"], &json!(false)));
    root.gets("PUT", "sys/leases/revoke", lease, &[]).await;
    assert_eq!(verify(&other["data"]["key"]).await.code, 400, "its lease has ended");

    // Roles that give no passwords are on this list, too, and leave it when they are deleted.
    let people = json!({ "key_type": "ca", "allow_user_certificates": true });
    root.gets("POST", "doors/roles/people", people.clone(), &[]).await;
    root.gets("POST", "doors/config/zeroaddress", json!({ "roles": ["people"] }), &[]).await;
    let listed = root.gets("GET", "doors/config/zeroaddress", Value::Null, &[]).await;
    assert_eq!(listed["data"]["roles"], json!(["people"]));
    root.gets("DELETE", "doors/roles/people", Value::Null, &[]).await;
    root.gets("POST", "doors/roles/people", people, &[]).await;
    assert_eq!(root.is_refused("GET", "doors/config/zeroaddress", Value::Null).await, 404);
    root.gets("DELETE", "sys/mounts/doors", Value::Null, &[]).await;
    assert_eq!(root.is_refused("GET", "doors/roles/web", Value::Null).await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn devices_for_audit_are_bookmarks_in_the_journal() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = world(directory.path()).await;
    let root = Client::new(&cluster, &header);
    assert_eq!(root.gets("GET", "sys/audit", Value::Null, &[]).await["data"]["journal/"]["options"]["from"], "1");
    let file = root.ask("PUT", "sys/audit/file", json!({ "type": "file", "options": { "file_path": "/tmp/a" } }), &[]).await;
    assert!(file.code == 400 && file.body.contains("journal.stream_directory"), "{file:?}");
    root.gets("PUT", "sys/audit/siem", json!({ "type": "journal", "options": { "from": "7" } }), &[]).await;
    assert_eq!(root.gets("GET", "sys/audit", Value::Null, &[]).await["data"]["siem/"]["options"]["from"], "7");
    let known = root.gets("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["accessor"].clone();
    let hash = root.gets("POST", "sys/audit-hash/siem", json!({ "input": root.token }), &[]).await;
    assert_eq!(hash["data"]["hash"], known);
    root.gets("DELETE", "sys/audit/siem", Value::Null, &[]).await;
    assert!(root.gets("GET", "sys/audit", Value::Null, &[]).await["data"].get("siem/").is_none());
}
