//! A restore drill that is stopped by a signal leaves nothing behind, and does not report the snapshots as bad.

use super::*;
use cluster_tests::wait::until;
use std::os::unix::process::CommandExt;

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_drill_removes_the_seal_key_and_reports_nothing() {
    let fixture = Fixture::start(1).await;
    fixture.save_snapshot(&[]);
    let backups = fixture.backup_dir();
    let seal = fixture.cluster.home(0);
    let report = fixture.directory.path().join("drill.json");
    let scratch = tempfile::tempdir().unwrap();
    let entries = || std::fs::read_dir(scratch.path()).unwrap().map(|entry| entry.unwrap().path());
    // Interrupt during the restore, and while the node starts. A terminal sends its signals to the whole process group.
    for (signal, to_group, marker_file) in [("-TERM", false, "stderr"), ("-INT", true, "stderr"), ("-TERM", false, "node.log")] {
        let mut command = fixture.command("holdfast", &["drill", "--report-to-cluster"]);
        command.arg("--from").arg(&backups).arg("--seal").arg(&seal).arg("--report").arg(&report);
        let drill = command.env("TMPDIR", scratch.path()).process_group(0).stderr(Stdio::piped()).spawn().unwrap();
        until("the drill is under way", async || entries().any(|directory| directory.join(marker_file).exists())).await;
        let group = format!("-{}", drill.id());
        let kill =
            |signal: &str, target: &str| Command::new("kill").args([signal, "--", target]).output().unwrap().status.success();
        assert!(kill(signal, if to_group { group.as_str() } else { &group[1..] }));
        let output = drill.wait_with_output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(9), "{signal} at {marker_file}: {stderr}");
        assert_eq!(entries().collect::<Vec<_>>(), [] as [PathBuf; 0], "{signal} at {marker_file}");
        assert!(!report.exists() && !kill("-0", &group), "{signal} at {marker_file}: a report or a process is left");
    }
    let mut command = fixture.command("holdfast", &["drill"]);
    let mut drill = command.arg("--from").arg(&backups).arg("--seal").arg(&seal).env("TMPDIR", scratch.path()).spawn().unwrap();
    let has_logged = |directory: PathBuf| directory.join("node.log").metadata().is_ok_and(|log| log.len() > 0);
    until("the node runs", async || entries().any(has_logged)).await;
    drill.kill().unwrap();
    drill.wait().unwrap();
    let search = || Command::new("pgrep").arg("-f").arg(scratch.path()).output().unwrap();
    until("the node of the killed drill has exited", async || search().stdout.is_empty()).await;
}
