//! Checks the dependencies between crates against the directed acyclic graph (DAG) that is defined here.

use crate::{
    finding::Finding,
    workspace::{Dependency, Package, Workspace},
};

/// Every package may use this one, which has no dependencies.
const ALWAYS_ALLOWED: &str = "proto-time";

/// The top folders, lowest first. No package may depend on a later folder, even in tests or if [`ALLOWED`] lists it.
const FOLDERS: [&str; 7] = ["proto", "storage", "raft", "node", "chaos", "ops", "cluster-tests"];

/// Each package, and the workspace packages that it may depend on. `None` allows all.
const ALLOWED: &[(&str, Option<&[&str]>)] = &[
    ("proto", Some(&[])),
    ("proto-file", Some(&[])),
    ("proto-mask", Some(&[])),
    ("proto-reason", Some(&[])),
    ("proto-record", Some(&[])),
    ("proto-text", Some(&[])),
    (ALWAYS_ALLOWED, Some(&[])),
    ("proto-cloud", Some(&["proto-text"])),
    ("proto-client", Some(&["proto", "proto-cloud", "proto-reason", "proto-text"])),
    ("proto-proof", Some(&["proto-record"])),
    ("storage-crypto", Some(&["proto-record"])),
    ("storage", Some(&["storage-crypto", "proto-record"])),
    ("storage-backup", Some(&["proto-cloud", "storage", "storage-crypto"])),
    ("raft", Some(&["storage", "storage-crypto", "proto", "proto-record"])),
    ("node-domain", Some(&["proto-reason", "proto-record"])),
    ("node-domain-tests", Some(&["node-domain", "proto-reason", "proto-record"])),
    ("node-adapters", Some(&["proto-cloud", "storage-crypto"])),
    ("node-kms", Some(&["proto-text", "storage-crypto", "node-adapters"])),
    (
        "node-core",
        Some(&[
            "proto",
            "proto-file",
            "proto-reason",
            "proto-record",
            "proto-text",
            "storage",
            "storage-backup",
            "storage-crypto",
            "raft",
            "node-domain",
            "node-kms",
            "node-adapters",
        ]),
    ),
    (
        "node-services",
        Some(&[
            "proto",
            "proto-cloud",
            "proto-record",
            "proto-text",
            "storage",
            "storage-backup",
            "storage-crypto",
            "raft",
            "node-domain",
            "node-adapters",
            "node-core",
        ]),
    ),
    // These two are siblings, so that a change to a feature does not recompile the Vault API, or the reverse.
    (
        "node-areas",
        Some(&[
            "proto",
            "proto-mask",
            "proto-proof",
            "proto-record",
            "proto-text",
            "storage",
            "storage-backup",
            "storage-crypto",
            "raft",
            "node-domain",
            "node-adapters",
            "node-core",
            "node-services",
        ]),
    ),
    (
        "node-http",
        Some(&[
            "proto",
            "proto-cloud",
            "proto-text",
            "storage-crypto",
            "raft",
            "node-domain",
            "node-adapters",
            "node-core",
            "node-services",
        ]),
    ),
    (
        "node",
        Some(&[
            "proto",
            "proto-record",
            "storage",
            "storage-backup",
            "storage-crypto",
            "raft",
            "node-domain",
            "node-core",
            "node-services",
            "node-areas",
            "node-http",
        ]),
    ),
    ("ops-scan", Some(&["proto-text"])),
    (
        "ops-cli",
        Some(&[
            "proto",
            "proto-cloud",
            "proto-client",
            "proto-file",
            "proto-mask",
            "proto-proof",
            "proto-record",
            "proto-text",
            "storage-backup",
            "storage-crypto",
            "ops-scan",
        ]),
    ),
    ("ops-xtask", Some(&[])),
    ("chaos-history", Some(&["proto-record"])),
    ("chaos-rig", Some(&["proto-client", "proto-record", "chaos-history"])),
    ("chaos", Some(&["proto-client", "chaos-history", "chaos-rig"])),
    ("ops-bench", Some(&["proto-client", "storage-crypto", "storage", "chaos-history", "chaos-rig"])),
    ("cluster-tests", None),
    ("ops-testrunner-features", None),
];

