//! Starts a load: sends its headers to a front end, and then to the back end that the front end
//! redirects to. Both sinks begin their loads this way.

use weir_sdk::error::{refused, unavailable};
use weir_sdk::http::{Endpoint, Method, Request, Response, Transport, TransportError, Upload as _};
use weir_sdk::{Error, ErrorKind};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::reply::DorisReply;
use crate::client::verdict::refuses_compression;
use crate::config::endpoint::encode_segment;

/// How a back end has reacted to the headers of a load.
pub(crate) enum LoadStart<U> {
    /// The back end has accepted the headers, and waits for the body.
    Accepted(U),
    /// The back end has responded without reading the body, usually to refuse the load.
    Answered(Response),
    /// The connection has failed before a response arrived.
    Broken(TransportError),
}

impl<T: Transport> DorisClient<T> {
    /// Sends the headers of a load, and returns the back end with its reaction. Retries only if no
    /// back end can have seen the label.
    pub(crate) fn start_load(
        &mut self,
        label: &str,
        headers: &[(String, String)],
        deadline: CallDeadline,
    ) -> Result<(Endpoint, LoadStart<T::Upload>), Error> {
        let path = self.load_path();
        let headers = self.all_load_headers(label, headers);
        let mut attempt = 0;
        loop {
            let server = self.load_server(&path, &headers, deadline)?;
            let mut request = Request {
                method: Method::Put,
                server,
                path: path.clone(),
                headers: headers.clone(),
            };
            let error = match self.offer(&mut request, deadline)? {
                LoadStart::Broken(error) if error.nothing_sent() => Error::from(error),
                start => return Ok((request.server, start)),
            };
            if error.kind == ErrorKind::Refused || !self.wait_before_retry(attempt, deadline) {
                return Err(error.while_doing("the load cannot start"));
            }
            weir_sdk::info!(
                "the load {label} cannot start, trying again: {}",
                error.message
            );
            attempt += 1;
        }
    }

    /// Sends a load's headers to `request.server`. Follows one more redirect, in case the key `be`
    /// lists a front end.
    fn offer(
        &self,
        request: &mut Request,
        deadline: CallDeadline,
    ) -> Result<LoadStart<T::Upload>, Error> {
        let until_ms = deadline.work_until_ms();
        for _ in 0..2 {
            let answer = match self.transport.upload(request, self.load_limits()) {
                Ok(upload) if upload.accepted(until_ms) => return Ok(LoadStart::Accepted(upload)),
                upload => upload.and_then(|upload| upload.early_response(until_ms)),
            };
            match answer {
                Ok(Response {
                    status: 307 | 308,
                    location,
                    ..
                }) => {
                    request.server = self
                        .redirect_of(request, location.as_deref())
                        .map_err(refused)?;
                }
                answer => return Ok(answer.map_or_else(LoadStart::Broken, LoadStart::Answered)),
            }
        }
        Err(unavailable("Doris redirected a load twice"))
    }

    /// Turns compression off if `reply` refuses a compressed load, and returns whether it did. The
    /// label is then still unused, so the caller can send the load again.
    pub(crate) fn disable_compression_if_refused(&mut self, reply: &DorisReply) -> bool {
        let stops = self.compresses && refuses_compression(reply);
        if stops {
            self.compresses = false;
            weir_sdk::warn!(
                "this version of Doris does not accept compressed JSON, so the sink sends it \
                 uncompressed"
            );
        }
        stops
    }

    pub(crate) fn load_path(&self) -> String {
        format!(
            "/api/{}/{}/_stream_load",
            encode_segment(&self.config.database),
            encode_segment(&self.config.table)
        )
    }

    /// All headers of a load: the credentials, the label, and the given `headers`.
    pub(crate) fn all_load_headers(
        &self,
        label: &str,
        headers: &[(String, String)],
    ) -> Vec<(String, String)> {
        [
            &self.common_headers()[..],
            &[("label".into(), label.to_owned())],
            headers,
        ]
        .concat()
    }
}
