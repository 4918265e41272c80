//! The environment variables that `holdfast run` sets for a proxy. They are set on other people's machines, so a proxy's author
//! must not be able to change how a program is started.

use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Variables that `holdfast run` sets itself, or that control shells, loaders and HTTP clients. A final `_` stands for any rest.
const RESERVED: [&str; 22] = [
    "ALL_PROXY",
    "BASH_ENV",
    "CURL_CA_BUNDLE",
    "DYLD_",
    "ENV",
    "GIT_SSL_",
    "HOLDFAST_",
    "HOME",
    "HTTPS_PROXY",
    "HTTP_PROXY",
    "LD_AUDIT",
    "LD_LIBRARY_PATH",
    "LD_PRELOAD",
    "NODE_EXTRA_CA_CERTS",
    "NODE_OPTIONS",
    "NODE_USE_ENV_PROXY",
    "NO_PROXY",
    "PATH",
    "REQUESTS_CA_BUNDLE",
    "SHELL",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
];

/// A variable that is set to the local base URL of a proxy. `Display` writes `NAME` or `NAME=/PATH`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UrlVariable {
    /// The variable's name.
    pub name: String,
    /// What follows the base URL. It is empty, or begins with `/`.
    pub path: String,
}

impl fmt::Display for UrlVariable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() { formatter.write_str(&self.name) } else { write!(formatter, "{}={}", self.name, self.path) }
    }
}

/// Checks the names of both kinds of variables, and returns the URL variables.
pub(super) fn parse(variables: &[String], url_variables: &[String]) -> Result<Vec<UrlVariable>, Rejection> {
    let max = limits::PROXY_VARIABLES_MAX;
    if variables.len().max(url_variables.len()) > max {
        return Err(Rejection::invalid(format!("a proxy has at most {max} variables and {max} URL variables")));
    }
    let urls: Vec<UrlVariable> = url_variables.iter().map(|text| parse_url_variable(text)).collect::<Result<_, _>>()?;
    let mut seen = BTreeSet::new();
    for name in variables.iter().chain(urls.iter().map(|url| &url.name)) {
        check_name(name)?;
        if !seen.insert(name) {
            return Err(Rejection::invalid(format!("the variable {name} is named twice")));
        }
    }
    Ok(urls)
}

fn parse_url_variable(text: &str) -> Result<UrlVariable, Rejection> {
    let Some((name, path)) = text.split_once('=') else { return Ok(UrlVariable { name: text.to_owned(), path: String::new() }) };
    let max = limits::PROXY_TEXT_BYTES_MAX;
    let is_valid = path.starts_with('/')
        && path.len() <= max
        && path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-_.~:@".contains(&byte))
        && path.split('/').all(|segment| segment != "." && segment != "..");
    if !is_valid {
        return Err(Rejection::invalid(format!(
            "a URL variable is NAME or NAME=/PATH, such as OPENAI_BASE_URL=/v1. The path has at most {max} ASCII letters, digits \
             and /-_.~:@, and no dot segment"
        )));
    }
    Ok(UrlVariable { name: name.to_owned(), path: path.to_owned() })
}

fn check_name(name: &str) -> Result<(), Rejection> {
    let max = limits::PROXY_TEXT_BYTES_MAX;
    let is_valid = name.len() <= max
        && name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_valid {
        return Err(Rejection::invalid(format!(
            "the name of a variable has 1 to {max} ASCII letters, digits and _, and does not begin with a digit. Give only the name, \
             such as OPENAI_API_KEY"
        )));
    }
    let upper = name.to_ascii_uppercase();
    if RESERVED.iter().any(|known| upper == *known || (known.ends_with('_') && upper.starts_with(known))) {
        return Err(Rejection::invalid(format!(
            "a proxy cannot set the variable {name}, because it controls how programs start or connect"
        )));
    }
    Ok(())
}
