//! A developer's everyday tasks, run through the real `holdfast` CLI.

use crate::command_line::CliFixture;
use std::io::Write;
use std::process::{Command, Stdio};

impl CliFixture {
    /// Writes a value from standard input, and returns the command's standard output and standard error.
    fn put(&self, path: &str, value: &str, extra: &[&str]) -> String {
        let mut command = self.command(&[&["put", path, "-", "-e", "development"], extra].concat());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(value.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{printed}");
        printed
    }

    /// Runs a command line in a pseudo-terminal, with `typed` as the keyboard input.
    fn in_a_terminal(&self, command: &str, typed: &str) -> (Option<i32>, String) {
        let template = self.command(&[]);
        let mut terminal = Command::new("script");
        terminal.args(["-qec", &format!("{} {command}", template.get_program().display()), "/dev/null"]);
        terminal.envs(template.get_envs().filter_map(|(name, value)| Some((name, value?)))).env_remove("HOLDFAST_TOKEN");
        terminal.env("HOLDFAST_ENV", "development").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = terminal.spawn().unwrap();
        child.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Runs `holdfast` in the development environment, and returns its exit code and all its output.
    fn try_in_development(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = self.command(arguments);
        let output = command.env("HOLDFAST_ENV", "development").output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_versions_paths_and_addresses_are_accepted_as_input() {
    let fixture = CliFixture::start(1).await;
    for value in ["one", "two", "three"] {
        fixture.put("db/password", value, &[]);
    }
    let read = [
        (vec!["get", "db/password", "--version", "v1"], "one"),
        (vec!["get", "db/password", "--version", "2"], "two"),
        (vec!["get", "development:db/password"], "three"),
        // The form that the journal (audit log) uses.
        (vec!["get", "db/password@v2"], "two"),
    ];
    for (arguments, value) in read {
        assert_eq!(fixture.try_in_development(&arguments), (Some(0), value.into()), "{arguments:?}");
    }
    for arguments in [
        vec!["secret", "diff", "db/password", "v1", "v2"],
        vec!["secret", "rollback", "db/password", "v1", "--if-version", "v3"],
        vec!["secret", "delete", "db/password", "--versions", "v2,3"],
        vec!["ls", "development:db"],
    ] {
        let (code, output) = fixture.try_in_development(&arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {output}");
    }
    let tokens: serde_json::Value = serde_json::from_str(&fixture.stdout_of(&["token", "list", "-o", "json"])).unwrap();
    let accessor = tokens["tokens"][0]["accessor"].as_str().unwrap().to_owned();
    for shown in [&accessor[..], &accessor[..8]] {
        assert!(fixture.stdout_of(&["token", "get", shown]).contains(&accessor));
    }
    let created = tokens["tokens"][0]["created"].as_str().unwrap();
    fixture.stdout_of(&["audit", "query", "--since", created, "--limit", "1"]);
    // Tables of members show addresses without https://.
    let status: serde_json::Value = serde_json::from_str(&fixture.stdout_of(&["cluster", "status", "-o", "json"])).unwrap();
    fixture.stdout_of(&["--addr", status["members"][0]["client_address"].as_str().unwrap(), "env", "list"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn put_reports_expiry_rotation_and_likely_mistakes() {
    let fixture = CliFixture::start(1).await;
    let output = fixture.put("db/password", "a long enough value", &["--type", "password"]);
    assert!(output.contains("makes it due for rotation by 20") && output.contains("stays readable"), "{output}");
    let metadata = |path: &str| -> serde_json::Value {
        serde_json::from_str(&fixture.stdout_of(&["secret", "metadata", path, "-e", "development", "-o", "json"])).unwrap()
    };
    assert!(metadata("db/password")["expires"].is_null() && metadata("db/password")["rotation_due"].is_string());
    let output = fixture.put("db/short", "value", &["--ttl", "30d"]);
    assert!(output.contains("it expires at 20") && output.contains("it cannot be read after that"), "{output}");
    assert!(metadata("db/short")["expires"].is_string());
    assert!(fixture.stdout_of(&["ls", "db", "-e", "development"]).contains("EXPIRES"));
    assert!(fixture.put("db/short", "value", &[]).contains("the value is the same as before"));
    assert!(!fixture.put("db/short", "another", &[]).contains("same"));
    for (value, warning) in [
        ("value\n\n", "ends with a newline, which is kept"),
        ("\u{feff}value\nmore", "begins with a byte-order mark, which is kept"),
        ("va\u{200b}lue\nmore", "contains an invisible character (U+200B), which is kept"),
    ] {
        // A document gets a note. A single line would need confirmation.
        let output = fixture.put("db/noted", value, &[]);
        assert!(output.contains(warning), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ls_and_get_are_explicit_about_empty_and_ambiguous_results() {
    let fixture = CliFixture::start(1).await;
    fixture.put("app/one", "first", &[]);
    fixture.put("app/two", "second", &[]);
    assert!(
        fixture.try_in_development(&["ls", "app/one"]).1.lines().any(|line| line.starts_with("app/one")),
        "a secret lists itself"
    );
    let (code, output) = fixture.try_in_development(&["ls", "nowhere"]);
    assert!(code == Some(0) && output.contains("there are no secrets below nowhere/ in development"), "{output}");

    let (code, output) = fixture.try_in_development(&["get", "app/one", "app/two"]);
    assert!(code == Some(2) && output.contains("-o env") && !output.contains("first"), "{output}");
    let (code, output) = fixture.try_in_development(&["get", "app/one", "app/two", "-o", "env"]);
    assert!(code == Some(0) && output.contains("ONE=") && output.contains("first") && output.contains("TWO="), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_is_deleted_and_undeleted_with_one_command() {
    let fixture = CliFixture::start(1).await;
    // More secrets than fit in one transaction.
    let document: serde_json::Value =
        (0..130).map(|number| (format!("n{number}"), serde_json::Value::from(format!("value {number}")))).collect();
    let file = fixture.file("many.json");
    std::fs::write(&file, document.to_string()).unwrap();
    fixture.stdout_of(&["import", file.to_str().unwrap(), "-e", "development", "--prefix", "app"]);
    fixture.put("app-billing/stripe", "stays", &[]);
    let (code, output) = fixture.try_in_development(&["rm", "app/"]);
    assert!(code == Some(2) && output.contains("app/ is a folder") && output.contains("-r"), "{output}");
    let (code, output) = fixture.try_in_development(&["rm", "-r", "app"]);
    assert!(code == Some(2) && output.contains("app/n0") && output.contains("--yes"), "confirmation is required: {output}");
    let (code, output) = fixture.try_in_development(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(0) && output.contains("deleted 130 secrets"), "{output}");
    assert!(fixture.try_in_development(&["ls", "-r"]).1.contains("app-billing/stripe"));
    assert!(!fixture.try_in_development(&["ls", "-r"]).1.contains("app/n0"));
    let (code, output) = fixture.try_in_development(&["secret", "undelete", "-r", "app"]);
    assert!(code == Some(0) && output.contains("undeleted 130 secrets"), "{output}");
    assert_eq!(fixture.try_in_development(&["read", "app/n129"]), (Some(0), "value 129".into()));
    let (code, output) = fixture.try_in_development(&["rm", "-r", "", "--yes"]);
    assert!(code == Some(2) && output.contains("an unset variable"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn run_execs_the_program_with_secrets_as_environment_variables() {
    let fixture = CliFixture::start(1).await;
    fixture.put("app/db/api-key", "k3y with $dollar", &[]);
    fixture.put("app/login", "{\"user\":\"ana\",\"port\":5432}", &["--json"]);
    fixture.put("other/key", "not for it", &[]);
    let run = |extra: &[&str]| fixture.try_in_development(&[&["run", "--prefix", "app/"], extra].concat());
    let script = "printf '%s|%s|%s|%s' \"$DB_API_KEY\" \"$LOGIN_USER\" \"$LOGIN_PORT\" \"$KEY\"";
    assert_eq!(run(&["--", "sh", "-c", script]), (Some(0), "k3y with $dollar|ana|5432|".into()));
    assert_eq!(run(&["--only", "LOGIN_USER", "--", "sh", "-c", script]), (Some(0), "|ana||".into()));
    assert_eq!(run(&["--", "sh", "-c", "exit 42"]).0, Some(42), "the program's exit code is passed on");
    assert_eq!(run(&["--", "sh", "-c", "kill -TERM $$"]).0, None, "the signal that killed the program is passed on");
    assert_eq!(run(&["sh", "-c", "echo --no-color -e x"]).1, "--no-color -e x\n", "the program's arguments are not parsed");

    let (code, output) = run(&["--", "no-such-program"]);
    assert!(code == Some(127) && output.contains("there is no such program"), "{output}");
    let (code, output) = run(&["--only", "NONE", "--", "true"]);
    assert!(code == Some(2) && output.contains("there is no variable NONE"), "{output}");
    let (code, output) = fixture.try_in_development(&["run", "--prefix", "nowhere", "--", "echo", "started"]);
    assert!(code == Some(3) && output.contains("there are no secrets below nowhere") && !output.contains("started"), "{output}");
    fixture.put("app/db_api/key", "the same name", &["--yes"]);
    let (code, output) = run(&["--", "true"]);
    assert!(code == Some(2) && output.contains("app/db/api-key and app/db_api/key would both be DB_API_KEY"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn put_prompts_on_a_terminal_and_run_passes_the_terminal_to_the_program() {
    let fixture = CliFixture::start(1).await;
    let (code, output) = fixture.in_a_terminal("put app/typed", "typed value\ntyped value\n");
    assert!(code == Some(0) && output.contains("value again:"), "{output}");
    assert_eq!(fixture.try_in_development(&["get", "app/typed"]), (Some(0), "typed value".into()));
    let (code, output) = fixture.in_a_terminal("put app/typed", "\n\n");
    assert!(code == Some(2) && output.contains("nothing was typed"), "{output}");
    let (code, output) = fixture.in_a_terminal("run --prefix app -- sh -c 'test -t 0 && test -t 1 && exit 7'", "");
    assert_eq!(code, Some(7), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_in_a_file_is_plain_text() {
    let fixture = CliFixture::start(1).await;
    let log = std::fs::read(fixture.cluster.log(0)).unwrap();
    assert!(!log.is_empty() && !log.contains(&0x1b), "{}", String::from_utf8_lossy(&log));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_accepts_an_environment_prefix_on_a_path() {
    let fixture = CliFixture::start(1).await;
    let file = fixture.file("one.env");
    std::fs::write(&file, "KEY=value\n").unwrap();
    let file = file.to_str().unwrap();
    let check = |arguments: &[&str], code: i32, expected: &str| {
        let (actual_code, output) = fixture.try_in_development(arguments);
        assert_eq!(actual_code, Some(code), "{arguments:?}: {output}");
        assert!(output.contains(expected), "{arguments:?}: {output}");
    };
    check(&["import", file, "--prefix", "staging:app"], 0, "1 written");
    check(&["get", "staging:app/KEY"], 0, "value");
    check(&["get", "app/KEY"], 3, "does not exist");
    check(&["export", "--prefix", "staging:app", "--format", "json"], 0, "\"KEY\": \"value\"");
    check(&["secret", "copy", "staging:app/KEY", "staging:app/KEY2"], 0, "app/KEY2");
    check(&["secret", "move", "staging:app/KEY2", "development:app/KEY2"], 2, "promote plan");
    check(&["promote", "plan", "--from", "staging", "--to", "development", "--prefix", "staging:app"], 0, "app/KEY");
    check(&["promote", "plan", "--from", "staging", "--to", "development", "--prefix", "production:app"], 2, "not in staging");
    // With `--from` and `--to`, no default environment is needed.
    let plan = fixture.command(&["promote", "plan", "--from", "staging", "--to", "development", "app/KEY"]).output().unwrap();
    assert!(plan.status.success(), "{}", String::from_utf8_lossy(&plan.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_or_misspelt_command_destroys_nothing() {
    let fixture = CliFixture::start(1).await;
    fixture.put("app", "the secret app", &[]);
    fixture.put("app/old", "deleted on purpose", &[]);
    fixture.put("app/x", "in the folder", &[]);
    let run = |arguments: &[&str]| fixture.try_in_development(arguments);
    assert_eq!(run(&["rm", "app/old", "--yes"]).0, Some(0));
    let (code, output) = run(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(0) && output.contains("undelete -e development app/x`"), "{output}");
    let (code, output) = run(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(3) && output.contains("below it"), "{output}");
    assert_eq!(run(&["get", "app"]), (Some(0), "the secret app".into()));

    let file = fixture.file("good.env");
    std::fs::write(&file, "A=1\n").unwrap();
    let (code, output) = run(&["export", "--prefix", "typo", "--out", file.to_str().unwrap(), "--overwrite"]);
    assert!(code == Some(3) && output.contains("there are no secrets below typo/"), "{output}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "A=1\n");
    assert_eq!(run(&["get", "app", "--version", "0"]).0, Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_round_trips_byte_for_byte_and_can_be_undeleted() {
    let fixture = CliFixture::start(1).await;
    let file = fixture.file("large");
    let bytes: Vec<u8> = (0..1 << 20).map(|at: u32| (at % 251) as u8).collect();
    std::fs::write(&file, &bytes).unwrap();
    let check = |arguments: &[&str]| {
        let (code, output) = fixture.try_in_development(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {output}");
        output
    };
    check(&["put", "large", &format!("@{}", file.display())]);
    assert!(fixture.command(&["get", "large", "-e", "development"]).output().unwrap().stdout == bytes);
    let (code, output) = fixture.try_in_development(&["put", "large", &format!("@{}", file.display()), "--if-version", "v7"]);
    assert!(code == Some(6) && output.contains("large is at v1, not v7"), "{output}");

    for value in ["one", "two"] {
        fixture.put("db/key", value, &[]);
    }
    check(&["rm", "db/key"]);
    assert_eq!(fixture.try_in_development(&["get", "db/key"]).0, Some(6));
    check(&["secret", "undelete", "db/key"]);
    assert_eq!(check(&["get", "db/key"]), "two");
    check(&["secret", "rollback", "db/key", "1"]);
    assert_eq!(check(&["get", "db/key"]), "one");
    assert!(check(&["secret", "diff", "db/key", "1", "3"]).contains("no difference"));
    check(&["rm", "-f", "db/key"]);
    fixture.put("db/key", "anew", &["--if-absent"]);
    assert_eq!(check(&["get", "db/key"]), "anew");
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_secrets_are_imported_listed_and_exported() {
    const SECRET_COUNT: usize = 2_500;
    let fixture = CliFixture::start(1).await;
    let file = fixture.file("many.env");
    let text: String = (0..SECRET_COUNT).map(|number| format!("K{number}=v{number}\n")).collect();
    std::fs::write(&file, &text).unwrap();
    fixture.stdout_of(&["import", file.to_str().unwrap(), "-e", "development", "--prefix", "app", "-q"]);
    let listed: serde_json::Value =
        serde_json::from_str(&fixture.stdout_of(&["ls", "app", "-e", "development", "-o", "json"])).unwrap();
    assert_eq!(listed["entries"].as_array().unwrap().len(), SECRET_COUNT);
    let exported = fixture.stdout_of(&["export", "--prefix", "app", "-e", "development", "-q"]);
    assert_eq!(exported.lines().collect::<std::collections::BTreeSet<_>>(), text.lines().collect());
}

/// The completions for `words`, requested the way bash does.
fn completions(fixture: &CliFixture, words: &[&str]) -> Vec<String> {
    let mut command = fixture.command(&[&["--", "holdfast"], words].concat());
    command.envs([("HOLDFAST_COMPLETE", "bash"), ("_CLAP_IFS", "\n"), ("_CLAP_COMPLETE_COMP_TYPE", "9")]);
    command.env("_CLAP_COMPLETE_SPACE", "false").env("_CLAP_COMPLETE_INDEX", words.len().to_string());
    let output = command.env("HOLDFAST_ENV", "development").current_dir(fixture.file("")).output().unwrap();
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn shell_completion_offers_cluster_names_and_local_files() {
    let fixture = CliFixture::start(1).await;
    fixture.put("app/db/password", "x", &[]);
    fixture.stdout_of(&["transit", "create", "api", "-e", "development"]);
    std::fs::write(fixture.file("server.key"), "x").unwrap();
    for (words, expected) in [
        (&["get", "ap"][..], &["app/"][..]),
        (&["rm", "app/db/"], &["app/db/password"]),
        (&["run", "--prefix", "a"], &["app/"]),
        (&["ls", "ap"], &["app/"]),
        // Transit keys and leases are not completed with folders of secrets.
        (&["transit", "list", "ap"], &["api"]),
        (&["lease", "list", "ap"], &[]),
        (&["ls", "-e", "st"], &["staging"]),
        (&["import", "serv"], &["server.key"]),
        (&["put", "tls/key", "@serv"], &["@server.key"]),
        // bash treats the @ as a separate word.
        (&["put", "tls/key", "@", "serv"], &["server.key"]),
        (&["put", "tls/key", "serv"], &[]),
        (&["run", "--", "cat", "serv"], &["server.key"]),
    ] {
        assert_eq!(completions(&fixture, words), expected, "{words:?}");
    }
    assert!(completions(&fixture, &["run", "--", "ca"]).contains(&"cat".to_owned()));
}
