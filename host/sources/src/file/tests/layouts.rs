//! Tests of the keys `detect` and `skip_lines`.

use super::*;

fn detecting(format: FileFormat) -> Folder {
    let mut folder = Folder::new(format);
    folder.config.detect_by_default();
    folder
}

#[tokio::test]
async fn each_header_tells_its_separator_also_when_reading_resumes() {
    let mut folder = detecting(FileFormat::Csv);
    for (name, text) in [
        ("in-1", "a;b\n1;x,y\n"),
        ("in-2", "\"a\"\t\"b\"\n1\tx,y\n"),
        ("in-3", "sep=|\na|b\n1|x,y\n"),
        ("in-4", "a,b\n1,\"x,y\"\n"),
    ] {
        folder.write(name, text);
    }
    assert_eq!(folder.read().await.unwrap(), ["1,\"x,y\""; 4]);
    folder.append("in-1", "2;z\n");
    assert_eq!(folder.read().await.unwrap(), ["2,z"]);
}

#[tokio::test]
async fn of_two_separators_the_first_row_must_prove_one() {
    let mut folder = detecting(FileFormat::Csv);
    for text in ["a;b|c\n1;2|3\n", "sum;tax, net\n1;2,5\n"] {
        folder.write("in", text);
        assert_error(
            &folder.refused().await,
            codes::CSV_HEADER,
            &["`separator: \";\"`"],
        );
    }
    folder.write("in", "sum;tax, net\n1;2\n");
    assert_eq!(folder.read().await.unwrap(), ["1,2"]);
}

#[tokio::test]
async fn a_configured_layout_stays_as_it_is() {
    let mut named = detecting(FileFormat::Csv);
    let mut separated = detecting(FileFormat::Csv);
    named.config.columns = vec!["line".to_owned()];
    separated.config.separator = Some(serde_json::from_str("\",\"").unwrap());
    for (mut folder, header) in [
        (Folder::new(FileFormat::Csv), "a;b"),
        (named, "a;b"),
        (separated, "a;b"),
    ] {
        folder.write("in", format!("{header}\n1;2\n"));
        assert_eq!(folder.read().await.unwrap(), ["1;2"], "{:?}", folder.config);
    }
}

#[tokio::test]
async fn a_single_column_may_have_a_separator_in_its_name() {
    for header in ["name; title", "name|title", "name\ttitle"] {
        let mut folder = detecting(FileFormat::Csv);
        folder.write("in", format!("{header}\n\nAda\nx;y|z\n"));
        assert_eq!(folder.read().await.unwrap(), ["Ada", "x;y|z"], "{header}");
    }
}

#[tokio::test]
async fn lines_above_the_header_are_skipped_and_counted() {
    let mut folder = detecting(FileFormat::Csv);
    folder.config.skip_lines = 3;
    folder.write("in", "Report of 5\" nails\n\n;\na;b\n1;2\n");
    assert_eq!(folder.read().await.unwrap(), ["1,2"]);
    folder.append("in", "3\n");
    assert_error(&folder.refused().await, codes::CSV_FIELDS, &["line 6"]);
}

#[tokio::test]
async fn a_list_is_read_on_from_its_middle_and_must_be_closed() {
    let mut folder = detecting(FileFormat::Json);
    folder.config.follow = true;
    folder.write("in", "[\n  { \"a\": 1 },\n  { \"a\":");
    assert_eq!(folder.read().await.unwrap(), ["{\"a\":1}"]);
    folder.config.follow = false;
    assert_error(
        &folder.refused().await,
        codes::BAD_JSON,
        &["line 3", "the file ends before"],
    );
    folder.append("in", " [2] }\n]\n");
    assert_eq!(folder.read().await.unwrap(), ["{\"a\":[2]}"]);
}
