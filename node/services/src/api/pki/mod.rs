//! The gRPC service `Pki`: certificate authorities (CAs) that sign inside the cluster. Each certificate is recorded in the
//! journal.

mod context;
mod issue;
mod issuers;
mod public;
pub(crate) mod roles;
mod specs;
mod to_proto;

pub use public::PublicCa;

use crate::api::convert;
use crate::api::listing::page_size;
use crate::request::{Call, Caller, Committed, Reply, RequestScope, ServiceContext, served};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::pki::{Authority, FOLDER, PkiAction, PkiCommand, PkiDeletion, PkiSettingsChange};
use node_domain::ids::{EnvironmentName, PkiName, SecretPath, SerialNumber};
use node_domain::operation::Operation;
use node_domain::{Command, ObjectKind, Rejection};
use proto::v1;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

pub(crate) struct PkiService(pub(crate) Arc<ServiceContext>);

/// Identifies a CA by its environment and name.
pub struct CaId {
    pub(crate) environment: EnvironmentName,
    pub(crate) authority: PkiName,
}

impl CaId {
    /// Parses both names.
    ///
    /// # Errors
    /// If either name is invalid.
    pub fn parse(environment: &str, authority: &str) -> Result<CaId, Rejection> {
        Ok(CaId { environment: EnvironmentName::parse(environment)?, authority: PkiName::parse(authority)? })
    }
}

/// A request that targets one CA.
trait CaRequest: RequestScope + Sync {
    fn ca_id(&self) -> Result<CaId, Rejection>;
}

macro_rules! ca_requests {
    ($($message:ty $(: $folder:literal $name:ident)?),* $(,)?) => {
        $(impl RequestScope for $message {
            fn environment(&self) -> &str { &self.environment }
            fn subject(&self) -> &str { &self.authority }
            fn recorded_subject(&self, _operation: Operation) -> String {
                [FOLDER, self.authority.as_str(), "/", $($folder, self.$name.as_str())?].concat()
            }
        }
        impl CaRequest for $message {
            fn ca_id(&self) -> Result<CaId, Rejection> {
                CaId::parse(&self.environment, &self.authority)
            }
        })*
    };
}

ca_requests! {
    v1::PkiRequest, v1::CreatePkiRequest, v1::ImportPkiRequest, v1::ConfigurePkiRequest, v1::ChangePkiIssuerRequest, v1::DeletePkiRequest,
    v1::PkiRoleRequest: "roles/" name, v1::PkiRole: "roles/" name, v1::IssueCertificateRequest: "issue/" role, v1::SignCertificateRequest,
    v1::ListCertificatesRequest, v1::CertificateRequest, v1::TidyCertificatesRequest,
}

impl RequestScope for v1::ListPkiRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        FOLDER
    }
}

fn command(ca_id: CaId, action: PkiAction) -> Command {
    let CaId { environment, authority } = ca_id;
    Command::Area(Box::new(AreaCommand::Pki(PkiCommand::Of { environment, authority, ask: Box::new(action) })))
}

fn read_action(path: impl Into<String>) -> PkiAction {
    PkiAction::Look { path: path.into(), lists: false }
}

impl PkiService {
    /// Submits an action on a CA, and returns the outcome with the CA's state afterwards.
    async fn submit<T: CaRequest>(
        &self,
        caller: &Caller,
        message: &T,
        action: Result<PkiAction, Rejection>,
    ) -> Result<(Committed, Arc<Authority>), Refused> {
        let parsed = message.ca_id().and_then(|ca_id| Ok(command(ca_id, action?)));
        let done = self.0.submit(caller, message, parsed).await?;
        let CaId { environment, authority } = message.ca_id()?;
        let ca = done.view.state.areas().pki.authority(&environment, &authority).cloned();
        Ok((done, ca.unwrap_or_default()))
    }

    async fn update<T: CaRequest>(
        &self,
        caller: &Caller,
        message: &T,
        action: Result<PkiAction, Rejection>,
    ) -> Reply<v1::PkiAuthority> {
        let (done, ca) = self.submit(caller, message, action).await?;
        let ca_id = message.ca_id()?;
        Ok(to_proto::authority(&ca_id, &ca, done.index))
    }
}

/// Parses a read of one part of a CA, such as `config/urls`. Policies can allow each part separately. The default is `config`.
fn parse_read(text: &str) -> Result<PkiAction, Rejection> {
    let path = if text.is_empty() { "config" } else { text };
    SecretPath::parse(path)?;
    Ok(read_action(path))
}

