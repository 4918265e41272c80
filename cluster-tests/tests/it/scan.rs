//! `holdfast scan --own` finds stored values without reading them.

use crate::command_line::Desk;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::waiting::until;
use proto::v1;
use proto_client::{Client, Token};
use serde_json::Value;
use storage_crypto::scan_tags::ScanKey;

const SECRETS_FOUND: Option<i32> = Some(11);

/// Runs a command line in production. No argument contains a space.
fn run(desk: &Desk, line: &str) -> (Option<i32>, String) {
    let arguments: Vec<&str> = line.split(' ').chain(["-e", "production"]).collect();
    desk.exits(&arguments)
}

fn says(desk: &Desk, line: &str) -> String {
    desk.says(&line.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
}

fn write(desk: &Desk, name: &str, text: &str) -> String {
    std::fs::write(desk.file(name), text).unwrap();
    desk.file(name).display().to_string()
}

/// The line and description of each finding.
fn findings(desk: &Desk, line: &str) -> Vec<(u64, String)> {
    let output = desk.command(&line.split(' ').chain(["-e", "production", "-o", "json"]).collect::<Vec<_>>()).output().unwrap();
    assert_eq!(output.status.code(), SECRETS_FOUND, "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let found = |finding: &Value| (finding["line"].as_u64().unwrap(), finding["description"].as_str().unwrap().to_owned());
    report["findings"].as_array().unwrap().iter().map(found).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_finds_stored_values_names_them_by_permission_and_raises_alerts() {
    let desk = Desk::start(3).await;
    let value_of = |path: &str| says(&desk, &format!("secret get {path} -o raw"));
    let chosen = uuid::Uuid::new_v4().simple().to_string();
    says(&desk, &format!("secret put app/vendor @{}", write(&desk, "vendor", &chosen)));
    for path in ["app/key", "app/rotated", "db/key"] {
        says(&desk, &format!("secret put {path} --generate 32,alnum"));
    }
    let first = value_of("app/rotated");
    says(&desk, "rotate now app/rotated");
    until("the value is rotated", async || value_of("app/rotated") != first).await;
    let key = value_of("app/key");
    let rotated = value_of("app/rotated");
    let elsewhere = value_of("db/key");
    let encoded = STANDARD.encode(format!("ab:{rotated}"));
    let log = write(&desk, "app.log", &format!("saw id{key}x\nsaw {encoded}\nsaw {chosen}\nsaw {elsewhere}\n"));

    desk.says(&["policy", "put", "scanner", "--allow", "production:app/*:scan", "--allow", "production:app/key:list"]);
    let token = desk.says(&["token", "create", "ci", "--policy", "scanner", "-o", "raw"]);
    let scan = format!("--token-file {} scan --own {log}", write(&desk, "token", &token));
    let named = (1, "Value of production:app/key v1".to_owned());
    let unnamed = |line| (line, "Value of a secret in production that you may not list".to_owned());
    assert_eq!(findings(&desk, &scan), [named.clone(), unnamed(2)]);
    let (code, said) = run(&desk, &scan);
    assert_eq!(code, SECRETS_FOUND);
    assert!(said.contains("holdfast rotate now app/key -e production --emergency"), "{said}");
    assert!(said.contains("1 of 3 secrets, whose values might be guessable"), "{said}");
    assert!([key.as_str(), &rotated, "app/rotated"].iter().all(|secret| !said.contains(secret)), "{said}");

    let alerts = desk.says(&["alert", "list", "-o", "json"]);
    assert!(alerts.contains("a scan by ci found the value of app/rotated v2 in production"), "{alerts}");
    let records = desk.says(&["audit", "query", "--actor", "ci", "-o", "json"]);
    assert!(["scan.export", "scan.report", "scan.leak"].iter().all(|operation| records.contains(operation)), "{records}");
    assert!(!records.contains("secret.read"), "{records}");

    let scanner = desk.cluster.client(Some(0)).await.with_token(&Token::parse(&token).unwrap()).unwrap();
    let other_node = desk.cluster.client(Some(1)).await.with_token(&Token::parse(&token).unwrap()).unwrap();
    the_index_alone_proves_nothing(&scanner, &other_node, &key, &chosen).await;

    assert_eq!(run(&desk, &format!("--token-file {} scan consent app/", desk.file("token").display())).0, Some(4));
    says(&desk, "scan consent app/");
    assert!(says(&desk, "scan consent").contains("app/"));
    assert_eq!(findings(&desk, &scan), [named, unnamed(2), unnamed(3)]);
    says(&desk, "scan consent app/ --withdraw");
    assert_eq!(findings(&desk, &format!("scan --own --prefix db/ {log}")), [(4, "Value of production:db/key v1".to_owned())]);

    let request = v1::ExportScanIndexRequest { environment: "production".into(), ..Default::default() };
    let exports = futures::future::join_all((0..100).map(|_| async { scanner.scan().export_index(request.clone()).await })).await;
    assert!(exports.iter().any(|export| export.as_ref().is_err_and(|error| error.message.contains("rate limit for scans"))));
}

/// Only the proof of an indexed value is confirmed, by any node.
async fn the_index_alone_proves_nothing(scanner: &Client, other_node: &Client, indexed: &str, not_indexed: &str) {
    let request = v1::ExportScanIndexRequest { environment: "production".into(), ..Default::default() };
    let index = scanner.scan().export_index(request.clone()).await.unwrap();
    let again = scanner.scan().export_index(request).await.unwrap();
    assert!(again.key != index.key && again.entries.iter().all(|entry| index.entries.iter().all(|old| old.tag != entry.tag)));
    assert_eq!((index.indexed, index.without_consent, index.unsuitable), (2, 1, 0));
    let key = ScanKey(index.key[..].try_into().unwrap());
    let confirmed = async |proof: &dyn Fn(&v1::ScanIndexEntry) -> Vec<u8>| {
        let matches =
            index.entries.iter().map(|entry| v1::ScanMatch { handle: entry.handle.clone(), proof: proof(entry).into() });
        let request = v1::ReportScanMatchesRequest {
            environment: "production".into(),
            export_id: index.export_id.clone(),
            matches: matches.collect(),
            ..Default::default()
        };
        other_node.scan().report_matches(request).await.unwrap().verdicts.iter().filter(|verdict| verdict.confirmed).count()
    };
    assert_eq!(confirmed(&|entry| entry.tag.to_vec()).await, 0);
    assert_eq!(confirmed(&|_| key.proof(not_indexed.as_bytes()).to_vec()).await, 0);
    assert_eq!(confirmed(&|_| key.proof(indexed.as_bytes()).to_vec()).await, 1);
}
