//! Parses `name = value` in the forms of configuration files, source code, command lines and headers.

use std::ops::Range;

const NAME_MAX: usize = 80;
const VALUE_MAX: usize = 1100;

/// A name and the literal that it is given.
pub(crate) struct Assignment {
    pub(crate) name: Range<usize>,
    pub(crate) value: Range<usize>,

    /// Only blanks separate the two, which also happens in prose.
    pub(crate) is_loose: bool,
}

/// What separates a name from its value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Separator {
    Operator,
    /// A call or a comparison: only a quoted value is a literal.
    Code,
    Element,
    Blank,
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-')
}

/// The end of the name that continues at `at`.
pub(crate) fn name_end(text: &[u8], at: usize) -> usize {
    let continues = |index: &usize| match text[*index..] {
        [b'.', next, ..] => next.is_ascii_alphabetic(),
        [byte, ..] => is_name_byte(byte),
        [] => false,
    };
    at + (at..at + NAME_MAX).take_while(continues).count()
}

/// Parses what follows the name that ends at `end`. In source code, a value without quotes is usually an expression.
pub(crate) fn parse(text: &[u8], end: usize, is_source_code: bool) -> Option<Assignment> {
    let mut cursor = Cursor { text: &text[..text.len().min(end + VALUE_MAX)], at: end };
    let separator = cursor.separator()?;
    let (value, is_quoted) = match cursor.quoted() {
        Some(value) => (value, true),
        None if separator == Separator::Code => return None,
        None => (cursor.bare(separator, is_source_code)?, false),
    };
    let value = shell_default(text, value);
    if value.len() < 6 {
        return None;
    }
    let start =
        end - text[..end].iter().rev().take(NAME_MAX).take_while(|byte| is_name_byte(**byte) || b"./".contains(byte)).count();
    // One field of an ARN or a similar identifier.
    let is_field = text[..start].ends_with(b":") && value.start == end + 1 && text[end] == b':';
    (!is_field).then_some(Assignment { name: start..end, value, is_loose: separator == Separator::Blank && !is_quoted })
}

/// The default in `${NAME:-default}` and `${name:default}`, or else the whole value.
fn shell_default(text: &[u8], value: Range<usize>) -> Range<usize> {
    let Some(inner) = text[value.clone()].strip_prefix(b"${").and_then(|rest| rest.strip_suffix(b"}")) else { return value };
    let Some(colon) = inner.iter().position(|byte| *byte == b':') else { return value };
    value.start + 3 + colon + usize::from(matches!(inner.get(colon + 1), Some(b'-' | b'=')))..value.end - 1
}

#[derive(Clone, Copy)]
struct Cursor<'a> {
    text: &'a [u8],
    at: usize,
}

