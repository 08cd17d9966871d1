//! The error codes of the Kafka source.

use weir_kafka::{Error, ErrorKind};
use weir_records::source::SourceError;

weir_protocol::codes! {
    UNAVAILABLE = "kafka-unavailable", Target, Later,
        "No Kafka broker responds, or a partition has no leader.",
        "Weir retries and loses nothing. If the error persists, check `brokers`, and check that this machine reaches the addresses that the brokers advertise.";
    REFUSED = "kafka-refused", User, Never,
        "Weir cannot communicate with a broker because of a problem with TLS, with authentication, or with the broker's version.",
        "Correct `brokers`, `tls` or `sasl` as the message says.";
    NOT_AUTHORIZED = "kafka-not-authorized", User, Never,
        "The Kafka user is not authorised to read a topic.",
        "Add ACLs that allow the user the operations Read and Describe on the topic.";
    NO_TOPIC = "kafka-no-topic", User, Never,
        "A topic does not exist, or the source has `follow: false` and its `pattern` matches no topic.",
        "Create the topic, or correct `topics` or `pattern`.";
    TOPIC_REPLACED = "kafka-topic-replaced", User, Never,
        "A topic that the pipeline has read was deleted, and perhaps created again.",
        "Check that `brokers` still points to the same cluster. To accept the loss of the old topic's unread records, answer the question with `weir resolve`.";
    RECORDS_GONE = "kafka-records-gone", User, Never,
        "Kafka deleted records before Weir read them.",
        "Raise the topic's retention time. To continue without these records, answer the question with `weir resolve`.";
    LOG_TRUNCATED = "kafka-log-truncated", Target, Never,
        "A partition has lost records that Weir had read, and other records may have taken their offsets.",
        "Turn off unclean leader elections. To continue where the old and the new log diverge, answer the question with `weir resolve`.";
    MALFORMED = "kafka-malformed", Target, Later,
        "Weir cannot read a broker's response or a record batch.",
        "Weir retries. If the error persists, inspect the offset from the message with `kafka-dump-log`, and move the partition's leadership to a healthy replica.";
    UNREADABLE = "kafka-unreadable", User, Never,
        "A producer wrote a record batch that Weir cannot read, or that exceeds 256 MiB when decompressed.",
        "Correct the producer. To continue without the batch's records, answer the question with `weir resolve`.";
    BAD_START = "kafka-bad-start", User, Never,
        "The consumer group or the offsets in `start` do not match the source's topics.",
        "Correct `start`, and check that `brokers` points to the cluster that the offsets come from.";
    BAD_END = "kafka-bad-end", User, Never,
        "The topics have not reached the source's `end`, or its offsets do not match their partitions.",
        "Correct `end`, or start the pipeline when the topics have reached it. Give an offset for every partition.";
    BAD_OFFSET = "kafka-bad-offset", User, Never,
        "`weir rewind` cannot move a partition to the requested offset.",
        "Run `weir offsets PIPELINE` to list the partitions, and choose an offset that Kafka still has.";
    EARLIER_RUN = "kafka-earlier-run", User, Never,
        "A pipeline is new to its ledger, but its consumer group has offsets that Weir has committed.",
        "If the ledger was lost or the pipeline was renamed, restore the ledger or the name. To continue at the group's offsets, set `start: { group: NAME }`. To begin at `start` anyway, answer the question with `weir resolve`. If another pipeline uses the group, choose another `group`.";
    NO_METADATA = "kafka-no-metadata", User, Never,
        "Weir cannot add `metadata` to a record: its value is not a JSON object, or its key or a header is not UTF-8.",
        "For binary keys or headers, use `key_base64` or `headers_base64` under `metadata`. Or add a `dead_letter` sink for such records.";
    OWN_OUTPUT = "kafka-own-output", User, Never,
        "The source would read a topic that the pipeline writes, so each record would be copied for ever.",
        "Narrow the source's `topics` or `pattern`, or write to another topic.";
    BAD_RECORD = "kafka-bad-record", User, Never,
        "A record does not match its schema, or is not in the format that `format` and `changes` specify.",
        "Correct `format` or `changes` as the message says, or add a `dead_letter` sink for such records.";
    REGISTRY_UNAVAILABLE = "registry-unavailable", Target, Later,
        "The schema registry does not respond, or is busy.",
        "Weir retries and loses nothing. If the error persists, check the registry and its `url`.";
    REGISTRY_REFUSED = "registry-refused", User, Never,
        "Authentication or TLS with the schema registry has failed, or its `url` points to a server that is not a schema registry.",
        "Correct the options under `registry` as the message says.";
    REGISTRY_UNKNOWN_SCHEMA = "registry-unknown-schema", User, Never,
        "The schema registry does not know a record's schema, or one of its references.",
        "Check that `url` points to the registry that the producer uses. To treat the records with that schema as dead letters, answer the question with `weir resolve`.";
    REGISTRY_BAD_SCHEMA = "registry-bad-schema", User, Never,
        "A record's schema is invalid, or exceeds a limit.",
        "Correct the producer. To treat the records with that schema as dead letters, answer the question with `weir resolve`.";
    REGISTRY_PROTOBUF = "registry-protobuf", User, Never,
        "A Protobuf record was written by Apicurio's serializer, whose wire format Weir cannot read.",
        "Let the producer use Confluent's serializer, or pass the bytes to the sinks unchanged with `format: opaque`.";
    SAME_TABLE_NAME = "change-same-table-name", User, Never, "Two databases or schemas have a table of the same name, and `route` would merge them.",
        "Add `source_schema: __schema` and `source_table: __table` to the source's `metadata`, and set `route.field`. Use `field: __table` to merge the tables, or join both names in a `map` step to keep them apart. `route.skip` leaves both out.";
    SUSPECT = "kafka-suspect-records", User, Never,
        "Weir can decode the records of a topic, but the targets may get wrong or incomplete values.",
        "Follow the advice in the error message. To deliver the records as they are, answer the question with `weir resolve`.";
    CHANGE_TRUNCATE = "change-truncate", User, Never,
        "A CDC event reports that the table was truncated in the source database.",
        "Answer the question with `weir resolve`: `apply` empties the copies. After `skip`, let the pipeline catch up, and remove the old rows as the message says.";
    CHANGE_INCOMPLETE = "change-incomplete", User, Never,
        "A CDC event contains Debezium's placeholder instead of a large value that the update did not change.",
        "Set `REPLICA IDENTITY FULL` on the source table. To treat such events as dead letters, set `unchanged: reject`. Then update their rows again in the source database, or take a new snapshot.";
}

pub(super) fn coded(error: Error) -> SourceError {
    match error.kind {
        _ if error.is_denial() => SourceError::stop(
            NOT_AUTHORIZED,
            format!("{error}. {}", NOT_AUTHORIZED.remedy),
        ),
        ErrorKind::Unreadable { .. } => SourceError::stop(UNREADABLE, error.message),
        _ if error.is_lasting() => SourceError::stop(REFUSED, error.message),
        ErrorKind::Malformed => SourceError::new(MALFORMED, error.message, true),
        _ => SourceError::new(UNAVAILABLE, error.message, true),
    }
}
