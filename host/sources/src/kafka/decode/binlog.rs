//! Makes one line of plain JSON of each row that a message of Canal or Maxwell changes.

use weir_formats::decode::MAX_OUTPUT_BYTES;
use weir_formats::decode::changes::binlog::Event;
use weir_kafka::batch::Record;
use weir_records::schema::Wanted;

use super::convert::{Converter, Refusal};
use super::metadata::Origin;
use super::tables::EventSource;
use crate::kafka::position::KafkaPosition;

const NO_VALUE: &str = "it has no value, which neither Canal nor Maxwell writes; to drop such \
                        records, set `tombstones: skip`";
const TOO_LARGE: &str = "with their metadata, its rows take more than 32 MiB";

impl Converter<'_> {
    /// Writes the rows of the message at `place`. The first row gets `version`, and each further
    /// one the next number. Returns the version of the last row.
    pub(super) fn convert_message(
        &mut self,
        record: &Record<'_>,
        place: &KafkaPosition,
        version: Option<i64>,
        out: &mut Vec<u8>,
    ) -> Result<Option<i64>, Refusal> {
        let context = self.context();
        let decoder = self.decoder;
        let buffers = &mut *self.buffers;
        let (Some(messages), Some(value)) = (&mut buffers.messages, record.value) else {
            return Err(NO_VALUE.to_owned().into());
        };
        messages.rules = self.reading.rules();
        let message = messages.read(value, record.key.unwrap_or_default())?;
        let source = EventSource::of(&message.source);
        let table = source.to_table();
        let changes = match &message.event {
            Event::Rows(changes) => changes,
            Event::Truncate => return Err(context.truncate(place, version, table)),
            Event::Statement(sql) if context.is_first_read() => {
                decoder.gaps.note_statement(place, sql, &table.database);
                return Err(Refusal::Skip(None));
            }
            // Maxwell marks both ends of a bootstrap with such messages.
            Event::Other if context.is_first_read() => {
                let routed = self.config.routing.as_ref().map(|_| &table.name);
                let name = routed.unwrap_or(&place.partition.topic);
                decoder.snapshots.note(name, &source, record.timestamp);
                return Err(Refusal::Skip(None));
            }
            Event::Statement(_) | Event::Other => return Err(Refusal::Skip(None)),
        };
        // Maxwell keeps the progress of a bootstrap in a table of its own, and sends its rows too.
        if self.config.routing.is_some()
            && (&*table.database, &*table.name) == ("maxwell", "bootstrap")
        {
            return Err(Refusal::Skip(None));
        }
        context.note_source(place, &source, record.timestamp)?;
        if decoder
            .describes
            .get()
            .is_some_and(|it| *it != Wanted::Nothing)
        {
            buffers.described.add_table(self.config, changes.table);
        }
        out.clear();
        let mut rows = 0;
        let columns = changes.write(&buffers.shaping, |row, envelope| {
            let version = version.map(|first| first.saturating_add(rows));
            let origin = Origin {
                envelope,
                source,
                ..Origin::new(record, &place.partition, version)
            };
            decoder
                .add_fields(row, &origin, &mut buffers.row)
                .map_err(Refusal::Bad)?;
            out.extend((rows > 0).then_some(b'\n'));
            out.extend_from_slice(&buffers.row);
            rows += 1;
            // Each row also becomes a record with the message's key and headers.
            if out.len() + rows as usize * (record.size() - value.len()) > MAX_OUTPUT_BYTES {
                return Err(TOO_LARGE.to_owned().into());
            }
            Ok::<(), Refusal>(())
        })?;
        if context.is_first_read() {
            // An update of a key gives two rows.
            let has_changed_key = rows as usize > changes.count();
            decoder.gaps.note_rows(
                &decoder.traps,
                place,
                table,
                (changes, columns, has_changed_key),
            );
        }
        if rows == 0 {
            return Err(Refusal::Skip(None));
        }
        Ok(version.map(|first| first.saturating_add(rows - 1)))
    }
}
