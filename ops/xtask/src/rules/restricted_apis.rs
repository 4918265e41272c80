//! Restricts I/O, clocks, entropy and some libraries to a few files, so that their uses are easy to find and to replace.

use std::collections::BTreeSet;

use crate::{finding::Finding, source::Source, workspace::Workspace};

/// A token sequence that, below the folder `within`, only the `allowed` files and folders may contain.
struct Restriction {
    tokens: &'static [&'static str],
    within: &'static str,
    allowed: &'static [&'static str],
    advice: &'static str,
}

const BOOT_FILES: &[&str] = &[
    "node/core/src/platform.rs",
    "node/src/boot.rs",
    "node/src/boot/",
    "node/core/src/data_dir/",
    "node/src/main.rs",
    "node/src/dev.rs",
    "node/src/dev/",
    "node/core/src/kit.rs",
];
/// The files that implement the real clock, and those that pass it to the rest of the node at boot.
const CLOCK_FILES: &[&str] = &["node/core/src/clock.rs", "node/core/src/platform.rs", "node/src/main.rs", "node/src/dev.rs"];
/// A file with one of these imports uses Tokio's clock, which tests can pause.
const TOKIO_CLOCK_IMPORTS: [&[&str]; 2] =
    [&["tokio", ":", ":", "time", ":", ":", "Instant"], &["tokio", ":", ":", "time", ":", ":", "{", "Instant"]];
const BOOT_ADVICE: &str = "only the boot code may use the real clock, disk, network and entropy: take it as an argument";
const DOMAIN_ADVICE: &str = "the domain is pure: take it as an argument";
const PROTOCOL_ADVICE: &str =
    "handlers are protocol-independent: they take a Call and return a Reply, and request/grpc.rs wraps them";
const CODEC_ADVICE: &str = "only proto/record/src/codec.rs may serialize with bincode: use its encode and decode";

