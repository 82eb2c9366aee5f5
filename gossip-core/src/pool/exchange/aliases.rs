//! Second names that programs with their own sockets may use.

use crate::pool::exchange::conversation::Exchange;
use crate::pool::exchange::news::ExchangeInput;
use crate::pool::exchange::own_state::OwnState;

#[doc(hidden)]
impl Exchange {
    pub fn rests(&self) -> bool {
        self.is_idle()
    }

    pub fn weight(&self) -> usize {
        self.encoded_len()
    }

    pub fn unwraps(&self, chunk: &[u8]) -> usize {
        self.decoded_len(chunk)
    }
}

#[doc(hidden)]
impl ExchangeInput {
    pub fn weight(&self) -> usize {
        self.encoded_len()
    }
}

#[doc(hidden)]
impl OwnState {
    pub fn weight(&self) -> usize {
        self.encoded_len()
    }
}
