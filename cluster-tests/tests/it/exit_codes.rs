//! Each class of error has its own exit code. Exit code 1 is reserved for unexpected errors.

use crate::command_line::CliFixture;
use cluster_tests::processes::{ProcessCluster, write_private};

#[tokio::test(flavor = "multi_thread")]
async fn each_class_of_error_has_its_own_exit_code() {
    let mut fixture = CliFixture::start(1).await;
    let path = |name: &str| fixture.file(name).display().to_string();
    let folder = path("");
    let file = path("a.env");
    let token = path("token");
    let list_only_token = path("list-only-token");
    std::fs::write(&file, "A=1\n").unwrap();
    write_private(&token, "hf_unknown");
    fixture.stdout_of(&["import", &file, "-e", "development"]);
    fixture.stdout_of(&["policy", "put", "lists", "--allow", "development:*:list"]);
    write_private(&list_only_token, fixture.stdout_of(&["token", "create", "ana", "--policy", "lists", "-o", "raw"]));
    let many: String = (0..200).map(|number| format!("K{number}=1\n")).collect();
    std::fs::write(path("many.env"), many).unwrap();
    let cases: [(&[&str], i32); 11] = [
        (&["get", "a b"], 2),
        (&["put", "a", &format!("@{folder}")], 2),
        (&["import", &folder, "--format", "dotenv"], 2),
        (&["import", &format!("{file}/b.env")], 2),
        (&["export", "--out", &format!("{file}/b.env")], 2),
        (&["snapshot", "save", "--to", &format!("{file}/b")], 2),
        (&["get", "missing"], 3),
        (&["get", "A", "--token-file", &list_only_token], 4),
        (&["get", "A", "--token-file", &token], 5),
        (&["import", &file], 6),
        (&["import", &path("many.env"), "--atomic"], 2),
    ];
    for (arguments, expected) in cases {
        let output = fixture.command(arguments).env("HOLDFAST_ENV", "development").output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fixture.cluster.kill_all();
    assert_eq!(fixture.code_and_output(&["env", "list", "--timeout", "1s"]).0, Some(7));
    fixture.cluster.set("limits.requests_per_second=1");
    fixture.cluster.set("limits.burst=1");
    fixture.cluster.start_all();
    let mut codes = (0..200).map(|_| fixture.code_and_output(&["env", "list", "--timeout", "500ms"]).0);
    assert_eq!(codes.find(|code| ![Some(0), Some(7)].contains(code)), Some(Some(10)), "the rate limit outlasts the timeout");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_not_joined_its_cluster_is_unavailable_and_not_faulty() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start(1);
    let log = cluster.log(1);
    cluster_tests::wait::until("the node runs", async || std::fs::read_to_string(&log).unwrap().contains("node started")).await;
    let fixture = CliFixture { cluster, directory };
    // Both encrypt with the system key, which the node does not have yet.
    for arguments in [&["alert", "sink", "put", "ops", "--log"][..], &["user", "totp", "enrol", "ana"]] {
        let (code, output) = fixture.code_and_output(&[arguments, &["--timeout", "3s"]].concat());
        assert_eq!(code, Some(7), "{arguments:?}: {output}");
    }
}
