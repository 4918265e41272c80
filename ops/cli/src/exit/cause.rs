//! The causes of failures, each with its advice. Advice never follows from the exit code or the command's name.

use proto_client::{ClientError, Kind, ObjectKind, Reason, TransportFailure};
use tonic::Code;

/// Why a command failed, as far as that decides what to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// No specific cause is known.
    Other,
    /// No object of this kind, such as `secret`, has the name.
    Missing(ObjectKind),
    /// An object of this kind already has the name.
    Existing(ObjectKind),
    /// No environment has this name.
    MissingEnvironment(String),
    MissingPerson,
    /// An operator has sealed this environment.
    SealedEnvironment(String),
    ProtectiveSeal,
    /// The principal is suspended, or has reached its read limit.
    Restricted,
    /// The requester and the approver of this promotion are considered the same person.
    SamePerson(u64),
    /// This promotion has too few approvals.
    Unapproved(u64),
    /// The change needs a second person's approval: it is in a protected folder, or weakens that folder's approval rule.
    ApprovalRequired,
    /// The server has found a risk, and the command could not ask.
    UnacceptedRisk,
    /// A secret is not at the expected version.
    SecretVersion,
    /// A new value lacks fields of the stored one.
    DroppedFields,
    PulledSecret,
    PulledFolder,
    StalePulledValue,
    /// No rule of a proxy allows the request.
    ProxyRule,
    ProxyRateLimit,
    /// An offboarding or a restore has paused a proxy. It has the arguments that name it: `NAME -e ENVIRONMENT`.
    PausedProxy(String),
    /// The node has as many proxy calls as it accepts.
    ProxyBusy,
    /// A token or login would have neither a policy nor a role.
    NoPolicy,
    InvalidToken,
    LoginRefused,
    /// The wrapping token or ticket was already used.
    AlreadyUnwrapped,
    /// No value was given: there is no terminal, and standard input is empty.
    EmptyPipe,
    UnknownCa,
    ClusterUnavailable,
    OlderServer,
    ServerFault,
    DamagedJournal,
}

pub(crate) const LIST_ENVIRONMENTS: &str = "run `holdfast env list` to see what exists";

/// Kinds of objects, each with the command that lists them. For others, the server's hint applies.
pub(crate) const LIST_COMMANDS: [(ObjectKind, &str); 29] = [
    (ObjectKind::Secret, "ls"),
    (ObjectKind::Environment, "env list"),
    (ObjectKind::Token, "token list"),
    (ObjectKind::Entity, "entity list"),
    (ObjectKind::Group, "group list"),
    (ObjectKind::CertificateRole, "cert-role list"),
    (ObjectKind::ChangeRequest, "change list"),
    (ObjectKind::Promotion, "promote list"),
    (ObjectKind::BreakGlassRequest, "break-glass list"),
    (ObjectKind::BreakGlassProfile, "break-glass profile list"),
    (ObjectKind::Pipeline, "pipeline list"),
    (ObjectKind::PipelineRun, "pipeline history list"),
    (ObjectKind::Proxy, "proxy list"),
    (ObjectKind::Store, "store list"),
    (ObjectKind::Route, "route list"),
    (ObjectKind::Lease, "lease list"),
    (ObjectKind::CredentialRole, "creds role list"),
    (ObjectKind::SshRole, "ssh role list"),
    (ObjectKind::RotationSchedule, "rotate schedule list"),
    (ObjectKind::Alert, "alert list"),
    (ObjectKind::Sink, "alert sink list"),
    (ObjectKind::Silence, "detect silence list"),
    (ObjectKind::Canary, "detect canary list"),
    (ObjectKind::Measure, "protect list"),
    (ObjectKind::ValueRule, "rule list"),
    (ObjectKind::AuditStream, "audit stream list"),
    (ObjectKind::PdcaCycle, "remediation list"),
    (ObjectKind::PlannedMaintenance, "maintenance list"),
    (ObjectKind::AccessReview, "policy review --list"),
];

