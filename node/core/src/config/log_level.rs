//! Validates the `log.level` filter.

use super::text::redact;

/// Rejects misspelt levels, which would be taken for a log target and silence everything else, including errors.
///
/// # Errors
/// If a directive is not a level, `TARGET=LEVEL` or a module path.
pub fn check_level(level: &str) -> Result<(), String> {
    const LEVELS: [&str; 6] = ["trace", "debug", "info", "warn", "error", "off"];
    let is_level = |word: &str| LEVELS.contains(&word.trim().to_ascii_lowercase().as_str());
    // After `TARGET=` the library also accepts a number or nothing, and conditions may follow in brackets.
    let is_other = |word: &str| word.ends_with(']') || word.bytes().all(|byte| byte.is_ascii_digit());
    let is_known = |word: &str| match word.rsplit_once('=') {
        Some((_, level)) => is_level(level) || is_other(level),
        None => word.contains("::") || is_level(word),
    };
    match level.split(',').map(str::trim).find(|word| !is_known(word)) {
        Some(word) => Err(format!("unknown log level {:?}: use {}", redact(word), LEVELS.join(", "))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_level_is_refused() {
        for level in ["info", "WARN", "warn,node=debug", "debug,openraft::core=trace", "warn, node = debug", "info,raft=3"] {
            check_level(level).unwrap();
        }
        for level in ["warnig", "", "info,node", "loud", "info,node=loud"] {
            assert!(check_level(level).unwrap_err().contains("use trace, debug"), "{level}");
        }
    }
}
