//! The promises that the library is known to break. The campaign reports them, but doesn't fail.

use crate::table::Promise;

pub const KNOWN_FAILURES: &[Promise] = &[];
