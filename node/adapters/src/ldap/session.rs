//! A connection to one LDAP server.

use std::fmt::Display;
use std::time::Duration;

use bytes::BytesMut;
use ldap3_proto::control::LdapControl;
use ldap3_proto::proto::{
    LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapExtendedRequest, LdapOp, LdapResult, LdapSearchRequest,
};
use ldap3_proto::{LdapCodec, LdapFilter, LdapMsg, LdapResultCode, LdapSearchResultEntry, LdapSearchScope};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_util::codec::{Decoder as _, Encoder as _};

use super::LdapError;
use crate::TargetError;
use crate::dialer::{Dialer, Duplex};

/// The selector that requests no attributes (RFC 4511).
pub(super) const NO_ATTRS: &str = "1.1";
const START_TLS_OID: &str = "1.3.6.1.4.1.1466.20037";
/// Maximum size of a server message, such as an entry with the requested attributes.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// Maximum total bytes received in one session.
const SESSION_BYTES_MAX: usize = 4 << 20;
/// Maximum number of entries from one search.
const ENTRIES_MAX: usize = 1_000;
/// Maximum length of a server's diagnostic message in errors and logs.
const DIAGNOSTIC_BYTES_MAX: usize = 200;
/// Buffer space reserved for each read.
const READ_BYTES: usize = 8 << 10;

/// The address and TLS settings of one server.
pub(super) struct Server {
    pub(super) dialer: Dialer,
    /// Whether to upgrade the connection with StartTLS.
    pub(super) starttls: bool,
}

/// A search for entries.
pub(super) struct Search<'a> {
    pub(super) base: &'a str,
    /// Whether to search only the base entry instead of its subtree.
    pub(super) is_base_only: bool,
    pub(super) filter: LdapFilter,
    /// One attribute, or several with spaces between them.
    pub(super) attribute: &'a str,
    /// Maximum number of entries; 0 means no limit.
    pub(super) size_limit: i32,
    pub(super) aliases: LdapDerefAliases,
    /// 0 disables paging.
    pub(super) page_size: u32,
}

/// An LDAP connection, closed on drop.
pub(super) struct Session<S = Box<dyn Duplex>> {
    stream: S,
    codec: LdapCodec,
    /// Received bytes that are not decoded yet.
    unread: BytesMut,
    /// How many more bytes the server may send.
    bytes_left: usize,
    /// The message id of the last request.
    last_id: i32,
    request_timeout: Duration,
    server: String,
}

impl Session {
    /// Opens an anonymous session, with TLS if `endpoint` uses it.
    pub(super) async fn open(endpoint: &Server, request_timeout: Duration) -> Result<Session, TargetError> {
        let mut stream = endpoint.dialer.dial().await?;
        let server = endpoint.dialer.to_string();
        if endpoint.starttls {
            stream = Session::new(stream, request_timeout, server.clone()).start_tls().await?;
        }
        Ok(Session::new(endpoint.dialer.wrap_tls(stream).await?, request_timeout, server))
    }

    /// Binds as `dn` and returns whether the password was accepted. An empty DN or password fails, because servers accept it as
    /// an anonymous bind.
    pub(super) async fn try_bind(&mut self, dn: &str, password: &str) -> Result<bool, LdapError> {
        if dn.is_empty() || password.is_empty() {
            return Ok(false);
        }
        let response = self.bind(dn, password).await?;
        match response.code {
            LdapResultCode::Success => Ok(true),
            LdapResultCode::Busy | LdapResultCode::Unavailable => {
                Err(LdapError::Busy { server: self.server.clone(), diagnostic: diagnostic(&response).to_owned() })
            }
            LdapResultCode::OperationsError
            | LdapResultCode::ProtocolError
            | LdapResultCode::AuthMethodNotSupported
            | LdapResultCode::StrongerAuthRequired
            | LdapResultCode::ConfidentialityRequired
            | LdapResultCode::Referral => Err(self.refused("accept password binds", &response).into()),
            _ => Ok(false),
        }
    }

    pub(super) async fn bind_anonymously(&mut self) -> Result<(), TargetError> {
        let response = self.bind("", "").await?;
        if response.code == LdapResultCode::Success { Ok(()) } else { Err(self.refused("allow searching for users", &response)) }
    }

