//! Vault's API lets a caller choose the ID of a token, so an accessor can return after its token was revoked.

use super::*;
use node_domain::State;
use node_domain::areas::AreaRow;
use node_domain::areas::break_glass::BreakGlassRow;
use node_domain::ids::Accessor;
use node_domain::state::StateRow;

const CHOSEN: TokenHash = [88; 32];

/// The holder `script` presents the token from now on.
fn token_with_id(hash: TokenHash, orphan: bool) -> Request {
    Box::new(move |world| {
        world.use_token("script", hash);
        let spec = TokenSpec::plain(hash, principal("ana"), vec![policy("emergency")], HOUR_MS);
        Command::CreateToken(Box::new(TokenSpec { orphan, ..spec }))
    })
}

/// A grant has created the chosen token and has ended, and a second one is active. Returns the id of the first request.
fn second_grant() -> (World, u64) {
    let world = with_profile(Profile { allow_lasting_credentials: true, ..profile() }).and(activated());
    let first = newest(&world).id();
    let world = world.and(by("grant", token_with_id(CHOSEN, false))).and(by("ana", end())).and(due_steps_done());
    (world.and(later_ms(10 * MINUTE_MS)).and(activated()), first)
}

#[test]
fn a_later_grant_can_reuse_a_token_id_and_snapshots_still_load() {
    let world = second_grant().0.and(by("grant", token_with_id(CHOSEN, false)));
    assert_eq!(world.state.check_digest(), Ok(()));
    crate::invariants::encoded_rows_round_trip(&world.state);
    let world = world.when("script", read("db/password")).then_is_done();
    assert_eq!(activity(&world).exposures.len(), 1);
    world.and(by("ana", end())).when("script", read("db/password")).then_is_not_authenticated();
}

#[test]
fn a_snapshot_of_0_4_0_that_lists_a_token_under_both_grants_loads() {
    let (world, first) = second_grant();
    let world = world.and(by("grant", token_with_id(CHOSEN, false)));
    let second = newest(&world).id();
    let accessor = Accessor::from_hash(&CHOSEN);
    let row = |id| AreaRow::BreakGlass(BreakGlassRow::Credential(id, accessor));
    let mut rows: Vec<StateRow> = world.state.rows().collect();
    let at = rows.iter().position(|found| matches!(found, StateRow::Area(found) if **found == row(second))).unwrap();
    rows.insert(at, StateRow::Area(Box::new(row(first))));

    let mut loaded = State::from_header(rows.remove(0)).unwrap();
    for row in rows {
        loaded.load_row(row).unwrap();
    }
    assert_eq!(loaded.check_digest(), Ok(()));
    assert_eq!(loaded.restricting_grant(&accessor).map(|incident| incident.id()), Some(second));
}

#[test]
fn a_token_id_that_would_be_attributed_to_an_earlier_grant_is_refused() {
    let (world, first) = second_grant();
    let message = format!("this token ID was used under break-glass grant {first}: choose another");
    let first_grant = active().credential("grant");
    for (caller, hash, orphan) in
        [("root", CHOSEN, false), ("root", CHOSEN, true), ("grant", CHOSEN, true), ("grant", first_grant, false)]
    {
        world.clone().when(caller, token_with_id(hash, orphan)).then_refuses(&message);
        world.clone().and(by(caller, token_with_id([89; 32], orphan))).when("script", read("db/password")).then_is_done();
    }
}

#[test]
fn a_reused_token_id_does_not_revive_the_leases_of_the_revoked_token() {
    let world = with_profile(profile()).and(leases::with_role(None)).and(done(token_with_id(CHOSEN, false)));
    let is_due =
        |world: &World| world.state.revocation_reason(world.state.areas().leases.all().next().unwrap(), world.now).is_some();
    let world = world.and(by("script", leases::ask(leases::create())));
    assert!(!is_due(&world));
    assert!(is_due(&world.and(done(revoke("script"))).and(done(token_with_id(CHOSEN, false)))));
}
