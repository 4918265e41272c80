//! Exit codes, and errors that say what failed, why and, if known, what to do next.

pub(crate) mod cause;

use std::{fmt, io};

use proto_client::{ClientError, CloudLoginError, ConfigError, ErrorDetails, IdentityError, Reason, v1};
use tonic::Code;

pub(crate) use self::cause::Cause;

/// Exit codes, which are a stable interface for scripts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Ok = 0,
    Unexpected = 1,
    Usage = 2,
    NotFound = 3,
    Denied = 4,
    NotAuthenticated = 5,
    Conflict = 6,
    Unavailable = 7,
    Integrity = 8,
    Partial = 9,
    OverLimit = 10,
    /// Only for `scan`.
    SecretsFound = 11,
    /// Only for `posture`.
    PostureFindings = 12,
    /// Only for `run`; follows the shell convention.
    CannotStart = 126,
    /// Only for `run`; follows the shell convention.
    NoProgram = 127,
}

/// The table that `holdfast help exit-codes` prints.
pub(crate) const TABLE: &str = "\
What the exit code of every command means:

  0  done
  1  something unexpected
  2  wrong usage, configuration or input: nothing was changed
  3  not found
  4  denied: no policy of the token allows it
  5  not authenticated: no token, or it has expired or was revoked
  6  conflict: the state is not what the command expected
  7  node sealed, no leader, unreachable, or too slow; a change may still have been made
  8  integrity failure: the journal or a bundle is damaged
  9  partial: some items were done and some failed, or the answer is incomplete or not verified
  10  over a limit: too many requests, or too much data or too many items
  11  `holdfast scan` found secrets
  12  `holdfast posture` has findings of the severity of --fail-on

`holdfast run` exits with the code of the program that it started, or with

  126  the program of `holdfast run` cannot be started
  127  there is no such program for `holdfast run`";

impl Exit {
    fn from_code(code: Code) -> Exit {
        match code {
            Code::NotFound => Exit::NotFound,
            Code::PermissionDenied => Exit::Denied,
            Code::Unauthenticated => Exit::NotAuthenticated,
            Code::Aborted | Code::AlreadyExists | Code::FailedPrecondition => Exit::Conflict,
            // The node runs an earlier release.
            Code::Unimplemented => Exit::Conflict,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled => Exit::Unavailable,
            Code::ResourceExhausted => Exit::OverLimit,
            Code::InvalidArgument | Code::OutOfRange => Exit::Usage,
            Code::DataLoss => Exit::Integrity,
            Code::Ok | Code::Unknown | Code::Internal => Exit::Unexpected,
        }
    }

    /// An unusable path is a usage error. A failing or full disk is not.
    pub(crate) fn from_io(error: &io::Error) -> Exit {
        use io::ErrorKind as Kind;
        match error.kind() {
            Kind::NotFound | Kind::PermissionDenied | Kind::AlreadyExists | Kind::DirectoryNotEmpty => Exit::Usage,
            Kind::IsADirectory | Kind::NotADirectory | Kind::ReadOnlyFilesystem => Exit::Usage,
            Kind::InvalidFilename | Kind::InvalidData => Exit::Usage,
            _ => Exit::Unexpected,
        }
    }
}

/// The error of a command that failed wholly or in part.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    what: String,
    why: String,
    cause: Cause,
    /// The typed reason, if a server gave one.
    reason: Option<Box<Reason>>,
    /// Overrides the default advice of `cause`.
    hint: Option<String>,
    /// Print nothing: the failure was already reported, or the output pipe is closed.
    silent: bool,
}

impl Failure {
    pub(crate) fn new(exit: Exit, what: impl Into<String>, why: impl Into<String>) -> Failure {
        Failure { exit, what: what.into(), why: why.into(), cause: Cause::Other, reason: None, hint: None, silent: false }
    }

    /// The command line or a setting is wrong.
    pub(crate) fn usage(what: impl Into<String>, why: impl Into<String>, hint: impl Into<String>) -> Failure {
        Failure::new(Exit::Usage, what, why).hint(hint)
    }

    /// A failure that only sets the exit code, because the command's output has already reported it.
    pub(crate) fn silent(exit: Exit) -> Failure {
        Failure { silent: true, ..Failure::new(exit, "", "") }
    }