/// The crates that `node-domain` may not use. It must be deterministic, and they provide a clock, randomness, threads or I/O.
const FORBIDDEN_IN_DOMAIN: &[&str] = &[
    "tokio",
    "tokio-stream",
    "tokio-util",
    "tonic",
    "futures",
    "rand",
    "rand_chacha",
    "getrandom",
    "uuid",
    "jiff",
    "chrono",
    "time",
    "sled",
    "openraft",
    "libc",
    "hyper",
    "hyper-util",
    "rustls",
    "tokio-rustls",
    "parking_lot",
    "tracing",
    "metrics",
    "tempfile",
    "aes-gcm-siv",
];

/// External crates, and the only packages that may depend on them.
const RESTRICTED_CRATES: &[(&str, &[&str])] = &[
    ("sled", &["storage"]),
    ("bincode", &["proto-record"]),
    ("openraft", &["raft"]),
    ("aes-gcm-siv", &["storage-crypto"]),
    // The first signs, the second verifies, and the third signs in its tests.
    ("ed25519-dalek", &["storage-crypto", "proto-record", "proto-proof"]),
];

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let mut findings = Vec::new();
    for package in &workspace.packages {
        let manifest = workspace.text_of(&package.manifest_path).unwrap_or_default();
        let location = |dependency: &str| (package.manifest_path.as_str(), line_of(&manifest, dependency));
        for violation in violations_of(package) {
            let (path, line) = location(&violation.dependency);
            findings.push(Finding::new("crate-deps", path, line, violation.text));
        }
        findings.extend(check_package_name(package));
    }
    findings
}

/// A dependency that is not allowed.
struct Violation {
    dependency: String,
    text: String,
}

fn violations_of(package: &Package) -> Vec<Violation> {
    let Some((_, allowed)) = ALLOWED.iter().find(|(name, _)| *name == package.name) else {
        let text = format!(
            "package {} is not in the table of allowed dependencies: add it to ops/xtask/src/rules/crate_deps.rs",
            package.name
        );
        return vec![Violation { dependency: "name".to_owned(), text }];
    };
    let violations = package.dependencies.iter().filter_map(|dependency| {
        let text = if dependency.path.is_some() {
            check_workspace_dependency(package, dependency, *allowed)
                .or_else(|| check_folder_order(&package.name, &dependency.name))
        } else {
            check_external_dependency(package, dependency)
        };
        text.map(|text| Violation { dependency: dependency.name.clone(), text })
    });
    violations.collect()
}

fn check_workspace_dependency(package: &Package, dependency: &Dependency, allowed: Option<&[&str]>) -> Option<String> {
    let allowed = allowed?;
    (dependency.name != ALWAYS_ALLOWED && !allowed.contains(&dependency.name.as_str())).then(|| {
        let names = if allowed.is_empty() { "no workspace package".to_owned() } else { allowed.join(", ") };
        format!("{} may not depend on {}: it may use {names}", package.name, dependency.name)
    })
}

fn check_folder_order(package: &str, dependency: &str) -> Option<String> {
    (folder_rank(dependency)? > folder_rank(package)?).then(|| {
        format!("{package} may not depend on {dependency}: a folder may use only those before it in {}", FOLDERS.join(", "))
    })
}

/// The position of a package's top folder in [`FOLDERS`]. A package's name starts with that folder.
fn folder_rank(package: &str) -> Option<usize> {
    FOLDERS.iter().position(|folder| package.starts_with(*folder))
}

fn check_external_dependency(package: &Package, dependency: &Dependency) -> Option<String> {
    let is_dev = dependency.kind.as_deref() == Some("dev");
    let name = dependency.name.as_str();
    if package.name == "node-domain" && !is_dev && FORBIDDEN_IN_DOMAIN.contains(&name) {
        return Some(format!("node-domain is pure and may not use {name}: pass the value in as an argument"));
    }
    let (_, owners) = RESTRICTED_CRATES.iter().find(|(owned, _)| *owned == name)?;
    let is_forbidden = !owners.contains(&package.name.as_str()) && package.name != "cluster-tests";
    is_forbidden.then(|| format!("{name} belongs to {}: go through that crate", owners.join(", ")))
}

