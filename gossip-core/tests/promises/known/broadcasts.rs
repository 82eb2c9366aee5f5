//! Known failures of broadcasts.

use super::KnownFailure;

pub const FAILURES: &[KnownFailure] = &[];
