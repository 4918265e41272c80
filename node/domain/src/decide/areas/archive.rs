//! Validates reports of archived journal segments. A report may come from a former leader, or another node may have archived the
//! segment first.

use crate::areas::AreaEvent;
use crate::areas::archive::{ArchiveCommand, ArchiveEvent, ArchiveSystemCommand, ArchivedSegment};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::rejection::Rejection;
use crate::state::State;

pub(super) fn decide(_ctx: &RequestContext<'_>, command: &ArchiveCommand) -> DecideResult {
    match *command {}
}

pub(super) fn system_command(state: &State, _context: &Context, system_command: &ArchiveSystemCommand) -> DecideResult {
    let ArchiveSystemCommand::Stored(segment) = system_command;
    state.check_archivable(segment)?;
    let event = ArchiveEvent::Stored { file: segment.file(), segment: *segment };
    Ok((vec![Event::Area(AreaEvent::Archive(event))], CommandReply::Done))
}

impl State {
    /// Checks that this segment is the next one in the archive.
    ///
    /// # Errors
    /// If it is not.
    pub fn check_archivable(&self, segment: &ArchivedSegment) -> Result<(), Rejection> {
        let archive = &self.areas().archive;
        let ArchivedSegment { first, last, .. } = *segment;
        let newest = archive.newest();
        if last <= newest || last < first || last > self.revision() {
            let why = format!("records {} to {} are not next: the archive ends at record {}", first.0, last.0, newest.0);
            return Err(Rejection::invalid(why));
        }
        // A gap is allowed where a restored cluster's journal begins.
        let starts_timeline =
            |after: u64| self.recovery().timelines().iter().any(|timeline| timeline.anew && timeline.after.0 == after);
        if first.0 > newest.0 + 1 && !starts_timeline(first.0 - 1) {
            let why = format!("records {} to {} are missing between the archive and this segment", newest.0 + 1, first.0 - 1);
            return Err(Rejection::invalid(why));
        }
        Ok(())
    }
}