/// Requires a package to be named after its path: `node/domain` is the package `node-domain`.
fn check_package_name(package: &Package) -> Option<Finding> {
    let expected = package.manifest_path.trim_end_matches("/Cargo.toml").replace('/', "-");
    (expected != package.name).then(|| {
        Finding::new(
            "crate-deps",
            &package.manifest_path,
            2,
            format!("a package is named after its path: rename it to {expected}"),
        )
    })
}

fn line_of(manifest: &str, dependency: &str) -> usize {
    let names = |line: &str| {
        let word = line.trim_start().split(['.', ' ', '=']).next().unwrap_or_default();
        word == dependency
    };
    manifest.lines().position(names).map_or(0, |index| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, path: &str, dependencies: &[(&str, bool, Option<&str>)]) -> Package {
        let dependencies = dependencies.iter().map(|(name, is_in_workspace, kind)| Dependency {
            name: (*name).to_owned(),
            kind: kind.map(str::to_owned),
            path: is_in_workspace.then(String::new),
        });
        let manifest_path = format!("{path}/Cargo.toml");
        let dependencies = dependencies.collect();
        Package { name: name.to_owned(), manifest_path, dependencies, targets: Vec::new() }
    }

    fn advice(package: &Package) -> Vec<String> {
        violations_of(package).into_iter().map(|violation| violation.text).collect()
    }

    #[test]
    fn a_dependency_outside_the_dag_is_found() {
        let storage = package("storage", "storage", &[("proto-record", true, None), ("raft", true, None)]);
        assert_eq!(advice(&storage), ["storage may not depend on raft: it may use storage-crypto, proto-record"]);
        let tests = package("cluster-tests", "cluster-tests", &[("node", true, None)]);
        assert!(advice(&tests).is_empty());
    }

    #[test]
    fn a_dependency_on_a_later_top_folder_is_refused() {
        assert_eq!(advice(&package("proto-proof", "proto/proof", &[("storage-crypto", true, Some("dev"))])).len(), 1);
        let unrestricted = package("ops-testrunner-features", "ops/testrunner/features", &[("cluster-tests", true, None)]);
        assert!(advice(&unrestricted)[0].contains("a folder may use only those before it"));
    }

    #[test]
    fn the_table_follows_the_order_of_the_top_folders() {
        for (name, allowed) in ALLOWED {
            assert!(folder_rank(name).is_some(), "add the folder of {name} to FOLDERS");
            for used in allowed.unwrap_or_default() {
                assert_eq!(check_folder_order(name, used), None);
            }
        }
    }

    #[test]
    fn features_and_the_http_apis_may_not_use_each_other() {
        assert_eq!(advice(&package("node-areas", "node/areas", &[("node-http", true, None)])).len(), 1);
        assert_eq!(advice(&package("node-http", "node/http", &[("node-areas", true, None)])).len(), 1);
    }

    #[test]
    fn the_domain_may_use_impure_crates_only_in_its_tests() {
        let bad = package("node-domain", "node/domain", &[("jiff", false, None), ("tempfile", false, Some("dev"))]);
        assert_eq!(advice(&bad).len(), 1);
    }

    #[test]
    fn restricted_dependencies_unlisted_packages_and_wrong_names_are_found() {
        assert_eq!(
            advice(&package("node", "node", &[("sled", false, None)])),
            ["sled belongs to storage: go through that crate"]
        );
        assert_eq!(advice(&package("extras", "extras", &[])).len(), 1);
        assert!(check_package_name(&package("domain", "node/domain", &[])).is_some());
        assert!(check_package_name(&package("node-domain", "node/domain", &[])).is_none());
    }

    #[test]
    fn the_table_is_acyclic_because_each_package_uses_only_earlier_ones() {
        for (index, (name, allowed)) in ALLOWED.iter().enumerate() {
            for used in allowed.unwrap_or_default() {
                assert!(
                    ALLOWED[..index].iter().any(|(earlier, _)| earlier == used),
                    "{name} uses {used}, which is listed after it"
                );
            }
        }
    }

    #[test]
    fn the_line_of_a_dependency_is_found_in_its_manifest() {
        assert_eq!(line_of("[dependencies]\nproto-record.workspace = true\nproto = { workspace = true }\n", "proto"), 3);
    }
}
