//! Node names. Like Go's strings they are any bytes. `Display` replaces invalid UTF-8.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::net::IpAddr;

use crate::base::short_bytes::ShortBytes;

/// The name of a node, unique in its pool. Cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct NodeName(ShortBytes);

impl NodeName {
    /// The bytes of the name.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Reads the name as an IP address, which may be in brackets.
    pub(crate) fn as_host(&self) -> Option<IpAddr> {
        let text = str::from_utf8(self.as_bytes()).ok()?;
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        bare.parse().ok().map(|host: IpAddr| host.to_canonical())
    }

    /// Pings with an empty name are for any node.
    pub fn is_empty(&self) -> bool {
        self.as_bytes().is_empty()
    }
}

impl Default for NodeName {
    fn default() -> Self {
        Self::from("")
    }
}

impl From<&[u8]> for NodeName {
    fn from(name: &[u8]) -> Self {
        Self(name.into())
    }
}

impl From<&str> for NodeName {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl Borrow<[u8]> for NodeName {
    fn borrow(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl PartialOrd for NodeName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for NodeName {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_bytes().cmp(other.as_bytes())
    }
}

/// Equal to the hash of the bytes, as [`Borrow`] requires.
impl Hash for NodeName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

impl PartialEq<str> for NodeName {
    fn eq(&self, text: &str) -> bool {
        self.as_bytes() == text.as_bytes()
    }
}

impl PartialEq<&str> for NodeName {
    fn eq(&self, text: &&str) -> bool {
        self == *text
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&String::from_utf8_lossy(self.as_bytes()))
    }
}

impl fmt::Debug for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", String::from_utf8_lossy(self.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeSet, HashSet};

    use super::*;

    /// Names of every length up to a little beyond `SHORT_MAX`.
    fn names() -> impl Iterator<Item = Vec<u8>> {
        (0..=crate::base::short_bytes::INLINE_MAX + 3).map(|len| vec![b'n'; len])
    }

    #[test]
    fn short_and_long_names_are_their_bytes() {
        for bytes in names() {
            let name = NodeName::from(&*bytes);

            assert_eq!(name.as_bytes(), bytes);
            assert_eq!(name, NodeName::from(name.to_string().as_str()));
            assert_eq!(name.is_empty(), bytes.is_empty());
        }
    }

    #[test]
    fn order_and_hash_are_those_of_the_bytes() {
        let (ordered, hashed): (BTreeSet<_>, HashSet<_>) =
            names().map(|bytes| (NodeName::from(&*bytes), NodeName::from(&*bytes))).unzip();

        assert!(ordered.iter().map(|name| name.as_bytes().to_vec()).eq(names()));
        assert!(names().all(|bytes| hashed.contains(&*bytes)));
    }

    #[test]
    fn a_name_takes_three_words() {
        assert_eq!(size_of::<NodeName>(), 24);
    }
}
