//! Display names of principals from identity providers. Tables show the display name; JSON and YAML keep the principal and add
//! the name.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Display names by principal, as returned in a response.
pub(crate) type Names = BTreeMap<String, String>;

/// The display name, or the principal if it has none.
pub(crate) fn label(principal: &str, display_name: &str) -> String {
    if display_name.is_empty() { principal } else { display_name }.to_owned()
}

/// Like `label`, but looks up the display name in `names`.
pub(crate) fn lookup(names: &Names, principal: &str) -> String {
    names.get(principal).map_or(principal, String::as_str).to_owned()
}

/// The labels of several principals, separated by commas.
pub(crate) fn list(names: &Names, principals: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    principals.into_iter().map(|principal| lookup(names, principal.as_ref())).collect::<Vec<_>>().join(", ")
}

/// Adds `display_name` to a document, if there is one.
pub(crate) fn with_name(mut document: Value, display_name: &str) -> Value {
    if !display_name.is_empty() {
        document["display_name"] = display_name.into();
    }
    document
}

/// Adds `display_names` to a document, if there are any.
pub(crate) fn with_names(mut document: Value, names: &Names) -> Value {
    if !names.is_empty() {
        document["display_names"] = json!(names);
    }
    document
}
