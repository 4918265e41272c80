//! `holdfast scan --own` finds stored values without reading them.

use crate::command_line::CliFixture;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::wait::until;
use proto::v1;
use proto_client::{Client, Token};
use serde_json::Value;
use storage_crypto::scan_tags::ScanKey;

const SECRETS_FOUND: Option<i32> = Some(11);

/// Runs a command line in the production environment. No argument may contain a space.
fn run(cli: &CliFixture, line: &str) -> (Option<i32>, String) {
    let arguments: Vec<&str> = line.split(' ').chain(["-e", "production"]).collect();
    cli.code_and_output(&arguments)
}

fn succeeds(cli: &CliFixture, line: &str) -> String {
    cli.stdout_of(&line.split(' ').chain(["-e", "production"]).collect::<Vec<_>>())
}

fn write(cli: &CliFixture, name: &str, text: &str) -> String {
    cluster_tests::processes::write_private(cli.file(name), text);
    cli.file(name).display().to_string()
}

/// The line and description of each finding.
fn findings(cli: &CliFixture, line: &str) -> Vec<(u64, String)> {
    let output = cli.command(&line.split(' ').chain(["-e", "production", "-o", "json"]).collect::<Vec<_>>()).output().unwrap();
    assert_eq!(output.status.code(), SECRETS_FOUND, "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let found = |finding: &Value| (finding["line"].as_u64().unwrap(), finding["description"].as_str().unwrap().to_owned());
    report["findings"].as_array().unwrap().iter().map(found).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scan_finds_stored_values_names_them_by_permission_and_raises_alerts() {
    let cli = CliFixture::start(3).await;
    let value_of = |path: &str| succeeds(&cli, &format!("secret get {path} -o raw"));
    let chosen = uuid::Uuid::new_v4().simple().to_string();
    succeeds(&cli, &format!("secret put app/vendor @{}", write(&cli, "vendor", &chosen)));
    for path in ["app/key", "app/rotated", "db/key"] {
        succeeds(&cli, &format!("secret put {path} --generate 32,alnum"));
    }
    let first = value_of("app/rotated");
    succeeds(&cli, "rotate now app/rotated");
    until("the value is rotated", async || value_of("app/rotated") != first).await;
    let key = value_of("app/key");
    let rotated = value_of("app/rotated");
    let out_of_scope = value_of("db/key");
    let encoded = STANDARD.encode(format!("ab:{rotated}"));
    let log = write(&cli, "app.log", &format!("saw id{key}x\nsaw {encoded}\nsaw {chosen}\nsaw {out_of_scope}\n"));

    cli.stdout_of(&["policy", "put", "scanner", "--allow", "production:app/*:scan", "--allow", "production:app/key:list"]);
    let token = cli.stdout_of(&["token", "create", "ci", "--policy", "scanner", "-o", "raw"]);
    let scan = format!("--token-file {} scan --own {log}", write(&cli, "token", &token));
    let named = (1, "Value of production:app/key v1".to_owned());
    let unnamed = |line| (line, "Value of a secret in production that you may not list".to_owned());
    assert_eq!(findings(&cli, &scan), [named.clone(), unnamed(2)]);
    let (code, printed) = run(&cli, &scan);
    assert_eq!(code, SECRETS_FOUND);
    assert!(printed.contains("holdfast rotate now app/key -e production --emergency"), "{printed}");
    assert!(printed.contains("1 of 3 secrets, whose values might be guessable"), "{printed}");
    assert!([key.as_str(), &rotated, "app/rotated"].iter().all(|secret| !printed.contains(secret)), "{printed}");

    let alerts = cli.stdout_of(&["alert", "list", "-o", "json"]);
    assert!(alerts.contains("a scan by ci found the value of app/rotated v2 in production"), "{alerts}");
    let records = cli.stdout_of(&["audit", "query", "--actor", "ci", "-o", "json"]);
    assert!(["scan.export", "scan.report", "scan.leak"].iter().all(|operation| records.contains(operation)), "{records}");
    assert!(!records.contains("secret.read"), "{records}");

    let scanner = cli.cluster.client(Some(0)).await.with_token(&Token::parse(&token).unwrap()).unwrap();
    let other_node = cli.cluster.client(Some(1)).await.with_token(&Token::parse(&token).unwrap()).unwrap();
    a_match_cannot_be_forged_from_the_index(&scanner, &other_node, &key, &chosen).await;

    assert_eq!(run(&cli, &format!("--token-file {} scan consent app/", cli.file("token").display())).0, Some(4));
    succeeds(&cli, "scan consent app/");
    assert!(succeeds(&cli, "scan consent").contains("app/"));
    assert_eq!(findings(&cli, &scan), [named, unnamed(2), unnamed(3)]);
    succeeds(&cli, "scan consent app/ --withdraw");
    assert_eq!(findings(&cli, &format!("scan --own --prefix db/ {log}")), [(4, "Value of production:db/key v1".to_owned())]);

    let request = v1::ExportScanIndexRequest { environment: "production".into(), ..Default::default() };
    let exports = futures::future::join_all((0..100).map(|_| async { scanner.scan().export_index(request.clone()).await })).await;
    assert!(exports.iter().any(|export| export.as_ref().is_err_and(|error| error.message.contains("rate limit for scans"))));
}

/// Any node confirms a match, but only with the proof for an indexed value.
async fn a_match_cannot_be_forged_from_the_index(scanner: &Client, other_node: &Client, indexed: &str, not_indexed: &str) {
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
