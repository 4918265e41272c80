//! What the node that leads may say of the journal's archive. It may have led long ago, and another may have been faster.

use crate::areas::AreaEvent;
use crate::areas::archive::{ArchiveCommand, ArchiveEvent, ArchiveSystemCommand, ArchivedSegment};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::operation::ARCHIVE_LEVEL;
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
    /// Whether a segment with these records comes next in the archive.
    ///
    /// # Errors
    /// When it does not, or some member could not read that it has come.
    pub fn check_archivable(&self, segment: &ArchivedSegment) -> Result<(), Rejection> {
        self.check_feature(ARCHIVE_LEVEL, "an archive of the journal")?;
        let (archive, ArchivedSegment { first, last, .. }) = (&self.areas().archive, *segment);
        let newest = archive.newest();
        if last <= newest || last < first || last > self.revision() {
            let why = format!("records {} to {} are not next: the archive ends at record {}", first.0, last.0, newest.0);
            return Err(Rejection::invalid(why));
        }
        // A restored cluster has no journal from before.
        let starts_timeline =
            |after: u64| self.recovery().timelines().iter().any(|timeline| timeline.anew && timeline.after.0 == after);
        if first.0 > newest.0 + 1 && !starts_timeline(first.0 - 1) {
            let why = format!("records {} to {} are missing between the archive and this segment", newest.0 + 1, first.0 - 1);
            return Err(Rejection::invalid(why));
        }
        Ok(())
    }
}
