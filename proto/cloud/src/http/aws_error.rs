//! The error codes in responses of AWS.

use crate::http::Response;
use crate::{ErrorKind, StoreError};

const THROTTLED: &[&str] = &["ThrottlingException", "Throttling", "TooManyRequestsException", "RequestLimitExceeded"];

/// The error code without its namespace. Empty for a success.
pub fn code(response: &Response) -> &str {
    let code = response.body["__type"].as_str().or_else(|| response.element("Code")).filter(|_| !response.is_success());
    code.and_then(|code| code.rsplit('#').next()).unwrap_or_default()
}

/// AWS reports throttling with status 400.
pub fn throttled(response: &Response) -> Option<StoreError> {
    THROTTLED.contains(&code(response)).then(|| response.error(ErrorKind::Throttled, "is throttling requests"))
}
