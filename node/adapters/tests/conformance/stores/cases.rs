//! Conformance cases for every store, without faults.

use node_adapters::stores::{Access, ErrorKind, Origin, StoreError, StoreKind, Write, WriteResult, list_all};

use super::server::Store;

pub(super) const OWNER: &str = "holdfast/0123/production/apps";
pub(super) const WRITE_AND_DELETE: Access = Access { write: true, delete: true, rotate: false };

/// One attempt. The value is also the token, so a test that repeats a value repeats the write.
pub(super) async fn attempt(store: &Store, name: &str, value: &[u8], expected: Option<&str>) -> Result<WriteResult, StoreError> {
    let token = format!("{expected:?} {}", String::from_utf8_lossy(value));
    store
        .write(&Write {
            name,
            value: &value.to_vec().into(),
            expected,
            token: &token,
            owner: Some(OWNER),
            expires_ms: None,
            may_enable: false,
        })
        .await
}

/// A write that is repeated while the store is busy, as Azure is after a deletion.
pub(super) async fn write(store: &Store, name: &str, value: &[u8], expected: Option<&str>) -> Result<WriteResult, StoreError> {
    match attempt(store, name, value, expected).await {
        Err(error) if error.kind == ErrorKind::Throttled => attempt(store, name, value, expected).await,
        result => result,
    }
}

/// Writes, and returns the id of the version.
pub(super) async fn put(store: &Store, name: &str, value: &str, expected: Option<&str>) -> String {
    write(store, name, value.as_bytes(), expected).await.unwrap_or_else(|error| panic!("{name}: {error:?}")).version.id
}

pub(super) async fn text(store: &Store, name: &str, version: Option<&str>) -> Option<String> {
    store.read(name, version).await.unwrap().map(|secret| String::from_utf8(secret.value.expose().to_vec()).unwrap())
}

pub(super) async fn current(store: &Store, name: &str) -> Option<String> {
    store.describe(name).await.unwrap().state.current().map(|version| version.id.clone())
}

pub(super) async fn names(store: &Store, prefix: &str) -> Vec<String> {
    list_all(&**store, prefix).await.unwrap().entries.into_iter().map(|entry| entry.name).collect()
}

/// Shows that a login method works.
pub(super) async fn round_trip(store: &Store, name: &str) {
    put(store, name, "a value", None).await;
    assert_eq!(text(store, name, None).await.unwrap(), "a value");
}

pub(super) async fn run_all(kind: StoreKind, store: &Store) {
    values_come_back_unchanged(kind, store).await;
    a_write_needs_the_current_version(store).await;
    a_repeated_write_adds_no_version(store).await;
    a_deleted_name_can_be_written_again(store).await;
    a_list_has_every_name_with_the_prefix(kind, store).await;
    an_invalid_secret_fails_by_name(kind, store).await;
    a_check_finds_nothing_missing_and_changes_nothing(store).await;
}

async fn values_come_back_unchanged(kind: StoreKind, store: &Store) {
    let largest = vec![b'x'; if kind == StoreKind::Azure { 25 << 10 } else { 64 << 10 }];
    let values: [&[u8]; 8] = [
        b"plain",
        " two\r\nlines with \"quotes\", \\ and \u{fc}\u{1f511}\n".as_bytes(),
        br#"{"nested":{"port":5432},"password":"p","user":"app"}"#,
        br#"{"value":"{\"a\":1}"}"#,
        b"[1, 2]",
        b"\x00\xff\xfe binary",
        b"AP8=",
        &largest,
    ];
    for (index, value) in values.into_iter().enumerate() {
        let name = kind.remote_name(&format!("values/a@b:c=d,e+f~g.h_{index}")).unwrap();
        let written = write(store, &name, value, None).await.unwrap();
        let secret = store.read(&name, None).await.unwrap().unwrap();
        assert_eq!((secret.value.expose(), &secret.version.id), (value, &written.version.id), "{name}");
        assert!(!written.is_repeat && written.displaced.is_empty());
        assert_eq!(written.origin, Origin::Created);
    }
    let empty = write(store, "empty", b"", None).await;
    if matches!(kind, StoreKind::Aws | StoreKind::Gcp) {
        assert_eq!(empty.unwrap_err().kind, ErrorKind::Invalid);
    } else {
        assert_eq!(text(store, "empty", None).await.unwrap(), "");
    }
}

