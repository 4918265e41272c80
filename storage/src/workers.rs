//! Runs blocking disk work on worker threads, or on the single thread of a simulation.
//!
//! A simulation calls [`simulate`] once. Components opened on that thread afterwards register their work as steps, which the
//! simulation schedules. Work that would wait for another thread runs inline.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

/// Processes the queued work.
pub type Step = Box<dyn FnMut() + Send>;
/// Signals that work is queued. Dropped when no more will be.
pub type Wake = Box<dyn Fn() + Send + Sync>;
/// Registers a step, which then runs some time after each wake.
pub type Scheduler = Rc<dyn Fn(Step) -> Wake>;

/// Maximum helper threads across all calls of [`parallel_map`]. More than a small machine has cores, since most wait for the
/// disk.
const HELPERS_MAX: usize = 7;
/// The current number of helper threads.
static HELPERS: AtomicUsize = AtomicUsize::new(0);
/// The nice value of background threads. Under contention they get about a tenth of a request thread's CPU share.
pub(crate) const BACKGROUND_NICE: i32 = 10;

thread_local! {
    static SCHEDULER: RefCell<Option<Scheduler>> = const { RefCell::new(None) };
}

/// Enables simulation: components opened on this thread from now on spawn no threads.
pub fn simulate(scheduler: Scheduler) {
    SCHEDULER.with_borrow_mut(|current| *current = Some(scheduler));
}

/// Whether this thread runs a simulation.
#[must_use]
pub fn are_simulated() -> bool {
    SCHEDULER.with_borrow(Option::is_some)
}

/// Sets this thread's nice value. Higher values, up to 19, mean lower priority.
///
/// Does nothing outside Linux, because there the value would apply to the whole process.
pub fn lower_priority(nice: i32) {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::setpriority_process(None, nice)
    {
        tracing::debug!(%error, "the priority of a background thread could not be lowered");
    }
}

/// A permit for one helper thread, released on drop.
struct HelperPermit;

impl HelperPermit {
    fn try_acquire() -> Option<HelperPermit> {
        let increment = |count| (count < HELPERS_MAX).then_some(count + 1);
        HELPERS.try_update(Ordering::Relaxed, Ordering::Relaxed, increment).ok().map(|_| HelperPermit)
    }
}

impl Drop for HelperPermit {
    fn drop(&mut self) {
        HELPERS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Maps `work` over `jobs` and returns the results in order. Uses this thread and any available low-priority helpers.
pub(crate) fn parallel_map<J: Sync, T: Send>(jobs: &[J], work: impl Fn(&J) -> T + Sync) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let run_jobs = || {
        let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        indexes.map_while(|index| Some((index, work(jobs.get(index)?)))).collect::<Vec<_>>()
    };
    let help = |_permit: HelperPermit| {
        lower_priority(BACKGROUND_NICE);
        run_jobs()
    };
    let wanted = if are_simulated() { 0 } else { jobs.len().saturating_sub(1) };
    thread::scope(|scope| {
        let spawn = |_| {
            let permit = HelperPermit::try_acquire()?;
            thread::Builder::new().name("side-by-side".to_owned()).spawn_scoped(scope, move || help(permit)).ok()
        };
        let helpers: Vec<_> = (0..wanted).map_while(spawn).collect();
        let mut results = run_jobs();
        for helper in helpers {
            results.extend(helper.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
        }
        results.sort_unstable_by_key(|(index, _)| *index);
        results.into_iter().map(|(_, result)| result).collect()
    })
}

/// Registers a step with this thread's simulation. Returns `None` outside a simulation.
pub(crate) fn register_step(step: Step) -> Option<Wake> {
    let scheduler = SCHEDULER.with_borrow(Clone::clone);
    scheduler.map(|scheduler| scheduler(step))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::Barrier;
    use std::sync::atomic::AtomicU32;

    #[test]
    fn jobs_are_done_at_the_same_time_and_come_back_in_their_order() {
        let jobs: Vec<u32> = (0..100).collect();
        let first_three = Barrier::new(3);
        let doubled = parallel_map(&jobs, |job| {
            if *job < 3 {
                first_three.wait();
            }
            job * 2
        });
        assert_eq!(doubled, (0..200).step_by(2).collect::<Vec<_>>());
    }

    #[test]
    fn only_the_thread_that_enabled_simulation_is_simulated() {
        assert!(register_step(Box::new(|| ())).is_none());
        let steps = Arc::new(AtomicU32::new(0));
        let counted = steps.clone();
        let simulated = std::thread::spawn(move || {
            simulate(Rc::new(|step: Step| -> Wake {
                let step = parking_lot::Mutex::new(step);
                Box::new(move || (*step.lock())())
            }));
            let wake = register_step(Box::new(move || {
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
