//! A forked child closes the library's sockets and no others.

use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd;

#[test]
fn a_child_keeps_a_socket_of_the_program_that_reuses_a_number_of_the_library() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connect = || TcpStream::connect(listener.local_addr()?);
    let library = gossip_os::open(connect).unwrap();
    let (reused, program) = (gossip_os::open(connect).unwrap(), connect().unwrap());
    let mut status = -1;

    // SAFETY: all file descriptors belong to this test, and the child only makes system calls.
    unsafe {
        assert_ne!(libc::dup2(program.as_raw_fd(), reused.as_raw_fd()), -1);
        let is_open = |stream: &TcpStream| libc::fcntl(stream.as_raw_fd(), libc::F_GETFD) != -1;
        match libc::fork() {
            0 => libc::_exit(i32::from(is_open(&library) || !is_open(&reused))),
            child => libc::waitpid(child, &raw mut status, 0),
        };
    }

    assert_eq!(status, 0);
}
