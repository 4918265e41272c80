//! The state that a rotation or a lease leaves behind, as the database's own client sees it. Every database runs these cases with its default
//! settings and with hardened ones. Passwords are generated for the server's policy, as a node does it.

use node_adapters::generate::Password;
use node_adapters::{Login, Privileges, RotationTarget};
use storage_crypto::OsEntropy;

use crate::cases::{Client, login, refused};

/// The owner of a database, who works without Holdfast.
pub(crate) trait Owner: Client {
    /// Changes the permissions, attributes and limits of `app`. Each round differs from the one before, and both adds and removes some.
    fn change_first_user(&self, round: usize);
    /// The permissions, attributes and limits of a user, without its name and password.
    fn profile(&self, user: &str) -> String;
    /// Lets the user log in with `password` as well as with its current one. False: the system has one password for each user.
    fn add_password(&self, user: &str, password: &str) -> bool;
}

pub(crate) async fn end_state_holds(outside: &dyn RotationTarget, owner: &dyn Owner) {
    assert_eq!(outside.missing_privileges().await, Ok(Vec::new()));
    assert_eq!((outside.exists("app").await, outside.exists("nobody_here").await), (Ok(Some(true)), Ok(Some(false))));
    no_earlier_or_secondary_password_works(outside, owner).await;
    the_current_password_can_be_put_back(outside, owner).await;
    the_second_user_equals_the_first_and_the_first_stays_as_its_owner_made_it(outside, owner).await;
    a_lease_works_and_leaves_nothing(outside, owner).await;
    let why = refused(outside.set_password(&generated(outside, &"long name ".repeat(20)).await.0, Some("app")).await);
    // Redis has no limit on the length, and refuses the spaces.
    assert!(why.contains("--second-user") || why.contains("spaces"), "{why}");
}

/// Nothing is changed on a replica, and the refusal says why.
pub(crate) async fn a_replica_is_refused(outside: &dyn RotationTarget) {
    let next = login("app", "Never-set-1");
    assert!(outside.check(&["app"]).await.unwrap().iter().any(|missing| missing.contains("primary")));
    assert!(refused(outside.set_password(&next, None).await).contains("primary"));
    assert!(refused(outside.set_password(&login("app_next", "Never-set-1"), Some("app")).await).contains("primary"));
    assert_eq!(outside.test(&next).await, Ok(false));
}

/// Where users are replicated, ending them on a replica would not end them on the primary.
pub(crate) async fn a_replica_ends_nothing(outside: &dyn RotationTarget) {
    let privileges = Privileges { role: "readers".to_owned() };
    assert!(refused(outside.create(&login("guest", "Never-set-1"), &privileges, 4_000_000_000).await).contains("primary"));
    assert!(refused(outside.remove("not_replicated_yet").await).contains("primary"));
    assert!(refused(outside.lock_user("app").await).contains("primary"));
    assert!(refused(outside.end_sessions("app").await).contains("primary"));
}

async fn generated(outside: &dyn RotationTarget, user: &str) -> (Login, String) {
    let password = match outside.password_policy().await.unwrap() {
        Some(policy) => policy.generate(&OsEntropy),
        None => Password::default().generate(&OsEntropy),
    };
    let password = String::from_utf8(password.unwrap().expose().to_vec()).unwrap();
    (login(user, &password), password)
}

async fn rotate(outside: &dyn RotationTarget, user: &str, like: Option<&str>) -> String {
    let (login, password) = generated(outside, user).await;
    outside.set_password(&login, like).await.unwrap();
    password
}

async fn no_earlier_or_secondary_password_works(outside: &dyn RotationTarget, owner: &dyn Owner) {
    for (user, like) in [("app", None), ("app_next", Some("app"))] {
        let mut old = vec![rotate(outside, user, like).await];
        let by_hand = generated(outside, user).await.1;
        if owner.add_password(user, &by_hand) {
            old.push(by_hand);
        }
        assert!(old.iter().all(|password| owner.may_use(user, password, "orders")), "{user}");
        let new = rotate(outside, user, like).await;
        assert!(!old.iter().any(|password| owner.may_use(user, password, "orders")), "{user}");
        assert!(owner.may_use(user, &new, "orders"), "{user}");
    }
}

/// A failed rotation is undone, also where the server refuses passwords that were used before.
async fn the_current_password_can_be_put_back(outside: &dyn RotationTarget, owner: &dyn Owner) {
    let before = owner.profile("app");
    let current = rotate(outside, "app", None).await;
    let abandoned = rotate(outside, "app", None).await;
    for _ in 0..2 {
        outside.set_password(&login("app", &current), None).await.unwrap();
        assert!(!owner.may_use("app", &abandoned, "orders") && owner.may_use("app", &current, "orders"));
    }
    assert_eq!(owner.profile("app"), before);
}

async fn the_second_user_equals_the_first_and_the_first_stays_as_its_owner_made_it(
    outside: &dyn RotationTarget,
    owner: &dyn Owner,
) {
    for round in 0..2 {
        let before = owner.profile("app");
        owner.change_first_user(round);
        let wanted = owner.profile("app");
        assert_ne!(wanted, before);
        rotate(outside, "app", None).await;
        for second in ["app_next".to_owned(), format!("new_in_round_{round}")] {
            let password = rotate(outside, &second, Some("app")).await;
            assert_eq!(owner.profile(&second), wanted, "{second} in round {round}");
            assert!(owner.may_use(&second, &password, "orders"));
        }
        assert_eq!(owner.profile("app"), wanted);
    }
}

async fn a_lease_works_and_leaves_nothing(outside: &dyn RotationTarget, owner: &dyn Owner) {
    let (guest, password) = generated(outside, "leased").await;
    for _ in 0..2 {
        outside.create(&guest, &Privileges { role: "readers".to_owned() }, 4_000_000_000).await.unwrap();
        assert!(owner.may_use("leased", &password, "orders"));
    }
    outside.remove("leased").await.unwrap();
    assert!(!owner.may_use("leased", &password, "orders"));
    assert_eq!(outside.exists("leased").await, Ok(Some(false)));
}