    async fn bind(&mut self, dn: &str, password: &str) -> Result<LdapResult, TargetError> {
        let cred = LdapBindCred::Simple(password.to_owned());
        let operation = LdapOp::BindRequest(LdapBindRequest { version: 3, dn: dn.to_owned(), cred });
        match self.call(operation).await?.op {
            LdapOp::BindResponse(response) => Ok(response.res),
            _ => Err(self.protocol_error()),
        }
    }

    /// Returns the matching entries. A subtree search fails if its base is missing: some servers report that when access is
    /// denied, and an empty group list would bypass the groups' deny rules.
    pub(super) async fn search(&mut self, search: Search<'_>) -> Result<Vec<LdapSearchResultEntry>, TargetError> {
        let mut found = Vec::new();
        let mut cookie = Vec::new();
        loop {
            let size = i64::from(search.page_size);
            let pages = (size > 0).then_some(LdapControl::SimplePagedResults { size, cookie });
            let id = self.send(search_request(&search), pages.into_iter().collect()).await?;
            let (result, controls) = loop {
                let message = self.receive(id).await?;
                match message.op {
                    LdapOp::SearchResultEntry(entry) => found.push(entry),
                    // Referrals are not followed, because those servers are not configured.
                    LdapOp::SearchResultReference(_) | LdapOp::IntermediateResponse(_) => {}
                    LdapOp::SearchResultDone(result) => break (result, message.ctrl),
                    _ => return Err(self.protocol_error()),
                }
                if found.len() > ENTRIES_MAX {
                    let server = &self.server;
                    return Err(TargetError::Refused(format!(
                        "{server} returned more than {ENTRIES_MAX} entries for one user: narrow the filter"
                    )));
                }
            };
            match result.code {
                LdapResultCode::Success => {}
                LdapResultCode::NoSuchObject if search.is_base_only => return Ok(Vec::new()),
                // Active Directory refers to another domain of the forest, which is not queried. Use the SID as the group's name,
                // so that its deny rules can still apply.
                LdapResultCode::Referral if search.is_base_only && search.base.starts_with("<SID=") => {
                    let dn = search.base.trim_start_matches("<SID=").trim_end_matches('>').to_owned();
                    return Ok(vec![LdapSearchResultEntry { dn, attributes: Vec::new() }]);
                }
                // A truncated result with a single entry would look like a unique match, so it is an error.
                LdapResultCode::SizeLimitExceeded if search.size_limit > 0 && found.len() > 1 => return Ok(found),
                _ => return Err(self.refused("complete the user search", &result)),
            }
            cookie = controls.into_iter().find_map(page_cookie).unwrap_or_default();
            if cookie.is_empty() {
                return Ok(found);
            }
        }
    }
}

impl<S: Duplex> Session<S> {
    fn new(stream: S, request_timeout: Duration, server: String) -> Session<S> {
        let codec = LdapCodec::new(Some(MESSAGE_BYTES_MAX), None);
        Session { stream, codec, unread: BytesMut::new(), bytes_left: SESSION_BYTES_MAX, last_id: 0, request_timeout, server }
    }

    async fn call(&mut self, operation: LdapOp) -> Result<LdapMsg, TargetError> {
        let id = self.send(operation, Vec::new()).await?;
        self.receive(id).await
    }

    async fn send(&mut self, operation: LdapOp, controls: Vec<LdapControl>) -> Result<i32, TargetError> {
        self.last_id += 1;
        let mut bytes = BytesMut::new();
        let encoded = self.codec.encode(LdapMsg::new_with_ctrls(self.last_id, operation, controls), &mut bytes);
        encoded.map_err(|error| self.unavailable(&error))?;
        self.stream.write_all(&bytes).await.map_err(|error| self.unavailable(&error))?;
        self.stream.flush().await.map_err(|error| self.unavailable(&error))?;
        Ok(self.last_id)
    }

    /// Waits for the next response to request `id`, with a timeout.
    async fn receive(&mut self, id: i32) -> Result<LdapMsg, TargetError> {
        let timed_out = format!("no answer in {} seconds", self.request_timeout.as_secs());
        match tokio::time::timeout(self.request_timeout, self.read_message(id)).await {
            Ok(response) => response,
            Err(_) => Err(self.unavailable(&timed_out)),
        }
    }

