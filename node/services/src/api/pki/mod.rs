//! Certificate authorities: their keys never leave the cluster, and each certificate is a record.

mod context;
mod issue;
mod issuers;
mod public;
pub(crate) mod roles;
mod specs;
mod to_proto;

pub use public::Everybody;

use crate::api::convert;
use crate::api::listing::page_size;
use crate::request::{Asked, Call, Caller, Done, Reply, ServiceContext, served};
use node_core::status::Refused;
use node_domain::areas::AreaCommand;
use node_domain::areas::pki::{Authority, FOLDER, PkiAsk, PkiCommand, PkiTermsChange, Unwanted};
use node_domain::ids::{EnvironmentName, PkiName, SecretPath, SerialNumber};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection};
use proto::v1;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// The service, behind the door.
pub(crate) struct PkiService(pub(crate) Arc<ServiceContext>);

/// An authority, by its environment and its name.
type Place = (EnvironmentName, PkiName);

/// A request about one authority.
trait OfAuthority: Asked + Sync {
    fn place(&self) -> Result<Place, Rejection>;
}

macro_rules! of_authority {
    ($($message:ty $(: $folder:literal $name:ident)?),* $(,)?) => {
        $(impl Asked for $message {
            fn environment(&self) -> &str { &self.environment }
            fn subject(&self) -> &str { &self.authority }
            fn recorded_subject(&self, _operation: Operation) -> String {
                [FOLDER, self.authority.as_str(), "/", $($folder, self.$name.as_str())?].concat()
            }
        }
        impl OfAuthority for $message {
            fn place(&self) -> Result<Place, Rejection> {
                Ok((EnvironmentName::parse(&self.environment)?, PkiName::parse(&self.authority)?))
            }
        })*
    };
}

of_authority! {
    v1::PkiRequest, v1::CreatePkiRequest, v1::ImportPkiRequest, v1::ConfigurePkiRequest, v1::ChangePkiIssuerRequest, v1::DeletePkiRequest,
    v1::PkiRoleRequest: "roles/" name, v1::PkiRole: "roles/" name, v1::IssueCertificateRequest: "issue/" role, v1::SignCertificateRequest,
    v1::ListCertificatesRequest, v1::CertificateRequest, v1::TidyCertificatesRequest,
}

impl Asked for v1::ListPkiRequest {
    fn environment(&self) -> &str {
        &self.environment
    }

    fn subject(&self) -> &str {
        FOLDER
    }
}

fn command((environment, authority): Place, ask: PkiAsk) -> Command {
    Command::Area(Box::new(AreaCommand::Pki(PkiCommand::Of { environment, authority, ask: Box::new(ask) })))
}

fn look(path: impl Into<String>) -> PkiAsk {
    PkiAsk::Look { path: path.into(), lists: false }
}

impl PkiService {
    /// Has something decided that is asked of an authority; the authority as it is then.
    async fn ask<T: OfAuthority>(
        &self,
        caller: &Caller,
        message: &T,
        ask: Result<PkiAsk, Rejection>,
    ) -> Result<(Done, Arc<Authority>), Refused> {
        let asked = message.place().and_then(|place| Ok(command(place, ask?)));
        let done = self.0.submit(caller, message, asked).await?;
        let (environment, authority) = message.place()?;
        let known = done.view.state.areas().pki.authority(&environment, &authority).cloned();
        Ok((done, known.unwrap_or_default()))
    }

    async fn changed<T: OfAuthority>(
        &self,
        caller: &Caller,
        message: &T,
        ask: Result<PkiAsk, Rejection>,
    ) -> Reply<v1::PkiAuthority> {
        let (done, known) = self.ask(caller, message, ask).await?;
        let place = message.place()?;
        Ok(to_proto::authority(&place, &known, done.index))
    }
}

/// A look at one part of an authority, such as `config/urls`: policies can allow each part by itself. Without a name it is `config`.
fn part(text: &str) -> Result<PkiAsk, Rejection> {
    let path = if text.is_empty() { "config" } else { text };
    SecretPath::parse(path)?;
    Ok(look(path))
}

fn unwanted(message: &v1::DeletePkiRequest) -> Result<PkiAsk, Rejection> {
    Ok(PkiAsk::Delete(match (message.issuer.as_str(), message.key.as_str(), message.issuers) {
        ("", "", false) => Unwanted::Everything,
        ("", "", true) => Unwanted::Issuers,
        (issuer, "", false) => Unwanted::Issuer(issuer.to_owned()),
        ("", key, false) => Unwanted::Key(key.to_owned()),
        _ => return Err(Rejection::invalid("name one item to delete, or none to delete the whole certificate authority")),
    }))
}

