//! The cluster's environments, which several checks of one command need.

use proto_client::{Client, v1};
use tokio::sync::OnceCell;

use crate::exit::{ErrorContext, Failure};

/// Lists the cluster's environments. The result is cached for the life of the process.
pub(crate) async fn environments(client: &Client) -> Result<Vec<v1::Environment>, Failure> {
    static LISTED: OnceCell<Vec<v1::Environment>> = OnceCell::const_new();
    let list = || async move {
        let response = client.environments().list(v1::ListEnvironmentsRequest {}).await;
        response.map(|response| response.environments).context(|| "list the environments".to_owned())
    };
    LISTED.get_or_try_init(list).await.cloned()
}
