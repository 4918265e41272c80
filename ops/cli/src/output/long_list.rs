//! Prints a list of any length as one table or one document, a batch at a time.

use std::io::{self, Write};

use serde_json::{Value, json};

use super::{Format, Output, document};
use crate::exit::Failure;

/// The printed part of a document that has one list, followed by other fields.
pub(crate) struct LongList<'a> {
    out: &'a Output,
    /// The name of the list.
    key: &'static str,
    is_started: bool,
}

impl<'a> LongList<'a> {
    pub(crate) fn new(out: &'a Output, key: &'static str) -> LongList<'a> {
        LongList { out, key, is_started: false }
    }

    /// Prints one or more entries. `write_table` writes a line of titles, and their rows.
    pub(crate) fn push(
        &mut self,
        entries: Vec<Value>,
        write_table: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        let is_started = std::mem::replace(&mut self.is_started, true);
        let key = self.key;
        let write_rows = |out: &mut dyn Write| {
            let mut table = Vec::new();
            write_table(&mut table)?;
            table.split_inclusive(|byte| *byte == b'\n').skip(usize::from(is_started)).try_for_each(|line| out.write_all(line))
        };
        // Each batch is serialized as a whole document, and then loses what earlier and later batches print.
        self.out.write(write_rows, |is_yaml| {
            let body = json!({ key: entries });
            if is_yaml {
                let text = document::yaml(&body);
                return if is_started { after(&text, &format!("{key}:\n")).to_owned() } else { text };
            }
            let text = document::json(&body);
            let open = text.trim_end_matches("\n  ]\n}");
            if is_started { format!(",{}", after(open, &format!("\"{key}\": ["))) } else { open.to_owned() }
        })
    }

    /// Prints the last entries, if any, and the other `fields`, of which there is at least one.
    pub(crate) fn finish(
        mut self,
        entries: Vec<Value>,
        mut fields: Value,
        write_table: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        if !self.is_started {
            fields[self.key] = entries.into();
            return self.out.show(&fields, write_table);
        }
        if !entries.is_empty() {
            self.push(entries, write_table)?;
        }
        match self.out.format() {
            Format::Json => self.out.text(&format!("\n  ],{}\n", after(&document::json(&fields), ","))),
            Format::Yaml => self.out.text(after(&document::yaml(&fields), "\n")),
            Format::Table | Format::Raw | Format::Env => Ok(()),
        }
    }
}

/// The text after the first `marker`.
fn after<'a>(text: &'a str, marker: &str) -> &'a str {
    text.split_once(marker).map_or(text, |(_, rest)| rest)
}
