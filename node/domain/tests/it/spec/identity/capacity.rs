//! How to create and delete the items that count towards each capacity limit for identities.

use super::*;
use crate::spec::capacity::{CapacityFixture, item};
use node_domain::areas::entities::Action;

pub(in crate::spec) const CAPACITY_FIXTURES: &[CapacityFixture] = &[
    CapacityFixture {
        caps: &["users"],
        prepare: |_| {},
        create: |world, number| world.establish_all([create_user(item(number), login_grants(&["root"]))]),
        delete: |world, number| {
            world.establish_all([identity_request(IdentityCommand::DeleteUser { name: identity_name(item(number)) })])
        },
    },
    CapacityFixture {
        caps: &["machines"],
        prepare: |_| {},
        create: |world, number| world.establish_all([machine(item(number), u128::from(number).to_be_bytes())]),
        delete: |world, number| {
            world.establish_all([identity_request(IdentityCommand::DeleteMachine { name: identity_name(item(number)) })])
        },
    },
    CapacityFixture {
        caps: &["cert-roles"],
        prepare: |_| {},
        create: |world, number| {
            let name = identity_name(item(number));
            let common_names = vec!["web".to_owned()];
            let grants = login_grants(&["root"]);
            world.establish_all([identity_request(IdentityCommand::PutCertRole {
                name,
                names: Vec::new(),
                common_names,
                grants,
            })]);
        },
        delete: |world, number| {
            world.establish_all([identity_request(IdentityCommand::DeleteCertRole { name: identity_name(item(number)) })])
        },
    },
    CapacityFixture {
        caps: &["issuers"],
        prepare: |world| world.establish_all([put_policy("readers", vec![])]),
        create: |world, number| world.establish_all([groups::issuer(item(number), None)]),
        delete: |world, number| {
            world.establish_all([identity_request(IdentityCommand::DeleteIssuer { name: identity_name(item(number)) })])
        },
    },
    CapacityFixture {
        caps: &["secret-ids", "all-secret-ids"],
        prepare: |world| world.establish_all([machine("ci", logins::ROLE_ID)]),
        create: |world, number| world.establish_all([logins::issue(hash_of(number), 0, 0)]),
        delete: |world, number| {
            let accessor = Accessor::from_hash(&hash_of(number));
            world.establish_all([identity_request(IdentityCommand::RevokeSecretId { machine: identity_name("ci"), accessor })]);
        },
    },
    CapacityFixture {
        caps: &["logins"],
        prepare: |world| world.establish_all([machine("ci", logins::ROLE_ID), logins::issue([1; 32], 0, 0)]),
        create: |world, _| world.establish_all([logins::machine_logs_in(logins::ROLE_ID, [1; 32])]),
        delete: |world, _| later_ms(60_000)(world),
    },
    CapacityFixture {
        caps: &["entities"],
        prepare: |_| {},
        create: |world, number| world.establish_all([groups::put_entity(item(number), &[])]),
        delete: |world, number| world.establish_all([groups::named(item(number), Action::DeleteEntity)]),
    },
    CapacityFixture {
        caps: &["group-members"],
        prepare: |_| {},
        create: |world, number| {
            world.establish_all([groups::put_entity(item(number), &[]), groups::internal("all", &[], &[item(number)], &[])])
        },
        delete: |world, number| world.establish_all([groups::named(item(number), Action::DeleteEntity)]),
    },
    CapacityFixture {
        caps: &["cubbyhole-values", "cubbyhole-bytes", "all-cubbyhole-values", "all-cubbyhole-bytes"],
        prepare: |_| {},
        create: |world, number| world.establish_all([cubbyholes::write_cubbyhole(item(number), 4096)]),
        delete: |world, number| world.establish_all([cubbyholes::delete_cubbyhole(item(number))]),
    },
    CapacityFixture {
        caps: &["wrappings", "wrapped-bytes", "all-wrappings", "all-wrapped-bytes"],
        prepare: |_| {},
        create: |world, number| {
            let hash = hash_of(number);
            let payload = vec![0; 4096].into();
            let spec = WrapSpec { hash, payload, about: String::new(), ttl_ms: 60_000, of: None };
            world.establish_all([identity_request(IdentityCommand::Wrap(spec))]);
        },
        delete: |world, _| later_ms(60_000)(world),
    },
];

fn machine(name: &str, role_id: [u8; 16]) -> Request {
    identity_request(IdentityCommand::CreateMachine {
        name: identity_name(name),
        role_id,
        grants: login_grants(&["root"]),
        secret_ttl_ms: 0,
        secret_uses: 0,
    })
}

fn hash_of(number: u32) -> TokenHash {
    *blake3::hash(&number.to_be_bytes()).as_bytes()
}
