//! The code of `ops/docs/use/rust-client.md`. It writes the secret `guide/login` in `development`.
//!
//! ```sh
//! cargo run -p proto-client --example guide -- https://127.0.0.1:7101 dev/ca.pem ROLE_ID SECRET_ID_FILE
//! ```

#![allow(clippy::needless_update, reason = "messages gain fields")]

use std::{env, fs, io::Write, time::Duration};

use futures::StreamExt;
use proto_client::{Client, ClientConfig, ClientError, Token, v1};
use tonic::Code;

type Error = Box<dyn std::error::Error>;

const ENVIRONMENT: &str = "development";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    tour(&env::args().skip(1).collect::<Vec<_>>(), &mut std::io::stdout()).await
}

pub(crate) async fn tour(arguments: &[String], out: &mut impl Write) -> Result<(), Error> {
    let [addresses, ca_file, role_id, secret_id_file] = arguments else {
        return Err("usage: guide ADDRESSES CA_FILE ROLE_ID SECRET_ID_FILE".into());
    };
    let client = log_in(&connect(addresses, ca_file).await?, role_id.clone(), secret_id_file).await?;
    writeln!(out, "missing: {}", read(&client, "guide/missing").await?.is_none())?;

    let first = write(&client, "guide/login", None).await?;
    let found = read(&client, "guide/login").await?.ok_or("guide/login is gone")?;
    writeln!(out, "port: {}", field(&found, "port").ok_or("guide/login has no port")?)?;

    write(&client, "guide/login", Some(first.version)).await?;
    let stale = write(&client, "guide/login", Some(first.version)).await;
    writeln!(out, "stale write refused: {}", stale.is_err_and(|error| error.code == Code::FailedPrecondition))?;

    writeln!(out, "changed: {}", next_change(&client, "guide/", found.index).await?.path)?;
    Ok(())
}

async fn connect(addresses: &str, ca_file: &str) -> Result<Client, Error> {
    let config = ClientConfig {
        ca_pem: Some(fs::read(ca_file)?),
        token: env::var("HOLDFAST_TOKEN").ok().map(Token::parse).transpose()?,
        timeout: Duration::from_secs(10),
        ..ClientConfig::new(addresses.split(','))
    };
    Ok(Client::connect(config).await?)
}

async fn log_in(client: &Client, role_id: String, secret_id_file: &str) -> Result<Client, Error> {
    let secret_id = fs::read_to_string(secret_id_file)?.trim().to_owned();
    let login = client.login().machine(v1::LoginMachineRequest { role_id, secret_id, ..Default::default() }).await?;
    Ok(client.with_token(&Token::parse(login.token)?)?)
}

async fn read(client: &Client, path: &str) -> Result<Option<v1::GetResponse>, ClientError> {
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path.into(), ..Default::default() };
    match client.secrets().get(request).await {
        Err(error) if error.code == Code::NotFound => Ok(None),
        answer => answer.map(Some),
    }
}

/// The JSON text of one field.
fn field<'a>(found: &'a v1::GetResponse, name: &str) -> Option<&'a str> {
    match found.value.as_ref()?.kind.as_ref()? {
        v1::value::Kind::Fields(fields) => fields.json.get(name).map(String::as_str),
        v1::value::Kind::Bytes(_) => None,
    }
}

async fn write(client: &Client, path: &str, if_version: Option<u64>) -> Result<v1::PutResponse, ClientError> {
    let fields = [("user", r#""orders""#), ("port", "5432")];
    let json = fields.into_iter().map(|(name, json)| (name.to_owned(), json.to_owned())).collect();
    let value = v1::value::Kind::Fields(v1::Fields { json, ..Default::default() });
    let expect = if_version.map(v1::expectation::Kind::Version);
    let request = v1::PutRequest {
        environment: ENVIRONMENT.into(),
        path: path.into(),
        value: Some(v1::Value { kind: Some(value), ..Default::default() }),
        expect: expect.map(|kind| v1::Expectation { kind: Some(kind), ..Default::default() }),
        ..Default::default()
    };
    match client.secrets().put(request.clone()).await {
        // The write may have happened. With the same request id it happens at most once.
        Err(error) if error.outcome_unknown => client.with_request_id(error.request_id).secrets().put(request).await,
        answer => answer,
    }
}

async fn next_change(client: &Client, prefix: &str, mut after_index: u64) -> Result<v1::WatchEvent, ClientError> {
    loop {
        let request =
            v1::WatchRequest { environment: ENVIRONMENT.into(), prefix: prefix.into(), after_index, ..Default::default() };
        let mut events = client.secrets().watch(request).await?;
        while let Some(event) = events.next().await {
            match event {
                Ok(event) if event.progress => after_index = event.index,
                Ok(event) => return Ok(event),
                // The node has gone. Another one continues after the same index.
                Err(error) if error.code == Code::Unavailable => break,
                Err(error) => return Err(error),
            }
        }
    }
}
