//! The syntax of HCL 1, in which Vault and OpenBao read policies.
//!
//! A line break is ordinary whitespace, and a comma may follow each item. HCL 2 rejects both, and has expressions that HCL 1
//! rejects. The rules follow the scanner and the parser of `github.com/hashicorp/hcl` 1.0. Parsing takes linear time.

use serde_json::{Map, Value};

/// Maximum depth of blocks, labels and lists. A policy of Vault needs 5.
const DEPTH_MAX: usize = 16;

/// Parses each top-level item into its own object: `path "a" { … }` becomes `{"path": {"a": { … }}}`.
///
/// # Errors
/// If the syntax is invalid.
pub fn parse_items(text: &str) -> Result<Vec<Value>, String> {
    if text.contains('\0') {
        return Err("the text contains a null character: save the file as UTF-8, not UTF-16".to_owned());
    }
    // HCL 1 treats a lone carriage return as a space. A comment would then hide the rules that an editor shows on the next lines.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut parser = Parser { rest: &text };
    parser.document().map_err(|why| {
        if proto_text::has_bom(text.as_bytes()) {
            return "the text begins with a byte-order mark: save the file as UTF-8 without one".to_owned();
        }
        let line = text[..text.len() - parser.rest.len()].matches('\n').count() + 1;
        format!("line {line}: {why}")
    })
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn document(&mut self) -> Result<Vec<Value>, String> {
        let mut items = Vec::new();
        self.skip_whitespace()?;
        while !self.rest.is_empty() {
            let (names, value) = self.item(0)?;
            if names[0] == "path" && names.len() != 2 {
                return Err("`path` takes one pattern and a block: path \"secret/*\" { … }".to_owned());
            }
            items.push(nest(names, value));
        }
        Ok(items)
    }

    /// Parses `name = value` or `name "label" { … }`, and any trailing comma and whitespace. Returns at least one name.
    fn item(&mut self, depth: usize) -> Result<(Vec<String>, Value), String> {
        let mut names = vec![self.name()?];
        if !self.consume("=") {
            while !self.rest.starts_with('{') {
                names.push(self.name()?);
            }
        }
        let value = self.value(depth + names.len())?;
        if self.consume(",") {
            self.skip_whitespace()?;
        }
        Ok((names, value))
    }

    /// Parses a name or a label, and trailing whitespace.
    fn name(&mut self) -> Result<String, String> {
        let name = if self.consume("\"") {
            self.string()?
        } else {
            let word = self.word();
            if !word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_') || matches!(word, "true" | "false") {
                return Err("expected a name, `=` after one name, or a brace".to_owned());
            }
            word.to_owned()
        };
        self.skip_whitespace()?;
        Ok(name)
    }

    /// Parses a value and the whitespace around it.
    fn value(&mut self, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(format!("blocks and lists are nested more than {DEPTH_MAX} deep"));
        }
        self.skip_whitespace()?;
        let value = if self.consume("{") {
            self.block(depth)?
        } else if self.consume("[") {
            self.list(depth)?
        } else if self.consume("\"") {
            Value::String(self.string()?)
        } else if self.consume("<<") {
            Value::String(self.heredoc()?)
        } else {
            let scalar = serde_json::from_str(self.word()).ok().filter(|scalar: &Value| !scalar.is_null());
            scalar.ok_or("expected a string, a number, a list or a block")?
        };
        self.skip_whitespace()?;
        Ok(value)
    }

    /// Parses a block after its `{`. Rejects duplicate names: Vault merges some of them, and keeps only the last of others.
    fn block(&mut self, depth: usize) -> Result<Value, String> {
        let mut fields = Map::new();
        self.skip_whitespace()?;
        while !self.consume("}") {
            let (mut labels, value) = self.item(depth)?;
            let name = labels.remove(0);
            if fields.contains_key(&name) {
                return Err(format!("{name:?} appears twice"));
            }
            fields.insert(name, nest(labels, value));
        }
        Ok(Value::Object(fields))
    }

    /// Parses a list after its `[`. Values are separated by one or more commas.
    fn list(&mut self, depth: usize) -> Result<Value, String> {
        let mut values = Vec::new();
        loop {
            self.skip_whitespace()?;
            if self.consume("]") {
                return Ok(Value::Array(values));
            }
            if !self.consume(",") {
                values.push(self.value(depth + 1)?);
                if !self.rest.starts_with([',', ']']) {
                    return Err("expected `,` or `]`".to_owned());
                }
            }
        }
    }

    /// Parses a string after its opening quote. Everything between `${` and its `}` is kept verbatim, including quotes and line
    /// breaks.
    fn string(&mut self) -> Result<String, String> {
        let mut bytes = Vec::new();
        let mut braces = 0_usize;
        loop {
            let before = self.rest;
            let next = before.chars().next().filter(|next| *next != '\n' || braces > 0).ok_or("unterminated string")?;
            self.rest = &before[next.len_utf8()..];
            match next {
                '"' if braces == 0 => return String::from_utf8(bytes).map_err(|_| "a string is not UTF-8".to_owned()),
                '\\' => {
                    let unescaped = self.escape().ok_or("a string has an invalid escape")?;
                    if braces == 0 {
                        bytes.extend(unescaped);
                        continue;
                    }
                }
                '$' if braces == 0 => braces = usize::from(self.consume("{")),
                '{' if braces > 0 => braces += 1,
                '}' if braces > 0 => braces -= 1,
                _ => {}
            }
            bytes.extend_from_slice(&before.as_bytes()[..before.len() - self.rest.len()]);
        }
    }

    /// Decodes the escape sequence after a backslash, as Go does.
    fn escape(&mut self) -> Option<Vec<u8>> {
        let kind = *self.rest.as_bytes().first()?;
        if let Some(at) = b"abfnrtv\\\"".iter().position(|known| *known == kind) {
            self.rest = &self.rest[1..];
            return Some(vec![b"\x07\x08\x0c\n\r\t\x0b\\\""[at]]);
        }
        let (start, end, radix) = match kind {
            b'x' => (1, 3, 16),
            b'u' => (1, 5, 16),
            b'U' => (1, 9, 16),
            _ => (0, 3, 8),
        };
        let digits = self.rest.get(start..end).filter(|digits| !digits.starts_with('+'))?;
        let code = u32::from_str_radix(digits, radix).ok()?;
        self.rest = &self.rest[end..];
        Some(if end == 3 { vec![u8::try_from(code).ok()?] } else { char::from_u32(code)?.to_string().into_bytes() })
    }

    /// Parses a heredoc after its `<<`. Indentation is kept: a policy only accepts heredocs where their text has no effect.
    fn heredoc(&mut self) -> Result<String, String> {
        let (opening, body) = self.rest.split_once('\n').ok_or("unterminated heredoc")?;
        let anchor = opening.strip_prefix('-').unwrap_or(opening);
        if anchor.is_empty() || !anchor.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            return Err("expected a word and a line break after `<<`".to_owned());
        }
        let mut length = 0;
        for line in body.split_inclusive('\n') {
            let word = line.trim_start_matches([' ', '\t', '\r', '\x0b', '\x0c']).trim_end_matches(['\r', '\n']);
            // HCL 1 includes the `-` of `<<-END` in the minimum line length, so only an indented `END` closes that heredoc.
            if word == anchor && line.ends_with('\n') && line.len() > opening.len() {
                self.rest = &body[length + line.len()..];
                return Ok(body[..length].to_owned());
            }
            length += line.len();
        }
        Err("unterminated heredoc".to_owned())
    }

    fn word(&mut self) -> &'a str {
        let is_end = |next: char| !next.is_alphanumeric() && !matches!(next, '_' | '-' | '.');
        let (word, rest) = self.rest.split_at(self.rest.find(is_end).unwrap_or(self.rest.len()));
        self.rest = rest;
        word
    }

    /// Skips spaces, line breaks and comments.
    fn skip_whitespace(&mut self) -> Result<(), String> {
        loop {
            self.rest = self.rest.trim_start_matches([' ', '\t', '\r', '\n']);
            if self.consume("#") || self.consume("//") {
                self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
            } else if self.consume("/*") {
                self.rest = self.rest.split_once("*/").ok_or("unterminated comment")?.1;
            } else {
                return Ok(());
            }
        }
    }

    /// Consumes `token` if it comes next, and returns whether it did.
    fn consume(&mut self, token: &str) -> bool {
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}