const RESTRICTIONS: &[Restriction] = &[
    Restriction { tokens: &["bincode"], within: "", allowed: &["proto/record/src/codec.rs"], advice: CODEC_ADVICE },
    Restriction {
        tokens: &["sled"],
        within: "",
        allowed: &["storage/"],
        advice: "only the storage crate may use sled: use that crate's types",
    },
    Restriction { tokens: &["tonic"], within: "node/services/src/api/", allowed: &[], advice: PROTOCOL_ADVICE },
    Restriction {
        tokens: &["tonic"],
        within: "node/services/src/request/",
        allowed: &["node/services/src/request/grpc.rs"],
        advice: PROTOCOL_ADVICE,
    },
    Restriction { tokens: &["tonic"], within: "node/areas/", allowed: &[], advice: PROTOCOL_ADVICE },
    // Nodes use gRPC to talk to each other.
    Restriction {
        tokens: &["tonic"],
        within: "node/core/src/seal/",
        allowed: &["node/core/src/seal/peers.rs"],
        advice: PROTOCOL_ADVICE,
    },
    Restriction { tokens: &["Instant", ":", ":", "now"], within: "node/", allowed: BOOT_FILES, advice: BOOT_ADVICE },
    Restriction { tokens: &["SystemTime", ":", ":", "now"], within: "node/", allowed: CLOCK_FILES, advice: BOOT_ADVICE },
    Restriction { tokens: &["OsEntropy"], within: "node/", allowed: BOOT_FILES, advice: BOOT_ADVICE },
    Restriction { tokens: &["RealDisk"], within: "node/", allowed: BOOT_FILES, advice: BOOT_ADVICE },
    Restriction { tokens: &["std", ":", ":", "time"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["std", ":", ":", "fs"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    // The domain may use address types, but not sockets.
    Restriction { tokens: &["TcpStream"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["TcpListener"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["UdpSocket"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["ToSocketAddrs"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["std", ":", ":", "thread"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
    Restriction { tokens: &["std", ":", ":", "env"], within: "node/domain/", allowed: &[], advice: DOMAIN_ADVICE },
];

/// The number of files under `storage/` that may use sled.
const SLED_FILES_MAX: usize = 2;

pub(super) fn check(workspace: &Workspace) -> Vec<Finding> {
    let mut findings: Vec<Finding> = workspace.product_sources().flat_map(check_source).collect();
    findings.extend(check_sled_file_count(workspace));
    findings
}

fn check_source(source: &Source) -> Vec<Finding> {
    let uses_tokio_clock = TOKIO_CLOCK_IMPORTS.iter().any(|import| !source.lines_with_tokens(import).is_empty());
    let applicable = RESTRICTIONS.iter().filter(|restriction| source.path.starts_with(restriction.within));
    let applicable = applicable.filter(|restriction| !(uses_tokio_clock && restriction.tokens[0] == "Instant"));
    let forbidden = applicable.filter(|restriction| !restriction.allowed.iter().any(|allowed| source.path.starts_with(allowed)));
    forbidden
        .flat_map(|restriction| {
            let name = restriction.tokens.concat();
            let lines = source.lines_with_tokens(restriction.tokens).into_iter();
            lines
                .map(move |line| Finding::new("restricted-apis", &source.path, line, format!("`{name}`: {}", restriction.advice)))
        })
        .collect()
}

fn check_sled_file_count(workspace: &Workspace) -> Vec<Finding> {
    let storage_sources = workspace.product_sources().filter(|source| source.path.starts_with("storage/"));
    let paths: BTreeSet<_> =
        storage_sources.filter(|source| !source.lines_with_tokens(&["sled"]).is_empty()).map(|source| &source.path).collect();
    let extra = paths.into_iter().skip(SLED_FILES_MAX);
    extra
        .map(|path| {
            Finding::new(
                "restricted-apis",
                path,
                0,
                "more than two files use sled: limit it to two, so that it stays replaceable",
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::source;

    #[test]
    fn only_the_boot_code_may_use_the_real_clock() {
        let text = "fn a() { let _ = std::time::Instant::now(); }";
        assert_eq!(check_source(&source("node/core/src/engine/view.rs", text)).len(), 1);
        assert!(check_source(&source("node/src/boot.rs", text)).is_empty());
        for import in ["use tokio::time::Instant;", "use tokio::time::{Instant, Interval};"] {
            let with_tokio_clock = format!("{import} fn a() {{ let _ = Instant::now(); }}");
            assert!(check_source(&source("node/core/src/engine/view.rs", &with_tokio_clock)).is_empty());
        }
        assert!(check_source(&source("ops/cli/src/main.rs", text)).is_empty());
        assert_eq!(check_source(&source("node/domain/src/state.rs", text)).len(), 2);
    }

    #[test]
    fn bincode_outside_the_codec_is_found() {
        assert_eq!(check_source(&source("raft/src/log.rs", "fn a() { bincode::encode() }")).len(), 1);
        assert!(check_source(&source("proto/record/src/codec.rs", "fn a() { bincode::encode() }")).is_empty());
    }

    #[test]
    fn a_handler_that_uses_a_protocol_crate_is_found() {
        let text = "use tonic::Status;";
        assert_eq!(check_source(&source("node/services/src/api/leases/create.rs", text)).len(), 1);
        assert_eq!(check_source(&source("node/areas/src/ssh/mod.rs", text)).len(), 1);
        assert!(check_source(&source("node/services/src/request/grpc.rs", text)).is_empty());
    }

    #[test]
    fn a_third_file_that_uses_sled_is_found() {
        let file = |name: &str| source(&format!("storage/src/{name}.rs"), "fn a() { sled::open() }");
        let workspace = Workspace::of(vec![file("a"), file("b"), file("c")]);
        assert_eq!(check_sled_file_count(&workspace).len(), 1);
        assert_eq!(check_source(&source("node/src/a.rs", "use sled::Db;")).len(), 1);
    }
}