    async fn read_message(&mut self, id: i32) -> Result<LdapMsg, TargetError> {
        loop {
            match self.codec.decode(&mut self.unread) {
                Ok(Some(message)) if message.msgid == id => return Ok(message),
                // Message id 0 is the server's notice of disconnection.
                Ok(Some(message)) if message.msgid == 0 => return Err(self.unavailable(&"the server closed the connection")),
                Ok(Some(_)) => continue,
                Ok(None) => {}
                Err(_) => return Err(self.protocol_error()),
            }
            self.unread.reserve(READ_BYTES);
            let read = self.stream.read_buf(&mut self.unread).await.map_err(|error| self.unavailable(&error))?;
            if read == 0 {
                return Err(self.unavailable(&"it has closed the connection"));
            }
            self.bytes_left = self.bytes_left.checked_sub(read).ok_or_else(|| self.protocol_error())?;
        }
    }

    fn unavailable(&self, why: &dyn Display) -> TargetError {
        TargetError::Unavailable(format!("{} does not answer ({why}): check that it runs", self.server))
    }

    fn protocol_error(&self) -> TargetError {
        TargetError::Refused(format!("{} sent a response that is not valid LDAP or is too large", self.server))
    }

    fn refused(&self, what: &str, response: &LdapResult) -> TargetError {
        TargetError::Refused(format!("{} does not {what} ({:?}: {})", self.server, response.code, diagnostic(response)))
    }
}

impl Session<TcpStream> {
    /// Sends StartTLS, and returns the stream, ready for the handshake.
    async fn start_tls(mut self) -> Result<TcpStream, TargetError> {
        let operation = LdapOp::ExtendedRequest(LdapExtendedRequest { name: START_TLS_OID.to_owned(), value: None });
        match self.call(operation).await?.op {
            LdapOp::ExtendedResponse(response) if response.res.code != LdapResultCode::Success => {
                Err(self.refused("support StartTLS, and passwords are never sent unencrypted", &response.res))
            }
            // Data that arrives before the handshake could have been injected, to pass for a TLS-protected response.
            LdapOp::ExtendedResponse(_) if self.unread.is_empty() => Ok(self.stream),
            _ => Err(self.protocol_error()),
        }
    }
}

/// The server's diagnostic message, truncated for logging.
fn diagnostic(response: &LdapResult) -> &str {
    &response.message[..response.message.floor_char_boundary(DIAGNOSTIC_BYTES_MAX)]
}

fn search_request(search: &Search<'_>) -> LdapOp {
    LdapOp::SearchRequest(LdapSearchRequest {
        base: search.base.to_owned(),
        scope: if search.is_base_only { LdapSearchScope::Base } else { LdapSearchScope::Subtree },
        aliases: search.aliases.clone(),
        sizelimit: search.size_limit,
        timelimit: 0,
        typesonly: false,
        filter: search.filter.clone(),
        attrs: search.attribute.split(' ').map(str::to_owned).collect(),
    })
}

/// Extracts the paging cookie, which is empty after the last page.
fn page_cookie(control: LdapControl) -> Option<Vec<u8>> {
    if let LdapControl::SimplePagedResults { cookie, .. } = control { Some(cookie) } else { None }
}

