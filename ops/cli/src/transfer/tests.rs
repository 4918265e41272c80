//! Documents as people write them, and as they come back.

use proptest::prelude::*;
use proto_text::samples::variants;
use serde_json::json;

use super::*;
use crate::{documents::text, value::plain};

fn read(form: FileFormat, text: &str) -> Contents {
    form.parse(text).unwrap_or_else(|failure| panic!("{text}: {failure}"))
}

fn refused(form: FileFormat, text: &str) -> String {
    form.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string()
}

/// Names and the texts of their values.
fn texts(form: FileFormat, text: &str) -> Vec<(String, String)> {
    let entries = read(form, text).entries.into_iter();
    entries.map(|(name, plain)| (name, String::from_utf8(plain.raw().to_vec()).unwrap())).collect()
}

#[test]
fn the_form_is_guessed_from_the_name() {
    let table = [
        (".env", Some(FileFormat::Dotenv)),
        ("app/.env.local", Some(FileFormat::Dotenv)),
        ("prod.env", Some(FileFormat::Dotenv)),
        ("SECRETS.JSON", Some(FileFormat::Json)),
        ("a.b.yml", Some(FileFormat::Yaml)),
        ("passwords.csv", Some(FileFormat::Csv)),
        ("secrets", None),
        ("-", None),
    ];
    for (path, form) in table {
        assert_eq!(FileFormat::from_path(path), form, "{path}");
    }
}

#[test]
fn a_value_is_what_was_typed() {
    let words = [
        "1.10",
        "+15551234567",
        "0x1F",
        "81111e1",
        "123456789012345678901234567890",
        "007",
        "no",
        "True",
        "2024-01-05",
        "12:30:45",
        "1_000",
        "-0",
        ".5",
        "${X}",
        "$HOME",
        "a#b",
    ];
    for word in words {
        let expected = [("A".to_owned(), word.to_owned())];
        assert_eq!(texts(FileFormat::Yaml, &format!("A: {word}\n")), expected);
        assert_eq!(texts(FileFormat::Dotenv, &format!("A={word}\n")), expected);
        assert_eq!(texts(FileFormat::Docker, &format!("A={word}\n")), expected);
    }
    for number in ["1.10", "81111e1", "123456789012345678901234567890", "-0", "1E400"] {
        assert_eq!(texts(FileFormat::Json, &format!("{{\"A\": {number}}}")), [("A".to_owned(), number.to_owned())]);
    }
}

#[test]
fn a_document_is_the_same_however_it_was_written_again() {
    let documents = [
        (FileFormat::Dotenv, "# the shop\nexport HOST=db.example\nPASSWORD='pä$$ # 1'\nRATE=1.10\nEMPTY=\n"),
        (FileFormat::Docker, "# the shop\nHOST=db.example\nRATE=1.10\n"),
        (
            FileFormat::Json,
            "{\n\"HOST\": \"db.example\",\n\"PASSWORD\": \"pä$$ # 1\",\n\"RATE\": 1.10,\n\"login\": {\"port\": 5432}\n}\n",
        ),
        (
            FileFormat::Yaml,
            "# the shop\nHOST: db.example\nPASSWORD: 'pä$$ # 1'\nRATE: 1.10\nlogin:\n  port: 5432\nlist:\n- a\n- b\n",
        ),
    ];
    for (form, text) in documents {
        let expected = read(form, text).entries;
        // Docker takes blanks at the end for a part of the value.
        let means_blanks = |bytes: &[u8]| form == FileFormat::Docker && text::decode(bytes).unwrap().contains("  ");
        for bytes in variants(text).into_iter().filter(|bytes| !means_blanks(bytes)) {
            let saved = text::decode(&bytes).unwrap();
            assert!(read(form, &saved).entries == expected, "{:?}", saved.as_str());
        }
    }
}

#[test]
fn an_empty_value_is_empty_and_null_is_refused() {
    for (form, text) in [
        (FileFormat::Yaml, "A:\n"),
        (FileFormat::Yaml, "A: ''\n"),
        (FileFormat::Json, "{\"A\": \"\"}"),
        (FileFormat::Dotenv, "A= # ask\n"),
    ] {
        assert_eq!(texts(form, text), [("A".to_owned(), String::new())], "{text}");
    }
    for (form, text) in [(FileFormat::Yaml, "A: null\n"), (FileFormat::Yaml, "A: ~\n"), (FileFormat::Json, "{\"A\": null}")] {
        assert!(refused(form, text).contains("A: null is not a value"), "{text}");
    }
}

