//! Structured logging to standard error, as text or JSON. Log lines never contain secrets.

mod queue;

use node_core::config::{LogConfig, LogFormat, check_level};
pub use queue::LineQueue;
use std::io::{self, IsTerminal, Write};
use std::sync::OnceLock;
use std::time::Duration;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::{EnvFilter, reload};

/// How long an exiting process waits for its last lines to be written.
const EXIT_FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a panicking thread waits for its line to be written: the process may abort right after.
const PANIC_FLUSH_TIMEOUT: Duration = Duration::from_millis(50);

/// The queue for all log lines, once logging has started.
static QUEUE: OnceLock<LineQueue> = OnceLock::new();
/// Set if the format is JSON.
static IS_JSON: OnceLock<()> = OnceLock::new();
/// Replaces the filter of log lines. Set once logging has started.
static RELOAD_FILTER: OnceLock<Box<ReloadFilter>> = OnceLock::new();

type ReloadFilter = dyn Fn(EnvFilter) -> Result<(), reload::Error> + Send + Sync;

/// Creates a writer for each line, with a priority prefix when logging to journald.
struct WriterFactory {
    queue: &'static LineQueue,
    is_journald: bool,
}

/// Puts a line into the queue.
struct QueueWriter {
    queue: LineQueue,
    priority: &'static str,
}

impl<'a> MakeWriter<'a> for WriterFactory {
    type Writer = QueueWriter;

    fn make_writer(&'a self) -> QueueWriter {
        QueueWriter { queue: self.queue.clone(), priority: "" }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> QueueWriter {
        let priority = if self.is_journald { priority(*metadata.level()) } else { "" };
        QueueWriter { priority, ..self.make_writer() }
    }
}

impl Write for QueueWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.queue.push(with_priority(self.priority, line));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Starts logging for this process.
///
/// # Errors
/// If the level is invalid, or logging has already started.
pub fn start(config: &LogConfig) -> Result<(), String> {
    let filter = parse_filter(&config.level)?;
    let queue = QUEUE.get_or_init(LineQueue::stderr);
    let writer = WriterFactory { queue, is_journald: is_read_by_journald() };
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(writer).with_ansi(has_colors());
    let started = match config.format {
        LogFormat::Text => {
            let builder = builder.with_filter_reloading();
            let handle = builder.reload_handle();
            builder.try_init().map(|()| store_reload_handle(handle))
        }
        LogFormat::Json => {
            IS_JSON.get_or_init(|| ());
            let builder = builder.json().with_filter_reloading();
            let handle = builder.reload_handle();
            builder.try_init().map(|()| store_reload_handle(handle))
        }
    };
    started.map_err(|error| error.to_string())
}

fn store_reload_handle<S: 'static>(handle: reload::Handle<EnvFilter, S>) {
    RELOAD_FILTER.get_or_init(|| Box::new(move |filter| handle.reload(filter)));
}

/// Changes the level from which lines are written.
///
/// # Errors
/// When `level` is not valid, or logging has not started.
pub fn change_level(level: &str) -> Result<(), String> {
    let filter = parse_filter(level)?;
    let change = RELOAD_FILTER.get().ok_or("logging has not started")?;
    change(filter).map_err(|error| error.to_string())
}

fn parse_filter(level: &str) -> Result<EnvFilter, String> {
    let parsed = check_level(level).and_then(|()| EnvFilter::try_new(directives(level)).map_err(|error| error.to_string()));
    parsed.map_err(|error| format!("setting log.level: {error}"))
}

/// Routes panics through the log queue. Writing directly could block forever if standard error is a pipe that is not read.
pub fn set_panic_hook() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        tracing::error!("thread '{}' {panic}", thread.name().unwrap_or("without a name"));
        if let Some(queue) = QUEUE.get() {
            queue.flush(PANIC_FLUSH_TIMEOUT);
        }
    }));
}

/// Logs the fatal error, if any, as the last line, and flushes with a timeout. With JSON logging the error is JSON too, unless
/// the filter disables errors.
pub fn shutdown(why: Option<&str>) {
    let queue = QUEUE.get_or_init(LineQueue::stderr);
    match why {
        Some(why) if IS_JSON.get().is_some() && tracing::enabled!(tracing::Level::ERROR) => tracing::error!("{why}"),
        Some(why) => {
            let priority = if is_read_by_journald() { priority(Level::ERROR) } else { "" };
            queue.push(with_priority(priority, format!("error: {why}\n").as_bytes()));
        }
        None => {}
    }
    queue.flush(EXIT_FLUSH_TIMEOUT);
}

