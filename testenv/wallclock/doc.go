// Package wallclock shifts the wall clock of another process, to simulate clock skew. It works for Go programs, which
// call the kernel's vDSO directly and so cannot be intercepted with a preloaded library. The program and its command
// line need no changes.
//
// The vDSO's clock_gettime is mapped into the process's own memory. It is patched with a few instructions that make the
// system call and add an offset, for CLOCK_REALTIME only. Monotonic clocks, and therefore timers and timeouts, are
// unaffected. The package works on linux/amd64, for processes that the caller may trace.
package wallclock
