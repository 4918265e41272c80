//! Documents as people write them, and as they come back.

use proptest::prelude::*;
use proto_text::samples::rewritten;
use serde_json::json;

use super::*;
use crate::{documents::text, value::plain};

fn read(form: Form, text: &str) -> Contents {
    form.parse(text).unwrap_or_else(|failure| panic!("{text}: {failure}"))
}

fn refused(form: Form, text: &str) -> String {
    form.parse(text).err().unwrap_or_else(|| panic!("{text} was read")).to_string()
}

/// Names and the texts of their values.
fn texts(form: Form, text: &str) -> Vec<(String, String)> {
    let entries = read(form, text).entries.into_iter();
    entries.map(|(name, plain)| (name, String::from_utf8(plain.raw().to_vec()).unwrap())).collect()
}

#[test]
fn the_form_is_guessed_from_the_name() {
    let table = [
        (".env", Some(Form::Dotenv)),
        ("app/.env.local", Some(Form::Dotenv)),
        ("prod.env", Some(Form::Dotenv)),
        ("SECRETS.JSON", Some(Form::Json)),
        ("a.b.yml", Some(Form::Yaml)),
        ("passwords.csv", Some(Form::Csv)),
        ("secrets", None),
        ("-", None),
    ];
    for (path, form) in table {
        assert_eq!(Form::of_file(path), form, "{path}");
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
        assert_eq!(texts(Form::Yaml, &format!("A: {word}\n")), expected);
        assert_eq!(texts(Form::Dotenv, &format!("A={word}\n")), expected);
        assert_eq!(texts(Form::Docker, &format!("A={word}\n")), expected);
    }
    for number in ["1.10", "81111e1", "123456789012345678901234567890", "-0", "1E400"] {
        assert_eq!(texts(Form::Json, &format!("{{\"A\": {number}}}")), [("A".to_owned(), number.to_owned())]);
    }
}

#[test]
fn a_document_is_the_same_however_it_was_written_again() {
    let documents = [
        (Form::Dotenv, "# the shop\nexport HOST=db.example\nPASSWORD='pä$$ # 1'\nRATE=1.10\nEMPTY=\n"),
        (Form::Docker, "# the shop\nHOST=db.example\nRATE=1.10\n"),
        (
            Form::Json,
            "{\n\"HOST\": \"db.example\",\n\"PASSWORD\": \"pä$$ # 1\",\n\"RATE\": 1.10,\n\"login\": {\"port\": 5432}\n}\n",
        ),
        (Form::Yaml, "# the shop\nHOST: db.example\nPASSWORD: 'pä$$ # 1'\nRATE: 1.10\nlogin:\n  port: 5432\nlist:\n- a\n- b\n"),
    ];
    for (form, text) in documents {
        let expected = read(form, text).entries;
        // Docker takes blanks at the end for a part of the value.
        let means_blanks = |bytes: &[u8]| form == Form::Docker && text::decode(bytes).unwrap().contains("  ");
        for bytes in rewritten(text).into_iter().filter(|bytes| !means_blanks(bytes)) {
            let saved = text::decode(&bytes).unwrap();
            assert!(read(form, &saved).entries == expected, "{:?}", saved.as_str());
        }
    }
}

#[test]
fn an_empty_value_is_empty_and_null_is_refused() {
    for (form, text) in
        [(Form::Yaml, "A:\n"), (Form::Yaml, "A: ''\n"), (Form::Json, "{\"A\": \"\"}"), (Form::Dotenv, "A= # ask\n")]
    {
        assert_eq!(texts(form, text), [("A".to_owned(), String::new())], "{text}");
    }
    for (form, text) in [(Form::Yaml, "A: null\n"), (Form::Yaml, "A: ~\n"), (Form::Json, "{\"A\": null}")] {
        assert!(refused(form, text).contains("A: null is not a value"), "{text}");
    }
}

