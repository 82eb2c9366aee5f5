//! Known failures of membership.

use super::KnownFailure;

pub const FAILURES: &[KnownFailure] = &[];
