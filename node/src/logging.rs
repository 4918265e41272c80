//! Log lines on standard error: structured, for people or for machines, and never with a secret in them.

mod queue;

use node_core::config::{LogConfig, LogFormat, check_level};
pub use queue::Outlet;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use std::time::Duration;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::{EnvFilter, reload};

/// How long a process that ends waits for whoever reads its last lines.
const LAST_LINES: Duration = Duration::from_secs(1);
/// How long a thread that panics waits for its line: the process may abort right after.
const PANIC_LINE: Duration = Duration::from_millis(50);

/// Where all lines go, once logging has started.
static LINES: OnceLock<Outlet> = OnceLock::new();
/// Set where lines are JSON.
static FOR_PROGRAMS: OnceLock<()> = OnceLock::new();
/// Replaces the filter of log lines. Set once logging has started.
static CHANGE: OnceLock<Box<Change>> = OnceLock::new();

type Change = dyn Fn(EnvFilter) -> Result<(), reload::Error> + Send + Sync;

/// Makes a writer for each line, which adds the line's priority where journald reads it.
struct Reader {
    outlet: &'static Outlet,
    is_journald: bool,
}

/// Puts a line into the queue.
struct Queued {
    outlet: Outlet,
    priority: &'static str,
}

impl<'a> MakeWriter<'a> for Reader {
    type Writer = Queued;

    fn make_writer(&'a self) -> Queued {
        Queued { outlet: self.outlet.clone(), priority: "" }
    }

    fn make_writer_for(&'a self, about: &Metadata<'_>) -> Queued {
        let priority = if self.is_journald { priority(*about.level()) } else { "" };
        Queued { priority, ..self.make_writer() }
    }
}

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.outlet.put(marked(self.priority, line));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Starts logging for this process.
///
/// # Errors
/// When the level is none, or logging has started already.
pub fn start(config: &LogConfig) -> Result<(), String> {
    let (filter, outlet) = (filter(&config.level)?, LINES.get_or_init(Outlet::to_stderr));
    let reader = Reader { outlet, is_journald: is_read_by_journald() };
    let lines = tracing_subscriber::fmt().with_env_filter(filter).with_writer(reader).with_ansi(has_colors());
    let started = match config.format {
        LogFormat::Text => {
            let lines = lines.with_filter_reloading();
            let handle = lines.reload_handle();
            lines.try_init().map(|()| keep(handle))
        }
        LogFormat::Json => {
            FOR_PROGRAMS.get_or_init(|| ());
            let lines = lines.json().with_filter_reloading();
            let handle = lines.reload_handle();
            lines.try_init().map(|()| keep(handle))
        }
    };
    started.map_err(|error| error.to_string())
}

fn keep<S: 'static>(handle: reload::Handle<EnvFilter, S>) {
    CHANGE.get_or_init(|| Box::new(move |filter| handle.reload(filter)));
}

/// Changes the level from which lines are written.
///
/// # Errors
/// When `level` is not valid, or logging has not started.
pub fn change_level(level: &str) -> Result<(), String> {
    let (filter, change) = (filter(level)?, CHANGE.get().ok_or("logging has not started")?);
    change(filter).map_err(|error| error.to_string())
}

fn filter(level: &str) -> Result<EnvFilter, String> {
    let made = check_level(level).and_then(|()| EnvFilter::try_new(directives(level)).map_err(|error| error.to_string()));
    made.map_err(|error| format!("setting log.level: {error}"))
}

/// Has panics logged like everything else: standard error may be a pipe that nobody reads, and whoever wrote there would wait for ever.
pub fn take_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        tracing::error!("thread '{}' {panic}", thread.name().unwrap_or("without a name"));
        if let Some(lines) = LINES.get() {
            lines.finish(PANIC_LINE);
        }
    }));
}

