//! Each class of refusal has its exit code. 1 is left for what nobody expects.

use crate::command_line::Desk;
use cluster_tests::processes::ProcessCluster;

#[tokio::test(flavor = "multi_thread")]
async fn each_class_of_refusal_has_its_exit_code() {
    let mut desk = Desk::start(1).await;
    let path = |name: &str| desk.file(name).display().to_string();
    let folder = path("");
    let file = path("a.env");
    let token = path("token");
    let weak = path("weak");
    std::fs::write(&file, "A=1\n").unwrap();
    std::fs::write(&token, "hf_unknown").unwrap();
    desk.says(&["import", &file, "-e", "development"]);
    desk.says(&["policy", "put", "lists", "--allow", "development:*:list"]);
    std::fs::write(&weak, desk.says(&["token", "create", "ana", "--policy", "lists", "-o", "raw"])).unwrap();
    let many: String = (0..200).map(|at| format!("K{at}=1\n")).collect();
    std::fs::write(path("many.env"), many).unwrap();
    let cases: [(&[&str], i32); 11] = [
        (&["get", "a b"], 2),
        (&["put", "a", &format!("@{folder}")], 2),
        (&["import", &folder, "--format", "dotenv"], 2),
        (&["import", &format!("{file}/b.env")], 2),
        (&["export", "--out", &format!("{file}/b.env")], 2),
        (&["snapshot", "save", "--to", &format!("{file}/b")], 2),
        (&["get", "missing"], 3),
        (&["get", "A", "--token-file", &weak], 4),
        (&["get", "A", "--token-file", &token], 5),
        (&["import", &file], 6),
        (&["import", &path("many.env"), "--atomic"], 2),
    ];
    for (arguments, expected) in cases {
        let output = desk.command(arguments).env("HOLDFAST_ENV", "development").output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    }

    desk.cluster.kill_all();
    assert_eq!(desk.exits(&["env", "list", "--timeout", "1s"]).0, Some(7));
    desk.cluster.set("limits.requests_per_second=1");
    desk.cluster.set("limits.burst=1");
    desk.cluster.start_all();
    let mut codes = (0..200).map(|_| desk.exits(&["env", "list", "--timeout", "500ms"]).0);
    assert_eq!(codes.find(|code| ![Some(0), Some(7)].contains(code)), Some(Some(10)), "the rate limit outlasts the timeout");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_not_joined_its_cluster_is_unavailable_and_not_faulty() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = ProcessCluster::prepare(directory.path(), 3);
    cluster.start(1);
    let log = cluster.log(1);
    cluster_tests::waiting::until("the node runs", async || std::fs::read_to_string(&log).unwrap().contains("node started"))
        .await;
    let desk = Desk { cluster, directory };
    // Both encrypt with the system key, which the node does not have yet.
    for arguments in [&["alert", "sink", "put", "ops", "--log"][..], &["user", "totp", "enrol", "ana"]] {
        let (code, said) = desk.exits(&[arguments, &["--timeout", "3s"]].concat());
        assert_eq!(code, Some(7), "{arguments:?}: {said}");
    }
}
