//! Writes the same bytes as Go's codec. Callers write the keys in ascending order.

use crate::wire::message::Blob;

pub(in crate::wire) struct Writer<'a>(&'a mut Vec<u8>);

impl<'a> Writer<'a> {
    /// Begins a record of `fields` fields, fewer than 16.
    pub(in crate::wire) fn record(out: &'a mut Vec<u8>, fields: u8) -> Self {
        debug_assert!(fields < 16, "every record of the protocol is a fixmap");
        out.push(0x80 | fields);
        Self(out)
    }

    #[inline]
    pub(in crate::wire) fn text(self, key: &str, text: &[u8]) -> Self {
        self.key(key).raw(text)
    }

    #[inline]
    pub(in crate::wire) fn blob(self, key: &str, blob: &Blob<'_>) -> Self {
        let this = self.key(key);
        match blob {
            Some(bytes) => this.raw(bytes),
            None => this.byte(0xc0),
        }
    }

    #[inline]
    pub(in crate::wire) fn unsigned(self, key: &str, value: u32) -> Self {
        let this = self.key(key);
        match value {
            0..=0x7f => this.byte(value as u8),
            0x80..=0xff => this.byte(0xcc).byte(value as u8),
            0x100..=0xffff => this.byte(0xcd).append(&(value as u16).to_be_bytes()),
            _ => this.byte(0xce).append(&value.to_be_bytes()),
        }
    }

    /// A boot id, unless it is 0.
    #[inline]
    pub(in crate::wire) fn boot_id(self, boot_id: u64) -> Self {
        if boot_id == 0 { self } else { self.long("Start", boot_id) }
    }

    /// An unsigned number of up to 64 bits.
    #[inline]
    pub(in crate::wire) fn long(self, key: &str, value: u64) -> Self {
        match u32::try_from(value) {
            Ok(short) => self.unsigned(key, short),
            Err(_) => self.key(key).byte(0xcf).append(&value.to_be_bytes()),
        }
    }

    /// A Go `int`: signed, in its shortest form.
    #[inline]
    pub(in crate::wire) fn int(self, key: &str, value: i64) -> Self {
        let this = self.key(key);
        if (-32..=127).contains(&value) {
            this.byte(value as u8)
        } else if let Ok(value) = i8::try_from(value) {
            this.byte(0xd0).append(&value.to_be_bytes())
        } else if let Ok(value) = i16::try_from(value) {
            this.byte(0xd1).append(&value.to_be_bytes())
        } else if let Ok(value) = i32::try_from(value) {
            this.byte(0xd2).append(&value.to_be_bytes())
        } else {
            this.byte(0xd3).append(&value.to_be_bytes())
        }
    }

    pub(in crate::wire) fn boolean(self, key: &str, value: bool) -> Self {
        self.key(key).byte(0xc2 | u8::from(value))
    }

    /// Writes a field that may be left out.
    #[inline]
    pub(in crate::wire) fn only_if(self, is_present: bool, write: impl FnOnce(Self) -> Self) -> Self {
        if is_present { write(self) } else { self }
    }

    /// Inlined, because each key is a constant: the compiler writes it with two or three moves.
    #[inline(always)]
    fn key(self, key: &str) -> Self {
        debug_assert!(key.len() < 32, "every key of the protocol is short");
        self.byte(0xa0 | key.len() as u8).append(key.as_bytes())
    }

    /// The old raw family: no str8, no bin. Lengths are far below 4 GiB.
    #[inline]
    fn raw(self, bytes: &[u8]) -> Self {
        let len = bytes.len();
        let this = match len {
            0..32 => self.byte(0xa0 | len as u8),
            32..65_536 => self.byte(0xda).append(&(len as u16).to_be_bytes()),
            _ => self.byte(0xdb).append(&(len as u32).to_be_bytes()),
        };
        this.append(bytes)
    }

    #[inline]
    fn byte(self, byte: u8) -> Self {
        self.0.push(byte);
        self
    }

    #[inline]
    fn append(self, bytes: &[u8]) -> Self {
        self.0.extend_from_slice(bytes);
        self
    }
}
