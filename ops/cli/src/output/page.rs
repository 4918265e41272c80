//! A report as HTML or Markdown. Reasons, notes and paths come from users, so all text is escaped here.

use crate::output::mask::{sanitize, sanitize_lines};

/// One part of a report, as plain text.
pub(crate) enum Block {
    Title(String),
    Heading(&'static str),
    Paragraph(String),
    KeyValues(Vec<(&'static str, String)>),
    /// Column titles and rows.
    Table(&'static [&'static str], Vec<Vec<String>>),
    Code(String),
    /// A file's name and contents.
    File(String, String),
}

const EMPTY_TABLE: &str = "None.";
const HEAD: &str = r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
@page { margin: 18mm; }
body { font: 10.5pt/1.45 system-ui, sans-serif; color: #111; background: #fff; max-width: 56rem; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.7em; margin: 0; }
h2 { font-size: 1.2em; margin-top: 1.8em; break-after: avoid; }
table { border-collapse: collapse; width: 100%; }
th, td { text-align: left; vertical-align: top; padding: .25em .8em .25em 0; border-bottom: 1px solid #ccc; }
th { white-space: nowrap; }
th[scope=row] { width: 9em; }
td, p { overflow-wrap: anywhere; white-space: pre-wrap; }
td.short { white-space: nowrap; }
pre { font-size: .85em; white-space: pre-wrap; overflow-wrap: anywhere; border: 1px solid #ccc; padding: .6em; margin: .3em 0; }
figure { margin: 1em 0; }
tr, figure { break-inside: avoid; }
@media print { body { max-width: none; margin: 0; padding: 0; } }
</style>
"#;
/// Cells up to this length, such as times and numbers, are not wrapped.
const SHORT_BYTES_MAX: usize = 23;

/// A page without scripts or external resources.
pub(crate) fn html(blocks: &[Block]) -> String {
    let text = |text: &str| sanitize_lines(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    let cell = |content: &String| {
        format!("<td{}>{}</td>", if content.len() <= SHORT_BYTES_MAX { " class=\"short\"" } else { "" }, text(content))
    };
    let part = |block: &Block| match block {
        Block::Title(title) => format!("<title>{0}</title>\n<h1>{0}</h1>", text(title)),
        Block::Heading(heading) => format!("<h2>{}</h2>", text(heading)),
        Block::Paragraph(paragraph) => format!("<p>{}</p>", text(paragraph)),
        Block::KeyValues(pairs) => {
            let rows: Vec<_> =
                pairs.iter().map(|(name, value)| format!("<tr><th scope=\"row\">{name}</th>{}</tr>", cell(value))).collect();
            format!("<table>\n{}\n</table>", rows.join("\n"))
        }
        Block::Table(_, rows) if rows.is_empty() => format!("<p>{EMPTY_TABLE}</p>"),
        Block::Table(titles, rows) => {
            let rows: Vec<_> = rows.iter().map(|row| format!("<tr>{}</tr>", row.iter().map(cell).collect::<String>())).collect();
            format!("<table>\n<thead><tr><th>{}</th></tr></thead>\n{}\n</table>", titles.join("</th><th>"), rows.join("\n"))
        }
        Block::Code(code) => format!("<pre>{}</pre>", text(code)),
        Block::File(name, contents) => {
            format!("<figure><figcaption>{}</figcaption><pre>{}</pre></figure>", text(name), text(contents))
        }
    };
    format!("{HEAD}{}\n</html>\n", blocks.iter().map(part).collect::<Vec<_>>().join("\n"))
}

/// GitHub Flavored Markdown, with aligned tables so that it also reads well in a terminal.
pub(crate) fn markdown(blocks: &[Block]) -> String {
    let part = |block: &Block| match block {
        Block::Title(title) => format!("# {}", escape_inline(title)),
        Block::Heading(heading) => format!("## {heading}"),
        Block::Paragraph(paragraph) => escape_inline(paragraph),
        Block::KeyValues(pairs) => {
            pairs.iter().map(|(name, value)| format!("- **{name}:** {}", escape_inline(value))).collect::<Vec<_>>().join("\n")
        }
        Block::Table(_, rows) if rows.is_empty() => EMPTY_TABLE.to_owned(),
        Block::Table(titles, rows) => table(titles, rows),
        Block::Code(code) => code_block(code),
        Block::File(name, contents) => format!("`{name}`:\n\n{}", code_block(contents)),
    };
    blocks.iter().map(part).collect::<Vec<_>>().join("\n\n") + "\n"
}

/// Text on one line in which Markdown finds no markup, HTML or link.
fn escape_inline(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in sanitize(&text.replace(['\r', '\n'], " ")).chars() {
        escaped.extend("\\`*_[]<>|~&$".contains(character).then_some('\\').into_iter().chain([character]));
    }
    escaped.replace("://", "\\://").replace("www.", "www\\.")
}

fn table(titles: &[&str], rows: &[Vec<String>]) -> String {
    let mut lines: Vec<Vec<String>> = vec![titles.iter().map(|title| (*title).to_owned()).collect()];
    lines.extend(rows.iter().map(|row| row.iter().map(|cell| escape_inline(cell)).collect::<Vec<_>>()));
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..titles.len()).map(width).collect();
    lines.insert(1, widths.iter().map(|width| "-".repeat(*width)).collect());
    let padded = |line: &Vec<String>| {
        let cells: Vec<String> = line.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}")).collect();
        format!("| {} |", cells.join(" | "))
    };
    lines.iter().map(padded).collect::<Vec<_>>().join("\n")
}

/// The fence is longer than any run of backticks in the code, which therefore cannot close it.
fn code_block(code: &str) -> String {
    let longest = code.split(|character| character != '`').map(str::len).max().unwrap_or(0);
    format!("{0}\n{1}\n{0}", "`".repeat(longest.max(2) + 1), sanitize_lines(code.trim_end_matches('\n')))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TYPED: &str = "<img src=x> [a](https://example.com) | *b* &lt;\n# c\n```\n\u{1b}[2J";

    fn every_block() -> Vec<Block> {
        let typed = || TYPED.to_owned();
        let facts = Block::KeyValues(vec![("reason", typed())]);
        let table = Block::Table(&["Subject"], vec![vec![typed()]]);
        vec![
            Block::Title(typed()),
            Block::Paragraph(typed()),
            facts,
            table,
            Block::Code(typed()),
            Block::File("a".to_owned(), typed()),
        ]
    }

    #[test]
    fn users_text_stays_text_in_html() {
        let page = html(&every_block());
        assert!(!page.contains("<img") && !page.contains('\u{1b}'), "{page}");
        assert_eq!((page.matches("&lt;img src=x&gt;").count(), page.matches("&amp;lt;").count()), (7, 7));
    }

    #[test]
    fn users_text_stays_text_in_markdown() {
        let page = markdown(&every_block());
        let escaped = r"\<img src=x\> \[a\](https\://example.com) \| \*b\* \&lt; # c \`\`\` ";
        assert_eq!((page.matches(escaped).count(), page.matches("````").count()), (4, 4), "{page}");
        assert!(!page.contains('\u{1b}'), "{page}");
    }
}
