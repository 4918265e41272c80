//! Explores every interleaving of the node that creates a database user, leaders that expire its lease, revocations and a delayed request.
//!
//! Invariants: every database user has a lease, every active lease has its user, and every lease is eventually cleaned up.

use super::*;
use node_domain::ids::EnvironmentName;
use std::collections::{HashSet, VecDeque};

/// How often the clock advances: once past the creation deadline, and once past the TTL.
const WAITS: u8 = 2;

/// The state of the node that accepted the request and creates the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CreatorState {
    /// The lease is on the log, and the database has not been asked yet.
    Begun,
    /// The request to create the user has been sent.
    RequestSent,
    /// The database has confirmed that the user exists.
    Confirmed,
    /// The node has crashed or finished.
    Gone,
}

#[derive(Clone)]
struct ModelState {
    world: World,
    creator: CreatorState,
    /// The request to the database may still arrive.
    is_in_flight: bool,
    /// The database has created the user, and may have removed it since.
    was_created: bool,
    has_user: bool,
    was_revoked: bool,
    waited: u8,
}

impl ModelState {
    fn start() -> ModelState {
        let world = given([with_role(None)]).when("root", ask(create())).then_is_done();
        let is_in_flight = false;
        let was_created = false;
        let has_user = false;
        let was_revoked = false;
        ModelState { world, creator: CreatorState::Begun, is_in_flight, was_created, has_user, was_revoked, waited: 0 }
    }

    fn lease(&self) -> Option<&Lease> {
        self.world.state.areas().leases.all().next().map(|lease| &**lease)
    }

    /// Whether the leader removes the user now.
    fn is_removable(&self) -> bool {
        removable_count(&self.world) > 0
    }

    /// Summarizes everything that affects later steps, so that equivalent states are visited once.
    fn fingerprint(&self) -> String {
        let ModelState { creator, is_in_flight, was_created, has_user, was_revoked, waited, .. } = self;
        let lease = (self.lease().map(|lease| lease.phase), self.is_removable());
        format!("{lease:?} {creator:?} {is_in_flight} {was_created} {has_user} {was_revoked} {waited}")
    }

    /// A node records a step of the lease. Returns `None` if the step is refused or the lease no longer exists.
    fn recorded(&self, build: impl FnOnce(EnvironmentName, LeaseName) -> LeasesSystemCommand) -> Option<ModelState> {
        let command = system_command(build(environment(HOME), self.lease()?.name.clone()));
        let outcome = self.world.clone().when("nobody", Box::new(|_| command));
        outcome.answer.is_ok().then(|| ModelState { world: outcome.world, ..self.clone() })
    }

    fn abandoned(&self) -> ModelState {
        let why = "the password was never delivered to the client".to_owned();
        let abandoned = self.recorded(|environment, lease| LeasesSystemCommand::Abandon { environment, lease, why });
        ModelState { creator: CreatorState::Gone, ..abandoned.unwrap_or_else(|| self.clone()) }
    }

    /// The node that accepted the request takes its next step, or crashes.
    fn creator_steps(&self) -> Vec<ModelState> {
        let gone = ModelState { creator: CreatorState::Gone, ..self.clone() };
        match self.creator {
            CreatorState::Gone => Vec::new(),
            CreatorState::Begun if self.waited == 0 => {
                vec![ModelState { creator: CreatorState::RequestSent, is_in_flight: true, ..self.clone() }, gone]
            }
            CreatorState::Begun => vec![self.abandoned(), gone],
            CreatorState::RequestSent if self.was_created => {
                vec![ModelState { creator: CreatorState::Confirmed, ..self.clone() }, self.abandoned(), gone]
            }
            CreatorState::RequestSent => vec![self.abandoned(), gone],
            CreatorState::Confirmed => match self.recorded(|environment, lease| LeasesSystemCommand::Made { environment, lease })
            {
                Some(made) => vec![made.abandoned(), ModelState { creator: CreatorState::Gone, ..made }, gone],
                None => vec![ModelState { has_user: false, ..gone.clone() }, gone],
            },
        }
    }

    /// The request in flight arrives or is lost.
    fn arrive(&self) -> Vec<ModelState> {
        if !self.is_in_flight {
            return Vec::new();
        }
        let lost = ModelState { is_in_flight: false, ..self.clone() };
        vec![ModelState { was_created: true, has_user: true, ..lost.clone() }, lost]
    }

    /// The leader cleans up the lease. It may crash between removing the user and recording that.
    fn end(&self) -> Vec<ModelState> {
        let expired = self.recorded(|environment, lease| LeasesSystemCommand::Expire { environment, lease });
        let removed = self.is_removable().then(|| ModelState { has_user: false, ..self.clone() });
        let ended = removed
            .as_ref()
            .and_then(|removed| removed.recorded(|environment, lease| LeasesSystemCommand::End { environment, lease }));
        expired.into_iter().chain(removed).chain(ended).collect()
    }

    fn revoke(&self) -> Option<ModelState> {
        let name = self.lease().filter(|_| !self.was_revoked)?.name.clone();
        let world = self.world.clone().when("root", revoke_those(LeaseSelector::One(name))).then_is_done();
        Some(ModelState { world, was_revoked: true, ..self.clone() })
    }

    /// Advances the clock, unless a request is in flight: no request is delayed that long.
    fn wait(&self) -> Option<ModelState> {
        let may_wait = self.waited < WAITS && !self.is_in_flight;
        let later = |world: World| world.and(later_ms(limits::LEASE_CREATION_MS));
        may_wait.then(|| ModelState { world: later(self.world.clone()), waited: self.waited + 1, ..self.clone() })
    }

    fn check(&self) {
        let fingerprint = self.fingerprint();
        match self.lease().map(|lease| lease.phase) {
            None => assert!(!self.has_user && !self.is_in_flight, "the user has no lease: {fingerprint}"),
            Some(Phase::Active) => assert!(self.has_user, "the user of an active lease is missing: {fingerprint}"),
            Some(Phase::Making | Phase::Ending) => {}
        }
    }

    /// Whether the leader eventually cleans up the lease without help.
    fn is_eventually_cleaned_up(&self) -> bool {
        let last = ModelState { creator: CreatorState::Gone, is_in_flight: false, ..self.clone() };
        let last = ModelState { world: last.world.clone().and(later_ms(u64::from(WAITS) * limits::LEASE_CREATION_MS)), ..last };
        let expired = last.recorded(|environment, lease| LeasesSystemCommand::Expire { environment, lease }).unwrap_or(last);
        expired.lease().is_none() || expired.end().iter().any(|ended| ended.lease().is_none())
    }
}

#[test]
fn no_crash_or_late_request_leaves_a_user_without_a_lease() {
    let mut seen = HashSet::new();
    let mut queue = VecDeque::from([ModelState::start()]);
    while let Some(state) = queue.pop_front() {
        if !seen.insert(state.fingerprint()) {
            continue;
        }
        state.check();
        assert!(state.is_eventually_cleaned_up(), "{}", state.fingerprint());
        queue.extend([state.creator_steps(), state.arrive(), state.end()].concat());
        queue.extend(state.revoke().into_iter().chain(state.wait()));
    }
    assert!(seen.len() > 50, "{} states are too few for a meaningful test", seen.len());
}
