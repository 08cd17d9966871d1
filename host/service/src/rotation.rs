//! Recognises the errors that a rotation of a secret or a certificate can cause.

use weir_pipeline::Endpoints as _;
use weir_pipeline::stop::Stop;
use weir_protocol::Code;

use crate::endpoints::ConfiguredPipeline;
use crate::sample;

/// The codes under which sources, sinks and state stores report rejected credentials, or unusable
/// certificate files. Most of them have other causes too, such as a missing table.
const REJECTIONS: [Code; 7] = [
    weir_records::codes::PLUGIN_REFUSED,
    weir_records::codes::GRANT_CA,
    weir_records::codes::GRANT_CERTIFICATE,
    weir_sources::codes::STORE_REFUSED,
    weir_sources::kafka::codes::REFUSED,
    weir_sources::kafka::codes::REGISTRY_REFUSED,
    weir_pipeline::codes::STATE_FOLDER,
];

/// Whether an error with this code may mean that a server rejects the credentials.
pub fn is_rejection(code: Code) -> bool {
    REJECTIONS.contains(&code)
}

/// Opens the source of a pipeline once, and fails only if its server rejects the credentials.
pub async fn try_source(endpoints: &ConfiguredPipeline) -> Result<(), Stop> {
    let opened = async { sample::prepare(endpoints.source()?.as_mut()).await };
    match opened.await {
        Err(error) if is_rejection(error.code) => Err(Stop::from_discovery(error)),
        _ => Ok(()),
    }
}
