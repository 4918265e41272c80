//! Invariants of the AWS login parsers, shared by the fuzz target and the property tests. No request is sent.

use super::{GLOBAL_ENDPOINT, SignedRequest, Sts, reply};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proto_cloud::aws::arn::IamPrincipal;
use proto_cloud::aws::partition::Partition;
use reqwest::Url;
use zeroize::Zeroizing;

/// A valid request (its URL, body and headers, one on each line), reply and ARN.
#[must_use]
pub fn samples(region: &str, account: &str, name: &str) -> [String; 3] {
    let scope = format!("AKIDTEST/20260101/{region}/sts/aws4_request");
    let headers = serde_json::json!({
        "Authorization": format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host;x-vault-aws-iam-server-id, Signature=0a"),
        "Content-Type": ["application/x-www-form-urlencoded"],
        "X-Amz-Target": "Other",
        "X-Vault-AWS-IAM-Server-ID": "holdfast",
    });
    let result = format!("<Arn>arn:aws:sts::{account}:assumed-role/{name}/i-0</Arn><Account>{account}</Account>");
    let result = format!("<GetCallerIdentityResult>{result}</GetCallerIdentityResult>");
    [
        format!("{GLOBAL_ENDPOINT}/\nAction=GetCallerIdentity&Version=2011-06-15\n{headers}"),
        format!("<GetCallerIdentityResponse xmlns=\"sts\">\n{result}\n</GetCallerIdentityResponse>"),
        format!("arn:aws:iam::{account}:role/shop/{name}"),
    ]
}

/// Parses `text` as a signed request, as an STS response and as an ARN. Returns the request's region and the two canonical ARNs,
/// with `None` for each parser that rejects it.
///
/// # Panics
/// If a parser accepts what it must not.
#[must_use]
pub fn check(text: &str) -> [Option<String>; 3] {
    [check_request(text), check_reply(text), check_arn(text)]
}

/// Only `GetCallerIdentity`, signed for this cluster, is passed on, and only to STS.
fn check_request(text: &str) -> Option<String> {
    let mut fields = text.splitn(3, '\n').map(|field| STANDARD.encode(field));
    let url = fields.next()?;
    let body = fields.next()?;
    let headers = Zeroizing::new(fields.next()?);
    let sts = Sts { endpoint: GLOBAL_ENDPOINT.to_owned(), server_id: "holdfast".to_owned() };
    let signed = SignedRequest { method: "POST".to_owned(), url, headers, body };
    let request = signed.validate(&sts).ok()?;
    let region = request.region;
    let headers = request.headers;

    let url = Url::parse(&sts.url(&region)).expect("an accepted region gives a URL");
    let labels: Vec<&str> = url.host_str().unwrap_or_default().splitn(3, '.').collect();
    assert_eq!(labels, ["sts", region.as_str(), Partition::of(&region).dns_suffix], "{text}");
    assert!(!region.starts_with("s3"), "{text}");
    let mut pairs: Vec<&str> = request.form.split('&').collect();
    pairs.sort_unstable();
    assert_eq!(pairs, ["Action=GetCallerIdentity", "Version=2011-06-15"], "{text}");
    assert_eq!(headers["x-vault-aws-iam-server-id"], "holdfast", "{text}");
    assert!(headers["authorization"].to_str().is_ok_and(|value| value.contains("x-vault-aws-iam-server-id")), "{text}");
    assert!(!headers.contains_key("accept") && !headers.contains_key("x-amz-target"), "{text}");
    Some(region)
}

/// An identity is never taken from an error, or from a document inside other text.
fn check_reply(text: &str) -> Option<String> {
    assert!(reply::parse(403, text).is_err(), "{text}");
    let principal = reply::parse(200, text).ok()?.principal;
    for echo in [format!("<Message>{text}</Message>"), format!("x{text}"), format!("{text}x"), text.repeat(2)] {
        assert!(reply::parse(200, &echo).is_err(), "{echo}");
    }
    assert!(text.matches(principal.account.as_str()).count() >= 2, "{text}");
    Some(principal.to_string())
}

/// The canonical form keeps the account, reads back the same, and is literal in a pattern.
fn check_arn(text: &str) -> Option<String> {
    let (principal, session) = IamPrincipal::of_caller(text).ok()?;
    let canonical = principal.to_string();
    assert_eq!(text.split(':').nth(4), Some(principal.account.as_str()));
    assert_eq!(IamPrincipal::parse(text).is_ok(), session.is_none() && !text.contains('*'), "{text}");
    assert!(!canonical.contains(['*', '?', '\\', '"', ' ']), "{text}");
    assert_eq!(IamPrincipal::parse(&canonical), Ok(principal), "{text}");
    Some(canonical)
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGIONS: [&str; 4] = ["us-east-1", "cn-north-1", "us-gov-west-1", "eusc-de-east-1"];
    const PIECES: [&str; 16] = ["", "a", "7", ".", "/", ":", "*", "@", "#", ",", ";", "<", ">", "\"", " ", "\u{e9}"];

    /// Numbers that depend only on the seed, each below the given bound.
    fn numbers(seed: u32) -> impl FnMut(usize) -> usize {
        let mut stream = blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof();
        move |bound: usize| {
            let mut bytes = [0; 2];
            stream.fill(&mut bytes);
            usize::from(u16::from_le_bytes(bytes)) % bound
        }
    }

    #[test]
    fn valid_input_gives_its_region_and_principal() {
        for seed in 0..100 {
            let mut below = numbers(seed);
            let region = REGIONS[below(REGIONS.len())];
            let account = format!("{:06}{:06}", below(60_000), below(60_000));
            let length = 1 + below(64);
            let name: String = (0..length).map(|_| char::from(b"aZ0+=,.@_-"[below(10)])).collect();
            let [request, answer, arn] = samples(region, &account, &name);
            let canonical = Some(format!("arn:aws:iam::{account}:role/{name}"));
            assert_eq!(check(&request), [Some(region.to_owned()), None, None], "seed {seed}");
            assert_eq!(check(&answer), [None, canonical.clone(), None], "seed {seed}");
            assert_eq!(check(&arn), [None, None, canonical], "seed {seed}");
        }
    }

    #[test]
    fn damaged_input_is_refused_or_keeps_the_invariants() {
        for sample in samples("eu-west-1", "111122223333", "web") {
            let mut accepted = 0;
            for seed in 0..1_000 {
                let mut below = numbers(seed);
                let mut text = sample.clone();
                let start = below(text.len());
                let end = text.len().min(start + below(3));
                text.replace_range(start..end, PIECES[below(PIECES.len())]);
                accepted += check(&text).iter().flatten().count();
            }
            assert!((1..700).contains(&accepted), "{accepted} variants of {sample} are accepted");
        }
    }
}
