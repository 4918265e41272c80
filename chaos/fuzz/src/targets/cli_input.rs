//! The CLI's parsers: exported journals, documents, tickets and packages of a node's files.
//!
//! The CLI is not a library, so its source files are included with `#[path]`.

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
    assert!(verdict.findings.len() <= verdict.findings_total, "more findings are listed than were counted");
    assert!(verdict.records <= bytes.len() as u64, "more records than bytes");
    for finding in &verdict.findings {
        assert!(!finding.damage.to_string().is_empty(), "a finding has no message");
    }
}

pub(super) fn bundle_seeds() -> Vec<Vec<u8>> {
    let leaves = super::records::leaf_seeds();
    let cluster = [3; 16];
    let bundle = |first: u64, count: usize| {
        let mut link = chain::genesis(&cluster);
        let header = Header::new(&cluster, 1, first, first + count as u64 - 1, Some(&link));
        let mut writer = Writer::new(Vec::new(), &header).expect("a vector is writable");
        for (seq, leaf) in (first..).zip(&leaves[..count]) {
            let mut leaf = leaf.clone();
            // The sequence number and the timestamp follow the magic bytes, the cluster id and the epoch.
            leaf[24..32].copy_from_slice(&seq.to_be_bytes());
            leaf[32..40].copy_from_slice(&(1_790_000_000_000_000 + seq).to_be_bytes());
            link = chain::next(&link, &leaf);
            writer.push(seq, &leaf, &link).expect("a vector is writable");
        }
        writer.finish().expect("a vector is writable")
    };
    let complete = bundle(1, 4);
    let truncated = complete[..complete.len() - 40].to_vec();
    let mut damaged = complete.clone();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    vec![complete, bundle(7, 2), truncated, damaged]
}

pub(super) fn dotenv(bytes: &[u8]) {
    let Ok(text) = documents::text::decode(bytes) else { return };
    drop(documents::env_lines::parse_docker(&text));
    let Ok((entries, _)) = documents::dotenv::parse(&text) else { return };
    let pairs = entries.iter().map(|entry| (entry.name.as_str(), entry.value.as_str()));
    let written = documents::env_lines::all_for_shells(pairs).expect("parsed entries contain no zero byte");
    let (reparsed, _) = documents::dotenv::parse(&written).unwrap_or_else(|_| panic!("the written text does not parse"));
    let pairs = |entries: &[documents::dotenv::Entry]| -> Vec<(String, String)> {
        entries.iter().map(|entry| (entry.name.clone(), entry.value.clone())).collect()
    };
    assert_eq!(pairs(&reparsed), pairs(&entries), "the entries change in a round trip");
}

pub(super) fn dotenv_seeds() -> Vec<Vec<u8>> {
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
pub(super) fn document(bytes: &[u8]) {
    use documents::{json, toml, yaml, yaml_writer};
    let Ok(text) = documents::text::decode(bytes) else { return };
    drop(toml::read(&text));
    if let Ok(node) = json::read(&text) {
        let reparsed = json::read(&node.pretty_json()).unwrap_or_else(|_| panic!("the written text does not parse"));
        assert!(reparsed.json() == node.json(), "a document changes in a JSON round trip");
    }
    if let Ok((node, _)) = yaml::read(&text) {
        let (reparsed, _) = yaml::read(&yaml_writer::write(&node)).unwrap_or_else(|_| panic!("the written text does not parse"));
        assert!(reparsed.json() == node.json(), "a document changes in a YAML round trip");
    }
}

pub(super) fn document_seeds() -> Vec<Vec<u8>> {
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
    let reparsed = Ticket::parse(&ticket.encode()).unwrap_or_else(|_| panic!("the written text does not parse"));
    assert!(reparsed.addresses == ticket.addresses && reparsed.token == ticket.token, "a ticket changes in a round trip");
}

pub(super) fn ticket_seeds() -> Vec<Vec<u8>> {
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
    let reparsed = NodeFiles::parse(&packed).unwrap_or_else(|_| panic!("the packed files do not parse"));
    assert!(*reparsed.pack() == *packed, "the files change in a round trip");
}

pub(super) fn node_file_seeds() -> Vec<Vec<u8>> {
    let file = |name: &str| [&[name.len() as u8][..], name.as_bytes(), &[0, 0, 0, 1, b'x']].concat();
    let names = ["holdfast.toml", "tls/ca.pem", "tls/peer.pem", "tls/peer.key", "tls/client.pem", "tls/client.key", "seal.json"];
    let package = |names: &[&str]| {
        let files: Vec<u8> = names.iter().flat_map(|name| file(name)).collect();
        [b"HFN1", &[names.len() as u8][..], &files].concat()
    };
    vec![package(&names), package(&names[..6]), package(&names[..2])]
}
