//! The error pages of `docs/errors/`, which `build.rs` embeds in the binary.

use weir_protocol::Code;

/// The name, without `.md`, and the text of each file in `docs/errors/`.
static FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/error_pages.rs"));

/// Everything that the manual says about a code, as Markdown.
pub fn page(code: Code) -> String {
    let details = file(code.text)
        .and_then(|page| page.split_once('\n'))
        .map(|(_title, details)| details);
    format!(
        "# {code}\n\n{}\n{}",
        section(code).unwrap_or(code.meaning),
        details.unwrap_or_default()
    )
    .trim_end()
    .to_owned()
}

/// The paragraph "What to do" from the manual's section on an error code. A test checks that every
/// code has one.
pub fn remedy(code: Code) -> Option<&'static str> {
    section(code)?
        .split("\n\n")
        .find_map(|paragraph| paragraph.strip_prefix("**What to do:**"))
        .map(str::trim)
}

/// The section on an error code in `docs/errors/README.md`, without its heading and its link to
/// further details.
fn section(code: Code) -> Option<&'static str> {
    let (_, rest) = file("README")?.split_once(&format!("\n### {code}\n"))?;
    Some(rest.split("\n##").next()?.split("\nMore: ").next()?.trim())
}

fn file(name: &str) -> Option<&'static str> {
    FILES
        .iter()
        .find(|(file, _)| *file == name)
        .map(|(_, text)| *text)
}
