//! Actions that only the Vault API has. A setting is stored as a secret, and the permissions are checked on that write.

macro_rules! vault {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Log in with an LDAP password.
            LoginLdap = 800 "login.ldap" nothing Credential Admin,
            /// Enable, tune or move a secrets engine (Vault API).
            MountPut = 801 "mount.put" nothing Setting Admin,
            /// Disable a secrets engine, or move it away from a path (Vault API).
            MountDelete = 802 "mount.delete" nothing Setting Admin,
            /// Enable, tune or configure an auth method (Vault API).
            AuthMethodPut = 803 "auth-method.put" nothing AccessChange Admin NotReplayed,
            /// Disable an auth method (Vault API).
            AuthMethodDelete = 804 "auth-method.delete" nothing AccessChange Admin NotReplayed,
            /// Set the login settings of a user or AppRole (Vault API).
            LoginSettingsPut = 805 "login-settings.put" nothing AccessChange Admin NotReplayed,
            /// Remove the login settings of a user or AppRole (Vault API).
            LoginSettingsDelete = 806 "login-settings.delete" nothing AccessChange Admin NotReplayed,
            /// Create or change a token role (Vault API).
            TokenRolePut = 807 "token-role.put" nothing AccessChange Admin NotReplayed,
            /// Delete a token role (Vault API).
            TokenRoleDelete = 808 "token-role.delete" nothing AccessChange Admin NotReplayed,
            /// Enable an audit device (Vault API).
            AuditDevicePut = 809 "audit-device.put" nothing Destination Admin NotReplayed,
            /// Disable an audit device (Vault API).
            AuditDeviceDelete = 810 "audit-device.delete" nothing Destination Admin NotReplayed,
            /// Create or change a rate limit quota, or the quota settings (Vault API).
            QuotaPut = 811 "quota.put" nothing Setting Admin,
            /// Delete a rate limit quota (Vault API).
            QuotaDelete = 812 "quota.delete" nothing Setting Admin,
            /// Create or change a password policy (Vault API).
            PasswordPolicyPut = 813 "password-policy.put" nothing Setting Admin,
            /// Delete a password policy (Vault API).
            PasswordPolicyDelete = 814 "password-policy.delete" nothing Setting Admin,
            /// Create or change a key, a role or the issuer of identity tokens (Vault API).
            IdentityTokenPut = 815 "identity-token.put" nothing Setting Admin,
            /// Delete a key or a role of identity tokens (Vault API).
            IdentityTokenDelete = 816 "identity-token.delete" nothing Setting Admin,
            /// Change the metadata of a namespace, or create a deleted one again (Vault API).
            NamespacePut = 817 "namespace.put" nothing Setting Admin,
            /// Delete a namespace (Vault API).
            NamespaceDelete = 818 "namespace.delete" nothing Setting Admin,
        }
    };
}
