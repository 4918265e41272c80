//! Reads what earlier releases left in a backup location.
//!
//! Release 0.4.0 kept the owner in one object, `timelines/CLUSTER/owner`, which it replaced at each renewal. Later releases up to
//! 0.6.0 overwrote it with a marker that has an endless lease.

use crate::owner::Owner;
use crate::signed;
use crate::store::OwnerObjects;

const SINGLE_OWNER_CONTEXT: &[u8] = b"holdfast/v1/backup owner\n";
const MARKER_RENEW_EVERY_MS: u64 = u64::MAX;

/// The owner in the single object, if that is intact, by this signer, and no marker.
pub(super) fn single_owner(seen: &OwnerObjects, cluster: &str, signer: &str) -> Option<Owner> {
    let owner = signed::parse::<Owner>(seen.single.as_deref()?, SINGLE_OWNER_CONTEXT, |owner| owner.signer.as_str());
    owner.filter(|owner| owner.cluster == cluster && owner.signer == signer && owner.renew_every_ms != MARKER_RENEW_EVERY_MS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::owner::Liveness;
    use crate::store::Store;
    use storage_crypto::{Key, Signer};

    #[tokio::test]
    async fn the_last_writer_is_the_owner_whichever_release_it_ran() {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::directory(directory.path()).unwrap();
        let signer = Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", b"");
        let key = signer.public().to_string();
        let owner = |node| Owner { cluster: "07".into(), signer: key.clone(), node, ..Owner::default() };
        let path = directory.path().join("timelines/07/owner");
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        let put_single = |owner: Owner| std::fs::write(&path, signed::sign(&owner, SINGLE_OWNER_CONTEXT, &signer)).unwrap();
        for node in 0..7 {
            match node {
                0 | 2 | 4 => put_single(owner(node)),
                _ => store.put_owner(&owner(node), &signer).await.unwrap(),
            }
            assert_eq!(store.owner("07", &key).await.unwrap(), Some(owner(node)));
        }
        put_single(Owner { renew_every_ms: MARKER_RENEW_EVERY_MS, ..owner(7) });
        store.append_owner_record("07", b"damaged".to_vec()).await.unwrap();
        assert_eq!(store.owner("07", &key).await.unwrap().unwrap().node, 6);
        std::fs::remove_dir_all(directory.path().join("continuous")).unwrap();
        assert_eq!(store.liveness("07", &key).await.unwrap(), Liveness::Gone(None));
    }
}
