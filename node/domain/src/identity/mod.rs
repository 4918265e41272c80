//! Who may log in and how: users, machine roles, certificates, token issuers; and what is wrapped for hand-over.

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
mod table;
mod token_attributes;

pub(crate) use bindings::is_same_for_all;
pub use bindings::{ANY_ISSUER, AWS_IAM_KEYS, GROUPS, NO_AUDIENCE, NONCE, OF_BROWSER, OWN_KEYS, PERSON, say_nothing};
pub(crate) use certificates::folded;
pub use certificates::{CertificateLogin, NameGlob, SIGNED_BY};
pub use claim_patterns::GLOB_PREFIX;
pub use command::{
    CubbyholeWish, IdentityAnswer, IdentityCommand, IdentityUpkeep, PasswordChange, RoleUpdate, SecretIdWish, TotpWish, UserWish,
    WrapWish,
};
pub use cubbyhole::Kept;
pub use event::{FailedBy, IdentityEvent};
pub use grants::Grants;
pub(crate) use invitation::INVITATION_OF;
pub use invitation::{Acceptance, Enrolment, INVITATION_SALT, Invite, Invitee};
pub use login::{DirectoryLogin, JwtLogin, LoginCommand, MachineLogin, PasswordLogin, SecondFactor};
pub use login_source::LoginSource;
pub use pipeline_login::{BeginRun, IdentityToken, Job, PIPELINES_FOLDER, pipeline_path};
pub use provider_login::{Attributes, ProviderLogin, ProviderReport, Statement};
pub use rows::{
    CertRole, Failures, GroupsClaim, Issuer, IssuerKeys, Machine, PasswordHash, SecretId, SecretIdTerms, Totp, User, Wrapped,
    WrappedOf, certificate_principal, jwt_principal, machine_principal, token_principal, user_principal,
};
pub use state::{IdentityPiece, IdentityState};
pub use token_attributes::{NotedWish, TokenNote};
