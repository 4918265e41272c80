//! Scans and copies store the facts that code reads beside their error.

use super::*;
use node_domain::areas::stores::ScanGaps;

fn gaps(folders: &[&str]) -> ScanGaps {
    let unlisted_folders = folders.iter().copied().map(str::to_owned).collect();
    ScanGaps { skipped_name_count: 2, unlisted_folder_count: 6, unlisted_folders }
}

fn report_gaps(gaps: ScanGaps) -> Request {
    Box::new(move |world| {
        system_command(StoresSystemCommand::ScannedWithGaps {
            environment: environment(HOME),
            route: name("rds"),
            version: production_stores(world).routes["rds"].version,
            store: name("aws"),
            scan: Scan { index: world.state.revision().0, begins: world.now, ends: world.now, error: "any words".into() },
            is_complete: true,
            gaps,
        })
    })
}

fn stored_gaps(world: &World) -> Option<ScanGaps> {
    production_stores(world).scan_gaps(&rds_route(), &name("aws")).cloned()
}

#[test]
fn the_gaps_of_a_scan_are_kept_until_the_next_scan_of_that_store() {
    let world = given([routes(), done(report_gaps(gaps(&["a/"]))), done(change("rds", RouteAction::Check))]);
    let world = world.and(done(report_scanned("rds", "spare")));
    assert_eq!(stored_gaps(&world), Some(gaps(&["a/"])));
    assert_eq!(stored_gaps(&world.and(done(report_scanned("rds", "aws")))), None);
}

#[test]
fn the_gaps_of_a_scan_are_deleted_with_its_route() {
    let world = given([routes(), done(report_gaps(gaps(&["a/"]))), done(change("rds", RouteAction::Delete))]);
    assert_eq!(stored_gaps(&world), None);
}

#[test]
fn a_scan_names_only_a_few_folders_that_are_safe_to_print() {
    let reported = gaps(&["a\u{1b}[2J/", &"x".repeat(2000), "b/", "c/", "d/", "e/"]);
    assert_eq!(stored_gaps(&given([routes(), done(report_gaps(reported))])), Some(gaps(&["b/", "c/", "d/"])));
}

#[test]
fn a_backup_value_stays_rejected_until_the_copy_has_another_error() {
    let is_rejected = |world: &World| {
        let stores = production_stores(world);
        stores.is_backup_value_rejected(stores.copy(&name("aws"), &path("rds/main")).unwrap())
    };
    let failed =
        |step, error: &'static str| done(update("aws", "rds/main", step, move |_, update| update.copy.error = error.into()));
    let world = given([routes(), done(pull("rds/main")), failed(CopyStep::BackupValueRejected, "any words")]);
    assert!(is_rejected(&world));
    assert!(!is_rejected(&world.and(failed(CopyStep::Failed, "access denied"))));
}
