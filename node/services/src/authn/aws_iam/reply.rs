//! Parses the STS response. It must be exactly one XML document of the expected form: a lenient parser could find an identity in
//! text that STS only echoes.

use super::Failure;
use proto_cloud::aws::arn::IamPrincipal;

const CODE_BYTES_MAX: usize = 64;

/// Who signed a request.
#[derive(Debug)]
pub struct CallerIdentity {
    /// The role or user.
    pub principal: IamPrincipal,
    /// The ARN as STS reports it.
    pub arn: String,
    /// The session name of an assumed role, which the caller chooses. Empty for a user.
    pub session: String,
}

pub(super) fn parse(status: u16, xml: &str) -> Result<CallerIdentity, Failure> {
    let unusable = || Failure::Unavailable(format!("the answer with status {status} is not a result of GetCallerIdentity"));
    if status != 200 {
        // The message may quote the session token, so only the code is kept.
        let code = root(xml, "ErrorResponse").and_then(|response| child(child(response, "Error")?, "Code"));
        return Err(match code.filter(|code| code.len() <= CODE_BYTES_MAX && is_alphanumeric(code)) {
            Some(code) if matches!(status, 400 | 401 | 403) && !code.starts_with("Throttling") => {
                Failure::Rejected(code.to_owned())
            }
            Some(code) => Failure::Unavailable(code.to_owned()),
            None => unusable(),
        });
    }
    let result = root(xml, "GetCallerIdentityResponse").and_then(|response| child(response, "GetCallerIdentityResult"));
    let (arn, account) = result.and_then(|result| child(result, "Arn").zip(child(result, "Account"))).ok_or_else(unusable)?;
    let (principal, session) =
        IamPrincipal::of_caller(arn).map_err(|_| Failure::Invalid("only IAM roles and users can log in"))?;
    if principal.account != account {
        return Err(unusable());
    }
    Ok(CallerIdentity { principal, arn: arn.to_owned(), session: session.unwrap_or_default().to_owned() })
}

fn root<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let xml = if xml.starts_with("<?xml ") { xml.split_once("?>")?.1 } else { xml };
    let (found, content, rest) = first_element(xml)?;
    (found == name && rest.is_empty()).then_some(content)
}

/// The content of the only child with this name, if `parent` consists of elements alone.
fn child<'a>(mut parent: &'a str, name: &str) -> Option<&'a str> {
    let mut only = None;
    while !parent.is_empty() {
        let (found, content, rest) = first_element(parent)?;
        if found == name && only.replace(content).is_some() {
            return None;
        }
        parent = rest;
    }
    only
}

/// Splits off the first XML element. Returns its name, its content and the remaining text.
fn first_element(xml: &str) -> Option<(&str, &str, &str)> {
    let (tag, rest) = xml.trim_start().strip_prefix('<')?.split_once('>')?;
    let name = tag.split_whitespace().next().filter(|name| is_alphanumeric(name))?;
    let (content, rest) = rest.split_once(format!("</{name}>").as_str())?;
    Some((name, content.trim(), rest.trim()))
}

fn is_alphanumeric(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
