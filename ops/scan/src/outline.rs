//! The nesting of keys and values in YAML and JSON, with their positions.
//!
//! A strict parser would reject much of what is scanned: templates, a manifest within a script, or one chunk of a large file.
//! This one accepts any text. The lines of a block scalar become its children, so embedded documents are read too.

use std::{iter, ops::Range};

use memchr::{memchr, memmem};

use crate::limits::DOCUMENT_DEPTH;

/// All entries of a text, each before its children.
pub(crate) struct Outline<'a> {
    text: &'a [u8],
    entries: Vec<Entry>,
}

struct Entry {
    key: Range<usize>,
    value: Range<usize>,
    /// The index after its last descendant.
    end: usize,
}

/// A document, a member of a mapping, or an item of a list.
#[derive(Clone, Copy)]
pub(crate) struct Node<'a> {
    outline: &'a Outline<'a>,
    index: usize,
}

impl<'a> Outline<'a> {
    pub(crate) fn parse(text: &'a [u8]) -> Outline<'a> {
        let at = if text.starts_with("\u{feff}".as_bytes()) { 3 } else { 0 };
        let mut parser = Parser { text, at, entries: Vec::new(), open: Vec::new() };
        parser.open(0, 0..0);
        while parser.at < text.len() {
            parser.line();
        }
        parser.close(0);
        Outline { text, entries: parser.entries }
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = Node<'_>> {
        (0..self.entries.len()).map(|index| Node { outline: self, index })
    }
}

impl<'a> Node<'a> {
    /// Orders and identifies the nodes of one outline.
    pub(crate) fn position(self) -> usize {
        self.index
    }

    /// Empty for documents and list items.
    pub(crate) fn key(self) -> &'a [u8] {
        &self.outline.text[self.entry().key.clone()]
    }

    /// Where the scalar is, without its quotes. Empty for mappings and lists.
    pub(crate) fn span(self) -> Range<usize> {
        self.entry().value.clone()
    }

    pub(crate) fn value(self) -> &'a [u8] {
        &self.outline.text[self.span()]
    }

    pub(crate) fn children(self) -> impl Iterator<Item = Node<'a>> {
        let within = move |index| (index < self.entry().end).then_some(Node { index, ..self });
        iter::successors(within(self.index + 1), move |child| within(child.entry().end))
    }

    /// This node and all below it.
    pub(crate) fn subtree(self) -> impl Iterator<Item = Node<'a>> {
        (self.index..self.entry().end).map(move |index| Node { index, ..self })
    }

    /// Keys are compared without case.
    pub(crate) fn child(self, key: &[u8]) -> Option<Node<'a>> {
        self.children().find(|child| child.key().eq_ignore_ascii_case(key))
    }

    /// The scalar of a child, or nothing.
    pub(crate) fn field(self, key: &[u8]) -> &'a [u8] {
        self.child(key).map(Node::value).unwrap_or_default()
    }

    fn entry(self) -> &'a Entry {
        &self.outline.entries[self.index]
    }
}

struct Parser<'a> {
    text: &'a [u8],
    at: usize,
    entries: Vec<Entry>,
    /// The level and index of each entry that may get more children. Levels increase.
    open: Vec<(usize, usize)>,
}

impl<'a> Parser<'a> {
    /// Each column has three levels: a document, its keys, and list items, which may be indented like their key.
    fn line(&mut self) {
        let start = self.at;
        let indentation = self.blanks();
        match self.rest() {
            [b'-', b'-', b'-', ..] | [b'`', b'`', b'`', ..] | [b'E', b'O', b'F', b'\r' | b'\n', ..] => {
                self.open(3 * indentation, 0..0)
            }
            [] | [b'#' | b'\r' | b'\n', ..] | [b'{', b'{' | b'%', ..] => {}
            _ => {
                while matches!(self.rest(), [b'-', b' ' | b'\r' | b'\n', ..]) {
                    self.open(3 * (self.at - start) + 2, 0..0);
                    self.at += 1;
                    self.blanks();
                }
                let level = 3 * (self.at - start) + 1;
                if !matches!(self.rest(), [b'\r' | b'\n', ..]) {
                    self.member(level, false);
                    self.collections(level, indentation);
                }
            }
        }
        self.at = self.text.len().min(self.line_end() + 1);
    }

