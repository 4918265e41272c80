//! The first keys of a node that has none: made here, or taken from another node. The caller shows the node's setup code.

use super::{FIRST_START, Phase, SealDesk, sealed};
use crate::bootstrap::{self, Bootstrap};
use crate::engine::Sealing;
use crate::engine::barrier::new_token;
use crate::seal::new_seal::NewSeal;
use crate::seal::share_pool::Origin;
use crate::seal::store::about;
use crate::seal::{PLAN_FILE, initial_state, setup_code};
use crate::status::Refused;
use node_domain::ids::ClusterId;
use proto::v1;
use raft::Member;
use std::collections::BTreeMap;
use std::path::Path;
use storage_crypto::entropy::random;
use storage_crypto::root_keyring::Ring;
use storage_crypto::seal_file::SealFile;

/// What is in a data directory only where the node had keys.
pub(super) fn trace_of_keys(data: &Path) -> Option<&'static str> {
    ["wal", "journal", "identity.json"].into_iter().find(|name| data.join(name).exists())
}

impl SealDesk {
    /// Checks that the caller may initialize this node, and generates the id of the cluster.
    pub fn begin_init(&self, setup_code: &str, origin: Origin) -> Result<ClusterId, Refused> {
        self.attempts.lock().take(origin)?;
        self.check_uninitialized(&self.phase.lock())?;
        setup_code::check(&self.data, setup_code)?;
        self.plan()?;
        Ok(random(&*self.ambient.entropy))
    }

    /// Makes the keys of a new cluster, which [`begin_init`](SealDesk::begin_init) has allowed. Blocking.
    pub fn init(&self, cluster: ClusterId, made: &NewSeal) -> Result<v1::InitResponse, Refused> {
        let mut phase = self.phase.lock();
        self.check_uninitialized(&phase)?;
        let members = self.plan()?;
        let entropy = &*self.ambient.entropy;
        let ring = Ring::generate(entropy);
        let file = SealFile::create(&made.key, &cluster, &ring, 1, entropy);
        let file = file.map_err(|error| Refused::invalid_argument(error.to_string()))?;
        let identity_key = ring.identity().duplicate();
        let sealing = Sealing::new(cluster, ring, self.ambient.entropy.clone());
        let token = new_token(entropy);
        let founding = founding(&sealing, &token, about(&file)).map_err(|bad| Refused::internal(bad.to_string()))?;
        let bootstrap = Bootstrap { members, founding }.seal(&cluster, &identity_key, entropy);
        let written = self.write(bootstrap::FILE, &bootstrap).and_then(|()| self.write_seal(&file));
        written.map_err(|error| Refused::internal(format!("cannot write the seal of the new cluster: {error}")))?;
        setup_code::use_up(&*self.ambient.disk, &self.data);
        let seal_file = file.to_json();
        tracing::info!(kind = %file.kind(), "generated the keys of a new cluster");
        *phase = sealed(file);
        self.is_sealed_now();
        Ok(v1::InitResponse {
            shares: made.shares.iter().map(|share| String::clone(share)).collect(),
            key_file: String::clone(&made.key_file),
            root_token: String::clone(&token),
            seal_file: seal_file.into(),
            cluster_id: cluster.to_vec().into(),
        })
    }

    /// Takes the seal file of a cluster. Blocking.
    pub fn adopt(&self, json: &[u8], setup_code: &str, origin: Origin) -> Result<(), Refused> {
        self.attempts.lock().take(origin)?;
        let mut phase = self.phase.lock();
        let file = SealFile::parse(json).map_err(|error| Refused::invalid_argument(format!("the seal file: {error}")))?;
        if let Phase::Sealed { file: held, .. } = &*phase
            && **held == file
        {
            return Ok(());
        }
        self.check_uninitialized(&phase)?;
        setup_code::check(&self.data, setup_code)?;
        self.write_seal(&file).map_err(|error| Refused::internal(format!("cannot write the seal file: {error}")))?;
        setup_code::use_up(&*self.ambient.disk, &self.data);
        *phase = sealed(file);
        self.is_sealed_now();
        Ok(())
    }

    fn check_uninitialized(&self, phase: &Phase) -> Result<(), Refused> {
        if !matches!(phase, Phase::Uninitialized) {
            let words = "this node belongs to a cluster already: it cannot be initialized again";
            return Err(Refused::failed_precondition(words));
        }
        match trace_of_keys(&self.data) {
            Some(name) => Err(Refused::failed_precondition(format!(
                "{name} exists, but the seal file (setting seal.file) is missing: put this node's seal file back"
            ))),
            None => Ok(()),
        }
    }

    fn plan(&self) -> Result<BTreeMap<u64, Member>, Refused> {
        let missing = |why: String| {
            Refused::failed_precondition(format!(
                "{PLAN_FILE} in the data directory: {why}: this file lists the members of the new cluster; `holdfastd kit \
                 --seal none` writes it"
            ))
        };
        let text = std::fs::read(self.data.join(PLAN_FILE)).map_err(|error| missing(error.to_string()))?;
        let members: BTreeMap<u64, Member> = serde_json::from_slice(&text).map_err(|error| missing(error.to_string()))?;
        if members.contains_key(&self.node) {
            Ok(members)
        } else {
            Err(missing(format!("node {} is not listed in it", self.node)))
        }
    }

    /// The marker first, the seal file last: with it the node belongs to the cluster.
    fn write_seal(&self, file: &SealFile) -> std::io::Result<()> {
        self.write(FIRST_START, b"")?;
        storage::disk::replace(&*self.ambient.disk, &self.seal_path, &file.to_json())
    }

    fn write(&self, name: &str, contents: &[u8]) -> std::io::Result<()> {
        self.ambient.disk.create_dir_all(&self.data)?;
        storage::disk::replace(&*self.ambient.disk, &self.data.join(name), contents)
    }
}
