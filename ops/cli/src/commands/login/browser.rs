//! Opens a URL in the user's browser.

use std::{path::Path, process::Stdio};

use tokio::process::Command;

use crate::settings::EnvLookup;

const OPENER: &str = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };

/// Returns the shell command that opens `$1`, using `$BROWSER` or the desktop's opener. `None` if the user would not see the
/// browser.
pub(super) fn command(variables: EnvLookup<'_>) -> Option<String> {
    let variable = |name: &str| variables(name).filter(|value| !value.trim().is_empty());
    let Some(browser) = variable("BROWSER") else {
        let has_display = cfg!(target_os = "macos") || variable("DISPLAY").or_else(|| variable("WAYLAND_DISPLAY")).is_some();
        return (has_display && variable("SSH_CONNECTION").is_none()).then(|| format!("{OPENER} \"$1\""));
    };
    Some(if Path::new(&browser).is_file() {
        format!("{} \"$1\"", proto_text::shell_word(&browser))
    } else if browser.contains("%s") {
        browser.replace("'%s'", "%s").replace("\"%s\"", "%s").replace("%s", "\"$1\"")
    } else {
        format!("{browser} \"$1\"")
    })
}

/// Runs the command and waits for it to exit, which some browsers do only when their window closes.
pub(super) async fn open(command: &str, url: &str) -> Result<(), String> {
    // The URL comes from the server, so it is passed as an argument and is never part of the script.
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command, "sh", url]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // Its own process group keeps Ctrl-C from closing the browser.
    match shell.process_group(0).status().await {
        Ok(status) if status.success() => Ok(()),
        Ok(status) if status.code() == Some(127) => Err(format!("the program of `{command}` was not found")),
        Ok(status) => Err(format!("`{command}` failed ({status})")),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(known: &[(&str, &str)]) -> Option<String> {
        command(&|name| known.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned()))
    }

    #[test]
    fn over_ssh_only_the_browser_variable_opens_a_browser() {
        let display = ("DISPLAY", ":0");
        let ssh = ("SSH_CONNECTION", "192.0.2.1 1 192.0.2.2 22");
        assert_eq!(with(&[display, ("BROWSER", "")]), Some(format!("{OPENER} \"$1\"")));
        assert_eq!(with(&[display, ssh]), None);
        assert_eq!(with(&[]).is_some(), cfg!(target_os = "macos"));
        for browser in ["firefox --new-tab", "firefox --new-tab %s", "firefox --new-tab '%s'"] {
            assert_eq!(with(&[ssh, ("BROWSER", browser)]).as_deref(), Some("firefox --new-tab \"$1\""));
        }
    }
}
