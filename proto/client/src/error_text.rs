//! Turns low-level socket, DNS and TLS errors into messages for users.

use std::{error::Error, io};

use crate::{config::error_chain, ping_timeout::UNRESPONSIVE, proxy::NoRoute};

/// Why no node answered, as far as callers act on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransportFailure {
    /// The server's certificate is not signed by a CA that the client trusts.
    UnknownCa,
    /// One side rejected the other's certificate for another reason.
    Certificate,
    /// Any other failure, such as a refused or broken connection.
    Other,
}

impl TransportFailure {
    /// Classifies the transport failure of a request to `endpoint`.
    #[must_use]
    pub fn of(cause: &dyn Error, endpoint: &str) -> TransportFailure {
        let is_unknown_ca = match find_no_route(cause) {
            Some(no_route) => no_route.is_unknown_ca,
            None if error_chain(cause).contains(NOT_IN_SYSTEM_STORE) => true,
            None => !endpoint.starts_with("http://") && find_cause(cause).is_some_and(|(patterns, _)| patterns == UNKNOWN_CA),
        };
        if is_unknown_ca {
            TransportFailure::UnknownCa
        } else if is_certificate_error(cause) {
            TransportFailure::Certificate
        } else {
            TransportFailure::Other
        }
    }
}

/// What a connection reports instead of rustls's error if no CA file was given. It reaches callers inside the errors of other libraries.
pub(crate) const NOT_IN_SYSTEM_STORE: &str = "the server's certificate is not signed by a CA in the system's trust store";

/// How rustls reports an unknown CA. The CA of another kit has the same name, so its signature is what fails.
const UNKNOWN_CA: &[&str] = &["unknownissuer", "badsignature"];

/// Lowercase substrings of library errors, and the message for them. The first match wins.
const CAUSES: [(&[&str], &str); 19] = [
    (&[UNRESPONSIVE, "keep-alive timed out"], UNRESPONSIVE),
    (&["proxy authorization required"], "it requires a valid login, as in http://USER:PASSWORD@HOST:PORT"),
    (&["tunnel error: unsuccessful"], "it refused or failed to connect to this host and port"),
    (&["alert: certificateexpired"], "the server rejected the client certificate because it has expired"),
    (&["alert: unknownca"], "the server rejected the client certificate because it does not trust its CA"),
    (&["connection refused"], "nothing listens there: the connection was refused"),
    (&["lookup of the name got no answer"], "the DNS lookup timed out: check this machine's DNS servers"),
    (&["failed to lookup address", "dns error"], "the host name could not be resolved"),
    (&["unreachable", "no route to host"], "there is no network route to the host"),
    (UNKNOWN_CA, "the server's certificate is not signed by the CA in the CA file"),
    (
        &["notvalidforname", "not valid for name"],
        "the server's certificate is not valid for this host name: `holdfastd kit --renew --name` adds a name",
    ),
    (&["notvalidyet", "not valid yet"], "its certificate is not valid yet: check this machine's clock"),
    (
        &["certificate expired", "invalid peer certificate: expired"],
        "its certificate has expired: renew it with `holdfastd kit --renew`",
    ),
    (&["certificaterequired", "certificate required"], "the server requires a client certificate"),
    (&["invalidcontenttype", "corrupt message"], "the server does not speak TLS on this port: check that it is the client port"),
    (&["http/2 was not negotiated"], "the server does not speak gRPC on this port: check that it is the client port"),
    (&["deadline has elapsed", "timed out"], "the connection attempt timed out"),
    (&["connection reset", "broken pipe", "unexpected eof", "connection closed"], "the connection broke before the answer came"),
    (&["operation was canceled", "channel closed"], "the connection broke before the answer came"),
];

/// Describes a transport failure of a request to `endpoint` in plain words.
#[must_use]
pub fn of(cause: &dyn Error, endpoint: &str) -> String {
    let original = error_chain(cause);
    match find_cause(cause) {
        // Its two causes are already reworded.
        _ if find_no_route(cause).is_some() => original,
        Some((patterns, message)) if !endpoint.starts_with("http://") || patterns[0] == "connection refused" => {
            message.to_owned()
        }
        // A TLS port answers plain HTTP with a TLS alert, or not at all.
        _ if endpoint.starts_with("http://") => "it does not speak plain HTTP: write https:// instead of http://".to_owned(),
        _ => original,
    }
}

/// Whether the connection failed because one side does not trust the other's certificate.
pub(crate) fn is_certificate_error(cause: &dyn Error) -> bool {
    let original = error_chain(cause).to_ascii_lowercase();
    ["certificate", "alert: unknownca"].iter().any(|pattern| original.contains(pattern))
}

fn find_cause(cause: &dyn Error) -> Option<(&'static [&'static str], &'static str)> {
    let lower = error_chain(cause).to_ascii_lowercase();
    CAUSES.into_iter().find(|(patterns, _)| patterns.iter().any(|pattern| lower.contains(pattern)))
}

fn find_no_route(cause: &dyn Error) -> Option<&NoRoute> {
    std::iter::successors(cause.source(), |&error| error.source()).find_map(|error| {
        // The `source` of an I/O error skips the error that it wraps.
        let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        error.downcast_ref::<NoRoute>().or_else(|| wrapped?.downcast_ref::<NoRoute>())
    })
}
