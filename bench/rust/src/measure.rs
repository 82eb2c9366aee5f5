//! Clocks, counters, and how a figure is told: a line of JSON.

#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::fmt::Write;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

/// Prints what was measured.
pub(crate) fn tell(figure: &str, values: &[(&str, f64)]) {
    let mut line = format!("{{\"figure\": \"{figure}\"");
    for (name, value) in values {
        write!(line, ", \"{name}\": {value}").expect("a string takes all");
    }
    println!("{line}}}");
}

/// Seconds since 1970, for times that are compared between processes.
pub(crate) fn time_of_day() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

/// Time on the clock and on the processors since some moment.
pub(crate) struct Since {
    wall: Instant,
    cpu: Duration,
}

impl Since {
    pub(crate) fn now() -> Self {
        Self { wall: Instant::now(), cpu: cpu() }
    }

    pub(crate) fn wall(&self) -> f64 {
        self.wall.elapsed().as_secs_f64()
    }

    pub(crate) fn cpu(&self) -> f64 {
        (cpu() - self.cpu).as_secs_f64()
    }
}

/// What all threads of this process have used.
fn cpu() -> Duration {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(used.tv_sec as u64, used.tv_nsec as u32)
}

/// Bytes of memory that this process has.
pub(crate) fn resident() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|text| text.split_whitespace().next()?.parse::<f64>().ok());
    kib.unwrap_or_default() * 1024.0
}

static IS_COUNTING: AtomicBool = AtomicBool::new(true);
static HELD: AtomicUsize = AtomicUsize::new(0);

/// Bytes that are allocated at this moment.
pub(crate) fn held() -> usize {
    HELD.load(Relaxed)
}

/// For the cases that don't report allocations: the shared counters cost time that other libraries don't pay.
pub(crate) fn stop_counting() {
    IS_COUNTING.store(false, Relaxed);
}

fn count(allocated: usize, freed: usize) {
    if IS_COUNTING.load(Relaxed) {
        HELD.fetch_add(allocated.wrapping_sub(freed), Relaxed);
    }
}

struct Counting;

// SAFETY: every call goes to the system's allocator unchanged.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller keeps the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    // Without this, every page of a zeroed buffer would be written to, and so become resident.
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller keeps the contract of `alloc_zeroed`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(0, layout.size());
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }

    // Without this, each list that grows would be copied.
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size, layout.size());
        // SAFETY: the caller keeps the contract of `realloc`.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;
