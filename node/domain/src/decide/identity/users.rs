//! User management, including self-service changes of the password and second factor.

use super::done;
use crate::decide::{CommandReply, DecideResult, RequestContext, SYSTEM_PRINCIPAL};
use crate::event::Event;
use crate::identity::{Failures, Grants, IdentityEvent, PasswordChange, TotpSpec, User, UserSpec, user_principal};
use crate::ids::IdentityName;
use crate::limits;
use crate::operation::Operation;
use crate::policy::{Capability, ROOT};
use crate::rejection::{ObjectKind, Rejection};
use crate::token::Login;

impl RequestContext<'_> {
    /// A user without a policy is usually a mistake, so the caller must ask for that with `is_without_policy`.
    pub(super) fn create_user(&self, spec: UserSpec, is_without_policy: bool) -> DecideResult {
        let UserSpec { name, password, grants, requires_totp } = spec;
        self.permit_system(Capability::Identities, name.as_str())?;
        if [SYSTEM_PRINCIPAL, ROOT].contains(&name.as_str()) {
            return Err(Rejection::invalid(format!("the name {name} is reserved in the journal: choose another")));
        }
        let (unlinked, state) = self.without_stale_alias(&user_principal(&name)).unzip();
        let ctx = RequestContext { state: state.as_ref().unwrap_or(self.state), ..*self };
        if is_without_policy && !grants.is_empty() {
            return Err(Rejection::invalid("a user who is to have no policy cannot be given policies or roles"));
        }
        ctx.check_grants_of_login(&grants, &user_principal(&name), is_without_policy)?;
        self.check_can_create("user", self.state.identity.counts()[0], self.state.identity.user(&name).map(|user| &user.name))?;
        let user = User {
            name,
            password: Some(password),
            // Later than that of any user who had the name before.
            credential: self.seq(0).0,
            grants,
            totp: None,
            totp_pending: None,
            requires_totp,
            disabled: false,
            failures: Failures::default(),
            created: self.context.stamp,
            created_by: self.token.principal.clone(),
        };
        let created = Event::Identity(IdentityEvent::UserCreated { user: Box::new(user) });
        Ok((std::iter::once(created).chain(unlinked).collect(), CommandReply::Done))
    }

    /// Checks that the name is free and that the limit on identities is not reached.
    pub(super) fn check_can_create(&self, what: &str, count: usize, existing: Option<&IdentityName>) -> Result<(), Rejection> {
        if let Some(name) = existing {
            return Err(Rejection::Exists { what: what.into(), name: name.to_string() });
        }
        if count >= limits::IDENTITIES_MAX {
            return Err(Rejection::Limit(format!(
                "the limit of {} entries of the kind {what} is reached",
                limits::IDENTITIES_MAX
            )));
        }
        Ok(())
    }

    /// Returns the user, if the caller has `identities` on that name.
    fn user_to_change(&self, name: &IdentityName) -> Result<&User, Rejection> {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.state.identity.user(name).ok_or_else(|| Rejection::missing(ObjectKind::User, name))
    }

    /// Returns the user if the caller may set their password without knowing it.
    pub(super) fn user_to_reset(&self, name: &IdentityName) -> Result<&User, Rejection> {
        let user = self.user_to_change(name)?;
        self.check_login_grants(&user.grants, &user_principal(name))?;
        Ok(user)
    }

    /// Returns the user if the caller logged in with that user's password. A token that merely has the user's name does not
    /// qualify.
    pub(super) fn own_user(&self, name: &IdentityName) -> Option<&User> {
        let own = self.token.login == Login::Password && self.token.principal == user_principal(name);
        self.state.identity.user(name).filter(|_| own)
    }

    fn own_or_managed_user(&self, name: &IdentityName) -> Result<&User, Rejection> {
        self.own_user(name).map_or_else(|| self.user_to_change(name), Ok)
    }

    pub(super) fn read_user(&self, name: &IdentityName) -> DecideResult {
        self.own_or_managed_user(name)?;
        let event = Event::Observed { operation: Operation::UserRead, environment: None, subject: name.to_string() };
        Ok((vec![event], CommandReply::Done))
    }

    pub(super) fn disable_user(&self, name: IdentityName) -> DecideResult {
        self.user_to_change(&name)?;
        done(IdentityEvent::UserDisabled { name })
    }

    pub(super) fn enable_user(&self, name: IdentityName) -> DecideResult {
        self.user_to_change(&name)?;
        self.check_not_enabling_self(&user_principal(&name))?;
        done(IdentityEvent::UserEnabled { name })
    }

    pub(super) fn delete_user(&self, name: IdentityName) -> DecideResult {
        self.user_to_change(&name)?;
        done(IdentityEvent::UserDeleted { name })
    }

    pub(super) fn unlock_user(&self, name: IdentityName) -> DecideResult {
        self.user_to_change(&name)?;
        done(IdentityEvent::UserUnlocked { name })
    }

    pub(super) fn set_user_grants(&self, name: IdentityName, grants: Grants) -> DecideResult {
        let before = Box::new(self.user_to_change(&name)?.grants.clone());
        self.check_grant_update(&before, &grants, &user_principal(&name))?;
        done(IdentityEvent::UserGrantsSet { name, before, after: Box::new(grants) })
    }

    pub(super) fn set_password(&self, change: PasswordChange) -> DecideResult {
        let PasswordChange { name, password, proven } = change;
        // Self-service needs the old password, which protects an unattended session.
        match self.own_user(&name) {
            Some(user) if proven == Some(user.credential) => {}
            Some(_) => {
                let advice = "; to change your own password, give the current one with --current";
                self.user_to_reset(&name).map_err(|denial| denial.with_detail(advice))?;
            }
            None => {
                self.user_to_reset(&name)?;
            }
        }
        let digest = password.digest();
        done(IdentityEvent::UserPasswordSet { name, password: Some(password), digest })
    }

    pub(super) fn enrol_totp(&self, spec: TotpSpec) -> DecideResult {
        let TotpSpec { name, sealed, recovery } = spec;
        let user = self.own_or_managed_user(&name)?;
        if self.own_user(&name).is_none() {
            // Enrolling another user's second factor gives the caller one of that user's credentials.
            self.check_login_grants(&user.grants, &user_principal(&name))?;
        } else if user.totp.is_none() && !user.requires_totp {
            self.check_first_factor(user)?;
        }
        if user.totp.is_some() && !self.token.mfa {
            return Err(Rejection::invalid(format!(
                "{name} has a second factor already: give its code when logging in, or have it removed"
            )));
        }
        if recovery.len() > limits::RECOVERY_CODES || sealed.len() > limits::TEXT_BYTES_MAX {
            return Err(Rejection::invalid(format!("a second factor has at most {} recovery codes", limits::RECOVERY_CODES)));
        }
        let digest = *blake3::hash(&sealed).as_bytes();
        done(IdentityEvent::TotpEnrolled { name, sealed, digest, recovery })
    }

    /// Where a second factor unlocks something, a stolen password must not be enough to enrol one. An administrator allows the enrolment by
    /// requiring the factor, which also stops further logins with the password alone.
    fn check_first_factor(&self, user: &User) -> Result<(), Rejection> {
        let state = self.state;
        let token = self.token;
        let name = &user.name;
        let of_roles = token.roles.iter().filter_map(|role| state.role(role)).flat_map(|role| &role.policies);
        let inherited = state.policies_by_entity(token);
        let policy = state.policies_needing_mfa(token.policies.iter().chain(of_roles).chain(&inherited)).next();
        let unlocked = match (policy, state.profile_needing_mfa(token)) {
            (Some(policy), _) => format!("the policy {policy}"),
            (None, Some(profile)) => format!("the break-glass profile {}", profile.name),
            (None, None) => return Ok(()),
        };
        // Allow it if the user may administer their own login, because they could equally create another user with these grants.
        let as_administrator = self.user_to_change(name).and_then(|_| self.check_login_grants(&user.grants, &token.principal));
        as_administrator.map_err(|denial| {
            denial.with_detail(&format!(
                "; {unlocked} requires a second factor, so a password alone cannot enrol one. Stay logged in, ask an administrator to \
                 run `holdfast user grant {name} --require-totp`, and enrol again"
            ))
        })
    }

    pub(super) fn confirm_totp(&self, name: IdentityName, digest: [u8; 32], steps: &[u64]) -> DecideResult {
        let user = self.own_or_managed_user(&name)?;
        let pending = user.totp_pending.as_ref();
        let pending =
            pending.ok_or_else(|| Rejection::invalid(format!("{name} has no second factor to confirm: enrol it first")))?;
        if pending.digest != digest {
            return Err(Rejection::Conflict {
                path: format!("the second factor of {name}"),
                found: "a new one".into(),
                expected: "the one that the code was checked against".into(),
            });
        }
        let step = pending.valid_step(steps, self.context.clock);
        let step = step.ok_or_else(|| Rejection::invalid("the code is wrong or has expired: try the next one"))?;
        done(IdentityEvent::TotpConfirmed { name, step })
    }

    pub(super) fn remove_totp(&self, name: IdentityName) -> DecideResult {
        let user = self.user_to_change(&name)?;
        self.check_login_grants(&user.grants, &user_principal(&name))?;
        done(IdentityEvent::TotpRemoved { name })
    }

    pub(super) fn require_totp(&self, name: IdentityName, required: bool) -> DecideResult {
        let user = self.user_to_change(&name)?;
        if !required {
            // Like removing a second factor, this can make a known password enough.
            self.check_login_grants(&user.grants, &user_principal(&name))?;
        }
        done(IdentityEvent::TotpRequirementSet { name, required })
    }
}
