//! Counters with their names, for generic output.

use crate::base::histogram::{Histogram, Seconds};

/// The names and values of the fields before the semicolon. All others must be listed after it. If one is missing,
/// the compiler asks for `..`: list the field instead.
macro_rules! rows {
    ($of:expr, $($field:ident)*; $($other:ident)*) => {{
        let Self { $($field,)* $($other: _,)* } = $of;
        vec![$((stringify!($field).to_owned(), u64::from(*$field)),)*]
    }};
}

pub(crate) use rows;

pub(crate) fn duration_rows(name: &str, durations: &Histogram<Seconds>) -> [(String, u64); 2] {
    let nanos = u64::try_from(durations.total().as_nanos()).unwrap_or(u64::MAX);
    [(format!("{name}_count"), durations.count()), (format!("{name}_nanos"), nanos)]
}
