//! The signed request of a login at `auth/aws`, the reply of STS, and ARNs.

use crate::input::text;
use node::fuzzing::aws_login::{check, samples};

pub(super) fn run(bytes: &[u8]) {
    let _ = check(text(bytes));
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = samples("eu-west-1", "111122223333", "web").map(String::into_bytes).to_vec();
    seeds.push(b"<?xml version=\"1.0\"?><ErrorResponse><Error><Code>ExpiredToken</Code></Error></ErrorResponse>".to_vec());
    seeds
}
