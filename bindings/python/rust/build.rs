//! Keeps the library's threads running while the interpreter loads another extension.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    gossip_order::apply();
    // gossip-ffi/build.rs explains it.
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() == Ok("linux") {
        println!("cargo:rustc-cdylib-link-arg=-Wl,--wrap=__cxa_thread_atexit_impl");
    }
}
