//! What must be there at the end, and be alike everywhere.

use chaos_history::{
    FinalSecret, FinalVersion, ReplicaState, Status, VersionContent, no_lost_writes, no_phantom_values, replicas_agree,
};

use crate::notation::history;

fn value(text: &str) -> VersionContent {
    VersionContent::Value(text.into())
}

/// A secret of which the newest two versions are to be kept.
fn secret(key: &str, newest: u64, versions: &[(u64, VersionContent)]) -> FinalSecret {
    let versions = versions.iter().map(|(version, held)| FinalVersion { version: *version, content: held.clone() });
    FinalSecret { key: key.into(), newest, versions_kept: 2, versions: versions.collect() }
}

#[track_caller]
fn assert_lost(text: &str, secrets: &[FinalSecret], message: &str) {
    let verdict = no_lost_writes(&history(text), secrets);
    assert!(!verdict.holds());
    assert!(verdict.findings[0].description.contains(message), "{verdict}");
}

#[test]
fn an_acknowledged_write_that_is_not_there_at_the_end() {
    let one = "0 10 put k a -> v1";
    let two = "0 10 put k b -> v2";
    assert_lost(one, &[], "is not there");
    assert_lost(two, &[secret("k", 1, &[(1, value("a"))])], "v1 is the newest");
    assert_lost(one, &[secret("k", 1, &[(1, value("other"))])], "holds other");
    assert_lost(two, &[secret("k", 3, &[(1, value("a")), (3, value("c"))])], "is gone, and of 3 the newest 2 are to be kept");
    assert_lost(two, &[secret("k", 3, &[(3, value("c"))])], "is gone");
    assert_lost(one, &[secret("k", 1, &[])], "is gone");
    assert_lost(one, &[secret("k", 1, &[(1, VersionContent::Unreadable("no key".into()))])], "cannot be read at the end: no key");
    assert_lost("0 10 delete k -> v1", &[secret("k", 1, &[(1, value("a"))])], "can be read");
    assert_lost(one, &[secret("k", 1, &[(1, VersionContent::Deleted)])], "which nobody asked for");
    let another = "0 10 put k a -> v1\n20 30 put k b -> v2\n40 50 delete k -> v2";
    assert_lost(
        another,
        &[secret("k", 2, &[(1, VersionContent::Deleted), (2, VersionContent::Deleted)])],
        "v1 was acknowledged, and is hidden",
    );
}

#[test]
fn what_was_replaced_and_dropped_or_hidden_or_never_acknowledged_is_no_loss() {
    let told = history(
        "0 10 put k a -> v1
         20 30 put k b -> v2
         40 50 delete k -> v2
         60 70 put k c -> v3
         80 90 put k d -> unknown",
    );
    let verdict = no_lost_writes(&told, &[secret("k", 3, &[(2, VersionContent::Deleted), (3, value("c"))])]);
    assert!(verdict.holds(), "{verdict}");
    assert_eq!(verdict.examined, 4);
    let doubtful = history("0 10 put k a -> v1\n20 30 delete k -> unknown");
    let verdict = no_lost_writes(&doubtful, &[secret("k", 1, &[(1, VersionContent::Deleted)])]);
    assert!(verdict.holds(), "{verdict}");
}

#[test]
fn a_version_that_nobody_put_is_found_and_one_that_was_never_acknowledged_is_none() {
    let told = history("0 10 put k a -> v1\n20 30 put k b -> unknown\n40 50 put other c -> v1");
    let found = |newest, versions: &[(u64, VersionContent)]| -> Vec<String> {
        no_phantom_values(&told, &[secret("k", newest, versions)])
            .findings
            .into_iter()
            .map(|finding| finding.description)
            .collect()
    };
    assert_eq!(found(2, &[(1, VersionContent::Deleted), (2, value("b"))]), [""; 0]);
    assert_eq!(found(2, &[(1, value("a")), (2, value("c"))]), ["k: v2 holds c, which nobody put there"]);
    assert_eq!(found(3, &[(2, value("b")), (3, value("b"))]), ["k: v3 is the newest, and 2 puts were tried"]);
    assert_eq!(found(2, &[(2, VersionContent::Unreadable("no key".into()))]), ["k: v2 cannot be read: no key"]);
}

fn standing(node: u64, seq: u64, chain: &str, digest: &str) -> ReplicaState {
    ReplicaState { node, seq, chain: chain.into(), digest: digest.into() }
}

#[test]
fn nodes_that_differ_at_one_record_are_found_and_nodes_that_were_never_compared_are_not_equal() {
    let equal = [standing(1, 5, "aa", "d"), standing(2, 5, "aa", "d"), standing(3, 4, "99", "c")];
    assert!(replicas_agree(&equal).holds());
    assert!(!replicas_agree(&[standing(1, 5, "aa", "d"), standing(2, 5, "ab", "d")]).holds());
    assert!(!replicas_agree(&[standing(1, 5, "aa", "d"), standing(2, 5, "aa", "e")]).holds());
    assert_eq!(replicas_agree(&[standing(1, 5, "aa", "d"), standing(2, 6, "ab", "e")]).status, Status::Undecided);
}
