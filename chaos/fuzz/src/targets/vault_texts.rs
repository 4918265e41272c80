//! Short texts of the Vault API: path patterns of ACL policies, database URLs, durations and templates of identity tokens.

#[allow(dead_code)]
#[path = "../../../../node/domain/src/policy/acl/pattern.rs"]
mod pattern;
#[allow(dead_code)]
#[path = "../../../../node/http/src/vault/database/url.rs"]
mod url;

use crate::input::text;
use node::fuzzing::{check_identity_template, parse_duration_ms};
use node_domain::policy::acl::AclRule;

/// The first line is a pattern, and the second a path.
pub(super) fn patterns(bytes: &[u8]) {
    let (pattern, path) = text(bytes).split_once('\n').unwrap_or_default();
    if AclRule::new(pattern, &[]).check().is_err() || !pattern::matches(pattern, path) {
        return;
    }
    for (end, _) in path.char_indices().take(256) {
        assert!(
            pattern::may_match_below(pattern, &path[..end]),
            "a pattern matches a path but claims to match nothing below a prefix of it"
        );
    }
}

pub(super) fn pattern_seeds() -> Vec<Vec<u8>> {
    let texts = ["secret/+/db/*\nsecret/data/db/a", "a/b*\na/bc/d", "+/+\na/", "users/{{identity.entity.name}}/*\nusers/ana/a"];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

pub(super) fn settings(bytes: &[u8]) {
    let text = text(bytes);
    drop(url::Address::parse(&url::normalize(text.to_owned()), 5432).map(|address| address.to_url("postgres")));
    drop((url::unused_options(text, false), url::parse_credentials(text), url::may_hold_password(text)));
    drop((url::normalize(text.to_owned()), parse_duration_ms(text), check_identity_template(text)));
}

pub(super) fn setting_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "postgresql://{{username}}:{{password}}@db:5432/orders?sslmode=disable&x=1",
        "app:p%40ss@tcp(db:3306)/?tls=false",
        "host=db port=5432 user={{username}} password=x dbname=orders sslmode=disable",
        "host=db port=5432 user={{username}} dbname=orders",
        "-1h30m0.5s",
        r#"{"groups": {{identity.entity.groups.names}}, "nbf": {{time.now.minus.1h}}, "a": {{identity.entity.aliases.x.name}}}"#,
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}
