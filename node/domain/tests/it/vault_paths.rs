//! The mapping between paths of the Vault API and native paths.

use node_domain::ids::SecretPath;
use node_domain::vault_paths::*;

#[test]
fn every_vault_path_maps_to_a_unique_native_path_and_back() {
    let paths = [
        "db/password",
        "http://test.com",
        "a b",
        "~",
        "~/~",
        "a~b",
        "a~20b",
        "a~7E20b",
        ".",
        "a/../b",
        "+",
        "é/ü",
        "100%",
        "a//b",
        "~20",
    ];
    let mut seen = std::collections::BTreeSet::new();
    for path in paths {
        let written = to_holdfast(path);
        assert!(SecretPath::parse(&written).is_ok(), "{path} is {written}");
        assert_eq!(to_vault_strict(&written).as_deref(), Some(path));
        assert!(seen.insert(written));
    }
    assert_eq!(to_holdfast("db/a~b/x:1"), "db/a~b/x:1", "a valid native path is unchanged");
    assert_eq!((to_vault("~74eam").as_str(), to_vault_strict("~74eam")), ("team", None), "a name has one path");
}
