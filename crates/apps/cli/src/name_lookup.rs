//! Keeps a static `strand` from loading the machine's NSS modules.
//!
//! A static glibc still loads the modules that `/etc/nsswitch.conf` names, such as `myhostname`, `resolve` or
//! `mdns4_minimal`. They bring the machine's own glibc into the process, and two different versions crash it. Only `files`
//! and `dns` are built in.
#![allow(unsafe_code)]

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    /// Replaces one line of `nsswitch.conf` for this process. `<nss.h>` declares it.
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

/// Call this before any thread starts. A dynamically linked `strand` keeps the machine's configuration.
pub(crate) fn avoid_modules_if_static() {
    // `cfg(target_feature = "crt-static")` would not do: only the last crate of a static build is compiled with it.
    // SAFETY: `getauxval` only reads the values that the kernel has passed to the process.
    let dynamic_loader = unsafe { libc::getauxval(libc::AT_BASE) };
    if dynamic_loader != 0 {
        return;
    }
    // Without `HOME`, the home directory is looked up in `passwd`.
    for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files")] {
        // SAFETY: both are static C strings, and no other thread looks up a name yet. The call fails only for an unknown
        // database or without memory.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}
