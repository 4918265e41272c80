//! Logins through the `holdfast` CLI.

use super::*;
use cluster_tests::processes::binary;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

struct Cli {
    fixture: Fixture,
}

impl Cli {
    fn holdfast(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(binary("holdfast"));
        command.args(arguments).env_remove("HOLDFAST_TOKEN").stdin(Stdio::null());
        command
            .env("HOLDFAST_CONFIG", self.fixture.cluster.kit().join("client.toml"))
            .env("XDG_STATE_HOME", self.fixture.directory.path());
        command.output().unwrap()
    }

    fn stdout(&self, arguments: &[&str]) -> String {
        let output = self.holdfast(arguments);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn write_file(&self, name: &str, text: &str) -> String {
        let path = self.fixture.directory.path().join(name);
        cluster_tests::processes::write_private(&path, text);
        path.display().to_string()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_user_logs_in_is_limited_by_policy_and_logs_out() {
    let cli = Cli { fixture: start_cluster(&[]).await };
    let password = cli.write_file("password", "correct horse battery\n");
    cli.stdout(&[
        "user",
        "create",
        "ana",
        "--policy",
        "developer",
        "--ttl",
        "1h",
        "--max-ttl",
        "2h",
        "--password-file",
        &password,
    ]);
    let enrollment = cli.stdout(&["user", "totp", "enrol", "ana"]);
    assert!(enrollment.contains('█') && enrollment.contains("otpauth://"), "{enrollment}");
    // A new enrollment replaces one that was never confirmed.
    let enrolled: serde_json::Value = serde_json::from_str(&cli.stdout(&["user", "totp", "enrol", "ana", "-o", "json"])).unwrap();
    let uri = enrolled["uri"].as_str().unwrap();
    assert!(uri.starts_with("otpauth://totp/"), "{uri}");
    assert_eq!(enrolled["recovery_codes"].as_array().unwrap().len(), 10);
    cli.stdout(&["user", "totp", "confirm", "ana", &totp(uri, 0)]);
    assert_eq!(
        cli.holdfast(&["login", "ana", "--password-file", &password]).status.code(),
        Some(5),
        "a login without a TOTP code fails"
    );
    let login_output = cli.stdout(&["login", "ana", "--password-file", &password, "--code", &totp(uri, 30)]);
    let token_file = login_output.trim().rsplit(' ').next().unwrap();
    assert_eq!(std::fs::metadata(Path::new(token_file)).unwrap().permissions().mode() & 0o777, 0o600, "{login_output}");
    let lookup = cli.stdout(&["token", "get", "-o", "json"]);
    assert!(lookup.contains("\"ana\"") && lookup.contains("\"mfa\": true"), "later commands use the login's token: {lookup}");
    let value = cli.write_file("value", "hello");
    cli.stdout(&["secret", "put", "app/greeting", &format!("@{value}"), "-e", "development"]);
    assert_eq!(cli.holdfast(&["secret", "put", "app/x", &format!("@{value}"), "-e", "production"]).status.code(), Some(4));
    assert_eq!(cli.holdfast(&["user", "list"]).status.code(), Some(4));
    cli.stdout(&["token", "renew"]);
    let wrapped = cli.stdout(&["secret", "get", "app/greeting", "-e", "development", "--wrap-ttl", "5m", "-o", "raw"]);
    cli.stdout(&["logout"]);
    assert!(!Path::new(token_file).exists());
    assert!(cli.stdout(&["token", "get", "-o", "json"]).contains("\"root\""), "the profile's token is used again");

    let wrapped_file = cli.write_file("handed", &wrapped);
    assert!(cli.stdout(&["unwrap", "--lookup", &format!("@{wrapped_file}")]).contains("secret development:app/greeting"));
    assert_eq!(cli.stdout(&["unwrap", &format!("@{wrapped_file}"), "-o", "raw"]), "hello");
    let second = cli.holdfast(&["unwrap", &wrapped]);
    assert_eq!(second.status.code(), Some(4));
    assert!(String::from_utf8_lossy(&second.stderr).contains("intercepted"));
    let created = cli.stdout(&["token", "create", "ci", "--policy", "developer", "--uses", "1", "--wrap-ttl", "5m", "-o", "raw"]);
    let text = cli.stdout(&["unwrap", &created, "-o", "raw"]);
    let token = cli.write_file("token", &text);
    assert!(cli.stdout(&["--token-file", &token, "token", "get", "-o", "json"]).contains("\"uses_left\": 0"));
    assert_eq!(cli.holdfast(&["--token-file", &token, "token", "get"]).status.code(), Some(5), "the token's only use is spent");
}
