//! The error codes of the Kafka source.

use weir_kafka::{Error, ErrorKind};
use weir_records::source::SourceError;

weir_protocol::codes! {
    /// No Kafka broker responds, or a partition has no leader. Weir keeps reading the other
    /// partitions. If it cannot read any partition within the source's `timeout`, the pipeline
    /// restarts from its last completed checkpoint.
    UNAVAILABLE = "kafka-unavailable", Target, Later,
        "No Kafka broker responds, or a partition has no leader.",
        "Weir retries and loses nothing. If the error persists, check `brokers`, and check that this machine reaches the addresses that the brokers advertise.";

    /// TLS or SASL authentication has failed, or the broker is too old. Typical causes are a wrong
    /// password or SASL mechanism, an unknown certificate authority, a missing client certificate,
    /// or a listener with a different security protocol.
    REFUSED = "kafka-refused", User, Never,
        "Weir cannot communicate with a broker because of a problem with TLS, with authentication, or with the broker's version.",
        "Correct `brokers`, `tls` or `sasl` as the message says.";

    /// The cluster's ACLs do not allow the Kafka user to read a topic. If you use a client
    /// certificate without `sasl`, the user is the certificate's subject.
    NOT_AUTHORIZED = "kafka-not-authorized", User, Never,
        "The Kafka user is not authorised to read a topic.",
        "Add ACLs that allow the user the operations Read and Describe on the topic.";

    /// A topic does not exist, or the `pattern` of a source with `follow: false` matches no topic.
    /// Weir does not create topics. A pattern must match the whole topic name, and it finds only
    /// the topics for which the user has the Describe ACL.
    NO_TOPIC = "kafka-no-topic", User, Never,
        "A topic does not exist, or the source has `follow: false` and its `pattern` matches no topic.",
        "Create the topic, or correct `topics` or `pattern`.";

    /// A topic that the pipeline has read was deleted, and perhaps created again with the same
    /// name. The old topic may have had records that Weir never read.
    TOPIC_REPLACED = "kafka-topic-replaced", User, Never,
        "A topic that the pipeline has read was deleted, and perhaps created again.",
        "Check that `brokers` still points to the same cluster. To accept the loss of the old topic's unread records, answer the question with `weir resolve`.";

    /// Retention or `kafka-delete-records` has deleted records before Weir had read them.
    RECORDS_GONE = "kafka-records-gone", User, Never,
        "Kafka deleted records before Weir read them.",
        "Raise the topic's retention time. To continue without these records, answer the question with `weir resolve`.";

    /// A partition has lost records that Weir had already read, and new records may now have the
    /// same offsets. Either a lagging replica became the leader, or a broker lost the end of its
    /// log in a crash. The sinks keep the records that Weir had read.
    LOG_TRUNCATED = "kafka-log-truncated", Target, Never,
        "A partition has lost records that Weir had read, and other records may have taken their offsets.",
        "Turn off unclean leader elections. To continue where the old and the new log diverge, answer the question with `weir resolve`.";

    /// Weir cannot parse a broker's response or a record batch. The batch was damaged on a disk or
    /// in the network.
    MALFORMED = "kafka-malformed", Target, Later,
        "Weir cannot read a broker's response or a record batch.",
        "Weir retries. If the error persists, inspect the offset from the message with `kafka-dump-log`, and move the partition's leadership to a healthy replica.";

    /// A producer wrote a record batch that Weir cannot read, or that exceeds 256 MiB when it is
    /// decompressed.
    UNREADABLE = "kafka-unreadable", User, Never,
        "A producer wrote a record batch that Weir cannot read, or that exceeds 256 MiB when decompressed.",
        "Correct the producer. To continue without the batch's records, answer the question with `weir resolve`.";

    /// The consumer group or the offsets in the source's `start` option do not match the topics. A
    /// partition with records has no offset there, a partition does not exist, or an offset is
    /// beyond the end of its partition.
    BAD_START = "kafka-bad-start", User, Never,
        "The consumer group or the offsets in `start` do not match the source's topics.",
        "Correct `start`, and check that `brokers` points to the cluster that the offsets come from.";

    /// The time in `end` lies in the future, an offset lies beyond the end of its partition, a
    /// partition has no offset, or a listed partition does not exist. Weir has read no record in
    /// this run.
    BAD_END = "kafka-bad-end", User, Never,
        "The topics have not reached the source's `end`, or its offsets do not match their partitions.",
        "Correct `end`, or start the pipeline when the topics have reached it. Give an offset for every partition.";

    /// `weir rewind` cannot move a partition to the requested offset. The pipeline does not read
    /// that partition, Kafka does not have the offset, or the partition's log was once truncated.
    /// Nothing was changed.
    BAD_OFFSET = "kafka-bad-offset", User, Never,
        "`weir rewind` cannot move a partition to the requested offset.",
        "Run `weir offsets PIPELINE` to list the partitions, and choose an offset that Kafka still has.";

    /// The ledger has no checkpoint of this pipeline, but the source's `group` has offsets that
    /// Weir has committed, so a run could duplicate records. The usual cause is a lost ledger, such
    /// as a SQLite file in a container without a persistent volume. Weir has read no record, and
    /// has not changed the group.
    EARLIER_RUN = "kafka-earlier-run", User, Never,
        "A pipeline is new to its ledger, but its consumer group has offsets that Weir has committed.",
        "If the ledger was lost or the pipeline was renamed, restore the ledger or the name. To continue at the group's offsets, set `start: { group: NAME }`. To begin at `start` anyway, answer the question with `weir resolve`. If another pipeline uses the group, choose another `group`.";

    /// Weir cannot add the fields of the source's `metadata` option to a record. The record's value
    /// is not a JSON object, or its record key or one of its headers is not UTF-8.
    NO_METADATA = "kafka-no-metadata", User, Never,
        "Weir cannot add `metadata` to a record: its value is not a JSON object, or its key or a header is not UTF-8.",
        "For binary keys or headers, use `key_base64` or `headers_base64` under `metadata`. Or add a `dead_letter` sink for such records.";

    /// A Kafka sink or the `dead_letter` sink writes to a topic that the same pipeline reads, which
    /// would be an endless loop.
    OWN_OUTPUT = "kafka-own-output", User, Never,
        "The source would read a topic that the pipeline writes, so each record would be copied for ever.",
        "Narrow the source's `topics` or `pattern`, or write to another topic.";

    /// A Kafka record does not match its schema, or it does not have the format that the source's
    /// `format` and `changes` options expect.
    BAD_RECORD = "kafka-bad-record", User, Never,
        "A record does not match its schema, or is not in the format that `format` and `changes` specify.",
        "Correct `format` or `changes` as the message says, or add a `dead_letter` sink for such records.";

    /// The schema registry does not respond, or is overloaded. Weir keeps delivering records whose
    /// schemas it has already fetched, unless they come after a record that is waiting for its
    /// schema.
    REGISTRY_UNAVAILABLE = "registry-unavailable", Target, Later,
        "The schema registry does not respond, or is busy.",
        "Weir retries and loses nothing. If the error persists, check the registry and its `url`.";

    /// Authentication or TLS failed at the schema registry, or the registry's `url` points to a
    /// server that is not a schema registry.
    REGISTRY_REFUSED = "registry-refused", User, Never,
        "Authentication or TLS with the schema registry has failed, or its `url` points to a server that is not a schema registry.",
        "Correct the options under `registry` as the message says.";

    /// The schema registry does not know a record's schema, or another schema that it references. A
    /// wrong path in the registry's `url` causes the same error.
    REGISTRY_UNKNOWN_SCHEMA = "registry-unknown-schema", User, Never,
        "The schema registry does not know a record's schema, or one of its references.",
        "Check that `url` points to the registry that the producer uses. To treat the records with that schema as dead letters, answer the question with `weir resolve`.";

    /// The schema that the registry returned for a record is invalid, or exceeds one of Weir's
    /// limits.
    REGISTRY_BAD_SCHEMA = "registry-bad-schema", User, Never,
        "A record's schema is invalid, or exceeds a limit.",
        "Correct the producer. To treat the records with that schema as dead letters, answer the question with `weir resolve`.";

    /// A Protobuf record uses Apicurio's own wire format. For Protobuf, Weir reads only Confluent's
    /// wire format.
    REGISTRY_PROTOBUF = "registry-protobuf", User, Never,
        "A Protobuf record was written by Apicurio's serializer, whose wire format Weir cannot read.",
        "Let the producer use Confluent's serializer, or pass the bytes to the sinks unchanged with `format: opaque`.";

    /// Two databases or schemas have a table of the same name. `route` would send the rows of both
    /// to one table, where they could overwrite each other. [Change
    /// events](../reference/routing.md#change-events) shows how to keep them apart.
    SAME_TABLE_NAME = "change-same-table-name", User, Never, "Two databases or schemas have a table of the same name, and `route` would merge them.",
        "Add `source_schema: __schema` and `source_table: __table` to the source's `metadata`, and set `route.field`. Use `field: __table` to merge the tables, or join both names in a `map` step to keep them apart. `route.skip` leaves both out.";

    /// Weir can decode a topic's records, but has found [a
    /// sign](../reference/kafka-source.md#suspect-records) that the targets would get wrong or
    /// incomplete values.
    SUSPECT = "kafka-suspect-records", User, Never,
        "Weir can decode the records of a topic, but the targets may get wrong or incomplete values.",
        "Follow the advice in the error message. To deliver the records as they are, answer the question with `weir resolve`.";

    /// A CDC stream reports that its source table [was truncated](../reference/cdc.md#truncates).
    CHANGE_TRUNCATE = "change-truncate", User, Never,
        "A CDC event reports that the table was truncated in the source database.",
        "Answer the question with `weir resolve`: `apply` empties the copies. After `skip`, let the pipeline catch up, and remove the old rows as the message says.";

    /// A CDC event contains Debezium's placeholder instead of a large value. This happens because
    /// PostgreSQL does not send a large value if an update leaves it unchanged.
    CHANGE_INCOMPLETE = "change-incomplete", User, Never,
        "A CDC event contains Debezium's placeholder instead of a large value that the update did not change.",
        "Set `REPLICA IDENTITY FULL` on the source table. To treat such events as dead letters, set `unchanged: reject`. Then update their rows again in the source database, or run `weir compare --fix`.";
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
