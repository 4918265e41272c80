//! Who does the work that waits for a disk: threads of its own, or, in a simulation, the one thread that there is.
//!
//! A simulation says once for its thread that there are no others ([`simulate`]). What is opened on that thread from then on hands its
//! work over in steps, and the simulation decides when each is taken; what would wait for another thread does the work itself.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Works off what is queued.
pub type Step = Box<dyn FnMut() + Send>;
/// Says that something is queued. Dropped when nothing will be queued any more.
pub type Wake = Box<dyn Fn() + Send + Sync>;
/// Takes a step over, to be taken some time after each wake.
pub type Drive = Rc<dyn Fn(Step) -> Wake>;

/// Threads that help with [`side_by_side`], for all its callers together. More than a small machine has cores: most wait for the disk.
const HELPERS_MAX: usize = 7;
/// How many of them there are.
static HELPERS: AtomicUsize = AtomicUsize::new(0);
/// About a tenth of what a thread gets that answers requests, when there is too much to do for all.
pub(crate) const BACKGROUND: i32 = 10;

thread_local! {
    static DRIVE: RefCell<Option<Drive>> = const { RefCell::new(None) };
}

/// From now on there are no other threads for what this one opens.
pub fn simulate(drive: Drive) {
    DRIVE.with_borrow_mut(|own| *own = Some(drive));
}

/// Whether this thread is the only one there is.
#[must_use]
pub fn are_simulated() -> bool {
    DRIVE.with_borrow(Option::is_some)
}

/// From now on the work of this thread waits while others have some: the more so, the higher `by` is, 19 at most.
pub fn give_way(by: i32) {
    if let Err(error) = rustix::process::setpriority_process(None, by) {
        tracing::debug!(%error, "the priority of a background thread could not be lowered");
    }
}

/// A place among the helpers, until it is dropped.
struct Helper;

impl Helper {
    fn take() -> Option<Helper> {
        let one_more = |count| (count < HELPERS_MAX).then_some(count + 1);
        HELPERS.fetch_update(Ordering::Relaxed, Ordering::Relaxed, one_more).ok().map(|_| Helper)
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        HELPERS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// What `work` makes of each job, in their order. Threads that give way to all others help this one, as many as can be had.
pub(crate) fn side_by_side<J: Sync, T: Send>(jobs: &[J], work: impl Fn(&J) -> T + Sync) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let share = || {
        let places = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        places.map_while(|at| Some((at, work(jobs.get(at)?)))).collect::<Vec<_>>()
    };
    let help = |_place: Helper| {
        give_way(BACKGROUND);
        share()
    };
    let wanted = if are_simulated() { 0 } else { jobs.len().saturating_sub(1) };
    thread::scope(|scope| {
        let spawn = |_| {
            let place = Helper::take()?;
            thread::Builder::new().name("side-by-side".to_owned()).spawn_scoped(scope, move || help(place)).ok()
        };
        let helpers: Vec<_> = (0..wanted).map_while(spawn).collect();
        let mut done = share();
        for helper in helpers {
            done.extend(helper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        done.sort_unstable_by_key(|(at, _)| *at);
        done.into_iter().map(|(_, made)| made).collect()
    })
}

/// Hands a step over to the simulation of this thread; none where there are other threads.
pub(crate) fn drive(step: Step) -> Option<Wake> {
    let drive = DRIVE.with_borrow(Clone::clone);
    drive.map(|drive| drive(step))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::Barrier;
    use std::sync::atomic::AtomicU32;

    #[test]
    fn jobs_are_done_at_the_same_time_and_come_back_in_their_order() {
        let (jobs, first_three): (Vec<u32>, _) = ((0..100).collect(), Barrier::new(3));
        let doubled = side_by_side(&jobs, |job| {
            if *job < 3 {
                first_three.wait();
            }
            job * 2
        });
        assert_eq!(doubled, (0..200).step_by(2).collect::<Vec<_>>());
    }

    #[test]
    fn only_the_thread_that_said_so_is_simulated() {
        assert!(drive(Box::new(|| ())).is_none());
        let steps = Arc::new(AtomicU32::new(0));
        let counted = steps.clone();
        let simulated = std::thread::spawn(move || {
            simulate(Rc::new(|step: Step| -> Wake {
                let step = parking_lot::Mutex::new(step);
                Box::new(move || (*step.lock())())
            }));
            let wake = drive(Box::new(move || {
                counted.fetch_add(1, Ordering::Relaxed);
            }));
            wake.expect("this thread is simulated")();
            are_simulated()
        });
        assert!(simulated.join().unwrap());
        assert_eq!(steps.load(Ordering::Relaxed), 1);
        assert!(!are_simulated());
    }
}
