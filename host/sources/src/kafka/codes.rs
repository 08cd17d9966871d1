//! The error codes of the Kafka source.

weir_protocol::codes! {
    UNAVAILABLE = "kafka-unavailable", Target, Later,
        "No broker answers, or a partition has no leader.",
        "Weir retries and loses nothing. If the error persists, check `brokers`, and check that this machine reaches the addresses that the brokers advertise.";
    REFUSED = "kafka-refused", User, Never,
        "Weir cannot talk to a broker because of TLS, the login, or the broker's version.",
        "Correct `brokers`, `tls` or `sasl` as the message says.";
    NOT_AUTHORIZED = "kafka-not-authorized", User, Never,
        "The Kafka user may not read a topic.",
        "Give the user the rights Read and Describe on the topic.";
    NO_TOPIC = "kafka-no-topic", User, Never,
        "A topic does not exist, or the pattern of a bounded source matches no topic.",
        "Create the topic, or correct `topics` or `pattern`.";
    TOPIC_REPLACED = "kafka-topic-replaced", User, Never,
        "A topic that the pipeline has read was deleted, and perhaps created again.",
        "Check that `brokers` leads to the same cluster. To give up the old topic's unread records, add the entry from the message to `abandon`.";
    RECORDS_GONE = "kafka-records-gone", User, Never,
        "Kafka deleted records before Weir read them.",
        "Raise the topic's retention. To go on without these records, add the entry from the message to `abandon`.";
    LOG_TRUNCATED = "kafka-log-truncated", Target, Never,
        "A partition has lost records that Weir had read, and other records may have taken their offsets.",
        "Turn off unclean leader elections. To continue where the old and the new log diverge, add the entry from the message to `abandon`.";
    MALFORMED = "kafka-malformed", Target, Later,
        "Weir cannot read a broker's answer or a record batch.",
        "Weir retries. If the error persists, inspect the named offset with `kafka-dump-log`, and move the partition's leadership to a healthy replica.";
}
