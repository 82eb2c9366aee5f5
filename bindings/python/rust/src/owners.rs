//! Assigns keys to members.

use std::borrow::Cow;

use gossip_core::internal::pool::api::rendezvous::first_owners;
use pyo3::exceptions::PyTypeError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyType};

/// The longest name of a node that runs this library.
const NAME_MAX: usize = 255;

/// The first `count` owners of `key` among `members`, which must have the class `member_class`.
///
/// `encode` gets the names that are very long, or aren't valid UTF-8. It returns their bytes, or raises.
#[pyfunction]
pub(crate) fn owners<'py>(
    key: &[u8],
    members: Vec<Bound<'py, PyAny>>,
    count: usize,
    member_class: &Bound<'py, PyType>,
    encode: &Bound<'py, PyAny>,
) -> PyResult<Vec<Bound<'py, PyAny>>> {
    let mut texts = Vec::with_capacity(members.len());
    for member in &members {
        if !member.is_instance(member_class)? {
            let class = member.get_type().name()?;
            return Err(PyTypeError::new_err(format!("members must contain Member objects, not {class}")));
        }
        texts.push(member.getattr(intern!(member.py(), "name"))?);
    }
    let mut names = Vec::with_capacity(texts.len());
    for text in &texts {
        names.push(match plain_name(text) {
            Some(name) => Cow::Borrowed(name.as_bytes()),
            None => Cow::Owned(encode.call1((text,))?.extract()?),
        });
    }
    let mut order = vec![0; count.min(names.len())];
    first_owners(key, names.len(), |index| &names[index], &mut order);
    Ok(order.into_iter().map(|index| members[index].clone()).collect())
}

/// The length is checked first, because Python would keep the UTF-8 of a huge text.
fn plain_name<'a>(name: &'a Bound<'_, PyAny>) -> Option<&'a str> {
    let text = name.cast::<PyString>().ok()?;
    if text.len().ok()? > NAME_MAX { None } else { text.to_str().ok() }
}
