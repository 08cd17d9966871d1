//! Keeps the idle database session of a sink instance between its calls.

use crate::Error;
use crate::schema::table::limit_connections;

/// Opens sessions at one database server.
pub trait Connector {
    /// The sink's configuration.
    type Config;
    /// A connection that has authenticated.
    type Session;

    /// Returns `idle` if it is still usable, and otherwise a new session.
    fn connect(
        &self,
        config: &Self::Config,
        idle: Option<Self::Session>,
    ) -> Result<Self::Session, Error>;

    /// The number of connections that the sink's user can have at the server, if it is known.
    fn free_connections(session: &mut Self::Session) -> Option<u32>;
}

/// The sessions of one sink instance. At most one of them is idle.
pub struct Sessions<C: Connector> {
    /// The server, with what the first session has found out about it.
    pub server: C,
    idle: Option<C::Session>,
    keeps_idle: bool,
}

impl<C: Connector> Sessions<C> {
    /// Begins with `first` as the idle session.
    pub fn new(server: C, first: C::Session) -> Self {
        Self {
            server,
            idle: Some(first),
            keeps_idle: true,
        }
    }

    /// Returns the idle session, or else a new one.
    pub fn take(&mut self, config: &C::Config) -> Result<C::Session, Error> {
        self.server.connect(config, self.idle.take())
    }

    /// Keeps a session that has no transaction and no lock. After an error, drop the session instead.
    pub fn put_back(&mut self, session: C::Session) {
        self.idle = self.keeps_idle.then_some(session);
    }

    /// Runs `work` in a session, and keeps that session if `work` succeeds.
    pub fn run<T>(
        &mut self,
        config: &C::Config,
        work: impl FnOnce(&mut C::Session) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut session = self.take(config)?;
        work(&mut session).inspect(|_| self.put_back(session))
    }

    /// Tells the host how many connections the server allows. Call this at the end of `open`. If the
    /// host's sinks need more than that, the instance keeps no idle session.
    pub fn share(&mut self) {
        let free = self.idle.as_mut().and_then(C::free_connections);
        self.keeps_idle = free.is_none_or(limit_connections);
        self.idle.take_if(|_| !self.keeps_idle);
    }
}
