//! Redacting `Debug` implementations for messages that carry secrets.

use std::fmt;

impl fmt::Debug for crate::v1::Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Value(redacted)")
    }
}

impl fmt::Debug for crate::v1::value::Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Kind(redacted)")
    }
}

impl fmt::Debug for crate::v1::Fields {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Fields(redacted)")
    }
}

impl fmt::Debug for crate::v1::WebhookSink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("WebhookSink(redacted)")
    }
}

impl fmt::Debug for crate::v1::SmtpSink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("SmtpSink(redacted)")
    }
}

impl fmt::Debug for crate::v1::unwrap_response::Contents {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Contents(redacted)")
    }
}

impl fmt::Debug for crate::v1::CreateTokenResponse {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CreateTokenResponse").field("details", &self.details).finish_non_exhaustive()
    }
}

macro_rules! redacted {
    ($($name:ident $(shows $($field:ident),+)?;)*) => {
        $(impl fmt::Debug for crate::v1::$name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.debug_struct(stringify!($name))$($(.field(stringify!($field), &self.$field))+)?.finish_non_exhaustive()
            }
        })*
    };
}

redacted! {
    SlackSink;
    TeamsSink;
    EnableScimResponse shows mount;
    PagerDutySink;
    ApplyEditRequest shows method;
    FieldUpdate shows field, action;
    PutAuditStreamRequest shows name, kind;
    ConfigureSsoRequest shows mount;
}

redacted! {
    InitRequest;
    InitResponse;
    AdoptRequest;
    UnsealRequest;
    RekeyRequest;
    RekeyResponse;
    ConfirmRekeyRequest;
    RootTokenRequest shows ttl_ms;
    RootTokenResponse shows accessor;
    PromoteStandbysRequest shows accept_loss;
}

redacted! {
    WrapToken shows accessor, about;
    LoginPasswordRequest;
    LoginMachineRequest shows role_id;
    LoginJwtRequest shows issuer;
    LoginResponse shows details;
    CreateUserRequest shows name;
    SetPasswordRequest shows name;
    EnrolTotpResponse;
    ConfirmTotpRequest shows name;
    Invitation;
    LookupInvitationRequest;
    LookupInvitationResponse;
    AcceptInvitationRequest;
    AcceptInvitationResponse;
    IssueSecretIdRequest shows name;
    IssueSecretIdResponse shows details;
    UnwrapRequest;
    WrapRequest shows about;
    CreateCredentialsResponse shows username, lease;
    ActivateBreakGlassResponse shows request;
    BeginPipelineRunRequest shows name;
    BeginPipelineRunResponse shows run;
    UnwrapResponse shows about, created_by, contents;
}

redacted! {
    PlainText shows key_version;
    OpenedText shows error;
    SignedText shows signature;
    DataKeyResponse shows ciphertext, key_version;
    ExportedKey shows version;
    BackupTransitKeyResponse shows index;
    RestoreTransitKeyRequest shows environment, name, force;
}

redacted! {
    PutSshAuthorityRequest shows environment, name, r#type;
    SshCertificate shows certificate, serial;
    CreateSshPasswordResponse shows details;
    UseSshPasswordRequest shows environment, folder;
    CreatePkiResponse shows issuer, key, request, index;
    ImportPkiRequest shows environment, authority, signed;
    IssuedCertificate shows certificate, index;
}

redacted! {
    ProxyCallRequest shows head, end;
    ProxyRequestHead shows environment, name;
    ProxyCallResponse shows head;
    ProxyHeader shows name;
}
