//! What a developer does all day, with the programs as they are.

use crate::command_line::Desk;
use std::io::Write;
use std::process::{Command, Stdio};

impl Desk {
    /// Writes a value from standard input; all that was said.
    fn put(&self, path: &str, value: &str, more: &[&str]) -> String {
        let mut command = self.command(&[&["put", path, "-", "-e", "development"], more].concat());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(value.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{said}");
        said
    }

    /// Runs a command line in a terminal, in which this is typed.
    fn in_a_terminal(&self, command: &str, typed: &str) -> (Option<i32>, String) {
        let like = self.command(&[]);
        let mut terminal = Command::new("script");
        terminal.args(["-qec", &format!("{} {command}", like.get_program().display()), "/dev/null"]);
        terminal.envs(like.get_envs().filter_map(|(name, value)| Some((name, value?)))).env_remove("HOLDFAST_TOKEN");
        terminal.env("HOLDFAST_ENV", "development").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = terminal.spawn().unwrap();
        child.stdin.take().unwrap().write_all(typed.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn at_home(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = self.command(arguments);
        let output = command.env("HOLDFAST_ENV", "development").output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_printed_is_taken_back() {
    let desk = Desk::start(1).await;
    for value in ["one", "two", "three"] {
        desk.put("db/password", value, &[]);
    }
    let read = [
        (vec!["get", "db/password", "--version", "v1"], "one"),
        (vec!["get", "db/password", "--version", "2"], "two"),
        (vec!["get", "development:db/password"], "three"),
        // As the journal names it.
        (vec!["get", "db/password@v2"], "two"),
    ];
    for (arguments, value) in read {
        assert_eq!(desk.at_home(&arguments), (Some(0), value.into()), "{arguments:?}");
    }
    for arguments in [
        vec!["secret", "diff", "db/password", "v1", "v2"],
        vec!["secret", "rollback", "db/password", "v1", "--if-version", "v3"],
        vec!["secret", "delete", "db/password", "--versions", "v2,3"],
        vec!["ls", "development:db"],
    ] {
        let (code, said) = desk.at_home(&arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {said}");
    }
    let tokens: serde_json::Value = serde_json::from_str(&desk.says(&["token", "list", "-o", "json"])).unwrap();
    let accessor = tokens["tokens"][0]["accessor"].as_str().unwrap().to_owned();
    for shown in [&accessor[..], &accessor[..8]] {
        assert!(desk.says(&["token", "lookup", shown]).contains(&accessor));
    }
    let created = tokens["tokens"][0]["created"].as_str().unwrap();
    desk.says(&["audit", "query", "--since", created, "--limit", "1"]);
    // Tables of members show addresses without https://.
    let status: serde_json::Value = serde_json::from_str(&desk.says(&["cluster", "status", "-o", "json"])).unwrap();
    desk.says(&["--addr", status["members"][0]["client_address"].as_str().unwrap(), "env", "list"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_becomes_of_a_value_is_said() {
    let desk = Desk::start(1).await;
    let said = desk.put("db/password", "a long enough value", &["--type", "password"]);
    assert!(said.contains("makes it due for rotation by 20") && said.contains("stays readable"), "{said}");
    let about = |path: &str| -> serde_json::Value {
        serde_json::from_str(&desk.says(&["secret", "metadata", path, "-e", "development", "-o", "json"])).unwrap()
    };
    assert!(about("db/password")["expires"].is_null() && about("db/password")["rotation_due"].is_string());
    let said = desk.put("db/short", "value", &["--ttl", "30d"]);
    assert!(said.contains("it expires at 20") && said.contains("it cannot be read after that"), "{said}");
    assert!(about("db/short")["expires"].is_string());
    assert!(desk.says(&["ls", "db", "-e", "development"]).contains("EXPIRES"));
    assert!(desk.put("db/short", "value", &[]).contains("the value is the same as before"));
    assert!(!desk.put("db/short", "another", &[]).contains("same"));
    for (value, noted) in [
        ("value\n", "ends with a newline, which is kept"),
        ("\u{feff}value", "begins with a byte-order mark, which is kept"),
        ("va\u{200b}lue", "contains an invisible character (U+200B), which is kept"),
    ] {
        let said = desk.put("db/noted", value, &[]);
        assert!(said.contains(noted), "{said}");
    }
    let (code, said) = desk.at_home(&["put", "db/login", "user=@/dev/null", "password=@/dev/null"]);
    assert_eq!(code, Some(0), "{said}");
    let (_, said) = desk.at_home(&["put", "db/login", "user=@/dev/null"]);
    assert!(said.contains("--patch changes some"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_listed_or_read_is_never_a_guess() {
    let desk = Desk::start(1).await;
    desk.put("app/one", "first", &[]);
    desk.put("app/two", "second", &[]);
    assert!(desk.at_home(&["ls", "app/one"]).1.lines().any(|line| line.starts_with("app/one")), "a secret lists itself");
    let (code, said) = desk.at_home(&["ls", "nowhere"]);
    assert!(code == Some(0) && said.contains("there are no secrets below nowhere/ in development"), "{said}");

    let (code, said) = desk.at_home(&["get", "app/one", "app/two"]);
    assert!(code == Some(2) && said.contains("-o env") && !said.contains("first"), "{said}");
    let (code, said) = desk.at_home(&["get", "app/one", "app/two", "-o", "env"]);
    assert!(code == Some(0) && said.contains("ONE=") && said.contains("first") && said.contains("TWO="), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_goes_as_one_operation_and_comes_back() {
    let desk = Desk::start(1).await;
    // More than one transaction takes.
    let document: serde_json::Value =
        (0..130).map(|number| (format!("n{number}"), serde_json::Value::from(format!("value {number}")))).collect();
    let file = desk.file("many.json");
    std::fs::write(&file, document.to_string()).unwrap();
    desk.says(&["import", file.to_str().unwrap(), "-e", "development", "--prefix", "app"]);
    desk.put("app-billing/stripe", "stays", &[]);
    let (code, said) = desk.at_home(&["rm", "app/"]);
    assert!(code == Some(2) && said.contains("app/ is a folder") && said.contains("-r"), "{said}");
    let (code, said) = desk.at_home(&["rm", "-r", "app"]);
    assert!(code == Some(2) && said.contains("app/n0") && said.contains("--yes"), "there was no question: {said}");
    let (code, said) = desk.at_home(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(0) && said.contains("deleted 130 secrets"), "{said}");
    assert!(desk.at_home(&["ls", "-r"]).1.contains("app-billing/stripe"));
    assert!(!desk.at_home(&["ls", "-r"]).1.contains("app/n0"));
    let (code, said) = desk.at_home(&["secret", "undelete", "-r", "app"]);
    assert!(code == Some(0) && said.contains("undeleted 130 secrets"), "{said}");
    assert_eq!(desk.at_home(&["read", "app/n129"]), (Some(0), "value 129".into()));
    let (code, said) = desk.at_home(&["rm", "-r", "", "--yes"]);
    assert!(code == Some(2) && said.contains("an unset variable"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_gets_its_secrets_as_variables_and_takes_this_ones_place() {
    let desk = Desk::start(1).await;
    desk.put("app/db/api-key", "k3y with $dollar", &[]);
    desk.put("app/login", "{\"user\":\"ana\",\"port\":5432}", &["--json"]);
    desk.put("other/key", "not for it", &[]);
    let run = |more: &[&str]| desk.at_home(&[&["run", "--prefix", "app/"], more].concat());
    let shown = "printf '%s|%s|%s|%s' \"$DB_API_KEY\" \"$LOGIN_USER\" \"$LOGIN_PORT\" \"$KEY\"";
    assert_eq!(run(&["--", "sh", "-c", shown]), (Some(0), "k3y with $dollar|ana|5432|".into()));
    assert_eq!(run(&["--only", "LOGIN_USER", "--", "sh", "-c", shown]), (Some(0), "|ana||".into()));
    assert_eq!(run(&["--", "sh", "-c", "exit 42"]).0, Some(42), "the exit code is the program's");
    assert_eq!(run(&["--", "sh", "-c", "kill -TERM $$"]).0, None, "and so is the signal that ended it");
    assert_eq!(run(&["sh", "-c", "echo --no-color -e x"]).1, "--no-color -e x\n", "its arguments are its own");

    let (code, said) = run(&["--", "no-such-program"]);
    assert!(code == Some(127) && said.contains("there is no such program"), "{said}");
    let (code, said) = run(&["--only", "NONE", "--", "true"]);
    assert!(code == Some(2) && said.contains("there is no variable NONE"), "{said}");
    let (code, said) = desk.at_home(&["run", "--prefix", "nowhere", "--", "echo", "started"]);
    assert!(code == Some(0) && said.contains("there are no secrets below nowhere") && said.contains("started"), "{said}");
    desk.put("app/db_api/key", "the same name", &[]);
    let (code, said) = run(&["--", "true"]);
    assert!(code == Some(2) && said.contains("app/db/api-key and app/db_api/key would both be DB_API_KEY"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_terminal_is_the_programs_own_and_a_value_is_asked_for_there() {
    let desk = Desk::start(1).await;
    let (code, said) = desk.in_a_terminal("put app/typed", "typed value\ntyped value\n");
    assert!(code == Some(0) && said.contains("value again:"), "{said}");
    assert_eq!(desk.at_home(&["get", "app/typed"]), (Some(0), "typed value".into()));
    let (code, said) = desk.in_a_terminal("put app/typed", "\n\n");
    assert!(code == Some(2) && said.contains("nothing was typed"), "{said}");
    let (code, said) = desk.in_a_terminal("run --prefix app -- sh -c 'test -t 0 && test -t 1 && exit 7'", "");
    assert_eq!(code, Some(7), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_in_a_file_is_plain_text() {
    let desk = Desk::start(1).await;
    let log = std::fs::read(desk.cluster.log(0)).unwrap();
    assert!(!log.is_empty() && !log.contains(&0x1b), "{}", String::from_utf8_lossy(&log));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_environment_in_front_of_a_path_is_understood_by_every_command() {
    let desk = Desk::start(1).await;
    let file = desk.file("one.env");
    std::fs::write(&file, "KEY=value\n").unwrap();
    let file = file.to_str().unwrap();
    let does = |arguments: &[&str], code: i32, piece: &str| {
        let (ended, said) = desk.at_home(arguments);
        assert_eq!(ended, Some(code), "{arguments:?}: {said}");
        assert!(said.contains(piece), "{arguments:?}: {said}");
    };
    does(&["import", file, "--prefix", "staging:app"], 0, "1 written");
    does(&["get", "staging:app/KEY"], 0, "value");
    does(&["get", "app/KEY"], 3, "does not exist");
    does(&["export", "--prefix", "staging:app", "--format", "json"], 0, "\"KEY\": \"value\"");
    does(&["secret", "copy", "staging:app/KEY", "staging:app/KEY2"], 0, "app/KEY2");
    does(&["secret", "move", "staging:app/KEY2", "development:app/KEY2"], 2, "promote plan");
    does(&["promote", "plan", "--from", "staging", "--to", "development", "--prefix", "staging:app"], 0, "app/KEY");
    does(&["promote", "plan", "--from", "staging", "--to", "development", "--prefix", "production:app"], 2, "not in staging");
    // Both ends are named: no other environment has to be.
    let plan = desk.command(&["promote", "plan", "--from", "staging", "--to", "development", "app/KEY"]).output().unwrap();
    assert!(plan.status.success(), "{}", String::from_utf8_lossy(&plan.stderr));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_given_twice_or_misspelt_takes_nothing_away() {
    let desk = Desk::start(1).await;
    desk.put("app", "the secret app", &[]);
    desk.put("app/old", "deleted on purpose", &[]);
    desk.put("app/x", "in the folder", &[]);
    let ends = |arguments: &[&str]| desk.at_home(arguments);
    assert_eq!(ends(&["rm", "app/old", "--yes"]).0, Some(0));
    let (code, said) = ends(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(0) && said.contains("undelete -e development app/x`"), "{said}");
    let (code, said) = ends(&["rm", "-r", "app", "--yes"]);
    assert!(code == Some(3) && said.contains("below it"), "{said}");
    assert_eq!(ends(&["get", "app"]), (Some(0), "the secret app".into()));

    let file = desk.file("good.env");
    std::fs::write(&file, "A=1\n").unwrap();
    let (code, said) = ends(&["export", "--prefix", "typo", "--out", file.to_str().unwrap(), "--overwrite"]);
    assert!(code == Some(3) && said.contains("there is no secret below typo/"), "{said}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "A=1\n");
    assert_eq!(ends(&["get", "app", "--version", "0"]).0, Some(2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_comes_back_byte_for_byte_and_after_its_deletion() {
    let desk = Desk::start(1).await;
    let file = desk.file("large");
    let bytes: Vec<u8> = (0..1 << 20).map(|at: u32| (at % 251) as u8).collect();
    std::fs::write(&file, &bytes).unwrap();
    let does = |arguments: &[&str]| {
        let (code, said) = desk.at_home(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {said}");
        said
    };
    does(&["put", "large", &format!("@{}", file.display())]);
    assert!(desk.command(&["get", "large", "-e", "development"]).output().unwrap().stdout == bytes);
    let (code, said) = desk.at_home(&["put", "large", &format!("@{}", file.display()), "--if-version", "v7"]);
    assert!(code == Some(6) && said.contains("large is at v1, not v7"), "{said}");

    for value in ["one", "two"] {
        desk.put("db/key", value, &[]);
    }
    does(&["rm", "db/key"]);
    assert_eq!(desk.at_home(&["get", "db/key"]).0, Some(6));
    does(&["secret", "undelete", "db/key"]);
    assert_eq!(does(&["get", "db/key"]), "two");
    does(&["secret", "rollback", "db/key", "1"]);
    assert_eq!(does(&["get", "db/key"]), "one");
    assert!(does(&["secret", "diff", "db/key", "1", "3"]).contains("no difference"));
    does(&["rm", "-f", "db/key"]);
    desk.put("db/key", "anew", &["--if-absent"]);
    assert_eq!(does(&["get", "db/key"]), "anew");
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_names_are_imported_listed_and_exported() {
    const NAMES: usize = 2_500;
    let desk = Desk::start(1).await;
    let file = desk.file("many.env");
    let text: String = (0..NAMES).map(|number| format!("K{number}=v{number}\n")).collect();
    std::fs::write(&file, &text).unwrap();
    desk.says(&["import", file.to_str().unwrap(), "-e", "development", "--prefix", "app", "-q"]);
    let listed: serde_json::Value = serde_json::from_str(&desk.says(&["ls", "app", "-e", "development", "-o", "json"])).unwrap();
    assert_eq!(listed["entries"].as_array().unwrap().len(), NAMES);
    let exported = desk.says(&["export", "--prefix", "app", "-e", "development", "-q"]);
    assert_eq!(exported.lines().collect::<std::collections::BTreeSet<_>>(), text.lines().collect());
}

/// What a shell offers, as bash asks for it.
fn offered(desk: &Desk, words: &[&str]) -> Vec<String> {
    let mut command = desk.command(&[&["--", "holdfast"], words].concat());
    command.envs([("HOLDFAST_COMPLETE", "bash"), ("_CLAP_IFS", "\n"), ("_CLAP_COMPLETE_COMP_TYPE", "9")]);
    command.env("_CLAP_COMPLETE_SPACE", "false").env("_CLAP_COMPLETE_INDEX", words.len().to_string());
    let output = command.env("HOLDFAST_ENV", "development").current_dir(desk.file("")).output().unwrap();
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shell_completes_names_of_the_cluster_and_of_this_machine() {
    let desk = Desk::start(1).await;
    desk.put("app/db/password", "x", &[]);
    desk.says(&["transit", "create", "api", "-e", "development"]);
    std::fs::write(desk.file("server.key"), "x").unwrap();
    for (words, expected) in [
        (&["get", "ap"][..], &["app/"][..]),
        (&["rm", "app/db/"], &["app/db/password"]),
        (&["run", "--prefix", "a"], &["app/"]),
        (&["ls", "ap"], &["app/"]),
        // Names of keys and of leases are no folders of secrets.
        (&["transit", "list", "ap"], &["api"]),
        (&["lease", "list", "ap"], &[]),
        (&["ls", "-e", "st"], &["staging"]),
        (&["import", "serv"], &["server.key"]),
        (&["put", "tls/key", "@serv"], &["@server.key"]),
        // bash takes the @ for a word of its own.
        (&["put", "tls/key", "@", "serv"], &["server.key"]),
        (&["put", "tls/key", "serv"], &[]),
        (&["run", "--", "cat", "serv"], &["server.key"]),
    ] {
        assert_eq!(offered(&desk, words), expected, "{words:?}");
    }
    assert!(offered(&desk, &["run", "--", "ca"]).contains(&"cat".to_owned()));
}