    /// Reads the collection at this position, and the JSON objects on the rest of the line.
    fn collections(&mut self, level: usize, indentation: usize) {
        let end = self.line_end();
        if matches!(self.rest(), [b'{' | b'[', ..]) && !self.rest().starts_with(b"{{") {
            self.flow(level, indentation);
        }
        while let Some(offset) = self.text.get(self.at..end).and_then(|rest| memmem::find(rest, b"{\"")) {
            self.at += offset;
            self.open(level, 0..0);
            self.flow(level, indentation);
        }
    }

    /// Reads from a bracket to its partner. Without one, it stops at the next document or at a line that is indented less.
    fn flow(&mut self, base: usize, indentation: usize) {
        let mut level = base + 1;
        self.at += 1;
        while level > base {
            match self.rest() {
                [] | [b'\n', b'-', b'-', b'-', ..] => break,
                [b'\n', next @ ..] if !next.iter().take(indentation.min(4 * DOCUMENT_DEPTH)).all(u8::is_ascii_whitespace) => {
                    break;
                }
                [b' ' | b'\t' | b'\r' | b'\n' | b',' | b':', ..] => self.at += 1,
                [b'}' | b']', ..] => {
                    self.at += 1;
                    level -= 1;
                }
                [b'#', ..] => self.at = self.line_end(),
                _ => {
                    self.member(level, true);
                    if matches!(self.rest(), [b'{' | b'[', ..]) {
                        self.at += 1;
                        level += 1;
                    }
                }
            }
        }
        self.close(base);
    }

    /// Reads `key: scalar` or a scalar alone, and stops before a collection.
    fn member(&mut self, level: usize, is_flow: bool) {
        let mut key = 0..0;
        let mut value = self.scalar(is_flow);
        if self.rest().starts_with(b":") {
            self.at += 1;
            self.blanks();
            key = value;
            value = self.scalar(is_flow);
        }
        self.open(level, key);
        self.entries.last_mut().expect("an entry was just opened").value = value;
    }

    fn scalar(&mut self, is_flow: bool) -> Range<usize> {
        // A tag or an anchor.
        if matches!(self.rest(), [b'!', b'!', ..] | [b'&', ..]) {
            self.at += self.rest().iter().take_while(|byte| !byte.is_ascii_whitespace()).count();
            self.blanks();
        }
        let quote = self.rest().first().copied().filter(|byte| b"\"'".contains(byte));
        self.at += usize::from(quote.is_some());
        let start = self.at;
        loop {
            self.at += match (self.rest(), quote) {
                ([] | [b'\r' | b'\n', ..], _) => break,
                ([b'\\', b'"' | b'\\', ..], Some(b'"')) | ([b'\'', b'\'', ..], Some(b'\'')) => 2,
                ([byte, ..], Some(quote)) if *byte == quote => break,
                ([b':', b' ' | b'\t' | b'\r' | b'\n', ..] | [b' ' | b'\t', b'#', ..] | [b'{', b'"', ..], None) => break,
                ([b'{' | b'[' | b'#', ..], None) if self.at == start => break,
                ([b',' | b'{' | b'}' | b'[' | b']', ..], None) if is_flow => break,
                _ => 1,
            };
        }
        let span = start..start + self.text[start..self.at].trim_ascii_end().len();
        self.at += usize::from(quote.is_some_and(|quote| self.rest().starts_with(&[quote])));
        self.blanks();
        span
    }

    fn open(&mut self, level: usize, key: Range<usize>) {
        self.close(level);
        let index = self.entries.len();
        self.entries.push(Entry { key, value: 0..0, end: index + 1 });
        if self.open.len() < DOCUMENT_DEPTH {
            self.open.push((level, index));
        }
    }

    fn close(&mut self, level: usize) {
        while let Some((_, index)) = self.open.pop_if(|(open, _)| *open >= level) {
            self.entries[index].end = self.entries.len();
        }
    }

    fn blanks(&mut self) -> usize {
        let count = self.rest().iter().take_while(|byte| b" \t".contains(byte)).count();
        self.at += count;
        count
    }

    fn line_end(&self) -> usize {
        memchr(b'\n', self.rest()).map_or(self.text.len(), |offset| self.at + offset)
    }

    fn rest(&self) -> &'a [u8] {
        &self.text[self.at..]
    }
}
