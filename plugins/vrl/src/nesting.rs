//! Limits on nesting. VRL recurses over programs and values without a limit of its own.

/// The levels of objects and arrays in a value. serde_json reads just as many.
pub(crate) const MAX_LEVELS: usize = 127;

/// An operator's character costs 1, until its expression ends.
const MAX_COST: usize = 400;
const BRACKET_COST: usize = 4;
const OPERATORS: &[u8] = b"+-*/|&?!=<>";

pub(crate) fn too_deep() -> String {
    format!("the value would have more than {MAX_LEVELS} levels of objects and arrays")
}

/// The offset at which a program's syntax tree may get too deep. This reads the text, because VRL's
/// lexer already recurses.
pub(crate) fn too_deep_at(program: &str) -> Option<usize> {
    let mut outer = Vec::new();
    let (mut cost, mut after_operator) = (0, false);
    let mut bytes = program.bytes().enumerate().peekable();
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b' ' | b'\t' | b'\r' => continue,
            b'#' => {
                while bytes.next_if(|&(_, next)| next != b'\n').is_some() {}
                continue;
            }
            b'"' | b'\'' => skip_string(&mut bytes, byte),
            b'(' | b'[' | b'{' => {
                cost += BRACKET_COST;
                outer.push(cost);
            }
            b')' | b']' | b'}' => {
                cost = outer.pop().map_or(cost, |inside| inside - BRACKET_COST + 1)
            }
            b'\n' if after_operator || continues(program.get(at..)?) => continue,
            b'\n' | b';' | b',' => cost = outer.last().copied().unwrap_or(0),
            b'a' | b'r'
                if program.get(at..).is_some_and(|rest| {
                    rest.starts_with("abort") || rest.starts_with("return")
                }) =>
            {
                cost += 1
            }
            _ => cost += usize::from(byte == b'.' || OPERATORS.contains(&byte)),
        }
        if cost > MAX_COST {
            return Some(at);
        }
        after_operator = OPERATORS.contains(&byte);
    }
    None
}

/// Whether the next line may belong to the `if` before it.
fn continues(rest: &str) -> bool {
    let next = rest
        .lines()
        .map(str::trim_start)
        .find(|line| !line.is_empty() && !line.starts_with('#'));
    next.is_some_and(|line| line.starts_with("else") || line.starts_with('{'))
}

/// Consumes the rest of a string in VRL or JSON, with its closing quote.
pub(crate) fn skip_string(bytes: &mut impl Iterator<Item = (usize, u8)>, quote: u8) {
    while let Some((_, byte)) = bytes.next().filter(|&(_, byte)| byte != quote) {
        if byte == b'\\' {
            bytes.next();
        }
    }
}
