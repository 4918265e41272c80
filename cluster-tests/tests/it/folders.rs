//! A prefix is a folder: `app` and `app/` mean `app/…` and nothing beside it, in every call and in every command that takes one.

use crate::command_line::Desk;
use futures::StreamExt;
use proto::v1;
use proto_client::Client;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

const HOME: &str = "development";
/// What is below `app`. The last one is written last.
const BELOW: [&str; 3] = ["app/db/key", "app/key", "app/last"];
/// What begins with the same letters, and a secret that is called as the folder is.
const BESIDE: [&str; 4] = ["app", "app-billing/stripe", "app2/key", "application"];

async fn put(client: &Client, path: &str, value: &str) -> u64 {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.to_owned().into())) });
    let request = v1::PutRequest { environment: HOME.into(), path: path.into(), value, ..Default::default() };
    client.secrets().put(request).await.unwrap().index
}

/// What each call of the contract means by a prefix. An earlier client sends it as it was typed.
async fn meant_by_calls(client: &Client, prefix: &str, before: u64) -> Vec<(&'static str, BTreeSet<String>)> {
    let environment = HOME.to_owned();
    let prefix = prefix.to_owned();
    let list =
        v1::ListRequest { environment: environment.clone(), prefix: prefix.clone(), recursive: true, ..Default::default() };
    let listed = client.secrets().list(list).await.unwrap().entries;
    let search = v1::SearchRequest { environment: environment.clone(), prefix: prefix.clone(), ..Default::default() };
    let found = client.secrets().search(search).await.unwrap().entries;

    let watch = v1::WatchRequest { environment: environment.clone(), prefix: prefix.clone(), after_index: before };
    let mut changes = client.secrets().watch(watch).await.unwrap();
    let mut changed = BTreeSet::new();
    while !changed.contains("app/last") {
        changed.insert(changes.next().await.unwrap().unwrap().path);
    }

    let from = environment.clone();
    let to = "production".to_owned();
    let plan = v1::PlanPromotionRequest { from, to, prefixes: vec![prefix.clone()], ..Default::default() };
    let plan = client.promotions().plan(plan).await.unwrap();
    client.promotions().cancel(v1::PromotionRequest { id: plan.id, ..Default::default() }).await.unwrap();

    let restore = v1::RestoreInPlaceRequest { environment, path: prefix, is_prefix: true, dry_run: true, ..Default::default() };
    let events: Vec<_> = client.snapshots().restore(restore).await.unwrap().collect().await;
    let differing = events.into_iter().filter_map(|event| match event.unwrap().event {
        Some(v1::restore_in_place_event::Event::Difference(difference)) => Some(difference.path),
        _ => None,
    });
    vec![
        ("List", listed.into_iter().map(|entry| entry.path).collect()),
        ("Search", found.into_iter().map(|entry| entry.path).collect()),
        ("Watch", changed),
        ("Plan", plan.items.into_iter().map(|item| item.from).collect()),
        ("Restore", differing.collect()),
    ]
}

/// The texts below `/entries/*/path`, say, of what a command prints as JSON.
fn texts(printed: &str, list: &str, member: &str) -> BTreeSet<String> {
    let document: serde_json::Value = serde_json::from_str(printed).unwrap();
    document[list].as_array().unwrap().iter().map(|one| one[member].as_str().unwrap().to_owned()).collect()
}

/// Paths that `watch` shows, until the last one.
fn watched(desk: &Desk, prefix: &str, before: u64) -> BTreeSet<String> {
    let mut watch = desk.command(&["watch", prefix, "-e", HOME, "--after", &before.to_string(), "-o", "json"]);
    let mut watch = watch.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let mut paths = BTreeSet::new();
    while !paths.contains("app/last") {
        let change: serde_json::Value = serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
        paths.insert(change["path"].as_str().unwrap().to_owned());
    }
    watch.kill().and_then(|()| watch.wait()).unwrap();
    paths
}

/// What each command means by a prefix.
fn meant_by_commands(desk: &Desk, prefix: &str, before: u64) -> Vec<(&'static str, BTreeSet<String>)> {
    let says = |arguments: &[&str]| desk.says(&[arguments, &["-e", HOME, "-o", "json"]].concat());
    let plan = says(&["promote", "plan", "--from", HOME, "--to", "production", "--prefix", prefix]);
    let id = serde_json::from_str::<serde_json::Value>(&plan).unwrap()["id"].to_string();
    desk.says(&["promote", "cancel", &id]);
    let exported: serde_json::Value = serde_json::from_str(&says(&["export", "--prefix", prefix, "--reveal"])).unwrap();
    let exported = exported.as_object().unwrap().keys().map(|name| format!("app/{name}")).collect();
    let given = desk.says(&["run", "-e", HOME, "--prefix", prefix, "--", "env"]);
    let names = [("DB_KEY=", "app/db/key"), ("KEY=", "app/key"), ("LAST=", "app/last"), ("STRIPE=", "app-billing/stripe")];
    let given = names.iter().filter(|(name, _)| given.lines().any(|line| line.starts_with(name)));
    let doomed: serde_json::Value = serde_json::from_str(&says(&["rm", "-r", prefix, "--dry-run"])).unwrap();
    vec![
        ("watch", watched(desk, prefix, before)),
        ("ls", texts(&says(&["ls", "-r", prefix]), "entries", "path")),
        ("secret search", texts(&says(&["secret", "search", prefix]), "entries", "path")),
        ("promote plan", texts(&plan, "items", "from")),
        ("snapshot restore", texts(&says(&["snapshot", "restore", "--prefix", prefix, "--dry-run"]), "differences", "path")),
        ("export", exported),
        ("run", given.map(|(_, path)| (*path).to_owned()).collect()),
        ("rm -r", texts(&doomed.to_string(), "would_delete", "path")),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prefix_means_the_same_folder_in_every_call_and_every_command() {
    let desk = Desk::start(1).await;
    let client = desk.cluster.client(None).await;
    let before = put(&client, "other/first", "1").await;
    for path in BESIDE.iter().chain(&BELOW) {
        put(&client, path, "then").await;
    }
    desk.says(&["snapshot", "save"]);
    for path in BESIDE.iter().chain(&BELOW) {
        put(&client, path, "now").await;
    }
    let expected: BTreeSet<String> = BELOW.iter().map(|path| (*path).to_owned()).collect();
    for prefix in ["app", "app/"] {
        for (what, meant) in
            meant_by_calls(&client, prefix, before).await.into_iter().chain(meant_by_commands(&desk, prefix, before))
        {
            assert_eq!(meant, expected, "{what} with {prefix}");
        }
    }
    // What is brought back, and what goes with it, stays within the folder, too.
    put(&client, "app/newer", "now").await;
    put(&client, "app-billing/newer", "now").await;
    desk.says(&["snapshot", "restore", "-e", HOME, "--prefix", "app", "--delete-newer", "--yes"]);
    let read = |path: &str| desk.exits(&["get", path, "-e", HOME]);
    assert_eq!(read("app/key"), (Some(0), "then".into()));
    assert_eq!(read("app/newer").0, Some(6), "it was not there then");
    for path in ["app", "app2/key", "app-billing/stripe", "app-billing/newer"] {
        assert_eq!(read(path), (Some(0), "now".into()), "{path} is beside the folder");
    }
}
