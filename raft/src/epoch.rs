//! The epoch of a node's data. A restore starts a new epoch, and nodes with data from an older one must not take part.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

/// The current epoch of a node's data, or 0 if it has no data. Clones share the value.
#[derive(Clone, Debug, Default)]
pub struct Epoch(Arc<AtomicU32>);

impl Epoch {
    /// Creates a handle with the epoch of the existing data.
    #[must_use]
    pub fn new(epoch: u32) -> Epoch {
        Epoch(Arc::new(AtomicU32::new(epoch)))
    }

    /// Updates the epoch.
    pub fn set(&self, epoch: u32) {
        self.0.store(epoch, Ordering::Release);
    }

    /// The epoch, 0 where there is no data.
    #[must_use]
    pub fn get(&self) -> u32 {
        self.0.load(Ordering::Acquire)
    }

    /// Checks that a message from a peer at `remote` epoch may be accepted. A node without data is compatible with every epoch.
    ///
    /// # Errors
    /// If the epochs differ. The message is for the operator of the outdated node.
    pub fn check_peer(&self, sender: u64, remote: u32) -> Result<(), String> {
        let local = self.get();
        if local == 0 || remote == 0 || local == remote {
            return Ok(());
        }
        let (outdated, older, newer) =
            if remote < local { (format!("node {sender}"), remote, local) } else { ("this node".to_owned(), local, remote) };
        Err(format!(
            "{outdated} holds data of epoch {older}, but the cluster was restored since and is at epoch {newer}; move that \
             data aside and let the node join under a new node id"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_two_epochs_does_not_mix_and_who_has_none_belongs_everywhere() {
        let epoch = Epoch::new(2);
        for welcome in [0, 2] {
            epoch.check_peer(3, welcome).unwrap();
        }
        assert!(epoch.check_peer(3, 1).unwrap_err().starts_with("node 3 holds data of epoch 1"));
        assert!(epoch.check_peer(3, 4).unwrap_err().starts_with("this node holds data of epoch 2"));
        let empty = Epoch::default();
        empty.check_peer(3, 7).unwrap();
        empty.set(7);
        assert!(empty.check_peer(3, 6).is_err());
    }
}
