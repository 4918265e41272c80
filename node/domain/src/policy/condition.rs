//! Rule conditions: client address, time window, MFA and token age.

use crate::ids::{ClockTime, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use core::net::IpAddr;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::fmt;

const MINUTES_A_DAY: u16 = 24 * 60;
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
/// Bit 0 is Monday.
const EVERY_DAY: u8 = 0b111_1111;

/// The conditions that must all hold for a rule to apply. A rule without any always applies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Conditions {
    /// The networks that the caller's address must be in; empty for any.
    pub addresses: Vec<IpNet>,
    /// The time window in which the rule applies.
    pub hours: Option<Hours>,
    /// Whether the login must have used a second factor.
    pub mfa: bool,
    /// The maximum age of the token. A child token is usually as old as its login.
    pub token_age_ms_max: Option<u64>,
}

/// The request attributes that conditions are evaluated against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConditionContext {
    /// The client address, if known.
    pub address: Option<IpAddr>,
    /// The leader's log time.
    pub now: Stamp,
    /// The time of day, for rules that apply during certain hours.
    pub clock: ClockTime,
    /// Whether the token's login used a second factor.
    pub mfa: bool,
    /// When the token was created or, for a child token, its login.
    pub token_created: Stamp,
}

/// The first condition of a rule that does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnmetCondition {
    /// The address is outside the rule's networks.
    Address(IpAddr),
    /// The address is unknown, so an allow rule does not apply.
    AddressUnknown,
    /// The time is outside the hours of the rule.
    Hours(Hours, ClockTime),
    /// The login used no second factor.
    Mfa,
    /// The token is too old.
    TokenAge {
        /// How old it is.
        age_ms: u64,
        /// How old it may be.
        age_ms_max: u64,
    },
}

impl Conditions {
    /// Whether there are no conditions, so that the rule always applies.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.hours.is_none() && !self.mfa && self.token_age_ms_max.is_none()
    }

    /// Returns the first condition that does not hold.
    ///
    /// Address conditions fail closed: for an unknown address, they hold in a deny rule and not in an allow rule.
    #[must_use]
    pub fn unmet(&self, deny: bool, context: &ConditionContext) -> Option<UnmetCondition> {
        if !self.addresses.is_empty() {
            match context.address {
                None if !deny => return Some(UnmetCondition::AddressUnknown),
                Some(address) if !self.addresses.iter().any(|network| network.contains(&address)) => {
                    return Some(UnmetCondition::Address(address));
                }
                _ => {}
            }
        }
        if let Some(hours) = self.hours.filter(|hours| !hours.contains(context.clock)) {
            return Some(UnmetCondition::Hours(hours, context.clock));
        }
        if self.mfa && !context.mfa {
            return Some(UnmetCondition::Mfa);
        }
        let age_ms = context.now.0.saturating_sub(context.token_created.0) / 1000;
        let age_ms_max = self.token_age_ms_max.filter(|max| age_ms > *max)?;
        Some(UnmetCondition::TokenAge { age_ms, age_ms_max })
    }

    /// Validates the conditions, which may come from another node.
    ///
    /// # Errors
    /// If one is invalid. The error names it.
    pub fn check(&self) -> Result<(), Rejection> {
        if self.addresses.len() > limits::RULE_NETWORKS_MAX {
            let found = self.addresses.len();
            let max = limits::RULE_NETWORKS_MAX;
            return Err(Rejection::invalid(format!("a rule can have at most {max} networks, not {found}")));
        }
        if self.token_age_ms_max == Some(0) {
            return Err(Rejection::invalid("a maximum token age of 0 matches no token: omit it, or give a larger one"));
        }
        self.hours.map_or(Ok(()), Hours::check)
    }

    /// Their approximate size in the log, in bytes.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        16 + self.addresses.len() * 20
    }
}

/// Formats them for display: `mfa, address in 10.0.0.0/8, hours mon-fri/08:00-18:00 UTC, token at most 3600 s old`.
impl fmt::Display for Conditions {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.mfa {
            parts.push("mfa".to_owned());
        }
        if !self.addresses.is_empty() {
            let networks: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
            parts.push(format!("address in {}", networks.join(" or ")));
        }
        parts.extend(self.hours.map(|hours| format!("hours {hours} UTC")));
        parts.extend(self.token_age_ms_max.map(|max| format!("token at most {} s old", max.div_ceil(1000))));
        formatter.write_str(&parts.join(", "))
    }
}

impl fmt::Display for UnmetCondition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnmetCondition::Address(address) => write!(formatter, "the address {address} is not in the rule's networks"),
            UnmetCondition::AddressUnknown => formatter.write_str("the address of the caller is not known"),
            UnmetCondition::Hours(hours, at) => write!(formatter, "{} is outside {hours} UTC", format_time(*at)),
            UnmetCondition::Mfa => formatter.write_str("the login did not use a second factor"),
            UnmetCondition::TokenAge { age_ms, age_ms_max } => {
                write!(
                    formatter,
                    "the token is {} s old, and the rule allows at most {} s",
                    age_ms / 1000,
                    age_ms_max.div_ceil(1000)
                )
            }
        }
    }
}

