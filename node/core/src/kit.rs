//! Creates a new cluster's kit (bootstrap bundle): CA, certificates, seal, identities and settings, with a directory for each
//! node.
//!
//! The operator copies each node's directory to its machine, keeps `ca.key` and `root-token` off all of them, and starts the
//! nodes. The node with the lowest id has the bootstrap file that initializes the cluster.

mod ca;
mod invitation;
mod issue;
mod names;
mod node_config;
mod overrides;
mod plan;
mod public_certificate;
mod read_nodes;
mod restore;
mod saved_settings;
mod seal_copies;
mod shared_settings;
#[cfg(test)]
mod stale_tests;

pub use crate::certificates::PublicCertificate;
pub use ca::replace_ca;
pub use invitation::add_invited_node;
pub use issue::{NameScope, RenewalReport, add_names, reissue, renew, renew_for};
pub use overrides::{apply_overrides, check_overrides, cover_public_url};
pub use plan::NodePlan;
pub use public_certificate::certificate_notes;
pub use read_nodes::add_read_nodes;
pub use restore::create_from_seal;
pub(crate) use restore::create_restored;
pub(crate) use saved_settings::{complete_settings, missing_settings};
pub(crate) use seal_copies::SealCopies;
pub(crate) use shared_settings::first_settings;

use crate::bootstrap::{self, Bootstrap};
use crate::certificates::{LOOPBACK_NAMES, NodeGroup};
use crate::config::{CommonSettings, Config};
use crate::engine::Barrier;
use crate::engine::barrier::new_token;
use crate::seal::setup_code::{self, SETUP_CODE_FILE};
use crate::seal::store::seal_metadata;
use crate::seal::{PLAN_FILE, Unsealed, initial_state};
use issue::{NodeCertificates, load_issuer, new_ca};
use names::InheritedNames;
use node_config::{client_settings, settings};
use node_domain::ids::ClusterId;
use plan::{check, members};
use rcgen::{CertifiedIssuer, Issuer, KeyPair};
use seal_copies::NewestSeal;
use std::fs::DirBuilder;
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::create_private_dirs;
use storage::{Identity, Owner, RealDisk};
use storage_crypto::entropy::{Entropy, OsEntropy, random};
use storage_crypto::key::Key;
use storage_crypto::root_keyring::Keyring;
use storage_crypto::seal_file::{SealFile, SealFileError};
use storage_crypto::seal_key::SealKey;

