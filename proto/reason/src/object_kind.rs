//! The kinds of objects that can be missing or exist already. Add kinds only at the end: they are stored by position.

use crate::fields::{Field, Fields};

/// An entry is `Variant "stable word" "what messages put before the name",`.
macro_rules! object_kinds {
    ($($variant:ident $word:literal $noun:literal,)+) => {
        /// The kind of an object that a request names.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[non_exhaustive]
        pub enum ObjectKind {
            $(#[doc = concat!("`", $word, "`")] $variant,)+
        }

        impl ObjectKind {
            /// All kinds.
            pub const ALL: &'static [ObjectKind] = &[$(ObjectKind::$variant),+];

            /// The stable name, which is the value of the field `kind`.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self {
                    $(ObjectKind::$variant => $word,)+
                }
            }

            pub(crate) fn noun(self) -> &'static str {
                match self {
                    $(ObjectKind::$variant => $noun,)+
                }
            }
        }
    };
}

object_kinds! {
    Alert "alert" "alert",
    ApprovalRule "approval-rule" "approval rule",
    AuditStream "audit-stream" "audit stream",
    AuthMount "auth-mount" "auth mount",
    BreakGlassProfile "break-glass-profile" "break-glass profile",
    BreakGlassRequest "break-glass-request" "break-glass request",
    Canary "canary" "canary",
    Certificate "certificate" "certificate with serial",
    CertificateAuthority "certificate-authority" "certificate authority",
    CertificateRole "certificate-role" "certificate role",
    ChangeRequest "change-request" "change request",
    Checkpoint "checkpoint" "checkpoint",
    Connection "connection" "connection",
    CredentialRole "credential-role" "role for credentials",
    Emergency "emergency" "emergency",
    Entity "entity" "entity",
    Environment "environment" "environment",
    Exposure "exposure" "exposure",
    Group "group" "group",
    Issuer "issuer" "issuer",
    Key "key" "key",
    Lease "lease" "lease",
    Machine "machine" "machine",
    Measure "measure" "measure",
    PdcaCycle "pdca-cycle" "PDCA cycle",
    Person "person" "person",
    Pipeline "pipeline" "pipeline",
    PipelineRun "pipeline-run" "pipeline run",
    PkiRole "pki-role" "role for certificates",
    PlannedMaintenance "planned-maintenance" "planned maintenance",
    Policy "policy" "policy",
    Promotion "promotion" "promotion",
    Role "role" "role",
    RotationSchedule "rotation-schedule" "rotation schedule for",
    Route "route" "route",
    Secret "secret" "secret",
    SecretId "secret-id" "secret id",
    Silence "silence" "silence",
    Sink "sink" "sink",
    Snapshot "snapshot" "snapshot",
    SshAuthority "ssh-authority" "SSH authority",
    SshRole "ssh-role" "SSH role",
    Store "store" "store",
    Token "token" "token",
    User "user" "user",
    ValueRule "value-rule" "rule for values",
    Version "version" "version",
    AccessReview "access-review" "access review",
    Proxy "proxy" "proxy",
}

impl ObjectKind {
    /// The kind with this [`word`](ObjectKind::word), if this release knows it.
    #[must_use]
    pub fn parse(word: &str) -> Option<ObjectKind> {
        ObjectKind::ALL.iter().copied().find(|kind| kind.word() == word)
    }
}

impl Field for ObjectKind {
    fn write(&self, name: &str, fields: &mut Fields) {
        fields.insert(name.to_owned(), self.word().into());
    }

    fn read(name: &str, fields: &Fields) -> Option<ObjectKind> {
        ObjectKind::parse(fields.get(name)?.as_str()?)
    }
}
