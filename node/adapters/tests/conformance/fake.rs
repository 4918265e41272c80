//! The twin keeps the promises of the real ones.

use node_adapters::TargetError;
use node_adapters::fake::{FakeTarget, InjectedFault};

use crate::cases::{Client, Session, World, all_hold, login};

struct InMemory(FakeTarget);

struct Stayed(FakeTarget, String);

impl Client for InMemory {
    fn may_use(&self, user: &str, password: &str, thing: &str) -> bool {
        self.0.open_session(user, password, thing)
    }

    fn allow_invoices(&self) {
        self.0.grant("app", "invoices");
    }

    fn stay(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        assert!(self.0.open_session(user, password, "orders"));
        Some(Box::new(Stayed(self.0.clone(), user.to_owned())))
    }
}

impl Session for Stayed {
    fn has_ended(&mut self) -> bool {
        self.0.sessions(&self.1) == 0
    }
}

fn twin() -> FakeTarget {
    let twin = FakeTarget::new("holdfast", "of-the-administrator");
    twin.add_user("app", "of-the-app");
    twin.grant("app", "orders");
    twin.grant("readers", "orders");
    twin
}

#[tokio::test]
async fn the_twin_conforms() {
    let twin = twin();
    let connected = twin.clone();
    all_hold(&World {
        outside: twin.connect(login("holdfast", "of-the-administrator")),
        again: Box::new(move |password| connected.connect(login("holdfast", password))),
        administrator: ("holdfast", "of-the-administrator"),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(InMemory(twin)),
    })
    .await;
}

#[tokio::test]
async fn the_twin_fails_as_it_is_told() {
    let twin = twin();
    let outside = twin.connect(login("holdfast", "of-the-administrator"));
    twin.inject_faults([InjectedFault::RequestLost, InjectedFault::ResponseLost, InjectedFault::Refused("no".to_owned())]);
    let old = login("app", "of-the-app");
    let new = login("app", "the-next");
    assert!(matches!(outside.set_password(&new, None).await, Err(TargetError::Unavailable(_))));
    assert!(twin.active_logins().contains(&("app".to_owned(), "of-the-app".to_owned())));
    assert!(matches!(outside.set_password(&new, None).await, Err(TargetError::Unavailable(_))));
    assert!(twin.active_logins().contains(&("app".to_owned(), "the-next".to_owned())));
    assert_eq!(outside.set_password(&old, None).await, Err(TargetError::Refused("no".to_owned())));
    twin.stop();
    assert!(matches!(outside.test(&new).await, Err(TargetError::Unavailable(_))));
    twin.start();
    assert_eq!(outside.test(&new).await, Ok(true));
    assert_eq!(twin.calls(), ["set app", "set app", "test app"]);
}
