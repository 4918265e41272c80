//! Outbound identity federation: STS signs a JWT about its caller.

use zeroize::Zeroizing;

use super::config::{Config, Purpose};
use super::credentials::{Provider, instance_region};
use crate::context::Node;
use crate::http::aws_error::{code, throttled};
use crate::http::{self, Effect, Http, Response};
use crate::options::is_identifier;
use crate::{ErrorKind, Options, StoreError};

/// The shortest lifetime that STS allows. The token is used at once, and STS refuses one that would outlive the caller's session.
const LIFETIME_S: &str = "60";

pub(crate) async fn fetch(http: &Http, node: Node, audience: &str) -> Result<Zeroizing<String>, StoreError> {
    let config = Config::new(node, Purpose::Seal).with_files().await?;
    // Fail early, because the credential chain would otherwise fall back to a different identity.
    if let Some(name) = config.node.variable("AWS_PROFILE").filter(|name| !config.has_profile(name)) {
        return Err(StoreError::misconfigured(format!("AWS_PROFILE names the profile {name}, which does not exist")));
    }
    let region = match config.region() {
        None => match instance_region(&config).await {
            // The metadata service is busy. If it is absent, the region has to be configured.
            Err(error) if error.kind == ErrorKind::Throttled || error.status == Some(503) => return Err(error),
            found => found.ok(),
        },
        region => region,
    };
    let region = region.filter(|region| is_identifier(region));
    let region = region.ok_or_else(|| StoreError::misconfigured("set AWS_REGION to a region such as eu-west-1"))?;
    let provider = Provider::new(&Options::in_region(&region), None, config)?;
    let keys = provider.credentials(http).await?;
    let fields = [
        ("Action", "GetWebIdentityToken"),
        ("Version", "2011-06-15"),
        ("Audience.member.1", audience),
        ("DurationSeconds", LIFETIME_S),
        ("SigningAlgorithm", "ES384"),
    ];
    let response = http::send(provider.sts_request(http, &keys, &fields).await?, Effect::Reads).await;
    response.and_then(|response| parse_token(&response)).map_err(|error| error.redact(&keys.session_token))
}

fn parse_token(response: &Response) -> Result<Zeroizing<String>, StoreError> {
    if response.is_success() {
        let token = response.element("WebIdentityToken").ok_or_else(|| StoreError::malformed("WebIdentityToken"))?;
        return Ok(Zeroizing::new(token.to_owned()));
    }
    let what = match code(response) {
        "OutboundWebIdentityFederationDisabledException" => {
            "issues no tokens in this account. Run `aws iam enable-outbound-web-identity-federation`"
        }
        "AccessDenied" => "denied the request. Allow the role sts:GetWebIdentityToken for this audience",
        _ => "refused the request",
    };
    Err(throttled(response).unwrap_or_else(|| response.error(ErrorKind::Unauthenticated, what)))
}
