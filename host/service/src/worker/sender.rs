//! Keeps the plugin instance of a deferred sink open.

use weir_config::SinkConfig;
use weir_engine::Plugin;
use weir_protocol::Code;
use weir_records::{Call, OpenRequest, PluginError, Sender};

/// A deferred sink's plugin instance, which is opened on first use, and again after a crash.
pub(super) struct LazySender {
    pub(super) plugin: Plugin,
    pub(super) request: OpenRequest,
    pub(super) config: SinkConfig,
    pub(super) instance: Option<Sender>,
}

impl LazySender {
    pub(super) async fn get(&mut self) -> Result<&mut Sender, PluginError> {
        if let Some(dead) = self.instance.take_if(|sender| !sender.usable()) {
            dead.close().await?;
        }
        let sender = match self.instance.take() {
            Some(sender) => sender,
            None => {
                let SinkConfig { grants, limits, .. } = &self.config;
                self.plugin
                    .open_sender(&self.request, grants, limits)
                    .await?
            }
        };
        Ok(self.instance.insert(sender))
    }

    pub(super) async fn close(self) -> Result<(), PluginError> {
        match self.instance {
            Some(sender) => sender.close().await,
            None => Ok(()),
        }
    }

    pub(super) fn error(&self, call: Call, code: Code, message: String) -> PluginError {
        PluginError::new(self.plugin.name(), call, code, message)
    }
}
