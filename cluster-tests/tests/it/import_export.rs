//! Import and export: values are imported exactly as written, other programs read the same values from an export, and a repeated
//! import changes nothing.

use crate::command_line::CliFixture;
use node_domain::ids::SecretPath;
use serde_json::{Value, json};
use std::process::{Command, Stdio};

const KEY: &str = "-----BEGIN EXAMPLE KEY-----\nQUJDREVGRw==\nSElKS0xNTg==\n-----END EXAMPLE KEY-----\n";

impl CliFixture {
    fn write_fixture(&self, name: &str, contents: impl AsRef<[u8]>) -> String {
        let path = self.file(name);
        cluster_tests::processes::write_private(&path, contents);
        path.display().to_string()
    }

    /// Runs a command in the development environment with `input` on standard input. Returns the exit code and all output.
    fn run_with_stdin(&self, input: &str, arguments: &[&str]) -> (Option<i32>, String) {
        let file = self.write_fixture("input", input);
        let mut command = self.command(arguments);
        let output = command.env("HOLDFAST_ENV", "development").stdin(std::fs::File::open(file).unwrap()).output().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&printed).into_owned())
    }

    fn run_in_development(&self, arguments: &[&str]) -> String {
        let (code, printed) = self.run_with_stdin("", arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {printed}");
        printed
    }

    /// The secrets in a folder, as JSON.
    fn secrets(&self, folder: &str) -> Value {
        let text =
            self.stdout_of(&["export", "-q", "-e", "development", "--format", "json", "--prefix", folder, "--optional", folder]);
        serde_json::from_str(&text).unwrap()
    }

    fn versions(&self, path: &str) -> usize {
        let history = self.stdout_of(&["secret", "history", path, "-e", "development", "-o", "json"]);
        serde_json::from_str::<Value>(&history).unwrap()["versions"].as_array().unwrap().len()
    }
}

