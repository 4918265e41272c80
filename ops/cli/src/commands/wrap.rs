//! `holdfast wrap`.

use bytes::Bytes;
use clap::Args;
use proto_client::v1;

use super::unwrap::print_wrap_token;
use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::time,
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast wrap @report.pdf --description 'the report'
  generate-key | holdfast wrap - --ttl 10m -o raw

At most 60 KiB. `holdfast unwrap` opens it once, for anyone with the wrapping token. The audit log records both steps.";

/// Wrap data in a single-use token, to hand it to someone.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Wrap {
    /// Where to read the data: @FILE, - for standard input, or ? for a prompt.
    #[arg(value_name = "FROM")]
    from: String,
    /// How long the wrapping token is valid, at most a week.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = time::parse_nonzero_ms)]
    ttl: u64,
    /// A description, which is recorded in the audit log and shown by `unwrap --lookup`.
    #[arg(long = "description", value_name = "TEXT", default_value = "", hide_default_value = true)]
    about: String,
}

impl Wrap {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let contents = input::read_bytes(&self.from, "what to wrap")?;
        let request = v1::WrapRequest { about: self.about, contents: Bytes::from_owner(contents), ttl_ms: self.ttl };
        let wrapped = session.client().await?.wrapping().wrap(request).await.context(|| "wrap the data".to_owned())?;
        print_wrap_token(session, wrapped)
    }
}