/// Returns the entry's UTF-8 values for `attribute`.
pub(super) fn values(entry: &LdapSearchResultEntry, attribute: &str) -> Vec<String> {
    let matches = entry.attributes.iter().filter(|attr| attr.atype.eq_ignore_ascii_case(attribute));
    matches.flat_map(|attr| &attr.vals).filter_map(|value| String::from_utf8(value.clone()).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ldap3_proto::proto::LdapPartialAttribute;

    /// What a session says to a search that the server answers with these bytes.
    async fn searched(answer: Vec<u8>) -> Result<Vec<LdapSearchResultEntry>, TargetError> {
        searched_at("dc=b", false, answer).await
    }

    async fn searched_at(base: &str, is_one: bool, answer: Vec<u8>) -> Result<Vec<LdapSearchResultEntry>, TargetError> {
        let (own, mut server) = tokio::io::duplex(64 << 10);
        tokio::spawn(async move {
            let _ = server.read(&mut [0; 1024]).await;
            let _ = server.write_all(&answer).await;
        });
        let filter = LdapFilter::Present("cn".to_owned());
        let aliases = LdapDerefAliases::Never;
        let most = 0;
        let page = 0;
        let stream: Box<dyn Duplex> = Box::new(own);
        let mut session = Session::new(stream, Duration::from_secs(1), "dc1".to_owned());
        session
            .search(Search { base, is_base_only: is_one, filter, attribute: "cn", size_limit: most, aliases, page_size: page })
            .await
    }

    fn bytes(messages: impl IntoIterator<Item = LdapOp>) -> Vec<u8> {
        let mut bytes = BytesMut::new();
        for op in messages {
            LdapCodec::default().encode(LdapMsg::new(1, op), &mut bytes).unwrap();
        }
        bytes.to_vec()
    }

    fn entry(cn: &str) -> LdapOp {
        let attributes = vec![LdapPartialAttribute { atype: "CN".to_owned(), vals: vec![cn.as_bytes().to_vec()] }];
        LdapOp::SearchResultEntry(LdapSearchResultEntry { dn: format!("cn={cn}"), attributes })
    }

    fn done(code: LdapResultCode) -> LdapOp {
        LdapOp::SearchResultDone(LdapResult {
            code,
            matcheddn: String::new(),
            message: "so it is".to_owned(),
            referral: Vec::new(),
        })
    }

    #[tokio::test]
    async fn entries_are_read_to_the_last_one() {
        let found = searched(bytes([entry("ops"), entry("dev"), done(LdapResultCode::Success)])).await.unwrap();
        assert_eq!(found.iter().flat_map(|entry| values(entry, "cn")).collect::<Vec<_>>(), ["ops", "dev"]);
        assert!(matches!(searched(bytes([done(LdapResultCode::NoSuchObject)])).await, Err(TargetError::Refused(_))));
        let cut = searched(bytes([entry("ops"), done(LdapResultCode::SizeLimitExceeded)])).await.unwrap_err();
        assert!(cut.to_string().contains("so it is"), "who lacks a group may lack a denial: {cut}");
    }

    #[tokio::test]
    async fn a_group_of_another_domain_is_named_by_its_sid() {
        let referral = || {
            let code = LdapResultCode::Referral;
            let referral = vec!["ldap://other.example.org/".to_owned()];
            bytes([LdapOp::SearchResultDone(LdapResult { code, matcheddn: String::new(), message: String::new(), referral })])
        };
        let found = searched_at("<SID=S-1-5-21-7-513>", true, referral()).await.unwrap();
        assert_eq!(found.iter().map(|group| group.dn.as_str()).collect::<Vec<_>>(), ["S-1-5-21-7-513"]);
        assert!(matches!(searched(referral()).await, Err(TargetError::Refused(_))), "any other referral hides entries");
    }

    #[tokio::test]
    async fn an_answer_without_end_is_given_up() {
        let many = (0..=ENTRIES_MAX).map(|_| entry("ops"));
        assert!(matches!(searched(bytes(many)).await, Err(TargetError::Refused(text)) if text.contains("narrow the filter")));
        // Names of attributes without values take more memory than they have bytes.
        let attributes = vec![LdapPartialAttribute { atype: "a".to_owned(), vals: Vec::new() }; 20_000];
        let hollow = LdapOp::SearchResultEntry(LdapSearchResultEntry { dn: "cn=a".to_owned(), attributes });
        let hollow = std::iter::repeat_n(hollow, 40).chain([done(LdapResultCode::Success)]);
        assert!(matches!(searched(bytes(hollow)).await, Err(TargetError::Refused(_))));
        // An answer that says it has 2 GB.
        let long = [vec![0x30, 0x84, 0x7f, 0xff, 0xff, 0xff], vec![0; 3 * MESSAGE_BYTES_MAX]].concat();
        assert!(matches!(searched(long).await, Err(TargetError::Refused(_))));
        let deep = (0..200_u8).fold(Vec::new(), |inner: Vec<u8>, _| {
            let [high, low] = u16::try_from(inner.len()).unwrap().to_be_bytes();
            [vec![0x30, 0x82, high, low], inner].concat()
        });
        assert!(matches!(searched(deep).await, Err(TargetError::Refused(_))));
        assert!(matches!(
            searched(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()).await,
            Err(TargetError::Refused(_) | TargetError::Unavailable(_))
        ));
        assert!(matches!(searched(Vec::new()).await, Err(TargetError::Unavailable(_))));
    }
}
