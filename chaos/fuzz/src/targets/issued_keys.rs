//! The replies of rotation targets that issue keys.

/// What is accepted can be stored, and its id can be recorded.
pub(super) fn run(bytes: &[u8]) {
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
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}
