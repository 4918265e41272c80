//! Which requests a rule allows.

use super::*;
use crate::oracle::rng::Rng;
use node_domain::areas::proxies::AllowRule;
use node_domain::limits;

fn allows(rule: &str, method: &str, target: &str) -> bool {
    allowing(&[rule]).rule_for(&ProxyRequest::parse(method, target).unwrap()).is_some()
}

#[test]
fn a_rule_matches_methods_and_paths_but_not_the_query() {
    for (rule, allowed, denied) in [
        ("GET /v1/*", &["/v1/", "/v1/a/b", "/v1/a?to=../x"][..], &["/v1", "/v10/a", "/V1/a", "/%761/a", "/x/v1/a"][..]),
        ("get, head /v1/models", &["/v1/models", "/v1/models?after=2"], &["/v1/models/", "/v1/models2"]),
        ("* /v1/model*", &["/v1/model", "/v1/models/a"], &["/v1/mode"]),
        (
            "GET /r/*/issues",
            &["/r/a/issues", "/r/a%20b/issues"],
            &["/r//issues", "/r/a/b/issues", "/r/a%2fb/issues", "/r/a%3f/issues"],
        ),
        ("GET /p/a%2Fb/*", &["/p/a%2fb/x", "/p/a%2Fb/x"], &["/p/a/b/x", "/p/a%2FB/x"]),
        ("GET /*", &["/", "/@scope%2fname", "/compare/a...b", "/.well-known/x", "/100%25", "/caf%C3%A9", "/a//b"], &[]),
    ] {
        allowed.iter().for_each(|target| assert!(allows(rule, "GET", target), "{rule} {target}"));
        denied.iter().for_each(|target| assert!(!allows(rule, "GET", target), "{rule} {target}"));
    }
    assert!(allows("* /*", "PROPFIND", "/") && !allows("GET /*", "HEAD", "/"));
}

#[test]
fn no_rule_allows_trace_or_a_path_that_could_resolve_to_another() {
    for method in ["TRACE", "TRACK", "CONNECT"] {
        assert!(!allows("* /*", method, "/"));
    }
    let paths = "/a/../b /a/. /a/%2e%2E/b /a/.%2e /a/%252e%252e/b /a/%25252e/b /a/%2525252e/b /a/..%2fb /a/..%5cb /a\\b /a/..;x/b /a/..%20/b \
                 /a/..%00/b /a/%c0%ae%c0%ae/b /a/%u002e/b /a/%ef%bc%8e%ef%bc%8e/b /a/%25%32%65/b //other.test/a /a%0d%0ab /a%";
    for target in paths.split_whitespace() {
        let request = ProxyRequest::parse("GET", target).unwrap();
        assert!(!allows("* /*", "GET", target) && request.allowing_rule().is_none(), "{target}");
    }
}

#[test]
fn malformed_rules_and_requests_are_refused() {
    let long = format!("/{}", "a".repeat(limits::PROXY_TARGET_BYTES_MAX));
    let rules =
        ["", "/v1/*", "GET", "GET v1", "GET *", "GET /a b", "GET, /a", "GET,* /a", "GET POST /a", "TRACE /a", "GET /a?b=1"];
    let patterns = ["GET /a*/b", "GET /*.json", "GET /**", "GET /../a", "GET /é", "GET /a%2*", &format!("GET {long}")];
    for rule in rules.into_iter().chain(patterns) {
        assert!(AllowRule::parse(rule).is_err(), "{rule}");
    }
    for (method, target) in
        [("get", "/"), ("", "/"), ("GET", "*"), ("GET", "https://a.test/"), ("GET", "/a b"), ("GET", "/#"), ("GET", &long)]
    {
        assert!(ProxyRequest::parse(method, target).is_err(), "{method} {target}");
    }
}

