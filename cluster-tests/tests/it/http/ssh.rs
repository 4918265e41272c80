//! SSH certificates and one-time passwords, requested through the Vault API. Certificates are verified with OpenSSH.

use super::curl::curl;
use super::start_node;
use super::vault::Client;
use futures::TryStreamExt;
use proto::v1;
use serde_json::{Value, json};
use std::fs::write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The host name in the host certificate.
const HOST: &str = "db.example.com";

/// The path of `sshd`. If it is not installed, the rest of the test is skipped with a message; in CI the test fails.
fn sshd() -> Option<&'static Path> {
    let path = Path::new("/usr/sbin/sshd");
    let is_installed = path.exists();
    if !is_installed {
        assert!(std::env::var("CI").as_deref() != Ok("true"), "sshd is not installed: install openssh-server");
        println!("NOT CHECKED: sshd is not installed; install openssh-server");
    }
    is_installed.then_some(path)
}

/// Runs a program that has to succeed, and returns its output.
fn run(program: &str, arguments: &[&str], folder: &Path) -> String {
    let output = Command::new(program).args(arguments).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A directory with the keys, certificates and configuration of an SSH server and its clients.
struct SshDirectory(PathBuf);

impl SshDirectory {
    /// Generates a key pair and returns the public key.
    fn generate_key(&self, name: &str) -> String {
        run("ssh-keygen", &["-q", "-t", "ed25519", "-N", "", "-C", name, "-f", name], &self.0);
        std::fs::read_to_string(self.0.join(format!("{name}.pub"))).unwrap()
    }

    fn write_file(&self, name: &str, text: &str) {
        write(self.0.join(name), text).unwrap();
    }

    /// Configures the server to trust user keys signed by `ca_key`, and clients to trust host keys signed by it.
    fn configure(&self, ca_key: &str) {
        let path = |name: &str| self.0.join(name).display().to_string();
        self.write_file("authority.pub", ca_key);
        self.write_file("known_hosts", &format!("@cert-authority *.example.com {ca_key}"));
        let settings = [
            format!(
                "HostKey {}\nHostCertificate {}\nTrustedUserCAKeys {}",
                path("host"),
                path("host-cert.pub"),
                path("authority.pub")
            ),
            "AuthorizedKeysFile none\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nUsePAM no".to_owned(),
            "PermitRootLogin yes\nStrictModes no\nPidFile none\nLogLevel VERBOSE\n".to_owned(),
        ];
        self.write_file("sshd_config", &settings.join("\n"));
    }

    /// Logs in with a key. The connection is a pipe to an `sshd` that is started for this login only.
    fn log_in(&self, sshd: &Path, key: &str, user: &str) -> Output {
        let server = format!("ProxyCommand={} -i -f sshd_config -E sshd.log", sshd.display());
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-o", "UserKnownHostsFile=known_hosts", "-o", "GlobalKnownHostsFile=/dev/null", "-o", &server]);
        ssh.args(["-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes", "-o", "IdentitiesOnly=yes", "-i", key]);
        ssh.args(["-l", user, HOST, "echo let in"]).current_dir(&self.0).env_remove("SSH_AUTH_SOCK").output().unwrap()
    }
}

/// Generates a key called `name` and has it signed. The certificate is saved next to the key, where `ssh` looks for it.
async fn sign(client: &Client<'_>, folder: &SshDirectory, name: &str, role: &str, extra: Value) -> Value {
    let mut request = json!({ "public_key": folder.generate_key(name) });
    request.as_object_mut().unwrap().extend(extra.as_object().unwrap().clone());
    let signed = client.expect_ok("POST", &format!("ssh/sign/{role}"), request, &[]).await["data"].clone();
    folder.write_file(&format!("{name}-cert.pub"), signed["signed_key"].as_str().unwrap());
    signed
}

#[tokio::test(flavor = "multi_thread")]
async fn sshd_accepts_a_signed_user_key_and_ssh_trusts_the_signed_host_key() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let folder = SshDirectory(directory.path().join("ssh"));
    std::fs::create_dir(&folder.0).unwrap();
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "sys/mounts/ssh", json!({ "type": "ssh" }), &[]).await;
    let created = root.expect_ok("POST", "ssh/config/ca", json!({ "key_type": "ed25519" }), &[]).await;
    assert!(created["data"].get("private_key").is_none());
    let ca_key = curl(&cluster, 0, "/v1/ssh/public_key", &[], b"").await;
    assert_eq!((ca_key.code, ca_key.body.as_str()), (200, created["data"]["public_key"].as_str().unwrap()));

    let user = run("id", &["-un"], &folder.0).trim().to_owned();
    let people = json!({
        "key_type": "ca", "allow_user_certificates": true, "default_user": user, "allowed_users": "deploy", "ttl": "10m",
        "default_extensions": { "permit-pty": "" }, "allowed_extensions": "permit-pty",
    });
    root.expect_ok("POST", "ssh/roles/people", people, &[]).await;
    let hosts = json!({
        "key_type": "ca", "allow_host_certificates": true, "allowed_domains": "example.com", "allow_subdomains": true,
    });
    root.expect_ok("POST", "ssh/roles/hosts", hosts, &[]).await;
    let policy = "path \"ssh/sign/people\" { capabilities = [\"update\"] }";
    root.expect_ok("PUT", "sys/policies/acl/people", json!({ "policy": policy }), &[]).await;
    let token = root.expect_ok("POST", "auth/token/create", json!({ "policies": ["people"] }), &[]).await;
    let ana = Client { cluster: &cluster, token: token["auth"]["client_token"].as_str().unwrap().to_owned() };

    let signed = sign(&ana, &folder, "ana", "people", json!({})).await;
    sign(&ana, &folder, "deploy", "people", json!({ "valid_principals": "deploy" })).await;
    sign(&root, &folder, "host", "hosts", json!({ "cert_type": "host", "valid_principals": HOST })).await;
    let key = folder.generate_key("other");
    for (path, body) in [
        ("ssh/sign/hosts", json!({ "public_key": key })),
        ("ssh/sign/none", json!({ "public_key": key })),
        ("ssh/config/ca", json!({})),
        ("ssh/roles/people", json!({ "key_type": "ca", "allow_user_certificates": true })),
    ] {
        assert_eq!(ana.expect_error("POST", path, body).await, 403, "{path}");
    }
    let forbidden_principal = json!({ "public_key": key, "valid_principals": "somebody" });
    assert_eq!(ana.expect_error("POST", "ssh/sign/people", forbidden_principal).await, 400);

    let description = run("ssh-keygen", &["-L", "-f", "ana-cert.pub"], &folder.0);
    let serial = u64::from_str_radix(signed["serial_number"].as_str().unwrap(), 16).unwrap();
    for text in ["ssh-ed25519-cert-v01@openssh.com user certificate", &format!("Serial: {serial}\n"), &user, "permit-pty"] {
        assert!(description.contains(text), "{text} is not in {description}");
    }
    // The serial number, which hosts write to their logs, is the sequence number of the audit record.
    let query = v1::QueryRequest { operation: "ssh.sign".into(), ..Default::default() };
    let client = cluster.client(None).await;
    let records: Vec<v1::AuditRecord> = client.audit().query(query).await.unwrap().try_collect().await.unwrap();
    assert!(records.iter().any(|record| record.seq == serial && record.outcome == "done"), "{records:?}");

    let Some(sshd) = sshd() else { return };
    folder.configure(&ca_key.body);
    if user == "root" {
        // When it runs as root, sshd needs this directory. Normally its system service creates it.
        std::fs::create_dir_all("/run/sshd").unwrap();
    }
    let login = folder.log_in(sshd, "ana", &user);
    let log = std::fs::read_to_string(folder.0.join("sshd.log")).unwrap_or_default();
    assert_eq!(String::from_utf8_lossy(&login.stdout), "let in\n", "{}{log}", String::from_utf8_lossy(&login.stderr));
    assert!(log.contains(&format!("(serial {serial})")), "{log}");
    for other in ["deploy", "other"] {
        assert!(!folder.log_in(sshd, other, &user).status.success(), "{other} is not {user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_one_time_password_is_valid_once_for_its_host() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    root.expect_ok("POST", "sys/mounts/doors", json!({ "type": "ssh" }), &[]).await;
    let role = json!({ "key_type": "otp", "default_user": "ubuntu", "cidr_list": "10.0.0.0/8" });
    root.expect_ok("POST", "doors/roles/web", role, &[]).await;
    assert_eq!(root.expect_ok("POST", "doors/lookup", json!({ "ip": "10.1.2.3" }), &[]).await["data"]["roles"], json!(["web"]));
    assert_eq!(root.expect_error("POST", "doors/creds/web", json!({ "ip": "11.1.2.3" })).await, 400);

    let verify = async |password: &Value| {
        // A host has no token.
        let body = json!({ "otp": password }).to_string();
        curl(&cluster, 0, "/v1/doors/verify", &["--data-binary", "@-"], body.as_bytes()).await
    };
    let created = root.expect_ok("POST", "doors/creds/web", json!({ "ip": "10.1.2.3" }), &[]).await;
    let verified = verify(&created["data"]["key"]).await;
    assert_eq!(verified.json()["data"], json!({ "ip": "10.1.2.3", "role_name": "web", "username": "ubuntu" }));
    assert_eq!(verify(&created["data"]["key"]).await.code, 400, "the password is valid only once");

    let other = root.expect_ok("POST", "doors/creds/web", json!({ "ip": "10.1.2.3" }), &[]).await;
    let lease = json!({ "lease_id": other["lease_id"] });
    let lookup = root.expect_ok("PUT", "sys/leases/lookup", lease.clone(), &[]).await;
    assert_eq!((&lookup["data"]["id"], &lookup["data"]["renewable"]), (&other["lease_id"], &json!(false)));
    root.expect_ok("PUT", "sys/leases/revoke", lease, &[]).await;
    assert_eq!(verify(&other["data"]["key"]).await.code, 400, "its lease was revoked");

    // The zero-address list can also contain roles that issue no passwords. Deleting such a role removes it from the list.
    let people = json!({ "key_type": "ca", "allow_user_certificates": true });
    root.expect_ok("POST", "doors/roles/people", people.clone(), &[]).await;
    root.expect_ok("POST", "doors/config/zeroaddress", json!({ "roles": ["people"] }), &[]).await;
    let listed = root.expect_ok("GET", "doors/config/zeroaddress", Value::Null, &[]).await;
    assert_eq!(listed["data"]["roles"], json!(["people"]));
    root.expect_ok("DELETE", "doors/roles/people", Value::Null, &[]).await;
    root.expect_ok("POST", "doors/roles/people", people, &[]).await;
    assert_eq!(root.expect_error("GET", "doors/config/zeroaddress", Value::Null).await, 404);
    root.expect_ok("DELETE", "sys/mounts/doors", Value::Null, &[]).await;
    assert_eq!(root.expect_error("GET", "doors/roles/web", Value::Null).await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_devices_are_bookmarks_in_the_journal() {
    let directory = tempfile::tempdir().unwrap();
    let (cluster, header) = start_node(directory.path()).await;
    let root = Client::new(&cluster, &header);
    assert_eq!(root.expect_ok("GET", "sys/audit", Value::Null, &[]).await["data"]["journal/"]["options"]["from"], "1");
    let file = root.send("PUT", "sys/audit/file", json!({ "type": "file", "options": { "file_path": "/tmp/a" } }), &[]).await;
    assert!(file.code == 400 && file.body.contains("journal.stream_directory"), "{file:?}");
    root.expect_ok("PUT", "sys/audit/siem", json!({ "type": "journal", "options": { "from": "7" } }), &[]).await;
    assert_eq!(root.expect_ok("GET", "sys/audit", Value::Null, &[]).await["data"]["siem/"]["options"]["from"], "7");
    let accessor = root.expect_ok("GET", "auth/token/lookup-self", Value::Null, &[]).await["data"]["accessor"].clone();
    let hash = root.expect_ok("POST", "sys/audit-hash/siem", json!({ "input": root.token }), &[]).await;
    assert_eq!(hash["data"]["hash"], accessor);
    root.expect_ok("DELETE", "sys/audit/siem", Value::Null, &[]).await;
    assert!(root.expect_ok("GET", "sys/audit", Value::Null, &[]).await["data"].get("siem/").is_none());
}
