//! Random numbers without a file.

/// Fills `bytes` with getrandom(2). Returns false if the system doesn't have or allow that call.
pub fn fill_random(bytes: &mut [u8]) -> bool {
    // Requests of up to 256 bytes are never cut short (getrandom(2)).
    bytes.chunks_mut(256).all(fill)
}

#[cfg(target_os = "linux")]
fn fill(bytes: &mut [u8]) -> bool {
    // glibc has a function for it only since 2.25.
    // SAFETY: the call writes at most the given number of bytes.
    let written = unsafe { libc::syscall(libc::SYS_getrandom, bytes.as_mut_ptr(), bytes.len(), 0) };
    usize::try_from(written) == Ok(bytes.len())
}

#[cfg(not(target_os = "linux"))]
fn fill(_: &mut [u8]) -> bool {
    false
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn all_bytes_are_filled() {
        let mut bytes = [0; 1000];

        assert!(fill_random(&mut bytes));

        assert!(bytes.windows(16).all(|part| part != [0; 16]));
    }
}
