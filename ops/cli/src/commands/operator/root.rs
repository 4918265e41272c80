//! `holdfast operator root`.

use std::path::PathBuf;

use clap::Args;
use proto_client::v1;
use serde_json::json;
use zeroize::Zeroizing;

use super::seal_input;
use crate::{
    commands::token,
    exit::{Doing, Exit, Failure},
    output::time,
    settings::Session,
};

/// Makes a root token.
#[derive(Args)]
pub(crate) struct Root {
    /// Lifetime of the token.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_bound_ms, default_value = "1h")]
    ttl: u64,
    /// Write it to a new private file.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Of several seals, use a KMS key: read the output of `holdfastd seal-key`.
    #[arg(long)]
    kms: bool,
}

impl Root {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let current = seal_input::ask_proof(&client, self.kms).await?;
        let made = client.seal().root_token(v1::RootTokenRequest { current, ttl_ms: self.ttl }).await;
        let made = made.doing(|| "generate a root token".to_owned())?;
        let text = Zeroizing::new(made.token);
        let until = time::local(made.expires_at_ms);
        let document = json!({ "accessor": made.accessor, "expires_at": time::utc(made.expires_at_ms), "index": made.index });
        match &self.out {
            Some(path) => {
                token::write_new(path, &text)?;
                session.out.done(&document, &format!("a root token, valid until {until}, is in {}", path.display()))
            }
            None if text.is_empty() => Err(Failure::new(Exit::Unexpected, "no token was returned", "the response contains none")),
            None => session.out.text(&text),
        }
    }
}
