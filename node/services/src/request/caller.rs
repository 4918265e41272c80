//! The caller of a request: its token, request id and deadline.

use crate::authn::queue::Waiter;
use crate::request::grpc::Messages;
use crate::request::rate_limit::Throttled;
use crate::request::warnings::Warnings;
use crate::traces::ActiveTrace;
use node_core::clock::Clock;
use node_core::engine::View;
use node_core::network::{Network, network};
use node_domain::command::Attempt;
use node_domain::ids::TokenHash;
use node_domain::operation::Operation;
use node_domain::policy::AccessContext;
use node_domain::policy::acl::AclRequest;
use node_domain::token::Token;
use node_domain::{Command, Rejection, RequestMeta};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout of a call that specifies none.
pub(crate) const DEADLINE_DEFAULT: Duration = Duration::from_secs(10);
/// How long a call may take at most.
pub(crate) const DEADLINE_MAX: Duration = Duration::from_secs(60);

/// The result of looking up a call's token, before its message is read.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenStatus {
    /// Keyed hash of its token.
    pub credential: Option<TokenHash>,
    /// Whether that is valid, as far as this node knows.
    pub is_valid: bool,
    /// Whether this node has already waited for the token to replicate, and so may report it as invalid.
    pub has_waited: bool,
}

/// Request extension: the client knows only one address, and cannot fail over to another node.
#[derive(Clone, Copy, Debug)]
pub struct OneAddress;

/// Request extension: the message exceeded a limit and was not decoded. The handler gets only the names in it, and records this
/// rejection.
#[derive(Clone, Debug)]
pub struct Oversized(pub Box<Rejection>);

/// The identity, deadline and other context of one request.
#[derive(Clone, Debug)]
pub struct Caller {
    pub(crate) meta: RequestMeta,
    pub(crate) clock: Arc<dyn Clock>,
    /// The requested operation, as used in audit records, metrics and fingerprints.
    pub operation: Operation,
    pub(crate) deadline: Instant,
    /// How long to wait for a leader.
    pub(crate) leader_timeout: Duration,
    /// The trace context, if the request is traced.
    pub(crate) trace: Option<ActiveTrace>,
    /// What this node knew of the token when the call came in.
    pub(crate) auth: TokenStatus,
    /// Set if the call is oversized or has invalid metadata. Its command is rejected with this error.
    pub(crate) error: Option<Rejection>,
    /// Set if the call exceeded a rate limit. No work is done for it.
    pub(crate) throttled: Option<Box<Throttled>>,
    /// Whether the call arrived before this node knew its cluster, and so before it could know any token.
    pub(crate) is_early: bool,
    /// The request to the Vault API that the call is part of.
    pub(crate) vault: Option<Arc<AclRequest>>,
    /// Set if the caller wants a report of the command's effect.
    pub(crate) edit: Option<Arc<super::Edit>>,
    pub(crate) accepted_risks: Vec<proto::v1::RiskKind>,
    pub(crate) attempt: Attempt,
    /// The newest record that this node had applied when the call arrived. `None` for a follow-up request, whose id the node
    /// generated.
    pub(crate) revision_at_arrival: Option<u64>,
    pub(crate) warnings: Warnings,
}

impl Caller {
    /// Returns the same caller for a follow-up request, with a new request id and the default deadline.
    pub fn follow_up(&self) -> Caller {
        let mut caller = self.clone();
        caller.meta.request = uuid::Uuid::new_v4().into_bytes();
        // The id is visible in the journal. A random fingerprint keeps any other request with that id from passing as a retry.
        caller.meta.fingerprint = uuid::Uuid::new_v4().as_u64_pair().0 | 1;
        caller.deadline = Instant::now() + DEADLINE_DEFAULT;
        caller.auth.is_valid = false;
        caller.edit = None;
        caller.attempt = Attempt::default();
        caller.revision_at_arrival = None;
        caller
    }

    /// The same caller, for another operation that the call consists of.
    pub fn with_operation(self, operation: Operation) -> Caller {
        Caller { operation, ..self }
    }