/// Wraps the value in one object per name, the first name outermost.
fn nest(names: Vec<String>, value: Value) -> Value {
    names.into_iter().rev().fold(value, |inner, name| Value::Object(Map::from_iter([(name, inner)])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// `C` stands for a list of capabilities.
    fn read(text: &str) -> Result<Vec<Value>, String> {
        parse_items(&text.replace('C', r#"capabilities = ["read"]"#))
    }

    #[test]
    fn commas_and_line_breaks_may_stand_where_openbao_takes_them() {
        let one = json!({ "path": { "a": { "capabilities": ["read"] } } });
        for (text, blocks) in [
            ("path \"a\" {\n C,\n}", 1),
            ("path \"a\" {\r\n C\r\n,\r\n}\r\n", 1),
            ("path\n\"a\"\n{\n C\n}", 1),
            ("path \"a\" { C\n}", 1),
            ("path \"a\" {\n C }", 1),
            ("path \"a\" { C } path \"a\" { C }", 2),
            ("path \"a\" { C }, path a { C },", 2),
            ("\"path\" \"\\x61\" { \"capabilities\"\n=\n[,\"read\",,] }", 1),
            ("path /* { */ \"a\" # \"\n{ C // }\n} # path \"a\" { C }", 1),
        ] {
            assert_eq!(read(text), Ok(vec![one.clone(); blocks]), "{text}");
        }
    }

    #[test]
    fn what_openbao_refuses_is_refused_with_its_line() {
        for text in [
            "path \"a\" { C,, }",
            "path \"a\" { ,C }",
            ", path \"a\" { C }",
            "path \"a\" { C",
            "path \"a\" { C } }",
            "path \"a\" = { C }",
            "path = { \"a\" = { C } }",
            "path { \"a\" { C } }",
            "path \"a\" { capabilities = [\"read\" \"list\"] }",
            "path \"a\" { capabilities = [true ? \"read\" : \"list\"] }",
            "path \"a\\q\" { C }",
            "path \"a\" { C } /*",
            "path \"a\" { C comment = <<-E\nE\n}",
        ] {
            assert!(read(&format!("\n{text}")).unwrap_err().starts_with("line 2: "), "{text}");
        }
    }

    #[test]
    fn a_name_stands_once_in_a_block() {
        assert!(read("path \"a\" { C, C }").unwrap_err().contains("twice"));
    }

    #[test]
    fn a_deep_text_is_refused_before_the_stack_ends() {
        for step in ["[", "{ a = ", "{ a a a "] {
            assert!(parse_items(&format!("a = {}", step.repeat(100_000))).unwrap_err().contains("deep"));
        }
        assert!(parse_items(&format!("{}{{}}", "a ".repeat(100_000))).unwrap_err().contains("deep"));
    }

    #[test]
    fn the_layout_changes_nothing_in_what_a_text_says() {
        const BLANKS: [&str; 8] = ["", " ", "\n", "\r\n", "\t", "# }, \" <<E\n", "// path \"x\" {\n", "/* ,\n\" */"];
        const TEXTS: [(&str, &str); 5] = [
            ("\"a, { b } # c\"", "a, { b } # c"),
            (r#""/* \" \\ \u00e9 //""#, "/* \" \\ é //"),
            (r#""${ "a", {} }""#, r#"${ "a", {} }"#),
            ("<<E\n}, path \"x\" { # \"\nEE\nE\n", "}, path \"x\" { # \"\nEE\n"),
            ("<<-E\n,\n E\n", ",\n"),
        ];
        for seed in 0..500_u64 {
            let mut state = seed;
            let mut below = |end: usize| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                (state >> 33) as usize % end
            };
            let mut text = String::new();
            let mut meant = Vec::new();
            for _ in 0..below(4) {
                let (label, pattern) = TEXTS[below(3)];
                let (written, comment) = TEXTS[below(TEXTS.len())];
                let [a, b, c, d] = [(); 4].map(|()| ["", ","][below(2)]);
                let words = ["path", label, "{", "comment", "=", written, a, "capabilities", "=", "[", "\"read\"", b, "]", c];
                for word in words.into_iter().chain(["}", d]) {
                    text.extend([word, BLANKS[below(BLANKS.len())]]);
                }
                meant.push(json!({ "path": { pattern: { "comment": comment, "capabilities": ["read"] } } }));
            }
            assert_eq!(parse_items(&text), Ok(meant), "seed {seed}: {text}");
        }
    }
}
