//! The regression guard: counts instructions with valgrind and compares them with
//! `tests/bench/instructions.json`. Unlike time, the count is the same on a busy machine. It covers
//! code that needs no compiler at run time: the protocol, the sources and batches.
//!
//! `instructions` compares, `instructions --bless` writes the table again;
//! `instructions do WORK TIMES` is what valgrind runs.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a program for people at a terminal"
)]

mod count;
mod protocol;
mod source;
mod table;
mod work;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Parser, Subcommand};

use table::Table;
use work::Work;

/// Counts the instructions of some of Weir's work, and compares them with the committed table.
#[derive(Debug, Parser)]
struct Arguments {
    /// Write the table again
    #[arg(long)]
    bless: bool,
    #[command(subcommand)]
    what: Option<What>,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Do some work so many times; its instructions are counted from outside
    #[command(hide = true)]
    Do {
        #[arg(value_enum)]
        work: Work,
        times: u32,
    },
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match arguments.what {
        Some(What::Do { work, times }) => work.run(times),
        None => compare(arguments.bless),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn compare(bless: bool) -> anyhow::Result<()> {
    let (found, expected) = (Table::count()?, Table::committed()?);
    let differs = found.print_beside(&expected);
    if bless {
        return found.commit();
    }
    if differs > 0 {
        bail!(
            "{differs} of these differ by more than {} %. If that is meant, or the compiler is \
             another one ({} made the table, this is {}): make bless-instructions",
            table::TOLERANCE_PERCENT,
            expected.compiler,
            found.compiler
        );
    }
    Ok(())
}
