//! Exponential back-off.

use std::time::Duration;

/// Delays that double up to a maximum. Declare one as a constant, and assign the constant again to start over.
#[derive(Clone, Debug)]
pub struct Backoff {
    first_ms: u64,
    max_ms: u64,
    random: Option<fn() -> u8>,
    retries: u32,
}

impl Backoff {
    /// Starts at `first_ms` and never exceeds `max_ms`.
    #[must_use]
    pub const fn from_millis(first_ms: u64, max_ms: u64) -> Backoff {
        Backoff { first_ms, max_ms, random: None, retries: 0 }
    }

    /// Shortens each delay by up to half, so that many clients do not retry in step.
    #[must_use]
    pub const fn with_jitter(self, random: fn() -> u8) -> Backoff {
        Backoff { random: Some(random), ..self }
    }

    /// The longest delay.
    #[must_use]
    pub const fn max(&self) -> Duration {
        Duration::from_millis(self.max_ms)
    }

    /// The delay after this many earlier retries. The replicated state depends on the results without jitter: never change them.
    #[must_use]
    pub fn delay_ms(&self, retries: u32) -> u64 {
        let full = self.first_ms.saturating_mul(2_u64.saturating_pow(retries)).min(self.max_ms);
        full - self.random.map_or(0, |random| full.saturating_mul(random().into()) / 510)
    }

    /// Like [`delay_ms`](Backoff::delay_ms), as a `Duration`.
    #[must_use]
    pub fn delay(&self, retries: u32) -> Duration {
        Duration::from_millis(self.delay_ms(retries))
    }

    /// Counts a retry and returns the delay before it.
    pub fn next_delay(&mut self) -> Duration {
        self.retries = self.retries.saturating_add(1);
        self.delay(self.retries - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_maximum_and_jitter_takes_at_most_half() {
        let mut backoff = Backoff::from_millis(100, 500);
        assert_eq!([(); 5].map(|()| backoff.next_delay().as_millis()), [100, 200, 400, 500, 500]);
        assert_eq!(backoff.clone().with_jitter(|| 0).delay_ms(u32::MAX), 500);
        assert_eq!(backoff.with_jitter(|| 255).delay_ms(u32::MAX), 250);
    }
}
