//! The kinds of objects that the service `Edits` changes, and their methods.

/// The methods of one kind of object, each as `Service.Method`.
#[derive(Debug)]
pub struct ObjectMethods {
    /// The kind.
    pub kind: ObjectKind,
    /// Its name in requests and reports.
    pub word: &'static str,
    /// The methods that read and write it. `None` if it has no fields to update.
    pub read_and_write: Option<(&'static str, &'static str)>,
    /// Its other edits, such as its deletion.
    pub others: &'static [&'static str],
}

macro_rules! kinds {
    ($($kind:ident $word:literal $read_and_write:expr, $others:expr;)*) => {
        /// A kind of configuration object.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ObjectKind {
            $(#[doc = $word] $kind,)*
        }

        /// All object kinds. Dry runs require that each listed method's handler submits one command and has no side effects after
        /// that.
        pub const OBJECTS: &[ObjectMethods] =
            &[$(ObjectMethods { kind: ObjectKind::$kind, word: $word, read_and_write: $read_and_write, others: &$others },)*];
    };
}

kinds! {
    Policy "policy" Some(("Policies.Get", "Policies.Put")), ["Policies.Delete"];
    Role "role" Some(("Roles.Get", "Roles.Put")), ["Roles.Delete"];
    User "user" Some(("Users.Get", "Users.SetGrants")),
        ["Users.Delete", "Users.Disable", "Users.Enable", "Users.RequireTotp", "Users.LiftTotpRequirement", "Users.RemoveTotp"];
    Machine "machine" Some(("Machines.List", "Machines.SetGrants")), ["Machines.Delete"];
    CertRole "cert-role" Some(("CertRoles.List", "CertRoles.Put")), ["CertRoles.Delete"];
    Issuer "issuer" Some(("Issuers.List", "Issuers.Put")), ["Issuers.Delete"];
    Entity "entity" Some(("Entities.Get", "Entities.Put")), ["Entities.Delete", "Entities.Link", "Entities.Unlink", "Entities.Merge"];
    Group "group" Some(("Groups.Get", "Groups.Put")), ["Groups.Delete"];
    Pipeline "pipeline" Some(("Pipelines.List", "Pipelines.Put")), ["Pipelines.Delete"];
    BreakGlassProfile "break-glass-profile" Some(("BreakGlass.GetProfile", "BreakGlass.PutProfile")), ["BreakGlass.DeleteProfile"];
    Token "token" None, ["Tokens.Revoke"];
    Person "person" None, ["Offboarding.Apply"];
    Environment "environment" Some(("Environments.List", "Environments.Set")), [];
    ValueRule "value-rule" Some(("ValueRules.List", "ValueRules.Put")), ["ValueRules.Delete"];
    AlertSink "alert-sink" Some(("Alerts.ListSinks", "Alerts.PutSink")), ["Alerts.DeleteSink"];
    AuditStream "audit-stream" Some(("AuditStreams.List", "AuditStreams.Put")), ["AuditStreams.Delete"];
    AuditRetention "audit-retention" Some(("AuditRetention.Get", "AuditRetention.Set")), [];
    Connection "connection" Some(("Connections.List", "Connections.Put")), ["Connections.Delete"];
    Schedule "schedule" Some(("Schedules.List", "Schedules.Put")), ["Schedules.Delete"];
    CredentialRole "creds-role" Some(("Credentials.ListRoles", "Credentials.PutRole")), ["Credentials.DeleteRole"];
    Store "store" Some(("Stores.List", "Stores.Put")), ["Stores.Delete"];
    Route "route" Some(("Routes.List", "Routes.Put")), ["Routes.Delete"];
    SshRole "ssh-role" Some(("Ssh.GetRole", "Ssh.PutRole")), ["Ssh.DeleteRole"];
    PkiRole "pki-role" Some(("Pki.GetRole", "Pki.PutRole")), ["Pki.DeleteRole"];
    PkiAuthority "pki-authority" Some(("Pki.Get", "Pki.Configure")), [];
    TransitKey "transit-key" Some(("Transit.Get", "Transit.Configure")), ["Transit.Delete"];
    DetectionRule "detection-rule" Some(("Detection.ListRules", "Detection.SetRule")), [];
    Lockout "lockout" Some(("Lockout.Get", "Lockout.Set")), [];
    Expiry "expiry" Some(("Expiry.Status", "Expiry.Set")), [];
    Pdca "pdca" Some(("Pdca.GetSettings", "Pdca.SetSettings")), [];
    Proxy "proxy" Some(("Proxies.Get", "Proxies.Put")), ["Proxies.Delete"];
}

impl ObjectMethods {
    /// The kind that this method edits.
    #[must_use]
    pub fn edited_by(method: &str) -> Option<&'static ObjectMethods> {
        OBJECTS.iter().find(|object| object.edits().any(|edit| edit == method))
    }

    /// All methods that change it.
    pub fn edits(&self) -> impl Iterator<Item = &'static str> {
        self.read_and_write.map(|(_, write)| write).into_iter().chain(self.others.iter().copied())
    }
}
