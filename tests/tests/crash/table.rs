//! The table of fault points and results.

/// One case's line.
#[derive(Debug)]
pub(crate) struct Row {
    /// Its place in the table.
    pub(crate) order: usize,
    pub(crate) point: &'static str,
    /// Where the facts are.
    pub(crate) ledger: &'static str,
    pub(crate) pass: u64,
    pub(crate) scenario: &'static str,
    /// What the restart found.
    pub(crate) found: String,
    /// Whether a second crash at the same point was asked for, and whether the recovery passed it.
    pub(crate) again: &'static str,
    pub(crate) outcome: &'static str,
}

/// The table as text, aligned.
pub(crate) fn render(rows: &[Row]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let head = [
        "POINT",
        "LEDGER",
        "PASS",
        "SCENARIO",
        "THE RESTART FOUND",
        "AGAIN",
        "OUTCOME",
    ]
    .map(str::to_owned);
    let mut lines = vec![head];
    for row in rows {
        lines.push([
            row.point.to_owned(),
            row.ledger.to_owned(),
            row.pass.to_string(),
            row.scenario.to_owned(),
            row.found.clone(),
            row.again.to_owned(),
            row.outcome.to_owned(),
        ]);
    }
    let widths: Vec<usize> = (0..7)
        .map(|column| {
            lines
                .iter()
                .map(|line| line[column].len())
                .max()
                .unwrap_or_default()
        })
        .collect();
    let mut text = String::from("\n");
    for line in &lines {
        let cells: Vec<String> = line
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:width$}"))
            .collect();
        text.push_str(cells.join("  ").trim_end());
        text.push('\n');
    }
    text
}
