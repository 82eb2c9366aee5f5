//! Bytes that a program passes to a call. Their size is checked before they are copied, because a copy that doesn't fit
//! into memory aborts the process.

use std::borrow::Cow;

use bytes::Bytes;
use gossip_core::internal::mux::listener::MAX_PREFIX;
use gossip_core::internal::runtime::buffers;
use gossip_core::internal::wire::limits::{LABEL_MAX, META_MAX, USER_MESSAGE_MAX};
use gossip_core::{CommandError, Error, MAP_VALUE_MAX, MAX_PUBLICATION_LEN, MAX_REQUEST_LEN, USER_STATE_MAX};
use pyo3::buffer::PyBuffer;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::errors;

/// The largest datagram. Anything up to this size is left to the core, which knows the exact rules.
const SMALL: usize = 65_507;

/// What the core calls an argument in its errors, and the most bytes that it accepts.
#[derive(Clone, Copy)]
pub(crate) struct Limit(&'static str, usize);

impl Limit {
    pub(crate) const ACK_PAYLOAD: Self = Self("ack payload", 512);
    pub(crate) const BROADCAST_NAME: Self = Self("broadcast name", 255);
    pub(crate) const DATAGRAM: Self = Self("datagram", SMALL);
    pub(crate) const KEY: Self = Self("key", 32);
    pub(crate) const KEY_FILE: Self = Self("key file", 1 << 20);
    pub(crate) const LABEL: Self = Self("label", LABEL_MAX);
    pub(crate) const MAP_VALUE: Self = Self("map value", MAP_VALUE_MAX);
    pub(crate) const MESSAGE: Self = Self("message", USER_MESSAGE_MAX);
    pub(crate) const META: Self = Self("metadata", META_MAX);
    pub(crate) const NAME: Self = Self("name", SMALL);
    pub(crate) const PREFIX: Self = Self("prefix", MAX_PREFIX);
    pub(crate) const PUBLICATION: Self = Self("publication", MAX_PUBLICATION_LEN);
    pub(crate) const REQUEST: Self = Self("request", MAX_REQUEST_LEN);
    pub(crate) const STATE: Self = Self("local state", USER_STATE_MAX);

    fn refuse(self, size: usize) -> PyErr {
        errors::new("MessageTooLargeError", (self.0, size, self.1))
    }
}

/// Any object with a buffer of bytes: `bytes`, `bytearray`, `memoryview`.
pub(crate) enum Payload<'py> {
    /// The buffer protocol would cost an allocation.
    Bytes(Bound<'py, PyBytes>),
    Buffer(Python<'py>, PyBuffer<u8>),
}

impl<'a, 'py> FromPyObject<'a, 'py> for Payload<'py> {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Self> {
        match object.cast::<PyBytes>() {
            Ok(bytes) => Ok(Self::Bytes(bytes.to_owned())),
            Err(_) => Ok(Self::Buffer(object.py(), PyBuffer::get(&object)?)),
        }
    }
}

impl Payload<'_> {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Bytes(bytes) => bytes.as_bytes().len(),
            Self::Buffer(_, buffer) => buffer.len_bytes(),
        }
    }

    /// Copies only bytes that another thread could change.
    pub(crate) fn read(&self, limit: Limit) -> PyResult<Cow<'_, [u8]>> {
        self.check(limit)?;
        match self {
            Self::Bytes(bytes) => Ok(bytes.as_bytes().into()),
            Self::Buffer(py, buffer) => buffer.to_vec(*py).map(Cow::Owned),
        }
    }

    pub(crate) fn copy(self, limit: Limit) -> PyResult<Vec<u8>> {
        self.read(limit).map(Cow::into_owned)
    }

    /// Like `copy`, for the data of a call. The core reuses the memory of long ones.
    pub(crate) fn copy_for_call(self, limit: Limit) -> PyResult<Bytes> {
        match &self {
            Self::Bytes(bytes) => self.check(limit).map(|()| buffers::copy(bytes.as_bytes())),
            Self::Buffer(..) => self.copy(limit).map(Bytes::from),
        }
    }

    /// Like `copy`, for data that must fit into a datagram. Only the pool knows that limit, so it gets a stand-in for
    /// large data, which it refuses.
    pub(crate) fn copy_for_packet(self) -> PyResult<(Vec<u8>, Excess)> {
        match self.len().checked_sub(SMALL + 1) {
            Some(excess) => Ok((vec![0; SMALL + 1], Excess(excess))),
            None => Ok((self.copy(Limit::DATAGRAM)?, Excess::default())),
        }
    }

    fn check(&self, limit: Limit) -> PyResult<()> {
        if self.len() > limit.1.max(SMALL) { Err(limit.refuse(self.len())) } else { Ok(()) }
    }
}

/// The bytes by which data is longer than its stand-in.
#[derive(Clone, Copy, Default)]
pub(crate) struct Excess(usize);

impl Excess {
    /// Gives the refusal of a stand-in the size of the data.
    pub(crate) fn restore(self, error: impl Into<Error>) -> Error {
        let mut error = error.into();
        if let Error::Command(CommandError::TooLarge { size, .. }) = &mut error
            && *size > SMALL
        {
            *size += self.0;
        }
        error
    }
}

/// The reply to a request.
pub(crate) struct CallData(pub(crate) Bytes);

impl<'a, 'py> FromPyObject<'a, 'py> for CallData {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Self> {
        let reply = Payload::extract(object)?;
        if reply.len() > USER_MESSAGE_MAX {
            return Err(Limit("reply", MAX_REQUEST_LEN).refuse(reply.len()));
        }
        // The core fails the request of a shorter one, in the same words in all languages.
        reply.copy_for_call(Limit::MESSAGE).map(Self)
    }
}
