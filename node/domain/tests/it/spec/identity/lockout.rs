//! The lockout period.

use super::*;
use crate::golden::{assert_golden, hex};
use crate::spec::matrix::samples::Sample;
use crate::spec::matrix::ways::DisclosurePath;
use node_domain::Event;
use node_domain::areas::lockout::{LockoutCommand, LockoutEvent, LockoutRow};
use node_domain::areas::{AreaCommand, AreaEvent, AreaRow};
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use proto_record::codec::{self, Kind};

const MINUTE_MS: u64 = 60_000;

pub(in crate::spec) fn matrix_sample(operation: Operation) -> Option<(Sample, Vec<DisclosurePath>)> {
    let request = match operation {
        Operation::LockoutSet => set_period(30 * MINUTE_MS),
        Operation::LockoutRead => lockout_request(LockoutCommand::Read),
        _ => return None,
    };
    Some((Sample::Asked(request), Vec::new()))
}

#[test]
fn a_lockout_lasts_for_the_period_that_was_set_when_it_began() {
    let mut world = given(user_ana()).and(done(set_period(30 * MINUTE_MS)));
    for _ in 0..5 {
        world = world.when("nobody", with_wrong_password("ana")).world;
    }
    let refused = world.and(done(set_period(20 * MINUTE_MS))).and(later_ms(29 * MINUTE_MS)).when("nobody", password_login("ana"));
    assert!(refused.rejection().to_string().ends_with("lock a user for 20 minutes"));
    refused.world.and(later_ms(MINUTE_MS)).when("nobody", password_login("ana")).by("ana");
}

#[test]
fn the_bytes_of_lockout_events_and_rows_never_change() {
    let event = Event::Area(AreaEvent::Lockout(LockoutEvent::PeriodSet { period_ms: 5 }));
    let row = StateRow::Area(Box::new(AreaRow::Lockout(LockoutRow::Period { period_ms: 5, since: Stamp(6) })));
    let lines = [("PeriodSet", codec::encode(Kind::Event, &event)), ("Row/Period", codec::encode(Kind::StateRow, &row))];
    assert_golden("lockout", &lines.map(|(name, bytes)| (name.to_owned(), hex(&bytes))));
}

fn set_period(period_ms: u64) -> Request {
    lockout_request(LockoutCommand::Set { period_ms })
}

fn lockout_request(command: LockoutCommand) -> Request {
    Box::new(|_| Command::Area(Box::new(AreaCommand::Lockout(command))))
}
