//! `wire/s3` with the host's transport, on MinIO and SeaweedFS.

mod calls;
mod credentials;

use std::path::Path;

use serde_json::Value;
use weir_http::S3Transport;
use weir_s3::{Call, Client, Config, Error};

/// A client with a configuration of its own.
struct Caller {
    client: Client,
    transport: S3Transport,
}

impl Caller {
    fn new(config: Value) -> Self {
        let transport = S3Transport::new(config["ca_file"].as_str().map(Path::new)).unwrap();
        Self {
            client: Client::new(
                serde_json::from_value::<Config>(config)
                    .unwrap()
                    .check()
                    .unwrap(),
            ),
            transport,
        }
    }

    fn with(mut config: Value, key: &str, value: impl Into<Value>) -> Self {
        config[key] = value.into();
        Self::new(config)
    }

    fn try_to<T>(&self, call: Call<T>) -> Result<T, Error> {
        self.client.run(&self.transport, call)
    }

    #[track_caller]
    fn run<T>(&self, call: Call<T>) -> T {
        self.try_to(call).unwrap()
    }
}
