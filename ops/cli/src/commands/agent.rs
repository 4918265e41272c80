//! `holdfast agent`.

use std::path::PathBuf;

use clap::Args;

use crate::{
    agent::{self, Config},
    delivery::TokenSource,
    exit::Failure,
    settings::Session,
};

const EXAMPLES: &str = r#"Examples:
  holdfast agent --config agent.toml
  holdfast agent --config agent.toml --once      as an init container

The configuration is TOML, with paths relative to it:

  environment = "production"

  [auth]
  method = "machine"                # or certificate, kubernetes, jwt, aws, azure, gcp
  role_id = "0f6e4a…"
  secret_id_file = "secret-id"

  [[template]]
  source = "app.conf.j2"            # or contents = "…", or secret = "tls/key"
  destination = "/run/app/app.conf"
  mode = "0640"
  group = "app"
  command = "systemctl reload app"

Without [auth] it uses the token of the connection settings. SIGHUP reloads the templates."#;

/// Logs in, renders templates to files, and keeps them up to date.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Agent {
    /// The agent's configuration file.
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// Render every file once, and exit.
    #[arg(long)]
    once: bool,
}

impl Agent {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Config { environment, login, templates } = Config::load(&self.config)?;
        let settings = environment.map_or_else(|| session.clone(), |name| session.with_default_environment(&name));
        let tokens = login.unwrap_or_else(|| TokenSource::from_settings(&settings));
        let agent = agent::Agent::new(settings, tokens, templates);
        if self.once { agent.run_once().await } else { agent.run(|| Ok(Config::load(&self.config)?.templates)).await }
    }
}
