//! Reads exports of 0.6.0, which name their protected folders only in the sentences of `not_included`.

use super::ProtectedFolder;

pub(super) fn protected_folders(not_included: &[String]) -> Vec<ProtectedFolder> {
    not_included.iter().filter_map(|sentence| protected_folder(sentence)).collect()
}

fn protected_folder(sentence: &str) -> Option<ProtectedFolder> {
    let (location, command) =
        sentence.strip_circumfix("the approval rule of the protected folder ", "` sets it")?.split_once("; `")?;
    let (environment, folder) = location.split_once(':')?;
    let words: Vec<&str> = command.split(' ').collect();
    let values_of = |flag: &'static str| words.array_windows().filter_map(move |[name, value]| (*name == flag).then_some(*value));
    Some(ProtectedFolder {
        environment: environment.to_owned(),
        folder: folder.to_owned(),
        approvals: values_of("--approvals").next()?.parse().ok()?,
        exceptions: values_of("--exclude").map(str::to_owned).collect(),
        auto_apply: words.contains(&"--auto-apply"),
    })
}
