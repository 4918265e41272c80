//! The flags that every command takes, and their variables.

use std::{path::PathBuf, time::Duration};

use clap::{
    Args,
    builder::{EnumValueParser, FalseyValueParser, StringValueParser},
};

use super::Unquoted;
use crate::output::{self, Format};

/// The flags that every command takes.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Globals {
    /// Nodes of the cluster, separated by commas [default: the profile's].
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_ADDR",
        hide_env_values = true,
        value_delimiter = ',',
        value_name = "URL",
        help_heading = "Connection"
    )]
    pub(crate) addr: Vec<String>,

    /// CA certificates (PEM) for verifying the nodes [default: the system's trust store].
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CA_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) ca_file: Option<PathBuf>,

    /// File that holds the token. Otherwise the token comes from HOLDFAST_TOKEN, HOLDFAST_TOKEN_FILE, the last login, the profile, or
    /// $XDG_STATE_HOME/holdfast/token. A token is never an argument.
    #[arg(long, global = true, value_name = "FILE", help_heading = "Connection")]
    pub(crate) token_file: Option<PathBuf>,

    /// The client's own certificate (PEM), for `login --certificate`.
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CERT_FILE",
        hide_env_values = true,
        value_name = "FILE",
        requires = "key_file",
        help_heading = "Connection"
    )]
    pub(crate) cert_file: Option<PathBuf>,

    /// The private key of the client certificate (PEM).
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_KEY_FILE",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) key_file: Option<PathBuf>,

    /// TOML file with addr, ca_file, token_file, environment, as `login` and `holdfastd dev` write it [default:
    /// ~/.config/holdfast/client.toml].
    #[arg(
        long,
        global = true,
        env = "HOLDFAST_CONFIG",
        hide_env_values = true,
        value_name = "FILE",
        help_heading = "Connection"
    )]
    pub(crate) profile_file: Option<PathBuf>,

    /// Time limit for one request, including retries [default: 10s, or 1h to save or prune snapshots].
    #[arg(long, global = true, env = "HOLDFAST_TIMEOUT", hide_env_values = true, value_name = "DURATION",
          value_parser = Unquoted(output::time::parse_duration), help_heading = "Connection")]
    pub(crate) timeout: Option<Duration>,

    /// The environment: development, staging, production … (default: that of .holdfast.toml, or of the profile).
    #[arg(
        short = 'e',
        long = "env",
        global = true,
        env = "HOLDFAST_ENV",
        hide_env_values = true,
        value_name = "NAME",
        value_parser = Unquoted(StringValueParser::new()),
        help_heading = "Connection"
    )]
    pub(crate) environment: Option<String>,

    /// Whether that comes from the command line, not from the variable.
    #[arg(skip)]
    pub(crate) has_environment_flag: bool,

    /// Whether the command works in one environment, so that a path must not name another one than `-e`.
    #[arg(skip)]
    pub(crate) has_one_environment: bool,

    /// Output format (default: a table on a terminal).
    #[arg(
        short,
        long,
        global = true,
        env = "HOLDFAST_OUTPUT",
        hide_env_values = true,
        value_name = "FORMAT",
        value_parser = Unquoted(EnumValueParser::<Format>::new()),
        help_heading = "Output"
    )]
    pub(crate) output: Option<Format>,

    /// Print only the result.
    #[arg(short, long, global = true, help_heading = "Output")]
    pub(crate) quiet: bool,

    /// Disable colors.
    #[arg(long, global = true, help_heading = "Output")]
    pub(crate) no_color: bool,

    /// Skip confirmation prompts.
    #[arg(long, global = true, env = "HOLDFAST_YES", hide_env_values = true,
          value_parser = Unquoted(FalseyValueParser::new()), help_heading = "Output")]
    pub(crate) yes: bool,
}
