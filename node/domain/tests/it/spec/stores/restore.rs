//! A restore keeps routes deleted or paused, and never gives a secret a new destination.
//!
//! A *store* is an external secrets manager. A *route* pushes secrets to it or pulls them from it.

use super::*;
use node_domain::decide::after_restore::{AfterRestore, Restore};

/// Makes the requests, and restores to before them. Also returns the operations to review.
pub(in crate::spec) fn restored<const N: usize>(point: &World, requests: [Request; N]) -> (World, Vec<&'static str>) {
    let mut live = point.clone();
    let mut new = point.clone();
    let mut to_review = Vec::new();
    for request in requests {
        let outcome = live.when("root", request);
        for event in &outcome.decision.events {
            let restore =
                Restore { restored: &point.state, current: &new.state, epoch: point.state.epoch(), is_promotion: false };
            match restore.assess(event) {
                AfterRestore::Reapply(revocation) => {
                    to_review.extend((!revocation.is_complete).then(|| event.operation().word()));
                    new = new.recorded(vec![*revocation.event]);
                }
                AfterRestore::Review => to_review.push(event.operation().word()),
                AfterRestore::Lost | AfterRestore::Ignore => {}
            }
        }
        live = outcome.then_is_done();
    }
    (new, to_review)
}

fn route<'a>(world: &'a World, object_name: &str) -> &'a Route {
    production_stores(world).routes.get(object_name).unwrap()
}

#[test]
fn a_deleted_route_and_its_store_stay_deleted() {
    let (new, to_review) = restored(&given([routes()]), [change("apps", RouteAction::Delete), delete_store("bao")]);
    assert!(
        !production_stores(&new).routes.contains_key("apps")
            && !production_stores(&new).stores.contains_key("bao")
            && to_review.is_empty()
    );
}

#[test]
fn a_restore_removes_no_copies_from_a_store() {
    let (new, to_review) = restored(&given([routes()]), [change("apps", RouteAction::Remove)]);
    assert_eq!((production_stores(&new).routes.contains_key("apps"), to_review), (false, vec!["route.delete"]));
}

#[test]
fn a_reapplied_pause_carries_no_later_settings_and_a_store_in_use_is_kept() {
    let pause = change("apps", RouteAction::Pause);
    let resume = change("apps", RouteAction::Resume);
    let (new, to_review) =
        restored(&given([routes()]), [put_route(push("apps", "app/", "spare")), pause, resume, delete_store("bao")]);
    assert_eq!((route(&new, "apps").store.as_str(), route(&new, "apps").status.is_paused), ("bao", true));
    assert_eq!(to_review, ["route.put", "route.resume", "store.delete"]);
}

#[test]
fn a_resume_undoes_only_a_pause_from_after_the_restore_point() {
    let pause = || change("apps", RouteAction::Pause);
    let resume = || change("apps", RouteAction::Resume);
    assert!(!route(&restored(&given([routes()]), [pause(), resume()]).0, "apps").status.is_paused);
    assert!(route(&restored(&given([routes(), done(pause())]), [resume()]).0, "apps").status.is_paused);
}

#[test]
fn a_deleted_route_is_paused_if_a_wider_one_would_get_its_secrets() {
    let point = given([routes(), done(put_route(push("cards", "app/cards/", "spare")))]);
    let (new, to_review) = restored(&point, [change("cards", RouteAction::Delete)]);
    assert_eq!((route(&new, "cards").status.is_paused, to_review), (true, vec!["route.delete"]));
}