    /// Adds a warning to the response, which every client shows. It must not reveal what the caller may not see.
    pub fn warn(&self, text: impl Into<String>) {
        self.warnings.add(text.into());
    }

    /// Returns the client's network.
    pub fn network(&self) -> Network {
        self.meta.address.map(network)
    }

    /// Returns the caller's network and deadlines for a login queue.
    pub fn waiter(&self) -> Waiter {
        Waiter::new(self.meta.address, self.deadline.saturating_duration_since(Instant::now()))
    }

    /// Checks that work may be done for this call before it is decided.
    ///
    /// # Errors
    /// If it is throttled, oversized, or has invalid metadata.
    pub fn check_admitted(&self) -> Result<(), Rejection> {
        let refusal = self.throttled.as_ref().map(|throttled| &throttled.rejection).or(self.error.as_ref());
        refusal.cloned().map_or(Ok(()), Err)
    }

    /// Authenticates the caller's token against `view`.
    ///
    /// # Errors
    /// If it is missing, invalid or expired.
    pub fn token<'a>(&self, view: &'a View) -> Result<&'a Token, Rejection> {
        Ok(view.state.authenticate(self.meta.credential.as_ref(), self.meta.address, view.state.stamp())?)
    }

    /// Like `token`, for building a response: also accepts a token that has just spent its last use.
    ///
    /// # Errors
    /// If it is missing, invalid or expired.
    pub fn token_for_reply<'a>(&self, view: &'a View) -> Result<&'a Token, Rejection> {
        let stored = self.meta.credential.as_ref().and_then(|hash| view.state.token(hash));
        match stored.filter(|token| token.terms.uses_left == Some(0)) {
            Some(spent) => Ok(spent),
            None => self.token(view),
        }
    }

    /// Returns the context for authorizing this caller at the time of `view`.
    pub fn access<'a>(&'a self, view: &View, token: &'a Token) -> AccessContext<'a> {
        let now = view.state.stamp();
        let clock = self.clock.now().min(now.as_clock_time());
        AccessContext { token, address: self.meta.address, now, clock, vault: self.vault.as_deref() }
    }

    /// Wraps a command for the leader with the Vault API request that it is part of, if any.
    pub(crate) fn wrap_command(&self, command: Command) -> Command {
        match self.vault.clone() {
            Some(request) => Command::Vault { request, command: Box::new(command) },
            None => command,
        }
    }
}

/// Describes a request message for rate limiting, and for the audit record if it cannot be parsed.
pub trait RequestScope {
    fn environment(&self) -> &str {
        ""
    }

    fn subject(&self) -> &str {
        ""
    }

    /// Returns the subject as the operation's audit records name it. An area may record a path where the message has only a name.
    fn recorded_subject(&self, _operation: Operation) -> String {
        self.subject().to_owned()
    }

    /// The recorded subject, unless it does not parse: then it may be a misplaced secret.
    fn quotable_subject(&self, operation: Operation) -> String {
        use Operation as O;
        let subject = self.recorded_subject(operation);
        match operation {
            // These name people or describe something, and need not be paths.
            O::Wrap
            | O::DrillReport
            | O::TokenCreate
            | O::AuditSeen
            | O::PolicyGrant
            | O::EntityPut
            | O::EntityDelete
            | O::EntityMerge
            | O::EntityRead
            | O::GroupPut
            | O::GroupDelete
            | O::GroupRead => node_domain::limits::truncate(subject, node_domain::limits::PATH_BYTES_MAX),
            _ => node_domain::redaction::path_or_placeholder(&subject).to_owned(),
        }
    }

    /// How many requests this counts as for rate limiting.
    fn weight(&self) -> usize {
        1
    }
}

/// Each message of a stream is treated as a separate request.
impl<T> RequestScope for Messages<T> {}