/// Writes why this process has failed, if it has, after all other lines, and does not wait for ever. Programs that read the log get it as
/// they get the rest.
pub fn end(why: Option<&str>) {
    let lines = LINES.get_or_init(Outlet::to_stderr);
    match why {
        Some(why) if FOR_PROGRAMS.get().is_some() && tracing::enabled!(tracing::Level::ERROR) => tracing::error!("{why}"),
        Some(why) => {
            let priority = if is_read_by_journald() { priority(Level::ERROR) } else { "" };
            lines.put(marked(priority, format!("error: {why}\n").as_bytes()));
        }
        None => {}
    }
    lines.finish(LAST_LINES);
}

/// Whether journald reads standard error: then `JOURNAL_STREAM` names the device and the inode of standard error.
fn is_read_by_journald() -> bool {
    let own = rustix::fs::fstat(io::stderr()).ok().map(|found| format!("{}:{}", found.st_dev, found.st_ino));
    own.is_some() && own == std::env::var("JOURNAL_STREAM").ok()
}

/// The prefix that tells journald the level of a line, so that `journalctl -p warning` finds it.
fn priority(level: Level) -> &'static str {
    match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    }
}

/// Text with its priority before each line.
fn marked(priority: &str, text: &[u8]) -> Vec<u8> {
    if priority.is_empty() {
        return text.to_vec();
    }
    text.split_inclusive(|byte| *byte == b'\n').flat_map(|line| [priority.as_bytes(), line].concat()).collect()
}

/// Colors are for terminals: in a file or a journal they are noise that no search finds its way through.
fn has_colors() -> bool {
    let refused = std::env::var_os("NO_COLOR").is_some_and(|set| !set.is_empty());
    !refused && std::io::stderr().is_terminal()
}

/// openraft tells every message at `info`, and each failure to reach a node many times a second; that a node is away, and back, is said
/// once by our own transport, and why a node stops by the node itself. What an operator wants of openraft is its other warnings, unless he
/// asks for more.
///
/// The driver of PostgreSQL tells each statement at `debug`, and those that set a password hold a proof of it. The reader of LDAP tells all bytes
/// of an answer that it cannot read, up to 2 MB, and the node says itself what was wrong. No setting brings them back.
fn directives(level: &str) -> String {
    const QUIET: &str = "openraft=warn,openraft::replication=error,openraft::core::heartbeat=off,\
        openraft::core::raft_core=error,openraft::engine::handler::replication_handler=error,openraft::raft::raft_inner=off";
    const SILENT: &str = "tokio_postgres=info,tokio_postgres::simple_query=info,ldap3_proto=off";
    // The library would take `info` with a blank beside it for the name of a module, and log only that.
    let level = in_every_crate(&level.split_whitespace().collect::<String>());
    if level.contains("openraft") { format!("{level},{SILENT}") } else { format!("{level},{QUIET},{SILENT}") }
}

/// Modules that released filters may name, and where their code is now.
const MOVED: &[(&str, &str)] = &[
    ("node_services::managers", "node_services::tasks"),
    ("node_services::managers::tending", "node_services::tasks::periodic"),
    ("node_services::managers::ssh", "node_areas::ssh::tasks"),
    ("node_services::api::ssh", "node_areas::ssh::handlers"),
    ("node_services::api::door", "node_services::request::context"),
    ("node_services::api::caller", "node_services::request::caller"),
    ("node_services::api::refusals", "node_services::request::refusals"),
    ("node_services::api::streams", "node_services::request::streams"),
    ("node_services::api::throttle", "node_services::request::throttle"),
];

/// `node::engine=debug` means that module in whichever crate of the server it is.
fn in_every_crate(level: &str) -> String {
    let mut directives: Vec<String> = level.split(',').map(str::to_owned).collect();
    for part in level.split(',').filter_map(|word| word.strip_prefix("node::")) {
        match part.strip_prefix("doors") {
            Some(rest) => directives.push(format!("node_doors{rest}")),
            None => directives.extend(["core", "services", "areas"].map(|name| format!("node_{name}::{part}"))),
        }
    }
    // Of two directives for one target the last applies, so the more specific source has to come last.
    let mut sources = directives.clone();
    sources.sort_by_key(|directive| directive.split('=').next().map(str::len));
    sources.iter().flat_map(|directive| after_move(directive)).chain(directives).collect::<Vec<_>>().join(",")
}

