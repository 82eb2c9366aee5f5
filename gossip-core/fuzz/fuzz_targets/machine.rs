//! Everything that can happen to a machine.
#![no_main]

#[path = "../../tests/protocol/machine_fuzz/mod.rs"]
mod machine_fuzz;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    machine_fuzz::machine(bytes);
});
