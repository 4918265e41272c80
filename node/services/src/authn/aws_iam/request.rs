//! The signed request of a login. It comes from an unauthenticated client, so only one exact request is passed on.

use super::Failure::{self, Invalid};
use super::Sts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proto_cloud::aws::partition::Partition;
use reqwest::Url;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use serde_json::{Map, Value};
use zeroize::Zeroizing;

/// The longest field, in base64. Session tokens have a few KiB.
const FIELD_BYTES_MAX: usize = 32 << 10;
const ALLOWED_BODIES: [&str; 2] = ["Action=GetCallerIdentity&Version=2011-06-15", "Version=2011-06-15&Action=GetCallerIdentity"];
const SERVER_ID_HEADER: &str = "x-vault-aws-iam-server-id";
/// The headers that AWS SDKs sign. Others, such as `Accept` and `X-Amz-Target`, are not forwarded, because they could change what
/// STS does or returns.
const FORWARDED_HEADERS: [&str; 11] = [
    "amz-sdk-invocation-id",
    "amz-sdk-request",
    "authorization",
    "content-type",
    "host",
    "user-agent",
    "x-amz-content-sha256",
    "x-amz-date",
    "x-amz-security-token",
    "x-amz-user-agent",
    SERVER_ID_HEADER,
];

/// The fields of Vault's login request.
pub struct SignedRequest {
    /// `iam_http_request_method`.
    pub method: String,
    /// `iam_request_url`, in base64.
    pub url: String,
    /// `iam_request_headers`: a JSON object, usually in base64.
    pub headers: Zeroizing<String>,
    /// `iam_request_body`, in base64.
    pub body: String,
}

/// What may be sent to STS.
pub(super) struct ValidatedRequest {
    pub(super) region: String,
    pub(super) headers: HeaderMap,
    pub(super) form: String,
}

impl SignedRequest {
    pub(super) fn validate(&self, sts: &Sts) -> Result<ValidatedRequest, Failure> {
        require(self.method == "POST", "iam_http_request_method must be POST")?;
        let form = decode(&self.body).filter(|form| ALLOWED_BODIES.contains(&form.as_str()));
        let form = form.ok_or(Invalid("iam_request_body must be Action=GetCallerIdentity&Version=2011-06-15, in base64"))?;
        let url = decode(&self.url).and_then(|url| Url::parse(&url).ok()).filter(|url| url.query().is_none());
        let url = url.ok_or(Invalid("iam_request_url must be a URL without a query, in base64"))?;
        let given = parse_headers(&self.headers, &url)
            .ok_or(Invalid("iam_request_headers must be a JSON object with one value for each header, in base64"))?;
        let header = |name: &str| given.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();

        let (region, signed) = parse_authorization(header("authorization"))
            .ok_or(Invalid("the Authorization header must be a version 4 signature for STS in an AWS region"))?;
        require(
            signed.contains(&SERVER_ID_HEADER) && header(SERVER_ID_HEADER) == sts.server_id,
            "the header X-Vault-AWS-IAM-Server-ID must be signed, and equal the mount's iam_server_id_header_value: set header_value",
        )?;
        // The HTTP client sets the length.
        let is_known = signed.iter().all(|name| FORWARDED_HEADERS.contains(name) || *name == "content-length");
        require(is_known, "the signature covers a header that GetCallerIdentity does not need")?;
        require(header("content-type").starts_with("application/x-www-form-urlencoded"), "the Content-Type must be a form")?;
        let is_endpoint = Url::parse(&sts.url(region)).is_ok_and(|own| own.authority() == header("host"));
        require(
            is_endpoint || is_sts_host(header("host"), region),
            "the request must be signed for a host of STS in its region",
        )?;

        let forwarded = given.iter().filter(|(name, _)| FORWARDED_HEADERS.contains(&name.as_str()));
        let headers = forwarded.map(|(name, value)| (name.clone(), value.clone())).collect();
        Ok(ValidatedRequest { region: region.to_owned(), headers, form })
    }
}

fn require(holds: bool, rule: &'static str) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Invalid(rule)) }
}

/// Decodes a base64 field. Whitespace is ignored, because the `base64` command wraps its output.
fn decode(field: &str) -> Option<String> {
    let joined: String = (field.len() <= FIELD_BYTES_MAX).then(|| field.split_whitespace().collect())?;
    String::from_utf8(STANDARD.decode(joined).ok()?).ok()
}

/// Parses the request's headers. A missing `Host` is taken from the URL, because Go clients send it only there.
fn parse_headers(field: &str, url: &Url) -> Option<HeaderMap> {
    let is_plain = field.starts_with('{') && field.len() <= FIELD_BYTES_MAX;
    let json = Zeroizing::new(if is_plain { field.to_owned() } else { decode(field)? });
    let mut headers = HeaderMap::new();
    for (name, values) in serde_json::from_str::<Map<String, Value>>(&json).ok()? {
        let [value] = values.as_array().map_or(std::slice::from_ref(&values), Vec::as_slice) else { return None };
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        let value = HeaderValue::from_bytes(text.as_bytes()).ok()?;
        if headers.try_insert(name, value).ok()?.is_some() {
            return None;
        }
    }
    if !headers.contains_key("host") {
        headers.try_insert("host", HeaderValue::from_str(url.authority()).ok()?).ok()?;
    }
    Some(headers)
}

/// Returns the region and the signed header names. Parsing is strict, so that no part can hide a second `SignedHeaders`, which
/// STS might read instead.
fn parse_authorization(header: &str) -> Option<(&str, Vec<&str>)> {
    let parts: Vec<&str> = header.strip_prefix("AWS4-HMAC-SHA256 ")?.split(',').map(str::trim).collect();
    let [credential, signed, signature] = parts[..] else { return None };
    let scope: Vec<&str> = credential.strip_prefix("Credential=")?.split('/').collect();
    let [key, date, region, "sts", "aws4_request"] = scope[..] else { return None };
    let is_plain = [key, date, signature.strip_prefix("Signature=")?].concat().bytes().all(|byte| byte.is_ascii_alphanumeric());
    let signed = signed.strip_prefix("SignedHeaders=")?.split(';').collect();
    (is_plain && is_region(region)).then_some((region, signed))
}

/// Validates a region name. It becomes part of a host name, and `sts.s3-us-west-2.amazonaws.com` would be a third party's S3
/// bucket.
fn is_region(text: &str) -> bool {
    let parts: Vec<&str> = text.split('-').collect();
    let Some((number, words)) = parts.split_last() else { return false };
    (2..=3).contains(&words.len())
        && (words[0].len() == 2 || words[0] == "eusc")
        && words.iter().all(|word| (2..=12).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_lowercase()))
        && (1..=2).contains(&number.len())
        && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether `host` is an STS host for `region`. The global host is always accepted, because hvac signs it in every region.
fn is_sts_host(host: &str, region: &str) -> bool {
    let suffix = Partition::of(region).dns_suffix;
    let domain = host.strip_prefix("sts.").or(host.strip_prefix("sts-fips.")).unwrap_or_default();
    host == "sts.amazonaws.com"
        || [suffix, "api.aws"].into_iter().any(|suffix| domain.split_once('.') == Some((region, suffix)))
        || host.ends_with(&format!(".sts.{region}.vpce.{suffix}"))
}
