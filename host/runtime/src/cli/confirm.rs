//! Asks for confirmation before an irreversible action.

use std::io::{self, BufRead, IsTerminal, Write};

use super::Failure;
use crate::error::code;

/// Succeeds if `yes` is set. Otherwise shows the consequences, and requires the user to type `yes`
/// at a terminal.
pub(super) fn confirm(consequences: &str, yes: bool) -> Result<(), Failure> {
    if yes {
        Ok(())
    } else {
        confirm_or(consequences, "--yes")
    }
}

/// Shows the consequences, and requires the user to type `yes`. Without a terminal, the error advises
/// `flag` instead.
pub(super) fn confirm_or(consequences: &str, flag: &str) -> Result<(), Failure> {
    let refuse = |message: String| Failure::usage(code::USAGE_NOT_CONFIRMED, message);
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Err(refuse(format!(
            "{consequences}\nNothing was changed. Pass {flag} to continue"
        )));
    }
    let mut answer = String::new();
    let asked = write!(io::stderr().lock(), "{consequences}\nContinue? Type yes: ")
        .and_then(|()| io::stderr().flush());
    let typed = asked.and_then(|()| io::stdin().lock().read_line(&mut answer));
    match typed {
        Ok(_) if answer.trim() == "yes" => Ok(()),
        Ok(_) | Err(_) => Err(refuse(
            "nothing was changed: the answer was not `yes`".to_owned(),
        )),
    }
}
