//! Damaged snapshots fail verification, with or without the seal keys, and a restore refuses them before it writes anything.
//!
//! An *increment* is an incremental snapshot, which can only be restored together with the full snapshot that it builds on.

use super::*;

/// Each file is damaged once per page.
const PAGE_BYTES: usize = 4096;

/// Prepares a backup set with a full snapshot and an increment, and an empty node to restore.
async fn prepare_backups() -> Fixture {
    let mut fixture = Fixture::start(1).await;
    let client = fixture.cluster.client(None).await;
    write_secrets(&client, "app", 60).await;
    fixture.save_snapshot(&[]);
    write_secrets(&client, "more", 20).await;
    let increment = fixture.save_snapshot(&["--incremental"]);
    assert_eq!(increment["snapshot"]["kind"], "increment", "{increment}");
    fixture.destroy_all_nodes();
    fixture.cluster.prepare_node();
    fixture
}

fn verify(fixture: &Fixture, with_keys: bool) -> (Option<i32>, String) {
    let backups = fixture.backup_dir();
    let home = fixture.cluster.home(1);
    let seal = home.join("seal.json");
    let key = home.join("seal.key");
    // These snapshots were saved by hand, so there is no audit backup.
    let mut arguments = vec!["snapshot", "verify", backups.to_str().unwrap(), "--yes"];
    if with_keys {
        arguments.extend(["--seal-file", seal.to_str().unwrap(), "--seal-key-file", key.to_str().unwrap()]);
    }
    fixture.code_and_output("holdfast", &arguments)
}

/// Asserts that verification and the restore both fail, and that the node's data directory is unchanged.
fn assert_refused(fixture: &Fixture, case: &str) {
    for with_keys in [false, true] {
        let (code, output) = verify(fixture, with_keys);
        assert_eq!(code, Some(8), "{case}, keys {with_keys}: {output}");
    }
    let before = sorted_files(&fixture.cluster.home(1).join("data"));
    let (code, output) = fixture.code_and_output("holdfastd", &as_strs(&fixture.restore_arguments(1, &[])));
    assert_eq!(code, Some(1), "{case} was restored: {output}");
    assert_eq!(sorted_files(&fixture.cluster.home(1).join("data")), before, "{case}: the data directory was modified");
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_or_a_bit_flip_in_any_page_of_any_file_is_refused_before_anything_is_written() {
    let fixture = prepare_backups().await;
    for with_keys in [false, true] {
        let (code, output) = verify(&fixture, with_keys);
        assert_eq!(code, Some(0), "{output}");
    }
    let mut tried = 0;
    for file in sorted_files(&fixture.backup_dir()) {
        let name = file.file_name().unwrap().to_string_lossy().into_owned();
        let original = std::fs::read(&file).unwrap();
        for offset in (0..original.len()).step_by(PAGE_BYTES) {
            std::fs::write(&file, &original[..offset]).unwrap();
            assert_refused(&fixture, &format!("{name} truncated at {offset}"));
            let mut flipped = original.clone();
            let byte = (offset + (offset / PAGE_BYTES * 97) % PAGE_BYTES).min(original.len() - 1);
            flipped[byte] ^= 1 << (offset / PAGE_BYTES % 8);
            std::fs::write(&file, &flipped).unwrap();
            assert_refused(&fixture, &format!("{name} flipped at {byte}"));
            tried += 2;
        }
        std::fs::write(&file, &original).unwrap();
    }
    println!("{tried} corruptions of {} files were refused", sorted_files(&fixture.backup_dir()).len());
    assert_eq!(verify(&fixture, true).0, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_set_from_another_signer_is_refused() {
    let fixture = prepare_backups().await;
    let backups = fixture.backup_dir();
    let other_signer = "00".repeat(31) + "01";
    let arguments = ["snapshot", "verify", backups.to_str().unwrap(), "--signer", &other_signer];
    let (code, output) = fixture.code_and_output("holdfast", &arguments);
    assert_eq!(code, Some(8));
    assert!(output.contains("is signed by"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_increment_without_its_full_snapshot_cannot_be_restored() {
    let fixture = prepare_backups().await;
    for file in sorted_files(&fixture.backup_dir()) {
        if file.to_string_lossy().contains(".full") {
            std::fs::remove_file(file).unwrap();
        }
    }
    assert_eq!(verify(&fixture, false).0, Some(8));
    let (code, output) = fixture.code_and_output("holdfastd", &as_strs(&fixture.restore_arguments(1, &[])));
    assert_eq!(code, Some(1));
    assert!(output.contains("there is no full snapshot"), "{output}");
}
