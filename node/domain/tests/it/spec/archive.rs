//! Old records are considered archived in the backup store once the journal (audit log) says so, and nodes rely on that.

use super::*;
use crate::golden::assert_golden;
use node_domain::areas::archive::{Archive, ArchiveEvent, ArchiveSystemCommand, ArchivedSegment};
use node_domain::areas::{Area, AreaEvent, AreaSystemCommand};
use node_domain::command::SystemCommand;
use node_domain::ids::{Revision, Stamp};
use node_domain::{Command, Event};
use proto_record::codec::{self, Kind};

fn segment(first: u64, last: u64) -> ArchivedSegment {
    let first = Revision(first);
    let last = Revision(last);
    ArchivedSegment { first, last, chain: [1; 32], stamp: Stamp(9), digest: [0xAB; 32], bytes: 16 << 20 }
}

pub(super) fn archived(first: u64, last: u64) -> Request {
    let stored = AreaSystemCommand::Archive(ArchiveSystemCommand::Stored(segment(first, last)));
    Box::new(move |_| Command::System(Box::new(SystemCommand::Area(stored))))
}

#[test]
fn an_archived_segment_is_recorded_in_the_journal_and_the_next_may_overlap_it() {
    let outcome = given([added("live", 1)]).when("nobody", archived(1, 3)).by("holdfast");
    let line = "journal.archived - journal/00000000000000000001-abababab.segment done";
    let world = outcome.then_records([line]).then_is_done();
    assert_eq!(world.state.areas().archive.segment_of(Revision(2)), Some(&segment(1, 3)));
    // A segment of another node begins before the end of the one that was stored last.
    let world = world.when("nobody", archived(2, 5)).then_is_done();
    assert_eq!(world.state.areas().archive.newest(), Revision(5));
}

#[test]
fn a_stale_or_non_contiguous_segment_is_refused() {
    let world = given([added("live", 1)]).when("nobody", archived(1, 3)).then_is_done();
    let ahead = world.state.revision().0 + 100;
    let outcome = world.when("nobody", archived(1, 3)).then_refuses("records 1 to 3 are not next: the archive ends at record 3");
    let outcome =
        outcome.when("nobody", archived(5, 6)).then_refuses("records 4 to 4 are missing between the archive and this segment");
    outcome
        .when("nobody", archived(4, ahead))
        .then_refuses(&format!("records 4 to {ahead} are not next: the archive ends at record 3"));
}

#[test]
fn the_encoding_of_archive_events_is_stable() {
    let segment = segment(1, 70_000);
    let event = Event::Area(AreaEvent::Archive(ArchiveEvent::Stored { file: segment.file(), segment }));
    let bytes = codec::encode(Kind::Event, &event);
    assert_eq!(codec::decode::<Event>(Kind::Event, &bytes).unwrap(), event);
    let hex = crate::golden::hex(&bytes);
    assert_golden("archive_events", &[("Stored".to_owned(), hex)]);
}

#[test]
fn a_record_is_found_where_segments_overlap_and_not_where_a_timeline_left_a_gap() {
    let mut archive = Archive::default();
    [(1, 10), (8, 20), (41, 50)].into_iter().for_each(|(first, last)| archive.load_row(segment(first, last)));
    let first = |record| archive.segment_of(Revision(record)).map(|segment| segment.first.0);
    assert_eq!([1, 9, 11, 20, 21, 41, 50, 51].map(first), [Some(1), Some(1), Some(8), Some(8), None, Some(41), Some(41), None]);
    let oldest = |held| archive.oldest_before(Revision(held)).0;
    assert_eq!([0, 1, 15, 21, 30, 45, 51, 60].map(oldest), [0, 1, 1, 1, 30, 41, 41, 60]);
}

#[test]
fn the_start_of_a_period_is_found_without_reading_a_segment() {
    let mut archive = Archive::default();
    for (first, last) in [(1, 10), (11, 20), (18, 30)] {
        archive.load_row(ArchivedSegment { stamp: Stamp(last * 100), ..segment(first, last) });
    }
    assert_eq!([0, 1_000, 1_001, 3_000, 3_001].map(|us| archive.last_before(Stamp(us)).0), [0, 0, 10, 20, 30]);
    assert_eq!(archive.after(Revision(10)).map(|segment| segment.last.0).collect::<Vec<_>>(), [20, 30]);
}
