//! `holdfast run`: runs a program with secrets as environment variables.

mod inheritance;
pub(super) mod launch;
pub(super) mod proxies;
mod secret_files;
mod supervisor;
mod updates;

use std::{ffi::OsString, os::unix::process::CommandExt, path::PathBuf, time::Duration};

use clap::Args;
use rustix::process::Signal;

use self::{
    launch::Launch,
    secret_files::SecretFiles,
    supervisor::{OnChange, Supervisor},
};
use crate::{
    delivery::{Reader, Selection},
    dev_session::{SecretAccess, SessionFlags},
    exit::Failure,
    masking::Scope,
    output::time,
    process::parse_signal,
    proxy::ProxySet,
    resolver::{self, Purpose},
    settings::{PROJECT_FILE, ProjectFile, ProxyName, Session, is_ci},
};

const EXAMPLES: &str = "\
Examples:
  holdfast run -- npm start
  holdfast run -e development --prefix app/ -- npm start
  holdfast run --prefix shared/ --prefix app/ -- ./server --port 8080
  holdfast run --prefix app/ --only DB_PASSWORD,API_KEY -- sh -c 'psql \"$DB_URL\"'
  holdfast run --env-file secrets.env --mask -- ./deploy.sh
  holdfast run --file TLS_KEY -- sh -c './server --key \"$TLS_KEY\"'
  holdfast run --prefix app/ --watch --splay 30s -- ./server
  holdfast run --proxy production:openai -- my-agent

A variable is named after the path below the folder, in upper case, with _ for every other character: app/db/api-key is DB_API_KEY.
A secret with fields is JSON in one variable, and each field is a variable too: app/login is LOGIN, LOGIN_USER and LOGIN_PASSWORD.
An env file names variables itself: DB_PASSWORD=holdfast://production/db/login#password
In a project, .holdfast.toml can share folders, compose values and require variables, and .holdfast.local.env overrides them for you.
A folder does not set variables that control how programs run, such as PATH, LD_PRELOAD and PYTHONPATH, unless --allow or --only names them.
With a proxy, the program's requests to that host get the key from a node, and the program gets only the secrets that you name.
The program does not get HOLDFAST_TOKEN. Its exit code is the exit code of this command. No argument holds a value, and no file
without --file.";

/// Between SIGTERM and SIGKILL.
const STOP_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

/// Starts a program with secrets as variables.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Run {
    /// A folder whose secrets the program gets; a later one overrides an earlier one. Default: what .holdfast.toml lists.
    #[arg(long, value_name = "FOLDER")]
    prefix: Vec<String>,
    /// Give the program every secret of the environment, named after its full path.
    #[arg(long, conflicts_with = "prefix")]
    all: bool,
    /// A dotenv file whose values are holdfast:// references or plain text. It overrides folders and earlier files.
    #[arg(long, value_name = "FILE")]
    env_file: Vec<PathBuf>,
    /// Let the program use this proxy's key without getting it, besides the proxies that .holdfast.toml lists.
    #[arg(long, value_name = "[ENVIRONMENT:]NAME", value_delimiter = ',')]
    proxy: Vec<String>,
    /// Set only these variables. Nothing else is read.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    only: Vec<String>,
    /// Let folders, proxies and .holdfast.toml set these variables although they control how programs run.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allow: Vec<String>,
    /// Variables that may be missing, and folders that may have no secrets. With --watch, the loss of any other leaves the program as it is.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    optional: Vec<String>,
    /// Set these variables to the path of a private file that holds the value. The file is deleted when the program exits.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    file: Vec<String>,
    /// Do not convert names to upper case, as TF_VAR_db_password needs.
    #[arg(long)]
    keep_case: bool,
    /// Variables that are already set keep their values, unmasked.
    #[arg(long)]
    preserve_env: bool,
    /// Give the program the token in use, as HOLDFAST_TOKEN.
    #[arg(long)]
    pass_token: bool,
    /// Replace secret values in the program's output with ***. This is the default when CI is set; without this flag, the
    /// command then fails if masking has changed what went to a file or to another command.
    #[arg(long, overrides_with = "no_mask")]
    mask: bool,
    /// Do not mask, even when CI is set.
    #[arg(long)]
    no_mask: bool,
    /// Restart the program when one of its variables changes.
    #[arg(long)]
    watch: bool,
    /// With --watch: send this signal, such as HUP, instead of restarting. The program keeps its old variables.
    #[arg(long, value_name = "SIGNAL", requires = "watch", value_parser = parse_signal)]
    signal: Option<Signal>,
    /// With --watch: how long the program has to exit after SIGTERM before it is killed [default: 30s].
    #[arg(long, value_name = "DURATION", requires = "watch", conflicts_with = "signal", value_parser = time::parse_duration)]
    stop_timeout: Option<Duration>,
    /// With --watch: wait a random time up to this long after a change, so that replicas do not restart together [default: 0s].
    #[arg(long, value_name = "DURATION", requires = "watch", value_parser = time::parse_duration)]
    splay: Option<Duration>,
    #[command(flatten)]
    session: SessionFlags,
    /// The program and its arguments.
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

