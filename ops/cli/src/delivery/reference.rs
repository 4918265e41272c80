//! References to secrets: `holdfast://production/db/login#password?version=3`.

use percent_encoding::percent_decode_str;

use crate::numbers;

const SCHEME: &str = "holdfast://";

/// A secret, or one field of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reference {
    /// None in `holdfast:///path`, which means the current environment.
    pub(crate) environment: Option<String>,
    pub(crate) path: String,
    pub(crate) field: Option<String>,
    /// 0 means the newest.
    pub(crate) version: u64,
}

impl Reference {
    /// Parses `text` if it is meant as a reference. The error does not quote `text`, which may be a secret after all.
    pub(crate) fn parse(text: &str) -> Result<Option<Reference>, String> {
        let text = text.trim();
        let lower = text.to_ascii_lowercase();
        if !lower.starts_with(SCHEME) {
            return match (lower.starts_with("holdfast:/"), lower.contains(SCHEME)) {
                (true, _) => Err(format!("a reference begins with {SCHEME}")),
                (_, true) => {
                    Err("a reference must be the whole value; combine values in [variables] of .holdfast.toml, or in a template"
                        .to_owned())
                }
                _ => Ok(None),
            };
        }
        let rest = &text[SCHEME.len()..];
        let (location, suffix) = rest.split_at(rest.find(['#', '?']).unwrap_or(rest.len()));
        let (environment, path) = location.split_once('/').unwrap_or((location, ""));
        if path.split('/').any(str::is_empty) {
            return Err(format!("a reference names an environment and one secret, as in {SCHEME}production/db/password"));
        }
        if location.contains(['$', '{']) {
            return Err(format!("variables are not expanded in a reference; {SCHEME}/PATH uses the current environment"));
        }
        if !location.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("the reference contains a space or a character that no path has".to_owned());
        }
        let (field, version) = parse_suffix(suffix)?;
        let environment = (!environment.is_empty()).then(|| environment.to_owned());
        Ok(Some(Reference { environment, path: path.to_owned(), field, version }))
    }
}

/// Parses `#field` and `?version=N`, in either order.
fn parse_suffix(suffix: &str) -> Result<(Option<String>, u64), String> {
    if suffix.matches('#').count() > 1 || suffix.matches('?').count() > 1 {
        return Err("a reference has at most one #field and one ?version=N".to_owned());
    }
    let part = |mark: char| suffix.split_once(mark).and_then(|(_, rest)| rest.split(['#', '?']).next());
    let field = match part('#') {
        Some("") => return Err("the name of a field must follow #".to_owned()),
        field => field.map(|name| percent_decode_str(name).decode_utf8_lossy().into_owned()),
    };
    let version = match part('?') {
        Some(query) => numbers::parse_version(query.strip_prefix("version=").ok_or("only version=N may follow ?")?)?,
        None => 0,
    };
    Ok((field, version))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn a_mistake_in_a_reference_is_refused_and_other_text_is_no_reference() {
        for (text, why) in [
            ("holdfast:/production/a", "begins with"),
            ("postgres://u:holdfast://production/a@db", "whole value"),
            ("holdfast://production", "one secret"),
            ("holdfast://production/db/", "one secret"),
            ("holdfast://${STAGE}/a", "not expanded"),
            ("holdfast://production/a b", "a space"),
            ("holdfast://production/a#", "name of a field"),
            ("holdfast://production/a#b#c", "at most one"),
            ("holdfast://production/a?v=1", "only version=N"),
        ] {
            assert!(Reference::parse(text).is_err_and(|message| message.contains(why)), "{text}");
        }
        for text in ["", "holdfast", "holdfast:7100", "https://holdfast:7100/"] {
            assert_eq!(Reference::parse(text), Ok(None));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(37), ..ProptestConfig::default() })]

        #[test]
        fn a_reference_is_read_as_it_was_written(
            environment in prop::option::of("[a-z-]{1,9}"), path in "[a-zA-Z@:=~]{1,9}(/[a-z0-9_]{1,9}){0,3}",
            field in prop::option::of("\\PC{1,9}"), version in 0..4_u64, is_field_first: bool,
        ) {
            let encode = |name: &String| format!("#{}", percent_encoding::utf8_percent_encode(name, percent_encoding::NON_ALPHANUMERIC));
            let mut parts = [field.as_ref().map(encode), (version > 0).then(|| format!("?version={version}"))].map(Option::unwrap_or_default);
            parts.rotate_left(usize::from(!is_field_first));
            let text = format!("holdfast://{}/{path}{}", environment.as_deref().unwrap_or(""), parts.concat());
            prop_assert_eq!(Reference::parse(&text), Ok(Some(Reference { environment, path, field, version })));
        }

        #[test]
        fn a_text_with_the_scheme_is_never_taken_literally(before in "\\PC{0,3}", after in "[/#?a-z%=1İ]{0,12}") {
            prop_assert_ne!(Reference::parse(&format!("{before}Holdfast://{after}")), Ok(None));
        }
    }
}
