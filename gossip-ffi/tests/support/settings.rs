//! Texts for the setters of the C interface: what `gossip-core/fuzz/run.sh` and the tests demand of them.

use std::cell::RefCell;
use std::ffi::{CStr, CString, c_char};
use std::mem::MaybeUninit;

use gossip::boundary::failure::gossip_error_t;
use gossip::boundary::status::gossip_status_code_t::{self, *};
use gossip::calls::config::*;
use gossip::calls::pool_config::*;
use gossip::values::addr::{gossip_addr_format, gossip_addr_parse, gossip_addr_t};
use gossip::values::error::{gossip_error_code, gossip_error_free, gossip_error_message};

/// A key of a configuration.
#[derive(Debug)]
pub(crate) enum Key {
    /// The one with this number, counted around.
    At(usize),
    /// Most names are unknown.
    Named(CString),
}

/// Sets these texts one after the other.
pub(crate) fn of_a_node(texts: &[(Key, CString)]) {
    let kind = Kind {
        set: gossip_config_set,
        get: gossip_config_get,
        keys: keys(gossip_config_key_count(), |index, name| {
            gossip_config_key_at(index, Some(name), None, None, None)
        }),
        room: RefCell::new(vec![0; 64 * 1024]),
    };
    let mut made = MaybeUninit::uninit();
    assert_eq!(gossip_config_new(Some(&mut made)), 0);
    // SAFETY: a new object, which is freed below.
    let mut config = unsafe { Box::from_raw(made.assume_init()) };
    kind.try_all(&mut config, texts);
    gossip_config_free(Some(config));
}

/// The same for a pool.
pub(crate) fn of_a_pool(preset: i32, texts: &[(Key, CString)]) {
    let kind = Kind {
        set: gossip_pool_config_set,
        get: gossip_pool_config_get,
        keys: keys(gossip_pool_config_key_count(), |index, name| {
            gossip_pool_config_key_at(index, Some(name), None, None, None)
        }),
        room: RefCell::new(vec![0; 64 * 1024]),
    };
    let mut made = MaybeUninit::uninit();
    assert_eq!(gossip_pool_config_new(1, preset, Some(&mut made), None), 0);
    // SAFETY: a new object, which is freed below.
    let mut config = unsafe { Box::from_raw(made.assume_init()) };
    kind.try_all(&mut config, texts);
    gossip_pool_config_free(Some(config));
}

/// Reads an address, and one that is accepted once more as it is written.
pub(crate) fn address(text: &CStr) {
    let mut addr = MaybeUninit::<gossip_addr_t>::uninit();
    // SAFETY: a C string.
    let (status, why) = explained(|err| unsafe { gossip_addr_parse(text.as_ptr(), Some(&mut addr), err) });
    if status != 0 {
        assert!(is(status, &[GOSSIP_ERR_ADDR_INVALID, GOSSIP_ERR_INVALID_UTF8]), "{text:?}: {status} {why}");
        return;
    }
    // SAFETY: written on success.
    let addr = unsafe { addr.assume_init() };
    let mut written = [0_u8; 64];
    // SAFETY: the buffer has the room that is claimed.
    let status = unsafe { gossip_addr_format(Some(&addr), written.as_mut_ptr().cast(), written.len(), None) };
    assert_eq!(status, 0, "{text:?}");
    let mut again = MaybeUninit::<gossip_addr_t>::uninit();
    // SAFETY: a C string.
    let status = unsafe { gossip_addr_parse(written.as_ptr().cast(), Some(&mut again), None) };
    assert_eq!(status, 0, "{text:?}");
    // SAFETY: written on success.
    let again = unsafe { again.assume_init() };
    assert_eq!((addr.family, addr.port, addr.ip), (again.family, again.port, again.ip), "{text:?}");
}

