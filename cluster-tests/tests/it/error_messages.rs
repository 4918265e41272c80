//! What people read when something is refused: why, in plain English, and what to do next; with the exit code that fits.

use crate::command_line::Desk;
use std::path::PathBuf;

/// Words of libraries and of the system, which say nothing to the people who read them.
const FOREIGN: [&str; 16] = [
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

/// One thing that goes wrong: the arguments, the exit code, and pieces of what has to be said.
type Wrong<'a> = (&'a [&'a str], i32, &'a [&'a str]);

impl Desk {
    /// Every line of the table, and that each is told in plain words with a way on.
    fn refuses(&self, variables: &[(&str, &str)], table: &[Wrong<'_>]) {
        for (arguments, code, pieces) in table {
            let output = self.command(arguments).envs(variables.iter().copied()).output().unwrap();
            let said = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(*code), "{arguments:?}: {said}");
            for piece in *pieces {
                assert!(said.contains(piece), "{arguments:?} does not say {piece:?}: {said}");
            }
            let foreign: Vec<_> = FOREIGN.iter().filter(|word| said.contains(**word)).collect();
            assert!(foreign.is_empty() && !said.contains("  in "), "{arguments:?} says {foreign:?}: {said}");
            let is_ours = said.contains("\n  why: ");
            // A message about invalid input says itself what is valid.
            assert!(*code == 2 || said.contains("\n next: "), "{arguments:?} gives no advice: {said}");
            assert!(is_ours || said.contains("For more information, try '--help'"), "{arguments:?}: {said}");
        }
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.file(name);
        std::fs::write(&path, text).unwrap();
        path
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_says_why_and_what_to_do_next() {
    let desk = Desk::start(1).await;
    let home = [("HOLDFAST_ENV", "development")];
    let value = desk.write("value", "a value");
    let value = format!("@{}", value.display());
    desk.says(&["put", "db/password", &value, "-e", "development"]);
    let hcl = desk.write("app.hcl", "path \"secret/data/app/*\" {\n  capabilities = [\"read\"]\n}\n").display().to_string();
    desk.refuses(
        &home,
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
            (&["promote", "show", "7"], 3, &["promotion 7 does not exist", "holdfast promote list"]),
            (&["token", "revoke", "0198f2c1"], 3, &["there is no accessor"]),
            (&["cluster", "remove", "two"], 2, &["write its number"]),
            (&["rm", "db/none"], 3, &["delete a folder, add -r"]),
        ],
    );
    desk.refuses(&[], &[(&["get", "db/password"], 2, &["no environment is named", "holdfast env list"])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_right_is_told_as_a_sentence_with_the_rule_that_would_help() {
    let desk = Desk::start(1).await;
    desk.says(&["policy", "put", "reader", "--allow", "development:app/*:read,list"]);
    let token = desk.file("reader.token");
    let token = token.to_str().unwrap();
    desk.says(&["token", "create", "dev1", "--policy", "reader", "--out", token]);
    let expiring = desk.file("short.token");
    desk.says(&["token", "create", "dev2", "--policy", "reader", "--ttl", "1ms", "--out", expiring.to_str().unwrap()]);
    let value = desk.write("value", "a value");
    let value = format!("@{}", value.display());
    let table: [Wrong<'_>; 14] = [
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
    desk.refuses(&[("HOLDFAST_TOKEN_FILE", token), ("HOLDFAST_ENV", "development")], &table);

    let ended: [Wrong<'_>; 2] = [
        (&["ls"], 5, &["the token is missing, unknown, expired or revoked", "holdfast login"]),
        (&["token", "lookup"], 5, &["holdfast login"]),
    ];
    desk.refuses(&[("HOLDFAST_TOKEN_FILE", expiring.to_str().unwrap()), ("HOLDFAST_ENV", "development")], &ended);
    desk.refuses(
        &[("HOLDFAST_TOKEN", "hf_wrong"), ("HOLDFAST_ENV", "development")],
        &[(&["ls"], 5, &["the token of HOLDFAST_TOKEN"])],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_address_or_profile_is_told_in_plain_words() {
    let mut desk = Desk::start(3).await;
    let settings = std::fs::read_to_string(desk.cluster.kit().join("client.toml")).unwrap();
    let address = settings.split("https://").nth(1).unwrap().split('"').next().unwrap().to_owned();
    let plain = format!("http://{address}");
    desk.refuses(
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
    // One address, as people write it.
    let kit = desk.cluster.kit().display().to_string();
    let one =
        desk.write("one.toml", &format!("addr = \"{address}\"\nca_file = \"{kit}/ca.pem\"\ntoken_file = \"{kit}/root-token\"\n"));
    desk.says(&["--profile-file", one.to_str().unwrap(), "env", "list"]);
    let wrong = desk.write("wrong.toml", "adress = 'https://a'\n");
    desk.refuses(
        &[],
        &[(&["--profile-file", wrong.to_str().unwrap(), "env", "list"], 2, &["adress is unknown here", "addr, ca_file"])],
    );

    // Without a majority nothing is decided, and the nodes that are left say so.
    desk.cluster.kill(1);
    desk.cluster.kill(2);
    desk.refuses(&[("HOLDFAST_ENV", "development")], &[(&["--timeout", "3s", "ls"], 7, &["holdfast cluster health"])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_that_would_lose_a_condition_is_refused() {
    let desk = Desk::start(1).await;
    let rule = "rules:\n- {environment: production, path: '*', capabilities: [read]}\n";
    for (more, why) in [("when: {mfa: true}\n", "when is unknown here"), ("deny: true\n", "deny is unknown here")] {
        let file = desk.write("policy.yaml", &format!("{rule}{more}"));
        desk.refuses(&[], &[(&["policy", "put", "p", file.to_str().unwrap()], 2, &[why, "line 3"])]);
    }
    let (code, _) = desk.exits(&["policy", "get", "p"]);
    assert_eq!(code, Some(3), "nothing was written");
}
