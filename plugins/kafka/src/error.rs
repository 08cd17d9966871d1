//! Creates the contract's errors. The sink never returns `bad-data`, because the host would rewrite
//! the epoch in parallel with the next one and break the order within a key.

use std::fmt::Display;

use weir_kafka::{ErrorKind as Kafka, ResponseError};

use crate::types::{Error, ErrorKind};

fn error(kind: ErrorKind, message: impl Display) -> Error {
    Error { kind, message: message.to_string(), code: String::new(), retry_after_ms: 0 }
}

pub(crate) fn unavailable(message: impl Display) -> Error {
    error(ErrorKind::Unavailable, message)
}

pub(crate) fn refused(message: impl Display) -> Error {
    error(ErrorKind::Refused, message)
}

pub(crate) fn conflict(message: impl Display) -> Error {
    error(ErrorKind::Conflict, message)
}

pub(crate) fn broken(message: impl Display) -> Error {
    error(ErrorKind::Broken, message)
}

impl From<weir_kafka::Error> for Error {
    fn from(from: weir_kafka::Error) -> Self {
        let answer = match from.kind {
            Kafka::Unavailable | Kafka::Malformed => return unavailable(from),
            Kafka::Refused => return refused(from),
            Kafka::Broker(answer) => answer,
        };
        let with = |remedy| format!("{from}. {remedy}");
        let error = match answer {
            ResponseError::TopicAuthorizationFailed => refused(with("Give the user the rights Write, Read and Describe on the topic")),
            ResponseError::TransactionalIdAuthorizationFailed => refused(with(
                "Give the user the rights Write and Describe on transactional ids. Their prefix is the pipeline's name without `_`, cut to 15 characters",
            )),
            ResponseError::InvalidTransactionTimeout => {
                refused(with("Lower `transaction_timeout`, or raise the brokers' `transaction.max.timeout.ms`"))
            }
            ResponseError::InvalidProducerEpoch | ResponseError::ProducerFenced => {
                unavailable(with("The transaction was aborted by `transaction_timeout`, by an operator or by another host"))
            }
            ResponseError::InvalidTopicException | ResponseError::UnsupportedCompressionType | ResponseError::UnsupportedVersion => {
                refused(from)
            }
            _ => unavailable(from),
        };
        Self { code: answer.code().to_string(), ..error }
    }
}
