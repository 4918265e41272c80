//! Requests to AWS KMS with the node's identity, for the seal.

use reqwest::Url;
use serde_json::Value;

use super::config::{Config, Purpose};
use super::credentials::instance_region;
use super::session::{Session, code};
use crate::stores::http::Effect;
use crate::stores::{ErrorKind, StoreContext, StoreError, StoreKind, StoreSettings};

/// A client of AWS KMS in one region.
pub struct KmsClient {
    session: Session,
    region: String,
}

impl KmsClient {
    /// `region` and `endpoint` default to the node's AWS settings.
    ///
    /// # Errors
    /// `Misconfigured` without a valid region.
    pub async fn connect(region: Option<&str>, endpoint: Option<&str>, context: StoreContext) -> Result<KmsClient, StoreError> {
        let config = Config::new(context.node.clone(), Purpose::Seal).with_files().await?;
        let region = match region.map(str::to_owned).or_else(|| config.region()) {
            None => instance_region(&config).await.ok(),
            region => region,
        };
        let region = region.ok_or_else(|| StoreError::misconfigured("no region: name it in the settings or in AWS_REGION"))?;
        let settings = StoreSettings::parse(StoreKind::Aws, &[("region".to_owned(), region.clone())].into());
        let settings = settings.map_err(|_| StoreError::misconfigured("the region must be a name such as eu-west-1"))?;
        Session::with_config(&settings, endpoint, None, context.into_parts(&settings.options)?.0, config)
            .map(|session| KmsClient { session, region })
    }

    /// The region that was given or found.
    #[must_use]
    pub fn region(&self) -> &str {
        &self.region
    }

    /// Where requests go, for messages: the scheme, host and port, because the rest of a URL can hold a password.
    #[must_use]
    pub fn origin(&self) -> String {
        Url::parse(&self.session.address).map(|url| url.origin().ascii_serialization()).unwrap_or_default()
    }

    /// The result of an action, or the code and the explanation with which KMS refused it.
    ///
    /// # Errors
    /// `Unauthenticated` without usable credentials. Otherwise KMS was not reached, failed, or is throttling.
    pub async fn call(&self, action: &str, request: &Value) -> Result<Result<Value, (String, String)>, StoreError> {
        self.session.keys().await.map_err(|error| StoreError::new(ErrorKind::Unauthenticated, error.message))?;
        let response = self.session.send(action, request, Effect::Reads).await?;
        match code(&response) {
            "" => response.into_body().map(Ok),
            code => Ok(Err((code.to_owned(), response.explanation()))),
        }
    }
}
