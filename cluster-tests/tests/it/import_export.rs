//! Files as people have them: imported as they were typed, exported so that other programs read the same, imported again without a trace.

use crate::command_line::Desk;
use node_domain::ids::SecretPath;
use serde_json::{Value, json};
use std::process::{Command, Stdio};

const KEY: &str = "-----BEGIN EXAMPLE KEY-----\nQUJDREVGRw==\nSElKS0xNTg==\n-----END EXAMPLE KEY-----\n";

impl Desk {
    fn written(&self, name: &str, contents: impl AsRef<[u8]>) -> String {
        let path = self.file(name);
        std::fs::write(&path, contents).unwrap();
        path.display().to_string()
    }

    /// Runs a command on what `input` holds, in the environment development.
    fn given(&self, input: &str, arguments: &[&str]) -> (Option<i32>, String) {
        let file = self.written("input", input);
        let mut command = self.command(arguments);
        let output = command.env("HOLDFAST_ENV", "development").stdin(std::fs::File::open(file).unwrap()).output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&said).into_owned())
    }

    fn does(&self, arguments: &[&str]) -> String {
        let (code, said) = self.given("", arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {said}");
        said
    }

    /// The secrets below a folder, as JSON.
    fn secrets(&self, folder: &str) -> Value {
        let text = self.says(&["export", "-q", "-e", "development", "--format", "json", "--prefix", folder]);
        serde_json::from_str(&text).unwrap()
    }

    fn versions(&self, path: &str) -> usize {
        let history = self.says(&["secret", "history", path, "-e", "development", "-o", "json"]);
        serde_json::from_str::<Value>(&history).unwrap()["versions"].as_array().unwrap().len()
    }
}