/// Formats the weekday and time in UTC: `mon 08:00`.
fn format_time(time: ClockTime) -> String {
    let (day, minute) = day_and_minute(time);
    format!("{} {:02}:{:02}", DAYS[day], minute / 60, minute % 60)
}

/// Day of the week, Monday first, and minute of the day, UTC.
fn day_and_minute(time: ClockTime) -> (usize, u16) {
    let minutes = time.0 / 60_000_000;
    // 1 January 1970 was a Thursday.
    let day = (minutes / u64::from(MINUTES_A_DAY) + 3) % 7;
    let minute = minutes % u64::from(MINUTES_A_DAY);
    (usize::try_from(day).unwrap_or(0), u16::try_from(minute).unwrap_or(0))
}

/// A weekly time window, in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Hours {
    /// Bit 0 is Monday, bit 6 Sunday: the days on which the window starts.
    pub days: u8,
    /// The start as a minute of the day, inclusive.
    pub from_minute: u16,
    /// The end as a minute of the day, exclusive. If it is at or before `from_minute`, the window runs past midnight.
    pub to_minute: u16,
}

impl Hours {
    /// Parses `mon-fri/08:00-18:00`, `sat,sun/00:00-24:00`, or `22:00-06:00` for every day.
    ///
    /// # Errors
    /// When the text is anything else; the error shows the form.
    pub fn parse(text: &str) -> Result<Hours, Rejection> {
        let invalid = || {
            let quoted: String = text.chars().take(limits::QUOTE_BYTES_MAX / 4).collect();
            Rejection::invalid(format!(
                "hours {quoted:?}: write days and times in UTC, such as mon-fri/08:00-18:00 or 22:00-06:00"
            ))
        };
        let (days, times) = text.split_once('/').map_or((None, text), |(days, times)| (Some(days), times));
        let days = days.map_or(Some(EVERY_DAY), parse_days).ok_or_else(invalid)?;
        let (from, to) = times.split_once('-').ok_or_else(invalid)?;
        let hours = Hours {
            days,
            from_minute: parse_minute(from).ok_or_else(invalid)?,
            to_minute: parse_minute(to).ok_or_else(invalid)?,
        };
        hours.check().map_err(|_| invalid())?;
        Ok(hours)
    }

    fn check(self) -> Result<(), Rejection> {
        let is_valid =
            self.days != 0 && self.days <= EVERY_DAY && self.from_minute < MINUTES_A_DAY && self.to_minute <= MINUTES_A_DAY;
        if is_valid { Ok(()) } else { Err(Rejection::invalid("hours need at least one day, and times from 00:00 to 24:00")) }
    }

    /// Whether the window is open at this time. A window past midnight belongs to the day on which it starts.
    #[must_use]
    pub fn contains(self, time: ClockTime) -> bool {
        let (day, minute) = day_and_minute(time);
        let starts_on = |day: usize| self.days & (1 << day) != 0;
        if self.from_minute < self.to_minute {
            return starts_on(day) && (self.from_minute..self.to_minute).contains(&minute);
        }
        (starts_on(day) && minute >= self.from_minute) || (starts_on((day + 6) % 7) && minute < self.to_minute)
    }
}

fn parse_days(text: &str) -> Option<u8> {
    let number = |word: &str| DAYS.iter().position(|day| day.eq_ignore_ascii_case(word.trim()));
    let mut days = 0;
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let first = number(first)?;
        let last = number(last)?;
        // `sat-mon` wraps around the end of the week.
        let count = (last + 7 - first) % 7;
        days |= (0..=count).fold(0, |days, step| days | 1 << ((first + step) % 7));
    }
    Some(days)
}

fn parse_minute(text: &str) -> Option<u16> {
    let (hour, minute) = text.split_once(':')?;
    let number = |digits: &str| digits.parse::<u16>().ok().filter(|_| digits.len() == 2 && digits.is_ascii());
    let hour = number(hour)?;
    let minute = number(minute)?;
    (minute < 60 && hour * 60 + minute <= MINUTES_A_DAY).then_some(hour * 60 + minute)
}

impl fmt::Display for Hours {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.days != EVERY_DAY {
            let mut runs: Vec<(usize, usize)> = Vec::new();
            for day in (0..7).filter(|day| self.days & (1 << day) != 0) {
                match runs.last_mut() {
                    Some((_, last)) if *last + 1 == day => *last = day,
                    _ => runs.push((day, day)),
                }
            }
            let run = |(first, last): &(usize, usize)| match last - first {
                0 => DAYS[*first].to_owned(),
                _ => format!("{}-{}", DAYS[*first], DAYS[*last]),
            };
            write!(formatter, "{}/", runs.iter().map(run).collect::<Vec<_>>().join(","))?;
        }
        let time = |minute: u16| format!("{:02}:{:02}", minute / 60, minute % 60);
        write!(formatter, "{}-{}", time(self.from_minute), time(self.to_minute))
    }
}
