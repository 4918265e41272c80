//! Detects whether standard output is piped to a program that consumes data rather than a log. Any unknown reader gets masked
//! output, because CI runners and `tee` also read logs through a pipe.

use crate::platform::stdout_readers;

/// These never print their input in readable form.
const ARCHIVERS: &[&str] = &["age", "borg", "brotli", "bzip2", "gzip", "lz4", "pbzip2", "pigz", "restic", "xz", "zip", "zstd"];
/// These store their input, but may also print it, for example in an error message.
const LOADERS: &[&str] = &[
    "aws",
    "azcopy",
    "gpg",
    "kubectl",
    "mariadb",
    "mongorestore",
    "mysql",
    "openssl",
    "pg_restore",
    "psql",
    "rclone",
    "sqlite3",
    "ssh",
    "tar",
];

/// The program that reads standard output, if no secret can reach a log through it.
pub(super) fn archiver() -> Option<String> {
    let mut readers = stdout_readers();
    if readers.iter().all(|name| ARCHIVERS.contains(&name.as_str())) { readers.pop() } else { None }
}

/// A program that reads standard output as data.
pub(super) fn consumer() -> Option<String> {
    stdout_readers().into_iter().find(|name| ARCHIVERS.iter().chain(LOADERS).any(|known| known == name))
}
