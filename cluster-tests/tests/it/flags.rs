//! No flag is accepted and then ignored. The CLI's crate checks every flag of `holdfast`; this module checks those of
//! `holdfastd`, and the cases that need a cluster.

use crate::command_line::CliFixture;
use cluster_tests::processes::binary;
use std::process::Command;

/// The exit code and all output. It runs in an empty directory, so that no file that a flag names exists.
fn holdfastd(arguments: &[&str]) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new(binary("holdfastd")).args(arguments).current_dir(directory.path()).output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn every_flag_of_the_server_is_refused_when_repeated_unless_it_is_a_list() {
    let (_, help) = holdfastd(&["--help"]);
    let commands = help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    let commands = commands.filter(|line| !line.starts_with("   ")).filter_map(|line| line.split_whitespace().next());
    let mut count = 0;
    for command in commands.filter(|command| *command != "help") {
        let (_, help) = holdfastd(&[command, "-h"]);
        for line in help.lines().filter(|line| line.trim_start().starts_with('-') && !line.starts_with("       ")) {
            let mut words = line.split_whitespace().skip_while(|word| !word.starts_with("--"));
            let Some(flag) = words
                .next()
                .filter(|flag| !["--after", "--help", "--id", "--name", "--node", "--set", "--survivor"].contains(flag))
            else {
                continue;
            };
            let value = match flag {
                "--seal" => "none",
                "--auto-renew" => "on",
                "--replace-ca" => "prepare",
                _ => "1",
            };
            let once =
                if words.next().is_some_and(|word| word.starts_with('<')) { format!("{flag}={value}") } else { flag.to_owned() };
            let (code, output) = holdfastd(&[command, &once, &once]);
            assert!(code == Some(2) && output.contains("multiple times"), "{command} {flag}: {output}");
            count += 1;
        }
    }
    assert!(count > 25, "only {count} flags were found");
}

#[test]
fn the_server_rejects_conflicting_duplicate_and_incomplete_flags() {
    let node = "--node=id=1,zone=a,client=127.0.0.1:1,peer=127.0.0.1:2";
    for arguments in [
        &["kit", "--out=kit", "--id=1"][..],
        &["kit", "--out=kit", "--id=1", node],
        &["kit", "--out=kit", "--port=9000", node],
        &["kit", "--out=kit", "--add"],
        &["kit", "--out=kit", "--around=old"],
        &["kit", "--out=kit", node, node],
    ] {
        assert_ne!(holdfastd(arguments).0, Some(0), "{arguments:?}");
    }
    assert!(holdfastd(&["moved", "--config=none", "--node=2=127.0.0.1:1", "--node=2=127.0.0.1:2"]).1.contains("two addresses"));
    let (_, output) = holdfastd(&["server", "--config=none", "--check", "--set=log.level=info", "--set=log.level=debug"]);
    assert!(output.contains("--set names log.level more than once"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_that_differs_from_the_flags_is_reported() {
    let cli = CliFixture::start(1).await;
    let run = |line: &str| cli.code_and_output(&line.split(' ').collect::<Vec<_>>());
    let file = |name: &str| cli.file(name).display().to_string();
    cli.stdout_of(&["policy", "put", "admin", "--allow", "*:*:tokens,list"]);
    cli.stdout_of(&["token", "create", "ana", "--policy", "admin", "--ttl", "10m", "--out", &file("ana")]);
    cli.stdout_of(&["machine", "create", "ci", "--policy", "admin", "--secret-id-ttl", "1h", "--secret-id-uses", "2"]);
    for (line, warning) in [
        (
            format!("token create job --policy admin --ttl 30d --token-file {} --out {}", file("ana"), file("job")),
            "requested 30d",
        ),
        (format!("token create job --policy admin --ttl 30d --token-file {} --wrap-ttl 1m", file("ana")), "requested 30d"),
        ("machine secret-id create ci --ttl 2h".to_owned(), "expires in 1h, not in the requested 2h"),
        ("machine secret-id create ci --uses 5".to_owned(), "is 2, not the requested 5"),
        ("machine grant ci --policy admin --max-ttl 1h".to_owned(), "a login lasts 1h"),
    ] {
        let (code, output) = run(&line);
        assert!(code == Some(0) && output.contains(warning), "{line}: {output}");
    }
    let json =
        |line: &str| serde_json::from_str::<serde_json::Value>(&cli.stdout_of(&line.split(' ').collect::<Vec<_>>())).unwrap();
    let secret = json("machine secret-id create ci -o json");
    std::fs::write(file("id"), secret["secret_id"].as_str().unwrap()).unwrap();
    let token = json(&format!("login --machine {} --secret-id-file {} -o json", secret["role_id"].as_str().unwrap(), file("id")));
    let accessor = token["accessor"].as_str().unwrap().to_owned();
    let token = cli.cluster.client(None).await.tokens().lookup(proto::v1::LookupTokenRequest { accessor }).await.unwrap();
    // The token's record can be stamped in the millisecond after the one that its expiry is counted from.
    let lifetime_ms = token.expires_at_ms - token.created_at_ms;
    assert!([3_599_999, 3_600_000].contains(&lifetime_ms), "--max-ttl applies although --ttl is 8h by default: {lifetime_ms}");

    for line in [
        "issuer put ci --url https://ci.example --audience a --jwks-url https://127.0.0.1:1 --bound-claim g=a --bound-claim g=b",
        "issuer put ci --url https://ci.example --audience a --jwks-url https://127.0.0.1:1 --any-subject --max-ttl 30d",
        "token create job --policy admin --ttl 1m --max-ttl 1h",
    ] {
        assert_eq!(run(line).0, Some(2), "{line}");
    }
}

#[test]
fn a_failure_to_harden_the_process_is_a_warning() {
    let ordinary = Command::new(binary("holdfastd")).arg("--version").output().unwrap();
    assert!(ordinary.stderr.is_empty(), "{ordinary:?}");
    let mut strace = Command::new("strace");
    strace.args(["-o", "/dev/null", "-e", "inject=prctl:error=EPERM"]).arg(binary("holdfastd")).arg("--version");
    let Some(output) = strace.output().ok().filter(|output| !output.stderr.starts_with(b"strace:")) else {
        eprintln!("NOT CHECKED: strace is missing or cannot trace here");
        return;
    };
    assert!(output.status.success() && output.stderr.starts_with(b"warning: this process may be traced"), "{output:?}");
}
