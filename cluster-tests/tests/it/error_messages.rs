//! Error messages of the CLI give the reason in plain English and say what to do next, with the appropriate exit code.

use crate::command_line::CliFixture;
use std::path::PathBuf;

/// Jargon from libraries and the operating system, which must not appear in messages for users.
const JARGON: [&str; 16] = [
    "os error",
    "invalid digit",
    "transport error",
    "h2 protocol",
    "http2",
    "hyper",
    "tonic",
    "rustls",
    "InvalidCertificate",
    "UnknownIssuer",
    "invalid type",
    "expected a sequence",
    "unknown field",
    "missing field",
    "deadline has elapsed",
    "status:",
];

/// A failing command: its arguments, its exit code, and fragments that its error message must contain.
type ErrorCase<'a> = (&'a [&'a str], i32, &'a [&'a str]);

impl CliFixture {
    /// Runs every case, and checks that its error message is free of jargon and gives advice.
    fn assert_error_messages(&self, variables: &[(&str, &str)], table: &[ErrorCase<'_>]) {
        for (arguments, code, fragments) in table {
            let output = self.command(arguments).envs(variables.iter().copied()).output().unwrap();
            let printed = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(*code), "{arguments:?}: {printed}");
            for fragment in *fragments {
                assert!(printed.contains(fragment), "{arguments:?} does not print {fragment:?}: {printed}");
            }
            let jargon: Vec<_> = JARGON.iter().filter(|word| printed.contains(**word)).collect();
            assert!(jargon.is_empty() && !printed.contains("  in "), "{arguments:?} prints {jargon:?}: {printed}");
            let has_reason = printed.contains("\n  why: ");
            // A message about invalid input already says what is valid, so it needs no separate advice.
            assert!(*code == 2 || printed.contains("\n next: "), "{arguments:?} gives no advice: {printed}");
            assert!(has_reason || printed.contains("For more information, try '--help'"), "{arguments:?}: {printed}");
        }
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.file(name);
        std::fs::write(&path, text).unwrap();
        path
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_error_says_why_and_what_to_do_next() {
    let cli = CliFixture::start(1).await;
    let variables = [("HOLDFAST_ENV", "development")];
    let value = cli.write("value", "a value");
    let value = format!("@{}", value.display());
    cli.stdout_of(&["put", "db/password", &value, "-e", "development"]);
    let hcl = cli.write("app.hcl", "path \"secret/data/app/*\" {\n  capabilities = [\"read\"]\n}\n").display().to_string();
    cli.assert_error_messages(
        &variables,
        &[
            (&["get", "db/none"], 3, &["secret db/none does not exist", "holdfast ls"]),
            (&["get", "db/password", "--version", "newest"], 2, &["such as 3 or v3"]),
            (&["get", "db/password", "--version", "v9"], 3, &["version"]),
            (&["get", "db//password"], 2, &["db//password"]),
            (&["ls", "db/*"], 2, &["leave the * out"]),
            (&["put", "db/password", &value, "--if-absent"], 6, &["already exists (version 1)", "holdfast secret history"]),
            (&["put", "db/password", &value, "--ttl", "30"], 2, &["`30` has no unit", "30d"]),
            (&["put", "db/password", &value, "--type", "pasword"], 2, &["type must be one of"]),
            (&["put", "db/password", "@no-such-file"], 2, &["there is no such file"]),
            (&["secret", "metadata", "db/password", "--max-versions", "many"], 2, &["write a whole number"]),
            (&["env", "create", "development"], 6, &["exists already", "holdfast env list"]),
            (&["env", "create", "My Env"], 2, &["use 1 to 63 of a-z"]),
            (&["ls", "-e", "prod"], 3, &["environment prod does not exist", "holdfast env list"]),
            (&["token", "create", "ci", "--policy", "nope"], 3, &["policy nope does not exist", "holdfast policy list"]),
            (&["policy", "put", "p", "--allow", "development:app/:read"], 2, &["as in app/*"]),
            (&["policy", "put", "p", "--allow", "development:app/*:write"], 2, &["write is create and update"]),
            (&["policy", "put", "p", &hcl], 2, &["HCL", "bao policy write"]),
            (&["promote", "get", "7"], 3, &["promotion 7 does not exist", "holdfast promote list"]),
            (&["token", "revoke", "0198f2c1"], 3, &["there is no accessor"]),
            (&["cluster", "remove", "two"], 2, &["write its number"]),
            (&["rm", "db/none"], 3, &["delete a folder, add -r"]),
        ],
    );
    cli.assert_error_messages(&[], &[(&["get", "db/password"], 2, &["no environment is named", "holdfast env list"])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_permission_is_explained_with_the_rule_that_would_grant_it() {
    let cli = CliFixture::start(1).await;
    cli.stdout_of(&["policy", "put", "reader", "--allow", "development:app/*:read,list"]);
    let token = cli.file("reader.token");
    let token = token.to_str().unwrap();
    cli.stdout_of(&["token", "create", "dev1", "--policy", "reader", "--out", token]);
    let expiring = cli.file("short.token");
    cli.stdout_of(&["token", "create", "dev2", "--policy", "reader", "--ttl", "1ms", "--out", expiring.to_str().unwrap()]);
    let value = cli.write("value", "a value");
    let value = format!("@{}", value.display());
    let table: [ErrorCase<'_>; 14] = [
        (&["token", "list"], 4, &["dev1 may not see or change tokens: no rule allows it", "'*:*:tokens'"]),
        (&["policy", "list"], 4, &["dev1 may not see or change policies"]),
        (&["role", "list"], 4, &["dev1 may not see or change policies"]),
        (&["rule", "list"], 4, &["rules for values"]),
        (&["alert", "list"], 4, &["dev1 may not see or change alerts"]),
        (&["user", "list"], 4, &["dev1 may not see or change users"]),
        (&["machine", "list"], 4, &["dev1 may not see or change users"]),
        (&["audit", "query"], 4, &["dev1 may not read the journal"]),
        (&["cluster", "status"], 4, &["dev1 may not see or change the cluster"]),
        (&["key", "status"], 4, &["dev1 may not see or change keys"]),
        (&["snapshot", "list"], 4, &["dev1 may not see or change the cluster"]),
        (&["env", "create", "qa"], 4, &["dev1 may not create or delete environments (qa)"]),
        (&["put", "app/new", &value], 4, &["dev1 may not write app/new in development", "'development:app/new:create,update'"]),
        (&["secret", "metadata", "app/new", "--owner", "me"], 4, &["dev1 may not change the metadata of app/new in development"]),
    ];
    cli.assert_error_messages(&[("HOLDFAST_TOKEN_FILE", token), ("HOLDFAST_ENV", "development")], &table);

    let expired: [ErrorCase<'_>; 2] = [
        (&["ls"], 5, &["the token is missing, unknown, expired or revoked", "holdfast login"]),
        (&["token", "get"], 5, &["holdfast login"]),
    ];
    cli.assert_error_messages(&[("HOLDFAST_TOKEN_FILE", expiring.to_str().unwrap()), ("HOLDFAST_ENV", "development")], &expired);
    cli.assert_error_messages(
        &[("HOLDFAST_TOKEN", "hf_wrong"), ("HOLDFAST_ENV", "development")],
        &[(&["ls"], 5, &["the token of HOLDFAST_TOKEN"])],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_address_or_profile_is_explained_without_jargon() {
    let mut cli = CliFixture::start(3).await;
    let settings = std::fs::read_to_string(cli.cluster.kit().join("client.toml")).unwrap();
    let address = settings.split("https://").nth(1).unwrap().split('"').next().unwrap().to_owned();
    let plain = format!("http://{address}");
    cli.assert_error_messages(
        &[],
        &[
            (&["--addr", &plain, "--timeout", "2s", "env", "list"], 7, &["https://"]),
            (
                &["--addr", "https://127.0.0.1:1", "--timeout", "1s", "env", "list"],
                7,
                &["nothing listens there", "cluster health"],
            ),
            (&["--addr", "ftp://a", "env", "list"], 2, &["https://"]),
            (&["--addr", "https://no machine", "env", "list"], 2, &["https://HOST:PORT"]),
        ],
    );
    // A single address, written as a plain string without a scheme.
    let kit = cli.cluster.kit().display().to_string();
    let one =
        cli.write("one.toml", &format!("addr = \"{address}\"\nca_file = \"{kit}/ca.pem\"\ntoken_file = \"{kit}/root-token\"\n"));
    cli.stdout_of(&["--profile-file", one.to_str().unwrap(), "env", "list"]);
    let wrong = cli.write("wrong.toml", "adress = 'https://a'\n");
    cli.assert_error_messages(
        &[],
        &[(&["--profile-file", wrong.to_str().unwrap(), "env", "list"], 2, &["adress is unknown here", "addr, ca_file"])],
    );

    // Without a quorum no request succeeds, and the error points to the cluster's health.
    cli.cluster.kill(1);
    cli.cluster.kill(2);
    cli.assert_error_messages(
        &[("HOLDFAST_ENV", "development")],
        &[(&["--timeout", "3s", "ls"], 7, &["holdfast cluster health"])],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_that_would_lose_a_condition_is_refused() {
    let cli = CliFixture::start(1).await;
    let rule = "rules:\n- {environment: production, path: '*', capabilities: [read]}\n";
    for (extra, expected) in [("when: {mfa: true}\n", "when is unknown here"), ("deny: true\n", "deny is unknown here")] {
        let file = cli.write("policy.yaml", &format!("{rule}{extra}"));
        cli.assert_error_messages(&[], &[(&["policy", "put", "p", file.to_str().unwrap()], 2, &[expected, "line 3"])]);
    }
    let (code, _) = cli.code_and_output(&["policy", "get", "p"]);
    assert_eq!(code, Some(3), "nothing was written");
}
