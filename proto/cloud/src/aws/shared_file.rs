//! The format of `~/.aws/config` and `~/.aws/credentials`: <https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html>.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

/// By section (`profile NAME`, `services NAME`) and key. A nested key is `parent.key`.
pub(super) type Values = BTreeMap<(String, String), Zeroizing<String>>;

/// Adds the settings of one file.
pub(super) fn parse(values: &mut Values, text: &str, is_credentials: bool) {
    // `[profile default]` replaces `[default]`.
    let has_named_default = text.lines().any(|line| section_name(line).as_deref() == Some("profile default"));
    let mut section = String::new();
    let mut parent = String::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with(['#', ';'])) {
        let comment = line.match_indices(['#', ';']).find(|(at, _)| line[..*at].ends_with([' ', '\t']));
        let line = comment.map_or(line, |(at, _)| &line[..at]);
        if let Some(name) = section_name(line) {
            section = if is_credentials || (name == "default" && !has_named_default) { format!("profile {name}") } else { name };
            parent.clear();
        } else if let Some((key, value)) = line.split_once('=') {
            let key = key.trim().to_ascii_lowercase();
            let value = value.trim();
            if !line.starts_with([' ', '\t']) {
                parent = if value.is_empty() { format!("{key}.") } else { String::new() };
            }
            if !value.is_empty() {
                values.insert((section.clone(), format!("{parent}{key}")), Zeroizing::new(value.to_owned()));
            }
        }
    }
}

fn section_name(line: &str) -> Option<String> {
    let (name, _) = line.trim().strip_prefix('[')?.split_once(']')?;
    Some(name.split_whitespace().collect::<Vec<_>>().join(" "))
}