/// The same directive for the moved modules that it covered.
fn after_move(directive: &str) -> impl Iterator<Item = String> {
    let (target, level) = directive.split_at(directive.find('=').unwrap_or(directive.len()));
    MOVED.iter().filter_map(move |(old, new)| match target.strip_prefix(old) {
        Some(below) => Some(format!("{new}{below}{level}")),
        None => (!target.is_empty() && old.starts_with(target) && !new.starts_with(target)).then(|| format!("{new}{level}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;
    use std::io::{Read, Seek};
    use std::sync::Arc;

    #[test]
    fn a_blank_beside_a_level_silences_nothing() {
        for level in ["warn,node=debug", " warn , node=debug\r", "warn, node = debug "] {
            check_level(level).unwrap();
            assert!(directives(level).starts_with("warn,node=debug,openraft=warn"), "{level:?}");
            EnvFilter::try_new(directives(level)).unwrap();
        }
    }

    #[test]
    fn a_part_of_the_node_is_found_in_whichever_crate_it_is() {
        use tracing_subscriber::layer::SubscriberExt;
        let told = |level| {
            tracing::subscriber::with_default(tracing_subscriber::registry().with(filter(level).unwrap()), || {
                [
                    tracing::enabled!(target: "node_core::engine::fold", Level::DEBUG),
                    tracing::enabled!(target: "node_services::api", Level::DEBUG),
                    tracing::enabled!(target: "node_doors::vault", Level::DEBUG),
                ]
            })
        };
        assert_eq!(told("warn,node=debug"), [true; 3]);
        assert_eq!(told("warn,node::engine=debug"), [true, false, false]);
        assert_eq!(told("warn,node::api=debug,node::doors::vault"), [false, true, true]);
    }

    #[test]
    fn a_released_filter_still_covers_a_module_that_has_moved() {
        use tracing_subscriber::layer::SubscriberExt;
        let enabled = |level| {
            tracing::subscriber::with_default(tracing_subscriber::registry().with(filter(level).unwrap()), || {
                [
                    tracing::enabled!(target: "node_services::tasks::alerts", Level::DEBUG),
                    tracing::enabled!(target: "node_services::request::refusals", Level::DEBUG),
                    tracing::enabled!(target: "node_areas::ssh::tasks", Level::DEBUG),
                ]
            })
        };
        assert_eq!(enabled("warn,node_services=debug"), [true; 3]);
        assert_eq!(enabled("warn,node::managers=debug"), [true, false, true]);
        assert_eq!(enabled("warn,node_services::managers::alerts=debug,node::api=debug"), [true, true, false]);
        assert_eq!(enabled("warn,node::managers::ssh=warn,node_services=debug"), [true, true, false]);
    }

    #[test]
    fn each_line_that_journald_reads_has_its_priority() {
        assert_eq!(marked(priority(Level::ERROR), b"error: no seal\nWRONG seal\n"), b"<3>error: no seal\n<3>WRONG seal\n");
        assert_eq!(marked("", b"a\nb\n"), b"a\nb\n");
        assert!(!is_read_by_journald() || std::env::var_os("JOURNAL_STREAM").is_some());
    }

    #[test]
    fn programs_that_read_the_log_can_read_its_last_line() {
        FOR_PROGRAMS.get_or_init(|| ());
        let file = Arc::new(tempfile::tempfile().unwrap());
        let lines = tracing_subscriber::fmt().json().with_writer(file.clone()).finish();
        tracing::subscriber::with_default(lines, || end(Some("the seal: seal.json is missing\nWRONG seal")));
        let (mut text, mut file): (String, &File) = (String::new(), &file);
        file.rewind().and_then(|()| file.read_to_string(&mut text)).unwrap();
        let line: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(line["level"] == "ERROR" && line["fields"]["message"].as_str().unwrap().starts_with("the seal:"), "{line}");
    }
}
