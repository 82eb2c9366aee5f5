//! A shared port: how connections and datagrams are routed.

mod churn;
mod ends;
mod label_check;
mod prefix;
mod reserved_byte;
#[cfg(target_os = "linux")]
mod source;
mod stalled_dial;
mod support;
mod tcp;
mod udp;
mod warnings;
