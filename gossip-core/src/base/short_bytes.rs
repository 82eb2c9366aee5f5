//! Names and topics, which are cloned often and are usually short.

use std::cmp::Ordering;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// So many bytes fit into three words, with the tag and the length, and need no allocation.
pub(super) const INLINE_MAX: usize = 22;

/// Immutable bytes of any length that are cheap to clone.
#[derive(Clone, PartialEq, Eq)]
pub struct ShortBytes(Form);

/// The length decides the form, and unused bytes are zero. So equal bytes have equal forms.
#[derive(Clone, PartialEq, Eq)]
enum Form {
    Inline { len: u8, bytes: [u8; INLINE_MAX] },
    Shared(Arc<[u8]>),
}

impl Deref for ShortBytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Form::Inline { len, bytes } => bytes.get(..usize::from(*len)).unwrap_or_default(),
            Form::Shared(bytes) => bytes,
        }
    }
}

impl Default for ShortBytes {
    fn default() -> Self {
        Self::from("")
    }
}

impl From<&[u8]> for ShortBytes {
    fn from(source: &[u8]) -> Self {
        let mut bytes = [0; INLINE_MAX];
        let Some(front) = bytes.get_mut(..source.len()) else { return Self(Form::Shared(source.into())) };
        front.copy_from_slice(source);
        Self(Form::Inline { len: source.len() as u8, bytes })
    }
}

impl From<&str> for ShortBytes {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl Ord for ShortBytes {
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(other)
    }
}

impl PartialOrd for ShortBytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Debug for ShortBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b\"{}\"", self.escape_ascii())
    }
}
