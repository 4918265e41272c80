//! IAM roles and users in one canonical form: without their path, which STS omits for roles. A name is unique in its account.

use std::fmt;

/// A role or a user. It prints as its canonical ARN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IamPrincipal {
    pub partition: String,
    pub account: String,
    /// `role` or `user`.
    pub kind: &'static str,
    pub name: String,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArnError {
    #[error("it is not the ARN of a role or user, such as arn:aws:iam::111122223333:role/NAME")]
    Malformed,
    #[error("it names a session, whose name the caller chooses. Use the role's ARN, such as arn:aws:iam::111122223333:role/NAME")]
    Session,
    #[error("it has a wildcard. List each role")]
    Wildcard,
}

impl IamPrincipal {
    /// From an ARN as IAM shows it.
    pub fn parse(arn: &str) -> Result<IamPrincipal, ArnError> {
        if arn.contains('*') {
            return Err(ArnError::Wildcard);
        }
        match IamPrincipal::of_caller(arn)? {
            (principal, None) => Ok(principal),
            (_, Some(_)) => Err(ArnError::Session),
        }
    }

    /// Parses the caller ARN that STS reports. Also returns the session name if it is an assumed role.
    pub fn of_caller(arn: &str) -> Result<(IamPrincipal, Option<&str>), ArnError> {
        let parts: Vec<&str> = arn.splitn(6, ':').collect();
        let ["arn", partition, service, "", account, resource] = parts[..] else { return Err(ArnError::Malformed) };
        let segments: Vec<&str> = resource.split('/').collect();
        let (kind, name, session) = match (service, segments.as_slice()) {
            ("iam", &["role", .., name]) => ("role", name, None),
            ("iam", &["user", .., name]) => ("user", name, None),
            ("sts", &["assumed-role", name, session]) => ("role", name, Some(session)),
            _ => return Err(ArnError::Malformed),
        };
        let is_account = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
        if !(is_account && partition.starts_with("aws") && [partition, name].into_iter().chain(session).all(is_name)) {
            return Err(ArnError::Malformed);
        }
        Ok((IamPrincipal { partition: partition.to_owned(), account: account.to_owned(), kind, name: name.to_owned() }, session))
    }

    /// Glob patterns that match its ARN with any path, and no other ARN.
    pub fn patterns(&self) -> [String; 2] {
        [self.to_string(), self.to_string().replace('/', "/*/")]
    }
}

impl fmt::Display for IamPrincipal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "arn:{}:iam::{}:{}/{}", self.partition, self.account, self.kind, self.name)
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte))
}
