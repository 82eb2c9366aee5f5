//! The steps of a migration: a request, and its answer.
//!
//! A request is in the header of a user message without payload, which memberlist ignores. The answer is the
//! payload of an ack.
//!
//! ```text
//!  request  kind:1  step:1  token: length:1, bytes  body
//!  answer   version:1 (1)  token:12  reached:1  result:1  members hash:8
//! ```
//!
//! The *token* comes from the receiver's latest answer and is valid for one step, so that a recorded request
//! cannot be repeated. In a migration to a key it is encrypted with that key, which proves that the sender
//! has it. The *body* is a label, or a new key. The *members hash* shows whether both nodes know the same
//! members: otherwise the migration might miss one.

use zeroize::Zeroizing;

use super::keyring::{Key, Keyring};
use super::nonce::NONCE_LEN;
use super::seal::{self, Sealing};

/// Valid for one step.
pub type Token = [u8; NONCE_LEN];

/// What a migration changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum MigrationKind {
    /// From one key to another.
    Key = 1,
    /// From unencrypted to encrypted traffic.
    Encryption = 2,
    /// From one label to another, or none.
    Label = 3,
}

impl MigrationKind {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Key, Self::Encryption, Self::Label];

    /// Its name, in lower case.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Encryption => "encryption",
            Self::Label => "label",
        }
    }
}

/// The steps of a migration. Every member takes a step before the next one begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Step {
    /// Accept the new key or label, too.
    Accept = 1,
    /// Write the new one, and still accept the old one.
    Speak = 2,
    /// Accept only the new one.
    Require = 3,
}

impl Step {
    /// All of them, in order.
    pub const ALL: [Self; 3] = [Self::Accept, Self::Speak, Self::Require];

    /// Its name, in lower case.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Accept => "accept",
            Self::Speak => "speak",
            Self::Require => "require",
        }
    }

    /// The step that comes after `reached`.
    pub fn after(reached: Option<Self>) -> Option<Self> {
        Self::ALL.into_iter().find(|step| Some(*step) > reached)
    }

    fn from_byte(byte: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|step| *step as u8 == byte)
    }
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

/// A request to take one step of a migration.
#[derive(Clone)]
pub struct StepRequest {
    /// What the migration changes.
    pub kind: MigrationKind,
    /// The step to take.
    pub step: Step,
    /// The receiver's token, encrypted in a migration to a key.
    pub token: Vec<u8>,
    /// The label, or the new key; otherwise empty.
    pub body: Zeroizing<Vec<u8>>,
}

impl StepRequest {
    /// Encodes the request. The bytes may contain a key, so they are zeroed when dropped.
    pub fn encode(&self) -> Zeroizing<Vec<u8>> {
        let len = u8::try_from(self.token.len()).unwrap_or(u8::MAX);
        let head = [self.kind as u8, self.step as u8, len];
        Zeroizing::new([&head, &*self.token, &self.body].concat())
    }

    /// Decodes a request; `None` if the bytes are invalid.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (&[kind, step, len], rest) = bytes.split_first_chunk()?;
        let (token, body) = rest.split_at_checked(len.into())?;
        let kind = MigrationKind::ALL.into_iter().find(|known| *known as u8 == kind)?;
        let body = Zeroizing::new(body.to_vec());
        Some(Self { kind, step: Step::from_byte(step)?, token: token.to_vec(), body })
    }

    /// The decrypted token, and its key.
    pub fn open<'k>(&self, keys: &'k [Key]) -> Option<(Token, &'k Key)> {
        keys.iter().find_map(|key| {
            let mut sealed = self.token.clone();
            let ring = Keyring::new([], Some(key.clone())).ok()?;
            let range =
                seal::open(&ring, &context(self.kind, self.step), &mut sealed, &mut Vec::new()).ok()?;
            Some((sealed.get(range)?.try_into().ok()?, key))
        })
    }
}

