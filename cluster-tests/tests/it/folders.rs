//! A prefix is a folder: `app` and `app/` both match `app/…` and nothing else, in every RPC and command that takes a prefix.

use crate::command_line::CliFixture;
use futures::StreamExt;
use proto::v1;
use proto_client::Client;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

const ENVIRONMENT: &str = "development";
/// The secrets in the folder `app`. The last one is written last.
const INSIDE: [&str; 3] = ["app/db/key", "app/key", "app/last"];
/// Secrets outside the folder: one with the folder's name, and others that start with the same letters.
const OUTSIDE: [&str; 4] = ["app", "app-billing/stripe", "app2/key", "application"];

async fn put(client: &Client, path: &str, value: &str) -> u64 {
    let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.to_owned().into())) });
    let request = v1::PutRequest { environment: ENVIRONMENT.into(), path: path.into(), value, ..Default::default() };
    client.secrets().put(request).await.unwrap().index
}

/// The paths that each RPC matches for a prefix. Older clients send the prefix exactly as the user typed it.
async fn matched_by_rpcs(client: &Client, prefix: &str, start_index: u64) -> Vec<(&'static str, BTreeSet<String>)> {
    let environment = ENVIRONMENT.to_owned();
    let prefix = prefix.to_owned();
    let list =
        v1::ListRequest { environment: environment.clone(), prefix: prefix.clone(), recursive: true, ..Default::default() };
    let listed = client.secrets().list(list).await.unwrap().entries;
    let search = v1::SearchRequest { environment: environment.clone(), prefix: prefix.clone(), ..Default::default() };
    let found = client.secrets().search(search).await.unwrap().entries;

    let watch = v1::WatchRequest { environment: environment.clone(), prefix: prefix.clone(), after_index: start_index };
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

/// The values of `member` in the array `list` of a command's JSON output, such as `/entries/*/path`.
fn string_fields(printed: &str, list: &str, member: &str) -> BTreeSet<String> {
    let document: serde_json::Value = serde_json::from_str(printed).unwrap();
    document[list].as_array().unwrap().iter().map(|entry| entry[member].as_str().unwrap().to_owned()).collect()
}

/// The paths that `watch` prints, up to `app/last`.
fn watched_paths(cli: &CliFixture, prefix: &str, start_index: u64) -> BTreeSet<String> {
    let mut watch = cli.command(&["watch", prefix, "-e", ENVIRONMENT, "--after-seq", &start_index.to_string(), "-o", "json"]);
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

/// The paths that each command matches for a prefix.
fn matched_by_commands(cli: &CliFixture, prefix: &str, start_index: u64) -> Vec<(&'static str, BTreeSet<String>)> {
    let run_json = |arguments: &[&str]| cli.stdout_of(&[arguments, &["-e", ENVIRONMENT, "-o", "json"]].concat());
    let plan = cli.stdout_of(&["promote", "plan", "--from", ENVIRONMENT, "--to", "production", "--prefix", prefix, "-o", "json"]);
    let id = serde_json::from_str::<serde_json::Value>(&plan).unwrap()["id"].to_string();
    cli.stdout_of(&["promote", "cancel", &id]);
    let exported: serde_json::Value = serde_json::from_str(&run_json(&["export", "--prefix", prefix, "--reveal"])).unwrap();
    let exported = exported.as_object().unwrap().keys().map(|name| format!("app/{name}")).collect();
    let variables = cli.stdout_of(&["run", "-e", ENVIRONMENT, "--prefix", prefix, "--", "env"]);
    let names = [("DB_KEY=", "app/db/key"), ("KEY=", "app/key"), ("LAST=", "app/last"), ("STRIPE=", "app-billing/stripe")];
    let variables = names.iter().filter(|(name, _)| variables.lines().any(|line| line.starts_with(name)));
    let deletion: serde_json::Value = serde_json::from_str(&run_json(&["rm", "-r", prefix, "--dry-run"])).unwrap();
    vec![
        ("watch", watched_paths(cli, prefix, start_index)),
        ("ls", string_fields(&run_json(&["ls", "-r", prefix]), "entries", "path")),
        ("secret search", string_fields(&run_json(&["secret", "search", prefix]), "entries", "path")),
        ("promote plan", string_fields(&plan, "items", "from")),
        (
            "snapshot restore",
            string_fields(&run_json(&["snapshot", "restore", "--prefix", prefix, "--dry-run"]), "differences", "path"),
        ),
        ("export", exported),
        ("run", variables.map(|(_, path)| (*path).to_owned()).collect()),
        ("rm -r", string_fields(&deletion.to_string(), "would_delete", "path")),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prefix_matches_the_same_folder_in_every_rpc_and_command() {
    let cli = CliFixture::start(1).await;
    let client = cli.cluster.client(None).await;
    let start_index = put(&client, "other/first", "1").await;
    for path in OUTSIDE.iter().chain(&INSIDE) {
        put(&client, path, "then").await;
    }
    cli.stdout_of(&["snapshot", "save"]);
    for path in OUTSIDE.iter().chain(&INSIDE) {
        put(&client, path, "now").await;
    }
    let expected: BTreeSet<String> = INSIDE.iter().map(|path| (*path).to_owned()).collect();
    for prefix in ["app", "app/"] {
        for (operation, matched) in
            matched_by_rpcs(&client, prefix, start_index).await.into_iter().chain(matched_by_commands(&cli, prefix, start_index))
        {
            assert_eq!(matched, expected, "{operation} with {prefix}");
        }
    }
    // A restore, and its deletion of newer secrets, also affects only the folder.
    put(&client, "app/newer", "now").await;
    put(&client, "app-billing/newer", "now").await;
    cli.stdout_of(&["snapshot", "restore", "-e", ENVIRONMENT, "--prefix", "app", "--delete-newer", "--yes"]);
    let read = |path: &str| cli.code_and_output(&["get", path, "-e", ENVIRONMENT]);
    assert_eq!(read("app/key"), (Some(0), "then".into()));
    assert_eq!(read("app/newer").0, Some(6), "it did not exist when the snapshot was saved");
    for path in ["app", "app2/key", "app-billing/stripe", "app-billing/newer"] {
        assert_eq!(read(path), (Some(0), "now".into()), "{path} is outside the folder");
    }
}