#[test]
fn a_placeholder_from_an_api_manual_is_refused_and_a_colon_in_a_segment_is_not() {
    for path in ["/repos/{owner}/x", "/v1/{model}:generate", "/a/v{n}.json", "/a/<id>", "/a/<int:id>/b", "/users/:id", "/:a/{b}"]
    {
        assert!(AllowRule::parse(&format!("GET {path}")).unwrap_err().contains("write *"), "{path}");
        let suggested = ProxyRequest::parse("GET", path).unwrap().allowing_rule().unwrap();
        assert!(allows(&suggested, "GET", path), "{suggested}");
    }
    for path in ["/v1/models/x:generate", "/v1/things:batch", "/v2/a/blobs/sha256:ab", "/ip/::1", "/a/%7Bb%7D"] {
        assert!(allows(&format!("GET {path}"), "GET", path), "{path}");
    }
}

#[test]
fn the_suggested_rule_is_valid_even_for_a_long_path() {
    let suggested = |target: &str| ProxyRequest::parse("GET", target).unwrap().allowing_rule().unwrap();
    assert_eq!(suggested("/v1/models?after=2"), "GET /v1/models");
    for target in ["/a".repeat(400), format!("/{}", "%C3%A9".repeat(400)), "/a/*/b".to_owned()] {
        assert!(allows(&suggested(&target), "GET", &target));
    }
}

const PIECES: [&str; 24] = [
    "/", "/", "/", "/", "a", "a", "b", "v1", ".", "..", "*", "%2e", "%2E", "%2f", "%5c", "%252e", "%252f", "%25", "%", ";", "\\",
    "%3f", "%20", "2e",
];

fn random_path(rng: &mut Rng, pieces_max: usize) -> String {
    let count = rng.below(pieces_max);
    std::iter::once("/").chain((0..count).map(|_| *rng.pick(&PIECES))).collect()
}

/// The segments that a server sees if it decodes this often, and drops parameters.
fn segments_at_server(path: &str, decodings: usize) -> Vec<String> {
    let escapes = [("%2e", "."), ("%2E", "."), ("%2f", "/"), ("%5c", "\\"), ("%20", " "), ("%25", "%")];
    let decode = |text: String, _| escapes.iter().fold(text, |text, (from, to)| text.replace(from, to));
    let decoded = (0..decodings).fold(path.to_owned(), decode);
    decoded.split(['/', '\\']).map(|segment| segment.split(';').next().unwrap().to_owned()).collect()
}

#[test]
fn whatever_a_rule_allows_stays_within_it_at_every_server() {
    let mut rng = Rng::new(118);
    let inner = allowing(&["GET /v1/*/b"]);
    let mut allowed = 0;
    for _ in 0..10_000 {
        let start = *rng.pick(&["", "/v1"]);
        let path = format!("{start}{}{}", random_path(&mut rng, 6), rng.pick(&["", "/b"]));
        let request = ProxyRequest::parse("GET", &path).unwrap();
        let Some(rule) = request.allowing_rule() else { continue };
        assert!(allows(&rule, "GET", &path), "{rule} {path}");
        let is_inner = inner.rule_for(&request).is_some();
        allowed += usize::from(is_inner);
        for segments in (0..4).map(|decodings| segments_at_server(&path, decodings)) {
            assert!(segments.iter().all(|segment| !matches!(segment.trim(), "." | "..")), "{path}");
            assert!(!is_inner || (segments.len() == 4 && !segments[2].is_empty() && segments[3] == "b"), "{path}");
        }
    }
    assert!(allowed > 100, "{allowed}");
}

#[test]
fn a_parsed_rule_parses_again_as_itself() {
    let mut rng = Rng::new(119);
    let mut parsed = 0;
    for _ in 0..5_000 {
        let methods = *rng.pick(&["GET", "get,Post", "*", "GET, PUT ", "", "é", "GET,"]);
        let Ok(rule) = AllowRule::parse(&format!("{methods} {}", random_path(&mut rng, 7))) else { continue };
        assert_eq!(AllowRule::parse(rule.as_str()), Ok(rule));
        parsed += 1;
    }
    assert!(parsed > 500, "{parsed}");
}