/// Whether journald reads standard error: then `JOURNAL_STREAM` names the device and the inode of standard error.
fn is_read_by_journald() -> bool {
    let stream = rustix::fs::fstat(io::stderr()).ok().map(|stat| format!("{}:{}", stat.st_dev, stat.st_ino));
    stream.is_some() && stream == std::env::var("JOURNAL_STREAM").ok()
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
fn with_priority(priority: &str, text: &[u8]) -> Vec<u8> {
    if priority.is_empty() {
        return text.to_vec();
    }
    text.split_inclusive(|byte| *byte == b'\n').flat_map(|line| [priority.as_bytes(), line].concat()).collect()
}

/// Colors are only for terminals: escape codes in a file or in journald break searches.
fn has_colors() -> bool {
    let disabled = std::env::var_os("NO_COLOR").is_some_and(|set| !set.is_empty());
    !disabled && std::io::stderr().is_terminal()
}

/// Builds the filter directives for `level`.
///
/// openraft logs every message at `info`, and each connection failure many times a second. Our transport logs once when a node
/// goes down or recovers, and the node logs why it stops. So only openraft's other warnings are kept, unless `level` mentions it.
///
/// The PostgreSQL driver logs each statement at `debug`, including password verifiers. The LDAP decoder logs up to 2 MB of an
/// invalid response, which the node reports itself. reqsign logs the hash of each signed request, against which a
/// value could be guessed, and the secret path of a container's credentials. These are suppressed at every level.
fn directives(level: &str) -> String {
    const QUIET: &str = "openraft=warn,openraft::replication=error,openraft::core::heartbeat=off,\
        openraft::core::raft_core=error,openraft::engine::handler::replication_handler=error,openraft::raft::raft_inner=off";
    const SILENT: &str = "tokio_postgres=info,tokio_postgres::simple_query=info,ldap3_proto=off,reqsign=off";
    // `EnvFilter` would parse `info` with adjacent whitespace as a module name, and log only that.
    let level = expand_targets(&level.split_whitespace().collect::<String>());
    if level.contains("openraft") { format!("{level},{SILENT}") } else { format!("{level},{QUIET},{SILENT}") }
}

/// `node::engine=debug` means that module in whichever crate of the server it is.
fn expand_targets(level: &str) -> String {
    let mut directives: Vec<String> = level.split(',').map(str::to_owned).collect();
    for part in level.split(',').filter_map(|word| word.strip_prefix("node::")) {
        if part.starts_with("http") {
            directives.push(format!("node_{part}"));
        } else {
            directives.extend(["core", "services", "areas"].map(|name| format!("node_{name}::{part}")));
        }
    }
    directives.join(",")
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
        let enabled_targets = |level| {
            tracing::subscriber::with_default(tracing_subscriber::registry().with(parse_filter(level).unwrap()), || {
                [
                    tracing::enabled!(target: "node_core::engine::fold", Level::DEBUG),
                    tracing::enabled!(target: "node_services::api", Level::DEBUG),
                    tracing::enabled!(target: "node_http::vault", Level::DEBUG),
                ]
            })
        };
        assert_eq!(enabled_targets("warn,node=debug"), [true; 3]);
        assert_eq!(enabled_targets("warn,node::engine=debug"), [true, false, false]);
        assert_eq!(enabled_targets("warn,node::api=debug,node::http::vault"), [false, true, true]);
    }

    #[test]
    fn each_line_that_journald_reads_has_its_priority() {
        assert_eq!(with_priority(priority(Level::ERROR), b"error: no seal\nWRONG seal\n"), b"<3>error: no seal\n<3>WRONG seal\n");
        assert_eq!(with_priority("", b"a\nb\n"), b"a\nb\n");
        assert!(!is_read_by_journald() || std::env::var_os("JOURNAL_STREAM").is_some());
    }

    #[test]
    fn programs_that_read_the_log_can_read_its_last_line() {
        IS_JSON.get_or_init(|| ());
        let file = Arc::new(tempfile::tempfile().unwrap());
        let lines = tracing_subscriber::fmt().json().with_writer(file.clone()).finish();
        tracing::subscriber::with_default(lines, || shutdown(Some("the seal: seal.json is missing\nWRONG seal")));
        let mut text: String = String::new();
        let mut file: &File = &file;
        file.rewind().and_then(|()| file.read_to_string(&mut text)).unwrap();
        let line: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(line["level"] == "ERROR" && line["fields"]["message"].as_str().unwrap().starts_with("the seal:"), "{line}");
    }
}
