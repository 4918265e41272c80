//! Only their own routes of the Vault API change the settings of auth mounts and their external roles.

use super::vault_settings::{VAULT, set_custom_metadata};
use super::*;
use node_domain::Command;
use node_domain::command::{Expectation, Selection, TransactChange, TransactItem};
use node_domain::policy::acl::{AclCapability, AclRequest, Scope};
use node_domain::secret::MetadataPatch;
use std::sync::Arc;

const SETTINGS: [&str; 4] =
    ["logins/corp", "logins-elsewhere/kubernetes", "logins-elsewhere/ldap", "roles-elsewhere/kubernetes/web"];
const REFUSAL: &str = "use sys/auth/ or auth/ of the Vault API instead";

/// Ada administers logins, and wrote the second version of the setting through its route.
fn with_setting(secret_path: &'static str) -> World {
    let world = given([
        done(create_environment(VAULT)),
        granted("ada", "create read update metadata delete destroy identities policies", "*"),
        added_in(VAULT, "kv/other", 1),
        added_in(VAULT, secret_path, 1),
    ]);
    world.when("ada", by_route(put_in(VAULT, secret_path))).then_is_done()
}

/// The request as the setting's own route of the Vault API sends it.
pub(super) fn by_route(request: Request) -> Request {
    during_request(Scope::Other, request)
}

fn during_request(scope: Scope, request: Request) -> Request {
    Box::new(move |world| Command::Vault {
        request: Arc::new(AclRequest::new(AclCapability::Update, "", scope)),
        command: Box::new(request(world)),
    })
}

fn edit(secret_path: &'static str, metadata: MetadataPatch) -> Request {
    Box::new(move |_| Command::SetMetadata {
        environment: environment(VAULT),
        path: path(secret_path),
        about: metadata,
        held: None,
    })
}

fn destroy_version(secret_path: &'static str, version: u64) -> Request {
    Box::new(move |_| Command::Destroy { environment: environment(VAULT), path: path(secret_path), versions: these(&[version]) })
}

fn secret_writes(secret_path: &'static str) -> Vec<Request> {
    let expect = Some(Expectation::Version(2));
    let patch: Request = Box::new(move |world| {
        let sealed = world.seal("patched");
        Command::Put {
            environment: environment(VAULT),
            path: path(secret_path),
            sealed,
            expect,
            about: MetadataPatch::default(),
            patch: true,
        }
    });
    let transaction: Request = Box::new(move |world| {
        let change = TransactChange::Put { sealed: Box::new(world.seal("imported")), about: Box::default() };
        Command::Transact {
            environment: environment(VAULT),
            items: vec![TransactItem { path: path(secret_path), expect, change }],
        }
    });
    let rollback: Request = Box::new(move |world| {
        let sealed = world.fetch(VAULT, secret_path, Some(1));
        Command::Rollback { environment: environment(VAULT), path: path(secret_path), to: 1, sealed, expect }
    });
    let copy: Request = Box::new(move |world| {
        let sealed = world.fetch(VAULT, "kv/other", None);
        Command::Copy { environment: environment(VAULT), from: path("kv/other"), to: path(secret_path), sealed, expect }
    });
    let delete: Request = Box::new(move |_| Command::Delete {
        environment: environment(VAULT),
        path: path(secret_path),
        versions: Selection::Newest,
    });
    vec![
        put_in(VAULT, secret_path),
        during_request(Scope::Secrets, put_in(VAULT, secret_path)),
        patch,
        transaction,
        rollback,
        copy,
        delete,
        destroy_version(secret_path, 2),
        set_custom_metadata(secret_path, [("trust_userattr", "uid")]),
        edit(secret_path, valid_for_ms(60_000)),
    ]
}

#[test]
fn only_root_can_change_a_login_setting_as_a_secret() {
    for at in SETTINGS {
        let world = with_setting(at);
        for write in secret_writes(at) {
            world.clone().when("ada", write).then_fails_with(REFUSAL);
        }
        world.when("root", put_in(VAULT, at)).then_is_done();
    }
}

#[test]
fn changes_that_do_not_affect_logins_need_no_route() {
    let secret_path = "logins-elsewhere/ldap";
    let world = with_setting(secret_path);
    for write in
        [edit(secret_path, described("the directory")), destroy_version(secret_path, 1), put_in(VAULT, "~directories/ldap")]
    {
        world.clone().when("ada", write).then_is_done();
    }
}