/// Why a kit could not be created or changed.
#[derive(Debug, thiserror::Error)]
pub enum KitError {
    /// A file operation failed.
    #[error("{action} {}: {cause}", path.display())]
    File {
        /// The attempted operation.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        cause: std::io::Error,
    },
    /// The plan or the kit's contents are invalid.
    #[error("{0}")]
    Plan(String),
    /// A certificate cannot be created.
    #[error("cannot create a certificate: {0}")]
    Certificate(#[from] rcgen::Error),
    /// A node identity cannot be created.
    #[error("cannot create a node identity: {0}")]
    Identity(#[from] storage::IdentityError),
}

/// Creates the kit of a new cluster in `directory`, which must be absent or empty. Each node unseals with a key file.
///
/// # Errors
/// If the plan is invalid or a file cannot be written. Existing files are never overwritten.
pub fn create(directory: &Path, nodes: &[NodePlan]) -> Result<(), KitError> {
    check(nodes)?;
    create_empty_dir(directory)?;
    let entropy = Arc::new(OsEntropy);
    let cluster: ClusterId = random(&*entropy);
    let keyring = Keyring::generate(&*entropy);
    let identity_key = keyring.identity().duplicate();
    let seal_text = SealKey::generate_key_file(&*entropy);
    let seal_error = |error: SealFileError| KitError::Plan(format!("the kit's seal: {error}"));
    let seal_key = SealKey::from_key_file(&seal_text).map_err(seal_error)?;
    let file = SealFile::create(&seal_key, &cluster, &keyring, 1, &*entropy).map_err(seal_error)?;
    let barrier = Barrier::new(cluster, keyring, entropy.clone());
    let token = new_token(&*entropy);
    let founding = initial_state(&barrier, &token, seal_metadata(&file)).map_err(|bad| KitError::Plan(bad.to_string()))?;
    let bootstrap = Bootstrap { members: members(nodes), founding };

    let authority = write_ca(directory)?;
    write_private(&directory.join("root-token"), token.as_bytes())?;
    write_public(&directory.join("client.toml"), client_settings(nodes, "token_file = \"root-token\"\n").as_bytes())?;
    let keys = Keys {
        cluster,
        seal_text: seal_text.as_bytes(),
        identity_key: &identity_key,
        seal_file: &file.to_json(),
        entropy: &*entropy,
    };
    for node in nodes {
        write_node(directory, node, &authority, &authority.as_ref().pem())?;
        write_keys(directory, node, &keys)?;
    }
    let first = nodes.iter().min_by_key(|node| node.id).map(|node| node.id).unwrap_or(1);
    let data = node_directory(directory, first).join("data");
    write_private(&data.join(bootstrap::FILE), &bootstrap.seal(&cluster, &identity_key, &*entropy))
}

/// Like [`create`], without keys: `holdfast operator init` generates them on one node, so they are never in this directory.
/// Initialization requires the setup code, which is written to each node's data directory and next to `client.toml`.
///
/// # Errors
/// As [`create`].
pub fn create_without_keys(directory: &Path, nodes: &[NodePlan]) -> Result<(), KitError> {
    check(nodes)?;
    create_empty_dir(directory)?;
    let authority = write_ca(directory)?;
    write_public(&directory.join("client.toml"), client_settings(nodes, "").as_bytes())?;
    let plan = serde_json::to_vec_pretty(&members(nodes)).map_err(|error| KitError::Plan(error.to_string()))?;
    for node in nodes {
        write_node(directory, node, &authority, &authority.as_ref().pem())?;
        write_private(&node_directory(directory, node.id).join("data").join(PLAN_FILE), &plan)?;
        write_setup_code(directory, node)?;
    }
    Ok(())
}

/// Copies the kit's setup code to a node, generating it on first use.
fn write_setup_code(directory: &Path, node: &NodePlan) -> Result<(), KitError> {
    let path = directory.join(SETUP_CODE_FILE);
    if !path.exists() {
        write_private(&path, setup_code::generate(&OsEntropy).as_bytes())?;
    }
    let code = zeroize::Zeroizing::new(read(path)?);
    write_private(&node_directory(directory, node.id).join("data").join(SETUP_CODE_FILE), &code)
}

fn write_ca(directory: &Path) -> Result<CertifiedIssuer<'static, KeyPair>, KitError> {
    let authority = new_ca()?;
    write_public(&directory.join("ca.pem"), authority.as_ref().pem().as_bytes())?;
    write_private(&directory.join("ca.key"), authority.key().serialize_pem().as_bytes())?;
    Ok(authority)
}

/// Adds a node's directory to an existing kit, with the other nodes' settings and shared certificate names. The node joins as a
/// learner once it is added to the cluster.
///
/// # Errors
/// If the kit is incomplete, or the node's directory exists.
pub fn add_node(directory: &Path, node: &NodePlan) -> Result<(), KitError> {
    let seal = SealCopies::read(directory).newest()?;
    write_added_node(directory, node, &InheritedNames::find(directory, node, NodeGroup::Primary, None))?;
    match seal {
        NewestSeal::KeyFile(seal) => write_seal(directory, node, &seal),
        // The node gets the seal file from another node, with `holdfast operator adopt`.
        NewestSeal::WithoutKey(_) | NewestSeal::None => write_setup_code(directory, node),
    }
}

/// Writes the settings and certificates of an added node.
fn write_added_node(directory: &Path, node: &NodePlan, names: &InheritedNames) -> Result<(), KitError> {
    check(std::slice::from_ref(node))?;
    let (issuer, ca_pem) = load_issuer(directory)?;
    let config = settings(node);
    let template = shared_settings::first_settings(directory);
    let config = template.clone().map_or(config.clone(), |other| shared_settings::inherit(config, other));
    write_node_with(directory, node, &issuer, &ca_pem, &config)?;
    names.add_to(directory, node.id)?;
    if let Some(template) = &template {
        public_certificate::copy_certificates(directory, template, &node_directory(directory, node.id))?;
    }
    let client = directory.join("client.toml");
    shared_settings::add_address(&client, node).map_err(|cause| KitError::File { action: "write", path: client, cause })
}

/// Replaces the common settings of the node in `node_dir`.
fn set_common(node_dir: &Path, common: &CommonSettings) -> Result<(), KitError> {
    let config =
        public_certificate::read_settings(node_dir)?.with_common(common).map_err(|error| KitError::Plan(error.to_string()))?;
    issue::replace(&node_dir.join("holdfast.toml"), config.to_toml().as_bytes(), 0o644)
}

/// Writes a node's seal files and identity from an opened `key-file` seal.
fn write_seal(directory: &Path, node: &NodePlan, Unsealed { file, key, keyring }: &Unsealed) -> Result<(), KitError> {
    let seal_text = zeroize::Zeroizing::new(storage_crypto::hex::encode(key.key().expose()));
    let cluster = file.cluster();
    let seal_text = seal_text.as_bytes();
    write_keys(
        directory,
        node,
        &Keys { cluster, seal_text, identity_key: keyring.identity(), seal_file: &file.to_json(), entropy: &OsEntropy },
    )
}

/// The key material that all nodes of a kit share.
struct Keys<'a> {
    cluster: ClusterId,
    seal_text: &'a [u8],
    identity_key: &'a Key,
    seal_file: &'a [u8],
    entropy: &'a dyn Entropy,
}

