//! Parses LDAP filter templates (RFC 4515), such as `(uid={{.Username}})`.
//!
//! Variables are substituted after the structure is parsed, and the filter is sent as a tree. So user names need no escaping and
//! cannot inject filter syntax.

use ldap3_proto::LdapFilter;
use ldap3_proto::proto::{LdapMatchingRuleAssertion, LdapSubstringFilter};

use super::names::parse_hex_byte;

/// Maximum nesting depth.
const DEPTH_MAX: usize = 32;

/// Template variables and their values.
type Variables<'a> = &'a [(&'a str, &'a str)];

/// Rejects template variables that are not in `known`. The filter syntax is checked only on use.
pub(super) fn check(text: &str, known: &[&str]) -> Result<(), String> {
    let variables: Vec<_> = known.iter().map(|name| (*name, "")).collect();
    substitute(text, &variables).map(drop)
}

/// Parses a filter template and substitutes its variables.
pub(super) fn parse_filter(text: &str, variables: Variables<'_>) -> Result<LdapFilter, String> {
    let mut parser = Parser { rest: text.trim(), variables };
    let found = parser.filter(DEPTH_MAX)?;
    if parser.rest.is_empty() { Ok(found) } else { Err(format!("unexpected {:?} after the end of the filter", parser.rest)) }
}

/// Replaces the template variables in `text` with their values.
fn substitute(text: &str, variables: Variables<'_>) -> Result<String, String> {
    let mut output = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("{{") {
        let (name, after) = after.split_once("}}").ok_or("{{ is not closed by }}")?;
        let found = name.trim().strip_prefix('.').and_then(|name| variables.iter().find(|(known, _)| *known == name));
        let known = || variables.iter().map(|(name, _)| format!("{{{{.{name}}}}}")).collect::<Vec<_>>().join(" and ");
        let (_, value) = found.ok_or_else(|| format!("unknown template variable {{{{{name}}}}}: use {}", known()))?;
        output.push_str(before);
        output.push_str(value);
        rest = after;
    }
    Ok(output + rest)
}

struct Parser<'a> {
    rest: &'a str,
    variables: Variables<'a>,
}

impl Parser<'_> {
    fn filter(&mut self, depth: usize) -> Result<LdapFilter, String> {
        let depth = depth.checked_sub(1).ok_or("the filter is nested too deeply")?;
        self.consume('(')?;
        let found = match self.rest.chars().next() {
            Some('&') => LdapFilter::And(self.list(depth)?),
            Some('|') => LdapFilter::Or(self.list(depth)?),
            Some('!') => {
                self.consume('!')?;
                LdapFilter::Not(Box::new(self.filter(depth)?))
            }
            _ => self.item()?,
        };
        self.consume(')')?;
        Ok(found)
    }

    fn list(&mut self, depth: usize) -> Result<Vec<LdapFilter>, String> {
        self.rest = self.rest[1..].trim_start();
        let mut filters = Vec::new();
        while self.rest.starts_with('(') {
            filters.push(self.filter(depth)?);
        }
        Ok(filters)
    }

    fn consume(&mut self, expected: char) -> Result<(), String> {
        let rest = self.rest.strip_prefix(expected).ok_or_else(|| format!("{expected} is missing before {:?}", self.rest))?;
        self.rest = rest.trim_start();
        Ok(())
    }

    fn item(&mut self) -> Result<LdapFilter, String> {
        let end = self.rest.find(['(', ')']).unwrap_or(self.rest.len());
        let (item, rest) = self.rest.split_at(end);
        self.rest = rest;
        let (left, value) = item.split_once('=').ok_or_else(|| format!("{item:?} has no ="))?;
        let (template, operator) = match left.char_indices().next_back() {
            Some((at, operator @ ('>' | '<' | '~' | ':'))) => (&left[..at], operator),
            _ => (left, '='),
        };
        let left = substitute(template, self.variables)?;
        let is_attribute = left.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.;:".contains(&byte));
        if left.is_empty() || !is_attribute {
            // Quote the template, not the user name: people type passwords into that field by mistake.
            return Err(format!("{template:?} is not a valid attribute name"));
        }
        let text = |value: &str| substitute(&unescape(value)?, self.variables);
        Ok(match operator {
            '>' => LdapFilter::GreaterOrEqual(left, text(value)?),
            '<' => LdapFilter::LessOrEqual(left, text(value)?),
            '~' => LdapFilter::Approx(left, text(value)?),
            ':' => LdapFilter::Extensible(extensible_match(&left, text(value)?)),
            _ if value == "*" => LdapFilter::Present(left),
            _ if value.contains('*') => {
                let mut parts = value.split('*').map(text).collect::<Result<Vec<_>, _>>()?;
                let last = parts.pop().filter(|part| !part.is_empty());
                let first = Some(parts.remove(0)).filter(|part| !part.is_empty());
                parts.retain(|part| !part.is_empty());
                LdapFilter::Substring(left, LdapSubstringFilter { initial: first, any: parts, final_: last })
            }
            _ => LdapFilter::Equality(left, text(value)?),
        })
    }
}

