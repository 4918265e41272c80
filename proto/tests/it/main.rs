//! Tests of the generated messages: they stay compatible with old clients, and never print secrets.

mod contract;
mod redacted;
mod traits;
