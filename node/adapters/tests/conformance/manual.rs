//! Extracts commands from the manual, so that tests run them exactly as documented.

const PAGE: &str = include_str!("../../../../ops/docs/operate/databases.md");

/// The password that the page gives its administrator.
pub(crate) const PASSWORD: &str = "a-long-password";

/// The code block number `index` under a heading.
pub(crate) fn commands(heading: &str, index: usize) -> String {
    let (_, section) = PAGE.split_once(&format!("\n## {heading}\n")).unwrap_or_else(|| panic!("no heading {heading}"));
    let section = section.split("\n## ").next().unwrap();
    let blocks: Vec<&str> = section.split("\n```").collect();
    // Every second piece is inside a fence; its first line names the language.
    let block = blocks.get(2 * index + 1).unwrap_or_else(|| panic!("no commands {index} under {heading}"));
    block.split_once('\n').unwrap().1.to_owned()
}
