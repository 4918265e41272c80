//! Computes when a rotation is due. Calendar and time zone data differ between builds, so they are kept out of the state machine:
//! only the leader acts on them, and the journal records the result.

use croner::Cron;
use jiff::civil::Time;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan, ZonedDateTime};
use node_domain::Rejection;
use node_domain::areas::posture::ExpirySettings;
use node_domain::ids::{Stamp, Times};
use node_domain::rotation::{EnvironmentRotations, Schedule, When, Window};
use node_domain::secret::{Secret, Version};

const DAY_US: u64 = 24 * 60 * 60 * 1_000_000;
/// The minimum time before a due rotation is overdue, however short its interval.
const LATE_MS_MIN: u64 = 60_000;

/// A parsed rotation schedule.
pub struct Calendar {
    when: When,
    window: Option<Window>,
    zone: TimeZone,
    cron: Option<Cron>,
}

impl Calendar {
    /// Parses a schedule.
    ///
    /// # Errors
    /// If its cron expression is invalid, or its time zone is unknown on this node.
    pub fn new(schedule: &Schedule) -> Result<Calendar, Rejection> {
        let name = &schedule.time_zone;
        let zone = if name.is_empty() { Ok(TimeZone::UTC) } else { TimeZone::get(name) };
        let zone = zone.map_err(|_| {
            Rejection::invalid("the time zone is not known on this node: use a name such as Europe/Berlin, and install tzdata")
        })?;
        let cron = match &schedule.when {
            When::Cron(text) => Some(parse_cron(text)?),
            _ => None,
        };
        Ok(Calendar { when: schedule.when.clone(), window: schedule.window, zone, cron })
    }

    /// Rejects a cron expression that matches no date. [`Calendar::new`] accepts one, so that a stored schedule still rotates on
    /// request.
    pub(crate) fn check_occurs(&self) -> Result<(), Rejection> {
        // An expression has no year, so the start of the search makes no difference.
        if self.cron.is_some() && self.due_after(Stamp(0)).is_none() {
            return Err(Rejection::invalid(
                "the cron expression never matches, because its months have no such day: write L for the last day of a month",
            ));
        }
        Ok(())
    }

    /// Returns when a secret's next scheduled rotation is due. `None` if never, or if it has no value.
    pub fn next_due(&self, rotation: &EnvironmentRotations, expiry: &ExpirySettings, secret: &Secret) -> Option<Stamp> {
        let newest = secret.live()?;
        let for_newest = |(version, at): &(u64, Stamp)| (*version == newest.number).then_some(*at);
        let date = expiry.schedule_date_of(secret, newest);
        let due = self.version_due(newest, date, rotation.first_reads.get(&secret.id).and_then(for_newest))?;
        let cancelled_at = rotation.cancelled.get(&secret.id).and_then(for_newest);
        // A cancellation postpones the rotation only if it was already due.
        cancelled_at.filter(|cancelled_at| due <= *cancelled_at).map_or(Some(due), |cancelled_at| self.due_after(cancelled_at))
    }

    /// Returns when a rotation due at `due` becomes overdue: when the next one would be due, and after a day at the latest.
    pub fn late_from(&self, due: Stamp) -> Stamp {
        let latest = due.plus_ms(node_domain::limits::LATE_MS);
        self.due_after(due).map_or(latest, |next| self.earliest_start(next).clamp(due.plus_ms(LATE_MS_MIN), latest))
    }

    /// Returns the next due time after a rotation or cancellation at `since`.
    fn due_after(&self, since: Stamp) -> Option<Stamp> {
        match &self.when {
            When::Never => None,
            When::Every(ms) => Some(since.plus_ms(*ms)),
            When::Monthly => to_stamp(&self.local(since)?.checked_add(1.month()).ok()?),
            When::Cron(_) => to_stamp(&self.cron.as_ref()?.find_next_occurrence(&self.local(since)?, false).ok()?),
            // Neither is relative to the last rotation, so a cancellation postpones them by a day.
            When::BeforeExpiry(_) | When::AfterRead(_) => Some(Stamp(since.0 + DAY_US)),
        }
    }

