//! The shared AWS configuration and credentials files.

#[path = "../../../../proto/cloud/src/aws/shared_file.rs"]
mod shared_file;

use crate::input::text;

/// No earlier text changes the meaning of a later profile.
pub(super) fn run(bytes: &[u8]) {
    for (header, is_credentials) in [("profile last", false), ("last", true)] {
        let mut values = shared_file::Values::new();
        shared_file::parse(&mut values, &format!("{}\n[{header}]\nregion = eu-west-1", text(bytes)), is_credentials);
        assert_eq!(values[&("profile last".to_owned(), "region".to_owned())].as_str(), "eu-west-1");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = ["[default]\r\nregion = a ; comment\r\n[profile  default]\n# comment", "[services a]\nkms =\n  endpoint_url = b"];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}
