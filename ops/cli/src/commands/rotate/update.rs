//! Merges flags into an existing rotation schedule. The API replaces the whole schedule, so omitted options are copied from the
//! stored one.

use clap::ValueEnum;
use proto_client::v1;

/// An option of a schedule that can be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Setting {
    /// The connection, with its users and the strategy two-users.
    Connection,
    /// Both users.
    User,
    /// The maintenance window.
    Window,
    /// The time zone.
    TimeZone,
    /// Both bounds of the grace period.
    Grace,
    /// All options for new values.
    Generate,
}

/// `given` with its empty fields filled from `old`, except what is `unset` or contradicts a given field.
pub(super) fn merge(given: v1::Schedule, mut old: v1::Schedule, unset: &[Setting]) -> v1::Schedule {
    for setting in unset {
        match setting {
            Setting::Connection => {
                (old.connection, old.user, old.second_user) = Default::default();
                if old.strategy() == Some(v1::RotationStrategy::TwoUsers) && given.connection.is_empty() {
                    old.strategy.clear();
                }
            }
            Setting::User => (old.user, old.second_user) = Default::default(),
            Setting::Window => old.window = None,
            Setting::TimeZone => old.time_zone.clear(),
            Setting::Grace => {
                old.grace_ms_min = 0;
                old.grace_ms_max = 0;
            }
            Setting::Generate => old.generator = None,
        }
    }
    // The server's default for a secret without a connection may not suit the new one.
    if old.connection.is_empty() && !given.connection.is_empty() && old.strategy() == Some(v1::RotationStrategy::Graceful) {
        old.strategy.clear();
    }
    let strategy = given_or(given.strategy, old.strategy);
    let has_grace = v1::RotationStrategy::parse(&strategy) != Some(v1::RotationStrategy::Immediate);
    let keeps_min = has_grace && (given.grace_ms_max == 0 || old.grace_ms_min <= given.grace_ms_max);
    let keeps_max = has_grace && given.grace_ms_min <= old.grace_ms_max;
    let keeps_pair = v1::RotationStrategy::parse(&strategy) == Some(v1::RotationStrategy::TwoUsers)
        && (given.user.is_empty() || given.user == old.user);
    v1::Schedule {
        when: given.when.or(old.when),
        time_zone: given_or(given.time_zone, old.time_zone),
        window: given.window.or(old.window),
        grace_ms_min: given_or(given.grace_ms_min, keep_if(keeps_min, old.grace_ms_min)),
        grace_ms_max: given_or(given.grace_ms_max, keep_if(keeps_max, old.grace_ms_max)),
        connection: given_or(given.connection, old.connection),
        user: given_or(given.user, old.user),
        second_user: given_or(given.second_user, keep_if(keeps_pair, old.second_user)),
        generator: Some(merge_generator(given.generator.unwrap_or_default(), old.generator.unwrap_or_default())),
        strategy,
        ..given
    }
}

/// Merges generator options. If a kind is given, only the old options that apply to it are kept.
fn merge_generator(given: v1::ValueGenerator, old: v1::ValueGenerator) -> v1::ValueGenerator {
    let applies = |kinds: &[&str]| given.kind.is_empty() || kinds.contains(&given.kind.as_str());
    let is_password = applies(&["password"]);
    let is_token = applies(&["token"]);
    let is_tls = applies(&["tls"]);
    let keeps_names = applies(&["tls", "ssh-key"]) && (old.kind.is_empty() || applies(&[old.kind.as_str()]));
    v1::ValueGenerator {
        keeps_form: old.keeps_form && given.alphabet.is_empty(),
        kind: given_or(given.kind, old.kind),
        length: given_or(given.length, keep_if(is_password || is_token, old.length)),
        classes: given_or(given.classes, keep_if(is_password, old.classes)),
        prefix: given_or(given.prefix, keep_if(is_token, old.prefix)),
        alphabet: given_or(given.alphabet, keep_if(is_token, old.alphabet)),
        ca: given_or(given.ca, keep_if(is_tls, old.ca)),
        names: given_or(given.names, keep_if(keeps_names, old.names)),
        valid_days: given_or(given.valid_days, keep_if(is_tls, old.valid_days)),
    }
}

fn given_or<T: Default + PartialEq>(given: T, old: T) -> T {
    if given == T::default() { old } else { given }
}

fn keep_if<T: Default>(is_kept: bool, old: T) -> T {
    if is_kept { old } else { T::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It names every field, so that a new one does not compile until it is considered here.
    fn full() -> v1::Schedule {
        v1::Schedule {
            environment: String::new(),
            path: String::new(),
            folder: String::new(),
            r#type: String::new(),
            when: None,
            time_zone: "Europe/Berlin".into(),
            window: Some(v1::MaintenanceWindow::default()),
            strategy: "two-users".into(),
            grace_ms_min: 100,
            grace_ms_max: 200,
            connection: "db".into(),
            user: "blue".into(),
            second_user: "green".into(),
            generator: Some(v1::ValueGenerator {
                kind: "token".into(),
                length: 40,
                classes: vec!["lower".into()],
                prefix: "sk_".into(),
                alphabet: "hex".into(),
                ca: "ca".into(),
                names: vec!["a".into()],
                valid_days: 7,
                keeps_form: false,
            }),
            version: 0,
            updated_at_ms: 0,
            updated_by: String::new(),
            warning: None,
            owner: String::new(),
            owner_state: String::new(),
        }
    }

    #[test]
    fn every_omitted_option_is_kept_until_it_is_unset() {
        assert_eq!(merge(v1::Schedule::default(), full(), &[]), full());
        let empty = v1::Schedule { generator: Some(v1::ValueGenerator::default()), ..Default::default() };
        assert_eq!(merge(v1::Schedule::default(), full(), Setting::value_variants()), empty);
    }

    #[test]
    fn what_contradicts_a_given_option_is_dropped() {
        let with = |given| merge(given, full(), &[]);
        let immediate = with(v1::Schedule { strategy: "immediate".into(), ..Default::default() });
        assert_eq!((immediate.grace_ms_min, immediate.grace_ms_max, immediate.second_user.as_str()), (0, 0, ""));
        assert_eq!((immediate.connection.as_str(), immediate.user.as_str()), ("db", "blue"));
        assert_eq!(with(v1::Schedule { grace_ms_max: 50, ..Default::default() }).grace_ms_min, 0);
        assert_eq!(with(v1::Schedule { grace_ms_min: 300, ..Default::default() }).grace_ms_max, 0);
        assert_eq!(with(v1::Schedule { user: "red".into(), ..Default::default() }).second_user, "");
        let passwords = v1::ValueGenerator { kind: "password".into(), ..Default::default() };
        let expected = v1::ValueGenerator { length: 40, classes: vec!["lower".into()], ..passwords.clone() };
        assert_eq!(with(v1::Schedule { generator: Some(passwords), ..Default::default() }).generator, Some(expected));
    }
}