#[test]
fn nested_objects_become_structured_values() {
    let json = read(Form::Json, r#"{ "API_KEY": "k", "PORT": 5432, "db": { "user": "ana", "port": 1.10 } }"#).entries;
    assert_eq!(json[1].1.raw().as_slice(), b"5432");
    assert_eq!(json[2].1.field_names(), ["port", "user"]);
    assert_eq!(json[2].1.field("port").unwrap().as_slice(), b"1.10");
    let yaml = read(Form::Yaml, "API_KEY: k\nPORT: 5432\ndb:\n  user: ana\n  port: 1.10\n").entries;
    assert!(yaml == json);
}

#[test]
fn what_a_reader_does_with_a_file_is_said() {
    let said = |form, text: &str| read(form, text).remarks.join("\n");
    assert!(said(Form::Dotenv, "A=1 # x\nB=2 # y\n").contains("on lines 1 and 2 is a comment"));
    assert!(said(Form::Yaml, "A: 1 # x\n").contains("on line 1 is a comment"));
    assert!(said(Form::Dotenv, "A=postgres://${USER}@db\n").contains("line 1 is kept as it is"));
    for (form, text) in [
        (Form::Yaml, "A: ${X}\n"),
        (Form::Yaml, "A: <%= ENV['X'] %>\n"),
        (Form::Json, r#"{"A":"{{ x }}"}"#),
        (Form::Docker, "A=op://a/b/c\n"),
        (Form::Csv, "A,${X}\n"),
    ] {
        assert!(said(form, text).contains("line 1 is kept as it is"), "{text}");
    }
    assert!(said(Form::Yaml, "A: [a, b]\n").contains("list"));
    assert!(said(Form::Dotenv, "A=\"x \\\ny\"\n").contains("line 1 ends with a backslash, which joins it"));
    assert_eq!(said(Form::Dotenv, "# x\nA='1' # y\nB=\n"), "");
}

#[test]
fn a_text_that_yaml_takes_for_more_is_refused() {
    for text in
        ["PASSWORD: [hunter2]", "PASSWORD: {hunter2}", "PASSWORD: {{ hunter2 }}", "PASSWORD: &hunter2", "PASSWORD: !hunter2"]
    {
        let said = refused(Form::Yaml, text);
        assert!(said.contains("quotes") && !said.contains("hunter2"), "{said}");
    }
    assert_eq!(texts(Form::Yaml, "A: [1]\nB:\n- x\n"), [("A".into(), "[1]".into()), ("B".into(), "[\"x\"]".into())]);
    assert!(refused(Form::Yaml, "PASSWORD:hunter2\n").contains("space after the colon"));
}

#[test]
fn the_data_of_a_kubernetes_secret_are_the_secrets() {
    let text = "apiVersion: v1\nkind: Secret\nmetadata: {name: orders}\ntype: Opaque\n\
                data:\n  A: aHVudGVyMg==\n  tls.crt: /w==\n  C: bw==\nstringData:\n  B: 1.10\n  C: new\n";
    let contents = read(Form::Yaml, text);
    let expected = [
        ("A", Plain::bytes("hunter2")),
        ("tls.crt", Plain::bytes([255])),
        ("C", Plain::bytes("new")),
        ("B", Plain::bytes("1.10")),
    ];
    assert!(contents.entries == expected.map(|(name, plain)| (name.to_owned(), plain)));
    assert!(contents.remarks[0].contains("metadata"));
    assert!(refused(Form::Yaml, &text.replace("stringData", "stringdata")).contains("did you mean stringData"));
    assert!(refused(Form::Yaml, &text.replace("bw==", "plain!")).contains("C is not base64"));
    assert!(refused(Form::Yaml, "apiVersion: v1\nkind: ConfigMap\ndata: {A: x}\n").contains("only a Secret"));
}

#[test]
fn bad_documents_name_the_line_and_no_value() {
    for (form, text, named) in [
        (Form::Json, "{\n\"a\": \"hunter2\",\n\"a\": \"hunter2\" }", "line 3, column 1: a is already defined on line 2"),
        (Form::Json, "{\n\"a\": hunter2 }", "line 2"),
        (Form::Json, "[\"hunter2\"]", "line 1"),
        (Form::Yaml, "a: hunter2\na: hunter2\n", "line 2, column 1: a is already defined on line 1"),
        (Form::Yaml, "- hunter2\n", "line 1"),
        (Form::Dotenv, "a\n", "line 1"),
        (Form::Json, "```json\n{}\n```\n", "```"),
        (Form::Dotenv, "a='{' # holdfast: fields\n", "line 1: a is marked"),
    ] {
        let said = refused(form, text);
        assert!(said.contains(named) && !said.contains("hunter2"), "{said}");
    }
}

#[test]
fn a_form_that_cannot_hold_a_value_names_it_and_the_way_on() {
    let cases = [
        (Form::Docker, "key", Plain::bytes("a\nb")),
        (Form::Dotenv, "key", Plain::bytes([255])),
        (Form::Dotenv, "key", Plain::bytes("a\0")),
        (Form::Dotenv, "a@b", Plain::bytes("a")),
        (Form::Json, "key", plain(&json!({ "$base64": "x", "y": 1 }))),
    ];
    for (form, name, value) in &cases[..4] {
        let failure = form.format(&[((*name).to_owned(), value.clone())]).err().unwrap().to_string();
        assert!(failure.contains(name) && failure.contains("--format json"), "{failure}");
    }
    assert!(cases[4].0.format(&[("key".into(), cases[4].2.clone())]).is_ok());
    let fields = Plain::Fields([("$base64".to_owned(), "\"x\"".to_owned().into())].into());
    assert!(Form::Json.format(&[("key".into(), fields)]).err().unwrap().to_string().contains("dotenv"));
    let said = Form::Dotenv.format(&[("db/key".into(), Plain::bytes("${X}"))]).ok().unwrap().remarks.join("\n");
    assert!(said.contains("--variables") && said.contains("JSON"), "{said}");
}

#[test]
fn numbers_that_programs_read_otherwise_are_named() {
    let said = |text: &str| Form::Json.format(&read(Form::Json, text).entries).ok().unwrap().remarks.join("\n");
    for number in ["12345678901234567890", "1.10", "[{\"x\": 9007199254740993}]"] {
        assert!(said(&format!("{{\"db\": {{\"id\": {number}}}}}")).contains("fields of db"), "{number}");
    }
    assert_eq!(said(r#"{"db": {"port": 5432, "rate": 0.1, "on": true, "id": "1.10"}, "top": 1.10}"#), "");
}

#[test]
fn a_few_of_many_are_named() {
    assert_eq!(several(&[1]), "1");
    assert_eq!(several(&["a", "b", "c"]), "a, b and c");
    assert_eq!(several(&[1, 2, 3, 4, 5, 6, 7]), "1, 2, 3, 4, 5 and 2 more");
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

fn comes_back(form: Form, entries: Vec<(String, Plain)>) -> Result<(), TestCaseError> {
    let written = form.format(&entries).map_err(|failure| TestCaseError::fail(failure.to_string()))?;
    let read = form.parse(&written.text).map_err(|failure| TestCaseError::fail(format!("{failure}\n{}", *written.text)))?;
    prop_assert!(read.entries == entries, "{}", *written.text);
    Ok(())
}

proptest! {
    #[test]
    fn what_json_and_yaml_export_they_import(
        entries in proptest::collection::btree_map("[a-z/]{1,12}", any_plain(), 1..6),
        form in prop_oneof![Just(Form::Json), Just(Form::Yaml)],
    ) {
        comes_back(form, entries.into_iter().collect())?;
    }

    #[test]
    fn what_dotenv_exports_it_imports(
        entries in proptest::collection::btree_map("[A-Z_]{1,12}", prop_oneof!["(?s)[^\0]{0,30}".prop_map(Plain::bytes), fields()], 0..6),
    ) {
        comes_back(Form::Dotenv, entries.into_iter().collect())?;
    }
}

/// The web UI is tested with the same file. A vector without `secrets` must be refused, and one without `note` must get none.
#[test]
fn the_test_vectors_are_read_as_in_the_web_ui() {
    let vectors: Vec<serde_json::Value> = serde_json::from_str(include_str!("vectors.json")).unwrap();
    for vector in vectors {
        let text = vector["text"].as_str().unwrap();
        let form = if text.starts_with('{') { Form::Json } else { Form::Dotenv };
        let Some(secrets) = vector["secrets"].as_object() else {
            assert!(!form.parse(text).is_ok_and(|mut contents| make_relative(&mut contents.entries).is_ok()), "{text:?}");
            continue;
        };
        let Contents { mut entries, remarks } = read(form, text);
        make_relative(&mut entries).unwrap();
        assert_eq!(entries, Vec::from_iter(secrets.iter().map(|(name, value)| (name.clone(), plain(value)))), "{text:?}");
        assert!(vector["note"].as_str().map_or(remarks.is_empty(), |note| remarks.concat().contains(note)), "{text:?}");
    }
}
