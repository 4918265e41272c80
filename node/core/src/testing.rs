//! What the tests of this crate, and of the crates above it, begin with.

use crate::engine::Sealing;
use crate::seal::founding;
use node_domain::ids::{ClusterId, EnvironmentName, Revision, SecretPath, Stamp};
use node_domain::keys::SealAbout;
use node_domain::sealed::Sealed;
use node_domain::secret::AboutChange;
use node_domain::state::EnvironmentAbout;
use node_domain::{Ask, Command, Decision, Event, Head, State};
use std::sync::Arc;
use storage_crypto::entropy::{Entropy, SeededEntropy};
use storage_crypto::root_keyring::Ring;

/// A decision with one event and no caller, for tests to apply to a state.
pub fn unasked(stamp: Stamp, event: Event) -> Decision {
    Decision {
        stamp,
        actor: None,
        accessor: None,
        policies: Revision(0),
        request: [0; 16],
        fingerprint: 0,
        source: String::new(),
        events: vec![event],
    }
}

/// A founded cluster as one node has it: its state, moved on by real commands, and its keys.
pub struct World {
    head: Head,
    pub state: State,
    pub sealing: Arc<Sealing>,
    drawn: u8,
}

pub fn world() -> World {
    world_of([7; 16])
}

/// Every world has the same keys, whichever cluster it is.
pub fn world_of(cluster: ClusterId) -> World {
    let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
    let sealing = Arc::new(Sealing::new(cluster, Ring::generate(&*entropy), entropy));
    let state = State::empty(cluster);
    let mut world = World { head: Head::new(state.clone()), state, sealing, drawn: 0 };
    let founding = founding(&world.sealing, "hf_root", SealAbout::default()).expect("a new ring founds a cluster");
    world.decide(Command::Found(Box::new(founding)));
    world
}

impl World {
    pub fn decide(&mut self, command: Command) {
        self.drawn += 1;
        let credential = Some(self.sealing.token_hash("hf_root"));
        let ask = Ask { credential, request: [self.drawn; 16], fingerprint: 0, source: "1/test".into(), address: None };
        let (decision, answer) = self.head.decide(Stamp(1_790_000_000_000_000), ask, command).expect("the command is decided");
        answer.expect("root is not refused");
        self.state.apply(&decision).expect("a decision applies to the state that it was made on");
        self.sealing.learn(&self.state);
    }

    pub fn about(&self, environment: &str) -> Arc<EnvironmentAbout> {
        self.state.environment(&name(environment)).expect("the environment exists").about.clone()
    }

    pub fn seal(&self, environment: &str, text: &str) -> Sealed {
        self.sealing.seal(&self.about(environment), text.as_bytes(), false).expect("the environment has a key")
    }

    /// Writes a secret, and says how its value was sealed.
    pub fn put(&mut self, environment: &str, path: &str, text: &str) -> Sealed {
        let sealed = self.seal(environment, text);
        let (environment, path) = (name(environment), SecretPath::parse(path).expect("the test gives a path"));
        let (expect, about) = (None, AboutChange::default());
        self.decide(Command::Put { environment, path, sealed: sealed.clone(), expect, about, patch: false });
        sealed
    }
}

fn name(environment: &str) -> EnvironmentName {
    EnvironmentName::parse(environment).expect("the test names an environment")
}