/// Parses an extensible match, such as `member:1.2.840.113556.1.4.1941:`.
fn extensible_match(left: &str, match_value: String) -> LdapMatchingRuleAssertion {
    let mut parts = left.split(':');
    let type_ = parts.next().filter(|kind| !kind.is_empty()).map(str::to_owned);
    let (dn, rules): (Vec<&str>, Vec<&str>) = parts.filter(|part| !part.is_empty()).partition(|part| *part == "dn");
    let matching_rule = rules.first().map(|rule| (*rule).to_owned());
    LdapMatchingRuleAssertion { matching_rule, type_, match_value, dn_attributes: !dn.is_empty() }
}

/// Decodes hexadecimal escapes: `\2a` becomes `*`.
fn unescape(value: &str) -> Result<String, String> {
    let mut parts = value.split('\\');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.as_bytes().split_at_checked(2).ok_or("\\ is not followed by two digits")?;
        bytes.push(parse_hex_byte(digits).ok_or("\\ is not followed by two hexadecimal digits")?);
        bytes.extend_from_slice(rest);
    }
    String::from_utf8(bytes).map_err(|_| format!("{value:?} is not valid UTF-8"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn equal(attribute: &str, value: &str) -> LdapFilter {
        LdapFilter::Equality(attribute.to_owned(), value.to_owned())
    }

    #[test]
    fn special_characters_in_a_username_cannot_change_the_filter() {
        let usual = "(|(memberUid={{.Username}})(member={{ .UserDN }}))";
        for name in ["ana", "*", "a)(uid=*", "\\2a", "{{.UserDN}}", "ana*"] {
            let found = parse_filter(usual, &[("Username", name), ("UserDN", "uid=x,dc=y")]).unwrap();
            assert_eq!(found, LdapFilter::Or(vec![equal("memberUid", name), equal("member", "uid=x,dc=y")]));
        }
    }

    #[test]
    fn all_that_administrators_write_is_read() {
        let read = |text: &str| parse_filter(text, &[("UserAttr", "uid")]).unwrap();
        assert_eq!(read("({{.UserAttr}}=a\\2ab)"), equal("uid", "a*b"));
        assert_eq!(read("(!(a=*))"), LdapFilter::Not(Box::new(LdapFilter::Present("a".to_owned()))));
        let parts = LdapSubstringFilter { initial: Some("x".into()), any: vec!["y".into()], final_: None };
        assert_eq!(read("( & (a=x*y*) (b>=1) )"), {
            LdapFilter::And(vec![LdapFilter::Substring("a".into(), parts), LdapFilter::GreaterOrEqual("b".into(), "1".into())])
        });
        let rule = LdapMatchingRuleAssertion {
            matching_rule: Some("1.2.840.113556.1.4.1941".into()),
            type_: Some("member".into()),
            match_value: "x".into(),
            dn_attributes: false,
        };
        assert_eq!(read("(member:1.2.840.113556.1.4.1941:=x)"), LdapFilter::Extensible(rule));
    }

    #[test]
    fn what_is_no_filter_is_refused() {
        let deep = "(!".repeat(DEPTH_MAX) + "(a=b)" + &")".repeat(DEPTH_MAX);
        for wrong in
            ["", "a=b", "(a=b", "(a=b))", "((a=b)(c=d))", "(a)", "(=b)", "(a b=c)", "(a=\\2)", "(a=\\zz)", "(a={{.X}})", &deep]
        {
            assert!(parse_filter(wrong, &[]).is_err(), "{wrong}");
        }
        assert!(check("((uid={{.Username}}))", &["Username"]).is_ok(), "no more than its names is looked at");
        assert!(check("(uid={{.Password}})", &["Username"]).unwrap_err().contains("use {{.Username}}"));
        assert!(check("(uid={{.Username)", &["Username"]).is_err());
    }
}
