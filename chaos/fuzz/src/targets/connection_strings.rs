//! Connection strings, whose user and password a rotation replaces in place, and the search for the credentials in any value.

use crate::input::text;

const PASSWORD: &str = "NewPassw0rd";

/// A rotation must either refuse the value or produce one that contains the new password.
pub(super) fn run(bytes: &[u8]) {
    for is_structured in [false, true] {
        let found = node_core::credentials::fingerprints(bytes, is_structured, &|part| (part.len() as u128).to_le_bytes());
        assert!(!found.primary().is_empty(), "no credential was found, not even the value itself");
    }
    if let Some(rotated) = node::fuzzing::rotate(text(bytes), PASSWORD, "second") {
        assert!(rotated.contains(PASSWORD), "the new password is missing");
    }
    // Each of these characters ends a value in one of the forms.
    drop(node::fuzzing::rotate(text(bytes), "a;b,c d'e}f&é", "g@h"));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        "postgres://app:p%40ss@db:5432,db2/shop?sslmode=require",
        "jdbc:mysql://db/shop?user=app&password=old#x",
        "jdbc:sqlserver://db;user=a@b;password={o;ld}",
        "host=db user=app password='o ld'",
        "Server=db;User Id=app;Pwd=\"old\";",
        "app:old@tcp(db:3306)/shop",
        "cache:6379,password=old,ssl=true",
        r#"{"db": {"password": "old"}, "keys": ["a=b\ntoken: c"]}"#,
        "A='b' # c\n-----BEGIN PRIVATE KEY-----\nabc\n-----END PRIVATE KEY-----",
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}
