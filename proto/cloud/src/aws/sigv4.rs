//! Signs POST requests with AWS Signature Version 4.

use reqsign_aws_v4::{Credential, PayloadChecksumMode, PayloadHash, PercentEncodingMode, RequestSigner};
use reqsign_core::time::Timestamp;
use reqsign_core::{Context, SignRequest as _};
use reqwest::{Method, RequestBuilder, Url};
use zeroize::Zeroize as _;

use crate::context::Node;
use crate::crypto::AwsLc;
use crate::http::{Http, sha256_hex};
use crate::token_cache::Token;
use crate::{Options, StoreError};

pub struct Signer {
    service: &'static str,
    region: String,
    node: Node,
}

impl Signer {
    pub fn new(service: &'static str, settings: &Options, node: Node) -> Signer {
        Signer::in_region(service, settings.option("region").unwrap_or_default(), node)
    }

    pub fn in_region(service: &'static str, region: &str, node: Node) -> Signer {
        Signer { service, region: region.to_owned(), node }
    }

    /// Builds a signed request for `url`.
    pub async fn sign(
        &self,
        http: &Http,
        url: &str,
        headers: &[(&str, &str)],
        body: String,
        keys: &Token,
        server_time: Option<jiff::Timestamp>,
    ) -> Result<RequestBuilder, StoreError> {
        let invalid_url = || StoreError::misconfigured("the endpoint is not a valid URL");
        let url = Url::parse(url).map_err(|_| invalid_url())?;
        let hash = PayloadHash::new(sha256_hex(body.as_bytes())).expect("a hash in hex is visible ASCII");
        let request = ::http::Request::post(url.as_str()).extension(hash);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let (mut parts, ()) = request.body(()).map_err(|_| invalid_url())?.into_parts();

        let time = server_time.unwrap_or_else(|| self.node.now());
        let signer = self.request_signer().with_time(Timestamp::from_second(time.as_second()).unwrap_or_default());
        let mut credential = Credential {
            access_key_id: keys.access_key_id.clone(),
            secret_access_key: keys.secret.to_string(),
            session_token: (!keys.session_token.is_empty()).then(|| keys.session_token.to_string()),
            expires_in: None,
        };
        let signed = signer.sign_request(&Context::new().with_crypto(AwsLc), &mut parts, Some(&credential), None).await;
        credential.secret_access_key.zeroize();
        signed
            .map_err(|_| StoreError::misconfigured("cannot sign the request: a key is empty or contains an invalid character"))?;
        Ok(http.request(Method::POST, url.as_str()).headers(parts.headers).body(body))
    }

    /// reqsign's defaults are those of S3, which differs from all other services.
    pub(super) fn request_signer(&self) -> RequestSigner {
        RequestSigner::new(self.service, &self.region)
            .with_percent_encoding_mode(PercentEncodingMode::Double)
            .with_payload_checksum_mode(PayloadChecksumMode::NoHeader)
    }
}