impl Cause {
    /// Classifies an RPC error by the most specific thing that is known: its reason, its kind, or its status code.
    pub(crate) fn from_rpc(error: &ClientError) -> Cause {
        if let Some(cause) = error.reason().and_then(Cause::from_reason) {
            return cause;
        }
        let details = &error.details;
        match (details.transport_failure(), error.code) {
            (Some(TransportFailure::UnknownCa), _) => Cause::UnknownCa,
            (Some(TransportFailure::Certificate), _) => Cause::Other,
            _ if details.is_kind(Kind::ApprovalRequired) => Cause::ApprovalRequired,
            _ if details.is_kind(Kind::NotLoggedIn) => Cause::LoginRefused,
            _ if details.is_kind(Kind::UnwrappedBefore) => Cause::AlreadyUnwrapped,
            (_, Code::Unauthenticated) => Cause::InvalidToken,
            (_, Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled) => Cause::ClusterUnavailable,
            (_, Code::Unimplemented) => Cause::OlderServer,
            (_, Code::Internal) => Cause::ServerFault,
            _ => Cause::Other,
        }
    }

    /// Returns `None` if the reason says no more about what to do than the status code does.
    pub(crate) fn from_reason(reason: Reason) -> Option<Cause> {
        Some(match reason {
            Reason::Missing { kind: ObjectKind::Environment, name } => Cause::MissingEnvironment(name),
            Reason::Missing { kind: ObjectKind::Person, .. } => Cause::MissingPerson,
            Reason::Missing { kind, .. } => Cause::Missing(kind),
            Reason::Existing { kind, .. } => Cause::Existing(kind),
            Reason::UnknownEnvironment { access, .. } => Cause::MissingEnvironment(access.environment),
            Reason::SealedEnvironment { environment } => Cause::SealedEnvironment(environment),
            Reason::ProtectiveSeal { .. } => Cause::ProtectiveSeal,
            Reason::Suspended { .. } | Reason::ReadLimit { .. } => Cause::Restricted,
            Reason::SamePerson { promotion, .. } => Cause::SamePerson(promotion),
            Reason::UnapprovedPromotion { id, .. } => Cause::Unapproved(id),
            // A secret that does not exist has no history to look at.
            Reason::SecretVersion { found: 1.., .. } => Cause::SecretVersion,
            Reason::UnacceptedRisk { .. } => Cause::UnacceptedRisk,
            Reason::DroppedFields { .. } => Cause::DroppedFields,
            Reason::PulledSecret { .. } => Cause::PulledSecret,
            Reason::PulledFolder { .. } => Cause::PulledFolder,
            Reason::StaleValue { .. } => Cause::StalePulledValue,
            Reason::NoPolicy { .. } => Cause::NoPolicy,
            Reason::ProxyRule { .. } => Cause::ProxyRule,
            Reason::ProxyRateLimit { .. } => Cause::ProxyRateLimit,
            Reason::ProxyPaused { name, environment } => Cause::PausedProxy(format!("{name} -e {environment}")),
            Reason::ProxyBusy { .. } => Cause::ProxyBusy,
            // Their status code is `Unavailable`, but the cluster is healthy.
            Reason::ExternalSystem { .. } | Reason::UpstreamFailed { .. } => Cause::Other,
            _ => return None,
        })
    }

    /// Whether this cause's advice replaces the command's hint. No other flag or argument avoids such a failure, so that hint
    /// would mislead.
    pub(crate) fn overrides_command(&self) -> bool {
        self.affects_every_item()
            || matches!(
                self,
                Cause::MissingPerson
                    | Cause::PulledSecret
                    | Cause::PulledFolder
                    | Cause::ApprovalRequired
                    | Cause::UnacceptedRisk
            )
    }

    /// Whether the other items of a batch fail in the same way.
    pub(crate) fn affects_every_item(&self) -> bool {
        matches!(self, Cause::MissingEnvironment(_) | Cause::SealedEnvironment(_) | Cause::ProtectiveSeal | Cause::Restricted)
    }

