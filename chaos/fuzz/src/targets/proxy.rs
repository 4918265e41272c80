//! The rules, paths, origins and headers of credential proxies, and the masking of their responses.

use crate::input::{Input, part, text};
use node_domain::areas::proxies::{AllowRule, KeyHeader, Origin, ProxyRequest, ProxySettings, SettingsText};
use proto_mask::{Masker, Patterns};

const URL: &str = "https://api.example.com";
/// Building the patterns takes a hundred times the memory of the key.
const KEY_BYTES_MAX: usize = 256;

pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let chunk_bytes = usize::from(input.byte()) + 1;
    let first = input.part();
    let second = input.part();
    let third = input.part();
    settings(text(first), text(second));
    request(text(first), text(second), text(third));
    mask(&first[..first.len().min(KEY_BYTES_MAX)], &[second, first, third].concat(), chunk_bytes);
}

/// What is shown of a setting parses to the same setting.
fn settings(setting: &str, user: &str) {
    if let Ok(rule) = AllowRule::parse(setting) {
        assert_eq!(AllowRule::parse(rule.as_str()).ok(), Some(rule));
    }
    if let Ok(origin) = Origin::parse(setting) {
        assert_eq!(Origin::parse(origin.as_str()).ok(), Some(origin));
    }
    let allow = ["GET /*".to_owned()];
    let url_variables = [setting.to_owned()];
    drop(ProxySettings::parse(&SettingsText {
        url: URL,
        allow: &allow,
        url_variables: &url_variables,
        ..SettingsText::default()
    }));
    for header in [KeyHeader::parse(setting, ""), KeyHeader::parse("", user)].into_iter().flatten() {
        assert_eq!(KeyHeader::parse(&header.header_text(), header.basic_user()).ok(), Some(header));
    }
}

/// No rule allows a dot segment, and the rule that a refusal suggests allows the request.
fn request(rule: &str, method: &str, target: &str) {
    let Ok(request) = ProxyRequest::parse(method, target) else { return };
    let allows = |rule: &str| {
        let allow = [rule.to_owned()];
        let settings = ProxySettings::parse(&SettingsText { url: URL, allow: &allow, ..SettingsText::default() });
        settings.ok().map(|settings| settings.rule_for(&request).is_some())
    };
    if allows(rule) == Some(true) || allows("* /*") == Some(true) {
        let decoded = percent_encoding::percent_decode_str(request.path()).decode_utf8_lossy();
        assert!(!decoded.split(['/', '\\']).any(|segment| segment == "." || segment == ".."), "a dot segment is allowed");
    }
    if let Some(suggested) = request.allowing_rule() {
        assert_eq!(allows(&suggested), Some(true), "the suggested rule does not allow the request");
    }
}

/// The output does not depend on how the input is split.
fn mask(key: &[u8], body: &[u8], chunk_bytes: usize) {
    let patterns = Patterns::new([key]);
    let masked = |size: usize| {
        let mut masker = Masker::default();
        let mut out = Vec::new();
        body.chunks(size).for_each(|chunk| masker.push(&patterns, chunk, &mut out));
        masker.finish(&patterns, &mut out);
        out
    };
    assert_eq!(masked(chunk_bytes), masked(body.len() + 1));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        ["GET,HEAD /repos/*/issues", "GET", "/repos/a/issues?page=2"],
        ["POST /v1/*", "POST", "/v1/%252e%252e;/@scope%2fname"],
        ["URL=/v1", "", ""],
        ["https://[::1]:8443/", "", ""],
        ["Authorization: Token token=", "bot", ""],
        ["sk-dummy-0123456789", "{\"error\":\"invalid key ", "\"} c2stZHVtbXktMDEyMzQ1Njc4OQ=="],
    ];
    seeds.iter().map(|texts| std::iter::once(2).chain(texts.iter().flat_map(|text| part(text.as_bytes()))).collect()).collect()
}
