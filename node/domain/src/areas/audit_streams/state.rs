//! The audit streams with their cursors, and the retention of each environment.
//!
//! Saving a cursor writes an audit record, which the streams deliver too. If that delivery caused another save, an idle cluster
//! would never stop writing. So the state tracks the latest consecutive range of cursor records, and does not treat them as
//! pending.

use super::{AuditStreamsCommand, AuditStreamsEvent, AuditStreamsSystemCommand, Stream, StreamFailure};
use crate::areas::Area;
use crate::ids::{EnvironmentName, IdentityName, Revision};
use crate::record::{Digest, RecordContext};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// The state of this area.
#[derive(Clone, Debug, Default)]
pub struct AuditStreams {
    streams: OrdMap<IdentityName, Stream>,
    retention_ms: OrdMap<EnvironmentName, u64>,
    /// The first and last revision of the latest consecutive range of records that only save a cursor.
    cursor_records: Option<(Revision, Revision)>,
}

/// One row in a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AuditStreamsRow {
    Stream(Stream),
    Retention(EnvironmentName, u64),
    CursorRecords(Revision, Revision),
}

impl AuditStreams {
    /// The stream with this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Stream> {
        self.streams.get(name)
    }

    /// All streams, by name.
    pub fn all(&self) -> impl Iterator<Item = &Stream> {
        self.streams.values()
    }

    /// How long records stay on the nodes at least, in milliseconds, for each environment that has a minimum.
    pub fn retention_ms(&self) -> impl Iterator<Item = (&EnvironmentName, u64)> {
        self.retention_ms.iter().map(|(environment, keep_ms)| (environment, *keep_ms))
    }

    /// Counts the records after the stream's cursor, up to `through`, excluding the latest range of records that only save a
    /// cursor.
    #[must_use]
    pub fn pending(&self, stream: &Stream, through: Revision) -> u64 {
        let after = stream.delivered.0;
        let cursors = self.cursor_records.map_or(0, |(first, last)| last.0.min(through.0).saturating_sub(after.max(first.0 - 1)));
        through.0.saturating_sub(after) - cursors
    }

    fn stream(&self, name: &IdentityName) -> Result<Stream, &'static str> {
        self.streams.get(name).cloned().ok_or("its audit stream does not exist")
    }

    fn put(&mut self, row: AuditStreamsRow, digest: &mut Digest) {
        digest.add(Self::ROWS, &row);
        if let Some(old) = self.replace(row) {
            digest.subtract(Self::ROWS, &old);
        }
    }

    /// Stores a row, and returns the one that it replaces.
    fn replace(&mut self, row: AuditStreamsRow) -> Option<AuditStreamsRow> {
        match row {
            AuditStreamsRow::Stream(stream) => self.streams.insert(stream.name.clone(), stream).map(AuditStreamsRow::Stream),
            AuditStreamsRow::Retention(environment, keep_ms) => {
                self.retention_ms.insert(environment.clone(), keep_ms).map(|old| AuditStreamsRow::Retention(environment, old))
            }
            AuditStreamsRow::CursorRecords(first, last) => {
                self.cursor_records.replace((first, last)).map(|(first, last)| AuditStreamsRow::CursorRecords(first, last))
            }
        }
    }
}

impl Area for AuditStreams {
    type Command = AuditStreamsCommand;
    type SystemCommand = AuditStreamsSystemCommand;
    type Event = AuditStreamsEvent;
    type Row = AuditStreamsRow;

    const ROWS: u8 = 212;

    fn fold(&mut self, event: &AuditStreamsEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        match event {
            AuditStreamsEvent::Put { stream, .. } => self.put(AuditStreamsRow::Stream(Stream::clone(stream)), digest),
            AuditStreamsEvent::Deleted { name, .. } => {
                let old = self.streams.remove(name).ok_or("its audit stream does not exist")?;
                digest.subtract(Self::ROWS, &AuditStreamsRow::Stream(old));
            }
            AuditStreamsEvent::Delivered { name, through, .. } => {
                let stream = Stream { delivered: *through, failure: None, ..self.stream(name)? };
                self.put(AuditStreamsRow::Stream(stream), digest);
                let run = self.cursor_records.filter(|(_, last)| last.0 + 1 == ctx.seq.0);
                self.put(AuditStreamsRow::CursorRecords(run.map_or(ctx.seq, |(first, _)| first), ctx.seq), digest);
            }
            AuditStreamsEvent::Failed { name, error, .. } => {
                let mut stream = self.stream(name)?;
                let since = stream.failure.as_ref().map_or(ctx.stamp, |failure| failure.since);
                stream.failure = Some(StreamFailure { since, error: error.clone() });
                self.put(AuditStreamsRow::Stream(stream), digest);
            }
            AuditStreamsEvent::RetentionSet { environment, keep_ms: 0, .. } => {
                if let Some(old) = self.retention_ms.remove(environment) {
                    digest.subtract(Self::ROWS, &AuditStreamsRow::Retention(environment.clone(), old));
                }
            }
            AuditStreamsEvent::RetentionSet { environment, keep_ms, .. } => {
                self.put(AuditStreamsRow::Retention(environment.clone(), *keep_ms), digest);
            }
            AuditStreamsEvent::Application(_) => {}
        }
        Ok(())
    }

    fn rows(&self) -> impl Iterator<Item = AuditStreamsRow> + '_ {
        let retention =
            self.retention_ms().map(|(environment, keep_ms)| AuditStreamsRow::Retention(environment.clone(), keep_ms));
        let cursor_records = self.cursor_records.map(|(first, last)| AuditStreamsRow::CursorRecords(first, last));
        self.all().cloned().map(AuditStreamsRow::Stream).chain(retention).chain(cursor_records)
    }

    fn load_row(&mut self, row: AuditStreamsRow) {
        self.replace(row);
    }

    fn new_names<'a>(&self, event: &'a AuditStreamsEvent) -> Vec<&'a str> {
        let AuditStreamsEvent::Put { stream, .. } = event else { return Vec::new() };
        vec![stream.name.as_str(), stream.destination.address.as_str()]
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
