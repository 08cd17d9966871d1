//! Round trips of batches. `tests/tests/kafka` checks them against Kafka's own clients.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

use bytes::Bytes;

use super::*;

const HEADERS: [Header<'_>; 3] = [(b"twice", Some(b"1")), (b"twice", Some(b"")), (b"null", None)];

/// Timestamp, key, value, headers.
type Sample = (i64, Option<Vec<u8>>, Option<Vec<u8>>, &'static [Header<'static>]);

fn sample(number: usize) -> Sample {
    let bytes = |every: usize| (!number.is_multiple_of(every)).then(|| vec![number as u8; number - 1]);
    (1 << (number * 7 % 50), bytes(3), bytes(5), &HEADERS[..number % 4])
}

fn build(codec: Codec, limit: usize) -> (Bytes, usize) {
    let mut builder = Builder::new(limit, 0);
    let fits = |(time, key, value, headers): &Sample| builder.push(*time, key.as_deref(), value.as_deref(), headers.iter().copied());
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
            let (record, (time, key, value, headers)) = (batch.record(&mut rest).unwrap(), sample(number));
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
    assert!((0..bytes.len()).all(|length| Batch::take(&mut bytes.slice(..length)).unwrap().is_none()));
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
