//! A shared port: how connections and datagrams are routed.
//!
//! No test here starts a process, because that would keep the closed ports of other tests in use. See `tests/README.md`.

mod churn;
mod ends;
mod label_check;
mod prefix;
mod reserved_byte;
mod stalled_dial;
mod support;
mod tcp;
mod udp;
mod warnings;
