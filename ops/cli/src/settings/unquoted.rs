//! Strips quotes from the values of settings.

use std::ffi::OsStr;

use clap::{
    Arg, Command, Error,
    builder::{PossibleValue, TypedValueParser},
};
use storage_backup::trim_value;

/// Wraps a value parser to strip surrounding quotes, which `docker run --env-file` passes on literally.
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
