//! `holdfast scan consent`: manages which secrets `scan --own` may look for, besides those that Holdfast generated.

use clap::Args;
use proto_client::v1;
use serde_json::json;

use crate::{
    exit::{ErrorContext, Failure},
    output::table,
    resolver::{Purpose, resolve},
    settings::Session,
};

const EXAMPLES: &str = "\
Examples:
  holdfast scan consent vendors/ -e production     a folder
  holdfast scan consent '*' -e staging             the whole environment
  holdfast scan consent -e production              list the consents
  holdfast scan consent vendors/ -e production --withdraw

Anyone with the capability `scan` can then test guesses of these values without leaving a record, so consent only for random values.";

/// Lets `--own` look for values that Holdfast did not generate.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Consent {
    /// The path of a secret, a folder that ends with /, or * for the whole environment. Without it, the consents are listed.
    scope: Option<String>,
    /// Withdraw the consent for exactly this scope.
    #[arg(long, requires = "scope")]
    withdraw: bool,
}

impl Consent {
    pub(super) async fn run(&self, session: &Session) -> Result<(), Failure> {
        let client = session.client().await?;
        let Some(scope) = &self.scope else {
            let environment = session.environment()?;
            let request = v1::ListScanConsentsRequest { environment: environment.clone(), ..Default::default() };
            let listed =
                client.scan().list_consents(request).await.context(|| format!("list the scan consents of {environment}"))?;
            let rows = listed.scopes.iter().map(|scope| [scope.clone()]);
            return session.out.show(&json!({ "scopes": listed.scopes }), |out| table::rows(out, &["SCOPE"], rows));
        };
        let purpose = if scope.ends_with('*') { Purpose::Folder } else { Purpose::Lookup };
        let (environment, scope) = resolve(session, &client, scope, purpose).await?;
        let request =
            v1::SetScanConsentRequest { environment: environment.clone(), scope: scope.clone(), withdraw: self.withdraw };
        let response = client.scan().set_consent(request).await.context(|| format!("change the scan consent for {scope}"))?;
        let message = if self.withdraw {
            format!("withdrew the scan consent for {scope} in {environment}")
        } else {
            format!("scans now look for the values of {scope} in {environment}")
        };
        session.out.done(
            &json!({ "environment": environment, "scope": scope, "consent": !self.withdraw, "index": response.index }),
            &message,
        )
    }
}