/// Does not show the body: it may be a key.
impl std::fmt::Debug for StepRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { kind, step, body, .. } = self;
        write!(f, "StepRequest({kind:?}, {step:?}, {} bytes)", body.len())
    }
}

/// Encrypts the token of a request.
pub fn seal_token(
    key: &Key,
    nonce: [u8; NONCE_LEN],
    kind: MigrationKind,
    step: Step,
    token: Token,
) -> Vec<u8> {
    let mut sealed = Vec::new();
    let sealing = Sealing::begin(key, 1, nonce, &mut sealed);
    sealed.extend_from_slice(&token);
    sealing.finish(&context(kind, step), &mut sealed);
    sealed
}

/// What encryption authenticates with a token, so that it is valid for nothing else.
fn context(kind: MigrationKind, step: Step) -> Vec<u8> {
    [CONTEXT, &[kind as u8, step as u8]].concat()
}

const CONTEXT: &[u8] = b"gossip migration";

/// The answer to a [`StepRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepAnswer {
    /// For the next request.
    pub token: Token,
    /// The latest step that the node took.
    pub reached: Option<Step>,
    /// Whether the step was taken.
    pub result: Result<StepStatus, StepRefusal>,
    /// The [`members_hash`] of the live members that the node knows, itself included.
    pub members_hash: u64,
}

/// The sum of the FNV-1a hashes of these names, 64 bits.
pub fn members_hash<'a>(names: impl Iterator<Item = &'a [u8]>) -> u64 {
    let hash = |name: &[u8]| {
        name.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
            (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        })
    };
    names.map(hash).fold(0, u64::wrapping_add)
}

/// The result of a request that was not refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepStatus {
    /// The node took the step.
    Done,
    /// The node took the step, but older streams are still open.
    Draining,
    /// The request had no valid token. The answer has one.
    TokenIssued,
}

/// Why a node does not take a step.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StepRefusal {
    /// Its configuration forbids it.
    #[error("its remote_migration does not allow it")]
    Forbidden,
    /// The request was not encrypted, which its configuration does not allow.
    #[error("it refuses this request without encryption; see remote_migration")]
    Clear,
    /// It does not have the key.
    #[error("it does not hold the key; add it there first")]
    NoKey,
    /// Another migration runs there.
    #[error("another migration is in progress there, or stopped less than a minute ago; wait and call again")]
    Busy,
    /// It has not taken the previous step.
    #[error("it has not completed the previous step")]
    Order,
    /// Its announcement would no longer fit in a datagram, or another pool has the label.
    #[error(
        "the change is impossible there: the metadata or label does not fit, or another pool uses the label"
    )]
    Impossible,
    /// A reason that only a later version knows.
    #[error("reason {0}")]
    Other(u8),
    /// It can't save the change in its `key_file`.
    #[error("it cannot write its key_file; make that file writable, or replace the key in it first")]
    KeyFile,
}

impl StepRefusal {
    /// A stable name for the reason.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Forbidden => "forbidden",
            Self::Clear => "clear",
            Self::NoKey => "no_key",
            Self::Busy => "busy",
            Self::Order => "order",
            Self::Impossible => "impossible",
            Self::Other(_) => "other",
            Self::KeyFile => "key_file",
        }
    }
}

impl StepAnswer {
    /// Encodes the response.
    pub fn encode(&self) -> Vec<u8> {
        let result = match self.result {
            Err(StepRefusal::Other(byte)) => byte,
            result => RESULTS.iter().find(|(_, known)| *known == result).map_or(0, |(byte, _)| *byte),
        };
        let reached = self.reached.map_or(0, |step| step as u8);
        [&[ANSWER_VERSION], &self.token[..], &[reached, result], &self.members_hash.to_be_bytes()].concat()
    }

