//! Extracting a version from the message of a refusal.

use chaos_history::version_named;

#[test]
fn a_refusal_names_the_newest_version() {
    let at = |message| version_named(message, "a/k");
    assert_eq!(at("secret a/k does not exist"), Some(0));
    assert_eq!(at("a/k is at v12, not v2"), Some(12));
    assert_eq!(at("a/k is at absent, not v2"), Some(0));
    assert_eq!(at("a/k does not exist, but version 2 was expected"), Some(0));
    assert_eq!(at("a/k already exists (version 12)"), Some(12));
    assert_eq!(at("a/k is at v3 (deleted), not live"), Some(3));
    assert_eq!(at("a/k v3 is deleted: undelete it, or name another version"), Some(3));
}

#[test]
fn a_refusal_for_another_reason_names_no_version() {
    for message in
        ["development is sealed: unseal it", "v3 was destroyed meanwhile", "a/k v3 is expired since 3 ms", "b/k is at v3"]
    {
        assert_eq!(version_named(message, "a/k"), None, "{message}");
    }
}
