//! `holdfast template`.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;

use crate::{
    agent::Agent,
    delivery::{Destination, Leases, Reader},
    dev_session::{SecretAccess, SessionFlags},
    exit::Failure,
    input,
    output::time,
    settings::Session,
    templates::{self, Body, Hook, Rendered, Writer, is_same_file},
};

const EXAMPLES: &str = r#"Examples:
  holdfast template app.conf.j2 -e production --out app.conf
  holdfast template nginx.conf.j2 --out /etc/nginx/app.conf --mode 0640 --group www-data --exec 'nginx -s reload' --watch

Templates are Jinja:

  password = {{ secret("db/password") }}
  user = {{ secret("production:db/login").user }}
  url = {{ variable("DATABASE_URL") }}   {# as `holdfast run` sets it in a project #}
  {% for name, value in secrets("app/") | items %}{{ name }}={{ value | shellquote }}
  {% endfor %}
  {% set db = credentials("orders-db") %}postgres://{{ db.username }}:{{ db.password | urlencode }}@db/orders

Nothing is escaped unless a filter does it: tojson, urlencode, shellquote, b64encode, b64decode.
The file is replaced atomically. If rendering fails, the old file stays.
A folder without secrets is an error, unless the template says secrets("app/", optional=true)."#;

/// Renders one template.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Template {
    /// The template; - for standard input.
    #[arg(value_name = "FILE")]
    source: String,
    /// The file to write; standard output if omitted.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Its permissions, in octal [default: 0600].
    #[arg(long, requires = "out")]
    mode: Option<String>,
    /// Its owner, by name or number.
    #[arg(long, value_name = "USER", requires = "out")]
    owner: Option<String>,
    /// Its group, by name or number.
    #[arg(long, requires = "out")]
    group: Option<String>,
    /// A shell command to run after the file has changed.
    #[arg(long, value_name = "COMMAND", requires = "out")]
    exec: Option<String>,
    /// How long that command may take [default: 30s].
    #[arg(long, value_name = "DURATION", requires = "exec", value_parser = time::parse_duration)]
    exec_timeout: Option<Duration>,
    /// Keep running, and render again whenever a secret changes.
    #[arg(long, requires = "out")]
    watch: bool,
    /// Allow the result on a terminal.
    #[arg(long, conflicts_with = "out")]
    reveal: bool,
    #[command(flatten)]
    session: SessionFlags,
}

impl Template {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Some(path) = &self.out else { return self.print(session).await };
        let template = self.load(path)?;
        let access = SecretAccess::open(session, &self.session).await?;
        if self.watch {
            let reload = || match self.source.as_str() {
                "-" => Err(Failure::usage("cannot reload the template", "it came from standard input", "name a file")),
                _ => Ok(vec![self.load(path)?]),
            };
            let tokens = access.token_source();
            return Agent::new(access.settings, tokens, vec![template]).run(reload).await;
        }
        let mut writer = Writer::default();
        let rendered = render(&access, &template.body).await?;
        if !writer.write(&[&template], &[rendered], &session.out)? {
            session.out.note(&format!("{} is up to date", path.display()));
        }
        writer.run_pending(&[&template], session).await
    }

    async fn print(&self, session: &Session) -> Result<(), Failure> {
        if session.out.is_terminal && !self.reveal {
            return Err(Failure::usage(
                "cannot print the result",
                "it would show secrets on the terminal",
                "give --out FILE, or --reveal",
            ));
        }
        let body = self.body()?;
        let rendered = render(&SecretAccess::open(session, &self.session).await?, &body).await?;
        session.out.for_secret()?.raw(&rendered.contents)
    }

    fn body(&self) -> Result<Body, Failure> {
        let name = if self.source == "-" { "standard input" } else { &self.source };
        Body::jinja(name.to_owned(), &input::read_text(&self.source)?)
    }

    fn load(&self, path: &Path) -> Result<templates::Template, Failure> {
        if is_same_file(Path::new(self.source.trim_start_matches('@')), path) {
            return Err(Failure::usage(
                format!("cannot write {}", path.display()),
                "it is the template itself",
                "name another file",
            ));
        }
        Ok(templates::Template {
            body: self.body()?,
            destination: Destination::new(path.to_owned(), self.mode.as_deref(), self.owner.as_deref(), self.group.as_deref())?,
            hook: self.exec.clone().map(|line| Hook::new(line, self.exec_timeout)),
        })
    }
}

async fn render(access: &SecretAccess, body: &Body) -> Result<Rendered, Failure> {
    let mut leases = Leases::default();
    let (rendered, _) = access.read(async |reader: &mut Reader| body.render(reader, &mut leases).await).await?;
    leases.warn_unrenewed(&access.settings.out);
    Ok(rendered)
}
