//! The code in the guide to the Rust client compiles and works.

#[allow(dead_code, reason = "`main` belongs to the example")]
#[path = "../../../proto/client/examples/guide.rs"]
mod guide;

use crate::command_line::CliFixture;

#[test]
fn every_block_of_the_guide_is_a_part_of_the_example() {
    let page = include_str!("../../../ops/docs/use/rust-client.md");
    let source = include_str!("../../../proto/client/examples/guide.rs");
    let blocks: Vec<_> = page.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
    assert!(blocks.len() > 4, "{} blocks", blocks.len());
    for block in blocks {
        assert!(source.contains(block), "{block}");
    }
}

#[test]
fn the_example_builds_no_message_as_a_complete_literal() {
    let source = include_str!("../../../proto/client/examples/guide.rs");
    let is_literal = |rest: &&str| rest.trim_start_matches(char::is_alphanumeric).starts_with(" {");
    assert_eq!(source.split("v1::").filter(is_literal).count(), source.matches("..Default::default()").count());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_logs_in_reads_writes_and_watches() {
    let cli = CliFixture::start(1).await;
    cli.stdout_of(&["policy", "put", "guide", "--allow", "development:guide/*:read,list,create,update"]);
    let machine: serde_json::Value =
        serde_json::from_str(&cli.stdout_of(&["machine", "create", "guide", "--policy", "guide", "-o", "json"])).unwrap();
    let secret_id_file = cli.file("secret-id").display().to_string();
    cli.stdout_of(&["machine", "secret-id", "create", "guide", "--out", &secret_id_file]);
    let address = format!("https://{}", cli.cluster.client_address(0).trim_start_matches("https://"));
    let ca_file = cli.cluster.kit().join("ca.pem").display().to_string();

    let mut out = Vec::new();
    guide::tour(&[address, ca_file, machine["role_id"].as_str().unwrap().to_owned(), secret_id_file], &mut out).await.unwrap();
    assert_eq!(String::from_utf8(out).unwrap(), "missing: true\nport: 5432\nstale write refused: true\nchanged: guide/login\n");
}
