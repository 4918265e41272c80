//! What the command line reads from files and from others: exported journals, documents, tickets, packages of a node's files. Its sources are taken as they are: it is no library.

#[allow(dead_code, unreachable_pub, unused_imports)]
#[path = "../../../../ops/cli/src/documents.rs"]
mod documents;
#[allow(dead_code, unused_imports, unreachable_pub)]
#[path = "../../../../ops/cli/src/journal.rs"]
mod journal;
#[allow(dead_code, unreachable_pub)]
#[path = "../../../../ops/cli/src/node_files.rs"]
mod package;
#[allow(dead_code, unreachable_pub)]
#[path = "../../../../ops/cli/src/ticket.rs"]
mod ticket_text;

use crate::input::text;
use journal::bundle::{Header, Writer, verify};
use journal::verify::Verifier;
use package::NodeFiles;
use proto_record::chain;
use ticket_text::Ticket;

pub(super) fn bundle(bytes: &[u8]) {
    let verdict = verify(bytes, |origin| Verifier::new(origin).capture_link(2)).expect("a slice can always be read");
    assert!(verdict.findings.len() <= verdict.findings_total, "findings were made up");
    assert!(verdict.records <= bytes.len() as u64, "records were made up");
    for finding in &verdict.findings {
        assert!(!finding.damage.to_string().is_empty(), "a finding says nothing");
    }
}

pub(super) fn bundles() -> Vec<Vec<u8>> {
    let leaves = super::records::leaves();
    let cluster = [3; 16];
    let bundle = |first: u64, count: usize| {
        let mut link = chain::genesis(&cluster);
        let header = Header::new(&cluster, 1, first, first + count as u64 - 1, Some(&link));
        let mut writer = Writer::new(Vec::new(), &header).expect("a vector takes every byte");
        for (seq, leaf) in (first..).zip(&leaves[..count]) {
            let mut leaf = leaf.clone();
            // Its number stands behind magic, cluster and epoch.
            leaf[24..32].copy_from_slice(&seq.to_be_bytes());
            leaf[32..40].copy_from_slice(&(1_790_000_000_000_000 + seq).to_be_bytes());
            link = chain::next(&link, &leaf);
            writer.push(seq, &leaf, &link).expect("a vector takes every byte");
        }
        writer.finish().expect("a vector takes every byte")
    };
    let whole = bundle(1, 4);
    let cut = whole[..whole.len() - 40].to_vec();
    let mut damaged = whole.clone();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    vec![whole, bundle(7, 2), cut, damaged]
}

pub(super) fn dotenv(bytes: &[u8]) {
    let Ok(text) = documents::text::decode(bytes) else { return };
    drop(documents::env_lines::parse_docker(&text));
    let Ok((entries, _)) = documents::dotenv::parse(&text) else { return };
    let pairs = entries.iter().map(|entry| (entry.name.as_str(), entry.value.as_str()));
    let written = documents::env_lines::all_for_shells(pairs).expect("what was read holds no zero byte");
    let (again, _) = documents::dotenv::parse(&written).unwrap_or_else(|_| panic!("what was written does not read"));
    let pairs = |entries: &[documents::dotenv::Entry]| -> Vec<(String, String)> {
        entries.iter().map(|entry| (entry.name.clone(), entry.value.clone())).collect()
    };
    assert_eq!(pairs(&again), pairs(&entries), "entries change when they are written and read");
}

pub(super) fn dotenvs() -> Vec<Vec<u8>> {
    let texts = [
        "A=1\n",
        "# a remark\nexport DB_URL=\"postgres://a:b@c/d?x=\\\"y\\\"\"\n",
        "A='it is'\nB=\"two\\nlines\"\n\nC= # none\n",
        "KEY='-----BEGIN\r\nx\r\n'\r\nB=`it's`\r\n",
        "\u{feff}A=${B} # x\rB=\"C:\\Tool\"",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// JSON, YAML and TOML: each text is given to all of them.
pub(super) fn trees(bytes: &[u8]) {
    use documents::{json, toml, yaml, yaml_writer};
    let Ok(text) = documents::text::decode(bytes) else { return };
    drop(toml::read(&text));
    if let Ok(node) = json::read(&text) {
        let again = json::read(&node.pretty_json()).unwrap_or_else(|_| panic!("what was written does not read"));
        assert!(again.json() == node.json(), "a document changes when it is written and read as JSON");
    }
    if let Ok((node, _)) = yaml::read(&text) {
        let (again, _) = yaml::read(&yaml_writer::write(&node)).unwrap_or_else(|_| panic!("what was written does not read"));
        assert!(again.json() == node.json(), "a document changes when it is written and read as YAML");
    }
}

pub(super) fn tree_texts() -> Vec<Vec<u8>> {
    let texts = [
        "{\"a\": [1.10, null, true, {\"b\": \"\\ud83d\\ude00\"}]}",
        "base: &base {host: a, port: 0x1F}\nmain:\n  <<: *base # merged\n  key: |\n    one\n    two\n",
        "rules:\n- environment: a\n  path: 'b/*'\n  capabilities: [read]\n  when:\n    mfa: true\n",
        "a: !!binary aGk=\nb: \"\\x41\\t\"\nc: >-\n  folded\n  text\n? d\n: ~\n",
        "addr = ['https://a:1']\nwhen = 2024-01-05\n[table]\nnumber = 1_000\n",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

pub(super) fn ticket(bytes: &[u8]) {
    let Ok(ticket) = Ticket::parse(text(bytes)) else { return };
    let again = Ticket::parse(&ticket.encode()).unwrap_or_else(|_| panic!("what was written does not read"));
    assert!(again.addresses == ticket.addresses && again.token == ticket.token, "a ticket changes when it is written and read");
}

pub(super) fn tickets() -> Vec<Vec<u8>> {
    let ticket = |server_name: Option<&str>| Ticket {
        addresses: vec!["https://10.0.0.1:7100".to_owned(), "https://[::1]:7100".to_owned()],
        server_name: server_name.map(str::to_owned),
        authority: "-----BEGIN CERTIFICATE-----".to_owned(),
        token: "hfw_0123".to_owned().into(),
        auto_promote: false,
        has_setup_code: false,
        has_public_certificate: false,
    };
    [None, Some("holdfast")].map(|name| ticket(name).encode().as_bytes().to_vec()).into()
}

pub(super) fn node_files(bytes: &[u8]) {
    let Ok(files) = NodeFiles::parse(bytes) else { return };
    let packed = files.pack();
    let again = NodeFiles::parse(&packed).unwrap_or_else(|_| panic!("what was packed does not read"));
    assert!(*again.pack() == *packed, "files change when they are packed and read");
}

pub(super) fn packages() -> Vec<Vec<u8>> {
    let file = |name: &str| [&[name.len() as u8][..], name.as_bytes(), &[0, 0, 0, 1, b'x']].concat();
    let names = ["holdfast.toml", "tls/ca.pem", "tls/peer.pem", "tls/peer.key", "tls/client.pem", "tls/client.key", "seal.json"];
    let package = |names: &[&str]| {
        let files: Vec<u8> = names.iter().flat_map(|name| file(name)).collect();
        [b"HFN1", &[names.len() as u8][..], &files].concat()
    };
    vec![package(&names), package(&names[..6]), package(&names[..2])]
}
