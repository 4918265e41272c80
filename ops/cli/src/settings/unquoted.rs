//! Settings as they are meant, however their variables came to be.

use std::ffi::OsStr;

use clap::{
    Arg, Command, Error,
    builder::{PossibleValue, TypedValueParser},
};
use storage_backup::trim_value;

/// Reads a setting without the quotes around it: `docker run --env-file` hands them on.
#[derive(Clone)]
pub(crate) struct Unquoted<P>(pub(crate) P);

impl<P: TypedValueParser> TypedValueParser for Unquoted<P> {
    type Value = P::Value;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<P::Value, Error> {
        let unquoted = value.to_str().map_or(value, |text| OsStr::new(trim_value(text)));
        self.0.parse_ref(command, argument, unquoted)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}