served! {
    pki_server::Pki for PkiService {
        list(v1::ListPkiRequest) -> v1::ListPkiResponse;
        get(v1::PkiRequest) -> v1::PkiAuthority;
        create(v1::CreatePkiRequest) -> v1::CreatePkiResponse;
        import(v1::ImportPkiRequest) -> v1::ImportPkiResponse;
        configure(v1::ConfigurePkiRequest) -> v1::PkiAuthority;
        change_issuer(v1::ChangePkiIssuerRequest) -> v1::PkiAuthority;
        delete(v1::DeletePkiRequest) -> v1::DeletePkiResponse;
        list_roles(v1::PkiRequest) -> v1::ListPkiRolesResponse;
        get_role(v1::PkiRoleRequest) -> v1::PkiRole;
        put_role(v1::PkiRole) -> v1::PkiRole;
        delete_role(v1::PkiRoleRequest) -> v1::DeletePkiResponse;
        issue(v1::IssueCertificateRequest) -> v1::IssuedCertificate;
        sign(v1::SignCertificateRequest) -> v1::IssuedCertificate;
        list_certificates(v1::ListCertificatesRequest) -> v1::ListCertificatesResponse;
        get_certificate(v1::CertificateRequest) -> v1::Certificate;
        revoke(v1::CertificateRequest) -> v1::Certificate;
        tidy(v1::TidyCertificatesRequest) -> v1::TidyCertificatesResponse;
        next_crl(v1::PkiRequest) -> v1::PkiAuthority;
        published(v1::PublishedRequest) -> v1::PublishedResponse;
    }
}

