//! Refuses `#[derive(Debug)]` on types that hold a secret, because one stray `{:?}` would write it to a log.

use crate::{finding::Finding, source::Source, workspace::Workspace};

/// Suffixes of types that identify or describe a secret but do not contain one, as in `SecretPath`.
const HARMLESS_SUFFIXES: &[&str] = &["Id", "Path", "Name", "Kind", "Type", "Summary", "Metadata", "Error", "Head", "Version"];
/// Keys that may be printed: public keys, encrypted keys, and keys for lookups.
const HARMLESS_KEYS: &[&str] = &["PublicKey", "WrappedKey", "SealedKey", "LookupKey", "RowKey", "SortKey"];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    // The domain crate never sees a plaintext or an unencrypted key, so all its types may be printed.
    workspace.product_sources().filter(|source| !source.path.starts_with("node/domain/")).flat_map(check_source).collect()
}

fn check_source(source: &Source) -> Vec<Finding> {
    let printable = source.outline.types.iter().filter(|found| found.derives.iter().any(|name| name == "Debug"));
    let secret = printable.filter(|found| holds_a_secret(&found.name) && !source.is_test_line(found.line));
    secret
        .map(|found| {
            let advice = format!("`{}` derives Debug: implement it by hand without printing the contents", found.name);
            Finding::new("secrecy", &source.path, found.line, advice)
        })
        .collect()
}

fn holds_a_secret(name: &str) -> bool {
    let key = name.ends_with("Key") && !HARMLESS_KEYS.iter().any(|harmless| name.ends_with(harmless));
    let secret = name.contains("Secret") && !HARMLESS_SUFFIXES.iter().any(|suffix| name.ends_with(suffix));
    key || secret || name.contains("Plaintext")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn a_printable_secret_is_found() {
        for name in ["SecretBytes", "Plaintext", "Key", "RootKey", "OpenSecret"] {
            let text = format!("#[derive(Clone, Debug)]\nstruct {name}(Vec<u8>);");
            assert_eq!(check_source(&source("storage/crypto/src/a.rs", &text)).len(), 1, "{name}");
        }
    }

    #[test]
    fn types_that_only_describe_secrets_may_be_printed() {
        let text = "#[derive(Debug)]\nstruct SecretPath;\n#[derive(Debug)]\nstruct WrappedKey;\nstruct Key;";
        assert!(check_source(&source("node/src/a.rs", text)).is_empty());
    }
}
