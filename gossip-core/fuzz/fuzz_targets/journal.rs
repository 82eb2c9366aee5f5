//! Any bytes as the journal of a worker.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    gossip_core::internal::pool::fuzz::journal(bytes);
});
