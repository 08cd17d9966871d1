//! The network between one instance and the store, with a clock of its own.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime};

use weir_s3_link::{PARTS_OF_A_FILE, Platform, REQUESTS};
use weir_sdk::Error;
use weir_sdk::http::{Answer, Call, Client, Flight, TransportError};

use super::store::{Action, Request, Store};

/// The store, and the requests that are still on their way to it.
#[derive(Clone, Default)]
pub(super) struct World {
    store: Arc<Mutex<Store>>,
    late: Arc<Mutex<Vec<Request>>>,
    draws: Arc<AtomicU64>,
}

impl World {
    pub(super) fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock().unwrap()
    }

    /// Lets up to `most` late requests take effect, the newest first.
    pub(super) fn deliver(&self, most: usize) {
        for request in std::iter::from_fn(|| self.late.lock().unwrap().pop()).take(most) {
            self.store().answer(&request);
        }
    }
}

/// What happens to a request.
#[derive(Debug, Clone)]
pub(super) enum Fate {
    Served,
    /// The connection breaks before the request takes effect.
    Dropped,
    /// The connection breaks after the request has taken effect.
    Unanswered,
    /// The sender gives up, and the effect comes with [`World::deliver`].
    Late,
    /// The store gives this answer, and does nothing.
    Answered(Answer),
    /// The instance ends here: no later request leaves it.
    Crashed,
}

pub(super) type Hook = Box<dyn FnMut(&Request) -> Fate>;

pub(super) struct Line {
    world: World,
    hook: RefCell<Hook>,
    now_ms: Cell<u64>,
    has_crashed: Cell<bool>,
    started: RefCell<Vec<Weak<Request>>>,
}

impl Line {
    /// `hook` runs just before each request reaches the store.
    pub(super) fn new(world: &World, hook: Hook) -> Self {
        Self {
            world: world.clone(),
            hook: hook.into(),
            now_ms: Cell::new(0),
            has_crashed: Cell::new(false),
            started: RefCell::default(),
        }
    }

    fn serve(&self, request: &Request) -> Result<Answer, TransportError> {
        let fate = if self.has_crashed.get() {
            Fate::Crashed
        } else {
            self.hook.borrow_mut()(request)
        };
        match fate {
            Fate::Served => return Ok(self.world.store().answer(request)),
            Fate::Answered(answer) => return Ok(answer),
            Fate::Dropped => {}
            Fate::Unanswered => drop(self.world.store().answer(request)),
            Fate::Late => self.world.late.lock().unwrap().push(request.clone()),
            Fate::Crashed => {
                self.has_crashed.set(true);
                return Err(TransportError::Malformed {
                    authority: "store".into(),
                    why: "the instance has crashed".into(),
                });
            }
        }
        Err(TransportError::Broken {
            authority: "store".into(),
            why: "as the test wants".into(),
        })
    }
}

impl Client for Line {
    type Flight = Travelling;

    fn now_ms(&self) -> u64 {
        self.now_ms.get()
    }

    fn start(&self, call: &Call) -> Result<Travelling, TransportError> {
        let request = Rc::new(Request::of(call));
        let mut started = self.started.borrow_mut();
        started.retain(|request| request.strong_count() > 0);
        started.push(Rc::downgrade(&request));
        let parts = started
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|other| other.action == Action::UploadPart && other.key == request.key);
        assert!(
            started.len() <= REQUESTS && parts.count() <= PARTS_OF_A_FILE,
            "too many requests are in flight"
        );
        Ok(Travelling {
            request,
            outcome: None,
            has_arrived: false,
            world: self.world.clone(),
        })
    }

    /// Serves one request in flight, not always the oldest.
    fn wait(&self, flights: &mut [&mut Travelling], until_ms: u64) {
        let turn = (self.now_ms.get() as usize).checked_rem(flights.len());
        let Some(flight) = turn.map(|turn| &mut flights[turn]) else {
            return self.now_ms.set(until_ms.max(self.now_ms.get()));
        };
        self.now_ms.set(self.now_ms.get() + 1);
        (flight.outcome, flight.has_arrived) = (Some(self.serve(&flight.request)), true);
    }
}

impl Platform for Line {
    fn wall_clock(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(1_772_366_400_000 + self.now_ms.get())
    }

    fn random(&self) -> Result<u128, Error> {
        Ok(self.world.draws.fetch_add(1, Ordering::Relaxed).into())
    }
}

pub(super) struct Travelling {
    request: Rc<Request>,
    outcome: Option<Result<Answer, TransportError>>,
    has_arrived: bool,
    world: World,
}

impl Flight for Travelling {
    fn poll(&mut self) -> Option<Result<Answer, TransportError>> {
        self.outcome.take()
    }

    fn is_sending(&self) -> bool {
        false
    }
}

/// A request that its sender gives up may still arrive.
impl Drop for Travelling {
    fn drop(&mut self) {
        if !self.has_arrived {
            self.world
                .late
                .lock()
                .unwrap()
                .push((*self.request).clone());
        }
    }
}
