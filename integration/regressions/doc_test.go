// Package regressions reproduces faults from public bug reports, in which the cluster or the network changes underneath
// a running agent. Each file has one case.
package regressions
