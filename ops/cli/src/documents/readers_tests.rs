//! What is written, read by the programs that it is for: shells, libraries of Python and Node. A library that this machine lacks is
//! passed over; shells are everywhere.

use std::{collections::BTreeMap, path::Path, process::Command};

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::TestRunner,
};
use serde_json::{Value, json};

use super::{env_lines, node::Node, yaml_writer};

const PYTHON: &str = "import json, sys, dotenv; print(json.dumps(dotenv.dotenv_values(sys.argv[1])))";

/// Names and values, some hard to write, the same at each run.
fn pairs(is_wanted: impl Fn(&str) -> bool) -> BTreeMap<String, String> {
    let mut runner = TestRunner::deterministic();
    let made = (0..400).flat_map(|_| env_lines::tests::values().new_tree(&mut runner).expect("there are values").current());
    let known =
        ["", "no", "0x1F", "-----BEGIN KEY-----\nQUJD\n-----END KEY-----\n", r"C:\new\x", "it's", "a\\", "a\\\\b", "#a", "$(id)"];
    let values = known.map(str::to_owned).into_iter().chain(made).filter(|value| is_wanted(value));
    values.enumerate().map(|(index, value)| (format!("KEY_{index}"), value)).collect()
}

fn dotenv(pairs: &BTreeMap<String, String>) -> String {
    env_lines::all_for_shells(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())))
        .expect("a variable can hold them")
}

fn is_common(value: &str) -> bool {
    env_lines::for_shells("A", value).is_ok_and(|line| line.is_portable)
}

/// What a program prints that is given a file with the text.
fn read_by(program: &str, arguments: &[&str], text: &str) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, text).unwrap();
    let output = Command::new(program).args(arguments).arg(&file).output().unwrap();
    assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Whether the machine has the program with this library.
fn has(program: &str, arguments: &[&str]) -> bool {
    let has = Command::new(program).args(arguments).output().is_ok_and(|output| output.status.success());
    if !has {
        println!("passed over: {program} {}", arguments.join(" "));
    }
    has
}

#[test]
fn shells_read_every_value() {
    let pairs = pairs(|_| true);
    for shell in ["bash", "sh"] {
        let printed = read_by(shell, &["-c", "set -a; . \"$0\"; exec env -0"], &dotenv(&pairs));
        let printed = String::from_utf8(printed).unwrap();
        let variables: BTreeMap<_, _> = printed.split('\0').filter_map(|line| line.split_once('=')).collect();
        for (name, value) in &pairs {
            assert_eq!(variables.get(name.as_str()), Some(&value.as_str()), "{shell}: {name}");
        }
    }
}

#[test]
fn libraries_read_every_value_that_has_no_warning() {
    let node = "const text = require('fs').readFileSync(process.argv[1], 'utf8'); console.log(JSON.stringify(";
    let own = format!("{node}require('util').parseEnv(text)))");
    let library = format!("{node}require('dotenv').parse(text)))");
    let readers = [
        ("python3", ["-c", "import dotenv"], ["-c", PYTHON]),
        ("node", ["-e", "require('util').parseEnv('A=1')"], ["-e", &own]),
        ("node", ["-e", "require('dotenv')"], ["-e", &library]),
    ];
    let pairs = pairs(is_common);
    assert!(pairs.len() > 300, "most values are common: {}", pairs.len());
    for (program, library, reading) in readers {
        if has(program, &library) {
            let read: BTreeMap<String, String> = serde_json::from_slice(&read_by(program, &reading, &dotenv(&pairs))).unwrap();
            for (name, value) in &pairs {
                assert_eq!(read.get(name), Some(value), "{program} {}: {name}", library[1]);
            }
        }
    }
}

#[test]
fn a_library_of_yaml_1_1_reads_texts_as_texts() {
    let words = "no off Yes y ~ null 1_000 12:30:45 2024-01-05 0x1F 0b1 017 1.10 1e5 1.5e+3 .inf = << +1 -1 a:b";
    let mut document: BTreeMap<String, Value> =
        words.split(' ').map(|word| (word.to_owned(), json!([word, { "a": word }]))).collect();
    document.extend(pairs(|_| true).into_iter().map(|(name, value)| (name, value.into())));
    let document = json!(document);
    if has("python3", &["-c", "import yaml"]) {
        let python = "import json, sys, yaml; print(json.dumps(yaml.safe_load(open(sys.argv[1], encoding='utf-8'))))";
        let read = read_by("python3", &["-c", python], &yaml_writer::write(&Node::from(&document)));
        assert!(serde_json::from_slice::<Value>(&read).unwrap() == document);
    }
    let library = "const text = require('fs').readFileSync(process.argv[1], 'utf8'); console.log(JSON.stringify(require('js-yaml').load(text)))";
    if has("node", &["-e", "require('js-yaml')"]) {
        let read = read_by("node", &["-e", library], &yaml_writer::write(&Node::from(&document)));
        assert!(serde_json::from_slice::<Value>(&read).unwrap() == document);
    }
}

#[test]
fn the_example_of_the_project_is_imported_as_a_library_reads_it() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/examples/orders.env");
    let text = std::fs::read_to_string(example).unwrap();
    let (entries, _) = super::dotenv::parse(&text).unwrap_or_else(|error| panic!("{error}"));
    if has("python3", &["-c", "import dotenv"]) {
        let read: BTreeMap<String, String> = serde_json::from_slice(&read_by("python3", &["-c", PYTHON], &text)).unwrap();
        assert_eq!(entries.len(), read.len());
        for entry in entries {
            assert_eq!(read.get(&entry.name), Some(&entry.value), "{}", entry.name);
        }
    }
}
