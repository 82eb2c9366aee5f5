//! What a connection or datagram on the port begins with.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| gossip_core::internal::mux::fuzz::first_bytes(bytes));
