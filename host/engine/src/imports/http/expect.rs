//! `Expect: 100-continue` (RFC 9110, section 10.1.1): a request's body waits until the server asks
//! for it.
//!
//! A server that refuses a request closes the connection, and a body in flight can then destroy the
//! refusal before it is read.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use http::header::EXPECT;
use http::{Request, StatusCode};
use tokio::sync::Notify;

use crate::limits::{HTTP_CONTINUE_LIMIT, HTTP_CONTINUE_SHORT_LIMIT};

/// Ready when the body may start. Its time counts from the first poll, which follows the request's
/// head.
pub(super) type Continue = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Remembers whether the last wait of an instance was in vain: some proxies never pass
/// `100 Continue` on.
#[derive(Clone, Default)]
pub(super) struct Expectations {
    was_silent: Arc<AtomicBool>,
}

impl Expectations {
    /// The future that this request's body must wait for, if any.
    pub(super) fn of<B>(&self, request: &mut Request<B>) -> Option<Continue> {
        request
            .headers()
            .get(EXPECT)
            .filter(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))?;
        let asked = Arc::new(Notify::new());
        let tell = asked.clone();
        let was_silent = self.was_silent.clone();
        hyper::ext::on_informational(request, move |response| {
            if response.status() == StatusCode::CONTINUE {
                was_silent.store(false, Ordering::Relaxed);
                tell.notify_one();
            }
        });
        let was_silent = self.was_silent.clone();
        Some(Box::pin(async move {
            let limit = if was_silent.load(Ordering::Relaxed) {
                HTTP_CONTINUE_SHORT_LIMIT
            } else {
                HTTP_CONTINUE_LIMIT
            };
            // hyper drops the callback with the final answer, and a server that has answered was
            // not silent.
            if tokio::time::timeout(limit, asked.notified()).await.is_err()
                && Arc::strong_count(&asked) > 1
            {
                was_silent.store(true, Ordering::Relaxed);
            }
        }))
    }
}
