//! Walks that found something once, kept in a file and taken again.

use crate::{Wanted, at_once, several, show, without};
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether one of them finds something now, or cannot be read.
pub(crate) fn found(wanted: &Wanted) -> bool {
    let path = wanted.kept.as_deref().unwrap_or_default();
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) => {
            show(&format!("error: read {path}: {error}"));
            return true;
        }
    };
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    let walks: Vec<_> = (1..).zip(lines).filter(|(_, line)| !line.is_empty()).collect();
    if walks.is_empty() {
        show(&format!("error: there is no walk in {path}: a line is SEED STEPS NODES"));
        return true;
    }
    let any = AtomicBool::new(false);
    at_once(wanted.jobs, &walks, |_, (number, line)| {
        let has_found = match read(line, wanted) {
            Ok((seed, wanted)) => several(&[seed], &wanted),
            Err(why) => {
                show(&format!("error: {path}, line {number}: {why}"));
                true
            }
        };
        any.fetch_or(has_found, Ordering::Relaxed);
    });
    any.into_inner()
}

/// `SEED STEPS NODES [KIND,…]`
fn read(line: &str, wanted: &Wanted) -> Result<(u64, Wanted), String> {
    let mut words = line.split_whitespace();
    let mut number = |what: &str| {
        let word = words.next().ok_or_else(|| format!("the number of the {what} is missing"))?;
        word.parse::<u64>().map_err(|_| format!("{what}: {word:?} is not a whole number"))
    };
    let seed = number("seed")?;
    let steps = number("steps")?;
    let nodes = number("nodes")?;
    let without = without(words.next().unwrap_or_default())?;
    Ok((seed, Wanted { steps, nodes, without, ..wanted.clone() }))
}
