//! What the generated messages promise: old clients go on working, and secrets are not printed.

mod contract;
mod redacted;
mod traits;