#[test]
fn nested_objects_become_structured_values() {
    let json = read(FileFormat::Json, r#"{ "API_KEY": "k", "PORT": 5432, "db": { "user": "ana", "port": 1.10 } }"#).entries;
    assert_eq!(json[1].1.raw().as_slice(), b"5432");
    assert_eq!(json[2].1.field_names(), ["port", "user"]);
    assert_eq!(json[2].1.field("port").unwrap().as_slice(), b"1.10");
    let yaml = read(FileFormat::Yaml, "API_KEY: k\nPORT: 5432\ndb:\n  user: ana\n  port: 1.10\n").entries;
    assert!(yaml == json);
}

#[test]
fn surprising_interpretations_of_a_file_cause_warnings() {
    let warnings = |form, text: &str| [read(form, text).placeholders, read(form, text).warnings].concat().join("\n");
    assert!(warnings(FileFormat::Dotenv, "A=1 # x\nB=2 # y\n").contains("on lines 1 and 2 is a comment"));
    assert!(warnings(FileFormat::Yaml, "A: 1 # x\n").contains("on line 1 is a comment"));
    assert!(warnings(FileFormat::Dotenv, "A=postgres://${USER}@db\n").contains("line 1 has a reference"));
    for (form, text) in [
        (FileFormat::Yaml, "A: ${X}\n"),
        (FileFormat::Yaml, "A: <%= ENV['X'] %>\n"),
        (FileFormat::Json, r#"{"A":"{{ x }}"}"#),
        (FileFormat::Docker, "A=op://a/b/c\n"),
        (FileFormat::Csv, "A,${X}\n"),
    ] {
        assert!(warnings(form, text).contains("line 1 has a reference"), "{text}");
    }
    assert!(warnings(FileFormat::Yaml, "A: [a, b]\n").contains("list"));
    assert!(warnings(FileFormat::Dotenv, "A=\"x \\\ny\"\n").contains("line 1 ends with a backslash, which joins it"));
    assert_eq!(warnings(FileFormat::Dotenv, "# x\nA='1' # y\nB=\n"), "");
}

#[test]
fn a_text_that_yaml_takes_for_more_is_refused() {
    for text in
        ["PASSWORD: [hunter2]", "PASSWORD: {hunter2}", "PASSWORD: {{ hunter2 }}", "PASSWORD: &hunter2", "PASSWORD: !hunter2"]
    {
        let message = refused(FileFormat::Yaml, text);
        assert!(message.contains("quotes") && !message.contains("hunter2"), "{message}");
    }
    assert_eq!(texts(FileFormat::Yaml, "A: [1]\nB:\n- x\n"), [("A".into(), "[1]".into()), ("B".into(), "[\"x\"]".into())]);
    assert!(refused(FileFormat::Yaml, "PASSWORD:hunter2\n").contains("space after the colon"));
}

#[test]
fn the_data_of_a_kubernetes_secret_are_the_secrets() {
    let text = "apiVersion: v1\nkind: Secret\nmetadata: {name: orders}\ntype: Opaque\n\
                data:\n  A: aHVudGVyMg==\n  tls.crt: /w==\n  C: bw==\nstringData:\n  B: 1.10\n  C: new\n";
    let contents = read(FileFormat::Yaml, text);
    let expected = [
        ("A", Plain::bytes("hunter2")),
        ("tls.crt", Plain::bytes([255])),
        ("C", Plain::bytes("new")),
        ("B", Plain::bytes("1.10")),
    ];
    assert!(contents.entries == expected.map(|(name, plain)| (name.to_owned(), plain)));
    assert!(contents.warnings[0].contains("metadata"));
    assert!(refused(FileFormat::Yaml, &text.replace("stringData", "stringdata")).contains("did you mean stringData"));
    assert!(refused(FileFormat::Yaml, &text.replace("bw==", "plain!")).contains("C is not base64"));
    assert!(refused(FileFormat::Yaml, "apiVersion: v1\nkind: ConfigMap\ndata: {A: x}\n").contains("only a Secret"));
}

#[test]
fn bad_documents_name_the_line_and_no_value() {
    for (form, text, named) in [
        (FileFormat::Json, "{\n\"a\": \"hunter2\",\n\"a\": \"hunter2\" }", "line 3, column 1: a is already defined on line 2"),
        (FileFormat::Json, "{\n\"a\": hunter2 }", "line 2"),
        (FileFormat::Json, "[\"hunter2\"]", "line 1"),
        (FileFormat::Yaml, "a: hunter2\na: hunter2\n", "line 2, column 1: a is already defined on line 1"),
        (FileFormat::Yaml, "- hunter2\n", "line 1"),
        (FileFormat::Dotenv, "a\n", "line 1"),
        (FileFormat::Json, "```json\n{}\n```\n", "```"),
        (FileFormat::Dotenv, "a='{' # holdfast: fields\n", "line 1: a is marked"),
    ] {
        let message = refused(form, text);
        assert!(message.contains(named) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn a_form_that_cannot_hold_a_value_names_it_and_the_way_on() {
    let cases = [
        (FileFormat::Docker, "key", Plain::bytes("a\nb")),
        (FileFormat::Dotenv, "key", Plain::bytes([255])),
        (FileFormat::Dotenv, "key", Plain::bytes("a\0")),
        (FileFormat::Dotenv, "a@b", Plain::bytes("a")),
        (FileFormat::Json, "key", plain(&json!({ "$base64": "x", "y": 1 }))),
    ];
    for (form, name, value) in &cases[..4] {
        let failure = form.format(&[((*name).to_owned(), value.clone())]).err().unwrap().to_string();
        assert!(failure.contains(name) && failure.contains("--format json"), "{failure}");
    }
    assert!(cases[4].0.format(&[("key".into(), cases[4].2.clone())]).is_ok());
    let fields = Plain::Fields([("$base64".to_owned(), "\"x\"".to_owned().into())].into());
    assert!(FileFormat::Json.format(&[("key".into(), fields)]).err().unwrap().to_string().contains("dotenv"));
    let document = FileFormat::Dotenv.format(&[("db/key".into(), Plain::bytes("${X}"))]).ok().unwrap();
    assert!(document.warnings.concat().contains("--variables"), "{:?}", document.warnings);
    assert_eq!(document.misread, ["db/key"]);
}

#[test]
fn numbers_that_programs_read_otherwise_are_named() {
    let warnings = |text: &str| FileFormat::Json.format(&read(FileFormat::Json, text).entries).ok().unwrap().warnings.join("\n");
    for number in ["12345678901234567890", "1.10", "[{\"x\": 9007199254740993}]"] {
        assert!(warnings(&format!("{{\"db\": {{\"id\": {number}}}}}")).contains("fields of db"), "{number}");
    }
    assert_eq!(warnings(r#"{"db": {"port": 5432, "rate": 0.1, "on": true, "id": "1.10"}, "top": 1.10}"#), "");
}

#[test]
fn a_few_of_many_are_named() {
    assert_eq!(join_truncated(&[1]), "1");
    assert_eq!(join_truncated(&["a", "b", "c"]), "a, b and c");
    assert_eq!(join_truncated(&[1, 2, 3, 4, 5, 6, 7]), "1, 2, 3, 4, 5 and 2 more");
}

fn any_plain() -> impl Strategy<Value = Plain> {
    let text = "(?s).{0,30}".prop_map(Plain::bytes);
    let bytes = proptest::collection::vec(any::<u8>(), 0..30).prop_map(Plain::bytes);
    prop_oneof![text, bytes, fields()]
}

fn fields() -> impl Strategy<Value = Plain> {
    let json = prop_oneof![
        "(?s).{0,20}".prop_map(|text| json!(text).to_string()),
        "-?(0|[1-9][0-9]{0,40})(\\.[0-9]{1,30})?",
        Just("null".to_owned()),
        Just("{\"a\":[1,true]}".to_owned()),
    ];
    let fields = proptest::collection::btree_map("[a-z$]{1,8}", json, 1..4);
    fields.prop_map(|fields| Plain::Fields(fields.into_iter().map(|(name, json)| (name, json.into())).collect()))
}

fn comes_back(form: FileFormat, entries: Vec<(String, Plain)>) -> Result<(), TestCaseError> {
    let written = form.format(&entries).map_err(|failure| TestCaseError::fail(failure.to_string()))?;
    let read = form.parse(&written.text).map_err(|failure| TestCaseError::fail(format!("{failure}\n{}", *written.text)))?;
    prop_assert!(read.entries == entries, "{}", *written.text);
    Ok(())
}

proptest! {
    #[test]
    fn what_json_and_yaml_export_they_import(
        entries in proptest::collection::btree_map("[a-z/]{1,12}", any_plain(), 1..6),
        form in prop_oneof![Just(FileFormat::Json), Just(FileFormat::Yaml)],
    ) {
        comes_back(form, entries.into_iter().collect())?;
    }

    #[test]
    fn what_dotenv_exports_it_imports(
        entries in proptest::collection::btree_map("[A-Z_]{1,12}", prop_oneof!["(?s)[^\0]{0,30}".prop_map(Plain::bytes), fields()], 0..6),
    ) {
        comes_back(FileFormat::Dotenv, entries.into_iter().collect())?;
    }
}

/// The web UI is tested with the same file. A vector without `secrets` must be refused, and one without `note` must get none.
#[test]
fn the_test_vectors_are_read_as_in_the_web_ui() {
    let vectors: Vec<serde_json::Value> = serde_json::from_str(include_str!("vectors.json")).unwrap();
    for vector in vectors {
        let text = vector["text"].as_str().unwrap();
        let form = if text.starts_with('{') { FileFormat::Json } else { FileFormat::Dotenv };
        let Some(secrets) = vector["secrets"].as_object() else {
            assert!(!form.parse(text).is_ok_and(|mut contents| make_relative(&mut contents.entries).is_ok()), "{text:?}");
            continue;
        };
        let Contents { mut entries, warnings, placeholders } = read(form, text);
        let remarks = [placeholders, warnings].concat();
        make_relative(&mut entries).unwrap();
        assert_eq!(entries, Vec::from_iter(secrets.iter().map(|(name, value)| (name.clone(), plain(value)))), "{text:?}");
        assert!(vector["note"].as_str().map_or(remarks.is_empty(), |note| remarks.concat().contains(note)), "{text:?}");
    }
}
