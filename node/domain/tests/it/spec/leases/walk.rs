//! Every interleaving of the node that makes a user, of leaders that end its lease, of people, and of a request that arrives late.
//!
//! No user is left in the database that no lease knows, no lease in force is without its user, and each lease comes to its end by itself.

use super::*;
use node_domain::ids::EnvironmentName;
use std::collections::{HashSet, VecDeque};

/// So often time goes on: until it is clear whether the user was made, and until its time is up.
const WAITS: u8 = 2;

/// The state of the node that accepted the request and creates the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CreatorState {
    /// The lease is on the log, and the database has not been asked yet.
    Begun,
    /// The database was asked for the user.
    Asked,
    /// The database has confirmed that the user exists.
    Confirmed,
    /// It has died, or done its work.
    Gone,
}

#[derive(Clone)]
struct Place {
    world: World,
    creator: CreatorState,
    /// What was sent to the database may still arrive.
    is_on_its_way: bool,
    /// The database has made the user, and may have removed it since.
    was_made: bool,
    has_user: bool,
    was_revoked: bool,
    waited: u8,
}

impl Place {
    fn start() -> Place {
        let world = given([with_role(None)]).when("root", ask(create())).then_is_done();
        let is_on_its_way = false;
        let was_made = false;
        let has_user = false;
        let was_revoked = false;
        Place { world, creator: CreatorState::Begun, is_on_its_way, was_made, has_user, was_revoked, waited: 0 }
    }

    fn lease(&self) -> Option<&Lease> {
        self.world.state.areas().leases.all().next().map(|lease| &**lease)
    }

    /// Whether the leader removes the user now.
    fn is_removable(&self) -> bool {
        removable_count(&self.world) > 0
    }

    /// What makes a difference from here on.
    fn sign(&self) -> String {
        let Place { creator, is_on_its_way, was_made, has_user, was_revoked, waited, .. } = self;
        let lease = (self.lease().map(|lease| lease.phase), self.is_removable());
        format!("{lease:?} {creator:?} {is_on_its_way} {was_made} {has_user} {was_revoked} {waited}")
    }

    /// A node records a step of the lease. Returns `None` if the step is refused or the lease no longer exists.
    fn recorded(&self, build: impl FnOnce(EnvironmentName, LeaseName) -> LeasesSystemCommand) -> Option<Place> {
        let command = system_command(build(environment(HOME), self.lease()?.name.clone()));
        let asked = self.world.clone().when("nobody", Box::new(|_| command));
        asked.answer.is_ok().then(|| Place { world: asked.world, ..self.clone() })
    }

    fn abandoned(&self) -> Place {
        let why = "the password was never delivered to the client".to_owned();
        let abandoned = self.recorded(|environment, lease| LeasesSystemCommand::Abandon { environment, lease, why });
        Place { creator: CreatorState::Gone, ..abandoned.unwrap_or_else(|| self.clone()) }
    }

    /// The node that took the request goes on, or dies.
    fn make(&self) -> Vec<Place> {
        let gone = Place { creator: CreatorState::Gone, ..self.clone() };
        match self.creator {
            CreatorState::Gone => Vec::new(),
            CreatorState::Begun if self.waited == 0 => {
                vec![Place { creator: CreatorState::Asked, is_on_its_way: true, ..self.clone() }, gone]
            }
            CreatorState::Begun => vec![self.abandoned(), gone],
            CreatorState::Asked if self.was_made => {
                vec![Place { creator: CreatorState::Confirmed, ..self.clone() }, self.abandoned(), gone]
            }
            CreatorState::Asked => vec![self.abandoned(), gone],
            CreatorState::Confirmed => match self.recorded(|environment, lease| LeasesSystemCommand::Made { environment, lease })
            {
                Some(made) => vec![made.abandoned(), Place { creator: CreatorState::Gone, ..made }, gone],
                None => vec![Place { has_user: false, ..gone.clone() }, gone],
            },
        }
    }

    /// What was sent arrives, or is lost.
    fn arrive(&self) -> Vec<Place> {
        if !self.is_on_its_way {
            return Vec::new();
        }
        let lost = Place { is_on_its_way: false, ..self.clone() };
        vec![Place { was_made: true, has_user: true, ..lost.clone() }, lost]
    }

    /// The leader ends the lease. It may die between the removal of the user and its record.
    fn end(&self) -> Vec<Place> {
        let expired = self.recorded(|environment, lease| LeasesSystemCommand::Expire { environment, lease });
        let removed = self.is_removable().then(|| Place { has_user: false, ..self.clone() });
        let ended = removed
            .as_ref()
            .and_then(|removed| removed.recorded(|environment, lease| LeasesSystemCommand::End { environment, lease }));
        expired.into_iter().chain(removed).chain(ended).collect()
    }

    fn revoke(&self) -> Option<Place> {
        let name = self.lease().filter(|_| !self.was_revoked)?.name.clone();
        let world = self.world.clone().when("root", revoke_those(LeaseSelector::One(name))).then_is_done();
        Some(Place { world, was_revoked: true, ..self.clone() })
    }

    /// Nothing that was sent takes so long.
    fn wait(&self) -> Option<Place> {
        let may_wait = self.waited < WAITS && !self.is_on_its_way;
        let later = |world: World| world.and(later_ms(limits::LEASE_CREATION_MS));
        may_wait.then(|| Place { world: later(self.world.clone()), waited: self.waited + 1, ..self.clone() })
    }

    fn check(&self) {
        let sign = self.sign();
        match self.lease().map(|lease| lease.phase) {
            None => assert!(!self.has_user && !self.is_on_its_way, "no lease knows of the user: {sign}"),
            Some(Phase::Active) => assert!(self.has_user, "the user of a lease in force is gone: {sign}"),
            Some(Phase::Making | Phase::Ending) => {}
        }
    }

    /// Whether the leader alone ends the lease in time.
    fn ends_by_itself(&self) -> bool {
        let last = Place { creator: CreatorState::Gone, is_on_its_way: false, ..self.clone() };
        let last = Place { world: last.world.clone().and(later_ms(u64::from(WAITS) * limits::LEASE_CREATION_MS)), ..last };
        let expired = last.recorded(|environment, lease| LeasesSystemCommand::Expire { environment, lease }).unwrap_or(last);
        expired.lease().is_none() || expired.end().iter().any(|ended| ended.lease().is_none())
    }
}

#[test]
fn no_crash_or_late_request_leaves_a_user_without_a_lease() {
    let mut seen = HashSet::new();
    let mut ahead = VecDeque::from([Place::start()]);
    while let Some(place) = ahead.pop_front() {
        if !seen.insert(place.sign()) {
            continue;
        }
        place.check();
        assert!(place.ends_by_itself(), "{}", place.sign());
        ahead.extend([place.make(), place.arrive(), place.end()].concat());
        ahead.extend(place.revoke().into_iter().chain(place.wait()));
    }
    assert!(seen.len() > 50, "{} places are too few to mean anything", seen.len());
}
