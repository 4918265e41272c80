//! Encryption as a service.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{self, transit_client::TransitClient};

service! {
    /// Keys that encrypt and sign for callers who never see them.
    Transit as TransitClient, raw transit;
    calls {
        /// Creates a key.
        create(CreateTransitKeyRequest) -> TransitKey;
        /// Reads a key's settings and public keys.
        get(TransitKeyRequest) -> TransitKey;
        /// Lists keys.
        list(ListTransitKeysRequest) -> ListTransitKeysResponse;
        /// Changes a key's settings.
        configure(ConfigureTransitKeyRequest) -> TransitKey;
        /// Adds a version.
        rotate(TransitKeyRequest) -> TransitKey;
        /// Permanently removes old versions.
        trim(TrimTransitKeyRequest) -> TransitKey;
        /// Deletes a key, if its settings allow it.
        delete(DeleteTransitKeyRequest) -> DeleteTransitKeyResponse;
        /// Encrypts a batch of plaintexts, each with its own result.
        encrypt(EncryptRequest) -> EncryptResponse;
        /// Decrypts a batch of ciphertexts.
        decrypt(DecryptRequest) -> DecryptResponse;
        /// Re-encrypts ciphertexts with the newest key version.
        rewrap(DecryptRequest) -> EncryptResponse;
        /// Generates a data key for envelope encryption.
        data_key(DataKeyRequest) -> DataKeyResponse;
        /// Signs a batch of inputs.
        sign(SignRequest) -> SignResponse;
        /// Computes HMACs for a batch of inputs.
        hmac(SignRequest) -> SignResponse;
        /// Verifies signatures or HMACs.
        verify(SignRequest) -> VerifyResponse;
        /// Exports key material, if the key's settings allow it.
        export(ExportTransitKeyRequest) -> ExportTransitKeyResponse;
        /// Backs up a whole key, if its settings allow it.
        backup(TransitKeyRequest) -> BackupTransitKeyResponse;
        /// Restores a key from a backup.
        restore(RestoreTransitKeyRequest) -> TransitKey;
    }
    streams {}
}
