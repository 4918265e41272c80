//! Operations of authorities that sign keys for SSH, and of passwords that log in once.
//!
//! Rules of an environment know them by paths below `ssh/`: `update` on `ssh/sign/deploy` has a key signed as the role `deploy` says.

macro_rules! ssh {
    ($($before:tt)*) => {
        table! { $($before)*
            // Whoever changes an authority or a role decides who logs in to hosts: the right to change secrets is not enough.
            /// Generate or import the key of an SSH certificate authority.
            SshAuthorityPut = 400 "ssh-authority.put" Governance,
            /// Read the public key of an SSH certificate authority.
            SshAuthorityRead = 401 "ssh-authority.read" Read,
            /// Delete an SSH certificate authority. Certificates that it has signed stay valid.
            SshAuthorityDelete = 402 "ssh-authority.delete" Destroy,
            /// Write an SSH role, for signing keys or for one-time passwords.
            SshRolePut = 403 "ssh-role.put" Governance,
            /// Read an SSH role.
            SshRoleRead = 404 "ssh-role.read" Read,
            /// List certificate roles.
            SshRoleList = 405 "ssh-role.list" List Below,
            /// Delete a certificate role.
            SshRoleDelete = 406 "ssh-role.delete" Destroy,
            /// Sign a key for SSH.
            SshSign = 407 "ssh.sign" Update,
            /// Create a one-time SSH password.
            SshPasswordCreate = 408 "ssh-password.create" Update,
            /// Verify and use up a one-time SSH password. Called by the host.
            SshPasswordUse = 409 "ssh-password.use" nothing,
            /// List one-time SSH passwords, without their values.
            SshPasswordList = 410 "ssh-password.list" List Below,
            // Whoever asked for a password takes it back without any right.
            /// Revoke one-time SSH passwords.
            SshPasswordRevoke = 411 "ssh-password.revoke" Delete,
        }
    };
}
