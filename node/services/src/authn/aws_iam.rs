//! Verifies an AWS identity: the caller signs a `GetCallerIdentity` request, and this node sends it to STS. No answer is cached.

#[doc(hidden)]
pub mod fuzzing;
mod reply;
mod request;

pub use reply::CallerIdentity;
pub use request::SignedRequest;

use super::jwks::{KeySets, check_address};
use super::provider_client::RequestError;
use super::queue::{Busy, Waiter};
use proto_cloud::aws::partition::{Partition, service_address};
use serde_json::{Map, Value};

/// The setting of a mount with the value that callers must sign.
pub const SERVER_ID: &str = "iam_server_id_header_value";
/// The default endpoint. It is replaced by the public endpoint of the signature's region, because the global one accepts only
/// signatures for `us-east-1`.
const GLOBAL_ENDPOINT: &str = "https://sts.amazonaws.com";

/// The settings of an `aws` mount.
pub struct Sts {
    /// May contain `{region}`.
    pub endpoint: String,
    /// The value that callers must sign in `X-Vault-AWS-IAM-Server-ID`. It keeps another service that receives such requests from
    /// replaying them here.
    pub server_id: String,
}

/// Why a signed request did not identify its caller.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The caller has to correct this.
    Invalid(&'static str),
    /// STS answered with this error code.
    Rejected(String),
    /// STS gave no usable answer, for this cause.
    Unavailable(String),
    Busy(Busy),
}

impl Sts {
    /// Reads a mount's settings. Returns `None` if they lack the server id.
    #[must_use]
    pub fn from_settings(settings: &Map<String, Value>) -> Option<Sts> {
        let text = |name: &str| settings.get(name).and_then(Value::as_str).map(str::trim).filter(|text| !text.is_empty());
        let endpoint = text("sts_endpoint").unwrap_or(GLOBAL_ENDPOINT).trim_end_matches('/').to_owned();
        Some(Sts { endpoint, server_id: text(SERVER_ID)?.to_owned() })
    }

    /// Returns the STS URL for a request that was signed for `region`. No other part of the request affects the URL.
    #[must_use]
    pub fn url(&self, region: &str) -> String {
        if self.endpoint == GLOBAL_ENDPOINT {
            return format!("{}/", service_address("sts", region));
        }
        format!("{}/", self.endpoint.replace("{region}", region))
    }

    pub(crate) async fn identify(
        &self,
        sets: &KeySets,
        signed: &SignedRequest,
        waiter: Waiter,
    ) -> Result<CallerIdentity, Failure> {
        let request::ValidatedRequest { region, headers, form } = signed.validate(self)?;
        let url = self.url(&region);
        check_address(&url).map_err(Failure::Unavailable)?;
        let _slot = sets.providers.queues.wait(&url, waiter).await.map_err(Failure::Busy)?;
        let post = |http: &reqwest::Client| http.post(url.as_str()).headers(headers.clone()).body(form.clone());
        let response =
            sets.providers.send_idempotent(url.as_str(), "", waiter.finish_by, post).await.map_err(|why| match why {
                RequestError::Failed(cause) => Failure::Unavailable(cause),
                overload => Failure::Busy(Busy::report(&url, &overload.to_string())),
            })?;
        let identity =
            reply::parse(response.status.as_u16(), &String::from_utf8_lossy(&response.body)).map_err(
                |failure| match failure {
                    Failure::Unavailable(code) if code.starts_with("Throttling") => Failure::Busy(Busy::report(&url, &code)),
                    other => other,
                },
            )?;
        // AWS partitions have different operators, so STS in one is not trusted for the accounts of another.
        if identity.principal.partition != Partition::of(&region).name {
            return Err(Failure::Unavailable("the answer names an identity of another partition".to_owned()));
        }
        Ok(identity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_address_follows_from_the_region_and_its_partition() {
        let sts = Sts::from_settings(&Map::from_iter([(SERVER_ID.to_owned(), Value::from("holdfast"))])).unwrap();
        assert_eq!(sts.url("eu-west-1"), "https://sts.eu-west-1.amazonaws.com/");
        assert_eq!(sts.url("cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn/");
        assert_eq!(sts.url("eusc-de-east-1"), "https://sts.eusc-de-east-1.amazonaws.eu/");
    }
}