/// The program that the `User-Agent` header names. Empty if there is none, or if it would put a token into the journal.
pub(crate) fn calling_program(headers: &axum::http::HeaderMap) -> &str {
    let user_agent = headers.get("user-agent").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let program = proto_record::source::program_of(user_agent);
    if node_domain::redaction::contains_token(program) { "" } else { program }
}

/// The `grpc-timeout` header: up to eight digits and a unit.
pub(crate) fn parse_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let count: u64 = digits.parse().ok().filter(|_| digits.len() <= 8)?;
    Some(match unit {
        "H" => Duration::from_secs(count * 3600),
        "M" => Duration::from_secs(count * 60),
        "S" => Duration::from_secs(count),
        "m" => Duration::from_millis(count),
        "u" => Duration::from_micros(count),
        "n" => Duration::from_nanos(count),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::rate_limit::Throttle;
    use crate::request::streams::Streams;
    use node_core::clock::SystemClock;
    use node_core::config::LimitsConfig;
    use node_core::engine::applied_state::AppliedState;
    use node_domain::State;
    use proto::v1;

    /// A caller without a token at this address.
    fn anonymous_caller(address: &str) -> Caller {
        let address = Some(address.parse().unwrap());
        let ask = RequestMeta { credential: None, request: [0; 16], fingerprint: 0, source: String::new(), address };
        Caller {
            meta: ask,
            clock: Arc::new(SystemClock),
            operation: Operation::SecretRead,
            deadline: Instant::now(),
            leader_timeout: Duration::ZERO,
            trace: None,
            auth: TokenStatus::default(),
            error: None,
            throttled: None,
            is_early: false,
            vault: None,
            edit: None,
            accepted_risks: Vec::new(),
            attempt: Attempt::default(),
            revision_at_arrival: None,
            warnings: Warnings::default(),
        }
    }

    #[test]
    fn requests_and_streams_from_one_64_of_ipv6_count_together() {
        struct Question;
        impl RequestScope for Question {}
        let AppliedState { state, chain } = AppliedState::genesis(State::empty([1; 16]));
        let view = View { state, chain };
        let limits = LimitsConfig { requests_per_second: 1, streams_per_principal: Some(1), ..LimitsConfig::default() };
        let throttle = Throttle::new(&limits);
        let streams = Streams::new(&limits);
        let [one, other, other_network] = ["2001:db8:0:7::1", "2001:db8:0:7::2", "2001:db8:0:8::1"].map(anonymous_caller);
        assert!(throttle.check(&view, &one, &Question).is_ok());
        assert!(throttle.check(&view, &other, &Question).is_err() && throttle.check(&view, &other_network, &Question).is_ok());
        let _open = streams.open(&view, &one).ok().unwrap();
        assert!(streams.open(&view, &other).is_err() && streams.open(&view, &other_network).is_ok());
    }

    #[test]
    fn a_request_that_does_not_parse_is_recorded_by_the_path_of_its_area() {
        let authority = "web".to_owned();
        let name = "no name".to_owned();
        let encrypt = v1::EncryptRequest { name: name.clone(), ..Default::default() };
        assert_eq!(encrypt.recorded_subject(Operation::TransitEncrypt), "transit/encrypt/no name");
        let role = v1::SshRoleRequest { name: name.clone(), ..Default::default() };
        assert_eq!(role.recorded_subject(Operation::SshRoleRead), "ssh/roles/no name");
        let role = v1::PkiRoleRequest { authority, name: name.clone(), ..Default::default() };
        assert_eq!(role.recorded_subject(Operation::PkiRoleDelete), "pki/web/roles/no name");
        let secret = v1::GetRequest { path: name, ..Default::default() };
        assert_eq!(secret.recorded_subject(Operation::SecretRead), "no name");
    }

    #[test]
    fn a_timeout_header_is_digits_and_a_unit() {
        assert_eq!(parse_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(parse_timeout("2S"), Some(Duration::from_secs(2)));
        for bad in ["", "m", "12", "123456789m", "-1S", "1x", "1é"] {
            assert_eq!(parse_timeout(bad), None, "{bad}");
        }
    }
}