impl Run {
    /// Returns only if the program could not be started.
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        secret_files::check_names(&self.file)?;
        let mut access = SecretAccess::open(session, &self.session).await?;
        let proxy_names = proxies::names(&self.proxy, &access.settings)?;
        proxies::check_no_token(&proxy_names, self.pass_token)?;
        let proxy_names = ProxyName::resolve_all(&proxy_names, &access.settings)?;
        access.choose_proxy_login(session, &proxy_names)?;
        let project = access.settings.project_root().map(ProjectFile::read).transpose()?;
        // `--all` replaces a project's folders, as `--prefix` does.
        let project = project.filter(|file| self.prefix.is_empty() && (!self.all || file.folders().is_empty()));
        let selection = self.selection(&access, project.as_ref(), !proxy_names.is_empty())?;
        let read = async |reader: &mut Reader| {
            let proxies = ProxySet::load(reader, &proxy_names, access.proxy_login()).await?;
            proxies.check_usable()?;
            proxies.check_settings(&self.allow)?;
            let selected = selection.read(reader).await.map_err(|failure| {
                if self.prefix.is_empty() { proxies::with_project_hint(failure, &proxy_names, &access.settings) } else { failure }
            })?;
            Ok((proxies, selected))
        };
        let ((proxies, selected), reader) = access.read(read).await?;
        selected.report(&session.out);
        proxies::warn_of_login(&proxies, session, &access).await;
        let mut launch = Launch::new(&self.command, access.settings.token(), self.pass_token)?;
        let uses_project = project.is_some_and(|file| file.has_variables());
        launch.choices = inheritance::choices(&access, &selected, self.pass_token, uses_project);
        let files = SecretFiles::new(&self.file, &selection, &selected.variables)?;
        launch::note_overrides(&session.out, &selected.variables);
        let is_default = !self.no_mask && is_ci();
        let masking = if self.mask { Some(Scope::All) } else { is_default.then_some(Scope::Logs) };
        if masking.is_none() && !self.watch && self.file.is_empty() && proxies.is_empty() {
            // `exec` replaces this process, so the program keeps direct access to its terminal, its signals and its parent.
            return Err(launch.failure(&launch.command(&selected.variables)?.exec()));
        }
        let stop_timeout = self.stop_timeout.unwrap_or(STOP_TIMEOUT_DEFAULT);
        let splay = self.splay.unwrap_or_default();
        let on_change = self.watch.then_some(OnChange { signal: self.signal, stop_timeout, splay });
        Supervisor { access: &access, selection: &selection, launch, files: &files, proxies: &proxies, masking, on_change }
            .run(selected, reader)
            .await
    }

    /// `project` is the project file, unless the command line replaces it.
    fn selection(&self, access: &SecretAccess, project: Option<&ProjectFile>, has_proxies: bool) -> Result<Selection, Failure> {
        let settings = &access.settings;
        let mut selection = Selection::default();
        for text in &self.prefix {
            resolver::check_text(text)?;
            // The reader splits off the environment, because it also works offline.
            let prefix = if text.starts_with('.') { resolver::full_path(settings, text, Purpose::Folder)? } else { text.clone() };
            selection.prefixes.push(Some(prefix));
        }
        if project.is_some() {
            selection = access.project_selection(&[self.allow.as_slice(), &self.only].concat())?;
        } else if settings.project_root().is_some_and(|root| ProjectFile::read(root).is_ok_and(|file| file.has_variables())) {
            let flag = if self.all { "--all" } else { "--prefix" };
            settings.out.note(&format!("{flag} replaces the variables of {PROJECT_FILE}, including composed and required ones"));
        }
        let has_source = !self.prefix.is_empty() || !self.env_file.is_empty() || project.is_some_and(ProjectFile::has_variables);
        let has_templates = project.is_some_and(|file| !file.template.is_empty());
        // `--only` names secrets by their full paths if nothing else supplies its variables.
        if self.all || (!has_source && !self.only.is_empty()) {
            selection.prefixes.push(None);
        } else if !has_source && !has_proxies && !has_templates {
            let why = match project {
                Some(_) => format!("{PROJECT_FILE} names none"),
                None => format!("there is no --prefix, and no {PROJECT_FILE} applies here"),
            };
            let hint = "give --prefix FOLDER, or run `holdfast init FOLDER` in the repository; --all gives the whole environment";
            return Err(Failure::usage("no folder is named", why, hint));
        }
        let project_lines = selection.assignments.len();
        for file in &self.env_file {
            selection.add_env_file(file)?;
        }
        for line in &selection.assignments[project_lines..] {
            selection.foreign_names.remove(&line.name);
        }
        Ok(Selection {
            only: self.only.clone(),
            allow: self.allow.clone(),
            optional: self.optional.clone(),
            keep_case: selection.keep_case || self.keep_case,
            preserve_env: self.preserve_env,
            ..selection
        })
    }
}
