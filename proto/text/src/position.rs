//! Converts byte offsets to line and column numbers.

/// Line and column, from 1, of the byte at `offset`.
#[must_use]
pub fn line_column(text: &str, offset: usize) -> (usize, usize) {
    LineCursor::new(text).position(offset)
}

/// Looks up positions in a text, in a single pass if the offsets ascend.
pub struct LineCursor<'a> {
    text: &'a str,
    offset: usize,
    line: usize,
    column: usize,
    after_cr: bool,
}

impl<'a> LineCursor<'a> {
    /// Creates a cursor at the start of `text`.
    #[must_use]
    pub fn new(text: &'a str) -> LineCursor<'a> {
        LineCursor { text, offset: 0, line: 1, column: 1, after_cr: false }
    }

    /// Returns the line and column of `offset`, from 1. Lines end with LF, CRLF or CR.
    pub fn position(&mut self, offset: usize) -> (usize, usize) {
        let offset = self.text.floor_char_boundary(offset);
        if offset < self.offset {
            *self = LineCursor::new(self.text);
        }
        for character in self.text[self.offset..offset].chars() {
            match character {
                '\n' if self.after_cr => {}
                '\n' | '\r' => {
                    self.line += 1;
                    self.column = 1;
                }
                _ => self.column += 1,
            }
            self.after_cr = character == '\r';
        }
        self.offset = offset;
        (self.line, self.column)
    }
}
