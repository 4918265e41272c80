//! Operations of keys that encrypt and sign for others.
//!
//! Rules of an environment know keys by paths below `transit/`, with what is done before the name: `update` on `transit/encrypt/cards` encrypts
//! by the key `cards`, and `read` on `transit/decrypt/cards` decrypts.

macro_rules! transit {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Create a transit key (encryption as a service).
            TransitCreate = 340 "transit.create" Create,
            /// Read a transit key's settings and public keys.
            TransitRead = 341 "transit.read" Read,
            /// List transit keys.
            TransitList = 342 "transit.list" List Below,
            /// Change the settings of a transit key.
            TransitConfigure = 343 "transit.configure" Update,
            /// Rotate a transit key by adding a version.
            TransitRotate = 344 "transit.rotate" Update,
            /// Permanently remove old versions of a transit key.
            TransitTrim = 345 "transit.trim" Destroy,
            /// Delete a transit key. Data encrypted with it can no longer be decrypted.
            TransitDelete = 346 "transit.delete" Destroy,
            /// Encrypt data with a transit key.
            TransitEncrypt = 347 "transit.encrypt" Update,
            /// Decrypt data with a transit key.
            TransitDecrypt = 348 "transit.decrypt" Read,
            /// Re-encrypt a ciphertext with the newest version of its key.
            TransitRewrap = 349 "transit.rewrap" Update,
            /// Generate a data key, encrypted with a transit key.
            TransitDataKey = 350 "transit.data-key" Update,
            /// Sign data with a transit key.
            TransitSign = 351 "transit.sign" Update,
            /// Verify a signature or an HMAC.
            TransitVerify = 352 "transit.verify" Update,
            /// Compute an HMAC with a transit key.
            TransitHmac = 353 "transit.hmac" Update,
            /// Export a transit key, if it is exportable.
            TransitExport = 354 "transit.export" Read,
            /// Back up a transit key with its settings and all versions, if its settings allow that.
            TransitBackup = 355 "transit.backup" Read,
            // It takes `read` on the backup, too, and `destroy` on a key that it replaces.
            /// Restore a transit key from a backup.
            TransitRestore = 356 "transit.restore" Create,
        }
    };
}
