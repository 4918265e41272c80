//! The state that a rotation or a lease leaves behind, as the database's own client sees it. Every database runs these cases with its default
//! settings and with hardened ones. Passwords are generated for the server's policy, as a node does it.

use node_adapters::generate::Password;
use node_adapters::{Login, Privileges, RotationTarget};
use storage_crypto::OsEntropy;

use crate::cases::{Client, expect_refused, login};

/// The owner of a database, who works without Holdfast.
pub(crate) trait Owner: Client {
    /// Changes the permissions, attributes and limits of `app`. Each round differs from the one before, and both adds and removes some.
    fn change_first_user(&self, round: usize);
    /// The permissions, attributes and limits of a user, without its name and password.
    fn user_privileges(&self, user: &str) -> String;
    /// Lets the user log in with `password` as well as with its current one. False: the system has one password for each user.
    fn add_password(&self, user: &str, password: &str) -> bool;
}

pub(crate) async fn check_end_state(target: &dyn RotationTarget, owner: &dyn Owner) {
    assert_eq!(target.missing_privileges().await, Ok(Vec::new()));
    assert_eq!((target.exists("app").await, target.exists("nobody_here").await), (Ok(Some(true)), Ok(Some(false))));
    no_earlier_or_secondary_password_works(target, owner).await;
    the_current_password_can_be_put_back(target, owner).await;
    the_second_user_mirrors_the_first_and_the_first_is_unchanged(target, owner).await;
    a_lease_works_and_leaves_nothing(target, owner).await;
    let message = expect_refused(target.set_password(&generated(target, &"long name ".repeat(20)).await.0, Some("app")).await);
    // Redis has no limit on the length, and refuses the spaces.
    assert!(message.contains("--second-user") || message.contains("spaces"), "{message}");
}

/// Nothing is changed on a replica, and the refusal says why.
pub(crate) async fn a_replica_is_refused(target: &dyn RotationTarget) {
    let next = login("app", "Never-set-1");
    assert!(target.check(&["app"]).await.unwrap().iter().any(|missing| missing.contains("primary")));
    assert!(expect_refused(target.set_password(&next, None).await).contains("primary"));
    assert!(expect_refused(target.set_password(&login("app_next", "Never-set-1"), Some("app")).await).contains("primary"));
    assert_eq!(target.test(&next).await, Ok(false));
}

/// Where users are replicated, removing or locking them on a replica would have no effect on the primary.
pub(crate) async fn a_replica_refuses_to_create_remove_or_lock_users(target: &dyn RotationTarget) {
    let privileges = Privileges { role: "readers".to_owned() };
    assert!(expect_refused(target.create(&login("guest", "Never-set-1"), &privileges, 4_000_000_000).await).contains("primary"));
    assert!(expect_refused(target.remove("not_replicated_yet").await).contains("primary"));
    assert!(expect_refused(target.lock_user("app").await).contains("primary"));
    assert!(expect_refused(target.end_sessions("app").await).contains("primary"));
}

async fn generated(target: &dyn RotationTarget, user: &str) -> (Login, String) {
    let password = match target.password_policy().await.unwrap() {
        Some(policy) => policy.generate(&OsEntropy),
        None => Password::default().generate(&OsEntropy),
    };
    let password = String::from_utf8(password.unwrap().expose().to_vec()).unwrap();
    (login(user, &password), password)
}

async fn rotate(target: &dyn RotationTarget, user: &str, like: Option<&str>) -> String {
    let (login, password) = generated(target, user).await;
    target.set_password(&login, like).await.unwrap();
    password
}

async fn no_earlier_or_secondary_password_works(target: &dyn RotationTarget, owner: &dyn Owner) {
    for (user, like) in [("app", None), ("app_next", Some("app"))] {
        let mut old = vec![rotate(target, user, like).await];
        let by_hand = generated(target, user).await.1;
        if owner.add_password(user, &by_hand) {
            old.push(by_hand);
        }
        assert!(old.iter().all(|password| owner.can_access(user, password, "orders")), "{user}");
        let new = rotate(target, user, like).await;
        assert!(!old.iter().any(|password| owner.can_access(user, password, "orders")), "{user}");
        assert!(owner.can_access(user, &new, "orders"), "{user}");
    }
}

/// A failed rotation is undone, also where the server refuses passwords that were used before.
async fn the_current_password_can_be_put_back(target: &dyn RotationTarget, owner: &dyn Owner) {
    let before = owner.user_privileges("app");
    let current = rotate(target, "app", None).await;
    let abandoned = rotate(target, "app", None).await;
    for _ in 0..2 {
        target.set_password(&login("app", &current), None).await.unwrap();
        assert!(!owner.can_access("app", &abandoned, "orders") && owner.can_access("app", &current, "orders"));
    }
    assert_eq!(owner.user_privileges("app"), before);
}

async fn the_second_user_mirrors_the_first_and_the_first_is_unchanged(target: &dyn RotationTarget, owner: &dyn Owner) {
    for round in 0..2 {
        let before = owner.user_privileges("app");
        owner.change_first_user(round);
        let wanted = owner.user_privileges("app");
        assert_ne!(wanted, before);
        rotate(target, "app", None).await;
        for second in ["app_next".to_owned(), format!("new_in_round_{round}")] {
            let password = rotate(target, &second, Some("app")).await;
            assert_eq!(owner.user_privileges(&second), wanted, "{second} in round {round}");
            assert!(owner.can_access(&second, &password, "orders"));
        }
        assert_eq!(owner.user_privileges("app"), wanted);
    }
}

async fn a_lease_works_and_leaves_nothing(target: &dyn RotationTarget, owner: &dyn Owner) {
    let (guest, password) = generated(target, "leased").await;
    for _ in 0..2 {
        target.create(&guest, &Privileges { role: "readers".to_owned() }, 4_000_000_000).await.unwrap();
        assert!(owner.can_access("leased", &password, "orders"));
    }
    target.remove("leased").await.unwrap();
    assert!(!owner.can_access("leased", &password, "orders"));
    assert_eq!(target.exists("leased").await, Ok(Some(false)));
}
