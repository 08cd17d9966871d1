package weir.flink.job;

import weir.flink.RecordSerializer;
import weir.flink.contract.WeirRecord;

/** A record on its way from the source to the sinks. Flink needs the public fields, to treat it as a POJO. */
public final class KafkaRecord {
    public String split;
    public String place;
    public long offset;
    public long lastVersion;
    public long timestamp;
    public byte[] key;
    public byte[] value;
    public String[] headerNames;
    public byte[][] headerValues;

    public KafkaRecord() {}

    static final class Serializer implements RecordSerializer<KafkaRecord> {
        private static final long serialVersionUID = 1;

        @Override
        public void serialize(KafkaRecord from, WeirRecord record) {
            record.id(from.split, from.offset)
                    .place(from.place)
                    .lastVersion(from.lastVersion)
                    .timestamp(from.timestamp)
                    .key(from.key)
                    .value(from.value);
            for (int i = 0; i < from.headerNames.length; i++) {
                record.header(from.headerNames[i], from.headerValues[i]);
            }
        }

        @Override
        public boolean hasIds() {
            return true;
        }
    }
}
