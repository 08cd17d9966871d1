//! Records and their offsets must not depend on where the windows of a file end.
#![allow(clippy::unwrap_used, reason = "tests")]

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

/// A record's text, or `None` for a bad record, and the file offset after it.
type Found = (Option<String>, usize);

/// Cuts `file` one record at a time, while it arrives `step` bytes at a time.
fn read(mut cutter: Cutter, file: &[u8], step: usize) -> Vec<Found> {
    let limits = CutLimits {
        bytes: 4096,
        records: 1,
        record_bytes: 4096,
        longest: 4096,
        ends: true,
    };
    let mut found = Vec::new();
    let mut from = 0;
    let mut to = 0;
    while from < file.len() {
        let bytes = &file[from..to];
        let window = Window {
            bytes,
            first: from == 0,
            last: to == file.len(),
        };
        match cutter.cut(window, &limits) {
            Ok(cut) if cut.taken == 0 => {
                assert!(!window.last, "no progress at {from}");
                to = file.len().min(to + step);
            }
            Ok(cut) => {
                from += cut.taken;
                let text = match cut.records {
                    Records::Window(range) => bytes[range].to_vec(),
                    Records::Copied(copy) => copy,
                };
                found.push((Some(String::from_utf8(text).unwrap()), from));
            }
            Err(problem) => {
                let bad = cutter.bad_record(window, &problem, 100);
                assert_eq!((bad.start, bad.ending), (0, Ending::LineEnd));
                from += bad.end;
                found.push((None, from));
            }
        }
    }
    found
}

/// The name of each tested encoding, a text that it can encode, and bytes that it cannot decode.
const ENCODINGS: [(&str, &str, &[u8]); 7] = [
    ("gb18030", "a0東😀ä€", b"\x81\x30\x81"),
    ("shift_jis", "a0表ソｱ①", b"\x81"),
    ("big5", "a0許功蓋", b"\x81"),
    ("euc-kr", "a0서울", b"\xb0"),
    ("windows-1253", "a0Ω€", b"\xaa"),
    ("utf-8", "a0é市😀", b"\xe5\xb8"),
    ("utf-16le", "a0é市😀\u{a0a}", b"\x00\xd8"),
];

fn encode(encoding: Encoding, text: &str) -> Vec<u8> {
    match encoding {
        Encoding::Named(named) if encoding.utf16_order().is_none() => {
            named.encode(text).0.into_owned()
        }
        _ => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(1000) })]

    #[test]
    fn a_window_may_end_inside_any_character(
        (name, letters, invalid) in prop::sample::select(ENCODINGS.to_vec()),
        rows in prop::collection::vec((prop::collection::vec(0..60usize, 0..40), prop::bool::weighted(0.2)), 1..8),
        format in 0..3,
        step in 1..200usize,
    ) {
        let encoding = Encoding::named(name).unwrap();
        let letters = Vec::from_iter(letters.chars());
        let (mut cutter, before, after) = match format {
            0 => (Cutter::lines(), "", "\n"),
            1 => (Cutter::json(true), "[\"", "\"]\n"),
            _ => (Cutter::csv(Dialect::new(b',', None), 2), "1,\"\n", "\"\n"),
        };
        cutter.set_encoding(encoding);
        let mut file = Vec::new();
        let mut expected = Vec::new();
        for (picks, is_bad) in rows {
            let text = before.to_owned() + &String::from_iter(picks.iter().map(|pick| letters[pick % letters.len()]));
            file.extend(encode(encoding, &text));
            file.extend(if is_bad { invalid } else { b"" });
            file.extend(encode(encoding, after));
            expected.push(((!is_bad).then(|| text + after), file.len()));
        }
        prop_assert_eq!(read(cutter, &file, step), expected);
    }

    /// A large window is searched with vector instructions, and a small one without.
    #[test]
    fn blanks_after_quotes_are_dropped_in_windows_of_any_size(
        rows in prop::collection::vec((0..70usize, 0..3usize, 0..3usize, prop::sample::select(vec!["", "\r"])), 1..10),
        step in 1..400usize,
    ) {
        let mut file = String::new();
        let mut expected = Vec::new();
        for (length, first, second, end) in rows {
            let text = String::from_iter(" a,".chars().cycle().take(length));
            let [first, second] = [first, second].map(|index| ["", "\t", "  "][index]);
            file += &format!("\"{text}\"{first},\"\"\" x\"{second}{end}\n");
            expected.push((Some(format!("\"{text}\",\"\"\" x\"\n")), file.len()));
        }
        prop_assert_eq!(read(Cutter::csv(Dialect::new(b',', None), 2), file.as_bytes(), step), expected);
    }
}
