//! An exchange that reports to the driver, whether a task or the driver itself has its socket.

use std::io;

use tokio::sync::mpsc::UnboundedSender;

use crate::base::ids::ExchangeId;
use crate::pool::exchange::traffic::Traffic;
use crate::pool::exchange::{Broken, Exchange, ExchangeError, ExchangeNews};
use crate::runtime::driver::input::Input;

/// The driver learns of its end and of its traffic in any case, even after a panic.
pub(super) struct ReportingExchange {
    pub(super) id: ExchangeId,
    pub(super) exchange: Exchange,
    /// The driver knows that the exchange has ended.
    pub(super) is_reported: bool,
    pub(super) inputs: UnboundedSender<Input>,
}

impl ReportingExchange {
    pub(super) fn send_news(&mut self, news: ExchangeNews) {
        self.is_reported |= matches!(news, ExchangeNews::Finished | ExchangeNews::Failed(_));
        let _ = self.inputs.send(Input::News(self.id, news));
    }
}

impl Drop for ReportingExchange {
    fn drop(&mut self) {
        let traffic = self.exchange.traffic();
        if traffic != Traffic::default() {
            let _ = self.inputs.send(Input::Traffic(traffic));
        }
        if !self.is_reported {
            self.send_news(ExchangeNews::Failed(ExchangeError::Dropped));
        }
    }
}

pub(super) fn broken(error: &io::Error) -> Broken {
    Broken { text: error.to_string(), os_error: error.raw_os_error() }
}