fn in_utf_16(text: &str) -> Vec<u8> {
    std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_imported_as_they_were_typed_however_they_were_saved() {
    let desk = Desk::start(1).await;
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
        ("powershell.env", in_utf_16("TOKEN=abc\r\nPORT=8080\r\n"), json!({ "TOKEN": "abc", "PORT": "8080" })),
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
        let file = desk.written(name, contents);
        desk.does(&["import", &file, "--prefix", name]);
        assert_eq!(desk.secrets(name), expected, "{name}");
    }
    for (name, contents, named) in [
        ("null.json", "{\"A\": null}", "A: null is not a value"),
        ("ampersand.yaml", "PASSWORD: &hunter2\n", "needs quotes"),
        ("twice.yaml", "KEY: a\nB: b\nKEY: c\n", "line 3, column 1: KEY is already defined on line 1"),
        ("tab.yaml", "db:\n\tuser: ana\n", "a tab"),
    ] {
        let file = desk.written(name, contents);
        let (code, said) = desk.given("", &["import", &file, "--prefix", name]);
        assert_eq!(code, Some(2), "{name}: {said}");
        assert!(said.contains(named) && !said.contains("hunter2"), "{name}: {said}");
        assert_eq!(desk.secrets(name), json!({}), "{name}: nothing was written");
    }
    // Shells do not expand a tilde after an @, so the command line has to.
    desk.written("home.txt", "x");
    let mut command = desk.command(&["secret", "put", "home", "@~/home.txt", "-e", "development"]);
    assert!(command.env("HOME", desk.file("")).output().unwrap().status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_secrets_are_the_same_in_a_shell_and_after_an_import() {
    let desk = Desk::start(1).await;
    assert_eq!(desk.given(KEY, &["secret", "put", "app/tls-key", "-"]).0, Some(0));
    let login = r#"{"user":"ana","password":"it's \"$1\"","account":123456789012345678901234567890}"#;
    assert_eq!(desk.given(login, &["secret", "put", "app/login", "-", "--json"]).0, Some(0));
    assert_eq!(desk.given("--import=data:,", &["secret", "put", "app/node-options", "-"]).0, Some(0));
    let environment = desk.file("app.env").display().to_string();
    let said = desk.does(&["export", "--prefix", "app", "--variables", "--out", &environment]);
    assert!(said.contains("NODE_OPTIONS") && !std::fs::read_to_string(&environment).unwrap().contains("NODE_OPTIONS"), "{said}");
    let read = |script: &str, argument: &str| {
        let output = Command::new("bash").args(["-c", script, argument]).stdin(Stdio::null()).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(read(". \"$0\"; printf %s \"$TLS_KEY\"", &environment), KEY);
    let line = desk.does(&["secret", "get", "app/tls-key", "-o", "env"]);
    assert_eq!(read("eval \"$0\"; printf %s \"$TLS_KEY\"", &line), KEY);

    let before = desk.says(&["export", "-q", "-e", "development", "--format", "json", "--prefix", "app"]);
    assert!(before.contains("123456789012345678901234567890"), "{before}");
    for form in ["dotenv", "json", "yaml"] {
        let text = desk.says(&["export", "-q", "-e", "development", "--format", form, "--prefix", "app"]);
        assert_eq!(desk.given(&text, &["import", "-", "--format", form, "--prefix", form]).0, Some(0), "{form}");
        assert_eq!(desk.says(&["export", "-q", "-e", "development", "--format", "json", "--prefix", form]), before, "{form}");
        assert_eq!(desk.does(&["secret", "get", &format!("{form}/login"), "--field", "password"]), "it's \"$1\"");
    }
    let (code, said) = desk.given("", &["export", "--prefix", "app", "--format", "docker"]);
    assert!(code == Some(2) && said.contains("tls-key") && said.contains("--format json"), "{said}");
    // What there is already is written over only when that is asked for.
    let (code, said) = desk.given("", &["export", "--prefix", "app", "--out", &environment]);
    assert!(code == Some(2) && said.contains("--overwrite"), "{said}");
    desk.does(&["export", "--prefix", "app", "--out", &environment, "--overwrite"]);

    // More than one answer can hold.
    let large = desk.written("large", vec![7; 1 << 20]);
    for index in 0..20 {
        desk.does(&["secret", "put", &format!("large/{index}"), &format!("@{large}")]);
    }
    assert_eq!(desk.secrets("large").as_object().unwrap().len(), 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_writes_only_what_is_new_and_a_dry_run_says_what() {
    let desk = Desk::start(1).await;
    let file = desk.written("app.env", "A=1\nB=2\n");
    desk.does(&["import", &file, "--prefix", "app"]);
    for _ in 0..3 {
        assert!(desk.does(&["import", &file, "--prefix", "app", "--overwrite"]).contains("2 unchanged"));
    }
    assert_eq!((desk.versions("app/A"), desk.versions("app/B")), (1, 1));
    let (code, said) = desk.given("", &["import", &file, "--prefix", "app"]);
    assert!(code == Some(6) && said.contains("--overwrite") && said.contains("--skip-existing"), "{said}");

    let changed = desk.written("changed.env", "A=\nB=2\nC=3\n");
    let said = desk.does(&["import", &changed, "--prefix", "app", "--overwrite", "--dry-run"]);
    for line in ["add version", "leave unchanged", "create", "an empty value replaces the current value of app/A"] {
        assert!(said.contains(line), "{line}: {said}");
    }
    assert!(desk.does(&["import", &changed, "--prefix", "app", "--overwrite", "--atomic"]).contains("2 written, 1 unchanged"));
    assert_eq!((desk.versions("app/A"), desk.versions("app/B"), desk.versions("app/C")), (2, 1, 1));

    // All or nothing: one name is taken.
    let both = desk.written("both.env", "C=other\nD=4\n");
    let (code, said) = desk.given("", &["import", &both, "--prefix", "app", "--atomic"]);
    assert!(code == Some(6) && said.contains("nothing was written"), "{said}");
    assert_eq!(desk.given("", &["get", "app/D"]).0, Some(3));

    // An empty value is said, and seen.
    let (code, said) = desk.given("", &["secret", "put", "app/B", "-"]);
    assert!(code == Some(0) && said.contains("is empty"), "{said}");
    assert!(desk.does(&["secret", "get", "app/B", "--reveal", "-o", "table"]).contains("(empty)"));

    // Names: the dry run knows what the server takes.
    for name in ["My Key", "a/../b", "a//b", "//a", "a/", "+", "é", "a*", "a@b:c=d,e+f~g", "v1.2_x-y"] {
        let document = desk.written("names.json", json!({ name: "1" }).to_string());
        let (foreseen, said) = desk.given("", &["import", &document, "--prefix", "names", "--dry-run"]);
        assert_eq!(
            foreseen,
            if SecretPath::parse(&format!("names/{name}")).is_ok() { Some(0) } else { Some(2) },
            "{name}: {said}"
        );
        assert_eq!(desk.given("", &["import", &document, "--prefix", "names"]).0, foreseen, "{name}");
    }

    // Who may write and not read leaves no trail of refusals, and adds a version, because nothing can be compared.
    desk.does(&["policy", "put", "writer", "--allow", "development:app/*:create,update,list"]);
    let token = desk.file("writer").display().to_string();
    desk.does(&["token", "create", "ci/writer", "--policy", "writer", "--ttl", "1h", "--out", &token]);
    assert!(desk.does(&["--token-file", &token, "import", &file, "--prefix", "app", "--overwrite"]).contains("2 written"));
    let denied = desk.says(&["audit", "query", "--actor", "ci/writer", "--outcome", "denied", "-o", "json"]);
    assert_eq!(serde_json::from_str::<Value>(&denied).unwrap()["records"], json!([]));

    a_writer_who_may_not_list_overwrites_a_path_like_a_mistyped_environment(&desk);
}

fn a_writer_who_may_not_list_overwrites_a_path_like_a_mistyped_environment(desk: &Desk) {
    let put = |token: &str, path: &str| desk.given("a value", &["--token-file", token, "put", path]).0;
    let token_with = |name: &str, rule: &str| {
        let file = desk.file(name).display().to_string();
        desk.does(&["policy", "put", name, "--allow", rule]);
        desk.does(&["token", "create", &format!("ci/{name}"), "--policy", name, "--ttl", "1h", "--out", &file]);
        file
    };
    let updater = token_with("updater", "development:*:create,update");
    let creator = token_with("creator", "development:*:create");
    assert_eq!(put(&updater, "development:develop:old"), Some(0));
    assert_eq!(put(&updater, "develop:old"), Some(0));
    assert_eq!(put(&updater, "develop:new"), Some(3));
    assert_eq!(put(&creator, "develop:old"), Some(3), "without `update`, it looks like a path that does not exist");

    let writes = desk.says(&["audit", "query", "--actor", "ci/updater", "--operation", "secret.put", "-o", "json"]);
    let writes: Value = serde_json::from_str(&writes).unwrap();
    let outcomes: Vec<_> = writes["records"].as_array().unwrap().iter().map(|record| record["outcome"].as_str()).collect();
    assert_eq!(outcomes, [Some("done"); 2]);
}
