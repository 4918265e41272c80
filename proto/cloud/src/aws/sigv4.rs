//! AWS Signature Version 4 for POST requests without a query.

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use reqwest::{RequestBuilder, Url};
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::context::Node;
use crate::http::sha256_hex;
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

    /// Adds `headers` (with lowercase names), the body and the signature to a request for `url`.
    pub fn sign(
        &self,
        request: RequestBuilder,
        url: &str,
        headers: &[(&str, &str)],
        body: String,
        keys: &Token,
        server_time: Option<jiff::Timestamp>,
    ) -> Result<RequestBuilder, StoreError> {
        let url = Url::parse(url).map_err(|_| StoreError::misconfigured("the endpoint is not a valid URL"))?;
        let time = server_time.unwrap_or_else(|| self.node.now()).strftime("%Y%m%dT%H%M%SZ").to_string();
        let mut headers = headers.to_vec();
        headers.extend([("host", url.authority()), ("x-amz-date", time.as_str())]);
        headers.extend((!keys.session_token.is_empty()).then_some(("x-amz-security-token", keys.session_token.as_str())));
        headers.sort_unstable();

        let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let lines: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let canonical = format!("POST\n{}\n\n{lines}\n{names}\n{}", url.path(), sha256_hex(body.as_bytes()));
        let scope = format!("{}/{}/{}/aws4_request", &time[..8], self.region, self.service);
        let to_sign = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256_hex(canonical.as_bytes()));
        let secret = Zeroizing::new(format!("AWS4{}", keys.secret.as_str()).into_bytes());
        let signature = HEXLOWER.encode(&scope.split('/').chain([to_sign.as_str()]).fold(secret, |key, text| hmac(&key, text)));

        let id = &keys.access_key_id;
        let authorization = format!("AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
        let request = headers.into_iter().fold(request, |request, (name, value)| request.header(name, value));
        Ok(request.header("authorization", authorization).body(body))
    }
}

fn hmac(key: &[u8], text: &str) -> Zeroizing<Vec<u8>> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC accepts keys of any length");
    mac.update(text.as_bytes());
    Zeroizing::new(mac.finalize().into_bytes().to_vec())
}
