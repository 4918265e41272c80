//! `holdfast://` references, as env files and templates contain them, the `secret("…")` calls of templates, and composed values.

#[allow(unreachable_pub)]
#[path = "../../../../ops/cli/src/expression.rs"]
mod expression;
#[path = "../../../../ops/cli/src/templates/prefetch.rs"]
mod prefetch;
#[allow(unreachable_pub)]
#[path = "../../../../ops/cli/src/delivery/reference.rs"]
mod reference;

use crate::input::text;
use expression::{COMPOSED_BYTES_MAX, Expression, is_valid_name};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reference::Reference;

pub(super) fn run(bytes: &[u8]) {
    let text = text(bytes);
    for argument in prefetch::unconditional_lookups(text, "secret") {
        assert!(!argument.contains('\\'), "a path is prefetched with its escapes");
    }
    check_expression(text);
    match Reference::parse(text) {
        Ok(Some(reference)) => {
            assert_eq!(
                Reference::parse(&format_reference(&reference)),
                Ok(Some(reference)),
                "a reference changes in a round trip"
            );
        }
        Ok(None) => assert!(!text.to_ascii_lowercase().contains("holdfast://"), "a reference is treated as plain text"),
        Err(why) => assert!(!why.is_empty(), "an error has no message"),
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "holdfast://production/db/login#password",
        "holdfast:///orders/api-key",
        " Holdfast://staging/jwt/key?version=v3#a%23b ",
        "holdfast://production/db/login#user?version=2",
        "postgres://app:holdfast://production/db/password@db",
        "plain text",
        "postgres://app:${DB_PASSWORD | url}@${DB_HOST}/$$shop$",
        "$${A} ${B:-x} ${C|base64} ${D",
        "{# é #}{% set x = secret('a') %}{{- secret(\"b\").user == {'c': '\\''} or x -}}",
        "{% raw %}{{ {%- endraw %}{% if secret('a') %}{{ secret('b') }}{% endif %}{% macro secret(x) %}{% endmacro %}",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

fn check_expression(text: &str) {
    match Expression::parse(text) {
        Ok(expression) => {
            assert!(expression.names().chain(expression.url_encoded_names()).all(is_valid_name), "an invalid name is accepted");
            let value = expression.expand(|_| text.as_bytes());
            assert!(value.is_none_or(|value| value.len() <= COMPOSED_BYTES_MAX), "a composed value exceeds its limit");
        }
        Err(error) => assert!(text.contains("${") && !error.message().is_empty(), "plain text is refused"),
    }
    let escaped = Expression::parse(&text.replace('$', "$$")).expect("escaped text is valid");
    assert!(escaped.expand(|_| &[]).is_none_or(|value| value.as_slice() == text.as_bytes()), "escaped text changes");
}

fn format_reference(Reference { environment, path, field, version }: &Reference) -> String {
    let field = field.as_ref().map(|name| format!("#{}", utf8_percent_encode(name, NON_ALPHANUMERIC))).unwrap_or_default();
    let version = if *version == 0 { String::new() } else { format!("?version={version}") };
    format!("holdfast://{}/{path}{field}{version}", environment.as_deref().unwrap_or_default())
}
