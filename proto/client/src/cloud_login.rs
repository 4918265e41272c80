//! Logging in with the identity that a workload has in its cloud.

use proto::v1;
use proto_cloud::{Cloud, IdentityError, identity_token};

use crate::{error::ClientError, services::Login};

/// How a workload logs in without a stored secret.
#[derive(Clone, Debug)]
pub struct CloudLogin {
    /// Where the workload runs.
    pub cloud: Cloud,
    /// The name given to `holdfast issuer put --cloud`.
    pub issuer: String,
    /// That issuer's audience. Azure needs one; elsewhere the default is `holdfast`.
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
    /// Asks the cloud for a new identity token, and logs in with it.
    ///
    /// # Errors
    /// When the cloud or the cluster refuses, or does not answer in time.
    pub async fn cloud(&self, login: &CloudLogin) -> Result<v1::LoginResponse, CloudLoginError> {
        let jwt = Box::pin(identity_token(login.cloud, login.audience.as_deref())).await?;
        let request = v1::LoginJwtRequest { issuer: login.issuer.clone(), jwt: jwt.to_string() };
        Ok(self.jwt(request).await.map_err(Box::new)?)
    }
}
