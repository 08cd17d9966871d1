//! Keeps several requests of one kind in flight, and retries each as the S3 client says.

use std::collections::VecDeque;

use weir_s3::{Call, Request, Verdict};
use weir_sdk::Error;
use weir_sdk::http::Flight;

use crate::limits::{PARTS_OF_A_FILE, REQUESTS};
use crate::link::{Link, Platform, from_s3, response};

/// The index of a request's file, and its response.
type Answered<T> = (usize, Result<T, Error>);

/// Returns the signed request for a call's next attempt.
type Sign<'a, T> = dyn FnMut(&mut Call<T>) -> Result<Request, weir_s3::Error> + 'a;

/// A queue of requests. Dropping it abandons the requests in flight.
pub struct Requests<T, P: Platform> {
    waiting: VecDeque<Job<T, P>>,
    /// A request keeps its slot during its backoff, so a busy store gets fewer requests.
    active: Vec<Job<T, P>>,
}

struct Job<T, P: Platform> {
    file: usize,
    call: Call<T>,
    flight: Option<P::Flight>,
    due_ms: u64,
}

impl<T, P: Platform> Default for Requests<T, P> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            active: Vec::new(),
        }
    }
}

impl<T, P: Platform> Requests<T, P> {
    pub fn add(&mut self, file: usize, call: Call<T>) {
        self.waiting.push_back(Job {
            file,
            call,
            flight: None,
            due_ms: 0,
        });
    }

    /// Runs the calls in parallel, and stops at the first failure. The results are in the order of
    /// the calls.
    pub fn all<U>(
        client: &weir_s3::Client,
        link: &Link<P>,
        calls: impl Iterator<Item = Call<T>>,
        read: impl Fn(Result<T, Error>) -> Result<U, Error>,
    ) -> Result<Vec<U>, Error> {
        Self::all_signed_by(client, link, calls, read, &mut |call| {
            client.sign(link, call)
        })
    }

    /// Like [`Requests::all`], but `sign` signs each request, for a client without its own
    /// credentials.
    pub fn all_signed_by<U>(
        client: &weir_s3::Client,
        link: &Link<P>,
        calls: impl Iterator<Item = Call<T>>,
        read: impl Fn(Result<T, Error>) -> Result<U, Error>,
        sign: &mut Sign<'_, T>,
    ) -> Result<Vec<U>, Error> {
        let mut requests = Self::default();
        let mut answers = Vec::new();
        calls
            .enumerate()
            .for_each(|(index, call)| requests.add(index, call));
        while let Some((index, answer)) = requests.next_signed_by(client, link, 0, sign)? {
            match read(answer) {
                Ok(answer) => answers.push((index, answer)),
                Err(error) => {
                    // Let the requests in flight finish, because MinIO can destroy an upload whose
                    // completion is interrupted.
                    requests.waiting.clear();
                    while let Ok(Some(_)) = requests.next_signed_by(client, link, 0, sign) {}
                    return Err(error);
                }
            }
        }
        answers.sort_unstable_by_key(|(index, _)| *index);
        Ok(answers.into_iter().map(|(_, answer)| answer).collect())
    }

    /// Returns the next response. Returns `None` once the host has all bytes of every request, and
    /// the bodies of those without a response take at most `room_bytes`. With 0, it awaits every
    /// response.
    pub fn next(
        &mut self,
        client: &weir_s3::Client,
        link: &Link<P>,
        room_bytes: usize,
    ) -> Result<Option<Answered<T>>, Error> {
        self.next_signed_by(client, link, room_bytes, &mut |call| {
            client.sign(link, call)
        })
    }

    fn next_signed_by(
        &mut self,
        client: &weir_s3::Client,
        link: &Link<P>,
        room_bytes: usize,
        sign: &mut Sign<'_, T>,
    ) -> Result<Option<Answered<T>>, Error> {
        loop {
            self.activate();
            let answered = self
                .active
                .iter_mut()
                .enumerate()
                .find_map(|(place, job)| Some((place, job.advance(client, link, sign)?)));
            if let Some((place, answer)) = answered {
                return Ok(Some((self.active.remove(place).file, answer)));
            }
            let is_handed_over = self.active.iter().all(|job| {
                job.flight
                    .as_ref()
                    .is_some_and(|flight| !flight.is_sending())
            });
            if self.waiting.is_empty()
                && is_handed_over
                && self
                    .active
                    .iter()
                    .map(|job| job.call.size().max(1))
                    .sum::<usize>()
                    <= room_bytes
            {
                return Ok(None);
            }
            let due_ms = self
                .active
                .iter()
                .filter(|job| job.flight.is_none())
                .map(|job| job.due_ms)
                .min()
                .unwrap_or(u64::MAX);
            link.wait(
                &mut self
                    .active
                    .iter_mut()
                    .filter_map(|job| job.flight.as_mut())
                    .collect::<Vec<_>>(),
                due_ms,
            )?;
        }
    }

    fn activate(&mut self) {
        while self.active.len() < REQUESTS {
            let has_room = |job: &Job<T, P>| {
                self.active
                    .iter()
                    .filter(|other| other.file == job.file)
                    .count()
                    < PARTS_OF_A_FILE
            };
            let Some(job) = self
                .waiting
                .iter()
                .position(has_room)
                .and_then(|place| self.waiting.remove(place))
            else {
                return;
            };
            self.active.push(job);
        }
    }
}

impl<T, P: Platform> Job<T, P> {
    /// Advances the request, and returns its result if it has one. It blocks only to fetch
    /// credentials or a signature.
    fn advance(
        &mut self,
        client: &weir_s3::Client,
        link: &Link<P>,
        sign: &mut Sign<'_, T>,
    ) -> Option<Result<T, Error>> {
        loop {
            let outcome = match &mut self.flight {
                Some(flight) => response(flight.poll()?, client.bucket().server()),
                None if link.platform.now_ms() < self.due_ms => return None,
                None => match sign(&mut self.call).and_then(|request| link.start(&request)) {
                    Ok(flight) => {
                        self.flight = Some(flight);
                        continue;
                    }
                    Err(error) => Err(error),
                },
            };
            self.flight = None;
            match client.judge(link, &mut self.call, outcome) {
                Verdict::Done(answer) => return Some(Ok(answer)),
                Verdict::Failed(error) => return Some(Err(from_s3(error))),
                Verdict::Retry(pause) => {
                    self.due_ms = link.platform.now_ms() + pause.as_millis() as u64
                }
            }
        }
    }
}
