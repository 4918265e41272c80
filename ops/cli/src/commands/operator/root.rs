//! `holdfast operator root`: generates a root token with the unseal keys.

use std::path::PathBuf;

use clap::Args;
use proto_client::v1;
use serde_json::json;
use zeroize::Zeroizing;

use super::seal_input;
use crate::{
    commands::token,
    exit::{ErrorContext, Exit, Failure},
    output::time,
    settings::Session,
};

/// The arguments of `holdfast operator root`.
#[derive(Args)]
pub(crate) struct Root {
    /// Lifetime of the token.
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, default_value = "1h")]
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
        let current = seal_input::prompt_unseal_keys(&client, self.kms).await?;
        let response = client.seal().root_token(v1::RootTokenRequest { current, ttl_ms: self.ttl }).await;
        let response = response.context(|| "generate a root token".to_owned())?;
        let token = Zeroizing::new(response.token);
        let until = time::local(response.expires_at_ms);
        let document =
            json!({ "accessor": response.accessor, "expires_at": time::utc(response.expires_at_ms), "index": response.index });
        match &self.out {
            Some(path) => {
                token::write_new(path, &token)?;
                session.out.done(&document, &format!("a root token, valid until {until}, is in {}", path.display()))
            }
            None if token.is_empty() => {
                Err(Failure::new(Exit::Unexpected, "no token was returned", "the response contains none"))
            }
            None => session.out.for_secret()?.text(&token),
        }
    }
}
