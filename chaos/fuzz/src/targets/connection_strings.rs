//! Connection strings, whose user and password a rotation replaces in place.

use crate::input::text;

const PASSWORD: &str = "NewPassw0rd";

/// A rotation refuses the value, or the result has the new password.
pub(super) fn run(bytes: &[u8]) {
    if let Some(rotated) = node::fuzzing::rotated(text(bytes), PASSWORD, "second") {
        assert!(rotated.contains(PASSWORD), "the new password is missing");
    }
    // Each of these characters ends a value in one of the forms.
    drop(node::fuzzing::rotated(text(bytes), "a;b,c d'e}f&é", "g@h"));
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
    ];
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}
