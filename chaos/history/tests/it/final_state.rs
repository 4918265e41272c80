//! Tests the checkers of the final state: lost writes, phantom values and diverged replicas.

use chaos_history::{
    FinalRegister, FinalVersion, ReplicaState, Status, VersionContent, no_lost_writes, no_phantom_values, replicas_agree,
};

use crate::notation::history;

fn value(text: &str) -> VersionContent {
    VersionContent::Value(text.into())
}

/// A secret with a retention limit of two versions.
fn secret(key: &str, newest: u64, versions: &[(u64, VersionContent)]) -> FinalRegister {
    let versions = versions.iter().map(|(version, content)| FinalVersion { version: *version, content: content.clone() });
    FinalRegister { key: key.into(), newest, versions_kept: 2, versions: versions.collect() }
}

#[track_caller]
fn assert_lost(text: &str, secrets: &[FinalRegister], message: &str) {
    let result = no_lost_writes(&history(text), secrets);
    assert!(!result.holds());
    assert!(result.findings[0].description.contains(message), "{result}");
}

#[test]
fn an_acknowledged_write_missing_from_the_final_state_is_lost() {
    let put_v1 = "0 10 put k a -> v1";
    let put_v2 = "0 10 put k b -> v2";
    assert_lost(put_v1, &[], "the secret is missing");
    assert_lost(put_v2, &[secret("k", 1, &[(1, value("a"))])], "the final version is v1");
    assert_lost(put_v1, &[secret("k", 1, &[(1, value("other"))])], "with a, but a final read returned other");
    assert_lost(
        put_v2,
        &[secret("k", 3, &[(1, value("a")), (3, value("c"))])],
        "is missing, although the newest 2 of 3 versions must be retained",
    );
    assert_lost(put_v2, &[secret("k", 3, &[(3, value("c"))])], "was acknowledged but is missing");
    assert_lost(put_v1, &[secret("k", 1, &[])], "was acknowledged but is missing");
    assert_lost(put_v1, &[secret("k", 1, &[(1, VersionContent::Unreadable("no key".into()))])], "a final read failed: no key");
    assert_lost("0 10 delete k -> v1", &[secret("k", 1, &[(1, value("a"))])], "lost delete");
    assert_lost(put_v1, &[secret("k", 1, &[(1, VersionContent::Deleted)])], "no client deleted it");
    let only_v2_deleted = "0 10 put k a -> v1\n20 30 put k b -> v2\n40 50 delete k -> v2";
    assert_lost(
        only_v2_deleted,
        &[secret("k", 2, &[(1, VersionContent::Deleted), (2, VersionContent::Deleted)])],
        "v1 is soft-deleted",
    );
}

#[test]
fn pruned_soft_deleted_and_unacknowledged_writes_are_not_lost() {
    let operations = history(
        "0 10 put k a -> v1
         20 30 put k b -> v2
         40 50 delete k -> v2
         60 70 put k c -> v3
         80 90 put k d -> unknown",
    );
    let result = no_lost_writes(&operations, &[secret("k", 3, &[(2, VersionContent::Deleted), (3, value("c"))])]);
    assert!(result.holds(), "{result}");
    assert_eq!(result.examined, 4);
    let indeterminate_delete = history("0 10 put k a -> v1\n20 30 delete k -> unknown");
    let result = no_lost_writes(&indeterminate_delete, &[secret("k", 1, &[(1, VersionContent::Deleted)])]);
    assert!(result.holds(), "{result}");
}

#[test]
fn an_unwritten_value_is_a_phantom_but_an_unacknowledged_one_is_not() {
    let operations = history("0 10 put k a -> v1\n20 30 put k b -> unknown\n40 50 put other c -> v1");
    let findings = |newest, versions: &[(u64, VersionContent)]| -> Vec<String> {
        no_phantom_values(&operations, &[secret("k", newest, versions)])
            .findings
            .into_iter()
            .map(|finding| finding.description)
            .collect()
    };
    assert_eq!(findings(2, &[(1, VersionContent::Deleted), (2, value("b"))]), [""; 0]);
    assert_eq!(
        findings(2, &[(1, value("a")), (2, value("c"))]),
        ["phantom value: k: v2 contains c, which no client wrote to this secret"]
    );
    assert_eq!(
        findings(3, &[(2, value("b")), (3, value("b"))]),
        ["phantom version: k: the final version is v3, but only 2 puts were attempted"]
    );
    assert_eq!(
        findings(2, &[(2, VersionContent::Unreadable("no key".into()))]),
        ["unreadable version: k: reading v2 failed: no key"]
    );
}

fn replica(node: u64, seq: u64, chain: &str, digest: &str) -> ReplicaState {
    ReplicaState { node, seq, chain: chain.into(), digest: digest.into() }
}

#[test]
fn diverged_replicas_are_a_violation_and_replicas_at_different_records_are_undecided() {
    let equal = [replica(1, 5, "aa", "d"), replica(2, 5, "aa", "d"), replica(3, 4, "99", "c")];
    assert!(replicas_agree(&equal).holds());
    assert!(!replicas_agree(&[replica(1, 5, "aa", "d"), replica(2, 5, "ab", "d")]).holds());
    assert!(!replicas_agree(&[replica(1, 5, "aa", "d"), replica(2, 5, "aa", "e")]).holds());
    assert_eq!(replicas_agree(&[replica(1, 5, "aa", "d"), replica(2, 6, "ab", "e")]).status, Status::Undecided);
}
