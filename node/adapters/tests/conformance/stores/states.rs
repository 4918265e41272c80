//! Each state that someone else can leave a name in, as a client describes it and writes to it.
//!
//! `cluster-tests/drills/stores/tests/test_conformance.py` tests the same states with sync routes.

use node_adapters::stores::{ErrorKind, Origin, RemoteState};
use reqwest::Method;
use serde_json::json;

use super::cases::{text, write};
use super::server::{Server, Store};

pub(super) async fn each_secret_state_is_distinguished(server: &Server, store: &Store) {
    let states: Vec<String> =
        serde_json::from_value(server.control(Method::POST, "states", json!({ "prefix": "state-" })).await).unwrap();
    assert!(states.len() >= 4, "{states:?}");
    for state in states {
        let name = format!("state-{state}");
        let (described, outcome) = match store.describe(&name).await.unwrap().state {
            RemoteState::Absent => ("absent", Ok(Origin::Created)),
            RemoteState::Empty => ("empty", Ok(Origin::Existing)),
            RemoteState::Disabled(_) => ("disabled", Err(ErrorKind::Conflict)),
            RemoteState::Deleted => ("deleted", Ok(Origin::Restored { owner: None })),
            RemoteState::Present(_) => ("present", Err(ErrorKind::Conflict)),
        };
        assert_eq!((described, text(store, &name, None).await.is_some()), (state.as_str(), state == "present"));
        let written = write(store, &name, b"ours", None).await;
        assert_eq!(written.map(|written| written.origin).map_err(|error| error.kind), outcome, "{state}");
        // Release 0.2.0 recorded both as created, so the store's history must tell them apart later too.
        if state == "absent" || state == "empty" {
            assert_eq!(store.attributes(&name).await.unwrap().is_foreign, state == "empty");
        }
    }
}