    /// Returns a version's due time from its age, expiry date or first read, ignoring cancellations.
    fn version_due(&self, version: &Version, date: Option<Stamp>, first_read: Option<Stamp>) -> Option<Stamp> {
        let since = version.in_use_since();
        match &self.when {
            When::Never | When::Every(_) | When::Monthly | When::Cron(_) => self.due_after(since),
            When::BeforeExpiry(days) => {
                let expires = date?.0;
                // Waits at least half the lifetime. Otherwise every short-lived version would be due immediately.
                let half = since.0 + expires.saturating_sub(since.0) / 2;
                Some(Stamp(expires.saturating_sub(u64::from(*days) * DAY_US).max(half)))
            }
            When::AfterRead(ms) => first_read.map(|read| read.plus_ms(*ms)),
        }
    }

    /// The first moment from `at` on at which a rotation may begin.
    pub fn earliest_start(&self, at: Stamp) -> Stamp {
        let Some(window) = self.window else { return at };
        self.next_opening(window, at).unwrap_or(at)
    }

    /// Returns the log time at which the window opens, if it is closed now. The window itself is in wall-clock time.
    pub(super) fn closed_until(&self, times: Times) -> Option<Stamp> {
        let opens = self.earliest_start(times.clock.as_stamp()).as_clock_time();
        (opens > times.clock).then(|| times.log_time_at(opens))
    }

    fn next_opening(&self, window: Window, at: Stamp) -> Option<Stamp> {
        let now = self.local(at)?;
        let minute = |minute: u16| Time::new(i8::try_from(minute / 60).ok()?, i8::try_from(minute % 60).ok()?, 0, 0).ok();
        let from = minute(window.from)?;
        let to = minute(window.to)?;
        // The window that began yesterday may be open still.
        for ahead in -1..=7 {
            let day = now.date().checked_add(i64::from(ahead).days()).ok()?;
            let bit = day.weekday().to_monday_zero_offset();
            if window.days & (1 << bit) == 0 {
                continue;
            }
            let last = if to <= from { day.tomorrow().ok()? } else { day };
            let opens = day.to_datetime(from);
            let closes = last.to_datetime(to);
            let opens = opens.to_zoned_datetime(self.zone.clone()).ok()?;
            let closes = closes.to_zoned_datetime(self.zone.clone()).ok()?;
            if now < closes {
                return Some(to_stamp(&opens)?.max(at));
            }
        }
        None
    }

    fn local(&self, at: Stamp) -> Option<ZonedDateTime> {
        Some(to_timestamp(at)?.to_zoned_datetime(self.zone.clone()))
    }
}

fn parse_cron(text: &str) -> Result<Cron, Rejection> {
    let message = "a cron expression needs five fields (minute, hour, day, month, day of the week), such as `0 3 * * 1`";
    super::cron::parse(text).ok_or_else(|| Rejection::invalid(message))
}

/// Converts a stamp to a `jiff` timestamp.
pub(super) fn to_timestamp(at: Stamp) -> Option<Timestamp> {
    Timestamp::from_microsecond(i64::try_from(at.0).ok()?).ok()
}

