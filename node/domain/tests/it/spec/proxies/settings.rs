//! The validation of a proxy's settings.

use super::*;
use node_domain::areas::proxies::{KeyHeader, Origin};
use node_domain::limits;

/// It stands where a user might paste a key by mistake, and no error may repeat it.
const PASTED: &str = "sk-dummy0123456789abcdefghij";

#[track_caller]
fn assert_refused(text: SettingsText<'_>, expected: &str) {
    let message = ProxySettings::parse(&text).expect_err(expected).to_string();
    assert!(message.contains(expected) && !message.contains(PASTED), "{message}");
}

#[test]
fn an_origin_has_one_spelling() {
    for (url, expected) in [
        ("HTTPS://API.Example.test:443/", URL),
        ("https://localhost:8443", "https://localhost:8443"),
        ("https://127.0.0.1:01", "https://127.0.0.1:1"),
        ("https://[0:0::1]", "https://[::1]"),
        ("https://[::1]:8443/", "https://[::1]:8443"),
    ] {
        assert_eq!(Origin::parse(url).unwrap().as_str(), expected);
    }
}

#[test]
fn an_origin_is_https_and_has_only_a_host_and_a_port() {
    let allow = texts(&["GET /*"]);
    for (url, expected) in [
        ("http://api.example.test", "must begin with https://"),
        ("api.example.test", "must begin with https://"),
        ("https:/é/", "must begin with https://"),
        ("https://api.example.test/v1", "--url-variable NAME=/v1"),
        (&format!("https://me:{PASTED}@api.example.test"), "--basic USER"),
        (&format!("https://api.example.test?key={PASTED}"), "query"),
        ("https://api.example.test:0", "port"),
        ("https://api.example.test:65536", "port"),
        ("https://", "host"),
        ("https://*.example.test", "host"),
        ("https://a.test\\.b.test", "host"),
        ("https://bücher.test", "host"),
        ("https://0x7f.1", "host"),
        ("https://a..test", "host"),
    ] {
        assert_refused(SettingsText { url, allow: &allow, ..SettingsText::default() }, expected);
    }
}

#[test]
fn a_header_has_the_exact_text_before_the_key() {
    for (text, name, prefix) in [
        ("", "Authorization", "Bearer "),
        ("x-api-key", "x-api-key", ""),
        ("Authorization:DeepL-Auth-Key ", "Authorization", "DeepL-Auth-Key "),
        ("Authorization: Token token=", "Authorization", "Token token="),
        ("Cookie: session=", "Cookie", "session="),
    ] {
        let header = KeyHeader::parse(text, "").unwrap();
        assert_eq!(header, KeyHeader::Named { name: name.into(), prefix: prefix.into() });
        assert_eq!(KeyHeader::parse(&header.header_text(), header.basic_user()), Ok(header));
    }
    assert_eq!(KeyHeader::parse("", "me@example.test/token").unwrap().name(), "Authorization");
}

#[test]
fn every_other_setting_is_checked() {
    let allow = texts(&["GET /*"]);
    let base = SettingsText { url: URL, allow: &allow, ..SettingsText::default() };
    let long = "A".repeat(limits::PROXY_TEXT_BYTES_MAX + 1);
    for header in ["Host", "content-length", "Transfer_Encoding", "Proxy-Authorization", "X-Forwarded-Host", "Accept-Encoding"] {
        assert_refused(SettingsText { header, ..base }, "cannot carry a key");
    }
    for header in [&format!("Authorization: Bearer {PASTED}"), &format!("X-Key: {PASTED}"), "X-Key: {key}", "X-Key: a\r\nb"] {
        assert_refused(SettingsText { header, ..base }, "Leave out the key");
    }
    assert_refused(SettingsText { header: &format!("Bearer {PASTED}"), ..base }, "NAME: PREFIX");
    assert_refused(SettingsText { header: "X-Key", basic_user: "me", ..base }, "choose one");
    assert_refused(SettingsText { basic_user: &format!("me:{PASTED}"), ..base }, "Give no password");
    assert_refused(SettingsText { field: &long, ..base }, "field");
    assert_refused(SettingsText { allow: &[], ..base }, "at least one rule");
    assert_refused(SettingsText { allow: &texts(&["GET /"; limits::PROXY_RULES_MAX + 1]), ..base }, "at most 64 rules");
    assert_refused(SettingsText { allow: &texts(&["GET /", PASTED]), ..base }, "allow rule 2 is invalid");
    assert_refused(SettingsText { upstream_ca: "ca.pem", ..base }, "no PEM certificate");
    assert_refused(SettingsText { upstream_ca: "-----BEGIN PRIVATE KEY-----", ..base }, "private key");
    assert_refused(SettingsText { upstream_ca: &"A".repeat(limits::CA_BUNDLE_BYTES_MAX + 1), ..base }, "at most 64 KiB");
    assert_refused(SettingsText { rate_limit: 5, ..base }, "between 1s and 31d");
    assert_refused(SettingsText { rate_window_ms: 1_000, ..base }, "at least 1 call");
    for variable in ["", "1A", "A-B", &long, &format!("KEY={PASTED}")] {
        assert_refused(SettingsText { variables: &texts(&[variable]), ..base }, "the name of a variable");
    }
    for variable in ["PATH", "https_proxy", "HOLDFAST_TOKEN", "LD_PRELOAD", "BASH_ENV"] {
        assert_refused(SettingsText { url_variables: &texts(&[variable]), ..base }, "cannot set the variable");
    }
    for variable in ["A=", "A=v1", "A=/$(id)", "A=/../other", "A=https://api.example.test/v1"] {
        assert_refused(SettingsText { url_variables: &texts(&[variable]), ..base }, "NAME=/PATH");
    }
    assert_refused(SettingsText { variables: &texts(&["A"]), url_variables: &texts(&["A=/v1"]), ..base }, "twice");
    assert_refused(SettingsText { variables: &texts(&["A"; limits::PROXY_VARIABLES_MAX + 1]), ..base }, "at most 16");
}
