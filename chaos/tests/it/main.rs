//! Tests of the command line. `cluster-tests/drills/chaos-smoke.sh` tests a complete run.

#![allow(clippy::unwrap_used)]

use std::{
    path::Path,
    process::{Command, Output},
};

use chaos_history::{Call, Expect, Operation, Outcome, to_json_line};
use uuid::Uuid;

fn chaos<const N: usize>(arguments: [&str; N]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_holdfast-chaos")).args(arguments).output().unwrap()
}

fn output_text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn put(at: u64, version: u64) -> Operation {
    Operation {
        client: 1,
        request: Uuid::from_u128(at.into()),
        record: None,
        called_ns: at,
        returned_ns: at + 5,
        key: "k".into(),
        call: Call::Put { value: format!("w{at}"), expect: Expect::Anything },
        outcome: Outcome::Written { version },
        message: String::new(),
    }
}

fn check(directory: &Path, text: &str) -> (Option<i32>, String) {
    let path = directory.join("history.jsonl");
    std::fs::write(&path, text).unwrap();
    let output = chaos(["check", path.to_str().unwrap()]);
    (output.status.code(), output_text(&output))
}

#[test]
fn a_history_is_checked_without_a_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let line = |operation: &Operation| to_json_line(operation) + "\n";
    let good = line(&put(10, 1)) + &line(&put(20, 2));
    let (code, text) = check(directory.path(), &good);
    assert_eq!(code, Some(0), "{text}");
    let (code, text) = check(directory.path(), &(good.clone() + &line(&put(30, 2))));
    assert_eq!(code, Some(1), "{text}");
    assert!(text.contains("VIOLATED") && text.contains("two requests were both acknowledged as v2"), "{text}");
    for empty in ["", "\n\n"] {
        let (code, text) = check(directory.path(), empty);
        assert_eq!(code, Some(2), "{text}");
        assert!(text.contains("contains no operations") && text.contains("pass the history.jsonl"), "{text}");
    }
    let (code, text) = check(directory.path(), &good[..good.len() - 9]);
    assert_eq!(code, Some(2), "{text}");
    assert!(text.contains("line 2"), "{text}");
}

#[test]
fn attaching_requires_confirming_that_the_cluster_is_not_production() {
    let refused = chaos(["run", "staging", "--attach", "client.toml"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(output_text(&refused).contains("--i-know-this-is-not-production"), "{}", output_text(&refused));
}

#[test]
fn an_unknown_plan_is_rejected_with_the_list_of_plans() {
    let refused = chaos(["run", "no-such-plan"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(output_text(&refused).contains("smoke, everything"), "{}", output_text(&refused));
}

#[test]
fn the_list_of_plans_names_every_fault_and_what_it_needs() {
    let text = output_text(&chaos(["plans"]));
    for word in ["everything:", "power-cut-all", "isolate-one-way", "needs root, ip and /dev/net/tun", "only a cluster"] {
        assert!(text.contains(word), "{word}: {text}");
    }
}
