//! Logging in with the identity that a workload has in its cloud.

use proto::v1;
use proto_cloud::{Cloud, ErrorKind, IdentityError, request_identity_token};
use proto_time::Backoff;
use tokio::time::Instant;
use uuid::Uuid;

use crate::{error::ClientError, services::Login};

const RETRY: Backoff = Backoff::from_millis(200, 2000).with_jitter(|| Uuid::new_v4().as_bytes()[0]);

/// How a workload logs in without a stored secret.
#[derive(Clone, Debug)]
pub struct CloudLogin {
    /// Where the workload runs.
    pub cloud: Cloud,
    /// The name given to `holdfast issuer put --cloud`.
    pub issuer: String,
    /// That issuer's audience. Required on Azure; on other clouds the default is `holdfast`.
    pub audience: Option<String>,
}

/// Why a workload is not logged in.
#[derive(Debug, thiserror::Error)]
pub enum CloudLoginError {
    /// The cloud issued no token.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The cluster refused the token, or did not answer.
    #[error(transparent)]
    Cluster(#[from] Box<ClientError>),
}

impl Login<'_> {
    /// Asks the cloud for a new identity token, and logs in with it. A busy or unavailable cloud is retried until the client's timeout.
    ///
    /// # Errors
    /// When the cloud or the cluster refuses, or does not answer in time.
    pub async fn cloud(&self, login: &CloudLogin) -> Result<v1::LoginResponse, CloudLoginError> {
        let deadline = Instant::now() + self.0.timeout();
        let mut backoff = RETRY;
        let jwt = loop {
            let error = match Box::pin(request_identity_token(login.cloud, login.audience.as_deref())).await {
                Ok(jwt) => break jwt,
                Err(error) => error,
            };
            let resume = Instant::now() + error.retry_after.unwrap_or_default() + backoff.next_delay();
            if !matches!(error.kind, ErrorKind::Throttled | ErrorKind::Unavailable) || resume >= deadline {
                return Err(IdentityError::from(error).into());
            }
            tokio::time::sleep_until(resume).await;
        };
        let request = v1::LoginJwtRequest { issuer: login.issuer.clone(), jwt: jwt.to_string() };
        Ok(self.jwt(request).await.map_err(Box::new)?)
    }
}