fn parse_delete(message: &v1::DeletePkiRequest) -> Result<PkiAction, Rejection> {
    Ok(PkiAction::Delete(match (message.issuer.as_str(), message.key.as_str(), message.issuers) {
        ("", "", false) => PkiDeletion::Everything,
        ("", "", true) => PkiDeletion::Issuers,
        (issuer, "", false) => PkiDeletion::Issuer(issuer.to_owned()),
        ("", key, false) => PkiDeletion::Key(key.to_owned()),
        _ => return Err(Rejection::invalid("name one item to delete, or none to delete the whole certificate authority")),
    }))
}

served! { pki_server::Pki for PkiService }

impl PkiService {
    async fn list(&self, call: Call<v1::ListPkiRequest>) -> Reply<v1::ListPkiResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let environment = convert::environment(&message.environment);
        let list = |environment| Command::Area(Box::new(AreaCommand::Pki(PkiCommand::List { environment })));
        let done = self.0.submit(&caller, &message, environment.clone().map(list)).await?;
        let environment = environment?;
        let access = caller.access(&done.view, caller.token_for_reply(&done.view)?);
        let names = to_proto::names(&done.view.state, &access, &environment);
        Ok(v1::ListPkiResponse { names, index: done.index })
    }

    async fn get(&self, call: Call<v1::PkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let (done, ca) = self.submit(&caller, &message, parse_read(&message.part)).await?;
        if *ca == Authority::default() {
            return Err(Rejection::missing(ObjectKind::CertificateAuthority, &message.authority).into());
        }
        let ca_id = message.ca_id()?;
        Ok(to_proto::authority(&ca_id, &ca, done.index))
    }

    async fn create(&self, call: Call<v1::CreatePkiRequest>) -> Reply<v1::CreatePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiCreate);
        self.create_ca(&caller, &message).await
    }

    async fn import(&self, call: Call<v1::ImportPkiRequest>) -> Reply<v1::ImportPkiResponse> {
        let (caller, message) = self.0.receive_sensitive(call, Operation::PkiImport, |message| message.bundle.clear());
        self.import_ca(&caller, &message).await
    }

    async fn configure(&self, call: Call<v1::ConfigurePkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiConfigure);
        let urls = message.urls.clone();
        let change = PkiSettingsChange {
            issuer: message.issuer.clone(),
            issuing_urls: urls.as_ref().map(|urls| urls.issuing.clone()),
            crl_urls: urls.as_ref().map(|urls| urls.crl.clone()),
            ocsp_urls: urls.map(|urls| urls.ocsp),
            crl_ttl_ms: message.crl_ttl_ms,
            crl_off: message.crl_off,
        };
        self.update(&caller, &message, Ok(PkiAction::Configure(change))).await
    }

    async fn change_issuer(&self, call: Call<v1::ChangePkiIssuerRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiConfigure);
        let issuer = message.issuer.clone();
        let name = message.name.clone();
        self.update(&caller, &message, Ok(PkiAction::ChangeIssuer { issuer, name, revokes: message.revoke })).await
    }

    async fn delete(&self, call: Call<v1::DeletePkiRequest>) -> Reply<v1::DeletePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiDelete);
        let (done, _) = self.submit(&caller, &message, parse_delete(&message)).await?;
        Ok(v1::DeletePkiResponse { index: done.index })
    }

    async fn list_roles(&self, call: Call<v1::PkiRequest>) -> Reply<v1::ListPkiRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let action = PkiAction::Look { path: "roles".to_owned(), lists: true };
        let (done, ca) = self.submit(&caller, &message, Ok(action)).await?;
        let ca_id = message.ca_id()?;
        let roles = ca.roles.values().map(|role| roles::to_proto(&ca_id, role, 0)).collect();
        Ok(v1::ListPkiRolesResponse { roles, index: done.index })
    }

    async fn get_role(&self, call: Call<v1::PkiRoleRequest>) -> Reply<v1::PkiRole> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let action = PkiName::parse(&message.name).map(|name| read_action(format!("roles/{name}"))).map_err(Rejection::from);
        let (done, ca) = self.submit(&caller, &message, action).await?;
        self.role_response(&message, &message.name, &ca, done.index)
    }

    async fn put_role(&self, call: Call<v1::PkiRole>) -> Reply<v1::PkiRole> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRolePut);
        let (done, ca) = self.submit(&caller, &message, roles::parse(&message).map(PkiAction::PutRole)).await?;
        self.role_response(&message, &message.name, &ca, done.index)
    }

    async fn delete_role(&self, call: Call<v1::PkiRoleRequest>) -> Reply<v1::DeletePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRoleDelete);
        let action =
            PkiName::parse(&message.name).map(|name| PkiAction::Delete(PkiDeletion::Role(name))).map_err(Rejection::from);
        let (done, _) = self.submit(&caller, &message, action).await?;
        Ok(v1::DeletePkiResponse { index: done.index })
    }

    async fn issue(&self, call: Call<v1::IssueCertificateRequest>) -> Reply<v1::IssuedCertificate> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiIssue);
        self.issue_certificate(&caller, &message).await
    }

    async fn sign(&self, call: Call<v1::SignCertificateRequest>) -> Reply<v1::IssuedCertificate> {
        let is_by_role = call.message.kind() == v1::SigningKind::Unspecified;
        let operation = if is_by_role { Operation::PkiSign } else { Operation::PkiSignAny };
        let (caller, message) = self.0.receive_change(call, operation);
        self.sign_certificate(&caller, &message).await
    }

    async fn list_certificates(&self, call: Call<v1::ListCertificatesRequest>) -> Reply<v1::ListCertificatesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let action = PkiAction::Look { path: "certs".to_owned(), lists: true };
        let (done, ca) = self.submit(&caller, &message, Ok(action)).await?;
        let after = ca.certificates.range::<_, str>((Excluded(message.cursor.as_str()), Unbounded));
        let mut matching = after.map(|(_, cert)| cert).filter(|cert| !message.revoked || cert.revoked.is_some()).peekable();
        let certificates: Vec<_> =
            matching.by_ref().take(page_size(message.limit)).map(|cert| to_proto::certificate(cert, 0)).collect();
        let is_last = matching.peek().is_none();
        let next_cursor = certificates.last().filter(|_| !is_last).map(|last| last.serial.clone()).unwrap_or_default();
        Ok(v1::ListCertificatesResponse { certificates, next_cursor, index: done.index })
    }

    async fn get_certificate(&self, call: Call<v1::CertificateRequest>) -> Reply<v1::Certificate> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let action =
            SerialNumber::parse(&message.serial).map(|serial| read_action(format!("cert/{serial}"))).map_err(Rejection::from);
        self.certificate(&caller, &message, action).await
    }

    async fn revoke(&self, call: Call<v1::CertificateRequest>) -> Reply<v1::Certificate> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRevoke);
        let action = SerialNumber::parse(&message.serial).map(|serial| PkiAction::Revoke { serial }).map_err(Rejection::from);
        self.certificate(&caller, &message, action).await
    }

    async fn tidy(&self, call: Call<v1::TidyCertificatesRequest>) -> Reply<v1::TidyCertificatesResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiTidy);
        let (done, _) = self.submit(&caller, &message, Ok(PkiAction::Tidy { older_than_ms: message.older_than_ms })).await?;
        Ok(v1::TidyCertificatesResponse { index: done.index })
    }

    async fn next_crl(&self, call: Call<v1::PkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiCrl);
        self.update(&caller, &message, Ok(PkiAction::NextCrl)).await
    }

    async fn published(&self, call: Call<v1::PublishedRequest>) -> Reply<v1::PublishedResponse> {
        public::respond(&self.0, call).await
    }
}

impl PkiService {
    async fn certificate(
        &self,
        caller: &Caller,
        message: &v1::CertificateRequest,
        action: Result<PkiAction, Rejection>,
    ) -> Reply<v1::Certificate> {
        let (done, ca) = self.submit(caller, message, action).await?;
        let found = ca.certificates.get(message.serial.as_str());
        let missing = || Rejection::missing(ObjectKind::Certificate, &message.serial);
        Ok(to_proto::certificate(found.ok_or_else(missing)?, done.index))
    }

    fn role_response<T: CaRequest>(&self, message: &T, name: &str, ca: &Authority, index: u64) -> Reply<v1::PkiRole> {
        let found = ca.roles.get(name).ok_or_else(|| Rejection::missing(ObjectKind::PkiRole, name))?;
        Ok(roles::to_proto(&message.ca_id()?, found, index))
    }
}
