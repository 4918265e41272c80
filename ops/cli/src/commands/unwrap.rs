//! `holdfast unwrap`.

use std::io::Write;

use clap::Args;
use proto_client::v1::{self, unwrap_response::Contents};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::{
    documents::node::Node,
    exit::{ErrorContext, Failure},
    input,
    output::{Format, mask::sanitize_lines, table, time},
    settings::Session,
    value::Plain,
};

const EXAMPLES: &str = "\
Examples:
  holdfast unwrap @handed-over
  pbpaste | holdfast unwrap -
  holdfast unwrap --lookup @handed-over       what is in it, without opening it
  TOKEN=$(holdfast unwrap @handed-over -o raw)

A token can be unwrapped once. If it was already unwrapped, assume that it was intercepted.";

/// Unwrap a single-use wrapping token. No other token is needed.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Unwrap {
    /// Where to read the wrapping token or shared link: @FILE, - for standard input, ? for a prompt, or the token itself.
    #[arg(value_name = "FROM")]
    from: String,
    /// Show what the token contains, who created it and when it expires, without unwrapping it.
    #[arg(long)]
    lookup: bool,
}

impl Unwrap {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let token = input::read_line(&self.from, "wrapping token")?.unwrap_or_else(|| Zeroizing::new(self.from.clone()));
        let request = v1::UnwrapRequest { token: extract_token(&token).to_owned() };
        let client = session.client().await?;
        if self.lookup {
            let found = client.wrapping().lookup(request).await.context(|| "look up the wrapping token".to_owned())?;
            return session.out.show(&to_json(&found), |out| write_details(out, &found));
        }
        session.out.for_secret()?;
        let response = client.wrapping().unwrap(request).await.context(|| "unwrap".to_owned())?;
        show(session, response)
    }
}

/// Extracts the token from a web UI link. Other text is returned unchanged.
pub(super) fn extract_token(text: &str) -> &str {
    text.rsplit_once("?token=").map_or(text, |(_, token)| token)
}

/// Returns a wrapping token's metadata as JSON, without the token itself.
pub(crate) fn to_json(wrapped: &v1::WrapToken) -> Value {
    json!({
        "accessor": wrapped.accessor,
        "about": wrapped.about,
        "created": time::utc(wrapped.created_at_ms),
        "created_by": wrapped.created_by,
        "expires": time::utc(wrapped.expires_at_ms),
    })
}

fn write_details(out: &mut dyn Write, wrapped: &v1::WrapToken) -> std::io::Result<()> {
    let rows = [
        ("holds", wrapped.about.clone()),
        ("made", format!("{} by {}", time::local(wrapped.created_at_ms), wrapped.created_by)),
        ("expires", time::local(wrapped.expires_at_ms)),
    ];
    table::key_values(out, rows)
}

/// Prints a newly created wrapping token.
pub(crate) fn print_wrap_token(session: &Session, wrapped: v1::WrapToken) -> Result<(), Failure> {
    let text = Zeroizing::new(wrapped.token.clone());
    session.out.for_secret()?;
    if session.out.format() == Format::Raw {
        return session.out.text(&text);
    }
    let mut body = to_json(&wrapped);
    body["wrap_token"] = json!(text.as_str());
    session.out.show(&body, |out| {
        writeln!(out, "wrapping token  {}", text.as_str())?;
        write_details(out, &wrapped)
    })?;
    session.out.note("give it to the recipient: `holdfast unwrap` can open it once");
    Ok(())
}

fn show(session: &Session, response: v1::UnwrapResponse) -> Result<(), Failure> {
    let description = response.about.clone();
    let (text, mut body) = match response.contents {
        Some(Contents::Token(created)) => {
            (Zeroizing::new(created.token.into_bytes()), super::token::to_json(&created.details.unwrap_or_default()))
        }
        Some(Contents::SecretId(created)) => {
            (Zeroizing::new(created.secret_id.into_bytes()), json!({ "role_id": created.role_id }))
        }
        Some(Contents::Secret(read)) => (Plain::from(read.value).raw(), json!({})),
        Some(Contents::Given(bytes)) => (Zeroizing::new(bytes.to_vec()), json!({})),
        None => return Err(Failure::new(crate::exit::Exit::Unexpected, "cannot unwrap", "the wrapping token contained no data")),
    };
    if session.out.value_format() == Format::Raw {
        return session.out.raw(&text);
    }
    let readable = Plain::bytes(text.to_vec());
    body["about"] = json!(description);
    let role_id = body["role_id"].as_str().unwrap_or_default().to_owned();
    session.out.show_values(Node::from(&body).with("contents", readable.to_node()), |out| {
        writeln!(out, "{}", sanitize_lines(&readable.display_text()))?;
        let created = format!("{} by {}", time::local(response.created_at_ms), response.created_by);
        table::key_values(out, [("was", description.clone()), ("role id", role_id), ("made", created)])
    })
}