async fn a_write_needs_the_current_version(store: &Store) {
    assert_eq!((current(store, "cas").await, text(store, "cas", None).await), (None, None));
    assert!(store.versions("cas").await.unwrap().is_empty() && store.owner("cas").await.unwrap().is_none());
    let first = put(store, "cas", "one", None).await;
    let second = put(store, "cas", "two", Some(&first)).await;
    for (name, stale) in [("cas", None), ("cas", Some(first.as_str())), ("absent", Some(first.as_str()))] {
        assert_eq!(write(store, name, b"lost", stale).await.unwrap_err().kind, ErrorKind::Conflict, "{name} {stale:?}");
    }
    assert_eq!(store.delete("cas", &first).await.unwrap_err().kind, ErrorKind::Conflict);
    assert_eq!((current(store, "cas").await.unwrap(), text(store, "cas", None).await.unwrap()), (second.clone(), "two".into()));
    assert_eq!(text(store, "cas", Some(&first)).await.unwrap(), "one");
    store.retire("cas", &second).await.unwrap();
    assert_eq!(text(store, "cas", None).await.unwrap(), "two", "the current version is never retired");
    assert_eq!(store.owner("cas").await.unwrap().unwrap(), OWNER);
    store.set_owner("cas", "holdfast/other").await.unwrap();
    assert_eq!(
        (store.owner("cas").await.unwrap().unwrap(), current(store, "cas").await.unwrap()),
        ("holdfast/other".into(), second)
    );
}

async fn a_repeated_write_adds_no_version(store: &Store) {
    let mut ids: Vec<String> = Vec::new();
    for value in ["one", r#"{"z": 1.10, "a": 2.0}"#, "three"] {
        let expected = ids.last().cloned();
        let id = put(store, "repeat", value, expected.as_deref()).await;
        let again = write(store, "repeat", value.as_bytes(), expected.as_deref()).await.unwrap();
        assert_eq!((again.is_repeat, &again.version.id, again.displaced.len()), (true, &id, 0), "{value}");
        ids.push(id);
    }
    let versions: Vec<String> = store.versions("repeat").await.unwrap().into_iter().map(|version| version.id).collect();
    assert_eq!(versions, ids);
    // Also when someone has written since.
    let late = write(store, "repeat", br#"{"z": 1.10, "a": 2.0}"#, Some(&ids[0])).await.unwrap();
    assert_eq!((late.is_repeat, &late.version.id), (true, &ids[1]));
    assert_eq!(text(store, "repeat", None).await.unwrap(), "three");
}

async fn a_deleted_name_can_be_written_again(store: &Store) {
    let first = put(store, "deleted", "one", None).await;
    for _ in 0..2 {
        store.delete("deleted", &first).await.unwrap();
        assert_eq!((current(store, "deleted").await, text(store, "deleted", None).await), (None, None));
    }
    assert_eq!(write(store, "deleted", b"lost", Some(&first)).await.unwrap_err().kind, ErrorKind::Conflict);
    let second = put(store, "deleted", "two", None).await;
    assert_ne!(first, second);
    assert_eq!(put(store, "deleted", "two", None).await, second);
    assert_eq!(text(store, "deleted", None).await.unwrap(), "two");
}

async fn a_list_has_every_name_with_the_prefix(kind: StoreKind, store: &Store) {
    let paths = ["list/a", "list/b/c", "list/b/d/e", "list/ba", "list/f", "listless"];
    let all = paths.map(|path| kind.remote_name(path).unwrap());
    for name in &all {
        put(store, name, "x", None).await;
    }
    assert_eq!(names(store, &kind.remote_prefix("list/")).await, all[..5]);
    assert_eq!(names(store, &kind.remote_prefix("list/b")).await, all[1..4]);
    assert_eq!(names(store, "list").await, all);
    assert!(names(store, "").await.len() > all.len() && names(store, &kind.remote_prefix("nothing/")).await.is_empty());
}

async fn an_invalid_secret_fails_by_name(kind: StoreKind, store: &Store) {
    let too_large = write(store, "large", &vec![b'x'; (1 << 20) + 1], None).await.unwrap_err();
    assert!(too_large.kind == ErrorKind::Invalid && too_large.message.starts_with("large: "), "{too_large}");
    let name = if kind == StoreKind::Vault { "../../sys/seal" } else { "a?b" };
    let invalid = write(store, name, b"x", None).await.unwrap_err();
    assert!(invalid.kind == ErrorKind::Invalid && invalid.message.contains(name), "{invalid}");
    assert_eq!(store.read(name, None).await.unwrap_err().kind, ErrorKind::Invalid);
}

async fn a_check_finds_nothing_missing_and_changes_nothing(store: &Store) {
    let before = names(store, "").await;
    assert_eq!(store.check(WRITE_AND_DELETE, "app").await.unwrap().missing, Vec::<String>::new());
    assert_eq!(names(store, "").await, before);
}
