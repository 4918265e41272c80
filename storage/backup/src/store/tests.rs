//! Stores in directories and in memory.

use super::unordered::{Bucket, ORDERS, Offsets, Order};
use super::*;
use crate::entry::{
    ENTRY_EXTENSION,
    tests::{full, increment},
};
use object_store::{
    memory::InMemory,
    throttle::{ThrottleConfig, ThrottledStore},
};
use std::time::{Duration, Instant};
use storage_crypto::{Key, Signer};

#[test]
fn a_directory_of_another_machine_is_not_made_on_this_one() {
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().join("10.0.0.9:/export").display().to_string();
    for place in [&*place, "10.0.0.9:/export", "server:/export", "[fd00::9]:/export"] {
        let refused = Store::open(place).unwrap_err();
        assert!(matches!(refused, StoreError::Unmounted(_)), "{refused}");
    }
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    std::fs::create_dir_all(&place).unwrap();
    Store::open(&place).unwrap();
    Store::open(&format!("file:{}", directory.path().display())).unwrap();
}

#[tokio::test]
async fn a_file_comes_in_parts_and_each_is_asked_for_by_itself() {
    let from = tempfile::tempdir().unwrap();
    let to = tempfile::tempdir().unwrap();
    let store = Store::directory(from.path()).unwrap();
    let entry = full(1);
    let copy = to.path().join("copy");
    let part = usize::try_from(PART_BYTES).unwrap();
    let bytes = [vec![1_u8; part], vec![2; part], vec![3; 5]].concat();
    std::fs::write(from.path().join(&entry.file), &bytes).unwrap();
    let mut received = Vec::new();
    store.fetch(&entry, &copy, |bytes| received.push(bytes)).await.unwrap();
    // One request for the whole file would have to end in the time that one part has.
    assert_eq!(received, [PART_BYTES, 2 * PART_BYTES, 2 * PART_BYTES + 5]);
    assert!(std::fs::read(&copy).unwrap() == bytes);
}

#[tokio::test]
async fn a_file_in_a_folder_beside_the_set_is_none_of_its_files() {
    let from = tempfile::tempdir().unwrap();
    let to = tempfile::tempdir().unwrap();
    let store = Store::directory(from.path()).unwrap();
    let file = to.path().join("file");
    std::fs::write(&file, "records").unwrap();
    store.put_file(&file, "journal/1.full").await.unwrap();
    assert_eq!(std::fs::read(from.path().join("journal/1.full")).unwrap(), b"records");
    assert!(store.fetch_file("journal/1.full", &to.path().join("copy")).await.unwrap());
    assert_eq!(std::fs::read(to.path().join("copy")).unwrap(), b"records");
    assert!(!store.fetch_file("journal/2.full", &to.path().join("other")).await.unwrap());
    assert!(store.set().await.unwrap().strays.is_empty());
}

#[tokio::test]
async fn a_second_copy_of_a_file_gets_the_same_verdict() {
    let from = tempfile::tempdir().unwrap();
    let scratch = tempfile::tempdir().unwrap();
    let store = Store::directory(from.path()).unwrap();
    let entry = Entry { is_continuous: true, ..full(1) };
    store.write_object(&entry.path(), vec![0; 100]).await.unwrap();
    let first = store.checked_copy(&entry, scratch.path()).await.unwrap().unwrap_err();
    assert_eq!(store.checked_copy(&entry, scratch.path()).await.unwrap().unwrap_err(), first);
}

#[tokio::test]
async fn a_repeated_upload_replaces_only_a_damaged_file() {
    let store = Bucket::new(Order::Reversed).open();
    let file = tempfile::NamedTempFile::new().unwrap();
    let entry = full(1);
    std::fs::write(file.path(), "records").unwrap();
    store.write_object(&entry.path(), b"damaged".to_vec()).await.unwrap();
    let mut listings = Vec::new();
    for _ in 0..2 {
        store.put(file.path(), &entry, b"manifest".to_vec(), |_| ()).await.unwrap();
        listings.push(store.list_snapshots().await.unwrap());
    }
    assert_eq!(listings[0], listings[1]);
    assert_eq!(store.read_object(&entry.path()).await.unwrap(), "records");
}

