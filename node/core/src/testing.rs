//! Test fixtures for this crate and the crates that depend on it.

use crate::engine::Barrier;
use crate::seal::initial_state;
use node_domain::ids::{ClusterId, EnvironmentName, Revision, SecretPath, Stamp};
use node_domain::keys::SealMetadata;
use node_domain::sealed::Sealed;
use node_domain::secret::MetadataPatch;
use node_domain::state::EnvironmentMetadata;
use node_domain::{Command, Decision, Event, Head, RequestMeta, State};
use std::sync::Arc;
use storage_crypto::entropy::{Entropy, SeededEntropy};
use storage_crypto::root_keyring::Keyring;

/// A decision with one event and no caller, for tests to apply to a state.
pub fn system_decision(stamp: Stamp, event: Event) -> Decision {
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

/// One node's state and keys in a bootstrapped cluster. Real commands advance the state.
pub struct Fixture {
    head: Head,
    pub state: State,
    pub barrier: Arc<Barrier>,
    request_count: u8,
}

pub fn fixture() -> Fixture {
    fixture_for([7; 16])
}

/// Creates a fixture with this cluster id. The keyring is the same for every id.
pub fn fixture_for(cluster: ClusterId) -> Fixture {
    fixture_at(cluster, node_domain::operation::NEWEST_LEVEL)
}

/// Like [`fixture_for`], at this feature level.
pub fn fixture_at(cluster: ClusterId, level: u32) -> Fixture {
    let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
    let barrier = Arc::new(Barrier::new(cluster, Keyring::generate(&*entropy), entropy));
    let state = State::empty(cluster);
    let mut fixture = Fixture { head: Head::new(state.clone()), state, barrier, request_count: 0 };
    let bootstrap = initial_state(&fixture.barrier, "hf_root", SealMetadata::default()).expect("a new ring founds a cluster");
    fixture.decide(Command::FoundAtLevel { founding: Box::new(bootstrap), level });
    fixture
}

impl Fixture {
    pub fn decide(&mut self, command: Command) {
        self.request_count += 1;
        let credential = Some(self.barrier.token_hash("hf_root"));
        let request =
            RequestMeta { credential, request: [self.request_count; 16], fingerprint: 0, source: "1/test".into(), address: None };
        let (decision, reply) = self.head.decide(Stamp(1_790_000_000_000_000), request, command).expect("the command is decided");
        reply.expect("root is not refused");
        self.state.apply(&decision).expect("a decision applies to the state that it was made on");
        self.barrier.sync_keys(&self.state);
    }

    pub fn metadata(&self, environment: &str) -> Arc<EnvironmentMetadata> {
        self.state.environment(&name(environment)).expect("the environment exists").metadata.clone()
    }

    pub fn seal(&self, environment: &str, text: &str) -> Sealed {
        self.barrier.seal(&self.metadata(environment), text.as_bytes(), false).expect("the environment has a key")
    }

    /// Writes a secret, and returns its encrypted value.
    pub fn put(&mut self, environment: &str, path: &str, text: &str) -> Sealed {
        let sealed = self.seal(environment, text);
        let environment = name(environment);
        let path = SecretPath::parse(path).expect("the test gives a path");
        let expect = None;
        let metadata = MetadataPatch::default();
        self.decide(Command::Put { environment, path, sealed: sealed.clone(), expect, about: metadata, patch: false });
        sealed
    }
}

fn name(environment: &str) -> EnvironmentName {
    EnvironmentName::parse(environment).expect("the test names an environment")
}
