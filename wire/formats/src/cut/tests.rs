//! Compares the cutters with a simple model of each format. Records and their numbers must not
//! depend on blocks, limits or restarts.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

use proptest::prelude::*;

use super::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileFormat {
    Lines,
    Json,
    Csv,
}

const LIMIT: usize = 64;

fn limits(bytes: usize, records: u32, ends: bool) -> CutLimits {
    CutLimits {
        bytes,
        records,
        record_bytes: LIMIT.min(bytes),
        longest: LIMIT.min(bytes),
        ends,
    }
}

fn cutter(format: FileFormat, columns: usize) -> Cutter {
    match format {
        FileFormat::Lines => Cutter::lines(),
        FileFormat::Json => Cutter::json(false),
        FileFormat::Csv => Cutter::csv(csv(), columns),
    }
}

fn validating() -> Cutter {
    Cutter::json(true)
}

/// A slow, simple reference parser.
fn model(format: FileFormat, data: &[u8]) -> Vec<Vec<u8>> {
    let data = match format {
        FileFormat::Json => data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data),
        FileFormat::Lines | FileFormat::Csv => data,
    };
    let mut records = Vec::new();
    let mut record = Vec::new();
    let mut quoted = false;
    for &byte in data {
        quoted ^= byte == b'"' && format == FileFormat::Csv;
        if byte == b'\n' && !quoted {
            records.push(std::mem::take(&mut record));
        } else {
            record.push(byte);
        }
    }
    if !record.is_empty() {
        records.push(record);
    }
    match format {
        FileFormat::Lines => records,
        FileFormat::Json => records
            .into_iter()
            .filter(|line| !line.iter().all(u8::is_ascii_whitespace))
            .collect(),
        FileFormat::Csv => {
            let stripped = records
                .into_iter()
                .map(|row| row.strip_suffix(b"\r").map(<[u8]>::to_vec).unwrap_or(row));
            stripped
                .filter(|row| row.iter().any(|byte| *byte != b','))
                .collect()
        }
    }
}

/// A read schedule: repeating block sizes, and whether the reader is dropped after a cut.
#[derive(Clone, Debug)]
struct Schedule {
    blocks: Vec<usize>,
    restarts: Vec<bool>,
    limits: CutLimits,
}

/// Reads a file by a schedule, and gives its records.
fn cut_all(
    format: FileFormat,
    columns: usize,
    data: &[u8],
    schedule: &Schedule,
) -> Result<Vec<Vec<u8>>, Problem> {
    cut_all_by(|| cutter(format, columns), data, schedule)
}

fn cut_all_by(
    new_cutter: impl Fn() -> Cutter,
    data: &[u8],
    schedule: &Schedule,
) -> Result<Vec<Vec<u8>>, Problem> {
    let mut cutter = new_cutter();
    let mut records = Vec::new();
    let mut offset = 0;
    let mut end = 0;
    let mut blocks = schedule.blocks.iter().copied().cycle();
    let mut restarts = schedule.restarts.iter().copied().cycle();
    loop {
        let window = Window {
            bytes: &data[offset..end],
            first: offset == 0,
            last: end == data.len(),
        };
        let last = window.last;
        let cut = cutter
            .cut(window, &schedule.limits)
            .map_err(|problem| Problem {
                at: problem.at + offset,
                ..problem
            })?;
        let bytes = match cut.records {
            Records::Window(range) => data[offset..end][range].to_vec(),
            Records::Copied(copy) => copy,
        };
        let lines = line_feeds(&data[offset..offset + cut.taken]);
        assert_eq!(cut.lines, lines, "line feeds");
        assert!(
            bytes.len() <= schedule.limits.bytes && cut.count <= schedule.limits.records,
            "within limits"
        );
        assert!(!schedule.limits.ends || cut.count == 0 || cut.ends.is_some());
        let ends = cut.ends.unwrap_or_else(|| {
            memchr::memchr_iter(b'\n', &bytes)
                .map(|feed| feed as u32 + 1)
                .collect()
        });
        assert_eq!(
            (ends.len(), ends.last().copied().unwrap_or(0) as usize),
            (cut.count as usize, bytes.len()),
            "ends"
        );
        let mut start = 0;
        for record_end in ends {
            let record = &bytes[start..record_end as usize];
            records.push(record.strip_suffix(b"\n").expect_line_feed().to_vec());
            start = record_end as usize;
        }
        offset += cut.taken;
        if cut.taken == 0 && cut.count == 0 && last {
            assert_eq!(offset, data.len(), "everything was taken");
            return Ok(records);
        }
        if cut.taken > 0 && restarts.next().unwrap() {
            cutter = new_cutter();
            end = offset;
        }
        if cut.taken == 0 && cut.count == 0 || end == offset {
            end = (end + blocks.next().unwrap()).min(data.len());
        }
    }
}

