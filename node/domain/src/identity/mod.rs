//! Authentication: users, machines (AppRoles), certificate roles and issuers. Also response wrapping and cubbyholes.

mod bindings;
mod certificates;
mod claim_patterns;
mod command;
mod cubbyhole;
mod event;
mod grants;
mod invitation;
mod login;
mod login_source;
mod pipeline_login;
mod provider_login;
mod rows;
mod state;
mod token_attributes;

pub(crate) use bindings::is_generic_claim;
pub use bindings::{ANY_ISSUER, AWS_IAM_KEYS, GROUPS, NO_AUDIENCE, NONCE, OIDC_ONLY, OWN_KEYS, PERSON, has_no_identity_claim};
pub(crate) use certificates::normalize_case;
pub use certificates::{CertificateLogin, NameGlob, SIGNED_BY};
pub use claim_patterns::GLOB_PREFIX;
pub use command::{
    CubbyholeCommand, IdentityCommand, IdentityReply, IdentitySystemCommand, PasswordChange, RoleUpdate, SecretIdSpec, TotpSpec,
    UserSpec, WrapSpec,
};
pub use cubbyhole::CubbyholeEntry;
pub use event::{IdentityEvent, LoginFailure};
pub use grants::Grants;
pub(crate) use invitation::INVITATION_PREFIX;
pub use invitation::{Acceptance, Enrolment, INVITATION_SALT, Invite, Invitee};
pub use login::{JwtLogin, LdapLogin, LoginCommand, MachineLogin, PasswordLogin, SecondFactor};
pub use login_source::LoginSource;
pub use pipeline_login::{BeginRun, IdentityToken, Job, PIPELINES_FOLDER, pipeline_path};
pub use provider_login::{Attributes, ProviderAssertion, ProviderLogin, ProviderReport};
pub use rows::{
    CertRole, Failures, GroupsClaim, Issuer, IssuerKeys, Machine, PasswordHash, SecretId, SecretIdOptions, Totp, User,
    WrapSource, Wrapped, certificate_principal, jwt_principal, machine_principal, token_principal, user_principal,
};
pub(crate) use rows::{certificate_principals, jwt_principals};
pub use state::{IdentityRow, IdentityState};
pub use token_attributes::{TokenAttributes, VaultTokenSpec};
