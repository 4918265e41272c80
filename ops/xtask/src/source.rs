//! A parsed Rust file: its text, its tokens and its outline.

use proc_macro2::{Delimiter, LineColumn, TokenStream, TokenTree};

use crate::outline::Outline;

/// A parsed Rust file of the workspace.
pub(crate) struct Source {
    /// Relative to the root, with `/`.
    pub(crate) path: String,
    pub(crate) text: String,
    /// Every leaf token outside comments, in order.
    pub(crate) tokens: Vec<Token>,
    pub(crate) outline: Outline,
    /// Whether the whole file is test code, because of its path or because its parent module declares it with `#[cfg(test)]`.
    pub(crate) is_test: bool,
}

/// An identifier, punctuation character or literal, with its position.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) line: usize,
    pub(crate) text: String,
    /// Bytes of the file that the token covers.
    pub(crate) range: std::ops::Range<usize>,
}

impl Source {
    /// Parses the text of a file.
    pub(crate) fn parse(path: &str, text: String) -> Result<Source, String> {
        let stream: TokenStream = text.parse().map_err(|error| format!("{path}: does not parse: {error}"))?;
        let syntax: syn::File = syn::parse2(stream.clone()).map_err(|error| format!("{path}: does not parse: {error}"))?;
        let mut tokens = Vec::new();
        flatten(&Lines::of(&text), stream, &mut tokens);
        Ok(Source { path: path.to_owned(), outline: Outline::of(&syntax), tokens, text, is_test: is_test_path(path) })
    }

    /// Whether a line of this file is test code.
    pub(crate) fn is_test_line(&self, line: usize) -> bool {
        self.is_test || self.outline.test_lines.iter().any(|range| range.contains(&line))
    }

    /// Whether the file is a module of this name, or lies below one.
    pub(crate) fn is_in_module(&self, name: &str) -> bool {
        self.path.trim_suffix(".rs").split('/').any(|part| part == name)
    }

    /// The lines outside tests on which `words` occur as consecutive tokens.
    pub(crate) fn lines_with_tokens(&self, words: &[&str]) -> Vec<usize> {
        // The text rules out most files, and is much faster to search than the tokens.
        if !words.iter().all(|word| self.text.contains(word)) {
            return Vec::new();
        }
        let is_match = |window: &&[Token]| window.iter().zip(words).all(|(token, word)| token.text == *word);
        let lines = self.tokens.windows(words.len()).filter(is_match).map(|window| window[0].line);
        lines.filter(|line| !self.is_test_line(*line)).collect()
    }

    /// The text with every token replaced by spaces, so that only the comments remain.
    pub(crate) fn comments(&self) -> String {
        let mut bytes = self.text.clone().into_bytes();
        for token in &self.tokens {
            for byte in &mut bytes[token.range.clone()] {
                if *byte != b'\n' {
                    *byte = b' ';
                }
            }
        }
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// Whether a path is test code: it is in a test folder, or the file is named `tests.rs` or `*_tests.rs`.
fn is_test_path(path: &str) -> bool {
    let stem = path.rsplit('/').next().unwrap_or(path).trim_end_matches(".rs");
    path.split('/').any(|part| part == "tests")
        || path.starts_with("cluster-tests/")
        || stem == "tests"
        || stem.ends_with("_tests")
}

/// Finds the byte offset of a position. `Span::byte_range` does that too, but takes longer than all the rules together.
struct Lines<'a> {
    text: &'a str,
    /// Where each line starts, and whether it is ASCII.
    starts: Vec<(usize, bool)>,
}

impl Lines<'_> {
    fn of(text: &str) -> Lines<'_> {
        let mut starts = Vec::new();
        let mut start = 0;
        for line in text.split('\n') {
            starts.push((start, line.is_ascii()));
            start += line.len() + 1;
        }
        Lines { text, starts }
    }

    fn offset(&self, LineColumn { line, column }: LineColumn) -> usize {
        let (start, is_ascii) = self.starts[line - 1];
        start + if is_ascii { column } else { self.text[start..].chars().take(column).map(char::len_utf8).sum() }
    }

    fn is_comment_at(&self, offset: usize) -> bool {
        matches!(self.text.as_bytes()[offset..], [b'/', b'/' | b'*', ..])
    }
}

fn flatten(file: &Lines<'_>, stream: TokenStream, tokens: &mut Vec<Token>) {
    for tree in stream {
        let span = tree.span();
        if let TokenTree::Group(group) = tree {
            if is_doc_comment(file, &group) {
                continue;
            }
            let (open, close) = delimiters(group.delimiter());
            tokens.extend(leaf(file, open, group.span_open()));
            flatten(file, group.stream(), tokens);
            tokens.extend(leaf(file, close, group.span_close()));
        } else {
            tokens.extend(leaf(file, &tree.to_string(), span));
        }
    }
}

/// The lexer turns a doc comment into `#[doc = "…"]`, but its span still points at the comment.
fn is_doc_comment(file: &Lines<'_>, group: &proc_macro2::Group) -> bool {
    group.delimiter() == Delimiter::Bracket && file.is_comment_at(file.offset(group.span().start()))
}

fn leaf(file: &Lines<'_>, text: &str, span: proc_macro2::Span) -> Option<Token> {
    let position = span.start();
    let start = file.offset(position);
    let is_code = !text.is_empty() && !file.is_comment_at(start);
    is_code.then(|| Token { line: position.line, text: text.to_owned(), range: start..start + text.len() })
}

fn delimiters(delimiter: Delimiter) -> (&'static str, &'static str) {
    match delimiter {
        Delimiter::Parenthesis => ("(", ")"),
        Delimiter::Brace => ("{", "}"),
        Delimiter::Bracket => ("[", "]"),
        Delimiter::None => ("", ""),
    }
}

#[cfg(test)]
pub(crate) fn source(path: &str, text: &str) -> Source {
    Source::parse(path, text.to_owned()).expect("the example parses")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_ranges_are_correct_after_multibyte_characters() {
        let file = source("a.rs", "/// …\r\nconst A: [&str; 2] = [\"größe\", r#\"a\nß\"#]; /* ü */ fn r#type<'a>() {}");
        assert_eq!(file.tokens[0].text, "const");
        for token in &file.tokens {
            assert_eq!(file.text[token.range.clone()], token.text);
        }
    }

    #[test]
    fn a_name_in_a_comment_or_a_string_is_not_a_token() {
        let file = source("node/src/a.rs", "//! sled\n/// sled\nfn a() { /* sled */ let x = \"sled\"; sled::open(x) }\n");
        assert_eq!(file.lines_with_tokens(&["sled"]), [3]);
    }

    #[test]
    fn tokens_in_test_modules_are_ignored() {
        let file = source("node/src/a.rs", "fn a() {}\n#[cfg(test)]\nmod tests {\n    fn b() { sled::open() }\n}\n");
        assert!(file.lines_with_tokens(&["sled"]).is_empty());
    }

    #[test]
    fn comments_are_what_remains_without_tokens() {
        let file = source("node/src/a.rs", "/// doc é\nfn a() { let x = \"// no\"; } // yes é\n");
        let comments = file.comments();
        assert!(comments.contains("// yes é") && comments.contains("/// doc é"));
        assert!(!comments.contains("no"));
    }
}
