//! The formats of external systems that Holdfast parses itself: Redis replies, and LDAP names and filters.

#[allow(dead_code)]
#[path = "../../../../node/adapters/src/ldap/names.rs"]
mod ldap_names;
#[allow(dead_code)]
#[path = "../../../../node/adapters/src/rotation/redis/resp.rs"]
mod resp;

use crate::input::text;
use std::task::{Context, Waker};

pub(super) fn redis(mut bytes: &[u8]) {
    let reply = std::pin::pin!(resp::receive(&mut bytes));
    assert!(reply.poll(&mut Context::from_waker(Waker::noop())).is_ready(), "the parser waits although the stream has ended");
}

pub(super) fn redis_seeds() -> Vec<Vec<u8>> {
    ["*4\r\n$5\r\na\r\nbc\r\n:7\r\n$-1\r\n*1\r\n+OK\r\n", "-ERR no\r\n"].map(|text| text.as_bytes().to_vec()).to_vec()
}

/// No username can inject a component into the distinguished name that it is inserted into.
pub(super) fn ldap(bytes: &[u8]) {
    let text = text(bytes);
    drop((ldap_names::common_name(text), ldap_names::format_sid(bytes), node::fuzzing::is_ldap_filter(text)));
    if !text.is_empty() {
        let name = format!("uid={},ou=people", ldap_names::escape(text));
        assert_eq!(ldap_names::rdn_value(&name).as_deref(), Some(text), "a name changes when it is escaped and parsed");
    }
}

pub(super) fn ldap_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "cn=Doe\\, Jane+uid=j\\c3\\a9,ou=people",
        "(&(uid={{.Username}})(|(cn=a*b*)(!(age>=3)))(member:1.2.840.113556.1.4.1941:=\\28x))",
        "\u{1}\u{1}\0\0\0\0\0\u{5}\u{12}\0\0\0",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}
