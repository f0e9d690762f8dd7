//! Prints the version of the loaded library. shipping.py builds and runs it.
use std::ffi::{CStr, c_char};

#[link(name = "coterie")]
unsafe extern "C" {
    fn coterie_version() -> *const c_char;
}

fn main() {
    let version = unsafe { CStr::from_ptr(coterie_version()) };
    println!("version {}", version.to_string_lossy());
}
