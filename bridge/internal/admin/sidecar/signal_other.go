//go:build !unix

package sidecar

import "os"

// notifyForwardedSignals does nothing, because this system has no SIGUSR1.
func notifyForwardedSignals(chan<- os.Signal) {}
