//! Requests over `wasi:http`.

use wasip2::http::outgoing_handler;
use wasip2::http::types::{Fields, OutgoingBody, OutgoingRequest, Scheme};

/// `GET /` at HOST:PORT, waiting for the answer without end. The status, or what went wrong.
pub(crate) fn get(address: &str) -> Result<u16, String> {
    let request = OutgoingRequest::new(Fields::new());
    let bad = |()| format!("{address} is not an address");
    request.set_scheme(Some(&Scheme::Http)).map_err(bad)?;
    request.set_authority(Some(address)).map_err(bad)?;
    request.set_path_with_query(Some("/")).map_err(bad)?;
    let body = request
        .body()
        .map_err(|()| "the request has no body".to_owned())?;
    let answer = outgoing_handler::handle(request, None)
        .map_err(|code| format!("the request was refused: {code:?}"))?;
    OutgoingBody::finish(body, None).map_err(|code| format!("the request broke off: {code:?}"))?;
    answer.subscribe().block();
    match answer.get() {
        Some(Ok(Ok(response))) => Ok(response.status()),
        Some(Ok(Err(code))) => Err(format!("the request failed: {code:?}")),
        Some(Err(())) | None => Err("the answer is not there".to_owned()),
    }
}

/// Makes requests, writes to each as much as it takes, and keeps them without sending one. What
/// went wrong.
pub(crate) fn hoard() -> String {
    let piece = vec![b'x'; 1 << 20];
    loop {
        let request = OutgoingRequest::new(Fields::new());
        let Ok(body) = request.body() else {
            return "a request has no body".to_owned();
        };
        let Ok(stream) = body.write() else {
            return "a body has no stream".to_owned();
        };
        while stream.check_write().is_ok_and(|room| room > 0) {
            if let Err(error) = stream.write(&piece) {
                return format!("a write failed: {error:?}");
            }
        }
        std::mem::forget(request);
    }
}
