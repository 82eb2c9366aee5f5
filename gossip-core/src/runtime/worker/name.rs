//! The names of workers.

use crate::base::name::NodeName;

const RANDOM_DIGITS: usize = 6;

/// Containers can share both the host name and the process id.
pub(crate) fn unique_name(base: &NodeName, random: u64) -> NodeName {
    let suffix = format!("-{}-{:0RANDOM_DIGITS$x}", std::process::id(), random & 0xff_ffff);
    NodeName::from(&[base.as_bytes(), suffix.as_bytes()].concat()[..])
}

/// Whether the name ends as that of a worker does. The pool forgets such a member by itself after its death.
pub fn is_name_of_worker(name: &[u8]) -> bool {
    let mut parts = name.rsplitn(3, |byte| *byte == b'-');
    let (Some(random), Some(process), Some(_)) = (parts.next(), parts.next(), parts.next()) else {
        return false;
    };
    random.len() == RANDOM_DIGITS
        && random.iter().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
        && !process.is_empty()
        && process.iter().all(u8::is_ascii_digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_generated_names_are_those_of_workers() {
        assert!(is_name_of_worker(unique_name(&"web-1".into(), 10).as_bytes()));
        for name in ["web", "web-1", "1-abcdef", "web--abcdef", "web-1-ABCDEF", "web-x-abcdef"] {
            assert!(!is_name_of_worker(name.as_bytes()), "{name}");
        }
    }
}
