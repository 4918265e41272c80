//! The personal override: an optional dotenv file beside the project file, which Git ignores.

pub(crate) const OVERRIDE_FILE: &str = ".holdfast.local.env";
