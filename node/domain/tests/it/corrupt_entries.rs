//! A corrupt log entry or snapshot stops the node with an error, not with a panic, a number that wraps around or a lost row.

use node_domain::ids::{Accessor, PrincipalName, Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::state::StateRow;
use node_domain::token::{Login, Token, TokenLimits};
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
fn a_decision_that_would_overflow_a_stamp_or_record_number_changes_nothing() {
    for (revision, stamp) in [(0, u64::MAX), (u64::MAX - 1, 1), (u64::MAX, 1)] {
        let mut state = state_at(revision);
        assert_eq!(state.apply(&two_refusals(stamp)).unwrap_err().what, "its stamp or number is too large");
        assert_eq!(state.revision(), Revision(revision));
    }
    assert_eq!(state_at(0).apply(&two_refusals(1)), Ok(()));
}

fn token(hash: u8, accessor: u8) -> Token {
    let name = PrincipalName::parse("ci").unwrap();
    Token {
        hash: [hash; 32],
        accessor: Accessor([accessor; 12]),
        principal: name.clone(),
        policies: Vec::new(),
        roles: Vec::new(),
        created: Stamp(1),
        created_by: name,
        login: Login::Token,
        mfa: false,
        expires: None,
        terms: TokenLimits::default(),
    }
}

#[test]
fn a_token_that_shares_its_hash_or_accessor_with_another_is_rejected_in_a_decision_and_in_a_snapshot() {
    let create = |stamp, token| Decision { events: vec![Event::TokenCreated { token: Box::new(token) }], ..two_refusals(stamp) };
    for (second, is_distinct) in [(token(2, 1), false), (token(1, 2), false), (token(2, 2), true)] {
        let mut applied = state_at(0);
        applied.apply(&create(1, token(1, 1))).unwrap();
        let mut loaded = applied.clone();
        assert_eq!(applied.apply(&create(2, second.clone())).is_ok(), is_distinct);
        assert_eq!(applied.check_digest(), Ok(()));
        assert_eq!(loaded.load_row(StateRow::Token(second.into())).is_ok(), is_distinct);
        for state in [applied, loaded] {
            assert_eq!(state.tokens().count(), 1 + usize::from(is_distinct));
        }
    }
}
