//! The longer error pages of `docs/errors/`, which `build.rs` embeds in the binary.

use weir_protocol::Code;

/// The name, without `.md`, and the text of each page.
static PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/error_pages.rs"));

/// Everything that the manual says about a code, as Markdown.
pub fn page(code: Code) -> String {
    let page = PAGES.iter().find(|(name, _)| *name == code.text);
    let details = page.and_then(|(_, text)| text.split_once('\n'));
    let details = details.map_or("", |(_title, details)| details);
    format!("# {code}\n\n{}\n{details}", section(code))
        .trim_end()
        .to_owned()
}

/// The causes and the advice, wrapped as in the manual. A list keeps its own lines.
pub fn section(code: Code) -> String {
    let wrapped = |paragraph: &str| {
        let is_list = paragraph
            .lines()
            .any(|line| line.starts_with("* ") || line.starts_with("1. "));
        match is_list {
            true => paragraph.to_owned(),
            false => weir_config::reference::wrap(&paragraph.replace('\n', " "), ""),
        }
    };
    Vec::from_iter(code.described().split("\n\n").map(wrapped)).join("\n\n")
}