trait ExpectLineFeed<'a> {
    fn expect_line_feed(self) -> &'a [u8];
}

impl<'a> ExpectLineFeed<'a> for Option<&'a [u8]> {
    fn expect_line_feed(self) -> &'a [u8] {
        self.unwrap_or_else(|| panic!("a record without its line feed"))
    }
}

fn schedules() -> impl Strategy<Value = Schedule> {
    let blocks = prop::collection::vec(prop_oneof![3 => 1..40usize, 1 => 40..400usize], 1..8);
    let restarts = prop::collection::vec(any::<bool>(), 1..8);
    (blocks, restarts, LIMIT..LIMIT * 4, 1..9u32, any::<bool>()).prop_map(
        |(blocks, restarts, bytes, records, ends)| Schedule {
            blocks,
            restarts,
            limits: limits(bytes, records, ends),
        },
    )
}

fn lines() -> impl Strategy<Value = Vec<u8>> {
    let text = prop_oneof![3 => "[a-z ]{0,20}", 1 => Just(String::new()), 1 => "[a-z]{0,5}\r"];
    (
        prop::collection::vec(text, 0..30),
        any::<bool>(),
        any::<bool>(),
    )
        .prop_map(|(lines, terminated, mark)| {
            let mut data = if mark {
                BYTE_ORDER_MARK.to_vec()
            } else {
                Vec::new()
            };
            data.extend(lines.join("\n").into_bytes());
            if terminated {
                data.push(b'\n');
            }
            data
        })
}

