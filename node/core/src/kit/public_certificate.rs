//! Certificates of another CA in a kit: installing the public certificate, and giving a new node what the others present to clients.

use super::ca::{self, Bundle};
use super::issue::{is_foreign, names_in, node_ids, replace};
use super::{KitError, node_directory, read};
use crate::certificates::{PublicCertificate, covers};
use crate::config::{Config, TlsConfig};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

const CLIENT_FILES: [&str; 2] = ["client.pem", "client.key"];

impl PublicCertificate {
    /// Copies it to the nodes `ids` of a kit, or to all if none is named.
    ///
    /// # Errors
    /// When a node's settings name another file, or a file cannot be written.
    pub fn install(&self, kit: &Path, ids: &[u64]) -> Result<(), KitError> {
        for id in if ids.is_empty() { node_ids(kit)? } else { ids.to_vec() } {
            let node_dir = node_directory(kit, id);
            if let Some(path) = read_settings(&node_dir)?.tls.public_certificate {
                let node_dir = node_dir.display();
                let path = path.display();
                return Err(KitError::Plan(format!(
                    "{node_dir}/holdfast.toml sets tls.public_certificate: replace {path} on the node's machine, or remove the setting"
                )));
            }
            write_pair(&node_dir, TlsConfig::PUBLIC_FILES, &self.chain, &self.key)?;
        }
        Ok(())
    }
}

/// Returns notes for the operator about the certificates from another CA that node `id` presents.
#[must_use]
pub fn certificate_notes(kit: &Path, id: u64) -> Vec<String> {
    let node_dir = node_directory(kit, id);
    let Ok(config) = read_settings(&node_dir) else { return Vec::new() };
    let node = if raft::is_read_node(id) { "Each read node".to_owned() } else { format!("Node {id}") };
    let mut notes = Vec::new();
    for [certificate, key] in
        public_files(&node_dir, &config.tls).into_iter().chain(foreign_client_files(kit, &node_dir, &config.tls))
    {
        let path = node_dir.join(&certificate);
        let host = host(&config);
        if let Ok(names) = names_in(&path) {
            let is_covered = raft::is_read_node(id) || file_covers(&path, &host);
            let gap = if is_covered { String::new() } else { format!(" It is not valid for the node's own address, {host}.") };
            notes.push(format!("{node} presents the public certificate for {}.{gap}", names.join(", ")));
        }
        if certificate.is_absolute() || !path.exists() {
            notes.push(format!("{node} needs {} and {} on its machine before it starts.", certificate.display(), key.display()));
        }
    }
    notes
}

/// Gives the new node in `node_dir` the certificates from another CA that the `template` node of `kit` presents.
///
/// Files in the kit are copied. Any other path stays a setting, because a tool on each machine may renew the file there.
pub(super) fn copy_certificates(kit: &Path, template: &Config, node_dir: &Path) -> Result<(), KitError> {
    let source = node_directory(kit, template.node.id);
    let mut public = public_files(&source, &template.tls);
    let mut client = foreign_client_files(kit, &source, &template.tls);
    let mut own = read_settings(node_dir)?;
    // A certificate that covers the template's host but not the new node's is still useful for shared names, as the public
    // certificate. For its own host name, the new node keeps the certificate from the kit's CA.
    let lacks_node = |path: &Path| file_covers(path, &host(template)) && !file_covers(path, &host(&own));
    if client.as_ref().is_some_and(|[certificate, _]| lacks_node(&source.join(certificate))) {
        public = public.or(client.take());
    }
    let copy = |files: &[PathBuf; 2], names: [&str; 2]| -> Result<bool, KitError> {
        let is_in_kit = files.iter().all(|file| file.is_relative() && source.join(file).exists());
        if is_in_kit {
            write_pair(node_dir, names, &read(source.join(&files[0]))?, &Zeroizing::new(read(source.join(&files[1]))?))?;
        }
        Ok(is_in_kit)
    };
    if let Some(files) = public
        && !copy(&files, TlsConfig::PUBLIC_FILES)?
    {
        [own.tls.public_certificate, own.tls.public_certificate_key] = files.map(Some);
    }
    if let Some(files) = client
        && !copy(&files, CLIENT_FILES)?
    {
        [own.tls.client_certificate, own.tls.client_key] = files;
    }
    replace(&node_dir.join("holdfast.toml"), own.to_toml().as_bytes(), 0o644)
}

/// Whether the first certificate in a file is valid for `host`.
pub(super) fn file_covers(path: &Path, host: &str) -> bool {
    Bundle::read(path).is_ok_and(|file| file.certificates().first().is_some_and(|leaf| covers(leaf, host)))
}

/// The public certificate and its key, as paths from `node_dir`.
fn public_files(node_dir: &Path, tls: &TlsConfig) -> Option<[PathBuf; 2]> {
    tls.public_settings().or_else(|| Some(in_tls(TlsConfig::PUBLIC_FILES)).filter(|files| node_dir.join(&files[0]).exists()))
}

/// The paths of `tls.client_certificate` and its key, unless the kit issued it.
fn foreign_client_files(kit: &Path, node_dir: &Path, tls: &TlsConfig) -> Option<[PathBuf; 2]> {
    // The settings may name the kit's files by their paths on the node's machine.
    let is_kit_file = tls.client_certificate == tls.peer_certificate.with_file_name(CLIENT_FILES[0]);
    let files = if is_kit_file { in_tls(CLIENT_FILES) } else { [tls.client_certificate.clone(), tls.client_key.clone()] };
    let path = node_dir.join(&files[0]);
    let (authority, _) = ca::signer(kit).ok()?;
    let is_other = if Bundle::read(&path).is_ok() { is_foreign(&path, &authority) } else { !is_kit_file };
    is_other.then_some(files)
}

fn in_tls(names: [&str; 2]) -> [PathBuf; 2] {
    names.map(|name| Path::new("tls").join(name))
}

fn write_pair(node_dir: &Path, names: [&str; 2], chain: &[u8], key: &[u8]) -> Result<(), KitError> {
    let [chain_file, key_file] = in_tls(names);
    replace(&node_dir.join(key_file), key, 0o600)?;
    // Some tools save the key in the certificate's file too.
    replace(&node_dir.join(chain_file), chain, 0o600)
}

pub(super) fn host(config: &Config) -> String {
    config.member().client_address.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']).to_owned()
}

/// The settings as they are written, with relative paths.
pub(super) fn read_settings(node_dir: &Path) -> Result<Config, KitError> {
    let path = node_dir.join("holdfast.toml");
    let parsed = toml::from_str::<Config>(&String::from_utf8_lossy(&read(path.clone())?));
    // The parser's message may quote a password.
    parsed.map_err(|_| KitError::Plan(format!("{0} is invalid: `holdfastd check --config {0}` shows why", path.display())))
}