#[tokio::test]
async fn a_restore_finds_every_change_in_any_listing_order() {
    let signer = Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", b"");
    for order in ORDERS {
        let store = Bucket::new(order).open();
        // The folder of one cluster sorts before the owner records, and that of the other after them.
        for cluster in ["c", "z"] {
            let continuous = (1..4).map(|after| Entry { is_continuous: true, ..increment(after, after + 1) });
            for entry in continuous.chain([full(1)]) {
                let file = format!("000001-{:020}-{cluster}.{}", entry.revision, entry.kind.word());
                let entry = Entry { file, cluster: cluster.to_owned(), ..entry };
                store.write_object(&entry.path(), vec![0; 100]).await.unwrap();
                store.put_entry(&entry, entry.sign(&signer)).await.unwrap();
                store.append_owner_record(cluster, Vec::new()).await.unwrap();
            }
        }
        for cluster in ["c", "z"] {
            for set in [store.whole_set().await.unwrap(), store.set_from(cluster, 1, 2).await.unwrap()] {
                assert_eq!(set.for_cluster(cluster).restorable().revision, 4, "{order:?}");
            }
            assert_eq!(store.continuous_after(cluster, 1, 2).await.unwrap().len(), 2, "{order:?}");
        }
    }
}

#[tokio::test]
async fn a_listing_from_a_name_is_exact_whatever_the_store_does_with_offsets() {
    for order in ORDERS {
        for count in [5_u64, 2500] {
            let bucket = Bucket::new(order);
            let store = bucket.open();
            let file = |number: u64| (format!("{number:05}.records"), 0);
            for number in 0..count {
                store.write_object(&format!("audit/{}", file(number).0), Vec::new()).await.unwrap();
            }
            let all: Vec<_> = (0..count).map(file).collect();
            assert_eq!(store.list_folder(Some("audit")).await.unwrap(), all, "{order:?}");
            assert_eq!(store.list_if_fewer("audit", 1000).await.unwrap(), (count < 1000).then_some(all), "{order:?}");
            let mut listed = 0;
            for start in [0, count / 2, count, count - 3] {
                let before = bucket.names_listed();
                let found = store.list_from("audit", &format!("{start:05}")).await.unwrap();
                assert_eq!(found, (start..count).map(file).collect::<Vec<_>>(), "{order:?} from {start}");
                listed = bucket.names_listed() - before;
            }
            let lacks_offsets = matches!(order, Order::Shuffled(offsets) if offsets != Offsets::ByName);
            assert!(lacks_offsets || listed <= 5, "{order:?}: polling read {listed} names");
        }
    }
}

#[test]
fn store_errors_are_reported_without_their_xml_markup() {
    let response =
        "Server returned 403: <Error><Code>InvalidObjectState</Code><Message>it is archived</Message><HostId>x</HostId></Error>";
    let error = object_store::Error::Generic { store: "S3", source: response.into() };
    assert_eq!(error_message(&error), "the store answers InvalidObjectState: it is archived");
    let error = object_store::Error::Generic { store: "S3", source: "connection refused".into() };
    assert!(error_message(&error).contains("connection refused"));
}

#[allow(clippy::print_stderr, reason = "it says what was not checked")]
mod cloud_account {
    use super::*;

    #[tokio::test]
    async fn the_objects_of_a_conformance_run_are_deleted() {
        let Ok(account) = std::env::var("HOLDFAST_TEST_ACCOUNT") else {
            eprintln!("NOT CHECKED: a cloud account; run cluster-tests/cloud/conformance.py");
            return;
        };
        let account: serde_json::Value = serde_json::from_str(&account).unwrap();
        let store = Store::open(account["location"].as_str().unwrap()).unwrap();
        assert!(store.prefix.filename().is_some_and(|name| name.starts_with("holdfast-conformance-")), "not the folder of a run");
        let list = || futures::TryStreamExt::try_collect::<Vec<_>>(store.objects.list(Some(&store.prefix)));
        for object in list().await.unwrap() {
            assert!(object.location.prefix_matches(&store.prefix), "the store lists {} in another folder", object.location);
            store.objects.delete(&object.location).await.unwrap();
        }
        assert!(list().await.unwrap().is_empty(), "objects are left");
    }
}

mod timed {
    use super::*;

    #[tokio::test]
    async fn the_entries_of_a_store_far_away_are_read_together() {
        const ENTRIES: u32 = 64;
        const ANSWER: Duration = Duration::from_millis(50);
        let far = ThrottleConfig { wait_get_per_call: ANSWER, ..ThrottleConfig::default() };
        let far = ThrottledStore::new(InMemory::new(), far);
        for number in 0..ENTRIES {
            far.put(&Location::from(format!("{number}.{ENTRY_EXTENSION}")), "no entry".into()).await.unwrap();
        }
        let store = Store::new(Arc::new(far), Location::default(), "far".to_owned());
        let begun = Instant::now();
        assert_eq!(store.set().await.unwrap().invalid.len(), ENTRIES as usize);
        assert!(begun.elapsed() < ENTRIES * ANSWER / 2, "they were read one after the other: {:?}", begun.elapsed());
    }
}
