//! The gRPC service `Schedules`: manages rotation schedules.

use super::{rotation, schedule_defaults, warnings};
use crate::api::convert;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use crate::rotation::calendar::Calendar;
use node_core::status::Refused;
use node_domain::areas::offboarding::ItemId;
use node_domain::folder::Folder;
use node_domain::guard::CharacterClasses;
use node_domain::ids::{ConnectionName, EnvironmentName, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::rotation::{
    Alphabet, Generator, GeneratorKind, RotationCommand, Schedule, Strategy, Target, TargetBinding, When, Window,
};
use node_domain::secret::SecretType;
use node_domain::{Rejection, State, limits};
use proto::v1;
use proto::v1::schedule::When as ProtoWhen;
use std::sync::Arc;

pub(crate) struct SchedulesService(pub(crate) Arc<ServiceContext>);

const HOUR_MS: u64 = 60 * 60 * 1000;
/// The default minimum grace period. It is needed because several programs that share a token look like one reader.
const DEFAULT_MIN_GRACE_MS: u64 = HOUR_MS;
/// Named intervals.
const INTERVALS: [(&str, When); 5] = [
    ("never", When::Never),
    ("hourly", When::Every(HOUR_MS)),
    ("daily", When::Every(24 * HOUR_MS)),
    ("weekly", When::Every(7 * 24 * HOUR_MS)),
    ("monthly", When::Monthly),
];
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

served! { schedules_server::Schedules for SchedulesService }

impl SchedulesService {
    async fn put(&self, call: Call<v1::Schedule>) -> Reply<v1::Schedule> {
        let (caller, message) = self.0.receive_change(call, Operation::SchedulePut);
        let view = if schedule_defaults::reads_state(&message) { self.0.catch_up(&caller).await } else { self.0.view() };
        let parsed = check_not_folder(&view, &caller, &message)
            .and_then(|()| schedule_defaults::resolve(&view, &caller, &message))
            .and_then(|resolved| parse(&resolved))
            .map(|(environment, schedule)| (environment, with_explicit_alphabet(schedule, &message)));
        let command = parsed
            .clone()
            .map(|(environment, schedule)| rotation(RotationCommand::PutSchedule { environment, schedule: Box::new(schedule) }));
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, put) = parsed?;
        let found = done.view.state.rotation().environment(&environment).schedules.get(&put.target);
        let found = found.ok_or_else(|| Refused::not_found(format!("the schedule for {} was deleted meanwhile", put.target)))?;
        warn_if_missing(&caller, &done, &environment, &message.path);
        Ok(v1::Schedule {
            warning: warnings::for_schedule(&done.view.state, &environment, found),
            ..with_owner(&done.view.state, &environment, found)
        })
    }

    async fn list(&self, call: Call<v1::ListSchedulesRequest>) -> Reply<v1::ListSchedulesResponse> {
        let (caller, message) = self.0.receive(call, Operation::ScheduleList);
        let environment = convert::environment(&message.environment);
        let command = environment.clone().map(|environment| rotation(RotationCommand::ListSchedules { environment }));
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = environment?;
        let token = caller.token_for_reply(&done.view)?;
        let access = caller.access(&done.view, token);
        let may_manage = |target: &Target| {
            done.view.state.authorize(&access, Capability::Governance, Some(&environment), target.prefix()).is_ok()
        };
        let stored = done.view.state.rotation().environment(&environment).schedules.values();
        let schedules = stored
            .filter(|stored| may_manage(&stored.target))
            .map(|stored| with_owner(&done.view.state, &environment, stored))
            .collect();
        Ok(v1::ListSchedulesResponse { schedules, index: done.index })
    }

    async fn delete(&self, call: Call<v1::DeleteScheduleRequest>) -> Reply<v1::DeleteScheduleResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ScheduleDelete);
        let parse = || {
            let target = parse_target(&message.path, &message.folder, &message.r#type)?;
            let environment = EnvironmentName::parse(&message.environment)?;
            Ok::<_, Rejection>(rotation(RotationCommand::DeleteSchedule { environment, target }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeleteScheduleResponse { index: done.index })
    }
}

pub(crate) fn parse_target(path: &str, folder: &str, kind: &str) -> Result<Target, Rejection> {
    match (path, folder, kind) {
        (path, "", "") if !path.is_empty() => Ok(Target::Secret(convert::path(path)?)),
        ("", folder, "") if !folder.is_empty() => Target::folder(Folder::parse(folder)?),
        ("", "", kind) if !kind.is_empty() => Ok(Target::Kind(SecretType::parse(kind)?)),
        _ => Err(Rejection::invalid("specify exactly one target for the schedule: a path, a folder or a type")),
    }
}

/// Refuses a folder that is written without its final slash, for which the schedule would rotate nothing.
fn check_not_folder(view: &node_core::engine::View, caller: &Caller, message: &v1::Schedule) -> Result<(), Rejection> {
    let path = message.path.as_str();
    let is_folder = || {
        let name = EnvironmentName::parse(&message.environment).ok()?;
        let environment = view.state.environment(&name).ok().filter(|found| !found.secrets.contains_key(path))?;
        let folder = Folder::parse(path).ok()?;
        let first = environment.under(&folder, "").next()?;
        let filter = view.state.list_filter(&caller.access(view, caller.token(view).ok()?), &name);
        Some(filter.allows(path) && filter.allows(first.path.as_str()))
    };
    if path.is_empty() || path.ends_with('/') || is_folder() != Some(true) {
        return Ok(());
    }
    Err(Rejection::invalid(format!("{path} is a folder, not a secret: to schedule everything below it, write {path}/")))
}

/// Warns if the scheduled secret does not exist, which often means that a folder was written without its trailing slash. Only a
/// caller who may list the path is warned.
fn warn_if_missing(caller: &Caller, done: &Committed, environment: &EnvironmentName, path: &str) {
    let state = &done.view.state;
    let Ok(token) = caller.token_for_reply(&done.view) else { return };
    let is_missing = !path.is_empty() && state.environment(environment).is_ok_and(|env| !env.secrets.contains_key(path));
    if is_missing && state.authorize(&caller.access(&done.view, token), Capability::List, Some(environment), path).is_ok() {
        caller.warn(format!("there is no secret {path} yet; to schedule everything below a folder, write {path}/"));
    }
}

fn parse(message: &v1::Schedule) -> Result<(EnvironmentName, Schedule), Rejection> {
    let strategy = if message.strategy.is_empty() { Strategy::Graceful } else { Strategy::parse(&message.strategy)? };
    let (grace_ms_min, grace_ms_max) = grace_bounds(strategy, message.grace_ms_min, message.grace_ms_max);
    let account = if message.connection.is_empty() {
        if !message.user.is_empty() || !message.second_user.is_empty() {
            return Err(Rejection::invalid("a user needs a rotation target: name its connection"));
        }
        None
    } else {
        if !message.second_user.is_empty() && (strategy != Strategy::TwoUsers || message.user.is_empty()) {
            return Err(Rejection::invalid(
                "a second user needs the strategy two-users and the name of the first user: add `--strategy two-users --user NAME`",
            ));
        }
        let user = message.user.clone();
        let second_user = message.second_user.clone();
        Some(TargetBinding { connection: ConnectionName::parse(&message.connection)?, user, second_user })
    };
    let schedule = Schedule {
        target: parse_target(&message.path, &message.folder, &message.r#type)?,
        when: parse_when(message.when.as_ref())?,
        time_zone: message.time_zone.clone(),
        window: message.window.as_ref().map(parse_window).transpose()?,
        strategy,
        grace_ms_min,
        grace_ms_max,
        outside: account,
        generator: parse_generator(message.generator.as_ref())?,
        version: 0,
        updated: Stamp(0),
        updated_by: PrincipalName::parse("nobody")?,
    };
    Calendar::new(&schedule)?.check_occurs()?;
    // An explicit alphabet, even the default one, is rejected if the generator uses none.
    let names_alphabet = message.generator.as_ref().is_some_and(|generator| !generator.alphabet.is_empty());
    if let Some(kind) = schedule.generator_kind().filter(|kind| names_alphabet && *kind != GeneratorKind::Token) {
        return Err(kind.unsupported_option("alphabet", &[GeneratorKind::Token]));
    }
    Ok((EnvironmentName::parse(&message.environment)?, schedule))
}

/// Marks a schedule whose only option is the default alphabet, because one without options keeps the form of its values.
fn with_explicit_alphabet(mut schedule: Schedule, message: &v1::Schedule) -> Schedule {
    let is_named = message.generator.as_ref().is_some_and(|generator| !generator.alphabet.is_empty() && !generator.keeps_form);
    if is_named && schedule.generator == Generator::default() {
        schedule.generator.alphabet = Alphabet::ExplicitLetters;
    }
    schedule
}

fn grace_bounds(strategy: Strategy, min: u64, max: u64) -> (u64, u64) {
    if strategy == Strategy::Immediate {
        // This strategy has no grace period. Keep a requested one, so that validation rejects it.
        return (min, max.max(min));
    }
    let max = if max == 0 { limits::GRACE_MS_DEFAULT.max(min) } else { max };
    (if min == 0 { DEFAULT_MIN_GRACE_MS.min(max) } else { min }, max)
}

fn parse_when(message: Option<&ProtoWhen>) -> Result<When, Rejection> {
    match message {
        Some(ProtoWhen::Every(word)) => {
            INTERVALS.into_iter().find(|(name, _)| name == word).map(|(_, when)| when).ok_or_else(|| {
                let words = INTERVALS.map(|(name, _)| name).join(", ");
                Rejection::invalid(format!("every must be one of {words}; use every_ms for any other interval"))
            })
        }
        Some(ProtoWhen::EveryMs(ms)) => Ok(When::Every(*ms)),
        Some(ProtoWhen::Cron(text)) => Ok(When::Cron(text.clone())),
        Some(ProtoWhen::BeforeExpiryDays(days)) => Ok(When::BeforeExpiry(*days)),
        Some(ProtoWhen::AfterReadMs(ms)) => Ok(When::AfterRead(*ms)),
        None => Err(Rejection::invalid("specify when to rotate: every, every_ms, cron, before_expiry_days or after_read_ms")),
    }
}

fn parse_window(message: &v1::MaintenanceWindow) -> Result<Window, Rejection> {
    let mut days = if message.days.is_empty() { 0x7F } else { 0 };
    for word in &message.days {
        let day = DAYS.iter().position(|day| day == word);
        days |= 1 << day.ok_or_else(|| Rejection::invalid(format!("the valid days are {}", DAYS.join(", "))))?;
    }
    Ok(Window { days, from: parse_minute(&message.from)?, to: parse_minute(&message.to)? })
}

/// Parses a time such as `22:00` into a minute of the day. An empty string is midnight.
fn parse_minute(text: &str) -> Result<u16, Rejection> {
    if text.is_empty() || text == "24:00" {
        return Ok(0);
    }
    let parts = text.split_once(':').and_then(|(hour, minute)| Some((hour.parse::<u16>().ok()?, minute.parse::<u16>().ok()?)));
    match parts {
        Some((hour @ 0..24, minute @ 0..60)) => Ok(hour * 60 + minute),
        _ => Err(Rejection::invalid("a rotation window needs a start and an end time, such as 22:00 and 04:00")),
    }
}

pub(super) fn parse_generator(message: Option<&v1::ValueGenerator>) -> Result<Generator, Rejection> {
    let Some(message) = message else { return Ok(Generator::default()) };
    convert::check_count("names", message.names.len(), limits::GENERATED_NAMES_MAX)?;
    Ok(Generator {
        kind: convert::optional(&message.kind, GeneratorKind::parse)?,
        length: message.length,
        classes: CharacterClasses::parse(message.classes.iter().map(String::as_str))?,
        prefix: message.prefix.clone(),
        alphabet: convert::optional(&message.alphabet, Alphabet::parse)?.unwrap_or(Alphabet::Letters),
        authority: convert::optional(&message.ca, convert::path)?,
        names: message.names.clone(),
        valid_days: message.valid_days,
    })
}

fn with_owner(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> v1::Schedule {
    let (owner, owner_state) = state.owner_of(&ItemId::schedule(environment, &schedule.target));
    v1::Schedule { owner, owner_state: owner_state.word().to_owned(), ..to_proto(environment, schedule) }
}

pub(crate) fn to_proto(environment: &EnvironmentName, schedule: &Schedule) -> v1::Schedule {
    let (path, folder, kind) = match &schedule.target {
        Target::Secret(path) => (path.to_string(), String::new(), String::new()),
        Target::Folder(folder) => (String::new(), folder.clone(), String::new()),
        Target::Kind(kind) => (String::new(), String::new(), kind.word().to_owned()),
    };
    let word = INTERVALS.into_iter().find(|(_, when)| *when == schedule.when).map(|(word, _)| ProtoWhen::Every(word.to_owned()));
    let when = word.unwrap_or_else(|| match &schedule.when {
        When::Every(ms) => ProtoWhen::EveryMs(*ms),
        When::Cron(text) => ProtoWhen::Cron(text.clone()),
        When::BeforeExpiry(days) => ProtoWhen::BeforeExpiryDays(*days),
        When::AfterRead(ms) => ProtoWhen::AfterReadMs(*ms),
        When::Never | When::Monthly => ProtoWhen::Every(String::new()),
    });
    let account = schedule.outside.as_ref();
    v1::Schedule {
        environment: environment.to_string(),
        path,
        folder,
        r#type: kind,
        when: Some(when),
        time_zone: schedule.time_zone.clone(),
        window: schedule.window.map(window_to_proto),
        strategy: schedule.strategy.word().to_owned(),
        grace_ms_min: schedule.grace_ms_min,
        grace_ms_max: schedule.grace_ms_max,
        connection: account.map(|account| account.connection.to_string()).unwrap_or_default(),
        user: account.map(|account| account.user.clone()).unwrap_or_default(),
        second_user: account.map(|account| account.second_user.clone()).unwrap_or_default(),
        generator: Some(generator_to_proto(schedule)),
        version: schedule.version,
        updated_at_ms: schedule.updated.as_ms(),
        updated_by: schedule.updated_by.to_string(),
        owner: String::new(),
        owner_state: String::new(),
        warning: None,
    }
}

fn window_to_proto(window: Window) -> v1::MaintenanceWindow {
    let time = |minute: u16| format!("{:02}:{:02}", minute / 60, minute % 60);
    let days = DAYS.iter().enumerate().filter(|(at, _)| window.days & (1 << at) != 0).map(|(_, day)| (*day).to_owned());
    v1::MaintenanceWindow { days: days.collect(), from: time(window.from), to: time(window.to) }
}

pub(super) fn generator_to_proto(schedule: &Schedule) -> v1::ValueGenerator {
    let generator = &schedule.generator;
    let has_alphabet = schedule.generator_kind().is_none_or(|kind| kind == GeneratorKind::Token);
    v1::ValueGenerator {
        kind: generator.kind.map(|kind| kind.word().to_owned()).unwrap_or_default(),
        length: generator.length,
        classes: generator.classes.words().map(str::to_owned).collect(),
        prefix: generator.prefix.clone(),
        alphabet: if has_alphabet { generator.alphabet.word().to_owned() } else { String::new() },
        ca: generator.authority.as_ref().map(ToString::to_string).unwrap_or_default(),
        names: generator.names.clone(),
        valid_days: generator.valid_days,
        keeps_form: *generator == Generator::default(),
    }
}

/// Returns a schedule's target as the caller entered it.
fn raw_target<'a>(path: &'a str, folder: &'a str, kind: &'a str) -> &'a str {
    [path, folder, kind].into_iter().find(|text| !text.is_empty()).unwrap_or_default()
}

impl RequestScope for v1::Schedule {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        raw_target(&self.path, &self.folder, &self.r#type)
    }
}

impl RequestScope for v1::DeleteScheduleRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        raw_target(&self.path, &self.folder, &self.r#type)
    }
}