fn write_keys(directory: &Path, node: &NodePlan, keys: &Keys<'_>) -> Result<(), KitError> {
    let node_dir = node_directory(directory, node.id);
    write_private(&node_dir.join("seal.key"), keys.seal_text)?;
    write_private(&node_dir.join("seal.json"), keys.seal_file)?;
    let owner = Owner { cluster: keys.cluster, node: node.id };
    Identity::create(&RealDisk, &node_dir.join("data"), owner, &node.zone, keys.identity_key, keys.entropy)?;
    Ok(())
}

/// Returns the directory of a node's files in a kit.
#[must_use]
pub fn node_directory(directory: &Path, id: u64) -> PathBuf {
    if raft::is_read_node(id) { directory.join("read-nodes") } else { directory.join(format!("node{id}")) }
}

fn write_node(directory: &Path, node: &NodePlan, authority: &Issuer<'_, KeyPair>, ca_pem: &str) -> Result<(), KitError> {
    write_node_with(directory, node, authority, ca_pem, &settings(node))
}

fn write_node_with(
    directory: &Path,
    node: &NodePlan,
    authority: &Issuer<'_, KeyPair>,
    ca_pem: &str,
    settings: &Config,
) -> Result<(), KitError> {
    let node_dir = node_directory(directory, node.id);
    for directory in [node_dir.clone(), node_dir.join("tls"), node_dir.join("data")] {
        let created = DirBuilder::new().mode(0o700).create(&directory);
        created.map_err(|cause| KitError::File { action: "make directory", path: directory, cause })?;
    }
    let tls = node_dir.join("tls");
    let host = node.client.rsplit_once(':').map_or("", |(host, _)| host).trim_matches(['[', ']']).to_owned();
    let mut names = LOOPBACK_NAMES.map(str::to_owned).to_vec();
    if !names.contains(&host) {
        names.push(host);
    }
    write_public(&tls.join("ca.pem"), ca_pem.as_bytes())?;
    for (name, mode, contents) in
        NodeCertificates::new(node.id, &names, authority, issue::days_to_cover(directory, None)?)?.files()
    {
        write(&tls.join(name), contents.as_bytes(), mode)?;
    }
    write_public(&node_dir.join("holdfast.toml"), settings.to_toml().as_bytes())
}

fn create_empty_dir(directory: &Path) -> Result<(), KitError> {
    let file_error = |cause| KitError::File { action: "make kit in", path: directory.to_owned(), cause };
    create_private_dirs(directory).map_err(file_error)?;
    let mut entries = std::fs::read_dir(directory).map_err(file_error)?;
    if entries.next().is_some() {
        return Err(KitError::Plan(format!("{} is not empty: name a new directory", directory.display())));
    }
    // The nodes later write their data and renewed keys into it.
    proto_file::exclude_from_git(directory).map_err(file_error)
}

/// Writes a world-readable file, for certificates and settings.
fn write_public(path: &Path, contents: &[u8]) -> Result<(), KitError> {
    write(path, contents, 0o644)
}

fn write_private(path: &Path, contents: &[u8]) -> Result<(), KitError> {
    fill(path, proto_file::create_new(path), contents)
}

fn read(path: PathBuf) -> Result<Vec<u8>, KitError> {
    std::fs::read(&path).map_err(|cause| KitError::File { action: "read", path, cause })
}

