//! What a user would write instead of a `filter` or `map` step: a loop over the lines of a file.
//!
//! `weir-native-vrl filter|map PROGRAM json|lines INPUT OUTPUT`

use std::error::Error;
use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};

use vrl::compiler::runtime::Runtime;
use vrl::compiler::{Function, TargetValueRef, TimeZone};
use vrl::stdlib;
use vrl::value::{ObjectMap, Secrets, Value};

const BUFFER_BYTES: usize = 1 << 20;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [step, source, format, input, output] = arguments.as_slice() else {
        return Err("usage: weir-native-vrl filter|map PROGRAM json|lines INPUT OUTPUT".into());
    };
    let functions: [Box<dyn Function>; 2] =
        [Box::new(stdlib::Del), Box::new(stdlib::ParseNginxLog)];
    let program = vrl::compiler::compile(source, &functions)
        .map_err(|mistakes| format!("{mistakes:?}"))?
        .program;
    let (is_map, is_json, zone) = (
        step == "map",
        format == "json",
        TimeZone::parse("UTC").unwrap_or_default(),
    );

    let mut input = BufReader::with_capacity(BUFFER_BYTES, File::open(input)?);
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, File::create(output)?);
    let (mut runtime, mut line) = (Runtime::default(), String::new());
    while input.read_line(&mut line)? > 0 {
        let text = line.trim_end_matches('\n');
        let mut value = if is_json {
            serde_json::from_str(text)?
        } else {
            ObjectMap::from([("message".into(), text.into())]).into()
        };
        let mut target = TargetValueRef {
            value: &mut value,
            metadata: &mut Value::Object(ObjectMap::new()),
            secrets: &mut Secrets::new(),
        };
        let result = runtime.resolve(&mut target, &program, &zone)?;
        if is_map {
            serde_json::to_writer(&mut output, &value)?;
            output.write_all(b"\n")?;
        } else if result == Value::Boolean(true) {
            output.write_all(line.as_bytes())?;
        }
        runtime.clear();
        line.clear();
    }
    Ok(output.flush()?)
}
