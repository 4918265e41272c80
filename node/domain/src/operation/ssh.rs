//! Operations of SSH certificate authorities and one-time passwords.
//!
//! Policies refer to them by paths below `ssh/` in an environment: `update` on `ssh/sign/deploy` allows signing a key with the
//! role `deploy`.

macro_rules! ssh {
    ($($before:tt)*) => {
        table! { $($before)*
            // CAs and roles control who can log in to hosts, so the permission to change secrets is not enough.
            /// Generate or import the key of an SSH certificate authority.
            SshAuthorityPut = 400 "ssh-authority.put" Governance Setting AdminLasting CreatesKey,
            /// Read the public key of an SSH certificate authority.
            SshAuthorityRead = 401 "ssh-authority.read" Read Query Allowed,
            /// Delete an SSH certificate authority. Certificates that it has signed stay valid.
            SshAuthorityDelete = 402 "ssh-authority.delete" Destroy Setting Admin,
            /// Write an SSH role, for signing keys or for one-time passwords.
            SshRolePut = 403 "ssh-role.put" Governance AccessChange Admin NotReplayed,
            /// Read an SSH role.
            SshRoleRead = 404 "ssh-role.read" Read Query Allowed,
            /// List SSH roles.
            SshRoleList = 405 "ssh-role.list" List Query Allowed Below,
            /// Delete an SSH role.
            SshRoleDelete = 406 "ssh-role.delete" Destroy AccessChange Admin NotReplayed,
            /// Sign a key for SSH.
            SshSign = 407 "ssh.sign" Update KeyUse Lasting,
            /// Create a one-time SSH password.
            SshPasswordCreate = 408 "ssh-password.create" Update Credential Allowed,
            /// Verify and use up a one-time SSH password. Called by the host.
            SshPasswordUse = 409 "ssh-password.use" nothing Credential Admin,
            /// List one-time SSH passwords, without their values.
            SshPasswordList = 410 "ssh-password.list" List Query Allowed Below,
            // The requester of a password needs no permission to revoke it.
            /// Revoke one-time SSH passwords.
            SshPasswordRevoke = 411 "ssh-password.revoke" Delete Credential Allowed,
        }
    };
}
