//! Programs that answer lines with lines: the scripts that run servers, and the clients of
//! databases.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// A script in `scripts/`. It takes more arguments.
pub fn script(name: &str) -> Command {
    // The ledger's tests include this file too, so the crate's depth in the checkout varies.
    let mut places = Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .map(|folder| folder.join("scripts").join(name));
    Command::new(places.find(|path| path.is_file()).unwrap())
}

#[derive(Debug)]
struct Dialogue {
    child: Child,
    answers: BufReader<ChildStdout>,
}

impl Dialogue {
    fn start(command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            answers: BufReader::new(child.stdout.take().unwrap()),
            child,
        }
    }

    fn say(&mut self, text: &str) {
        writeln!(self.child.stdin.as_mut().unwrap(), "{text}").unwrap();
    }

    fn hear(&mut self, asked: &str) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        assert!(
            !line.is_empty(),
            "a program has ended at {asked:?}; what it says above tells why"
        );
        line.trim_end_matches('\n').to_owned()
    }
}

/// A private server, which its script runs until this is dropped.
#[derive(Debug)]
pub struct Served {
    script: Dialogue,
    /// The script's first line.
    pub address: String,
}

impl Served {
    /// Returns when the server answers.
    pub fn start(serve: &mut Command) -> Self {
        let mut script = Dialogue::start(serve);
        Self {
            address: script.hear(&format!("{serve:?}")),
            script,
        }
    }

    /// Ends the server as a crash would, and returns when it is gone.
    pub fn crash(&mut self) {
        assert_eq!(self.order("stop"), "stopped");
    }

    /// Starts it again after [`Served::crash`], at the same port, and returns when it answers.
    pub fn recover(&mut self) {
        assert_eq!(self.order("start"), "started");
    }

    /// Returns the script's answer.
    pub fn order(&mut self, order: &str) -> String {
        self.script.say(order);
        self.script.hear(order)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        // This closes the script's input, and so stops the server.
        let _ = self.script.child.wait();
    }
}

/// A session of a database's own client.
#[derive(Debug)]
pub struct Client {
    program: Dialogue,
    echo: &'static str,
}

impl Client {
    /// `echo` is the command that prints the text in place of its `{}`.
    pub fn start(command: &mut Command, echo: &'static str) -> Self {
        Self {
            program: Dialogue::start(command),
            echo,
        }
    }

    /// Runs statements, and returns their rows.
    pub fn run(&mut self, sql: &str) -> Vec<String> {
        const END: &str = "that was all";
        self.program
            .say(&format!("{sql};\n{}", self.echo.replace("{}", END)));
        std::iter::repeat_with(|| self.program.hear(sql))
            .take_while(|row| row != END)
            .collect()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.program.child.kill();
        let _ = self.program.child.wait();
    }
}
