//! The fake target passes the same conformance cases as the real ones.

use node_adapters::TargetError;
use node_adapters::fake::{FakeTarget, InjectedFault};

use crate::cases::{Client, Fixture, Session, login, run_all};

struct InMemory(FakeTarget);

struct FakeSession(FakeTarget, String);

impl Client for InMemory {
    fn can_access(&self, user: &str, password: &str, resource: &str) -> bool {
        self.0.open_session(user, password, resource)
    }

    fn allow_invoices(&self) {
        self.0.grant("app", "invoices");
    }

    fn open_session(&self, user: &str, password: &str) -> Option<Box<dyn Session>> {
        assert!(self.0.open_session(user, password, "orders"));
        Some(Box::new(FakeSession(self.0.clone(), user.to_owned())))
    }
}

impl Session for FakeSession {
    fn has_ended(&mut self) -> bool {
        self.0.sessions(&self.1) == 0
    }
}

fn fake_target() -> FakeTarget {
    let target = FakeTarget::new("holdfast", "administrator-password");
    target.add_user("app", "app-password");
    target.grant("app", "orders");
    target.grant("readers", "orders");
    target
}

#[tokio::test]
async fn the_fake_target_conforms() {
    let target = fake_target();
    let connected = target.clone();
    run_all(&Fixture {
        target: target.connect(login("holdfast", "administrator-password")),
        connect_as_admin: Box::new(move |password| connected.connect(login("holdfast", password))),
        administrator: ("holdfast", "administrator-password"),
        role: "readers",
        odd_name: "o'brien \"the` app\\",
        client: Box::new(InMemory(target)),
    })
    .await;
}

#[tokio::test]
async fn the_fake_target_fails_with_the_injected_faults() {
    let target = fake_target();
    let connection = target.connect(login("holdfast", "administrator-password"));
    target.inject_faults([InjectedFault::RequestLost, InjectedFault::ResponseLost, InjectedFault::Refused("no".to_owned())]);
    let old = login("app", "app-password");
    let new = login("app", "the-next");
    assert!(matches!(connection.set_password(&new, None).await, Err(TargetError::Unavailable(_))));
    assert!(target.active_logins().contains(&("app".to_owned(), "app-password".to_owned())));
    assert!(matches!(connection.set_password(&new, None).await, Err(TargetError::Unavailable(_))));
    assert!(target.active_logins().contains(&("app".to_owned(), "the-next".to_owned())));
    assert_eq!(connection.set_password(&old, None).await, Err(TargetError::Refused("no".to_owned())));
    target.stop();
    assert!(matches!(connection.test(&new).await, Err(TargetError::Unavailable(_))));
    target.start();
    assert_eq!(connection.test(&new).await, Ok(true));
    assert_eq!(target.calls(), ["set app", "set app", "test app"]);
}
