//! Lists and reads folders in one round trip.

use std::fmt;

use prost::Message;
use proto::v1;

use crate::{bulk::into_result, error::ClientError, services::Secrets};

/// The server's limits for `ReadFolders`.
const FOLDERS_MAX: usize = 16;
const SKIP_NAMES_MAX: usize = 1024;
/// Below the server's limit for a single string.
const REQUEST_BYTES_MAX: usize = 8 << 10;

/// The secrets of a folder, at any depth.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct FolderListing {
    /// In the order of their paths.
    pub secrets: Vec<ListedSecret>,
    /// A journal index at or before the listing. A watch from there misses no change.
    pub index: u64,
}

/// One secret of a [`FolderListing`].
#[non_exhaustive]
pub struct ListedSecret {
    /// The full path.
    pub path: String,
    /// The newest version, or why it was refused. `None` if it was not read.
    pub result: Option<Result<v1::GetResponse, v1::Refusal>>,
}

impl fmt::Debug for ListedSecret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ListedSecret").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Secrets<'_> {
    /// Lists a folder and reads all its secrets. Each has a result.
    ///
    /// # Errors
    /// When the cluster refuses the listing or a whole batch, or no node answers in time.
    pub async fn load_folder(&self, environment: &str, prefix: &str) -> Result<FolderListing, ClientError> {
        let folders = vec![v1::FolderQuery { prefix: prefix.to_owned(), cursor: String::new() }];
        let request = v1::ReadFoldersRequest { environment: environment.to_owned(), folders, ..Default::default() };
        let mut listing = self.list_with_values(request).await?.pop().unwrap_or_default();
        let unread: Vec<_> = listing.secrets.iter_mut().filter(|secret| secret.result.is_none()).collect();
        let items: Vec<_> = unread.iter().map(|secret| v1::GetManyItem { path: secret.path.clone(), version: 0 }).collect();
        let values = self.read_all(environment, &items, |_| ()).await?;
        for (secret, result) in unread.into_iter().zip(values.results) {
            secret.result = Some(result);
        }
        Ok(listing)
    }

    /// The complete listing of each folder, with the values that one `ReadFolders` call returns. Read the others with
    /// [`read_all`](Secrets::read_all). `list_rest` is always set.
    ///
    /// # Errors
    /// When the cluster refuses a listing, or no node answers in time.
    pub async fn list_with_values(&self, request: v1::ReadFoldersRequest) -> Result<Vec<FolderListing>, ClientError> {
        let request = v1::ReadFoldersRequest { list_rest: true, ..request };
        // A request that exceeds the limits gets a plain listing of each folder.
        let response = if is_within_limits(&request) {
            self.read_folders(request.clone()).await?
        } else {
            v1::ReadFoldersResponse::default()
        };
        let mut pages = response.folders.into_iter();
        let mut listings = Vec::new();
        for query in request.folders {
            let mut listing = FolderListing { secrets: Vec::new(), index: response.index };
            let mut cursor = Some(query.cursor);
            if let Some(page) = pages.next() {
                let secret = |entry: v1::FolderEntry| ListedSecret { path: entry.path, result: entry.result.map(into_result) };
                listing.secrets.extend(page.entries.into_iter().map(secret));
                cursor = Some(page.next_cursor).filter(|cursor| !cursor.is_empty());
            }
            if let Some(cursor) = cursor {
                let rest = v1::ListRequest {
                    environment: request.environment.clone(),
                    prefix: query.prefix,
                    recursive: true,
                    names_only: true,
                    cursor,
                    ..Default::default()
                };
                let listed = self.list_all(rest).await?;
                if listing.index == 0 {
                    listing.index = listed.index;
                }
                listing.secrets.extend(listed.entries.into_iter().map(|entry| ListedSecret { path: entry.path, result: None }));
            }
            listings.push(listing);
        }
        Ok(listings)
    }
}

fn is_within_limits(request: &v1::ReadFoldersRequest) -> bool {
    (1..=FOLDERS_MAX).contains(&request.folders.len())
        && request.skip_names.len() <= SKIP_NAMES_MAX
        && request.encoded_len() <= REQUEST_BYTES_MAX
}