fn encode_utf16(text: &str) -> Vec<u8> {
    std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn values_are_imported_verbatim_in_every_format_and_encoding() {
    let cli = CliFixture::start(1).await;
    let quoted_key = format!("A=1\nKEY='{KEY}'\nB=2\n");
    let files: Vec<(&str, Vec<u8>, Value)> = vec![
        ("empty.yaml", b"A: abc\nPASSWORD:\n".into(), json!({ "A": "abc", "PASSWORD": "" })),
        (
            "numbers.yml",
            b"VERSION: 1.10\nPHONE: +15551234567\nWALLET: 0x1F\nON: no\nDAY: 2024-01-05\n".into(),
            json!({ "VERSION": "1.10", "PHONE": "+15551234567", "WALLET": "0x1F", "ON": "no", "DAY": "2024-01-05" }),
        ),
        (
            "numbers.json",
            b"{\"ACCOUNT\": 123456789012345678901234567890, \"VERSION\": 1.10}".into(),
            json!({ "ACCOUNT": "123456789012345678901234567890", "VERSION": "1.10" }),
        ),
        ("marked.json", b"\xef\xbb\xbf{\"TOKEN\": \"abc\"}".into(), json!({ "TOKEN": "abc" })),
        (
            "windows.env",
            b"\xef\xbb\xbf# shop\r\nexport TOKEN = \"abc#1\"  # mine\r\nPASSWORD='pa$$w0rd #1'\r\nEMPTY=\r\nURL=db://u:p@h/a?x=y#z\r\n".into(),
            json!({ "TOKEN": "abc#1", "PASSWORD": "pa$$w0rd #1", "EMPTY": "", "URL": "db://u:p@h/a?x=y#z" }),
        ),
        ("powershell.env", encode_utf16("TOKEN=abc\r\nPORT=8080\r\n"), json!({ "TOKEN": "abc", "PORT": "8080" })),
        ("old-mac.env", b"# settings\rA=1\rB=2".into(), json!({ "A": "1", "B": "2" })),
        ("key.env", quoted_key.into(), json!({ "A": "1", "KEY": KEY, "B": "2" })),
        ("comment.env", b"SMTP=   # ask the ops team\nPORT=8080 # default\n".into(), json!({ "SMTP": "", "PORT": "8080" })),
        ("backslash.env", b"TOOL=\"C:\\Program Files\\Tool\"\n".into(), json!({ "TOOL": "C:\\Program Files\\Tool" })),
        ("backtick.env", b"GREETING=`it's \"fine\"`\n".into(), json!({ "GREETING": "it's \"fine\"" })),
        (
            "merge.yaml",
            b"base: &base\n  host: db\nmain:\n  <<: *base\n  user: ana\n".into(),
            json!({ "base": { "host": "db" }, "main": { "host": "db", "user": "ana" } }),
        ),
        (
            "kubernetes.yaml",
            b"apiVersion: v1\nkind: Secret\nmetadata:\n  name: orders\ndata:\n  PASSWORD: aHVudGVyMg==\n".into(),
            json!({ "PASSWORD": "hunter2" }),
        ),
    ];
    for (name, contents, expected) in files {
        let file = cli.write_fixture(name, contents);
        cli.run_in_development(&["import", &file, "--prefix", name]);
        assert_eq!(cli.secrets(name), expected, "{name}");
    }
    for (name, contents, expected_error) in [
        ("null.json", "{\"A\": null}", "A: null is not a value"),
        ("ampersand.yaml", "PASSWORD: &hunter2\n", "needs quotes"),
        ("twice.yaml", "KEY: a\nB: b\nKEY: c\n", "line 3, column 1: KEY is already defined on line 1"),
        ("tab.yaml", "db:\n\tuser: ana\n", "a tab"),
    ] {
        let file = cli.write_fixture(name, contents);
        let (code, printed) = cli.run_with_stdin("", &["import", &file, "--prefix", name]);
        assert_eq!(code, Some(2), "{name}: {printed}");
        assert!(printed.contains(expected_error) && !printed.contains("hunter2"), "{name}: {printed}");
        assert_eq!(cli.secrets(name), json!({}), "{name}: nothing was written");
    }
    // Shells do not expand a tilde after an @, so the CLI has to.
    cli.write_fixture("home.txt", "x");
    let mut command = cli.command(&["secret", "put", "home", "@~/home.txt", "-e", "development"]);
    assert!(command.env("HOME", cli.file("")).output().unwrap().status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_secrets_are_the_same_in_a_shell_and_after_an_import() {
    let cli = CliFixture::start(1).await;
    assert_eq!(cli.run_with_stdin(KEY, &["secret", "put", "app/tls-key", "-"]).0, Some(0));
    let login = r#"{"user":"ana","password":"it's \"$1\"","account":123456789012345678901234567890}"#;
    assert_eq!(cli.run_with_stdin(login, &["secret", "put", "app/login", "-", "--json"]).0, Some(0));
    assert_eq!(cli.run_with_stdin("--import=data:,", &["secret", "put", "app/node-options", "-"]).0, Some(0));
    let env_file = cli.file("app.env").display().to_string();
    let printed = cli.run_in_development(&["export", "--prefix", "app", "--variables", "--format=dotenv", "--out", &env_file]);
    assert!(
        printed.contains("NODE_OPTIONS") && !std::fs::read_to_string(&env_file).unwrap().contains("NODE_OPTIONS"),
        "{printed}"
    );
    let read = |script: &str, argument: &str| {
        let output = Command::new("bash").args(["-c", script, argument]).stdin(Stdio::null()).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(read(". \"$0\"; printf %s \"$TLS_KEY\"", &env_file), KEY);
    let line = cli.run_in_development(&["secret", "get", "app/tls-key", "-o", "env"]);
    assert_eq!(read("eval \"$0\"; printf %s \"$TLS_KEY\"", &line), KEY);

    let before = cli.stdout_of(&["export", "-q", "-e", "development", "--format", "json", "--prefix", "app"]);
    assert!(before.contains("123456789012345678901234567890"), "{before}");
    for format_name in ["dotenv", "json", "yaml"] {
        let text = cli.stdout_of(&["export", "-q", "-e", "development", "--format", format_name, "--prefix", "app"]);
        assert_eq!(
            cli.run_with_stdin(&text, &["import", "-", "--format", format_name, "--prefix", format_name]).0,
            Some(0),
            "{format_name}"
        );
        assert_eq!(
            cli.stdout_of(&["export", "-q", "-e", "development", "--format", "json", "--prefix", format_name]),
            before,
            "{format_name}"
        );
        assert_eq!(
            cli.run_in_development(&["secret", "get", &format!("{format_name}/login"), "--field", "password"]),
            "it's \"$1\""
        );
    }
    let (code, printed) = cli.run_with_stdin("", &["export", "--prefix", "app", "--format", "docker"]);
    assert!(code == Some(2) && printed.contains("tls-key") && printed.contains("--format json"), "{printed}");
    // An existing file is overwritten only with `--overwrite`.
    let (code, printed) = cli.run_with_stdin("", &["export", "--prefix", "app", "--format=dotenv", "--out", &env_file]);
    assert!(code == Some(2) && printed.contains("--overwrite"), "{printed}");
    cli.run_in_development(&["export", "--prefix", "app", "--format=dotenv", "--out", &env_file, "--overwrite"]);

    // More data than fits in one response.
    let large = cli.write_fixture("large", vec![7; 1 << 20]);
    for index in 0..20 {
        cli.run_in_development(&["secret", "put", &format!("large/{index}"), &format!("@{large}")]);
    }
    assert_eq!(cli.secrets("large").as_object().unwrap().len(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_writes_only_changes_and_a_dry_run_lists_them() {
    let cli = CliFixture::start(1).await;
    let file = cli.write_fixture("app.env", "A=1\nB=2\n");
    cli.run_in_development(&["import", &file, "--prefix", "app"]);
    for _ in 0..3 {
        assert!(cli.run_in_development(&["import", &file, "--prefix", "app", "--overwrite"]).contains("2 unchanged"));
    }
    assert_eq!((cli.versions("app/A"), cli.versions("app/B")), (1, 1));
    let (code, printed) = cli.run_with_stdin("", &["import", &file, "--prefix", "app"]);
    assert!(code == Some(6) && printed.contains("--overwrite") && printed.contains("--skip-existing"), "{printed}");

    let changed = cli.write_fixture("changed.env", "A=\nB=2\nC=3\n");
    let printed = cli.run_in_development(&["import", &changed, "--prefix", "app", "--overwrite", "--allow-empty", "--dry-run"]);
    for line in ["add version", "leave unchanged", "create"] {
        assert!(printed.contains(line), "{line}: {printed}");
    }
    assert!(
        cli.run_in_development(&["import", &changed, "--prefix", "app", "--overwrite", "--allow-empty", "--atomic"])
            .contains("2 written, 1 unchanged")
    );
    assert_eq!((cli.versions("app/A"), cli.versions("app/B"), cli.versions("app/C")), (2, 1, 1));

    // An atomic import writes nothing if one of its names already exists.
    let both = cli.write_fixture("both.env", "C=other\nD=4\n");
    let (code, printed) = cli.run_with_stdin("", &["import", &both, "--prefix", "app", "--atomic"]);
    assert!(code == Some(6) && printed.contains("nothing was written"), "{printed}");
    assert_eq!(cli.run_with_stdin("", &["get", "app/D"]).0, Some(3));

    // An empty value is pointed out when it is shown.
    cli.run_in_development(&["secret", "put", "app/B", "-", "--allow-empty"]);
    assert!(cli.run_in_development(&["secret", "get", "app/B", "--reveal", "-o", "table"]).contains("(empty)"));

    // The dry run accepts exactly the names that the server accepts.
    for name in ["My Key", "a/../b", "a//b", "//a", "a/", "+", "é", "a*", "a@b:c=d,e+f~g", "v1.2_x-y"] {
        let document = cli.write_fixture("names.json", json!({ name: "1" }).to_string());
        let (dry_run_code, printed) = cli.run_with_stdin("", &["import", &document, "--prefix", "names", "--dry-run"]);
        assert_eq!(
            dry_run_code,
            if SecretPath::parse(&format!("names/{name}")).is_ok() { Some(0) } else { Some(2) },
            "{name}: {printed}"
        );
        assert_eq!(cli.run_with_stdin("", &["import", &document, "--prefix", "names"]).0, dry_run_code, "{name}");
    }

    // A caller who may write but not read causes no denied requests in the audit log. The import adds a version, because it
    // cannot compare values.
    cli.run_in_development(&["policy", "put", "writer", "--allow", "development:app/*:create,update,list"]);
    let token = cli.file("writer").display().to_string();
    cli.run_in_development(&["token", "create", "ci/writer", "--policy", "writer", "--ttl", "1h", "--out", &token]);
    assert!(
        cli.run_in_development(&["--token-file", &token, "import", &file, "--prefix", "app", "--overwrite"])
            .contains("2 written")
    );
    let denied = cli.stdout_of(&["audit", "query", "--actor", "ci/writer", "--outcome", "denied", "-o", "json"]);
    assert_eq!(serde_json::from_str::<Value>(&denied).unwrap()["records"], json!([]));

    a_writer_without_list_can_overwrite_a_path_that_resembles_a_mistyped_environment(&cli);
}

fn a_writer_without_list_can_overwrite_a_path_that_resembles_a_mistyped_environment(cli: &CliFixture) {
    let put = |token: &str, path: &str| cli.run_with_stdin("a value", &["--token-file", token, "put", path]).0;
    let token_with = |name: &str, rule: &str| {
        let file = cli.file(name).display().to_string();
        cli.run_in_development(&["policy", "put", name, "--allow", rule]);
        cli.run_in_development(&["token", "create", &format!("ci/{name}"), "--policy", name, "--ttl", "1h", "--out", &file]);
        file
    };
    let updater = token_with("updater", "development:*:create,update");
    let creator = token_with("creator", "development:*:create");
    assert_eq!(put(&updater, "development:develop:old"), Some(0));
    assert_eq!(put(&updater, "develop:old"), Some(0));
    assert_eq!(put(&updater, "develop:new"), Some(3));
    assert_eq!(put(&creator, "develop:old"), Some(3), "without `update`, it looks like a path that does not exist");

    let writes = cli.stdout_of(&["audit", "query", "--actor", "ci/updater", "--operation", "secret.put", "-o", "json"]);
    let writes: Value = serde_json::from_str(&writes).unwrap();
    let outcomes: Vec<_> = writes["records"].as_array().unwrap().iter().map(|record| record["outcome"].as_str()).collect();
    assert_eq!(outcomes, [Some("done"); 2]);
}
