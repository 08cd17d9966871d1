use super::*;
use crate::table::Kind;

#[test]
fn a_value_passes_only_if_the_server_keeps_it() -> Result<(), Error> {
    let scale = |scale: i32| (10 << 16 | scale & 0x7ff) + HEADER;
    for (base, modifier, kept, changed) in [
        ("numeric", scale(2), "1.23|-1.2300|1.234e1|100e-4|0e-9|NaN", "1.234|1e-3| .001 |1e-99999999999"),
        ("numeric", scale(-2), "1200|0|1.2e3", "1210|100.1|0x100"),
        ("money", -1, "1.50", "|1,5|1.505"),
        ("float4", -1, "0.1|16777216|-Infinity|1e10", "16777217|3.14159265358979|1.2e-45"),
        ("float8", -1, "0.30000000000000004|0.10000000000000001|0.0000000000000000", "9007199254740993|1e999"),
        ("varchar", 2 + HEADER, "é |ab", "ab "),
        ("date", -1, "2024-01-31|infinity", "01/02/03|01-02-03|today|2024-01-31 10:00|"),
        ("timestamp", 0, "2024-01-31|2024-01-31T10:00:00.000", "2024-01-31 10:00Z|2024-01-31 10:00:00.5|2016-12-31 23:59:60"),
        ("timestamptz", -1, "2024-01-31 10:00:00.123456+01:00|2024-01-31 10:00", "2024-01-31 10:00 IST|2024-01-31 10:00:00.1234567Z"),
        ("time", -1, "10:00", "now|10:00+01|10:00.5|2024-01-31 10:00"),
        ("interval", ALL_FIELDS << 16 | 1, "1.5 s", "1.55 s"),
        ("numeric[]", scale(1), "{1.5, NULL}", r#"{1,"1.55"}"#),
        ("date[]", -1, r#"[2024-01-01,)|empty|{"[2024-01-01,2024-01-02)"}"#, "[2024-01-01,today)"),
        ("varchar[]", 3 + HEADER, r#"{"a, ", b}"#, r#"{"a,\" "}"#),
    ] {
        let kind = Type::of(&Column {
            kind: Kind { base: base.replace("[]", ""), is_list: base.ends_with("[]"), modifier },
            ..Column::default()
        })?;
        kept.split('|').for_each(|value| assert_eq!(kind.check(value.as_bytes()), Ok(()), "{base} {value}"));
        changed.split('|').for_each(|value| assert!(kind.check(value.as_bytes()).is_err(), "{base} {value}"));
    }
    Ok(())
}
