//! Turns at servers outside the cluster that nodes ask while somebody waits to be let in.
//!
//! Strangers cause such questions. So each server is asked a few at once, and one that does not answer holds up nobody who logs in by another.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The turns at each server, by its name.
pub(super) struct Turns {
    /// How many questions one server is asked at once.
    most: usize,
    /// Those at servers that are being asked.
    taken: Mutex<HashMap<String, Arc<Semaphore>>>,
}

impl Turns {
    pub(super) fn new(most: usize) -> Turns {
        Turns { most, taken: Mutex::default() }
    }

    pub(super) fn at(&self, server: &str) -> Arc<Semaphore> {
        let mut taken = self.taken.lock();
        taken.retain(|_, turns| Arc::strong_count(turns) > 1);
        taken.entry(server.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(self.most))).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_server_has_turns_of_its_own_for_as_long_as_it_is_asked() {
        let turns = Turns::new(2);
        let away = turns.at("away");
        let _all = away.try_acquire_many(2).unwrap();
        assert!(turns.at("away").try_acquire().is_err() && turns.at("other").try_acquire().is_ok());
        turns.at("third");
        assert_eq!(turns.taken.lock().len(), 2, "a server that is asked nothing is forgotten");
    }
}
