//! Places in a text, as editors count them.

/// Line and column, from 1, of the byte at `offset`.
#[must_use]
pub fn line_column(text: &str, offset: usize) -> (usize, usize) {
    LineCursor::new(text).position(offset)
}

/// Places in one text, found in one pass where they are asked for in their order.
pub struct LineCursor<'a> {
    text: &'a str,
    offset: usize,
    line: usize,
    column: usize,
    after_cr: bool,
}

impl<'a> LineCursor<'a> {
    /// Those of this text.
    #[must_use]
    pub fn new(text: &'a str) -> LineCursor<'a> {
        LineCursor { text, offset: 0, line: 1, column: 1, after_cr: false }
    }

    /// Line and column, from 1. A line ends as on Unix, on Windows, or as on old Macs.
    pub fn position(&mut self, offset: usize) -> (usize, usize) {
        let offset = self.text.floor_char_boundary(offset);
        if offset < self.offset {
            *self = LineCursor::new(self.text);
        }
        for character in self.text[self.offset..offset].chars() {
            match character {
                '\n' if self.after_cr => {}
                '\n' | '\r' => (self.line, self.column) = (self.line + 1, 1),
                _ => self.column += 1,
            }
            self.after_cr = character == '\r';
        }
        self.offset = offset;
        (self.line, self.column)
    }
}