impl PkiService {
    async fn list(&self, call: Call<v1::ListPkiRequest>) -> Reply<v1::ListPkiResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let environment = convert::environment(&message.environment);
        let list = |environment| Command::Area(Box::new(AreaCommand::Pki(PkiCommand::List { environment })));
        let done = self.0.submit(&caller, &message, environment.clone().map(list)).await?;
        let environment = environment?;
        let asking = caller.asking(&done.view, caller.token_of_answer(&done.view)?);
        let names = to_proto::names(&done.view.state, &asking, &environment);
        Ok(v1::ListPkiResponse { names, index: done.index })
    }

    async fn get(&self, call: Call<v1::PkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let (done, known) = self.ask(&caller, &message, part(&message.part)).await?;
        if *known == Authority::default() {
            return Err(Rejection::not_found("certificate authority", &message.authority).into());
        }
        let place = message.place()?;
        Ok(to_proto::authority(&place, &known, done.index))
    }

    async fn create(&self, call: Call<v1::CreatePkiRequest>) -> Reply<v1::CreatePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiCreate);
        self.created(&caller, &message).await
    }

    async fn import(&self, call: Call<v1::ImportPkiRequest>) -> Reply<v1::ImportPkiResponse> {
        let (caller, message) = self.0.receive_secretive(call, Operation::PkiImport, |message| message.bundle.clear());
        self.imported(&caller, &message).await
    }

    async fn configure(&self, call: Call<v1::ConfigurePkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiConfigure);
        let urls = message.urls.clone();
        let change = PkiTermsChange {
            issuer: message.issuer.clone(),
            issuing_urls: urls.as_ref().map(|urls| urls.issuing.clone()),
            crl_urls: urls.as_ref().map(|urls| urls.crl.clone()),
            ocsp_urls: urls.map(|urls| urls.ocsp),
            crl_ttl_ms: message.crl_ttl_ms,
            crl_off: message.crl_off,
        };
        self.changed(&caller, &message, Ok(PkiAsk::Configure(change))).await
    }

    async fn change_issuer(&self, call: Call<v1::ChangePkiIssuerRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiConfigure);
        let (issuer, name) = (message.issuer.clone(), message.name.clone());
        self.changed(&caller, &message, Ok(PkiAsk::ChangeIssuer { issuer, name, revokes: message.revoke })).await
    }

    async fn delete(&self, call: Call<v1::DeletePkiRequest>) -> Reply<v1::DeletePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiDelete);
        let (done, _) = self.ask(&caller, &message, unwanted(&message)).await?;
        Ok(v1::DeletePkiResponse { index: done.index })
    }

    async fn list_roles(&self, call: Call<v1::PkiRequest>) -> Reply<v1::ListPkiRolesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let ask = PkiAsk::Look { path: "roles".to_owned(), lists: true };
        let (done, known) = self.ask(&caller, &message, Ok(ask)).await?;
        let place = message.place()?;
        let roles = known.roles.values().map(|role| roles::show(&place, role, 0)).collect();
        Ok(v1::ListPkiRolesResponse { roles, index: done.index })
    }

    async fn get_role(&self, call: Call<v1::PkiRoleRequest>) -> Reply<v1::PkiRole> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let ask = PkiName::parse(&message.name).map(|name| look(format!("roles/{name}"))).map_err(Rejection::from);
        let (done, known) = self.ask(&caller, &message, ask).await?;
        self.role(&message, &message.name, &known, done.index)
    }

    async fn put_role(&self, call: Call<v1::PkiRole>) -> Reply<v1::PkiRole> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRolePut);
        let (done, known) = self.ask(&caller, &message, roles::parse(&message).map(PkiAsk::PutRole)).await?;
        self.role(&message, &message.name, &known, done.index)
    }

    async fn delete_role(&self, call: Call<v1::PkiRoleRequest>) -> Reply<v1::DeletePkiResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRoleDelete);
        let ask = PkiName::parse(&message.name).map(|name| PkiAsk::Delete(Unwanted::Role(name))).map_err(Rejection::from);
        let (done, _) = self.ask(&caller, &message, ask).await?;
        Ok(v1::DeletePkiResponse { index: done.index })
    }

    async fn issue(&self, call: Call<v1::IssueCertificateRequest>) -> Reply<v1::IssuedCertificate> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiIssue);
        self.issued(&caller, &message).await
    }

    async fn sign(&self, call: Call<v1::SignCertificateRequest>) -> Reply<v1::IssuedCertificate> {
        let is_by_role = call.message.kind() == v1::SigningKind::Unspecified;
        let operation = if is_by_role { Operation::PkiSign } else { Operation::PkiSignAny };
        let (caller, message) = self.0.receive_change(call, operation);
        self.signed(&caller, &message).await
    }

    async fn list_certificates(&self, call: Call<v1::ListCertificatesRequest>) -> Reply<v1::ListCertificatesResponse> {
        let (caller, message) = self.0.receive(call, Operation::PkiList);
        let ask = PkiAsk::Look { path: "certs".to_owned(), lists: true };
        let (done, known) = self.ask(&caller, &message, Ok(ask)).await?;
        let after = known.certificates.range::<_, str>((Excluded(message.cursor.as_str()), Unbounded));
        let mut fitting =
            after.map(|(_, signed)| signed).filter(|signed| !message.revoked || signed.revoked.is_some()).peekable();
        let certificates: Vec<_> =
            fitting.by_ref().take(page_size(message.limit)).map(|signed| to_proto::certificate(signed, 0)).collect();
        let is_last = fitting.peek().is_none();
        let next_cursor = certificates.last().filter(|_| !is_last).map(|last| last.serial.clone()).unwrap_or_default();
        Ok(v1::ListCertificatesResponse { certificates, next_cursor, index: done.index })
    }

    async fn get_certificate(&self, call: Call<v1::CertificateRequest>) -> Reply<v1::Certificate> {
        let (caller, message) = self.0.receive(call, Operation::PkiRead);
        let ask = SerialNumber::parse(&message.serial).map(|serial| look(format!("cert/{serial}"))).map_err(Rejection::from);
        self.certificate(&caller, &message, ask).await
    }

    async fn revoke(&self, call: Call<v1::CertificateRequest>) -> Reply<v1::Certificate> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiRevoke);
        let ask = SerialNumber::parse(&message.serial).map(|serial| PkiAsk::Revoke { serial }).map_err(Rejection::from);
        self.certificate(&caller, &message, ask).await
    }

    async fn tidy(&self, call: Call<v1::TidyCertificatesRequest>) -> Reply<v1::TidyCertificatesResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiTidy);
        let (done, _) = self.ask(&caller, &message, Ok(PkiAsk::Tidy { older_than_ms: message.older_than_ms })).await?;
        Ok(v1::TidyCertificatesResponse { index: done.index })
    }

    async fn next_crl(&self, call: Call<v1::PkiRequest>) -> Reply<v1::PkiAuthority> {
        let (caller, message) = self.0.receive_change(call, Operation::PkiCrl);
        self.changed(&caller, &message, Ok(PkiAsk::NextCrl)).await
    }

    async fn published(&self, call: Call<v1::PublishedRequest>) -> Reply<v1::PublishedResponse> {
        public::answer(&self.0, call).await
    }
}

impl PkiService {
    async fn certificate(
        &self,
        caller: &Caller,
        message: &v1::CertificateRequest,
        ask: Result<PkiAsk, Rejection>,
    ) -> Reply<v1::Certificate> {
        let (done, known) = self.ask(caller, message, ask).await?;
        let found = known.certificates.get(message.serial.as_str());
        let missing = || Rejection::not_found("certificate with serial", &message.serial);
        Ok(to_proto::certificate(found.ok_or_else(missing)?, done.index))
    }

    fn role<T: OfAuthority>(&self, message: &T, name: &str, known: &Authority, index: u64) -> Reply<v1::PkiRole> {
        let found = known.roles.get(name).ok_or_else(|| Rejection::not_found("role for certificates", name))?;
        Ok(roles::show(&message.place()?, found, index))
    }
}
