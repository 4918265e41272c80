//! Hints for misspelled names, invisible characters, and files that are not valid TOML or PEM.

use proto_text::{character_hint, describe_invisible, expand_home, find_invisible, nearest, pem::describe_error, toml_hint};
use rustls_pki_types::{PrivateKeyDer, pem::PemObject};
use std::path::Path;

#[test]
fn a_misspelled_name_suggests_the_known_one() {
    let known = ["environment", "path", "capabilities", "deny", "when"];
    for (written, meant) in [("enviroment", "environment"), ("Path", "path"), ("capabilites", "capabilities"), ("denied", "deny")]
    {
        assert_eq!(nearest(written, known), Some(meant), "{written}");
    }
    assert_eq!(nearest("owner", known), None);
    assert_eq!(nearest("token-age", ["mfa", "token_age"]), Some("token_age"));
}

#[test]
fn a_tilde_is_the_home_directory() {
    let home = std::env::home_dir().unwrap();
    assert_eq!(expand_home(Path::new("~/keys/a.pem")), home.join("keys/a.pem"));
    assert_eq!(expand_home(Path::new("~")), home);
    for path in ["~ana/a", "a/~/b", "/~/a", "./~/a"] {
        assert_eq!(expand_home(Path::new(path)), Path::new(path));
    }
}

#[test]
fn invisible_characters_are_found() {
    for text in ["a\u{200b}", "a\u{a0}", "\u{feff}a", "a\u{2060}b", "\u{1b}[32ma", "a\0", "a\r", "a\rb", "a ", "\ta", " "] {
        assert!(find_invisible(text).is_some(), "{text:?}");
    }
    // The joiner belongs to emoji and to scripts.
    for text in ["", "p@ss w0rd", "grüß\tdich\r\n", "日本", "👩\u{200d}🔧", "one \n two"] {
        assert_eq!(find_invisible(text), None, "{text:?}");
    }
    assert_eq!(describe_invisible('\u{200b}'), "U+200B");
    assert!(describe_invisible('\r').contains("Windows"));
}

#[test]
fn typographic_quotes_and_invisible_characters_get_a_hint() {
    assert!(character_hint("“a”").unwrap().contains("typographic"));
    assert!(character_hint("\u{a0}a").unwrap().contains("invisible character"));
    for text in ["", "\"a\"", " a", "\r\n", "é"] {
        assert_eq!(character_hint(text), None, "{text:?}");
    }
}

#[test]
fn toml_hints_do_not_repeat_the_parser_message() {
    for (parser_message, here, ours) in [
        ("duplicate key", "a", "twice"),
        ("unexpected leading zero, expected nothing", "01", "begin with 0"),
        ("invalid float, expected nothing", "info", "put strings in quotes"),
        ("string values must be quoted, expected literal string", "“a”", "typographic"),
        ("missing escaped value, expected `b`", "P", "backslash"),
    ] {
        assert!(
            toml_hint(parser_message, here).contains(ours) && !toml_hint(parser_message, here).contains("expected"),
            "{parser_message}"
        );
    }
}

#[test]
fn pem_errors_name_the_problem_without_quoting_the_key() {
    let valid = "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIA==\n-----END PRIVATE KEY-----\n";
    for (text, named) in [
        (valid.replace('\n', ""), "line breaks"),
        (valid.replacen("KEY-----\n", "KEY-----", 1), "line breaks"),
        (valid.replace("MC4C", "M!4C"), "damaged"),
        (valid.replace("PRIVATE", "ENCRYPTED PRIVATE"), "password"),
        (String::new(), "the file contains none"),
    ] {
        let error = PrivateKeyDer::from_pem_slice(text.as_bytes()).unwrap_err();
        assert!(describe_error(&error).contains(named), "{text}: {}", describe_error(&error));
    }
    assert!(PrivateKeyDer::from_pem_slice(valid.as_bytes()).is_ok());
}