    /// A local I/O error.
    pub(crate) fn io(what: impl Into<String>, error: &io::Error) -> Failure {
        if let Some(committable) = error.get_ref().and_then(|inner| inner.downcast_ref::<proto_file::Committable>()) {
            return Failure::usage(what, committable.to_string(), committable.advice());
        }
        let (why, hint) = describe_io_error(error);
        Failure::new(Exit::from_io(error), what, why).hint(hint)
    }

    /// The reason alone, for a row of a table.
    pub(crate) fn why(&self) -> &str {
        &self.why
    }

    pub(crate) fn cause(&self) -> &Cause {
        &self.cause
    }

    pub(crate) fn reason(&self) -> Option<&Reason> {
        self.reason.as_deref()
    }

    pub(crate) fn caused_by(self, cause: Cause) -> Failure {
        Failure { cause, ..self }
    }

    /// Sets the hint on what to do next, unless the cause [overrides it](Cause::overrides_command).
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Failure {
        if !self.cause.overrides_command() {
            self.hint = Some(hint.into());
        }
        self
    }

    /// Sets the hint only if the failure has this cause.
    pub(crate) fn hint_for(self, cause: &Cause, hint: impl Into<String>) -> Failure {
        if self.cause == *cause { self.hint(hint) } else { self }
    }

    /// Sets the hint unless the command has already set one.
    pub(crate) fn or_hint(self, hint: Option<String>) -> Failure {
        Failure { hint: self.hint.or(hint), ..self }
    }
}

/// Returns a user-friendly reason and a hint for an I/O error.
fn describe_io_error(error: &io::Error) -> (String, &'static str) {
    use io::ErrorKind as Kind;
    let (why, hint) = match error.kind() {
        Kind::NotFound => ("it does not exist", "check the path"),
        Kind::PermissionDenied => ("permission denied for this user", "check who owns it and its permissions"),
        Kind::AlreadyExists if error.get_ref().is_some() => {
            return (error.to_string(), "choose another location, or empty that one");
        }
        Kind::AlreadyExists => ("it already exists", "choose another name, or remove the existing one first"),
        Kind::IsADirectory => ("it is a folder", "name a file in it"),
        Kind::NotADirectory => ("part of its path is a file, not a folder", "check the path"),
        Kind::StorageFull | Kind::QuotaExceeded => ("no space is left there", "free up space, or choose another location"),
        Kind::ReadOnlyFilesystem => ("the file system is read-only", "choose another location"),
        Kind::InvalidData => ("it is not text", "check that it is the file that you mean"),
        _ => return (error.to_string(), "check the path, its permissions and the space left"),
    };
    (why.to_owned(), hint)
}

/// Prints what failed, why, and any hint on separate lines. The alternate form is one line, without the hint.
impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.silent {
            return Ok(());
        }
        if formatter.alternate() {
            return write!(formatter, "{}: {}", self.what, self.why);
        }
        write!(formatter, "error: {}\n  why: {}", self.what, self.why)?;
        self.hint.clone().or_else(|| self.cause.advice()).map_or(Ok(()), |hint| write!(formatter, "\n next: {hint}"))
    }
}

/// A failure to write output. A broken pipe (`| head`) is not an error.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        let silent = error.kind() == io::ErrorKind::BrokenPipe;
        let exit = if silent { Exit::Ok } else { Exit::Unexpected };
        Failure { silent, ..Failure::new(exit, "cannot write the output", error.to_string()) }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Failure {
        let hint = match &error {
            ConfigError::NoCa(_) => {
                "set HOLDFAST_CONFIG to the client.toml that `holdfastd dev` or `holdfastd kit` wrote, or give --ca-file"
            }
            ConfigError::Token => "`holdfast login` gets a token",
            _ => "check --addr, HOLDFAST_ADDR and the profile",
        };
        Failure::usage("cannot use the connection settings", error.to_string(), hint)
    }
}

/// Adds the attempted action to the error of a failed call.
pub(crate) trait ErrorContext<T> {
    /// `what` completes "error: cannot …".
    fn context(self, what: impl FnOnce() -> String) -> Result<T, Failure>;
}