fn write(path: &Path, contents: &[u8], mode: u32) -> Result<(), KitError> {
    fill(path, std::fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(path), contents)
}

fn fill(path: &Path, created: std::io::Result<std::fs::File>, contents: &[u8]) -> Result<(), KitError> {
    let written = created.and_then(|mut file| {
        file.write_all(contents)?;
        file.sync_all()
    });
    written.map_err(|cause| KitError::File { action: "write", path: path.to_owned(), cause })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_may_have_names_and_listen_on_every_address_then() {
        let plan = NodePlan::parse("id=1,client=holdfast-0.holdfast.svc:7100,peer=holdfast-0.holdfast.svc:7200").unwrap();
        let directory = tempfile::tempdir().unwrap();
        create(&directory.path().join("kit"), std::slice::from_ref(&plan)).unwrap();
        let config = Config::load(&directory.path().join("kit/node1/holdfast.toml"), std::iter::empty(), &[]).unwrap();
        assert_eq!((config.listen.client.as_str(), config.member().client_address), ("[::]:7100", plan.client.clone()));
        assert_eq!((config.listen.peer.as_str(), config.member().peer_address), ("[::]:7200", plan.peer.clone()));
        let at = |client: &str| check(&[NodePlan { client: client.to_owned(), ..plan.clone() }]);
        for wrong in ["holdfast", "holdfast:0", "hold fast:7100", "-a:7100", "a..b:7100", "10.0.0:7100", ":7100"] {
            assert!(at(wrong).is_err(), "{wrong}");
        }
        assert!(at("holdfast_node_1:7100").is_ok());
        for everywhere in ["0.0.0.0:7100", "[::]:7100"] {
            assert!(
                at(everywhere).unwrap_err().to_string().contains("is not an address that others can connect to"),
                "{everywhere}"
            );
        }
    }

    /// Every directory and file below, with its mode.
    fn modes(directory: &Path, found: &mut Vec<(PathBuf, u32)>) {
        use std::os::unix::fs::PermissionsExt;
        found.push((directory.to_owned(), std::fs::metadata(directory).unwrap().permissions().mode() & 0o777));
        let entries = std::fs::read_dir(directory).into_iter().flatten();
        entries.for_each(|entry| modes(&entry.unwrap().path(), found));
    }

    #[test]
    fn only_certificates_and_settings_of_a_kit_may_be_read_by_others_once_they_are_copied() {
        let top = tempfile::tempdir().unwrap();
        let plan = NodePlan::local(1, 7000);
        create(&top.path().join("with"), &plan).unwrap();
        create_without_keys(&top.path().join("without"), &plan).unwrap();
        let mut found = Vec::new();
        modes(&top.path().join("with"), &mut found);
        modes(&top.path().join("without"), &mut found);
        assert!(found.len() > 25, "{found:?}");
        for (path, mode) in found {
            let is_public = path.extension().is_some_and(|kind| kind == "pem" || kind == "toml");
            let most = if path.is_dir() {
                0o700
            } else if is_public {
                0o644
            } else {
                0o600
            };
            assert_eq!(mode & !most, 0, "{} has mode {mode:o}", path.display());
        }
    }

    #[test]
    fn nodes_without_keys_ask_for_the_code_beside_the_settings_of_the_command_line() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        let plan = NodePlan::local(2, 7000);
        create_without_keys(&kit, &plan).unwrap();
        add_node(&kit, &NodePlan { id: 3, ..plan[0].clone() }).unwrap();
        let code = std::fs::read_to_string(kit.join("setup-code")).unwrap();
        assert_eq!(code.len(), 32);
        for id in 1..=3 {
            let data = node_directory(&kit, id).join("data");
            assert!(setup_code::check(&data, &code).is_ok() && setup_code::check(&data, "").is_err(), "node {id}");
        }
    }

    #[test]
    fn a_kit_never_overwrites() {
        let directory = tempfile::tempdir().unwrap();
        let plan = NodePlan::local(1, 7000);
        create(&directory.path().join("kit"), &plan).unwrap();
        assert!(create(&directory.path().join("kit"), &plan).unwrap_err().to_string().contains("not empty"));
        add_node(&directory.path().join("kit"), &NodePlan { id: 2, ..plan[0].clone() }).unwrap();
        assert!(add_node(&directory.path().join("kit"), &NodePlan { id: 2, ..plan[0].clone() }).is_err());
    }
}