fn to_stamp(time: &ZonedDateTime) -> Option<Stamp> {
    u64::try_from(time.timestamp().as_microsecond()).ok().map(Stamp)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use node_domain::ids::{PrincipalName, Revision, SecretPath};
    use node_domain::rotation::{Generator, Strategy, Target};
    use node_domain::sealed::SealRef;
    use node_domain::secret::VersionState;

    fn at(text: &str) -> Stamp {
        Stamp(text.parse::<Timestamp>().unwrap().as_microsecond().unsigned_abs())
    }

    /// The first version of a schedule for the secret `a`.
    pub(in crate::rotation) fn schedule(when: When, window: Option<Window>) -> Schedule {
        Schedule {
            target: Target::Secret(SecretPath::parse("a").unwrap()),
            when,
            time_zone: "Europe/Berlin".into(),
            window,
            strategy: Strategy::Graceful,
            grace_ms_min: 0,
            grace_ms_max: 0,
            outside: None,
            generator: Generator::default(),
            version: 1,
            updated: Stamp(0),
            updated_by: PrincipalName::parse("ana").unwrap(),
        }
    }

    fn calendar(when: When, window: Option<Window>) -> Calendar {
        Calendar::new(&schedule(when, window)).unwrap()
    }

    #[test]
    fn a_change_that_failed_is_tried_again_within_its_window() {
        let nights = Some(Window { days: 0x7F, from: 22 * 60, to: 4 * 60 });
        let noon = at("2026-01-05T12:00:00+01:00");
        assert_eq!(calendar(When::Monthly, None).earliest_start(noon), noon);
        assert_eq!(calendar(When::Monthly, nights).earliest_start(noon), at("2026-01-05T22:00:00+01:00"));
    }

    fn due(when: When, made: &str, expires: Option<&str>) -> Option<Stamp> {
        let version = Version {
            number: 1,
            state: VersionState::Live,
            created: at(made),
            created_by: PrincipalName::parse("ana").unwrap(),
            expires: expires.map(at).into(),
            seal: SealRef { key_version: 1, value_id: [0; 16], digest: [0; 32], size_bytes: 1, structured: false },
            reuse: Default::default(),
            index: Revision(1),
        };
        calendar(when, None).version_due(&version, version.expires.get(), None)
    }

    #[test]
    fn a_secret_is_due_by_the_calendar_of_its_time_zone() {
        let made = "2026-01-31T23:30:00Z";
        assert_eq!(due(When::Never, made, None), None);
        assert_eq!(due(When::Every(60_000), made, None), Some(at("2026-01-31T23:31:00Z")));
        // In Berlin it is February already.
        assert_eq!(due(When::Monthly, made, None), Some(at("2026-02-28T23:30:00Z")));
        let monday = || When::Cron("0 3 * * 1".into());
        assert_eq!(due(monday(), made, None), Some(at("2026-02-02T02:00:00Z")));
        assert_eq!(due(monday(), "2026-03-28T12:00:00Z", None), Some(at("2026-03-30T01:00:00Z")), "the clocks went forward");
    }

    #[test]
    fn a_version_that_lasts_for_less_than_the_days_before_its_end_is_due_halfway() {
        let before = |days| due(When::BeforeExpiry(days), "2026-01-01T00:00:00Z", Some("2026-03-02T00:00:00Z"));
        assert_eq!(before(10), Some(at("2026-02-20T00:00:00Z")));
        assert_eq!(before(90), Some(at("2026-01-31T00:00:00Z")));
        assert_eq!(due(When::BeforeExpiry(10), "2026-01-01T00:00:00Z", None), None);
    }

    #[test]
    fn a_kept_value_is_due_at_the_next_occurrence_of_its_schedule() {
        let next = |when, since: &str| calendar(when, None).due_after(at(since));
        let kept = "2026-03-01T12:00:00Z";
        assert_eq!(next(When::Every(60_000), kept), Some(at("2026-03-01T12:01:00Z")));
        assert_eq!(next(When::Cron("0 3 * * 1".into()), kept), Some(at("2026-03-02T02:00:00Z")));
        for when in [When::BeforeExpiry(30), When::AfterRead(0)] {
            assert_eq!(next(when, kept), Some(at("2026-03-02T12:00:00Z")));
        }
    }

    #[test]
    fn a_window_over_midnight_belongs_to_the_day_on_which_it_begins() {
        // Saturdays from 22 to 4.
        let calendar = calendar(When::Never, Some(Window { days: 1 << 5, from: 22 * 60, to: 4 * 60 }));
        let opening = |text: &str| calendar.earliest_start(at(text));
        assert_eq!(opening("2026-01-01T12:00:00Z"), at("2026-01-03T21:00:00Z"), "Thursday");
        assert_eq!(opening("2026-01-03T22:30:00Z"), at("2026-01-03T22:30:00Z"), "it is open");
        assert_eq!(opening("2026-01-04T02:59:00Z"), at("2026-01-04T02:59:00Z"), "on Sunday still");
        assert_eq!(opening("2026-01-04T03:00:00Z"), at("2026-01-10T21:00:00Z"));
        let closed_until = |log: &str, clock: &str| calendar.closed_until(Times { log: at(log), ..Times::at(at(clock)) });
        assert_eq!(closed_until("2026-01-06T12:00:00Z", "2026-01-03T22:30:00Z"), None, "the clock decides, not log time");
        assert_eq!(closed_until("2026-01-03T22:00:00Z", "2026-01-03T17:00:00Z"), Some(at("2026-01-04T01:00:00Z")));
    }
}
