//! Adds a project's variables to those of a pipeline's folders.

use std::path::Path;

use super::open_run::OpenRun;
use crate::{
    delivery::Selection,
    exit::Failure,
    project_view::{check_consent, team_selection},
    secret_path::folder,
    settings::{PROJECT_FILE, ProjectFile, ProxyName, Session},
    transfer::join_truncated,
};

/// The project file with its directory.
pub(super) fn read_file(session: &Session) -> Result<Option<(&Path, ProjectFile)>, Failure> {
    session.project_root().map(|root| Ok((root, ProjectFile::read(root)?))).transpose()
}

/// Puts the project's sources above the folders of `step`, and below its env files.
///
/// A pipeline that does not read the project's own folder has another purpose, such as publishing a package. It only gets a
/// warning.
pub(super) fn apply(step: Selection, run: &OpenRun) -> Result<Selection, Failure> {
    let Some((root, file)) = read_file(&run.session)? else { return Ok(step) };
    let folders = file.folders();
    let is_readable = |own: &&String| run.record.read_folders.iter().any(|granted| own.starts_with(&folder(granted)));
    let unreadable: Vec<_> = folders.iter().filter(|own| !is_readable(own)).collect();
    if !unreadable.is_empty() {
        // With `--only`, a missing variable fails the job anyway.
        if step.only.is_empty() && file.folder.iter().any(|own| is_readable(&own)) {
            let why = format!("pipeline {} does not read {}", run.record.pipeline, join_truncated(&unreadable));
            let hint = "add each as a --prefix of the pipeline, or name the variables that the job needs with --only";
            return Err(ProjectFile::invalid(root, why).hint(hint));
        }
        run.session.out.warn(&format!(
            "{PROJECT_FILE} does not apply, so no variable is composed or required: pipeline {} does not read {}. To apply it, add \
             each as a --prefix of the pipeline",
            run.record.pipeline,
            join_truncated(&unreadable)
        ));
        return Ok(step);
    }
    let environment = &run.record.environment;
    let is_served = |proxy: ProxyName| proxy.environment == *environment && run.record.proxies.contains(&proxy.name);
    let lacking: Vec<_> = file.proxies.iter().filter(|text| !is_served(ProxyName::with_default(text, environment))).collect();
    if !lacking.is_empty() {
        run.session.out.warn(&format!(
            "{PROJECT_FILE} lists proxies that pipeline {} does not have, so they are not served: {}. Add each as a --proxy of the \
             pipeline, which can have only those of {environment}",
            run.record.pipeline,
            join_truncated(&lacking)
        ));
    }
    let mut project = team_selection(root, &file, &run.record.environment)?;
    check_consent(root, &project, &[step.allow.as_slice(), &step.only].concat(), false)?;
    let mut prefixes = step.prefixes;
    prefixes.retain(|prefix| prefix.as_ref().is_none_or(|prefix| !folders.contains(&folder(prefix))));
    prefixes.append(&mut project.prefixes);
    project.foreign_names.retain(|name| step.assignments.iter().all(|line| line.name != *name));
    project.assignments.extend(step.assignments);
    project.warnings.extend(step.warnings);
    Ok(Selection { prefixes, only: step.only, allow: step.allow, keep_case: step.keep_case || file.keep_case, ..project })
}