impl RequestScope for v1::ListSchedulesRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(every: ProtoWhen) -> v1::Schedule {
        v1::Schedule { environment: "production".into(), folder: "db".into(), when: Some(every), ..Default::default() }
    }

    #[test]
    fn a_schedule_is_shown_as_it_can_be_put_again() {
        let window = v1::MaintenanceWindow { days: vec!["sat".into(), "sun".into()], from: "22:00".into(), to: "04:30".into() };
        let whens = [
            ProtoWhen::Every("daily".into()),
            ProtoWhen::Every("monthly".into()),
            ProtoWhen::EveryMs(90_000),
            ProtoWhen::Cron("0 3 * * 1".into()),
            ProtoWhen::BeforeExpiryDays(30),
            ProtoWhen::AfterReadMs(0),
        ];
        for timing in whens {
            let message = v1::Schedule { window: Some(window.clone()), time_zone: "UTC".into(), ..asked(timing.clone()) };
            let (environment, schedule) = parse(&message).unwrap();
            let shown = to_proto(&environment, &schedule);
            assert_eq!(
                (shown.when.as_ref(), shown.window.as_ref(), shown.folder.as_str()),
                (Some(&timing), Some(&window), "db/")
            );
            assert_eq!(parse(&shown).unwrap().1, schedule);
        }
        for kind in ["password", "token", "ssh-key"] {
            let generator = v1::ValueGenerator { kind: kind.into(), ..Default::default() };
            let (environment, schedule) =
                parse(&v1::Schedule { generator: Some(generator), ..asked(ProtoWhen::Every("daily".into())) }).unwrap();
            assert_eq!(parse(&to_proto(&environment, &schedule)).unwrap().1, schedule);
        }
    }

    #[test]
    fn naming_the_default_alphabet_survives_a_round_trip_and_so_does_naming_none() {
        let stored = |message: &v1::Schedule| with_explicit_alphabet(parse(message).unwrap().1, message);
        let environment = EnvironmentName::parse("production").unwrap();
        for (alphabet, expected) in [("", Alphabet::Letters), ("letters", Alphabet::ExplicitLetters)] {
            let generator = Some(v1::ValueGenerator { alphabet: alphabet.into(), ..Default::default() });
            let message = v1::Schedule { generator, ..asked(ProtoWhen::Every("daily".into())) };
            let schedule = stored(&message);
            assert_eq!(schedule.generator.alphabet, expected);
            let shown = to_proto(&environment, &schedule);
            assert_eq!(shown.generator.as_ref().unwrap().alphabet, "letters");
            assert_eq!(stored(&shown), schedule);
        }
    }

    #[test]
    fn what_would_have_no_effect_reaches_the_rules_that_refuse_it() {
        let daily = || asked(ProtoWhen::Every("daily".into()));
        for (grace_ms_min, grace_ms_max) in [(HOUR_MS, 0), (0, HOUR_MS)] {
            let (_, schedule) =
                parse(&v1::Schedule { strategy: "immediate".into(), grace_ms_min, grace_ms_max, ..daily() }).unwrap();
            assert_eq!(schedule.grace_ms_max, HOUR_MS);
        }
        let generator = v1::ValueGenerator { kind: "password".into(), alphabet: "letters".into(), ..Default::default() };
        let refused = parse(&v1::Schedule { generator: Some(generator), ..daily() }).unwrap_err().to_string();
        assert!(refused.contains("a generated password has no alphabet: omit"), "{refused}");
    }

    #[test]
    fn an_old_value_goes_on_for_an_hour_at_least_and_a_day_at_most_where_nobody_says_it() {
        assert_eq!(grace_bounds(Strategy::Graceful, 0, 0), (HOUR_MS, 24 * HOUR_MS));
        assert_eq!(grace_bounds(Strategy::Graceful, 0, 60_000), (60_000, 60_000));
        assert_eq!(grace_bounds(Strategy::TwoUsers, 48 * HOUR_MS, 0), (48 * HOUR_MS, 48 * HOUR_MS));
        assert_eq!(grace_bounds(Strategy::Immediate, 0, 0), (0, 0));
    }

    #[test]
    fn what_is_about_nothing_or_about_two_things_is_refused() {
        let daily = || ProtoWhen::Every("daily".into());
        assert!(parse(&v1::Schedule { folder: String::new(), ..asked(daily()) }).is_err());
        assert!(parse(&v1::Schedule { path: "db/a".into(), ..asked(daily()) }).is_err());
        assert!(parse(&v1::Schedule { when: None, ..asked(daily()) }).is_err());
        assert!(parse(&asked(ProtoWhen::Every("yearly".into()))).unwrap_err().to_string().contains("hourly"));
        assert!(parse(&asked(ProtoWhen::Cron("every monday".into()))).is_err());
        assert!(parse_minute("22:60").is_err() && parse_minute("7").is_err());
    }
}
