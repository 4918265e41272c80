//! Operations of transit keys (encryption as a service).
//!
//! Policies refer to them by paths below `transit/` in an environment, with the operation before the key name: `update` on
//! `transit/encrypt/cards` allows encrypting with the key `cards`, and `read` on `transit/decrypt/cards` decrypting.

macro_rules! transit {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Create a transit key (encryption as a service).
            TransitCreate = 340 "transit.create" Create Setting Admin CreatesKey,
            /// Read a transit key's settings and public keys.
            TransitRead = 341 "transit.read" Read Query Allowed,
            /// List transit keys.
            TransitList = 342 "transit.list" List Query Allowed Below,
            /// Change the settings of a transit key.
            TransitConfigure = 343 "transit.configure" Update Setting Admin,
            /// Rotate a transit key by adding a version.
            TransitRotate = 344 "transit.rotate" Update Setting Allowed CreatesKey,
            /// Permanently remove old versions of a transit key.
            TransitTrim = 345 "transit.trim" Destroy Setting Admin,
            /// Delete a transit key. Data encrypted with it can no longer be decrypted.
            TransitDelete = 346 "transit.delete" Destroy Setting Admin,
            /// Encrypt data with a transit key.
            TransitEncrypt = 347 "transit.encrypt" Update KeyUse Allowed,
            /// Decrypt data with a transit key.
            TransitDecrypt = 348 "transit.decrypt" Read KeyUse Allowed,
            /// Re-encrypt a ciphertext with the newest version of its key.
            TransitRewrap = 349 "transit.rewrap" Update KeyUse Allowed,
            /// Generate a data key, encrypted with a transit key.
            TransitDataKey = 350 "transit.data-key" Update KeyUse Allowed,
            /// Sign data with a transit key.
            TransitSign = 351 "transit.sign" Update KeyUse Allowed,
            /// Verify a signature or an HMAC.
            TransitVerify = 352 "transit.verify" Update KeyUse Allowed,
            /// Compute an HMAC with a transit key.
            TransitHmac = 353 "transit.hmac" Update KeyUse Allowed,
            /// Export a transit key, if it is exportable.
            TransitExport = 354 "transit.export" Read Disclosure Lasting,
            /// Back up a transit key with its settings and all versions, if its settings allow that.
            TransitBackup = 355 "transit.backup" Read Disclosure Lasting,
            // Also requires `read` on the backup path, and `destroy` on a key that it replaces.
            /// Restore a transit key from a backup.
            TransitRestore = 356 "transit.restore" Create Setting Admin,
        }
    };
}
