//! Gives the shared library its name for the dynamic linker and its unwinder, keeps it loaded, and keeps its
//! threads away from the loader's lock.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    gossip_order::apply();
    println!("cargo:rerun-if-env-changed=GOSSIP_UNWINDER");
    // cmake/cargo.cmake sets it if the linker would choose the wrong one.
    if let Ok(unwinder) = std::env::var("GOSSIP_UNWINDER") {
        println!("cargo:rustc-cdylib-link-arg={unwinder}");
    }
    // Before 1.0 a new minor version may break programs, so it is a new library.
    let version = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));
    match std::env::var("CARGO_CFG_TARGET_OS").as_deref() {
        Ok("linux") => {
            println!("cargo:rustc-cdylib-link-arg=-Wl,-soname,libgossip.so.{version}");
            // The library's threads and atfork handlers must not outlive its code.
            println!("cargo:rustc-cdylib-link-arg=-Wl,-z,nodelete");
            // Rust registers thread-local destructors with this function of glibc, which takes the loader's lock. So any
            // thread of the library could stop for as long as the program is in `dlopen` or `dlclose`. The reference is
            // weak and no wrapper exists, so Rust uses a pthread key instead. cmake/hide.cmake does the same.
            println!("cargo:rustc-cdylib-link-arg=-Wl,--wrap=__cxa_thread_atexit_impl");
        }
        // Without an install name, programs look for the library in the build folder.
        Ok("macos") => {
            println!("cargo:rustc-cdylib-link-arg=-Wl,-install_name,@rpath/libgossip.{version}.dylib")
        }
        _ => {}
    }
}
