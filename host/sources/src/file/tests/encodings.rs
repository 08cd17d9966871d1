//! Tests of the key `encoding`, and of files that need it.

use serde_json::json;

use super::*;

pub(super) fn encode(name: &str, text: &str) -> Vec<u8> {
    let (bytes, _, has_errors) = encoding_rs::Encoding::for_label(name.as_bytes())
        .unwrap()
        .encode(text);
    assert!(!has_errors, "{text} in {name}");
    bytes.into_owned()
}

const TEXTS: [(&str, &str); 7] = [
    ("gb18030", "编号,城市\n1,北京\n2,上海\n3,广州\n4,深圳\n"),
    ("big5", "編號,城市\n1,臺北市中正區\n2,高雄市\n3,許功蓋\n"),
    (
        "shift_jis",
        "番号,名前\n1,東京都の表示\n2,ソフトウェア\n3,①髙橋\n",
    ),
    ("euc-kr", "번호,도시\n1,서울특별시\n2,부산광역시\n"),
    ("windows-1252", "Nr,Straße\n1,Köln für 5 €\n2,München\n"),
    (
        "windows-1250",
        "číslo,město\n1,Plzeň\n2,České Budějovice\n3,Přerov\n4,Žďár nad Sázavou\n5,Uherské \
         Hradiště\n6,Havířov\n",
    ),
    ("windows-1251", "номер,город\n1,Москва\n2,Новосибирск\n"),
];

#[tokio::test]
async fn each_encoding_arrives_as_utf8() {
    for (name, text) in TEXTS {
        let bytes = encode(name, text);
        let mut folder = Folder::with_keys(json!({ "format": "csv", "encoding": name }));
        folder.limits.records = 1;
        folder.write("in", bytes);
        let input = folder
            .start()
            .await
            .unwrap()
            .source
            .prepare()
            .await
            .unwrap();
        assert_eq!(Some(&*input.columns.join(",")), text.lines().next());
        assert_eq!(
            folder.read_with_restarts().await.unwrap(),
            Vec::from_iter(text.lines().skip(1))
        );
    }
}

#[tokio::test]
async fn the_second_byte_of_a_character_is_no_separator_and_no_escape() {
    let mut folder =
        Folder::with_keys(json!({ "format": "csv", "encoding": "gbk", "separator": "|" }));
    folder.write("in", encode("gbk", "a|b\n東西|1\n"));
    assert_eq!(folder.read().await.unwrap(), ["東西,1"]);
    let mut folder =
        Folder::with_keys(json!({ "format": "tsv", "encoding": "cp932", "quote": "none" }));
    folder.write("in", encode("shift_jis", "a\tb\n表\tソ\n"));
    assert_eq!(folder.read().await.unwrap(), ["表,ソ"]);
}

#[tokio::test]
async fn a_character_across_the_end_of_a_block_stays_whole() {
    for padding in 0..4 {
        let mut folder = Folder::with_keys(json!({ "encoding": "gb18030" }));
        let lines = [
            "x".repeat(padding) + &"😀市".repeat(50_000),
            "末".to_owned(),
        ];
        folder.write("in", encode("gb18030", &lines.join("\n")));
        assert!(folder.read().await.unwrap() == lines, "{padding}");
    }
}

#[tokio::test]
async fn invalid_bytes_make_one_bad_record() {
    let mut folder = Folder::with_keys(json!({ "format": "csv", "encoding": "gb18030" }));
    folder.write("in", b"a,b\n1,\xb1\xb1\n2,\"x\n\xff\"\n3,\xb1\n4,y\n5,\xb1");
    let bad = codes::BAD_ENCODING.text;
    assert_eq!(
        folder.read_with_restarts().await.unwrap(),
        ["1,北", bad, bad, "4,y", bad]
    );
}

#[tokio::test]
async fn utf8_under_a_legacy_encoding_stops_wherever_it_begins() {
    let late = format!("a,b\n{}2,北京\n", "1,x\n".repeat(200_000));
    for name in ["windows-1252", "gb18030"] {
        for (text, word) in [
            (
                b"\xef\xbb\xbfa,b\n1,\xe4\xe4\n".as_slice(),
                "byte order mark",
            ),
            ("城市,b\n1,x\n".as_bytes(), "valid UTF-8"),
            (late.as_bytes(), "valid UTF-8"),
        ] {
            for format in ["csv", "lines"] {
                let mut folder = Folder::with_keys(json!({ "format": format, "encoding": name }));
                folder.write("in", text);
                assert_error(
                    &folder.refused().await,
                    codes::BAD_ENCODING,
                    &[word, "Remove `encoding`"],
                );
            }
        }
    }
}

#[tokio::test]
async fn legacy_text_that_is_utf8_by_chance_is_read() {
    for (name, text) in [("windows-1252", "ä\nÃ©"), ("gb18030", "女")] {
        let mut folder = Folder::with_keys(json!({ "encoding": name }));
        folder.limits.records = 1;
        folder.write("in", encode(name, text));
        assert_eq!(
            folder.read_with_restarts().await.unwrap(),
            Vec::from_iter(text.lines())
        );
    }
}

#[tokio::test]
async fn a_header_that_is_not_utf8_names_the_key_that_reads_it() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write("in", encode("gbk", TEXTS[0].1));
    assert_error(
        &folder.refused().await,
        codes::BAD_UTF8,
        &["`encoding`", "`gb18030` (simplified Chinese)"],
    );
    folder.config.encoding = Some("gb18030".to_owned());
    assert_eq!(folder.read().await.unwrap().len(), 4);
}

#[tokio::test]
async fn a_row_that_is_not_utf8_is_a_bad_record_that_shows_its_line() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write("in", b"a,b\n1,x\n2,\xa35\n3,y\n");
    assert_error(
        &folder.refused().await,
        codes::BAD_UTF8,
        &["line 3", "\"2,\u{fffd}5\""],
    );
}

#[tokio::test]
async fn utf16_needs_a_byte_order_mark_or_its_name() {
    let mut folder = Folder::new(FileFormat::Csv);
    folder.write(
        "in",
        Vec::from_iter("a,b\n1,é\n".encode_utf16().flat_map(u16::to_le_bytes)),
    );
    assert_error(&folder.refused().await, codes::BAD_UTF8, &["`utf-16le`"]);
    folder.config.encoding = Some("utf-16le".to_owned());
    assert_eq!(folder.read().await.unwrap(), ["1,é"]);
}

#[tokio::test]
async fn the_name_of_a_member_is_read_in_the_encoding_of_the_source() {
    let mut folder = Folder::with_keys(json!({ "encoding": "windows-1252", "members": "ä*" }));
    let mut archive = archives::zip(&[("?.txt", b"x"), ("b.txt", b"y")]);
    for at in Vec::from_iter(memchr::memmem::find_iter(&archive, b"?.txt")) {
        archive[at] = 0xe4;
    }
    folder.write("in.zip", archive);
    assert_eq!(folder.read().await.unwrap(), ["x"]);
}
