//! A corrupt log entry or snapshot stops the node with an error, not with a panic or a number that wraps around.

use node_domain::ids::{Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use node_domain::{Decision, Event, Rejection, State};

fn state_at(at: u64) -> State {
    let mut header = State::empty([1; 16]).rows().next().unwrap();
    let StateRow::Head { revision, .. } = &mut header else { panic!("the first row is the header") };
    *revision = Revision(at);
    State::from_header(header).unwrap()
}

fn two_refusals(stamp: u64) -> Decision {
    let refusal = || Event::Refused {
        operation: Operation::SecretPut,
        environment: String::new(),
        subject: String::new(),
        rejection: Rejection::NotAuthenticated,
    };
    Decision {
        stamp: Stamp(stamp),
        actor: None,
        accessor: None,
        policies: Revision(0),
        request: [0; 16],
        fingerprint: 0,
        source: String::new(),
        events: vec![refusal(), refusal()],
    }
}

#[test]
fn a_decision_whose_stamps_or_record_numbers_would_overflow_changes_nothing() {
    for (revision, stamp) in [(0, u64::MAX), (u64::MAX - 1, 1), (u64::MAX, 1)] {
        let mut state = state_at(revision);
        assert_eq!(state.apply(&two_refusals(stamp)).unwrap_err().what, "its stamp or number is too large");
        assert_eq!(state.revision(), Revision(revision));
    }
    assert_eq!(state_at(0).apply(&two_refusals(1)), Ok(()));
}
