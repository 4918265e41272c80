//! `holdfast pki renew`.

use std::path::PathBuf;

use clap::Args;
use proto_client::{Client, ClientError, v1};
use serde_json::json;
use tonic::Code;

use crate::{
    exit::{ErrorContext, Exit, Failure},
    input,
    output::time,
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast pki renew web -e production
  holdfast pki renew issuing -e production > issuing.csr
  holdfast pki renew issuing -e production --signed issuing.pem

A root is renewed at once. Give clients its new certificate before the old one expires.
For an intermediate CA, this prints a signing request. Have its parent sign that, and pass the result with --signed.";

/// The CA to renew.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Renew {
    /// Name of the CA.
    authority: String,
    /// Id or name of the issuer certificate, if the CA has several (default: its default issuer).
    #[arg(long)]
    issuer: Option<String>,
    /// Lifetime of a root's new certificate (default: that of the old one).
    #[arg(long, value_name = "DURATION", value_parser = time::parse_nonzero_ms, conflicts_with = "signed")]
    ttl: Option<u64>,
    /// The new certificate of an intermediate CA, as its parent has signed it (PEM).
    #[arg(long, value_name = "FILE")]
    signed: Option<PathBuf>,
}

impl Renew {
    pub(super) async fn run(self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let environment = session.environment()?;
        let authority = self.authority.clone();
        let ca_request = v1::PkiRequest { environment: environment.clone(), authority: authority.clone(), part: String::new() };
        let action = || format!("renew the CA {}", self.authority);
        let refusal = |exit, why: &'static str| Failure::new(exit, format!("cannot {}", action()), why);
        let before = client.pki().get(ca_request.clone()).await.context(action)?;
        let wanted = self.issuer.as_deref().filter(|name| *name != "default").unwrap_or(&before.issuer);
        let old = before.issuers.iter().find(|issuer| is_named(issuer, wanted));
        let old = old.ok_or_else(|| refusal(Exit::NotFound, "it has no such issuer certificate"))?;
        let new = if let Some(path) = &self.signed {
            let bundle = input::read_pem(path)?.to_string();
            let request = v1::ImportPkiRequest { environment, authority, bundle, signed: true, ..Default::default() };
            let imported = client.pki().import(request).await.context(action)?;
            let ids = [imported.issuers, imported.known_issuers].concat();
            let issuers = client.pki().get(ca_request.clone()).await.context(action)?.issuers;
            let new =
                issuers.into_iter().find(|new| ids.contains(&new.id) && new.key == old.key && new.ends_at_ms > old.ends_at_ms);
            new.ok_or_else(|| refusal(Exit::Conflict, "the file has no certificate for the same key that expires later"))?
        } else {
            if self.ttl.is_some() && !old.is_root {
                return Err(refusal(Exit::Usage, "the parent sets the lifetime of an intermediate CA; omit --ttl"));
            }
            let spec = self.ttl.map(|ttl_ms| v1::CertificateWish { ttl_ms, ..Default::default() });
            let intermediate = !old.is_root;
            let renews = old.id.clone();
            let request = v1::CreatePkiRequest { environment, authority, wish: spec, intermediate, renews, ..Default::default() };
            let v1::CreatePkiResponse { issuer, request, .. } = client.pki().create(request).await.context(action)?;
            let Some(new) = issuer else {
                session.out.note("have the parent CA sign this request, then repeat the command with --signed FILE");
                return session.out.show(&json!({ "request": request }), |out| writeln!(out, "{}", request.trim_end()));
            };
            new
        };
        let roles = client.pki().list_roles(ca_request.clone()).await.context(action)?.roles;
        for role in roles.into_iter().filter(|role| is_named(old, &role.issuer)) {
            set_issuer(&client, role, new.id.clone()).await.context(action)?;
        }
        if before.issuer == old.id {
            let v1::PkiRequest { environment, authority, .. } = ca_request;
            let request = v1::ConfigurePkiRequest { environment, authority, issuer: Some(new.id.clone()), ..Default::default() };
            client.pki().configure(request).await.context(action)?;
        }
        if old.is_root {
            session.out.note(&format!("clients need the new certificate by {}", time::local(old.ends_at_ms)));
        }
        let body = json!({ "name": self.authority, "certificate": new.certificate, "expires": time::utc(new.ends_at_ms) });
        session.out.done(&body, &format!("renewed the CA {}, valid until {}", self.authority, time::local(new.ends_at_ms)))
    }
}

/// Changes only the issuer, so that a concurrent edit or deletion of the role is not undone.
async fn set_issuer(client: &Client, role: v1::PkiRole, issuer: String) -> Result<(), ClientError> {
    let key = [("environment", &role.environment), ("authority", &role.authority), ("name", &role.name)];
    let request = v1::UpdateObjectRequest {
        kind: "pki-role".to_owned(),
        key: key.into_iter().map(|(field, value)| (field.to_owned(), value.clone())).collect(),
        updates: vec![v1::FieldUpdate { field: "issuer".to_owned(), action: "set".to_owned(), values: vec![issuer.clone()] }],
        options: None,
    };
    match client.update_object(request).await {
        Err(error) if error.code == Code::NotFound => Ok(()),
        // An update also needs permission to read the role, which a renewal does not require.
        Err(error) if error.code == Code::PermissionDenied => {
            client.pki().put_role(v1::PkiRole { issuer, ..role }).await.map(drop)
        }
        updated => updated.map(drop),
    }
}

fn is_named(issuer: &v1::PkiIssuer, name: &str) -> bool {
    !name.is_empty() && (issuer.id == name || issuer.name == name)
}