    /// Later versions may be longer.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (version, rest) = bytes.split_first()?;
        let (token, rest) = rest.split_first_chunk()?;
        let (&[reached, result], rest) = rest.split_first_chunk()?;
        let members_hash = u64::from_be_bytes(*rest.first_chunk()?);
        if *version != ANSWER_VERSION {
            return None;
        }
        let known = RESULTS.iter().find(|(byte, _)| *byte == result);
        let result = known.map_or(Err(StepRefusal::Other(result)), |(_, result)| *result);
        Some(Self { token: *token, reached: Step::from_byte(reached), result, members_hash })
    }
}

const ANSWER_VERSION: u8 = 1;

const RESULTS: [(u8, Result<StepStatus, StepRefusal>); 10] = [
    (0, Ok(StepStatus::Done)),
    (1, Ok(StepStatus::Draining)),
    (2, Ok(StepStatus::TokenIssued)),
    (16, Err(StepRefusal::Forbidden)),
    (17, Err(StepRefusal::Clear)),
    (18, Err(StepRefusal::NoKey)),
    (19, Err(StepRefusal::Busy)),
    (20, Err(StepRefusal::Order)),
    (21, Err(StepRefusal::Impossible)),
    (22, Err(StepRefusal::KeyFile)),
];

#[cfg(test)]
mod tests {
    use super::*;

    fn key(byte: u8) -> Key {
        Key::new(&[byte; 32]).unwrap()
    }

    fn request(step: Step, token: Vec<u8>) -> StepRequest {
        StepRequest { kind: MigrationKind::Key, step, token, body: Zeroizing::new(vec![7; 32]) }
    }

    #[test]
    fn a_token_proves_the_key_and_is_valid_only_for_its_step() {
        let sealed = seal_token(&key(2), [9; 12], MigrationKind::Key, Step::Speak, [5; 12]);
        let ring = [key(1), key(2)];

        let request = StepRequest::decode(&request(Step::Speak, sealed.clone()).encode()).unwrap();

        assert_eq!(request.open(&ring), Some(([5; 12], &ring[1])));
        assert_eq!(request.open(&ring[..1]), None);
        assert_eq!(self::request(Step::Require, sealed).open(&ring), None);
    }

    #[test]
    fn a_request_shows_nothing_of_its_body() {
        assert_eq!(format!("{:?}", request(Step::Accept, vec![])), "StepRequest(Key, Accept, 32 bytes)");
    }

    #[test]
    fn answers_are_decoded_as_they_were_encoded() {
        let known = RESULTS.map(|(_, result)| result);
        for result in known.into_iter().chain([Err(StepRefusal::Other(99))]) {
            for reached in [None, Some(Step::Accept), Some(Step::Require)] {
                let answer = StepAnswer { token: [3; 12], reached, result, members_hash: u64::MAX - 1 };
                assert_eq!(StepAnswer::decode(&answer.encode()), Some(answer));
            }
        }
    }

    #[test]
    fn malformed_requests_and_answers_are_refused() {
        let whole = request(Step::Accept, vec![1; 12]).encode();
        for len in 0..15 {
            assert!(StepRequest::decode(&whole[..len]).is_none(), "{len} bytes");
        }
        assert!(StepRequest::decode(&[4, 1, 0]).is_none() && StepRequest::decode(&[1, 4, 0]).is_none());
        assert_eq!(StepAnswer::decode(&[]), None);
        assert_eq!(StepAnswer::decode(&[2; 23]), None, "another version");
        assert_eq!(StepAnswer::decode(&[1; 22]), None);
    }

    #[test]
    fn the_members_hash_depends_on_every_name_but_not_on_their_order() {
        let number = |names: &[&'static str]| members_hash(names.iter().map(|name| name.as_bytes()));

        assert_eq!(number(&["a"]), 0xaf63_dc4c_8601_ec8c);
        assert_eq!(number(&["a", "b"]), number(&["b", "a"]));
        assert_ne!(number(&["a", "b"]), number(&["ab"]));
    }
}