    /// Returns the default hint for this cause. The match has no wildcard arm, so that each new cause must define a hint or
    /// explicitly have none.
    pub(crate) fn advice(&self) -> Option<String> {
        Some(match self {
            Cause::Other | Cause::LoginRefused | Cause::AlreadyUnwrapped | Cause::EmptyPipe => return None,
            Cause::Missing(ObjectKind::Version) => return Cause::SecretVersion.advice(),
            Cause::Missing(kind) | Cause::Existing(kind) => {
                format!("run `holdfast {}` to see what exists", LIST_COMMANDS.iter().find(|(listed, _)| listed == kind)?.1)
            }
            Cause::MissingEnvironment(_) => LIST_ENVIRONMENTS.into(),
            Cause::MissingPerson => "check the name with `holdfast user list` and `holdfast entity list`; people with single \
                                     sign-on or LDAP are known after their first login"
                .into(),
            Cause::SealedEnvironment(name) => format!("ask an administrator to unseal it with `holdfast env unseal {name}`"),
            Cause::ProtectiveSeal => "ask an administrator, who sees the cause with `holdfast protect list`".into(),
            Cause::Restricted => {
                "another policy does not help: ask an administrator, who sees the cause with `holdfast alert list`".into()
            }
            Cause::SamePerson(id) => format!("ask another approver to run `holdfast promote approve {id}`"),
            Cause::Unapproved(id) => format!(
                "ask another person to run `holdfast promote approve {id}`. If the target needs no review, an administrator can run \
                 `holdfast env update NAME --approvals 0 --yes`"
            ),
            Cause::ApprovalRequired => "`holdfast change rule list` shows the protected folders and their exceptions".into(),
            Cause::UnacceptedRisk => "if this is intended, pass --yes".into(),
            Cause::SecretVersion => "`holdfast secret history PATH` shows its versions, and who wrote them".into(),
            Cause::DroppedFields => {
                "`holdfast put --patch` changes some fields and keeps the others; --replace replaces the whole value".into()
            }
            Cause::PulledSecret => "change the secret in its store; `holdfast route list` shows which folders are pulled".into(),
            Cause::PulledFolder => "create the secret in the store, or choose a path outside the route's folder".into(),
            Cause::StalePulledValue => {
                "`holdfast route status` shows the store's error; reads work again once the store confirms the value".into()
            }
            Cause::ProxyRule => {
                "another policy does not help: ask an administrator to run `holdfast proxy update NAME --add-allow RULE`".into()
            }
            Cause::ProxyRateLimit => {
                "wait, or ask an administrator to raise the limit that `holdfast proxy get NAME` shows".into()
            }
            Cause::PausedProxy(arguments) => {
                format!("ask an administrator to review it with `holdfast proxy get {arguments}`, and to write it again")
            }
            Cause::ProxyBusy => "try again shortly, or make fewer calls at a time".into(),
            Cause::NoPolicy => "give --policy NAME. `holdfast policy list` shows the policies, and \
                                `holdfast policy put NAME --allow 'development:*:read,list'` creates one"
                .into(),
            Cause::InvalidToken => "`holdfast login` gets a token; or set HOLDFAST_TOKEN, or give --token-file".into(),
            Cause::UnknownCa => {
                "check the address, and give the certificate of the server's CA with --ca-file or HOLDFAST_CA_FILE".into()
            }
            Cause::ClusterUnavailable => {
                "`holdfast cluster health` shows which nodes answer and what is wrong; use --addr to try others".into()
            }
            Cause::OlderServer => "upgrade the server: its release does not have this operation".into(),
            Cause::ServerFault => "ask an administrator to check the log of that node".into(),
            Cause::DamagedJournal => {
                "keep this file and the node as they are, and compare with another node or an older bundle".into()
            }
        })
    }
}
