//! Issues access keys of IAM users. They have no label, so a key whose reply was lost is indistinguishable from one that a person
//! created.

use reqwest::Url;

use super::credentials::keys;
use super::session::{code, throttled};
use super::sigv4::Signer;
use crate::rotation::key_issuer::malformed;
use crate::stores::http::{self, Effect, FORM, Http, Response, query};
use crate::stores::token_cache::Token;
use crate::stores::{ErrorKind, StoreContext, StoreError};
use crate::{Key, KeyIssuer, KeyList, Login, TargetError, TargetFuture};

pub(crate) const NAME: &str = "AWS IAM";
/// A quota of IAM that cannot be raised.
const KEYS_PER_USER: usize = 2;
/// The host of IAM in a partition, the region that its requests are signed for, and the host of STS there.
const ENDPOINTS: [(&str, &str, &str); 3] = [
    ("iam.amazonaws.com", "us-east-1", "sts.us-east-1.amazonaws.com"),
    ("iam.us-gov.amazonaws.com", "us-gov-west-1", "sts.us-gov-west-1.amazonaws.com"),
    ("iam.cn-north-1.amazonaws.com.cn", "cn-north-1", "sts.cn-north-1.amazonaws.com.cn"),
];
/// Deleting this key tests the permission and changes nothing. Real ids are in base 32, which has no zero.
const NONEXISTENT_KEY: &str = "HOLDFASTCHECK0000000";
/// STS error codes for a key that is unknown, inactive or wrong.
const UNKNOWN_KEY: [&str; 2] = ["InvalidClientTokenId", "SignatureDoesNotMatch"];

/// An IAM client that uses an administrator's access key, never the node's own identity.
pub(crate) struct Iam {
    http: Http,
    iam: Service,
    sts: Service,
    administrator: Token,
}

struct Service {
    url: String,
    version: &'static str,
    signer: Signer,
}

impl Iam {
    /// An address that is not one of AWS has to serve STS too, as emulators do.
    pub(crate) fn new(address: &str, administrator: &Login, context: StoreContext) -> Result<Iam, TargetError> {
        let url = Url::parse(address).ok().filter(|url| url.query().is_none());
        let url =
            url.ok_or_else(|| TargetError::Refused("the address must be a URL like https://iam.amazonaws.com".to_owned()))?;
        let (region, sts_url) = match ENDPOINTS.into_iter().find(|(host, ..)| url.host_str() == Some(*host)) {
            Some((_, region, sts)) => (region, format!("https://{sts}/")),
            None => (ENDPOINTS[0].1, url.to_string()),
        };
        let (http, node) = context.into_parts_trusting(None).map_err(target_error)?;
        Ok(Iam {
            http,
            iam: Service { url: url.to_string(), version: "2010-05-08", signer: Signer::in_region("iam", region, node.clone()) },
            sts: Service { url: sts_url, version: "2011-06-15", signer: Signer::in_region("sts", region, node) },
            administrator: keys(&administrator.user, &String::from_utf8_lossy(administrator.password.expose()), None, None),
        })
    }

    async fn send(&self, service: &Service, key: &Token, fields: &[(&str, &str)]) -> Result<Response, TargetError> {
        let body = format!("{}&Version={}", query(fields), service.version);
        let signed = service.signer.sign(&self.http, &service.url, &[("content-type", FORM)], body, key, None);
        let signed = signed.await.map_err(target_error)?;
        let response = http::send(signed, Effect::Changes).await.map_err(target_error)?;
        throttled(&response).map_or(Ok(response), |error| Err(target_error(error)))
    }

    async fn manage(&self, action: &str, user: &str) -> Result<Response, TargetError> {
        check_status(self.send(&self.iam, &self.administrator, &[("Action", action), ("UserName", user)]).await?, action)
    }

    /// `GetCallerIdentity` needs no permission, so it tests the key alone.
    async fn identify(&self, key: &Token) -> Result<Response, TargetError> {
        self.send(&self.sts, key, &[("Action", "GetCallerIdentity")]).await
    }
}