/// Rows of three fields, some quoted with line feeds, quotes and commas inside, ended in three
/// ways, with empty lines between.
fn rows() -> impl Strategy<Value = Vec<u8>> {
    let field = prop_oneof![3 => Just(String::new()), 3 => "[a-z ]{0,6}", 1 => "[a-z,\r\n]{0,6}".prop_map(|text| format!("\"{text}\"")), 1 => Just("\"a\"\"b\"".to_owned())];
    let row = (
        prop::collection::vec(field, 3),
        prop_oneof![Just("\n"), Just("\r\n"), Just("\n\n"), Just("\r\n\r\n")],
    );
    (prop::collection::vec(row, 0..20), any::<bool>()).prop_map(|(rows, terminated)| {
        let mut data: String = rows
            .into_iter()
            .map(|(fields, end)| fields.join(",") + end)
            .collect();
        if !terminated {
            data.truncate(data.trim_end_matches(['\r', '\n']).len());
        }
        data.into_bytes()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn lines_are_the_same_however_they_are_read(data in lines(), schedule in schedules()) {
        prop_assert_eq!(cut_all(FileFormat::Lines, 0, &data, &schedule).unwrap(), model(FileFormat::Lines, &data));
    }

    #[test]
    fn json_lines_are_the_same_however_they_are_read(data in lines(), schedule in schedules()) {
        prop_assert_eq!(cut_all(FileFormat::Json, 0, &data, &schedule).unwrap(), model(FileFormat::Json, &data));
    }

    #[test]
    fn csv_rows_are_the_same_however_they_are_read(data in rows(), schedule in schedules()) {
        prop_assert_eq!(cut_all(FileFormat::Csv, 3, &data, &schedule).unwrap(), model(FileFormat::Csv, &data));
    }

    /// Arbitrary bytes cause no panic, and refusals do not depend on block sizes.
    #[test]
    fn any_bytes_end_the_same_way_however_they_are_read(
        data in prop::collection::vec(prop_oneof![4 => prop::sample::select(b"ab,\"\r\n \xc3\xa9".to_vec()), 1 => any::<u8>()], 0..200),
        format in prop::sample::select(vec![FileFormat::Lines, FileFormat::Json, FileFormat::Csv]),
        one in schedules(),
        other in schedules(),
    ) {
        // The byte limit is the only part of the schedule that may affect whether a record is
        // accepted.
        let other = Schedule { limits: CutLimits { bytes: one.limits.bytes, ..other.limits }, ..other };
        let one = cut_all(format, 2, &data, &one).map_err(|problem| problem.kind_of());
        let other = cut_all(format, 2, &data, &other).map_err(|problem| problem.kind_of());
        prop_assert_eq!(one.is_ok(), other.is_ok());
        if let (Ok(one), Ok(other)) = (one, other) {
            prop_assert_eq!(one, other);
        }
    }
}

/// Short rows of two fields with that separator. A few are irregular in some way, or wrong.
fn nearly_regular_rows(separator: &'static str) -> impl Strategy<Value = Vec<u8>> {
    let field = prop_oneof![60 => "[a-z ]{0,6}", 30 => "\"([a,;\r]|\"\"){0,4}\"", 1 => "\"a\n\"", 3 => "a\"{1,2}", 2 => "[a,;\"\r\n\u{feff}]{1,4}"];
    let end =
        prop_oneof![30 => Just("\n"), 2 => Just("\r\n"), 1 => Just("\r\r\n"), 1 => Just("\n\n")];
    let row = (prop::collection::vec(field, 2), end)
        .prop_map(move |(fields, end)| fields.join(separator) + end);
    prop::collection::vec(row, 0..40).prop_map(|rows| rows.concat().into_bytes())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(12), ..ProptestConfig::with_cases(4000) })]

    /// Read byte by byte, no row fills a vector, so csv-core decides about each.
    #[test]
    fn whole_blocks_of_csv_give_the_rows_and_the_problem_that_csv_core_finds(
        (separator, data) in prop_oneof![(Just(b','), nearly_regular_rows(",")), (Just(b';'), nearly_regular_rows(";"))],
        multiline in any::<bool>(),
        null in prop::option::of(Just(String::new())),
        (bytes, records) in (LIMIT..LIMIT * 8, 1..50u32),
    ) {
        let dialect = Dialect { multiline, ..Dialect::new(separator, null.as_deref()) };
        let read = |block| {
            let schedule = Schedule { blocks: vec![block], restarts: vec![false], limits: limits(bytes, records, true) };
            cut_all_by(|| Cutter::csv(dialect.clone(), 2), &data, &schedule)
        };
        prop_assert_eq!(read(10_000), read(1));
    }
}

