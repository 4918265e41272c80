//! `holdfast proxy put`.

use std::path::PathBuf;

use clap::{Args, builder::NonEmptyStringValueParser};
use proto_client::v1;

use super::render;
use crate::{
    exit::{ErrorContext, Failure},
    input,
    output::time,
    resolver::{Purpose, resolve_in},
    settings::{ProxyName, Session},
};

const EXAMPLES: &str = "\
Examples:
  holdfast proxy put openai --secret ai/openai --url https://api.openai.com --allow 'POST /v1/*' --variable OPENAI_API_KEY
  holdfast proxy put anthropic --secret ai/anthropic --url https://api.anthropic.com --header x-api-key --allow 'POST /v1/messages' --variable ANTHROPIC_API_KEY --rate-limit 60/1m
  holdfast proxy put git --secret github/bot --field token --url https://github.com --basic x-access-token --allow 'GET /acme/shop.git/info/refs' --allow 'POST /acme/shop.git/git-upload-pack'

Callers can do whatever the allowed requests do, which may include creating another key, so allow only what they need.

This replaces the whole proxy. `holdfast proxy update` changes single settings.";

/// The arguments of `holdfast proxy put`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Put {
    /// The proxy, as NAME or ENVIRONMENT:NAME; policies refer to it as proxy/NAME.
    name: String,
    /// The secret that holds the key. You must be able to read it.
    #[arg(long = "secret", value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    path: String,
    /// The field that holds the key, if the secret has fields.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    field: Option<String>,
    /// The only server that gets the key, such as https://api.example.com.
    #[allow(rustdoc::bare_urls, reason = "this is help text")]
    #[arg(long, value_name = "ORIGIN", value_parser = NonEmptyStringValueParser::new())]
    url: String,
    /// Allowed requests, as 'METHOD[,METHOD] PATH'; repeatable. A final * matches any rest, and an inner * one segment.
    #[allow(rustdoc::broken_intra_doc_links, reason = "this is help text")]
    #[arg(long, value_name = "RULE", required = true, value_parser = NonEmptyStringValueParser::new())]
    allow: Vec<String>,
    /// The header that carries the key, as NAME or 'NAME: PREFIX' (default: 'Authorization: Bearer').
    #[arg(long, value_name = "HEADER", value_parser = NonEmptyStringValueParser::new())]
    header: Option<String>,
    /// Send the key as this user's password, by HTTP basic authentication.
    #[arg(long, value_name = "USER", conflicts_with = "header", value_parser = NonEmptyStringValueParser::new())]
    basic: Option<String>,
    /// PEM file with the only CAs to trust for that server (default: those that the nodes trust).
    #[arg(long, value_name = "FILE")]
    upstream_ca: Option<PathBuf>,
    /// An environment variable that `holdfast run` sets to a placeholder for the key; repeatable.
    #[arg(long = "variable", value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    variables: Vec<String>,
    /// An environment variable that `holdfast run` sets to its local base URL; repeatable. For clients that ignore HTTPS_PROXY.
    #[arg(long = "url-variable", value_name = "NAME[=/PATH]", value_parser = NonEmptyStringValueParser::new())]
    url_variables: Vec<String>,
    /// The most calls of each caller in a period, such as 60/1m (default: no limit).
    #[arg(long, value_name = "N/DURATION", value_parser = RateLimit::parse)]
    rate_limit: Option<RateLimit>,
}

impl Put {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let ProxyName { environment, name } = ProxyName::resolve_subject(&self.name, session)?;
        let upstream_ca = self.upstream_ca.map(|file| input::read_pem(&file)).transpose()?;
        let client = session.client().await?;
        let request = v1::PutProxyRequest {
            secret: resolve_in(session, &client, &environment, &self.path, Purpose::Lookup).await?,
            environment: environment.clone(),
            name: name.clone(),
            field: self.field.unwrap_or_default(),
            url: self.url,
            allow: self.allow,
            header: self.header.unwrap_or_default(),
            basic_user: self.basic.unwrap_or_default(),
            upstream_ca: upstream_ca.map(|pem| pem.to_string()).unwrap_or_default(),
            variables: self.variables,
            url_variables: self.url_variables,
            rate_limit: self.rate_limit.map_or(0, |limit| limit.calls),
            rate_window_ms: self.rate_limit.map_or(0, |limit| limit.window_ms),
        };
        let proxy = client.proxies().put(request).await.context(|| format!("write proxy {name}"))?;
        if !proxy.blocked.is_empty() {
            session.out.warn(&format!("calls of proxy {name} are refused for now: {}", proxy.blocked));
        }
        let message = format!(
            "wrote proxy {name} for {}; a caller with the rule '{environment}:proxy/{name}:use' can run \
             `holdfast run --proxy {environment}:{name} -- COMMAND`",
            proxy.url
        );
        session.out.done(&render::to_json(&proxy), &message)
    }
}

/// The value of `--rate-limit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RateLimit {
    pub(crate) calls: u32,
    pub(crate) window_ms: u64,
}

impl RateLimit {
    /// Parses `60/1m`, or `60/m`. Zero is refused, because the server would take it as no limit.
    pub(crate) fn parse(text: &str) -> Result<RateLimit, String> {
        let invalid = || format!("`{text}` is not a rate limit: write a number of calls above zero and a period, such as 60/1m");
        let (calls, window) = text.split_once('/').ok_or_else(invalid)?;
        let calls = calls.trim().parse().ok().filter(|calls| *calls > 0).ok_or_else(invalid)?;
        let window = window.trim();
        if window.is_empty() {
            return Err(invalid());
        }
        let count = if window.chars().all(char::is_alphabetic) { "1" } else { "" };
        Ok(RateLimit { calls, window_ms: time::parse_nonzero_ms(&format!("{count}{window}"))? })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn a_rate_limit_needs_calls_and_a_period() {
        for text in ["60/1m", "60/m", "60/min", "60 / 60s"] {
            assert_eq!(RateLimit::parse(text), Ok(RateLimit { calls: 60, window_ms: 60_000 }), "{text}");
        }
        for text in ["", "60", "60/", "/1m", "0/1m", "-1/1m", "60/0s", "60/1", "60/M", "60/1m/2", "4294967296/1m"] {
            assert!(RateLimit::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(118), ..ProptestConfig::default() })]

        #[test]
        fn a_displayed_rate_limit_can_be_typed_again(calls in 1_u32.., window_ms in 1_u64..100_000_000) {
            let proxy = v1::Proxy { rate_limit: calls, rate_window_ms: window_ms, ..Default::default() };
            prop_assert_eq!(RateLimit::parse(&render::rate_limit(&proxy)), Ok(RateLimit { calls, window_ms }));
        }

        #[test]
        fn no_text_parses_as_unlimited(text in "[0-9]{0,11}/?[0-9smhdM é-]{0,6}") {
            prop_assert!(RateLimit::parse(&text).ok().is_none_or(|limit| limit.calls > 0 && limit.window_ms > 0));
        }
    }
}
