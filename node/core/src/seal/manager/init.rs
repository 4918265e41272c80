//! Initializes a node: generates a new cluster's keys, or adopts another node's seal file. The caller presents the node's setup
//! code.

use super::{FIRST_START, Phase, SealManager, sealed_phase};
use crate::bootstrap::{self, Bootstrap};
use crate::engine::Barrier;
use crate::engine::barrier::new_token;
use crate::seal::new_seal::NewSeal;
use crate::seal::share_pool::Origin;
use crate::seal::store::seal_metadata;
use crate::seal::{PLAN_FILE, initial_state, setup_code};
use crate::status::Refused;
use node_domain::ids::ClusterId;
use proto::v1;
use raft::Member;
use std::collections::BTreeMap;
use std::path::Path;
use storage_crypto::entropy::random;
use storage_crypto::root_keyring::Keyring;
use storage_crypto::seal_file::SealFile;

/// Returns the name of an entry in the data directory that only an initialized node has.
pub(super) fn find_existing_data(data_dir: &Path) -> Option<&'static str> {
    ["wal", "journal", "identity.json"].into_iter().find(|name| data_dir.join(name).exists())
}

impl SealManager {
    /// Checks that the caller may initialize this node, and generates the id of the cluster.
    pub fn begin_init(&self, setup_code: &str, origin: Origin) -> Result<ClusterId, Refused> {
        self.attempts.lock().take(origin)?;
        self.check_uninitialized(&self.phase.lock())?;
        setup_code::check(&self.data_dir, setup_code)?;
        self.initial_members()?;
        Ok(random(&*self.platform.entropy))
    }

    /// Generates the keys of a new cluster, after [`begin_init`](SealManager::begin_init) has authorized it. Blocking.
    pub fn init(&self, cluster: ClusterId, new_seal: &NewSeal) -> Result<v1::InitResponse, Refused> {
        let mut phase = self.phase.lock();
        self.check_uninitialized(&phase)?;
        let members = self.initial_members()?;
        let entropy = &*self.platform.entropy;
        let keyring = Keyring::generate(entropy);
        let file = SealFile::create(&new_seal.key, &cluster, &keyring, 1, entropy);
        let file = file.map_err(|error| Refused::invalid_argument(error.to_string()))?;
        let identity_key = keyring.identity().duplicate();
        let barrier = Barrier::new(cluster, keyring, self.platform.entropy.clone());
        let token = new_token(entropy);
        let founding =
            initial_state(&barrier, &token, seal_metadata(&file)).map_err(|bad_name| Refused::internal(bad_name.to_string()))?;
        let bootstrap = Bootstrap { members, founding }.seal(&cluster, &identity_key, entropy);
        let written = self.write(bootstrap::FILE, &bootstrap).and_then(|()| self.write_seal(&file));
        written.map_err(|error| Refused::internal(format!("cannot write the seal of the new cluster: {error}")))?;
        setup_code::remove(&*self.platform.disk, &self.data_dir);
        let seal_file = file.to_json();
        tracing::info!(kind = %file.kind(), "generated the keys of a new cluster");
        *phase = sealed_phase(file);
        self.notify_sealed();
        Ok(v1::InitResponse {
            shares: new_seal.shares.iter().map(|share| String::clone(share)).collect(),
            key_file: String::clone(&new_seal.key_file),
            root_token: String::clone(&token),
            seal_file: seal_file.into(),
            cluster_id: cluster.to_vec().into(),
        })
    }

    /// Installs the seal file of an existing cluster. Blocking.
    pub fn adopt(&self, json: &[u8], setup_code: &str, origin: Origin) -> Result<(), Refused> {
        self.attempts.lock().take(origin)?;
        let mut phase = self.phase.lock();
        let file = SealFile::parse(json).map_err(|error| Refused::invalid_argument(format!("the seal file: {error}")))?;
        if let Phase::Sealed { file: current, .. } = &*phase
            && **current == file
        {
            return Ok(());
        }
        self.check_uninitialized(&phase)?;
        setup_code::check(&self.data_dir, setup_code)?;
        self.write_seal(&file).map_err(|error| Refused::internal(format!("cannot write the seal file: {error}")))?;
        setup_code::remove(&*self.platform.disk, &self.data_dir);
        *phase = sealed_phase(file);
        self.notify_sealed();
        Ok(())
    }

    fn check_uninitialized(&self, phase: &Phase) -> Result<(), Refused> {
        if !matches!(phase, Phase::Uninitialized) {
            let message = "this node belongs to a cluster already: it cannot be initialized again";
            return Err(Refused::failed_precondition(message));
        }
        match find_existing_data(&self.data_dir) {
            Some(name) => Err(Refused::failed_precondition(format!(
                "{name} exists, but the seal file (setting seal.file) is missing: put this node's seal file back"
            ))),
            None => Ok(()),
        }
    }

    fn initial_members(&self) -> Result<BTreeMap<u64, Member>, Refused> {
        let missing = |why: String| {
            Refused::failed_precondition(format!(
                "{PLAN_FILE} in the data directory: {why}: this file lists the members of the new cluster; `holdfastd kit \
                 --seal none` writes it"
            ))
        };
        let text = std::fs::read(self.data_dir.join(PLAN_FILE)).map_err(|error| missing(error.to_string()))?;
        let members: BTreeMap<u64, Member> = serde_json::from_slice(&text).map_err(|error| missing(error.to_string()))?;
        if members.contains_key(&self.node) {
            Ok(members)
        } else {
            Err(missing(format!("node {} is not listed in it", self.node)))
        }
    }

    /// Writes the marker first, because the node belongs to the cluster as soon as the seal file exists.
    fn write_seal(&self, file: &SealFile) -> std::io::Result<()> {
        self.write(FIRST_START, b"")?;
        storage::disk::replace(&*self.platform.disk, &self.seal_path, &file.to_json())
    }

    fn write(&self, name: &str, contents: &[u8]) -> std::io::Result<()> {
        self.platform.disk.create_dir_all(&self.data_dir)?;
        storage::disk::replace(&*self.platform.disk, &self.data_dir.join(name), contents)
    }
}
