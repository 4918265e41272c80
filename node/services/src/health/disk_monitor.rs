//! What lies around the node and is looked at on a thread of its own, because a disk that hangs would keep whoever looks.

use super::{disk_space::Room, file_permissions};
use node_core::config::Config;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How often it is looked.
const LOOK: Duration = Duration::from_secs(5);

/// The pace at which the disk fills up is that of the last day …
const PACE_OF: Duration = Duration::from_secs(86_400);
/// … known after most of it: what a node writes in its first hours says little …
const PACE_MIN: Duration = Duration::from_secs(20 * 3600);
/// … from looks that lie so far apart.
const PACE_LOOK: Duration = Duration::from_secs(600);

/// What was seen, and when.
#[derive(Clone, Debug)]
pub(super) struct Around {
    pub(super) looked: Instant,
    /// Where the data lies.
    pub(super) room: Option<Room>,
    /// Days until it is full, where it fills up.
    pub(super) days_left: Option<f64>,
    /// Files of the node that every user of its machine may read.
    pub(super) exposed: Vec<PathBuf>,
}

/// Where to look, and what was seen last.
pub(super) struct Surroundings {
    data: PathBuf,
    private: Vec<PathBuf>,
    newest: Mutex<Around>,
    filling: Mutex<Filling>,
}

/// How fast the disk fills up.
#[derive(Default)]
struct Filling {
    /// When it was looked, and how many bytes were free, oldest first.
    looks: VecDeque<(Instant, u64)>,
}

impl Filling {
    /// Days until `free` bytes are used, by the pace of the last day.
    fn days_left(&mut self, now: Instant, free: u64) -> Option<f64> {
        if self.looks.back().is_none_or(|(last, _)| now.duration_since(*last) >= PACE_LOOK) {
            self.looks.push_back((now, free));
        }
        while self.looks.front().is_some_and(|(first, _)| now.duration_since(*first) > PACE_OF) {
            self.looks.pop_front();
        }
        let (since, before) = self.looks.front()?;
        let (elapsed, used) = (now.duration_since(*since), before.checked_sub(free).filter(|used| *used > 0)?);
        (elapsed >= PACE_MIN).then(|| free as f64 / used as f64 * elapsed.as_secs_f64() / 86_400.0)
    }
}

impl Surroundings {
    pub(super) fn of(config: &Config) -> Surroundings {
        let (data, private) = (config.node.data.clone(), file_permissions::private_paths(config));
        let newest = Mutex::new(look(&data, &private));
        Surroundings { data, private, newest, filling: Mutex::default() }
    }

    pub(super) fn newest(&self) -> Around {
        self.newest.lock().clone()
    }

    /// Looks again and again. A look that never ends leaves the last one standing, which gets old.
    pub(super) async fn keep_looking(self: Arc<Self>) {
        let mut next = tokio::time::interval(LOOK);
        next.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            next.tick().await;
            let own = Arc::clone(&self);
            if let Ok(mut looked) = raft::offload(move || look(&own.data, &own.private)).await {
                looked.days_left = looked.room.and_then(|room| self.filling.lock().days_left(looked.looked, room.free));
                *self.newest.lock() = looked;
            }
        }
    }
}

fn look(data: &Path, private: &[PathBuf]) -> Around {
    let exposed = private.iter().filter(|path| file_permissions::is_open_to_all(path)).cloned().collect();
    Around { looked: Instant::now(), room: Room::of(data).ok(), days_left: None, exposed }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_days_left_follow_from_the_pace_of_the_last_day() {
        let (mut filling, start) = (Filling::default(), Instant::now());
        let hours = |hours: u64| start + Duration::from_secs(hours * 3600);
        assert_eq!(filling.days_left(start, 100 << 30), None);
        assert_eq!(filling.days_left(start + Duration::from_secs(60), 1 << 30), None, "a minute tells nothing");
        assert_eq!(filling.days_left(hours(2), 99 << 30), None, "nor do the first hours");
        assert_eq!(filling.days_left(hours(24), 90 << 30), Some(9.0));
        assert_eq!(filling.days_left(hours(48), 95 << 30), None, "there is more room than a day ago");
    }
}