impl<'a> Cursor<'a> {
    fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }

    fn eat(&mut self, literal: &str) -> bool {
        let is_next = self.rest().starts_with(literal.as_bytes());
        self.at += if is_next { literal.len() } else { 0 };
        is_next
    }

    fn eat_any(&mut self, literals: &[&str]) -> bool {
        literals.iter().any(|literal| self.eat(literal))
    }

    fn skip(&mut self, most: usize, test: impl Fn(u8) -> bool) -> usize {
        let count = self.rest().iter().take(most).take_while(|byte| test(**byte)).count();
        self.at += count;
        count
    }

    fn blanks(&mut self) -> bool {
        self.skip(80, |byte| byte == b' ' || byte == b'\t') > 0
    }

    fn whitespace(&mut self) {
        self.skip(120, |byte| byte.is_ascii_whitespace());
    }

    fn separator(&mut self) -> Option<Separator> {
        let is_name_quoted = self.skip(1, |byte| matches!(byte, b'"' | b'\'' | b'`')) > 0;
        self.eat_any(&["[]", "]", "**"]);
        let has_blank = self.blanks();
        if let Some(separator) = self.value_field(is_name_quoted) {
            return Some(separator);
        }
        let separator = match self.rest() {
            [b':', b':', ..] => return None,
            [b'=' | b'!', b'=', ..] => self.eat_any(&["===", "==", "!==", "!="]).then_some(Separator::Code)?,
            [b':' | b'?', b'=', ..] | [b'=', b'>', ..] | [b'<', b'-', ..] => {
                self.eat_any(&[":=", "?=", "=>", "<-"]).then_some(Separator::Operator)?
            }
            [b'=', ..] => self.eat("=").then_some(Separator::Operator)?,
            [b':', ..] => {
                self.eat_any(&[":**", ":-", ":"]);
                if self.type_annotation() { Separator::Code } else { Separator::Operator }
            }
            [b',', ..] if is_name_quoted => self.eat(",").then_some(Separator::Code)?,
            [b'(', ..] => self.eat("(").then_some(Separator::Code)?,
            [b'|', b'|', ..] | [b'?', b'?', ..] | [b')', ..] => {
                self.eat(")");
                self.blanks();
                self.eat_any(&["||", "??", "or ", "?:", ".unwrap_or("]).then_some(Separator::Code)?
            }
            [b'>', ..] => {
                self.eat_any(&["><![CDATA[", ">"]);
                Separator::Element
            }
            _ if has_blank && self.type_annotation() => Separator::Code,
            _ if has_blank => {
                self.eat_any(&["is: ", "is ", "to ", "| "]);
                Separator::Blank
            }
            _ => return None,
        };
        self.blanks();
        self.continuation(separator);
        let mut after = *self;
        // An authentication scheme comes between a header's name and its value.
        if after.eat_any(&["SSWS ", "Splunk ", "OAuth ", "Bot "]) {
            *self = after;
        }
        Some(separator)
    }

    /// Moves to a value on the next line: after a YAML block indicator, or in quotes.
    fn continuation(&mut self, separator: Separator) {
        let mut next = *self;
        let is_block = separator == Separator::Operator && next.eat_any(&["|-", ">-", "|", ">"]);
        next.eat_any(&["(", "\\"]);
        if separator != Separator::Blank && next.eat_any(&["\r\n", "\n"]) {
            next.whitespace();
            let mut after = next;
            let is_string = after.quoted().is_some() && !after.rest().get(1..).unwrap_or_default().starts_with(b":");
            if is_block || is_string || separator == Separator::Element {
                *self = next;
            }
        }
    }

    /// Passes `&str =` or `string =`, if a quote follows.
    fn type_annotation(&mut self) -> bool {
        let mut next = *self;
        let length = next.skip(32, |byte| byte.is_ascii_alphanumeric() || b" &'[]<>?_;".contains(&byte));
        let is_typed = length > 1
            && next.eat("= ")
            && (next.rest().starts_with(b"b\"") || matches!(next.rest().first(), Some(b'"' | b'\'')));
        if is_typed {
            *self = next;
        }
        is_typed
    }

    /// Passes to a value that is a field beside the name: Kubernetes, .NET, property lists and Terraform.
    fn value_field(&mut self, is_name_quoted: bool) -> Option<Separator> {
        let mut next = *self;
        let is_element = next.eat_any(&["</key>", "</name>"]);
        let is_block = is_name_quoted && next.eat("{");
        next.eat(",");
        next.whitespace();
        let separator = if is_element {
            next.eat_any(&["<string>", "<value>"]).then_some(Separator::Element)?
        } else {
            if is_block {
                let block = next.rest().split(|byte| *byte == b'}').next()?;
                next.at += memchr::memmem::find(&block[..block.len().min(300)], b"default")?;
                next.eat("default");
            } else if !matches!(next.rest().first(), Some(b'v' | b'V' | b'"'))
                || !next.eat_any(&["value", "Value", "\"value\"", "\"Value\""])
            {
                return None;
            }
            next.blanks();
            next.eat_any(&[":", "="]).then_some(Separator::Operator)?
        };
        next.blanks();
        *self = next;
        Some(separator)
    }

    /// Moves to the closing quote of a string without blanks.
    fn quoted(&mut self) -> Option<Range<usize>> {
        let mut next = *self;
        if !matches!(next.rest().first(), Some(b'"' | b'\'' | b'`')) {
            next.eat_any(&[
                "b",
                "r#",
                "r",
                "u",
                "@",
                "L",
                "[]byte(",
                "String::from(",
                "Some(",
                "SecretStr(",
                "ConvertTo-SecureString ",
            ]);
        }
        let quote = *next.rest().first().filter(|byte| matches!(byte, b'"' | b'\'' | b'`'))?;
        next.at += if next.rest().starts_with(&[quote; 3]) { 3 } else { 1 };
        let start = next.at;
        next.skip(VALUE_MAX, |byte| byte != quote && !byte.is_ascii_whitespace());
        *self = next;
        Some(if next.rest().first() == Some(&quote) { start..next.at } else { start..start })
    }

    fn bare(&mut self, separator: Separator, is_source_code: bool) -> Option<Range<usize>> {
        let start = self.at;
        let before = &self.text[start.saturating_sub(NAME_MAX)..start];
        let lead = before.iter().rev().skip(1).find(|byte| !is_name_byte(**byte)).copied();
        // Parameters of a URL and of a connection string have their own terminators.
        let terminator = match (separator, lead) {
            (Separator::Element, _) => b'<',
            (_, Some(b'?' | b'&')) => b'&',
            (_, Some(b';')) => b';',
            _ => b' ',
        };
        self.skip(VALUE_MAX, |byte| byte > b' ' && byte != terminator && !matches!(byte, b'"' | b'\'' | b'`' | b'\\'));
        let mut value = &self.text[start..self.at];
        while let [rest @ .., last] = value
            && (b",;.".contains(last) || b")]}".contains(last) && !rest.iter().any(|byte| b"([{".contains(byte)))
        {
            value = rest;
        }
        let is_flag = separator == Separator::Blank && value.starts_with(b"-");
        if value.len() < 6 || is_flag || is_source_code && (!value.iter().any(u8::is_ascii_digit) || before.ends_with(b"= ")) {
            return None;
        }
        let head = value.iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"_.:&$!".contains(byte)).count();
        let is_call = value.get(head).is_some_and(|byte| b"([<{".contains(byte)) || value[head..].starts_with(b"->");
        let is_identifier = crate::randomness::is_wordy(&value[..head]);
        let is_expression = if is_source_code {
            is_call || is_identifier || value[..head].contains(&b'.') && value.len() < 40
        } else {
            is_call && is_identifier
        };
        (!is_expression).then_some(start..start + value.len())
    }
}
