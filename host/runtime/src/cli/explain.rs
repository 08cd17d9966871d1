//! `weir explain [CODE]` prints the manual's page about an error code, or lists all codes.

use serde_json::json;
use weir_config::nearest;

use super::Failure;
use super::output::{Output, table};
use crate::error::{Exit, all_codes, code, pages};

/// Prints the page of an error code, or lists all codes.
pub(super) fn explain(asked: Option<&str>, output: Output) -> Result<Exit, Failure> {
    let mut codes = all_codes();
    codes.sort_by_key(|code| code.text);
    let Some(asked) = asked else {
        output.data(&if output.json {
            json!({ "codes": codes }).to_string()
        } else {
            table(
                &["CODE", "MEANING"],
                &codes
                    .iter()
                    .map(|code| vec![code.text.to_owned(), code.meaning.to_owned()])
                    .collect::<Vec<_>>(),
            )
        });
        return Ok(Exit::Done);
    };
    // People paste a code with the brackets that a message puts around it.
    let asked = asked
        .trim_start_matches("error[")
        .trim_matches(['[', ']', ':'])
        .to_lowercase();
    let Some(code) = codes.iter().copied().find(|code| code.text == asked) else {
        let longer: Vec<_> = codes
            .iter()
            .map(|code| code.text)
            .filter(|text| text.split('-').any(|word| word == asked))
            .collect();
        let help = match nearest(&asked, codes.iter().map(|code| code.text)) {
            _ if !longer.is_empty() => {
                format!("did you mean {}?", weir_config::list(longer.into_iter()))
            }
            Some(near) => format!("did you mean `{near}`?"),
            None => "`weir explain` lists all codes".to_owned(),
        };
        let message = format!("there is no error code `{asked}`\n  help: {help}");
        return Err(Failure::usage(code::USAGE_UNKNOWN_CODE, message));
    };
    let page = pages::page(code);
    output.data(&if output.json {
        json!({
            "code": code,
            "meaning": code.meaning,
            "fault": code.fault,
            "retry": code.retry,
            "page": page,
        })
        .to_string()
    } else {
        without_links(&page)
    });
    Ok(Exit::Done)
}

/// Removes the relative Markdown links from an error page, because they lead nowhere in a terminal.
/// A link to another part of the manual becomes that page's path.
fn without_links(page: &str) -> String {
    let Ok(link) = regex_lite::Regex::new(r"\[([^\[\]]+)\]\(([^)#:]*)(#[^)]*)?\)") else {
        return page.to_owned();
    };
    let plain = |link: &regex_lite::Captures<'_>| match link[2].strip_prefix("../") {
        Some(path) => format!(
            "{} ({})",
            &link[1],
            path.strip_prefix("../")
                .map_or_else(|| format!("docs/{path}"), str::to_owned)
        ),
        None => link[1].to_owned(),
    };
    link.replace_all(page, plain).into_owned()
}
