//! Round trips of batches. `tests/tests/kafka` checks them against Kafka's own clients.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

use bytes::Bytes;

use super::*;

const HEADERS: [Header<'_>; 3] = [
    (b"twice", Some(b"1")),
    (b"twice", Some(b"")),
    (b"null", None),
];

/// Timestamp, key, value, headers.
type Sample = (
    i64,
    Option<Vec<u8>>,
    Option<Vec<u8>>,
    &'static [Header<'static>],
);

fn sample(number: usize) -> Sample {
    let bytes =
        |every: usize| (!number.is_multiple_of(every)).then(|| vec![number as u8; number - 1]);
    (
        1 << (number * 7 % 50),
        bytes(3),
        bytes(5),
        &HEADERS[..number % 4],
    )
}

fn build(codec: Codec, limit: usize) -> (Bytes, usize) {
    let mut builder = Builder::new(limit, 0);
    let fits = |(time, key, value, headers): &Sample| {
        builder.push(
            *time,
            key.as_deref(),
            value.as_deref(),
            headers.iter().copied(),
        )
    };
    let count = (0..).map(sample).take_while(fits).count();
    (builder.finish(codec, None).unwrap(), count)
}

#[test]
fn records_come_back_as_they_were_written_with_every_compression() {
    for codec in Codec::ALL {
        let (mut bytes, count) = build(codec, 200_000);
        assert!(bytes.len() <= 200_000 && count > 500);
        let batch = Batch::take(&mut bytes).unwrap().unwrap();
        let records = batch.records().unwrap();
        let mut rest = &*records;
        for number in 0..count {
            let record = batch.record(&mut rest).unwrap();
            let (time, key, value, headers) = sample(number);
            assert_eq!(
                (record.offset, record.timestamp, record.key, record.value),
                (number as i64, time, key.as_deref(), value.as_deref())
            );
            assert_eq!(record.headers().collect::<Vec<_>>(), headers);
        }
        assert!(rest.is_empty() && bytes.is_empty());
    }
}

#[test]
fn a_cut_batch_is_left_for_the_next_fetch_and_a_changed_one_is_refused() {
    let (bytes, _) = build(Codec::None, 400);
    assert!(
        (0..bytes.len()).all(|length| Batch::take(&mut bytes.slice(..length)).unwrap().is_none())
    );
    for at in LENGTH_END + 4..bytes.len() {
        let mut changed = bytes.to_vec();
        changed[at] ^= 1;
        assert!(Batch::take(&mut changed.into()).is_err(), "byte {at}");
    }
}

#[test]
fn snappy_without_a_frame_is_read_up_to_the_limit() {
    let bare = snap::raw::Encoder::new().compress_vec(b"records").unwrap();
    assert_eq!(Codec::decompress(2, &bare.into()).unwrap(), "records");
    let huge = Codec::decompress(2, &Bytes::from_static(&[0xff, 0xff, 0xff, 0xff, 0x07]));
    assert!(huge.unwrap_err().to_string().contains("256 MiB"));
}

/// A message in format 0 or 1.
fn old(magic: u8, offset: i64, attributes: u8, value: &[u8]) -> Vec<u8> {
    let time = if magic == 0 {
        Vec::new()
    } else {
        (1000 + offset).to_be_bytes().to_vec()
    };
    let body = [
        &[magic, attributes],
        &*time,
        &[0, 0, 0, 1, b'k'],
        &(value.len() as u32).to_be_bytes(),
        value,
    ]
    .concat();
    let mut checksum = flate2::Crc::new();
    checksum.update(&body);
    [
        &offset.to_be_bytes()[..],
        &(body.len() as u32 + 4).to_be_bytes(),
        &checksum.sum().to_be_bytes(),
        &body,
    ]
    .concat()
}

#[test]
fn messages_from_before_kafka_0_11_are_read_with_their_offsets_and_times() {
    let packed = |magic, codec: Codec, flags: u8, last, inner: [i64; 2]| {
        let mut out = Vec::new();
        codec
            .compress(
                &inner.map(|offset| old(magic, offset, 0, b"v")).concat(),
                &mut out,
            )
            .unwrap();
        old(magic, last, codec as u8 | flags, &out)
    };
    let log = [
        old(0, 3, 0, b"v"),
        old(1, 4, 0, b"v"),
        packed(0, Codec::Gzip, 0, 7, [5, 7]),
        packed(1, Codec::Snappy, 0, 12, [0, 2]),
        packed(1, Codec::Lz4, LOG_APPEND_TIME as u8, 14, [0, 1]),
    ];
    let mut bytes = Bytes::from(log.concat());
    let mut found = Vec::new();
    while let Some(batch) = Batch::take(&mut bytes).unwrap() {
        let records = batch.records().unwrap();
        let mut rest = &*records;
        while !rest.is_empty() {
            let record = batch.record(&mut rest).unwrap();
            assert_eq!(
                (record.key, record.value),
                (Some(&b"k"[..]), Some(&b"v"[..]))
            );
            found.push((record.offset, record.timestamp));
        }
    }
    assert_eq!(
        found,
        [
            (3, -1),
            (4, 1004),
            (5, -1),
            (7, -1),
            (10, 1000),
            (12, 1002),
            (13, 1014),
            (14, 1014)
        ]
    );

    let mut damaged = old(1, 4, 0, b"v");
    *damaged.last_mut().unwrap() ^= 1;
    assert!(!Batch::take(&mut damaged.into()).unwrap_err().is_lasting());
    let unreadable = Batch::take(&mut old(1, 9, Codec::Gzip as u8, b"no gzip").into()).unwrap_err();
    assert_eq!(
        unreadable.kind,
        crate::ErrorKind::Unreadable { last_offset: 9 }
    );
}