impl KeyIssuer for Iam {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            check_identity(self.identify(&self.administrator).await?)?;
            let mut missing = Vec::new();
            for user in users {
                let probed = match self.list(user).await {
                    Ok(_) => self.revoke(user, NONEXISTENT_KEY).await,
                    Err(error) => Err(error),
                };
                match probed {
                    Ok(()) => {}
                    Err(TargetError::Refused(why)) => missing.push(format!(
                        "allow iam:ListAccessKeys, iam:CreateAccessKey and iam:DeleteAccessKey on the user {user}: {why}"
                    )),
                    Err(error) => return Err(error),
                }
            }
            Ok(missing)
        })
    }

    fn list<'a>(&'a self, user: &'a str) -> TargetFuture<'a, KeyList> {
        Box::pin(async move {
            parse_key_list(self.manage("ListAccessKeys", user).await?.text())
                .map_err(|what| malformed(NAME, "ListAccessKeys", &what))
        })
    }

    fn issue<'a>(&'a self, user: &'a str, _label: &'a str) -> TargetFuture<'a, Key> {
        Box::pin(async move {
            parse_key(self.manage("CreateAccessKey", user).await?.text())
                .map_err(|what| malformed(NAME, "CreateAccessKey", &what))
        })
    }

    fn test<'a>(&'a self, _user: &'a str, key: &'a Key) -> TargetFuture<'a, Option<String>> {
        Box::pin(async move {
            // A placeholder is not a real key, and cannot sign a request.
            if key.check_name(&key.id).is_err() || !key.id.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
                return Ok(None);
            }
            let token = keys(&key.id, &String::from_utf8_lossy(key.secret.expose()), None, None);
            let response = self.identify(&token).await?;
            if UNKNOWN_KEY.contains(&code(&response)) {
                return Ok(None);
            }
            check_identity(response).map(|()| Some(key.id.clone()))
        })
    }

    fn revoke<'a>(&'a self, user: &'a str, id: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move {
            if id == self.administrator.access_key_id {
                return Err(TargetError::Refused(format!(
                    "cannot revoke the key {id}: the connection itself authenticates with it"
                )));
            }
            let fields = [("Action", "DeleteAccessKey"), ("UserName", user), ("AccessKeyId", id)];
            let response = self.send(&self.iam, &self.administrator, &fields).await?;
            if code(&response) == "NoSuchEntity" { Ok(()) } else { check_status(response, "DeleteAccessKey").map(drop) }
        })
    }
}

fn target_error(error: StoreError) -> TargetError {
    let why = error.message;
    match error.kind {
        ErrorKind::Throttled | ErrorKind::Unavailable | ErrorKind::UnknownOutcome => TargetError::Unavailable(why),
        _ => TargetError::Refused(why),
    }
}

fn check_status(response: Response, action: &str) -> Result<Response, TargetError> {
    if response.is_success() {
        Ok(response)
    } else {
        Err(target_error(response.error(ErrorKind::Denied, &format!("refused {action}"))))
    }
}

fn check_identity(response: Response) -> Result<(), TargetError> {
    let has_identity = check_status(response, "GetCallerIdentity")?.element("Arn").is_some();
    if has_identity { Ok(()) } else { Err(malformed("AWS STS", "GetCallerIdentity", "no identity")) }
}

/// The texts of all complete elements with this name. Keys and their ids contain nothing that XML escapes.
fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let start = format!("<{name}>");
    let end = format!("</{name}>");
    xml.split(start.as_str()).skip(1).filter_map(|rest| Some(rest.split_once(end.as_str())?.0.trim())).collect()
}

pub(crate) fn parse_key_list(xml: &str) -> Result<KeyList, String> {
    if !xml.contains("</ListAccessKeysResponse>") || elements(xml, "IsTruncated").contains(&"true") {
        return Err("no complete list of keys".to_owned());
    }
    let keys = elements(xml, "AccessKeyId").into_iter().map(|id| (id.to_owned(), None)).collect();
    KeyList { keys, limit: Some(KEYS_PER_USER) }.validate()
}

pub(crate) fn parse_key(xml: &str) -> Result<Key, String> {
    match (elements(xml, "AccessKeyId").as_slice(), elements(xml, "SecretAccessKey").as_slice()) {
        ([id], [secret]) => Key { id: (*id).to_owned(), secret: (*secret).to_owned().into() }.validate(),
        _ => Err("no access key".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_that_is_cut_anywhere_yields_no_partial_key_or_list() {
        let created = "<AccessKey><AccessKeyId>AKIA1</AccessKeyId><SecretAccessKey>ab/cd+ef</SecretAccessKey>";
        let list = "<AccessKeyId>AKIA1</AccessKeyId><AccessKeyId>AKIA2</AccessKeyId></ListAccessKeysResponse>";
        assert_eq!(parse_key(created).unwrap().secret.expose(), b"ab/cd+ef");
        assert_eq!(parse_key_list(list).unwrap().keys, [("AKIA1".to_owned(), None), ("AKIA2".to_owned(), None)]);
        assert!((0..created.len()).all(|end| parse_key(&created[..end]).is_err()));
        assert!((0..list.len()).all(|end| parse_key_list(&list[..end]).is_err()));
        assert!(parse_key_list(&format!("<IsTruncated>true</IsTruncated>{list}")).is_err());
    }
}
