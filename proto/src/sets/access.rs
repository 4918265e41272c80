//! The closed sets of identities and offboarding.

closed_set! {
    /// The kind of an entry in the access inventory. Results are sorted in this order.
    AccessKind {
        /// A user with a password.
        User "user",
        /// A machine identity.
        Machine "machine",
        /// A role for logins with a client certificate.
        CertRole "cert-role",
        /// A trusted issuer of JWTs.
        Issuer "issuer",
        /// An entity's login through an identity provider.
        Entity "entity",
        /// A group of an identity provider.
        Group "group",
        /// A CI pipeline.
        Pipeline "pipeline",
        /// A break-glass profile.
        BreakGlass "break-glass",
        /// A route to or from an external store.
        Route "route",
        /// A credential proxy, which sends a secret to its upstream server.
        Proxy "proxy",
        /// A token from a login.
        Session "session",
        /// A token that does not come from a login.
        Token "token",
    }
    AccessEntry.kind;
}

closed_set! {
    /// Whether a person can log in.
    PersonState {
        /// They can log in, unless their identity provider refuses them.
        Active "active",
        /// They have yet to choose a password.
        Invited "invited",
        /// Their user or entity is disabled, or their end date has passed.
        Disabled "disabled",
        /// The role through which they logged in was deleted.
        NoLogin "no-login",
    }
    ListedPerson.state;
}

closed_set! {
    /// Why an identity cannot be used.
    BlockedReason {
        /// Its user or entity is disabled.
        Disabled "disabled",
        /// It is a paused pipeline.
        Paused "paused",
        /// A detection rule has suspended it.
        Suspended "suspended",
    }
    AccessEntry.blocked;
}

closed_set! {
    /// Whether an identity logs in with a second factor.
    SecondFactorState {
        /// It has one.
        Active "active",
        /// It must have one, but has not enrolled.
        Required "required",
        /// It has none.
        Missing "none",
        /// Its identity provider does not say.
        Unknown "unknown",
    }
    AccessEntry.second_factor;
}

closed_set! {
    /// How a token was obtained.
    LoginMethod {
        /// Another token created it.
        Token "token",
        /// It is the initial root token.
        Founding "founding",
        /// A user logged in.
        Password "password",
        /// A machine logged in.
        Machine "machine",
        /// A client logged in with a certificate.
        Certificate "certificate",
        /// A client logged in through an issuer.
        Jwt "jwt",
    }
    Token.login;
}

closed_set! {
    /// The kind of an item that a person holds.
    OffboardingKind {
        /// Their user.
        User "user",
        /// Their entity.
        Entity "entity",
        /// Their tokens.
        Tokens "tokens",
        /// An orphan token.
        OrphanToken "orphan-token",
        /// A wrapping token.
        Wrapping "wrapping",
        /// A machine's secret id.
        SecretId "secret-id",
        /// A CI pipeline.
        Pipeline "pipeline",
        /// A route to or from an external store.
        Route "route",
        /// An external store.
        Store "store",
        /// A connection for rotations and leases.
        Connection "connection",
        /// A rotation schedule.
        Schedule "schedule",
        /// A login through an identity provider or with a certificate.
        Login "login",
        /// A lease of dynamic credentials.
        Lease "lease",
        /// A part in break-glass access.
        BreakGlass "break-glass",
        /// An account for another identity.
        Account "account",
        /// A name under which a child token acts.
        ChildName "child-name",
        /// A login that is probably theirs, but is not linked.
        Duplicate "duplicate",
        /// The logins of a machine that come from their secret id.
        Machine "machine",
        /// Their X.509 certificates from one CA.
        Certificate "certificate",
        /// Their SSH certificates from one CA.
        SshCertificate "ssh-certificate",
        /// A lease that was dropped without removing its database user.
        ForgottenLease "forgotten-lease",
        /// A credential proxy.
        Proxy "proxy",
    }
    OffboardingItem.kind;
}

closed_set! {
    /// What offboarding does with an item.
    OffboardingAction {
        /// Revokes it, or disables a user or an entity.
        Revoke "revoke",
        /// Pauses it.
        Pause "pause",
        /// Gives it a new owner.
        Transfer "transfer",
        /// Records that the person cannot use it.
        SignOff "sign-off",
    }
    ApplyOffboardingRequest.action;
}
