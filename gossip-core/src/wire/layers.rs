//! The layers that a pool writes and accepts, as one value.

use bytes::Bytes;

use super::budget::Budget;
use super::error::Refused;
use super::keyring::{Key, Keyring};
use super::label::WhichLabel;
use super::seal;

/// The layers at one moment. A change of keys makes a new value; streams keep the one with which they began.
#[derive(Debug, Clone)]
pub struct Wire {
    /// Written before each datagram and at the start of each connection. The driver removes it from input.
    pub prefix: Option<[u8; 2]>,
    /// Empty for none.
    pub label: Bytes,
    /// Another label that is accepted during a migration; empty for none.
    pub other_label: Option<Bytes>,
    /// An outer layer has removed and checked the label, so that a second one is refused.
    pub skip_inbound_label_check: bool,
    /// The keys for encryption; empty for none.
    pub keyring: Keyring,
    /// Whether plain messages are refused while keys are installed.
    pub verify_incoming: bool,
    /// Whether messages are encrypted while keys are installed.
    pub verify_outgoing: bool,
    /// Whether messages are compressed if that makes them shorter.
    pub compression: bool,
    /// The encryption version written, 0 or 1; both are read.
    pub encryption_version: u8,
    /// Memory for large messages on streams.
    pub budget: Budget,
}

impl Wire {
    /// No layers, otherwise the defaults of memberlist.
    pub fn plain() -> Self {
        Self {
            prefix: None,
            label: Bytes::new(),
            other_label: None,
            skip_inbound_label_check: false,
            keyring: Keyring::default(),
            verify_incoming: true,
            verify_outgoing: true,
            compression: false,
            encryption_version: 1,
            budget: Budget::default(),
        }
    }

    /// The same with the two labels exchanged, for members that know only the other one. `None` if there
    /// is no other label.
    pub fn with_labels_swapped(&self) -> Option<Self> {
        let label = self.other_label.clone()?;
        Some(Self { label, other_label: Some(self.label.clone()), ..self.clone() })
    }

    /// Checks a received label; empty if there was none.
    pub fn check_label(&self, received: &[u8]) -> Result<WhichLabel, Refused> {
        if self.skip_inbound_label_check {
            return if received.is_empty() { Ok(WhichLabel::Own) } else { Err(Refused::LabelDouble) };
        }
        match &self.other_label {
            _ if received == self.label => Ok(WhichLabel::Own),
            Some(other) if received == other => Ok(WhichLabel::Other),
            _ => Err(Refused::LabelMismatch),
        }
    }

    /// The own label, or the other one. Without another label, both are the same.
    pub fn label_of(&self, which: WhichLabel) -> &[u8] {
        match which {
            WhichLabel::Own => &self.label,
            WhichLabel::Other => self.other_label.as_ref().unwrap_or(&self.label),
        }
    }

    /// Most bytes that prefix and label header add to a datagram.
    pub fn label_overhead(&self) -> usize {
        let header = |label: &Bytes| if label.is_empty() { 0 } else { 2 + label.len() };
        let label = header(&self.label).max(self.other_label.as_ref().map_or(0, header));
        self.prefix.map_or(0, |prefix| prefix.len()) + label
    }

    /// Most bytes that encryption adds to a datagram; 0 if nothing is encrypted.
    pub fn encrypt_overhead(&self) -> usize {
        if self.encrypts() { seal::overhead(self.encryption_version) } else { 0 }
    }

    /// Whether output is encrypted.
    pub fn encrypts(&self) -> bool {
        self.sealing_key().is_some()
    }

    /// Whether traffic with this key, or without one, is accepted.
    pub(crate) fn accepts(&self, key: Option<&Key>) -> bool {
        let keys = self.keyring.keys();
        key.map_or_else(|| keys.is_empty() || !self.verify_incoming, |key| keys.contains(key))
    }

    /// The key that encrypts output.
    pub(crate) fn sealing_key(&self) -> Option<&Key> {
        self.keyring.primary().filter(|_| self.verify_outgoing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overheads_count_what_is_configured() {
        let key = Key::new(&[1; 16]).unwrap();
        let mut wire = Wire::plain();
        assert_eq!((wire.label_overhead(), wire.encrypt_overhead()), (0, 0));

        wire.prefix = Some([0xFE, 7]);
        wire.label = Bytes::from_static(b"dc1");
        wire.keyring.add(key);
        assert_eq!((wire.label_overhead(), wire.encrypt_overhead()), (7, 29));

        wire.encryption_version = 0;
        assert_eq!(wire.encrypt_overhead(), 45);

        wire.verify_outgoing = false;
        assert_eq!((wire.encrypts(), wire.encrypt_overhead()), (false, 0));
    }

    #[test]
    fn labels_must_match_unless_an_outer_layer_has_checked() {
        let cases = [
            // Received, own, another that is accepted during a migration.
            ("dc1", "dc1", None, Ok(WhichLabel::Own)),
            ("", "dc1", None, Err(Refused::LabelMismatch)),
            ("", "dc1", Some(""), Ok(WhichLabel::Other)),
            ("dc1", "dc1", Some(""), Ok(WhichLabel::Own)),
            ("dc2", "dc1", Some(""), Err(Refused::LabelMismatch)),
            ("dc2", "dc1", Some("dc2"), Ok(WhichLabel::Other)),
            ("", "dc1", Some("dc2"), Err(Refused::LabelMismatch)),
        ];
        for (received, label, other, expected) in cases {
            let mut wire = Wire { label: label.into(), other_label: other.map(Bytes::from), ..Wire::plain() };
            assert_eq!(wire.check_label(received.as_bytes()), expected, "{received:?}, {label}, {other:?}");

            wire.skip_inbound_label_check = true;
            let checked = if received.is_empty() { Ok(WhichLabel::Own) } else { Err(Refused::LabelDouble) };
            assert_eq!(wire.check_label(received.as_bytes()), checked);
        }
    }
}
