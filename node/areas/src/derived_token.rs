//! Tokens for requests that succeed only once, so that a retry after a lost response returns the same token on any node.

use node_core::engine::barrier::new_token;
use node_services::request::ServiceContext;
use storage_crypto::entropy::Entropy;
use zeroize::Zeroizing;

/// Derives a token from the cluster's lookup key and `context`, which must contain a secret of the caller that is never stored.
pub(crate) fn derived_token(services: &ServiceContext, context: &str) -> Zeroizing<String> {
    new_token(&Seed(Zeroizing::new(services.barrier.token_hash(context))))
}

/// Expands a secret key into the bytes of one token.
struct Seed(Zeroizing<[u8; 32]>);

impl Entropy for Seed {
    fn fill(&self, bytes: &mut [u8]) {
        blake3::Hasher::new_keyed(&self.0).finalize_xof().fill(bytes);
    }
}
