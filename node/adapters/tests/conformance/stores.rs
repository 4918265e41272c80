//! One suite for every secret store: against the real OpenBao, moto, and the strict fakes in `cluster-tests/drills/stores`.

mod aws;
mod azure;
mod cases;
mod cloud_account;
mod faults;
mod gcp;
mod logins;
mod moto;
mod prefixed;
mod responses;
mod rules;
mod server;
mod states;
mod vault;
