//! `holdfast session start`.

use std::path::Path;

use clap::Args;

use crate::{
    delivery::{FileId, Leases, Reader},
    dev_session::{self, DevSession, Project, SecretAccess},
    exit::{Exit, Failure},
    proxy::ProxySet,
    settings::{ProxyName, Session},
    templates::{Rendered, Template},
};

const EXAMPLES: &str = r#"Examples:
  holdfast session start
  holdfast session start --ttl 2h

It reads .holdfast.toml from this folder, or the nearest one above it:

  version = 3
  environment = "development"
  ttl = "8h"
  policies = ["shop-dev"]           # of the token; your own if omitted
  folder = "shop/"                  # variables for `run`
  shared = ["shared/"]
  env_files = ["secrets.env"]

  [[template]]                      # files to write
  source = "config/database.yml.j2"
  destination = "config/database.yml"

Inside the repository, `run` and `template` then use the session, and its cache when the cluster is unreachable.
In an active session this command writes the files again and refreshes the cache."#;

/// Starts or refreshes a session.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Start {
    /// How long the session lasts, instead of what .holdfast.toml says; 7d at most.
    #[arg(long, value_name = "DURATION", value_parser = dev_session::parse_ttl)]
    ttl: Option<u64>,
    /// Folders of the project that may have no secrets.
    #[arg(long, value_name = "FOLDER", value_delimiter = ',')]
    optional: Vec<String>,
}

impl Start {
    pub(super) async fn run(self, user: &Session) -> Result<(), Failure> {
        let mut project = Project::load(super::project_root(user)?, None)?;
        project.selection.allow_empty(&self.optional)?;
        project.ttl_ms = self.ttl.unwrap_or(project.ttl_ms);
        if let Some(other) = user.explicit_environment().filter(|name| *name != project.environment) {
            let why = format!("-e or HOLDFAST_ENV names {other}, but .holdfast.toml names {}", project.environment);
            return Err(Failure::usage("cannot start a session", why, "leave -e out, or unset HOLDFAST_ENV"));
        }
        let active = DevSession::active(&project.root)?;
        check_destinations(&project, active.as_ref())?;
        if let Some(session) = active {
            self.check_unchanged(user, &project, &session)?;
            return provision(user, &project, session).await;
        }
        let session = dev_session::begin(user, &project).await?;
        let provisioned = provision(user, &project, session).await;
        if provisioned.is_err() {
            DevSession::active(&project.root)?.map(|session| session.close(&user.out)).transpose()?;
        }
        dev_session::finalize_all(user).await.unwrap_or_else(|failure| user.out.warn(&format!("{failure:#}")));
        provisioned
    }

    /// Fails if the requested settings differ from the active session's, because its token cannot be changed.
    fn check_unchanged(&self, user: &Session, project: &Project, session: &DevSession) -> Result<(), Failure> {
        let record = &session.record;
        let why = if self.ttl.is_some() {
            "--ttl applies to a new session"
        } else if record.environment != project.environment || record.policies != project.policies {
            "the environment or the policies in .holdfast.toml have changed"
        } else if user.selects_other_cluster(&record.connection) {
            "it belongs to another cluster"
        } else {
            return Ok(());
        };
        Err(Failure::new(Exit::Conflict, "a session is active already", why).hint("run `holdfast session end` first"))
    }
}

/// Refuses to overwrite a file that the session did not write, because ending the session would delete it.
fn check_destinations(project: &Project, active: Option<&DevSession>) -> Result<(), Failure> {
    let is_own = |path: &Path| {
        active.is_some_and(|session| match &session.record.written {
            Some(written) => written.iter().any(|file| file.matches(path)),
            None => session.record.files.iter().any(|file| file == path),
        })
    };
    let mut paths = project.templates.iter().map(|template| &template.destination.path);
    match paths.find(|path| path.symlink_metadata().is_ok() && !is_own(path)) {
        Some(path) => {
            let why = "it exists, with contents that this session did not write";
            Err(Failure::new(Exit::Conflict, format!("cannot write {}", path.display()), why).hint("move that file away"))
        }
        None => Ok(()),
    }
}

/// Reads every secret that the project uses, which fills the offline cache, and writes the project's template files.
async fn provision(user: &Session, project: &Project, mut session: DevSession) -> Result<(), Failure> {
    session.record.cache_ttl_ms = project.cache_ttl_ms;
    session.save()?;
    let mut access = SecretAccess::from_session(user, session).await?;
    let proxies = ProxyName::resolve_all(&project.proxies, &access.settings)?;
    access.choose_proxy_login(user, &proxies)?;
    let mut leases = Leases::default();
    let read = async |reader: &mut Reader| {
        // The keys of proxies must reach neither the cache nor a file.
        ProxySet::load(reader, &proxies, access.proxy_login()).await?;
        let files = Template::render_all(&Vec::from_iter(&project.templates), reader, &mut leases).await?;
        Ok((files, project.selection.read(reader).await?))
    };
    let ((files, selected), _) = access.read(read).await?;
    selected.report(&user.out);
    if !selected.overridden.is_empty() {
        user.out
            .note("secrets that the override hides are not cached; after you remove a line, run `holdfast session start` again");
    }
    leases.warn_unrenewed(&user.out);
    let Some(session) = &mut access.session else { return Ok(()) };
    write_files(user, project, session, &files)?;
    super::show(user, session)
}

/// Writes the rendered files. Each is added to the session's record before it is moved into place, so that a crash cannot leave
/// an untracked file with secrets.
fn write_files(user: &Session, project: &Project, session: &mut DevSession, files: &[Rendered]) -> Result<(), Failure> {
    let mut old = session.record.written.clone().unwrap_or_default();
    dev_session::locate_files(&mut old);
    let mut staged = Vec::new();
    for (Template { destination, .. }, rendered) in project.templates.iter().zip(files) {
        let id = FileId::at(&destination.path);
        staged.push(rendered.stage(destination, old.iter().find(|file| Some(file.id) == id), &user.out)?);
    }
    let new: Vec<_> = staged.iter().map(|file| file.record.clone()).collect();
    session.save_files([old.as_slice(), &new].concat())?;
    staged.into_iter().try_for_each(|file| file.commit().map(drop))?;
    old.retain(|file| FileId::at(&file.path) == Some(file.id) && new.iter().all(|new| new.id != file.id));
    session.save_files([old, new].concat())
}
