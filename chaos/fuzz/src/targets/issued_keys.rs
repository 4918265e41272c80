//! The replies of rotation targets that issue keys, and the values in which a rotation replaces an AWS access key.

use prost::Message;

/// Every accepted key must be storable, and its id must be safe to record in the journal.
pub(super) fn run(bytes: &[u8]) {
    assert!(node::fuzzing::replace_access_key(bytes, "AKIA2").is_none_or(|id| id == "AKIA2"), "the new key is not found");
    let (keys, ids) = node::fuzzing::keys_in_reply(bytes);
    for key in &keys {
        assert!((1..=16 << 10).contains(&key.secret.len()), "the key is empty or too large");
        assert!(key.id.as_bytes() != key.secret.expose(), "the id is the key");
    }
    for id in keys.iter().map(|key| &key.id).chain(&ids) {
        assert!((1..=128).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic()), "the id cannot be recorded");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        r#"{"id": "k1", "key": "a value", "works": true}"#,
        r#"{"keys": [{"id": "k1", "label": "holdfast-0f-1"}, {"id": "k2"}], "limit": 2}"#,
        "<AccessKey><AccessKeyId>AKIA1</AccessKeyId><SecretAccessKey>ab/cd+ef</SecretAccessKey></AccessKey>",
        "<IsTruncated>false</IsTruncated><AccessKeyId>AKIA1</AccessKeyId></ListAccessKeysResponse>",
    ];
    let old = "aaaaaaaa/bbbb+cccc";
    let fields = [("AccessKeyId", "AKIA1"), ("SecretAccessKey", old), ("url", "s3://AKIA1:aaaaaaaa%2Fbbbb+cccc@bucket")];
    let json = fields.into_iter().map(|(name, text)| (name.to_owned(), format!("{text:?}"))).collect();
    texts.iter().map(|text| text.as_bytes().to_vec()).chain([proto::v1::Fields { json }.encode_to_vec()]).collect()
}