impl<T> ErrorContext<T> for Result<T, ClientError> {
    fn context(self, what: impl FnOnce() -> String) -> Result<T, Failure> {
        self.map_err(|error| Failure::from_rpc(&what(), &error))
    }
}

impl<T> ErrorContext<T> for Result<T, CloudLoginError> {
    fn context(self, what: impl FnOnce() -> String) -> Result<T, Failure> {
        self.map_err(|error| {
            let (exit, why) = match error {
                CloudLoginError::Cluster(error) => return Failure::from_rpc(&what(), &error),
                CloudLoginError::Identity(IdentityError::Misconfigured(why)) => (Exit::Usage, why),
                CloudLoginError::Identity(IdentityError::Refused(why)) => (Exit::NotAuthenticated, why),
                CloudLoginError::Identity(IdentityError::Unavailable(why)) => (Exit::Unavailable, why),
            };
            Failure::new(exit, "cannot get an identity token from the cloud", why)
        })
    }
}

impl Failure {
    pub(crate) fn from_rpc(what: &str, error: &ClientError) -> Failure {
        let exit = Exit::from_code(error.code);
        let is_unknown_call = error.code == Code::Unimplemented && error.message.is_empty();
        let message = if is_unknown_call { "the server does not know this operation" } else { error.message.as_str() };
        let why = format!("{message} (request {}, node {})", error.request_id, error.endpoint);
        let failure = Failure::new(exit, format!("cannot {what}"), why).caused_by(Cause::from_rpc(error));
        let failure = Failure { reason: error.reason().map(Box::new), ..failure };
        match &error.hint {
            Some(hint) => failure.hint(hint.clone()),
            None => failure,
        }
    }
}

/// Converts the error of one batch item into a failure.
pub(crate) fn item_failure(what: &str, refusal: &v1::Refusal) -> Failure {
    let failure = Failure::new(Exit::from_code(Code::from(refusal.code)), format!("cannot {what}"), &refusal.message);
    Failure { reason: ErrorDetails::from_refusal(refusal).reason().map(Box::new), ..failure }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_grpc_code_has_the_exit_code_of_the_table() {
        let table = [
            (Code::NotFound, 3),
            (Code::PermissionDenied, 4),
            (Code::Unauthenticated, 5),
            (Code::Aborted, 6),
            (Code::AlreadyExists, 6),
            (Code::FailedPrecondition, 6),
            (Code::Unavailable, 7),
            (Code::DeadlineExceeded, 7),
            (Code::InvalidArgument, 2),
            (Code::OutOfRange, 2),
            (Code::Unimplemented, 6),
            (Code::Cancelled, 7),
            (Code::ResourceExhausted, 10),
            (Code::Internal, 1),
            (Code::DataLoss, 8),
        ];
        for (code, number) in table {
            assert_eq!(Exit::from_code(code) as u8, number, "{code:?}");
        }
        for number in 0..=12 {
            assert!(TABLE.contains(&format!("\n  {number}  ")), "{number} is not in the table");
        }
        for exit in [Exit::CannotStart, Exit::NoProgram] {
            assert!(TABLE.contains(&format!("\n  {}  ", exit as u8)), "{exit:?} is not in the table");
        }
    }

    #[test]
    fn file_errors_are_described_without_os_error_codes() {
        let folder = tempfile::tempdir().unwrap();
        let missing = std::fs::read(folder.path().join("none")).unwrap_err();
        let there = std::fs::create_dir(folder.path()).unwrap_err();
        for (error, why) in [(missing, "it does not exist"), (there, "it already exists")] {
            let text = Failure::io("cannot use it", &error).to_string();
            assert!(text.contains(why) && !text.contains("os error"), "{text}");
        }
    }

    #[test]
    fn an_error_with_advice_is_three_lines() {
        let text = Failure::new(Exit::Denied, "cannot read db/password", "no rule allows read").hint("ask").to_string();
        assert_eq!(text.lines().count(), 3);
        assert!(text.starts_with("error: cannot read db/password\n  why: no rule allows read\n next: "));
    }

    #[test]
    fn a_reader_that_goes_away_is_no_error() {
        let failure = Failure::from(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!((failure.exit, failure.to_string().as_str()), (Exit::Ok, ""));
    }
}