#[test]
fn validation_names_the_first_problem_and_bad_utf8_before_bad_json() {
    let first = |data: &[u8]| {
        validating()
            .cut(whole(data), &limits(200, 100, false))
            .unwrap_err()
    };
    assert_eq!(
        first(b"\"\xff\"\nnonsense\n"),
        Problem {
            at: 1,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        first(b"1\nx\xff\n"),
        Problem {
            at: 3,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        first(b"1\n\"\xff\"\n2\n"),
        Problem {
            at: 3,
            kind: ProblemKind::NotUtf8
        }
    );
    assert!(matches!(
        first(b"nonsense\n\"\xff\"\n"),
        Problem {
            at: 0,
            kind: ProblemKind::NotJson { .. }
        }
    ));
}

impl Problem {
    fn kind_of(&self) -> std::mem::Discriminant<ProblemKind> {
        std::mem::discriminant(&self.kind)
    }
}

fn whole(bytes: &[u8]) -> Window<'_> {
    Window {
        bytes,
        first: true,
        last: true,
    }
}

fn problem(format: FileFormat, data: &[u8]) -> Problem {
    let schedule = Schedule {
        blocks: vec![1000],
        restarts: vec![false],
        limits: limits(200, 100, false),
    };
    cut_all(format, 2, data, &schedule).unwrap_err()
}

#[test]
fn a_record_of_exactly_the_limit_passes_and_one_byte_more_does_not() {
    for format in [FileFormat::Lines, FileFormat::Json, FileFormat::Csv] {
        let exact = format!("{},2", "1".repeat(LIMIT - 3));
        for end in ["", "\n"] {
            let schedule = Schedule {
                blocks: vec![7],
                restarts: vec![false],
                limits: limits(200, 100, false),
            };
            let fits = cut_all(
                format,
                2,
                format!("a,b\n{exact}{end}").as_bytes(),
                &schedule,
            )
            .unwrap();
            assert_eq!(
                fits,
                [b"a,b".to_vec(), exact.clone().into_bytes()],
                "{format:?} {end:?}"
            );
            assert_eq!(
                problem(format, format!("a,b\n1{exact}{end}").as_bytes()),
                Problem {
                    at: 4,
                    kind: ProblemKind::TooLong { limit: LIMIT }
                },
                "{format:?} {end:?}"
            );
        }
    }
}

#[test]
fn a_row_of_exactly_the_limit_may_end_in_carriage_return_and_line_feed() {
    let exact = format!("{},2", "1".repeat(LIMIT - 3));
    let schedule = Schedule {
        blocks: vec![1],
        restarts: vec![true],
        limits: limits(LIMIT, 100, false),
    };
    assert_eq!(
        cut_all(
            FileFormat::Csv,
            2,
            format!("{exact}\r\n{exact}\r\n").as_bytes(),
            &schedule
        )
        .unwrap()
        .len(),
        2
    );
    assert_eq!(
        problem(FileFormat::Csv, format!("1{exact}\r\n").as_bytes()).at,
        0
    );
}

#[test]
fn what_is_wrong_is_named_with_its_byte() {
    assert_eq!(
        problem(FileFormat::Json, b"{}\n{\"a\":\"\xff\"}\n"),
        Problem {
            at: 9,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        problem(FileFormat::Json, b"\xef\xbb\xbf{}\n\xff\n"),
        Problem {
            at: 6,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        problem(FileFormat::Json, b"{}\n\xc3"),
        Problem {
            at: 3,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        problem(FileFormat::Csv, b"1,2\n3\n"),
        Problem {
            at: 4,
            kind: ProblemKind::Fields {
                found: 1,
                expected: 2
            }
        }
    );
    assert_eq!(
        problem(FileFormat::Csv, b"1,2\n\n3,4,5\n"),
        Problem {
            at: 5,
            kind: ProblemKind::Fields {
                found: 3,
                expected: 2
            }
        }
    );
    assert_eq!(
        problem(FileFormat::Csv, b"1,2\n3,\"4\n5,6\n"),
        Problem {
            at: 4,
            kind: ProblemKind::OpenQuote
        }
    );
}

#[test]
fn a_row_of_many_fields_is_counted_to_its_end() {
    let data = format!("{}\n", vec!["x"; 20_000].join(","));
    let limits = CutLimits {
        bytes: 100_000,
        records: 10,
        record_bytes: 100_000,
        longest: 100_000,
        ends: false,
    };
    let mut wide = cutter(FileFormat::Csv, 20_000);
    assert_eq!(wide.cut(whole(data.as_bytes()), &limits).unwrap().count, 1);
    let mut narrow = cutter(FileFormat::Csv, 3);
    assert_eq!(
        narrow
            .cut(whole(data.as_bytes()), &limits)
            .unwrap_err()
            .kind,
        ProblemKind::Fields {
            found: 20_000,
            expected: 3
        }
    );
}

#[test]
fn json_is_parsed_only_where_that_is_asked_for() {
    let data = b"{\"a\":1}\nnonsense\n";
    let limits = limits(200, 100, false);
    assert_eq!(
        cutter(FileFormat::Json, 0)
            .cut(whole(data), &limits)
            .unwrap()
            .count,
        2
    );
    let problem = validating().cut(whole(data), &limits).unwrap_err();
    assert!(
        matches!(
            problem,
            Problem {
                at: 8,
                kind: ProblemKind::NotJson { .. }
            }
        ),
        "{problem:?}"
    );
    let two_values = validating().cut(whole(b"1 2\n"), &limits).unwrap_err();
    assert!(matches!(two_values.kind, ProblemKind::NotJson { .. }));
    let good = validating()
        .cut(whole(b"{\"a\":[1,null]}\r\n\"x\"\n"), &limits)
        .unwrap();
    assert_eq!(good.count, 2);
}

#[test]
fn untouched_records_are_not_copied() {
    let limits = limits(200, 100, false);
    let cases: [(FileFormat, &[u8]); 3] = [
        (FileFormat::Lines, b"a\n\nb\r\n"),
        (FileFormat::Json, b"\n{}\n{}\n"),
        (FileFormat::Csv, b"\na,b\n\"c\n\",d\n"),
    ];
    for (format, data) in cases {
        let cut = cutter(format, 2).cut(whole(data), &limits).unwrap();
        assert!(matches!(cut.records, Records::Window(_)), "{format:?}");
    }
}

fn csv() -> Dialect {
    Dialect::new(b',', None)
}

fn names(found: HeaderFound) -> (Vec<String>, usize, u64) {
    match found {
        HeaderFound::Header(header) => (header.names, header.length, header.lines),
        other => panic!("no header: {other:?}"),
    }
}

#[test]
fn a_header_is_found_whatever_it_holds() {
    let header = |columns: &[&str], length, lines| {
        (
            columns.iter().map(|&name| name.to_owned()).collect(),
            length,
            lines,
        )
    };
    let find = |bytes: &[u8], last| find_header(bytes, last, csv(), LIMIT);
    assert_eq!(
        names(find(b"id,name\n1,x\n", false).unwrap()),
        header(&["id", "name"], 8, 1)
    );
    assert_eq!(
        names(find(b"\xef\xbb\xbfid,name\r\n", false).unwrap()),
        header(&["id", "name"], 12, 1)
    );
    assert_eq!(
        names(find(b"\n\r\n\"a\nb\",\"c\"\"d\",\n", false).unwrap()),
        header(&["a\nb", "c\"d", ""], 17, 4)
    );
    assert_eq!(
        names(find(b"id,name", true).unwrap()),
        header(&["id", "name"], 7, 0)
    );
    assert_eq!(
        names(find(b"SEP=,\r\nid,name\r\n", false).unwrap()),
        header(&["id", "name"], 16, 2)
    );
    assert_eq!(
        names(find(b"id,name\r1,x\r", false).unwrap()),
        header(&["id", "name"], 8, 0)
    );
    assert_eq!(
        names(find(b"id,name\r\r\n1,x\r\r\n", false).unwrap()),
        header(&["id", "name"], 10, 1)
    );
    assert_eq!(find(b"id,na", false).unwrap(), HeaderFound::Open);
    assert_eq!(find(b"", false).unwrap(), HeaderFound::Open);
    assert_eq!(find(b"\n\n", true).unwrap(), HeaderFound::Empty);
    assert_eq!(
        find(b"id,\xff\n", true).unwrap_err(),
        Problem {
            at: 3,
            kind: ProblemKind::NotUtf8
        }
    );
    assert_eq!(
        find(b"id,\"x\n1,2\n", true).unwrap_err().kind,
        ProblemKind::OpenQuote
    );
    assert_eq!(
        find(b"sep=;\nid;name\n", true).unwrap_err().kind,
        ProblemKind::OtherSeparator { said: ';' }
    );
    assert_eq!(
        find(&[b'x'; LIMIT], false).unwrap_err().kind,
        ProblemKind::TooLong { limit: LIMIT }
    );
}

#[test]
fn without_a_header_the_first_row_is_data() {
    let dialect = Dialect {
        header: false,
        ..csv()
    };
    let found = names(find_header(b"\xef\xbb\xbf\n1,Anna\n", false, dialect, LIMIT).unwrap());
    assert_eq!(found, (vec!["1".to_owned(), "Anna".to_owned()], 4, 1));
}

/// Reads a file's records with the dialect detected from its header.
fn records(dialect: &Dialect, data: &[u8]) -> Vec<String> {
    let HeaderFound::Header(header) = find_header(data, true, dialect.clone(), LIMIT).unwrap()
    else {
        panic!("no header")
    };
    let mut cutter = Cutter::csv(dialect.clone(), header.names.len());
    cutter.set_dialect(header.dialect);
    let limits = CutLimits {
        bytes: 1000,
        records: 100,
        record_bytes: 1000,
        longest: 1000,
        ends: true,
    };
    let window = Window {
        bytes: &data[header.length..],
        first: false,
        last: true,
    };
    let cut = cutter.cut(window, &limits).unwrap();
    assert_eq!(cut.taken, window.bytes.len());
    let bytes = match cut.records {
        Records::Window(range) => window.bytes[range].to_vec(),
        Records::Copied(copy) => copy,
    };
    let ends = cut.ends.unwrap();
    let starts = std::iter::once(0).chain(ends.iter().copied());
    starts
        .zip(&ends)
        .map(|(start, end)| {
            String::from_utf8(bytes[start as usize..*end as usize - 1].to_vec()).unwrap()
        })
        .collect()
}

#[test]
fn rows_are_the_same_whatever_program_saved_them() {
    let expected = ["1,\"Meyer, Anna\"", "2,größe"];
    let plain = "id,name\n1,\"Meyer, Anna\"\n2,größe\n";
    let utf16 = |text: &str| {
        text.encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect::<Vec<u8>>()
    };
    for (case, data) in [
        ("as it is", plain.as_bytes().to_vec()),
        (
            "carriage returns and line feeds",
            plain.replace('\n', "\r\n").into_bytes(),
        ),
        (
            "converted twice",
            plain.replace('\n', "\r\r\n").into_bytes(),
        ),
        (
            "carriage returns alone",
            plain.replace('\n', "\r").into_bytes(),
        ),
        (
            "no line end at the end",
            plain.trim_end().as_bytes().to_vec(),
        ),
        (
            "a line of blanks",
            plain.replace("\n2", "\n \t\n2").into_bytes(),
        ),
        (
            "rows of separators below",
            format!("{plain},\n,\r\n,").into_bytes(),
        ),
        ("UTF-16 with a mark", utf16(&format!("\u{feff}{plain}"))),
    ] {
        assert_eq!(records(&csv(), &data), expected, "{case}");
    }
    for (separator, mark) in [(b';', ";"), (b'\t', "\t"), (b'|', "|")] {
        let dialect = Dialect { separator, ..csv() };
        let data = format!("id{mark}name\n1{mark}Meyer, Anna\n2{mark}größe\n{mark}\n");
        assert_eq!(records(&dialect, data.as_bytes()), expected, "{mark:?}");
    }
}

#[test]
fn lines_without_a_value_are_counted_and_are_no_records() {
    for (mut cutter, text, expected) in [
        (
            Cutter::csv(csv(), 2),
            ",\n1,2\n\r\n \n,,,\r\n\"\",\n\n,",
            (2, 6),
        ),
        (Cutter::csv(csv(), 2), "\n\n1,\"\n\n\"\n", (1, 2)),
        (Cutter::csv(tsv(Quoting::None), 2), "\t\n\n", (1, 1)),
        (Cutter::json(false), "\n1\n \n2\n", (2, 2)),
    ] {
        let cut = cutter
            .cut(whole(text.as_bytes()), &limits(200, 100, false))
            .unwrap();
        assert_eq!((cut.count, cut.skipped), expected, "{text:?}");
    }
}

fn tsv(quoting: Quoting) -> Dialect {
    Dialect {
        quoting,
        ..Dialect::new(b'\t', None)
    }
}

#[test]
fn without_quoting_rows_are_read_as_databases_write_them() {
    for (row, expected) in [
        ("1\t\"Blue Monday", r#"1,"""Blue Monday""#),
        ("1\t\"Heroes\"", r#"1,"""Heroes""""#),
        ("1\ta\\tb\\nc\\\\d\\r", "1,\"a\tb\nc\\d\r\""),
        ("\\N\t\\\\N", r#"\N,"\N""#),
        ("\\101\\x42\\0\tit\\'s", "AB\0,it's"),
        ("a\\\tb\tc\\\nd", "a\tb,\"c\nd\""),
        ("a,b\tc\\\\", r#""a,b",c\"#),
        ("\t", ","),
    ] {
        for end in ["", "\n", "\r\n"] {
            assert_eq!(
                records(
                    &tsv(Quoting::Backslashes),
                    format!("\"a\tb\n{row}{end}").as_bytes()
                ),
                [expected],
                "{row:?} {end:?}"
            );
        }
    }
    assert_eq!(
        records(&tsv(Quoting::None), b"a\tb\nC:\\temp\\\t\\N\n"),
        [r"C:\temp\,\N"]
    );
    assert_eq!(
        records(&tsv(Quoting::Backslashes), b"a\n\nx\n\n"),
        ["\"\"", "x", "\"\""]
    );
    assert_eq!(
        records(
            &Dialect {
                header: false,
                ..tsv(Quoting::Backslashes)
            },
            b"\nx\n"
        ),
        ["\"\"", "x"]
    );
    assert_eq!(
        names(find_header(b"\"a\"\tb\\\\c\n", true, tsv(Quoting::Backslashes), LIMIT).unwrap()).0,
        ["\"a\"", "b\\c"]
    );
}

#[test]
fn a_backslash_that_escapes_nothing_is_refused() {
    for (row, kind) in [
        ("1\tC:\\Users\n", ProblemKind::BadEscape),
        ("1\t\\xg\n", ProblemKind::BadEscape),
        ("1\t\\777\n", ProblemKind::BadEscape),
        ("1\ta\\", ProblemKind::OpenQuote),
        ("1\ta\\\n", ProblemKind::OpenQuote),
    ] {
        let problem = Cutter::csv(tsv(Quoting::Backslashes), 2)
            .cut(whole(row.as_bytes()), &limits(200, 100, false))
            .unwrap_err();
        assert_eq!(problem, Problem { at: 0, kind }, "{row:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(7), ..ProptestConfig::with_cases(500) })]

    #[test]
    fn escaped_values_arrive_unchanged_however_they_are_read(
        rows in prop::collection::vec(["[aN,\"\\\\\t\n]{0,5}", "[aN,\"\\\\\t\n]{0,5}"], 0..12),
        as_mysql in any::<bool>(),
        schedule in schedules(),
    ) {
        let (tab, feed) = if as_mysql { ("\\\t", "\\\n") } else { ("\\t", "\\n") };
        let escaped = |value: &String| value.replace('\\', "\\\\").replace('\t', tab).replace('\n', feed);
        let data: String = rows.iter().map(|row| row.each_ref().map(escaped).join("\t") + "\n").collect();
        let quoted = |value: &String| match value == "\\N" || value.contains([',', '"', '\n']) {
            true => format!("\"{}\"", value.replace('"', "\"\"")),
            false => value.clone(),
        };
        let expected: Vec<_> = rows.iter().map(|row| row.each_ref().map(quoted).join(",").into_bytes()).collect();
        prop_assert_eq!(cut_all_by(|| Cutter::csv(tsv(Quoting::Backslashes), 2), data.as_bytes(), &schedule).unwrap(), expected);
    }
}
