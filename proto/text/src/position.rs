//! Places in a text, as editors count them.

/// Line and column, from 1, of the byte at `offset`.
#[must_use]
pub fn place(text: &str, offset: usize) -> (usize, usize) {
    Places::of(text).at(offset)
}

/// Places in one text, found in one pass where they are asked for in their order.
pub struct Places<'a> {
    text: &'a str,
    offset: usize,
    line: usize,
    column: usize,
    after_return: bool,
}

impl<'a> Places<'a> {
    /// Those of this text.
    #[must_use]
    pub fn of(text: &'a str) -> Places<'a> {
        Places { text, offset: 0, line: 1, column: 1, after_return: false }
    }

    /// Line and column, from 1. A line ends as on Unix, on Windows, or as on old Macs.
    pub fn at(&mut self, offset: usize) -> (usize, usize) {
        let offset = self.text.floor_char_boundary(offset);
        if offset < self.offset {
            *self = Places::of(self.text);
        }
        for sign in self.text[self.offset..offset].chars() {
            match sign {
                '\n' if self.after_return => {}
                '\n' | '\r' => (self.line, self.column) = (self.line + 1, 1),
                _ => self.column += 1,
            }
            self.after_return = sign == '\r';
        }
        self.offset = offset;
        (self.line, self.column)
    }
}