/// A call that explains itself: its status, and why.
fn explained(call: impl FnOnce(Option<&mut MaybeUninit<*mut gossip_error_t>>) -> i32) -> (i32, String) {
    let mut err = MaybeUninit::uninit();
    let status = call(Some(&mut err));
    // SAFETY: every call writes `err`: NULL, or a new object.
    let error = unsafe { err.assume_init().as_mut().map(|error| Box::from_raw(error)) };
    assert_eq!(gossip_error_code(error.as_deref()), status);
    // SAFETY: the message is a C string that lives as long as the error.
    let why =
        unsafe { CStr::from_ptr(gossip_error_message(error.as_deref())) }.to_string_lossy().into_owned();
    gossip_error_free(error);
    (status, why)
}

pub(crate) fn is(status: i32, allowed: &[gossip_status_code_t]) -> bool {
    allowed.iter().any(|code| *code as i32 == status)
}

/// The functions of one kind of configuration.
struct Kind<C> {
    set: unsafe extern "C-unwind" fn(
        Option<&mut C>,
        *const c_char,
        *const c_char,
        Option<&mut MaybeUninit<*mut gossip_error_t>>,
    ) -> i32,
    get: unsafe extern "C-unwind" fn(
        Option<&C>,
        *const c_char,
        *mut c_char,
        usize,
        Option<&mut MaybeUninit<usize>>,
    ) -> i32,
    keys: Vec<CString>,
    /// Room for a value.
    room: RefCell<Vec<u8>>,
}

/// The names that `name_at` writes.
fn keys(count: usize, name_at: impl Fn(usize, &mut MaybeUninit<*const c_char>) -> i32) -> Vec<CString> {
    let name = |index| {
        let mut name = MaybeUninit::uninit();
        assert_eq!(name_at(index, &mut name), 0);
        // SAFETY: written on success; the names are static C strings.
        unsafe { CStr::from_ptr(name.assume_init()) }.to_owned()
    };
    (0..count).map(name).collect()
}

impl<C> Kind<C> {
    fn try_all(&self, config: &mut C, texts: &[(Key, CString)]) {
        for (key, value) in texts {
            let key = match key {
                Key::At(number) => &self.keys[number % self.keys.len()],
                Key::Named(name) => name,
            };
            self.try_it(config, key, value);
        }
    }

    fn get(&self, config: &C, key: &CStr) -> CString {
        let mut buf = self.room.borrow_mut();
        // SAFETY: the buffer has the room that is claimed.
        let status =
            unsafe { (self.get)(Some(config), key.as_ptr(), buf.as_mut_ptr().cast(), buf.len(), None) };
        assert_eq!(status, 0, "{key:?}");
        CStr::from_bytes_until_nul(&buf).expect("it ends").to_owned()
    }

    fn all(&self, config: &C) -> Vec<CString> {
        self.keys.iter().map(|key| self.get(config, key)).collect()
    }

    /// Sets any key to any text, and looks at what came of it.
    fn try_it(&self, config: &mut C, key: &CStr, value: &CStr) {
        let before = self.all(config);
        // SAFETY: both are C strings.
        let (status, why) =
            explained(|err| unsafe { (self.set)(Some(config), key.as_ptr(), value.as_ptr(), err) });
        if status != 0 {
            assert!(
                is(status, &[GOSSIP_ERR_CONFIG, GOSSIP_ERR_INVALID_UTF8]),
                "{key:?} {value:?}: {status} {why}"
            );
            assert!(!why.is_empty(), "{key:?} {value:?}");
            assert_eq!(self.all(config), before, "{key:?} {value:?}: refused, and changed");
            return;
        }
        assert!(self.keys.iter().any(|known| known.as_c_str() == key), "{key:?} is no key");
        // What a key reads as, it takes, and reads as again.
        let read = self.get(config, key);
        // SAFETY: both are C strings.
        let (status, why) =
            explained(|err| unsafe { (self.set)(Some(config), key.as_ptr(), read.as_ptr(), err) });
        assert_eq!(status, 0, "{key:?} {read:?}: {why}");
        assert_eq!(self.get(config, key), read, "{key:?} {value:?}");
    }
}
