//! In place of `schema.rs`, in a build without JSON schemas: a new rule with a schema is refused.
//! A stored one refuses all values that it covers.

const MISSING: &str =
    "this holdfastd was built without JSON schemas, as ops/demo.sh does it: build it with `cargo build --release`";

pub(super) enum Schema {}

impl Schema {
    pub(super) fn compile(_: &str) -> Result<Schema, String> {
        Err(MISSING.to_owned())
    }

    pub(super) fn check(text: &str) -> Result<(), String> {
        Schema::compile(text).map(drop)
    }

    pub(super) fn first_error(&self, _: &serde_json::Value) -> Option<String> {
        match *self {}
    }
}
