//! The settings of a credential proxy, and the request lines that its rules are matched against.

use node_domain::areas::proxies::{AllowRule, KeyHeader, Origin, ProxyRequest, ProxySettings, SettingsText};

/// The input has one line each for the rule, the method, the target, the URL, the header and a URL variable.
pub(super) fn run(bytes: &[u8]) {
    let Ok(text) = str::from_utf8(bytes) else { return };
    let mut lines = text.splitn(6, '\n');
    let [rule, method, target, url, header, variable] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    if let Ok(origin) = Origin::parse(url) {
        assert_eq!(Origin::parse(origin.as_str()), Ok(origin), "an origin changes when it is parsed again");
    }
    if let Ok(parsed) = KeyHeader::parse(header, "") {
        assert_eq!(KeyHeader::parse(&parsed.header_text(), ""), Ok(parsed), "a header changes when it is parsed again");
    }
    if let Ok(parsed) = AllowRule::parse(rule) {
        assert_eq!(AllowRule::parse(parsed.as_str()), Ok(parsed), "a rule changes when it is parsed again");
    }
    drop(settings("GET /*", &[variable.to_owned()]));
    let Ok(request) = ProxyRequest::parse(method, target) else { return };
    if settings(rule, &[]).is_some_and(|settings| settings.rule_for(&request).is_some()) {
        assert!(request.path().split('/').all(|segment| segment != "." && segment != ".."), "a dot segment is allowed");
    }
    if let Some(suggested) = request.allowing_rule() {
        let settings = settings(&suggested, &[]).expect("the suggested rule is valid");
        assert!(settings.rule_for(&request).is_some(), "the suggested rule does not allow the request");
    }
}

fn settings(rule: &str, url_variables: &[String]) -> Option<ProxySettings> {
    let allow = [rule.to_owned()];
    ProxySettings::parse(&SettingsText { url: "https://a.test", allow: &allow, url_variables, ..SettingsText::default() }).ok()
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "POST /v1/*\nPOST\n/v1/chat?a=1\nhttps://api.example.test:8443/\nAuthorization: Token token=\nURL=/v1",
        "get,head /r/*/a%2Fb\nGET\n/r/%252e%252e;x/a%2fb\nhttps://[::1]\nx-api-key\nURL",
    ];
    seeds.map(|seed| seed.as_bytes().to_vec()).to_vec()
}
