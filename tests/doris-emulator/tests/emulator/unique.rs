//! Delete signs and sequence columns.

use doris_emulator::{ColumnType, TableSpec, TransactionQuery};
use serde_json::json;

use crate::support::{Doris, load};

const JSON: &str = "format: json";
const HIDDEN: &str = "hidden_columns: __DORIS_DELETE_SIGN__";

/// An emulator with the table `shop.t`, whose key is `id`.
fn with(kind: ColumnType, has_sequence: bool) -> Doris {
    let (doris, table) = (
        Doris::start(),
        TableSpec::any("shop", "t")
            .column("id", ColumnType::Int)
            .nullable("v", kind)
            .unique(&["id"]),
    );
    doris
        .client
        .create_table(&if has_sequence {
            table.sequence("v")
        } else {
            table
        })
        .unwrap();
    doris
}

/// Loads and commits. Returns the table's rows, or the message of a failure.
fn after(doris: &Doris, headers: &[&str], body: &str) -> String {
    let reply = load(
        doris.be(),
        "t",
        &format!(
            "load-{}",
            doris
                .client
                .transactions(&TransactionQuery::default())
                .unwrap()
                .len()
        ),
        headers,
        body,
    );
    if reply["Status"] != "Success" {
        return reply["Message"].to_string();
    }
    doris.commit(reply["TxnId"].as_i64().unwrap());
    doris.client.rows("shop", "t").unwrap().join(" ")
}

#[test]
fn a_delete_sign_counts_only_where_a_load_names_it() {
    let doris = with(ColumnType::Int, false);
    let delete = r#"{"id":1,"__DORIS_DELETE_SIGN__":1}"#;
    assert_eq!(after(&doris, &[JSON], delete), r#"{"id":1}"#);
    assert_eq!(
        after(&doris, &[JSON, HIDDEN, "columns: id"], delete),
        r#"{"id":1}"#
    );
    assert_eq!(after(&doris, &[JSON, HIDDEN], delete), "");
    assert_eq!(
        after(&doris, &[HIDDEN], "1\t5\t0\n2\t6\t0\n2\t\\N\ttrue"),
        "1,5"
    );
    assert_eq!(
        after(&doris, &["columns: __DORIS_DELETE_SIGN__,id"], "1\t1\n0\t2"),
        "2"
    );
    assert!(after(&doris, &[JSON, HIDDEN], r#"{"id":3}"#).contains("too many filtered rows"));
    assert!(
        after(&doris, &["function_column.sequence_col: v"], "1\t1")
            .contains("There is no sequence column in the table t")
    );
}

#[test]
fn the_greatest_sequence_value_wins_also_if_its_row_is_deleted() {
    let mut doris = with(ColumnType::Bigint, true);
    assert_eq!(
        after(
            &doris,
            &[HIDDEN],
            "1\t10\t0\n1\t9\t0\n1\t\\N\t1\n2\t5\t0\n2\t5\t1"
        ),
        "1,10"
    );
    doris.restart();
    assert_eq!(after(&doris, &[], "2\t4\n1\t-11"), "1,10");
    doris
        .client
        .change_settings(&json!({ "forgets_deletes": true }))
        .unwrap();
    assert_eq!(doris.client.rows("shop", "t").unwrap(), ["1,10", "2,4"]);
    assert!(after(&doris, &["columns: id"], "3").contains("need to specify the sequence column"));

    let times = "1\t2024-01-01 10:00:00.5\n1\t2024-01-01T10:00:00.25Z\n1\t2024-01-01";
    assert_eq!(
        after(&with(ColumnType::Datetime, true), &[], times),
        "1,2024-01-01 10:00:00.5"
    );
}
