//! No journal record contains a role id, whatever the outcome of the request.

use super::vault_settings::VAULT;
use super::*;
use node_domain::ids::Revision;

const ROLE_ID: &str = "chosen-4711";
const ENTRY: &str = "role-ids/chosen-4711";

#[test]
fn a_role_id_is_masked_in_the_record_of_a_denial_a_violation_and_a_write() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "dev", "create update read", "*"),
        granted("outsider", "read", "app/*"),
    ]);
    for who in ["dev", "outsider", "root"] {
        let outcome = world.clone().when(who, put_in(VAULT, ENTRY));
        assert!(who == "root" || outcome.rejection().to_string().contains(ROLE_ID), "the error for the caller contains the id");
        for at in 0..outcome.decision.events.len() {
            let leaf = outcome.decision.leaf(at, Revision(1), &[0; 16], 1);
            let text = String::from_utf8_lossy(&leaf);
            assert!(!text.contains(ROLE_ID), "{who}: {text}");
            assert!(at > 0 || text.contains("role-ids/~masked"), "{who}: {text}");
        }
    }
}
