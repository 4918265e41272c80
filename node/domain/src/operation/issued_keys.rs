//! Steps of a rotation whose target issues the new value.

macro_rules! issued_keys {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Record which keys a rotation target has, before it is asked for a new one. Recorded by the leader.
            RotationKeyRequest = 890 "rotation.key-requested" nothing Progress Admin,
            /// Record the id of the key that a rotation target issued. Recorded by the leader.
            RotationKeyIssue = 891 "rotation.key-issued" nothing Progress Admin,
            /// Record that a rotation target no longer lists a revoked key. Recorded by the leader.
            RotationKeyRevoke = 892 "rotation.key-revoked" nothing Progress Admin,
        }
    };
}
