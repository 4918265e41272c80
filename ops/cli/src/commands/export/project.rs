//! `export` in a project: the variables that `run` gives to a program.

use proto_client::Client;

use crate::{
    delivery::Reader,
    exit::Failure,
    project_view::ProjectView,
    proxy::ProxySet,
    settings::{PROJECT_FILE, ProjectFile, ProxyName, Session},
    transfer::join_truncated,
    value::Plain,
};

/// Reads the variables of a project. `allow` names the protected ones that it may set.
pub(super) async fn read(
    session: &Session,
    client: &Client,
    view: ProjectView,
    allow: &[String],
) -> Result<Vec<(String, Plain)>, Failure> {
    let mut reader = Reader::online(session, client);
    let proxies = ProxySet::load(&mut reader, &ProxyName::resolve_all(&view.file.proxies, session)?, None).await?;
    let selected = view.read(&mut reader, allow).await?;
    selected.report(&session.out);
    proxies.warn_of_export(&session.out, "holdfast run");
    Ok(selected.variables.iter().map(|(name, value)| (name.to_owned(), Plain::bytes(value.as_slice()))).collect())
}

/// `flag` selects secrets without the project, so the keys of its proxies are not left out.
pub(super) fn warn_of_proxies(session: &Session, flag: &str) {
    let file = session.project_root().and_then(|root| ProjectFile::read(root).ok());
    if let Some(file) = file.filter(|file| !file.proxies.is_empty()) {
        session.out.warn(&format!(
            "{flag} ignores the proxies of {PROJECT_FILE} ({}), so their keys are exported if they are among these secrets",
            join_truncated(&file.proxies)
        ));
    }
}
