//! The files through which the program trusts the CA of its run, besides the CAs that it trusted before.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use rustls_native_certs::{CertificateResult, load_certs_from_paths, load_native_certs};

use super::environment::Inherited;
use crate::{exit::Failure, output::Output};

/// Node.js adds this file to its own CAs. The others replace a client's CAs.
const EXTRA: &str = "NODE_EXTRA_CA_CERTS";
/// Each variable, with those that its clients fall back on.
pub(super) const CA_VARIABLES: [(&str, &[&str]); 5] = [
    ("SSL_CERT_FILE", &[]),
    ("REQUESTS_CA_BUNDLE", &["CURL_CA_BUNDLE"]),
    ("CURL_CA_BUNDLE", &[]),
    ("GIT_SSL_CAINFO", &[]),
    (EXTRA, &[]),
];
/// Where Debian, Red Hat, SUSE, and Alpine or macOS keep the system's CAs.
const SYSTEM_BUNDLES: [&str; 4] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"];
const PEM_LINE_BYTES: usize = 48;

/// Writes a bundle for each of [`CA_VARIABLES`] into `folder`, and returns their paths.
pub(super) fn write_bundles(
    folder: &Path,
    ca_pem: &str,
    inherited: Inherited<'_>,
    out: &Output,
) -> Result<Vec<(&'static str, PathBuf)>, Failure> {
    let mut paths = Vec::new();
    for (name, fallbacks) in CA_VARIABLES {
        let source = std::iter::once(&name).chain(fallbacks).find_map(|name| inherited(name)).map(PathBuf::from);
        let path = folder.join(if source.is_some() || name == EXTRA { format!("{name}.pem") } else { "bundle.pem".to_owned() });
        if !path.exists() {
            let trusted = match &source {
                Some(source) => to_pem([load(source)]),
                None if name == EXTRA => String::new(),
                None => default_bundle(inherited),
            };
            if let Some(source) = source.filter(|_| trusted.is_empty()) {
                out.warn(&format!("{} has no readable certificate, so {name} trusts only the proxies", source.display()));
            }
            let written = std::fs::write(&path, trusted + ca_pem);
            written.map_err(|error| Failure::io(format!("cannot write {}", path.display()), &error))?;
        }
        paths.push((name, path));
    }
    Ok(paths)
}

/// What a client trusts whose own variable is not set. Some follow OpenSSL's variables, and others always use the system's CAs.
fn default_bundle(inherited: Inherited<'_>) -> String {
    let system = SYSTEM_BUNDLES.iter().map(Path::new).find(|path| path.is_file()).map(load);
    let file = inherited("SSL_CERT_FILE").map(|path| load(Path::new(&path)));
    // Elsewhere this would only read the system's bundle again, file by file.
    let has_more = cfg!(target_os = "macos") || system.is_none() || std::env::var_os("SSL_CERT_DIR").is_some();
    to_pem(system.into_iter().chain(file).chain(has_more.then(load_native_certs)))
}

/// Reads a file, or a folder as `REQUESTS_CA_BUNDLE` allows.
fn load(path: &Path) -> CertificateResult {
    if path.is_dir() { load_certs_from_paths(None, Some(path)) } else { load_certs_from_paths(Some(path), None) }
}

fn to_pem(sources: impl IntoIterator<Item = CertificateResult>) -> String {
    let distinct: BTreeSet<_> = sources.into_iter().flat_map(|source| source.certs).map(|der| der.to_vec()).collect();
    let mut pem = String::new();
    for der in distinct {
        pem.push_str("-----BEGIN CERTIFICATE-----\n");
        for line in der.chunks(PEM_LINE_BYTES) {
            STANDARD.encode_string(line, &mut pem);
            pem.push('\n');
        }
        pem.push_str("-----END CERTIFICATE-----\n");
    }
    pem
}
