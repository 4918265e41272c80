//! `issuer put --cloud`: the issuer, keys and claims of each cloud's workload tokens.

use clap::Args;
use proto_client::v1::{self, issuer::Keys};
use proto_cloud::{AUDIENCE_DEFAULT, Cloud, aws::arn::IamPrincipal};
use serde_json::json;
use uuid::Uuid;

use crate::exit::Failure;

/// The flags of a cloud's preset.
#[derive(Args)]
pub(crate) struct Preset {
    /// Accept workloads of aws, azure or gcp. AWS also needs --url, and Azure --tenant and --audience.
    #[arg(long, value_name = "CLOUD", requires = "identity")]
    cloud: Option<Cloud>,
    /// Who may log in: the ARN of an IAM role, the object id of a managed identity, or the numeric id of a service account.
    #[arg(long, value_name = "ID")]
    identity: Vec<String>,
    /// The id of the Azure tenant.
    #[arg(long, value_name = "ID")]
    tenant: Option<String>,
}

/// What a cloud's tokens are checked against.
struct TrustConfig {
    url: String,
    jwks_url: String,
    claims: Vec<(&'static str, String)>,
}

impl Preset {
    /// Binds the identities, and fills in what no other flag has set.
    pub(super) fn apply(&self, issuer: &mut v1::Issuer) -> Result<(), Failure> {
        let trust = match self.cloud {
            None => return Ok(()),
            Some(Cloud::Azure) => {
                issuer.audience = azure_audience(&issuer.audience)?;
                self.azure()?
            }
            Some(_) if self.tenant.is_some() => return Err(invalid("--tenant has no effect without --cloud azure", "omit it")),
            Some(Cloud::Aws) => {
                issuer.url = issuer.url.trim_end_matches('/').to_owned();
                self.aws(&issuer.url)?
            }
            Some(Cloud::Gcp) => self.gcp()?,
        };
        for (claim, value) in trust.claims {
            if issuer.bound_claims.insert(claim.to_owned(), value).is_some() {
                return Err(invalid(format!("--cloud binds the claim {claim} itself"), "omit that --bound-claim"));
            }
        }
        for (field, default) in [(&mut issuer.url, trust.url), (&mut issuer.audience, AUDIENCE_DEFAULT.to_owned())] {
            if field.is_empty() {
                *field = default;
            }
        }
        issuer.keys.get_or_insert(Keys::JwksUrl(trust.jwks_url));
        Ok(())
    }

    /// Each AWS account has its own issuer URL.
    fn aws(&self, url: &str) -> Result<TrustConfig, Failure> {
        if url.is_empty() {
            let hint = "`aws iam get-outbound-web-identity-federation-info` prints it";
            return Err(invalid("--cloud aws needs --url, the issuer URL of the account", hint));
        }
        let parse = |arn: &String| {
            let hint = "`aws iam get-role --role-name NAME --query Role.Arn` prints an ARN";
            IamPrincipal::parse(arn.trim()).map_err(|why| invalid(format!("--identity {arn}: {why}"), hint))
        };
        let roles = self.identity.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
        if roles.iter().any(|role| role.account != roles[0].account) {
            return Err(invalid("the identities are in several accounts", "write one issuer for each account, with its --url"));
        }
        let patterns: Vec<String> = roles.iter().flat_map(IamPrincipal::patterns).collect();
        let claims = vec![("sub", format!("glob:{}", json!(patterns)))];
        Ok(TrustConfig { url: url.to_owned(), jwks_url: format!("{url}/.well-known/jwks.json"), claims })
    }

    /// Accepts two issuer URLs, because Azure's v1 and v2 tokens use different ones, and the app registration selects the
    /// version.
    fn azure(&self) -> Result<TrustConfig, Failure> {
        let tenant = self.tenant.as_deref().and_then(parse_guid);
        let tenant = tenant
            .ok_or_else(|| invalid("--cloud azure needs --tenant, as a GUID", "`az account show` prints it as tenantId"))?;
        let objects = self.identity.iter().map(|id| parse_guid(id)).collect::<Option<Vec<_>>>();
        let objects = objects
            .ok_or_else(|| invalid("--identity must be an object id, a GUID", "`az identity show` prints it as principalId"))?;
        let authority = format!("https://login.microsoftonline.com/{tenant}");
        Ok(TrustConfig {
            url: any_of(&[format!("https://sts.windows.net/{tenant}/"), format!("{authority}/v2.0")]),
            jwks_url: format!("{authority}/discovery/v2.0/keys"),
            claims: vec![("tid", tenant), ("oid", any_of(&objects))],
        })
    }

    fn gcp(&self) -> Result<TrustConfig, Failure> {
        let ids: Vec<String> = self.identity.iter().map(|id| id.trim().to_owned()).collect();
        if ids.iter().any(|id| id.is_empty() || !id.bytes().all(|byte| byte.is_ascii_digit())) {
            return Err(invalid(
                "--identity must be the numeric id of a service account, because its address can be reused",
                "`gcloud iam service-accounts describe ADDRESS` prints it as uniqueId",
            ));
        }
        Ok(TrustConfig {
            url: "https://accounts.google.com".to_owned(),
            jwks_url: "https://www.googleapis.com/oauth2/v3/certs".to_owned(),
            claims: vec![("sub", any_of(&ids))],
        })
    }
}

/// Returns the accepted audiences. A client id is accepted both bare and as `api://ID`, because tokens use either form, depending
/// on their version and on the request.
fn azure_audience(given: &str) -> Result<String, Failure> {
    if given.is_empty() {
        let why = "--cloud azure needs --audience, the client id of an app registration for Holdfast";
        return Err(invalid(why, "`az ad app create --display-name holdfast` prints it as appId"));
    }
    Ok(parse_guid(given.trim_start_matches("api://")).map_or_else(|| given.to_owned(), |id| any_of(&[format!("api://{id}"), id])))
}

/// Parses a GUID, and returns it in lower case, as it appears in tokens.
fn parse_guid(text: &str) -> Option<String> {
    Uuid::parse_str(text.trim()).ok().map(|id| id.to_string())
}

fn any_of(values: &[String]) -> String {
    if let [only] = values { only.clone() } else { json!(values).to_string() }
}

fn invalid(why: impl Into<String>, hint: &str) -> Failure {
    Failure::usage("cannot write the issuer", why, hint)
}
