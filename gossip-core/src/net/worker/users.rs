//! What Linux tells about the users of this host: their names, their ids outside of a user namespace, and their ports.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::MetadataExt;
use std::{fs, io};

use crate::net::failure::answer;

/// Such as `the user ada (id 1000)`. It doesn't call `getpwuid`, which loads plugins and may wait for the network.
pub(crate) fn describe(user: u32) -> String {
    let accounts = fs::read_to_string("/etc/passwd").unwrap_or_default();
    let id = user.to_string();
    let account = accounts.lines().find(|line| line.split(':').nth(2) == Some(&id));
    match account.and_then(|line| line.split(':').next()) {
        Some(name) => format!("the user {name} (id {id})"),
        None => format!("the user with the id {id}"),
    }
}

/// A text that no other user of the host has. It is the user's id on the host, if this process can know that id. Root of a
/// rootless container is an ordinary user there.
///
/// The map has only the ids of the parent namespace (user_namespaces(7)). If it leads to the id 0 although the user isn't the
/// host's root, who owns /proc, the parent isn't the host either. Podman nests its namespaces in that way for `keep-id`.
pub(crate) fn host_wide_id(user: u32) -> String {
    let ranges = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let outer = ranges.lines().find_map(|range| map_id(range, user)).unwrap_or(user);
    if outer == 0
        && fs::metadata("/proc").is_ok_and(|folder| folder.uid() != user)
        && let Ok(namespace) = fs::metadata("/proc/self/ns/user")
    {
        return format!("{user}.{}", namespace.ino());
    }
    outer.to_string()
}

/// A range has its first id inside, its first id outside, and its length (user_namespaces(7)).
fn map_id(range: &str, user: u32) -> Option<u32> {
    let mut numbers = range.split_whitespace().map(|number| number.parse::<u32>().ok());
    let (inside, outside, len) = (numbers.next()??, numbers.next()??, numbers.next()??);
    let offset = user.checked_sub(inside)?;
    if offset < len { outside.checked_add(offset) } else { None }
}

/// The abstract names of the Unix sockets on this host that begin with `prefix`, without their first byte.
pub(crate) fn abstract_names(prefix: &str) -> io::Result<BTreeSet<String>> {
    // Other names may have any bytes.
    let table = answer(fs::read("/proc/self/net/unix"))?.unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    let names = table.lines().filter_map(|line| Some(line.split_once(" @")?.1));
    Ok(names.filter(|name| name.starts_with(prefix)).map(str::to_owned).collect())
}

/// The UDP sockets of this host, with the users who have opened them. It is empty if /proc doesn't show them.
pub(crate) struct PortOwners(Vec<(SocketAddr, u32)>);

impl PortOwners {
    pub(crate) fn read() -> Self {
        // `ProcSubset=pid` of systemd hides /proc/net, but not this folder.
        let tables = ["/proc/self/net/udp", "/proc/self/net/udp6"]
            .map(|path| fs::read_to_string(path).unwrap_or_default());
        Self(tables.iter().flat_map(|table| table.lines()).filter_map(read_socket).collect())
    }

    /// The user whose socket gets the datagrams for `addr`. A wildcard stands for any address of its family.
    pub(crate) fn of(&self, addr: SocketAddr) -> Option<u32> {
        let overlaps = |bound: SocketAddr| {
            let is_wildcard = bound.ip().is_unspecified() || addr.ip().is_unspecified();
            bound.port() == addr.port()
                && bound.is_ipv4() == addr.is_ipv4()
                && (is_wildcard || bound.ip() == addr.ip())
        };
        self.0.iter().find(|(bound, _)| overlaps(*bound)).map(|(_, user)| *user)
    }
}

/// The second field is the local address, and the eighth the user (proc_net(5)). The IP address is printed as 32-bit words
/// in the host's byte order.
fn read_socket(line: &str) -> Option<(SocketAddr, u32)> {
    let mut fields = line.split_whitespace();
    let (ip, port) = fields.nth(1)?.split_once(':')?;
    let user = fields.nth(5)?.parse().ok()?;
    let mut bytes = Vec::new();
    for start in (0..ip.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(ip.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(v4) => IpAddr::from(v4),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(&bytes[..]).ok()?),
    };
    Some((SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?), user))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_mapped_only_by_its_range() {
        let range = "         1     100000      65536";

        assert_eq!(
            [0, 1, 65_536, 65_537].map(|user| map_id(range, user)),
            [None, Some(100_000), Some(165_535), None]
        );
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    fn the_owner_of_a_port_is_found() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();

        let owner = PortOwners::read().of(socket.local_addr().unwrap());

        assert_eq!(owner, Some(rustix::process::geteuid().as_raw()));
    }
}
