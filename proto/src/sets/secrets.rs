//! The closed sets of secrets, edits and pipelines.

closed_set! {
    /// What happened to a watched secret.
    WatchChange {
        /// A version was added.
        Put "put",
        /// Its metadata changed.
        Metadata "metadata",
        /// Versions were deleted.
        Delete "delete",
        /// Versions were undeleted.
        Undelete "undelete",
        /// Versions were destroyed.
        Destroy "destroy",
        /// It was moved or renamed.
        Move "move",
    }
    WatchEvent.change;
    SecretActivity.change;
}

closed_set! {
    /// What happens when the same value is used in several environments.
    ReusePolicy {
        /// Nothing.
        Allow "allow",
        /// An alert is raised.
        Alert "alert",
        /// The write is refused.
        Refuse "refuse",
    }
    ValueRule.reuse;
}

closed_set! {
    /// What a request does with an object.
    EditAction {
        /// Creates it.
        Create "create",
        /// Changes it.
        Update "update",
        /// Deletes it.
        Delete "delete",
        /// Moves a secret or a folder.
        Move "move",
        /// Copies a secret or a folder.
        Copy "copy",
    }
    EditReport.action;
}

closed_set! {
    /// What an update does with a field. In a request, an empty string means `set`.
    FieldAction {
        /// Replaces its value.
        Set "set",
        /// Clears it.
        Unset "unset",
        /// Adds items to a list.
        Add "add",
        /// Removes items from a list.
        Remove "remove",
    }
    FieldUpdate.action;
}

closed_set! {
    /// The algorithm of a certificate's key.
    KeyFamily {
        /// RSA.
        Rsa "rsa",
        /// ECDSA.
        Ec "ec",
        /// Ed25519.
        Ed25519 "ed25519",
    }
}

closed_set! {
    /// The state of a pipeline run.
    PipelineRunState {
        /// Its job is running.
        Running "running",
        /// Its job has finished, but it still has read access.
        Held "held",
        /// Its access is revoked.
        Ended "ended",
    }
    PipelineRun.state;
}
