//! Operations of recorded access reviews. Policies refer to them by the system path `access-reviews`.

macro_rules! reviews {
    ($($before:tt)*) => {
        table! { $($before)*
            /// Start an access review.
            AccessReviewStart = 1070 "access-review.start" Identities Action Never,
            /// Keep or remove a person or machine in an access review. A removal also requires the permissions to disable them.
            AccessReviewDecide = 1071 "access-review.decide" Identities Action Never,
            /// Finish an access review in which everyone is kept, or has lost their access.
            AccessReviewFinish = 1072 "access-review.finish" Identities Action Never,
            /// List access reviews, or the people and machines of one.
            AccessReviewRead = 1073 "access-review.read" Audit Query Allowed,
        }
    };
}
